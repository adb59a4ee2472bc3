//! Deletes backups, so that a request that arrives after the lock has expired harms no later backup.
//!
//! ```text
//! backups/deletions/<milliseconds since 1970>-<random name>     a note: the names of objects, one in each line
//! backups/deletions/<milliseconds since 1970>-<file name>       on a full disk, an empty note for one object
//! backups/manifests/<id>.deleted-<milliseconds since 1970>      in a bucket, a tombstone: it hides a manifest whose repeated write is late
//! ```
//!
//! A command writes a note, checks its lock, deletes these objects, and then deletes the note. So the next owner of the lock finds a note
//! for each request that may still be on its way. The objects of such notes are *doomed*, and no new backup uses their names.
//! The client of a bucket repeats a request that gets no answer. So there, a note that is about to expire replaces the first one.

use super::lock::put_empty;
use super::manifest::Manifest;
use super::repository::{Repository, manifest_name};
use crate::error::Result;
use crate::host::{self, say};
use crate::limits::MANIFEST_BYTES_MAX;
use crate::mutant::Mutant;
use ottla_store::{BACKUPS, Place, StoreError};
use std::collections::BTreeSet;

const DELETED: &str = ".deleted-";
const OBJECTS_PER_NOTE: usize = 1_000;
/// An interrupted deletion leaves one note. Another deletion removes it after 30 days.
const NOTE_MS: i64 = 30 * 86_400_000;
/// A bucket may get a request so long after its client has given it up, and has repeated it with success.
const RETRY_MS: i64 = 3_600_000;

/// The names of doomed objects, some without their folders.
#[derive(Debug)]
pub(super) struct Doomed(BTreeSet<String>);

impl Doomed {
    pub(super) fn has(&self, name: &str) -> bool {
        (self.0.contains(name) || self.0.contains(file_name(name))) && !Mutant::NoLock.is_on()
    }
}

/// The name of the deleted object and the time, if this is the name of a tombstone.
pub(super) fn tombstone(name: &str) -> Option<(&str, i64)> {
    let (id, time) = name.split_once(DELETED)?;
    Some((id, time.parse().ok()?))
}

/// The name of the deleted object, if this is a tombstone after which no late write can come.
pub(super) fn expired_tombstone(name: &str) -> Option<&str> {
    tombstone(name).filter(|(_, time_ms)| host::unix_ms().saturating_sub(*time_ms) > RETRY_MS).map(|(deleted, _)| deleted)
}

pub(super) fn tombstone_of(name: &str) -> String {
    format!("{name}{DELETED}{}", host::unix_ms())
}

fn file_name(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or(name)
}

impl Repository {
    /// Deletes backups, and the objects that no other one needs. Needs the lock.
    pub(super) async fn delete(&self, ids: &[String]) -> Result<()> {
        let unused = self.unused_objects(ids).await?;
        // With the objects first, a killed command would leave a backup that looks whole.
        for id in ids {
            self.check_lock().await?;
            self.store.delete(&[manifest_name(id)]).await?;
        }
        if !matches!(self.store.place(), Place::Folder(_)) {
            self.bury(ids).await?;
        }
        self.forget_doubts(ids).await?;
        let mut rest = unused.as_slice();
        while let Some(first) = rest.first() {
            let named = |end: &str| format!("{BACKUPS}/deletions/{}-{end}", host::unix_ms());
            let (mut note, mut names) =
                (named(&format!("{:016x}", host::random()? >> 64)), &rest[..rest.len().min(OBJECTS_PER_NOTE)]);
            if let Err(error) = self.store.put(&note, vec![names.join("\n").into()]).await {
                (note, names) = (named(file_name(first)), &rest[..1]);
                put_empty(&self.store, &note, error).await?;
            }
            rest = &rest[names.len()..];
            self.check_lock().await?;
            self.store.delete(names).await?;
            if !matches!(self.store.place(), Place::Folder(_)) {
                let aged = format!("{BACKUPS}/deletions/{}-{:016x}", host::unix_ms() - NOTE_MS + RETRY_MS, host::random()? >> 64);
                self.store.put(&aged, vec![names.join("\n").into()]).await?;
            }
            self.store.delete(&[note]).await?;
        }
        let old = self.notes().await?.into_iter().filter(|(_, time_ms)| host::unix_ms().saturating_sub(*time_ms) > NOTE_MS);
        self.store.delete(&old.map(|(name, _)| name).collect::<Vec<_>>()).await?;
        say!("Deleted backup {} and {} objects.", ids.join(", "), unused.len());
        Ok(())
    }

    /// Writes the tombstones of these backups. Removes the old ones, each after the manifest that it may hide.
    async fn bury(&self, ids: &[String]) -> Result<()> {
        for name in self.beside_manifests().await? {
            if let Some(id) = expired_tombstone(&name) {
                self.store.delete(&[manifest_name(id)]).await?;
                self.store.delete(&[manifest_name(&name)]).await?;
            }
        }
        for id in ids {
            self.store.put(&manifest_name(&tombstone_of(id)), Vec::new()).await?;
        }
        Ok(())
    }

    /// The objects that only these backups need. Unless a backup may be running, they include those that interrupted runs have left.
    async fn unused_objects(&self, ids: &[String]) -> Result<Vec<String>> {
        let names = |manifest: Manifest| manifest.objects().map(|(folder, object)| object.name(&folder)).collect::<BTreeSet<_>>();
        // A run writes its draft before its objects, and its manifest before it deletes the draft. So this order misses no run.
        let mut unused: BTreeSet<String> = self.objects().await?.names().collect();
        if let Some(draft) = self.draft().await? {
            unused.clear();
            for id in ids {
                unused.extend(self.read(id).await.map(names).unwrap_or_default());
            }
            unused = &unused - &names(draft);
        }
        for other in self.ids().await?.iter().filter(|other| !ids.contains(other)) {
            unused = &unused - &names(self.read(other).await?);
        }
        Ok(unused.into_iter().collect())
    }

    /// The names and times of all notes.
    async fn notes(&self) -> Result<Vec<(String, i64)>> {
        let time = |name: &str| file_name(name).split_once('-')?.0.parse().ok();
        let listed = self.store.list(&format!("{BACKUPS}/deletions")).await?;
        Ok(listed.into_iter().filter_map(|it| time(&it.name).map(|time_ms| (it.name, time_ms))).collect())
    }

    /// The names of the doomed objects. Needs the lock, and must precede the listing of the objects: a note that is gone by now
    /// has had its effect.
    pub(super) async fn doomed(&self) -> Result<Doomed> {
        let mut doomed = BTreeSet::new();
        for (name, _) in self.notes().await? {
            doomed.extend(file_name(&name).split_once('-').map(|(_, end)| end.to_owned()));
            match self.store.get(&name, MANIFEST_BYTES_MAX).await {
                Err(StoreError::Missing(_)) => {}
                note => doomed.extend(String::from_utf8_lossy(&note?).lines().map(str::to_owned)),
            }
        }
        Ok(Doomed(doomed))
    }
}
