//! Checks the schema ids of produced records, for topics with `confluent.value.schema.validation` or
//! `confluent.key.schema.validation`.
//!
//! A connection collects the different ids of a request, and asks the [`SchemaDirectory`] about them. Then it attaches a verdict to
//! each batch, and the leader refuses batches with a bad one. Only this connection waits meanwhile. The check reads the first five
//! bytes of a key or value. It does not test whether the other bytes fit the schema.
//!
//! ```text
//! | 0 magic byte: 0 | 1 schema id: i32, big-endian | 5 the serialized data |
//! ```
//!
//! Source: Confluent's wire format, and its broker-side schema id validation.

use crate::limits::SCHEMA_IDS_PER_REQUEST_MAX;
use futures_channel::oneshot;
use ottla_core::api::{ClientRequest, ToValidate};
use ottla_core::record::{RecordError, SchemaVerdict, SubjectNaming, each_record};
use std::collections::btree_map::{BTreeMap, Entry};

/// Bytes of the magic byte and the schema id.
pub const SCHEMA_PREFIX_BYTES: usize = 5;

/// A verdict names at most so many records.
const ERRORS_MAX: usize = 10;

/// Knows the registered schemas.
pub trait SchemaDirectory: Send + Sync {
    /// Answers for each use whether the schema is registered. Must not block. If it can't tell, it drops the sender.
    fn look_up(&self, uses: Vec<SchemaUse>, answer: oneshot::Sender<Vec<bool>>);
}

/// A schema id in a produced record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SchemaUse {
    /// The id.
    pub id: i32,
    /// The subjects, of which one must have the id.
    pub subjects: Subjects,
}

/// A set of subjects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Subjects {
    /// The subject with this name.
    Named(String),
    /// All subjects whose names begin with this text.
    Prefixed(String),
}

/// The schema ids of one request.
#[derive(Debug)]
pub(crate) struct SchemaCheck(Vec<Found>);

/// The schema ids of one batch.
#[derive(Debug)]
struct Found {
    of: ToValidate,
    /// The first record with each id, by the part of the record.
    ids: BTreeMap<(&'static str, SubjectNaming, i32), i32>,
    /// A fault that needs no registry. The check of the batch stops there.
    fault: Option<RecordError>,
}

/// The schema id at the beginning of a key or value.
#[must_use]
pub fn schema_id(bytes: &[u8]) -> Option<i32> {
    let [0, id @ ..] = *bytes.first_chunk::<SCHEMA_PREFIX_BYTES>()? else { return None };
    Some(i32::from_be_bytes(id)).filter(|id| *id > 0)
}

impl SchemaCheck {
    /// Reads the records of these batches. The cost grows with their decompressed bytes.
    pub(crate) fn collect(request: &mut ClientRequest, batches: Vec<ToValidate>) -> SchemaCheck {
        let mut room = SCHEMA_IDS_PER_REQUEST_MAX;
        let found = batches.into_iter().filter_map(|of| {
            let (batch, mut next) = (request.batch_mut(of.batch)?, 0);
            let mut found = Found { of, ids: BTreeMap::new(), fault: None };
            let is_read = each_record(&batch.bytes, &batch.header, |_, record| {
                let parts = [("key", found.of.rule.key, record.key), ("value", found.of.rule.value, record.value)];
                let mut checked = parts.into_iter().filter_map(|(part, naming, bytes)| Some((part, naming?, bytes?)));
                let noted = checked.try_for_each(|(part, naming, bytes)| found.note(next, (part, naming), bytes, &mut room));
                found.fault = noted.err().map(|message| RecordError { batch_index: next, message });
                next += 1;
                found.fault.is_none()
            });
            is_read.then_some(found)
        });
        SchemaCheck(found.collect())
    }

    /// The questions for the directory.
    pub(crate) fn uses(&self) -> Vec<SchemaUse> {
        let of_batch = |found: &Found| -> Vec<SchemaUse> {
            found.ids.keys().map(|(part, naming, id)| SchemaUse { id: *id, subjects: found.subjects(part, *naming) }).collect()
        };
        self.0.iter().flat_map(of_batch).collect()
    }

