//! Reads `SELECT` and its clauses.

use super::lexer::Token;
use super::{Parser, words};
use crate::Error;
use crate::ast::{Emit, Expression, Join, JoinKind, Located, Name, Query, Relation, SelectItem, Window, WindowKind, Within};
use crate::limits::DURATION_MS_MAX;

pub(super) const NO_SUBQUERIES: &str = "There are no subqueries. Create a stream or table from the inner query first.";

/// The hint for a word at which a statement could have ended.
pub(super) fn hint_for(token: &Token) -> Option<&'static str> {
    Some(match token.text.to_uppercase().as_str() {
        "ORDER" => "There is no ORDER BY. TOPK gives the greatest values of a group.",
        "UNION" => "There is no UNION. INSERT INTO merges streams.",
        "WINDOW" | "WHERE" | "GROUP" | "PARTITION" | "HAVING" | "EMIT" | "JOIN" => {
            "The clauses of a query are, in this order: FROM, JOIN, WINDOW, WHERE, GROUP BY, PARTITION BY, HAVING, EMIT, LIMIT."
        }
        "CREATE" | "INSERT" | "DROP" => "End the statement before it with a semicolon.",
        _ => return None,
    })
}

impl Parser<'_> {
    pub(super) fn query(&mut self) -> Result<Box<Query>, Error> {
        self.expect("SELECT")?;
        self.select()
    }

    /// Reads the part after `SELECT`.
    pub(super) fn select(&mut self) -> Result<Box<Query>, Error> {
        let select = self.list(|parser| parser.located(Self::select_item))?;
        self.expect("FROM")?;
        Ok(Box::new(Query {
            select,
            from: self.relation()?,
            joins: std::iter::from_fn(|| self.join().transpose()).collect::<Result<_, _>>()?,
            window: self.clause("WINDOW", |parser| parser.located(Self::window))?,
            filter: self.clause("WHERE", Self::expression)?,
            group_by: self.clause("GROUP BY", Self::keys)?.unwrap_or_default(),
            partition_by: self.clause("PARTITION BY", Self::keys)?.unwrap_or_default(),
            having: self.clause("HAVING", Self::expression)?,
            emit: self.clause("EMIT", |parser| parser.located(Self::emit))?,
            limit: self.clause("LIMIT", |parser| parser.located(Self::whole_number))?,
        }))
    }

    fn select_item(&mut self) -> Result<SelectItem, Error> {
        if self.eat("*") {
            return Ok(SelectItem::All(None));
        }
        if self.ahead(1).is(".") && self.ahead(2).is("*") {
            let source = self.name()?;
            return self.expect(". *").map(|()| SelectItem::All(Some(source)));
        }
        let expression = self.expression()?;
        Ok(if self.skip("-> *") {
            SelectItem::AllFields(expression)
        } else {
            SelectItem::Single { expression, alias: self.alias()? }
        })
    }

    fn alias(&mut self) -> Result<Option<Name>, Error> {
        let begins_clause = self.sees("EMIT") || self.sees("UNION") || self.ahead(1).is("BY");
        if self.eat("AS") || self.sees_name() && !begins_clause { self.name().map(Some) } else { Ok(None) }
    }

    fn relation(&mut self) -> Result<Relation, Error> {
        if self.sees("( SELECT") {
            return Err(self.unexpected().with_hint(NO_SUBQUERIES));
        }
        Ok(Relation { name: self.name()?, alias: self.alias()? })
    }

    fn join(&mut self) -> Result<Option<Located<Join>>, Error> {
        let position = self.peek().position;
        let kinds = [("INNER", JoinKind::Inner), ("LEFT", JoinKind::Left), ("RIGHT", JoinKind::Right), ("FULL", JoinKind::Full)];
        let kind = match kinds.into_iter().find(|(word, _)| self.skip(word)) {
            Some((_, kind)) if kind != JoinKind::Inner && self.eat("OUTER JOIN") => kind,
            Some((_, kind)) => self.expect("JOIN").map(|()| kind)?,
            None if self.eat("JOIN") => JoinKind::Inner,
            None => return Ok(None),
        };
        let (right, within) = (self.relation()?, self.clause("WITHIN", |parser| parser.located(Self::within))?);
        self.expect("ON")?;
        Ok(Some(Located::new(Join { kind, right, within, on: self.expression()? }, position)))
    }

    fn within(&mut self) -> Result<Within, Error> {
        let is_pair = self.eat("(");
        let before_ms = self.duration()?;
        let mut after_ms = before_ms;
        if is_pair {
            self.expect(",")?;
            after_ms = self.duration()?;
            self.expect(")")?;
        }
        Ok(Within { before_ms, after_ms, grace_ms: self.clause("GRACE PERIOD", Self::duration)? })
    }

    fn window(&mut self) -> Result<Window, Error> {
        // A window may have a name, to which nothing can refer.
        if self.sees_name() && self.ahead(2).is("(") {
            self.advance();
        }
        let mut window = Window { kind: self.window_kind()?, retention_ms: None, grace_ms: None };
        while (window.retention_ms.is_none() || window.grace_ms.is_none()) && self.eat(",") {
            if window.retention_ms.is_none() && self.eat("RETENTION") {
                window.retention_ms = Some(self.duration()?);
            } else if window.grace_ms.is_none() && self.eat("GRACE PERIOD") {
                window.grace_ms = Some(self.duration()?);
            } else {
                return Err(self.unexpected());
            }
        }
        self.expect(")").map(|()| window)
    }

    fn window_kind(&mut self) -> Result<WindowKind, Error> {
        if self.eat("TUMBLING") {
            return Ok(WindowKind::Tumbling { size_ms: *self.length_after("( SIZE")? });
        }
        if self.eat("SESSION") {
            return Ok(WindowKind::Session { gap_ms: *self.length_after("(")? });
        }
        let (size, advance) = (self.length_after("HOPPING ( SIZE")?, self.length_after(", ADVANCE BY")?);
        if *advance > *size {
            return Err(advance.error("The window advances by more than its size.").with_hint("Make ADVANCE BY at most SIZE."));
        }
        Ok(WindowKind::Hopping { size_ms: *size, advance_ms: *advance })
    }

    fn length_after(&mut self, words: &'static str) -> Result<Located<i64>, Error> {
        self.expect(words)?;
        let length = self.located(Self::duration)?;
        if *length == 0 {
            Err(length.error("This duration can't be 0.").with_hint("Use at least 1 MILLISECOND."))
        } else {
            Ok(length)
        }
    }

    pub(super) fn duration(&mut self) -> Result<i64, Error> {
        let count = self.located(Self::whole_number::<i64>)?;
        self.expected.extend(words::UNITS.map(|(name, _)| name));
        let unit = words::unit_ms(self.peek().text).ok_or_else(|| self.unexpected())?;
        self.advance();
        count.checked_mul(unit).filter(|ms| *ms <= DURATION_MS_MAX).ok_or_else(|| {
            count
                .error("The duration is too long.")
                .with_hint(format!("Use at most {}.", words::duration_to_text(DURATION_MS_MAX)))
        })
    }

    /// Reads `a, b` or `(a, b)`. The bracket of `(a + b) * c` belongs to an expression.
    fn keys(&mut self) -> Result<Vec<Expression>, Error> {
        let mut inside = self.tokens[self.next..].iter().scan(0, |level, token| {
            *level += i32::from(matches!(token.text, "(" | "[")) - i32::from(matches!(token.text, ")" | "]"));
            (*level > 0).then_some((*level, token.text))
        });
        if inside.any(|found| found == (1, ",")) { self.list_in_brackets(Self::expression) } else { self.list(Self::expression) }
    }

    fn emit(&mut self) -> Result<Emit, Error> {
        self.choose(&[("CHANGES", Emit::Changes), ("FINAL", Emit::Final)])
    }
}
