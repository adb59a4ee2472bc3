//! `ottla adopt save`: writes the committed records that only the old site has to files. It changes neither cluster.
//!
//! ```text
//! <topic>-<partition>/<topic id>-<first offset, 20 digits>.jsonl
//! ```

use super::journal::{Fork, Journal, encode};
use crate::adopt::finish::{require_no_transaction, require_rest};
use crate::adopt::survey::{Options, ids};
use crate::backup::repository::StoreConfig;
use crate::cluster::Cluster;
use crate::error::{Result, some_of};
use crate::fetch::Batch;
use crate::host::{self, Store, say};
use crate::progress::warn;
use crate::topics::Topic;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_client::TopicPartition;
use ottla_core::record::{EndMarker, each_record};
use ottla_tools::cli::Print;
use ottla_tools::cli::output::{Report, Section};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

/// A file ends with the batch that takes it beyond so many bytes.
const FILE_BYTES: usize = 16 << 20;

#[derive(Debug, clap::Args)]
pub(in crate::adopt) struct Save {
    /// The folder for the files, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "PLACE")]
    to: String,
    #[command(flatten)]
    config: StoreConfig,
    /// The old site must get no record for this many milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 5_000)]
    quiet_ms: u32,
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    print: Print,
}

impl Save {
    pub(in crate::adopt) async fn run(self) -> Result<()> {
        let Save { options, .. } = &self;
        let mixed_up = "--from must name the cluster that `ottla adopt promote` has opened, and --bootstrap-server the old site";
        if options.from.is_empty() {
            return Err(mixed_up.into());
        }
        let (mut promoted, old_site) = (options.clusters().source, || Cluster::new(options.reach.client()));
        promoted.require_super_user().await.map_err(|error| format!("the promoted cluster (see --from-config): {error}"))?;
        let mut journal = Journal::find_in(promoted).await?.ok_or(mixed_up)?;
        let (forks, old) = (journal.read_beside_writer().await?.forks.ok_or(mixed_up)?, &mut old_site());
        if old.level().await?.is_some() {
            // Another user may not see all topics.
            old.require_super_user().await?;
        }
        let topics = old.newest_topics(&options.selection).await?;
        let is_same = Journal::find(&options.reach).await?.is_some_and(|own| own.cluster.copy_ids == journal.cluster.copy_ids);
        if is_same || topics.is_empty() {
            return Err(mixed_up.into());
        }
        options.selection.check("the old site", topics.values())?;
        let partitions = Vec::from_iter(topics.values().flat_map(Topic::partitions));
        let extents = old.retry(async |it| it.extents(&partitions).await).await?;
        host::sleep(Duration::from_millis(self.quiet_ms.into())).await;
        let of_old_site = |error| format!("the old site is not at rest: {error}");
        old.retry(async |it| require_no_transaction(it, &extents).await).await.map_err(of_old_site)?;
        require_rest(old, &extents).await.map_err(of_old_site)?;
        let store = self.config.create(&self.to, options.reach.patience())?.store;
        let id = |at: &TopicPartition| &topics[at.topic.as_str()].id;
        let fork = |at: &TopicPartition| forks.get(id(at)).and_then(|all| all.get(usize::try_from(at.partition).ok()?)).cloned();
        let save = async |old: &mut Cluster, at: &TopicPartition| {
            let mut fork = fork(at).unwrap_or_default();
            if fork.is_of_another_log(old, at, &extents[at]).await? {
                warn(format!(
                    "the old site had truncated {at}, so the files have all its records, also those that both clusters have"
                ));
                fork = Fork::default();
            }
            save(old, &store, (at, id(at)), &extents[at], &fork).await
        };
        let counts = options.threads.map(&partitions, old_site, save).await?;
        require_rest(old, &extents).await.map_err(of_old_site)?;
        if ids(&old.newest_topics(&options.selection).await?) != ids(&topics) {
            return Err("the old site's topics have changed meanwhile; stop its clients".into());
        }
        let (mut section, mut report) = (Section::new("saved", &["topic", "partition", "records"]), Report::default());
        for (at, count) in partitions.iter().zip(&counts).filter(|(_, count)| **count > 0) {
            section.row(vec![at.topic.as_str().into(), at.partition.into(), (*count).into()]);
        }
        report.add(section);
        host::report(&self.print, &report)?;
        say!("Saved {} record(s) in {}.", counts.iter().sum::<usize>(), store.place());
        let expired = some_of(partitions.iter().filter(|at| fork(at).unwrap_or_default().first() < extents[*at].start));
        if expired.is_empty() {
            return Ok(());
        }
        Err(format!(
            "all remaining records are saved, but the old site has deleted others that the promoted cluster lacks: {expired}"
        )
        .into())
    }
}

