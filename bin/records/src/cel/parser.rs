//! Parses the expression of a record filter into a tree, by recursive descent. The parser reports unknown names, and compiles
//! regular expressions.
//!
//! Every recursive call of the parser goes through [`Parser::deeper`], which refuses more than [`LEVELS_MAX`] levels. So no
//! filter can overflow the stack.

use super::functions::{FUNCTIONS, PATTERNS_MAX, Pattern};
use super::lexer::Token;
use super::operators::PRECEDENCE;
use super::tree::{Expression, Literal, Node, Step, VARIABLES};
use super::{LEVELS_MAX, Mistake};

const LOOPS: [&str; 5] = ["exists", "all", "exists_one", "filter", "map"];

struct Parser<'a> {
    /// The next token is the last one.
    ahead: Vec<(usize, Token<'a>)>,
    /// The length of the text.
    end: usize,
    /// The variables of the open loops.
    locals: Vec<&'a str>,
    level: usize,
    patterns: usize,
}

type Parsed = Result<Expression, Mistake>;

/// The tree of all tokens.
pub fn parse(mut tokens: Vec<(usize, Token<'_>)>) -> Parsed {
    let end = tokens.pop().map_or(0, |(at, _)| at);
    tokens.reverse();
    let mut parser = Parser { ahead: tokens, end, locals: Vec::new(), level: 0, patterns: 0 };
    let tree = parser.choice()?;
    if parser.ahead.is_empty() { Ok(tree) } else { Err((parser.at(), "expected an operator such as ==, && or ||".to_owned())) }
}

impl<'a> Parser<'a> {
    fn deeper(&mut self, parse: fn(&mut Self) -> Parsed) -> Parsed {
        if self.level == LEVELS_MAX {
            return Err((self.at(), format!("the filter has more than {LEVELS_MAX} levels")));
        }
        self.level += 1;
        let inner = parse(self);
        self.level -= 1;
        inner
    }

    fn inner(&mut self) -> Parsed {
        self.deeper(Self::choice)
    }

    fn choice(&mut self) -> Parsed {
        let test = self.logic("||", |parser| parser.logic("&&", |parser| parser.row(0)))?;
        if !self.eat("?") {
            return Ok(test);
        }
        let yes = self.inner()?;
        self.expect(":")?;
        Ok(Expression { at: test.at, node: Node::Choice(Box::new([test, yes, self.inner()?])) })
    }

    fn logic(&mut self, sign: &str, term: fn(&mut Self) -> Parsed) -> Parsed {
        let (at, mut terms) = (self.at(), vec![term(self)?]);
        while self.eat(sign) {
            terms.push(term(self)?);
        }
        Ok(if terms.len() == 1 {
            terms.remove(0)
        } else {
            Expression { at, node: Node::Logic { decisive: sign == "||", terms } }
        })
    }

    fn row(&mut self, precedence: usize) -> Parsed {
        let Some(operators) = PRECEDENCE.get(precedence) else { return self.signed() };
        let (first, mut rest) = (self.row(precedence + 1)?, Vec::new());
        loop {
            let at = self.at();
            let Some((_, operator)) = operators.iter().find(|(sign, _)| self.eat(sign)) else { break };
            rest.push((at, *operator, self.row(precedence + 1)?));
        }
        Ok(if rest.is_empty() { first } else { Expression { at: first.at, node: Node::Row(Box::new(first), rest) } })
    }

    fn signed(&mut self) -> Parsed {
        let at = self.at();
        if self.eat("!") {
            return Ok(Expression { at, node: Node::Not(Box::new(self.deeper(Self::signed)?)) });
        }
        if self.eat("-") {
            return Ok(Expression { at, node: Node::Negative(Box::new(self.deeper(Self::signed)?)) });
        }
        self.path()
    }

    fn path(&mut self) -> Parsed {
        let (first, mut steps) = (self.primary()?, Vec::new());
        loop {
            if self.eat("[") {
                steps.push((self.at(), Step::Index(self.inner()?)));
                self.expect("]")?;
            } else if self.eat(".") {
                let (at, name) = self.name("the name of a field")?;
                steps.push((at, if self.eat("(") { self.method(at, name)? } else { Step::Field(name.to_owned()) }));
            } else if steps.is_empty() {
                return Ok(first);
            } else {
                return Ok(Expression { at: first.at, node: Node::Path(Box::new(first), steps) });
            }
        }
    }

    fn primary(&mut self) -> Parsed {
        let (at, token) = self.next();
        let node = match token {
            Token::Literal(literal) => Node::Literal(literal),
            Token::Name(name) if self.eat("(") => self.function(at, name)?,
            Token::Name(name) => self.variable(name).ok_or_else(|| {
                (
                    at,
                    format!(
                        "there is no variable {name}; write value.{name} for a field, or put text in quotes. The variables are {}",
                        VARIABLES.map(|(name, _)| name).join(", ")
                    ),
                )
            })?,
            Token::Sign("(") => {
                let inner = self.inner()?;
                self.expect(")")?;
                inner.node
            }
            Token::Sign("[") => Node::List(self.items("]")?),
            Token::Sign("{") => Node::Map(self.items("}")?),
            Token::Sign(_) | Token::End => return Err((at, "expected a value".to_owned())),
        };
        Ok(Expression { at, node })
    }

    fn variable(&self, name: &str) -> Option<Node> {
        let local = || self.locals.iter().rposition(|local| *local == name).map(Node::Local);
        match name {
            "null" => Some(Node::Literal(Literal::Null)),
            "true" | "false" => Some(Node::Literal(Literal::Bool(name == "true"))),
            _ => local().or_else(|| VARIABLES.iter().find(|(known, _)| *known == name).map(|(_, found)| Node::Variable(*found))),
        }
    }

    fn items(&mut self, close: &str) -> Result<Vec<Expression>, Mistake> {
        let mut items = Vec::new();
        while !self.eat(close) {
            items.push(self.inner()?);
            if close == "}" {
                self.expect(":")?;
                items.push(self.inner()?);
            }
            if !self.eat(",") {
                self.expect(close)?;
                break;
            }
        }
        Ok(items)
    }

    /// `f(a, b)` means `a.f(b)`.
    fn function(&mut self, at: usize, name: &str) -> Result<Node, Mistake> {
        let first = self.inner()?;
        if name != "has" {
            self.eat(",");
            return Ok(Node::Path(Box::new(first), vec![(at, self.method(at, name)?)]));
        }
        self.expect(")")?;
        if let Node::Path(start, mut steps) = first.node
            && let Some((at, Step::Field(field))) = steps.pop()
        {
            steps.push((at, Step::Has(field)));
            return Ok(Node::Path(start, steps));
        }
        Err((at, "has needs a field, as in has(value.total)".to_owned()))
    }

    /// The rest of a call, after its opening bracket.
    fn method(&mut self, at: usize, name: &str) -> Result<Step, Mistake> {
        let step = if LOOPS.contains(&name) {
            self.each(name)?
        } else if name == "matches" {
            Step::Matches(self.pattern()?)
        } else {
            let Some((_, function)) = FUNCTIONS.iter().find(|(known, _)| *known == name) else {
                let known = FUNCTIONS.map(|(name, _)| name).join(", ");
                return Err((at, format!("there is no function {name}; there are {known}, matches, has, {}", LOOPS.join(", "))));
            };
            Step::Call(*function, function.has_argument().then(|| self.inner()).transpose()?)
        };
        self.expect(")")?;
        Ok(step)
    }

    fn each(&mut self, name: &str) -> Result<Step, Mistake> {
        let (_, local) = self.name("a name for each item, as in exists(item, item > 1)")?;
        self.expect(",")?;
        self.locals.push(local);
        let first = self.inner()?;
        let step = match name {
            "exists" | "all" => Step::Quantify { decisive: name == "exists", test: first },
            "exists_one" => Step::ExistsOne(first),
            "filter" => Step::Collect { test: Some(first), result: None },
            _ if self.eat(",") => Step::Collect { test: Some(first), result: Some(self.inner()?) },
            _ => Step::Collect { test: None, result: Some(first) },
        };
        self.locals.pop();
        Ok(step)
    }

    fn pattern(&mut self) -> Result<Pattern, Mistake> {
        let (at, token) = self.next();
        let Token::Literal(Literal::Text(text)) = token else {
            return Err((at, "matches needs a regular expression in quotes".to_owned()));
        };
        self.patterns += 1;
        if self.patterns > PATTERNS_MAX {
            return Err((at, format!("the filter has more than {PATTERNS_MAX} regular expressions")));
        }
        Pattern::compile(&String::from_utf8_lossy(&text)).map_err(|why| (at, why))
    }

    fn name(&mut self, expected: &str) -> Result<(usize, &'a str), Mistake> {
        let (at, token) = self.next();
        if let Token::Name(name) = token { Ok((at, name)) } else { Err((at, format!("expected {expected}"))) }
    }

    fn expect(&mut self, sign: &str) -> Result<(), Mistake> {
        if self.eat(sign) { Ok(()) } else { Err((self.at(), format!("expected \"{sign}\""))) }
    }

    /// Takes the next token if it is this sign or word.
    fn eat(&mut self, sign: &str) -> bool {
        self.ahead
            .pop_if(|(_, token)| matches!(token, Token::Sign(next) if *next == sign) || *token == Token::Name(sign))
            .is_some()
    }

    fn next(&mut self) -> (usize, Token<'a>) {
        self.ahead.pop().unwrap_or((self.end, Token::End))
    }

    fn at(&self) -> usize {
        self.ahead.last().map_or(self.end, |(at, _)| *at)
    }
}
