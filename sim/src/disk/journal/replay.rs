//! Crashes and replays the journal, and checks the result against what the broker had written and been promised.
//!
//! The replay runs at the crash and not at the next start, because the other checks look at the disks of stopped brokers too.
//! A replay that is interrupted leaves the journal as it was, so only the last one counts.

use super::{SimJournal, apply};
use crate::dice::Draw;
use crate::disk::{SimDisk, index, len64};
use ottla_core::disk::FileName;
use ottla_core::sorted::SortedMap;
use ottla_journal::{BLOCK, Replay, Run, SECTOR};

/// The state before a crash.
#[derive(Debug, Default)]
pub(in crate::disk) struct Promised {
    replay: Replay,
    /// The durable part of each segment that depends on the journal.
    durable: SortedMap<FileName, Vec<u8>>,
}

impl SimDisk {
    /// The first step of a crash: tears the open writes to the journal, and takes from the segments what only the journal has.
    pub(in crate::disk) fn crash_journal(&mut self) -> Promised {
        let mut dice = self.journal_dice();
        let SimJournal { files: before, frame, chore, news, .. } = std::mem::take(&mut self.journal);
        self.journal.news = news;
        let mut files = before.clone();
        chore.iter().for_each(|chore| apply(chore, &mut files));
        if let (Some(frame), Some(files)) = (frame, &mut files) {
            frame.write(&mut files[frame.file()][frame.position..][..frame.bytes()]);
            frame.entries.iter().for_each(|entry| _ = self.show(entry.file, entry.position, &entry.data));
        }
        let mut promised = Promised::default();
        if let Some((mut files, before)) = files.zip(before) {
            files.iter_mut().zip(&before).for_each(|(file, before)| tear(file, before, &mut dice));
            promised.replay = Replay::of([&files[0], &files[1]], self.mutant);
            self.check_replay(&promised.replay);
            self.check_damaged(before, &mut dice);
        }
        for (file, slot) in self.files.iter_mut().filter(|(_, slot)| slot.needs_journal()) {
            promised.durable.insert(*file, slot.data[..if slot.is_named { index(slot.durable()) } else { 0 }].to_vec());
            slot.lose_journal();
        }
        self.journal.news.changes.clear();
        self.journal.news.events.clear();
        promised
    }

    /// The last step of a crash.
    pub(in crate::disk) fn replay_journal(&mut self, Promised { replay, durable }: Promised) {
        self.journal.news.replays += u64::from(!replay.segments.is_empty());
        self.journal.news.torn += u64::from(replay.is_torn);
        for (file, runs) in replay.segments {
            let Some(slot) = self.files.get_mut(&file) else { continue };
            runs.iter().for_each(|run| _ = slot.overwrite(run.position, &run.data));
            slot.sync(u64::MAX);
        }
        for (file, data) in durable {
            if self.files.get(&file).is_some_and(|slot| !slot.found().starts_with(&data)) {
                self.breach(format!(
                    "has lost some of the first {} bytes of {file:?}, which were reported as durable",
                    data.len()
                ));
            }
        }
    }

    fn check_replay(&mut self, replay: &Replay) {
        if let Some(damage) = replay.damage {
            self.breach(format!("takes a torn write for {damage:?}"));
        }
        for (file, runs) in &replay.segments {
            let has = |run: &Run| Some(self.files.get(file)?.data.get(index(run.position)..)?.starts_with(&run.data));
            if let Some(run) = runs.iter().find(|run| has(run) != Some(true)) {
                self.breach(format!("would bring back bytes of {file:?} from {} on, which the broker has removed", run.position));
            }
        }
    }

    /// Damages a copy of the durable files. A start must refuse it, or lose nothing.
    fn check_damaged(&mut self, mut files: [Vec<u8>; 2], dice: &mut Draw) {
        let whole = Replay::of([&files[0], &files[1]], self.mutant);
        let file = &mut files[index(dice.below(2))];
        let [at, other] = [(); 2].map(|()| index(dice.log_between(4, len64(file) / SECTOR as u64) - 1) * SECTOR);
        match dice.below(5) {
            0 => file[at + index(dice.below(SECTOR as u64))] ^= 1 << dice.below(8),
            1 => file[at..at + SECTOR].fill(0xff),
            2 => file[at / BLOCK * BLOCK..][..BLOCK].fill(0),
            3 => file.copy_within(other..other + SECTOR, at),
            _ => file.truncate(at),
        }
        let damaged = Replay::of([&files[0], &files[1]], self.mutant);
        self.journal.news.refused += u64::from(damaged.damage.is_some());
        if damaged.damage.is_none() && damaged.segments != whole.segments {
            self.breach(format!("takes damage at byte {at} for a torn write"));
        }
    }
}

/// Keeps all, none or some of the sectors that have changed.
fn tear(file: &mut [u8], before: &[u8], dice: &mut Draw) {
    let lost_of_8 = [0, 1, 4, 7, 8][index(dice.below(5))];
    for (sector, before) in file.chunks_exact_mut(SECTOR).zip(before.chunks_exact(SECTOR)) {
        if sector != before && dice.below(8) < lost_of_8 {
            sector.copy_from_slice(before);
        }
    }
}
