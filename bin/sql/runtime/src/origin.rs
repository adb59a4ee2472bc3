//! [`Origin`]: an input partition, and the keys under which the changelog keeps offsets of it. `changelog` draws them.

use crate::changelog::{VERSION, unknown_format};
use crate::interruption::Interruption;
use crate::pending::Pending;
use crate::topics::Topics;
use ottla_client_core::{TopicPartition, query_keys};
use ottla_sql_engine::StateRead;

/// A partition of one topic, and not of a later topic with the same name.
pub(crate) struct Origin<'a> {
    pub(crate) at: &'a TopicPartition,
    pub(crate) topic_id: String,
}

/// The key of an entry whose value is an offset.
pub(crate) struct OffsetKey(Vec<u8>);

impl<'a> Origin<'a> {
    pub(crate) fn of(at: &'a TopicPartition, topics: &Topics) -> Origin<'a> {
        Origin { at, topic_id: topics.info(&at.topic).id.to_string() }
    }

    /// Has the offset at which the query began to read.
    pub(crate) fn start(&self) -> OffsetKey {
        self.key(query_keys::START, &[])
    }

    /// Has the offset of the last dead letter that brought this record, or `i64::MAX` after the record has counted.
    pub(crate) fn replayed(&self, offset: i64) -> OffsetKey {
        self.key(b'r', &offset.to_be_bytes())
    }

    /// Has the offset of a table's bad row, until its key gets a good one.
    pub(crate) fn bad_row(&self, key: Option<&[u8]>) -> OffsetKey {
        self.key(b'k', key.unwrap_or_default())
    }

    fn key(&self, kind: u8, end: &[u8]) -> OffsetKey {
        OffsetKey(query_keys::of_origin(kind, self.at.partition, &self.topic_id, end))
    }
}

impl OffsetKey {
    pub(crate) fn read(&self, state: &mut dyn StateRead) -> Result<Option<i64>, Interruption> {
        let mut value = Vec::new();
        let decode = |value: &[u8]| value.strip_prefix(&[VERSION])?.try_into().ok().map(i64::from_be_bytes);
        state.get(&self.0, &mut value)?.then(|| decode(&value).ok_or_else(unknown_format)).transpose()
    }

    pub(crate) fn write(&self, pending: &mut Pending, offset: i64) {
        pending.set(&self.0, &[&[VERSION][..], &offset.to_be_bytes()].concat());
    }

    pub(crate) fn delete(&self, pending: &mut Pending) {
        pending.set(&self.0, &[]);
    }
}

/// Whether the state has any [`Origin::bad_row`].
pub(crate) fn has_bad_rows(state: &mut dyn StateRead) -> Result<bool, Interruption> {
    let mut is_found = false;
    state.scan(b"\xFFk", b"\xFFl", &mut |_, _| {
        is_found = true;
        false
    })?;
    Ok(is_found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_keeps_its_bytes() {
        let origin = Origin { at: &TopicPartition::new(&"orders".into(), 3), topic_id: "ID".into() };
        for (key, bytes) in [
            (origin.start(), &b"\xFFs\0\0\0\x03ID"[..]),
            (origin.replayed(7), b"\xFFr\0\0\0\x03ID\0\0\0\0\0\0\0\x07"),
            (origin.bad_row(Some(b"key")), b"\xFFk\0\0\0\x03IDkey"),
        ] {
            let mut pending = Pending::default();
            key.write(&mut pending, 258);
            assert_eq!(Vec::from_iter(pending.changes()), [(bytes, Some(&b"\x01\0\0\0\0\0\0\x01\x02"[..]))]);
        }
    }
}
