//! [`Pattern`]: checks a regular expression, and tests a property name against it.
//!
//! The matcher carries the set of reachable positions through the expression, so it never backtracks. The parser accepts the
//! syntax of ECMA-262 and of Java. The matcher does not know back references, flags or Unicode classes: it then gives no answer.

use crate::{Budget, Invalid};
use std::collections::BTreeSet;

const BYTES_MAX: usize = 64 << 10;
const GROUP_DEPTH_MAX: usize = 32;

/// Inclusive ranges of code points.
type Ranges = Vec<(u32, u32)>;
type Alternatives = Vec<Vec<Term>>;
type Positions = BTreeSet<usize>;

const LAST: u32 = char::MAX as u32;
const DIGIT: &[(u32, u32)] = &[(0x30, 0x39)];
const WORD: &[(u32, u32)] = &[(0x30, 0x39), (0x41, 0x5a), (0x5f, 0x5f), (0x61, 0x7a)];
const SPACE: &[(u32, u32)] = &[(0x09, 0x0d), (0x20, 0x20)];
const LINE_END: &[(u32, u32)] = &[(0x0a, 0x0a), (0x0d, 0x0d), (0x2028, 0x2029)];

/// A valid regular expression.
#[derive(Debug)]
pub struct Pattern {
    alternatives: Alternatives,
    is_understood: bool,
}

#[derive(Debug)]
enum Term {
    Character(u32),
    Class(Ranges),
    Start,
    End,
    Boundary(bool),
    Group(Alternatives),
    Look { inner: Alternatives, is_ahead: bool, is_wanted: bool },
    Repeat { term: Box<Term>, min: u32, max: u32 },
}

impl Pattern {
    /// Parses a pattern.
    ///
    /// # Errors
    /// The mistake, in words.
    pub fn parse(text: &str) -> Result<Pattern, &'static str> {
        if text.len() > BYTES_MAX {
            return Err("it is longer than 64 KiB");
        }
        let mut parser = Parser { rest: text, is_understood: true };
        let alternatives = parser.alternatives(0)?;
        if parser.rest.is_empty() {
            Ok(Pattern { alternatives, is_understood: parser.is_understood })
        } else {
            Err("a ) has no (")
        }
    }

    /// Whether the pattern matches anywhere in `name`. `None` if the matcher can't tell.
    pub fn finds(&self, name: &str, budget: &mut Budget) -> Result<Option<bool>, Invalid> {
        budget.spend(1 + name.len() / 4)?;
        if !self.is_understood {
            return Ok(None);
        }
        let text: Vec<u32> = name.chars().map(u32::from).collect();
        let starts = (0..=text.len()).collect();
        Ok(Some(!Matcher { text, budget }.any(&self.alternatives, &starts)?.is_empty()))
    }
}

struct Parser<'a> {
    rest: &'a str,
    is_understood: bool,
}

