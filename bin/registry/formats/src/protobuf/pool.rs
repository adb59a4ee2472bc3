//! [`Pool`]: the names and types of a file and of all files that it imports.
//!
//! Names form a tree, so a long package is stored once. The pool interprets no options. Source of
//! the scoping rules: <https://protobuf.com/docs/language-spec#reference-resolution>.

use super::text::{WORD_BYTES_MAX, is_word};
use crate::excerpt::clipped;
use crate::{Budget, Invalid};
use protox::prost_reflect::prost_types::UninterpretedOption;
use protox::prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use std::collections::{BTreeMap, BTreeSet};

/// The symbol of the unnamed package, which contains all others.
pub const ROOT: usize = 0;

/// A field's type can't begin with one of these words.
const KEYWORDS: &str = "bool bytes double enum extend extensions fixed32 fixed64 float group int32 int64 map message oneof \
                        option optional repeated required reserved sfixed32 sfixed64 sint32 sint64 stream string uint32 uint64";

/// The thing that a name stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meaning {
    /// A package or a part of its name.
    Package,
    /// An index into [`Pool::messages`].
    Message(usize),
    /// An index into [`Pool::enums`].
    Enum(usize),
    /// A field or an extension: the message that it belongs to, and its number.
    Field(usize, i32),
    /// A oneof, an enum value, a service or a method.
    Other,
}

/// A declared name.
#[derive(Debug)]
pub struct Symbol {
    /// The last part of the full name.
    pub name: String,
    /// The symbol that contains this one.
    pub parent: usize,
    /// The thing that has this name.
    pub meaning: Meaning,
    /// The symbols that this one contains.
    pub children: BTreeMap<String, usize>,
    /// The number of the declaring file.
    file: usize,
}

/// A message type.
#[derive(Debug, Default)]
pub struct Message {
    /// Its name.
    pub symbol: usize,
    /// Its fields and extensions by number.
    pub fields: BTreeMap<i32, Field>,
    /// Its nested messages, in the order that message indexes count.
    pub nested: Vec<usize>,
    /// The numbers that extensions may have: sorted, each range with both its ends.
    pub extension_ranges: Vec<(i32, i32)>,
    /// The message is the entry of a map. It has exactly the fields 1 and 2, and neither is repeated.
    pub is_entry: bool,
    /// The message is the body of a group.
    pub is_group: bool,
}

/// A field or an extension.
#[derive(Debug)]
pub struct Field {
    /// Its name.
    pub symbol: usize,
    /// Its number.
    pub number: i32,
    /// Its name in JSON. An extension has none.
    pub json_name: Option<String>,
    /// Its type.
    pub kind: Type,
    /// The index of its message or enum type, if it has one.
    pub target: usize,
    /// The label that a `.proto` file writes. A plain proto3 field and a member of a oneof have none.
    pub label: Option<Label>,
    /// The symbol of its oneof.
    pub oneof: Option<usize>,
    /// Its option `confluent.field_meta`, which has the precision and the scale of a decimal.
    pub meta: Option<Box<UninterpretedOption>>,
}

impl Field {
    /// Whether the field is a list or a map.
    pub fn is_repeated(&self) -> bool {
        self.label == Some(Label::Repeated)
    }

    /// Whether the field's type is a message or a group.
    pub fn is_message(&self) -> bool {
        matches!(self.kind, Type::Message | Type::Group)
    }
}

/// An enum type.
#[derive(Debug, Default)]
pub struct Enum {
    /// Its name.
    pub symbol: usize,
    /// The first name of each number.
    pub names: BTreeMap<i32, String>,
    /// The number of each name.
    pub numbers: BTreeMap<String, i32>,
}

/// All declarations of some files.
#[derive(Debug)]
pub struct Pool {
    /// All names. A parent comes before its children.
    pub symbols: Vec<Symbol>,
    /// All message types.
    pub messages: Vec<Message>,
    /// All enum types.
    pub enums: Vec<Enum>,
    /// The number of the latest file.
    pub file: usize,
    /// The files whose names the latest file may use.
    pub visible: BTreeSet<usize>,
    /// The package of the latest file.
    pub package: usize,
    /// The top-level messages of the latest file, in order.
    pub top: Vec<usize>,
}

impl Pool {
    /// A pool without files.
    pub fn new() -> Pool {
        let root = Symbol { name: String::new(), parent: ROOT, meaning: Meaning::Package, children: BTreeMap::new(), file: 0 };
        let (messages, enums, top) = (Vec::new(), Vec::new(), Vec::new());
        Pool { symbols: vec![root], messages, enums, file: 0, visible: BTreeSet::new(), package: ROOT, top }
    }

    /// Declares `name` in `parent`, for the latest file. Only a package may be declared twice.
    pub fn declare(&mut self, parent: usize, name: &str, meaning: Meaning, budget: &mut Budget) -> Result<usize, Invalid> {
        budget.spend(3 + name.len() / 32)?;
        check_name(name)?;
        if let Some(known) = self.child(parent, name) {
            if meaning == Meaning::Package && self.symbols[known].meaning == meaning {
                return Ok(known);
            }
            return Err(Invalid::new(format!("the name '{}' is defined twice: rename one of them", self.describe(known))));
        }
        let symbol = self.symbols.len();
        self.symbols[parent].children.insert(name.to_owned(), symbol);
        self.symbols.push(Symbol { name: name.to_owned(), parent, meaning, children: BTreeMap::new(), file: self.file });
        Ok(symbol)
    }

    /// The symbol `name` directly in `parent`.
    pub fn child(&self, parent: usize, name: &str) -> Option<usize> {
        self.symbols[parent].children.get(name).copied()
    }

