//! Performs the work that the Raft library has pending for one replica, such as writing entries and sending messages, in a
//! crash-safe order. The code calls one pass over this work a *visit*.

use super::{LogEvent, RaftGroup, Round, Ticket};
use crate::disk::{DiskAction, FileName};
use crate::ids::{BrokerId, Index, LogId, Term};
use crate::log::{Hole, MetaRecord, ProducerEntry, Promises, encode_private, private_payload};
use crate::mutant::Mutant;
use crate::raft::disk_queue::Owner;
use crate::record::{PrivateKind, patch_offset_and_epoch};
use raft::Ready;
use raft::eraftpb::{Entry, Message, MessageType};

impl RaftGroup {
    /// Drives raft until it has to wait for the disk or for other brokers.
    pub(crate) fn visit(&mut self, round: &mut Round<'_>) {
        self.pump(round);
        self.spread_members(round);
        if self.is_open {
            if let Some(record) = self.late.take() {
                round.meta.record(&record);
            }
            self.complete_tickets(round);
            self.check_if_caught_up(round.meta);
            self.go_on_copying(round);
            self.handle_readies(round);
            self.follow_start(round);
            self.lend(round);
            self.fill_vacancy(round.config, round.now.monotonic);
            if !self.is_leader() && self.is_only_voter() {
                self.campaign(round.config);
            }
            self.spread_commit(round.config, round.now.monotonic, round.alarms);
            self.handle_readies(round);
            self.impose_timeout(round.config);
            self.next_offset = self.log().log_end();
            if let Some(pending) = self.pending.take()
                && self.log().last_index() < pending.last
            {
                let first = Index(self.log().last_index().0 + 1).max(pending.first);
                self.events.push(LogEvent::Truncated(first));
            }
            self.start_catch_up_reads(round);
            self.pump(round);
            self.report(round);
            self.count_uncommitted(round);
            self.say(round);
            self.tell_wish();
        }
        if !self.events.is_empty() {
            round.events.extend(self.events.drain(..).map(|event| (self.id, event)));
        }
    }

    fn handle_readies(&mut self, round: &mut Round<'_>) {
        while self.node.raw().has_ready() {
            let ready = self.node.raw().ready();
            self.handle_ready(ready, round);
            self.complete_tickets(round);
        }
    }

    fn pump(&mut self, round: &mut Round<'_>) {
        let durable = round.meta.round_durable();
        let mut made = Vec::new();
        self.pipeline.pump(durable, round.disk, round.out, &mut made);
        for number in made {
            if round.config.mutant.is(Mutant::SnapshotOverNewer) && self.copies.is_install(number) {
                self.truncations_closed = number;
                continue;
            }
            let closing = round.meta.record(&MetaRecord::TruncationClosed { log_id: self.id, number });
            self.truncations_closing.push_back((number, closing));
            round.waiting.push_back((closing, self.id));
        }
        while self.truncations_closing.front().is_some_and(|(_, closing)| *closing <= durable) {
            let (number, _) = self.truncations_closing.pop_front().expect("looked at above");
            self.truncations_closed = if round.config.mutant.is(Mutant::LaterTruncationTakenForClosed) {
                self.truncations
            } else {
                self.truncations_closed.max(number)
            };
        }
        self.show_starts(round);
        if !self.is_open && !self.pipeline.is_waiting() && self.promises != Promises::Unknown && self.opens_at <= durable {
            self.open(round);
        }
    }

    /// Lets the replica take part, because its folder exists, or because the repairs of recovery are durable.
    fn open(&mut self, round: &mut Round<'_>) {
        for number in core::mem::take(&mut self.truncations_found) {
            // The record of a truncation that stays open would truncate newer entries at the next startup.
            let closing = round.meta.record(&MetaRecord::TruncationClosed { log_id: self.id, number });
            self.truncations_closing.push_back((number, closing));
            round.waiting.push_back((closing, self.id));
        }
        if !self.truncations_closing.is_empty() {
            return;
        }
        self.is_open = true;
        if self.is_only_voter() || (self.eager > 0 && (self.id == LogId::CONTROLLER || round.pace.allows_election(true))) {
            self.campaign(round.config);
        }
    }

    /// Sends the messages whose disk writes are complete, in order.
    fn complete_tickets(&mut self, round: &mut Round<'_>) {
        let durable = round.meta.round_durable();
        let mut number = None;
        while self.tickets.front().is_some_and(|ticket| {
            ticket.writes <= self.pipeline.writes_durable()
                && ticket.round <= durable
                && ticket.truncation <= self.truncations_closed
        }) {
            let ticket = self.tickets.pop_front().expect("looked at above");
            // After a truncation, the same entries may have come back and may still be on their way to the disk. So only a ticket
            // from after the truncation tells raft that they are durable.
            if ticket.truncation == self.truncations {
                number = Some(ticket.number);
            }
            self.send(ticket.messages, round);
        }
        if let Some(number) = number {
            self.node.raw().on_persist_ready(number);
            self.apply_snapshot();
            self.impose_timeout(round.config);
        }
    }

