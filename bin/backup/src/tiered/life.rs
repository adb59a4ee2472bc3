//! Finds out whether a cluster still uses its objects, from the place alone.
//!
//! Its brokers renew their signs of life every few seconds. Brokers of earlier releases write none, but each sweeps the folder of its
//! cluster once in 20 looks, and deletes what belongs to no partition. So the command lays such a folder as *bait*.

use crate::error::Result;
use crate::host::{self, Store, say};
use bytes::Bytes;
use ottla_core::ids::ClusterBirth;
use ottla_core::remote::{Sign, cluster_folder, signs_folder};
use ottla_store::StoreError;
use std::collections::BTreeMap;
use std::time::Duration;

/// The log 0 is the controller's, so no partition has this folder.
const BAIT: &str = "bait.0/bait";
const SIGN_BYTES_MAX: u64 = 1_024;
/// A cluster counts as lost after so many periods without a sign.
const PERIODS: u32 = 3;
/// A busy broker or a slow store may delay a sign for so long.
const DELAY: Duration = Duration::from_secs(15);
const LOOKS_UNTIL_SWEEP: u32 = 22;
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The folder of one cluster in a place.
pub(super) struct Life<'a> {
    store: &'a Store,
    birth: ClusterBirth,
}

impl<'a> Life<'a> {
    pub(super) fn of(store: &'a Store, cluster: &str) -> Result<Life<'a>> {
        let birth = u64::from_str_radix(cluster, 16).map_err(|_| format!("{cluster} is no birth number"))?;
        Ok(Life { store, birth: ClusterBirth(birth) })
    }

    async fn signs(&self) -> Result<BTreeMap<String, Bytes>> {
        let mut signs = BTreeMap::new();
        for listed in self.store.list(&signs_folder(self.birth)).await? {
            match self.store.get(&listed.name, SIGN_BYTES_MAX).await {
                Err(StoreError::Missing(_) | StoreError::Damaged(_)) => {}
                bytes => drop(signs.insert(listed.name, bytes?)),
            }
        }
        Ok(signs)
    }

    /// Fails if the cluster runs. `interval` is the time between the looks of brokers that write no signs.
    pub(super) async fn require_lost(&self, interval: Duration) -> Result<()> {
        let bait = format!("{}/{BAIT}", cluster_folder(self.birth));
        // In a full place, brokers can't renew their signs. They still sweep, and an empty bait still fits.
        let is_full = self.store.put(&bait, vec![Bytes::from_static(b"A running broker deletes this.\n")]).await.is_err();
        if is_full {
            self.store.put(&bait, Vec::new()).await?;
        }
        let (first, cluster) = (self.signs().await?, format!("{:016x}", self.birth.0));
        let signs = first.values().filter(|_| !is_full).filter_map(|bytes| Sign::decode(bytes));
        let wait = signs.map(silence_needed).max().unwrap_or_else(|| {
            say!("Cluster {cluster} has no signs of life, as before its upgrade or in a full place. It shows itself only when it sweeps.");
            interval.saturating_mul(LOOKS_UNTIL_SWEEP).saturating_add(DELAY)
        });
        say!("Watching for {} s whether cluster {cluster} still runs.", wait.as_secs());
        let began = host::now();
        loop {
            let is_last = host::since(began) >= wait;
            let is_swept = match self.store.length(&bait).await {
                Err(StoreError::Missing(_)) => true,
                length => length.map(|_| false)?,
            };
            if is_swept || self.signs().await? != first {
                self.store.delete(&[bait]).await?;
                return Err(format!("cluster {cluster} still runs and uses this place, so nothing was deleted").into());
            }
            if is_last {
                return Ok(self.store.delete(&[bait]).await?);
            }
            host::sleep(LOOK_EVERY).await;
        }
    }

    /// Deletes the signs and the half-written files of a lost cluster, if they are all that it has left.
    pub(super) async fn forget(&self) -> Result<()> {
        let (folder, signs) = (cluster_folder(self.birth), signs_folder(self.birth));
        for child in self.store.children(&folder).await?.iter().map(|name| format!("{folder}/{name}")) {
            if child != signs && !self.store.list(&child).await?.is_empty() {
                return Ok(());
            }
        }
        self.store.delete(&Vec::from_iter(self.signs().await?.into_keys())).await?;
        Ok(self.store.remove_remains(&folder).await?)
    }
}

/// The time for which a sign must stay as it is. Its age only replaces the allowance for delays, because clocks may differ.
fn silence_needed(sign: Sign) -> Duration {
    let age = Duration::from_millis(host::unix_ms().saturating_sub(sign.time_ms).try_into().unwrap_or(0));
    Duration::from_millis(sign.period_ms).saturating_mul(PERIODS).saturating_add(DELAY.saturating_sub(age))
}