    /// The last part of a symbol's name.
    pub fn name(&self, symbol: usize) -> &str {
        &self.symbols[symbol].name
    }

    /// The index of the message type that `symbol` names.
    pub fn message_of(&self, symbol: usize) -> Option<usize> {
        if let Meaning::Message(message) = self.symbols[symbol].meaning { Some(message) } else { None }
    }

    /// The symbol with this dotted name below `scope`, whichever file declares it.
    pub fn descend(&self, scope: usize, name: &str) -> Option<usize> {
        name.split('.').try_fold(scope, |scope, part| self.child(scope, part))
    }

    /// `symbol` and the symbols around it, from the inside to [`ROOT`].
    pub fn outwards(&self, symbol: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(symbol), |symbol| (*symbol != ROOT).then(|| self.symbols[*symbol].parent))
    }

    /// The package that contains `symbol`.
    pub fn package_of(&self, symbol: usize) -> usize {
        self.outwards(symbol).find(|outer| self.symbols[*outer].meaning == Meaning::Package).unwrap_or(ROOT)
    }

    /// The parts of the name of `symbol` below `outer`.
    pub fn parts(&self, symbol: usize, outer: usize) -> Vec<&str> {
        let mut parts: Vec<_> = self.outwards(symbol).take_while(|part| *part != outer).map(|part| self.name(part)).collect();
        parts.reverse();
        parts
    }

    /// The full name without a leading dot.
    pub fn full_name(&self, symbol: usize, budget: &mut Budget) -> Result<String, Invalid> {
        let name = self.parts(symbol, ROOT).join(".");
        budget.spend(1 + name.len() / 32).map(|()| name)
    }

    /// The full name for an error text.
    pub fn describe(&self, symbol: usize) -> String {
        clipped(&self.parts(symbol, ROOT).join("."))
    }

    /// The name of a type of the package `google.protobuf`, such as `Timestamp`.
    pub fn well_known(&self, symbol: usize) -> Option<&str> {
        let package = &self.symbols[self.symbols[symbol].parent];
        let outer = &self.symbols[package.parent];
        (package.name == "protobuf" && outer.name == "google" && outer.parent == ROOT).then(|| self.name(symbol))
    }

    /// The key and the value, if `field` is a map.
    pub fn map_of(&self, field: &Field) -> Option<(&Field, &Field)> {
        let entry = self.messages.get(field.target).filter(|entry| field.kind == Type::Message && entry.is_entry)?;
        entry.fields.get(&1).zip(entry.fields.get(&2)).filter(|_| field.is_repeated())
    }

    /// The symbol that `name` means where the latest file writes it in `scope`. `fits` says which meanings are possible there.
    pub fn resolve(
        &self,
        scope: usize,
        name: &str,
        fits: fn(Meaning) -> bool,
        budget: &mut Budget,
    ) -> Result<Option<usize>, Invalid> {
        budget.spend(1 + name.len() / 16)?;
        let meaning = |symbol: usize| self.symbols[symbol].meaning;
        let is_visible =
            |symbol: &usize| meaning(*symbol) == Meaning::Package || self.visible.contains(&self.symbols[*symbol].file);
        let usable = |symbol: Option<usize>| symbol.filter(is_visible).filter(|symbol| fits(meaning(*symbol)));
        let (first, rest) = name.split_once('.').map_or((name, None), |(first, rest)| (first, Some(rest)));
        if first.is_empty() {
            return Ok(usable(rest.and_then(|rest| self.descend(ROOT, rest))));
        }
        for (level, outer) in self.outwards(scope).enumerate() {
            budget.spend(level % 2 + first.len() / 64)?;
            let Some(found) = self.child(outer, first).filter(is_visible) else { continue };
            match rest {
                None if fits(meaning(found)) => return Ok(Some(found)),
                Some(rest) if !matches!(meaning(found), Meaning::Field(..) | Meaning::Other) => {
                    return Ok(usable(self.descend(found, rest)));
                }
                None | Some(_) => {}
            }
        }
        Ok(None)
    }

    /// The name that a person would write for `symbol` in `scope`: the shortest one in the same package, else the full one.
    pub fn short_name(&self, scope: usize, symbol: usize, budget: &mut Budget) -> Result<String, Invalid> {
        let is_local = self.package_of(symbol) == self.package;
        for first in self.outwards(symbol).take_while(|first| *first != ROOT) {
            let Symbol { name, parent, meaning, .. } = &self.symbols[first];
            budget.spend(1 + self.outwards(scope).count() * (16 + name.len()) / 64)?;
            let may_begin = *parent == ROOT || (is_local && *meaning != Meaning::Package);
            // Any other symbol of this name hides the one that we mean, at least for some compilers.
            if may_begin
                && self.outwards(scope).find_map(|outer| self.child(outer, name)) == Some(first)
                && !(name.starts_with(char::is_lowercase) && KEYWORDS.split(' ').any(|keyword| keyword == name))
            {
                return Ok(self.parts(symbol, *parent).join("."));
            }
        }
        Ok(format!(".{}", self.full_name(symbol, budget)?))
    }
}

/// Refuses a name that a `.proto` file can't declare.
pub fn check_name(name: &str) -> Result<(), Invalid> {
    let begins_well = name.bytes().next().is_some_and(|first| !first.is_ascii_digit());
    if begins_well && name.len() <= WORD_BYTES_MAX && name.bytes().all(|byte| is_word(&byte)) {
        return Ok(());
    }
    Err(Invalid::new(format!("the name '{}' is not valid: use letters, digits and '_', with no digit first", clipped(name))))
}
