//! Finds the partitions in a place by the names of their folders, which `ottla_core::remote` chooses.
//!
//! A name has the birth number of its cluster and a log id, but no topic id. Partitions that are created together have consecutive
//! log ids, and no id comes twice. So they share a *generation*, the log id minus the partition. A later topic of the same name has a
//! higher generation, and so have added partitions.

use crate::backup::repository::StoreConfig;
use crate::error::Result;
use crate::host::Store;
use crate::origin::Origin;
use crate::topics::{Selection, Topic};
use ottla_core::limits::GROUP_LABEL_BYTES_MAX;
use ottla_core::protocol::Uuid;
use ottla_core::remote::log_of_folder;
use ottla_store::checksum;
use std::time::Duration;

const ROOT: &str = "tiered";
/// A broker cuts the topic's name to make room for the partition's number. All folders of a topic show so much of it.
const NAME_BYTES: usize = GROUP_LABEL_BYTES_MAX - "-2147483647".len();

/// The options that name the place of tiered storage.
#[derive(Debug, clap::Args)]
pub(super) struct Source {
    /// The folder or the s3://BUCKET/PREFIX that the brokers have as ottla.remote.storage.
    #[arg(long, value_name = "PLACE")]
    from: String,
    #[command(flatten)]
    config: StoreConfig,
}

/// The folder of one partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Folder {
    /// The birth number, in hex digits.
    pub cluster: String,
    /// Only its beginning, if the name is cut.
    pub topic: String,
    pub generation: u64,
    pub partition: i32,
    /// Whether the topic's name may have been longer.
    pub is_cut: bool,
    pub path: String,
}

impl Source {
    pub(super) fn open(&self, patience: Duration) -> Result<Store> {
        self.config.open(&self.from, patience)
    }
}

impl Folder {
    fn parse(cluster: &str, name: &str) -> Option<Folder> {
        let (log_id, (label, _)) = (log_of_folder(name)?.0, name.rsplit_once('.')?);
        let (cluster, path) = (cluster.to_owned(), format!("{ROOT}/{cluster}/{name}"));
        let (topic, digits) = label.rsplit_once('-')?;
        let partition = digits.parse().ok().filter(|number: &i32| number.to_string() == digits)?;
        let generation = log_id.checked_sub(partition.try_into().ok()?)?;
        Some(Folder {
            cluster,
            topic: topic.to_owned(),
            generation,
            partition,
            is_cut: label.len() == GROUP_LABEL_BYTES_MAX,
            path,
        })
    }

    /// Whether it is, or may be, a partition of this topic.
    pub(super) fn may_be_of(&self, topic: &str) -> bool {
        self.topic == topic || self.is_cut && topic.starts_with(&self.topic)
    }

    /// The id of a recovered topic whose newest generation is this one. It proves that the topic is younger than the folder.
    pub(super) fn id_of_copy(&self) -> Uuid {
        // With the highest bit, the id is none that Kafka reserves. Without the second one, its text begins with no dash.
        let name = (checksum(&[format!("{}/{:.NAME_BYTES$}", self.cluster, self.topic).into()]) >> 2) | (1 << 63);
        Uuid((u128::from(name) << 64) | u128::from(self.generation))
    }

    /// Whether a topic with this id was recovered from this generation or a later one.
    pub(super) fn is_older_than(&self, id: Uuid) -> bool {
        id.0 >> 64 == self.id_of_copy().0 >> 64 && id.0 >= self.id_of_copy().0
    }

    /// Whether an unfinished recovery fills this topic from the folder, or may do so.
    pub(super) fn is_origin_of(&self, copy: &Topic) -> bool {
        matches!(copy.origin(), Some(Origin::Tiered { cluster, topic, .. }) if cluster == self.cluster && self.may_be_of(topic))
    }
}

/// The folders of one cluster or of all, ascending. Names that no broker would write are left out.
pub(super) async fn folders(store: &Store, cluster: Option<&str>) -> Result<Vec<Folder>> {
    let is_birth = |name: &str| u64::from_str_radix(name, 16).is_ok_and(|number| format!("{number:016x}") == name);
    let mut all = Vec::new();
    for birth in store.children(ROOT).await?.iter().filter(|name| is_birth(name) && cluster.is_none_or(|named| named == *name)) {
        all.extend(store.children(&format!("{ROOT}/{birth}")).await?.iter().filter_map(|name| Folder::parse(birth, name)));
    }
    all.sort();
    Ok(all)
}

/// The same, of the chosen topics. Fails if the place lacks the cluster or one of the topics.
pub(super) async fn selected(store: &Store, cluster: Option<&str>, selection: &Selection) -> Result<Vec<Folder>> {
    let mut all = folders(store, cluster).await?;
    if let Some(cluster) = cluster.filter(|_| all.is_empty()) {
        return Err(
            format!("{} has no objects of cluster {cluster}; `ottla tiered list` shows the clusters", store.place()).into()
        );
    }
    let has = |selection: &Selection, folder: &Folder| {
        selection.has(&folder.topic) || (folder.is_cut && selection.topic.iter().any(|name| folder.may_be_of(name)))
    };
    for name in &selection.topic {
        let one = Selection { topic: vec![name.clone()], ..Selection::default() };
        if !all.iter().any(|folder| has(&one, folder)) {
            return Err(format!("{} has no objects of topic {name}", store.place()).into());
        }
    }
    all.retain(|folder| has(selection, folder));
    Ok(all)
}
