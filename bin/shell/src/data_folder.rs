//! [`DataFolder`]: the identity, format version and lock of a data folder (`log.dirs`).
//!
//! The first broker that uses an empty data folder writes its `cluster.id` and `node.id` into it. Any other broker refuses to
//! start with this folder, because it would mix up the logs of two brokers. `DataFolder` does not read the partition logs in the
//! folder.
//!
//! ```text
//! <data folder>/identity.properties   format.version, cluster.id, node.id, directory.id; first.directory.id in a further folder
//! <data folder>/meta.properties       the same ids in Kafka's form, which `kafka-metadata-quorum add-controller` reads
//! <data folder>/first-users           only after `kafka-storage format --add-scram`: see `first_users`
//! <data folder>/first-controllers     only after `kafka-storage format` for a dynamic quorum
//! <data folder>/events.jsonl[.1]      the timeline: see `history`
//! <data folder>/lock                  held by the process that uses the folder
//! <data folder>/meta/                 see `disk`
//! ```

use crate::configuration::parse_pairs;
use crate::disk::{META, sync_folder};
use ottla_core::ids::BrokerId;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::Path;
use std::sync::Mutex;

const FORMAT_VERSION: &str = "2";
/// The program upgrades a folder of version 1 to version 2. Then a program that knows only version 1 refuses the folder.
const FORMAT_VERSION_BEFORE: &str = "1";
/// The version of folders that belong together (see `data_folders`). A program that knows one folder only refuses them.
const FORMAT_VERSION_SEVERAL: &str = "3";
/// The version of a first folder whose broker has had a journal. Earlier programs notice the format level only after log recovery,
/// which would change the segments without a replay.
const FORMAT_VERSION_JOURNAL: &str = "4";
const IDENTITY: &str = "identity.properties";
/// The key with which a further folder names its first one.
pub const FIRST_ID: &str = "first.directory.id";

/// Ends the sentence about a folder that another process has locked.
pub const IN_USE: &str = "is in use by another process; stop that process or set another log.dirs.";

/// The opened first data folder.
#[derive(Debug)]
pub struct DataFolder {
    /// The id of its cluster.
    pub cluster_id: String,
    /// The lock holds as long as this file is open.
    pub lock: File,
}

impl DataFolder {
    /// Opens the folder `path` for `broker`, and formats it if it is missing or empty. `cluster_id` is the configured one. Without it, an
    /// existing folder keeps its id and a new one gets `fresh_cluster_id`. `directory_id` is the id of a new folder.
    ///
    /// # Errors
    /// A sentence: another process uses the folder, it belongs to another broker or cluster, its format is unknown, or the system refuses it.
    pub fn open(
        path: &Path,
        broker: BrokerId,
        cluster_id: Option<&str>,
        fresh_cluster_id: &str,
        directory_id: &str,
    ) -> Result<DataFolder, String> {
        let shown = path.display();
        fs::create_dir_all(path).map_err(|error| format!("The broker can't create the data folder {shown}: {error}."))?;
        let lock = lock(path)?;
        let (prepared, cluster_id) = match inspect(path, broker, cluster_id)? {
            Some((text, cluster_id)) => (upgrade(path, &text, FORMAT_VERSION_BEFORE, FORMAT_VERSION), cluster_id),
            None => {
                let cluster_id = cluster_id.unwrap_or(fresh_cluster_id);
                (claim(path, broker, cluster_id, directory_id, None), cluster_id.to_string())
            }
        };
        prepared.map_err(|error| format!("The data folder {shown} can't be prepared: {error}."))?;
        fs::create_dir_all(path.join(META)).map_err(|error| format!("The data folder {shown} can't be prepared: {error}."))?;
        write_for_kafka(path).map_err(|error| format!("The data folder {shown} can't be prepared: {error}."))?;
        Ok(DataFolder { cluster_id, lock })
    }
}

/// The text of a first folder's identity, and its cluster id; `None` for a new folder. Changes nothing.
///
/// # Errors
/// A sentence: this broker can't use the folder.
pub fn inspect(path: &Path, broker: BrokerId, cluster_id: Option<&str>) -> Result<Option<(String, String)>, String> {
    let (shown, identity) = (path.display(), path.join(IDENTITY));
    match fs::read_to_string(&identity) {
        Ok(text) => check(&text, &shown.to_string(), broker, cluster_id).map(|cluster_id| Some((text, cluster_id))),
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(format!("{} can't be read: {error}.", identity.display())),
        Err(_) if path.join(META).exists() => {
            Err(format!("The data folder {shown} contains data, but no {IDENTITY}; restore that file."))
        }
        Err(_) if path.join("meta.properties").exists() => {
            Err(format!("The data folder {shown} belongs to Apache Kafka; give Ottla an empty folder."))
        }
        Err(_) => Ok(None),
    }
}

