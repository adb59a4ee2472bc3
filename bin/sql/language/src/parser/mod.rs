//! The parser: recursive descent without backtracking. It remembers the words that it tried at a token, and offers them in the hint.

pub mod connector;
mod expression;
mod lexer;
mod primary;
mod query;
pub mod script;
mod statement;
mod type_name;
pub mod variables;
pub mod words;

use std::collections::BTreeSet;
use std::str::FromStr;

use lexer::{Kind, Lexer, Token};

use crate::ast::{ColumnDefinition, Expression, Located, Name, Statement};
use crate::error::excerpt;
use crate::limits::{NESTING_MAX, STATEMENT_BYTES_MAX};
use crate::{Error, Position, SqlType};

/// Parses exactly one statement. It replaces no variables, so it suits [`Statement::text`].
pub fn parse_statement(text: &str) -> Result<Statement, Error> {
    Parser::read(text, Position::default(), Parser::whole_statement)
}

/// Parses one expression.
pub fn parse_expression(text: &str) -> Result<Expression, Error> {
    Parser::read(text, Position::default(), Parser::expression)
}

/// Parses columns such as `ID INT KEY, NAME STRING`.
pub fn parse_columns(text: &str) -> Result<Vec<ColumnDefinition>, Error> {
    Parser::read(
        text,
        Position::default(),
        |parser| if parser.is_at_end() { Ok(Vec::new()) } else { parser.list(Parser::column) },
    )
}

/// The milliseconds of a duration such as `30 SECONDS`.
pub fn parse_duration(text: &str) -> Result<i64, Error> {
    Parser::read(text, Position::default(), Parser::duration)
}

impl FromStr for SqlType {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        Parser::read(text, Position::default(), Parser::type_name)?.resolve(&|_| None)
    }
}

fn check_length(text: &str, position: Position) -> Result<(), Error> {
    if text.len() <= STATEMENT_BYTES_MAX {
        return Ok(());
    }
    Err(Error::at(position, format!("The statement has more than {STATEMENT_BYTES_MAX} bytes."))
        .with_hint("Divide it into several statements, or put long lists of values into a table."))
}

fn check_unique<'a>(noun: &str, mut names: impl Iterator<Item = &'a Name>) -> Result<(), Error> {
    let mut seen = BTreeSet::new();
    match names.find(|name| !seen.insert(name.node.as_str())) {
        Some(name) => Err(name.error(format!("The {noun} {name} appears twice.")).with_hint("Remove one of the two.")),
        None => Ok(()),
    }
}

#[derive(Default)]
struct Parser<'a> {
    text: &'a str,
    /// The last one is [`Kind::End`].
    tokens: Vec<Token<'a>>,
    next: usize,
    /// The alternatives that the next token did not match.
    expected: Vec<&'static str>,
    /// The brackets and prefix operators around this place.
    nesting: usize,
    /// The depth of the deepest operand of the expression that is being read.
    depth: usize,
    /// The parameters of the lambdas around this place.
    parameters: Vec<String>,
}

/// Reads one part of the grammar.
type Rule<'a, T> = fn(&mut Parser<'a>) -> Result<T, Error>;

impl<'a> Parser<'a> {
    fn read<T>(text: &'a str, position: Position, rule: Rule<'a, T>) -> Result<T, Error> {
        Self::read_moved(text, position, &[], rule)
    }

    /// Reads a text in which the values of variables have moved the tokens from their `places`.
    fn read_moved<T>(text: &'a str, position: Position, places: &[(usize, Position)], rule: Rule<'a, T>) -> Result<T, Error> {
        check_length(text, position)?;
        let mut lexer = Lexer::new(text, position);
        let mut tokens = Vec::from_iter(&mut lexer);
        for token in &mut tokens {
            let written = places[..places.partition_point(|(offset, _)| *offset <= token.offset)].last();
            token.position = written.map_or(token.position, |(_, position)| *position);
        }
        if let Some(mistake) = tokens.iter().find_map(Token::mistake) {
            return Err(mistake);
        }
        tokens.push(lexer.token(Kind::End, 0));
        let mut parser = Parser { text, tokens, ..Parser::default() };
        let result = rule(&mut parser)?;
        if parser.peek().kind == Kind::End { Ok(result) } else { Err(parser.unexpected()) }
    }

