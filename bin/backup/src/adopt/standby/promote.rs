//! `ottla adopt promote`: opens a standby at its last checkpoint, without the source. After an interruption, it can run again.

use super::gate::is_commit;
use super::journal::{Checkpoint, Content, Entry, Fork, Forks, Journal, encode};
use crate::adopt::finish::{await_rest, end_at};
use crate::adopt::offsets::{active_groups, marked, remove_gone, restore_final, unmark};
use crate::adopt::survey::{Survey, origin};
use crate::cluster::{Cluster, Offsets};
use crate::error::{Result, some_of};
use crate::groups::{ActiveGroups, keep_topics};
use crate::host::{self, say};
use crate::mutant::Mutant;
use crate::parallel::Threads;
use crate::progress::warn;
use crate::topics::{Pair, Selection, Topic};
use ottla_client::{Client, EARLIEST, Failure, Security};
use ottla_core::coordinator::group::adopted::FINISH_CLIENT_ID;
use ottla_tools::cli::output::{Report, Section};
use ottla_tools::cli::{Print, Reach};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::time::{Duration, UNIX_EPOCH};

const OTHER_WAY: &str = "`ottla adopt finish --without-source` opens the copies as they are, with parts of transactions";
/// The source has so long to show that it runs.
const PROBE_PATIENCE: Duration = Duration::from_secs(2);
const QUIET: Duration = Duration::from_millis(500);

#[derive(Debug, clap::Args)]
pub(in crate::adopt) struct Promote {
    /// Go on although a broker of the source answers. Clients that still reach the source write records that this cluster lacks.
    #[arg(long)]
    force: bool,
    /// Go on although some copies are deleted or in doubt. Transactions are whole only within the others, and the exit code is 1.
    #[arg(long)]
    skip_damage: bool,
    #[command(flatten)]
    active: ActiveGroups,
    #[command(flatten)]
    threads: Threads,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

impl Promote {
    pub(in crate::adopt) async fn run(self) -> Result<()> {
        let target = &mut Cluster::target(&self.reach);
        target.require_super_user().await?;
        let mut journal =
            Journal::find(&self.reach).await?.ok_or("this cluster is no standby; `ottla adopt --standby` makes one")?;
        let (content, survey) = (journal.read_beside_writer().await?, copies_in(target).await?);
        let finisher = &mut Cluster::new(self.reach.client().named(FINISH_CLIENT_ID));
        if survey.followed.is_empty() && content.is_promoted {
            // An earlier run may have been killed right after the opening.
            unmark(finisher, |_| true).await?;
            journal.forget_time().await?;
            let forks = content.forks.as_ref().ok_or("`ottla adopt finish` has opened this standby already")?;
            let (checkpoint, topics) = (checkpoint_of(&content)?, target.topics(&Selection::default()).await?);
            self.report(checkpoint, forks, topics.values())?;
            let gone = checkpoint.topics.keys().filter(|name| !topics.get(*name).is_some_and(|topic| checkpoint.has(topic)));
            return require_none(&some_of(gone.chain(&checkpoint.doubted)));
        }
        // A refusal should leave the standby at work.
        let (checkpoint, _) = self.usable(&content, &survey)?;
        let mut active = active_groups(target).await?;
        active.retain(|id| checkpoint.groups.contains_key(id));
        self.active.check("in the standby", &active)?;
        if !content.is_promoted {
            self.require_lost_source(&survey).await?;
            journal.add(Entry::Promoted, &[]).await?;
        }
        let (content, survey) = (journal.read_beside_writer().await?, copies_in(target).await?);
        let ((checkpoint, damaged), copies) = (&self.usable(&content, &survey)?, Vec::from_iter(survey.copies()));
        if !Mutant::PromotionSkipsJournal.is_on() {
            journal.import(checkpoint, content.staged.clone(), &self.reach).await?;
        }
        let ends = await_rest(&self.reach, &copies, QUIET).await?;
        let forks = self.forks(checkpoint, &copies, &ends).await?;
        let forks = match content.forks.clone() {
            // The markers of an earlier run have moved the ends.
            Some(first) => first,
            None => journal.add(Entry::Forks, &encode(&forks)?).await.map(|()| forks)?,
        };
        if !Mutant::PromotionKeepsOldStarts.is_on() {
            self.follow_starts(checkpoint, &copies).await?;
        }
        end_at(&self.reach, self.threads, &copies, &ends).await?;
        self.open(target, finisher, checkpoint, &survey).await?;
        journal.forget_time().await?;
        self.report(checkpoint, &forks, copies.into_iter())?;
        require_none(damaged)
    }

