//! Runs the real [`Journal`] on a simulated disk: its frames and chores take time, fail, and are torn by power cuts.
//!
//! A simulated file shows the checks what the broker has been promised: a range is there and durable as soon as its frame is.
//! The file also remembers what only the journal has. A crash takes that away, and the replay has to bring it back (`replay`).
//!
//! All logs share one journal. It goes on after a further folder has failed, as if that folder's own journal were replayed.

mod ledger;
mod replay;

use super::{DiskChange, DiskEvent, SimDisk, index, len64};
use crate::dice::{Draw, Stream, draw};
use bytes::Bytes;
use ottla_core::controller::JOURNAL_LEVEL;
use ottla_core::disk::{DiskAction, DiskDone, DiskOp, DiskStage, FileName};
use ottla_core::ids::{DiskId, LogId};
use ottla_journal::{BLOCK, Chore, Frame, Host, Journal, Rules, write_blank};
use std::collections::VecDeque;

/// The events of the journal have ids that no operation reaches.
const REPORT: DiskId = DiskId(u64::MAX - 3);
const FRAME: DiskId = DiskId(u64::MAX - 2);
const CHORE: DiskId = DiskId(u64::MAX - 1);
const TIMER: DiskId = DiskId(u64::MAX);

/// The journal of one life of a broker.
#[derive(Debug, Default)]
pub(super) struct SimJournal {
    /// `None` until the format level allows it, and while it is called.
    machine: Option<Box<Journal>>,
    files: Option<[Vec<u8>; 2]>,
    ledger: ledger::Ledger,
    frame: Option<Frame>,
    chore: Option<Chore>,
    /// The segments of the running checkpoint, with their lengths in the page cache when it began.
    syncing: Vec<(FileName, u64)>,
    reports: VecDeque<DiskDone>,
    timer_at: Option<u64>,
    /// The journal closes in each fourth period of this length, as it does before a stop. With 0, it stays.
    closing_us: u64,
    /// Whether a full volume has space for the tails, in the moment in which a write has failed.
    has_ballast: bool,
    refused_at: Option<u64>,
    /// Appends that are reported as written, and not as durable yet.
    written: Vec<DiskId>,
    now: u64,
    steps: u64,
    news: JournalNews,
}

/// The effects of the journal that the cluster has not seen yet.
#[derive(Debug, Default)]
pub(crate) struct JournalNews {
    pub events: Vec<DiskEvent>,
    pub changes: Vec<DiskChange>,
    /// The first broken promise.
    pub breach: Option<String>,
    pub frames: u64,
    pub checkpoints: u64,
    pub replays: u64,
    pub torn: u64,
    pub refused: u64,
}

impl SimDisk {
    /// The meta log has this format level durably.
    pub(crate) fn set_level(&mut self, level: u16) {
        if level < JOURNAL_LEVEL || self.settings.journal_bytes == 0 || self.journal.machine.is_some() {
            return;
        }
        let mut dice = self.journal_dice();
        let rules = Rules {
            file_bytes_min: index(dice.between(2, 8)) * BLOCK,
            queued_bytes_max: index(dice.log_between(1_000, 1_000_000)),
            large_bytes: index(dice.log_between(500, 100_000)),
            calm_appends: if dice.chance(1, 4) { 4 } else { u32::MAX },
            busy_appends: if dice.chance(1, 4) { 5 } else { 0 },
            piece_bytes: index(dice.log_between(1_000, 32_000)),
            tail_us_max: dice.log_between(10_000, 5_000_000),
            checkpoint_us: dice.log_between(50_000, 30_000_000),
            mutant: self.mutant,
            ..Rules::with_size(index(self.settings.journal_bytes))
        };
        self.journal.closing_us = if dice.chance(1, 4) { dice.log_between(50_000, 2_000_000) } else { 0 };
        self.journal.has_ballast = dice.chance(1, 2);
        self.journal.machine = Some(Box::new(Journal::new(rules)));
    }

    pub(crate) fn take_journal_news(&mut self) -> JournalNews {
        std::mem::take(&mut self.journal.news)
    }

    fn journal_dice(&mut self) -> Draw {
        self.journal.steps += 1;
        draw(self.seed, Stream::Disk, &[self.node, self.life, self.journal.steps, 20])
    }

    /// Gives the operation back if there is no journal.
    pub(super) fn offer_to_journal(&mut self, now: u64, op: DiskOp) -> Option<DiskOp> {
        if self.journal.machine.is_none() {
            return Some(op);
        }
        self.run_journal(now, |journal, disk| journal.submit(op, disk));
        None
    }