    fn ahead(&self, distance: usize) -> Token<'a> {
        self.tokens[(self.next + distance).min(self.tokens.len() - 1)]
    }

    fn peek(&self) -> Token<'a> {
        self.ahead(0)
    }

    fn is_at_end(&self) -> bool {
        self.peek().kind == Kind::End || self.peek().is(";")
    }

    fn advance(&mut self) -> Token<'a> {
        let token = self.peek();
        self.next += usize::from(token.kind != Kind::End);
        self.expected.clear();
        token
    }

    /// Whether the next tokens are `words`, which has spaces between them.
    fn sees(&self, words: &str) -> bool {
        words.split(' ').enumerate().all(|(distance, word)| self.ahead(distance).is(word))
    }

    /// Takes `words` if they come next. No hint offers them.
    fn skip(&mut self, words: &str) -> bool {
        let is_next = self.sees(words);
        if is_next {
            self.next += words.split(' ').count();
            self.expected.clear();
        }
        is_next
    }

    /// Takes `words` if they come next. Otherwise a hint offers them.
    fn eat(&mut self, words: &'static str) -> bool {
        self.expected.push(words);
        self.skip(words)
    }

    fn expect(&mut self, words: &'static str) -> Result<(), Error> {
        if words.split(' ').all(|word| self.eat(word)) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn choose<T: Copy>(&mut self, choices: &[(&'static str, T)]) -> Result<T, Error> {
        choices.iter().find(|(words, _)| self.eat(words)).map(|(_, choice)| *choice).ok_or_else(|| self.unexpected())
    }

    /// Reads an optional clause that begins with `words`.
    fn clause<T>(&mut self, words: &'static str, rule: Rule<'a, T>) -> Result<Option<T>, Error> {
        if self.eat(words) { rule(self).map(Some) } else { Ok(None) }
    }

    fn located<T>(&mut self, rule: Rule<'a, T>) -> Result<Located<T>, Error> {
        let position = self.peek().position;
        Ok(Located::new(rule(self)?, position))
    }

    fn list<T>(&mut self, rule: Rule<'a, T>) -> Result<Vec<T>, Error> {
        let mut items = vec![rule(self)?];
        while self.eat(",") {
            items.push(rule(self)?);
        }
        Ok(items)
    }

    /// Reads a list that may be empty, and the bracket after it.
    fn list_until<T>(&mut self, close: &'static str, rule: Rule<'a, T>) -> Result<Vec<T>, Error> {
        let items = if self.sees(close) { Vec::new() } else { self.list(rule)? };
        self.expect(close).map(|()| items)
    }

    fn list_in_brackets<T>(&mut self, rule: Rule<'a, T>) -> Result<Vec<T>, Error> {
        self.expect("(")?;
        let items = self.list(rule)?;
        self.expect(")").map(|()| items)
    }

    /// Every recursion without another bound passes through here.
    fn nested<T>(&mut self, rule: Rule<'a, T>) -> Result<T, Error> {
        if self.nesting > NESTING_MAX {
            return Err(self.too_deep(NESTING_MAX, "brackets"));
        }
        self.nesting += 1;
        let result = rule(self);
        self.nesting -= 1;
        result
    }

    fn too_deep(&self, levels: usize, noun: &str) -> Error {
        self.error(format!("The statement has more than {levels} levels of {noun}."))
            .with_hint("Compute a part of it in another stream.")
    }

    fn sees_name(&self) -> bool {
        let Token { kind, text, .. } = self.peek();
        kind == Kind::QuotedName && text.len() > 2 || kind == Kind::Word && !words::is_reserved(text)
    }

    fn name(&mut self) -> Result<Name, Error> {
        let token = self.peek();
        if !self.sees_name() {
            let hint = format!("Write a name. This word is reserved, so it needs backticks: `{}`.", token.text.to_uppercase());
            let error = self.missing("a name");
            return Err(if token.kind == Kind::Word { error.with_hint(hint) } else { error });
        }
        self.advance();
        Ok(Name::new(if token.kind == Kind::Word { token.text.to_uppercase() } else { token.content() }, token.position))
    }

    fn string(&mut self) -> Result<String, Error> {
        if self.peek().kind == Kind::String {
            Ok(self.advance().content())
        } else {
            Err(self.missing("a string in 'single quotes'"))
        }
    }

    fn whole_number<T: FromStr>(&mut self) -> Result<T, Error> {
        let text = self.peek().text;
        let is_digits = self.peek().kind == Kind::Number && text.bytes().all(|byte| byte.is_ascii_digit());
        let number = text.parse().map_err(|_| self.missing(if is_digits { "a smaller number" } else { "a whole number" }))?;
        self.advance();
        Ok(number)
    }

    fn error(&self, message: impl Into<String>) -> Error {
        Error::at(self.peek().position, message)
    }

    fn missing(&mut self, description: &'static str) -> Error {
        self.expected.push(description);
        self.unexpected()
    }

    fn unexpected(&self) -> Error {
        let token = self.peek();
        let error = match token.kind {
            _ if self.is_at_end() => self.error("The statement ends too early."),
            Kind::Symbol => self.error(format!("The sign {} can't stand here.", token.text)),
            _ => self.error(format!("{} can't stand here.", excerpt(token.text))),
        };
        if let Some(hint) = query::hint_for(&token).filter(|_| self.expected.contains(&";")) {
            return error.with_hint(hint);
        }
        let shown = Vec::from_iter(
            self.expected.iter().map(|words| if words.len() == 1 { format!("\"{words}\"") } else { words.to_string() }),
        );
        let hint = match shown.as_slice() {
            [] => "Remove it.".to_owned(),
            [only] => format!("Write {only} here."),
            [others @ .., last] => format!("Write {} or {last} here.", others.join(", ")),
        };
        // A mistyped keyword can pass as an alias, so the word before this one is a suspect too.
        let [before, this, after] =
            [self.tokens[self.next.saturating_sub(1)], token, self.ahead(1)].map(|token| token.text.to_uppercase());
        let suspects = [format!("{before} {this}"), before, format!("{this} {after}"), this];
        let keywords = self.expected.iter().filter(|words| words.starts_with(char::is_uppercase));
        suspects.iter().fold(error.with_hint(hint), |error, suspect| error.suggest(suspect, keywords.clone()))
    }
}
