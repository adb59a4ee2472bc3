//! `ottla backup restore`: imports the topics of a backup, and then opens them all.
//!
//! The setting `ottla.import` of a topic names the backup and the original. A second run continues such a topic at the ends of its
//! partitions, and refuses every other topic of that name.

use super::import::Import;
use super::manifest::{Manifest, folder};
use super::repository::{Repository, Source};
use crate::access::acl_of;
use crate::cluster::Cluster;
use crate::error::{Result, some_of};
use crate::groups::{ActiveGroups, keep_topics};
use crate::host::{self, say};
use crate::mutant::Mutant;
use crate::origin::Origin;
use crate::parallel::Threads;
use crate::progress::{Progress, size, warn};
use crate::target::{Replication, portable};
use crate::topics::{Pair, Selection, Topic};
use ottla_client::Resource;
use ottla_tools::cli::{Reach, key_and_value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

const WAYS_AROUND_DAMAGE: &str = "take another backup with --backup, or restore all other records with --skip-damage";

#[derive(Debug, clap::Args)]
pub struct Restore {
    #[command(flatten)]
    source: Source,
    /// The id of the backup. The default is that of an unfinished restore, or else the newest one.
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    #[command(flatten)]
    selection: Selection,
    /// Give the one topic of --topic this name.
    #[arg(long = "as", value_name = "NAME", requires = "topic")]
    new_name: Option<String>,
    /// Give each restored topic this setting, such as retention.ms=-1. Repeat the option for more settings.
    #[arg(long = "config", value_name = "KEY=VALUE", value_parser = key_and_value)]
    settings: Vec<(String, String)>,
    /// Leave out the records that the backup lacks or that are damaged, and restore all others. The command names each gap, opens
    /// the topics, and then exits with code 1. A topic with a partition that the cluster does not take stays closed.
    #[arg(long)]
    skip_damage: bool,
    #[command(flatten)]
    replication: Replication,
    #[command(flatten)]
    active: ActiveGroups,
    #[command(flatten)]
    threads: Threads,
    #[command(flatten)]
    reach: Reach,
}

impl Restore {
    pub(super) async fn run(self) -> Result<()> {
        let repository = self.source.open(self.reach.patience())?;
        // One listing serves the choice and its checks, because a backup may end meanwhile.
        let ids = repository.ids().await?;
        let (id, cluster) = (repository.choose(&ids, self.backup.as_deref())?, &mut Cluster::target(&self.reach));
        cluster.require_super_user().await?;
        let is_chosen = self.backup.is_some() || Mutant::AnyClusterOwnsThePlace.is_on();
        let id = if is_chosen { id } else { self.default_backup(&repository, cluster, &ids, id).await? };

        let mut manifest = self.select(repository.read(&id).await?.with_doubts_of(cluster).await?)?;
        // A whole backup of a cluster without topics can still have its users and ACLs.
        let has_access = !manifest.users.is_empty() || !manifest.acls.is_empty() || !manifest.quotas.is_empty();
        if manifest.topics.is_empty() && (manifest.is_partial || !self.selection.exclude_topic.is_empty() || !has_access) {
            return Err(format!("backup {id} has no topic to restore; `ottla backup list` shows the other backups").into());
        }
        self.allow(&manifest.gaps())?;
        if !self.skip_damage {
            repository.require_objects(&manifest).await.map_err(|error| format!("{error}; {WAYS_AROUND_DAMAGE}"))?;
        }
        let topics: Vec<Topic> = manifest.topics.iter().map(|saved| self.copy_of(&saved.topic)).collect::<Result<_>>()?;
        cluster.require_level(&topics, async || Ok(manifest.settings.clone()), !manifest.acls.is_empty()).await?;
        topics.iter().for_each(|topic| warn_of_retention(topic, manifest.time_ms));
        let mut pairs = self.prepare(cluster, &id, &manifest, &topics).await?;
        say!("Restoring {} from backup {id}.", size(manifest.bytes()));
        let (gaps, closed) = self
            .import(&repository, &manifest, &pairs)
            .await
            .map_err(|error| format!("{error}. The topics refuse producers until a restore finishes"))?;
        pairs.retain(|pair| !closed.contains(&pair.copy.name));
        keep_topics(&mut manifest.groups, |topic| !closed.contains(topic));
        let copies = pairs.iter().map(|pair| &pair.copy);
        // Earlier, the topic of an unfinished restore could not be deleted.
        cluster.during(copies.clone(), async |it| it.add_letters(&manifest.settings, !manifest.acls.is_empty()).await).await?;
        self.active.check("in this cluster", &cluster.import_offsets(manifest.groups.clone(), &pairs).await?)?;
        cluster.during(copies.clone(), async |it| it.add_users(&manifest.users).await).await?;
        // Earlier, a quota would slow the import down.
        cluster.during(copies.clone(), async |it| it.add_quotas(&manifest.quotas).await).await?;
        cluster.open(&pairs).await?;
        say!("Restored {} topics, {} groups and {} users.", pairs.len(), manifest.groups.len(), manifest.users.len());
        super::print_gaps(&gaps);
        if !closed.is_empty() {
            let remedy = format!("to finish them, run the command again with --backup {id} and --topic");
            return Err(format!("these topics still refuse producers: {}; {remedy}", some_of(&closed)).into());
        }
        if gaps.is_empty() { Ok(()) } else { Err(format!("the topics are open, but have {} gap(s)", gaps.len()).into()) }
    }

    /// The backup of an unfinished restore of the chosen topics, or else the newest one. Fails if the user has to choose.
    async fn default_backup(
        &self,
        repository: &Repository,
        cluster: &mut Cluster,
        ids: &[String],
        newest: String,
    ) -> Result<String> {
        let present = cluster.topics(&Selection::default()).await?;
        let is_chosen = |topic: &&Topic| match &self.new_name {
            Some(name) => *name == topic.name,
            None => self.selection.has(&topic.name) && matches!(topic.origin(), Some(Origin::Backup { keeps_id: true, .. })),
        };
        let begun: BTreeSet<&str> = present.values().filter(is_chosen).filter_map(backup_of).collect();
        let doubt = match Vec::from_iter(ids.iter().filter(|id| begun.contains(id.as_str())).cloned()).as_slice() {
            [] if !begun.is_empty() => {
                Some(format!("the cluster has an unfinished restore of {}, which the place lacks", some_of(&begun)))
            }
            [] => repository.doubt(ids).await?.or(repository.hidden_topics(ids, |name| self.selection.has(name)).await?),
            [id] => return Ok(id.clone()),
            several => Some(format!("the cluster has unfinished restores of the backups {}", some_of(several))),
        };
        doubt
            .map_or(Ok(newest), |doubt| Err(format!("{doubt}; choose one with --backup, which `ottla backup list` shows").into()))
    }

    /// The part of a backup that the user wants. Named topics come only with their groups' offsets.
    fn select(&self, mut manifest: Manifest) -> Result<Manifest> {
        self.selection.check("the backup", manifest.topics.iter().map(|saved| &saved.topic))?;
        manifest.topics.retain(|saved| self.selection.has(&saved.topic.name));
        keep_topics(&mut manifest.groups, |topic| self.selection.has(topic));
        manifest.lacks.retain(|it| crate::foreign::doubted_in(it).is_none_or(|(topic, _)| self.selection.has(topic)));
        manifest.begin_new_partitions();
        if self.selection.topic.is_empty() {
            if manifest.is_partial {
                warn("this backup has only chosen topics; `ottla backup list` shows the other backups".to_owned());
            }
            return Ok(manifest);
        }
        let Manifest { time_ms, topics, mut groups, settings, lacks, acls, .. } = manifest;
        if !acls.is_empty() {
            warn("--topic restores no ACLs, so those of this cluster decide who reads the topics".to_owned());
        }
        let configured = settings.iter().filter(|it| it.kind == Resource::GROUP && groups.contains_key(&it.name));
        let configured = some_of(configured.map(|it| it.name.clone()));
        if !configured.is_empty() {
            warn(format!("--topic restores no settings of groups, not even for dead letters; check those of {configured}"));
        }
        if let Some(name) = &self.new_name {
            if topics.len() != 1 {
                return Err(format!("--as needs exactly one topic, but --topic selects {}", topics.len()).into());
            }
            for group in groups.values_mut() {
                group.offsets = std::mem::take(&mut group.offsets).into_values().map(|offsets| (name.clone(), offsets)).collect();
            }
        }
        Ok(Manifest { time_ms, topics, groups, lacks, ..Manifest::default() })
    }

    fn copy_of(&self, original: &Topic) -> Result<Topic> {
        let mut topic = Topic { name: self.new_name.as_ref().unwrap_or(&original.name).clone(), ..original.clone() };
        for (name, value) in &self.settings {
            topic.inherited.remove(name);
            topic.settings.insert(name.clone(), portable(name, value).map_err(|why| format!("--config {name}: {why}"))?);
        }
        Ok(topic)
    }

    /// Creates the topics, the ACLs that protect their records, and the settings that they inherit.
    async fn prepare(&self, cluster: &mut Cluster, id: &str, manifest: &Manifest, topics: &[Topic]) -> Result<Vec<Pair>> {
        let (present, keeps_id) = (cluster.topics(&Selection::default()).await?, self.new_name.is_none());
        let origin = |topic: &Topic| Origin::Backup { backup: id, original: &topic.id, keeps_id }.to_string();
        let taken = topics.iter().filter_map(|topic| present.get(&topic.name).filter(|own| own.import() != Some(&origin(topic))));
        let taken =
            some_of(taken.map(|own| own.import().map_or(own.name.clone(), |from| format!("{} (unfinished: {from})", own.name))));
        if !taken.is_empty() {
            let ways = "delete them, leave them out with --exclude-topic, or restore one with --topic NAME --as NEW";
            return Err(format!("a restore never overwrites a topic, and the cluster has {taken}; {ways}").into());
        }
        let queries = cluster.queries().await?;
        let acls = manifest.acls.iter().map(acl_of).collect::<Option<_>>().ok_or("the backup has an ACL of an unknown kind")?;
        let create = async |cluster: &mut Cluster, topic: &&Topic| {
            if let Some(copy) = present.get(&topic.name) {
                return queries.check(&copy.name, Some(&copy.id), &topic.id).map(|()| copy.clone());
            }
            let copy = cluster.create_copy(topic, &origin(topic), self.replication).await?;
            queries.check_new(cluster, &copy, &topic.id).await.map(|()| copy)
        };
        // A refusal for a query should leave no other topic unfinished.
        let (read, others): (Vec<&Topic>, Vec<&Topic>) = topics.iter().partition(|topic| queries.reads(&topic.name));
        let (mut copies, target) = (BTreeMap::new(), || Cluster::target(&self.reach));
        for topics in [read, others] {
            copies.extend(self.threads.map(&topics, target, &create).await?.into_iter().map(|copy| (copy.name.clone(), copy)));
        }
        cluster.during(copies.values(), async |it| it.add_acls(&acls).await).await?;
        cluster.during(copies.values(), async |it| it.add_settings(&manifest.settings).await).await?;
        let inheriting = cluster.topics_among(copies.keys()).await?;
        let align = async |cluster: &mut Cluster, original: &Topic| {
            let created = &copies[&original.name];
            let copy = inheriting.get(&original.name).filter(|now| now.id == created.id).unwrap_or(created);
            cluster.align(original, copy).await.map(|()| Pair { original: original.clone(), copy: copy.clone() })
        };
        self.threads.map(topics, target, align).await
    }

    /// Returns a sentence for each gap, and the topics with a partition that has failed.
    async fn import(
        &self,
        repository: &Repository,
        manifest: &Manifest,
        pairs: &[Pair],
    ) -> Result<(Vec<String>, BTreeSet<String>)> {
        let (mut imports, progress) = (Vec::new(), Progress::new("restored"));
        progress.expect(manifest.bytes());
        for (saved, Pair { original: topic, .. }) in manifest.topics.iter().zip(pairs) {
            imports.extend(topic.partitions().zip(&saved.logs).map(|(at, log)| Import {
                repository,
                folder: folder(&saved.topic, at.partition),
                at,
                log,
                skips_damage: self.skip_damage,
                is_tiered: saved.topic.is_tiered(),
            }));
        }
        let has_waited = AtomicBool::new(false);
        let import = async |cluster: &mut Cluster, it: &Import<'_>| {
            // The command waits for missing leaders once, and not for each partition.
            if has_waited.load(Ordering::Relaxed)
                && let Err(error) = cluster.leader(&it.at).await
            {
                cluster.forget_leaders();
                return Ok(Err(error));
            }
            let outcome = it.run(cluster, &progress).await;
            if let Err(error) = &outcome {
                has_waited.fetch_or(error.may_pass(), Ordering::Relaxed);
                // Without the cluster or the place, no other partition can succeed.
                cluster.require_super_user().await?;
                repository.ids().await?;
            }
            Ok(outcome)
        };
        let (mut gaps, mut closed) = (manifest.gaps(), BTreeSet::new());
        let target = || Cluster::with_copies(&self.reach, pairs.iter().map(|pair| &pair.copy));
        for (it, outcome) in imports.iter().zip(self.threads.map(&imports, target, import).await?) {
            match outcome {
                Ok(found) => gaps.extend(found),
                Err(error) => {
                    say!("error: {} is not restored: {error}", it.at);
                    closed.insert(it.at.topic.to_string());
                }
            }
        }
        self.allow(&gaps)?;
        if !closed.is_empty() && !self.skip_damage {
            let ways = "run the command again, or add --skip-damage to open the other topics";
            return Err(format!(
                "the restore of {} is not finished, but all other partitions are copied; {ways}",
                some_of(&closed)
            )
            .into());
        }
        Ok((gaps, closed))
    }

    /// Fails if there are gaps, unless the user accepts them.
    fn allow(&self, gaps: &[String]) -> Result<()> {
        if gaps.is_empty() || self.skip_damage {
            return Ok(());
        }
        super::print_gaps(gaps);
        Err(format!("the backup has gaps; {WAYS_AROUND_DAMAGE}, which keeps records that may be wrong").into())
    }
}

/// The id of the backup, if the topic is being restored.
pub(super) fn backup_of(topic: &Topic) -> Option<&str> {
    if let Origin::Backup { backup, .. } = topic.origin()? { Some(backup) } else { None }
}

fn warn_of_retention(topic: &Topic, backup_ms: i64) {
    let age_ms = host::unix_ms().saturating_sub(backup_ms);
    let is_over = topic.setting("retention.ms").and_then(|ms| ms.parse().ok()).is_some_and(|ms| (0..age_ms).contains(&ms));
    if is_over && topic.setting("cleanup.policy").is_some_and(|policy| policy.contains("delete")) {
        let remedy = "to keep them, stop the command and add --config retention.ms=-1";
        warn(format!(
            "the backup is older than the retention.ms of topic {}, so the brokers will delete its records; {remedy}",
            topic.name
        ));
    }
}
