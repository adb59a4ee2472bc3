//! How a consumer commits the offsets of what it has read, and finds the offsets that others committed.

use super::{Doing, Member, Position};
use crate::action::Action;
use crate::agenda::Purpose;
use crate::check::breach::Breach;
use crate::check::history::Key;
use crate::client::Shared;
use crate::wire::error;
use crate::wire::groups::{self, Committer, Named, OffsetCommitted, OffsetToCommit, TOPIC_IDS_FROM};
use ottla_core::protocol::Text;

/// The first version of OffsetCommit with instance ids.
const INSTANCES_FROM: i16 = 7;
/// The first version of OffsetCommit and OffsetFetch with member epochs.
const EPOCHS_FROM: i16 = 9;

impl Member {
    /// The member's present place in its group.
    pub(super) fn committer(&self) -> Committer {
        let classic = self.classic.as_ref().map(|at| (at.member.clone(), at.instance.clone(), at.generation));
        let consumer = self.consumer.as_ref().map(|at| (at.member.clone(), at.instance.clone(), at.epoch));
        let (member, instance, generation) = classic.or(consumer).unwrap_or((Text::default(), None, -1));
        Committer { group: Text::from(self.plan.group.as_str()), member, instance, generation }
    }

    /// Commits the positions that changed, if any did. A commit without a purpose is the present operation.
    pub(super) fn commit(&mut self, shared: &mut Shared, purpose: Option<Purpose>) -> Option<Action> {
        let news = self.positions.values().flatten().filter(|position| position.next != position.committed);
        let offsets: Vec<(Key, i64)> = news.map(|position| (position.key, position.next)).collect();
        (!offsets.is_empty()).then(|| self.commit_as(shared, &self.committer(), &offsets, false, purpose))
    }

    pub(super) fn commit_as(
        &mut self,
        shared: &mut Shared,
        who: &Committer,
        offsets: &[(Key, i64)],
        is_late: bool,
        purpose: Option<Purpose>,
    ) -> Action {
        let offsets: Vec<OffsetToCommit> = offsets
            .iter()
            .map(|(key, offset)| OffsetToCommit {
                topic: shared.plan(*key).name.clone(),
                id: shared.lives.get(key.life).id,
                partition: key.partition,
                offset: *offset,
                metadata: shared.groups.commits.sending(who, *key, *offset),
            })
            .collect();
        let least = if who.instance.is_some() { INSTANCES_FROM } else { 2 };
        let least = if self.consumer.is_some() { EPOCHS_FROM } else { least };
        let version = self.offsets_version(shared, least, purpose);
        let frame = groups::commit(who, &offsets, version, self.correlation());
        self.ask_coordinator(frame, Doing::Commit { offsets, version, is_late, sent_at: shared.now })
    }

    /// An offset by name would count for the next topic of that name, too.
    fn offsets_version(&mut self, shared: &Shared, least: i16, purpose: Option<Purpose>) -> i16 {
        let is_mortal = self.plan.topics.iter().any(|topic| shared.topics[*topic].is_mortal);
        let mut dice = purpose.map_or(self.agenda.dice, |purpose| self.agenda.background(purpose));
        dice.version(if is_mortal { TOPIC_IDS_FROM } else { least }, TOPIC_IDS_FROM)
    }

    pub(super) fn committed(
        &mut self,
        shared: &mut Shared,
        offsets: &[OffsetToCommit],
        codes: &[i16],
        is_late: bool,
        sent_at: u64,
    ) -> Result<(), Breach> {
        for (offset, code) in offsets.iter().zip(codes) {
            shared.groups.commits.answered(&offset.metadata, *code);
            if *code == error::NONE {
                shared.counters.commits_acked += 1;
                let position = self.positions.get_mut(&(offset.topic.clone(), offset.partition));
                if let Some(position) = position.and_then(Option::as_mut).filter(|_| !is_late) {
                    position.committed = offset.offset;
                }
            }
        }
        let unknown = |code: i16| matches!(code, error::UNKNOWN_TOPIC_OR_PARTITION | error::UNKNOWN_TOPIC_ID);
        self.is_stale |= codes.iter().any(|code| unknown(*code));
        match codes.iter().find(|code| **code != error::NONE && !unknown(**code)) {
            None => {
                // In a group with the consumer protocol, only heartbeats count.
                if !is_late && self.classic.is_some() && self.migration.is_none() {
                    let before = self.heard;
                    self.is_alive(shared, sent_at);
                    // A commit for unknown topics alone does not reach the coordinator, so it proves no membership.
                    if !codes.contains(&error::NONE) {
                        self.heard = before;
                    }
                }
                Ok(())
            }
            Some(_) if is_late => {
                shared.counters.late_commits_refused += 1;
                Ok(())
            }
            Some(code) => self.refused(shared, "OffsetCommit", *code),
        }
    }

    /// Asks for the committed offsets of new partitions.
    pub(super) fn fetch_offsets(&mut self, shared: &Shared) -> Option<Action> {
        let new = self.positions.iter().filter(|(_, position)| position.is_none());
        let keys: Vec<(Named, Key)> = new.filter_map(|(named, _)| Some((named.clone(), self.key_of(shared, named)?))).collect();
        if keys.is_empty() {
            return None;
        }
        let partitions: Vec<_> =
            keys.iter().map(|((topic, partition), key)| (topic.clone(), shared.lives.get(key.life).id, *partition)).collect();
        let version = self.offsets_version(shared, if self.consumer.is_some() { EPOCHS_FROM } else { 1 }, Some(Purpose::Offsets));
        let frame = groups::fetch_offsets(&self.committer(), &partitions, version, self.correlation());
        Some(self.ask_coordinator(frame, Doing::FetchOffsets { keys, version }))
    }

    pub(super) fn offsets_fetched(
        &mut self,
        shared: &mut Shared,
        keys: &[(Named, Key)],
        answer: Result<Vec<OffsetCommitted>, i16>,
    ) -> Result<(), Breach> {
        let found = match answer {
            Ok(found) => found,
            Err(code) => return self.refused(shared, "OffsetFetch", code),
        };
        for ((named, key), offset) in keys.iter().zip(found) {
            if offset.error != error::NONE {
                if matches!(offset.error, error::UNKNOWN_TOPIC_OR_PARTITION | error::UNKNOWN_TOPIC_ID) {
                    self.is_stale = true;
                    continue;
                }
                // Version 1 has no error of the whole request.
                return self.refused(shared, "OffsetFetch", offset.error);
            }
            shared.groups.commits.found(&self.plan.group, *key, &offset)?;
            let next = offset.offset.max(0);
            if !shared.history.is_frail(*key) {
                shared.groups.delivery.check(&self.plan.group, *key, next)?;
            }
            if let Some(position) = self.positions.get_mut(named) {
                *position = Some(Position { key: *key, next, committed: offset.offset });
            }
        }
        Ok(())
    }
}
