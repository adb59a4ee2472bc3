//! Checks remote segments in this broker's own store, for a leader's question, for the scrubber, and for known damage.
//!
//! The checks take their turns in the order of their arrival. A partition has at most one for each asker.

use super::{Broker, Purpose};
use crate::controller::partition_label;
use crate::ids::{BrokerId, LogId};
use crate::limits::REMOTE_CHECK_READS_MAX;
use crate::log::RemoteSegment;
use crate::output::Outputs;
use crate::remote::{CheckRead, Scope, SegmentCheck, StoreAction, StoreResult, partition_folder};
use crate::sorted::SortedMap;
use crate::time::Now;

/// The one who wants a check.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Asker {
    /// A leader of the partition, which may be this broker.
    Leader(BrokerId),
    Scrubber,
    /// The list of damaged objects.
    Flaws,
}

#[derive(Debug)]
struct Job {
    log_id: LogId,
    asker: Asker,
    /// The number of a leader's question.
    question: u64,
    folder: String,
    check: SegmentCheck,
}

/// The checks of a broker.
#[derive(Debug, Default)]
pub(super) struct Checks {
    jobs: SortedMap<u64, Job>,
    numbers: SortedMap<(LogId, Asker), u64>,
    /// Whether a further read may be possible.
    pub(super) has_news: bool,
}

impl Checks {
    pub(super) fn runs(&self, log_id: LogId, asker: Asker) -> bool {
        self.numbers.contains_key(&(log_id, asker))
    }
}

impl Broker {
    /// Begins a check, unless it runs already. It replaces the asker's check for another question.
    pub(super) fn check_segment(&mut self, log_id: LogId, (asker, question): (Asker, u64), segment: RemoteSegment, scope: Scope) {
        let Some((topic, partition, _)) = self.cluster().place_of(log_id) else { return };
        let folder = partition_folder(self.cluster().birth(), &partition_label(&topic.name, partition), log_id);
        let checks = &mut self.tiering.checks;
        if let Some(number) = checks.numbers.get(&(log_id, asker)) {
            if checks.jobs.get(number).is_some_and(|job| job.question == question) {
                return;
            }
            checks.jobs.remove(number);
        }
        self.tiering.number += 1;
        let check = SegmentCheck::new(log_id, segment, scope);
        checks.jobs.insert(self.tiering.number, Job { log_id, asker, question, folder, check });
        checks.numbers.insert((log_id, asker), self.tiering.number);
        checks.has_news = true;
    }

    pub(super) fn read_for_checks(&mut self, now: Now, out: &mut Outputs) {
        self.tiering.checks.has_news = false;
        for _ in self.tiering.count_open(|purpose| matches!(purpose, Purpose::Check(..)))
            ..self.place().large_part_of(REMOTE_CHECK_READS_MAX)
        {
            let next = |(number, job): (&u64, &mut Job)| {
                job.check.next_read().map(|read| (*number, read, format!("{}/{}", job.folder, read.key.name())))
            };
            let Some((number, read, name)) = self.tiering.checks.jobs.iter_mut().find_map(next) else { return };
            self.tiering.issue(now, Purpose::Check(number, read), name, StoreAction::Get(read.length), out);
        }
    }

    pub(super) fn check_answered(&mut self, now: Now, number: u64, read: CheckRead, result: &StoreResult) {
        self.tiering.checks.has_news = true;
        let Some(job) = self.tiering.checks.jobs.get_mut(&number) else { return };
        let finding = job.check.answered(read, result);
        let Job { log_id, asker, question, .. } = *job;
        let (result, flaw) = (job.check.result(), job.check.flaw);
        self.note_object(now, read, finding);
        let Some(result) = result else { return };
        self.tiering.checks.jobs.remove(&number);
        self.tiering.checks.numbers.remove(&(log_id, asker));
        if let Asker::Leader(leader) = asker {
            self.answer_leader(now, leader, (log_id, question), (result, flaw));
        }
    }
}
