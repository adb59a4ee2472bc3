//! Compares `allOf`, `anyOf` and `oneOf`: with each other, and with a schema of another shape.
//!
//! As in Confluent, each member of the shorter combination needs a compatible partner of its own in the longer one. The order of
//! the members does not matter. The search for partners is a bipartite matching with augmenting paths.

use super::change::Change;
use super::compare::{Findings, Pair, Walk};
use super::excerpt::Step;
use super::shape::{Combination, Member, Rule, Shape};
use crate::{Budget, Invalid};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::discriminant;

/// The search stops after so many members without a partner. The verdict is known after the first.
const UNMATCHED_MAX: usize = 5;

/// Partners for the members of the shorter combination, the seekers, among those of the longer one, the candidates.
struct Matching<'a> {
    pair: Pair,
    seekers: &'a [Member],
    candidates: &'a [Member],
    is_writer_seeking: bool,
    /// The candidate of each seeker.
    partners: Vec<Option<usize>>,
    /// The seeker of each candidate that has one.
    owners: BTreeMap<usize, usize>,
    /// The other candidates.
    free: BTreeSet<usize>,
}

impl<'a> Matching<'a> {
    fn new(pair: Pair, writer: &'a [Member], reader: &'a [Member]) -> Matching<'a> {
        let is_writer_seeking = writer.len() <= reader.len();
        let (seekers, candidates) = if is_writer_seeking { (writer, reader) } else { (reader, writer) };
        let (partners, free) = (vec![None; seekers.len()], (0..candidates.len()).collect());
        Matching { pair, seekers, candidates, is_writer_seeking, partners, owners: BTreeMap::new(), free }
    }

    /// The writer's member and the reader's member.
    fn members(&self, seeker: usize, candidate: usize) -> (Member, Member) {
        let (seeker, candidate) = (self.seekers[seeker], self.candidates[candidate]);
        if self.is_writer_seeking { (seeker, candidate) } else { (candidate, seeker) }
    }

    fn pair(&self, seeker: usize, candidate: usize) -> Pair {
        let (written, read) = self.members(seeker, candidate);
        self.pair.with(written.schema, read.schema)
    }

    /// Makes two members partners, and returns the seeker's former partner.
    fn join(&mut self, seeker: usize, candidate: usize) -> Option<usize> {
        self.free.remove(&candidate);
        self.owners.insert(candidate, seeker);
        self.partners[seeker].replace(candidate)
    }
}

impl<'a> Walk<'a> {
    /// Notes why the reader's combination does not allow every value of the writer's.
    pub fn combinations(
        &mut self,
        pair: Pair,
        writer: &'a Combination,
        reader: &'a Combination,
        found: &mut Findings<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        let (written, read) = (writer.members.len(), reader.members.len());
        let is_rule_kept = writer.rule == reader.rule
            || reader.rule == Rule::Any
            || (written == 1 && (read == 1 || reader.rule == Rule::One))
            || (read == 1 && writer.rule == Rule::All);
        if !is_rule_kept {
            found.add(Step::Here, Change::Rule(pair));
            return Ok(());
        }
        if written < read && reader.rule == Rule::All {
            found.add(Step::Here, Change::MoreConditions(pair));
        } else if written > read && writer.rule != Rule::All {
            found.add(Step::Here, Change::FewerAlternatives(pair));
        }
        budget.spend(4 + written + read)?;
        let mut matching = Matching::new(pair, &writer.members, &reader.members);
        let unmatched = self.match_all(&mut matching, budget)?;
        if !unmatched.is_empty() {
            found.add(Step::Here, Change::Members(pair));
        }
        self.explain_unmatched(&mut matching, &unmatched, writer.rule, found, budget)
    }

