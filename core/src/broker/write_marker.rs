//! Appends a marker, the batch that ends a transaction in a partition.
//!
//! In most partitions, a transaction marker is a batch like any other. But a partition of `__consumer_offsets` may have offset
//! commits of the transaction, and the marker commits or aborts them. So the broker passes the marker to the group coordinator at
//! the moment when it appends the marker.
//!
//! Invariant: the group coordinator learns of a transaction marker if and only if the marker is appended to its
//! `__consumer_offsets` partition. The partition may refuse a marker, depending on its producer state. So the broker first
//! appends all pending batches, which updates that state, and checks the marker against it. Only an accepted marker reaches the
//! coordinator.

use super::Broker;
use super::told::Told;
use crate::ids::LogId;
use crate::log::ProducerEntry;
use crate::output::Outputs;
use crate::partition::{Acks, AppendEnd, Asker, Source, Verdict};
use crate::protocol::ErrorCode;
use crate::record::{CheckedBatch, EndMarker};
use crate::time::Now;

impl Broker {
    /// Appends a marker to a log that this broker leads. The asker hears when it is committed, or why it never will be.
    ///
    /// Does not check free disk space and replicas in sync, as [`Broker::append`].
    pub(super) fn write_marker(&mut self, now: Now, log_id: LogId, marker: EndMarker, asker: Asker, out: &mut Outputs) {
        let batch = marker.to_batch(self.marker_time(log_id, marker.producer_id, &asker));
        self.verification.transaction_ended(log_id, marker.producer_id);
        if self.local.partitions.get(log_id).is_some_and(|partition| partition.is_importing()) {
            return self.skip_marker(now, log_id, marker.producer_id, asker, out);
        }
        self.propose_now(now, log_id, out);
        match self.tell_coordinator(log_id, &marker, &batch, asker) {
            Ok(asker) => {
                self.append(log_id, batch, Acks::All, asker);
                self.propose_now(now, log_id, out);
            }
            Err(end) => self.told(now, asker, Told::Append(log_id, end), out),
        }
    }

    /// The timestamp of a marker: when the coordinator decided the end. An administrator's marker comes right after the one before it.
    /// By this broker's clock it could look later than the coordinator's next one, which the log would then take for a repetition.
    fn marker_time(&self, log_id: LogId, producer_id: i64, asker: &Asker) -> i64 {
        if let Asker::Marker { time_ms, .. } = asker {
            return *time_ms;
        }
        let status = self.local.partitions.producers(log_id).and_then(|producers| producers.status(producer_id));
        status.and_then(|status| status.ended).map_or(-1, |ended| ended.marker.timestamp_ms.saturating_add(1))
    }

    /// If the log has a coordinator and takes the marker, the coordinator waits for the commit, and the asker after it. An error: the
    /// asker has to hear this instead.
    fn tell_coordinator(
        &mut self,
        log_id: LogId,
        marker: &EndMarker,
        batch: &CheckedBatch,
        asker: Asker,
    ) -> Result<Asker, AppendEnd> {
        let lost = AppendEnd::Lost(ErrorCode::NotLeaderOrFollower);
        let place = self.local.replicas.next_place(log_id).map_err(|_| lost)?;
        let partition = self.local.partitions.get(log_id).ok_or(lost)?;
        let Some(topic) = self.local.controller.state().topic_by_id(partition.topic) else { return Ok(asker) };
        if Broker::host_of(&topic.name).is_none() {
            return Ok(asker);
        }
        let entry = ProducerEntry::of(place.index, &batch.header, &batch.bytes).ok_or(lost)?;
        match (partition.producers().judge(&entry, Source::of(&asker), self.config.mutant), asker) {
            (Verdict::New, _) => {
                let number = self.control.coordinators.append_marker(&topic.name, log_id, marker).map_err(AppendEnd::Lost)?;
                self.control.coordinators.markers.insert((log_id, number), asker);
                Ok(Asker::Coordinator { log_id, number })
            }
            // The log would take it from an administrator, and the coordinator would not know.
            (Verdict::Repeated(first), Asker::Request { .. }) => {
                Err(AppendEnd::Done { base_offset: first.base_offset, repeated_ms: Some(first.timestamp_ms) })
            }
            (Verdict::Repeated(_), _) => Ok(asker),
            (Verdict::Refused(error), _) => Err(AppendEnd::Refused(error)),
        }
    }
}
