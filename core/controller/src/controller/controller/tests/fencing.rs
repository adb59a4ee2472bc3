//! Tests when the active controller fences a broker, and when it takes the broker back.

use super::*;

#[test]
fn a_silent_broker_is_fenced_and_comes_back() {
    let mut cluster = Cluster::new(3);
    cluster.cut.push(BrokerId(3));
    cluster.pass_ms(8_000);
    assert_eq!(cluster.node(1).state().live_brokers().count(), 3, "not before broker.session.timeout.ms");
    cluster.pass_ms(2_000);
    assert!(cluster.node(1).state().broker(BrokerId(3)).expect("registered").is_fenced);
    cluster.cut.clear();
    cluster.pass_ms(1_000);
    assert_eq!(cluster.node(1).state().live_brokers().count(), 3);
}

#[test]
fn a_broker_that_stops_comes_back_only_with_a_new_process() {
    let mut cluster = Cluster::new(3);
    let incarnation = cluster.node(3).incarnation();
    for is_restarted in [false, true] {
        cluster.nodes.get_mut(&BrokerId(1)).expect("the leader").fence_stopping(cluster.now, BrokerId(3), incarnation);
        cluster.settle();
        assert_eq!(cluster.node(1).state().is_live(BrokerId(3)), is_restarted);
        cluster.pass_ms(3_000);
        assert_eq!(cluster.node(1).state().is_live(BrokerId(3)), is_restarted, "late heartbeats change nothing");
        cluster.start(BrokerId(3));
        cluster.pass_ms(1_000);
    }
}
