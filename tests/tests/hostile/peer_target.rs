//! Passes damaged messages to a broker's state machine, as if another broker had sent them. The tests in this folder and the fuzz
//! target `peer` both call this module.

use super::bare::{Bare, Cost, Tap, VERSION, produce_request};
use super::script::messages;
use ottla_core::ids::BrokerId;
use ottla_core::invariants::check_invariants;
use ottla_core::record::BatchBuilder;

const BROKERS: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];

/// Builds a cluster that elects, creates a topic and replicates a record, and lets it hear its own frames again with damage. Each call
/// has a new cluster, so that one input reproduces a failure.
///
/// # Panics
/// A broker has panicked, or has broken an invariant.
pub fn converse(script: &[u8]) {
    let mut bare = Bare::new(BROKERS.len(), Cost::default);
    bare.tap = true;
    let leader = bare.create_topic("orders", 3);
    let mut batch = BatchBuilder::new();
    batch.push(1_700_000_000_000, None, Some(b"value"));
    bare.call(leader, &produce_request("orders", batch.build().freeze()), VERSION);
    bare.pass(600);
    bare.tap = false;
    let sent = |(from, tap)| if let Tap::Peer(to, slices) = tap { Some(((from, to), slices.concat())) } else { None };
    let (ways, good): (Vec<_>, Vec<_>) = bare.taps.drain(..).filter_map(sent).unzip();
    for (which, frame) in messages(script, &good) {
        bare.hear(ways[which].0, ways[which].1, frame.into());
        bare.pass(10);
    }
    BROKERS.iter().for_each(|broker| check_invariants(bare.broker(*broker)));
}
