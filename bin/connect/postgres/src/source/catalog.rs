//! The questions to PostgreSQL's catalog. Each begins with its name in a comment, which `pg_stat_activity` shows.

use super::Database;
use super::lsn::Lsn;
use crate::session::malformed;
use crate::types::{PgType, PgTypes};
use crate::{Row, Session, quote_identifier, quote_literal};
use ottla_connect_runtime::{Error, Result};
use std::fmt;
use std::time::Duration;

pub(super) struct Server {
    /// Such as 15.
    pub version: u32,
    pub is_logical: bool,
    pub is_standby: bool,
    pub is_superuser: bool,
    pub may_create: bool,
    pub free_slots: i64,
    pub keeps_log_without_bound: bool,
    pub waits_for_standby: bool,
}

pub(super) async fn server(session: &mut Session) -> Result<Server> {
    let sql = "/* server */ SELECT current_setting('server_version_num')::int / 10000, current_setting('wal_level') = 'logical',
        pg_is_in_recovery(), current_setting('is_superuser') = 'on', has_database_privilege(current_database(), 'CREATE'),
        current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots WHERE NOT temporary),
        current_setting('max_slot_wal_keep_size', true) = '-1', current_setting('synchronized_standby_slots', true) <> ''";
    let row = session.row(sql).await?;
    let version = row.parse(0)?;
    if version < 15 {
        return Err(Error::Fatal(format!(
            "This is PostgreSQL {version}. Upgrade it to 15, or run Debezium on Apache's workers."
        )));
    }
    session.query("SET idle_session_timeout = 0; SET lock_timeout = '20s'").await?;
    Ok(Server {
        version,
        is_logical: row.flag(1),
        is_standby: row.flag(2),
        is_superuser: row.flag(3),
        may_create: row.flag(4),
        free_slots: row.parse(5)?,
        keeps_log_without_bound: row.flag(6),
        waits_for_standby: row.flag(7),
    })
}

/// The end of the log.
pub(super) async fn log_end(session: &mut Session) -> Result<Lsn> {
    const PAGE_BYTES: u64 = 8192;
    const HEADER_BYTES: u64 = 40;
    let Lsn(next) = session.row("/* end */ SELECT pg_current_wal_insert_lsn()").await?.parse(0)?;
    // After a full page, the next entry begins behind a header. The stream of an idle server never gets there.
    Ok(Lsn(if next % PAGE_BYTES <= HEADER_BYTES { next - next % PAGE_BYTES } else { next }))
}

pub(super) struct Publication {
    /// The transaction that has last changed its options.
    pub version: u32,
    pub is_owned: bool,
    pub via_root: bool,
    /// Those of the operations `c`, `u`, `d` and `t` that it leaves out.
    pub omitted: Vec<&'static str>,
}

pub(super) async fn publication(database: &mut Database) -> Result<Option<Publication>> {
    let sql = format!(
        "/* publication */ SELECT xmin, pg_has_role(pubowner, 'USAGE'), pubviaroot, pubinsert, pubupdate, pubdelete, pubtruncate
        FROM pg_publication WHERE pubname = {}",
        quote_literal(&database.options.publication)
    );
    let Some(row) = database.session.query(&sql).await?.pop() else { return Ok(None) };
    let omitted = (3..).zip(["c", "u", "d", "t"]).filter(|(index, _)| !row.flag(*index)).map(|(_, name)| name).collect();
    Ok(Some(Publication { version: row.parse(0)?, is_owned: row.flag(1), via_root: row.flag(2), omitted }))
}

/// Names a table. `Display` is for people.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct TableId {
    pub oid: u32,
    pub schema: String,
    pub name: String,
}

impl TableId {
    fn of(row: &Row) -> Result<TableId> {
        Ok(TableId { oid: row.parse(0)?, schema: row.text(1).to_owned(), name: row.text(2).to_owned() })
    }

    pub fn full_name(&self) -> (String, String) {
        (self.schema.clone(), self.name.clone())
    }

    pub fn quoted(&self) -> String {
        format!("{}.{}", quote_identifier(&self.schema), quote_identifier(&self.name))
    }
}

impl fmt::Display for TableId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}.{}", self.schema, self.name)
    }
}

