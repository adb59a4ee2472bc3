//! `ottla tiered recover`: creates a topic from the objects of a lost cluster, and only reads the place.
//!
//! The setting `ottla.import` of the topic names its objects. A second run continues such a topic, and refuses every other one.

use super::folders::{Folder, Source, folders};
use super::import::{Import, Imported, add_gap};
use super::segments::Segments;
use super::walk::{Step, Walk, offsets_text};
use crate::cluster::Cluster;
use crate::error::{Result, some_of};
use crate::host::{self, Store, say};
use crate::origin::Origin;
use crate::parallel::Threads;
use crate::progress::{Progress, size, warn};
use crate::target::{Replication, portable};
use crate::topics::{Pair, Selection, Settings, Topic};
use ottla_client::TopicPartition;
use ottla_tools::cli::output::{Report, Section};
use ottla_tools::cli::{Print, Reach, key_and_value};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The defaults of the brokers could delete the records as soon as the topic opens.
const SETTINGS: [(&str, &str); 4] =
    [("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1"), ("remote.storage.enable", "true")];
const REPLICAS: usize = 3;
const WAYS_AROUND_GAPS: &str = "put the objects back, or recover all other records with --skip-damage. An upload or a deletion that \
    was under way leaves a gap too";
const UNKNOWN: &str = "The objects have neither the later records, nor the topic's settings, ACLs and committed offsets. They may have \
    records that the lost cluster had deleted shortly before, or from a part of a segment.";

#[derive(Debug, clap::Args)]
pub struct Recover {
    #[command(flatten)]
    source: Source,
    /// The name that the topic had.
    #[arg(long, value_name = "NAME")]
    topic: String,
    /// Give the topic this name.
    #[arg(long = "as", value_name = "NAME")]
    new_name: Option<String>,
    /// The birth number of the lost cluster, if several clusters have such a topic. `ottla tiered list` shows it.
    #[arg(long, value_name = "BIRTH")]
    cluster: Option<String>,
    /// The generations to take, if the name has several. Separate them with commas. A topic that was created again has a new
    /// generation, and so have added partitions.
    #[arg(long, value_name = "NUMBER", value_delimiter = ',')]
    generation: Vec<u64>,
    /// The number of partitions that the topic had. By default, it ends with the last partition that has objects.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Give the topic this setting, such as local.retention.ms=3600000. Repeat the option for more settings. By default, the topic
    /// is tiered and keeps its records for ever.
    #[arg(long = "config", value_name = "KEY=VALUE", value_parser = key_and_value)]
    settings: Vec<(String, String)>,
    /// Leave out missing and damaged objects, and recover all other records. The command names each gap, opens the topic, and then
    /// exits with code 1.
    #[arg(long)]
    skip_damage: bool,
    /// Give the topic this many replicas. The default is 3, or the number of brokers if that is lower.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    #[command(flatten)]
    threads: Threads,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

impl Recover {
    pub(super) async fn run(self) -> Result<()> {
        let (store, cluster) = (self.source.open(self.reach.patience())?, &mut Cluster::target(&self.reach));
        cluster.require_super_user().await?;
        let name = self.new_name.as_ref().unwrap_or(&self.topic);
        let present = cluster.topics(&Selection::default()).await?.remove(name);
        let chosen = self.choose(&store, present.as_ref()).await?;
        let topic = self.topic_of(name, &chosen)?;
        let read = self.threads.map(&chosen, || (), async |(), folder| Segments::read(&store, folder).await).await?;
        let logs: BTreeMap<i32, Segments> = chosen.iter().map(|folder| folder.partition).zip(read).collect();
        self.check_listing(name, &logs).await?;
        let copy = self.prepare(cluster, &topic, &chosen, present).await?;
        let is_open = copy.import().is_none();
        let (empty, progress) = (Segments::default(), Progress::new("recovered"));
        let bytes = logs.values().map(Segments::bytes).fold(0, u64::saturating_add);
        progress.expect(bytes);
        say!("Recovering {} of cluster {}.", size(bytes), chosen[0].cluster);
        let import = |at: TopicPartition| {
            let segments = logs.get(&at.partition).unwrap_or(&empty);
            Import { store: &store, segments, at, skips_damage: self.skip_damage, is_open }
        };
        let imports: Vec<Import<'_>> = topic.partitions().map(import).collect();
        let closed = if is_open { "" } else { ". The topic refuses producers until a recovery finishes" };
        let done = self
            .threads
            .map(&imports, || Cluster::with_copies(&self.reach, [&copy]), async |cluster, it| it.run(cluster, &progress).await)
            .await;
        let done = done.map_err(|error| format!("{error}{closed}"))?;
        let gaps: usize = imports.iter().zip(&done).map(|(import, done)| print_gaps(&import.at, &done.gaps)).sum();
        if gaps > 0 && !self.skip_damage {
            return Err(format!("the records have gaps; {WAYS_AROUND_GAPS}{closed}").into());
        }
        if !is_open {
            cluster.open(&[Pair { original: topic, copy }]).await?;
        }
        self.report(&imports, &done)?;
        if gaps == 0 { Ok(()) } else { Err(format!("the topic is open, but has {gaps} gap(s)").into()) }
    }

