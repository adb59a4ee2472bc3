//! Checks that a broker sends a vote or an acknowledgement only after it has fsynced the state that the message reports. A
//! failure names one of two numbered invariants:
//! - I6: a broker sends another broker no vote, acknowledgement or new Raft term that depends on unsynced state.
//! - I7: when a broker answers a produce request with acks=all, a majority of the replicas has the record on disk.
//!
//! If a broker sends a vote or an acknowledgement before its fsync, the simulation fails at that moment. The simulator need not
//! wait for a crash that turns the mistake into lost data.

use super::breach::{Breach, breach};
use super::frame::{
    APPEND, APPEND_RESPONSE, HEARTBEAT, HEARTBEAT_RESPONSE, Message, PRE_VOTE, PRE_VOTE_RESPONSE, RaftMessage, SNAPSHOT,
    TIMEOUT_NOW, VOTE, VOTE_RESPONSE, messages,
};
use super::log_mirror::{EntrySeen, NodeMirror};
use super::watch::Watch;
use crate::batch::{crc_of, crc32c};
use crate::disk::SimDisk;
use crate::wire;
use bytes::Bytes;
use ottla_core::ids::{LogId, Offset, Term, TopicId};

/// One batch of a produce request.
#[derive(Clone, Debug)]
pub(crate) struct Asked {
    /// Topic by name.
    pub(crate) topic: String,
    /// The topic's id, as the client knows it.
    pub(crate) id: TopicId,
    /// Partition.
    pub(crate) partition: i32,
    /// CRC of the batch.
    pub(crate) crc: u32,
    /// Whether a client may delete the topic. Replicas may then be gone when the reply leaves.
    pub(crate) is_mortal: bool,
    /// Whether a bit of it was flipped on the way.
    pub(crate) is_damaged: bool,
}

/// Facts about a request, for the check of its answer.
#[derive(Clone, Debug)]
pub(crate) enum Note {
    /// Nothing to check.
    Other,
    /// A request for Metadata.
    Metadata {
        /// Its version.
        version: i16,
    },
    /// A produce request with acks=all.
    ProduceAll {
        /// Its version.
        version: i16,
        /// Its batches.
        asked: Vec<Asked>,
    },
    /// ListOffsets for the latest offset of a partition. Clients never delete its topic.
    Latest {
        /// Its version.
        version: i16,
        /// Name of the partition's folder.
        label: String,
    },
    /// ListOffsets to the leader of an epoch for the newest record of such a partition.
    Newest {
        /// Its version.
        version: i16,
        /// Name of the partition's folder.
        label: String,
        /// The epoch.
        epoch: i32,
    },
    /// OffsetForLeaderEpoch to the leader of an epoch for the end of another epoch of such a partition.
    EpochEnd {
        /// Its version.
        version: i16,
        /// Name of the partition's folder.
        label: String,
        /// The leader's epoch.
        epoch: i32,
        /// The other epoch.
        asked: i32,
    },
}

/// I18, I20 and I21, when an answer leaves a broker.
pub(crate) fn check_told(watch: &mut Watch, node: usize, disk: &SimDisk, note: &Note, frame: Bytes) -> Result<(), Breach> {
    let log_id = |label: &String| disk.logs_called(label).next();
    match note {
        Note::Latest { version, label } => match (log_id(label), wire::list_offsets_answer(frame, *version)) {
            (Some(log_id), Ok(Some(told))) if told.error == 0 && told.epoch >= 0 => {
                watch.latest_told(node, log_id, told.epoch, told.offset)
            }
            _ => Ok(()),
        },
        Note::Newest { version, label, epoch } => match (log_id(label), wire::list_offsets_answer(frame, *version)) {
            (Some(log_id), Ok(Some(told))) if told.error == 0 => {
                watch.newest_told(node, log_id, *epoch, told.offset, told.timestamp)
            }
            _ => Ok(()),
        },
        Note::EpochEnd { version, label, epoch, asked } => match (log_id(label), wire::epoch_end_answer(frame, *version)) {
            (Some(log_id), Ok(Some((0, found, end)))) => watch.epoch_end_told(node, log_id, *epoch, *asked, (found, end)),
            _ => Ok(()),
        },
        Note::ProduceAll { .. } | Note::Metadata { .. } | Note::Other => Ok(()),
    }
}

