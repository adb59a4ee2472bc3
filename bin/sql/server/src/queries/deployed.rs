//! [`Deployed`]: a persistent query with the server's choices for it.

use crate::commands::Deployment;
use crate::settings::properties::{self, BAD_RECORDS, CACHE_BYTES, COMMIT_INTERVAL, ENGINE};
use ottla_client::TopicPartition;
use ottla_sql_engine::{PersistentQuery, Plan, Properties, Source, SourceKind};
use ottla_sql_runtime::{BadRecords, Offsets, Settings};
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone)]
pub struct Deployed {
    pub query: Arc<PersistentQuery>,
    pub deployment: Arc<Deployment>,
}

/// A query without a sink only serves pull queries, so it always runs in the server.
pub fn is_for_flink(plan: &Plan, properties: &Properties) -> bool {
    plan.sink.is_some() && properties::get(properties, ENGINE) == "flink"
}

impl Deployed {
    pub fn is_on_flink(&self) -> bool {
        is_for_flink(&self.query.plan, &self.query.properties)
    }

    pub fn engine(&self) -> &'static str {
        if self.is_on_flink() { "flink" } else { "embedded" }
    }

    pub fn inputs(&self) -> impl Iterator<Item = &String> {
        self.query.plan.inputs.iter().map(|input| &input.topic)
    }

    /// The inputs and the sink.
    pub fn topics(&self) -> impl Iterator<Item = &String> {
        self.inputs().chain(self.query.plan.sink.iter().map(|sink| &sink.topic))
    }

    pub fn start_offsets(&self) -> Offsets {
        let mut all = Offsets::new();
        for (topic, offsets) in &self.deployment.start_offsets {
            all.extend(
                (0..).zip(offsets).map(|(partition, offset)| (TopicPartition { topic: topic.into(), partition }, *offset)),
            );
        }
        all
    }

    /// The name of the part that runs in the server. For a table on Flink, that part reads the result for pull queries.
    pub fn runner(&self) -> Option<String> {
        let name = &self.deployment.name;
        if self.is_on_flink() { self.flink_table().map(|_| format!("{name}-result")) } else { Some(name.clone()) }
    }

    /// The plan and the settings of that part.
    pub fn prepare(&self, runner: &str) -> (Arc<Plan>, Settings) {
        let mut settings = Settings::new(runner);
        settings.seed = super::seed();
        if let Some(table) = self.flink_table() {
            return (Arc::new(Plan::materialize(table)), settings);
        }
        let property = |name| properties::get(&self.query.properties, name);
        settings.start_offsets = self.start_offsets();
        settings.commit_interval = property(COMMIT_INTERVAL).parse().map_or(settings.commit_interval, Duration::from_millis);
        settings.merges_updates = property(CACHE_BYTES) != "0";
        settings.bad_records = match &self.deployment.dead_letter_topic {
            Some(topic) => BadRecords::DeadLetter(topic.clone()),
            None if property(BAD_RECORDS) == "stop" => BadRecords::Stop,
            None => BadRecords::Skip,
        };
        (self.query.plan.clone(), settings)
    }

    fn flink_table(&self) -> Option<&Arc<Source>> {
        self.query.plan.sink.as_ref().filter(|sink| self.is_on_flink() && sink.kind == SourceKind::Table)
    }
}