    fn run_journal(&mut self, now: u64, step: impl FnOnce(&mut Journal, &mut SimDisk)) {
        let Some(mut journal) = self.journal.machine.take_if(|_| self.broken.is_none()) else { return };
        self.journal.now = now;
        let is_closing = now.checked_div(self.journal.closing_us).is_some_and(|period| period % 4 == 3);
        journal.set_spare_bytes(if is_closing { 0 } else { self.spare_bytes() });
        step(&mut journal, self);
        if let Some(at) = journal.attend(now, self).filter(|at| self.journal.timer_at.is_none_or(|timer| *at < timer)) {
            self.journal.timer_at = Some(at);
            self.schedule(at, TIMER);
        }
        if let Some(frame) = journal.next_frame() {
            self.journal.frame = Some(frame);
            self.schedule_sync(FRAME);
        }
        self.journal.machine = Some(journal);
    }

    fn schedule(&mut self, at: u64, id: DiskId) {
        self.journal.news.events.push(DiskEvent { at, id, is_written: false });
    }

    fn schedule_sync(&mut self, id: DiskId) {
        let (mut dice, now) = (self.journal_dice(), self.journal.now);
        let us = self.draw_delay(now, &mut dice) + dice.between(self.settings.sync_us_min, self.settings.sync_us_max);
        self.schedule(now.max(self.hung_until) + us, id);
    }

    fn report(&mut self, id: DiskId, stage: DiskStage) {
        self.journal.reports.push_back(DiskDone { id, stage });
        self.schedule(self.journal.now, REPORT);
    }

    /// Whether an event is for [`SimDisk::advance_journal`].
    pub(crate) fn is_of_journal(id: DiskId) -> bool {
        id >= REPORT
    }

    /// Handles an event of the journal, and returns a completion for the broker.
    pub(crate) fn advance_journal(&mut self, now: u64, id: DiskId) -> Option<DiskDone> {
        self.broken.is_none().then_some(())?;
        match id {
            REPORT => return self.journal.reports.pop_front(),
            TIMER => {
                self.journal.timer_at.take_if(|at| *at <= now);
                self.run_journal(now, |_, _| ());
            }
            _ if std::mem::take(&mut self.fail_next_sync) || self.journal_dice().ppm(self.settings.sync_failure_ppm) => {
                return Some(self.fail_journal());
            }
            FRAME => self.run_journal(now, |journal, disk| disk.complete_frame(journal)),
            _ => self.run_journal(now, |journal, disk| disk.complete_chore(journal)),
        }
        None
    }

    fn fail_journal(&mut self) -> DiskDone {
        let mut dice = self.journal_dice();
        for (file, end) in std::mem::take(&mut self.journal.syncing) {
            self.files.entry(file).and_modify(|slot| slot.fail_sync(end, &mut dice));
        }
        let what = self.broken.insert("input/output error on an fsync for the journal".to_string());
        DiskDone { id: DiskId(0), stage: DiskStage::Failed(what.clone()) }
    }

    fn complete_frame(&mut self, journal: &mut Journal) {
        let frame = self.journal.frame.take().expect("its event is due");
        let files = self.journal.files.as_mut().expect("a frame needs files");
        frame.write(&mut files[frame.file()][frame.position..][..frame.bytes()]);
        for entry in &frame.entries {
            let end = self.show(entry.file, entry.position, &entry.data);
            self.journal.ledger[frame.file()].insert(entry.file, end);
            if self.journal.written.extract_if(.., |id| *id == entry.id).count() > 0 && self.cached(entry.file) < end {
                self.breach(format!("reports append {} as written, although `kill -9` would have lost it", entry.id));
            }
            if let Some(slot) = self.files.get_mut(&entry.file) {
                slot.save_in_journal(entry.position, end);
                self.journal
                    .news
                    .changes
                    .extend(slot.is_named.then(|| DiskChange::Synced { file: entry.file, end: slot.durable() }));
            }
            self.report(entry.id, DiskStage::Durable);
        }
        self.journal.news.frames += 1;
        journal.frame_done();
    }

    fn complete_chore(&mut self, journal: &mut Journal) {
        let chore = self.journal.chore.take().expect("its event is due");
        if self.journal.now < self.full_until && matches!(chore, Chore::Create(_) | Chore::Grow { .. }) {
            return journal.chore_refused();
        }
        for (file, end) in std::mem::take(&mut self.journal.syncing) {
            if let Some(slot) = self.files.get_mut(&file) {
                slot.sync(end);
                if file.log_id().is_some_and(|log_id| self.further.offline.contains(&log_id)) {
                    slot.replay_early();
                }
                // The fsync of a file does not save its name. The checks hear of a new file with its first append.
                self.journal.news.changes.extend(slot.is_named.then(|| DiskChange::Synced { file, end: slot.durable() }));
            }
        }
        self.journal.news.checkpoints += u64::from(matches!(chore, Chore::Trim(_)));
        apply(&chore, &mut self.journal.files);
        self.journal.ledger[ledger::emptied_by(&chore)].fill_with(Default::default);
        journal.chore_done();
    }

