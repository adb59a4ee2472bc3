//! Tables that are already published when they appear. Their topics get each change, because a copy would lack the rows that came
//! and went, as those of an outbox do. A copy besides would repeat rows.
//!
//! The catalog can't tell whether such a table has brought rows along. So its rows are counted, and the stream must explain them.

use super::catalog::{self, Table, TableId};
use super::lsn::Lsn;
use super::pgoutput::Change;
use super::position::{Bookmark, Doubt, Position, Progress};
use super::tables::{Survey, VANISHED};
use super::{Database, check, digest, partitions};
use crate::limits::COUNT_PATIENCE;
use crate::quote_literal;
use crate::session::malformed;
use ottla_connect_runtime::{Error, Findings, Result};
use serde::{Deserialize, Serialize};

const TIMED_OUT: &str = "57014";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Arrival {
    /// The commit of the first change in its topic.
    pub first: Option<Lsn>,
    pub proof: Proof,
}

/// That the stream has all rows of a table.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Proof {
    #[default]
    Missing,
    Pending(Count),
    Given,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Count {
    total: i64,
    /// The rows that no change has explained yet.
    rows: i64,
    /// Whether the stream may have more rows, because it lacks deletes.
    allows_surplus: bool,
    /// It has seen the transactions before this one, except for `open`.
    next: u32,
    open: Vec<u32>,
    /// A change of a transaction before this one may have been followed by an unpublished update, which no count shows.
    trusted_from: Option<u32>,
    /// Of a table that has moved: the digest of the rows that no insert has explained yet. `trusted_from` is not enough,
    /// because a transaction can get its id long before it moves the table.
    digest: Option<u64>,
}

impl Count {
    fn is_balanced(&self) -> bool {
        (self.rows == 0 || self.rows < 0 && self.allows_surplus) && self.digest.is_none_or(|sum| sum == 0)
    }
}

/// Ids of transactions wrap around.
fn precedes(xid: u32, other: u32) -> bool {
    xid.wrapping_sub(other).cast_signed() < 0
}

impl Arrival {
    pub fn note(&mut self, change: &Change<'_>, xid: u32, commit: Lsn) {
        self.first.get_or_insert(commit);
        let Proof::Pending(count) = &mut self.proof else { return };
        let is_counted = precedes(xid, count.next) && !count.open.contains(&xid);
        match change {
            Change::Truncate if !is_counted => self.proof = Proof::Given,
            _ if !is_counted => {}
            _ if count.trusted_from.is_some_and(|first| precedes(xid, first)) => self.proof = Proof::Missing,
            Change::Insert(row) => {
                count.rows = count.rows.saturating_sub(1);
                count.digest = count.digest.map(|sum| digest::without(sum, row));
            }
            _ if count.digest.is_some() => self.proof = Proof::Missing,
            Change::Update(..) => {}
            Change::Delete(_) => count.rows = count.rows.saturating_add(1),
            Change::Truncate => count.rows = count.total,
        }
    }
}

/// How a table has come into the publication.
struct Birth {
    /// Whether it can't have been outside. One that was ever unlogged has another file.
    is_always_published: bool,
    /// Whether it is younger than what publishes it.
    is_younger: bool,
    /// Whether it has its first file, and it and its ancestors are where they were created, under something that was published.
    /// Attaching writes the catalog's rows of all columns again, which tells it from `PARTITION OF`.
    is_native: bool,
    /// The newest transaction that has attached, moved or published it or an ancestor after its creation. The catalog can't tell
    /// that from a return. What is older than the slot does not count, as it precedes all changes that are still to come.
    moved_by: Option<u32>,
    /// The transaction that has created it.
    xid: u32,
    /// The last command of that transaction that has attached, moved or published it, or 0.
    last_move: u32,
}

