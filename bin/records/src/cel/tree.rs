//! [`Expression`]: the tree of a filter.
//!
//! A chain such as `a + b + c` or `a.b.c` is one node with a list of its parts. So a long chain does not make the tree deeper.
//! Only brackets, the unary operators `!` and `-`, and `a ? b : c` do.

use super::functions::{Function, Pattern};
use super::operators::Operator;

/// A node, and the byte of the text at which it begins.
#[derive(Debug)]
pub struct Expression {
    pub at: usize,
    pub node: Node,
}

/// The kinds of nodes.
#[derive(Debug)]
pub enum Node {
    Literal(Literal),
    Variable(Variable),
    /// The variable of the enclosing loop with this number; the outermost has 0.
    Local(usize),
    List(Vec<Expression>),
    /// Keys and values in turn.
    Map(Vec<Expression>),
    Not(Box<Expression>),
    Negative(Box<Expression>),
    /// `||`, which the first true decides, or `&&`, which the first false decides.
    Logic {
        decisive: bool,
        terms: Vec<Expression>,
    },
    /// `a ? b : c`.
    Choice(Box<[Expression; 3]>),
    /// Operators of the same precedence, each with its place, from left to right.
    Row(Box<Expression>, Vec<(usize, Operator, Expression)>),
    /// Fields, indexes and calls, each with its place, from left to right.
    Path(Box<Expression>, Vec<(usize, Step)>),
}

/// A constant.
#[derive(Clone, PartialEq, Debug)]
pub enum Literal {
    Null,
    Bool(bool),
    Int(i128),
    Double(f64),
    Text(Vec<u8>),
    Bytes(Vec<u8>),
}

/// A part of the record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Variable {
    Key,
    Value,
    KeyText,
    ValueText,
    Headers,
    Partition,
    Offset,
    Timestamp,
}

/// The variables by name.
pub const VARIABLES: [(&str, Variable); 8] = [
    ("key", Variable::Key),
    ("value", Variable::Value),
    ("key_text", Variable::KeyText),
    ("value_text", Variable::ValueText),
    ("headers", Variable::Headers),
    ("partition", Variable::Partition),
    ("offset", Variable::Offset),
    ("timestamp", Variable::Timestamp),
];

/// One step of a path. It works on the result of the steps before it.
#[derive(Debug)]
pub enum Step {
    Field(String),
    /// The last field in `has(a.b)`.
    Has(String),
    Index(Expression),
    Call(Function, Option<Expression>),
    Matches(Pattern),
    /// `exists`, which the first true decides, or `all`, which the first false decides.
    Quantify {
        decisive: bool,
        test: Expression,
    },
    ExistsOne(Expression),
    /// `filter` has a test, and `map` has a result and perhaps a test.
    Collect {
        test: Option<Expression>,
        result: Option<Expression>,
    },
}