impl Parser<'_> {
    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn next(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }

    fn skip_past(&mut self, end: &str, mistake: &'static str) -> Result<(), &'static str> {
        self.rest = self.rest.split_once(end).ok_or(mistake)?.1;
        Ok(())
    }

    fn alternatives(&mut self, depth: usize) -> Result<Alternatives, &'static str> {
        let (mut all, mut terms) = (Vec::new(), Vec::new());
        while !self.rest.starts_with(')') {
            let Some(next) = self.next() else { break };
            let term = match next {
                '|' => {
                    all.push(std::mem::take(&mut terms));
                    continue;
                }
                '*' | '+' | '?' => return Err("a *, + or ? has nothing to repeat"),
                '^' => Term::Start,
                '$' => Term::End,
                '.' => Term::Class(complement(LINE_END)),
                '(' => self.group(depth)?,
                '[' => self.class()?,
                '\\' if self.eat("b") => Term::Boundary(true),
                '\\' if self.eat("B") => Term::Boundary(false),
                '\\' if self.eat("Q") => {
                    self.is_understood = false;
                    self.rest = self.rest.split_once("\\E").map_or("", |parts| parts.1);
                    Term::Group(Vec::new())
                }
                '\\' => self.escape()?,
                other => Term::Character(other.into()),
            };
            terms.push(self.repeated(term)?);
        }
        all.push(terms);
        Ok(all)
    }

    fn group(&mut self, depth: usize) -> Result<Term, &'static str> {
        if depth == GROUP_DEPTH_MAX {
            return Err("its groups are nested more than 32 levels deep");
        }
        let looks = [("?=", true, true), ("?!", true, false), ("?<=", false, true), ("?<!", false, false)];
        let look = looks.into_iter().find(|look| self.eat(look.0));
        if look.is_none() && !self.eat("?:") {
            if self.eat("?<") || self.eat("?P<") {
                self.skip_past(">", "the name of a group has no >")?;
            } else if self.eat("?") {
                self.is_understood = false;
            }
        }
        let inner = self.alternatives(depth + 1)?;
        if !self.eat(")") {
            return Err("a ( has no )");
        }
        Ok(match look {
            Some((_, is_ahead, is_wanted)) => Term::Look { inner, is_ahead, is_wanted },
            None => Term::Group(inner),
        })
    }

    fn repeated(&mut self, term: Term) -> Result<Term, &'static str> {
        let signs = [("*", (0, u32::MAX)), ("+", (1, u32::MAX)), ("?", (0, 1))];
        let sign = signs.into_iter().find(|sign| self.eat(sign.0)).map(|sign| sign.1);
        let Some((min, max)) = sign.or_else(|| self.counts()) else { return Ok(term) };
        if min > max {
            return Err("a count in { } has its larger number first");
        }
        // A lazy repetition matches the same names as a greedy one. A possessive repetition does not.
        if !self.eat("?") && self.eat("+") {
            self.is_understood = false;
        }
        Ok(Term::Repeat { term: Box::new(term), min, max })
    }

    /// Reads `{2}`, `{2,}` or `{2,5}`. Any other `{` is a plain character.
    fn counts(&mut self) -> Option<(u32, u32)> {
        let inside = self.rest.strip_prefix('{')?;
        let (counts, after) = inside.split_at(inside.find(|next: char| !next.is_ascii_digit() && next != ',')?);
        let (min, max) = counts.split_once(',').unwrap_or((counts, counts));
        let counts = (min.parse().ok()?, if max.is_empty() { u32::MAX } else { max.parse().ok()? });
        self.rest = after.strip_prefix('}')?;
        Some(counts)
    }

    fn class(&mut self) -> Result<Term, &'static str> {
        let (is_negated, mut ranges) = (self.eat("^"), Ranges::new());
        while !self.eat("]") {
            // Java has nested classes and intersections, where ECMA-262 sees plain characters.
            self.is_understood &= !self.rest.starts_with('[') && !self.rest.starts_with("&&");
            let mut parts = vec![self.class_member()?];
            if !self.rest.starts_with("-]") && matches!(parts[..], [Term::Character(_)]) && self.eat("-") {
                parts.extend([Term::Character('-'.into()), self.class_member()?]);
            }
            if let [Term::Character(low), _, Term::Character(high)] = parts[..] {
                if low > high {
                    return Err("a range in [ ] has its larger character first");
                }
                ranges.push((low, high));
                continue;
            }
            for part in parts {
                if let Term::Character(single) = part {
                    ranges.push((single, single));
                } else if let Term::Class(more) = part {
                    ranges.extend(more);
                }
            }
        }
        ranges.sort_unstable();
        Ok(Term::Class(if is_negated { complement(&ranges) } else { ranges }))
    }

    fn class_member(&mut self) -> Result<Term, &'static str> {
        match self.next().ok_or("a [ has no ]")? {
            '\\' => self.escape(),
            other => Ok(Term::Character(other.into())),
        }
    }

    fn escape(&mut self) -> Result<Term, &'static str> {
        let letter = self.next().ok_or("it ends with a backslash")?;
        let digits = self.rest.get(..if letter == 'x' { 2 } else { 4 }).filter(|_| matches!(letter, 'x' | 'u'));
        if let Some(digits) = digits
            && let Ok(code) = u32::from_str_radix(digits, 16)
        {
            self.eat(digits);
            // Half of a surrogate pair is no character, so a range with it can't be checked.
            self.is_understood &= char::from_u32(code).is_some();
            return Ok(char::from_u32(code).map_or(Term::Class(Ranges::new()), |_| Term::Character(code)));
        }
        Ok(match letter {
            'd' => Term::Class(DIGIT.to_vec()),
            'w' => Term::Class(WORD.to_vec()),
            's' => Term::Class(SPACE.to_vec()),
            'D' => Term::Class(complement(DIGIT)),
            'W' => Term::Class(complement(WORD)),
            'S' => Term::Class(complement(SPACE)),
            't' => Term::Character(0x09),
            'n' => Term::Character(0x0a),
            'f' => Term::Character(0x0c),
            'r' => Term::Character(0x0d),
            other if other.is_ascii_alphanumeric() => {
                self.is_understood = false;
                if matches!(other, 'p' | 'P' | 'u' | 'x') && self.eat("{") {
                    self.skip_past("}", "a { has no }")?;
                }
                Term::Class(Ranges::new())
            }
            other => Term::Character(other.into()),
        })
    }
}

