//! Decides whether a reader's schema can read everything that a writer's schema can write.
//!
//! Each pair of a reader's and a writer's named type is compared once. The comparison finds problems, and other pairs that this
//! pair needs. A pair counts as compatible until it fails, and a failure spreads to the pairs that need it. So recursive types
//! and long chains of types need no recursion here.
//!
//! This file does not word the faults. Source: "Schema Resolution" in the Avro specification, and Java's `SchemaCompatibility`.

use super::name::lookup_steps;
use super::schema::{Body, Enum, Field, Named, Primitive, Record, Schema, Type};
use crate::{Budget, Invalid};
use std::collections::{BTreeMap, BTreeSet};

/// The steps for the memory of one [`Finding`] or one [`Pair`].
const ENTRY_STEPS: usize = 4;

/// The result of a comparison.
pub struct Resolution<'a> {
    /// The reader's schema.
    pub reader: &'a Schema,
    /// The writer's schema.
    pub writer: &'a Schema,
    /// The compared pairs. The first is the pair of the two roots.
    pub pairs: Vec<Pair<'a>>,
    /// The needs of all pairs.
    pub needs: Vec<Need>,
    /// The pair for a reader's and a writer's named type.
    indexes: BTreeMap<(usize, usize), usize>,
    /// These pairs wait for their comparison: the pair, the reader's type and the writer's type.
    uncompared: Vec<(usize, usize, usize)>,
    /// These needs wait for their next candidate.
    unmet: Vec<usize>,
}

/// A reader's type and a writer's type.
#[derive(Default)]
pub struct Pair<'a> {
    /// The reader can't read the writer's type.
    pub has_failed: bool,
    /// The problems and needs, in the order of the reader's fields.
    pub findings: Vec<Finding<'a>>,
    /// These needs rely on this pair.
    dependents: Vec<usize>,
}

/// One of several named types of the reader must be able to read a named type of the writer.
pub struct Need {
    /// No candidate can read the writer's type.
    pub has_failed: bool,
    /// The pair with the most likely candidate. Its problems explain a failure.
    pub first_pair: Option<usize>,
    owner: usize,
    writer: usize,
    candidates: std::vec::IntoIter<usize>,
}

/// A problem or a need, with its place.
pub struct Finding<'a> {
    /// The place inside the pair.
    pub place: Place<'a>,
    /// The problem or the need.
    pub problem: Problem<'a>,
}

/// A place inside a named type or the root.
#[derive(Clone, Default)]
pub struct Place<'a> {
    /// The reader's field.
    pub field: Option<&'a str>,
    /// `[]` for each array and `{}` for each map between the field and the place.
    pub containers: String,
    /// The place is in a branch of a reader's union: the length of `containers` at the outermost union, and the writer's type
    /// there.
    pub branch: Option<(usize, &'a Type)>,
}