/// I7, when an answer leaves a broker.
pub(crate) fn check_reply(watch: &Watch, node: usize, disks: &[&SimDisk], note: &Note, frame: Bytes) -> Result<(), Breach> {
    let Note::ProduceAll { version, asked } = note else { return Ok(()) };
    let Ok(answers) = wire::produce_answers(frame, *version) else {
        return breach(
            "codec",
            format!("Responses are well formed, but clients can't decode broker {node}'s answer to Produce."),
        );
    };
    for answer in answers.into_iter().filter(|a| a.error == 0) {
        let batch = asked.iter().find(|a| {
            a.partition == answer.partition && (a.topic == answer.topic || (answer.topic.is_empty() && a.id == answer.id))
        });
        let Some(batch) = batch else {
            return breach(
                "codec",
                format!(
                    "A response names only requested partitions, but broker {node} named {}-{}.",
                    answer.topic, answer.partition
                ),
            );
        };
        let label = format!("{}-{}", batch.topic, batch.partition);
        if batch.is_damaged {
            return breach(
                "batch-crc",
                format!(
                    "Brokers refuse a batch with a wrong CRC, but broker {node} acknowledged one of {label} at offset {}.",
                    answer.base_offset
                ),
            );
        }
        // The answer to an import has the offset after its last batch.
        let offset = Offset(answer.base_offset - i64::from(label == crate::importer::IMPORTED_LABEL));
        let holders = durable_holders(watch, disks, &label, offset, batch.crc);
        // An answer may leave after its replica has moved away.
        let log_id =
            (0..disks.len()).find_map(|at| watch.mirror(at).logs().find(|log_id| disks[at].label(*log_id) == Some(&label)));
        if !batch.is_mortal && !log_id.is_some_and(|log_id| watch.is_quorum(log_id, |broker| holders.contains(&broker))) {
            return breach(
                "I7",
                format!(
                    "A broker answers acks=all when a majority of the voters has the record, but broker {node} acknowledged offset {} of \
                     {label}, and {} it on disk.",
                    answer.base_offset,
                    if holders.is_empty() { "no broker has".into() } else { format!("only brokers {holders:?} have") }
                ),
            );
        }
    }
    Ok(())
}

/// Brokers that have a batch with this CRC on disk, at this offset of the partition with this folder name.
fn durable_holders(watch: &Watch, disks: &[&SimDisk], label: &str, offset: Offset, crc: u32) -> Vec<usize> {
    let is_called = |log_id: LogId| disks.iter().any(|disk| disk.label(log_id) == Some(label));
    let holds = |mirror: &NodeMirror| {
        mirror.logs().filter(|log_id| is_called(*log_id)).filter_map(|log_id| mirror.log(log_id)).any(|log| {
            let held = log.entry_of_offset(offset);
            let is_held = |(_, entry, durable): (_, EntrySeen, bool)| durable && entry.crc == crc && entry.base_offset == offset;
            log.is_offset_gone(offset) || held.is_some_and(is_held)
        })
    };
    let is_holder = |node: &usize| holds(watch.mirror(*node)) || watch.lost(*node).is_some_and(holds);
    (0..disks.len()).filter(is_holder).collect()
}

/// I2: the entries of an append follow the entry that it names. The follower would store them under other indexes.
fn check_append(watch: &Watch, node: usize, append: &RaftMessage, batches: &[u8]) -> Result<(), Breach> {
    let RaftMessage { log_id, index, log_term, .. } = *append;
    let Some(offset) = batches.first_chunk().map(|bytes| Offset(i64::from_be_bytes(*bytes))) else { return Ok(()) };
    match watch.mirror(node).log(log_id).and_then(|log| log.entry(index)) {
        Some((named, _)) if named.term == log_term && named.offset_end != offset => breach(
            "I2",
            format!(
                "An append continues the entry that it names, but broker {node} sends offset {offset} after index {index} of log \
                 {log_id}, which ends at offset {}.",
                named.offset_end
            ),
        ),
        Some(_) | None => Ok(()),
    }
}

