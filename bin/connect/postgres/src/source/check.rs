//! Finds what the database lacks for a connector, and names the statement that adds it. Nothing here changes the database.

use super::Database;
use super::catalog::{self, Table};
use super::layout::Layout;
use super::options::{Options, Publishing};
use super::slot::{self, Slot};
use super::tables::Survey;
use crate::{ServerError, Session, quote_identifier};
use ottla_connect_runtime::{Error, Findings, Io, Result};
use std::rc::Rc;

const TABLES: &str = "table.include.list";
const USER: &str = "database.user";
const HOST: &str = "database.hostname";
const PUBLICATION: &str = "publication.name";
const NO_PRIVILEGE: &str = "42501";
const TOPIC_BYTES: usize = 249;

pub(super) async fn check(io: &Io, options: &Rc<Options>, findings: &mut Findings) -> Result<()> {
    match Session::try_open(io, &options.login).await {
        Ok(Ok(session)) => {
            let mut database = Database::new(io, options, session).await?;
            everything(&mut database, findings).await?;
            database.session.close().await;
        }
        Ok(Err(refusal)) => refused_login(options, &refusal, findings),
        Err(error) => findings.problem(HOST, format!("No session with PostgreSQL: {error}. Check the settings database.*.")),
    }
    Ok(())
}

fn refused_login(options: &Options, refusal: &ServerError, findings: &mut Findings) {
    let (name, user) = (quote_identifier(&options.login.database), quote_identifier(&options.login.user));
    let (setting, remedy) = match refusal.code.as_str() {
        "28P01" => ("database.password", "Correct the user or the password.".to_owned()),
        "28000" => (USER, "The role needs LOGIN, and a line in pg_hba.conf.".to_owned()),
        "3D000" => ("database.dbname", "Correct the name.".to_owned()),
        NO_PRIVILEGE => (USER, format!("Run GRANT CONNECT ON DATABASE {name} TO {user};")),
        _ => (HOST, "Connect to a running primary, without a pooler between.".to_owned()),
    };
    findings.problem(setting, format!("{refusal}. {remedy}"));
}

/// All that must hold before the source creates anything.
pub(super) async fn everything(database: &mut Database, findings: &mut Findings) -> Result<()> {
    server(database, findings);
    if database.server.is_standby {
        return Ok(());
    }
    let found = Slot::find(database).await?;
    match Session::try_open(&database.io, &database.options.replication_login()).await? {
        Ok(session) => session.close().await,
        Err(refusal) if refusal.code == NO_PRIVILEGE => {
            let user = quote_identifier(&database.options.login.user);
            findings.problem(USER, format!("The role may not read the log. Run ALTER ROLE {user} REPLICATION;"));
        }
        Err(refusal) => return Err(refusal.into()),
    }
    let survey = Survey::take(database).await?;
    slot(database, found, &survey, findings);
    publication(database, &survey, findings).await?;
    selection(&database.options, &survey, findings);
    let copies = database.options.copies;
    for chosen in &survey.tables {
        table(database, &survey, chosen, copies, findings).await?;
    }
    Ok(())
}

pub(super) fn server(Database { server, options, .. }: &Database, findings: &mut Findings) {
    if server.is_standby {
        findings.problem(HOST, "This server is a standby. Connect to the primary.");
    }
    if !server.is_logical {
        findings.problem(
            HOST,
            "The log lacks the changes of rows. Run ALTER SYSTEM SET wal_level = logical; and restart PostgreSQL.",
        );
    }
    if server.keeps_log_without_bound {
        let risk = "While the connector does not run, its slot holds PostgreSQL's log until the disk is full";
        findings.warn("slot.name", format!("{risk}. Set a bound, as in ALTER SYSTEM SET max_slot_wal_keep_size = '50GB';"));
    }
    if options.slot_fails_over && server.version < 17 {
        findings.problem(
            "slot.failover",
            "Only PostgreSQL 17 and later copy slots to standbys. Upgrade it, or remove slot.failover.",
        );
    } else if options.slot_fails_over && !server.waits_for_standby {
        let risk = "The connector can get ahead of the standby, and then stops after a failover";
        findings.warn("slot.failover", format!("{risk}. Set synchronized_standby_slots in PostgreSQL."));
    }
}

