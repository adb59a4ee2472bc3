//! [`Lock`]: only one command at a time changes a place.
//!
//! ```text
//! backups/locks/<random name>          a claim; its command writes it once
//! backups/locks/<random name>.beat     a counter, which that command raises while it lives
//! ```
//!
//! A command writes its claim, and has the lock if a listing then shows no other. It deletes the claim of another command whose counter
//! has stood still for a whole lease. So a command has had the lock all the time if its claim still exists. That needs neither
//! conditional writes, which some stores lack, nor clocks that agree.

use crate::error::Result;
use crate::progress::warn;
use bytes::Bytes;
use ottla_store::{BACKUPS, Place, Store, StoreError};
use ottla_system::entropy::{random_bytes, random_hex};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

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
        let both = self.process.as_ref().zip(this_process());
        both.is_some_and(|((space, id), (own, _))| *space == own && !Path::new(&format!("/proc/{id}")).exists())
    }
}

fn this_process() -> Option<(String, u32)> {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let space = std::fs::read_link("/proc/self/ns/pid").ok()?;
    Some((format!("{} {}", boot.trim(), space.display()), std::fs::read_link("/proc/self").ok()?.to_str()?.parse().ok()?))
}

/// The lock of a place. A drop releases it.
#[derive(Debug)]
pub(super) struct Lock {
    store: Store,
    name: String,
    /// The thread that raises the counter. It ends when the sender is dropped.
    beating: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Lock {
    /// Fails if another command lives that has the lock. `prepare` runs before each write of a claim.
    pub(super) fn take(store: &Store, command: &str, prepare: impl Fn() -> Result<()>) -> Result<Lock> {
        let claim = Claim { command: command.to_owned(), lease_ms: LEASE_MS, process: this_process() };
        let claim = Bytes::from(serde_json::to_vec(&claim).map_err(|error| error.to_string())?);
        for _ in 0..ATTEMPTS {
            await_vacancy(store)?;
            prepare()?;
            let name = format!("{BACKUPS}/locks/{}", random_hex::<16>()?);
            // A full disk still takes an empty file, which counts as a default claim. A deletion then makes room for the counter.
            store.put(&name, vec![claim.clone()]).or_else(|error| put_empty(store, &name, error))?;
            let mut lock = Lock { store: store.clone(), name, beating: None };
            if claims(store)? == [lock.name.as_str()] {
                lock.beat();
                return Ok(lock);
            }
            drop(lock);
            thread::sleep(Duration::from_millis(4 * u64::from(random_bytes::<1>()?[0])));
        }
        Err(format!("other commands keep asking for the lock of {}; run this one again later", store.place()).into())
    }

    fn beat(&mut self) {
        let (store, name, (sender, receiver)) = (self.store.clone(), format!("{}{BEAT}", self.name), channel::<()>());
        let thread = thread::spawn(move || {
            for count in (0_u64..).take_while(|_| receiver.recv_timeout(BEAT_INTERVAL) == Err(RecvTimeoutError::Timeout)) {
                // If this fails for a whole lease, the command may lose its claim, and notices that.
                let _ = store.put(&name, vec![count.to_string().into()]);
            }
        });
        self.beating = Some((sender, thread));
    }

    /// Fails if another command may have had the lock since this one took it.
    pub(super) fn check(&self) -> Result<()> {
        match self.store.length(&self.name) {
            Err(StoreError::Missing(_)) => {
                Err(format!("the command has lost the lock of {}, which it did not renew in time", self.store.place()).into())
            }
            found => Ok(found.map(drop)?),
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.beating.take() {
            drop(sender);
            let _ = thread.join();
        }
        if let Err(error) = remove(&self.store, &self.name) {
            warn(format!("the lock stays until it expires: {error}"));
        }
    }
}

/// Writes an empty object after another write has failed with `error`, if the place is a folder.
pub(super) fn put_empty(store: &Store, name: &str, error: StoreError) -> std::result::Result<(), StoreError> {
    if matches!(store.place(), Place::Folder(_)) { store.put(name, Vec::new()).map_err(|_| error) } else { Err(error) }
}

fn remove(store: &Store, claim: &str) -> Result<()> {
    Ok(store.delete(&[format!("{claim}{BEAT}"), claim.to_owned()])?)
}

/// File managers and editors may have left other files beside the claims.
fn claims(store: &Store) -> Result<Vec<String>> {
    let names = store.list(&format!("{BACKUPS}/locks"))?.into_iter().map(|listed| listed.name);
    Ok(names.filter(|name| name.rsplit('/').next().is_some_and(|last| last.bytes().all(|it| it.is_ascii_hexdigit()))).collect())
}

fn read(store: &Store, name: &str) -> Result<Option<Bytes>> {
    match store.get(name, OBJECT_BYTES) {
        Err(StoreError::Missing(_) | StoreError::Damaged(_)) => Ok(None),
        bytes => Ok(Some(bytes?)),
    }
}

/// Waits until all claims are released or have expired. Fails as soon as one is renewed.
fn await_vacancy(store: &Store) -> Result<()> {
    let mut watched = BTreeMap::<String, (Option<Bytes>, Instant)>::new();
    loop {
        let mut is_vacant = true;
        for name in claims(store)? {
            let claim: Claim = read(store, &name)?.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
            let (asked_at, beat) = (Instant::now(), read(store, &format!("{name}{BEAT}"))?);
            let (first, since) = watched.entry(name.clone()).or_insert_with(|| (beat.clone(), Instant::now()));
            let (place, command) = (store.place(), &claim.command);
            if beat.is_some() && beat != *first {
                return Err(format!("{place} is locked by {command}; run this command again when that one has ended").into());
            }
            if claim.is_orphan() || asked_at.saturating_duration_since(*since) >= Duration::from_millis(claim.lease_ms.into()) {
                remove(store, &name)?;
            } else {
                warn(format!("{place} has a lock of {command}; it expires in {} ms unless it is renewed", claim.lease_ms));
                is_vacant = false;
            }
        }
        if is_vacant {
            return Ok(());
        }
        thread::sleep(POLL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_store::StoreSettings;

    #[test]
    fn a_lock_excludes_others_until_it_is_released_or_expires() {
        let folder = std::env::temp_dir().join(format!("ottla-lock-{}", std::process::id()));
        let settings = StoreSettings::read(Place::Folder(folder.clone()), "", &|_| None, &|_| None).unwrap();
        let store = Store::create(&settings).unwrap();
        let take = |command| Lock::take(&store, command, || Ok(()));
        let mut first = take("first").unwrap();
        assert!(take("second").unwrap_err().to_string().contains("is locked by first"));
        first.check().unwrap();

        // The first command stalls, with a short lease.
        let (sender, thread) = first.beating.take().unwrap();
        drop(sender);
        thread.join().unwrap();
        store.put(&first.name, vec![r#"{"lease_ms":1}"#.into()]).unwrap();
        let second = take("second").unwrap();
        assert!(first.check().unwrap_err().to_string().contains("has lost the lock"));
        drop(first);
        second.check().unwrap();
        drop(second);
        assert_eq!(store.list(BACKUPS).unwrap(), []);

        let (space, id) = this_process().unwrap();
        let of = |space: &str, id| Claim { process: Some((space.to_owned(), id)), ..Claim::default() }.is_orphan();
        assert_eq!([of(&space, id), of(&space, u32::MAX), of("elsewhere", u32::MAX)], [false, true, false]);
        std::fs::remove_dir_all(folder).unwrap();
    }
}
