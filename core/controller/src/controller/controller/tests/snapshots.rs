//! Tests a broker that installs a snapshot of the cluster's metadata.

use super::*;

#[test]
fn a_snapshot_changes_what_the_commands_would_have_changed() {
    let mut cluster = Cluster::new(3);
    for (token, name) in (1..).zip(["deleted", "kept"]) {
        cluster.submit(1, token, create(name));
        cluster.settle();
    }
    let (old, kept) = (cluster.node(3).state().topic("deleted").cloned(), cluster.node(3).state().topic("kept").cloned());
    let (old, kept) = (old.expect("created"), kept.expect("created"));
    cluster.cut = vec![BrokerId(3)];
    cluster.submit(1, 5, delete("deleted"));
    cluster.submit(1, 6, create("new"));
    let target = ConfigTarget::Topic("kept".into());
    let change = ConfigChange { target, change: Change::Edit(vec![("segment.ms".into(), Edit::Set("7".into()))]) };
    cluster.submit(1, 7, ControllerRequest::AlterConfigs { changes: vec![change], validate_only: false });
    cluster.settle();
    let (snapshot, last) = (cluster.node(1).snapshot(), Index(1 + u64::try_from(cluster.log.len()).expect("small")));
    let now = cluster.now;
    let changes = cluster.nodes.get_mut(&BrokerId(3)).expect("a node").restore(now, last, &snapshot);
    assert_eq!(cluster.node(1).state(), cluster.node(3).state());
    let new = cluster.node(3).state().topic("new").expect("created").clone();
    let logs = |topic: &TopicState| topic.partitions.iter().map(|partition| partition.log_id).collect::<Vec<_>>();
    let (mut removed, mut assigned, mut changed) = (Vec::new(), Vec::new(), Vec::new());
    for change in &changes {
        match change {
            ClusterChange::ReplicaRemoved { log_id } => removed.push(*log_id),
            ClusterChange::ReplicaAssigned { log_id, is_forgotten, .. } => {
                assert!(!is_forgotten, "it has the folder that it had when the topic was created");
                assigned.push(*log_id);
            }
            ClusterChange::SettingsChanged { log_id, settings } => {
                assert_eq!(settings.segment_ms, 7);
                changed.push(*log_id);
            }
            ClusterChange::TopicDeleted { topic, .. } => assert_eq!(*topic, old.id),
            ClusterChange::PartitionsCreated { logs: created } => assert_eq!(*created, logs(&new)),
            ClusterChange::ReplicaElsewhere { .. }
            | ClusterChange::ControllersChanged(_)
            | ClusterChange::Finalized
            | ClusterChange::ProfilesChanged
            | ClusterChange::ClusterBegun(_)
            | ClusterChange::LostEpochMax { .. }
            | ClusterChange::BrokerChanged { .. } => {}
        }
    }
    assert_eq!((removed, assigned, changed), (logs(&old), logs(&new), logs(&kept)));
}

#[test]
fn a_broker_that_lost_its_folder_finds_in_a_snapshot_which_partitions_are_older() {
    let mut cluster = Cluster::new(3);
    cluster.submit(1, 1, create("older"));
    cluster.settle();
    let register = |directory: u128| {
        let registration = Registration { directory, incarnation: 9, ..cluster.node(3).registration.clone() };
        Command::RegisterBroker(registration)
    };
    let mut state = cluster.node(1).state().clone();
    state.apply(&register(77));
    let mut config = ControllerConfig {
        profile: Profile { level_max: 0, ..Profile::default() },
        voters: (0..10).map(BrokerId).collect(),
        mutant: Mutant::None,
        broker: BrokerId(3),
        endpoints: vec![],
        rack: None,
        directory: 77,
        seed: 5,
        settings: BrokerSettings::default(),
    };
    let forgotten = |config: ControllerConfig, state: &ClusterState| {
        let mut controller = Controller::new(cluster.now, config);
        let changes = controller.restore(cluster.now, Index(99), &state.encode());
        let of = |change: &ClusterChange| match change {
            ClusterChange::ReplicaAssigned { is_forgotten, .. } => Some(*is_forgotten),
            ClusterChange::SettingsChanged { .. }
            | ClusterChange::ReplicaRemoved { .. }
            | ClusterChange::PartitionsCreated { .. }
            | ClusterChange::TopicDeleted { .. }
            | ClusterChange::ClusterBegun(_)
            | ClusterChange::LostEpochMax { .. }
            | ClusterChange::ReplicaElsewhere { .. }
            | ClusterChange::ControllersChanged(_)
            | ClusterChange::Finalized
            | ClusterChange::ProfilesChanged
            | ClusterChange::BrokerChanged { .. } => None,
        };
        changes.iter().filter_map(of).collect::<Vec<bool>>()
    };
    assert_eq!(forgotten(config.clone(), &state), [true, true], "they were created when it had another folder");
    config.directory = 0;
    assert_eq!(forgotten(config, cluster.node(1).state()), [false, false]);
}