fn slot(database: &Database, slot: Option<Slot>, survey: &Survey, findings: &mut Findings) {
    let options = &database.options;
    let lacking = (i64::from(slot.is_none()) + i64::from(options.copies)).saturating_sub(database.server.free_slots);
    if lacking > 0 {
        let need = "The connector needs one slot, and a second while it copies";
        findings.problem("slot.name", format!("{need}. Raise max_replication_slots by {lacking}, and restart PostgreSQL."));
    }
    match slot.map(|slot| slot.check_owner(&options.slot)) {
        Some(Err(error)) => findings.problem("slot.name", error.to_string()),
        Some(Ok(())) if survey.publication.is_none() && !options.copies => {
            let cause = "The slot exists, and can't be read with a publication that is younger";
            findings
                .problem(PUBLICATION, format!("{cause}. Name the slot's publication, or run {}", slot::drop_statement(options)));
        }
        Some(Ok(())) | None => {}
    }
}

async fn publication(database: &mut Database, survey: &Survey, findings: &mut Findings) -> Result<()> {
    let options = Rc::clone(&database.options);
    let name = quote_identifier(&options.publication);
    if let Some(publication) = &survey.publication {
        if let Some(operation) = publication.omitted.iter().find(|operation| !options.skips(operation)) {
            let statement = format!("ALTER PUBLICATION {name} SET (publish = 'insert, update, delete, truncate');");
            let cause = format!("The publication leaves out the operation {operation}");
            findings.problem(PUBLICATION, format!("{cause}. Add that to skipped.operations, or run {statement}"));
        }
        return Ok(());
    }
    let statement = survey.publish_statement(&options, &Vec::from_iter(&survey.tables));
    match options.publishing {
        Publishing::Disabled => findings.problem(PUBLICATION, format!("The publication does not exist. Run {statement}")),
        Publishing::Filtered if !database.server.may_create => {
            let (name, user) = (quote_identifier(&options.login.database), quote_identifier(&options.login.user));
            let remedy = format!("Run GRANT CREATE ON DATABASE {name} TO {user}; or let the tables' owner run {statement}");
            findings.problem(USER, format!("The role may not create the publication. {remedy}"));
        }
        Publishing::Filtered => {}
        Publishing::AllTables if !database.server.is_superuser => {
            findings.problem(USER, format!("Set publication.autocreate.mode=filtered, or let a superuser run {statement}"));
        }
        Publishing::AllTables => {
            let all = catalog::list(&mut database.session).await?;
            let oids = Vec::from_iter(all.iter().filter(|table| !table.is_partitioned).map(|table| table.id.oid));
            for table in catalog::tables(database, &oids).await? {
                if let (Some(name), None) = (&table.unidentified, &table.unlogged) {
                    findings.problem("publication.autocreate.mode", without_identity(name, "choose the mode filtered"));
                }
            }
        }
    }
    Ok(())
}

fn without_identity(table: &str, otherwise: &str) -> String {
    format!(
        "The table {table} has no replica identity, so a publication makes each UPDATE and DELETE on it fail. \
         Give it a primary key, {otherwise}, or run ALTER TABLE {table} REPLICA IDENTITY FULL;"
    )
}

fn selection(options: &Options, survey: &Survey, findings: &mut Findings) {
    for table in &survey.silent {
        let remedy = if survey.via_root {
            "come under the name of its partitioned table. Choose that table"
        } else {
            "come under the names of its partitions. Choose these, or set publish.via.partition.root=true for a new publication"
        };
        findings.problem(TABLES, format!("The changes of {table} {remedy}."));
    }
    if survey.tables.is_empty() && survey.silent.is_empty() {
        findings
            .problem(TABLES, "No table is chosen. Create the tables first, and name each with its schema, as in public.orders.");
    }
    for place in options.idle_patterns(&survey.names) {
        findings.warn(TABLES, idle_warning(place));
    }
}

const IDLE: &str = "matches no table yet.";

fn idle_warning(place: usize) -> String {
    format!("Entry {place} of {TABLES} {IDLE}")
}

/// Takes back the warnings of entries that have got a table.
pub(super) fn withdraw_warnings(database: &Database, survey: &Survey) {
    let mut has_any = false;
    database.io.status(|status| has_any = status.warnings.iter().any(|warning| warning.ends_with(IDLE)));
    if !has_any {
        return;
    }
    let idle = database.options.idle_patterns(&survey.names);
    let places = database.options.idle_patterns(&[]).into_iter().filter(|place| !idle.contains(place));
    let outdated = Vec::from_iter(places.map(idle_warning));
    database.io.status(|status| status.warnings.retain(|warning| !outdated.contains(warning)));
}

