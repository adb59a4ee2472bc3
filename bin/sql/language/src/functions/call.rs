//! [`Callable`]: a function in an expression. [`Call`]: the arguments that its code gets.
//!
//! A literal for a parameter named `regex`, `pattern` or `…zone` is compiled once, with the statement.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use ottla_regex::Finder;

use super::resolve::Resolved;
use super::{Body, Function, Outcome, regex, version_1};
use crate::limits::PATTERN_BYTES_MAX;
use crate::time::{DatePattern, DayPattern, Zone};
use crate::value::{check_bytes, collect_bounded};
use crate::{Context, Error, Expr, ExprKind, Failure, SqlType, Value};

/// A function, with its compiled literals.
#[derive(Clone)]
pub struct Callable {
    function: &'static Function,
    compiled: Arc<[Option<Compiled>]>,
    is_version_1: bool,
    /// Version 1 refused its date pattern.
    pub(super) has_new_pattern: bool,
}

enum Compiled {
    Regex(Arc<Finder>),
    Pattern(DatePattern),
    DayPattern(DayPattern),
    Zone(Zone),
}

impl Callable {
    pub(super) fn new(call: &Resolved) -> Result<Self, Error> {
        let refusal = |hint: &'static str| move |failure| Error::from(failure).with_hint(hint);
        let compiled = call.parameters.iter().zip(&call.arguments).map(|(parameter, argument)| {
            Ok(match (parameter.name, argument.as_literal().and_then(Value::as_str)) {
                ("regex", Some(text)) => Some(Compiled::Regex(regex::compile(text).map_err(refusal(REGEX_HINT))?)),
                ("pattern", Some(text)) if call.function.name == "PARSE_DATE" => {
                    Some(Compiled::DayPattern(DayPattern::new(text).map_err(refusal(PATTERN_HINT))?))
                }
                ("pattern", Some(text)) => Some(Compiled::Pattern(DatePattern::new(text).map_err(refusal(PATTERN_HINT))?)),
                // An unknown zone fails each row, as in ksqlDB.
                (name, Some(text)) if name.ends_with("zone") => Zone::new(text).ok().map(Compiled::Zone),
                _ => None,
            })
        });
        let compiled = compiled.collect::<Result<_, Error>>()?;
        let patterns = call.parameters.iter().zip(&call.arguments).filter(|(parameter, _)| parameter.name == "pattern");
        let mut literals = patterns.filter_map(|(_, argument)| argument.as_literal()?.as_str());
        let has_new_pattern = literals.any(|text| DatePattern::of_version_1(text).is_err());
        Ok(Self { function: call.function, compiled, is_version_1: false, has_new_pattern })
    }

    /// See [`version_1`].
    pub(super) fn use_version_1(&mut self, arguments: &[Expr]) {
        let compiled = self.compiled.iter().zip(arguments).map(|(compiled, argument)| {
            let text = argument.as_literal()?.as_str()?;
            match compiled.as_ref()? {
                Compiled::Regex(regex) => Some(Compiled::Regex(regex.clone())),
                Compiled::Pattern(_) | Compiled::DayPattern(_) => DatePattern::of_version_1(text).ok().map(Compiled::Pattern),
                Compiled::Zone(_) => Zone::of_version_1(text).ok().map(Compiled::Zone),
            }
        });
        (self.compiled, self.is_version_1) = (compiled.collect(), true);
    }

    /// The name, in upper case.
    pub fn name(&self) -> &'static str {
        self.function.name
    }

    pub(crate) fn call(&self, arguments: &[Expr], result_type: &SqlType, row: &[Value], context: &mut Context) -> Outcome {
        let is_value = |argument: &&Expr| !matches!(argument.kind, ExprKind::Lambda(_));
        let mut evaluated = arguments.iter().take_while(is_value).map(|argument| argument.evaluate(row, context));
        // A short list of arguments stays on the stack.
        let (mut few, many): ([Value; 3], Vec<Value>);
        let values = if arguments.len() <= 3 {
            few = Default::default();
            let mut count = 0;
            for value in evaluated {
                few[count] = value?;
                count += 1;
            }
            &few[..count]
        } else {
            many = collect_bounded(&mut evaluated)?;
            &many[..]
        };
        let code = match self.function.body {
            Body::Lenient(code) => code,
            Body::Strict(code) | Body::Table(code) if !values.iter().any(Value::is_null) => code,
            Body::Strict(_) | Body::Table(_) | Body::Aggregate(_) => return Ok(Value::Null),
        };
        if context.parameters.is_empty() {
            context.steps = 0;
        }
        let is_version_1 = self.is_version_1;
        let code = if is_version_1 { version_1::code(self.name()).unwrap_or(code) } else { code };
        let result = code(&mut Call { values, arguments, result_type, row, compiled: &self.compiled, context, is_version_1 })?;
        check_bytes(result.size_bytes()).map(|()| result)
    }
}

