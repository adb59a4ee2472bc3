//! Reads the state that a simulated broker holds for each of its logs, such as Raft term, commit index and high watermark. The
//! simulator's checks compare this state with the disks and with other brokers.

use ottla_core::Broker;
use ottla_core::ids::{Index, LogId, Offset, Term};
use ottla_core::log::ProducerTable;
use ottla_core::raft::{GroupRevision, Role};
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

/// The claims of one life of a broker about all its logs.
#[derive(Debug, Default)]
pub(crate) struct Views {
    /// The claims, ascending by log.
    pub(crate) logs: Vec<LogSeen>,
    /// For each claim, the revision of the replica that made it.
    revisions: Vec<GroupRevision>,
}

impl Views {
    /// Reads all claims of a broker.
    pub(crate) fn of(broker: &Broker) -> Views {
        let mut views = Views::default();
        views.look(broker);
        views
    }

    /// Makes the next look read everything.
    pub(crate) fn clear(&mut self) {
        self.logs.clear();
        self.revisions.clear();
    }

    /// Reads the claims of the replicas that may have changed. Keeps the digest of a log without a new commit.
    pub(crate) fn look(&mut self, broker: &Broker) {
        let mut count = 0;
        for (revision, raft) in broker.revised_replicas() {
            if self.revisions.get(count) != Some(&revision) {
                let Some(view) = raft.view_if_open() else { continue };
                let known = self.logs.get(count).filter(|known| (known.log_id, known.commit) == (view.log_id, view.commit));
                let seen = LogSeen {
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
                };
                put(&mut self.logs, count, seen);
                put(&mut self.revisions, count, revision);
            }
            count += 1;
        }
        self.logs.truncate(count);
        self.revisions.truncate(count);
    }
}

/// Replaces the element at `place`, or adds it at the end.
pub(crate) fn put<T>(list: &mut Vec<T>, place: usize, element: T) {
    match list.get_mut(place) {
        Some(known) => *known = element,
        None => list.push(element),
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
    let remote = producers.remote();
    let begin = remote.first_offset().map_or(0, |first| keyed(remote.bytes(), &[bits(first.0), bits(remote.end().0)]));
    producers.iter().fold(begin, |digest, (producer, window)| {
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
