//! Finds the function and the signature of a call, and converts its arguments.

use std::collections::BTreeSet;

use super::signature::{Bindings, is_text_literal};
use super::{Callable, Function, FunctionKind, Parameter};
use crate::ast::{Expression, ExpressionKind};
use crate::sql_type::listed;
use crate::typed::coerce::convert;
use crate::typed::{Binder, Operand};
use crate::{Error, Expr, ExprKind, Field, Scope, SqlType};

/// Names from other dialects, and the function to use.
const SYNONYMS: [(&str, &str); 10] = [
    ("UPPER", "UCASE"),
    ("LOWER", "LCASE"),
    ("LENGTH", "LEN"),
    ("SUBSTR", "SUBSTRING"),
    ("NOW", "UNIX_TIMESTAMP"),
    ("POW", "POWER"),
    ("NVL", "IFNULL"),
    ("UNNEST", "EXPLODE"),
    ("ARRAY_AGG", "COLLECT_LIST"),
    ("STDDEV", "STDDEV_SAMPLE"),
];

/// A call whose arguments have the types of their parameters.
pub(super) struct Resolved {
    pub function: &'static Function,
    pub parameters: Vec<Parameter>,
    pub arguments: Vec<Expr>,
    pub sql_type: SqlType,
}

impl Resolved {
    pub fn new(call: &Expression, kind: FunctionKind, scope: &mut dyn Scope) -> Result<Self, Error> {
        let ExpressionKind::Call { name, arguments } = &call.node else {
            return Err(call.error("This is no call of a function."));
        };
        Binder::new(scope).resolve(name, kind, arguments).map_err(|error| error.or_at(call.position))
    }
}

impl Binder<'_> {
    pub fn call(&mut self, name: &str, written: &[Expression]) -> Result<Expr, Error> {
        let call = self.resolve(name, FunctionKind::Scalar, written)?;
        Ok(Expr { kind: ExprKind::Call { function: Callable::new(&call)?, arguments: call.arguments }, sql_type: call.sql_type })
    }

    fn resolve(&mut self, name: &str, kind: FunctionKind, written: &[Expression]) -> Result<Resolved, Error> {
        let (function, mut operands) = (look_up(name, kind)?, Vec::new());
        for argument in written {
            operands.push(if lambda_arity(argument).is_some() { Operand::default() } else { self.operand(argument)? });
        }
        let fitting = function.signatures().into_iter().find_map(|signature| {
            let parameters = signature.spread(written.len())?;
            Some((fit(&parameters, written, &operands)?, parameters, signature.returns))
        });
        let (mut bindings, parameters, returns) = fitting.ok_or_else(|| no_signature(function, written, &operands))?;
        if matches!(function.name, "GREATEST" | "LEAST") {
            check_one_kind(function, &operands)?;
        }
        let mut arguments = Vec::new();
        for ((parameter, argument), operand) in parameters.iter().zip(written).zip(operands) {
            arguments.push(match (&argument.node, bindings.resolve(parameter.type_name)) {
                (ExpressionKind::Lambda { parameters: names, body }, _) => self.lambda(parameter, names, body, &mut bindings)?,
                (_, Some(sql_type)) => operand.convert(&sql_type)?,
                (_, None) => operand.into_any(),
            });
        }
        Ok(Resolved { function, parameters, arguments, sql_type: bindings.resolve(returns).ok_or_else(only_nulls)? })
    }

    fn lambda(
        &mut self,
        parameter: &Parameter,
        names: &[String],
        body: &Expression,
        bindings: &mut Bindings,
    ) -> Result<Expr, Error> {
        let (inputs, output) = lambda_types(parameter).unwrap_or_default();
        let outer = self.parameters.len();
        for (name, input) in names.iter().zip(inputs) {
            self.parameters.push(Field::new(name, bindings.resolve(input).ok_or_else(only_nulls)?));
        }
        let bound = match bindings.resolve(output) {
            // A sum of decimals has one digit more than its operands, so it would never have the type of the state.
            Some(state @ SqlType::Decimal { scale, .. }) => match self.bind(body)? {
                exact if exact.sql_type.digits().is_some_and(|digits| digits.1 <= scale) => convert(exact, &state)?,
                other => {
                    return Err(body
                        .error(format!("The lambda gives {}, not {state}.", other.sql_type))
                        .with_hint("CAST the start."));
                }
            },
            Some(wanted) => self.expect(body, &wanted)?,
            None => self.bind(body)?,
        };
        self.parameters.truncate(outer);
        bindings.admit(output, &bound);
        Ok(Expr { sql_type: bound.sql_type.clone(), kind: ExprKind::Lambda(bound.into()) })
    }
}

