//! Tests groups with random members of both protocols, while responses get lost, members pause, and the coordinator changes.

use super::classic::{Classic, Step};
use super::*;
use proptest::prelude::*;

#[derive(Clone, Debug)]
enum Event {
    Beat(usize),
    Plain(usize),
    /// The coordinator's answer gets lost.
    Lost(usize),
    Leave(usize),
    Subscribe(usize, usize),
    /// A member with the classic protocol does what comes next.
    GoOn(usize),
    LeaveClassic(usize),
    Pass(u64),
    CreateTopic,
    ChangeCoordinator,
}

const SUBSCRIPTIONS: [(&[&str], Option<&str>); 4] =
    [(&["t0"], None), (&["t0", "t1"], None), (&["t2"], Some("t[01]")), (&[], Some("t.*"))];

fn events() -> impl Strategy<Value = Vec<Event>> {
    let member = || 0..4_usize;
    let event = prop_oneof![
        6 => member().prop_map(Event::Beat),
        4 => member().prop_map(Event::Plain),
        2 => member().prop_map(Event::Lost),
        1 => member().prop_map(Event::Leave),
        1 => (member(), 0..SUBSCRIPTIONS.len()).prop_map(|(member, to)| Event::Subscribe(member, to)),
        6 => (0..2_usize).prop_map(Event::GoOn),
        1 => (0..2_usize).prop_map(Event::LeaveClassic),
        4 => (0..20_000_u64).prop_map(Event::Pass),
        1 => Just(Event::CreateTopic),
        1 => Just(Event::ChangeCoordinator),
    ];
    proptest::collection::vec(event, 1..80)
}

/// No partition has two owners, as the members see it. A member that the coordinator does not know any more owns nothing: its own
/// session timeout has stopped it. The same is true for a member of an earlier generation of a classic group.
fn check(rig: &Rig, consumers: &[Consumer], classics: &[Classic], topics: &[TopicId]) {
    let groups = rig.groups();
    let knows = |id: &str, generation| match (groups.consumer(GROUP), groups.classic(GROUP)) {
        (Some(group), _) => group.members.contains_key(id),
        (None, Some(record)) => record.generation == generation && record.members.iter().any(|member| member.member_id == *id),
        (None, None) => false,
    };
    let of_consumers = consumers.iter().filter(|one| one.epoch > 0 && knows(one.id, -1)).flat_map(|one| one.owned.clone());
    let of_classics = classics
        .iter()
        .filter(|one| knows(&one.id, one.generation))
        .flat_map(|one| one.owned.iter().map(|partition| TopicPartition { topic: topics[0], partition: *partition }));
    let mut owned = SortedSet::new();
    for partition in of_consumers.chain(of_classics) {
        assert!(owned.insert(partition), "{partition:?} has two owners: {consumers:#?} {classics:#?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn a_partition_never_has_two_owners(events in events()) {
        let mut rig = Rig::new(&[("group.initial.rebalance.delay.ms", "0")]);
        let mut topics = vec![rig.world.create_topic("t0", 3)];
        let mut classics = [Classic::new("t0"), Classic::new("t0")];
        let mut consumers = ["a", "b", "c", "d"].map(|id| Consumer::new(id, &["t0"]));
        for event in events {
            match event {
                Event::Beat(member) => {
                    let before = consumers[member].epoch;
                    consumers[member].beat(&mut rig);
                    prop_assert!(consumers[member].epoch == 0 || consumers[member].epoch >= before);
                }
                Event::Plain(member) => {
                    if consumers[member].epoch > 0 {
                        consumers[member].plain(&mut rig);
                    }
                }
                Event::Lost(member) => {
                    send(&mut rig, consumers[member].full());
                }
                Event::Leave(member) => {
                    if consumers[member].epoch > 0 {
                        consumers[member].epoch = -1;
                        consumers[member].plain(&mut rig);
                        (consumers[member].epoch, consumers[member].owned) = (0, SortedSet::new());
                    }
                }
                Event::Subscribe(member, to) => {
                    let (names, pattern) = SUBSCRIPTIONS[to];
                    (consumers[member].topics, consumers[member].pattern) = (names.to_vec(), Some(pattern.unwrap_or_default()));
                }
                Event::GoOn(member) => classics[member].go_on(&mut rig, 3),
                Event::LeaveClassic(member) => {
                    if classics[member].step == Step::In {
                        classics[member].leave(&mut rig);
                    }
                }
                Event::Pass(ms) => rig.pass(ms),
                Event::CreateTopic => topics.push(rig.world.create_topic(&format!("t{}", topics.len()), 3)),
                Event::ChangeCoordinator => rig.change_coordinator(),
            }
            check(&rig, &consumers, &classics, &topics);
        }
        for _ in 0..16 {
            rig.pass(4_000);
            for consumer in &mut consumers {
                consumer.beat(&mut rig);
            }
            for classic in &mut classics {
                classic.go_on(&mut rig, 3);
            }
            check(&rig, &consumers, &classics, &topics);
        }
        prop_assert_eq!(group(&rig).state(), "Stable");
        let mut wanted = 0;
        for topic in 0..topics.len() {
            let name = format!("t{topic}");
            let reads = |consumer: &Consumer| consumer.topics.contains(&name.as_str()) || match consumer.pattern {
                Some("t.*") => true,
                Some("t[01]") => topic < 2,
                Some(_) | None => false,
            };
            wanted += if topic == 0 || consumers.iter().any(reads) { 3 } else { 0 };
        }
        let owned: usize = consumers.iter().map(|one| one.owned.len()).chain(classics.iter().map(|one| one.owned.len())).sum();
        prop_assert_eq!(owned, wanted, "{:#?}", consumers);
    }
}
