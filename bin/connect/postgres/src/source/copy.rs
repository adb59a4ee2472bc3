//! [`Snapshot`]: copies tables in the order of their keys, so that a later snapshot can go on after the last committed row.
//!
//! A table keeps the LSN of its first snapshot. The stream then repeats changes that later snapshots have, and each row ends right.

use super::catalog::{self, KeyColumn, Table};
use super::events::{Events, Origin};
use super::layout::{Cell, Layout};
use super::lsn::Lsn;
use super::position::{Bookmark, Position};
use super::tables::VANISHED;
use super::{Database, READ_TIME, check, slot};
use crate::limits::COPY_PATIENCE;
use crate::session::{Part, columns, malformed};
use crate::{Row, Session, quote_identifier, quote_literal};
use ottla_connect_runtime::{Batch, Error, Findings, Result};
use postgres_protocol::message::backend::DataRowBody;

pub(super) struct Snapshot {
    pub session: Session,
    events: Events,
    origin: Origin,
    scan: Option<Scan>,
    /// Debezium's mark for the next row, unless that is a last one.
    mark: &'static str,
}

/// The reading of one table. A row has the columns of the layout, and then those of the key.
struct Scan {
    layout: Layout,
    key: Vec<KeyColumn>,
    /// Up to the end of its `WHERE`.
    select: String,
    rows: u64,
    page_rows: u64,
    /// The newest row. It waits until we know whether it is the last.
    held: Option<DataRowBody>,
    written: Option<DataRowBody>,
}

impl Snapshot {
    pub async fn take(database: &mut Database, position: &mut Position) -> Result<Snapshot> {
        let mut session = slot::connect(database, position).await?;
        let lsn = slot::take_snapshot(database, &mut session).await?;
        session.set_patience(COPY_PATIENCE);
        let mut origin = Origin::new(database.io.now_ms() * 1000, None, None);
        (origin.lsn, position.snapshot) = (lsn, lsn);
        Ok(Snapshot { session, events: Events::new(database), origin, scan: None, mark: "first" })
    }

    /// Fills a batch, and says whether this snapshot goes on.
    pub async fn read(&mut self, database: &mut Database, position: &mut Position, batch: &mut Batch<'_>) -> Result<bool> {
        let (deadline, mut rows) = (database.io.now() + READ_TIME, 0);
        while !batch.is_full() && rows < database.options.batch_changes {
            let Some(scan) = &mut self.scan else {
                self.scan = self.begin_table(database, position).await?;
                if self.scan.is_none() {
                    return Ok(false);
                }
                continue;
            };
            match self.session.part()? {
                Some(Part::Row(row)) => {
                    scan.page_rows += 1;
                    rows += 1;
                    self.hold(Some(row), self.mark, batch)?;
                }
                Some(Part::Ready) => self.end_page(database, position, batch).await?,
                Some(Part::Refusal(error)) => return Err(error.into()),
                Some(Part::Complete(_) | Part::Notice(_)) => {}
                Some(Part::Data(_)) => return Err(malformed("data instead of rows")),
                None => match deadline.checked_sub(database.io.now()) {
                    Some(wait) if self.session.fill(wait).await? => self.events.read_clock(),
                    Some(_) | None => break,
                },
            }
        }
        if let Some(scan) = &self.scan {
            scan.note_progress(database, position)?;
        }
        Ok(true)
    }

    /// Writes the held row with this mark, and holds the next.
    fn hold(&mut self, next: Option<DataRowBody>, mark: &'static str, batch: &mut Batch<'_>) -> Result<()> {
        let Some(scan) = &mut self.scan else { return Ok(()) };
        let Some(row) = std::mem::replace(&mut scan.held, next) else { return Ok(()) };
        let cells = Vec::from_iter(columns(&row)?.into_iter().map(|column| column.map_or(Cell::Null, Cell::Text)));
        (self.origin.snapshot, self.mark) = (mark, "true");
        self.events.copied(&mut scan.layout, &self.origin, &cells, batch)?;
        scan.rows += 1;
        scan.written = Some(row);
        Ok(())
    }

    async fn end_page(&mut self, database: &Database, position: &mut Position, batch: &mut Batch<'_>) -> Result<()> {
        let Some(scan) = &mut self.scan else { return Ok(()) };
        let has_more = std::mem::take(&mut scan.page_rows) == database.options.page_rows && !scan.key.is_empty();
        if let Some(row) = scan.held.as_ref().filter(|_| has_more) {
            return self.session.send(&scan.page(&scan.key_of(row)?, database.options.page_rows)).await;
        }
        database.io.info(&format!("copied {} rows of {}", scan.rows + u64::from(scan.held.is_some()), scan.layout.id));
        position.tables.entry(scan.layout.id.oid).and_modify(|table| table.copy = None);
        self.hold(None, if position.next_copy().is_some() { "last_in_data_collection" } else { "last" }, batch)?;
        self.scan = None;
        if self.mark != "first" {
            self.mark = "first_in_data_collection";
        }
        Ok(())
    }

