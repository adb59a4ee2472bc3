//! Follows the records of a topic back through the queries that wrote them.

use super::Metastore;
use crate::queries::Deployed;
use std::collections::BTreeSet;

impl Metastore {
    /// The queries that write these topics, those that write their inputs, and so on. The nearest come first.
    pub fn upstream<'a>(&self, topics: impl IntoIterator<Item = &'a String>) -> Vec<Deployed> {
        let mut topics: BTreeSet<String> = topics.into_iter().cloned().collect();
        let (mut found, mut others) = (Vec::new(), Vec::from_iter(self.queries()));
        while !topics.is_empty() {
            let writes = |other: &mut Deployed| other.query.plan.sink.as_ref().is_some_and(|sink| topics.contains(&sink.topic));
            let writers = Vec::from_iter(others.extract_if(.., writes));
            topics = writers.iter().flat_map(Deployed::inputs).cloned().collect();
            found.extend(writers);
        }
        found
    }
}
