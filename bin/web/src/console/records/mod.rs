//! The console's message viewer: lets a user search, view, export and produce the records of a topic.
//!
//! | file | what |
//! |---|---|
//! | `query` | the parameters of a search |
//! | `plan` | turns the parameters into a range of offsets for each partition |
//! | `search` | merges the partitions by time, and follows new records |
//! | `cursor` | reads one partition forwards, or backwards in ranges of offsets |
//! | `scan`, `sieve`, `hit` | walks through batches, applies the filters, keeps the matches |
//! | `decoding` | decodes keys and values, with the registry's schemas |
//! | `events`, `export` | send the results as server-sent events, or as a file |
//! | `write` | produces records |
//! | `pace` | slows a search down while producers write |
//! | `limits` | the limits on a search's memory and time |
//!
//! A search is a Kafka consumer without a group. It runs with a low priority, on the thread that streams its results to the
//! browser.

mod cursor;
mod decoding;
mod events;
mod export;
mod hit;
mod limits;
mod output;
mod pace;
mod plan;
mod query;
mod scan;
mod search;
mod sieve;
mod slot;
mod write;

pub use write::write;

use crate::http::{Call, Gone, Refusal, Reply, Sink};
use decoding::Decoding;
use events::Events;
use export::{Export, Table};
use hit::Hit;
use output::{End, Output, Progress};
use pace::Pace;
use query::Query;
use search::Search;
use slot::{LOOKUPS, SEARCHES};

/// `GET /api/topics/{topic}/records`: a search as server-sent events or as a download.
pub fn search(call: &mut Call) -> Result<Reply, Refusal> {
    let table = Table::chosen(call.query("format"))?;
    let query = Query::of_search(call, if table.is_some() { u64::MAX } else { limits::RECORDS_DEFAULT })?;
    let slot = SEARCHES.take()?;
    let file_name = table.map(|table| format!("{}.{}", query.topic, table.extension()));
    let search = Search::start(call, query)?;
    let write = move |call: &mut Call, sink: &mut Sink| {
        crate::platform::lower_thread_priority(limits::NICENESS);
        let mut output: Box<dyn Output> = match table {
            Some(table) => Box::new(Export::new(sink, table)),
            None => Box::new(Events { sink }),
        };
        search.run(Pace::new(call.here().fsyncs.clone()), call.client(), &mut *output);
        drop(slot);
    };
    Ok(Reply::Stream { content_type: table.map_or("text/event-stream", Table::content_type), file_name, write: Box::new(write) })
}

/// `GET /api/topics/{topic}/records/{partition}/{offset}`: one record, as in a search.
pub fn record(call: &mut Call) -> Result<Reply, Refusal> {
    let (_slot, query) = (LOOKUPS.take()?, Query::of_record(call)?);
    let mut decoding = Decoding::new(call, &query);
    Ok(Reply::Json(events::record(&look_up(call, query)?, &mut decoding)))
}

/// `GET /api/topics/{topic}/records/{partition}/{offset}/{part}`: all bytes of the key or the value.
pub fn download(call: &mut Call) -> Result<Reply, Refusal> {
    let part = call.part("part").to_owned();
    if part != "key" && part != "value" {
        return Err(Refusal::not_found("NOT_FOUND", "The path must end with key or value."));
    }
    let (slot, query) = (LOOKUPS.take()?, Query::of_record(call)?);
    let topic = query.topic.clone();
    let hit = look_up(call, query)?;
    let bytes = if part == "key" { hit.record().key } else { hit.record().value };
    let bytes =
        bytes.ok_or_else(|| Refusal::not_found("RECORD_NOT_FOUND", format!("The {part} of this record is null.")))?.to_vec();
    let file_name = Some(format!("{topic}-{}-{}.{part}", hit.partition, hit.offset));
    let write = move |_: &mut Call, sink: &mut Sink| {
        let _ = sink.send(bytes);
        drop(slot);
    };
    Ok(Reply::Stream { content_type: "application/octet-stream", file_name, write: Box::new(write) })
}

fn look_up(call: &mut Call, query: Query) -> Result<Hit, Refusal> {
    let absent = "The partition has no record at this offset. Retention or compaction may have deleted it, \
        or its transaction has not committed.";
    let mut only = Only(Err(Refusal::not_found("RECORD_NOT_FOUND", absent)));
    Search::start(call, query)?.run(Pace::new(call.here().fsyncs.clone()), call.client(), &mut only);
    only.0
}

/// The output of a search for one record.
struct Only(Result<Hit, Refusal>);

impl Output for Only {
    fn hit(&mut self, hit: Hit, _: &mut Decoding) -> Result<(), Gone> {
        self.0 = Ok(hit);
        Ok(())
    }

    fn progress(&mut self, _: &Progress) -> Result<(), Gone> {
        Ok(())
    }

    fn end(&mut self, end: End, progress: &Progress, _: Option<String>) {
        if let End::Failed(refusal) = end {
            self.0 = Err(refusal);
        } else if let Some(gap) = progress.gaps.first() {
            self.0 = Err(Refusal::new(422, "RECORD_NOT_READABLE", gap));
        }
    }

    fn is_gone(&self) -> bool {
        false
    }
}