fn look_up(name: &str, kind: FunctionKind) -> Result<&'static Function, Error> {
    let Some(function) = super::find(name) else {
        let error = Error::new(format!("The function {name} does not exist."));
        return Err(match SYNONYMS.iter().find(|(foreign, _)| *foreign == name) {
            Some((_, ours)) => error.with_hint(format!("Did you mean {ours}?")),
            None => error.with_hint("SHOW FUNCTIONS lists all.").suggest(name, super::all().iter().map(|known| known.name)),
        });
    };
    let hint = match function.kind() {
        found if found == kind => return Ok(function),
        FunctionKind::Aggregate => "Call it in SELECT or HAVING of a query with GROUP BY, and not inside another aggregate.",
        FunctionKind::Table => "Call it in SELECT, and not inside another table function.",
        FunctionKind::Scalar => "SHOW FUNCTIONS lists the kind of each function.",
    };
    let noun = function.kind().to_string().to_lowercase();
    Err(Error::new(format!("The {noun} function {name} can't stand here.")).with_hint(hint))
}

fn fit(parameters: &[Parameter], written: &[Expression], operands: &[Operand]) -> Option<Bindings> {
    let has_forms = parameters.iter().zip(written).all(|(parameter, argument)| {
        lambda_arity(argument) == lambda_types(parameter).map(|(inputs, _)| inputs.len())
            && matches!(argument.node, ExpressionKind::Unit(_)) == (parameter.type_name == "UNIT")
    });
    let typed = parameters.iter().zip(operands).filter_map(|(parameter, operand)| Some((parameter.type_name, operand.as_ref()?)));
    // A string literal comes last, because another argument can make it a date.
    let (texts, others): (Vec<_>, Vec<_>) = typed.partition(|(_, argument)| is_text_literal(argument));
    let mut bindings = Bindings::default();
    (has_forms && others.into_iter().chain(texts).all(|(pattern, argument)| bindings.admit(pattern, argument)))
        .then_some(bindings)
}

/// ksqlDB refuses exact numbers of different kinds as ambiguous, unless a `DOUBLE` decides. A literal may still widen.
fn check_one_kind(function: &Function, operands: &[Operand]) -> Result<(), Error> {
    let typed = operands.iter().flat_map(|operand| &operand.node);
    let deciding = typed.filter(|argument| argument.as_literal().is_none() || argument.sql_type == SqlType::Double);
    let kinds = BTreeSet::from_iter(deciding.map(|argument| argument.sql_type.base_name()));
    if kinds.len() < 2 || kinds.contains("DOUBLE") {
        return Ok(());
    }
    Err(Error::new(format!("The arguments of {} mix the types {}.", function.name, listed(kinds)))
        .with_hint("CAST them to one type."))
}

fn lambda_arity(argument: &Expression) -> Option<usize> {
    if let ExpressionKind::Lambda { parameters, .. } = &argument.node { Some(parameters.len()) } else { None }
}

fn lambda_types(parameter: &Parameter) -> Option<(Vec<&'static str>, &'static str)> {
    let (inputs, output) = parameter.type_name.split_once(" => ")?;
    Some((inputs.trim_matches(['(', ')']).split(", ").collect(), output))
}

fn no_signature(function: &Function, written: &[Expression], operands: &[Operand]) -> Error {
    let found = written.iter().zip(operands).map(|(argument, operand)| match (&argument.node, &operand.node) {
        (ExpressionKind::Lambda { parameters, .. }, _) => format!("({}) => …", listed(parameters)),
        (ExpressionKind::Unit(_), _) | (_, None) => argument.to_string(),
        (_, Some(typed)) => typed.sql_type.to_string(),
    });
    let forms = Vec::from_iter(function.forms().map(|form| format!("{}({form})", function.name)));
    Error::new(format!("{} does not take ({}).", function.name, listed(found)))
        .with_hint(format!("Write {}.", forms.join(" or ")))
}

fn only_nulls() -> Error {
    Error::new("The type of this call depends on an argument that is NULL.")
        .with_hint("Name the type, as in CAST(NULL AS STRING).")
}
