//! Holds ListOffsets and DeleteRecords requests until the records that were acknowledged before them are committed.
//!
//! With acks=1 or acks=0, a producer goes on before its records are below the high watermark. A consumer that then seeks to the
//! end would still get them, and DeleteRecords would miss them. Kafka's only replica has no such gap, because it does not wait
//! for an fsync.
//!
//! A request waits for no record that is acknowledged after its arrival, and for at most [`crate::limits::COMMIT_WAIT_MS_MAX`].
//! It watches one partition at a time, in the same list as the Fetch requests.

use super::Broker;
use super::commit_wait::{AboutEnds, CommitWait};
use super::parking::Parked;
use super::work::Work;
use crate::api::ReplyTo;
use crate::api::fetch::Patience;
use crate::ids::LogId;
use crate::output::Outputs;
use crate::sorted::SortedSet;
use crate::time::Now;

impl Broker {
    /// Decides the request as soon as the acknowledged records of its partitions are committed.
    pub(super) fn after_commits(&mut self, now: Now, reply: ReplyTo, request: AboutEnds, out: &mut Outputs) {
        let awaited = request.awaited(&self.local.view_of(now, reply));
        if awaited.is_empty() {
            return self.decide_about_ends(now, reply, request, &SortedSet::new(), out);
        }
        let deadline = Some(now.monotonic.plus_ms(request.wait_ms()));
        let number =
            self.parking.park(Parked { reply, deadline, work: Work::Commits(Box::new(CommitWait { request, awaited })) });
        self.look_at_commits(now, number, Patience::Left, out);
    }

    /// Lets a waiting request watch its next partition, or decides it.
    pub(super) fn look_at_commits(&mut self, now: Now, number: u64, patience: Patience, out: &mut Outputs) {
        let Some(Parked { work: Work::Commits(wait), .. }) = self.parking.get_mut(number) else { return };
        wait.unwatch(number, &mut self.local.partitions);
        let view = self.local.view(now);
        while wait.awaited.pop_if(|batch| !batch.is_uncommitted(&view)).is_some() {}
        if let (Some(next), Patience::Left) = (wait.awaited.last(), patience) {
            self.local.partitions.get_mut(next.log_id).expect("this broker leads it").fetchers.insert(number);
        } else if let Some(Parked { reply, work: Work::Commits(wait), .. }) = self.parking.take(number) {
            let late = wait.awaited.iter().filter(|batch| batch.is_uncommitted(&view)).map(|batch| batch.log_id).collect();
            self.decide_about_ends(now, reply, wait.request, &late, out);
        }
    }

    /// The `late` logs have not committed in time. They get an error after which the client asks again.
    fn decide_about_ends(&mut self, now: Now, reply: ReplyTo, request: AboutEnds, late: &SortedSet<LogId>, out: &mut Outputs) {
        match request {
            AboutEnds::ListOffsets(request) => self.list_offsets(now, reply, request, late, out),
            AboutEnds::DeleteRecords(request) => self.delete_records(now, reply, request, late, out),
        }
    }
}