    /// Adds those of these bytes to a file that it does not show yet, and returns their end. They are not in the page cache.
    fn show(&mut self, file: FileName, position: u64, data: &[Bytes]) -> u64 {
        let data = data.concat();
        let end = position + len64(&data);
        let known = self.files.get(&file).and_then(|slot| slot.data.get(index(position)..));
        let count = known.map_or(0, |known| known.len().min(data.len()));
        if known.is_none_or(|known| known[..count] != data[..count]) {
            self.breach(format!("writes other bytes to {file:?} at {position} than the broker has appended"));
        } else if let Some(slot) = self.files.get_mut(&file).filter(|_| count < data.len()) {
            slot.append(&data[count..]);
            slot.uncached += len64(&data[count..]);
            self.journal.news.changes.push(DiskChange::Appended { file, end });
        }
        end
    }

    fn cached(&self, file: FileName) -> u64 {
        self.files.get(&file).map_or(0, |slot| len64(&slot.data) - slot.uncached)
    }

    fn breach(&mut self, what: String) {
        self.journal.news.breach.get_or_insert(what);
    }
}

/// Performs a chore on the journal's own files.
fn apply(chore: &Chore, files: &mut Option<[Vec<u8>; 2]>) {
    match (chore, files) {
        (Chore::Create(headers), files) => {
            *files = Some(Default::default());
            for header in headers {
                apply(&Chore::Grow { file: header.file(), range: BLOCK..header.bytes }, files);
                apply(&Chore::Trim(*header), files);
            }
        }
        (Chore::Grow { file, range }, Some(files)) => {
            files[*file].resize(range.end, 0);
            write_blank(*file, range.start, &mut files[*file][range.clone()]);
        }
        (Chore::Trim(header), Some(files)) => header.write(&mut files[header.file()][..BLOCK]),
        (Chore::Delete, files) => *files = None,
        (Chore::Sync { .. }, _) | (_, None) => {}
    }
}

impl Host for SimDisk {
    fn perform(&mut self, operation: DiskOp) {
        let needed = match &operation.action {
            DiskAction::Read { file, position, length, .. } | DiskAction::Inspect { file, position, length } => {
                Some((*file, position + u64::from(*length)))
            }
            DiskAction::Append { file, position, .. } => Some((*file, *position)),
            DiskAction::Truncate { file, .. } | DiskAction::Overwrite { file, .. } => Some((*file, u64::MAX)),
            DiskAction::CreateLog { .. }
            | DiskAction::RemoveLog { .. }
            | DiskAction::Remove { .. }
            | DiskAction::Rename { .. } => None,
        };
        if let Some((file, end)) = needed
            && self.files.get(&file).is_some_and(|slot| slot.uncached > 0)
            && end > self.cached(file)
        {
            self.breach(format!("lets operation {} use bytes that {file:?} does not have yet", operation.id));
        }
        self.check_not_undone(&operation);
        let events = self.begin_or_wait(self.journal.now, operation);
        self.journal.news.events.extend(events);
    }

    fn is_behind(&self, log_id: LogId) -> bool {
        let is_open = |action: &DiskAction| action.log_id() == Some(log_id) && action.appended_bytes() > 0;
        self.backlog().has(Some(log_id))
            || self.further.offline.contains(&log_id)
            || self.pending.values().any(|op| !op.is_applied && is_open(&op.action))
            // Only a plain append can drop the original bytes that a shortened file keeps for the checks.
            || self.damaged_bytes > 0 && self.is_shortened()
    }

    // The journal must be right with any answers to these two. True ones would seldom meet a tail.
    fn will_sync(&self, _: FileName) -> bool {
        self.journal.steps.wrapping_add(self.journal.now).is_multiple_of(3)
    }

    fn has_spare_fsyncs(&self) -> bool {
        !self.journal.steps.is_multiple_of(4)
    }

    fn write(&mut self, file: FileName, position: u64, data: &[Bytes]) -> bool {
        let SimJournal { now, has_ballast, ref mut refused_at, .. } = self.journal;
        if now < self.full_until && !(has_ballast && refused_at.replace(now) == Some(now)) {
            return false;
        }
        if self.cached(file) != position {
            self.breach(format!("writes to {file:?} at {position}, which is not its end"));
        }
        let end = self.show(file, position, data);
        self.files.entry(file).and_modify(|slot| slot.uncached = len64(&slot.data).saturating_sub(end));
        true
    }

    fn report_written(&mut self, id: DiskId) {
        self.journal.written.push(id);
        self.report(id, DiskStage::Written);
    }

    fn begin(&mut self, chore: Chore) {
        if let Chore::Sync { files, .. } = &chore {
            self.journal.syncing = files.iter().map(|file| (*file, self.cached(*file))).collect();
        }
        self.check_not_needed(&chore);
        self.journal.chore = Some(chore);
        self.schedule_sync(CHORE);
    }
}
