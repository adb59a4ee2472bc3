//! Tests of throttling, through a whole broker.

use super::*;
use crate::api::fetch::tests::from;
use crate::api::produce::tests::{batch, to};
use crate::broker::rig::Rig;
use crate::protocol::messages::alter_client_quotas::request::{Entity, Entries, Ops};
use crate::protocol::messages::{alter_client_quotas, create_topics, metadata};

fn set(rig: &mut Rig, entity_type: &str, key: &str, value: f64) {
    let entity = vec![Entity { entity_type: entity_type.into(), entity_name: None }];
    let entries = vec![Entries { entity, ops: vec![Ops { key: key.into(), value, remove: false }] }];
    assert_eq!(rig.ask(&alter_client_quotas::Request { entries, validate_only: false }, 1).entries[0].error_code, 0);
}

fn last_pause(rig: &mut Rig) -> u64 {
    let pause = |news| if let SecurityNews::Pause { ms, .. } = news { Some(ms) } else { None };
    rig.security.drain(..).filter_map(pause).next_back().unwrap_or(0)
}

fn produce(rig: &mut Rig, bytes: usize) -> i32 {
    let answer = rig.ask(&to("t", 1, &[(0, Some(batch(&[(None, Some(&vec![0; bytes]))])))]), 9);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    answer.throttle_time_ms
}

#[test]
fn a_producer_above_its_quota_gets_its_answer_at_once_and_then_a_pause() {
    let mut rig = Rig::new();
    rig.topic("t", 1, &[]);
    set(&mut rig, "user", "producer_byte_rate", 10_000.0);
    assert_eq!((produce(&mut rig, 90_000), last_pause(&mut rig)), (0, 0));
    let throttle_ms = produce(&mut rig, 30_000);
    assert!((2_000..2_050).contains(&throttle_ms), "{throttle_ms}");
    assert_eq!(last_pause(&mut rig), u64::from(throttle_ms.unsigned_abs()));
    let request = to("t", 1, &[]);
    let number = rig.send_with(&request, 9, |request| request.header.client_id = Some("other".into()));
    let answer = rig.answer::<crate::protocol::messages::produce::Request>(number, 9).expect("at once");
    assert!(answer.throttle_time_ms > 0, "another client id shares the user's quota");
    set(&mut rig, "user", "producer_byte_rate", 20_000.0);
    assert_eq!(produce(&mut rig, 30_000), 0, "a higher quota applies at once");
}

#[test]
fn a_consumer_above_its_quota_gets_no_records() {
    let mut rig = Rig::new();
    rig.topic("t", 1, &[]);
    (0..2).for_each(|_| _ = produce(&mut rig, 15_000));
    set(&mut rig, "client-id", "consumer_byte_rate", 1_000.0);
    let request = from("t", &[(0, 0)]);
    assert_eq!(rig.ask(&request, 12).responses.len(), 1);
    let throttled = rig.ask(&request, 12);
    assert!(throttled.responses.is_empty() && (5_000..5_200).contains(&throttled.throttle_time_ms), "{throttled:?}");
    let pause_ms = last_pause(&mut rig);
    rig.advance(pause_ms);
    assert_eq!(rig.ask(&request, 12).responses.len(), 1);
}

#[test]
fn a_client_that_takes_too_much_time_pauses_for_at_most_a_second() {
    let mut rig = Rig::new();
    set(&mut rig, "user", "request_percentage", 1.0);
    for (us, expected_ms) in [(104_000, 0), (0, 400), (1_000_000, 400), (0, REQUEST_PAUSE_MS_MAX)] {
        assert_eq!(rig.ask(&metadata::Request::default(), 12).throttle_time_ms, expected_ms);
        assert!(rig.broker.needs_round_time());
        rig.broker.round_took(rig.now, us);
    }
}

#[test]
fn after_too_many_new_partitions_new_clients_get_an_error_and_old_ones_a_pause() {
    let mut rig = Rig::new();
    set(&mut rig, "user", "controller_mutation_rate", 0.1);
    let mut create = |name: &str, version| {
        let topic =
            create_topics::request::Topics { name: name.into(), num_partitions: 2, replication_factor: 1, ..Default::default() };
        let answer = rig.ask(&create_topics::Request { topics: vec![topic], ..Default::default() }, version);
        (answer.topics[0].error_code, answer.throttle_time_ms, rig.view().cluster.topic(name).is_some())
    };
    assert_eq!([create("a", 7), create("b", 7), create("c", 5)], [(0, 0, true), (89, 9_000, false), (0, 29_000, true)]);
    let topics = Some(vec![metadata::request::Topics { name: Some("auto".into()), ..Default::default() }]);
    for (ms, is_created) in [(0, false), (30_000, true)] {
        rig.advance(ms);
        rig.ask(&metadata::Request { topics: topics.clone(), ..Default::default() }, 12);
        assert_eq!(rig.view().cluster.topic("auto").is_some(), is_created);
    }
}

#[test]
fn the_host_learns_the_quotas_of_addresses() {
    let mut rig = Rig::new();
    set(&mut rig, "ip", "connection_creation_rate", 5.0);
    assert!(matches!(rig.security.last(), Some(SecurityNews::ConnectionRates(rates)) if rates.default == Some(5)));
}
