//! [`Case`]: statements, input records, and the results that they must give.
//!
//! All statements run first. Then the queries run one after the other, each over its inputs in the order of the list.

use crate::fault::Fault;
use crate::node::Fractions;
use crate::outcome::{self, Rules};
use crate::record::Record;
use crate::running::Options;
use crate::sandbox::Sandbox;
use crate::source::SourceEntry;
use crate::topic::TopicEntry;
use ottla_sql_formats::Registry;
use ottla_sql_language::{Variables, split};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The property that concerns the comparison, and not the statements.
const EXACT_COMPARISON: &str = "use.exact.numeric.comparison";

/// One test. A misspelled field would check nothing, so it is refused.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields, expecting = "a case, which is an object")]
pub struct Case {
    pub id: String,
    /// The case runs once for each, with it in the place of `{FORMAT}`.
    pub format: Vec<String>,
    pub properties: BTreeMap<String, serde_json::Value>,
    pub topics: Vec<TopicEntry>,
    pub statements: Vec<String>,
    pub inputs: Vec<Record>,
    pub outputs: Vec<Record>,
    pub fails: Option<Fails>,
    pub sources: Vec<SourceEntry>,
    pub topics_after: Vec<TopicEntry>,
    /// The outputs lack the final rows that ksqlDB loses.
    #[serde(skip)]
    pub sets_aside_lost_windows: bool,
}

/// The way in which a case must fail.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fails {
    /// A statement is refused.
    Statement,
    /// A record stops a query.
    Running,
}

impl Case {
    /// Runs the case, and says why it does not pass.
    pub fn judge(&self, options: Options) -> Result<(), String> {
        let mut sandbox = Sandbox::new(options);
        let result = self.execute(&mut sandbox).and_then(|()| match self.fails {
            Some(Fails::Statement) => Ok(()),
            Some(Fails::Running) => self.feed(&mut sandbox),
            None => self.feed(&mut sandbox).and_then(|()| self.check(&sandbox)),
        });
        match (self.fails, result) {
            (None, Ok(()))
            | (Some(Fails::Statement), Err(Fault::Refused(_)))
            | (Some(Fails::Running), Err(Fault::Stopped(_))) => Ok(()),
            (Some(Fails::Statement), Ok(())) => Err("A statement must be refused, but all were accepted.".to_owned()),
            (Some(Fails::Running), Ok(())) => Err("A record must stop a query, but none did.".to_owned()),
            (_, Err(fault)) => Err(fault.to_string()),
        }
    }

    fn property(&self, name: &str) -> Option<String> {
        self.properties.get(name).map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    }

    fn execute(&self, sandbox: &mut Sandbox) -> Result<(), Fault> {
        let names = self.properties.keys().filter(|name| *name != EXACT_COMPARISON);
        sandbox.properties.extend(names.filter_map(|name| Some((name.clone(), self.property(name)?))));
        sandbox.properties.insert("auto.offset.reset".to_owned(), "earliest".to_owned());
        self.topics.iter().for_each(|topic| topic.create(&mut sandbox.cluster));
        let mut variables = Variables::new();
        for (index, text) in self.statements.iter().enumerate() {
            for topic in self.topics.iter().filter(|topic| self.first_use(topic) == index) {
                topic.register(&sandbox.cluster.registry).map_err(|error| Fault::Unusable(error.to_string()))?;
            }
            for piece in split(text) {
                sandbox.execute(&piece.parse(&mut variables)?)?;
            }
        }
        Ok(())
    }

    /// The statement before which a topic's schemas are registered. So ids count in the order of use, with the generated schemas.
    fn first_use(&self, topic: &TopicEntry) -> usize {
        let mentions = |text: &String| text.to_uppercase().contains(&topic.name.to_uppercase());
        self.statements.iter().position(mentions).filter(|_| !topic.has_ids()).unwrap_or(0)
    }

    fn feed(&self, sandbox: &mut Sandbox) -> Result<(), Fault> {
        let registry: Arc<dyn Registry> = sandbox.cluster.registry.clone();
        for (number, record) in (1..).zip(&self.inputs) {
            let stored = record.encode(sandbox.cluster.source_of(&record.topic)?, &registry);
            sandbox
                .cluster
                .append(stored.map_err(|error| Fault::Unusable(format!("Input {number} does not fit its topic. {error}")))?)?;
        }
        sandbox.run_queries().map(drop)
    }

    fn check(&self, sandbox: &Sandbox) -> Result<(), Fault> {
        if self.outputs.is_empty() && self.sources.is_empty() && self.topics_after.is_empty() {
            return Err(Fault::Unusable("The test checks nothing. Give it at least one record in \"outputs\".".to_owned()));
        }
        let is_exact = self.property(EXACT_COMPARISON).is_none_or(|value| value != "false");
        let fractions = if is_exact { Fractions::Decimals } else { Fractions::Doubles };
        let (zero_is_any_time, sets_aside_lost_windows) = (self.inputs.is_empty(), self.sets_aside_lost_windows);
        outcome::check(sandbox, &self.outputs, Rules { fractions, zero_is_any_time, sets_aside_lost_windows })?;
        self.sources.iter().try_for_each(|source| source.check(&sandbox.catalog))?;
        self.topics_after.iter().try_for_each(|topic| topic.check(&sandbox.cluster))
    }
}