impl Fork {
    fn first(&self) -> i64 {
        self.aborted.values().copied().min().unwrap_or(self.end)
    }

    async fn is_of_another_log(&self, old: &mut Cluster, at: &TopicPartition, extent: &Range<i64>) -> Result<bool> {
        let Some((base, count, crc)) = self.last.filter(|(_, count, _)| *count > 0 && extent.contains(&(self.end - 1))) else {
            return Ok(extent.end < self.end);
        };
        let found = old.batches(at, self.end - 1..self.end).next().await?.map(|it| it.header).filter(|it| it.record_count > 0);
        // A compaction may have taken records out of either batch.
        Ok(found.is_some_and(|it| {
            (it.base_offset.0, it.offset_end().0) != (base, self.end) || it.record_count == count && it.crc != crc
        }))
    }

    fn lacks(&self, Batch { header, .. }: &Batch) -> bool {
        header.offset_end().0 > self.end
            || self.aborted.get(&header.producer_id).is_some_and(|first| header.base_offset.0 >= *first)
    }
}

/// Returns the number of records.
async fn save(
    old: &mut Cluster,
    store: &Store,
    (at, id): (&TopicPartition, &str),
    extent: &Range<i64>,
    fork: &Fork,
) -> Result<usize> {
    let offsets = fork.first().max(extent.start)..extent.end;
    // The offsets of the aborted transactions, by their producer and their marker.
    let (mut open, mut aborted, mut batches) = (BTreeMap::new(), BTreeMap::new(), old.batches(at, offsets.clone()));
    while let Some(Batch { header, bytes }) = batches.next().await? {
        if let Some(marker) = EndMarker::parse(&bytes) {
            let first = open.remove(&header.producer_id).filter(|_| !marker.is_commit);
            aborted.extend(first.map(|first| ((header.producer_id, header.base_offset), first)));
        } else if header.is_transactional() && header.record_count > 0 {
            open.entry(header.producer_id).or_insert(header.base_offset);
        }
    }
    let is_aborted = |Batch { header, .. }: &Batch| {
        let next = aborted.range((header.producer_id, header.base_offset)..).next();
        header.is_transactional()
            && next.is_some_and(|((producer, _), first)| *producer == header.producer_id && *first <= header.base_offset)
    };
    let (mut count, mut lines, mut first, mut batches) = (0, Vec::new(), None, old.batches(at, offsets));
    loop {
        let next = batches.next().await?;
        if let Some(batch) =
            next.as_ref().filter(|it| it.header.record_count > 0 && !it.header.is_control() && fork.lacks(it) && !is_aborted(it))
        {
            first.get_or_insert(batch.header.base_offset.0);
            for record in records(at, batch)? {
                lines.extend(encode(&record)?);
                lines.push(b'\n');
                count += 1;
            }
        }
        if let Some(first) = first.take_if(|_| next.is_none() || lines.len() >= FILE_BYTES) {
            let name = format!("{}-{}/{id}-{first:020}.jsonl", at.topic, at.partition);
            store.put(&name, vec![std::mem::take(&mut lines).into()]).await?;
        }
        if next.is_none() {
            return Ok(count);
        }
    }
}

fn records(at: &TopicPartition, Batch { header, bytes }: &Batch) -> Result<Vec<Value>> {
    let text = |bytes: &[u8]| str::from_utf8(bytes).map_or_else(|_| json!({ "base64": STANDARD.encode(bytes) }), Value::from);
    let mut all = Vec::new();
    let is_read = each_record(bytes, header, |offset, record| {
        let timestamp = if header.is_log_append_time() {
            header.max_timestamp
        } else {
            header.base_timestamp.wrapping_add(record.timestamp_delta)
        };
        let headers =
            Vec::from_iter(record.headers.clone().map(|(key, value)| json!({ "key": text(key), "value": value.map(text) })));
        all.push(json!({
            "topic": at.topic.as_str(), "partition": at.partition, "offset": offset.0, "timestamp": timestamp,
            "key": record.key.map(text), "value": record.value.map(text), "headers": headers,
        }));
        true
    });
    if is_read { Ok(all) } else { Err(format!("the batch at offset {} of {at} can't be read", header.base_offset).into()) }
}
