//! The two clusters of an adoption, and how their topics relate.

use crate::cluster::Cluster;
use crate::error::{Error, Result, some_of};
use crate::host;
use crate::mutant::Mutant;
use crate::origin::Origin;
use crate::parallel::Threads;
use crate::progress::warn;
use crate::topics::{Pair, Selection, Topic};
use ottla_client::{Client, ClientFile, LATEST, Retries, TopicPartition};
use ottla_core::protocol::ErrorCode;
use ottla_tools::cli::{Reach, host_and_port, print_notice};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

pub(super) const NOTHING_ADOPTED: &str =
    "no such topic is being adopted: `ottla adopt --from HOST:PORT` has not begun, or is finished";
pub(super) const DELETED: &str = "the source has deleted the topic";
pub(super) const REMEDY: &str = "delete the topic in Ottla to copy it again, or keep the copy with `ottla adopt finish --without-source --topic NAME` \
    (in a standby: `ottla adopt promote`)";

#[derive(Debug, clap::Args)]
pub(super) struct Options {
    /// Addresses of the source's brokers, separated by commas. The commands status, verify and finish remember them.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = host_and_port)]
    pub from: Vec<String>,
    /// A Kafka client's properties file with the settings for TLS and SASL at the source. --command-config has those for Ottla.
    #[arg(long, value_name = "FILE", value_parser = |path: &str| ClientFile::read(Path::new(path)))]
    from_config: Option<ClientFile>,
    #[command(flatten)]
    pub selection: Selection,
    #[command(flatten)]
    pub threads: Threads,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug)]
pub(super) struct Clusters {
    pub source: Cluster,
    pub target: Cluster,
}

/// The selected topics of both clusters.
#[derive(Debug, Default)]
pub(super) struct Survey {
    /// Only the source has them.
    pub new: Vec<Topic>,
    pub followed: Vec<Pair>,
    /// The copies whose original is gone, with the reason.
    pub stopped: BTreeMap<String, &'static str>,
    /// Ottla has another topic of this name, or has finished its adoption.
    pub taken: Vec<Topic>,
    /// The ids of Ottla's topics.
    pub own_ids: BTreeMap<String, String>,
}

/// The id of the original and the source's address, if the topic is being adopted.
pub(super) fn origin(copy: &Topic) -> Option<(&str, &str)> {
    if let Origin::Adoption { original, source, .. } = copy.origin()? { Some((original, source)) } else { None }
}

/// Whether the copy has asked for the id of its original. Those of earlier releases have not.
pub(super) fn keeps_id(copy: &Topic) -> bool {
    matches!(copy.origin(), Some(Origin::Adoption { keeps_id: true, .. }))
}

/// The ids of these topics by their names.
pub(super) fn ids(topics: &BTreeMap<String, Topic>) -> BTreeMap<String, String> {
    topics.values().map(|topic| (topic.name.clone(), topic.id.clone())).collect()
}

/// The result of a request that a hosted Kafka may refuse. That must not hold up the records.
pub(super) fn or_nothing<T: Default>(what: &str, read: Result<T>) -> Result<T> {
    match read {
        Err(Error::Cluster(failure)) if !failure.may_pass() => {
            warn(format!("the source's {what} stay behind: {failure}"));
            Ok(T::default())
        }
        read => read,
    }
}

impl Options {
    pub(super) fn clusters(&self) -> Clusters {
        let security = self.from_config.clone().unwrap_or_default().security;
        let source = Client::new(self.from.clone(), security, self.reach.patience()).named("ottla-adopt").on_notice(print_notice);
        Clusters { source: Cluster::new(source), target: Cluster::target(&self.reach) }
    }

    /// The setting `ottla.import` for a copy of this topic.
    pub(super) fn origin_of(&self, original: &Topic, own_acls: Option<&str>, is_standby: bool) -> String {
        let keeps_id = !Mutant::CopyGetsNewId.is_on();
        Origin::Adoption { original: &original.id, source: &self.from.join(","), own_acls, is_standby, keeps_id }.to_string()
    }