    fn send(&mut self, messages: Vec<Message>, round: &mut Round<'_>) {
        let log = self.node.log();
        for mut message in messages {
            if message.get_msg_type() == MessageType::MsgHeartbeatResponse {
                message.reject = round.intake.is_full();
            }
            // A message that waited for the disk may belong to an earlier leadership. Its entries may have been truncated or have
            // left memory since, and after a snapshot the log may even begin after them. The group then drops the message, which
            // raft can bear. Other entries with the same indexes would be wrong. Entries that were read from disk for a follower
            // carry their own bytes.
            let is_here = |entry: &raft::eraftpb::Entry| {
                let index = Index(entry.index);
                let is_in_log = (log.first_index()..=log.last_index()).contains(&index);
                !entry.data.is_empty() || (is_in_log && log.term(index).0 == entry.term && log.entry(index).is_some())
            };
            if !message.entries.iter().all(is_here) && !round.config.mutant.is(Mutant::StaleEntriesSent) {
                continue;
            }
            self.add_room(&mut message, round);
            self.add_epochs(round.config, &mut message);
            round.throttle.count_append(round.now.monotonic, self.id, &message);
            let payload = |index| log.entry(Index(index)).expect("looked at above");
            round.outbox.raft(self.id, message, payload);
        }
    }

    fn handle_ready(&mut self, mut ready: Ready, round: &mut Round<'_>) {
        let mutant = round.config.mutant;
        let number = ready.number();
        let entries = ready.take_entries();
        let mut ticket =
            Ticket { number, writes: 0, round: 0, truncation: self.truncations, messages: ready.take_persisted_messages() };
        if let Some(state) = ready.hs()
            && (state.term, state.vote) != self.recorded
        {
            assert!(state.term >= self.recorded.0, "terms never go back");
            let vote_changed = state.vote != 0;
            self.recorded = (state.term, state.vote);
            let record = MetaRecord::Vote { log_id: self.id, term: Term(state.term), vote: BrokerId::from_peer(state.vote) };
            if mutant.is(Mutant::HardStateAfterSend) {
                self.late = Some(Box::new(record));
            } else {
                let recorded = round.meta.record(&record);
                round.waiting.push_back((recorded, self.id));
                if !(mutant.is(Mutant::VoteNotSynced) && vote_changed) {
                    ticket.round = recorded;
                    self.recorded_in = recorded;
                }
            }
        }
        // Comes after the term is recorded. Else startup could find a truncation without the term that caused it.
        if !ready.snapshot().is_empty() {
            self.install(round);
            ticket.truncation = self.truncations;
        }
        if !entries.is_empty() {
            self.append(entries, round);
            ticket.truncation = self.truncations;
        }
        ticket.writes = self.pipeline.writes();
        let messages = ready.take_messages();
        if self.recorded_in > round.meta.round_durable() {
            // A log's only replica leads before its term is durable. A new learner must not hear of that term yet.
            ticket.messages.extend(messages);
        } else {
            self.send(messages, round);
        }
        let applied = ready.take_committed_entries().last().map(|entry| entry.index);
        self.node.raw().advance_append_async(ready);
        if let Some(applied) = applied {
            self.node.raw().advance_apply_to(applied);
        }
        self.tickets.push_back(ticket);
        if mutant.is(Mutant::CountOwnUnsynced) && self.is_leader() {
            self.node.raw().on_persist_ready(number);
        }
        self.impose_timeout(round.config);
    }

    /// Appends entries from raft to the log. They come from this leader or from another one.
    fn append(&mut self, mut entries: Vec<Entry>, round: &mut Round<'_>) {
        let first = Index(entries[0].index);
        let last = self.log().last_index();
        if first <= last {
            if round.config.mutant.is(Mutant::KeepConflictingSuffix) {
                entries = self.keep_conflicting_suffix(entries);
            } else {
                self.truncate(first, round);
            }
        }
        let mut writes = Vec::new();
        // A leader waits for the answer to entries that it sent. Its own entries may be records for which no client waits.
        let mut is_awaited = self.pending.is_none_or(|pending| pending.is_awaited);
        for entry in entries {
            let index = Index(entry.index);
            let term = Term(entry.term);
            let mut is_own = false;
            if let Some(pending) = &mut self.pending
                && (pending.first..=pending.last).contains(&index)
            {
                is_own = pending.term == term;
                if !is_own {
                    self.events.push(LogEvent::Truncated(index));
                    pending.last = Index(index.0 - 1);
                    if pending.last < pending.first {
                        self.pending = None;
                    }
                }
            }
            is_awaited |= !is_own;
            let log = &mut self.node.raw().raft.mut_store().log;
            assert_eq!(index.0, log.last_index().0 + 1, "entries are contiguous");
            let data =
                if entry.data.is_empty() { encode_private(PrivateKind::Noop, log.log_end(), term, &[]) } else { entry.data };
            let batch = log.append(data.clone(), &mut writes);
            assert_eq!(batch.term, term, "an entry's term is in its batch: {} {index}", self.id);
            if batch.is_private && crate::record::ImportBorder::of(&data).is_none() {
                match private_payload(&data) {
                    Some((PrivateKind::Command, payload)) => self.commands.push_back((index, payload)),
                    Some((PrivateKind::LogStart, payload)) => self.start_appended(index, &payload, round),
                    Some((PrivateKind::Compact, payload)) => self.compacting.appended(index, &payload),
                    Some((PrivateKind::Noop | PrivateKind::ConfChange, _)) | None => {}
                }
            } else if !is_own && (batch.producer_id >= 0 || batch.is_private) {
                self.events.extend(ProducerEntry::read(index, &data).map(LogEvent::Replicated));
            }
        }
        if self.id != LogId::CONTROLLER {
            self.log_mut().plan_recovery_point(round.config.raft.recovery_point_bytes);
        }
        // A replica votes when it has caught up. Only in the controller's log do brokers remain learners.
        let is_cold = self.id != LogId::CONTROLLER && !self.members.is_voter(round.config.broker);
        self.pipeline.append(writes, is_awaited, is_cold);
    }

