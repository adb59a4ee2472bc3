//! Shuffles the outputs of one pass of a broker's main loop. The broker must work with any order, except where
//! `ottla_core::output` requires one.

use super::n64;
use crate::dice::Draw;
use ottla_core::disk::{DiskAction, FileName};
use ottla_core::ids::BrokerId;
use ottla_core::output::{Output, PeerClass};

/// Outputs that keep their order among each other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Sequence {
    File(FileName),
    Lane(BrokerId, PeerClass),
}

fn sequence_of(output: &Output) -> Option<Sequence> {
    match output {
        Output::Disk(op) => match &op.action {
            DiskAction::Append { file, .. } => Some(Sequence::File(*file)),
            DiskAction::CreateLog { .. }
            | DiskAction::RemoveLog { .. }
            | DiskAction::Read { .. }
            | DiskAction::Inspect { .. }
            | DiskAction::Overwrite { .. }
            | DiskAction::Truncate { .. }
            | DiskAction::Rename { .. }
            | DiskAction::Remove { .. } => None,
        },
        Output::Peer { to, class, .. } => Some(Sequence::Lane(*to, *class)),
        Output::Reply { .. }
        | Output::Close { .. }
        | Output::Search { .. }
        | Output::Compact(_)
        | Output::Intakes(_)
        | Output::Security(_)
        | Output::ClusterBegun(_)
        | Output::Peers(_)
        | Output::Folders(_)
        | Output::Store(_)
        | Output::Halt(_)
        | Output::Stopped => None,
    }
}

/// Shuffles outputs. Keeps its memory from one round to the next.
#[derive(Debug, Default)]
pub(super) struct Shuffler {
    /// For each place, the present place of the output that belongs there.
    order: Vec<usize>,
    /// The outputs of sequences, each with its new place.
    bound: Vec<(Sequence, usize)>,
}

impl Shuffler {
    /// Shuffles all outputs, except for those with an order of their own.
    pub(super) fn shuffle(&mut self, list: &mut [Output], dice: &mut Draw) {
        let (Shuffler { order, bound }, count) = (self, list.len());
        if count < 2 {
            return;
        }
        order.clear();
        order.extend(0..count);
        for n in (1..count).rev() {
            order.swap(n, usize::try_from(dice.below(n64(n) + 1)).expect("an index"));
        }
        // Appends to one file keep their order. So do frames of one class to one peer, because they share a connection.
        bound.clear();
        bound.extend(order.iter().enumerate().filter_map(|(place, at)| Some((sequence_of(&list[*at])?, place))));
        bound.sort_unstable();
        for run in bound.chunk_by(|a, b| a.0 == b.0).filter(|run| run.len() > 1) {
            let mut originals: Vec<usize> = run.iter().map(|(_, place)| order[*place]).collect();
            originals.sort_unstable();
            for ((_, place), original) in run.iter().zip(originals) {
                order[*place] = original;
            }
        }
        for place in 0..count {
            // An earlier swap may have moved the output away.
            let mut from = order[place];
            while from < place {
                from = order[from];
            }
            order[place] = from;
            list.swap(place, from);
        }
    }
}
