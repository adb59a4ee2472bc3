//! [`Names`]: completes the word before the cursor with a keyword, a function, a source, a column or the id of a query.
//!
//! An unfinished statement can't be parsed, so only the previous word decides which names fit.

use crate::entity::items;
use ottla_client::printable;
use ottla_sql_language::{KEYWORDS, functions, quote_name};
use serde_json::Value;
use std::collections::BTreeSet;

/// The statements whose answer has the server's names.
pub const LOOKUP: &str = "DESCRIBE STREAMS; DESCRIBE TABLES; SHOW QUERIES;";

/// The names that a server knows.
#[derive(Default)]
pub struct Names {
    /// Each stream and table, with its columns.
    sources: Vec<(String, Vec<String>)>,
    queries: Vec<String>,
}

impl Names {
    /// Reads the answer to [`LOOKUP`].
    pub fn new(answer: &Value) -> Names {
        // The line editor prints a name as it is.
        let name = |value: &Value| value.as_str().filter(|name| printable(name) == *name).map(quote_name);
        let names = |list: &Value, member: &str| items(list).iter().filter_map(|item| name(&item[member])).collect();
        let sources = items(answer).iter().flat_map(|entity| items(&entity["sourceDescriptions"]));
        let sources = sources.filter_map(|source| Some((name(&source["name"])?, names(&source["fields"], "name"))));
        Names { sources: sources.collect(), queries: names(&answer[2]["queries"], "id") }
    }

    /// The start of the word that ends at `cursor`, and its replacements in alphabetical order.
    pub fn complete(&self, text: &str, cursor: usize) -> (usize, Vec<String>) {
        let before = text[..cursor].trim_end_matches(is_in_name);
        let prefix = text[before.len()..cursor].trim_start_matches('`').to_uppercase();
        let fits = |name: &&str| name.trim_start_matches('`').to_uppercase().starts_with(&prefix);
        let previous = before.split_whitespace().next_back().unwrap_or_default().to_uppercase();
        let sources = self.sources.iter().map(|(name, _)| name.as_str());
        let mut found: BTreeSet<&str> = match previous.as_str() {
            "FROM" | "JOIN" | "INTO" | "DESCRIBE" | "STREAM" | "TABLE" | "EXISTS" => sources.filter(fits).collect(),
            "EXPLAIN" | "PAUSE" | "RESUME" | "TERMINATE" => self.queries.iter().map(String::as_str).filter(fits).collect(),
            "" | "SHOW" | "LIST" | "CREATE" | "DROP" | "EMIT" => BTreeSet::new(),
            _ if before.ends_with('.') => self.columns(text).filter(fits).collect(),
            _ => {
                let functions = functions::all().into_iter().map(|function| -> &str { function.name });
                self.columns(text).chain(functions).chain(KEYWORDS.iter().copied()).filter(fits).collect()
            }
        };
        if found.is_empty() {
            found.extend(KEYWORDS.iter().copied().filter(fits));
        }
        (before.len(), found.into_iter().map(str::to_owned).collect())
    }

    /// The columns of the sources that the text names, or else of all sources.
    fn columns(&self, text: &str) -> impl Iterator<Item = &str> {
        let is_named = move |source: &str| text.split(|letter| !is_in_name(letter)).any(|word| word.eq_ignore_ascii_case(source));
        let names_none = !self.sources.iter().any(|(name, _)| is_named(name));
        self.sources
            .iter()
            .filter(move |(name, _)| names_none || is_named(name))
            .flat_map(|(_, columns)| columns)
            .map(String::as_str)
    }
}

fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '`')
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_previous_word_and_the_named_sources_choose_the_names() {
        let source = |name, column| json!({ "name": name, "fields": [{ "name": column }] });
        let sources = [source("ORDERS", "ZONE_ID"), source("old stock", "ZONE_NAME"), source("O\x1b[2J", "X")];
        let names = Names::new(&json!([{ "sourceDescriptions": sources }, {}, { "queries": [{ "id": "CTAS_SUMS_3" }] }]));
        let complete = |text: &str| names.complete(&text.replace('|', ""), text.find('|').expect("a cursor")).1;
        assert_eq!(complete("sel|"), ["SELECT"]);
        assert_eq!(complete("select 'ü', geo_d|"), ["GEO_DISTANCE"]);
        assert_eq!(complete("select *\nfrom o|"), ["ORDERS", "`old stock`"]);
        assert_eq!(complete("select zone_|"), ["ZONE_ID", "ZONE_NAME"]);
        assert_eq!(complete("select o.| from orders o"), ["ZONE_ID"]);
        assert_eq!(complete("terminate c|"), ["CTAS_SUMS_3"]);
    }
}