    /// Takes the source's address from the copies, unless the user has named it.
    pub(super) async fn with_source(mut self) -> Result<Options> {
        let copies = Cluster::target(&self.reach).topics(&self.selection).await?;
        let addresses: BTreeSet<&str> = copies.values().filter_map(origin).map(|(_, address)| address).collect();
        let address = addresses.first().ok_or(NOTHING_ADOPTED)?;
        self.selection.check("the adoption", copies.values())?;
        if self.from.is_empty() {
            if addresses.len() > 1 {
                return Err("the topics come from several addresses; name one with --from".into());
            }
            self.from = address.split(',').map(str::to_owned).collect();
        }
        Ok(self)
    }
}

impl Clusters {
    /// Retries.
    pub(super) async fn survey(&mut self, selection: &Selection) -> Result<Survey> {
        let mut copies = self.target.topics(selection).await?;
        let mut survey = Survey { own_ids: ids(&copies), ..Survey::default() };
        let began = host::now();
        let originals =
            self.source.topics(selection).await.map_err(|error| format!("the source (see --from and --from-config): {error}"))?;
        if host::since(began) > Duration::from_secs(2) {
            // The source was away, and the user may have opened the copies meanwhile.
            copies = self.target.topics(selection).await?;
            survey.own_ids = ids(&copies);
        }
        for (name, original) in originals {
            let Some(copy) = copies.remove(&name) else {
                survey.new.push(original);
                continue;
            };
            match origin(&copy) {
                Some((id, _)) if id == original.id => survey.followed.push(Pair { original, copy }),
                Some(_) => drop(survey.stopped.insert(name, "the source has recreated the topic")),
                None => survey.taken.push(original),
            }
        }
        let orphans = copies.into_iter().filter(|(_, copy)| origin(copy).is_some());
        survey.stopped.extend(orphans.map(|(name, _)| (name, DELETED)));
        Ok(survey)
    }

    /// Fails if Ottla has to be finalized before it can take all that the source has.
    pub(super) async fn require_level(&mut self, survey: &Survey) -> Result<()> {
        self.target
            .require_level(&survey.new, async || or_nothing("settings of groups", self.source.settings().await), false)
            .await
    }

    /// Fails if a killed command has left a copy with a new id, whose records a SQL query would count twice.
    pub(super) async fn require_no_reader(&mut self, survey: &Survey) -> Result<()> {
        let renamed: Vec<&Pair> = survey.followed.iter().filter(|pair| pair.copy.id != pair.original.id).collect();
        if renamed.is_empty() {
            return Ok(());
        }
        let queries = self.target.queries().await?;
        renamed.iter().try_for_each(|Pair { original, copy }| queries.check(&copy.name, Some(&copy.id), &original.id))
    }

    /// Fails if a topic is open in Ottla, and lacks records of the source's topic of that name.
    pub(super) async fn require_none_left(&mut self, survey: &Survey) -> Result<()> {
        if Mutant::TakenNameIsNoError.is_on() {
            return Ok(());
        }
        let others = some_of(survey.taken.iter().filter(|topic| !survey.has_moved(topic)).map(|topic| &topic.name));
        if !others.is_empty() {
            return Err(format!(
                "Ottla has other topics under these names, so those of the source are not being adopted: {others}; if they have \
                 moved earlier or are in use, leave them out with --exclude-topic; if a client has created them too early, stop it, \
                 and delete them in Ottla"
            )
            .into());
        }
        if survey.taken.is_empty() {
            return Ok(());
        }
        let partitions: Vec<_> = survey.taken.iter().flat_map(Topic::partitions).collect();
        let (originals, copies) = self
            .retry(async |it| {
                let known = it.target.load_leaders(None).await?;
                let shared: Vec<_> = partitions.iter().filter(|at| known.contains_key(at)).cloned().collect();
                Ok((it.source.offsets(&partitions, LATEST).await?, it.target.offsets(&shared, LATEST).await?))
            })
            .await?;
        let mut grown = Vec::new();
        for (at, end) in &originals {
            // Clients of Ottla may have moved the end of the copy just as far.
            if *end > copies.get(at).copied().unwrap_or(0)
                || (*end > 0 && self.retry(async |it| it.differ_at(at, end - 1).await).await?)
            {
                grown.push(at);
            }
        }
        let grown = some_of(grown);
        if grown.is_empty() {
            return Ok(());
        }
        let remedy = "move those records yourself, and leave the topic out with --exclude-topic";
        Err(format!("the source has further records in {grown}, which is open in Ottla already; {remedy}").into())
    }

