//! The backups in one folder or bucket.
//!
//! ```text
//! backups/manifests/<id>                                    a finished backup; the id is its time in UTC
//! backups/draft                                             the manifest of a backup that runs or was interrupted
//! backups/locks/                                            see `lock`
//! backups/deletions/                                        see `deletion`
//! backups/doubts/                                           see `misread`
//! backups/topics/<name>/<topic id>/<partition>/<object>     segment objects (see `ottla_store`), which backups share
//! ```
//!
//! Invariant: a manifest appears only after all its objects are durable. A command changes the place only while it has the lock.

use super::deletion::{Doomed, tombstone};
use super::lock::Lock;
use super::manifest::Manifest;
use crate::error::{Result, some_of};
use crate::fetch::{Batch, take_batches};
use crate::host::{self, Opening, Store};
use crate::limits::MANIFEST_BYTES_MAX;
use crate::mutant::Mutant;
use crate::progress::warn;
use clap::Args;
use ottla_store::{BACKUPS, Listed, SegmentObject, StoreError};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

/// A new backup reads at most so many earlier manifests.
const PREDECESSORS: usize = 8;
/// The commands without `--patience-ms` retry a request to a bucket for this time.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// The options that name a place with backups.
#[derive(Debug, Args)]
pub(super) struct Source {
    /// The folder with the backups, or s3://BUCKET/PREFIX.
    #[arg(long, alias = "to", value_name = "PLACE")]
    from: String,
    #[command(flatten)]
    config: StoreConfig,
}

#[derive(Debug, Args)]
pub(crate) struct StoreConfig {
    /// A properties file with the settings of a bucket, such as s3.endpoint. Without it, the command reads the variables
    /// AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
    #[arg(long, value_name = "FILE")]
    store_config: Option<PathBuf>,
}

impl Source {
    pub(super) fn open(&self, patience: Duration) -> Result<Repository> {
        Ok(Repository { store: self.config.open(&self.from, patience)?, lock: None })
    }
}

impl StoreConfig {
    /// Opens a place, and creates it if it is a folder.
    pub(crate) fn create(&self, place: &str, patience: Duration) -> Result<Repository> {
        let store = host::open(&Opening { place, config: self.store_config.as_deref(), patience, creates: true })?;
        Ok(Repository { store, lock: None })
    }

    /// clap does not parse the place, because its error would repeat a password in a URL.
    pub(crate) fn open(&self, place: &str, patience: Duration) -> Result<Store> {
        host::open(&Opening { place, config: self.store_config.as_deref(), patience, creates: false })
    }
}

#[derive(Debug)]
pub(crate) struct Repository {
    pub store: Store,
    lock: Option<Lock>,
}

/// The segment objects that a place has, ascending.
#[derive(Debug, Default)]
pub(super) struct Listing(Vec<Listed>);

impl Listing {
    pub(super) fn has(&self, folder: &str, object: &SegmentObject) -> bool {
        self.0.binary_search(&Listed { name: object.name(folder), length: object.length }).is_ok()
    }

    pub(super) fn without(mut self, doomed: &Doomed) -> Listing {
        self.0.retain(|listed| !doomed.has(&listed.name));
        self
    }

    pub(super) fn names(self) -> impl Iterator<Item = String> {
        self.0.into_iter().map(|listed| listed.name)
    }
}

pub(super) fn manifest_name(id: &str) -> String {
    format!("{BACKUPS}/manifests/{id}")
}

fn draft_name() -> String {
    format!("{BACKUPS}/draft")
}

impl Repository {
    /// Does the work of a command with the lock.
    pub(super) async fn locked(self, command: &str, work: impl AsyncFnOnce(&Repository) -> Result<()> + Send) -> Result<()> {
        if Mutant::NoLock.is_on() {
            return work(&self).await;
        }
        let lock = Lock::take(&self.store, command).await?;
        let locked = Repository { lock: Some(lock.clone()), ..self };
        lock.hold(async || work(&locked).await).await
    }

    pub(super) async fn check_lock(&self) -> Result<()> {
        if Mutant::NoLock.is_on() {
            return Ok(());
        }
        self.lock.as_ref().ok_or("the command has not locked the place")?.check().await
    }

