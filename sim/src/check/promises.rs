//! Checks that a broker sends a vote or an acknowledgement only after the state behind it is on disk. I6 covers frames to peers,
//! and I7 covers replies to clients.
//!
//! - I6: a broker sends nothing that depends on unsynced state: no vote, no acknowledgement, no new term.
//! - I7: when an acks=all reply leaves, a quorum of disks holds the record durably.
//!
//! These checks find an early promise at once, long before a crash turns it into a loss.

use super::breach::{Breach, breach};
use super::log_mirror::{EntrySeen, NodeMirror};
use super::watch::Watch;
use crate::batch::{crc_of, crc32c};
use crate::disk::SimDisk;
use crate::wire;
use bytes::Bytes;
use ottla_core::ids::{Index, LogId, Offset, Term, TopicId};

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
    let log_id = |label: &String| disk.inventory().logs.into_iter().find(|log_id| disk.label(*log_id) == Some(label));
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
        Note::ProduceAll { .. } | Note::Other => Ok(()),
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
        let holders = durable_holders(watch, disks, &label, Offset(answer.base_offset), batch.crc);
        // An answer may leave after its replica has moved away.
        let log_id =
            (0..disks.len()).find_map(|at| watch.mirror(at).logs().find(|log_id| disks[at].label(*log_id) == Some(&label)));
        if !batch.is_mortal && !log_id.is_some_and(|log_id| watch.is_quorum(log_id, |broker| holders.contains(&broker))) {
            return breach(
                "I7",
                format!(
                    "A broker answers acks=all when a majority of the voters has the record, but broker {node} acknowledged offset {} of \
                     {label}, and only brokers {holders:?} have it on disk.",
                    answer.base_offset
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

/// A raft message in a peer frame (`core/src/raft/frame.rs` draws the format).
#[derive(Clone, Copy, Debug)]
struct RaftMessage {
    kind: u8,
    is_rejected: bool,
    log_id: LogId,
    term: Term,
    index: Index,
    /// The sender's epoch of the members.
    epoch: u64,
}

const FRAME_HEADER: usize = 8;
const RAFT_HEADER: usize = 64;
const OTHER_HEADER: usize = 8;
const APPEND_RESPONSE: u8 = 4;
const VOTE: u8 = 5;
const VOTE_RESPONSE: u8 = 6;
const HEARTBEAT_RESPONSE: u8 = 9;
const TIMEOUT_NOW: u8 = 14;
const PRE_VOTE: u8 = 17;
const PRE_VOTE_RESPONSE: u8 = 18;

fn messages(frame: &[u8]) -> impl Iterator<Item = RaftMessage> {
    let size = frame.get(4..8).map_or(0, |b| u32::from_le_bytes(b.try_into().expect("four bytes")));
    let end = FRAME_HEADER + usize::try_from(size).unwrap_or(0);
    let mut at = FRAME_HEADER;
    std::iter::from_fn(move || {
        while *frame.get(at).filter(|_| at < end)? != 1 {
            at += OTHER_HEADER;
        }
        let header = frame.get(at..at + RAFT_HEADER)?;
        at += RAFT_HEADER;
        let long = |from: usize| u64::from_le_bytes(header[from..from + 8].try_into().expect("eight bytes"));
        Some(RaftMessage {
            kind: header[1],
            is_rejected: header[2] & 1 != 0,
            log_id: LogId(long(8)),
            term: Term(long(16)),
            index: Index(long(24)),
            epoch: long(if matches!(header[1], VOTE | VOTE_RESPONSE | PRE_VOTE | PRE_VOTE_RESPONSE) { 56 } else { 48 }),
        })
    })
}

/// I6, when a frame leaves a broker.
pub(crate) fn check_frame(watch: &mut Watch, node: usize, to: usize, frame: &[u8]) -> Result<(), Breach> {
    for message in messages(frame) {
        if message.kind == PRE_VOTE || message.kind == PRE_VOTE_RESPONSE {
            continue;
        }
        watch.counters.promises += 1;
        let RaftMessage { log_id, term, index, .. } = message;
        let (promised_term, promised_vote) = watch.promised(node, log_id).map_or((Term::default(), None), |p| (p.term, p.vote));
        let durable_term = watch.durable_term(node, log_id);
        match message.kind {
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
    let number = |at: usize| frame.get(at..at + 4).map_or(0, |b| u32::from_le_bytes(b.try_into().expect("four bytes")));
    let size = |at: usize| usize::try_from(number(at)).unwrap_or(0);
    let end = FRAME_HEADER + size(4);
    let (mut at, mut payload) = (FRAME_HEADER, end);
    while let Some(tag) = frame.get(at).filter(|_| at < end) {
        let length = size(at + 4);
        let is_append = *tag == 1 && frame.get(at + 1) == Some(&3);
        let mut run = frame.get(payload..payload + length).unwrap_or_default();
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
        payload += length;
        at += if *tag == 1 { RAFT_HEADER } else { OTHER_HEADER };
    }
    Ok(())
}

fn kind_name(kind: u8) -> String {
    let name = match kind {
        3 => "append",
        APPEND_RESPONSE => "append-response",
        VOTE => "vote",
        VOTE_RESPONSE => "vote-response",
        7 => "snapshot",
        8 => "heartbeat",
        HEARTBEAT_RESPONSE => "heartbeat-response",
        TIMEOUT_NOW => "timeout-now",
        PRE_VOTE => "pre-vote",
        PRE_VOTE_RESPONSE => "pre-vote-response",
        other => return format!("message {other}"),
    };
    name.into()
}

/// Describes a frame in a few words.
pub(crate) fn brief(frame: &[u8]) -> String {
    let mut text = format!("{} bytes", frame.len());
    for m in messages(frame) {
        let no = if m.is_rejected { " no" } else { "" };
        text.push_str(&format!(" [{} g{} t{} i{} e{}{no}]", kind_name(m.kind), m.log_id, m.term, m.index, m.epoch));
    }
    let headers = frame.get(4..8).map_or(0, |b| u32::from_le_bytes(b.try_into().expect("four bytes")));
    let payload = frame.get(FRAME_HEADER + usize::try_from(headers).unwrap_or(0)..).unwrap_or_default();
    if payload.len() >= 61 {
        text.push_str(&format!(" first crc {:08x}", crate::batch::crc_of(payload)));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch;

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
