//! Reads the state that a simulated broker holds for each of its logs, such as Raft term, commit index and high watermark. The
//! simulator's checks compare this state with the disks and with other brokers.

use ottla_core::Broker;
use ottla_core::ids::{Index, LogId, Offset, Term};
use ottla_core::log::ProducerTable;
use ottla_core::raft::Role;
use ottla_core::random::keyed;

/// One log as its broker sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LogSeen {
    /// The log.
    pub(crate) log_id: LogId,
    /// The epoch of its members.
    pub(crate) members_epoch: u64,
    /// Current term.
    pub(crate) term: Term,
    /// Whether this broker leads.
    pub(crate) is_leader: bool,
    /// Its commit index.
    pub(crate) commit: Index,
    /// Hash of all entries up to the commit index.
    pub(crate) commit_chain: u64,
    /// The last durable index.
    pub(crate) persisted: Index,
    /// Last index in its log.
    pub(crate) last_index: Index,
    /// The high watermark.
    pub(crate) high_watermark: Offset,
    /// Offset of the next record.
    pub(crate) log_end: Offset,
    /// First offset that consumers can read.
    pub(crate) log_start: Offset,
    /// Digest of the state that follows from committed entries: the producers, 0 for none. For the controller's log: the cluster
    /// metadata.
    pub(crate) producers: u64,
}

/// Reads the claims of a broker about all its logs. Takes the digest from `seen`, its last claims, for logs without a new commit.
pub(crate) fn look(broker: &Broker, seen: &[LogSeen], into: &mut Vec<LogSeen>) {
    into.clear();
    for view in broker.log_views() {
        let known = seen.get(into.len()).filter(|known| (known.log_id, known.commit) == (view.log_id, view.commit));
        into.push(LogSeen {
            log_id: view.log_id,
            members_epoch: view.members_epoch,
            term: view.term,
            is_leader: view.role == Role::Leader,
            commit: view.commit,
            commit_chain: view.commit_chain,
            persisted: view.persisted,
            last_index: view.last_index,
            high_watermark: view.high_watermark,
            log_end: view.log_end,
            log_start: view.log_start,
            producers: known.map_or_else(|| producers(broker, view.log_id), |known| known.producers),
        });
    }
}

/// Digest of the state that follows from the committed entries of a log; 0 for no state.
pub(crate) fn producers(broker: &Broker, log_id: LogId) -> u64 {
    if log_id == LogId::CONTROLLER {
        return crate::batch::crc32c(&broker.cluster().encode()).into();
    }
    broker.producers(log_id).map_or(0, digest)
}

fn digest(producers: &ProducerTable) -> u64 {
    let bits = |number: i64| u64::from_ne_bytes(number.to_ne_bytes());
    producers.iter().fold(0, |digest, (producer, window)| {
        let status = window.status();
        let digest = keyed(digest, &[bits(producer), bits(i64::from(status.epoch)), bits(window.heard_ms())]);
        let open_from = status.open_from.unwrap_or(Offset::NONE);
        let ended = status.ended.map_or([0; 2], |end| [end.marker.index.0, bits(end.coordinator_epoch.into())]);
        let digest = keyed(digest, &[bits(open_from.0), ended[0], ended[1]]);
        window.newest_first().fold(digest, |digest, batch| {
            let sequences = [bits(i64::from(batch.sequence_first)), bits(i64::from(batch.sequence_last))];
            keyed(digest, &[batch.index.0, bits(batch.base_offset.0), sequences[0], sequences[1], bits(batch.timestamp_ms)])
        })
    })
}