/// An entry in the list of all tables.
pub(super) struct Listed {
    pub id: TableId,
    pub is_partitioned: bool,
    /// The top of its tree of partitions, or itself.
    pub root: u32,
}

/// All tables of users. Lower oids are PostgreSQL's own.
pub(super) async fn list(session: &mut Session) -> Result<Vec<Listed>> {
    let sql = "/* list */ SELECT c.oid, nspname, relname, relkind = 'p', coalesce(pg_partition_root(c.oid)::oid, c.oid)
        FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND c.oid >= 16384 ORDER BY 1";
    let listed = |row: &Row| Ok(Listed { id: TableId::of(row)?, is_partitioned: row.flag(3), root: row.parse(4)? });
    session.query(sql).await?.iter().map(listed).collect()
}

pub(super) struct Table {
    pub id: TableId,
    pub is_partitioned: bool,
    pub may_use_schema: bool,
    pub may_select: bool,
    pub hides_rows: bool,
    pub is_owned: bool,
    /// The quoted name of the table or of a partition, if that is unlogged.
    pub unlogged: Option<String>,
    /// The same if it has no replica identity.
    pub unidentified: Option<String>,
    /// The oid of what publishes it. For a schema or a parent, it is mixed with the transactions that have put the table there.
    pub membership: Option<u32>,
    /// Its file node, which each rewrite changes.
    pub file: u32,
}

impl Table {
    /// For `FROM`: the table with its partitions, but without tables that inherit from it.
    pub fn own_rows(&self) -> String {
        format!("{}{}", if self.is_partitioned { "" } else { "ONLY " }, self.id.quoted())
    }
}

/// Whether a table has no page at all. Deleted rows still take some.
pub(super) async fn is_blank(session: &mut Session, oid: u32) -> Result<bool> {
    let sql = format!(
        "/* blank */ SELECT sum(pg_relation_size(oid)) = 0
        FROM (SELECT {oid}::oid UNION SELECT relid::oid FROM pg_partition_tree({oid}::oid)) tree (oid)"
    );
    Ok(session.row(&sql).await?.flag(0))
}

