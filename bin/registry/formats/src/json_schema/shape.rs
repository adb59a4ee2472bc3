//! [`Graph`]: a schema as the comparison sees it. Each node has one [`Shape`], and references are plain edges.
//!
//! The graph has no titles, descriptions or other notes. Its shapes are those that Confluent's comparison tells apart.

use super::pattern::Pattern;
use crate::json::Number;
use std::collections::{BTreeMap, BTreeSet};

/// The position of a node in its graph.
pub type Id = usize;

/// A schema and its sources.
#[derive(Debug)]
pub struct Graph {
    /// The nodes, by id. Every id in a node is a position in this list.
    pub nodes: Vec<Node>,
    /// The main schema.
    pub root: Id,
}

/// One subschema.
#[derive(Debug)]
pub struct Node {
    /// The values that the subschema allows.
    pub shape: Shape,
    /// The subschema has `"connect.type": "bytes"`. Kafka Connect writes such a value as a string or as a number.
    pub is_connect_bytes: bool,
}

/// The kind of a subschema, with its restrictions.
#[derive(Debug)]
pub enum Shape {
    /// `true` or `{}`.
    Anything,
    /// `false`.
    Nothing,
    /// The type `null`.
    Null,
    /// The type `boolean`.
    Boolean,
    /// The type `string`, with its `pattern`.
    String(Limits, Option<String>),
    /// The type `number` or `integer`.
    Number(Box<Numeric>),
    /// The type `array`.
    Array(Box<Array>),
    /// The type `object`.
    Object(Box<Object>),
    /// `enum`. Equal values have equal texts.
    Enum(BTreeSet<String>),
    /// `const`, as a text like those of `enum`.
    Const(String),
    /// `not`.
    Not(Id),
    /// `if`, `then` and `else`.
    Conditional,
    /// Several subschemas.
    Combination(Combination),
}

/// A keyword that sets a minimum or a maximum.
#[derive(Debug)]
pub struct Bound {
    /// The keyword.
    pub keyword: &'static str,
    /// The keyword sets a maximum.
    pub is_upper: bool,
    /// The kind of fault when only the reader has the keyword.
    pub added: &'static str,
    /// The kind of fault when the reader's value allows less.
    pub tightened: &'static str,
}

/// The minimums and maximums of a subschema.
pub type Limits = Vec<(&'static Bound, Number)>;

/// The restrictions of a number.
#[derive(Debug)]
pub struct Numeric {
    /// The type is `integer`.
    pub is_integer: bool,
    /// The inclusive and exclusive limits.
    pub limits: Limits,
    /// `multipleOf`.
    pub multiple_of: Option<Number>,
}

/// The rule for the properties or items that a schema does not list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rest {
    /// Any value is allowed.
    Open,
    /// No value is allowed.
    Closed,
    /// The values must fit a schema.
    Fitting(Id),
}

/// The restrictions of an array.
#[derive(Debug)]
pub struct Array {
    /// The schema of all items, if the array is not a tuple.
    pub items: Option<Id>,
    /// The schemas of a tuple's items.
    pub tuple: Vec<Id>,
    /// The rule for items after the tuple.
    pub rest: Rest,
    /// The draft's keyword for the tuple.
    pub tuple_keyword: &'static str,
    /// The keyword that gives the rule for the rest.
    pub rest_keyword: &'static str,
    /// `uniqueItems`.
    pub is_unique: bool,
    /// `minItems`, `maxItems`, `minContains` and `maxContains`.
    pub limits: Limits,
}

/// The restrictions of an object.
#[derive(Debug)]
pub struct Object {
    /// `properties`.
    pub properties: BTreeMap<String, Property>,
    /// `patternProperties`, in the order written.
    pub patterns: Vec<(Pattern, Id)>,
    /// The rule for unlisted properties.
    pub rest: Rest,
    /// The keyword that gives this rule.
    pub rest_keyword: &'static str,
    /// For a property: the keyword that says so, and the properties that must come with it.
    pub dependent_names: BTreeMap<String, (&'static str, BTreeSet<String>)>,
    /// For a property: the keyword that says so, and the schema that an object with this property must fit.
    pub dependent_schemas: BTreeMap<String, (&'static str, Id)>,
    /// `minProperties` and `maxProperties`.
    pub limits: Limits,
}

/// A member of `properties`.
#[derive(Clone, Copy, Debug)]
pub struct Property {
    /// The property's schema.
    pub schema: Id,
    /// The object lists the property under `required`.
    pub is_required: bool,
    /// The property has a `default`.
    pub has_default: bool,
}

/// `allOf`, `anyOf` or `oneOf`. An array of types is an `anyOf`, and keywords of several shapes in one schema are an `allOf`.
#[derive(Debug)]
pub struct Combination {
    /// The number of members that a value must fit.
    pub rule: Rule,
    /// The members, without repetitions.
    pub members: Vec<Member>,
}

/// The number of members that a value must fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// Every member.
    All,
    /// At least one member.
    Any,
    /// Exactly one member.
    One,
}

impl Rule {
    /// The keyword for this rule.
    pub fn keyword(self) -> &'static str {
        match self {
            Rule::All => "allOf",
            Rule::Any => "anyOf",
            Rule::One => "oneOf",
        }
    }
}

/// A member of a combination.
#[derive(Clone, Copy, Debug)]
pub struct Member {
    /// The member's schema.
    pub schema: Id,
    /// The position in the keyword's array and a hash of the text. An implied member has neither.
    pub written: Option<(usize, u64)>,
}
