//! [`Change`]: an incompatible difference between two schemas, with Confluent's name for it and an explanation for the user.
//!
//! Compatible differences have no variant, because no answer lists them. The names are those of `Difference.Type` in Confluent 8.

use super::compare::Pair;
use super::shape::{Bound, Graph, Id, Property, Rule, Shape};
use crate::Comparison;
use crate::excerpt::{clipped, shown};
use crate::json::Number;

/// A description names at most so many members of a combination.
const MEMBERS_SHOWN_MAX: usize = 7;

/// A listed part of an object or a tuple.
#[derive(Clone, Copy, Debug)]
pub enum Part<'a> {
    /// The property with this name.
    Property(&'a str),
    /// The item at this position.
    Item(usize),
}

/// One way in which the reader allows less than the writer. Where a variant has two values, the writer's comes first.
#[derive(Clone, Copy, Debug)]
pub enum Change<'a> {
    /// The shapes differ.
    Type(Pair),
    /// The writer has `number`, and the reader has `integer`.
    IntegerOnly,
    /// A minimum or maximum is new or tighter.
    Limit(&'static Bound, Option<&'a Number>, &'a Number),
    /// `pattern` is new or different.
    Pattern(Option<&'a str>, &'a str),
    /// The reader's `multipleOf` does not divide the writer's. `is_expanded`: the writer's divides the reader's.
    MultipleOf { written: Option<&'a Number>, read: &'a Number, is_expanded: bool },
    /// The reader's `enum` lacks `value`. `has_others`: it also has values that the writer's lacks.
    Enum { value: &'a str, has_others: bool },
    /// `const` differs.
    Const(&'a str, &'a str),
    /// Both list the property, and only the reader requires it.
    Required(&'a str),
    /// The reader requires a property that the writer does not list.
    RequiredAdded(&'a str),
    /// Only the reader lists the property, and the writer allows any value there.
    AddedToOpen(&'a str, &'a Property),
    /// Only the reader lists the item, and the writer allows any value there.
    AddedToOpenTuple(usize),
    /// Only the reader lists the part, and the writer's rule for unlisted parts allows more.
    AddedNotCovered(Part<'a>),
    /// Only the writer lists the part, and the reader allows no unlisted parts.
    RemovedFromClosed(Part<'a>),
    /// Only the writer lists the property, and none of the reader's patterns matches its name.
    RemovedBesidePatterns(&'a str),
    /// Only the writer lists the part, and the reader's rule for unlisted parts allows less.
    RemovedNotCovered(Part<'a>),
    /// The reader forbids or restricts unlisted properties.
    FurtherProperties { keyword: &'static str, is_closed: bool },
    /// The reader forbids or restricts the items after a tuple.
    FurtherItems { is_closed: bool },
    /// Only the reader requires `other` together with `name`.
    DependentName { kind: &'static str, name: &'a str, other: &'a str },
    /// Only the reader has a schema that depends on this property.
    DependentSchema(&'a str),
    /// Only the reader has a schema for all items.
    ItemsAdded,
    /// Only the reader has `uniqueItems`.
    UniqueItems,
    /// The reader's `not` forbids more.
    NotExtended,
    /// The combinations have different rules.
    Rule(Pair),
    /// The reader's `allOf` has more members.
    MoreConditions(Pair),
    /// The reader has fewer alternatives.
    FewerAlternatives(Pair),
    /// A member of a combination has no partner.
    Members(Pair),
}

impl Change<'_> {
    /// Whether the policy `LENIENT` allows this change.
    pub fn is_allowed_if_lenient(self) -> bool {
        matches!(
            self,
            Change::FurtherProperties { .. }
                | Change::AddedToOpen(_, Property { is_required: false, .. } | Property { has_default: true, .. })
                | Change::RemovedFromClosed(Part::Property(_))
                | Change::RemovedBesidePatterns(_)
                | Change::AddedNotCovered(Part::Property(_))
                | Change::RemovedNotCovered(Part::Property(_))
        )
    }

    /// The kind of fault and its description.
    pub fn explain(self, writer: &Graph, reader: &Graph, comparison: Comparison) -> (&'static str, String) {
        let (r, w) = (comparison.reader, comparison.writer);
        let shapes = |pair: Pair| {
            let (read, written) = (outline(reader, pair.reader), outline(writer, pair.writer));
            format!("The {r} schema has {read} where the {w} schema has {written}.")
        };
        let only =
            |rule: String| format!("The {r} schema has {rule}, and the {w} schema does not. Give both schemas the same rule.");
        let versus = |keyword: &str, read: String, written: String| {
            format!(
                "The {r} schema has \"{keyword}\": {read}, which refuses values that the {w} schema allows with {written}. Keep \
                 the old value."
            )
        };
        let description = match self {
            Change::Type(pair) => format!("{} Keep the old type, or use a new property for the new type.", shapes(pair)),
            Change::IntegerOnly => {
                format!("The {r} schema allows only integers, but the {w} schema allows any number. Keep the old type.")
            }
            Change::Limit(bound, None, read) => only(format!("\"{}\": {read}", bound.keyword)),
            Change::Limit(bound, Some(written), read) => versus(bound.keyword, read.to_string(), written.to_string()),
            Change::Pattern(None, read) => only(format!("\"pattern\": {}", shown(read))),
            Change::Pattern(Some(written), read) => format!(
                "The {r} schema has the pattern {}, but the {w} schema has {}. The registry can't compare two patterns. Keep \
                 the old one.",
                shown(read),
                shown(written)
            ),
            Change::MultipleOf { written: None, read, .. } => only(format!("\"multipleOf\": {read}")),
            Change::MultipleOf { written: Some(written), read, .. } => {
                versus("multipleOf", read.to_string(), written.to_string())
            }
            Change::Enum { value, .. } => {
                let repair = if r == "new" { "Keep every old value." } else { "Old consumers would refuse it, so leave it out." };
                format!("The enum of the {r} schema lacks the value {}, which the {w} schema allows. {repair}", clipped(value))
            }
            Change::Const(written, read) => versus("const", clipped(read), clipped(written)),
            Change::Required(name) | Change::RequiredAdded(name) => required(name, comparison),
            Change::AddedToOpen(name, Property { is_required: true, has_default: false, .. }) => {
                if r == "new" && !comparison.is_lenient {
                    format!("{} There is a second problem. {}", required(name, comparison), added_to_open(name, comparison))
                } else {
                    required(name, comparison)
                }
            }
            Change::AddedToOpen(name, _) => added_to_open(name, comparison),
            Change::AddedToOpenTuple(position) => format!(
                "Only the {r} schema lists {}. The tuple of the {w} schema is open, so its records may have any value at that \
                 position. Keep the old items, or use a new property for the new tuple.",
                Part::Item(position).words()
            ),
            Change::AddedNotCovered(part) => format!(
                "Only the {r} schema lists {}. The {w} schema allows more values there, through {}. Make the listed schema \
                 allow those too.",
                part.words(),
                part.rule()
            ),
            Change::RemovedNotCovered(part) => format!(
                "Only the {w} schema lists {}. The {r} schema allows fewer values there, through {}. Make the listed schema fit \
                 that rule, or list it in both schemas.",
                part.words(),
                part.rule()
            ),
            Change::RemovedFromClosed(part) => {
                let repair = if r == "new" {
                    "Keep it in the new schema."
                } else {
                    "Old consumers would refuse the new records. To add it, use the level BACKWARD and upgrade the consumers \
                     first."
                };
                let policy =
                    if let Part::Property(_) = part { " The compatibilityPolicy LENIENT also allows this change." } else { "" };
                let part = part.words();
                format!(
                    "The {w} schema has {part}, but the {r} schema is closed: it allows only its listed parts. {repair}{policy}"
                )
            }
            Change::RemovedBesidePatterns(name) => format!(
                "Only the {w} schema lists the property {}, and the \"patternProperties\" of the {r} schema do not match that \
                 name. The registry then counts the object as closed. List the property in both schemas.",
                shown(name)
            ),
            Change::FurtherProperties { keyword, is_closed } => format!(
                "The {r} schema {} unlisted properties with \"{keyword}\", but records of the {w} schema may have them. \
                 Keep the old rule, or set the subject's compatibilityPolicy to LENIENT.",
                if is_closed { "forbids" } else { "restricts" }
            ),
            Change::FurtherItems { is_closed } => format!(
                "The {r} schema {} items after those that it lists, but records of the {w} schema may have them. Keep the old \
                 rule.",
                if is_closed { "forbids" } else { "restricts" }
            ),
            Change::DependentName { name, other, .. } => only(format!("the rule that {} requires {}", shown(name), shown(other))),
            Change::DependentSchema(name) => only(format!("a further schema for objects with the property {}", shown(name))),
            Change::ItemsAdded => only("a schema for all items".to_owned()),
            Change::UniqueItems => only("\"uniqueItems\": true".to_owned()),
            Change::NotExtended => {
                format!("The \"not\" of the {r} schema forbids values that the {w} schema allows. Keep the old \"not\".")
            }
            Change::Rule(pair) => format!("{} Keep the old way of combining the parts.", shapes(pair)),
            Change::MoreConditions(pair) => {
                format!("{} The {r} schema has more conditions. Keep the old conditions.", shapes(pair))
            }
            Change::FewerAlternatives(pair) => {
                format!("{} The {r} schema has fewer alternatives. Keep the old alternatives.", shapes(pair))
            }
            Change::Members(pair) => {
                format!(
                    "{} At least one part has no compatible partner in the other schema. Keep each old part compatible.",
                    shapes(pair)
                )
            }
        };
        (self.kind(), description)
    }

    fn kind(self) -> &'static str {
        match self {
            Change::Type(_) => "TYPE_CHANGED",
            Change::IntegerOnly => "TYPE_NARROWED",
            Change::Limit(bound, None, _) => bound.added,
            Change::Limit(bound, Some(_), _) => bound.tightened,
            Change::Pattern(None, _) => "PATTERN_ADDED",
            Change::Pattern(Some(_), _) => "PATTERN_CHANGED",
            Change::MultipleOf { written: None, .. } => "MULTIPLE_OF_ADDED",
            Change::MultipleOf { is_expanded: true, .. } => "MULTIPLE_OF_EXPANDED",
            Change::MultipleOf { .. } => "MULTIPLE_OF_CHANGED",
            Change::Enum { has_others: false, .. } => "ENUM_ARRAY_NARROWED",
            Change::Enum { .. } | Change::Const(..) => "ENUM_ARRAY_CHANGED",
            Change::Required(_) => "REQUIRED_ATTRIBUTE_ADDED",
            Change::RequiredAdded(_) => "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
            Change::AddedToOpen(_, Property { is_required: false, .. }) => "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
            Change::AddedToOpen(_, Property { has_default: false, .. }) => "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
            Change::AddedToOpen(..) => "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
            Change::AddedToOpenTuple(_) => "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
            Change::AddedNotCovered(Part::Property(_)) => "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
            Change::AddedNotCovered(Part::Item(_)) => "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
            Change::RemovedFromClosed(Part::Property(_)) | Change::RemovedBesidePatterns(_) => {
                "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"
            }
            Change::RemovedFromClosed(Part::Item(_)) => "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
            Change::RemovedNotCovered(Part::Property(_)) => "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
            Change::RemovedNotCovered(Part::Item(_)) => "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
            Change::FurtherProperties { is_closed: true, .. } => "ADDITIONAL_PROPERTIES_REMOVED",
            Change::FurtherProperties { is_closed: false, .. } => "ADDITIONAL_PROPERTIES_NARROWED",
            Change::FurtherItems { is_closed: true } => "ADDITIONAL_ITEMS_REMOVED",
            Change::FurtherItems { is_closed: false } => "ADDITIONAL_ITEMS_NARROWED",
            Change::DependentName { kind, .. } => kind,
            Change::DependentSchema(_) => "DEPENDENCY_SCHEMA_ADDED",
            Change::ItemsAdded => "SCHEMA_ADDED",
            Change::UniqueItems => "UNIQUE_ITEMS_ADDED",
            Change::NotExtended => "NOT_TYPE_EXTENDED",
            Change::Rule(_) => "COMBINED_TYPE_CHANGED",
            Change::MoreConditions(_) => "PRODUCT_TYPE_EXTENDED",
            Change::FewerAlternatives(_) => "SUM_TYPE_NARROWED",
            Change::Members(_) => "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
        }
    }
}

impl Part<'_> {
    fn words(self) -> String {
        match self {
            Part::Property(name) => format!("the property {}", shown(name)),
            Part::Item(position) => format!("item {position} of the tuple"),
        }
    }

    fn rule(self) -> &'static str {
        match self {
            Part::Property(_) => "\"patternProperties\" or \"additionalProperties\"",
            Part::Item(_) => "its schema for further items",
        }
    }
}

fn required(name: &str, Comparison { reader, writer, .. }: Comparison) -> String {
    let repair =
        if reader == "new" { "Make the property optional, or give it a default." } else { "Keep the property required." };
    format!("The {reader} schema requires the property {}, but records of the {writer} schema may lack it. {repair}", shown(name))
}

/// The fault that surprises most users. The user has added a property if the new schema reads, and has removed one otherwise.
fn added_to_open(name: &str, comparison: Comparison) -> String {
    let name = shown(name);
    if comparison.reader == "new" {
        format!(
            "The new schema adds the property {name}, but the old schema has an open content model: it allows any property that \
             it does not list. So old records may already contain {name} with a value that the new schema refuses, even if the \
             property is optional. If your producers write only listed properties, set the subject's compatibilityPolicy to \
             LENIENT. Or use the level FORWARD, which allows new properties in an open object. In a new subject, start with \
             \"additionalProperties\": false; the level BACKWARD then allows new optional properties."
        )
    } else {
        format!(
            "The new schema removes the property {name} and has an open content model: it allows any property that it does not \
             list. So new records may contain {name} with a value that the old schema refuses. Keep the property in the new \
             schema. Or, if your producers write only listed properties, set the subject's compatibilityPolicy to LENIENT."
        )
    }
}

/// A node in a few words, with the members of a combination.
fn outline(graph: &Graph, id: Id) -> String {
    let shape = &graph.nodes[id].shape;
    let Shape::Combination(combination) = shape else { return noun(shape).to_owned() };
    let mut nouns: Vec<_> =
        combination.members.iter().take(MEMBERS_SHOWN_MAX).map(|one| noun(&graph.nodes[one.schema].shape)).collect();
    if combination.members.len() > MEMBERS_SHOWN_MAX {
        nouns.push("more");
    }
    if combination.members.iter().take(1).any(|member| member.written.is_some()) {
        format!("{} ({})", noun(shape), nouns.join(", "))
    } else {
        nouns.join(if combination.rule == Rule::All { " with " } else { " or " })
    }
}

fn noun(shape: &Shape) -> &'static str {
    match shape {
        Shape::Anything => "any value",
        Shape::Nothing => "the schema false",
        Shape::Null => "null",
        Shape::Boolean => "a boolean",
        Shape::String(..) => "a string",
        Shape::Number(number) if number.is_integer => "an integer",
        Shape::Number(_) => "a number",
        Shape::Array(_) => "an array",
        Shape::Object(_) => "an object",
        Shape::Enum(_) => "an enum",
        Shape::Const(_) => "a const",
        Shape::Not(_) => "a \"not\"",
        Shape::Conditional => "an \"if\"",
        Shape::Combination(combination) => match combination.rule {
            Rule::All => "an allOf",
            Rule::Any => "an anyOf",
            Rule::One => "a oneOf",
        },
    }
}