/// Locks the folder as long as the returned file is open.
///
/// # Errors
/// A sentence: another process has the lock, or the system refuses the folder.
pub fn lock(path: &Path) -> Result<File, String> {
    let shown = path.display();
    let file = OpenOptions::new().write(true).create(true).truncate(false).open(path.join("lock"));
    let file = file.map_err(|error| format!("The data folder {shown} can't be locked: {error}."))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(format!("The data folder {shown} {IN_USE}")),
        Err(TryLockError::Error(error)) => Err(format!("The data folder {shown} can't be locked: {error}.")),
    }
}

/// The cluster id of the folder. Fails if the folder belongs to another broker, cluster or format.
fn check(text: &str, shown: &str, broker: BrokerId, cluster_id: Option<&str>) -> Result<String, String> {
    let pairs = parse_pairs(text);
    let value = |name: &str| pairs.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value.as_str());
    let version = value("format.version");
    if ![FORMAT_VERSION_JOURNAL, FORMAT_VERSION_SEVERAL, FORMAT_VERSION, FORMAT_VERSION_BEFORE].contains(&version) {
        return Err(format!(
            "The data folder {shown} has format version {version:?}, but this version of Ottla reads up to {FORMAT_VERSION_JOURNAL}; use the version that wrote it."
        ));
    }
    let owner = value("node.id");
    if owner != broker.0.to_string() {
        return Err(format!(
            "The data folder {shown} belongs to broker {owner}, but this is broker {}; check node.id and log.dirs.",
            broker.0
        ));
    }
    let own = value("cluster.id");
    match cluster_id {
        Some(wanted) if wanted != own => Err(format!(
            "The data folder {shown} belongs to cluster {own}, but this broker to cluster {wanted}; check cluster.id and log.dirs."
        )),
        Some(_) | None if own.is_empty() => {
            Err(format!("The data folder {shown} has an {IDENTITY} without cluster.id; restore that file."))
        }
        Some(_) | None => Ok(own.to_string()),
    }
}

/// Names and values of the identity of a data folder; `None` if it has none. Takes no lock, so that tools can read the folder of a running
/// broker.
pub fn identity_of(path: &Path) -> Option<Vec<(String, String)>> {
    fs::read_to_string(path.join(IDENTITY)).ok().map(|text| parse_pairs(&text))
}

/// One value of the identity of a data folder.
pub fn identity_value(path: &Path, name: &str) -> Option<String> {
    identity_of(path)?.into_iter().find(|(key, _)| key == name).map(|(_, value)| value)
}

/// The cluster id of a data folder.
pub fn cluster_id_of(path: &Path) -> Option<String> {
    identity_value(path, "cluster.id")
}

/// Writes the identity file atomically. A further folder names the id of its `first` one.
pub fn claim(path: &Path, broker: BrokerId, cluster_id: &str, directory_id: &str, first: Option<&str>) -> io::Result<()> {
    let (version, first) =
        first.map_or((FORMAT_VERSION, String::new()), |id| (FORMAT_VERSION_SEVERAL, format!("{FIRST_ID}={id}\n")));
    let text = format!(
        "# The broker and cluster of this data. Any other broker refuses this folder.\n\
         format.version={version}\ncluster.id={cluster_id}\nnode.id={}\ndirectory.id={directory_id}\n{first}",
        broker.0
    );
    replace_identity(path, &text)
}

/// Writes the ids for Kafka's tools, if they are not there. The broker never reads them, and a full disk does not stop it.
fn write_for_kafka(path: &Path) -> io::Result<()> {
    let ids = identity_of(path).unwrap_or_default().into_iter().filter(|(name, _)| name.ends_with(".id"));
    let text = ids.fold("version=1\n".to_owned(), |text, (name, value)| format!("{text}{name}={value}\n"));
    let file = path.join("meta.properties");
    if fs::read_to_string(&file).is_ok_and(|found| found == text) {
        return Ok(());
    }
    fs::write(file, text).or_else(|error| if error.kind() == io::ErrorKind::StorageFull { Ok(()) } else { Err(error) })
}

/// A first folder gets further ones.
pub fn mark_as_one_of_several(path: &Path) -> io::Result<()> {
    upgrade(path, &fs::read_to_string(path.join(IDENTITY))?, FORMAT_VERSION, FORMAT_VERSION_SEVERAL)
}

