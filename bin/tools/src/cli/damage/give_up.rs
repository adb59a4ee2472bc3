//! `ottla damage give-up`: has the replicas of a partition write fillers over records that none of them has.
//!
//! The replicas take turns, the leader first, so that the others copy its fillers. An offline replica shows one place at a time. So
//! the command repeats until no damage is left, and asks again before it gives up records that it has not shown.

use super::{LOOK_EVERY, ONLY_KNOWN, ask, ask_all, is_clean};
use crate::cli::names::TopicName;
use crate::cli::output::Section;
use crate::cli::{Failed, Print, Reach, chosen_partitions};
use crate::client::{Client, printable};
use ottla_core::api::damage::{DamageOrder, DamagedPlace};
use std::collections::BTreeMap;
use std::time::Instant;

/// The command line of `ottla damage give-up`.
#[derive(Debug, clap::Args)]
pub struct GiveUp {
    #[command(flatten)]
    topic: TopicName,
    /// The partition that has lost records, such as 0.
    #[arg(long)]
    partition: i32,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    /// Also give up damaged records that another replica may still have. Use it only if that replica's broker is gone for good.
    /// It has no effect on objects in tiered storage.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

impl GiveUp {
    pub(super) fn run(self) -> Result<(), Failed> {
        let (mut client, name) = (self.reach.client(), format!("{}-{}", self.topic, self.partition));
        let brokers = self.replicas(&mut client)?;
        let (mut agreed, mut refusals, mut moved_at) = (Vec::new(), BTreeMap::new(), Instant::now());
        let mut has_waited = false;
        loop {
            let reports = ask_all(&mut client, &brokers, &self.list())?;
            if reports.values().all(is_clean) {
                break;
            }
            let due = |id: &i32| (*id, reports[id].places.iter().filter(|place| self.is_due(place)).collect::<Vec<_>>());
            let next = brokers.iter().filter(|id| !refusals.contains_key(*id)).map(due).find(|(_, places)| !places.is_empty());
            if let Some((broker, places)) = next {
                self.confirm(&name, broker, &places, &mut agreed)?;
                match self.order(&mut client, broker, &places)? {
                    Some(why) => _ = refusals.insert(broker, why),
                    None => refusals.clear(),
                }
                moved_at = Instant::now();
            } else if reports.values().all(|report| report.replicas.is_empty())
                && let Some(place) = reports.values().flat_map(|report| &report.places).find(|place| !self.is_due(place))
            {
                let cause = printable(place.refusal.as_deref().unwrap_or_default());
                return Err(Failed(format!("the remote objects of {name} may still exist. {cause}")));
            } else if moved_at.elapsed() <= client.patience() {
                if agreed.is_empty() && !std::mem::replace(&mut has_waited, true) {
                    eprintln!(
                        "Another replica may still repair {name}. The command waits up to {} s for that.",
                        client.patience().as_secs()
                    );
                }
                std::thread::sleep(LOOK_EVERY);
            } else if let Some((broker, why)) = refusals.pop_first() {
                return Err(Failed(format!("broker {broker} can't give up the damage of {name}: {why}")));
            } else {
                return Err(Failed(format!(
                    "{name} has damage that another replica may still repair; start all its brokers, or add --force if one is gone for good"
                )));
            }
        }
        let mut done = Section::new("given up", &["topic", "partition", "first offset", "last offset"]);
        for DamagedPlace { offsets, .. } in &agreed {
            done.row(vec![
                self.topic.as_str().into(),
                self.partition.into(),
                offsets.start.into(),
                offsets.clone().next_back().into(),
            ]);
        }
        let end = if agreed.is_empty() { format!(", so nothing was given up. {ONLY_KNOWN}") } else { " any more.".to_owned() };
        self.print.acknowledge(&format!("The online replicas of {name} know of no damage{end}"), done)
    }

    fn is_due(&self, place: &DamagedPlace) -> bool {
        place.is_lost || (self.force && !place.is_remote())
    }

    fn list(&self) -> DamageOrder {
        DamageOrder::List(Some((self.topic.to_string(), self.partition)))
    }

    /// The online replicas, in the order of their turns.
    fn replicas(&self, client: &mut Client) -> Result<Vec<i32>, Failed> {
        chosen_partitions(client, self.topic.as_str(), Some(self.partition))?;
        let all = client.persist(|client| client.partitions(self.topic.as_str()))?;
        let partition = all.into_iter().find(|one| one.partition_index == self.partition).unwrap_or_default();
        let mut brokers: Vec<i32> = partition.replica_nodes.into_iter().filter(|id| client.address(*id).is_ok()).collect();
        brokers.sort_by_key(|id| (*id != partition.leader_id, *id));
        if brokers.is_empty() {
            Err(Failed("no broker with a replica of this partition is online".to_owned()))
        } else {
            Ok(brokers)
        }
    }

    /// Shows the places whose records the user has not agreed to lose yet, and asks.
    fn confirm(&self, name: &str, broker: i32, places: &[&DamagedPlace], agreed: &mut Vec<DamagedPlace>) -> Result<(), Failed> {
        let known = agreed.len();
        for place in places {
            if !agreed.iter().any(|other| other.records() == place.records()) {
                eprintln!("{name} loses {} (broker {broker}, {}).", place.records(), printable(&place.path));
                agreed.push((*place).clone());
            }
        }
        if self.yes || agreed.len() == known {
            return Ok(());
        }
        eprintln!("If the marker of a transaction was among them, that transaction may hang or get another outcome.");
        eprintln!("You can't undo this. Type yes to give these records up:");
        match std::io::stdin().lines().next() {
            Some(Ok(answer)) if answer.trim().eq_ignore_ascii_case("yes") => Ok(()),
            Some(_) | None => Err(Failed("these records were not given up; type yes, or add --yes".to_owned())),
        }
    }

    /// Orders one broker, and waits until the places are gone. Returns its refusal.
    fn order(&self, client: &mut Client, broker: i32, places: &[&DamagedPlace]) -> Result<Option<String>, Failed> {
        for place in places {
            ask(client, broker, &DamageOrder::GiveUp((*place).clone()))?;
        }
        let (mut count, mut moved_at) = (places.len(), Instant::now());
        while moved_at.elapsed() <= client.patience() {
            std::thread::sleep(LOOK_EVERY);
            let mut left = ask(client, broker, &self.list())?.places;
            left.retain(|place| places.iter().any(|ordered| ordered.is_same(place)));
            if left.first().is_none_or(|place| place.refusal.is_some()) {
                return Ok(left.pop().and_then(|place| place.refusal));
            }
            if left.len() < count {
                (count, moved_at) = (left.len(), Instant::now());
            }
        }
        Err(Failed(format!("broker {broker} has not given the records up yet, but may still do so; see `ottla damage list`")))
    }
}
