//! Tests of the two checks that the schema registry needs from the leader: conditions and schema verdicts.

use super::*;
use crate::api::ClientRequest;
use crate::api::produce::tests::{hello, to};
use crate::broker::rig::Rig;
use crate::protocol::encode_request;
use crate::protocol::messages::produce::ProduceRequest;
use crate::record::{RecordError, SchemaRule, SchemaVerdict, SubjectNaming};
use bytes::BytesMut;

fn send(rig: &mut Rig, client_id: &str, log_end: i64) -> u64 {
    let mut batch = BytesMut::from(&hello()[..]);
    expect_log_end(&mut batch, Offset(log_end));
    let request = to("log", -1, &[(0, Some(batch.freeze()))]);
    let frame = BytesMut::from(&encode_request(&request, 9, 7, client_id).concat()[..]);
    rig.send_with(&request, 9, |request| *request = crate::api::decode(frame).expect("it is served"))
}

/// The error and the offset.
fn answer(rig: &mut Rig, number: u64) -> (i16, i64) {
    let response = rig.answer::<ProduceRequest>(number, 9).expect("an answer");
    let partition = &response.responses[0].partition_responses[0];
    (partition.error_code, partition.base_offset)
}

#[test]
fn a_conditional_batch_is_appended_only_at_its_offset() {
    let mut rig = Rig::new();
    rig.topic("log", 1, &[]);
    let failed = (CONDITION_FAILED.code(), -1);
    for (log_end, expected) in [(1, failed), (0, (0, 0)), (0, failed), (i64::MAX, failed), (1, (0, 1))] {
        let number = send(&mut rig, CONDITIONAL_CLIENT_ID, log_end);
        assert_eq!(answer(&mut rig, number), expected, "expecting the end {log_end}");
    }
}

#[test]
fn other_clients_cannot_send_a_condition() {
    let mut rig = Rig::new();
    rig.topic("log", 1, &[]);
    let number = send(&mut rig, "other", 0);
    assert_eq!(answer(&mut rig, number).0, ErrorCode::InvalidRecord.code());
}

#[test]
fn a_topic_that_validates_schemas_takes_only_batches_with_a_good_verdict_for_its_rule() {
    let mut rig = Rig::new();
    rig.topic("log", 1, &[("confluent.value.schema.validation", "true")]);
    let rule = SchemaRule { key: None, value: Some(SubjectNaming::Topic) };
    assert_eq!(rig.intakes.by_name("log").map(|topic| topic.schemas), Some(rule), "the connections know the rule");
    let unknown = vec![RecordError { batch_index: 0, message: "unknown".into() }];
    let outdated = SchemaRule { value: Some(SubjectNaming::Record), ..rule };
    for (verdict, expected) in [
        (None, ErrorCode::NotEnoughReplicas),
        (Some(SchemaVerdict { rule: outdated, errors: Vec::new() }), ErrorCode::NotEnoughReplicas),
        (Some(SchemaVerdict { rule, errors: unknown }), ErrorCode::InvalidRecord),
        (Some(SchemaVerdict { rule, errors: Vec::new() }), ErrorCode::None),
    ] {
        let attach = |request: &mut ClientRequest| request.batch_mut(0).expect("valid").schema_verdict = verdict.map(Box::new);
        let number = rig.send_with(&to("log", -1, &[(0, Some(hello()))]), 9, attach);
        assert_eq!(answer(&mut rig, number).0, expected.code());
    }
}
