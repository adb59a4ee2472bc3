//! Parses a plan (the text file that describes a test run). Each line has one statement, and `#` begins a comment.
//!
//! The order of the lines in a plan file does not matter, except for the first line and among client operations of equal time.

use crate::arguments::Arguments;
use crate::check::Part;
use crate::field::{client, number};
use crate::time::{self, SECOND};
use crate::{Client, Error, Fault, Operation, Plan, Setting, Topic, VERSION, statement};
use std::collections::BTreeSet;

/// A plan has at most so many statements.
const STATEMENTS_MAX: usize = 4_000_000;
/// A plan has at most so many topics.
const TOPICS_MAX: usize = 1_000;
/// A plan without a `heal` line heals so long after its last fault or operation.
const HEAL_AFTER_US: u64 = 5 * SECOND;
/// The form of each statement.
const FORMS: [(&str, &str); 9] = [
    ("seed", "seed NUMBER"),
    ("bug", "bug NUMBER"),
    ("breaks", "breaks CHECK"),
    ("set", "set NAME VALUE"),
    ("config", "config NAME VALUE"),
    ("topic", "topic NAME partitions=N replicas=N"),
    ("client", "client NUMBER KIND"),
    ("at", "at TIME FAULT …` or `at TIME client=NUMBER OPERATION …"),
    ("heal", "heal TIME"),
];

#[derive(Default)]
struct Reader {
    plan: Plan,
    /// The statements that a plan may have only once, as far as it had them.
    seen: BTreeSet<String>,
    lines: Vec<(Part, usize)>,
}

impl Plan {
    /// Reads and checks a plan of this version or an earlier one.
    ///
    /// # Errors
    /// The first wrong line.
    pub fn parse(text: &str) -> Result<Plan, Error> {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let statements = || {
            let words = text.lines().map(|line| line.split('#').next().unwrap_or(line).split_whitespace().collect::<Vec<_>>());
            (1..).zip(words).filter(|(_, words): &(usize, Vec<&str>)| !words.is_empty())
        };
        let (first, words) = statements().next().unwrap_or((1, Vec::new()));
        check_version(&words).map_err(|message| Error { line: first, message })?;
        let mut reader = Reader::default();
        let comments = text.lines().skip(first).map_while(|line| line.strip_prefix('#'));
        reader.plan.comments = comments.map(|comment| comment.trim().to_string()).collect();
        // Settings come first, because one of them says how the other lines name brokers.
        for is_setting in [true, false] {
            for (line, words) in statements().skip(1).filter(|(_, words)| (words[0] == "set") == is_setting) {
                reader.read(line, &words).map_err(|message| Error { line, message })?;
            }
        }
        let Reader { mut plan, seen, lines } = reader;
        if !seen.contains("heal") {
            plan.heal_at = (plan.last_at() + HEAL_AFTER_US).min(time::TIME_MAX);
        }
        plan.check_parts().map_err(|(part, message)| Error {
            line: lines.iter().find(|(other, _)| *other == part).map_or(0, |(_, line)| *line),
            message,
        })?;
        plan.sort();
        Ok(plan)
    }
}

fn check_version(words: &[&str]) -> Result<(), String> {
    match words {
        ["ottla-plan", version] => match number(version, 1, u64::MAX) {
            Ok(version) if version > VERSION => {
                Err(format!("The plan has version {version}, but this program reads only versions up to {VERSION}."))
            }
            Ok(_) => Ok(()),
            Err(_) => Err(format!("`{version}` is no version. Write `ottla-plan {VERSION}`.")),
        },
        _ => Err(format!("A plan begins with the line `ottla-plan {VERSION}`.")),
    }
}

impl Reader {
    fn read(&mut self, line: usize, words: &[&str]) -> Result<(), String> {
        if self.lines.len() + self.seen.len() >= STATEMENTS_MAX || self.plan.topics.len() > TOPICS_MAX {
            return Err(format!("A plan has at most {STATEMENTS_MAX} statements and {TOPICS_MAX} topics."));
        }
        if let [word @ ("seed" | "bug" | "breaks" | "heal"), ..] = words {
            self.once((*word).to_string())?;
        } else if let [word @ ("set" | "config"), name, ..] = words {
            self.once(format!("{word} {name}"))?;
        }
        let plan = &mut self.plan;
        let first_id = plan.first_id();
        let arguments = |words| Arguments::new(words, first_id);
        match words {
            ["seed", seed] => plan.seed = number(seed, 0, u64::MAX)?,
            ["bug", bug] => plan.bug = Some(number(bug, 1, 9_999)?),
            ["breaks", check @ ..] if !check.is_empty() => plan.breaks = Some(check.join(" ")),
            ["heal", at] => plan.heal_at = time::read(at)?,
            ["config", name, value] => drop(plan.configs.insert((*name).into(), (*value).into())),
            ["set", name, value] => {
                let setting = Setting::named(name).ok_or_else(|| unknown_setting(name))?;
                plan.settings.insert(setting, setting.read(value)?);
                self.lines.push((Part::Setting(setting), line));
            }
            ["topic", name, rest @ ..] => {
                self.lines.push((Part::Topic(plan.topics.len()), line));
                plan.topics.push(Topic::read(name, arguments(rest)?)?);
            }
            ["client", id, kind, rest @ ..] => {
                self.lines.push((Part::Client(plan.clients.len()), line));
                plan.clients.push(Client::read(client(id)?, kind, arguments(rest)?)?);
            }
            ["at", at, who, kind, rest @ ..] if who.starts_with("client=") => {
                self.lines.push((Part::Operation(plan.operations.len()), line));
                let id = client(&who["client=".len()..])?;
                plan.operations.push(Operation::read(time::read(at)?, id, kind, arguments(rest)?)?);
            }
            ["at", at, kind, rest @ ..] if !kind.starts_with("client=") => {
                self.lines.push((Part::Fault(plan.faults.len()), line));
                plan.faults.push(Fault { at: time::read(at)?, kind: statement::read("fault", kind, arguments(rest)?)? });
            }
            _ => return Err(unknown_form(words[0])),
        }
        Ok(())
    }

    fn once(&mut self, statement: String) -> Result<(), String> {
        self.seen.replace(statement).map_or(Ok(()), |statement| Err(format!("The plan has `{statement}` twice.")))
    }
}

fn unknown_form(word: &str) -> String {
    match FORMS.iter().find(|(name, _)| *name == word) {
        Some((_, form)) => format!("Write `{form}`."),
        None => format!("`{word}` begins no statement. Choose one of these: {}.", FORMS.map(|(name, _)| name).join(", ")),
    }
}

fn unknown_setting(name: &str) -> String {
    let names = || Setting::ALL.iter().map(|setting| setting.row().name);
    let family: Vec<&str> = names().filter(|other| other.split('.').next() == name.split('.').next()).collect();
    let names = if family.is_empty() { names().collect() } else { family };
    format!("`{name}` is no setting. Use `config` for a setting of Kafka, or choose one of these: {}.", names.join(", "))
}
