//! Compares converters and transforms with the results of the originals, which `tests/lanes/connect_data.py` records.

use crate::rig::Registry;
use ottla_connect_data::envelope::from_hex;
use ottla_connect_data::{Chain, Config, Converter, Data, Header, Part, Record, Settings};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

const RECORDED: &str = include_str!("../../../../../tests/golden/connect/originals.jsonl");

/// A record, a part of the settings, and a part of our other result. The book lists these.
const DIFFERENCES: &[(&str, &str, &str)] = &[
    ("nan", "", "payload:NaN"),
    ("overflow", "", "error"),
    ("text_for_number", "", "error"),
    ("empty", "schemas.enable", "error"),
    ("trailing", "", "error"),
    ("zero", "", "error"),
    ("long_numbers", "", "[12345678901234567890,0.12345678901234567890]"),
    ("null", "MaskField", "payload:null"),
    ("tombstone", "MaskField", "value:null"),
    ("decimals", "MaskField", "{a:AA==,b:AA==,c:AA==,d:AA==,e:AA==}"),
    ("update", r#"add.fields":"other"#, "error"),
    ("update", r#"add.headers":"other"#, "error"),
    ("widened", "", "{a:[1.0,2.5]}"),
];

pub fn records() -> BTreeMap<String, Json> {
    lines().filter_map(|line| Some((line["name"].as_str()?.to_owned(), line["record"].clone()))).collect()
}

fn lines() -> impl Iterator<Item = Json> {
    RECORDED.lines().map(|line| serde_json::from_str(line).unwrap())
}

struct Pipeline {
    readers: [Converter; 2],
    chain: Chain,
    writers: [Converter; 3],
    registry: Registry,
}

impl Pipeline {
    fn of(config: &Config) -> Option<Pipeline> {
        let mut settings = Settings::new(config);
        let value = if settings.has("header.converter") { Part::Header } else { Part::Value };
        let readers = settings.within("in.", |settings| [Part::Key, Part::Value].map(|part| Converter::read(settings, part)));
        let writers = [Part::Key, value, Part::Header].map(|part| Converter::read(&mut settings, part));
        let chain = Chain::read(&mut settings);
        settings.finish().problems.is_empty().then(|| Pipeline { readers, chain, writers, registry: Registry::default() })
    }

    fn run(&mut self, input: &Json) -> Option<Json> {
        let header = |pair: &Json| Header::new(pair[0].as_str().unwrap(), Data::string(pair[1].as_str().unwrap()));
        let record = Record {
            topic: input["topic"].as_str().unwrap().into(),
            partition: input["partition"].as_i64().map(|partition| partition as i32),
            offset: Some(42),
            timestamp: input["timestamp"].as_i64(),
            key: self.decode(0, &input["key"])?,
            value: self.decode(1, &input["value"])?,
            headers: input["headers"].as_array().unwrap().iter().map(header).collect(),
        };
        let Some(record) = self.chain.apply(record).ok()? else { return Some(json!("dropped")) };
        let headers: Json =
            record.headers.iter().map(|header| json!([*header.name, self.encode(2, &header.data).unwrap()])).collect();
        let (key, value) = (self.encode(0, &record.key)?, self.encode(1, &record.value)?);
        let Record { topic, partition, timestamp, .. } = record;
        Some(
            json!({"topic": *topic, "partition": partition, "timestamp": timestamp, "key": key, "value": value, "headers": headers}),
        )
    }

    fn decode(&mut self, part: usize, input: &Json) -> Option<Data> {
        let avro = input["hex"].as_str().map(|hex| self.registry.record(&input["schema"], &from_hex(hex).unwrap()));
        self.registry.decode(&mut self.readers[part], avro.as_deref().or(input.as_str().map(str::as_bytes))).ok()
    }

    fn encode(&mut self, part: usize, data: &Data) -> Option<Json> {
        Some(match self.registry.encode(&mut self.writers[part], "t", data).ok()?.as_deref() {
            None => Json::Null,
            Some([0, 0, 0, 0, id, payload @ ..]) => {
                let schema: Json = self.registry.entries[usize::from(*id)]["schema"].as_str().unwrap().parse().unwrap();
                json!({"schema": schema, "hex": Vec::from_iter(payload.iter().map(|byte| format!("{byte:02x}"))).concat()})
            }
            Some(text) => json!(str::from_utf8(text).unwrap()),
        })
    }
}

/// Texts must be equal byte by byte. Only objects without a schema may differ in their order, which Java takes from hashes.
fn comparable(mut result: Json, input: &Json) -> Json {
    let is_loose = input["value"].as_str().is_some_and(|text| text.starts_with(r#"{"schema":null"#));
    if let Some(parts) = result.as_object_mut() {
        for (name, unchanged) in input.as_object().unwrap() {
            let part = parts.entry(name).or_insert(unchanged.clone());
            if let Some(json) = part.as_str().filter(|_| is_loose).and_then(|text| text.parse().ok()) {
                *part = json;
            }
        }
        parts.retain(|name, part| input[name] != *part);
    }
    result
}

#[test]
fn results_are_those_of_the_originals_but_for_the_listed_ones() {
    let (records, mut wrong, mut seen) = (records(), Vec::new(), BTreeSet::new());
    for case in lines().skip(records.len()) {
        let settings = case["settings"].to_string();
        let mut pipeline = Pipeline::of(&serde_json::from_str(&settings).unwrap());
        for (name, theirs) in case["results"].as_object().unwrap() {
            let input = &records[name];
            let [ours, again] =
                [(); 2].map(|()| pipeline.as_mut().and_then(|pipeline| pipeline.run(input)).unwrap_or(json!("error")));
            assert_eq!(ours, again, "a known schema changes the result");
            if comparable(ours.clone(), input) != comparable(theirs.clone(), input) {
                let [ours, theirs] = [&ours, theirs].map(|result| result.to_string().replace(['\\', '"'], ""));
                match DIFFERENCES.iter().find(|listed| listed.0 == name && settings.contains(listed.1) && ours.contains(listed.2))
                {
                    Some(listed) => seen.extend([listed]),
                    None => wrong.push(format!("{name} with {settings}\n  ours:   {ours}\n  theirs: {theirs}")),
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(seen, DIFFERENCES.iter().collect(), "a listed difference is none");
}
