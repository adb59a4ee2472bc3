//! Finds rows that came or went with a partition. The stream of a partitioned table has no changes for them.

use super::Database;
use super::catalog::{self, TableId, oid_array};
use super::position::{Doubt, Partition, Position};
use crate::limits::TABLE_PARTITIONS_MAX;
use crate::{Row, quote_literal};
use ottla_connect_runtime::{Error, Result};
use std::collections::BTreeMap;

/// So many rows of a partition are looked at. Its oldest ones come first, as a rule.
const SAMPLE_ROWS: usize = 1000;
/// So many partitions that went are remembered for a table. A late change in another one is a gap.
const DEPARTURES: usize = 100;

struct Leaf {
    /// Quoted.
    name: String,
    state: Partition,
    /// `TRUNCATE` drops the planner's count of rows, and a rewrite renews it.
    is_uncounted: bool,
    /// The transaction that has joined it to the tree, and whether that has created it too.
    joined: String,
    is_native: bool,
}

enum Verdict {
    Harmless,
    Unsure,
    Gap(String),
}

/// Fails if rows are missing or left over, and notes a doubt if they may be.
pub(super) async fn verify(database: &mut Database, roots: &[u32], position: &mut Position) -> Result<()> {
    if roots.is_empty() {
        return Ok(());
    }
    let mut trees = leaves(database, roots).await?;
    for root in roots {
        let Some(known) = position.tables.get_mut(root) else { continue };
        let new = trees.remove(root).unwrap_or_default();
        let old = known.partitions.replace(new.iter().map(|(oid, leaf)| (*oid, leaf.state)).collect());
        let Some(old) = old.filter(|_| !known.starts_afresh()) else { continue };
        let earlier = known.departed.iter().filter(|_| known.doubts.contains(&Doubt::Partitions));
        known.departed = old.keys().chain(earlier).filter(|oid| !new.contains_key(oid)).take(DEPARTURES).copied().collect();
        for verdict in compare(database, &format!("{}.{}", known.schema, known.name), &old, &new).await? {
            match verdict {
                Verdict::Harmless => {}
                Verdict::Unsure => _ = known.doubts.insert(Doubt::Partitions),
                Verdict::Gap(cause) => return Err(database.table_gap(&cause)),
            }
        }
    }
    Ok(())
}

/// The stream has a change of `root` in this partition. That shows one that came and went between two looks.
pub(super) async fn in_stream(
    database: &mut Database,
    position: &mut Position,
    root: u32,
    leaf: &TableId,
    xid: u32,
) -> Result<()> {
    let is_unknown = |position: &Position| {
        let known = position.tables.get(&root).filter(|known| known.until.is_none());
        known.and_then(|known| known.partitions.as_ref()).is_some_and(|partitions| !partitions.contains_key(&leaf.oid))
    };
    if !is_unknown(position) {
        return Ok(());
    }
    // A look may have seen it go before the stream got here, and has then left a doubt.
    let is_doubted = position
        .tables
        .get(&root)
        .is_some_and(|known| known.doubts.contains(&Doubt::Partitions) && known.departed.contains(&leaf.oid));
    catalog::wait_for_commit(database, xid).await?;
    verify(database, &[root], position).await?;
    if is_unknown(position) && (!is_doubted || matches!(left(database, leaf.oid).await?, Verdict::Gap(_))) {
        return Err(database.table_gap(&format!("the partition {leaf} came, had changes, and went again")));
    }
    Ok(())
}

/// The partitions of each root. It locks none, so it does not wait for a `VACUUM FULL`.
async fn leaves(database: &mut Database, roots: &[u32]) -> Result<BTreeMap<u32, BTreeMap<u32, Leaf>>> {
    let sql = format!(
        "/* partitions */ WITH RECURSIVE tree (root, oid, link, joined) AS (
            SELECT inhparent, inhrelid, xmin::text::int8, xmin FROM pg_inherits WHERE inhparent = ANY ({}) UNION ALL
            SELECT root, inhrelid, link + i.xmin::text::int8,
                CASE WHEN age(i.xmin) BETWEEN 0 AND age(joined) OR age(joined) < 0 THEN i.xmin ELSE joined END
            FROM pg_inherits i JOIN tree ON inhparent = tree.oid)
        SELECT root, c.oid, c.oid::regclass, relfilenode, pg_stat_get_live_tuples(c.oid) > 0, reltuples < 0, joined, EXISTS (
            SELECT FROM pg_depend d WHERE classid = 'pg_type'::regclass AND objid = reltype AND deptype = 'i' AND d.xmin = joined), link
        FROM tree JOIN pg_class c USING (oid) WHERE relkind = 'r' LIMIT {TABLE_PARTITIONS_MAX} + 1",
        oid_array(roots)
    );
    let rows = database.session.query(&sql).await?;
    if rows.len() > TABLE_PARTITIONS_MAX {
        let cause = format!("The chosen tables have more than {TABLE_PARTITIONS_MAX} partitions");
        return Err(Error::Fatal(format!("{cause}. Divide them among several connectors.")));
    }
    let mut trees = BTreeMap::<u32, BTreeMap<u32, Leaf>>::new();
    for row in rows {
        let state = Partition { file: row.parse(3)?, link: row.parse(8)?, has_rows: row.flag(4) };
        let leaf = Leaf { name: row.parse(2)?, state, is_uncounted: row.flag(5), joined: row.parse(6)?, is_native: row.flag(7) };
        trees.entry(row.parse(0)?).or_default().insert(row.parse(1)?, leaf);
    }
    Ok(trees)
}

