//! The last check of a share group. When no client writes any more, the group's start offset must reach the end of each
//! partition. The worker then reads all dead letters, and at last the topic itself. Each record that retention and compaction
//! have left until then was there for the group, so it must be accounted for.

use super::{Doing, Step, Worker};
use crate::check::breach::Breach;
use crate::check::history::Key;
use crate::client::Shared;
use crate::wire::{self, error, shares, transactions};
use bytes::Bytes;
use ottla_core::api::SHARE_COUNTS;
use ottla_core::protocol::messages::describe_share_group_offsets::{self, request::Groups};
use ottla_core::sorted::SortedMap;

const FETCH_VERSION: i16 = 12;
const OFFSETS_VERSION: i16 = 5;
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// How far the audit has come.
#[derive(Debug, Default)]
pub(super) struct Audit {
    /// Whether the next request asks for the start offsets.
    pub(super) needs_coordinator: bool,
    /// The offsets that are left to read, in each partition that the group has finished.
    unread: SortedMap<Key, core::ops::Range<i64>>,
    is_out_of_range: bool,
    letters_read: i64,
    letters_end: Option<i64>,
    pub(super) is_done: bool,
}

#[derive(Debug)]
pub(super) enum Request {
    Starts { life: usize },
    LettersEnd,
    Letters { life: usize },
    LogStart(Key),
    Records(Key),
}

impl Audit {
    pub(super) fn has_passed(&self, key: Key) -> bool {
        self.unread.contains_key(&key)
    }
}

impl Worker {
    pub(super) fn go_on_auditing(&mut self, shared: &mut Shared, keys: &[Key]) -> Option<Step> {
        let (audit, life) = (&mut self.audit, keys[0].life);
        if core::mem::take(&mut audit.needs_coordinator) {
            let exact = Groups { group_id: SHARE_COUNTS.into(), topics: None };
            let groups = vec![Groups { group_id: (&self.options.group).into(), topics: None }, exact];
            let frame = wire::frame(&describe_share_group_offsets::Request { groups }, 1, 1);
            return Some((self.coordinator?, frame, Doing::Audit(Request::Starts { life })));
        }
        let (partition, offset, request) = match (audit.letters_end, audit.unread.iter().find(|(_, rest)| !rest.is_empty())) {
            (None, _) => (self.letter_partition.as_ref()?, LATEST, Request::LettersEnd),
            (Some(end), _) if audit.letters_read < end => {
                (self.letter_partition.as_ref()?, audit.letters_read, Request::Letters { life })
            }
            (_, Some((key, _))) if audit.is_out_of_range => (self.leaders.get(*key)?, EARLIEST, Request::LogStart(*key)),
            (_, Some((key, rest))) => (self.leaders.get(*key)?, rest.start, Request::Records(*key)),
            (_, None) => {
                audit.is_done = true;
                shared.counters.share_groups_audited += 1;
                return None;
            }
        };
        let frame = if offset < 0 {
            wire::list_offsets(&partition.topic, partition.partition, offset, -1, OFFSETS_VERSION, 1)
        } else {
            transactions::fetch((&partition.topic, partition.id, partition.partition), offset, 1 << 20, FETCH_VERSION, 1)
        };
        Some((partition.leader.try_into().ok()?, frame, Doing::Audit(request)))
    }

    pub(super) fn audited(&mut self, shared: &mut Shared, request: Request, frame: Bytes) -> Result<(), Breach> {
        let offset = |frame| {
            wire::list_offsets_answer(frame, OFFSETS_VERSION)
                .map(|told| told.filter(|it| it.error == error::NONE).map(|it| it.offset))
        };
        let is_good = match request {
            Request::Starts { life } => self.take_starts(shared, life, frame)?,
            Request::LettersEnd => {
                self.audit.letters_end = offset(frame)?;
                self.audit.letters_end.is_some()
            }
            Request::Letters { life } => {
                let letters = shares::letters(frame, FETCH_VERSION, [&self.options.group, &self.options.topic])?;
                for letter in &letters {
                    self.team(shared).history.letter(Key { life, partition: letter.partition }, letter)?;
                    self.audit.letters_read += 1;
                    shared.counters.letters_of_rejected += u64::from(letter.is_rejected);
                    shared.counters.letters_of_exhausted += u64::from(!letter.is_rejected);
                }
                !letters.is_empty()
            }
            Request::LogStart(key) => {
                let start = offset(frame)?;
                self.audit.is_out_of_range = false;
                self.read_to(key, start.unwrap_or(0))
            }
            Request::Records(key) => {
                let answer = transactions::fetched(frame, FETCH_VERSION)?;
                for record in answer
                    .records
                    .iter()
                    .filter(|it| self.audit.unread[&key].contains(&it.offset) && answer.values.contains(&it.value))
                {
                    self.team(shared).history.passed((key, record.offset), record.value)?;
                }
                self.audit.is_out_of_range = answer.error == error::OFFSET_OUT_OF_RANGE;
                // Compaction may have removed the last records.
                let is_at_end = answer.error == error::NONE && answer.end == 0 && shared.plan(key).is_compacted();
                self.read_to(key, if is_at_end { answer.last_stable } else { answer.end })
            }
        };
        if !is_good {
            self.fail(format!("{request:?} brought nothing"));
        }
        Ok(())
    }

    /// Returns whether that is a step forward.
    fn read_to(&mut self, key: Key, offset: i64) -> bool {
        let Some(rest) = self.audit.unread.get_mut(&key).filter(|rest| rest.start < offset) else { return false };
        rest.start = offset;
        true
    }

    fn take_starts(&mut self, shared: &Shared, life: usize, frame: Bytes) -> Result<bool, Breach> {
        let groups = wire::decoded::<describe_share_group_offsets::Request>(frame, 1)?.groups;
        for one in groups.iter().flat_map(|group| &group.topics).flat_map(|topic| &topic.partitions) {
            let key = Key { life, partition: one.partition_index };
            if one.lag == 0 && one.start_offset >= shared.history.known_end(key) {
                self.audit.unread.insert(key, shared.history.start_told(key)..one.start_offset);
            } else {
                self.last_trouble =
                    format!("the group stays at offset {} of {key:?}, with a lag of {}", one.start_offset, one.lag);
            }
        }
        Ok(groups.iter().all(|group| group.error_code == error::NONE))
    }
}