const REGEX_HINT: &str = "Use Java's syntax, with single backslashes.";
const PATTERN_HINT: &str = "Use Java's letters, and quote other text, as in 'yyyy-MM-dd''T''HH:mm:ss'.";

impl PartialEq for Callable {
    fn eq(&self, other: &Self) -> bool {
        self.name() == other.name()
    }
}

impl fmt::Debug for Callable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The last regular expressions that came from rows, also the refused ones.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentPatterns(VecDeque<(String, Result<Arc<Finder>, Failure>)>);

impl RecentPatterns {
    const COUNT: usize = 8;
    /// A small pattern compiles in about the time of so many steps of a lambda.
    const COMPILE_STEPS: usize = 10_000;

    fn find(&self, text: &str) -> Option<Result<Arc<Finder>, Failure>> {
        self.0.iter().find(|(known, _)| known == text).map(|(_, compiled)| compiled.clone())
    }

    fn compile(&mut self, text: &str) -> Result<Arc<Finder>, Failure> {
        let compiled = regex::compile(text);
        if text.len() <= PATTERN_BYTES_MAX {
            self.0.push_front((text.to_owned(), compiled.clone()));
            self.0.truncate(Self::COUNT);
        }
        compiled
    }
}

/// The accessors give an empty or zero value for an argument that is null or left out.
pub(super) struct Call<'a> {
    /// The arguments before the lambdas.
    pub values: &'a [Value],
    pub arguments: &'a [Expr],
    pub result_type: &'a SqlType,
    pub context: &'a mut Context,
    /// See [`version_1`].
    pub is_version_1: bool,
    row: &'a [Value],
    compiled: &'a [Option<Compiled>],
}

impl<'a> Call<'a> {
    pub fn value(&self, index: usize) -> &'a Value {
        self.values.get(index).unwrap_or(&Value::Null)
    }

    pub fn text(&self, index: usize) -> &'a str {
        self.value(index).as_str().unwrap_or_default()
    }

    /// `default` stands for an argument that is left out.
    pub fn text_or(&self, index: usize, default: &'a str) -> &'a str {
        if index < self.values.len() { self.text(index) } else { default }
    }

    /// The content of bytes or of a string.
    pub fn bytes(&self, index: usize) -> &'a [u8] {
        self.value(index).as_bytes().unwrap_or(self.text(index).as_bytes())
    }

    pub fn whole(&self, index: usize) -> i64 {
        self.whole_or(index, 0)
    }

    pub fn whole_or(&self, index: usize, default: i64) -> i64 {
        self.value(index).as_i64().unwrap_or(default)
    }

    pub fn double(&self, index: usize) -> f64 {
        self.value(index).as_f64().unwrap_or_default()
    }

    pub fn array(&self, index: usize) -> &'a [Value] {
        self.value(index).as_array().unwrap_or_default()
    }

    pub fn map(&self, index: usize) -> &'a [(Value, Value)] {
        self.value(index).as_map().unwrap_or_default()
    }

    pub fn regex(&mut self, index: usize) -> Result<Cow<'a, Arc<Finder>>, Failure> {
        let text = self.text(index);
        match self.compiled.get(index) {
            Some(Some(Compiled::Regex(regex))) => Ok(Cow::Borrowed(regex)),
            _ => {
                if let Some(known) = self.context.patterns.find(text) {
                    return known.map(Cow::Owned);
                }
                self.context.spend(|| RecentPatterns::COMPILE_STEPS)?;
                self.context.patterns.compile(text).map(Cow::Owned)
            }
        }
    }

    pub fn pattern(&self, index: usize) -> Result<Cow<'a, DatePattern>, Failure> {
        match self.compiled.get(index) {
            Some(Some(Compiled::Pattern(pattern))) => Ok(Cow::Borrowed(pattern)),
            _ if self.is_version_1 => DatePattern::of_version_1(self.text(index)).map(Cow::Owned),
            _ => DatePattern::new(self.text(index)).map(Cow::Owned),
        }
    }

    pub fn day_pattern(&self, index: usize) -> Result<Cow<'a, DayPattern>, Failure> {
        match self.compiled.get(index) {
            Some(Some(Compiled::DayPattern(pattern))) => Ok(Cow::Borrowed(pattern)),
            _ => DayPattern::new(self.text(index)).map(Cow::Owned),
        }
    }

    pub fn zone(&self, index: usize) -> Result<Zone, Failure> {
        match self.compiled.get(index) {
            None => Ok(Zone::UTC),
            Some(Some(Compiled::Zone(zone))) => Ok(zone.clone()),
            Some(_) if self.is_version_1 => Zone::of_version_1(self.text(index)),
            Some(_) => Zone::new(self.text(index)),
        }
    }

    /// Runs the lambda at `index`.
    pub fn apply(&mut self, index: usize, inputs: &[&Value]) -> Outcome {
        let outer = self.context.parameters.len();
        self.context.parameters.extend(inputs.iter().copied().cloned());
        let result = self.arguments[index].evaluate(self.row, self.context);
        self.context.parameters.truncate(outer);
        result
    }
}