    /// Whether the clusters have different batches at this offset. One that retention or compaction has touched proves nothing.
    async fn differ_at(&mut self, at: &TopicPartition, offset: i64) -> Result<bool> {
        let untouched = async |cluster: &mut Cluster| match cluster.fetch_one(at, offset, 1).await {
            Err(error) if error.is(ErrorCode::OffsetOutOfRange) => Ok(None),
            fetched => fetched.map(|it| {
                let header = it.batches.first().map(|batch| &batch.header).filter(|header| header.base_offset.0 <= offset);
                let header =
                    header.filter(|header| header.offset_end().0 - header.base_offset.0 == i64::from(header.record_count));
                header.map(|header| (header.base_offset, header.crc))
            }),
        };
        Ok(untouched(&mut self.source)
            .await?
            .zip(untouched(&mut self.target).await?)
            .is_some_and(|(original, copy)| original != copy))
    }

    /// As [`Cluster::retry`].
    pub(super) async fn retry<T>(&mut self, mut attempt: impl AsyncFnMut(&mut Clusters) -> Result<T>) -> Result<T> {
        let mut retries = Retries::new(&self.target.client, self.target.client.patience());
        loop {
            match attempt(self).await {
                Err(Error::Cluster(failure)) if failure.may_pass() && retries.wait_async(&failure).await => self.forget_leaders(),
                outcome => return outcome,
            }
        }
    }

    pub(super) fn forget_leaders(&mut self) {
        self.source.forget_leaders();
        self.target.forget_leaders();
    }
}

impl Survey {
    /// The partitions that both clusters have.
    pub(super) fn partitions(&self) -> Vec<(&Pair, TopicPartition)> {
        let all = self.followed.iter().flat_map(|pair| pair.copy.partitions().map(move |at| (pair, at)));
        all.filter(|(pair, at)| at.partition < pair.original.partitions).collect()
    }

    pub(super) fn copies(&self) -> impl Iterator<Item = &Topic> {
        self.followed.iter().map(|pair| &pair.copy)
    }

    pub(super) fn originals(&self) -> impl Iterator<Item = &Topic> + Clone {
        self.new.iter().chain(self.followed.iter().map(|pair| &pair.original)).chain(&self.taken)
    }

    /// Whether Ottla's topic of this name is a finished copy of this one.
    pub(super) fn has_moved(&self, original: &Topic) -> bool {
        self.own_ids.get(&original.name) == Some(&original.id)
    }

    /// Fails if a topic or a partition of the source has no copy.
    pub(super) fn require_copies(&self) -> Result<()> {
        let grown = self.followed.iter().filter(|pair| pair.copy.partitions < pair.original.partitions);
        let grown = grown.map(|pair| format!("the new partitions of {}", pair.copy.name));
        let missing = some_of(self.new.iter().map(|topic| topic.name.clone()).chain(grown));
        if missing.is_empty() {
            return Ok(());
        }
        let remedy = "let `ottla adopt` copy them, or leave them out with --topic or --exclude-topic";
        Err(format!("these topics of the source are not being adopted: {missing}; {remedy}").into())
    }

    pub(super) fn require_none_stopped(&self) -> Result<()> {
        self.stopped
            .first_key_value()
            .map_or(Ok(()), |(name, why)| Err(format!("topic {name} has stopped: {why}; {REMEDY}").into()))
    }

    pub(super) fn follows(&self, topic: &str) -> bool {
        self.followed.binary_search_by(|pair| pair.copy.name.as_str().cmp(topic)).is_ok()
    }
}
