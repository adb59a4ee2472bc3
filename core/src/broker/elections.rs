//! Preferred leader election: leaders hand partitions back to their preferred replicas, on request and at intervals.
//!
//! To hand over a partition, the leader stops accepting writes, waits until the preferred replica has the whole log, and asks it
//! to run for leader. Producers get NOT_LEADER_OR_FOLLOWER meanwhile and retry. A broker that gets an ElectLeaders request asks
//! the current leaders to hand over, in a message that lists the partitions' log ids (u64 little-endian each). That message may
//! be lost, so the broker repeats it until the election is over.
//!
//! Every `leader.imbalance.check.interval.seconds`, each broker looks for partitions that it leads although it is not their
//! preferred replica. It hands their leadership to the preferred replica.
//!
//! Source: KIP-460; Kafka `ReplicationControlManager.maybeBalancePartitionLeaders`. In Kafka, the controller moves leaderships
//! to the preferred replicas; in Ottla, each leader hands over its own.

use super::Broker;
use super::parking::Parked;
use super::work::Work;
use crate::api::ReplyTo;
use crate::api::elect_leaders::{ElectJob, Election};
use crate::ids::{BrokerId, LogId};
use crate::output::Outputs;
use crate::protocol::messages::elect_leaders::ElectLeadersRequest;
use crate::raft::MessageKind;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Milliseconds between two checks of an election that a client waits for.
const LOOK_MS: u64 = 50;
/// The broker asks the leaders again after this many checks.
const ASK_LOOKS: u64 = 20;

impl Broker {
    /// Handles ElectLeaders.
    pub(super) fn elect_leaders(&mut self, now: Now, reply: ReplyTo, request: &ElectLeadersRequest, out: &mut Outputs) {
        let job = ElectJob::new(&self.local.view(now), request);
        let patience_ms = u64::try_from(request.timeout_ms).unwrap_or(0);
        let election = Election { job, end: now.monotonic.plus_ms(patience_ms), looks: 0 };
        self.go_on_with_election(now, reply, election, out);
    }

    /// Answers the request if all elections are over. Otherwise asks the leaders if it is time, and parks the request until the
    /// next check.
    fn go_on_with_election(&mut self, now: Now, reply: ReplyTo, mut election: Election, out: &mut Outputs) {
        election.job.look_again(&self.local.view(now));
        let waiting: Vec<(LogId, BrokerId)> = election.job.waiting().collect();
        if waiting.is_empty() || now.monotonic >= election.end {
            return reply.answer(&election.job.respond(), out);
        }
        if election.looks.is_multiple_of(ASK_LOOKS) {
            self.ask_for_leaders(&waiting, election.job.is_unclean);
        }
        election.looks += 1;
        let deadline = Some(election.end.min(now.monotonic.plus_ms(LOOK_MS)));
        self.parking.park(Parked { reply, deadline, work: Work::Elect(Box::new(election)) });
    }

    /// Checks an election again.
    pub(super) fn look_at_election(&mut self, now: Now, number: u64, out: &mut Outputs) {
        if let Some(Parked { reply, work: Work::Elect(election), .. }) = self.parking.take(number) {
            self.go_on_with_election(now, reply, *election, out);
        }
    }

    /// Asks the leaders of these logs to hand over, this broker included. In unclean elections, asks the new leaders.
    pub(super) fn ask_for_leaders(&mut self, logs: &[(LogId, BrokerId)], is_unclean: bool) {
        let mut messages: SortedMap<BrokerId, BytesMut> = SortedMap::new();
        for (log_id, wanted) in logs {
            if let Some(to) =
                if is_unclean { Some(*wanted) } else { self.local.leaders.get(*log_id).and_then(|known| known.leader) }
            {
                messages.entry(to).or_default().put_u64_le(log_id.0);
            }
        }
        let kind = if is_unclean { MessageKind::UncleanElections } else { MessageKind::Elections };
        messages.into_iter().for_each(|(to, body)| self.send_message(to, kind, body.freeze()));
    }

    /// Another broker passes on the request of its client.
    pub(super) fn elect_message(&mut self, now: Now, mut body: Bytes) {
        while body.len() >= 8 {
            self.hand_to_preferred(now, LogId(body.get_u64_le()));
        }
    }

    /// Hands a log led here to its preferred leader, if that one is reachable, in sync, and not full.
    fn hand_to_preferred(&mut self, now: Now, log_id: LogId) {
        let Some(preferred) = self.preferred_of(log_id).filter(|preferred| *preferred != self.config.broker) else { return };
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        let may_take_over =
            self.stays(now, preferred) && raft.in_sync(now, self.settings.replica_lag_time_max_ms).contains(&preferred);
        let is_full = raft.is_full(preferred) || self.has_only_full_disks(preferred);
        if raft.is_serving() && may_take_over && !is_full && !self.is_stopping() {
            self.local.replicas.transfer_leadership(log_id, preferred);
        }
    }

    fn preferred_of(&self, log_id: LogId) -> Option<BrokerId> {
        self.cluster().place_of(log_id)?.2.replicas.first().copied()
    }

    /// When to balance leaders next; `None` if `auto.leader.rebalance.enable` is off.
    pub(super) fn leader_rebalance_due(&self) -> Option<Instant> {
        self.settings.balance_interval_ms.map(|_| self.leader_rebalance_at)
    }

    /// Hands over the partitions that this broker leads and that prefer another one.
    pub(super) fn rebalance_leaders(&mut self, now: Now) {
        let Some(interval_ms) = self.settings.balance_interval_ms else { return };
        self.leader_rebalance_at = now.monotonic.plus_ms(interval_ms);
        let led: Vec<LogId> = self.local.replicas.groups().filter(|raft| raft.is_leader()).map(|raft| raft.id()).collect();
        for log_id in led {
            self.hand_to_preferred(now, log_id);
        }
    }
}
