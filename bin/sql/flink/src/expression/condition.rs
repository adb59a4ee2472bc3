//! Comparisons, `AND`, `OR` and `CASE`. A comparison with null is false, and an operand that is not reached can't fail.

use super::number::disguised;
use super::{Translator, any};
use crate::refusal::{Result, refuse};
use crate::syntax::{exactly, opaque, quote};
use ottla_sql_language::ast::Comparison;
use ottla_sql_language::{Expr, SqlType};

/// An operator, and the value of an operand that decides its result.
type Connective = (&'static str, &'static str);
pub const AND: Connective = (" AND ", "FALSE");
pub const OR: Connective = (" OR ", "TRUE");

/// Collects the failures of operands that are evaluated one after the other, until one decides.
#[derive(Default)]
struct Sequence {
    branches: String,
    can_fail: bool,
}

impl Translator<'_> {
    pub(super) fn comparison(
        &mut self,
        operator: Comparison,
        left: &Expr,
        right: &Expr,
        failures: &mut Vec<String>,
    ) -> Result<String> {
        compare(operator, &self.operand(left, failures)?, &self.operand(right, failures)?, &left.sql_type)
    }

    pub(super) fn between(&mut self, value: &Expr, [low, high]: [&Expr; 2], failures: &mut Vec<String>) -> Result<String> {
        let sql = self.operand(value, failures)?;
        let above = compare(Comparison::GreaterOrEqual, &sql, &self.operand(low, failures)?, &value.sql_type)?;
        let high = self.term(high)?;
        failures.extend(high.failures.iter().map(|failure| format!("({above} AND {failure})")));
        Ok(format!("({above} AND {})", compare(Comparison::LessOrEqual, &sql, &high.sql, &value.sql_type)?))
    }

    pub(super) fn is_in(&mut self, value: &Expr, list: &[Expr], failures: &mut Vec<String>) -> Result<String> {
        let (sql, mut sequence, mut tests) = (self.operand(value, failures)?, Sequence::default(), Vec::new());
        for item in list {
            let item = self.term(item)?;
            let is_equal = compare(Comparison::Equal, &sql, &item.sql, &value.sql_type)?;
            sequence.step(&item.failures, &is_equal, &[]);
            tests.push(is_equal);
        }
        failures.extend(sequence.end(&[]));
        Ok(any(&tests))
    }

    pub(super) fn logical(
        &mut self,
        (word, deciding): Connective,
        operands: &[Expr],
        failures: &mut Vec<String>,
    ) -> Result<String> {
        let (mut sequence, mut parts) = (Sequence::default(), Vec::new());
        for operand in operands {
            let mut own = Vec::new();
            let sql = self.required(operand, &mut own)?;
            sequence.step(&own, &format!("{sql} IS {deciding}"), &[]);
            parts.push(sql);
        }
        failures.extend(sequence.end(&[]));
        Ok(format!("({})", parts.join(word)))
    }

    pub(super) fn case(
        &mut self,
        operand: Option<&Expr>,
        branches: &[(Expr, Expr)],
        otherwise: &Expr,
        failures: &mut Vec<String>,
    ) -> Result<String> {
        let operand = operand.map(|operand| self.operand(operand, failures)).transpose()?;
        let (mut sequence, mut sql) = (Sequence::default(), "CASE".to_owned());
        for (test, result) in branches {
            let mut own = Vec::new();
            let holds = match &operand {
                Some(operand) => compare(Comparison::Equal, operand, &self.operand(test, &mut own)?, &test.sql_type)?,
                None => self.operand(test, &mut own)?,
            };
            let result = self.term(result)?;
            sequence.step(&own, &holds, &result.failures);
            sql += &format!(" WHEN {holds} THEN {}", result.sql);
        }
        let otherwise = self.term(otherwise)?;
        failures.extend(sequence.end(&otherwise.failures));
        Ok(format!("{sql} ELSE {} END", otherwise.sql))
    }

    /// Flink's `LIKE` has other rules for escapes, so the pattern becomes a regular expression.
    pub(super) fn like(
        &mut self,
        value: &Expr,
        pattern: &Expr,
        escape: Option<char>,
        failures: &mut Vec<String>,
    ) -> Result<String> {
        let Some(pattern) = pattern.as_literal().and_then(|pattern| pattern.as_str()) else {
            return refuse("LIKE with a pattern that is not a constant");
        };
        let (mut marks, mut regex) = (pattern.chars(), r"(?s)\A(?>".to_owned());
        while let Some(mark) = marks.next() {
            regex += &match mark {
                _ if Some(mark) == escape => exactly(marks.next().unwrap_or(mark)),
                // Atomic groups keep the search from going back over an earlier `%`.
                '%' => ")(?>.*?".to_owned(),
                '_' => ".".to_owned(),
                _ => exactly(mark),
            };
        }
        Ok(format!("REGEXP({}, {})", self.operand(value, failures)?, quote(&(regex + r"\z)"))))
    }
}

impl Sequence {
    /// An operand with its failures. If it `decides`, only the failures of its `result` follow.
    fn step(&mut self, failures: &[String], decides: &str, result: &[String]) {
        if !failures.is_empty() {
            self.branches += &format!(" WHEN {} THEN TRUE", any(failures));
        }
        self.branches += &format!(" WHEN {decides} THEN {}", any(result));
        self.can_fail |= !failures.is_empty() || !result.is_empty();
    }

    fn end(self, otherwise: &[String]) -> Option<String> {
        (self.can_fail || !otherwise.is_empty()).then(|| format!("CASE{} ELSE {} END", self.branches, any(otherwise)))
    }
}

fn compare(operator: Comparison, left: &str, right: &str, of: &SqlType) -> Result<String> {
    let sign = match operator {
        Comparison::Equal => "=",
        Comparison::NotEqual | Comparison::Distinct => "<>",
        Comparison::Less => "<",
        Comparison::LessOrEqual => "<=",
        Comparison::Greater => ">",
        Comparison::GreaterOrEqual => ">=",
    };
    let test = match of {
        _ if of.is_compound() => return refuse(format!("a comparison of the type {}", of.base_name())),
        SqlType::Double => opaque(&format!("{left} {sign} {}", disguised(right))),
        // The planner's ranges of strings ignore spaces at the end.
        SqlType::String => opaque(&format!("{left} {sign} {}", opaque(right))),
        _ => format!("({left} {sign} {right})"),
    };
    Ok(if operator == Comparison::Distinct {
        format!("({test} IS TRUE OR ({left} IS NULL) <> ({right} IS NULL))")
    } else {
        format!("({test} IS TRUE)")
    })
}
