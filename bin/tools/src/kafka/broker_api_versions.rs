//! `kafka-broker-api-versions`: prints the API versions of each broker, and the newest one that Kafka 4.3's clients would use.

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use crate::cli::{Failed, print};
use crate::client::Target;
use clap::Parser;
use ottla_core::protocol::ApiKey;
use std::collections::BTreeMap;
use std::process::ExitCode;

/// Print the API versions of each broker.
#[derive(Debug, Parser)]
#[command(after_help = "Example:\n  ottla kafka-broker-api-versions --bootstrap-server 127.0.0.1:9092")]
pub struct BrokerApiVersions {
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl KafkaTool for BrokerApiVersions {
    fn run(self) -> Result<ExitCode, Failed> {
        let mut client = self.bootstrap.client()?;
        let mut brokers = client.persist(|client| client.metadata(Some(&[])))?.brokers;
        brokers.sort_by_key(|broker| broker.node_id);
        for broker in &brokers {
            let rack = broker.rack.as_deref().unwrap_or("null");
            let node = format!("{}:{} (id: {} rack: {rack} isFenced: false)", broker.host, broker.port, broker.node_id);
            match client.versions(Target::Broker(broker.node_id)) {
                Ok(versions) => print(&format!("{node} -> (\n{}\n)\n", lines(versions).join(",\n")))?,
                Err(failure) => print(&format!("{node} -> ERROR: {failure}\n"))?,
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// One line for each API that a client may use, and for each API that only the broker knows.
fn lines(mut theirs: BTreeMap<i16, (i16, i16)>) -> Vec<String> {
    let range = |first: i16, last: i16| if first == last { first.to_string() } else { format!("{first} to {last}") };
    let known = ApiKey::all().filter(|key| key.is_on_broker_listener()).map(|key| {
        let name = format!("\t{}({})", key.name(), key.code());
        let Some((first, last)) = theirs.remove(&key.code()) else { return format!("{name}: UNSUPPORTED") };
        let usable = last.min(key.version_last_stable());
        let is_usable = usable >= first.max(key.versions().0);
        let usable = if is_usable { usable.to_string() } else { "UNSUPPORTED".to_owned() };
        format!("{name}: {} [usable: {usable}]", range(first, last))
    });
    let mut lines: Vec<String> = known.collect();
    lines.extend(
        theirs.iter().map(|(key, (first, last))| format!("\tUNKNOWN({key}): {} [usable: UNSUPPORTED]", range(*first, *last))),
    );
    lines
}
