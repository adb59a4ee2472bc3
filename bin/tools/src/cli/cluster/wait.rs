//! `ottla cluster wait`: waits until the cluster can lose a broker, so that a script can restart brokers one by one.
//!
//! For some seconds after a broker has stopped, Metadata responses still list it as online and in sync. So `ottla cluster wait`
//! asks each broker directly.
//!
//! A replica in the ISR may lack the records of `replica.lag.time.max.ms`. If another broker stopped then, producers would wait until
//! that replica has caught up. So the command also asks each replica where its log ends.

use crate::cli::{Failed, Reach, print};
use crate::client::{Client, Failure, Target, TopicPartition};
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::list_offsets::{ListOffsetsRequest, request};
use ottla_core::protocol::messages::metadata::MetadataRequest;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Followers have so many looks to reach the end that their partition had at the first one.
const CATCH_UP_LOOKS: u32 = 5;
/// With this replica id, ListOffsets also gets an answer from a follower.
const DEBUGGING_REPLICA: i32 = -2;
const LATEST: i64 = -1;

/// The partitions of each broker that have further replicas.
type Replicas = BTreeMap<i32, Vec<TopicPartition>>;

/// The command line of `ottla cluster wait`.
#[derive(Debug, clap::Args)]
pub struct Wait {
    /// Wait until at least this many brokers answer.
    #[arg(long, value_name = "COUNT", default_value_t = 1)]
    brokers: usize,
    #[command(flatten)]
    reach: Reach,
}

impl Wait {
    /// Runs it.
    pub fn run(self) -> Result<(), Failed> {
        let (mut client, start) = (self.reach.client(), Instant::now());
        loop {
            let patience = self.reach.patience().saturating_sub(start.elapsed());
            client.set_patience(patience.max(LOOK_EVERY));
            match client.persist(|client| self.look(client)).map_err(explain)? {
                Ok(1) => return print("1 broker answers, and all replicas are in sync.\n"),
                Ok(count) => return print(&format!("{count} brokers answer, and all replicas are in sync.\n")),
                Err(lack) if patience.is_zero() => return Err(Failed(format!("{lack}. See `ottla cluster status`."))),
                Err(_) => std::thread::sleep(LOOK_EVERY),
            }
        }
    }

    /// The number of brokers, or the first lack that one of them reports.
    fn look(&self, client: &mut Client) -> Result<Result<usize, String>, Failure> {
        let brokers = client.metadata(Some(&[]))?.brokers;
        let all_topics = MetadataRequest { topics: None, allow_auto_topic_creation: false, ..MetadataRequest::default() };
        let mut replicas = Replicas::new();
        for broker in &brokers {
            let metadata = client.ask(Target::Broker(broker.node_id), &all_topics)?;
            if metadata.brokers.len() < self.brokers {
                return Ok(Err(format!("Only {} of {} brokers are online", metadata.brokers.len(), self.brokers)));
            }
            let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
            let short = partitions.filter(|one| one.leader_id < 0 || one.isr_nodes.len() < one.replica_nodes.len()).count();
            if short > 0 {
                return Ok(Err(format!("{short} partitions lack a leader or an in-sync replica")));
            }
            for topic in &metadata.topics {
                let name = topic.name.clone().unwrap_or_default();
                for one in topic
                    .partitions
                    .iter()
                    .filter(|one| one.replica_nodes.len() > 1 && one.replica_nodes.contains(&broker.node_id))
                {
                    replicas.entry(broker.node_id).or_default().push(TopicPartition::new(&name, one.partition_index));
                }
            }
        }
        if let Some(lack) = lagging_replica(client, &replicas)? {
            return Ok(Err(lack));
        }
        Ok(if brokers.len() < self.brokers.max(1) { Err("Too few brokers are online".to_owned()) } else { Ok(brokers.len()) })
    }
}

/// Describes a replica that does not reach the present end of its partition soon.
fn lagging_replica(client: &mut Client, replicas: &Replicas) -> Result<Option<String>, Failure> {
    let mut ends = log_ends(client, replicas)?;
    let mut goals: BTreeMap<TopicPartition, i64> = BTreeMap::new();
    for (_, at, end) in &ends {
        goals.entry(at.clone()).and_modify(|goal| *goal = (*goal).max(*end)).or_insert(*end);
    }
    let lack = |(broker, at, end): &(i32, TopicPartition, i64)| {
        if *end < 0 {
            return Some(format!("The replica of {at} on broker {broker} is not ready, or waits for a repair"));
        }
        let goal = goals.get(at).filter(|goal| *goal > end)?;
        Some(format!("Broker {broker} has {at} only up to offset {end} of {goal}"))
    };
    for _ in 0..CATCH_UP_LOOKS {
        if ends.iter().find_map(lack).is_none() {
            break;
        }
        std::thread::sleep(LOOK_EVERY);
        ends = log_ends(client, replicas)?;
    }
    Ok(ends.iter().find_map(lack))
}

/// Broker, partition and log end of each replica; -1 after an error. Leaves out followers of an earlier release, which refuse.
fn log_ends(client: &mut Client, replicas: &Replicas) -> Result<Vec<(i32, TopicPartition, i64)>, Failure> {
    let mut ends = Vec::new();
    for (broker, partitions) in replicas {
        let one = |partition_index, ()| request::Partitions { partition_index, timestamp: LATEST, ..Default::default() };
        let topics = TopicPartition::by_topic(partitions.iter().map(|at| (at, ())), one);
        let topics = topics.into_iter().map(|(name, partitions)| request::Topics { name, partitions }).collect();
        let request = ListOffsetsRequest { replica_id: DEBUGGING_REPLICA, topics, ..Default::default() };
        for topic in client.ask(Target::Broker(*broker), &request)?.topics {
            let told = topic.partitions.iter().filter(|one| one.error_code != ErrorCode::NotLeaderOrFollower.code());
            ends.extend(told.map(|one| (*broker, TopicPartition::new(&topic.name, one.partition_index), one.offset)));
        }
    }
    Ok(ends)
}

/// A broker without a controller accepts connections and stays silent. The failure then names the broker that runs, not the missing ones.
fn explain(failure: Failure) -> Failed {
    let is_silent = matches!(&failure, Failure::Unreachable { why, .. } if why.kind() == ErrorKind::TimedOut);
    let Failed(text) = failure.into();
    Failed(if is_silent {
        format!("{text}. A broker that starts answers only when a majority of the controllers runs.")
    } else {
        text
    })
}
