//! Describes a frame between two brokers in one sentence. `core/replica/src/raft/frame.rs` draws the format.

use super::batches;
use super::journal::Kind;
use super::names::Names;
use crate::check::frame::{self, Message, RaftMessage};
use ottla_core::ids::LogId;
use ottla_core::raft::MessageKind;

/// A sentence names so many messages of a frame, and counts the others.
const MESSAGES_MAX: usize = 3;

/// A frame in words.
pub(crate) struct Described<'a> {
    pub(crate) kind: Kind,
    /// Its messages, as the object of "sends" or "receives".
    pub(crate) text: String,
    pub(crate) logs: Vec<LogId>,
    /// The batches of its appends.
    pub(crate) entries: Vec<(LogId, &'a [u8])>,
}

pub(crate) fn describe<'a>(bytes: &'a [u8], names: &Names) -> Described<'a> {
    let (mut parts, mut logs, mut entries) = (Vec::new(), Vec::new(), Vec::new());
    for (message, payload) in frame::messages(bytes) {
        parts.push(match message {
            Message::Raft(raft) => {
                logs.push(raft.log_id);
                if raft.kind == frame::APPEND {
                    entries.push((raft.log_id, payload));
                }
                of_raft(&raft, payload, &names.log(raft.log_id))
            }
            Message::Other(kind) => {
                logs.extend((kind == MessageKind::Controller.number()).then_some(LogId::CONTROLLER));
                (Kind::Message, of_module(kind).to_string())
            }
        });
    }
    logs.sort_unstable();
    logs.dedup();
    // Heartbeats come last, so that they never push a vote or an append out of the sentence.
    parts.sort_by_key(|(kind, _)| std::cmp::Reverse(*kind));
    parts.dedup();
    let mut text = parts.iter().take(MESSAGES_MAX).map(|(_, text)| text.as_str()).collect::<Vec<_>>().join("; ");
    if parts.len() > MESSAGES_MAX {
        text += &format!("; and {} more", parts.len() - MESSAGES_MAX);
    }
    Described { kind: parts.first().map_or(Kind::Message, |(kind, _)| *kind), text, logs, entries }
}

fn of_raft(message: &RaftMessage, payload: &[u8], log: &str) -> (Kind, String) {
    let RaftMessage { term, index, commit, .. } = message;
    let answer = if message.is_rejected { "no" } else { "yes" };
    match message.kind {
        frame::APPEND if payload.is_empty() => (Kind::Message, format!("the commit index {commit} of {log}, term {term}")),
        frame::APPEND => (Kind::Append, format!("{} of {log}, term {term}", batches::describe(payload))),
        frame::APPEND_RESPONSE if message.is_rejected => {
            (Kind::Message, format!("a refusal of the entries after index {index} of {log}, term {term}"))
        }
        frame::APPEND_RESPONSE => (Kind::Message, format!("an acknowledgement of {log} up to index {index}, term {term}")),
        frame::VOTE => (Kind::Vote, format!("a request for a vote in {log}, term {term}")),
        frame::VOTE_RESPONSE if message.is_rejected => (Kind::Vote, format!("a refusal to vote in {log}, term {term}")),
        frame::VOTE_RESPONSE => (Kind::Vote, format!("a vote in {log}, term {term}")),
        frame::PRE_VOTE => (Kind::Vote, format!("a request for a pre-vote in {log}, term {term}")),
        frame::PRE_VOTE_RESPONSE => (Kind::Vote, format!("the answer {answer} to a pre-vote in {log}, term {term}")),
        frame::SNAPSHOT => (Kind::Log, format!("a snapshot of {log} up to index {index}, term {term}")),
        frame::HEARTBEAT => (Kind::Heartbeat, format!("a heartbeat of {log}, term {term}")),
        frame::HEARTBEAT_RESPONSE => (Kind::Heartbeat, format!("the answer to a heartbeat of {log}, term {term}")),
        frame::TIMEOUT_NOW => (Kind::Vote, format!("an order to take over {log}, term {term}")),
        other => (Kind::Message, format!("a message of type {other} about {log}")),
    }
}

fn of_module(kind: u8) -> &'static str {
    match MessageKind::of(kind) {
        Some(MessageKind::Controller) => "a message between a broker and the controller",
        Some(MessageKind::Leaders) => "news about leaders",
        Some(MessageKind::Elections) => "a message about the election of preferred leaders",
        Some(MessageKind::Copy) => "a message about the copy of a snapshot",
        Some(MessageKind::Repair) => "a message about the repair of damage",
        Some(MessageKind::Recall) => "a message about the promises on a lost disk",
        Some(MessageKind::GroupLag) => "a message about the lag of groups",
        Some(MessageKind::Share) => "a message about share groups",
        Some(MessageKind::Markers) => "a message about the markers of transactions",
        Some(MessageKind::Verification) => "a message that verifies a transaction",
        Some(MessageKind::Compaction) => "a message about compaction",
        Some(MessageKind::Members) => "a message about the replicas of a log",
        Some(MessageKind::Joining) => "a message about the search for the controller, or about a graceful stop",
        Some(MessageKind::Sizes) => "the sizes of partitions",
        Some(MessageKind::UncleanElections) => "a message about an unclean election",
        Some(MessageKind::LogStart) => "the start of a log, for a full follower",
        Some(MessageKind::Sleep) => "a sign of life, or news of a sleeping partition",
        Some(MessageKind::Offline) => "the replicas whose data folder has failed",
        None => "a message of an unknown kind",
    }
}
