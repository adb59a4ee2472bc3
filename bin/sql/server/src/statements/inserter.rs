//! [`Inserter`]: writes the rows of `INSERT … VALUES` and of `/inserts-stream`, with the user's own login.

use super::Session;
use super::change::check_not_internal;
use crate::error::{ApiError, Code};
use crate::user::User;
use ottla_client::Draft;
use ottla_client::producer::{Producer, Settings};
use ottla_core::security::Operation;
use ottla_sql_engine::{Insert, Source};
use ottla_sql_formats::Registry;
use ottla_system::datetime::now_ms;
use std::sync::Arc;

pub struct Inserter {
    user: Arc<User>,
    registry: Arc<dyn Registry>,
    /// For `UUID()` and `RANDOM()`. Each row has another one.
    seed: u64,
    /// Starts with the first row.
    producer: Option<Producer>,
}

impl Inserter {
    pub fn new(session: &Session) -> Inserter {
        Inserter { user: session.user.clone(), registry: session.registry.clone(), seed: crate::queries::seed(), producer: None }
    }

    /// The brokers would refuse the record too, but only after the server has registered its schema.
    pub fn authorize(user: &User, source: &Source) -> Result<(), ApiError> {
        check_not_internal(&source.topic)?;
        Ok(user.require(Operation::Write, [&source.topic])?)
    }

    pub fn add(&mut self, insert: &Insert) -> Result<(), ApiError> {
        let topic = &insert.source.topic;
        self.seed = self.seed.wrapping_add(1);
        let record = insert.seeded_record(now_ms(), self.seed, &self.registry).map_err(|why| Code::BadStatement.error(why))?;
        let producer = match &mut self.producer {
            Some(producer) => producer,
            None => self.producer.insert(Producer::start(self.user.client(), Settings::default(), &[topic])?),
        };
        // The topic may have more partitions than at CREATE. Only a windowed key needs the planner's choice.
        let partition = insert.source.window.as_ref().and_then(|_| record.partition.try_into().ok());
        let draft =
            Draft { timestamp: record.timestamp, key: record.key.as_deref(), value: record.value.as_deref(), headers: &[] };
        Ok(producer.add(topic, partition, &draft)?)
    }

    /// Waits until the brokers have all rows.
    pub fn flush(&mut self) -> Result<(), ApiError> {
        Ok(self.producer.as_mut().map_or(Ok(()), Producer::flush)?)
    }
}