async fn birth(database: &mut Database, table: &TableId) -> Result<Birth> {
    let sql = format!(
        "/* birth */ SELECT puballtables AND NOT pubviaroot AND relfilenode = c.oid, puballtables OR is_younger,
            coalesce(CASE WHEN pubviaroot OR NOT puballtables THEN movers[1] END, '0'), d.xmin, coalesce(last_move, 0),
            (puballtables OR is_younger) AND has_stayed AND relfilenode = c.oid
        FROM pg_publication p, pg_class c JOIN pg_depend d ON classid = 'pg_type'::regclass AND objid = reltype AND deptype = 'i',
        LATERAL (
            SELECT bool_or(is_older) is_younger,
                array_agg(id ORDER BY age(id)) FILTER (WHERE NOT is_older AND id <> b.xmin AND age(id) <=
                    (SELECT age(catalog_xmin) FROM pg_replication_slots WHERE slot_name = {}) AND age(id) >= 0) movers,
                bool_and(is_older OR id = b.xmin AND (command = b.cmin OR is_parent AND EXISTS (
                    SELECT FROM pg_attribute WHERE attrelid = a.oid AND attinhcount > 0 AND xmin = b.xmin AND cmin = b.cmin))) has_stayed,
                max(command::text::int8) FILTER (WHERE id = d.xmin AND command::text::int8 > d.cmin::text::int8) last_move
            FROM pg_class a JOIN pg_depend b ON b.classid = d.classid AND b.objid = a.reltype AND b.deptype = 'i', LATERAL (
                SELECT xmin, cmin, false, true FROM pg_inherits WHERE inhrelid = a.oid UNION ALL
                SELECT xmin, cmin, oid < c.oid, false FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = a.oid UNION ALL
                SELECT xmin, cmin, oid < c.oid, false FROM pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = a.relnamespace UNION ALL
                SELECT xmin, cmin, false, false FROM pg_depend
                WHERE classid = a.tableoid AND objid = a.oid AND refclassid = 'pg_namespace'::regclass
            ) links (id, command, is_older, is_parent)
            WHERE a.oid = ANY (c.oid || ARRAY(SELECT pg_partition_ancestors(c.oid)::oid))) moves
        WHERE c.oid = {} AND pubname = {}",
        quote_literal(&database.options.slot),
        table.oid,
        quote_literal(&database.options.publication)
    );
    let row = database.session.query(&sql).await?.pop();
    let row = row.ok_or_else(|| Error::Outage(format!("the table {table} or its publication has just been dropped")))?;
    Ok(Birth {
        is_always_published: row.flag(0),
        is_younger: row.flag(1),
        is_native: row.flag(5),
        moved_by: Some(row.parse(2)?).filter(|xid| *xid != 0),
        xid: row.parse(3)?,
        last_move: row.parse(4)?,
    })
}

async fn count(database: &mut Database, survey: &Survey, table: &Table, birth: &Birth) -> Result<Proof> {
    let mut findings = Findings::default();
    check::readable(&database.options, table, &mut findings);
    check::conclude(&database.io, &findings).map_err(Error::Outage)?;
    let published = catalog::published(database, &table.id).await?;
    let (columns, filter) = published.map(|published| (published.columns, published.row_filter)).unwrap_or_default();
    // A grant of single columns does not cover `cmin`, or the whole row.
    let rights = format!("/* rights */ SELECT has_table_privilege({}::oid, 'SELECT')", table.id.oid);
    let may_look = (birth.last_move != 0 || birth.moved_by.is_some()) && database.session.row(&rights).await?.flag(0);
    let has_earlier_rows = match birth.last_move {
        0 => "false".to_owned(),
        command if may_look => format!("bool_or(cmin::text::int8 < {command})"),
        _ => "true".to_owned(),
    };
    let rows = format!("{} WHERE ({})", table.own_rows(), filter.as_deref().unwrap_or("true"));
    let sum = if may_look && birth.moved_by.is_some() {
        let generated =
            format!("/* generated */ SELECT attname FROM pg_attribute WHERE attrelid = {} AND attgenerated <> ''", table.id.oid);
        let generated = database.session.query(&generated).await?;
        digest::aggregate(columns.iter().filter(|name| generated.iter().all(|row| row.text(0) != name.as_str())))
    } else {
        "'null'".to_owned()
    };
    let sql = format!(
        "/* count */ SET LOCAL statement_timeout = {}; SELECT count(*), pg_snapshot_xmax(pg_current_snapshot())::xid,
            to_json(ARRAY(SELECT pg_snapshot_xip(pg_current_snapshot())::xid::text::int8)), {has_earlier_rows}, {sum} FROM {rows}",
        COUNT_PATIENCE.as_millis()
    );
    let answers = match database.session.try_query(&sql).await? {
        Err(error) if error.code == TIMED_OUT => return Ok(Proof::Missing),
        Err(error) if VANISHED.contains(&error.code.as_str()) => return Err(Error::Outage(error.to_string())),
        answers => answers?,
    };
    let row = answers.last().and_then(|answer| answer.rows.first()).ok_or_else(|| malformed("no count"))?;
    let omits = |operation| survey.publication.as_ref().is_some_and(|publication| publication.omitted.contains(&operation));
    let digest: Option<u64> = serde_json::from_str(row.text(4)).map_err(malformed)?;
    let after_birth = (row.flag(3) && !birth.is_native).then_some(birth.xid.wrapping_add(1));
    let trusted_from = match birth.moved_by {
        Some(_) if digest.is_none() => Some(row.parse(1)?),
        Some(xid) => after_birth.filter(|first| precedes(xid, *first)).or(Some(xid.wrapping_add(1))),
        None => after_birth,
    };
    let needs_deletes = !(birth.is_native || digest.is_some() && omits("u"));
    Ok(match row.parse(0)? {
        0 if omits("d") || omits("t") && table.file != table.id.oid => Proof::Given,
        _ if omits("d") && needs_deletes => Proof::Missing,
        rows => Proof::Pending(Count {
            total: rows,
            rows,
            allows_surplus: omits("d"),
            next: row.parse(1)?,
            open: serde_json::from_str(row.text(2)).map_err(malformed)?,
            trusted_from,
            digest,
        }),
    })
}

