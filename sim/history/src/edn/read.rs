//! Reads recorded client operations from EDN, the text format of Jepsen. The fields of an operation may have any order, and the
//! reader skips those that it does not know.

use super::Error;
use super::scanner::Scanner;
use crate::op::{Action, Details, History, Key, Offset, Op, Process, Step, Type, Value};

impl History {
    /// Reads operations, with or without a vector around them. Keys and values must be whole numbers.
    ///
    /// # Errors
    /// The text is not EDN, or an operation lacks `:type`, `:process` or `:f`, or a field has the wrong form.
    pub fn parse(text: &str) -> Result<History, Error> {
        let mut scanner = Scanner::new(text);
        let is_vector = scanner.take(b'[');
        let mut ops = Vec::new();
        while scanner.peek().is_some_and(|byte| byte != b']') {
            ops.push(op(&mut scanner)?);
        }
        if is_vector {
            scanner.expect(b']')?;
        }
        if scanner.peek().is_some() {
            return Err(scanner.unexpected("the end of the file"));
        }
        Ok(History { ops })
    }
}

fn op(scanner: &mut Scanner<'_>) -> Result<Op, Error> {
    if scanner.peek() == Some(b'#') {
        scanner.word();
    }
    let start = *scanner;
    scanner.expect(b'{')?;
    let (mut time_ns, mut process, mut kind, mut name) = (0, None, None, None);
    let (mut parsed, mut value) = (None, Scanner::new("nil"));
    let mut details = Details::default();
    while !scanner.take(b'}') {
        if scanner.peek() != Some(b':') {
            return Err(scanner.unexpected("a keyword or `}`"));
        }
        match scanner.word() {
            ":time" => time_ns = u64::try_from(scanner.signed("a time")?).unwrap_or(0),
            ":type" => kind = Some(kind_of(scanner)?),
            ":process" if scanner.peek() == Some(b':') => process = scanner.skip().map(|()| Some(Process::Nemesis))?,
            ":process" => process = Some(Process::Client(scanner.unsigned("a process")?)),
            ":f" if scanner.peek() == Some(b':') => name = Some(&scanner.word()[1..]),
            ":f" => return Err(scanner.unexpected("a keyword")),
            ":value" => match name.zip(process) {
                Some((name, process)) => parsed = Some(action(scanner, name, process)?),
                None => {
                    value = *scanner;
                    scanner.skip()?;
                }
            },
            ":error" => details.error = scanner.text()?,
            ":group" => details.group = scanner.text()?,
            ":topic" => details.topic = scanner.text()?,
            ":offsets" => details.offsets = offsets(scanner)?,
            ":rebalance-log" => details.rebalanced = rebalanced(scanner)?,
            ":seek-to-beginning?" => details.seeks_to_beginning = scanner.word() == "true",
            ":generation" => details.generation = Some(scanner.unsigned("a generation")?),
            ":retried?" => details.is_retried = scanner.word() == "true",
            ":new-epoch?" => details.has_new_epoch = scanner.word() == "true",
            _ => scanner.skip()?,
        }
    }
    let (Some(kind), Some(process), Some(name)) = (kind, process, name) else {
        return Err(start.error("an operation needs :type, :process and :f".to_string()));
    };
    let action = parsed.map_or_else(|| action(&mut value, name, process), Ok)?;
    Ok(Op { time_ns, process, kind, action, details: None }.with(details))
}

fn kind_of(scanner: &mut Scanner<'_>) -> Result<Type, Error> {
    let mut before = *scanner;
    match scanner.word() {
        ":invoke" => Ok(Type::Invoke),
        ":ok" => Ok(Type::Ok),
        ":fail" => Ok(Type::Fail),
        ":info" => Ok(Type::Info),
        _ => Err(before.unexpected(":invoke, :ok, :fail or :info")),
    }
}