    /// The checkpoint without the copies that are gone, and the names of those and the doubted ones.
    fn usable(&self, content: &Content, survey: &Survey) -> Result<(Checkpoint, String)> {
        let mut checkpoint = checkpoint_of(content)?.clone();
        let present = BTreeSet::from_iter(survey.copies().filter(|copy| checkpoint.has(copy)).map(|copy| copy.name.as_str()));
        let gone = checkpoint
            .topics
            .extract_if(.., |name, _| !present.contains(name.as_str()))
            .map(|(name, _)| format!("{name} (deleted or opened)"));
        let damaged = some_of(gone.chain(checkpoint.doubted.iter().map(|name| format!("{name} (not compared with the source)"))));
        if !damaged.is_empty() && !self.skip_damage {
            return Err(format!(
                "these copies may differ from the checkpoint: {damaged}; --skip-damage promotes the standby anyway"
            )
            .into());
        }
        keep_topics(&mut checkpoint.groups, |name| present.contains(name));
        Ok((checkpoint, damaged))
    }

    async fn require_lost_source(&self, survey: &Survey) -> Result<()> {
        let lists = survey.copies().filter_map(origin).map(|(_, addresses)| addresses);
        let addresses = BTreeSet::from_iter(lists.flat_map(|list| list.split(',').map(str::to_owned)));
        for address in addresses.into_iter().filter(|_| !self.force) {
            let client =
                Client::new(vec![address.clone()], Security::default(), PROBE_PATIENCE).with_request_timeout(PROBE_PATIENCE);
            // A secured broker closes the connection.
            let closed = [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset, ErrorKind::BrokenPipe, ErrorKind::InvalidData];
            let answer = host::connect(client).metadata_async(Some(&[])).await;
            if !matches!(answer, Err(Failure::Unreachable { why, .. }) if !closed.contains(&why.kind())) {
                let ways = "stop its clients and run `ottla adopt finish`, which loses nothing, or add --force";
                return Err(format!("the source still answers at {address}; {ways}").into());
            }
        }
        Ok(())
    }

    /// Deletes what the source had deleted at the checkpoint. The copies may lack the tombstones and markers of those records.
    async fn follow_starts(&self, checkpoint: &Checkpoint, copies: &[&Topic]) -> Result<()> {
        let (target, cut) = (&mut Cluster::with_copies(&self.reach, copies.iter().copied()), checkpoint.extents());
        let shortened = Vec::from_iter(cut.keys().filter(|at| cut[*at].start > 0).cloned());
        for (at, start) in target.retry(async |it| it.offsets(&shortened, EARLIEST).await).await? {
            if start < cut[&at].start {
                target.delete_before(&at, cut[&at].start).await?;
            }
        }
        Ok(())
    }

    /// Fails if another command has copied a commit beyond the checkpoint.
    async fn forks(&self, checkpoint: &Checkpoint, copies: &[&Topic], ends: &Offsets) -> Result<Forks> {
        let cut = checkpoint.extents();
        let of_topic = async |target: &mut Cluster, copy: &&Topic| {
            let mut forks = Vec::new();
            for at in copy.partitions() {
                let start = target.retry(async |it| it.extent(&at).await).await?.start;
                let is_checked = !checkpoint.stale.contains(&copy.name) && !Mutant::CommitsPassTheGate.is_on();
                let mut later = target.batches(&at, cut.get(&at).map_or(0, |extent| extent.end).max(start)..ends[&at]);
                while is_checked && let Some(batch) = later.next().await? {
                    if is_commit(&batch) {
                        return Err(
                            format!("another command has copied a commit into {at} after the checkpoint; {OTHER_WAY}").into()
                        );
                    }
                }
                let last = if start < ends[&at] { target.batches(&at, ends[&at] - 1..ends[&at]).next().await? } else { None };
                let last = last.map(|it| (it.header.base_offset.0, it.header.record_count, it.header.crc));
                let producers = target.client.producers_async(&at, None).await?.into_iter();
                let open = producers.filter(|it| it.current_txn_start_offset >= 0 && !Mutant::AbortedRecordsAreNotSaved.is_on());
                forks.push(Fork {
                    end: ends[&at],
                    last,
                    aborted: open.map(|it| (it.producer_id, it.current_txn_start_offset)).collect(),
                });
            }
            Ok((original_id(copy).to_owned(), forks))
        };
        Ok(self
            .threads
            .map(copies, || Cluster::with_copies(&self.reach, copies.iter().copied()), of_topic)
            .await?
            .into_iter()
            .collect())
    }

