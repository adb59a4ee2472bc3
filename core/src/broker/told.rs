//! Delivers results from a log, the disk or the controller to the request or coordinator that asked. Every result passes through
//! [`Broker::told`].

use super::Broker;
use super::markers::Marker;
use crate::controller::ControllerResponse;
use crate::coordinator::transaction::Producer;
use crate::disk::ReadBytes;
use crate::ids::LogId;
use crate::log::TimeSearched;
use crate::output::Outputs;
use crate::partition::{AppendEnd, Asker};
use crate::time::Now;

/// An outcome.
#[derive(Debug)]
pub(super) enum Told {
    /// How an append to this log ended.
    Append(LogId, AppendEnd),
    /// Bytes of a log.
    Read(ReadBytes),
    /// The end of a search by time.
    Searched(TimeSearched),
    /// The controller's answer.
    Controller(ControllerResponse),
}

impl Broker {
    /// Tells an asker the outcome. One that is gone needs none.
    pub(super) fn told(&mut self, now: Now, asker: Asker, what: Told, out: &mut Outputs) {
        match asker {
            Asker::Request { number, part } => {
                if matches!(what, Told::Controller(ControllerResponse::AlterConfigs(_))) {
                    // The client may create a topic right after it has cordoned a folder.
                    self.tell_folder_rules(out);
                }
                self.request_told(now, number, part, what, out);
            }
            Asker::Coordinator { log_id, number } => self.coordinator_told(now, log_id, number, what, out),
            Asker::GroupLag { from, log_id, offset } => match what {
                Told::Read(data) => self.group_lag_read((from, log_id, offset), &data, out),
                Told::Searched(found) => self.group_lag_searched((from, log_id, offset), found, out),
                Told::Append(..) | Told::Controller(_) => unreachable!("the lag needs reads and searches only: {what:?}"),
            },
            Asker::Marker { from, producer_id, producer_epoch, time_ms } => match what {
                Told::Append(log_id, end) => {
                    let producer = Producer { id: producer_id, epoch: producer_epoch };
                    self.marker_appended(from, Marker { log_id, producer, time_ms }, end);
                }
                Told::Read(_) | Told::Searched(_) | Told::Controller(_) => unreachable!("markers are appended only: {what:?}"),
            },
            Asker::Share { number } => self.share_told(now, number, what, out),
            Asker::TopicsNeeded => match what {
                Told::Controller(response) => {
                    self.control.changes.topics(None, &response);
                    self.note_refused_topic(response);
                }
                Told::Append(..) | Told::Read(_) | Told::Searched(_) => unreachable!("the controller creates topics: {what:?}"),
            },
        }
    }
}
