//! Tests brokers that don't share their store, as with one path on several machines.

use super::lost::{EARLIEST_LOCAL, LATEST_TIERED, contents, copy, has, offset, printed, records};
use crate::backup::{wait_until, words};
use crate::broker::{Broker, folder, free_port};
use crate::client::Client;
use ottla_core::protocol::messages::{alter_partition_reassignments as moves, list_partition_reassignments};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

const TOPIC: &str = "kafka-topics --create --topic t --config remote.storage.enable=true --config local.retention.ms=1";

/// The first broker is the only controller.
struct Cluster {
    brokers: Vec<Broker>,
    /// Has a folder for each store, and a link to one of them for each broker.
    root: PathBuf,
}

impl Cluster {
    fn start(name: &str, stores: &[&str]) -> Cluster {
        let (mut cluster, controller) = (Cluster { brokers: Vec::new(), root: folder(name) }, free_port());
        for (id, store) in (1..).zip(stores) {
            let (clients, peers) = (free_port(), if id == 1 { controller } else { free_port() });
            let settings = format!(
                "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
                 controller.quorum.voters=1@127.0.0.1:{controller}\nottla.cluster.secret=only for the tests of tiered storage\n\
                 remote.log.storage.system.enable=true\nottla.remote.storage={}\nremote.log.manager.task.interval.ms=100\n\
                 auto.leader.rebalance.enable=false",
                cluster.link(id, store).display()
            );
            cluster.brokers.push(Broker::start_with(&format!("{name}-{id}"), clients, ("broker.properties", &settings), &[]));
        }
        cluster.first().print(&words(&format!("cluster wait --brokers {}", stores.len())));
        cluster
    }

    fn first(&self) -> &Broker {
        &self.brokers[0]
    }

    fn link(&self, id: usize, store: &str) -> PathBuf {
        let (link, store) = (self.root.join(format!("link-{id}")), self.root.join(store));
        fs::create_dir_all(&store).unwrap();
        let _ = fs::remove_file(&link);
        symlink(store, &link).unwrap();
        link
    }

    /// `Broker::restart` would wait for a status without objections.
    fn restart_with(&mut self, id: usize, store: &str) {
        self.brokers[id - 1].signal("KILL");
        self.link(id, store);
        self.brokers[id - 1].start_again();
    }

    fn write(&self, value: &str, at: i64) {
        self.first().feed(&["produce", "t"], &format!("{value}\n"));
        wait_until("an upload", || offset(self.first(), "t", 0, LATEST_TIERED) == at);
    }

    fn wait_for_local_start(&self, start: i64) {
        wait_until("local retention", || offset(self.first(), "t", 0, EARLIEST_LOCAL) == start);
    }

    fn wait_for_objection(&self, cause: &str) {
        wait_until(cause, || {
            let status = self.first().tool(&words("cluster status"));
            String::from_utf8_lossy(&status.stderr).contains(cause) && printed(&status, 1).contains("t 0 unconfirmed")
        });
        assert!(self.brokers.iter().any(|broker| broker.log().contains(cause)));
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.root);
    }
}

/// Whether a file of the topic below this folder has the text.
fn holds(path: &Path, text: &str) -> bool {
    let is_in = |bytes: &[u8]| bytes.windows(text.len()).any(|window| window == text.as_bytes());
    let topic = path.read_dir().unwrap().flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with("t-0."));
    topic.flat_map(|entry| contents(&entry.path())).any(|(_, bytes)| is_in(&bytes))
}

#[test]
fn replicas_with_stores_of_their_own_keep_the_records_and_survive_the_loss_of_one() {
    let mut cluster = Cluster::start("apart", &["a", "b", "c"]);
    cluster.first().print(&words(&format!("{TOPIC} --replica-assignment 3:1:2")));
    cluster.write("precious", 0);
    cluster.wait_for_objection("lacks objects that the store of broker");
    assert!(cluster.brokers.iter().all(|broker| holds(&broker.folder.join("data"), "precious")));
    has(&printed(&cluster.first().tool(&words("damage give-up t --partition 0 --yes")), 1), &["may still exist"]);

    // The leader's machine is lost. The next leader uploads the records again, into its own store.
    drop(cluster.brokers.pop());
    fs::remove_dir_all(cluster.root.join("c")).unwrap();
    wait_until("another leader's objection", || {
        let status = String::from_utf8(cluster.first().tool(&words("cluster status")).stderr).unwrap();
        ["broker 1 has", "broker 2 has"].iter().any(|part| status.contains(part))
    });
    assert_eq!((offset(cluster.first(), "t", 0, EARLIEST_LOCAL), records(cluster.first(), "t").as_str()), (0, "0:precious"));

    // Two brokers that share a store go on without the third.
    copy(&cluster.root.join("b"), &cluster.root.join("a"));
    cluster.restart_with(2, "a");
    cluster.wait_for_local_start(1);
    assert_eq!(records(cluster.first(), "t"), "0:precious");
}

#[test]
fn a_replica_that_restarts_with_a_copy_of_the_store_or_without_its_volume_stops_local_retention() {
    let mut cluster = Cluster::start("copied", &["shared", "shared"]);
    cluster.first().print(&words(&format!("{TOPIC} --replica-assignment 1:2")));
    cluster.write("first", 0);
    cluster.wait_for_local_start(1);
    copy(&cluster.root.join("shared"), &cluster.root.join("copy"));
    cluster.restart_with(2, "copy");
    cluster.write("second", 1);
    cluster.wait_for_objection("lacks objects that the store of broker");
    fs::remove_file(cluster.root.join("link-2")).unwrap();
    cluster.wait_for_objection("The remote store of broker 2 fails");
    assert_eq!(offset(cluster.first(), "t", 0, EARLIEST_LOCAL), 1);

    copy(&cluster.root.join("copy"), &cluster.root.join("shared"));
    cluster.restart_with(2, "shared");
    cluster.wait_for_local_start(2);
    wait_until("a good status", || cluster.first().tool(&words("cluster status")).status.success());
    assert_eq!(records(cluster.first(), "t"), "0:first 1:second");
}

#[test]
fn a_partition_does_not_move_to_a_broker_that_lacks_its_objects() {
    let mut cluster = Cluster::start("joins", &["a", "b"]);
    cluster.first().print(&words(&format!("{TOPIC} --replica-assignment 1")));
    cluster.write("remote", 0);
    cluster.wait_for_local_start(1);
    let mut client = Client::connect(cluster.first());
    let partitions = vec![moves::request::Partitions { partition_index: 0, replicas: Some(vec![2]) }];
    let topics = vec![moves::request::Topics { name: "t".into(), partitions }];
    assert_eq!(client.ask(&moves::Request { topics, ..Default::default() }, 0).responses[0].partitions[0].error_code, 0);
    let mut is_moving = || !client.ask(&list_partition_reassignments::Request::default(), 0).topics.is_empty();
    cluster.wait_for_objection("The store of broker 2 lacks objects that the store of broker 1 has");
    // Each upload takes several looks, in which the move would have ended.
    (1..4).for_each(|at| cluster.write("local", at));
    assert!(is_moving());

    cluster.restart_with(2, "a");
    wait_until("the move", || !is_moving());
    assert_eq!(records(cluster.first(), "t"), "0:remote 1:local 2:local 3:local");
}