    async fn open(&self, target: &mut Cluster, finisher: &mut Cluster, checkpoint: &Checkpoint, survey: &Survey) -> Result<()> {
        let Checkpoint { groups, settings, quotas, .. } = checkpoint;
        let add = async |target: &mut Cluster| {
            target.add_settings(settings).await?;
            target.add_letters(settings, false).await?;
            target.add_quotas(quotas).await
        };
        target.during(survey.copies(), add).await?;
        let copies = Vec::from_iter(survey.copies());
        if Mutant::PromotionKeepsOldOffsets.is_on() {
            unmark(target, |_| true).await?;
            return target.open_as_they_are(&copies).await;
        }
        // The other copies keep the offsets that they have.
        unmark(target, |name| !checkpoint.topics.contains_key(name)).await?;
        let followed = survey.followed.iter().filter(|pair| checkpoint.has(&pair.copy)).cloned().collect();
        let survey = &Survey { followed, ..Survey::default() };
        self.active.check("in the standby", &remove_gone(target, groups, survey).await?)?;
        let ignored = target.import_offsets(marked(groups.clone()), &survey.followed).await?;
        self.active.check("in the standby", &ignored)?;
        target.open_as_they_are(&copies).await?;
        let settled = async { self.active.check("in the standby", &restore_final(finisher, groups, &ignored, survey).await?) };
        Ok(settled.await.map_err(|error| format!("the topics are open, but groups may have older offsets: {error}"))?)
    }

    fn report<'a>(&self, checkpoint: &Checkpoint, forks: &Forks, topics: impl Iterator<Item = &'a Topic>) -> Result<()> {
        let time = UNIX_EPOCH + Duration::from_millis(checkpoint.time_ms.unsigned_abs());
        let time = ottla_system::datetime::format(time, "yyyy-MM-dd HH:mm:ss.SSS") + " UTC";
        let mut summary = Section::new("checkpoint", &["whole until", "timestamp"]);
        summary.row(vec![time.as_str().into(), Some(checkpoint.time_ms).into()]);
        let mut lost = Section::new("lost", &["topic", "partition", "may lack from offset", "aborted transactions"]);
        for topic in topics {
            for (number, fork) in forks.get(original_id(topic)).into_iter().flatten().enumerate() {
                lost.row(vec![topic.name.as_str().into(), number.into(), Some(fork.end).into(), fork.aborted.len().into()]);
            }
        }
        if !checkpoint.stale.is_empty() {
            warn(format!(
                "these topics have only older records, because the source had deleted them or the standby had left them out: {}",
                some_of(&checkpoint.stale)
            ));
        }
        let mut report = Report::default();
        [summary, lost].into_iter().for_each(|section| report.add(section));
        host::report(&self.print, &report)?;
        say!(
            "The topics are open. Those that the standby followed have all that the source had acknowledged until {time}. Later records, transactions, \
             offsets, settings and ACLs may be lost. If the old site comes back, keep clients away from it, and run `ottla adopt save`."
        );
        Ok(())
    }
}

fn require_none(damaged: &str) -> Result<()> {
    if damaged.is_empty() {
        Ok(())
    } else {
        Err(format!("the topics are open, but these may differ from the checkpoint: {damaged}").into())
    }
}

fn original_id(topic: &Topic) -> &str {
    origin(topic).map_or(&topic.id, |(id, _)| id)
}

/// Without the source, each copy stands for its original.
async fn copies_in(target: &mut Cluster) -> Result<Survey> {
    let copies = target.newest_topics(&Selection::default()).await?.into_values().filter(|copy| origin(copy).is_some());
    Ok(Survey { followed: copies.map(|copy| Pair { original: copy.clone(), copy }).collect(), ..Survey::default() })
}

fn checkpoint_of(content: &Content) -> Result<&Checkpoint> {
    let checkpoint = content.state.as_ref().and_then(|state| state.checkpoint.as_ref());
    Ok(checkpoint.ok_or_else(|| format!("the standby has not finished its first copy; {OTHER_WAY}"))?)
}
