//! [`CommandWriter`]: the transactional producer of the command topic, for one term of one server.

use crate::Product;
use crate::error::{Code, Error};
use crate::threads::lock;
use ottla_client::producer::{Producer, Settings, Transactional};
use ottla_client::{Client, Committed, Committer, Draft, Failure, TopicPartition};
use ottla_system::entropy::random_hex;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

const TRANSACTION_TIMEOUT_MS: i32 = 60_000;

pub struct CommandWriter {
    /// A random text that tells this writer's takeover from all others.
    pub term: String,
    product: &'static Product,
    at: TopicPartition,
    producer: Mutex<Producer>,
    entries: AtomicU64,
    has_failed: AtomicBool,
}

impl CommandWriter {
    /// Fences all earlier writers.
    pub fn start(product: &'static Product, client: Client, topic: &str) -> Result<CommandWriter, Failure> {
        let transactional = Some(Transactional { id: topic.into(), timeout_ms: TRANSACTION_TIMEOUT_MS });
        let settings = Settings { transactional, ..Settings::default() };
        Ok(CommandWriter {
            term: random_hex::<16>().map_err(Failure::Nonsense)?,
            product,
            at: TopicPartition { topic: topic.into(), partition: 0 },
            producer: Mutex::new(Producer::start(client, settings, &[topic])?),
            entries: AtomicU64::new(0),
            has_failed: AtomicBool::new(false),
        })
    }

    /// Commits an entry, and returns its offset. `key` gets the number of earlier entries of this term.
    pub(crate) fn write(&self, key: &dyn Fn(u64) -> String, entry: &[u8]) -> Result<i64, Error> {
        self.transact(|producer| {
            let key = key(self.entries.fetch_add(1, Ordering::SeqCst));
            let offset_last = |producer: &Producer| producer.written().get(&self.at).and_then(|written| written.offset_last);
            let before = offset_last(producer);
            producer.add_now(
                &self.at.topic,
                Some(0),
                &Draft { key: Some(key.as_bytes()), value: Some(entry), ..Draft::default() },
            )?;
            producer.flush()?;
            offset_last(producer)
                .filter(|offset| Some(*offset) > before)
                .ok_or_else(|| Failure::unmentioned("the offset of a command"))
        })
    }

    /// Whether no other server has taken over. The proof is a transaction with only an offset, so the topic does not grow.
    pub fn is_current(&self) -> bool {
        let (group, offsets) = (format!("{}-check", self.at.topic), [(self.at.clone(), Committed::at(0))].into());
        self.transact(|producer| producer.add_offsets(&group, Committer::OUTSIDE, &offsets)).is_ok()
    }

    pub fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::SeqCst)
    }

    /// Ends the term.
    pub fn give_up(&self) {
        self.has_failed.store(true, Ordering::SeqCst);
    }

    /// Only a new takeover tells whether a failed transaction has committed. So each failure ends the term.
    fn transact<T>(&self, fill: impl FnOnce(&mut Producer) -> Result<T, Failure>) -> Result<T, Error> {
        let mut producer = lock(&self.producer);
        if self.has_failed() {
            return Err(
                Code::Unavailable.error(format!("This server is no longer active. Send the {} again.", self.product.request))
            );
        }
        fill(&mut producer).and_then(|value| producer.commit().map(|()| value)).map_err(|failure| {
            self.give_up();
            Code::Unavailable.error(format!("The change may or may not have reached the command topic: {failure}"))
        })
    }
}
