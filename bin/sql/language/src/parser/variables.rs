//! Replaces `${name}` in a statement. A value stays one name or literal, so it can't change the structure of the statement.

use std::collections::BTreeMap;

use super::lexer::{Kind, Lexer, Token, variable_bytes};
use super::{check_length, words};
use crate::{Error, Position};

/// The values of `DEFINE`. Names match without regard to case.
pub type Variables = BTreeMap<String, String>;

/// For each token: its offset in the text with the values, and the place at which the user wrote it.
pub(super) type Places = Vec<(usize, Position)>;

/// An unknown variable stays as it is: the parser refuses it outside quotes.
pub(super) fn substitute(text: &str, position: Position, variables: &Variables) -> Result<(String, Places), Error> {
    let (mut result, mut places, mut copied) = (String::new(), Places::new(), 0);
    for token in Lexer::new(text, position) {
        result += &text[copied..token.offset];
        copied = token.offset_end();
        places.push((result.len(), token.position));
        match token.kind {
            Kind::String | Kind::QuotedName => substitute_in_quotes(token, variables, &mut result)?,
            Kind::Variable => {
                let value = value_of(token.text, variables).map_or(Ok(token.text), |value| one_term(token, value))?;
                // Two minus signs would begin a comment.
                result.extend((result.ends_with('-') && value.starts_with('-')).then_some(' '));
                result += value;
            }
            _ => result += token.text,
        }
        check_length(&result, position)?;
    }
    Ok((result, places))
}

/// `$${name}` stands for the text `${name}`.
fn substitute_in_quotes(token: Token, variables: &Variables, result: &mut String) -> Result<(), Error> {
    let (quote, mut rest) = (&token.text[..1], token.text);
    while let Some(start) = rest.find("${") {
        let before = &rest[..start];
        let reference = &rest[start..][..variable_bytes(&rest[start..]).unwrap_or(1)];
        *result += before.strip_suffix('$').unwrap_or(before);
        let value = value_of(reference, variables).filter(|_| !before.ends_with('$'));
        *result += &value.unwrap_or(reference).replace(quote, &quote.repeat(2));
        check_length(result, token.position)?;
        rest = &rest[start + reference.len()..];
    }
    *result += rest;
    Ok(())
}

fn value_of<'a>(reference: &str, variables: &'a Variables) -> Option<&'a str> {
    let name = reference.strip_prefix("${")?.strip_suffix('}')?;
    variables.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
}

fn one_term<'a>(reference: Token, value: &'a str) -> Result<&'a str, Error> {
    let unsigned = value.strip_prefix('-').unwrap_or(value);
    let whole = Lexer::new(unsigned, reference.position).next().filter(|token| token.text == unsigned);
    let is_term = whole.is_some_and(|token| match token.kind {
        Kind::Word if words::is_reserved(value) => ["TRUE", "FALSE", "NULL"].iter().any(|literal| token.is(literal)),
        Kind::Word | Kind::String | Kind::QuotedName => unsigned == value,
        kind => kind == Kind::Number,
    });
    is_term.then_some(value).ok_or_else(|| {
        Error::at(reference.position, format!("The value of {} is not one name or literal.", reference.text))
            .with_hint(format!("Write '{0}' for a string, or `{0}` for a name.", reference.text))
    })
}
