//! Metadata requests wait until new partitions have their first leader.
//!
//! A Metadata request that would show a new partition without a leader waits until this broker knows the leader. The wait ends at
//! most [`FIRST_LEADER_MS_MAX`] after the partition's creation. Kafka needs no such wait, because its controller chooses the
//! leader when it creates a partition. In Ottla, the replicas first have to elect one. Answering LEADER_NOT_AVAILABLE would stall
//! clients that cache the error: franz-go for five seconds, and kafka-go for up to six, longer than its producer retries.
//!
//! A Metadata request waits for a leader election only if it is a partition's first, and the partition was created after this
//! broker registered. If the topic is deleted meanwhile, the request still waits.
//!
//! Invariant: the broker lists the new partitions that have no leader yet. Each waiting Metadata request ([`Work::Metadata`])
//! waits for a partition on that list.

use super::Broker;
use super::parking::{Parked, Parking};
use super::work::Work;
use crate::api::ReplyTo;
use crate::api::metadata::shown_topics;
use crate::ids::LogId;
use crate::limits::FIRST_LEADER_MS_MAX;
use crate::output::Outputs;
use crate::protocol::messages::metadata::MetadataRequest;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};

/// New partitions without a leader, and the requests that wait for one.
#[derive(Debug, Default)]
pub(crate) struct FirstLeaders {
    /// Until when requests wait for the first leader of a log.
    until: SortedMap<LogId, Instant>,
    /// Numbers of parked requests.
    waiting: SortedSet<u64>,
}

impl FirstLeaders {
    /// The relations of the module doc.
    ///
    /// # Panics
    /// When one is broken.
    pub(crate) fn check_invariants(&self, parking: &Parking<Work>) {
        let parked = parking.iter().filter(|(_, parked)| matches!(parked.work, Work::Metadata(_)));
        assert!(parked.map(|(number, _)| number).eq(self.waiting.iter().copied()), "parked and waiting Metadata requests differ");
        assert!(!self.until.is_empty() || self.waiting.is_empty(), "requests wait for no partition");
    }

    /// The client of a parked request is gone.
    pub(super) fn drop_request(&mut self, number: u64) {
        self.waiting.remove(&number);
    }
}

impl Broker {
    /// Partitions were created.
    pub(super) fn expect_leaders(&mut self, now: Now, logs: Vec<LogId>) {
        if self.before_registration.is_open() {
            let until = now.monotonic.plus_ms(FIRST_LEADER_MS_MAX);
            self.control.first_leaders.until.extend(logs.into_iter().map(|log_id| (log_id, until)));
        }
    }

    /// Answers a Metadata request, or parks it until what it would show has its first leader.
    pub(super) fn metadata(&mut self, now: Now, reply: ReplyTo, request: MetadataRequest, out: &mut Outputs) {
        let Some(deadline) = self.shown_without_leader_until(&request, reply.version) else {
            return self.answer_metadata(now, reply, &request, out);
        };
        let number = self.parking.park(Parked { reply, deadline: Some(deadline), work: Work::Metadata(request) });
        self.control.first_leaders.waiting.insert(number);
    }

    fn shown_without_leader_until(&self, request: &MetadataRequest, version: i16) -> Option<Instant> {
        if self.control.first_leaders.until.is_empty() {
            return None;
        }
        let shown = shown_topics(self.local.controller.state(), request, version);
        shown
            .into_iter()
            .flat_map(|topic| &topic.partitions)
            .filter_map(|p| self.control.first_leaders.until.get(&p.log_id))
            .max()
            .copied()
    }

    /// Answers a request that has waited as long as it may.
    pub(super) fn metadata_over(&mut self, now: Now, number: u64, out: &mut Outputs) {
        self.control.first_leaders.waiting.remove(&number);
        if let Some(Parked { reply, work: Work::Metadata(request), .. }) = self.parking.take(number) {
            self.answer_metadata(now, reply, &request, out);
        }
    }

