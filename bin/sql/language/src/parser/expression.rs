//! Reads the operators of expressions, by precedence climbing.

use super::Parser;
use super::lexer::Kind;
use crate::Error;
use crate::ast::{Arithmetic, Comparison, Expression, ExpressionKind, Precedence};
use crate::limits::DEPTH_MAX;

/// Reads the part after an operator, and joins it with the operand before it.
type Infix = fn(&mut Parser, Box<Expression>) -> Result<ExpressionKind, Error>;

const OPERATORS: &[(&str, Precedence, Infix)] = &[
    ("OR", Precedence::Or, |parser, left| parser.chain(*left, "OR", Precedence::And).map(ExpressionKind::Or)),
    ("AND", Precedence::And, |parser, left| parser.chain(*left, "AND", Precedence::Not).map(ExpressionKind::And)),
    ("=", Precedence::Predicate, |parser, left| parser.comparison(left, Comparison::Equal)),
    ("<>", Precedence::Predicate, |parser, left| parser.comparison(left, Comparison::NotEqual)),
    ("!=", Precedence::Predicate, |parser, left| parser.comparison(left, Comparison::NotEqual)),
    ("<", Precedence::Predicate, |parser, left| parser.comparison(left, Comparison::Less)),
    ("<=", Precedence::Predicate, |parser, left| parser.comparison(left, Comparison::LessOrEqual)),
    (">", Precedence::Predicate, |parser, left| parser.comparison(left, Comparison::Greater)),
    (">=", Precedence::Predicate, |parser, left| parser.comparison(left, Comparison::GreaterOrEqual)),
    ("IS NOT", Precedence::Predicate, is),
    ("IS", Precedence::Predicate, is),
    ("BETWEEN", Precedence::Predicate, between),
    ("NOT BETWEEN", Precedence::Predicate, between),
    ("IN", Precedence::Predicate, in_list),
    ("NOT IN", Precedence::Predicate, in_list),
    ("LIKE", Precedence::Predicate, like),
    ("NOT LIKE", Precedence::Predicate, like),
    ("||", Precedence::Concat, |parser, left| {
        Ok(ExpressionKind::Call { name: "CONCAT".to_owned(), arguments: parser.chain(*left, "||", Precedence::Sum)? })
    }),
    ("+", Precedence::Sum, |parser, left| parser.arithmetic(left, Arithmetic::Add)),
    ("-", Precedence::Sum, |parser, left| parser.arithmetic(left, Arithmetic::Subtract)),
    ("*", Precedence::Product, |parser, left| parser.arithmetic(left, Arithmetic::Multiply)),
    ("/", Precedence::Product, |parser, left| parser.arithmetic(left, Arithmetic::Divide)),
    ("%", Precedence::Product, |parser, left| parser.arithmetic(left, Arithmetic::Remainder)),
    ("->", Precedence::Primary, |parser, base| Ok(ExpressionKind::Field { base, name: parser.name()?.node })),
    ("[", Precedence::Primary, subscript),
];

impl Parser<'_> {
    pub(super) fn expression(&mut self) -> Result<Expression, Error> {
        self.nested(|parser| parser.operand(Precedence::Or))
    }

    /// Reads an expression whose operators bind at least as tightly as `weakest`.
    fn operand(&mut self, weakest: Precedence) -> Result<Expression, Error> {
        let depth_of_siblings = std::mem::take(&mut self.depth);
        let mut left = self.prefixed()?;
        loop {
            self.depth += 1;
            if self.depth > DEPTH_MAX {
                return Err(self.too_deep(DEPTH_MAX, "operators"));
            }
            let position = self.peek().position;
            let Some((words, infix)) = self.operator(weakest) else { break };
            left = Expression::new(infix(self, left.into())?, position);
            if words.contains("NOT") {
                self.depth += 1;
                left = Expression::new(ExpressionKind::Not(left.into()), position);
            }
        }
        self.depth = self.depth.max(depth_of_siblings);
        Ok(left)
    }

    fn operator(&mut self, weakest: Precedence) -> Option<(&'static str, Infix)> {
        if matches!(self.peek().text, "," | ")") || self.sees("-> *") {
            return None;
        }
        OPERATORS
            .iter()
            .find(|(words, precedence, _)| *precedence >= weakest && self.skip(words))
            .map(|(words, _, infix)| (*words, *infix))
    }

    fn prefixed(&mut self) -> Result<Expression, Error> {
        let position = self.peek().position;
        let node = if self.skip("NOT") {
            ExpressionKind::Not(self.nested(|parser| parser.operand(Precedence::Not))?.into())
        } else if self.ahead(1).kind != Kind::Number && self.skip("-") {
            ExpressionKind::Negate(self.nested(|parser| parser.operand(Precedence::Sign))?.into())
        } else if self.skip("+") {
            return self.nested(|parser| parser.operand(Precedence::Sign));
        } else if self.skip("(") {
            let inner = self.expression()?;
            return self.expect(")").map(|()| inner);
        } else {
            self.primary()?
        };
        Ok(Expression::new(node, position))
    }

    fn chain(&mut self, first: Expression, word: &str, weakest: Precedence) -> Result<Vec<Expression>, Error> {
        let mut operands = vec![first, self.operand(weakest)?];
        while self.skip(word) {
            operands.push(self.operand(weakest)?);
        }
        Ok(operands)
    }

    fn comparison(&mut self, left: Box<Expression>, operator: Comparison) -> Result<ExpressionKind, Error> {
        Ok(ExpressionKind::Comparison { operator, left, right: self.operand(Precedence::Concat)?.into() })
    }

    fn arithmetic(&mut self, left: Box<Expression>, operator: Arithmetic) -> Result<ExpressionKind, Error> {
        Ok(ExpressionKind::Arithmetic { operator, left, right: self.operand(operator.precedences().1)?.into() })
    }
}

fn is(parser: &mut Parser, value: Box<Expression>) -> Result<ExpressionKind, Error> {
    if parser.eat("DISTINCT FROM") {
        return parser.comparison(value, Comparison::Distinct);
    }
    parser.expect("NULL").map(|()| ExpressionKind::IsNull(value))
}

fn between(parser: &mut Parser, value: Box<Expression>) -> Result<ExpressionKind, Error> {
    let low = parser.operand(Precedence::Concat)?.into();
    parser.expect("AND")?;
    Ok(ExpressionKind::Between { value, low, high: parser.operand(Precedence::Concat)?.into() })
}

fn in_list(parser: &mut Parser, value: Box<Expression>) -> Result<ExpressionKind, Error> {
    Ok(ExpressionKind::In { value, list: parser.list_in_brackets(Parser::expression)? })
}

fn like(parser: &mut Parser, value: Box<Expression>) -> Result<ExpressionKind, Error> {
    let pattern = parser.operand(Precedence::Concat)?.into();
    let escape = parser.clause("ESCAPE", |parser| {
        let text = parser.located(Parser::string)?;
        text.parse().map_err(|_| text.error("ESCAPE needs exactly one character.").with_hint("Write, for example, ESCAPE '!'."))
    })?;
    Ok(ExpressionKind::Like { value, pattern, escape })
}

fn subscript(parser: &mut Parser, base: Box<Expression>) -> Result<ExpressionKind, Error> {
    let index = parser.expression()?.into();
    parser.expect("]").map(|()| ExpressionKind::Subscript { base, index })
}
