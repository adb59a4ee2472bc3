//! A document's version. From its highest bits on, it has the generation, the record's offset, and a tag for its partition.
//!
//! No two partitions of a connector have the same tag in one generation, so a version tells where it has come from.

use super::checkpoint::Sent;
use ottla_connect_runtime::{Error, Result};
use std::collections::BTreeSet;

const TAGS: u64 = 1 << 12;
const OFFSETS: u64 = 1 << 40;
const GENERATIONS: u64 = 1 << 11;

pub(super) fn tag(version: u64) -> u64 {
    version % TAGS
}

pub(super) fn generation(version: u64) -> u64 {
    version / TAGS / OFFSETS
}

/// Makes a version, and notes it as sent.
pub(super) fn next(sent: &mut Sent, connector: &[u8], partition: String, generation: u64, offset: u64) -> Result<u64> {
    let tag = sent.get(&partition).copied().map(tag).or_else(|| free_tag(sent, &[connector, partition.as_bytes()].concat()));
    let Some(tag) = tag.filter(|_| offset < OFFSETS && generation < GENERATIONS) else {
        return Err(Error::Fatal("the offset or the number of resets is too high for a version. Set write.method=upsert".into()));
    };
    let (version, highest) = ((generation * OFFSETS + offset) * TAGS + tag, sent.entry(partition).or_default());
    *highest = version.max(*highest);
    Ok(version)
}

/// The search begins at a hash, so that two connectors seldom choose the same one.
fn free_tag(sent: &Sent, name: &[u8]) -> Option<u64> {
    let taken: BTreeSet<u64> = sent.values().copied().map(tag).collect();
    let first = name.iter().fold(0, |hash, &byte| tag(hash * 31 + u64::from(byte)));
    (first..first + TAGS).map(tag).find(|tag| !taken.contains(tag))
}