/// A data folder of the broker with this first folder is about to get a journal.
pub fn mark_for_journals(path: &Path) -> io::Result<()> {
    // Each data folder calls this on its own thread.
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock();
    let text = fs::read_to_string(path.join(IDENTITY))?;
    [FORMAT_VERSION, FORMAT_VERSION_SEVERAL].iter().try_for_each(|from| upgrade(path, &text, from, FORMAT_VERSION_JOURNAL))
}

/// Upgrades a folder if it has the format version `from`.
fn upgrade(path: &Path, text: &str, from: &str, to: &str) -> io::Result<()> {
    let line = |version: &str| format!("format.version={version}\n");
    if !text.contains(&line(from)) {
        return Ok(());
    }
    replace_identity(path, &text.replace(&line(from), &line(to)))
}

fn replace_identity(path: &Path, text: &str) -> io::Result<()> {
    let staged = path.join("identity.new");
    let mut file = File::create(&staged)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(&staged, path.join(IDENTITY))?;
    sync_folder(path)?;
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).map_or(Ok(()), sync_folder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    fn open(folder: &Scratch, broker: i32, cluster: Option<&str>) -> Result<DataFolder, String> {
        DataFolder::open(folder.path(), BrokerId(broker), cluster, "fresh", "dir")
    }

    #[test]
    fn a_fresh_folder_is_claimed_and_opens_again_for_its_owner_alone() {
        let folder = Scratch::new();
        assert_eq!(open(&folder, 1, None).expect("fresh").cluster_id, "fresh");
        assert_eq!(open(&folder, 1, Some("fresh")).expect("ours").cluster_id, "fresh");
        let refused = open(&folder, 2, None).expect_err("another broker's");
        assert!(refused.contains("belongs to broker 1, but this is broker 2"), "{refused}");
        let refused = open(&folder, 1, Some("other")).expect_err("another cluster's");
        assert!(refused.contains("belongs to cluster fresh, but this broker to cluster other"), "{refused}");
    }

    #[test]
    fn kafkas_tools_find_their_ids_and_a_folder_of_kafka_is_refused() {
        let (ours, kafkas) = (Scratch::new(), Scratch::new());
        drop(open(&ours, 1, None).expect("fresh"));
        let text = fs::read_to_string(ours.path().join("meta.properties")).expect("written");
        assert_eq!(text, "version=1\ncluster.id=fresh\nnode.id=1\ndirectory.id=dir\n");
        fs::write(kafkas.path().join("meta.properties"), text).expect("writable");
        assert!(open(&kafkas, 1, None).expect_err("not ours").contains("belongs to Apache Kafka"));
    }

    #[test]
    fn a_second_process_is_refused_while_the_first_lives() {
        let folder = Scratch::new();
        let first = open(&folder, 1, None).expect("fresh");
        let refused = open(&folder, 1, None).expect_err("in use");
        assert!(refused.contains("is in use by another process"), "{refused}");
        drop(first);
        open(&folder, 1, None).expect("free again");
    }

    #[test]
    fn an_unknown_format_is_refused() {
        let folder = Scratch::new();
        drop(open(&folder, 1, None).expect("fresh"));
        let identity = folder.path().join(IDENTITY);
        let text = fs::read_to_string(&identity).expect("written").replace("format.version=2", "format.version=5");
        fs::write(&identity, text).expect("writable");
        let refused = open(&folder, 1, None).expect_err("from the future");
        assert!(refused.contains("has format version \"5\", but this version of Ottla reads up to 4"), "{refused}");
    }

    #[test]
    fn a_folder_of_the_earlier_format_is_upgraded_so_that_earlier_programs_refuse_it() {
        let folder = Scratch::new();
        drop(open(&folder, 1, None).expect("fresh"));
        let identity = folder.path().join(IDENTITY);
        let text = fs::read_to_string(&identity).expect("written");
        fs::write(&identity, text.replace("format.version=2", "format.version=1")).expect("writable");
        drop(open(&folder, 1, None).expect("of the earlier format"));
        assert_eq!(fs::read_to_string(&identity).expect("written"), text);
    }

    #[test]
    fn data_without_an_identity_is_not_claimed() {
        let folder = Scratch::new();
        drop(open(&folder, 1, None).expect("fresh"));
        fs::remove_file(folder.path().join(IDENTITY)).expect("writable");
        let refused = open(&folder, 1, None).expect_err("whose is it?");
        assert!(refused.contains("contains data, but no identity.properties"), "{refused}");
    }
}