    /// The ids of all backups, oldest first. File managers and editors may have left other files beside them.
    pub(super) async fn ids(&self) -> Result<Vec<String>> {
        let mut names = self.beside_manifests().await?;
        let deleted: BTreeSet<String> = names.iter().filter_map(|name| tombstone(name)).map(|(id, _)| id.to_owned()).collect();
        names.retain(|id| id.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-') && !deleted.contains(id));
        Ok(names)
    }

    /// All names in the folder of the manifests.
    pub(super) async fn beside_manifests(&self) -> Result<Vec<String>> {
        let listed = self.store.list(&format!("{BACKUPS}/manifests")).await?;
        Ok(listed.iter().filter_map(|it| it.name.strip_prefix(&manifest_name(""))).map(str::to_owned).collect())
    }

    /// The id that the user has named, or else the newest one.
    pub(super) fn choose(&self, ids: &[String], named: Option<&str>) -> Result<String> {
        let found = ids.iter().rfind(|id| named.is_none_or(|named| named == *id)).cloned();
        let which = named.map_or(String::new(), |id| format!(" {id}; `ottla backup list` shows the ids"));
        found.ok_or_else(|| format!("{} has no backup{which}", self.store.place()).into())
    }

    pub(super) async fn read(&self, id: &str) -> Result<Manifest> {
        let name = &manifest_name(id);
        self.with_doubts(id, Manifest::decode(name, self.store.get(name, MANIFEST_BYTES_MAX).await?)?).await
    }

    /// `None`, with a warning, if the manifest is gone, damaged or of a later release. Fails if the store does.
    pub(super) async fn read_if_sound(&self, id: &str) -> Result<Option<Manifest>> {
        let name = &manifest_name(id);
        let manifest = match self.store.get(name, MANIFEST_BYTES_MAX).await {
            Err(error @ StoreError::Failed(_)) => return Err(error.into()),
            bytes => bytes.map_err(Into::into).and_then(|bytes| Manifest::decode(name, bytes)),
        };
        match manifest.inspect_err(|error| warn(format!("{error}, so the command leaves that backup aside"))) {
            Ok(manifest) => self.with_doubts(id, manifest).await.map(Some),
            Err(_) => Ok(None),
        }
    }

    /// The draft, unless there is none or it is damaged.
    pub(super) async fn draft(&self) -> Result<Option<Manifest>> {
        match self.store.get(&draft_name(), MANIFEST_BYTES_MAX).await {
            Err(StoreError::Missing(_) | StoreError::Damaged(_)) => Ok(None),
            bytes => Ok(Manifest::decode(&draft_name(), bytes?).ok()),
        }
    }

    /// The backups that a new one builds on, oldest first: the newest one with all topics, and those after it.
    pub(super) async fn predecessors(&self) -> Result<Vec<Manifest>> {
        let mut found: Vec<Manifest> = Vec::new();
        for id in self.ids().await?.iter().rev().take(PREDECESSORS) {
            if let Some(manifest) = self.read_if_sound(id).await? {
                found.insert(0, manifest);
            }
            if found.first().is_some_and(|oldest| !oldest.is_partial) {
                break;
            }
        }
        Ok(found)
    }

    pub(super) async fn write_draft(&self, manifest: &Manifest) -> Result<()> {
        self.check_lock().await?;
        Ok(self.store.put(&draft_name(), manifest.encode()?).await?)
    }

    pub(super) async fn publish(&self, id: &str, manifest: &Manifest) -> Result<()> {
        self.require_objects(manifest).await?;
        self.check_lock().await?;
        self.store.put(&manifest_name(id), manifest.encode()?).await?;
        // A deletion that has taken the lock meanwhile may not have seen this manifest.
        if let Err(error) = self.check_lock().await {
            self.store
                .delete(&[manifest_name(id)])
                .await
                .map_err(|also| format!("{error}, and backup {id} may lack objects: {also}"))?;
            return Err(error);
        }
        Ok(self.store.delete(&[draft_name()]).await?)
    }

    pub(super) async fn objects(&self) -> Result<Listing> {
        let listed = self.store.list(&format!("{BACKUPS}/topics")).await?;
        Ok(Listing(listed.into_iter().filter(|listed| SegmentObject::parse(listed).is_some()).collect()))
    }

    /// Fails unless the place lists each object of the manifest with the right length.
    pub(super) async fn require_objects(&self, manifest: &Manifest) -> Result<()> {
        let listing = self.objects().await?;
        let missing = manifest.objects().filter(|(folder, object)| !listing.has(folder, object));
        let missing = some_of(missing.map(|(folder, object)| object.name(&folder)));
        if missing.is_empty() {
            Ok(())
        } else {
            Err(format!("these objects are missing or have a wrong length: {missing}").into())
        }
    }

    /// Reads an object, and checks it and its batches.
    pub(super) async fn batches(&self, folder: &str, object: &SegmentObject) -> std::result::Result<Vec<Batch>, StoreError> {
        let mut bytes = self.store.get_segment(folder, object).await?;
        take_batches(&mut bytes).ok().filter(|_| bytes.is_empty()).ok_or_else(|| StoreError::Damaged(object.name(folder)))
    }
}
