//! [`Decoding`]: decodes the records of `ottla consume --decode`, with the schemas of a registry.
//!
//! A record that can't be decoded never ends the command. Standard error gets one note for each reason. A topic without schema
//! ids causes no request, so it needs no registry.

use crate::cli::Failed;
use crate::cli::schema::RegistrySearch;
use crate::client::{Found, RegistryClient};
use crate::decode::{Decoded, Decoder, Format, Layout, SchemaHeader, Schemas};
use ottla_registry::Request;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Time for one request. The consumer prints nothing meanwhile.
pub(super) const PATIENCE_MAX: Duration = Duration::from_secs(5);
/// The command asks again for a schema that has failed after this time.
const RETRY_AFTER: Duration = Duration::from_secs(30);
/// Different reasons on standard error.
const NOTES_MAX: usize = 20;

/// The decoder of one topic, with its schemas.
pub(super) struct Decoding {
    topic: String,
    decoder: Decoder,
    schemas: Schemas,
    /// `None` if the user has named none, until the search has found it.
    registry: Option<RegistryClient>,
    search: RegistrySearch,
    /// The reason why the registry did not answer. Other ids get this reason without a request.
    outage: Option<String>,
    retry_at: Instant,
    noted: BTreeSet<String>,
}

impl Decoding {
    /// `format` is the value of `--decode`.
    pub(super) fn new(topic: &str, format: &str, registry: Option<RegistryClient>, search: RegistrySearch) -> Decoding {
        Decoding {
            topic: topic.to_owned(),
            decoder: Decoder { layout: Layout::of(topic), key: None, value: Format::chosen(format).ok().flatten() },
            schemas: Schemas::new(),
            registry,
            search,
            outage: None,
            retry_at: Instant::now() + RETRY_AFTER,
            noted: BTreeSet::new(),
        }
    }

    /// The key and the value. `shows_key` says whether the output has the key.
    pub(super) fn decode<'a>(&mut self, found: &Found<'a>, shows_key: bool) -> [Option<Decoded<'a>>; 2] {
        if Instant::now() >= self.retry_at {
            self.schemas.forget_failures();
            (self.outage, self.retry_at) = (None, Instant::now() + RETRY_AFTER);
        }
        let mut ask = |request: &Request| {
            self.outage.clone().map_or(Ok(()), Err)?;
            let registry = match self.registry.take() {
                Some(known) => known,
                None => self.search.run().map_err(|Failed(reason)| self.outage.insert(reason).clone())?,
            };
            self.registry.insert(registry).ask(request).map_err(|failure| {
                self.outage = failure.is_general().then(|| failure.message.clone());
                failure.message
            })
        };
        // The layout of an internal topic needs the key.
        let key = found.record.key.filter(|_| shows_key || self.decoder.layout.is_some());
        let headers = SchemaHeader::of_key_and_value(found.record.headers.clone());
        let parts =
            self.decoder.decode_with_headers(&mut self.schemas, &self.topic, &mut ask, [key, found.record.value], headers);
        for (name, part) in ["key", "value"].into_iter().zip(&parts) {
            if let Some(Decoded { fault, is_doubtful, note: Some(note), .. }) = part
                && let Some(reason) = fault.as_ref().or(is_doubtful.then_some(note))
                && self.noted.len() < NOTES_MAX
                && self.noted.insert(reason.clone())
            {
                let last = if self.noted.len() == NOTES_MAX { " Only --output json shows further reasons." } else { "" };
                eprintln!("note: the {name} at offset {} of partition {} is {note}.{last}", found.offset, found.at.partition);
            }
        }
        parts
    }
}
