//! [`Lock`]: only one command at a time changes a place.
//!
//! ```text
//! backups/locks/<random name>                   a claim; its command writes it once
//! backups/locks/<random name>.beat              a counter, which that command raises while it lives
//! backups/locks/<random name>.deleted-<time>    the tombstone of an expired claim, whose repeated write may be late
//! ```
//!
//! A command writes its claim, and has the lock if a listing then shows no other. It deletes the claim of another command whose counter
//! has stood still for a whole lease. So a command has had the lock all the time if its claim still exists, and has no tombstone.
//! That needs neither conditional writes, which some stores lack, nor clocks that agree.

use super::deletion::{expired_tombstone, tombstone, tombstone_of};
use crate::error::Result;
use crate::host::{self, Store};
use crate::parallel::both;
use crate::progress::warn;
use bytes::Bytes;
use futures_channel::oneshot;
use futures_util::future::{Either, select};
use ottla_store::{BACKUPS, Place, StoreError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

const BEAT: &str = ".beat";
const BEAT_INTERVAL: Duration = Duration::from_secs(2);
const LEASE_MS: u16 = 30_000;
/// A larger claim or counter counts as damaged.
const OBJECT_BYTES: u64 = 4_096;
/// A command tries so often to take the lock. If two write their claims at once, both delete them, and pause for a random time.
const ATTEMPTS: usize = 20;
const POLL: Duration = Duration::from_millis(250);

#[derive(Debug, Serialize, Deserialize)]
#[serde(default)]
struct Claim {
    command: String,
    lease_ms: u16,
    /// The boot of the machine with its namespace of processes, and the id of the process.
    process: Option<(String, u32)>,
}

impl Default for Claim {
    fn default() -> Claim {
        Claim { command: "another command".to_owned(), lease_ms: LEASE_MS, process: None }
    }
}

impl Claim {
    /// Whether its process ran beside this one, and has ended. Nobody then has to wait for the lease.
    fn is_orphan(&self) -> bool {
        let pair = self.process.as_ref().zip(host::process());
        pair.is_some_and(|((space, id), (own, _))| *space == own && !host::is_running(*id))
    }
}

/// The lock of a place.
#[derive(Clone, Debug)]
pub(super) struct Lock {
    store: Store,
    name: String,
}

impl Lock {
    /// Fails if another command lives that has the lock.
    pub(super) async fn take(store: &Store, command: &str) -> Result<Lock> {
        let claim = Claim { command: command.to_owned(), lease_ms: LEASE_MS, process: host::process() };
        let claim = Bytes::from(serde_json::to_vec(&claim).map_err(|error| error.to_string())?);
        for _ in 0..ATTEMPTS {
            await_vacancy(store).await?;
            store.prepare_backups().await?;
            let lock = Lock { store: store.clone(), name: format!("{BACKUPS}/locks/{:032x}", host::random()?) };
            // A full disk still takes an empty file, which counts as a default claim. A deletion then makes room for the counter.
            if let Err(error) = store.put(&lock.name, vec![claim.clone()]).await {
                put_empty(store, &lock.name, error).await?;
            }
            let is_alone = claims(store).await.map(|claims| claims == [lock.name.as_str()]);
            if matches!(is_alone, Ok(true)) {
                return Ok(lock);
            }
            lock.release().await;
            is_alone?;
            host::sleep(Duration::from_millis(4 * u64::from(host::random()?.to_le_bytes()[0]))).await;
        }
        Err(format!("other commands keep asking for the lock of {}; run this one again later", store.place()).into())
    }

    /// Raises the counter while the work lasts, and then releases the lock.
    pub(super) async fn hold<T: Send>(self, work: impl AsyncFnOnce() -> T + Send) -> T {
        let ((working, mut ended), name) = (oneshot::channel::<()>(), format!("{}{BEAT}", self.name));
        let work = async move || {
            let outcome = work().await;
            drop(working);
            outcome
        };
        let beat = async || {
            let mut count = 0_u64;
            while matches!(select(&mut ended, host::sleep(BEAT_INTERVAL)).await, Either::Right(_)) {
                // If this fails for a whole lease, the command may lose its claim, and notices that.
                let _ = self.store.put(&name, vec![count.to_string().into()]).await;
                count += 1;
            }
        };
        let (outcome, ()) = both(work, beat).await;
        self.release().await;
        outcome
    }

    async fn release(self) {
        if let Err(error) = remove(&self.store, &self.name).await {
            warn(format!("the lock stays until it expires: {error}"));
        }
    }

    /// Fails if another command may have had the lock since this one took it.
    pub(super) async fn check(&self) -> Result<()> {
        let names = names(&self.store).await?;
        if names.contains(&self.name) && names.iter().filter_map(|name| tombstone(name)).all(|(claim, _)| claim != self.name) {
            return Ok(());
        }
        Err(format!("the command has lost the lock of {}, which it did not renew in time", self.store.place()).into())
    }
}

/// Writes an empty object after another write has failed with `error`, if the place is a folder.
pub(super) async fn put_empty(store: &Store, name: &str, error: StoreError) -> std::result::Result<(), StoreError> {
    if matches!(store.place(), Place::Folder(_)) { store.put(name, Vec::new()).await.map_err(|_| error) } else { Err(error) }
}

async fn remove(store: &Store, claim: &str) -> Result<()> {
    Ok(store.delete(&[format!("{claim}{BEAT}"), claim.to_owned()]).await?)
}

/// Writes the tombstone of a claim. Removes the old ones, each after the claim that it may hide.
async fn bury(store: &Store, claim: &str) -> Result<()> {
    for name in names(store).await? {
        if let Some(old) = expired_tombstone(&name) {
            remove(store, old).await?;
            store.delete(&[name]).await?;
        }
    }
    Ok(store.put(&tombstone_of(claim), Vec::new()).await?)
}

async fn names(store: &Store) -> Result<Vec<String>> {
    Ok(store.list(&format!("{BACKUPS}/locks")).await?.into_iter().map(|listed| listed.name).collect())
}

/// File managers and editors may have left other files beside the claims.
async fn claims(store: &Store) -> Result<Vec<String>> {
    let names = names(store).await?.into_iter();
    Ok(names.filter(|name| name.rsplit('/').next().is_some_and(|last| last.bytes().all(|it| it.is_ascii_hexdigit()))).collect())
}

async fn read(store: &Store, name: &str) -> Result<Option<Bytes>> {
    match store.get(name, OBJECT_BYTES).await {
        Err(StoreError::Missing(_) | StoreError::Damaged(_)) => Ok(None),
        bytes => Ok(Some(bytes?)),
    }
}

/// Waits until all claims are released or have expired. Fails as soon as one is renewed.
async fn await_vacancy(store: &Store) -> Result<()> {
    let mut watched = BTreeMap::<String, (Option<Bytes>, Duration)>::new();
    loop {
        let mut is_vacant = true;
        for name in claims(store).await? {
            let claim: Claim =
                read(store, &name).await?.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
            let (asked_at, beat) = (host::now(), read(store, &format!("{name}{BEAT}")).await?);
            let (first, since) = watched.entry(name.clone()).or_insert_with(|| (beat.clone(), host::now()));
            let (place, command) = (store.place(), &claim.command);
            if beat.is_some() && beat != *first {
                return Err(format!("{place} is locked by {command}; run this command again when that one has ended").into());
            }
            if claim.is_orphan() {
                remove(store, &name).await?;
            } else if asked_at.saturating_sub(*since) >= Duration::from_millis(claim.lease_ms.into()) {
                bury(store, &name).await?;
                remove(store, &name).await?;
            } else {
                warn(format!("{place} has a lock of {command}; it expires in {} ms unless it is renewed", claim.lease_ms));
                is_vacant = false;
            }
        }
        if is_vacant {
            return Ok(());
        }
        host::sleep(POLL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::Opening;

    #[test]
    fn a_lock_excludes_others_until_it_is_released_or_expires() {
        crate::real::run(exclude());
    }

    async fn exclude() {
        let folder = std::env::temp_dir().join(format!("ottla-lock-{}", std::process::id()));
        let opening = Opening { place: folder.to_str().unwrap(), config: None, patience: POLL, creates: true };
        let store = host::open(&opening).unwrap();
        let first = Lock::take(&store, "first").await.unwrap();
        let second = first.hold(async || Lock::take(&store, "second").await).await;
        assert!(second.unwrap_err().to_string().contains("is locked by first"));

        // The first command stalls, with a short lease.
        let first = Lock::take(&store, "first").await.unwrap();
        first.check().await.unwrap();
        store.put(&first.name, vec![r#"{"lease_ms":1}"#.into()]).await.unwrap();
        let second = Lock::take(&store, "second").await.unwrap();
        assert!(first.check().await.unwrap_err().to_string().contains("has lost the lock"));
        // A repeated write of its claim arrives late.
        store.put(&first.name, vec!["{}".into()]).await.unwrap();
        assert!(first.check().await.unwrap_err().to_string().contains("has lost the lock"));
        first.release().await;
        second.check().await.unwrap();
        second.release().await;
        assert!(
            store.list(BACKUPS).await.unwrap().iter().all(|left| left.name.ends_with(".keep") || tombstone(&left.name).is_some())
        );

        let (space, id) = host::process().unwrap();
        let of = |space: &str, id| Claim { process: Some((space.to_owned(), id)), ..Claim::default() }.is_orphan();
        assert_eq!([of(&space, id), of(&space, u32::MAX), of("elsewhere", u32::MAX)], [false, true, false]);
        std::fs::remove_dir_all(folder).unwrap();
    }
}
