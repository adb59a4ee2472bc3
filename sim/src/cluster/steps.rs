//! Classifies the outputs of a simulated broker into kinds of *steps*, such as a disk write or a vote. A test can then inject a
//! fault exactly between two kinds of steps.

use crate::check::frame::{
    APPEND, APPEND_RESPONSE, FRAME_HEADER, OTHER_HEADER, PRE_VOTE, PRE_VOTE_RESPONSE, RAFT_HEADER, SNAPSHOT, TAG_RAFT,
    TIMEOUT_NOW, VOTE, VOTE_RESPONSE,
};
use crate::tally::CONNECTIONS;
use ottla_core::disk::{DiskAction, FileName};
use ottla_core::output::Output;
use ottla_plan::Step;

/// The kind of an output. `None` if it reaches neither the disk nor the network: a fault before it equals a fault after it.
pub(super) fn step_of(output: &Output) -> Option<Step> {
    match output {
        Output::Peer { frame, .. } => Some(frame_step(frame.first()?)),
        Output::Disk(op) => Some(disk_step(&op.action)),
        Output::Reply { connection, frame, .. } => (frame.is_some() && connection.0 < CONNECTIONS).then_some(Step::Reply),
        Output::Close { .. } => Some(Step::Reply),
        Output::Search { .. } | Output::Compact(_) => Some(Step::Read),
        Output::Intakes(_)
        | Output::Security(_)
        | Output::ClusterBegun(_)
        | Output::Peers(_)
        | Output::Folders(_)
        | Output::Store(_)
        | Output::Halt(_)
        | Output::Stopped => None,
    }
}

fn disk_step(action: &DiskAction) -> Step {
    match action {
        DiskAction::Append { file, .. } => match file {
            FileName::Segment { .. } => Step::Write,
            FileName::Meta(_) => Step::WriteMeta,
            FileName::Producers { .. } | FileName::Index { .. } | FileName::Archive { .. } | FileName::Copy { .. } => {
                Step::WriteFile
            }
        },
        DiskAction::Read { .. } | DiskAction::Inspect { .. } => Step::Read,
        DiskAction::Overwrite { .. } => Step::WriteFile,
        DiskAction::CreateLog { .. } => Step::Create,
        DiskAction::Truncate { .. } => Step::Truncate,
        DiskAction::Rename { .. } => Step::Rename,
        DiskAction::Remove { .. } | DiskAction::RemoveLog { .. } => Step::Remove,
    }
}

/// A frame carries many messages, and the most important one decides its kind. `headers` is the first slice of the frame, which
/// has the headers of all messages (`core/replica/src/raft/frame.rs`).
fn frame_step(headers: &[u8]) -> Step {
    let (mut at, mut most) = (FRAME_HEADER, Step::Heartbeat);
    while let Some(&[tag, kind]) = headers.get(at..at + 2) {
        let step = match (tag, kind) {
            (TAG_RAFT, VOTE | PRE_VOTE | TIMEOUT_NOW) => Step::Campaign,
            (TAG_RAFT, VOTE_RESPONSE | PRE_VOTE_RESPONSE) => Step::Vote,
            (TAG_RAFT, APPEND_RESPONSE) => Step::Ack,
            (TAG_RAFT, APPEND | SNAPSHOT) => Step::Append,
            (TAG_RAFT, _) => Step::Heartbeat,
            _ => Step::Message,
        };
        most = most.min(step);
        at += if tag == TAG_RAFT { RAFT_HEADER } else { OTHER_HEADER };
    }
    most
}
