//! The messages of the stream. Only this file knows the library `pg_walstream`.

use super::catalog::{Column, TableId};
use super::layout::Cell;
use super::lsn::Lsn;
use crate::session::malformed;
use bytes::{Buf, BufMut, Bytes};
use ottla_connect_runtime::{Error, Result};
use pg_walstream::{ColumnData, ColumnInfo, LogicalReplicationMessage as Parsed, LogicalReplicationParser, TupleData};

/// PostgreSQL counts its times from the year 2000.
const EPOCH_US: i64 = 946_684_800_000_000;

/// The layout of a table at the time of its next changes.
#[derive(PartialEq, Eq)]
pub(super) struct Relation {
    pub id: TableId,
    /// Whether the columns of its identity are those of its primary key.
    pub has_default_identity: bool,
    pub columns: Vec<Column>,
}

/// The library's rows are large, so they are not moved.
pub(super) struct Frame {
    /// That of the change, or the end of the log that a keepalive has passed.
    pub lsn: Lsn,
    wants_reply: bool,
    parsed: Option<Parsed>,
}

pub(super) enum Message<'a> {
    Keepalive {
        wants_reply: bool,
    },
    Begin {
        commit: Lsn,
        time_us: i64,
        xid: u32,
    },
    /// The transaction was replicated from another server.
    Origin {
        name: &'a str,
        lsn: Lsn,
    },
    Commit {
        end: Lsn,
    },
    Relation(Relation),
    Type,
    Change {
        tables: &'a [u32],
        change: Change<'a>,
    },
}

pub(super) enum Change<'a> {
    Insert(Vec<Cell<'a>>),
    Update(Option<Vec<Cell<'a>>>, Vec<Cell<'a>>),
    Delete(Vec<Cell<'a>>),
    Truncate,
}

impl Frame {
    pub fn parse(mut data: Bytes) -> Result<Frame> {
        match (data.try_get_u8(), data.try_get_u64().map(Lsn), data.len()) {
            (Ok(b'k'), Ok(lsn), 9) => Ok(Frame { lsn, wants_reply: data[8] != 0, parsed: None }),
            (Ok(b'w'), Ok(lsn), 17..) => {
                // The end of the log and the server's clock.
                data.advance(16);
                let parsed = LogicalReplicationParser::with_protocol_version(1).parse_wal_message_bytes(data);
                Ok(Frame { lsn, wants_reply: false, parsed: Some(parsed.map_err(malformed)?.message) })
            }
            _ => Err(malformed("an unknown message in the stream")),
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the other messages belong to options that we don't ask for")]
    pub fn message(&self) -> Result<Message<'_>> {
        let Some(parsed) = &self.parsed else { return Ok(Message::Keepalive { wants_reply: self.wants_reply }) };
        let of = |table, change| Message::Change { tables: std::slice::from_ref(table), change };
        Ok(match parsed {
            Parsed::Begin { final_lsn, timestamp, xid } => {
                Message::Begin { commit: Lsn(*final_lsn), time_us: timestamp.saturating_add(EPOCH_US), xid: *xid }
            }
            Parsed::Origin { origin_lsn, origin_name } => Message::Origin { name: origin_name, lsn: Lsn(*origin_lsn) },
            Parsed::Commit { end_lsn, .. } => Message::Commit { end: Lsn(*end_lsn) },
            Parsed::Relation { relation_id, namespace, relation_name, replica_identity, columns } => {
                Message::Relation(Relation {
                    id: TableId { oid: *relation_id, schema: namespace.to_string(), name: relation_name.to_string() },
                    has_default_identity: *replica_identity == b'd',
                    columns: columns.iter().map(column).collect(),
                })
            }
            Parsed::Type { .. } => Message::Type,
            Parsed::Insert { relation_id, tuple } => of(relation_id, Change::Insert(cells(tuple))),
            Parsed::Update { relation_id, old_tuple, new_tuple, .. } => {
                of(relation_id, Change::Update(old_tuple.as_ref().map(cells), cells(new_tuple)))
            }
            Parsed::Delete { relation_id, old_tuple, .. } => of(relation_id, Change::Delete(cells(old_tuple))),
            Parsed::Truncate { relation_ids, .. } => Message::Change { tables: relation_ids, change: Change::Truncate },
            _ => return Err(Error::Fatal("the slot sends messages that were not asked for. Choose another slot.name".into())),
        })
    }
}

fn column(info: &ColumnInfo) -> Column {
    Column { name: info.name.to_string(), type_oid: info.type_id, modifier: info.type_modifier, is_identity: info.is_key() }
}

fn cells(tuple: &TupleData) -> Vec<Cell<'_>> {
    tuple.columns.iter().map(cell).collect()
}

fn cell(data: &ColumnData) -> Cell<'_> {
    match data.data_type {
        b'n' => Cell::Null,
        b'u' => Cell::Unchanged,
        _ => Cell::Text(data.as_bytes()),
    }
}

/// Tells the server that the log before `lsn` is written, flushed and applied.
pub(super) fn status_update(lsn: Lsn, now_ms: i64, wants_reply: bool) -> Vec<u8> {
    let mut update = vec![b'r'];
    update.extend(lsn.0.to_be_bytes().repeat(3));
    update.put_i64(now_ms * 1000 - EPOCH_US);
    update.put_u8(wants_reply.into());
    update
}