/// A reason why the reader can't read. Where there are two values, the reader's comes first.
pub enum Problem<'a> {
    /// The types differ, and Avro does not promote the writer's to the reader's.
    Type(&'a Type, &'a Type),
    /// The names differ, and the reader has no alias for the writer's.
    Name(&'a Named, &'a Named),
    /// The reader's fixed and the two sizes.
    Size(&'a Named, usize, usize),
    /// The reader's enum lacks these symbols and has no default.
    Symbols(&'a Named, Vec<&'a str>),
    /// The writer lacks this field, which has no default.
    NoDefault(&'a Field),
    /// The name and the aliases of this field match several fields of the writer.
    AmbiguousField(&'a Field),
    /// The reader's union has no branch for this type.
    NoBranch(&'a Type),
    /// An index into [`Resolution::needs`]. It is a problem only if that need has failed.
    Need(usize),
}

/// Compares two schemas.
pub fn resolve<'a>(reader: &'a Schema, writer: &'a Schema, budget: &mut Budget) -> Result<Resolution<'a>, Invalid> {
    let (needs, indexes, uncompared, unmet) = Default::default();
    let mut resolution = Resolution { reader, writer, pairs: vec![Pair::default()], needs, indexes, uncompared, unmet };
    resolution.compare(0, &reader.root, &writer.root, &Place::default(), budget)?;
    loop {
        if let Some(need) = resolution.unmet.pop() {
            resolution.try_next_candidate(need, budget)?;
        } else if let Some((pair, reads, writes)) = resolution.uncompared.pop() {
            resolution.compare_named(pair, &reader.named[reads], &writer.named[writes], budget)?;
        } else {
            return Ok(resolution);
        }
    }
}

impl<'a> Resolution<'a> {
    fn try_next_candidate(&mut self, index: usize, budget: &mut Budget) -> Result<(), Invalid> {
        budget.spend(ENTRY_STEPS)?;
        let need = &mut self.needs[index];
        let Some(candidate) = need.candidates.next() else {
            need.has_failed = true;
            let owner = need.owner;
            self.fail(owner);
            return Ok(());
        };
        let pair = *self.indexes.entry((candidate, need.writer)).or_insert(self.pairs.len());
        if pair == self.pairs.len() {
            self.pairs.push(Pair::default());
            self.uncompared.push((pair, candidate, need.writer));
        }
        need.first_pair.get_or_insert(pair);
        if self.pairs[pair].has_failed { &mut self.unmet } else { &mut self.pairs[pair].dependents }.push(index);
        Ok(())
    }

    fn fail(&mut self, pair: usize) {
        self.pairs[pair].has_failed = true;
        self.unmet.append(&mut self.pairs[pair].dependents);
    }

    fn note(&mut self, pair: usize, place: &Place<'a>, problem: Problem<'a>, budget: &mut Budget) -> Result<(), Invalid> {
        budget.spend(ENTRY_STEPS + place.containers.len() / 64)?;
        if !matches!(problem, Problem::Need(_)) {
            self.fail(pair);
        }
        self.pairs[pair].findings.push(Finding { place: place.clone(), problem });
        Ok(())
    }

    fn need(&mut self, owner: usize, candidates: Vec<usize>, writer: usize) -> Problem<'a> {
        let index = self.needs.len();
        self.needs.push(Need { has_failed: false, first_pair: None, owner, writer, candidates: candidates.into_iter() });
        self.unmet.push(index);
        Problem::Need(index)
    }

    /// Compares two types down to the named types in them.
    fn compare(
        &mut self,
        pair: usize,
        reader: &'a Type,
        writer: &'a Type,
        at: &Place<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        let written = if let Type::Union(branches) = writer { branches } else { std::slice::from_ref(writer) };
        budget.nested(|budget| {
            let Type::Union(branches) = reader else {
                return written.iter().try_for_each(|writer| self.compare_single(pair, reader, writer, at, budget));
            };
            let branches = Branches::of(branches, self.reader, budget)?;
            written.iter().try_for_each(|writer| self.choose_branch(pair, &branches, writer, at, budget))
        })
    }

    /// Compares two types that are not unions.
    fn compare_single(
        &mut self,
        pair: usize,
        reader: &'a Type,
        writer: &'a Type,
        at: &Place<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        budget.spend(1 + at.containers.len() / 64)?;
        let inside = |container| Place { containers: [at.containers.as_str(), container].concat(), ..*at };
        let problem = match (reader, writer) {
            (Type::Primitive(reads, _), Type::Primitive(writes, _)) if can_read(*reads, *writes) => return Ok(()),
            (Type::Array(reads, _), Type::Array(writes, _)) => return self.compare(pair, reads, writes, &inside("[]"), budget),
            (Type::Map(reads, _), Type::Map(writes, _)) => return self.compare(pair, reads, writes, &inside("{}"), budget),
            (Type::Named(reads), Type::Named(writes)) if self.is_same_kind(*reads, *writes) => {
                self.need(pair, vec![*reads], *writes)
            }
            (_, _) => Problem::Type(reader, writer),
        };
        self.note(pair, at, problem, budget)
    }

    fn is_same_kind(&self, reader: usize, writer: usize) -> bool {
        std::mem::discriminant(&self.reader.named[reader].body) == std::mem::discriminant(&self.writer.named[writer].body)
    }

    /// Compares a writer's type that is not a union with the branches of a reader's union.
    fn choose_branch(
        &mut self,
        pair: usize,
        branches: &Branches<'a>,
        writer: &'a Type,
        at: &Place<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        let in_branch = Place { branch: at.branch.or(Some((at.containers.len(), writer))), ..at.clone() };
        if let Type::Named(index) = writer {
            let mut candidates = branches.named_like(&self.writer.named[*index], budget)?;
            candidates.retain(|candidate| self.is_same_kind(*candidate, *index));
            if !candidates.is_empty() {
                let need = self.need(pair, candidates, *index);
                return self.note(pair, &in_branch, need, budget);
            }
        } else if let Some(reader) = branches.unnamed_like(writer) {
            return self.compare_single(pair, reader, writer, &in_branch, budget);
        }
        self.note(pair, at, Problem::NoBranch(writer), budget)
    }

    /// Compares two named types of the same kind.
    fn compare_named(&mut self, pair: usize, reader: &'a Named, writer: &'a Named, budget: &mut Budget) -> Result<(), Invalid> {
        let here = Place::default();
        budget.spend(lookup_steps(writer.name.full()).saturating_mul(1 + reader.aliases.len() / 4))?;
        if reader.name.simple() != writer.name.simple() && !reader.aliases.contains(&writer.name) {
            self.note(pair, &here, Problem::Name(reader, writer), budget)?;
        }
        match (&reader.body, &writer.body) {
            (Body::Record(reads), Body::Record(writes)) => self.compare_fields(pair, reads, writes, budget),
            (Body::Enum(reads), Body::Enum(writes)) if reads.default.is_none() => {
                let missing = missing_symbols(reads, writes, budget)?;
                if missing.is_empty() { Ok(()) } else { self.note(pair, &here, Problem::Symbols(reader, missing), budget) }
            }
            (Body::Fixed(reads), Body::Fixed(writes)) if reads != writes => {
                self.note(pair, &here, Problem::Size(reader, *reads, *writes), budget)
            }
            (_, _) => Ok(()),
        }
    }

    fn compare_fields(
        &mut self,
        pair: usize,
        reader: &'a Record,
        writer: &'a Record,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        for field in &reader.fields {
            let place = Place { field: Some(&field.name), ..Place::default() };
            let names = || std::iter::once(&field.name).chain(field.aliases.iter().filter(|alias| **alias != field.name));
            budget.spend(names().map(|name| lookup_steps(name)).sum())?;
            let mut matches = names().filter_map(|name| writer.positions.get(name));
            match (matches.next(), matches.next()) {
                (Some(position), None) => self.compare(pair, &field.of, &writer.fields[*position].of, &place, budget)?,
                (Some(_), Some(_)) => self.note(pair, &place, Problem::AmbiguousField(field), budget)?,
                (None, _) if field.default.is_none() => self.note(pair, &place, Problem::NoDefault(field), budget)?,
                (None, _) => {}
            }
        }
        Ok(())
    }
}

/// The branches of a reader's union, indexed so that two large unions do not take quadratic time.
#[derive(Default)]
struct Branches<'a> {
    /// At most ten: the primitive types, an array and a map.
    unnamed: Vec<&'a Type>,
    by_full_name: BTreeMap<&'a str, usize>,
    by_simple_name: BTreeMap<&'a str, Vec<usize>>,
    by_alias: BTreeMap<&'a str, Vec<usize>>,
}

