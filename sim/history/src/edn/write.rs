//! Writes recorded client operations as EDN (the text format of Jepsen), one operation on each line.

use crate::op::{Action, Details, History, Key, Offset, Op, Process, Step, Type};
use std::fmt::{self, Formatter, Write};

impl fmt::Display for History {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.ops.iter().enumerate().try_for_each(|(index, op)| write_op(f, index, op))
    }
}

fn write_op(f: &mut Formatter<'_>, index: usize, op: &Op) -> fmt::Result {
    let kind = match op.kind {
        Type::Invoke => "invoke",
        Type::Ok => "ok",
        Type::Fail => "fail",
        Type::Info => "info",
    };
    write!(f, "{{:index {index}, :time {}, :type :{kind}, :process ", op.time_ns)?;
    match op.process {
        Process::Client(number) => write!(f, "{number}")?,
        Process::Nemesis => f.write_str(":nemesis")?,
    }
    match &op.action {
        Action::Send(steps) => write_steps(f, "send", steps),
        Action::Poll(steps) => write_steps(f, "poll", steps),
        Action::Txn(steps) => write_steps(f, "txn", steps),
        Action::Assign(keys) => write!(f, ", :f :assign, :value {}", Keys(keys)),
        Action::Subscribe(keys) => write!(f, ", :f :subscribe, :value {}", Keys(keys)),
        Action::Commit(offsets) => write!(f, ", :f :commit, :value {}", Offsets(offsets)),
        Action::Committed(offsets) => write!(f, ", :f :committed, :value {}", Offsets(offsets)),
        Action::CreateTopic(keys) => write!(f, ", :f :create-topic, :value {}", Keys(keys)),
        Action::DeleteTopic(keys) => write!(f, ", :f :delete-topic, :value {}", Keys(keys)),
        Action::DeleteRecords(offsets) => write!(f, ", :f :delete-records, :value {}", Offsets(offsets)),
        Action::ReadToEnd(keys) => write!(f, ", :f :read-to-end, :value {}", Keys(keys)),
        Action::Other { name, text } => {
            let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && !"?!/._".contains(c), "-");
            write!(f, ", :f :{name}, :value {}", Text(text))
        }
    }?;
    if let Some(details) = &op.details {
        write_details(f, details)?;
    }
    f.write_str("}\n")
}

fn write_steps(f: &mut Formatter<'_>, name: &str, steps: &[Step]) -> fmt::Result {
    write!(f, ", :f :{name}, :value [")?;
    for (n, step) in steps.iter().enumerate() {
        f.write_str(gap(n))?;
        match step {
            Step::Send { key, value, offset: None } => write!(f, "[:send {key} {value}]")?,
            Step::Send { key, value, offset: Some(offset) } => write!(f, "[:send {key} [{offset} {value}]]")?,
            Step::Poll(polled) if polled.is_empty() => f.write_str("[:poll]")?,
            Step::Poll(polled) => {
                f.write_str("[:poll {")?;
                for (n, (key, records)) in polled.iter().enumerate() {
                    write!(f, "{}{key} [", gap(n))?;
                    for (n, (offset, value)) in records.iter().enumerate() {
                        write!(f, "{}[{offset} {value}]", gap(n))?;
                    }
                    f.write_char(']')?;
                }
                f.write_str("}]")?;
            }
        }
    }
    f.write_char(']')
}

fn write_details(f: &mut Formatter<'_>, details: &Details) -> fmt::Result {
    let Details { error, rebalanced, seeks_to_beginning, group, offsets, topic, is_retried, has_new_epoch, generation } = details;
    for (name, text) in [("group", group), ("topic", topic), ("error", error)] {
        if !text.is_empty() {
            write!(f, ", :{name} {}", Text(text))?;
        }
    }
    if !offsets.is_empty() {
        write!(f, ", :offsets {}", Offsets(offsets))?;
    }
    if let Some(generation) = generation {
        write!(f, ", :generation {generation}")?;
    }
    if !rebalanced.is_empty() {
        write!(f, ", :rebalance-log [{{:keys {}}}]", Keys(rebalanced))?;
    }
    for (name, is_set) in [("seek-to-beginning?", seeks_to_beginning), ("retried?", is_retried), ("new-epoch?", has_new_epoch)] {
        if *is_set {
            write!(f, ", :{name} true")?;
        }
    }
    Ok(())
}

fn gap(position: usize) -> &'static str {
    if position == 0 { "" } else { " " }
}

struct Keys<'a>(&'a [Key]);

impl fmt::Display for Keys<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_char('[')?;
        self.0.iter().enumerate().try_for_each(|(n, key)| write!(f, "{}{key}", gap(n)))?;
        f.write_char(']')
    }
}

struct Offsets<'a>(&'a [(Key, Offset)]);

impl fmt::Display for Offsets<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_char('{')?;
        self.0.iter().enumerate().try_for_each(|(n, (key, offset))| write!(f, "{}{key} {offset}", gap(n)))?;
        f.write_char('}')
    }
}

struct Text<'a>(&'a str);

impl fmt::Display for Text<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        for c in self.0.chars() {
            match c {
                '"' | '\\' => write!(f, "\\{c}")?,
                '\n' => f.write_str("\\n")?,
                '\r' => f.write_str("\\r")?,
                '\t' => f.write_str("\\t")?,
                _ => f.write_char(c)?,
            }
        }
        f.write_char('"')
    }
}
