//! [`Query`]: a SQL query with state, which counts and sums the orders. In a copy, it must go on so that each order counts once.

use crate::agenda::{MS, SECOND};
use crate::clients::Writer;
use crate::image::read_log;
use crate::ledger::ORDERS;
use crate::machines::Machines;
use crate::owner::create_topic;
use crate::simulation::{Simulation, Spawned, Verdict};
use crate::state::SimulatedStore;
use crate::statements::{PARTITIONS, SINK, plan};
use ottla_client::Client;
use ottla_sql_engine::Plan;
use ottla_sql_formats::NoRegistry;
use ottla_sql_runtime::{CHANGELOG_CONFIGS, End, Runner, Settings, changelog_topic};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, LazyLock};
use std::task::Poll;
use std::time::Duration;

const NAME: &str = "query";
static PLAN: LazyLock<Arc<Plan>> =
    LazyLock::new(|| plan("CREATE TABLE results AS SELECT k, COUNT(*) AS n, SUM(id) AS total FROM orders GROUP BY k;"));

/// A drop kills its server.
pub struct Query {
    is_stopping: Rc<Cell<bool>>,
    end: Rc<RefCell<Option<End>>>,
    _server: Spawned,
}

pub async fn create_topics(client: &mut Client, replicas: i16) {
    create_topic(client, SINK, (PARTITIONS, replicas), &[]).await.unwrap();
    create_topic(client, &changelog_topic(NAME), (1, replicas), CHANGELOG_CONFIGS).await.unwrap();
}

impl Query {
    /// Starts a server without local state. It may pause while the source is idle, which saves its requests.
    pub fn start(it: &Rc<Simulation>, site: usize, may_pause: bool) -> Query {
        let (is_stopping, end) = (Rc::new(Cell::new(false)), Rc::new(RefCell::new(None)));
        let (mut machines, own) = (Machines::new(it, site), it.clone());
        let (must_stop, ended) = (is_stopping.clone(), end.clone());
        let server = async move {
            let mut runner =
                Runner::active(PLAN.clone(), Settings::new(NAME), Arc::new(NoRegistry), SimulatedStore::new(1 << 20));
            let end = machines.run(|exchange| {
                if must_stop.get() {
                    runner.stop();
                } else if may_pause && own.is_idle() {
                    exchange.has_reached(exchange.now() + Duration::from_millis(300));
                    return Poll::Pending;
                }
                runner.poll(exchange, own.agenda.unix_ms())
            });
            let end = end.await;
            ended.replace(Some(end));
        };
        Query { is_stopping, end, _server: it.spawn(server) }
    }

    pub async fn stop(self, it: &Simulation) {
        self.is_stopping.set(true);
        while self.end.borrow().is_none() {
            it.sleep(100 * MS).await;
        }
    }
}

/// Writes further orders to a copy, and runs the query there. It may refuse only if the orders had to get another id.
pub async fn check(it: &Rc<Simulation>, site: usize, has_new_id: bool) -> Verdict {
    let (query, client, deadline_us) = (Query::start(it, site, false), &mut it.client(site), it.now_us() + 20 * SECOND);
    Writer::new(it, site, None)
        .flush(it, &mut it.draw_orders())
        .await
        .map_err(|why| format!("the copy takes no order: {why}"))?;
    let (mut totals, mut expected) = (BTreeMap::new(), Vec::new());
    for (key, value) in rows(client, ORDERS).await? {
        let (count, sum) = totals.entry(key.clone()).or_insert((0, 0));
        (*count, *sum) = (*count + 1, *sum + value.parse::<u64>().unwrap());
        expected.push((key, format!("{count},{sum}")));
    }
    expected.sort();
    loop {
        it.sleep(400 * MS).await;
        let (end, mut found) = (query.end.take(), rows(client, SINK).await?);
        found.sort();
        match end {
            Some(End::Failed(why)) if has_new_id && why.contains("another id") => it.count("queries that refuse a copy"),
            Some(end) => return Err(format!("the query ends in the copy: {end:?}")),
            None if found == expected => it.count("queries that go on"),
            None if found.len() < expected.len() && it.now_us() < deadline_us => continue,
            None => return Err(format!("the query has the results {found:?} instead of {expected:?}")),
        }
        return Ok(());
    }
}

async fn rows(client: &mut Client, topic: &str) -> Verdict<Vec<(String, String)>> {
    let mut rows = Vec::new();
    for partition in 0..PARTITIONS {
        rows.extend(read_log(client, topic, partition).await?.records.into_iter().map(|(_, key, value)| (key, value.unwrap())));
    }
    Ok(rows)
}