pub(super) async fn tables(database: &mut Database, oids: &[u32]) -> Result<Vec<Table>> {
    let sql = format!(
        "/* tables */ SELECT c.oid, nspname, relname, relkind = 'p', has_schema_privilege(n.oid, 'USAGE'),
            has_table_privilege(c.oid, 'SELECT'), row_security_active(c.oid), pg_has_role(relowner, 'USAGE'), unlogged, unidentified,
            (SELECT coalesce(min(p.oid::int8) FILTER (WHERE puballtables), (array_agg(r.oid::int8 # link ORDER BY r.oid))[1],
                (array_agg(s.oid::int8 # link # (
                    SELECT min(d.xmin::text::int8) FROM pg_depend d
                    WHERE classid = 'pg_class'::regclass AND objid = a.oid AND refclassid = 'pg_namespace'::regclass
                ) ORDER BY s.oid, a.oid <> c.oid, a.oid))[1])
                FROM pg_publication p JOIN pg_class a ON a.oid = ANY (c.oid || ARRAY(SELECT pg_partition_ancestors(c.oid)::oid))
                CROSS JOIN LATERAL (SELECT coalesce(sum(i.xmin::text::int8), 0)::int8 % 4294967296 FROM pg_inherits i
                    WHERE inhrelid = ANY (ARRAY(
                        SELECT pg_partition_ancestors(c.oid)::oid EXCEPT SELECT pg_partition_ancestors(a.oid)::oid))) links (link)
                LEFT JOIN pg_publication_rel r ON prpubid = p.oid AND prrelid = a.oid
                LEFT JOIN pg_publication_namespace s ON pnpubid = p.oid AND pnnspid = a.relnamespace WHERE pubname = {}),
            c.relfilenode
        FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace, LATERAL (
            SELECT min(l.oid::regclass::text) FILTER (WHERE l.relpersistence = 'u') unlogged,
                min(l.oid::regclass::text) FILTER (WHERE l.relreplident <> 'f' AND NOT EXISTS (
                    SELECT FROM pg_index WHERE indrelid = l.oid AND {IS_IDENTITY})) unidentified
            FROM pg_class l WHERE l.relkind = 'r' AND l.oid = ANY (ARRAY(
                WITH RECURSIVE tree (oid) AS (
                    SELECT c.oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid AND c.relkind = 'p'
                ) TABLE tree))
        ) leaves WHERE c.oid = ANY ({}) ORDER BY 1",
        quote_literal(&database.options.publication),
        oid_array(oids),
    );
    let table = |row: &Row| {
        Ok(Table {
            id: TableId::of(row)?,
            is_partitioned: row.flag(3),
            may_use_schema: row.flag(4),
            may_select: row.flag(5),
            hides_rows: row.flag(6),
            is_owned: row.flag(7),
            unlogged: row.get(8).map(str::to_owned),
            unidentified: row.get(9).map(str::to_owned),
            membership: row.parse(10).ok(),
            file: row.parse(11)?,
        })
    };
    database.session.query(&sql).await?.iter().map(table).collect()
}

/// Whether a row of `pg_index` is the replica identity of the table `l`.
const IS_IDENTITY: &str =
    "indisvalid AND indimmediate AND (l.relreplident = 'd' AND indisprimary OR l.relreplident = 'i' AND indisreplident)";

pub(super) fn oid_array(oids: &[u32]) -> String {
    format!("'{{{}}}'::oid[]", Vec::from_iter(oids.iter().map(u32::to_string)).join(","))
}

fn strings(json: Option<&str>) -> Result<Vec<String>> {
    serde_json::from_str(json.unwrap_or("[]")).map_err(malformed)
}

/// What the publication leaves of a table.
pub(super) struct Published {
    pub columns: Vec<String>,
    pub row_filter: Option<String>,
}

pub(super) async fn published(database: &mut Database, table: &TableId) -> Result<Option<Published>> {
    let [publication, schema, name] = [&database.options.publication, &table.schema, &table.name].map(|name| quote_literal(name));
    let sql = format!(
        "/* published */ SELECT to_json(attnames), rowfilter FROM pg_publication_tables
        WHERE pubname = {publication} AND schemaname = {schema} AND tablename = {name}"
    );
    let Some(row) = database.session.query(&sql).await?.pop() else { return Ok(None) };
    Ok(Some(Published { columns: strings(row.get(0))?, row_filter: row.get(1).map(str::to_owned) }))
}

/// A column, as far as the stream describes it.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Column {
    pub name: String,
    pub type_oid: u32,
    pub modifier: i32,
    /// Whether the old row of a delete has it.
    pub is_identity: bool,
}

/// A column with what only the catalog knows.
pub(super) struct Attribute {
    pub column: Column,
    pub is_required: bool,
    pub is_generated: bool,
    pub default: Option<String>,
}

/// A column of the index that serves as the key.
pub(super) struct KeyColumn {
    pub name: String,
    /// As a cast writes it.
    pub type_name: String,
    /// The schema of the operators that compare it.
    pub operator_schema: String,
}

/// A table as it is now. A dropped one has no attributes.
pub(super) struct Definition {
    pub attributes: Vec<Attribute>,
    /// The primary key, or else a unique index without nulls.
    pub key: Vec<KeyColumn>,
    /// The oid of that index, or 0.
    pub index: u32,
    pub key_is_deferrable: bool,
    /// Then a column belongs to the identity only if it does so in each partition.
    pub is_partitioned: bool,
}

