//! Keeps the publication and the position's tables in step with the tables that the settings choose.

use super::catalog::{self, Listed, Publication, Table, TableId};
use super::options::{Options, Publishing};
use super::position::{Bookmark, Doubt, Missed, Position, Progress};
use super::slot::DUPLICATE;
use super::{ACCEPT, COPY_MISSES_DELETES, Database, arrivals, check, partitions, replacements};
use crate::limits::TABLES_MAX;
use crate::quote_identifier;
use ottla_connect_runtime::{Error, Findings, Result};
use std::collections::BTreeSet;

/// The codes when a table or a column has just been dropped or renamed.
pub(super) const VANISHED: [&str; 3] = ["42P01", "42703", "3F000"];

const COPY_AGAIN: &str =
    "copy it again: with snapshot.mode=initial, run the connector without it in table.include.list, and add it back";

/// One look at the catalog.
pub(super) struct Survey {
    pub publication: Option<Publication>,
    /// Whether the changes of a partition have the name of its root.
    pub via_root: bool,
    /// The chosen tables under whose names changes come, in the order of their oids.
    pub tables: Vec<Table>,
    /// The chosen tables whose changes come only under names that are not chosen.
    pub silent: Vec<TableId>,
    /// The names of all chosen tables.
    pub names: Vec<String>,
    /// The highest oid of any table.
    newest: u32,
}

impl Survey {
    pub async fn take(database: &mut Database) -> Result<Survey> {
        let publication = catalog::publication(database).await?;
        let via_root = publication.as_ref().map_or(database.options.via_root, |publication| publication.via_root);
        let (mut chosen, mut newest) = (Vec::new(), 0);
        for table in catalog::list(&mut database.session).await? {
            newest = table.id.oid.max(newest);
            if database.options.chooses(&table.id.schema, &table.id.name)? {
                chosen.push(table);
            }
        }
        let names = chosen.iter().map(|table| table.id.to_string()).collect();
        let has_changes = |table: &Listed| if via_root { table.root == table.id.oid } else { !table.is_partitioned };
        let (named, others): (Vec<_>, Vec<_>) = chosen.into_iter().partition(has_changes);
        if named.len() > TABLES_MAX {
            return Err(Error::Fatal(format!("More than {TABLES_MAX} tables are chosen. Divide them among several connectors.")));
        }
        let roots = BTreeSet::from_iter(named.iter().map(|table| table.root));
        let silent = others.into_iter().filter(|table| !roots.contains(&table.root)).map(|table| table.id).collect();
        let tables = catalog::tables(database, &Vec::from_iter(named.iter().map(|table| table.id.oid))).await?;
        Ok(Survey { publication, via_root, tables, silent, names, newest })
    }

    pub fn table(&self, oid: u32) -> Option<&Table> {
        self.tables.binary_search_by_key(&oid, |table| table.id.oid).ok().map(|index| &self.tables[index])
    }

    /// The statement that publishes these tables. It removes none, because other readers may share the publication.
    pub fn publish_statement(&self, options: &Options, tables: &[&Table]) -> String {
        let name = quote_identifier(&options.publication);
        let tables = Vec::from_iter(tables.iter().map(|table| format!("ONLY {}", table.id.quoted()))).join(", ");
        let with = if self.via_root { " WITH (publish_via_partition_root = true)" } else { "" };
        match self.publication {
            Some(_) => format!("ALTER PUBLICATION {name} ADD TABLE {tables};"),
            None if options.publishing == Publishing::AllTables => format!("CREATE PUBLICATION {name} FOR ALL TABLES{with};"),
            None => format!("CREATE PUBLICATION {name} FOR TABLE {tables}{with};"),
        }
    }
}

