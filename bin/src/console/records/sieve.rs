//! [`Sieve`]: the three filters of a record search in the console: an exact key, a search word and a filter expression. A record
//! must pass each filter that the user has set.
//!
//! A search applies the cheapest filter first: the exact key, then the search word, then the filter expression. It normally
//! passes a record to the filters without decoding it. For an internal topic, such as `__consumer_offsets`, it decodes the
//! record to JSON for the word and the expression.

use crate::cel::{Fault, Filter, Subject};
use crate::decode::Layout;
use memchr::memmem::Finder;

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
    pub fn judge(&mut self, subject: &Subject<'_>, layout: Option<Layout>) -> (Result<bool, Fault>, usize) {
        if self.is_open() || self.key.as_deref().is_some_and(|key| subject.key != Some(key)) {
            return (Ok(self.is_open()), 0);
        }
        match layout.and_then(|layout| layout.unpack(subject.key, subject.value)) {
            Some(json) => {
                let (key, value) = (Some(json.key.as_bytes()), json.value.as_deref().map(str::as_bytes));
                self.judge_content(&Subject { key, value, ..subject.clone() })
            }
            None => self.judge_content(subject),
        }
    }

    /// A fault of the expression as a sentence.
    pub fn explain(&self, fault: Fault) -> String {
        self.filter.as_ref().map(|filter| filter.explain(fault)).unwrap_or_default()
    }

    fn judge_content(&mut self, subject: &Subject<'_>) -> (Result<bool, Fault>, usize) {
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
                return (Ok(false), 0);
            }
        }
        self.filter.as_ref().map_or((Ok(true), 0), |filter| filter.judge(subject))
    }
}
