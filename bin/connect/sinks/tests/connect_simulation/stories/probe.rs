//! A sink whose target is a list of words, which a story can read and change.

use ottla_connect_runtime::{
    Build, Class, Destination, Effect, Error, Findings, Io, Keeping, Outcome, Sink, SinkConnector, SinkRecord, Swap, Work,
};
use std::cell::RefCell;

pub const PROBE: Class =
    Class { name: "Probe", build: Build::Sink(|settings| Box::new(Probe { has_versions: settings.boolean("versions", false) })) };

thread_local! {
    pub static TARGET: RefCell<Words> = RefCell::default();
}

#[derive(Clone, Default)]
pub struct Words {
    words: Vec<String>,
    pub checkpoint: Option<String>,
    pub generation: u32,
    /// That of the last record.
    pub incarnation: u32,
    /// It refuses a word with `!`, unless this has it.
    pub mended: Vec<&'static str>,
    /// It accepts connections, but no records.
    pub is_full: bool,
    /// How often a sink has read a list of writers.
    pub lists_read: usize,
}

pub fn target() -> String {
    TARGET.with_borrow(|target| target.words.join(" "))
}

#[derive(Clone, Copy)]
struct Probe {
    has_versions: bool,
}

impl SinkConnector for Probe {
    fn check<'a>(&'a self, _: &'a Io, _: &'a mut Findings) -> Work<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    fn open<'a>(&'a self, io: &'a Io) -> Work<'a, Box<dyn Sink>> {
        Box::pin(async { Ok(if io.names().group.is_empty() { Box::new(EmptyList) as Box<dyn Sink> } else { Box::new(*self) }) })
    }

    fn keeping(&self) -> Keeping {
        if self.has_versions { Keeping::BeforeRecords } else { Keeping::WithRecords }
    }

    fn batch_records(&self) -> usize {
        4
    }

    fn deletes_by_key(&self) -> bool {
        self.has_versions
    }

    fn needs_fixed_partitions(&self) -> bool {
        self.has_versions
    }
}

struct EmptyList;

impl Sink for EmptyList {
    fn checkpoint(&mut self) -> Work<'_, Option<String>> {
        TARGET.with_borrow_mut(|target| target.lists_read += 1);
        Box::pin(async { Ok(None) })
    }

    fn write<'a>(&'a mut self, _: &'a [SinkRecord], _: Swap<'a>) -> Work<'a, Outcome> {
        Box::pin(async { Ok(Outcome::Written) })
    }
}

impl Sink for Probe {
    /// The word `NAME@N` has a destination, whose spelling has N bytes.
    fn destination(&self, record: &SinkRecord) -> Option<Destination> {
        let (name, bytes) = record.record.value.value.as_str()?.split_once('@')?;
        Some(Destination { name: name.to_owned(), spelling: "x".repeat(bytes.parse().ok()?), effect: Effect::Appends })
    }

    fn checkpoint(&mut self) -> Work<'_, Option<String>> {
        Box::pin(async { Ok(TARGET.with_borrow(|target| target.checkpoint.clone())) })
    }

    fn write<'a>(&'a mut self, records: &'a [SinkRecord], swap: Swap<'a>) -> Work<'a, Outcome> {
        assert!(records.len() <= self.batch_records() && swap.expected != Some(swap.next));
        assert!(records.iter().all(|it| it.record.headers.len() == 1), "a replayed record has only its own header");
        let words = Vec::from_iter(records.iter().map(|it| it.record.value.value.as_str().unwrap()));
        let outcome = TARGET.with_borrow_mut(|target| {
            if words.iter().any(|word| word.contains('!') && !target.mended.contains(word)) {
                return Ok(Outcome::Refused("too loud".repeat(words.concat().matches('!').count())));
            }
            if target.checkpoint.as_deref() != swap.expected {
                return Err(Error::Outage("the target has changed".into()));
            }
            if self.has_versions {
                target.checkpoint = Some(swap.next.to_owned());
            }
            if target.is_full && !words.is_empty() {
                return Err(Error::Outage("the target is full".into()));
            }
            target.incarnation = records.last().map_or(target.incarnation, |last| last.incarnation);
            target.words.extend(words.into_iter().map(str::to_owned));
            (target.checkpoint, target.generation) = (Some(swap.next.to_owned()), swap.generation);
            Ok(Outcome::Written)
        });
        Box::pin(async { outcome })
    }
}
