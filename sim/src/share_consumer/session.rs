//! The requests of a worker in its share sessions. During the faults, it accepts, releases, rejects and renews at random, keeps
//! records beyond their locks, and closes sessions. Afterwards it accepts everything.
//!
//! Each session has a member id of its own, so a late request of an earlier session can't pass for one of the present session.

use super::{Doing, Step, Worker};
use crate::batch::{self, MARKER};
use crate::check::breach::{Breach, breach};
use crate::check::history::Key;
use crate::check::shares::Asked;
use crate::client::Shared;
use crate::dice::Draw;
use crate::wire::shares::{self, Verdict, Verdicts};
use crate::wire::transactions::Committed;
use crate::wire::{self, error};
use bytes::Bytes;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::share_fetch::{self, request::ForgottenTopicsData, response::Partitions};
use ottla_core::sorted::SortedMap;

const CLOSE: i32 = -1;

#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    number: u64,
    epoch: i32,
    /// The value of each acquired partition and offset. `None` for a gap or a marker.
    held: SortedMap<(i32, i64), Option<u64>>,
}

/// A request under way. Its session is lost with it.
#[derive(Debug)]
pub(super) struct Request {
    session: Session,
    asked: Asked,
    life: usize,
    verdicts: Verdicts,
    is_fetch: bool,
    version: i16,
}

impl Session {
    /// Decides about the held records. Some values always fail, so that they reach the delivery limit, and some take long.
    fn judge(&mut self, dice: &mut Draw, is_final: bool) -> Verdicts {
        let (mut verdicts, renews) = (Verdicts::new(), dice.chance(1, 3));
        self.held.retain(|(partition, offset), value| {
            let verdict = match (value.map(|value| value % 16), dice.below(16)) {
                (None, _) => Verdict::Gap,
                _ if is_final => Verdict::Accept,
                (Some(2), 0..2) => Verdict::Release,
                (Some(1), 2..) if renews => Verdict::Renew,
                (Some(1 | 2), 2..) | (_, 2) => return true,
                (Some(0), _) | (_, 0 | 3) => Verdict::Release,
                (_, 4 | 5) => Verdict::Reject,
                _ => Verdict::Accept,
            };
            verdicts.entry(*partition).or_default().push((*offset, verdict));
            verdict == Verdict::Renew
        });
        verdicts
    }
}

impl Worker {
    /// The next request to the leader of these partitions.
    pub(super) fn work(&mut self, shared: &mut Shared, broker: usize, led: &[Key]) -> Step {
        let (life, is_final, at, elections) = (led[0].life, shared.is_final, shared.now, shared.elections);
        let (id, partitions) = (shared.lives.get(life).id, shared.plan(led[0]).partitions);
        let team = self.team(shared);
        let mut session = self.sessions.remove(&broker).unwrap_or_else(|| {
            team.sessions += 1;
            Session { number: team.sessions, ..Session::default() }
        });
        let (asked, dice) = (Asked { session: session.number, broker, at, elections }, &mut self.agenda.dice);
        let mut verdicts = session.judge(dice, is_final);
        for (&partition, offsets) in &verdicts {
            offsets
                .iter()
                .for_each(|(offset, verdict)| team.history.sending(asked, (Key { life, partition }, *offset), *verdict));
        }
        let is_renew_ack = verdicts.values().flatten().any(|(_, verdict)| *verdict == Verdict::Renew);
        if !is_final && session.epoch > 0 && dice.chance(1, 25) {
            session.epoch = CLOSE;
        }
        let is_fetch = is_final || verdicts.is_empty() || dice.chance(2, 3);
        led.iter().filter(|_| is_fetch).for_each(|key| _ = verdicts.entry(key.partition).or_default());
        let partitions = (0..partitions).filter(|number| led.iter().all(|key| key.partition != *number)).collect();
        let sizes =
            if is_renew_ack { share_fetch::Request { max_bytes: 0, ..Default::default() } } else { sizes(dice, is_final) };
        let request = share_fetch::Request {
            group_id: Some((&self.options.group).into()),
            member_id: Some(format!("session-{}", session.number).into()),
            share_session_epoch: session.epoch,
            is_renew_ack,
            topics: vec![shares::topic(id, &verdicts)],
            forgotten_topics_data: vec![ForgottenTopicsData { topic_id: id.into(), partitions }],
            ..sizes
        };
        let version = if is_renew_ack || request.share_acquire_mode != 0 { 2 } else { dice.version(1, 2) };
        let frame =
            if is_fetch { wire::frame(&request, version, 1) } else { wire::frame(&shares::acknowledge(request), version, 1) };
        (broker, frame, Doing::Session(Request { session, asked, life, verdicts, is_fetch, version }))
    }