    /// The folders of one topic, ascending by generation. Fails if the user has to choose.
    async fn choose(&self, store: &Store, present: Option<&Topic>) -> Result<Vec<Folder>> {
        let (place, topic) = (store.place(), &self.topic);
        let mut found = folders(store, self.cluster.as_deref()).await?;
        found.retain(|folder| folder.may_be_of(topic));
        // During a recovery, the new cluster uploads the topic too.
        let is_begun = |folder: &Folder| present.is_some_and(|copy| folder.is_origin_of(copy));
        let is_copied = |folder: &Folder| present.is_some_and(|copy| copy.id == folder.id_of_copy().to_string());
        if let Some(earlier) = found.iter().find(|folder| is_begun(folder) || is_copied(folder)).cloned() {
            found.retain(|folder| folder.cluster == earlier.cluster);
        }
        let has_objects =
            self.threads.map(&found, || (), async |(), folder| Ok(!Segments::list(store, folder).await?.is_empty())).await?;
        let mut found: Vec<Folder> = found.into_iter().zip(has_objects).filter_map(|(it, has)| has.then_some(it)).collect();
        let clusters: BTreeSet<&String> = found.iter().map(|folder| &folder.cluster).collect();
        if clusters.len() != 1 {
            let choice = format!("has a topic {topic} of several clusters; choose one of {} with --cluster", some_of(&clusters));
            let of = self.cluster.as_ref().map_or(String::new(), |cluster| format!(" in cluster {cluster}"));
            let why = if clusters.is_empty() { format!("has no objects of topic {topic}{of}") } else { choice };
            return Err(format!("{place} {why}. `ottla tiered list` shows what it has").into());
        }
        if found.iter().any(|folder| folder.is_cut) {
            warn(
                "the folders have only the beginning of so long a name, so they may be those of another topic that begins alike"
                    .to_owned(),
            );
            // Partitions with more digits have less of the name.
            found.sort_by_key(|folder| (folder.generation, folder.partition));
        }
        let generations: BTreeSet<u64> = found.iter().map(|folder| folder.generation).collect();
        let listed = some_of(&generations);
        if let Some(unknown) = self.generation.iter().find(|number| !generations.contains(number)) {
            return Err(format!("topic {topic} has no generation {unknown}, but only {listed}").into());
        }
        if self.generation.is_empty() && generations.len() > 1 {
            return Err(format!(
                "the name {topic} has the generations {listed}, which `ottla tiered list` shows. Give --generation the last one if \
                 the topic was created again, or all of them if it got more partitions"
            )
            .into());
        }
        found.retain(|folder| self.generation.is_empty() || self.generation.contains(&folder.generation));
        match found.windows(2).find(|pair| pair[0].partition >= pair[1].partition) {
            Some(pair) => {
                Err(format!("the generations {} and {} are different topics", pair[0].generation, pair[1].generation).into())
            }
            None => Ok(found),
        }
    }

    fn topic_of(&self, name: &str, chosen: &[Folder]) -> Result<Topic> {
        let last = chosen.last().ok_or("no folder is chosen")?;
        let needed = last.partition.saturating_add(1);
        let partitions = self.partitions.unwrap_or(needed);
        if partitions < needed {
            return Err(format!("--partitions must be at least {needed}, because partition {} has objects", needed - 1).into());
        }
        let mut settings: Settings = SETTINGS.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        for (name, value) in &self.settings {
            settings.insert(name.clone(), portable(name, value).map_err(|why| format!("--config {name}: {why}"))?);
        }
        Ok(Topic { name: name.to_owned(), id: last.id_of_copy().to_string(), partitions, settings, ..Topic::default() })
    }

