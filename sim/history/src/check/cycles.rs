//! Looks for client operations that depend on each other in a cycle: by their writes (`G0`), or by writes and reads (`G1c`).
//! Variants of both anomalies also use the order of one client's operations, or the order in real time.
//!
//! The checker looks for dependency cycles between client operations in three stages. First it follows only dependencies through
//! writes and reads. Then it adds the order of each client's operations, and last their order in real time. It names a cycle
//! after the first stage that finds it, such as `G0` for the first. Cycles that share an operation count as one anomaly. Source:
//! Adya, "Weak Consistency" (1999), for the names; Kingsbury and Alvaro, "Elle" (2020), for the method.

use super::facts::Facts;
use super::graph::{Edge, Graph, Kinds};
use crate::op::Type;
use crate::verdict::{Anomaly, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// The second operation wrote the next record of a log.
const WRITE: Kinds = 1;
/// The second operation polled a record of the first.
const READ: Kinds = 2;
/// One process performed both, in this order.
const PROCESS: Kinds = 4;
/// The first operation succeeded before the second began.
const REAL_TIME: Kinds = 8;

/// An example names at most so many edges of its cycle.
const EDGES_TOLD_MAX: usize = 8;

pub(super) fn check(facts: &Facts<'_>, verdict: &mut Verdict) {
    let (nodes, edges) = dependencies(facts);
    verdict.compared.dependencies = edges.len() as u64;
    let (graph, calls) = cyclic_part(nodes, &edges);
    if calls.is_empty() {
        return;
    }
    let g0 = [Anomaly::G0, Anomaly::G0Process, Anomaly::G0Realtime];
    let g1c = [Anomaly::G1c, Anomaly::G1cProcess, Anomaly::G1cRealtime];
    let unisolated = Some("Kafka does not isolate writes");
    let mut is_named = vec![false; graph.edges.len()];
    for (names, first, base, allowed) in
        [(g0, WRITE, WRITE, unisolated), (g1c, READ, READ, None), (g1c, READ, READ | WRITE, unisolated)]
    {
        for (anomaly, kinds) in names.into_iter().zip([base, base | PROCESS, base | PROCESS | REAL_TIME]) {
            let components = graph.components(kinds);
            let mut counted = BTreeSet::new();
            for (edge, is_named) in graph.edges.iter().zip(&mut is_named) {
                if edge.kind == first && !*is_named && components[edge.from()] == components[edge.to()] {
                    *is_named = true;
                    if counted.insert(components[edge.from()]) {
                        verdict.add(anomaly, allowed, &|| explain(facts, &calls, &graph.cycle(*edge, kinds, &components)));
                    }
                }
            }
        }
    }
}

/// The first nodes are the calls. The others are moments, through which real time needs only a few edges for each call.
fn dependencies(facts: &Facts<'_>) -> (usize, Vec<Edge>) {
    let mut edges = Vec::new();
    let mut link = |from: usize, to: usize, kind: Kinds| {
        if from != to && edges.last() != Some(&Edge::new(from, to, kind)) {
            edges.push(Edge::new(from, to, kind));
        }
    };
    for log in &facts.logs {
        let is_its_place = |(offset, record): &&(i64, usize)| facts.records[*record].offset == Some(*offset);
        let mut last = None;
        for writer in log.places.iter().filter(is_its_place).filter_map(|(_, record)| facts.records[*record].writer) {
            link(last.replace(writer).unwrap_or(writer), writer, WRITE);
        }
    }
    let mut last_of_process = BTreeMap::new();
    // The index of each successful completion. Moment n comes directly after the n-th of them.
    let mut moments: Vec<usize> = Vec::new();
    let moment = |n: usize| facts.calls.len() + n;
    for (number, call) in facts.calls.iter().enumerate() {
        if facts.reads(call).is_empty() && facts.sends(call).is_empty() {
            continue;
        }
        facts
            .reads(call)
            .iter()
            .filter_map(|read| facts.records[read.record].writer)
            .for_each(|writer| link(writer, number, READ));
        link(last_of_process.get(&call.process).copied().unwrap_or(number), number, PROCESS);
        if let Some(before) = moments.partition_point(|index| *index < call.invoked).checked_sub(1) {
            link(moment(before), number, REAL_TIME);
        }
        if call.outcome == Type::Ok {
            last_of_process.insert(call.process, number);
            link(number, moment(moments.len()), REAL_TIME);
            link(moment(moments.len().saturating_sub(1)), moment(moments.len()), REAL_TIME);
            moments.push(call.index);
        }
    }
    (moment(moments.len()), edges)
}

/// The edges that lie on any cycle, between nodes with other numbers; and the former number of each node.
fn cyclic_part(nodes: usize, edges: &[Edge]) -> (Graph, Vec<usize>) {
    let components = Graph::new(nodes, edges).components(Kinds::MAX);
    let (mut numbers, mut former) = (vec![None; nodes], Vec::new());
    let mut number = |node: usize| {
        *numbers[node].get_or_insert_with(|| {
            former.push(node);
            former.len() - 1
        })
    };
    let cyclic = edges.iter().filter(|edge| components[edge.from()] == components[edge.to()]);
    let cyclic: Vec<Edge> = cyclic.map(|edge| Edge::new(number(edge.from()), number(edge.to()), edge.kind)).collect();
    (Graph::new(former.len(), &cyclic), former)
}

fn explain(facts: &Facts<'_>, calls: &[usize], cycle: &[Edge]) -> String {
    let mut text = format!("Operation {}", facts.calls[calls[cycle[0].from()]].index);
    let steps: Vec<_> = cycle.iter().filter_map(|edge| Some((edge.kind, facts.calls.get(calls[edge.to()])?.index))).collect();
    for (n, (kind, index)) in steps.iter().take(EDGES_TOLD_MAX).enumerate() {
        let relation = match *kind {
            WRITE => "wrote a record directly before one of",
            READ => "wrote a record that is in a poll of",
            PROCESS => "came in its process before",
            _ => "ended before the start of",
        };
        text += &format!("{} {relation} operation {index}", if n == 0 { "" } else { ", which" });
    }
    if steps.len() > EDGES_TOLD_MAX {
        text += &format!(", and {} more steps close the cycle", steps.len() - EDGES_TOLD_MAX);
    }
    text + "."
}