    /// Asks for the first page of the next table, unless there is none that this snapshot can read.
    async fn begin_table(&mut self, database: &mut Database, position: &mut Position) -> Result<Option<Scan>> {
        let Some((oid, progress)) = position.next_copy() else { return Ok(None) };
        let Some(table) = catalog::tables(database, &[*oid]).await?.pop() else { return Ok(None) };
        if !database.options.chooses(&table.id.schema, &table.id.name)? || !self.lock(database, &table).await? {
            database.io.info(&format!("the table {} was rewritten or renamed, so its copy needs a new snapshot", table.id));
            return Ok(None);
        }
        let (scan, index) = Scan::plan(database, &table).await?;
        let bookmark = progress.copy.get_or_insert_default();
        if bookmark.index != index || bookmark.after.len() != scan.key.len() {
            *bookmark = Bookmark { index, ..Bookmark::default() };
        }
        if progress.since == Lsn(0) {
            progress.since = self.origin.lsn;
            progress.key = scan.key.iter().map(|column| column.name.clone()).collect();
        } else if scan.key.is_empty() {
            database.io.warn(&format!("The table {} has no key, so its copy begins again and repeats rows.", table.id));
        }
        self.session.send(&scan.page(&bookmark.after, database.options.page_rows)).await?;
        Ok(Some(scan))
    }

    /// Keeps the table from being rewritten, and says whether that was in time. A rewritten table would look empty.
    async fn lock(&mut self, database: &mut Database, table: &Table) -> Result<bool> {
        let mut findings = Findings::default();
        check::readable(&database.options, table, &mut findings);
        check::conclude(&database.io, &findings).map_err(Error::Outage)?;
        self.session.send(&format!("LOCK TABLE {} IN ACCESS SHARE MODE", table.own_rows())).await?;
        slot::wait_for_blockers(database, &mut self.session, &format!("the copy of {}", table.id)).await?;
        match self.session.answers().await? {
            Err(error) if VANISHED.contains(&error.code.as_str()) => return Ok(false),
            answers => answers?,
        };
        // The rows of `pg_class` are those of the snapshot, but the functions see the present.
        let sql = format!(
            "/* unchanged */ SELECT to_regclass({name})::oid = {oid} AND bool_and(relfilenode = coalesce(pg_relation_filenode(oid), 0))
            FROM pg_class WHERE oid IN (SELECT {oid}::oid UNION SELECT relid::oid FROM pg_partition_tree({oid}::oid))",
            name = quote_literal(&table.id.quoted()),
            oid = table.id.oid
        );
        Ok(self.session.row(&sql).await?.flag(0))
    }
}

impl Scan {
    /// Also gives the oid of the index that orders the rows.
    async fn plan(database: &mut Database, table: &Table) -> Result<(Scan, u32)> {
        let definition = catalog::definition(&mut database.session, table.id.oid).await?;
        let published = catalog::published(database, &table.id).await?;
        let layout = Layout::of_catalog(database, &table.id, &definition, published.as_ref()).await?;
        let names = layout.columns().chain(definition.key.iter().map(|column| column.name.as_str()));
        // Without the schema of its own `>`, a type such as citext would be sorted in one order and compared in another.
        let schemas = definition.key.iter().map(|column| format!(", {}", quote_identifier(&column.operator_schema)));
        let select = format!(
            "/* copy */ SET LOCAL search_path = pg_catalog{}; SELECT {} FROM {} WHERE ({})",
            String::from_iter(schemas),
            Vec::from_iter(names.map(quote_identifier)).join(", "),
            table.own_rows(),
            published.and_then(|published| published.row_filter).as_deref().unwrap_or("true"),
        );
        Ok((Scan { layout, key: definition.key, select, rows: 0, page_rows: 0, held: None, written: None }, definition.index))
    }

    fn page(&self, after: &[String], rows: u64) -> String {
        if self.key.is_empty() {
            return self.select.clone();
        }
        let key = Vec::from_iter(self.key.iter().map(|column| quote_identifier(&column.name))).join(", ");
        let values = after.iter().zip(&self.key).map(|(value, column)| format!("{}::{}", quote_literal(value), column.type_name));
        let start =
            if after.is_empty() { String::new() } else { format!(" AND ({key}) > ({})", Vec::from_iter(values).join(", ")) };
        format!("{}{start} ORDER BY {key} LIMIT {rows}", self.select)
    }

    fn key_of(&self, row: &DataRowBody) -> Result<Vec<String>> {
        let key = Vec::from_iter(Row::of(row)?.0.into_iter().skip(self.layout.columns().count()).flatten());
        if key.len() == self.key.len() { Ok(key) } else { Err(malformed("a row without its key")) }
    }

    fn note_progress(&self, database: &Database, position: &mut Position) -> Result<()> {
        let bookmark = position.tables.get_mut(&self.layout.id.oid).and_then(|table| table.copy.as_mut());
        if let (Some(bookmark), Some(row)) = (bookmark, &self.written) {
            bookmark.after = self.key_of(row)?;
        }
        database.show_activity(Some(format!("copies the table {}: {} rows so far", self.layout.id, self.rows)));
        Ok(())
    }
}
