//! The requests about the offsets of share groups that must know where logs begin and end. Only their leaders know that.
//!
//! DescribeShareGroupOffsets asks them after the coordinator. AlterShareGroupOffsets asks them before, and changes nothing if an
//! offset is beyond the end of its log. The group would skip every record that producers write up to that offset.

use super::calls::Purpose;
use super::message::Question;
use crate::api::describe_share_group_offsets::OffsetsReport;
use crate::api::questions::Questions;
use crate::api::{CoordinatorJob, ReplyTo, alter_share_group_offsets};
use crate::broker::Broker;
use crate::broker::parking::Parked;
use crate::broker::work::Work;
use crate::coordinator::group::Client;
use crate::ids::LogId;
use crate::output::Outputs;
use crate::sorted::SortedMap;
use crate::time::Now;
use core::ops::Range;

/// A request that waits for leaders.
#[derive(Debug)]
pub(crate) enum AwaitedEnds {
    Describe(OffsetsReport),
    Alter(Reset),
}

/// An AlterShareGroupOffsets request that the coordinator has not seen yet.
#[derive(Debug)]
pub(crate) struct Reset {
    pub(in crate::broker) client: Client,
    pub(in crate::broker) job: Box<CoordinatorJob>,
    pub(in crate::broker) questions: Questions,
    /// The start offsets that are not checked yet.
    pub(in crate::broker) open: SortedMap<LogId, i64>,
}

impl Broker {
    /// Parks a request, and asks the leaders of its logs. It must have at least one.
    pub(in crate::broker) fn ask_for_ends(&mut self, now: Now, reply: ReplyTo, awaited: AwaitedEnds) {
        let logs: Vec<LogId> = match &awaited {
            AwaitedEnds::Describe(report) => report.open.keys().copied().collect(),
            AwaitedEnds::Alter(reset) => reset.open.keys().copied().collect(),
        };
        let request = self.parking.park(Parked { reply, deadline: None, work: Work::ShareLag(Box::new(awaited)) });
        for log_id in logs {
            self.call(now, log_id, Question::End, Purpose::Lag { request });
        }
    }

    /// A leader has named the offsets of its log. `None`: no leader has answered in time.
    pub(super) fn log_end_known(&mut self, now: Now, request: u64, log_id: LogId, log: Option<Range<i64>>, out: &mut Outputs) {
        let name = self.named_partition(log_id).map_or_else(|| self.label(log_id), |(topic, number)| format!("{topic}-{number}"));
        let Some(Parked { reply, work: Work::ShareLag(awaited), .. }) = self.parking.get_mut(request) else { return };
        match &mut **awaited {
            AwaitedEnds::Describe(report) => {
                report.settle(log_id, log);
                if report.open.is_empty() {
                    reply.answer(&report.response, out);
                    self.parking.take(request);
                }
            }
            AwaitedEnds::Alter(reset) => {
                let start = reset.open.remove(&log_id).unwrap_or(0);
                if let Some(refusal) = alter_share_group_offsets::refusal(&name, start, log.map(|log| log.end)) {
                    reply.answer(&refusal, out);
                    self.parking.take(request);
                } else if reset.open.is_empty()
                    && let Some(Parked { reply, work: Work::ShareLag(awaited), .. }) = self.parking.take(request)
                    && let AwaitedEnds::Alter(Reset { client, job, questions, .. }) = *awaited
                {
                    self.ask_questions(now, reply, &client, job, questions, out);
                }
            }
        }
    }
}