pub(super) async fn definition(session: &mut Session, oid: u32) -> Result<Definition> {
    let sql = format!(
        "/* columns */ WITH RECURSIVE tree (oid) AS (
            SELECT {oid}::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid)
        SELECT attname, atttypid, atttypmod, NOT EXISTS (
                SELECT FROM pg_class l JOIN pg_attribute b ON b.attrelid = l.oid AND b.attname = a.attname
                WHERE l.oid = ANY (ARRAY(TABLE tree)) AND (l.oid = c.oid OR l.relispartition AND l.relkind = 'r')
                AND l.relreplident <> 'f' AND NOT EXISTS (
                    SELECT FROM pg_index WHERE indrelid = l.oid AND b.attnum = ANY (indkey[0:indnkeyatts - 1]) AND {IS_IDENTITY})),
            attnotnull OR typnotnull, attgenerated <> '', pg_get_expr(adbin, 0), relkind = 'p'
        FROM pg_attribute a JOIN pg_class c ON c.oid = attrelid JOIN pg_type t ON t.oid = atttypid
        LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum AND attgenerated = ''
        WHERE attrelid = {oid} AND attnum > 0 ORDER BY attnum"
    );
    let attribute = |row: &Row| {
        let column = Column { name: row.parse(0)?, type_oid: row.parse(1)?, modifier: row.parse(2)?, is_identity: row.flag(3) };
        Ok(Attribute { column, is_required: row.flag(4), is_generated: row.flag(5), default: row.get(6).map(str::to_owned) })
    };
    let rows = session.query(&sql).await?;
    let (attributes, is_partitioned) = (rows.iter().map(attribute).collect::<Result<_>>()?, rows.iter().any(|row| row.flag(7)));
    let sql = format!(
        "/* key */ SELECT attname, format_type(atttypid, atttypmod), nspname, indexrelid, NOT indimmediate FROM (
            SELECT * FROM pg_index WHERE indrelid = {oid} AND indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL
            AND (indisprimary OR indimmediate) AND NOT EXISTS (
                SELECT FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY (indkey[0:indnkeyatts - 1]) AND NOT attnotnull)
            ORDER BY indisprimary DESC, indisreplident DESC, indexrelid LIMIT 1
        ) i CROSS JOIN generate_series(0, indnkeyatts - 1) place JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[place]
        JOIN pg_opclass o ON o.oid = indclass[place] JOIN pg_namespace n ON n.oid = opcnamespace ORDER BY place"
    );
    let mut definition = Definition { attributes, key: Vec::new(), index: 0, key_is_deferrable: false, is_partitioned };
    for row in session.query(&sql).await? {
        definition.key.push(KeyColumn { name: row.parse(0)?, type_name: row.parse(1)?, operator_schema: row.parse(2)? });
        (definition.index, definition.key_is_deferrable) = (row.parse(3)?, row.flag(4));
    }
    Ok(definition)
}

/// The same, but not older than the transaction `xid`, in which the table has these columns.
///
/// The stream has a commit before other sessions see it. A table or a type that it has created would look dropped.
pub(super) async fn definition_after(database: &mut Database, oid: u32, columns: &[Column], xid: u32) -> Result<Definition> {
    let found = definition(&mut database.session, oid).await?;
    if columns.iter().all(|column| found.attributes.iter().any(|attribute| attribute.column == *column)) {
        return Ok(found);
    }
    wait_for_commit(database, xid).await?;
    definition(&mut database.session, oid).await
}

/// Waits until other sessions see a transaction that the stream has.
pub(super) async fn wait_for_commit(database: &mut Database, xid: u32) -> Result<()> {
    let sql = format!("/* committing */ SELECT pid FROM pg_locks WHERE transactionid = '{xid}' AND mode = 'ExclusiveLock'");
    for _ in 0..100 {
        if database.session.query(&sql).await?.is_empty() {
            return Ok(());
        }
        database.io.sleep(Duration::from_millis(20)).await?;
    }
    Err(Error::Outage(format!("the commit of transaction {xid} does not end. Check the standbys in synchronous_standby_names")))
}

/// These types, and those that they consist of.
pub(super) async fn types(session: &mut Session, oids: &[u32]) -> Result<PgTypes> {
    let sql = format!(
        "/* types */ WITH RECURSIVE used (oid) AS (
            SELECT unnest({}) UNION SELECT greatest(typelem, typbasetype) FROM pg_type JOIN used USING (oid))
        SELECT oid, typname, typtype, CASE WHEN typinput = 'array_in'::regproc THEN typelem ELSE 0 END, typdelim, typbasetype,
            typtypmod, (SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid)
        FROM pg_type t JOIN used USING (oid)",
        oid_array(oids)
    );
    let entry = |row: &Row| {
        let byte = |index| row.text(index).bytes().next().unwrap_or_default();
        let (name, element, base, base_modifier) = (row.parse(1)?, row.parse(3)?, row.parse(5)?, row.parse(6)?);
        let labels = strings(row.get(7))?;
        Ok((row.parse(0)?, PgType { name, kind: byte(2), element, delimiter: byte(4), base, base_modifier, labels }))
    };
    session.query(&sql).await?.iter().map(entry).collect()
}