/// Publishes those of these tables that are not yet published.
pub(super) async fn publish(database: &mut Database, survey: &Survey, mut tables: Vec<&Table>) -> Result<()> {
    tables.retain(|table| table.membership.is_none());
    if tables.is_empty() {
        return Ok(());
    }
    let statement = survey.publish_statement(&database.options, &tables);
    match database.session.try_query(&statement).await? {
        Ok(_) => database.io.info(&format!("ran {statement}")),
        // 23505 is the same race as a duplicate, lost by less.
        Err(error) if [DUPLICATE, "23505"].iter().chain(&VANISHED).any(|code| *code == error.code) => {
            return Err(Error::Outage(error.to_string()));
        }
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

/// Fails if the publication may have left out changes. Then takes up new tables, and lets go of old ones.
///
/// `copies` says whether a table is copied if new settings choose it. One that appears under the same settings always is, unless
/// the stream has all its rows.
pub(super) async fn reconcile(database: &mut Database, position: &mut Position, copies: bool) -> Result<()> {
    let survey = Survey::take(database).await?;
    // So it is at the first look, and after a user has accepted the database as it is.
    let is_accepted = position.publication.is_none();
    replacements::in_catalog(database, &survey, position, is_accepted)?;
    verify(database, &survey, position)?;
    release(database, &survey, position).await?;
    let selection = Some(database.options.selection());
    let has_same_settings = position.selection == selection;
    position.newest = survey.newest;
    position.missed.get_or_insert_with(|| Missed::up_to(survey.newest));
    admit(database, &survey, position, copies || has_same_settings).await?;
    let roots = Vec::from_iter(survey.tables.iter().filter(|table| table.is_partitioned).map(|table| table.id.oid));
    partitions::verify(database, &roots, position).await?;
    position.tables.values().for_each(|known| show_doubts(database, known));
    check::withdraw_warnings(database, &survey);
    position.selection = selection;
    Ok(())
}

fn show_doubts(database: &Database, Progress { schema, name, doubts, .. }: &Progress) {
    for doubt in doubts {
        let change = match doubt {
            Doubt::Rewritten => "was rewritten. If ALTER TABLE has changed its values or made it unlogged for a time",
            Doubt::Partitions => "has other partitions, or rewritten ones. If rows have come, gone or changed with them",
            Doubt::Key => "has other names in its key. If targets keep rows under the old key, empty them",
        };
        database.io.warn(&format!("The table {schema}.{name} {change}, {COPY_AGAIN}. Otherwise, {ACCEPT}."));
    }
}

fn verify(database: &Database, survey: &Survey, position: &mut Position) -> Result<()> {
    let name = &database.options.publication;
    let Some(publication) = &survey.publication else { return Err(database.gap(&format!("the publication {name} is missing"))) };
    if *position.publication.get_or_insert(publication.version) != publication.version {
        return Err(database.gap(&format!("the publication {name} is a new one, or its options or its owner have changed")));
    }
    for table in &survey.tables {
        let Some(known) = position.tables.get_mut(&table.id.oid) else { continue };
        known.membership = known.membership.or(table.membership);
        if table.membership.is_none() || known.membership != table.membership || table.unlogged.is_some() {
            return Err(database.gap(&format!("the table {} has left the publication {name}, or was published again", table.id)));
        }
        if std::mem::replace(&mut known.file, table.file) != table.file && !known.starts_afresh() {
            known.doubts.insert(Doubt::Rewritten);
        }
        if (&known.schema, &known.name) != (&table.id.schema, &table.id.name) {
            let change = format!("The table {}.{} is now {}", known.schema, known.name, table.id);
            database.io.warn(&format!("{change}. If its new topic shall have the old rows, {COPY_AGAIN}."));
        }
        (known.schema, known.name, known.until) = (table.id.schema.clone(), table.id.name.clone(), None);
    }
    Ok(())
}

async fn release(database: &mut Database, survey: &Survey, position: &mut Position) -> Result<()> {
    let mut released = Vec::new();
    for (oid, known) in position.tables.iter_mut().filter(|(oid, _)| survey.table(**oid).is_none()) {
        let is_wanted =
            (known.copy.is_none() || known.arrival.is_some()) && database.options.chooses(&known.schema, &known.name)?;
        if !is_wanted || known.until.is_some_and(|until| until <= position.lsn) {
            released.push(*oid);
        } else if known.until.is_none() {
            known.until = Some(catalog::log_end(&mut database.session).await?);
        }
    }
    released.into_iter().for_each(|oid| forget(database, position, oid));
    Ok(())
}

/// From now on, the table's changes are dropped.
pub(super) fn forget(database: &Database, position: &mut Position, oid: u32) {
    position.missed.iter_mut().for_each(|missed| missed.insert(oid));
    if let Some(Progress { schema, name, .. }) = position.tables.remove(&oid) {
        database.io.warn(&format!("The table {schema}.{name} was dropped, renamed or left out. {COPY_MISSES_DELETES}."));
    }
}

/// It asks in this order, because the owner may have published and filled the table since the survey.
async fn has_unpublished_rows(database: &mut Database, oid: u32) -> Result<bool> {
    Ok(!catalog::is_blank(&mut database.session, oid).await? && membership(database, oid).await?.is_none())
}

async fn membership(database: &mut Database, oid: u32) -> Result<Option<u32>> {
    Ok(catalog::tables(database, &[oid]).await?.pop().and_then(|table| table.membership))
}

/// A new table that is not fit waits with a warning, and the others go on until the stream has a change of it.
async fn admit(database: &mut Database, survey: &Survey, position: &mut Position, copies: bool) -> Result<()> {
    let (known, new): (Vec<_>, Vec<_>) = survey.tables.iter().partition(|table| position.tables.contains_key(&table.id.oid));
    let mut topics = known.iter().map(|table| database.options.topic(&table.id.schema, &table.id.name)).collect();
    position.unpublished.retain(|oid| new.iter().any(|table| table.id.oid == *oid));
    position.has_unfit_table = false;
    for table in new {
        let mut findings = Findings { topics, ..Findings::default() };
        let key = check::table(database, survey, table, copies, &mut findings).await?;
        let verdict = check::conclude(&database.io, &findings);
        topics = findings.topics;
        if let Err(problems) = verdict {
            database.io.warn(&format!("The table {} is not read yet. {problems}", table.id));
            position.has_unfit_table |= table.membership.is_some();
            let is_open = table.membership.is_none() && !position.unpublished.contains(&table.id.oid);
            if is_open && has_unpublished_rows(database, table.id.oid).await? {
                position.unpublished.insert(table.id.oid);
            }
            continue;
        }
        if !copies && position.selection.is_some() {
            database.io.warn(&format!("The table {} is read without a copy. To get its earlier rows, {COPY_AGAIN}.", table.id));
        }
        let due = if position.selection.is_some() { catalog::log_end(&mut database.session).await? } else { position.lsn };
        publish(database, survey, vec![table]).await?;
        let TableId { oid, schema, name } = table.id.clone();
        let membership = membership(database, oid).await?;
        let copy = copies.then(|| Bookmark { due, ..Bookmark::default() });
        position.tables.insert(oid, Progress { schema, name, key, membership, file: table.file, copy, ..Progress::default() });
        if copies && table.membership.is_some() {
            arrivals::examine(database, survey, position, table).await?;
        }
    }
    Ok(())
}
