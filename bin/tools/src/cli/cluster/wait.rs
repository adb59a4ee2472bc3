//! `ottla cluster wait`: waits until the cluster can lose a broker, so that a script can restart brokers one by one.
//!
//! For some seconds after a broker has stopped, Metadata responses still list it as online and in sync. So `ottla cluster wait`
//! asks each broker directly.

use crate::cli::{Failed, Reach, print};
use crate::client::{Client, Failure, Target};
use ottla_core::protocol::messages::metadata::MetadataRequest;
use std::io::ErrorKind;
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_millis(200);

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
        }
        Ok(if brokers.len() < self.brokers.max(1) { Err("Too few brokers are online".to_owned()) } else { Ok(brokers.len()) })
    }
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