/// Makes an arrival of a published table that the position has just got, unless a user has added it with its past.
pub(super) async fn examine(database: &mut Database, survey: &Survey, position: &mut Position, table: &Table) -> Result<()> {
    let oid = table.id.oid;
    let is_missed = position.missed.as_ref().is_none_or(|missed| missed.contains(oid));
    let has_new_settings = position.selection != Some(database.options.selection());
    if position.unpublished.contains(&oid) || has_new_settings && is_missed {
        return Ok(());
    }
    let mut birth = birth(database, &table.id).await?;
    birth.is_native &= !is_missed;
    if has_new_settings && !birth.is_younger {
        return Ok(());
    }
    if table.is_partitioned {
        partitions::verify(database, &[oid], position).await?;
    }
    let proof = if birth.is_always_published && !is_missed && !has_new_settings {
        Proof::Given
    } else {
        count(database, survey, table, &birth).await?
    };
    let due = catalog::log_end(&mut database.session).await?;
    position.tables.entry(oid).and_modify(|known| {
        known.copy = Some(Bookmark { due, ..Bookmark::default() });
        known.arrival = Some(Arrival { first: None, proof });
    });
    Ok(())
}

/// Takes up a table that the stream has found first. If it is not fit, the stream waits, and its changes stay in the slot.
pub(super) async fn admit(database: &mut Database, position: &mut Position, id: &TableId) -> Result<()> {
    let survey = Survey::take(database).await?;
    let due = catalog::log_end(&mut database.session).await?;
    let copy = Some(Bookmark { due, ..Bookmark::default() });
    let progress = Progress { schema: id.schema.clone(), name: id.name.clone(), copy, ..Progress::default() };
    let Some(table) = survey.table(id.oid) else {
        if position.tables.values().all(|known| known.full_name() != id.full_name()) {
            position.vacate(id.full_name());
        }
        position.tables.insert(id.oid, Progress { until: Some(due), arrival: Some(Arrival::default()), ..progress });
        return Ok(());
    };
    let known = survey.tables.iter().filter(|table| position.tables.contains_key(&table.id.oid));
    let topics = known.map(|table| database.options.topic(&table.id.schema, &table.id.name)).collect();
    let mut findings = Findings { topics, ..Findings::default() };
    check::table(database, &survey, table, false, &mut findings).await?;
    check::conclude(&database.io, &findings).map_err(Error::Outage)?;
    position.tables.insert(id.oid, Progress { file: table.file, membership: table.membership, ..progress });
    examine(database, &survey, position, table).await
}

/// Once the stream has passed the count, a table keeps either its changes or its copy. Only a user can allow both.
///
/// The position must be the committed one, because the error names its LSN.
pub(super) fn settle(database: &Database, position: &mut Position) -> Result<()> {
    for (oid, table) in position.tables.iter_mut().filter(|(_, table)| table.awaits_copy() && table.is_due(position.lsn)) {
        let Some(arrival) = &mut table.arrival else { continue };
        match (std::mem::take(&mut arrival.proof), arrival.first) {
            (Proof::Given, _) => table.copy = None,
            (Proof::Pending(count), _) if count.is_balanced() => {
                table.copy = None;
                if ![0, *oid].contains(&table.file) {
                    table.doubts.insert(Doubt::Rewritten);
                }
            }
            (Proof::Pending(_) | Proof::Missing, None) => table.arrival = None,
            (Proof::Pending(_) | Proof::Missing, first) if first < position.accepted => {}
            (Proof::Pending(_) | Proof::Missing, Some(_)) => {
                return Err(Error::Fatal(format!(
                    "the new table {}.{} has changes that don't account for its rows: it may have been written while it was unpublished, \
                     detached or unlogged. A copy would repeat changed rows. To avoid this, create and publish a table in one \
                     transaction, and fill it in the next. Now take it out of table.include.list, or copy it all the same: {}",
                    table.schema,
                    table.name,
                    database.accept_commands(position.lsn)
                )));
            }
        }
    }
    Ok(())
}
