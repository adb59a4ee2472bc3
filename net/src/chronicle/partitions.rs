//! [`Partitions`]: reports changes of partition leaders and replicas as events for the log and the console. An election's event
//! says how long the partition had no leader, and why.
//!
//! Each broker with a replica reports a leader election, and the web console shows only the new leader's report. The report says
//! how long the partition had no leader, counted from when the connection to the old leader broke. If the old leader fell silent
//! instead, the time counts from its last message.
//!
//! A broker reports changes of leaders and replicas only for partitions of which it has a replica.

use super::rows::{Rows, Sort};
use crate::event::Event;
use ottla_core::broker::ReplicaChange;
use ottla_core::ids::{BrokerId, LogId, Term};
use ottla_core::time::{Instant, WallTime};
use std::collections::BTreeMap;

/// A broker that has sent nothing for so many milliseconds is silent: leaders send heartbeats more often.
const SILENCE_MS: u64 = 300;
/// Milliseconds without a leader after which a partition counts as leaderless. An election takes less.
const LEADERLESS_MS: u64 = 1_000;
/// The cause of an election without a sign of trouble.
const UNKNOWN: &str = "unknown";

/// The topic and number of a partition, if it still exists.
pub(super) type Names<'a> = &'a dyn Fn(LogId) -> Option<(String, i32)>;

/// The last known state of another broker.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Contact {
    /// Its last message.
    pub(super) heard: Instant,
    pub(super) is_up: bool,
    /// When the connection broke, unless it is up again.
    pub(super) gone: Option<Instant>,
}