/// I6, when a frame leaves a broker.
pub(crate) fn check_frame(watch: &mut Watch, node: usize, to: usize, frame: &[u8]) -> Result<(), Breach> {
    for (message, payload) in messages(frame) {
        let Message::Raft(message) = message else { continue };
        if message.kind == PRE_VOTE || message.kind == PRE_VOTE_RESPONSE {
            continue;
        }
        watch.counters.promises += 1;
        let RaftMessage { log_id, term, index, .. } = message;
        let (promised_term, promised_vote) = watch.promised(node, log_id).map_or((Term::default(), None), |p| (p.term, p.vote));
        let durable_term = watch.durable_term(node, log_id);
        match message.kind {
            APPEND => check_append(watch, node, &message, payload)?,
            TIMEOUT_NOW => watch.counters.handovers += 1,
            HEARTBEAT_RESPONSE if message.epoch > 0 => watch.confirmed(node, log_id, message.epoch)?,
            VOTE => watch.vote_asked(node, to, log_id, term, message.epoch),
            VOTE_RESPONSE if !message.is_rejected => watch.vote_granted(node, to, log_id, term)?,
            _ => {}
        }
        if term > durable_term {
            return breach(
                "I6",
                format!(
                    "A broker sends nothing that depends on unsynced state, but broker {node} sent {} of term {term} for log {log_id}, and its \
                     disk has term {durable_term}.",
                    kind_name(message.kind)
                ),
            );
        }
        let voted = promised_vote.filter(|_| promised_term == durable_term).and_then(|b| usize::try_from(b.0).ok());
        if message.kind == VOTE_RESPONSE && !message.is_rejected && term == durable_term && voted != Some(to) {
            return breach(
                "I6",
                format!(
                    "A vote is on disk before a broker sends it, but broker {node} gave broker {to} its vote for log {log_id} term {term}, and its \
                     disk has {voted:?}."
                ),
            );
        }
        if message.kind == APPEND_RESPONSE && !message.is_rejected {
            watch.acknowledged(node, to, log_id, term, index);
        }
        if message.kind == VOTE_RESPONSE && !message.is_rejected {
            watch.vote_told(node, to, log_id, term)?;
        }
        if message.kind == APPEND_RESPONSE && !message.is_rejected && term == durable_term {
            let is_durable = watch.mirror(node).log(log_id).map_or(index.0 <= 1, |log| log.is_durable_through(index));
            if !is_durable {
                return breach(
                    "I6",
                    format!(
                        "A broker acknowledges only entries on its disk, but broker {node} acknowledged index {index} of log {log_id} in term {term}, \
                         and its disk lacks a part of it."
                    ),
                );
            }
        }
    }
    Ok(())
}

/// A broker with a damaged disk must notice the damage when it reads, and never send damaged batches to others.
pub(crate) fn check_payload(node: usize, frame: &[u8]) -> Result<(), Breach> {
    for (message, mut run) in messages(frame) {
        let is_append = matches!(message, Message::Raft(RaftMessage { kind: APPEND, .. }));
        while is_append && run.len() >= 61 {
            let batch = 12 + usize::try_from(u32::from_be_bytes(run[8..12].try_into().expect("four bytes"))).unwrap_or(0);
            let whole = run.get(..batch).filter(|whole| whole.len() >= 61 && crc32c(&whole[21..]) == crc_of(whole));
            if whole.is_none() {
                let what = format!(
                    "A broker notices damage when it reads, but broker {node} sent a batch with a wrong CRC to another one."
                );
                return breach("bit-rot", what);
            }
            run = &run[batch..];
        }
    }
    Ok(())
}

fn kind_name(kind: u8) -> String {
    let name = match kind {
        APPEND => "append",
        APPEND_RESPONSE => "append-response",
        VOTE => "vote",
        VOTE_RESPONSE => "vote-response",
        SNAPSHOT => "snapshot",
        HEARTBEAT => "heartbeat",
        HEARTBEAT_RESPONSE => "heartbeat-response",
        TIMEOUT_NOW => "timeout-now",
        PRE_VOTE => "pre-vote",
        PRE_VOTE_RESPONSE => "pre-vote-response",
        other => return format!("message {other}"),
    };
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch;
    use crate::check::frame::{FRAME_HEADER, RAFT_HEADER};

    /// A frame with one append that carries these batches.
    fn append(payload: &[u8]) -> Vec<u8> {
        let mut frame = vec![1, 0, 0, 0];
        frame.extend(u32::try_from(RAFT_HEADER).expect("small").to_le_bytes());
        frame.extend([1, 3, 0, 0]);
        frame.extend(u32::try_from(payload.len()).expect("small").to_le_bytes());
        frame.resize(FRAME_HEADER + RAFT_HEADER, 0);
        frame.extend(payload);
        frame
    }

    #[test]
    fn a_damaged_batch_in_a_frame_is_noticed() {
        let mut payload = [batch::build(&[1], 1_000, 20), batch::build(&[2], 1_000, 50)].concat();
        assert_eq!(check_payload(0, &append(&payload)), Ok(()));
        *payload.last_mut().expect("not empty") ^= 1;
        assert_eq!(check_payload(0, &append(&payload)).map_err(|breach| breach.check), Err("bit-rot"));
    }
}
