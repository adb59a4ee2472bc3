//! A target search engine with external versions. `_bulk` answers 200 with failed items.
//!
//! It remembers the version of a deleted document for ever, as if `index.gc_deletes` were longer than any freeze.

use super::assert_no_placeholder;
use crate::model::{Rows, Server, Target};
use ottla_base::random::Random;
use ottla_connect_runtime::HttpResponse;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct Search {
    batch_size: u64,
    /// The documents of the offsets and the writers, with their sequence numbers.
    offsets: BTreeMap<String, (u64, Json)>,
    /// The version of each id, and its document unless it is deleted.
    documents: BTreeMap<i32, (u64, Option<Json>)>,
    effects: Vec<i64>,
    refused: BTreeSet<i32>,
    /// A bit for each of the next items that gets 429.
    busy_items: u64,
    /// A bit for each of the next requests that takes effect, and then gets 503.
    failing_requests: u64,
}

fn next_bit(bits: &mut u64) -> bool {
    std::mem::replace(bits, *bits >> 1) & 1 == 1
}

fn error(status: u16, kind: &str, reason: &str) -> Json {
    json!({"status": status, "error": {"type": kind, "reason": reason}})
}

fn found(document: Option<(u64, &Json)>) -> (u16, Json) {
    match document {
        Some((number, source)) => (200, json!({"found": true, "_seq_no": number, "_primary_term": 1, "_source": source})),
        None => (404, json!({"found": false})),
    }
}

impl Search {
    pub fn new(batch_size: u64) -> Search {
        Search { batch_size, ..Search::default() }
    }

    fn answer(&mut self, method: &str, path: &str, body: &[u8]) -> (u16, Json) {
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        match (method, &Vec::from_iter(path.split('/'))[1..]) {
            ("GET", ["ottla-connect-offsets", "_doc", id]) => {
                found(self.offsets.get(*id).map(|(number, source)| (*number, source)))
            }
            ("PUT", ["ottla-connect-offsets", "_doc", id]) => self.put_offsets(id, query, body),
            ("GET", [_, "_mapping"]) => (200, json!({"items": {"mappings": {"properties": {}}}})),
            ("GET", [_, "_doc", id]) => {
                found(self.documents.get(&id.parse().expect("an id")).and_then(|(_, source)| Some((0, source.as_ref()?))))
            }
            ("POST", ["_bulk"]) => (200, json!({"items": self.bulk(body)})),
            _ => panic!("the model of the search engine lacks {method} {path}"),
        }
    }

    fn put_offsets(&mut self, id: &str, query: &str, body: &[u8]) -> (u16, Json) {
        let number = self.offsets.get(id).map(|(number, _)| *number);
        let fitting = number.map_or("op_type=create".into(), |number| format!("if_seq_no={number}&if_primary_term=1"));
        if !query.is_empty() && query != fitting {
            return (409, error(409, "version_conflict_engine_exception", ""));
        }
        let number = number.map_or(0, |number| number + 1);
        self.offsets.insert(id.to_owned(), (number, serde_json::from_slice(body).expect("JSON")));
        (200, json!({"_seq_no": number, "_primary_term": 1}))
    }

    fn bulk(&mut self, body: &[u8]) -> Vec<Json> {
        let mut lines = serde_json::Deserializer::from_slice(body).into_iter::<Json>().map(|line| line.expect("JSON"));
        let mut items = Vec::new();
        while let Some(line) = lines.next() {
            let (verb, document) = if line["delete"].is_null() { ("index", lines.next()) } else { ("delete", None) };
            let id = line[verb]["_id"].as_str().and_then(|id| id.parse().ok()).expect("an id");
            items.push(json!({verb: self.item(id, line[verb]["version"].as_u64().expect("a version"), document)}));
        }
        items
    }

    fn item(&mut self, id: i32, version: u64, document: Option<Json>) -> Json {
        let old = self.documents.get(&id);
        if next_bit(&mut self.busy_items) {
            error(429, "rejected_execution_exception", "the queue is full")
        } else if document.is_some() && self.refused.contains(&id) {
            error(400, "mapper_parsing_exception", "the model refuses this id")
        } else if let Some((current, _)) = old.filter(|(current, _)| *current >= version) {
            error(409, "version_conflict_engine_exception", &format!("current version [{current}] is not lower"))
        } else {
            let is_missing = document.is_none() && old.is_none_or(|(_, old)| old.is_none());
            self.effects.extend(document.as_ref().and_then(|document| document["n"].as_i64()));
            self.documents.insert(id, (version, document));
            json!({"status": if is_missing { 404 } else { 200 }})
        }
    }
}

impl Server for Search {
    fn settings(&self) -> Vec<(&'static str, String)> {
        vec![
            ("connector.class", ottla_connect_sinks::SEARCH.name.into()),
            ("connection.url", "http://target.invalid:9200".into()),
            ("batch.size", self.batch_size.to_string()),
            ("bulk.size.bytes", "1000".into()),
            ("flush.timeout.ms", "10000".into()),
        ]
    }

    fn http(&mut self, method: &str, path: &str, body: &[u8]) -> HttpResponse {
        assert_no_placeholder(body);
        let answer = self.answer(method, path, body);
        let (status, json) = if next_bit(&mut self.failing_requests) { (503, Json::Null) } else { answer };
        HttpResponse { status, body: json.to_string().into() }
    }

    fn disturb(&mut self, random: &mut Random) -> &'static str {
        if random.below(2) == 0 {
            self.busy_items = random.below(1 << 12);
            "the search engine answers some items with 429"
        } else {
            self.failing_requests = random.below(1 << 4);
            "the search engine answers some requests with 503"
        }
    }

    fn rows(&self) -> Rows {
        self.documents.iter().filter_map(|(id, (_, document))| Some((*id, document.as_ref()?["n"].as_i64()?))).collect()
    }
}

impl Target for Search {
    fn refuse(&mut self, ids: BTreeSet<i32>) {
        self.refused = ids;
    }

    fn effects(&self) -> Vec<i64> {
        self.effects.clone()
    }
}
