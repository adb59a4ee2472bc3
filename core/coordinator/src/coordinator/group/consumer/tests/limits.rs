//! Tests the limits of a group of the consumer protocol (KIP-848).

use super::super::identity::check_size;
use super::{Consumer, error, send};
use crate::config::BrokerSettings;
use crate::controller::ClusterState;
use crate::coordinator::Context;
use crate::coordinator::group::consumer::ConsumerGroup;
use crate::coordinator::group::rig::Rig;
use crate::coordinator::pattern::Pattern;
use crate::ids::BrokerId;
use crate::limits::{
    COMPILED_PATTERN_BYTES_MAX, CONSUMER_GROUP_BYTES_MAX, CONSUMER_MEMBERS_MAX, MATCHED_TOPICS_PER_TURN, PATTERNS_PER_GROUP_MAX,
};
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::time::Now;

#[test]
fn a_group_has_a_bounded_number_of_members() {
    let (cluster, settings) = (ClusterState::default(), BrokerSettings::default());
    let context = Context {
        now: Now::default(),
        random: 0,
        broker: BrokerId(1),
        cluster: &cluster,
        settings: &settings,
        room: Ok(()),
        first_producer_epoch: 0,
        mutant: Mutant::None,
    };
    let mut group = ConsumerGroup::default();
    for number in 1..CONSUMER_MEMBERS_MAX {
        group.members.insert(number.to_string().into(), Default::default());
    }
    assert!(check_size(&group, &context, "new").is_ok());
    group.members.insert("last".into(), Default::default());
    assert!(check_size(&group, &context, "new").is_err());
    assert!(check_size(&group, &context, "last").is_ok(), "members may go on");
}

#[test]
fn the_members_of_a_group_have_bounded_subscriptions() {
    let mut rig = Rig::new(&[]);
    let mut request = Consumer::new("a", &[]).full();
    request.subscribed_topic_names = Some(vec!["t".repeat(CONSUMER_GROUP_BYTES_MAX).into()]);
    assert_eq!(error(&send(&mut rig, request)), ErrorCode::GroupMaxSizeReached);
}

#[test]
fn a_group_has_a_bounded_number_of_regular_expressions() {
    let mut rig = Rig::new(&[]);
    let mut join = |number: usize| {
        let mut request = Consumer::new("", &[]).full();
        request.member_id = format!("m{number}").into();
        request.subscribed_topic_regex = Some(format!("t{number}").into());
        error(&send(&mut rig, request))
    };
    for number in 0..PATTERNS_PER_GROUP_MAX {
        assert_eq!(join(number), ErrorCode::None, "{number}");
    }
    assert_eq!(join(PATTERNS_PER_GROUP_MAX), ErrorCode::InvalidRegularExpression);
}

#[test]
fn a_short_pattern_can_be_too_large() {
    let copies = COMPILED_PATTERN_BYTES_MAX / 100;
    assert!(Pattern::new(&format!("(a{{100}}){{{copies}}}")).is_err());
    assert!(Pattern::new("(a{100}){2}").is_ok());
}

#[test]
fn a_pattern_finds_more_topics_than_it_is_compared_with_at_a_time() {
    let mut rig = Rig::new(&[]);
    let count = MATCHED_TOPICS_PER_TURN + 1;
    for number in 0..count {
        rig.world.create_topic(&format!("t{number}"), 1);
    }
    let mut consumer = Consumer { pattern: Some("t.*"), ..Consumer::new("a", &[]) };
    for _ in 0..10 {
        consumer.beat(&mut rig);
        rig.pass(2_000);
    }
    assert_eq!(consumer.owned.len(), count);
}
