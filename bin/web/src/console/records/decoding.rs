//! [`Decoding`]: decodes the records of one search, with the schemas that its user may read.
//!
//! It asks the schema registry only for a key or a value that begins with a schema id. It counts its work, because a
//! small record can need a large schema, or become megabytes of JSON. It does not know where the records come from.

use super::limits::{SCHEMA_FAILURE_MAX, WORK_BETWEEN_LOOKS};
use super::query::Query;
use crate::decode::{Decoded, Decoder, Schemas};
use crate::http::Call;
use ottla_net::schema_id;
use ottla_registry::{Answer, Error, Request};
use std::time::Instant;

/// Sends a request to the registry.
type Ask = dyn Fn(&Request) -> Result<Answer, Error> + Send;

/// The decoder of a search, and the schemas that it has needed.
pub struct Decoding {
    pub decoder: Decoder,
    topic: String,
    schemas: Schemas,
    registry: Box<Ask>,
    /// The time at which it last forgot the ids that had failed.
    forgot: Instant,
    work: usize,
}

impl Decoding {
    /// A decoding that asks the registry as the caller.
    pub fn new(call: &Call, query: &Query) -> Decoding {
        let (topic, registry) = (query.topic.to_string(), Box::new(call.registry()));
        Decoding { decoder: query.decoder, topic, schemas: Schemas::new(), registry, forgot: Instant::now(), work: 0 }
    }

    /// The key and the value in the formats that the user has chosen.
    pub fn shown<'a>(&mut self, key: Option<&'a [u8]>, value: Option<&'a [u8]>) -> [Option<Decoded<'a>>; 2] {
        self.decode(self.decoder, key, value)
    }

    /// The key and the value by their schemas, whatever the user has chosen. A part without a schema id is `None`.
    pub fn by_schema<'a>(&mut self, key: Option<&'a [u8]>, value: Option<&'a [u8]>) -> [Option<Decoded<'a>>; 2] {
        match [key, value].map(|part| part.filter(|bytes| self.decoder.layout.is_none() && schema_id(bytes).is_some())) {
            [None, None] => [None, None],
            [key, value] => self.decode(Decoder { layout: None, key: None, value: None }, key, value),
        }
    }

    /// The work since the last call, in the steps of a filter.
    pub fn take_work(&mut self) -> usize {
        std::mem::take(&mut self.work)
    }

    /// Lets a live search ask again for the ids that have failed, if it has not done so lately.
    pub fn retry_failures(&mut self) {
        if self.forgot.elapsed() >= SCHEMA_FAILURE_MAX {
            self.schemas.forget_failures();
            self.forgot = Instant::now();
        }
    }

    fn decode<'a>(&mut self, decoder: Decoder, key: Option<&'a [u8]>, value: Option<&'a [u8]>) -> [Option<Decoded<'a>>; 2] {
        let mut ask = |request: &Request| {
            self.work += WORK_BETWEEN_LOOKS;
            (self.registry)(request).map(Into::into).map_err(|error| error.message)
        };
        let parts = decoder.decode_with(&mut self.schemas, &self.topic, &mut ask, key, value);
        // A decoding that fails may have done all the work that its bounds allow.
        let work = |part: &Decoded<'_>| if part.fault.is_some() { WORK_BETWEEN_LOOKS } else { part.content().len() / 16 };
        self.work += parts.iter().flatten().map(work).sum::<usize>();
        parts
    }
}