fn action(scanner: &mut Scanner<'_>, name: &str, process: Process) -> Result<Action, Error> {
    Ok(match if process == Process::Nemesis { "" } else { name } {
        "send" => Action::Send(steps(scanner)?),
        "poll" => Action::Poll(steps(scanner)?),
        "txn" => Action::Txn(steps(scanner)?),
        "assign" => Action::Assign(keys(scanner)?),
        "subscribe" => Action::Subscribe(keys(scanner)?),
        "commit" => Action::Commit(offsets(scanner)?),
        "committed" => Action::Committed(offsets(scanner)?),
        "create-topic" => Action::CreateTopic(keys(scanner)?),
        "delete-topic" => Action::DeleteTopic(keys(scanner)?),
        "delete-records" => Action::DeleteRecords(offsets(scanner)?),
        "read-to-end" => Action::ReadToEnd(keys(scanner)?),
        _ => Action::Other { name: name.into(), text: scanner.text()?.into() },
    })
}

fn steps(scanner: &mut Scanner<'_>) -> Result<Vec<Step>, Error> {
    let mut steps = Vec::new();
    if scanner.take_nil() {
        return Ok(steps);
    }
    let close = scanner.open()?;
    while !scanner.take(close) {
        scanner.expect(b'[')?;
        let mut before = *scanner;
        // Most vectors are short, and spare room in millions of them costs more time than growing them one by one.
        steps.reserve_exact(usize::from(steps.len() < 4));
        steps.push(match scanner.word() {
            ":send" => send(scanner)?,
            ":poll" => Step::Poll(polled(scanner)?),
            _ => return Err(before.unexpected(":send or :poll")),
        });
        scanner.expect(b']')?;
    }
    Ok(steps)
}

fn send(scanner: &mut Scanner<'_>) -> Result<Step, Error> {
    let key = scanner.unsigned("a key")?;
    if !scanner.take(b'[') {
        return Ok(Step::Send { key, value: scanner.unsigned("a value")?, offset: None });
    }
    let offset = if scanner.take_nil() { None } else { Some(scanner.signed("an offset")?) };
    let value = scanner.unsigned("a value")?;
    scanner.expect(b']')?;
    Ok(Step::Send { key, value, offset })
}

type Polled = Vec<(Key, Vec<(Offset, Value)>)>;

fn polled(scanner: &mut Scanner<'_>) -> Result<Polled, Error> {
    let mut polled = Vec::new();
    if scanner.take_nil() || !scanner.take(b'{') {
        return Ok(polled);
    }
    while !scanner.take(b'}') {
        let (key, mut records) = (scanner.unsigned("a key")?, Vec::new());
        let close = scanner.open()?;
        while !scanner.take(close) {
            scanner.expect(b'[')?;
            records.push((scanner.signed("an offset")?, scanner.unsigned("a value")?));
            scanner.expect(b']')?;
        }
        polled.reserve_exact(usize::from(polled.len() < 4));
        polled.push((key, records));
    }
    Ok(polled)
}

fn keys(scanner: &mut Scanner<'_>) -> Result<Vec<Key>, Error> {
    let mut keys = Vec::new();
    if !scanner.take_nil() {
        let close = scanner.open()?;
        while !scanner.take(close) {
            keys.push(scanner.unsigned("a key")?);
        }
    }
    Ok(keys)
}

fn offsets(scanner: &mut Scanner<'_>) -> Result<Vec<(Key, Offset)>, Error> {
    let mut offsets = Vec::new();
    if !scanner.take_nil() {
        scanner.expect(b'{')?;
        while !scanner.take(b'}') {
            offsets.push((scanner.unsigned("a key")?, scanner.signed("an offset")?));
        }
    }
    Ok(offsets)
}

/// The keys of all events of a `:rebalance-log`.
fn rebalanced(scanner: &mut Scanner<'_>) -> Result<Vec<Key>, Error> {
    let mut all = Vec::new();
    if scanner.take_nil() {
        return Ok(all);
    }
    let close = scanner.open()?;
    while !scanner.take(close) {
        scanner.expect(b'{')?;
        while !scanner.take(b'}') {
            if scanner.text()? == ":keys" {
                all.extend(keys(scanner)?);
            } else {
                scanner.skip()?;
            }
        }
    }
    Ok(all)
}
