//! A directed graph for finding dependency cycles between client operations. Each edge has a kind of dependency, such as write or
//! read. The searches for strongly connected components and shortest paths follow only the kinds that the caller chooses.
//!
//! The graph searches use no recursion, so a path of a million nodes can't overflow the stack. Source: Tarjan, "Depth-first
//! search and linear graph algorithms" (1972).

use std::collections::{BTreeMap, VecDeque};

/// A set of kinds of edges, one bit for each.
pub(super) type Kinds = u8;

#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Edge {
    from: u32,
    to: u32,
    pub(super) kind: Kinds,
}

impl Edge {
    /// Edges are most of the checker's memory, so their ends have 32 bits.
    pub(super) fn new(from: usize, to: usize, kind: Kinds) -> Edge {
        let narrow = |node| u32::try_from(node).expect("a history in memory has fewer than 2^31 operations");
        Edge { from: narrow(from), to: narrow(to), kind }
    }

    pub(super) fn from(self) -> usize {
        self.from as usize
    }

    pub(super) fn to(self) -> usize {
        self.to as usize
    }
}

pub(super) struct Graph {
    /// Ordered by `from`.
    pub(super) edges: Vec<Edge>,
    /// The position of each node's first edge, and the number of edges at the end.
    starts: Vec<usize>,
}

const NONE: usize = usize::MAX;

impl Graph {
    pub(super) fn new(nodes: usize, unordered: &[Edge]) -> Graph {
        let mut starts = vec![0; nodes + 1];
        unordered.iter().for_each(|edge| starts[edge.from()] += 1);
        (1..=nodes).for_each(|node| starts[node] += starts[node - 1]);
        let mut edges = vec![Edge::default(); unordered.len()];
        for edge in unordered {
            starts[edge.from()] -= 1;
            edges[starts[edge.from()]] = *edge;
        }
        Graph { edges, starts }
    }

    /// A number for each node. Two nodes have the same number if edges of these kinds lead from each to the other.
    pub(super) fn components(&self, kinds: Kinds) -> Vec<usize> {
        let nodes = self.starts.len() - 1;
        let (mut component, mut order, mut low) = (vec![NONE; nodes], vec![NONE; nodes], vec![0; nodes]);
        let (mut unfinished, mut path, mut visited) = (Vec::new(), Vec::new(), 0);
        for root in 0..nodes {
            if order[root] == NONE {
                path.push((root, self.starts[root]));
            }
            while let Some((node, next)) = path.pop() {
                if order[node] == NONE {
                    (order[node], low[node], visited) = (visited, visited, visited + 1);
                    unfinished.push(node);
                }
                if next < self.starts[node + 1] {
                    let (to, kind) = (self.edges[next].to(), self.edges[next].kind);
                    path.push((node, next + 1));
                    if kind & kinds != 0 && order[to] == NONE {
                        path.push((to, self.starts[to]));
                    } else if kind & kinds != 0 && component[to] == NONE {
                        low[node] = low[node].min(order[to]);
                    }
                    continue;
                }
                if let Some((parent, _)) = path.last() {
                    low[*parent] = low[*parent].min(low[node]);
                }
                while low[node] == order[node] && component[node] == NONE {
                    component[unfinished.pop().expect("the node itself is unfinished")] = node;
                }
            }
        }
        component
    }

    /// A shortest cycle that begins with `first`. Both its ends must be in one of the `components` of these kinds.
    pub(super) fn cycle(&self, first: Edge, kinds: Kinds, components: &[usize]) -> Vec<Edge> {
        let mut reached_by = BTreeMap::from([(first.to(), first)]);
        let mut queue = VecDeque::from([first.to()]);
        while let Some(node) = queue.pop_front().filter(|node| *node != first.from()) {
            for edge in &self.edges[self.starts[node]..self.starts[node + 1]] {
                if edge.kind & kinds != 0 && components[edge.to()] == components[node] && !reached_by.contains_key(&edge.to()) {
                    reached_by.insert(edge.to(), *edge);
                    queue.push_back(edge.to());
                }
            }
        }
        let back = |edge: &Edge| (edge.to() != first.to()).then(|| reached_by[&edge.from()]);
        let mut cycle: Vec<Edge> = std::iter::successors(Some(reached_by[&first.from()]), back).collect();
        cycle.reverse();
        cycle
    }
}