impl<'a> Branches<'a> {
    fn of(union: &'a [Type], schema: &'a Schema, budget: &mut Budget) -> Result<Branches<'a>, Invalid> {
        let mut branches = Branches::default();
        budget.spend(union.len() / 2)?;
        for branch in union {
            let Type::Named(index) = branch else {
                branches.unnamed.push(branch);
                continue;
            };
            let Named { name, aliases, .. } = &schema.named[*index];
            budget.spend(aliases.iter().chain([name, name]).map(|name| lookup_steps(name.full())).sum())?;
            branches.by_full_name.insert(name.full(), *index);
            branches.by_simple_name.entry(name.simple()).or_default().push(*index);
            aliases.iter().for_each(|alias| branches.by_alias.entry(alias.full()).or_default().push(*index));
        }
        Ok(branches)
    }

    /// The branches whose name or alias matches. The branch with the same full name comes first.
    fn named_like(&self, writer: &Named, budget: &mut Budget) -> Result<Vec<usize>, Invalid> {
        let name = &writer.name;
        let others = self.by_alias.get(name.full()).into_iter().chain(self.by_simple_name.get(name.simple())).flatten();
        let candidates: Vec<usize> = self.by_full_name.get(name.full()).into_iter().chain(others).copied().collect();
        budget.spend(lookup_steps(name.full()) + candidates.len() / 8)?;
        Ok(candidates)
    }

    fn unnamed_like(&self, writer: &Type) -> Option<&'a Type> {
        self.unnamed.iter().copied().find(|reader| match (reader, writer) {
            (Type::Primitive(reads, _), Type::Primitive(writes, _)) => can_read(*reads, *writes),
            (_, _) => std::mem::discriminant(*reader) == std::mem::discriminant(writer),
        })
    }
}

fn missing_symbols<'a>(reader: &Enum, writer: &'a Enum, budget: &mut Budget) -> Result<Vec<&'a str>, Invalid> {
    budget.spend(reader.symbols.iter().chain(&writer.symbols).map(|symbol| lookup_steps(symbol)).sum())?;
    let known: BTreeSet<&String> = reader.symbols.iter().collect();
    Ok(writer.symbols.iter().filter(|symbol| !known.contains(symbol)).map(String::as_str).collect())
}

/// The types are the same, or Avro promotes the writer's to the reader's.
fn can_read(reader: Primitive, writer: Primitive) -> bool {
    use Primitive::{Bytes, Double, Float, Int, Long, String};
    reader == writer
        || matches!(
            (reader, writer),
            (Long, Int) | (Float, Int | Long) | (Double, Int | Long | Float) | (Bytes, String) | (String, Bytes)
        )
}
