//! Reads the statements about connectors, and hides their passwords.

use super::lexer::{Kind, Lexer, Token};
use super::{Parser, check_unique};
use crate::ast::{ConnectorKind, ConnectorStatement, Name};
use crate::{Error, Position};

const CLASS: &str = "connector.class";
/// Parts of the names of variables whose values are secrets.
const SECRET_WORDS: [&str; 4] = ["PASS", "PWD", "SECRET", "TOKEN"];

impl Parser<'_> {
    /// Reads the part after `CREATE`, if it is about a connector.
    pub(super) fn create_connector(&mut self) -> Result<Option<ConnectorStatement>, Error> {
        if self.sees("CONNECTOR") {
            return Err(self.unexpected().with_hint("Write SOURCE CONNECTOR or SINK CONNECTOR."));
        }
        let kinds = [("SOURCE CONNECTOR", ConnectorKind::Source), ("SINK CONNECTOR", ConnectorKind::Sink)];
        let Some((_, kind)) = kinds.into_iter().find(|(words, _)| self.eat(words)) else { return Ok(None) };
        let (if_not_exists, name) = (self.eat("IF NOT EXISTS"), self.name()?);
        if self.sees("-") || self.sees(".") {
            return Err(self.unexpected().with_hint("Put the name in `backticks`."));
        }
        self.expect("WITH")?;
        // The usual message repeats the token, which may be a password.
        let settings = self.list_in_brackets(Self::setting).map_err(|_| {
            self.error("The list of settings has a mistake.")
                .with_hint("Write ('name' = 'value', 'name' = 'value'). Write a quote inside a value twice.")
        })?;
        check_unique("setting", settings.iter().map(|(name, _)| name))?;
        if !settings.iter().any(|(name, _)| name.node == CLASS) {
            return Err(name
                .error(format!("The setting '{CLASS}' is missing."))
                .with_hint("SHOW CONNECTOR PLUGINS lists the classes."));
        }
        Ok(Some(ConnectorStatement::Create { kind, name, if_not_exists, settings }))
    }

    fn setting(&mut self) -> Result<(Name, String), Error> {
        if !matches!(self.peek().kind, Kind::String | Kind::QuotedName | Kind::Word) {
            return Err(self.unexpected());
        }
        let name = self.located(|parser| Ok(parser.advance().content()))?;
        self.expect("=")?;
        let sign = if self.ahead(1).kind == Kind::Number && self.skip("-") { "-" } else { "" };
        if self.peek().kind == Kind::Number || self.sees("TRUE") || self.sees("FALSE") {
            return Ok((name, format!("{sign}{}", self.advance().text.to_lowercase())));
        }
        Ok((name, self.string()?))
    }

    /// Reads the part after `SHOW`, if it is about connectors.
    pub(super) fn show_connectors(&mut self) -> Option<ConnectorStatement> {
        if self.eat("CONNECTORS") {
            Some(ConnectorStatement::List(None))
        } else if self.skip("SOURCE CONNECTORS") {
            Some(ConnectorStatement::List(Some(ConnectorKind::Source)))
        } else if self.skip("SINK CONNECTORS") {
            Some(ConnectorStatement::List(Some(ConnectorKind::Sink)))
        } else {
            self.eat("CONNECTOR PLUGINS").then_some(ConnectorStatement::Plugins)
        }
    }
}

/// The script with stars for the values of connectors' settings, and of variables with names like `password`.
///
/// It also takes statements with mistakes. All characters keep their lines and columns.
pub fn hide_secrets(script: &str) -> String {
    let stars = |text: &str| text.replace(|letter: char| !letter.is_whitespace() && letter != '\'', "*");
    let (mut shown, mut copied) = (String::new(), 0);
    for piece in crate::split(script) {
        let tokens = Vec::from_iter(Lexer::new(piece.text, Position::default()));
        let Some(start) = start_of_secrets(&tokens) else { continue };
        shown += &script[copied..piece.offset + tokens[start].offset];
        let mut end = tokens[start].offset;
        for token in (start..tokens.len()).filter(|place| is_harmless(&tokens, *place)).map(|place| tokens[place]) {
            shown += &stars(&piece.text[end..token.offset]);
            shown += token.text;
            end = token.offset_end();
        }
        shown += &stars(&piece.text[end..]);
        copied = piece.offset + piece.text.len();
    }
    shown + &script[copied..]
}

fn start_of_secrets(tokens: &[Token]) -> Option<usize> {
    if let [first, name, _, ..] = tokens
        && first.is("DEFINE")
    {
        return SECRET_WORDS.iter().any(|word| name.text.to_uppercase().contains(word)).then_some(2);
    }
    let is_connector = tokens.windows(2).any(|pair| {
        let has_keyword = pair[1].is("CONNECTOR") && ["CREATE", "SOURCE", "SINK"].iter().any(|word| pair[0].is(word));
        has_keyword || (begins_setting(&pair[0]) && pair[1].content() == CLASS)
    });
    tokens.iter().position(|token| !matches!(token.kind, Kind::Word | Kind::QuotedName)).filter(|_| is_connector)
}

fn begins_setting(token: &Token) -> bool {
    token.is("(") || token.is(",")
}

/// Whether the token is a sign, the name of a setting, or the class.
fn is_harmless(tokens: &[Token], place: usize) -> bool {
    match (&tokens[..place], &tokens[place..]) {
        (_, [sign, ..]) if ["(", ")", ",", "=", ";"].contains(&sign.text) => true,
        ([.., name, _], [class, ..]) if name.content() == CLASS => class.kind == Kind::String,
        ([.., before], [_, after, ..]) => begins_setting(before) && after.is("="),
        _ => false,
    }
}
