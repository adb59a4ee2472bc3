//! [`Walk`]: compares the writer's graph with the reader's, each pair of nodes once, and lists the faults with their paths.
//!
//! A pair that is still being compared counts as compatible, which ends the recursion of recursive schemas. The rules for each
//! shape are in `scalar`, `array`, `object` and `combination`. Source of the rules: the behaviour of Confluent's `SchemaDiff`.

use super::change::Change;
use super::excerpt::Step;
use super::shape::{Graph, Id, Node, Shape};
use crate::{Budget, Comparison, FAULTS_MAX, Fault, Invalid};
use std::collections::BTreeMap;
use std::mem::discriminant;

/// A writer's node and a reader's node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pair {
    /// The node that allows the written values.
    pub writer: Id,
    /// The node that must allow them too.
    pub reader: Id,
    /// The two graphs have changed roles, as they do under `not`.
    is_swapped: bool,
}

impl Pair {
    /// Two other nodes of the same graphs.
    pub fn with(self, writer: Id, reader: Id) -> Pair {
        Pair { writer, reader, ..self }
    }
}

/// The reasons why one pair is not compatible.
pub struct Findings<'a> {
    list: Vec<(Step<'a>, Finding<'a>)>,
    is_lenient: bool,
}

#[derive(Clone, Copy)]
enum Finding<'a> {
    Change(Change<'a>),
    /// The reasons of another pair, which failed earlier.
    Inside(Pair),
}

impl<'a> Findings<'a> {
    /// Notes a change, unless the policy allows it.
    pub fn add(&mut self, step: Step<'a>, change: Change<'a>) {
        if !(self.is_lenient && change.is_allowed_if_lenient()) {
            self.push(step, Finding::Change(change));
        }
    }

    fn push(&mut self, step: Step<'a>, finding: Finding<'a>) {
        if self.list.len() < FAULTS_MAX {
            self.list.push((step, finding));
        }
    }
}

enum State<'a> {
    /// The comparison is under way. `is_assumed`: another result relies on its success.
    Open {
        is_assumed: bool,
    },
    Compatible,
    Failed(Box<[(Step<'a>, Finding<'a>)]>),
}

/// One comparison of two graphs.
pub struct Walk<'a> {
    writer: &'a Graph,
    reader: &'a Graph,
    is_lenient: bool,
    states: BTreeMap<Pair, State<'a>>,
    /// The compatible pairs, in the order in which they were decided.
    decided: Vec<Pair>,
}

/// The reasons why `reader` can't read the records of `writer`.
pub fn faults(writer: &Graph, reader: &Graph, comparison: Comparison, budget: &mut Budget) -> Result<Vec<Fault>, Invalid> {
    let mut walk = Walk { writer, reader, is_lenient: comparison.is_lenient, states: BTreeMap::new(), decided: Vec::new() };
    let root = Pair { writer: writer.root, reader: reader.root, is_swapped: false };
    walk.fits(root, budget)?;
    let (mut faults, mut path) = (Vec::new(), "#".to_owned());
    let mut waiting = vec![(path.len(), Step::Here, Finding::Inside(root))];
    while let Some((length, step, finding)) = waiting.pop().filter(|_| faults.len() < FAULTS_MAX) {
        path.truncate(length);
        step.append_to(&mut path);
        match finding {
            Finding::Change(change) => {
                budget.spend(32)?;
                let (kind, description) = change.explain(writer, reader, comparison);
                faults.push(Fault { kind, path: if path == "#" { "#/".to_owned() } else { path.clone() }, description });
            }
            Finding::Inside(pair) => {
                if let Some(State::Failed(list)) = walk.states.get(&pair) {
                    budget.spend(2 + 2 * list.len())?;
                    waiting.extend(list.iter().rev().map(|&(step, finding)| (path.len(), step, finding)));
                }
            }
        }
    }
    Ok(faults)
}

impl<'a> Walk<'a> {
    /// The writer's node and the reader's node.
    pub fn nodes(&self, pair: Pair) -> (&'a Node, &'a Node) {
        let (writer, reader) = if pair.is_swapped { (self.reader, self.writer) } else { (self.writer, self.reader) };
        (&writer.nodes[pair.writer], &reader.nodes[pair.reader])
    }

    /// Whether the pair is compatible.
    pub fn fits(&mut self, pair: Pair, budget: &mut Budget) -> Result<bool, Invalid> {
        budget.spend(2)?;
        if let Some(state) = self.states.get_mut(&pair) {
            if let State::Open { is_assumed } = state {
                *is_assumed = true;
            }
            return Ok(!matches!(state, State::Failed(_)));
        }
        self.states.insert(pair, State::Open { is_assumed: false });
        let (mark, mut found) = (self.decided.len(), Findings { list: Vec::new(), is_lenient: self.is_lenient });
        budget.nested(|budget| self.compare(pair, &mut found, budget))?;
        budget.spend(2 + 2 * found.list.len())?;
        Ok(self.settle(pair, mark, found))
    }

    /// Compares a pair of parts, and notes its faults under `step`.
    pub fn descend(&mut self, pair: Pair, step: Step<'a>, found: &mut Findings<'a>, budget: &mut Budget) -> Result<(), Invalid> {
        if !self.fits(pair, budget)? {
            found.push(step, Finding::Inside(pair));
        }
        Ok(())
    }

    /// Keeps the result. A failure is final, and undoes the successes that may have relied on this pair.
    fn settle(&mut self, pair: Pair, mark: usize, found: Findings<'a>) -> bool {
        if found.list.is_empty() {
            self.states.insert(pair, State::Compatible);
            self.decided.push(pair);
            return true;
        }
        if let Some(State::Open { is_assumed: true }) = self.states.insert(pair, State::Failed(found.list.into())) {
            for doubtful in self.decided.split_off(mark) {
                self.states.remove(&doubtful);
            }
        }
        false
    }

    fn compare(&mut self, pair: Pair, found: &mut Findings<'a>, budget: &mut Budget) -> Result<(), Invalid> {
        let (writer, reader) = self.nodes(pair);
        match (&writer.shape, &reader.shape) {
            (Shape::Nothing, _) | (_, Shape::Anything) => Ok(()),
            (Shape::Object(written), Shape::Object(read)) => self.objects(pair, written, read, found, budget),
            (Shape::Array(written), Shape::Array(read)) => self.arrays(pair, written, read, found, budget),
            (Shape::Combination(written), Shape::Combination(read)) => self.combinations(pair, written, read, found, budget),
            (Shape::Not(written), Shape::Not(read)) => {
                if !self.fits(Pair { writer: *read, reader: *written, is_swapped: !pair.is_swapped }, budget)? {
                    found.add(Step::Key("not"), Change::NotExtended);
                }
                Ok(())
            }
            (written, read) if discriminant(written) == discriminant(read) => {
                super::scalar::compare(written, read, found, budget)
            }
            _ if writer.is_connect_bytes && reader.is_connect_bytes => Ok(()),
            _ => self.unlike(pair, found, budget),
        }
    }
}
