//! Computes the value of an expression for one record.
//!
//! As in the Common Expression Language (CEL), `&&`, `||`, `all` and `exists` ignore an error in one operand if another operand
//! decides the result. So `false && error` is false.

use super::operators::{Arithmetic, index};
use super::tree::{Expression, Literal, Node, Step, Variable};
use super::value::{Budget, Built, Chars, Outcome, Value, fault};
use super::{Fault, Subject};
use crate::decode::{json, without_prefix};
use std::rc::Rc;

struct Evaluation<'a, 's> {
    subject: &'s Subject<'a>,
    budget: Budget,
    /// The present item of each open loop.
    locals: Vec<Value<'a>>,
}

/// Whether the expression is true, and the steps that this took.
pub fn judge<'a>(tree: &'a Expression, subject: &Subject<'a>) -> (Outcome<bool>, usize) {
    let mut evaluation = Evaluation { subject, budget: Budget::full(), locals: Vec::new() };
    (evaluation.test(tree), evaluation.budget.spent())
}

impl<'a> Evaluation<'a, '_> {
    fn test(&mut self, expression: &'a Expression) -> Outcome<bool> {
        let Value::Bool(result) = self.value(expression)? else {
            return Err(Fault::Failed {
                at: Some(expression.at),
                why: "this is neither true nor false; compare it with something",
            });
        };
        Ok(result)
    }

    fn value(&mut self, expression: &'a Expression) -> Outcome<Value<'a>> {
        self.budget.spend(1)?;
        match &expression.node {
            Node::Literal(literal) => Ok(constant(literal)),
            Node::Variable(variable) => self.variable(*variable),
            Node::Local(number) => Ok(self.locals[*number].clone()),
            Node::List(items) => self.build(items).map(Value::List),
            Node::Map(items) => self.build(items).map(Value::Map),
            Node::Not(inner) => self.test(inner).map(|result| Value::Bool(!result)),
            Node::Negative(inner) => {
                let inner = self.value(inner)?;
                let zero = if matches!(inner, Value::Span(_)) { Value::Span(0) } else { Value::Int(0) };
                Arithmetic::Subtract.apply(&zero, &inner, &mut self.budget)
            }
            Node::Logic { decisive, terms } => {
                let mut result = Ok(!decisive);
                for term in terms {
                    if decides(self.test(term), *decisive, &mut result)? {
                        break;
                    }
                }
                result.map(Value::Bool)
            }
            Node::Choice(parts) => {
                let [test, yes, no] = &**parts;
                let chosen = if self.test(test)? { yes } else { no };
                self.value(chosen)
            }
            Node::Row(first, rest) => {
                let mut left = self.value(first)?;
                for (at, operator, right) in rest {
                    let right = self.value(right)?;
                    left = operator.apply(&left, &right, &mut self.budget).map_err(placed(*at))?;
                }
                Ok(left)
            }
            Node::Path(first, steps) => {
                let mut value = self.start(first, steps)?;
                for (at, step) in steps {
                    value = self.step(&value, step).map_err(placed(*at))?;
                }
                Ok(value)
            }
        }
        .map_err(placed(expression.at))
    }

    /// The start of a path. For `value.total`, it does not check the JSON behind that field.
    fn start(&mut self, first: &'a Expression, steps: &[(usize, Step)]) -> Outcome<Value<'a>> {
        if let (Node::Variable(Variable::Value), [(_, Step::Field(_) | Step::Has(_)), ..]) = (&first.node, steps)
            && let Some(object @ [b'{', ..]) = self.subject.value
        {
            return Ok(Value::Json(object));
        }
        self.value(first)
    }

    fn variable(&mut self, variable: Variable) -> Outcome<Value<'a>> {
        let subject = self.subject;
        Ok(match variable {
            Variable::Key => self.content(subject.key)?,
            Variable::Value => self.content(subject.value)?,
            Variable::KeyText => Value::text(subject.key),
            Variable::ValueText => Value::text(subject.value),
            Variable::Headers => Value::Headers(subject.headers.clone()),
            Variable::Partition => Value::Int(subject.partition.into()),
            Variable::Offset => Value::Int(subject.offset.into()),
            Variable::Timestamp => Value::Time(subject.timestamp),
        })
    }

    /// A key or value: a JSON object or array, else a string.
    fn content(&mut self, bytes: Option<&'a [u8]>) -> Outcome<Value<'a>> {
        let payload = without_prefix(bytes.unwrap_or_default());
        self.budget.read(payload.len())?;
        let is_json = json::opens(payload) && json::check(payload).is_ok();
        Ok(if is_json { Value::Json(payload.trim_ascii()) } else { Value::text(bytes) })
    }

    fn build(&mut self, items: &'a [Expression]) -> Outcome<Rc<Built<'a>>> {
        self.budget.allocate(size_of::<Built<'_>>())?;
        let mut built = Built::default();
        for item in items {
            built.push(self.value(item)?, &mut self.budget)?;
        }
        Ok(Rc::new(built))
    }

    fn step(&mut self, value: &Value<'a>, step: &'a Step) -> Outcome<Value<'a>> {
        self.budget.spend(1)?;
        match step {
            Step::Field(name) => value.field(name.as_bytes(), &mut self.budget)?.ok_or(fault("the record has no such field")),
            Step::Has(name) => Ok(Value::Bool(value.field(name.as_bytes(), &mut self.budget)?.is_some())),
            Step::Index(key) => index(value, &self.value(key)?, &mut self.budget),
            Step::Call(function, argument) => {
                let argument = argument.as_ref().map_or(Ok(Value::Null), |argument| self.value(argument))?;
                function.apply(value, &argument, &mut self.budget)
            }
            Step::Matches(pattern) => pattern.matches(value, &mut self.budget).map(Value::Bool),
            Step::Quantify { decisive, test } => {
                let mut result = Ok(!decisive);
                self.each(value, &mut |this, _| decides(this.test(test), *decisive, &mut result))?;
                result.map(Value::Bool)
            }
            Step::ExistsOne(test) => {
                let mut count = 0;
                self.each(value, &mut |this, _| {
                    count += usize::from(this.test(test)?);
                    Ok(false)
                })?;
                Ok(Value::Bool(count == 1))
            }
            Step::Collect { test, result } => {
                self.budget.allocate(size_of::<Built<'_>>())?;
                let mut built = Built::default();
                self.each(value, &mut |this, item| {
                    if test.as_ref().map_or(Ok(true), |test| this.test(test))? {
                        built.push(result.as_ref().map_or(Ok(item), |result| this.value(result))?, &mut this.budget)?;
                    }
                    Ok(false)
                })?;
                Ok(Value::List(Rc::new(built)))
            }
        }
    }

    /// Runs `body` for each item of a list or key of a map, until it returns true.
    fn each(&mut self, whole: &Value<'a>, body: &mut dyn FnMut(&mut Self, Value<'a>) -> Outcome<bool>) -> Outcome<()> {
        let mut walk = whole.walk(&mut self.budget)?;
        while let Some((item, _)) = walk.next(&mut self.budget)? {
            self.locals.push(item.clone());
            let is_done = body(self, item);
            self.locals.pop();
            if is_done? {
                break;
            }
        }
        Ok(())
    }
}

/// Adds one term to the result of `&&` or `||`, and says whether the result is final. The first error stays until a term decides.
fn decides(term: Outcome<bool>, decisive: bool, result: &mut Outcome<bool>) -> Outcome<bool> {
    if term == Err(Fault::Budget) {
        return term;
    }
    if term == Ok(decisive) || result.is_ok() {
        *result = term;
    }
    Ok(term == Ok(decisive))
}

fn constant(literal: &Literal) -> Value<'_> {
    match literal {
        Literal::Null => Value::Null,
        Literal::Bool(flag) => Value::Bool(*flag),
        Literal::Int(number) => Value::Int(*number),
        Literal::Double(number) => Value::Double(*number),
        Literal::Text(text) => Value::Text(Chars::Borrowed(text)),
        Literal::Bytes(bytes) => Value::Bytes(Chars::Borrowed(bytes)),
    }
}

/// Gives a fault this place, unless it has one.
fn placed(here: usize) -> impl Fn(Fault) -> Fault {
    move |fault| match fault {
        Fault::Failed { at, why } => Fault::Failed { at: at.or(Some(here)), why },
        Fault::Budget => Fault::Budget,
    }
}