    /// Takes the answer.
    pub(super) fn worked(&mut self, shared: &mut Shared, request: &Request, frame: Bytes) -> Result<(), Breach> {
        let (code, partitions) = if request.is_fetch { shares::fetched } else { shares::acknowledged }(frame, request.version)?;
        if code != error::NONE {
            self.fail(format!("a request in a share session got error {code}"));
            return Ok(());
        }
        self.team(shared).history.session_lives(request.asked)?;
        let mut session = request.session.clone();
        self.pause_us = if shared.is_final { 0 } else { self.agenda.dice.log_between(10_000, 300_000) };
        for partition in partitions {
            self.take_outcome(shared, request, &partition);
            if partition.error_code != error::NONE {
                self.is_member &=
                    ![error::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::UnknownServerError.code()].contains(&partition.error_code);
                self.fail(format!("ShareFetch of partition {} answered {}", partition.partition_index, partition.error_code));
            }
            self.take_records(shared, request, partition, &mut session)?;
        }
        self.audit.needs_coordinator = shared.is_read && session.held.is_empty();
        if session.epoch != CLOSE {
            self.sessions.insert(request.asked.broker, Session { epoch: session.epoch + 1, ..session });
        }
        Ok(())
    }

    fn take_outcome(&self, shared: &mut Shared, request: &Request, answer: &Partitions) {
        let (key, now) = (Key { life: request.life, partition: answer.partition_index }, shared.now);
        for &(offset, verdict) in request.verdicts.get(&key.partition).into_iter().flatten() {
            if answer.acknowledge_error_code == error::NONE {
                self.team(shared).history.confirmed(now, request.asked, (key, offset), verdict);
                shared.counters.share_acceptances += u64::from(verdict == Verdict::Accept && !shared.is_final);
                shared.counters.share_renewals += u64::from(verdict == Verdict::Renew);
                shared.counters.share_gaps += u64::from(verdict == Verdict::Gap);
            } else if answer.acknowledge_error_code == ErrorCode::InvalidRecordState.code() {
                self.team(shared).history.refused((key, offset), verdict);
                shared.counters.share_locks_lost += 1;
            }
        }
    }

    fn take_records(
        &self,
        shared: &mut Shared,
        request: &Request,
        answer: Partitions,
        session: &mut Session,
    ) -> Result<(), Breach> {
        let (key, mut records) = (Key { life: request.life, partition: answer.partition_index }, Vec::new());
        if let Err(what) = batch::read(&answer.records.into_bytes(), &mut records) {
            return breach("codec", format!("A share consumer can read every batch it gets, but not in {key:?}: {what}."));
        }
        let values: SortedMap<i64, u64> =
            records.iter().filter(|it| it.value != MARKER).map(|it| (it.offset, it.value)).collect();
        let elections = shared.last_elections.of(&self.options.topic, key.partition);
        let got = Asked { at: shared.now, elections, ..request.asked };
        for range in &answer.acquired_records {
            for offset in range.first_offset..=range.last_offset {
                let value = values.get(&offset).copied();
                self.team(shared).history.delivered([request.asked, got], (key, offset), range.delivery_count, value)?;
                shared.counters.share_redeliveries += u64::from(range.delivery_count > 1);
                session.held.insert((key.partition, offset), value);
                if self.options.reads_committed {
                    shared.transactions.read(key, &Committed { values: value.into_iter().collect(), ..Committed::default() })?;
                }
            }
        }
        Ok(())
    }
}

/// A fetch with only its sizes. The last fetches collect much, because a slow cluster has time for only a few.
fn sizes(dice: &mut Draw, is_final: bool) -> share_fetch::Request {
    if is_final {
        return share_fetch::Request {
            max_wait_ms: 250,
            min_bytes: 1 << 20,
            max_records: 5_000,
            batch_size: 500,
            ..Default::default()
        };
    }
    let (share_acquire_mode, waits_for_more) = (dice.chance(1, 2).into(), dice.chance(1, 8));
    let mut number = |low, high| i32::try_from(dice.log_between(low, high)).expect("small");
    share_fetch::Request {
        max_wait_ms: number(50, 600),
        min_bytes: if waits_for_more { 2_000 } else { 1 },
        max_bytes: number(100, 100_000),
        max_records: number(1, 40),
        batch_size: number(1, 40),
        share_acquire_mode,
        ..Default::default()
    }
}