    /// Fails if the names of the objects show gaps, unless the user accepts them.
    async fn check_listing(&self, name: &str, logs: &BTreeMap<i32, Segments>) -> Result<()> {
        let mut count = 0;
        for (partition, segments) in logs.iter().filter(|_| !self.skip_damage) {
            let (at, mut gaps) = (TopicPartition::new(&name.into(), *partition), Vec::new());
            let mut walk = Walk::new(segments, None);
            while let Some(step) = walk.next().await? {
                match step {
                    Step::Gap(gap) => add_gap(&mut gaps, gap),
                    Step::Fault(_, fault) => warn(format!("{at}: {fault}")),
                    Step::Batches(..) | Step::LeftOut(..) => {}
                }
            }
            count += print_gaps(&at, &gaps);
        }
        if count == 0 { Ok(()) } else { Err(format!("the objects have gaps; {WAYS_AROUND_GAPS}").into()) }
    }

    /// Creates the topic, unless an earlier run has. That run may have opened it too.
    async fn prepare(&self, cluster: &mut Cluster, topic: &Topic, chosen: &[Folder], present: Option<Topic>) -> Result<Topic> {
        let generations = Vec::from_iter(BTreeSet::from_iter(chosen.iter().map(|folder| folder.generation.to_string())));
        let (birth, generations) = (&chosen[0].cluster, &generations.join(","));
        let origin = Origin::Tiered { cluster: birth, topic: &self.topic, generations, id: &topic.id }.to_string();
        cluster.require_level(&[], async || Ok(Vec::new()), false).await?;
        let copy = match present {
            None => {
                let replicas = REPLICAS.min(cluster.retry(Cluster::brokers).await?.len());
                let (queries, replication) = (cluster.queries().await?, Replication::of(self.replication_factor));
                queries.check(&topic.name, Some(&topic.id), &topic.id)?;
                let copy = cluster.create_copy(&Topic { replicas, ..topic.clone() }, &origin, replication).await?;
                queries.check_new(cluster, &copy, &topic.id).await.map(|()| copy)?
            }
            Some(own) if own.import() == Some(&origin) && own.partitions > topic.partitions => {
                return Err(format!("an earlier run has created {0} partitions; add --partitions {0}", own.partitions).into());
            }
            Some(own) if own.import() == Some(&origin) => own,
            Some(own) if own.import().is_none() && own.id == topic.id && own.partitions >= topic.partitions => {
                warn(format!(
                    "an earlier run has recovered topic {}, so this one only compares it, and changes nothing",
                    own.name
                ));
                return Ok(own);
            }
            Some(own) => {
                let state = own.import().map_or(String::new(), |from| format!(" (unfinished: {from})"));
                let ways = "delete it if a client has just created it, or choose another name with --as NEW";
                return Err(
                    format!("a recovery never overwrites a topic, and the cluster has {}{state}; {ways}", own.name).into()
                );
            }
        };
        cluster.align(topic, &copy).await.map(|()| copy)
    }

    fn report(&self, imports: &[Import<'_>], done: &[Imported]) -> Result<()> {
        let columns = &["topic", "partition", "first offset", "last offset", "gaps", "cut transactions"];
        let (mut section, mut report) = (Section::new("partitions", columns), Report::default());
        for (Import { at, segments, .. }, done) in imports.iter().zip(done) {
            let offsets = segments.offsets().start..done.end;
            let (first, last) = (offsets.clone().next().into(), offsets.clone().next_back().into());
            section.row(vec![
                at.topic.as_str().into(),
                at.partition.into(),
                first,
                last,
                done.gaps.len().into(),
                done.cut.into(),
            ]);
        }
        report.add(section);
        host::report(&self.print, &report)?;
        let empty = some_of(imports.iter().filter(|import| import.segments.is_empty()).map(|import| import.at.partition));
        if !empty.is_empty() {
            warn(format!("these partitions have no objects, and begin again at offset 0: {empty}"));
        }
        if self.partitions.is_none() {
            let way = "if the topic had more, add them with `ottla topic create-partitions` before producers start";
            warn(format!("the objects show {} partition(s); {way}", imports.len()));
        }
        say!("{UNKNOWN}");
        Ok(())
    }
}

fn print_gaps(at: &TopicPartition, gaps: &[Range<i64>]) -> usize {
    gaps.iter().for_each(|gap| say!("error: {at} lacks the {}", offsets_text(gap)));
    gaps.len()
}
