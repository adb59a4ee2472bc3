//! [`Sieve`]: the three filters of a record search in the console: an exact key, a search word and a filter expression. A record
//! must pass each filter that the user has set.
//!
//! A search applies the cheapest filter first: the exact key, then the search word, then the filter expression. It normally
//! passes a record to the filters without decoding it. The word and the expression see JSON for a key or value with a schema id,
//! and for a record of an internal topic, such as `__consumer_offsets`.

use super::decoding::Decoding;
use crate::cel::{Fault, Filter, Subject};
use crate::decode::{Decoded, Format};
use memchr::memmem::Finder;
use std::borrow::Cow;

/// The reason why the filters have no result for a record.
#[derive(PartialEq, Debug)]
pub enum Doubt {
    /// The expression has failed.
    Expression(Fault),
    /// The record might pass if its schema had decoded its value, which failed for this reason.
    Undecoded(String),
}

/// The filters.
#[derive(Default, Debug)]
pub struct Sieve {
    /// The exact key.
    pub key: Option<Vec<u8>>,
    /// In lower case.
    word: Option<Finder<'static>>,
    filter: Option<Filter>,
    /// Memory for a part of the record in lower case.
    lowered: Vec<u8>,
}

impl Sieve {
    /// Checks the filters.
    pub fn new(word: Option<&str>, key: Option<&str>, filter: Option<&str>) -> Result<Sieve, String> {
        Ok(Sieve {
            key: key.map(|key| key.as_bytes().to_vec()),
            word: word.map(|word| Finder::new(&word.to_ascii_lowercase()).into_owned()),
            filter: filter.map(Filter::parse).transpose()?,
            lowered: Vec::new(),
        })
    }

    /// Whether it has no filter.
    pub fn is_open(&self) -> bool {
        self.key.is_none() && self.word.is_none() && self.filter.is_none()
    }

    /// Whether the record passes, and the steps that the expression took.
    pub fn judge(&mut self, subject: &Subject<'_>, decoding: &mut Decoding) -> (Result<bool, Doubt>, usize) {
        let has_key = self.key.as_deref().is_none_or(|key| subject.key == Some(key));
        if !has_key || (self.word.is_none() && self.filter.is_none()) {
            return (Ok(has_key), 0);
        }
        if let Some(json) = decoding.decoder.layout.and_then(|layout| layout.unpack(subject.key, subject.value)) {
            let (key, value) = (Some(json.key.as_bytes()), json.value.as_deref().map(str::as_bytes));
            return self.judge_content(&Subject { key, value, ..subject.clone() }, None);
        }
        let parts = decoding.by_schema(subject.key, subject.value);
        let [key, value] = parts.each_ref().map(|part| part.as_ref().filter(|part| part.fault.is_none()).map(unquoted));
        // Only values count, because many binary keys are numbers that begin like a schema id.
        let undecoded = parts[1].as_ref().filter(|part| part.format == Format::Hex).and_then(|part| part.fault.as_deref());
        let (key, value) = (key.as_deref().or(subject.key), value.as_deref().or(subject.value));
        self.judge_content(&Subject { key, value, ..subject.clone() }, undecoded)
    }

    /// A doubt as the end of a sentence.
    pub fn explain(&self, doubt: &Doubt) -> String {
        match doubt {
            Doubt::Expression(fault) => self.filter.as_ref().map(|filter| filter.explain(*fault)).unwrap_or_default(),
            Doubt::Undecoded(reason) => format!("the value begins with a schema id, but is not decoded: {reason}"),
        }
    }

    /// `undecoded` is the reason why the value's schema has not decoded it.
    fn judge_content(&mut self, subject: &Subject<'_>, undecoded: Option<&str>) -> (Result<bool, Doubt>, usize) {
        let undecoded = || undecoded.map(|reason| Doubt::Undecoded(reason.to_owned()));
        if let Some(word) = &self.word {
            let mut has_word = |part: Option<&[u8]>| {
                part.filter(|part| part.len() >= word.needle().len()).is_some_and(|part| {
                    self.lowered.clear();
                    self.lowered.extend(part.iter().map(u8::to_ascii_lowercase));
                    word.find(&self.lowered).is_some()
                })
            };
            let mut headers = subject.headers.clone();
            if !(has_word(subject.value)
                || has_word(subject.key)
                || headers.any(|(key, value)| has_word(Some(key)) || has_word(value)))
            {
                return (undecoded().map_or(Ok(false), Err), 0);
            }
        }
        let (verdict, steps) = self.filter.as_ref().map_or((Ok(true), 0), |filter| filter.judge(subject));
        (verdict.map_err(|fault| undecoded().filter(|_| fault != Fault::Budget).unwrap_or(Doubt::Expression(fault))), steps)
    }
}

/// The JSON of a part. A string loses its quotes, so that `key == "alice"` also finds a key with the schema `string`.
fn unquoted<'a>(part: &'a Decoded<'_>) -> Cow<'a, [u8]> {
    let json = part.content();
    let text = json.starts_with(b"\"").then(|| serde_json::from_slice::<String>(json).ok()).flatten();
    text.map_or(json.into(), |text| text.into_bytes().into())
}
