//! [`Writer`]: writes the input, one chunk after the other. It outwaits each fault, so the model knows all committed records.

use crate::workload::Chunk;
use ottla_base::record::{Codec, Draft};
use ottla_client_core::{Exchange, Producer, Settings, Transactional};
use std::collections::VecDeque;
use std::task::{Poll, ready};

pub struct Writer {
    producer: Producer,
    pub chunks: VecDeque<Chunk>,
    /// Each record has this header.
    pub header: (&'static str, &'static str),
    is_added: bool,
}

impl Writer {
    pub fn new(transactional_id: Option<&str>, codec: Codec) -> Writer {
        let transactional = transactional_id.map(|id| Transactional { id: id.into(), timeout_ms: 600_000 });
        let producer = Producer::new(Settings { transactional, codec, ..Settings::default() });
        Writer { producer, chunks: VecDeque::new(), header: ("own", "kept"), is_added: false }
    }

    /// Ready when it has written all of its chunks.
    pub fn poll(&mut self, exchange: &mut Exchange) -> Poll<()> {
        while let Some(chunk) = self.chunks.front() {
            for event in chunk.events.iter().filter(|_| !self.is_added) {
                let (key, value) = (event.key.to_string(), Some(event.value.as_bytes()));
                let record = Draft {
                    timestamp: event.time,
                    key: Some(key.as_bytes()),
                    value,
                    headers: &[(self.header.0.as_bytes(), Some(self.header.1.as_bytes()))],
                };
                self.producer.add(chunk.at.clone(), &record).unwrap();
            }
            self.is_added = true;
            ready!(self.producer.poll_flush(exchange)).unwrap();
            let end = if chunk.is_aborted { Producer::poll_abort } else { Producer::poll_commit };
            ready!(end(&mut self.producer, exchange)).unwrap();
            self.chunks.pop_front();
            self.is_added = false;
        }
        Poll::Ready(())
    }
}