async fn compare(
    database: &mut Database,
    root: &str,
    old: &BTreeMap<u32, Partition>,
    new: &BTreeMap<u32, Leaf>,
) -> Result<Vec<Verdict>> {
    // The stream does have a `TRUNCATE` of the whole table.
    let is_partial = old.iter().any(|(oid, before)| new.get(oid).is_some_and(|leaf| leaf.state.file == before.file));
    let mut verdicts = Vec::new();
    for (oid, leaf) in new {
        verdicts.push(match old.get(oid) {
            None => joined(database, *oid, leaf).await?,
            Some(before) if before.link != leaf.state.link => {
                if before.has_rows || !catalog::is_blank(&mut database.session, *oid).await? {
                    Verdict::Gap(format!("the partition {} was detached for a time", leaf.name))
                } else {
                    Verdict::Unsure
                }
            }
            Some(before) if before.file == leaf.state.file => Verdict::Harmless,
            Some(before) if before.has_rows && leaf.is_uncounted && is_partial => {
                Verdict::Gap(format!("the partition {} was truncated", leaf.name))
            }
            Some(_) => Verdict::Unsure,
        });
    }
    for (oid, before) in old.iter().filter(|(oid, _)| !new.contains_key(oid)) {
        verdicts.push(match left(database, *oid).await? {
            Verdict::Unsure if before.has_rows && !database.options.skips("t") => Verdict::Gap(format!(
                "a partition of {root} with rows was dropped or detached, which is only allowed with t in skipped.operations"
            )),
            verdict @ (Verdict::Harmless | Verdict::Unsure | Verdict::Gap(_)) => verdict,
        });
    }
    Ok(verdicts)
}

async fn joined(database: &mut Database, oid: u32, leaf: &Leaf) -> Result<Verdict> {
    if catalog::is_blank(&mut database.session, oid).await? {
        return Ok(Verdict::Harmless);
    }
    let questions = format!("bool_and(age(xmin) > age({0}::xid)), bool_or(xmin = {0}::xid)", quote_literal(&leaf.joined));
    Ok(match sample(database, oid, &leaf.name, &questions).await? {
        Some(row) if leaf.is_native && !row.flag(1) => Verdict::Harmless,
        Some(row) if row.flag(0) => Verdict::Gap(format!("the partition {} was attached with rows", leaf.name)),
        Some(_) | None => Verdict::Unsure,
    })
}

async fn left(database: &mut Database, oid: u32) -> Result<Verdict> {
    let sql = format!("/* detached */ SELECT oid::regclass FROM pg_class WHERE oid = {oid}");
    let Some(table) = database.session.query(&sql).await?.pop() else { return Ok(Verdict::Unsure) };
    let has_rows = sample(database, oid, table.text(0), "count(*) > 0").await?.is_some_and(|row| row.flag(0));
    Ok(if has_rows { Verdict::Gap(format!("the partition {} was detached with rows", table.text(0))) } else { Verdict::Unsure })
}

/// `None` if the role may read only the root, or the partition is gone.
async fn sample(database: &mut Database, oid: u32, table: &str, questions: &str) -> Result<Option<Row>> {
    let allowed = format!(
        "/* readable */ SELECT 1 FROM pg_class WHERE oid = {oid} AND has_table_privilege(oid, 'SELECT')
        AND has_schema_privilege(relnamespace, 'USAGE') AND NOT row_security_active(oid)"
    );
    if database.session.query(&allowed).await?.is_empty() {
        return Ok(None);
    }
    let sql = format!("/* sample */ SELECT {questions} FROM (SELECT xmin FROM ONLY {table} LIMIT {SAMPLE_ROWS}) sample");
    database.session.row(&sql).await.map(Some)
}