    /// Truncates the log, because the leader has other entries from `from` on. The log in memory changes at once, the files when
    /// the record of the truncation is durable.
    pub(super) fn truncate(&mut self, from: Index, round: &mut Round<'_>) {
        assert!(from > self.shown_commit, "committed entries are never truncated: {} from {from}", self.id);
        self.truncations += 1;
        let number = self.truncations;
        let recorded = round.meta.record(&MetaRecord::TruncationOpened { log_id: self.id, number, from });
        round.waiting.push_back((recorded, self.id));
        let truncation = self.log_mut().truncate(from);
        self.pipeline.truncate(number, recorded, from, truncation);
        while self.commands.back().is_some_and(|(index, _)| *index >= from) {
            self.commands.pop_back();
        }
        while self.starts.back().is_some_and(|(index, _)| *index >= from) {
            self.starts.pop_back();
        }
        self.compacting.truncated(from);
        self.marked.0 = self.marked.0.min(Index(from.0 - 1));
        self.shown_written = self.shown_written.min(Index(from.0 - 1));
        self.events.push(LogEvent::Truncated(from));
    }

    /// Bug 6 of the mutation catalogue: keeps the conflicting suffix and moves the leader's new entries after it.
    fn keep_conflicting_suffix(&mut self, entries: Vec<Entry>) -> Vec<Entry> {
        let log = self.log_mut();
        let last = log.last_index();
        let terms: Vec<Term> = entries.iter().map(|entry| Term(entry.term)).collect();
        log.keep_suffix(Index(entries[0].index), &terms);
        let mut next = log.log_end();
        let mut rest: Vec<Entry> = entries.into_iter().filter(|entry| entry.index > last.0).collect();
        for entry in &mut rest {
            let mut data = bytes::BytesMut::from(&entry.data[..]);
            let batch = crate::log::Batch::parse(&data).expect("checked where it came in");
            patch_offset_and_epoch(&mut data, next, batch.term.leader_epoch());
            next.0 += batch.end_offset.0 - batch.base_offset.0;
            entry.data = data.freeze();
        }
        rest
    }

    fn start_catch_up_reads(&mut self, round: &mut Round<'_>) {
        let store = self.node.raw().raft.store();
        if store.catchup.borrow().wanted.is_empty() {
            return;
        }
        let wanted = core::mem::take(&mut store.catchup.borrow_mut().wanted);
        if !self.is_leader() {
            return;
        }
        for low in wanted {
            let is_under_way = self.catch_up_reads.iter().any(|(_, fetch, ..)| *fetch == low);
            if is_under_way || low > self.log().last_index() || low < self.log().first_index() || self.log().has_in_tail(low) {
                continue;
            }
            let has_it =
                |hole: &Hole| matches!(hole.file, FileName::Segment { .. }) && (hole.first.index..hole.end.index).contains(&low);
            if self.log().holes().iter().any(has_it) {
                continue;
            }
            let waits = |peer: &BrokerId| self.node.progress(peer.peer()).is_some_and(|progress| progress.next_idx == low.0);
            let piece =
                self.members.learners().filter(waits).find_map(|to| round.throttle.piece_bytes(round.now.monotonic, self.id, to));
            let plan = self.log().plan_catch_up(low, piece.unwrap_or(u64::MAX).min(round.config.raft.message_bytes_max as u64));
            let action = DiskAction::Read { file: plan.file, position: plan.position, length: plan.length, is_cold: true };
            let id = round.disk.issue(Owner::Group(self.id), action, round.out);
            self.catch_up_reads.push((id, low, self.node.term(), plan));
            self.pipeline.read_started(id);
        }
    }
}