    /// Attaches the verdicts. `known` has the directory's answers to [`SchemaCheck::uses`]. Returns the topic and the first
    /// reason for each batch that the leader will refuse.
    pub(crate) fn conclude(self, request: &mut ClientRequest, known: &[bool]) -> Vec<(String, String)> {
        let (mut known, mut refused) = (known.iter(), Vec::new());
        for found in self.0 {
            let mut errors = Vec::from_iter(found.fault.clone());
            for ((part, naming, id), record) in &found.ids {
                if known.next() != Some(&true) && errors.len() < ERRORS_MAX {
                    let place = match found.subjects(part, *naming) {
                        Subjects::Named(subject) => format!("under the subject {subject}"),
                        Subjects::Prefixed(prefix) if prefix.is_empty() => "in the schema registry".to_owned(),
                        Subjects::Prefixed(prefix) => format!("under a subject that begins with {prefix}"),
                    };
                    let message = format!("The record's {part} has the schema id {id}, which is not registered {place}.");
                    errors.push(RecordError { batch_index: *record, message });
                }
            }
            errors.sort_by_key(|error| error.batch_index);
            errors.dedup_by_key(|error| error.batch_index);
            refused.extend(errors.first().map(|error| (found.of.topic, error.message.clone())));
            if let Some(batch) = request.batch_mut(found.of.batch) {
                batch.schema_verdict = Some(Box::new(SchemaVerdict { rule: found.of.rule, errors }));
            }
        }
        refused
    }
}

impl Found {
    fn note(
        &mut self,
        record: i32,
        (part, naming): (&'static str, SubjectNaming),
        bytes: &[u8],
        room: &mut usize,
    ) -> Result<(), String> {
        let id = schema_id(bytes).ok_or_else(|| {
            format!(
                "The record's {part} does not begin with a schema id, but the topic has confluent.{part}.schema.validation=true. \
                 Use a serializer for the schema registry."
            )
        })?;
        if let Entry::Vacant(entry) = self.ids.entry((part, naming, id)) {
            let too_many = || format!("The batches of one request may have at most {SCHEMA_IDS_PER_REQUEST_MAX} schema ids.");
            *room = room.checked_sub(1).ok_or_else(too_many)?;
            entry.insert(record);
        }
        Ok(())
    }

    fn subjects(&self, part: &str, naming: SubjectNaming) -> Subjects {
        match naming {
            SubjectNaming::Topic => Subjects::Named(format!("{}-{part}", self.of.topic)),
            SubjectNaming::TopicRecord => Subjects::Prefixed(format!("{}-", self.of.topic)),
            SubjectNaming::Record => Subjects::Prefixed(String::new()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::BytesMut;
    use ottla_core::protocol::encode_request;
    use ottla_core::protocol::messages::produce::ProduceRequest;
    use ottla_core::protocol::messages::produce::request::{PartitionData, TopicData};
    use ottla_core::record::{BatchBuilder, Codec, SchemaRule};

    fn with_id(id: i32) -> Option<Vec<u8>> {
        Some([&[0][..], &id.to_be_bytes()].concat())
    }

    /// The errors of one compressed batch with these values. The registry has all ids but 9.
    fn errors(values: &[Option<Vec<u8>>]) -> Vec<(i32, String)> {
        let mut batch = BatchBuilder::new().codec(Codec::Lz4);
        values.iter().for_each(|value| batch.push(0, Some(b"no id"), value.as_deref()));
        let partition_data = vec![PartitionData { index: 0, records: Some(batch.build().freeze().into()) }];
        let request =
            ProduceRequest { topic_data: vec![TopicData { partition_data, ..Default::default() }], ..Default::default() };
        let frame = BytesMut::from(&encode_request(&request, 9, 1, "test").concat()[..]);
        let mut request = ottla_core::api::decode(frame).expect("it is served");
        let rule = SchemaRule { key: None, value: Some(SubjectNaming::Topic) };
        let check = SchemaCheck::collect(&mut request, vec![ToValidate { batch: 0, topic: "orders".into(), rule }]);
        let is_known = |used: &SchemaUse| used.id != 9 && used.subjects == Subjects::Named("orders-value".into());
        let known: Vec<bool> = check.uses().iter().map(is_known).collect();
        check.conclude(&mut request, &known);
        let verdict = request.batch_mut(0).and_then(|batch| batch.schema_verdict.take()).expect("a verdict");
        verdict.errors.into_iter().map(|error| (error.batch_index, error.message)).collect()
    }

    #[test]
    fn registered_ids_and_tombstones_pass() {
        assert_eq!(errors(&[with_id(1), None, with_id(2), with_id(1)]), []);
    }

    #[test]
    fn the_verdict_names_the_first_record_with_each_fault() {
        let found = errors(&[with_id(1), with_id(9), with_id(9), Some(b"text".to_vec())]);
        assert_eq!(
            found[0],
            (1, "The record's value has the schema id 9, which is not registered under the subject orders-value.".into())
        );
        assert!(found.len() == 2 && found[1].0 == 3 && found[1].1.contains("does not begin with a schema id"), "{found:?}");
    }

    #[test]
    fn a_request_has_a_bounded_number_of_ids() {
        let values: Vec<_> = (10..).take(SCHEMA_IDS_PER_REQUEST_MAX + 1).map(with_id).collect();
        assert_eq!(errors(&values[1..]), []);
        assert!(errors(&values)[0].1.contains("at most"));
    }
}