/// Whether the source can begin with this table. Gives the columns of its key.
pub(super) async fn table(
    database: &mut Database,
    survey: &Survey,
    table: &Table,
    copies: bool,
    findings: &mut Findings,
) -> Result<Vec<String>> {
    let (id, topic) = (&table.id, database.options.topic(&table.id.schema, &table.id.name));
    if topic.len() > TOPIC_BYTES {
        findings.problem(
            "topic.prefix",
            format!("The topic of {id} would have more than {TOPIC_BYTES} letters. Shorten the prefix."),
        );
    }
    if let Some(twin) = findings.topics.iter().find(|other| collide(other, &topic)).cloned() {
        let cause = format!("The topic {topic} of {id} collides with {twin}, because brokers take . and _ as the same");
        findings.problem(TABLES, format!("{cause}. Set topic.delimiter=-, or give the table its own connector."));
    }
    if !findings.topics.insert(topic.clone()) {
        findings
            .problem(TABLES, format!("The table {id} would share the topic {topic} with another. Give it its own connector."));
    }
    if copies {
        readable(&database.options, table, findings);
    }
    publishable(&database.options, survey, table, findings);
    let definition = catalog::definition(&mut database.session, id.oid).await?;
    let published = catalog::published(database, id).await?;
    match Layout::of_catalog(database, id, &definition, published.as_ref()).await {
        Ok(layout) => {
            if let (Err(cause), None) = (layout.check_identity(), &table.unidentified) {
                findings.problem(TABLES, cause);
            }
            let columns = Vec::from_iter(layout.columns());
            if definition.key_is_deferrable && database.options.chosen_key(&id.schema, &id.name, &columns)?.is_none() {
                let remedy = "Make the key NOT DEFERRABLE, or name columns that rows never swap in message.key.columns";
                findings.problem(TABLES, format!("Two rows of {id} can swap their keys, and targets would lose one. {remedy}."));
            }
            layout.warnings.iter().for_each(|warning| findings.warn(TABLES, warning));
        }
        Err(Error::Fatal(cause)) => findings.problem(TABLES, cause),
        Err(error) => return Err(error),
    }
    Ok(definition.key.into_iter().map(|column| column.name).collect())
}

/// Whether two topics differ, but only in dots and underscores.
fn collide(one: &str, other: &str) -> bool {
    let unify = |byte| if byte == b'.' { b'_' } else { byte };
    one != other && one.bytes().map(unify).eq(other.bytes().map(unify))
}

pub(super) fn readable(options: &Options, table: &Table, findings: &mut Findings) {
    let (id, user) = (&table.id, quote_identifier(&options.login.user));
    if !table.may_use_schema {
        let schema = quote_identifier(&id.schema);
        findings.problem(USER, format!("The role may not use the schema of {id}. Run GRANT USAGE ON SCHEMA {schema} TO {user};"));
    }
    if !table.may_select {
        findings.problem(USER, format!("The role may not read {id}. Run GRANT SELECT ON {} TO {user};", id.quoted()));
    }
    if table.hides_rows {
        findings.problem(USER, format!("Row security would hide rows of {id} from the copy. Run ALTER ROLE {user} BYPASSRLS;"));
    }
}

fn publishable(options: &Options, survey: &Survey, table: &Table, findings: &mut Findings) {
    if let Some(name) = &table.unlogged {
        findings
            .problem(TABLES, format!("The table {name} is not in the log. Leave it out, or run ALTER TABLE {name} SET LOGGED;"));
    }
    match (&table.unidentified, table.membership) {
        (Some(name), None) => findings.problem(TABLES, without_identity(name, "leave it out")),
        (Some(name), Some(_)) => findings.warn(TABLES, without_identity(name, "take it out of the publication")),
        (None, _) => {}
    }
    let is_filtered = options.publishing == Publishing::Filtered;
    let will_be_published = match &survey.publication {
        Some(publication) => is_filtered && table.is_owned && publication.is_owned,
        None => table.is_owned || !is_filtered,
    };
    let is_reported = || survey.publication.is_none() && findings.problems.iter().any(|problem| problem.setting == PUBLICATION);
    if table.membership.is_none() && !will_be_published && !is_reported() {
        let tables = if survey.publication.is_some() { vec![table] } else { Vec::from_iter(&survey.tables) };
        let statement = survey.publish_statement(options, &tables);
        findings.problem(
            PUBLICATION,
            format!("The connector may not publish {}. Leave it out, or let its owner run {statement}", table.id),
        );
    }
}

/// Logs the warnings, and gives the problems as one text.
pub(super) fn conclude(io: &Io, findings: &Findings) -> Result<(), String> {
    findings.warnings.iter().for_each(|warning| io.warn(&warning.message));
    let problems = Vec::from_iter(findings.problems.iter().map(|problem| problem.message.as_str()));
    if problems.is_empty() { Ok(()) } else { Err(problems.join(" ")) }
}