/// The code points outside sorted ranges.
fn complement(ranges: &[(u32, u32)]) -> Ranges {
    let (mut gaps, mut next) = (Ranges::new(), 0);
    for &(low, high) in ranges {
        if next < low {
            gaps.push((next, low - 1));
        }
        next = next.max(high + 1);
    }
    gaps.push((next, LAST));
    gaps
}

fn contains(ranges: &[(u32, u32)], code: Option<&u32>) -> bool {
    code.is_some_and(|code| ranges.iter().any(|(low, high)| low <= code && code <= high))
}

/// Each method returns the positions at which a match can end, if it starts at one of `starts`.
struct Matcher<'b> {
    text: Vec<u32>,
    budget: &'b mut Budget,
}

impl Matcher<'_> {
    fn any(&mut self, alternatives: &Alternatives, starts: &Positions) -> Result<Positions, Invalid> {
        let mut ends = Positions::new();
        for terms in alternatives {
            self.budget.spend(1 + starts.len() / 4)?;
            let mut reached = starts.clone();
            for term in terms {
                if reached.is_empty() {
                    break;
                }
                reached = self.term(term, &reached)?;
            }
            ends.extend(reached);
        }
        Ok(ends)
    }

    fn term(&mut self, term: &Term, starts: &Positions) -> Result<Positions, Invalid> {
        self.budget.spend(1 + starts.len() / 4)?;
        let (text, each) = (&self.text, starts.iter().copied());
        Ok(match term {
            Term::Character(code) => each.filter(|&at| text.get(at) == Some(code)).map(|at| at + 1).collect(),
            Term::Class(ranges) => {
                self.budget.spend(starts.len().saturating_mul(ranges.len()) / 64)?;
                each.filter(|&at| contains(ranges, text.get(at))).map(|at| at + 1).collect()
            }
            Term::Start => each.filter(|&at| at == 0).collect(),
            Term::End => each.filter(|&at| at == text.len()).collect(),
            Term::Boundary(is_wanted) => {
                let is_word = |at: Option<usize>| contains(WORD, at.and_then(|at| text.get(at)));
                each.filter(|&at| (is_word(at.checked_sub(1)) != is_word(Some(at))) == *is_wanted).collect()
            }
            Term::Group(inner) => self.any(inner, starts)?,
            Term::Look { inner, is_ahead, is_wanted } => self.look(inner, *is_ahead, *is_wanted, starts)?,
            Term::Repeat { term, min, max } => self.repeat(term, *min, *max, starts)?,
        })
    }

    fn look(&mut self, inner: &Alternatives, is_ahead: bool, is_wanted: bool, starts: &Positions) -> Result<Positions, Invalid> {
        let behind = if is_ahead { Positions::new() } else { self.any(inner, &(0..=self.text.len()).collect())? };
        let mut kept = Positions::new();
        for &at in starts {
            let is_found = if is_ahead { !self.any(inner, &Positions::from([at]))?.is_empty() } else { behind.contains(&at) };
            kept.extend((is_found == is_wanted).then_some(at));
        }
        Ok(kept)
    }

    fn repeat(&mut self, term: &Term, min: u32, max: u32, starts: &Positions) -> Result<Positions, Invalid> {
        let mut reached = starts.clone();
        for _ in 0..min {
            let next = self.term(term, &reached)?;
            if next == reached {
                break;
            }
            reached = next;
        }
        let mut ends = reached.clone();
        for _ in min..max {
            reached = self.term(term, &reached)?;
            reached.retain(|&at| ends.insert(at));
            if reached.is_empty() {
                break;
            }
        }
        Ok(ends)
    }
}
