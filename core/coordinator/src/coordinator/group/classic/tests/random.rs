//! Tests classic groups with random clients. In each generation a partition must have one owner, generations in the log must only
//! grow, and each request must get one response.

use super::*;
use crate::coordinator::group::Record;
use crate::sorted::SortedMap;
use proptest::prelude::*;

const CLIENTS: usize = 6;
const PARTITIONS: u8 = 5;

/// What happens next. Numbers name clients.
#[derive(Clone, Copy, Debug)]
enum Event {
    Join(usize),
    JoinWithOtherTopics(usize),
    Sync(usize),
    Heartbeat(usize),
    Leave(usize),
    /// The process is restarted.
    Restart(usize),
    Disconnect(usize),
    Pass(u64),
    ChangeCoordinator,
    LogIsFull(bool),
}

fn any_event() -> impl Strategy<Value = Event> {
    let client = 0..CLIENTS;
    prop_oneof![
        8 => client.clone().prop_map(Event::Join),
        1 => client.clone().prop_map(Event::JoinWithOtherTopics),
        8 => client.clone().prop_map(Event::Sync),
        2 => client.clone().prop_map(Event::Heartbeat),
        1 => client.clone().prop_map(Event::Leave),
        1 => client.clone().prop_map(Event::Restart),
        1 => client.prop_map(Event::Disconnect),
        4 => prop_oneof![Just(0), Just(1_000), Just(7_000), Just(30_000)].prop_map(Event::Pass),
        1 => Just(Event::ChangeCoordinator),
        1 => any::<bool>().prop_map(Event::LogIsFull),
    ]
}

/// A client, as well as it knows its own state.
#[derive(Debug, Default)]
struct Client {
    id: Text,
    joined: Option<JoinGroupResponse>,
    joining: Option<u64>,
    syncing: Option<u64>,
}

struct World {
    rig: Rig,
    clients: [Client; CLIENTS],
    /// Owners by generation and partition.
    owners: SortedMap<(i32, u8), usize>,
    generation: i32,
}

/// The first two clients have the same instance id: one fences the other. The third has its own. The last ones are old clients.
fn kind(client: usize) -> (Option<&'static str>, i16) {
    [(Some("x"), 9), (Some("x"), 6), (Some("y"), 9), (None, 9), (None, 4), (None, 1)][client]
}

impl World {
    fn new() -> World {
        // Groups without offsets would be deleted meanwhile.
        let settings = [("group.initial.rebalance.delay.ms", "2000"), ("offsets.retention.check.interval.ms", "1000000000")];
        World { rig: Rig::new(&settings), clients: Default::default(), owners: SortedMap::new(), generation: 0 }
    }

    fn step(&mut self, event: Event) {
        match event {
            Event::Join(client) => self.join(client, "orders"),
            Event::JoinWithOtherTopics(client) => self.join(client, "bills"),
            Event::Sync(client) => self.sync(client),
            Event::Heartbeat(client) => {
                let Client { id, joined: Some(joined), .. } = &self.clients[client] else { return };
                self.rig.heartbeat(id, joined.generation_id);
            }
            Event::Leave(client) => {
                let member_id = core::mem::take(&mut self.clients[client].id);
                self.rig.leave(vec![Leaving { member_id, ..Leaving::default() }]);
            }
            Event::Restart(client) => {
                self.disconnect(client);
                self.clients[client] = Client::default();
            }
            Event::Disconnect(client) => self.disconnect(client),
            Event::Pass(ms) => self.rig.pass(ms),
            Event::ChangeCoordinator => self.rig.change_coordinator(),
            Event::LogIsFull(is_full) => {
                self.rig.world.room = if is_full { Err(ErrorCode::CoordinatorNotAvailable) } else { Ok(()) };
            }
        }
        (0..CLIENTS).for_each(|client| self.read_answers(client));
        self.read_log();
    }

    fn disconnect(&mut self, client: usize) {
        let client = &mut self.clients[client];
        [client.joining.take(), client.syncing.take()].into_iter().flatten().for_each(|request| self.rig.disconnect(request));
    }

    fn join(&mut self, client: usize, topic: &str) {
        let (instance, version) = kind(client);
        let mut request = JoinGroupRequest { group_instance_id: instance.map(Text::from), ..consumer(&self.clients[client].id) };
        request.protocols[0].metadata = subscription(&[topic]);
        self.disconnect(client);
        self.clients[client].joining = Some(self.rig.ask(version, Question::JoinGroup(request)));
    }

    /// The leader assigns the partitions in turn.
    fn sync(&mut self, client: usize) {
        let Client { id, joined: Some(joined), .. } = &self.clients[client] else { return };
        let assignments = joined.members.iter().enumerate().map(|(at, member)| Assignments {
            member_id: member.member_id.clone(),
            assignment: (0..PARTITIONS).filter(|partition| usize::from(*partition) % joined.members.len() == at).collect(),
        });
        let request = SyncGroupRequest {
            group_id: "g".into(),
            generation_id: joined.generation_id,
            member_id: id.clone(),
            group_instance_id: kind(client).0.map(Text::from),
            assignments: if joined.skip_assignment { Vec::new() } else { assignments.collect() },
            ..SyncGroupRequest::default()
        };
        self.disconnect(client);
        self.clients[client].syncing = Some(self.rig.ask(4, Question::SyncGroup(request)));
    }

    fn read_answers(&mut self, number: usize) {
        let client = &mut self.clients[number];
        if let Some(answer) = client.joining.and_then(|request| self.rig.answer(request)) {
            client.joining = None;
            client.joined = None;
            let Ok(Answer::JoinGroup(response)) = answer else { return };
            match error(response.error_code) {
                ErrorCode::None => (client.id, client.joined) = (response.member_id.clone(), Some(response)),
                ErrorCode::MemberIdRequired => client.id = response.member_id,
                _ => client.id = Text::default(),
            }
        }
        if let Some(answer) = client.syncing.and_then(|request| self.rig.answer(request)) {
            client.syncing = None;
            let (Ok(Answer::SyncGroup(response)), Some(joined)) = (answer, &client.joined) else { return };
            if response.error_code == 0 {
                // Both processes of an instance are the same owner.
                let owner = number.max(1);
                for partition in &response.assignment {
                    let known = *self.owners.entry((joined.generation_id, *partition)).or_insert(owner);
                    assert_eq!(known, owner, "owners of partition {partition} in generation {}", joined.generation_id);
                }
            }
        }
    }

    fn read_log(&mut self) {
        for record in self.rig.written() {
            let Record::GroupMetadata(_, Some(value)) = record else { panic!("{record:?}") };
            assert!(value.generation >= self.generation, "generation {} after {}", value.generation, self.generation);
            self.generation = value.generation;
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn a_partition_has_one_owner_in_each_generation(events in prop::collection::vec(any_event(), 0..120)) {
        let mut world = World::new();
        events.into_iter().for_each(|event| world.step(event));
        // All clients are silent from here on: the group ends, and no request is forgotten.
        world.step(Event::LogIsFull(false));
        world.step(Event::Pass(3_600_000));
        prop_assert_eq!(world.rig.waiting(), 0);
        let described = world.rig.call(5, Question::DescribeGroup("g".into()));
        let Answer::DescribeGroup(described) = described else { panic!("{described:?}") };
        prop_assert!(described.members.is_empty() && ["Empty", "Dead"].contains(&&*described.group_state), "{:?}", described);
    }
}