/// The leaders of this broker's partitions.
#[derive(Debug, Default)]
pub(super) struct Partitions {
    pub(super) contacts: BTreeMap<BrokerId, Contact>,
    /// The last leader, and when this broker learned of it.
    leaders: BTreeMap<LogId, (BrokerId, Term, Instant)>,
    /// Partitions without a leader: since when, and why.
    vacant: BTreeMap<LogId, (Instant, &'static str)>,
    /// New replicas: since when they copy, and how many bytes.
    copying: BTreeMap<LogId, BTreeMap<BrokerId, (Instant, u64)>>,
    /// Elections won without a row, by old leader, new leader and cause.
    counted: BTreeMap<(Option<i32>, i32, &'static str), Counted>,
    /// Leaderless partitions in the last event about them.
    leaderless: u64,
}

#[derive(Debug, Default)]
struct Counted {
    partitions: u64,
    without_leader_ms: u64,
    last: WallTime,
}

impl Partitions {
    /// Takes one change on broker `me`.
    pub(super) fn change(&mut self, rows: &mut Rows, me: BrokerId, names: Names<'_>, log_id: LogId, change: ReplicaChange) {
        let now = rows.now.monotonic;
        let mut tell = |event: &dyn Fn(String, i32) -> Event| {
            names(log_id).into_iter().for_each(|(topic, partition)| rows.tell_or_count(Sort::Replicas, event(topic, partition)));
        };
        match change {
            ReplicaChange::Leader { leader: None, .. } => self.lose_leader(log_id, now),
            ReplicaChange::Leader { leader: Some(leader), term, is_handed_over } => {
                let handed = is_handed_over.then_some("transfer");
                self.elected(rows, me, names, log_id, (leader, term), handed);
            }
            ReplicaChange::InSync(BrokerId(peer)) => tell(&|topic, partition| Event::IsrGrew { topic, partition, peer }),
            ReplicaChange::OutOfSync(BrokerId(peer)) => tell(&|topic, partition| Event::IsrShrank { topic, partition, peer }),
            ReplicaChange::Added(peer, bytes) => {
                self.copying.entry(log_id).or_default().insert(peer, (now, bytes));
                tell(&|topic, partition| Event::ReplicaAdded { topic, partition, peer: peer.0, bytes });
            }
            ReplicaChange::CaughtUp(peer) => {
                let copied = self.copying.get_mut(&log_id).and_then(|copying| copying.remove(&peer));
                let took_ms = copied.map(|(since, _)| now.since_us(since) / 1000);
                let bytes_per_second = copied.zip(took_ms).map(|((_, bytes), ms)| bytes.saturating_mul(1000) / ms.max(1));
                tell(&|topic, partition| Event::ReplicaCaughtUp { topic, partition, peer: peer.0, took_ms, bytes_per_second });
            }
            ReplicaChange::Removed(peer) => {
                self.copying.get_mut(&log_id).and_then(|copying| copying.remove(&peer));
                tell(&|topic, partition| Event::ReplicaRemoved { topic, partition, peer: peer.0 });
            }
            ReplicaChange::Ended => {
                self.leaders.remove(&log_id);
                self.vacant.remove(&log_id);
                self.copying.remove(&log_id);
            }
        }
    }

    /// A partition has no leader now.
    pub(super) fn lose_leader(&mut self, log_id: LogId, now: Instant) {
        let vacancy = self.vacancy(log_id, now);
        self.vacant.entry(log_id).or_insert(vacancy);
    }

    /// Since when the last leader of a partition is missing, and why.
    fn vacancy(&self, log_id: LogId, now: Instant) -> (Instant, &'static str) {
        let Some((leader, _, learned)) = self.leaders.get(&log_id) else { return (now, "start") };
        let Some(contact) = self.contacts.get(leader) else { return (now, UNKNOWN) };
        if contact.gone.unwrap_or(now).since_us(contact.heard) >= SILENCE_MS * 1000 {
            (contact.heard.max(*learned), "silence")
        } else {
            contact.gone.map_or((now, UNKNOWN), |gone| (gone.max(*learned), "disconnect"))
        }
    }

    fn elected(
        &mut self,
        rows: &mut Rows,
        me: BrokerId,
        names: Names<'_>,
        log_id: LogId,
        (leader, term): (BrokerId, Term),
        known_cause: Option<&'static str>,
    ) {
        let now = rows.now.monotonic;
        // Another follower may have noticed the broken connection first.
        let (late, late_cause) = self.vacancy(log_id, now);
        let (since, cause) = match self.vacant.remove(&log_id) {
            Some((since, UNKNOWN)) => (since.min(late), late_cause),
            Some(vacancy) => vacancy,
            None => (late, late_cause),
        };
        let before = self.leaders.insert(log_id, (leader, term, now));
        // A replica that starts only learns of earlier elections.
        if before.map_or(leader != me, |(_, known, _)| known == term) {
            return;
        }
        let (from, to, cause) = (before.map(|(from, ..)| from.0), leader.0, known_cause.unwrap_or(cause));
        let without_leader_ms = now.since_us(since) / 1000;
        if rows.spend(if leader == me { Sort::Won } else { Sort::Witnessed }) {
            let Some((topic, partition)) = names(log_id) else { return };
            rows.tell(Event::LeaderChanged {
                topic,
                partition,
                epoch: term.leader_epoch().0,
                from,
                to,
                without_leader_ms,
                cause,
            });
        } else if leader == me {
            let counted = self.counted.entry((from, to, cause)).or_default();
            counted.partitions += 1;
            counted.without_leader_ms = counted.without_leader_ms.max(without_leader_ms);
            counted.last = rows.now.wall;
        }
    }

    /// Turns the counts into events, and reports how many partitions are leaderless if that has changed.
    pub(super) fn tell_counts(&mut self, rows: &mut Rows) {
        for ((from, to, cause), Counted { partitions, without_leader_ms, last }) in core::mem::take(&mut self.counted) {
            rows.tell_at(last, Event::LeadersChanged { partitions, from, to, without_leader_ms, cause });
        }
        let waits = self.vacant.values().map(|(since, _)| rows.now.monotonic.since_us(*since) / 1000);
        let (partitions, without_leader_ms) =
            waits.filter(|ms| *ms >= LEADERLESS_MS).fold((0, 0), |(count, longest), ms| (count + 1, ms.max(longest)));
        if core::mem::replace(&mut self.leaderless, partitions) != partitions {
            rows.tell(if partitions == 0 { Event::LeadersKnown {} } else { Event::Leaderless { partitions, without_leader_ms } });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::EVENT_ROWS_MAX;

    const ME: BrokerId = BrokerId(1);
    const OLD: BrokerId = BrokerId(2);

    struct Rig(Partitions, Rows);

    impl Rig {
        /// Broker 2 leads so many partitions, and was last heard after one second.
        fn new(partitions: u64) -> Rig {
            let mut rig = Rig(Partitions::default(), Rows::new(slog::Logger::root(slog::Discard, slog::o!())));
            rig.0.contacts.insert(OLD, Contact { heard: Instant(0).plus_ms(1_000), is_up: true, gone: None });
            (1..=partitions).for_each(|log| rig.leader(0, log, Some(OLD), 2));
            rig
        }

        fn leader(&mut self, ms: u64, log: u64, leader: Option<BrokerId>, term: u64) {
            self.1.now.monotonic = Instant(0).plus_ms(ms);
            let change = ReplicaChange::Leader { leader, term: Term(term), is_handed_over: false };
            self.0.change(&mut self.1, ME, &|_| Some(("orders".into(), 0)), LogId(log), change);
        }

        fn told(&mut self) -> Vec<String> {
            self.0.tell_counts(&mut self.1);
            self.1.ready.drain(..).map(|recorded| recorded.event.sentence()).collect()
        }
    }

    #[test]
    fn the_time_without_a_leader_begins_with_its_last_message_or_the_broken_connection() {
        let mut rig = Rig::new(2);
        rig.leader(1_900, 1, None, 2);
        rig.leader(1_920, 1, Some(ME), 3);
        assert_eq!(rig.told(), ["broker 1 leads orders-0 in epoch 1, after 920 ms without a leader (silence)"]);
        let at = |ms| Instant(0).plus_ms(ms);
        rig.0.contacts.insert(OLD, Contact { heard: at(2_000), is_up: false, gone: Some(at(2_050)) });
        rig.leader(2_070, 2, Some(ME), 3);
        assert_eq!(rig.told(), ["broker 1 leads orders-0 in epoch 1, after 20 ms without a leader (disconnect)"]);
    }

    #[test]
    fn ten_thousand_elections_become_a_count() {
        let mut rig = Rig::new(10_000);
        (1..=10_000).for_each(|log| rig.leader(2_000, log, Some(ME), 3));
        let told = rig.told();
        assert_eq!(told.len(), EVENT_ROWS_MAX as usize + 1);
        assert!(told[told.len() - 1].starts_with("broker 1 leads 9968 more partitions"), "{told:?}");
    }

    #[test]
    fn a_partition_that_stays_without_a_leader_is_reported_until_it_has_one() {
        let mut rig = Rig::new(1);
        rig.leader(2_500, 1, None, 2);
        assert_eq!(rig.told(), ["this broker knows no leader for 1 of its partitions; the longest wait so far is 1500 ms"]);
        assert_eq!(rig.told(), Vec::<String>::new());
        rig.leader(3_000, 1, Some(OLD), 2);
        assert_eq!(rig.told(), ["this broker knows the leaders of its partitions again"]);
    }
}