    /// Returns the seekers that found no partner. Members with the same text are tried first, so a new order costs little.
    fn match_all(&mut self, matching: &mut Matching<'a>, budget: &mut Budget) -> Result<Vec<usize>, Invalid> {
        let by_hash: BTreeMap<u64, usize> = matching
            .candidates
            .iter()
            .enumerate()
            .filter_map(|(candidate, member)| Some((member.written?.1, candidate)))
            .collect();
        for (seeker, member) in matching.seekers.iter().enumerate() {
            if let Some(&twin) = member.written.and_then(|(_, hash)| by_hash.get(&hash))
                && matching.free.contains(&twin)
                && self.fits(matching.pair(seeker, twin), budget)?
            {
                matching.join(seeker, twin);
            }
        }
        let mut unmatched = Vec::new();
        for seeker in 0..matching.seekers.len() {
            if unmatched.len() < UNMATCHED_MAX
                && matching.partners[seeker].is_none()
                && !self.augment(matching, seeker, budget)?
            {
                unmatched.push(seeker);
            }
        }
        Ok(unmatched)
    }

    /// Finds a partner for `start`. Other seekers change partners if that frees one.
    fn augment(&mut self, matching: &mut Matching<'a>, start: usize, budget: &mut Budget) -> Result<bool, Invalid> {
        let (mut waiting, mut wanted_by) = (VecDeque::from([start]), BTreeMap::new());
        while let Some(seeker) = waiting.pop_front() {
            let mut chosen = None;
            for &candidate in &matching.free {
                if self.fits(matching.pair(seeker, candidate), budget)? {
                    chosen = Some(candidate);
                    break;
                }
            }
            if let Some(candidate) = chosen {
                let mut left = matching.join(seeker, candidate);
                while let Some((candidate, seeker)) = left.and_then(|candidate| wanted_by.remove_entry(&candidate)) {
                    left = matching.join(seeker, candidate);
                }
                return Ok(true);
            }
            budget.spend(matching.owners.len())?;
            for (&candidate, &owner) in &matching.owners {
                if !wanted_by.contains_key(&candidate) && self.fits(matching.pair(seeker, candidate), budget)? {
                    wanted_by.insert(candidate, seeker);
                    waiting.push_back(owner);
                }
            }
        }
        Ok(false)
    }

    /// Adds the faults between each unmatched member and the first free candidate of its shape. They usually show the real
    /// change.
    fn explain_unmatched(
        &mut self,
        matching: &mut Matching<'a>,
        unmatched: &[usize],
        rule: Rule,
        found: &mut Findings<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        for &seeker in unmatched {
            budget.spend(matching.free.len())?;
            if let Some(&candidate) = matching.free.iter().find(|&&candidate| self.is_alike(matching.pair(seeker, candidate))) {
                matching.free.remove(&candidate);
                self.descend(
                    matching.pair(seeker, candidate),
                    step_to(rule, matching.members(seeker, candidate).0),
                    found,
                    budget,
                )?;
            }
        }
        Ok(())
    }

    /// Compares nodes of different shapes. They are compatible if one is a combination, and one of its members stands in for it.
    pub fn unlike(&mut self, pair: Pair, found: &mut Findings<'a>, budget: &mut Budget) -> Result<(), Invalid> {
        let (writer, reader) = self.nodes(pair);
        let (combination, is_writer) = match (&writer.shape, &reader.shape) {
            (Shape::Combination(written), _) if written.rule == Rule::All || written.members.len() == 1 => (written, true),
            (_, Shape::Combination(read)) if read.rule != Rule::All || read.members.len() == 1 => (read, false),
            _ => {
                found.add(Step::Here, Change::Type(pair));
                return Ok(());
            }
        };
        let mut nearest = None;
        for &member in &combination.members {
            let inner = if is_writer { pair.with(member.schema, pair.reader) } else { pair.with(pair.writer, member.schema) };
            if self.fits(inner, budget)? {
                return Ok(());
            }
            nearest = nearest.or(self.is_alike(inner).then_some((inner, member)));
        }
        found.add(Step::Here, Change::Type(pair));
        nearest.map_or(Ok(()), |(inner, member)| self.descend(inner, step_to(combination.rule, member), found, budget))
    }

    fn is_alike(&self, pair: Pair) -> bool {
        let (writer, reader) = self.nodes(pair);
        discriminant(&writer.shape) == discriminant(&reader.shape)
    }
}

fn step_to(rule: Rule, member: Member) -> Step<'static> {
    member.written.map_or(Step::Here, |(position, _)| Step::Numbered(rule.keyword(), position))
}
