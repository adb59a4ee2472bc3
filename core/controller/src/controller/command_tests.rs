//! Tests that metadata records (*commands*) are the same after encoding and decoding, and that those of earlier releases stay
//! readable.

use super::*;
use proptest::prelude::*;

fn replicas() -> impl Strategy<Value = Vec<BrokerId>> {
    prop::collection::vec((0..4i32).prop_map(BrokerId), 0..4)
}

/// Any command, legal or not; names, ids, logs and brokers are drawn from few, so that they meet.
pub(crate) fn any_command() -> impl Strategy<Value = Command> {
    let endpoint =
        ("[A-Z]{1,2}", "[a-z]{0,3}", any::<u16>()).prop_map(|(name, host, port)| ListenerEndpoint { name, host, port });
    let endpoints = prop::collection::vec(endpoint, 0..3);
    let folder = (0..3u128, -1..200i32);
    let registration = (0..4i32, 0..3u64, endpoints, prop::option::of("r[12]"), folder).prop_map(
        |(id, incarnation, endpoints, rack, (directory, epoch))| {
            let (id, epoch_max) = (BrokerId(id), LeaderEpoch(epoch));
            Command::RegisterBroker(Registration { id, incarnation, endpoints, rack, directory, epoch_max })
        },
    );
    let fence = (0..4i32, 0..3u64).prop_map(|(id, incarnation)| Command::FenceBroker { id: BrokerId(id), incarnation });
    let partitions = || {
        let partition = (1..6u64, replicas()).prop_map(|(log_id, replicas)| NewPartition { log_id: LogId(log_id), replicas });
        prop::collection::vec(partition, 0..3)
    };
    let configs = || prop::collection::vec(("[ab]", "[a-z]{0,2}"), 0..3);
    let create =
        ("[ab._]{1,2}", 0..6u128, partitions(), 0..3u64).prop_map(|(name, id, partitions, number)| Command::CreateTopic {
            name,
            id: TopicId(id),
            configs: vec![("retention.ms".into(), "1".into())],
            partitions,
            origin: RequestId { incarnation: 1, number },
        });
    let set_topic = (0..6u128, configs()).prop_map(|(id, configs)| Command::SetTopicConfigs { id: TopicId(id), configs });
    let set = (0..4usize, configs()).prop_map(|(kind, configs)| {
        let resources = [
            ConfigResource::Broker(BrokerId(1)),
            ConfigResource::AllBrokers,
            ConfigResource::ClientMetrics("m".into()),
            ConfigResource::Group("g".into()),
        ];
        Command::SetConfigs { resource: resources[kind].clone(), configs }
    });
    let edits = || prop::collection::vec(("[ab]", prop::option::of("[a-z]{0,2}")), 0..3);
    let edit_topic = (0..6u128, edits()).prop_map(|(id, edits)| Command::EditTopicConfigs { id: TopicId(id), edits });
    let edit =
        (0..2i32, edits()).prop_map(|(id, edits)| Command::EditConfigs { resource: ConfigResource::Broker(BrokerId(id)), edits });
    let grow = (0..6u128, partitions(), 0..3u64).prop_map(|(id, partitions, number)| Command::AddPartitions {
        id: TopicId(id),
        partitions,
        origin: RequestId { incarnation: 1, number },
    });
    let delete = (0..6u128, 0..3u64)
        .prop_map(|(id, number)| Command::DeleteTopic { id: TopicId(id), origin: RequestId { incarnation: 1, number } });
    let block = (0..4i32, 0..3i64, -1..3i32).prop_map(|(broker, first, length)| Command::ProducerIdBlock {
        broker: BrokerId(broker),
        first,
        length,
    });
    let orders = prop::collection::vec((-1..3i32, replicas()), 0..3);
    let order = (0..6u128, orders).prop_map(|(id, orders)| Command::OrderReplicas { id: TopicId(id), orders });
    let begin = (0..3u64).prop_map(|birth| Command::BeginCluster(ClusterBirth(birth)));
    prop_oneof![registration, fence, create, delete, block, set_topic, set, edit_topic, edit, grow, order, begin]
}

#[test]
fn a_registration_of_before_listeners_had_names_is_plaintext() {
    let registration = Registration {
        id: BrokerId(1),
        incarnation: 2,
        endpoints: ListenerEndpoint::alone("h", 3),
        rack: Some("r".into()),
        directory: 4,
        epoch_max: LeaderEpoch::NONE,
    };
    let mut old = ByteWriter::default();
    old.u8(VERSION);
    old.u8(1);
    old.u64(2);
    old.u64(7);
    old.i32(1);
    old.u64(2);
    old.text("h");
    old.u16(3);
    old.option(Some("r"), ByteWriter::text);
    old.u128(4);
    let proposal = ProposalId { term: Term(2), number: 7 };
    assert_eq!(Command::decode(&old.0), Some((proposal, Command::RegisterBroker(registration))));
}

proptest! {
    #[test]
    fn a_command_comes_back_as_it_was(command in any_command(), term in any::<u64>(), number in any::<u64>()) {
        let proposal = ProposalId { term: Term(term), number };
        prop_assert_eq!(Command::decode(&command.encode(proposal)), Some((proposal, command)));
    }

    #[test]
    fn cut_and_changed_bytes_never_panic(command in any_command(), cut in any::<prop::sample::Index>(), at in any::<prop::sample::Index>(), byte in any::<u8>()) {
        let mut bytes = command.encode(ProposalId::default()).to_vec();
        let at = at.index(bytes.len());
        prop_assert_eq!(Command::decode(&bytes[..cut.index(bytes.len())]), None);
        bytes[at] = byte;
        let _ = Command::decode(&bytes);
    }

    #[test]
    fn any_bytes_never_panic(mut bytes in prop::collection::vec(any::<u8>(), 0..200), kind in 0..18u8) {
        let _ = Command::decode(&bytes);
        if bytes.len() > 2 {
            bytes[0] = VERSION;
            bytes[1] = kind;
            let _ = Command::decode(&bytes);
        }
    }
}

#[test]
fn the_bytes_are_those_of_the_ruler() {
    let command = Command::FenceBroker { id: BrokerId(2), incarnation: 0x0102 };
    let bytes = command.encode(ProposalId { term: Term(3), number: 4 });
    let mut expect = vec![1, 2, 3, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0];
    expect.extend([2, 1, 0, 0, 0, 0, 0, 0]);
    assert_eq!(bytes, expect);
}