    /// Answers the requests whose partitions have a leader now.
    pub(super) fn answer_with_first_leaders(&mut self, now: Now, out: &mut Outputs) {
        if self.control.first_leaders.until.is_empty() {
            return;
        }
        let before = self.control.first_leaders.until.len();
        let leaders = &self.local.leaders;
        // A follower learns the leader through raft, just before the leader tells the ISR.
        let is_led = |log_id| leaders.get(log_id).is_some_and(|known| known.leader.is_some() && !known.in_sync.is_empty());
        self.control.first_leaders.until.retain(|log_id, until| now.monotonic < *until && !is_led(*log_id));
        if self.control.first_leaders.until.len() == before {
            return;
        }
        for number in std::mem::take(&mut self.control.first_leaders.waiting) {
            if let Some(Parked { reply, work: Work::Metadata(request), .. }) = self.parking.take(number) {
                self.metadata(now, reply, request, out);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::broker::rig::Rig;
    use crate::limits::FIRST_LEADER_MS_MAX;
    use crate::protocol::ErrorCode;
    use crate::protocol::messages::create_topics::CreateTopicsRequest;
    use crate::protocol::messages::create_topics::request::Topics as NewTopic;
    use crate::protocol::messages::metadata::request::Topics;
    use crate::protocol::messages::metadata::{MetadataRequest, MetadataResponse};

    const VERSION: i16 = 12;

    fn all() -> MetadataRequest {
        MetadataRequest { topics: None, ..MetadataRequest::default() }
    }

    fn one(name: &str) -> MetadataRequest {
        let topic = Topics { name: Some(name.into()), ..Topics::default() };
        MetadataRequest { topics: Some(vec![topic]), ..MetadataRequest::default() }
    }

    fn code(answer: &MetadataResponse) -> i16 {
        answer.topics[0].partitions[0].error_code
    }

    /// A broker with the topic `old`, and `new` whose log can't finish its election before the disk goes on.
    fn with_new_topic() -> Rig {
        let mut rig = Rig::new();
        rig.topic("old", 1, &[]);
        rig.partitions_stall = true;
        let new = NewTopic { name: "new".into(), num_partitions: 1, replication_factor: 1, ..NewTopic::default() };
        let asked = rig.send(&CreateTopicsRequest { topics: vec![new], timeout_ms: 1000, ..CreateTopicsRequest::default() }, 7);
        rig.advance(50);
        assert_eq!(rig.answer::<CreateTopicsRequest>(asked, 7).expect("the controller goes on").topics[0].error_code, 0);
        rig
    }

    #[test]
    fn a_created_topic_is_shown_with_its_leader() {
        for request in [all(), one("new")] {
            let mut rig = with_new_topic();
            let asked = rig.send(&request, VERSION);
            rig.advance(100);
            assert!(rig.answer::<MetadataRequest>(asked, VERSION).is_none());
            rig.release_fsyncs();
            rig.advance(100);
            let answer = rig.answer::<MetadataRequest>(asked, VERSION).expect("there is a leader");
            assert!(answer.topics.iter().all(|topic| topic.partitions[0].leader_id == 1), "{:?}", answer.topics);
        }
    }

    #[test]
    fn other_topics_are_shown_at_once() {
        let mut rig = with_new_topic();
        assert_eq!(code(&rig.ask(&one("old"), VERSION)), 0);
    }

    #[test]
    fn patience_for_a_first_leader_ends_and_does_not_begin_again() {
        let mut rig = with_new_topic();
        let asked = rig.send(&one("new"), VERSION);
        rig.advance(FIRST_LEADER_MS_MAX);
        let answer = rig.answer::<MetadataRequest>(asked, VERSION).expect("it has waited long enough");
        assert_eq!(code(&answer), ErrorCode::LeaderNotAvailable.code());
        assert_eq!(code(&rig.ask(&one("new"), VERSION)), ErrorCode::LeaderNotAvailable.code());
    }

    #[test]
    fn nobody_waits_for_a_client_that_is_gone() {
        let mut rig = with_new_topic();
        let asked = rig.send(&one("new"), VERSION);
        rig.close();
        assert_eq!(rig.broker.parking.len(), 0);
        rig.release_fsyncs();
        rig.advance(100);
        assert!(rig.answer::<MetadataRequest>(asked, VERSION).is_none());
    }
}
