//! Runs one broker from its start until it stops or crashes: recovery, sockets and the real main loop.

use super::disk::MadDisk;
use super::io::MadHost;
use super::world::{HALTED_US, SharedWorld};
use crate::dice::{Stream, draw};
use crate::report::FailureKind;
use madsim::net::TcpListener;
use ottla_core::controller::ListenerEndpoint;
use ottla_core::ids::BrokerId;
use ottla_core::output::Outputs;
use ottla_core::{BrokerConfig, Recovery, RecoveryStep};
use ottla_net::{ClientLimits, Ended, Host, Inbox, Node, NodeSettings, PeerBook, Secret};

const CLUSTER_ID: &str = "c2ltdWxhdGVkLWNsdXN0ZXI";

/// The address of a broker's listener.
pub(super) fn address(node: usize, port: u16) -> String {
    format!("10.0.0.{}:{port}", node + 1)
}

/// One life of one broker.
pub(super) async fn broker(world: SharedWorld, node: usize) {
    let host = MadHost { world: world.clone(), node };
    let (config, inventory, life, brokers, verdict) = {
        let now = world.now_us();
        let mut guard = world.lock();
        let inner = &mut *guard;
        let brokers = inner.shape.brokers;
        let machine = &mut inner.machines[node];
        machine.life += 1;
        machine.is_up = true;
        machine.has_ended = false;
        machine.down_us = HALTED_US;
        let life = machine.life;
        machine.clock.boot(now, life);
        let inventory = machine.disk.start();
        let found = machine.disk.found();
        let files = found.iter().map(|(name, data, durable)| (*name, data.as_ref(), *durable));
        let verdict = inner.watch.looked(node, inventory.logs.iter().copied(), files);
        inner.trace.line(now, &format!("b{node}"), &format!("starts, life {life}"));
        let config = BrokerConfig {
            cluster_id: CLUSTER_ID.to_string(),
            broker: crate::cluster::broker_id(node),
            voters: (0..brokers).map(crate::cluster::broker_id).collect(),
            listeners: ListenerEndpoint::alone(format!("10.0.0.{}", node + 1), 9092),
            rack: inner.shape.racks.get(node).cloned(),
            seed: draw(inner.seed, Stream::Broker, &[u64::try_from(node).expect("few"), life]).next(),
            raft: inner.shape.raft,
            settings: inner.shape.settings.clone(),
            first_producer_epoch: 0,
            mutant: inner.shape.mutant,
            profile: ottla_core::controller::Profile { address: address(node, 9093).to_string(), ..Default::default() },
            // The checks see only disks here, and could not follow changing voters.
            upkeep: ottla_core::broker::Upkeep { shrinks: false, ..inner.shape.upkeep },
            security: Default::default(),
        };
        (config, inventory, life, brokers, verdict)
    };
    world.judge(verdict);
    let mut outputs = Outputs::default();
    let mut recovery = Recovery::new(config, inventory);
    let broker = loop {
        match recovery.poll() {
            RecoveryStep::Read { file, position, length, is_from_disk } => {
                let disk = &world.lock().machines[node].disk;
                let data = match is_from_disk {
                    true => disk.read_from_disk(file, position, length),
                    false => disk.read_now(file, position, length),
                };
                match data {
                    Ok(data) => recovery.read_done(data),
                    Err(what) => {
                        world.fail(
                            FailureKind::Safety,
                            "recovery",
                            format!("Recovery reads only existing bytes, but not on broker {node}: {what}."),
                        );
                        return;
                    }
                }
            }
            RecoveryStep::Done => break recovery.finish(host.now(), &mut outputs),
            RecoveryStep::Halt(fatal) => {
                world.fail(
                    FailureKind::Safety,
                    "recovery",
                    format!("A broker starts with any unsynced writes that a crash left, but broker {node} refuses: {fatal}."),
                );
                return;
            }
        }
    };
    let (Ok(clients), Ok(peers)) = (TcpListener::bind(address(node, 9092)).await, TcpListener::bind(address(node, 9093)).await)
    else {
        world.fail(FailureKind::Harness, "harness", format!("Broker {node} can't bind its addresses."));
        return;
    };
    let (sender, receiver) = Inbox::new();
    let disk = MadDisk::start(world.clone(), node, life, sender.clone());
    // With a secret, brokers prove that they know it. Without one, they check each other's addresses.
    let has_secret = world.lock().seed.is_multiple_of(2);
    let secret = if has_secret { Secret::new("the secret of this world").expect("long enough") } else { Secret::default() };
    let book = PeerBook {
        address: address(node, 9093).to_string(),
        bootstrap: Vec::new(),
        cluster_id: CLUSTER_ID.to_string(),
        broker: crate::cluster::broker_id(node),
        boot: draw(life, Stream::Broker, &[u64::try_from(node).expect("few"), 77]).next(),
        birth: broker.cluster_birth(),
        seed: [life, u64::try_from(node).expect("few"), 0, 0],
        secret,
        peers: (0..brokers).filter(|n| *n != node).map(|n| (peer_id(n), address(n, 9093))).collect(),
    };
    let log = slog::Logger::root(slog::Discard, slog::o!());
    let limits = ClientLimits { connections_max: 100, ..ClientLimits::default() };
    let settings = NodeSettings {
        clients: vec![Some(clients)],
        threads: Vec::new(),
        peers: Some(peers),
        book,
        limits,
        reception: Default::default(),
        audit: log.clone(),
        log,
    };
    world.lock().machines[node].inbox = Some(sender.clone());
    world.tell_room(node);
    let node_loop = Node::start(host, (broker, outputs), disk, (sender, receiver), settings);
    let ended = node_loop.run().await;
    if let Ended::Halted(fatal) = ended {
        world.note_fault(format!("broker {node} halted: {fatal}"));
        world.lock().counters.halts += 1;
    } else {
        world.lock().counters.stops += 1;
    }
    world.lock().machines[node].has_ended = true;
    // The supervisor restarts the broker.
    std::future::pending::<()>().await;
}

fn peer_id(node: usize) -> BrokerId {
    crate::cluster::broker_id(node)
}
