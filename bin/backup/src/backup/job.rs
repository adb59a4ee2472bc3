//! [`Job`]: the option `--job`, which leaves the time of a job's last good backup in the cluster.
//!
//! The time, in seconds since 1970, is the offset of the group `_ottla-backup-<name>` in partition 0 of `__consumer_offsets`. So it is
//! replicated, and survives restarts. No backup or adoption copies it, because none has that topic. The group's coordinator reports it as
//! `ottla_backup_timestamp_seconds` (see `bin/web/src/metrics/page.rs`).

use crate::cluster::Cluster;
use crate::error::Result;
use ottla_client::{Committed, Committer, TopicPartition};
use ottla_core::controller::CONSUMER_OFFSETS;

#[derive(Debug, clap::Args)]
pub(super) struct Job {
    /// The name of a regular job, such as nightly. The brokers then report the time of its last backup without gaps, in the metric
    /// ottla_backup_timestamp_seconds.
    #[arg(long, value_name = "NAME", value_parser = name)]
    job: Option<String>,
}

fn name(text: &str) -> std::result::Result<String, String> {
    let is_plain = (1..=64).contains(&text.len()) && text.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it));
    if is_plain { Ok(text.to_owned()) } else { Err("write 1 to 64 letters, digits, dots, hyphens or underscores".to_owned()) }
}

impl Job {
    /// Stores 0 unless the job has a time, so that a job that never succeeds raises the alert too.
    pub(super) async fn begin(&self, cluster: &mut Cluster) -> Result<()> {
        let Some(group) = self.group() else { return Ok(()) };
        if cluster.client.committed_async(&group, None).await?.contains_key(&place()) {
            Ok(())
        } else {
            self.succeed(cluster, 0).await
        }
    }

    /// Stores the moment of a backup without gaps.
    pub(super) async fn succeed(&self, cluster: &mut Cluster, time_ms: i64) -> Result<()> {
        let Some(group) = self.group() else { return Ok(()) };
        store_time(cluster, &group, time_ms / 1000).await
    }

    pub(super) fn name(&self) -> Option<&str> {
        self.job.as_deref()
    }

    fn group(&self) -> Option<String> {
        self.job.as_ref().map(|name| format!("_ottla-backup-{name}"))
    }
}

/// Makes a time the offset of a group.
pub(crate) async fn store_time(cluster: &mut Cluster, group: &str, time: i64) -> Result<()> {
    let offsets = [(place(), Committed::at(time))].into();
    Ok(cluster.client.persist_async(async |client| client.commit_async(group, Committer::OUTSIDE, &offsets).await).await?)
}

fn place() -> TopicPartition {
    TopicPartition::new(&CONSUMER_OFFSETS.into(), 0)
}
