//! Tests that a broker with the data folder of an earlier cluster can't join a new cluster that has the same addresses.

use crate::broker::{Process, folder, free_port, ottla};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(60);

struct Cluster {
    folder: PathBuf,
    /// Clients' ports.
    ports: [u16; 3],
}

impl Cluster {
    fn new() -> Cluster {
        let (folder, ports, peers) = (folder("earlier-cluster"), [(); 3].map(|()| free_port()), [(); 3].map(|()| free_port()));
        let voters: Vec<String> = peers.iter().zip(1..).map(|(port, id)| format!("{id}@127.0.0.1:{port}")).collect();
        for (place, id) in (1..=3).enumerate() {
            let text = format!(
                "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}\ncontroller.quorum.voters={}\n\
                 log.dirs={}\nottla.metrics.listener=off\nottla.cluster.secret=the secret of this test\n",
                ports[place],
                peers[place],
                voters.join(","),
                data(&folder, id).display()
            );
            fs::write(folder.join(format!("{id}.properties")), text).expect("the temporary folder is writable");
        }
        Cluster { folder, ports }
    }

    fn start(&self, id: usize) -> Process {
        let log = File::options().create(true).append(true).open(self.log(id)).expect("the temporary folder is writable");
        let mut command = ottla();
        command.args(["serve", "--config"]).arg(self.folder.join(format!("{id}.properties"))).stdin(Stdio::null());
        command.stdout(log.try_clone().expect("a file can be shared")).stderr(log);
        Process::start(&mut command)
    }

    fn log(&self, id: usize) -> PathBuf {
        self.folder.join(format!("{id}.log"))
    }

    /// Creates a topic through a broker, as soon as that works.
    fn create(&self, broker: usize, topic: &str) {
        let bootstrap = format!("127.0.0.1:{}", self.ports[broker - 1]);
        wait(&format!("broker {broker} creates a topic"), || {
            let words = ["topic", "create", topic, "--partitions", "1", "--patience-ms", "1000", "--bootstrap", &bootstrap];
            let output = ottla().args(words).output().expect("the program was built for this test");
            output.status.success() || String::from_utf8_lossy(&output.stderr).contains("exists")
        });
    }
}

fn data(folder: &Path, id: usize) -> PathBuf {
    folder.join(format!("data-{id}"))
}

fn wait(what: &str, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < PATIENCE, "it does not happen that {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

#[test]
fn the_disk_of_an_earlier_cluster_does_not_join_a_new_one() {
    let cluster = Cluster::new();
    let earlier = [1, 2, 3].map(|id| cluster.start(id));
    cluster.create(3, "earlier");
    drop(earlier);
    for id in [1, 2] {
        fs::remove_dir_all(data(&cluster.folder, id)).expect("it is there");
    }
    let _new = [1, 2].map(|id| cluster.start(id));
    cluster.create(1, "new");
    let _old = cluster.start(3);
    for (id, other) in [(1, 3), (3, 1)] {
        let sentence = format!("broker {other} can't be reached: its data is of another cluster with the same cluster.id");
        wait(&sentence, || fs::read_to_string(cluster.log(id)).is_ok_and(|log| log.contains(&sentence)));
    }
    cluster.create(2, "newer");
    let _ = fs::remove_dir_all(&cluster.folder);
}
