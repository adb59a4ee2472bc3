//! Reads the operands of expressions: literals, names, calls, lambdas, constructors, `CASE` and `CAST`.

use super::lexer::{Kind, Token};
use super::{Parser, Rule, check_unique, words};
use crate::ast::{Expression, ExpressionKind, TypeName};
use crate::error::excerpt;
use crate::limits::DECIMAL_DIGITS_MAX;
use crate::{Error, SqlType, Value, parse_decimal};

/// The functions whose first argument is a unit. Everywhere else, `HOURS` is a name.
const TAKE_A_UNIT: [&str; 6] = ["DATEADD", "DATESUB", "TIMEADD", "TIMESUB", "TIMESTAMPADD", "TIMESTAMPSUB"];

impl<'a> Parser<'a> {
    pub(super) fn primary(&mut self) -> Result<ExpressionKind, Error> {
        let forms: [(&str, Rule<'a, ExpressionKind>); 5] = [
            ("CASE", Self::case),
            ("CAST", Self::cast),
            ("ARRAY [", |parser| parser.list_until("]", Self::expression).map(ExpressionKind::Array)),
            ("MAP (", |parser| parser.list_until(")", |parser| parser.entry(Self::expression)).map(ExpressionKind::Map)),
            ("STRUCT (", Self::structure),
        ];
        if let Some(value) = self.literal()? {
            Ok(ExpressionKind::Literal(value))
        } else if let Some((_, rule)) = forms.iter().find(|(words, _)| self.skip(words)) {
            rule(self)
        } else if !self.sees_name() {
            Err(self.no_expression())
        } else if self.ahead(1).is("(") {
            self.call()
        } else {
            self.reference()
        }
    }

    fn no_expression(&mut self) -> Error {
        let error = self.missing("an expression");
        match self.peek().text.to_uppercase().as_str() {
            "SELECT" => error.with_hint(super::query::NO_SUBQUERIES),
            "DISTINCT" => error.with_hint("Use GROUP BY, COUNT_DISTINCT or COLLECT_SET."),
            "LEFT" | "RIGHT" if self.ahead(1).is("(") => error.with_hint("Use SUBSTRING."),
            "=" => error.with_hint("Compare with a single =."),
            _ => error,
        }
    }

    pub(super) fn literal(&mut self) -> Result<Option<Value>, Error> {
        let position = self.peek().position;
        let sign = if self.ahead(1).kind == Kind::Number && self.skip("-") { "-" } else { "" };
        let token = self.peek();
        let value = match token.kind {
            Kind::String => token.content().into(),
            Kind::Number => number(&format!("{sign}{}", token.text)).map_err(|error| error.or_at(position))?,
            _ if token.is("NULL") => Value::Null,
            _ if token.is("TRUE") || token.is("FALSE") => token.is("TRUE").into(),
            _ => return Ok(None),
        };
        self.advance();
        Ok(Some(value))
    }

    fn reference(&mut self) -> Result<ExpressionKind, Error> {
        let name = self.name()?.node;
        Ok(if self.skip(".") {
            ExpressionKind::Column { source: Some(name), name: self.name()?.node }
        } else if let Some(sql_type) = SqlType::simple(&name).filter(|_| self.peek().kind == Kind::String) {
            ExpressionKind::Cast { value: self.located(Self::primary)?.into(), target: TypeName::Simple(sql_type) }
        } else if self.parameters.contains(&name) {
            ExpressionKind::Parameter(name)
        } else {
            ExpressionKind::Column { source: None, name }
        })
    }

    fn call(&mut self) -> Result<ExpressionKind, Error> {
        let (name, mut arguments) = (self.name()?.to_uppercase(), Vec::new());
        self.expect("(")?;
        if self.skip("* )") {
            return Ok(ExpressionKind::Call { name, arguments });
        }
        if let Some(ms) = words::unit_ms(self.peek().text).filter(|_| TAKE_A_UNIT.contains(&name.as_str())) {
            arguments.push(Expression::new(ExpressionKind::Unit(ms), self.advance().position));
            self.expect(",")?;
        }
        arguments.extend(
            self.list_until(")", |parser| if parser.sees_lambda() { parser.located(Self::lambda) } else { parser.expression() })?,
        );
        Ok(ExpressionKind::Call { name, arguments })
    }

    fn sees_lambda(&self) -> bool {
        if !self.sees("(") {
            return self.ahead(1).is("=>");
        }
        let is_in_list = |token: &&Token| matches!(token.kind, Kind::Word | Kind::QuotedName) || token.is(",");
        let inside = self.tokens[self.next + 1..].iter().take_while(is_in_list).count();
        self.ahead(inside + 1).is(")") && self.ahead(inside + 2).is("=>")
    }

    fn lambda(&mut self) -> Result<ExpressionKind, Error> {
        let names = if self.sees("(") { self.list_in_brackets(Self::name)? } else { vec![self.name()?] };
        let outer = self.parameters.len();
        for name in names {
            if self.parameters.contains(&name) {
                return Err(name.error(format!("The parameter {name} is in use already.")).with_hint("Choose another name."));
            }
            self.parameters.push(name.node);
        }
        self.expect("=>")?;
        let body = self.expression()?.into();
        self.depth += 1;
        Ok(ExpressionKind::Lambda { parameters: self.parameters.split_off(outer), body })
    }

    fn case(&mut self) -> Result<ExpressionKind, Error> {
        let operand = if self.sees("WHEN") { None } else { Some(self.expression()?.into()) };
        let mut branches = Vec::new();
        self.expect("WHEN")?;
        while branches.is_empty() || self.eat("WHEN") {
            let condition = self.expression()?;
            self.expect("THEN")?;
            branches.push((condition, self.expression()?));
        }
        let otherwise = self.clause("ELSE", Self::expression)?.map(Box::new);
        self.expect("END").map(|()| ExpressionKind::Case { operand, branches, otherwise })
    }

    fn cast(&mut self) -> Result<ExpressionKind, Error> {
        self.expect("(")?;
        let value = self.expression()?.into();
        self.expect("AS")?;
        let target = self.type_name()?;
        self.expect(")").map(|()| ExpressionKind::Cast { value, target })
    }

    fn structure(&mut self) -> Result<ExpressionKind, Error> {
        let fields = self.list_until(")", |parser| parser.entry(Self::name))?;
        check_unique("field", fields.iter().map(|(name, _)| name))?;
        Ok(ExpressionKind::Struct(fields))
    }

    fn entry<T>(&mut self, key: Rule<'a, T>) -> Result<(T, Expression), Error> {
        let key = key(self)?;
        self.expect(":=")?;
        Ok((key, self.expression()?))
    }
}

/// A number with an exponent is a double, and one with only a point is a decimal.
fn number(text: &str) -> Result<Value, Error> {
    let (value, hint) = if text.contains(['e', 'E']) {
        (text.parse().ok().filter(|number: &f64| number.is_finite()).map(Value::Double), "A DOUBLE ends near 1.8E308.".to_owned())
    } else if text.contains('.') {
        (parse_decimal(text).ok().map(Value::from), format!("A DECIMAL has at most {DECIMAL_DIGITS_MAX} digits."))
    } else {
        let value = text.parse().map(Value::Integer).or_else(|_| text.parse().map(Value::Bigint));
        (value.ok(), "A BIGINT has 64 bits. Append .0 to get a DECIMAL.".to_owned())
    };
    value.ok_or_else(|| Error::new(format!("The number {} is out of range.", excerpt(text))).with_hint(hint))
}
