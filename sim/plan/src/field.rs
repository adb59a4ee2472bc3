//! One typed value, such as a broker or a duration, in a line of a plan (the text file that describes a test run). The code that
//! reads, writes, checks or minimizes plans reaches all values through this type. A new kind of fault or operation therefore
//! needs no change in that code.
//!
//! The text of a test plan names a broker by its id. The parsed plan names it by its position in the cluster, counted from 0. The
//! id is that position plus the id of the first broker.

use crate::fault::End;
use crate::step::Steps;
use crate::time;

/// A plan has at most so many clients.
pub(crate) const CLIENTS_MAX: usize = 1_000;
/// The greatest [`Field::Number`] or [`Field::Count`]. A product of a number and a million still fits 64 bits.
const NUMBER_MAX: u64 = 1 << 40;

/// One of a few words. The first word is the simplest: the shrinker prefers it.
pub trait Choice {
    /// All words.
    fn words(&self) -> &'static [&'static str];
    /// The place of this value among the words.
    fn place(&self) -> usize;
    /// Becomes the word at this place.
    fn choose(&mut self, place: usize);
}

/// A value of a line.
pub enum Field<'a> {
    /// A broker.
    Broker(&'a mut usize),
    /// Several brokers, each at most once: `1,3`.
    Brokers(&'a mut Vec<usize>),
    /// A client, by the number of its `client` line.
    Client(&'a mut usize),
    /// One end of a link: `b1` or `c0`.
    End(&'a mut End),
    /// The name of a topic of the plan.
    Topic(&'a mut String),
    /// The names of several topics: `a,b`.
    Topics(&'a mut Vec<String>),
    /// Kinds of steps of a broker: `write,vote`, or `any`.
    Steps(&'a mut Steps),
    /// A partition of the line's topic.
    Partition(&'a mut i32),
    /// A duration in microseconds.
    Time(&'a mut u64),
    /// Milliseconds forwards or backwards: `-2s`.
    Step(&'a mut i64),
    /// A number from 0.
    Number(&'a mut u64),
    /// A number from 1.
    Count(&'a mut u64),
    /// A share in a million.
    Ppm(&'a mut u64),
    /// The key of further random draws, in hexadecimal digits.
    Dice(&'a mut u64),
    /// `yes` or `no`. The key alone means `yes`.
    Flag(&'a mut bool),
    /// One of a few words.
    Choice(&'a mut dyn Choice),
    /// A name without spaces.
    Word(&'a mut String),
}

impl Field<'_> {
    /// The value as text. `first_id` is the id of the first broker.
    #[must_use]
    pub fn write(&self, first_id: usize) -> String {
        match self {
            Field::Broker(node) => (**node + first_id).to_string(),
            Field::Brokers(nodes) => nodes.iter().map(|node| (node + first_id).to_string()).collect::<Vec<_>>().join(","),
            Field::Client(client) => client.to_string(),
            Field::End(End::Broker(node)) => format!("b{}", *node + first_id),
            Field::End(End::Client(client)) => format!("c{client}"),
            Field::Topic(word) | Field::Word(word) => (*word).clone(),
            Field::Topics(names) => names.join(","),
            Field::Steps(steps) => steps.to_string(),
            Field::Partition(partition) => partition.to_string(),
            Field::Time(us) => time::write(**us),
            Field::Step(ms) => format!("{}{}", if **ms < 0 { "-" } else { "" }, time::write(ms.unsigned_abs() * 1_000)),
            Field::Number(number) | Field::Count(number) | Field::Ppm(number) => number.to_string(),
            Field::Dice(dice) => format!("{dice:x}"),
            Field::Flag(is_set) => if **is_set { "yes" } else { "no" }.into(),
            Field::Choice(choice) => choice.words()[choice.place()].into(),
        }
    }

    /// Takes the value from text.
    pub(crate) fn read(&mut self, text: &str, first_id: usize) -> Result<(), String> {
        let list = || text.split(',').filter(|_| !text.is_empty());
        match self {
            Field::Broker(node) => **node = broker(text, first_id)?,
            Field::Brokers(nodes) => **nodes = list().map(|id| broker(id, first_id)).collect::<Result<_, _>>()?,
            Field::Client(number) => **number = client(text)?,
            Field::End(end) => {
                **end = match text.split_at_checked(1) {
                    Some(("b", id)) => End::Broker(broker(id, first_id)?),
                    Some(("c", number)) => End::Client(client(number)?),
                    _ => return Err(format!("`{text}` is no end of a link. Write b1 for a broker, or c0 for a client.")),
                }
            }
            Field::Topic(word) | Field::Word(word) => **word = text.into(),
            Field::Topics(names) => **names = list().map(String::from).collect(),
            Field::Steps(steps) => **steps = Steps::parse(text)?,
            Field::Partition(partition) => **partition = i32::try_from(number(text, 0, 1 << 20)?).expect("it is in the range"),
            Field::Time(us) => **us = time::read(text)?,
            Field::Step(ms) => {
                let us = time::read(text.strip_prefix(['-', '+']).unwrap_or(text))?;
                if us % 1_000 != 0 {
                    return Err(format!("`{text}` is finer than a millisecond."));
                }
                **ms = (us / 1_000).cast_signed() * if text.starts_with('-') { -1 } else { 1 };
            }
            Field::Number(value) => **value = number(text, 0, NUMBER_MAX)?,
            Field::Count(value) => **value = number(text, 1, NUMBER_MAX)?,
            Field::Ppm(value) => **value = number(text, 0, 1_000_000)?,
            Field::Dice(dice) => {
                **dice = u64::from_str_radix(text, 16).map_err(|_| format!("`{text}` is not 1 to 16 hexadecimal digits."))?;
            }
            Field::Flag(is_set) => **is_set = word(text, &["no", "yes"])? == 1,
            Field::Choice(choice) => choice.choose(word(text, choice.words())?),
        }
        Ok(())
    }

    /// How a manual writes such a value.
    #[must_use]
    pub fn placeholder(&self) -> String {
        match self {
            Field::Broker(_) => "ID".into(),
            Field::Brokers(_) => "ID,ID".into(),
            Field::End(_) => "END".into(),
            Field::Topic(_) | Field::Word(_) => "NAME".into(),
            Field::Topics(_) => "NAME,NAME".into(),
            Field::Steps(_) => "STEP,STEP".into(),
            Field::Time(_) | Field::Step(_) => "TIME".into(),
            Field::Client(_) | Field::Partition(_) | Field::Number(_) | Field::Count(_) | Field::Ppm(_) => "N".into(),
            Field::Dice(_) => "HEX".into(),
            Field::Flag(_) => "yes/no".into(),
            Field::Choice(choice) => choice.words().join("/"),
        }
    }

    /// The brokers that the value names.
    pub fn brokers(&mut self) -> &mut [usize] {
        if let Field::Broker(node) = self {
            std::slice::from_mut(node)
        } else if let Field::End(End::Broker(node)) = self {
            std::slice::from_mut(node)
        } else if let Field::Brokers(nodes) = self {
            nodes
        } else {
            &mut []
        }
    }

    /// The client that the value names.
    #[must_use]
    pub fn client(&self) -> Option<usize> {
        if let Field::Client(client) = self {
            Some(**client)
        } else if let Field::End(End::Client(client)) = self {
            Some(*client)
        } else {
            None
        }
    }

    /// The topics that the value names.
    #[must_use]
    pub fn topics(&self) -> &[String] {
        if let Field::Topic(name) = self {
            std::slice::from_ref(name)
        } else if let Field::Topics(names) = self {
            names
        } else {
            &[]
        }
    }
}

/// Reads a number within a range, both ends included.
pub(crate) fn number(text: &str, low: u64, high: u64) -> Result<u64, String> {
    let number = text.parse().ok().filter(|number| (low..=high).contains(number));
    number.ok_or_else(|| format!("`{text}` is no number from {low} to {high}."))
}

/// Reads one of some words, and returns its place.
pub(crate) fn word(text: &str, words: &[&str]) -> Result<usize, String> {
    words.iter().position(|word| *word == text).ok_or_else(|| format!("`{text}` is none of these: {}.", words.join(", ")))
}

/// Reads the number of a client.
pub(crate) fn client(text: &str) -> Result<usize, String> {
    let number = text.parse().ok().filter(|number| *number < CLIENTS_MAX);
    number.ok_or_else(|| format!("`{text}` is no client. Clients have numbers from 0 to {}.", CLIENTS_MAX - 1))
}

fn broker(text: &str, first_id: usize) -> Result<usize, String> {
    let place = text.parse::<u16>().ok().and_then(|id| usize::from(id).checked_sub(first_id));
    place.ok_or_else(|| format!("`{text}` is no broker. The first broker of this plan has the id {first_id}."))
}
