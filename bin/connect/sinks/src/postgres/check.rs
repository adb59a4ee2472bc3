//! Finds what would keep the PostgreSQL sink from running, and changes nothing.

use super::login::{URL, USER};
use super::names::{FORMAT, TableName};
use super::options::{InsertMode, Options};
use super::{checkpoint, missing_table};
use ottla_connect_data::Value;
use ottla_connect_postgres::{ServerError, Session, quote_identifier, quote_literal};
use ottla_connect_runtime::{Findings, Io, Result};
use std::collections::BTreeSet;

pub(super) async fn check(io: &Io, options: &Options, findings: &mut Findings) -> Result<()> {
    if let Err(why) = options.naming.check_distinct(options.topics.iter().map(|topic| (topic.clone(), topic.as_str()))) {
        findings.problem(FORMAT, why);
        return Ok(());
    }
    let session = match Session::try_open(io, &options.login).await? {
        Ok(session) => session,
        Err(refusal) => {
            note_refusal(&refusal, options, findings);
            return Ok(());
        }
    };
    let mut check = Check { session, user: quote_identifier(&options.login.user), findings };
    if check.session.row("SHOW transaction_read_only").await?.text(0) == "on" {
        check.findings.problem(URL, "This database is read-only. Name the primary.");
    }
    check.table(&checkpoint::table(), &["SELECT", "INSERT", "UPDATE"], true).await?;
    let mut tables = BTreeSet::new();
    for topic in options.topics.iter().filter(|_| !options.naming.needs_source()) {
        match options.naming.table(topic, &Value::Null) {
            Ok(table) => _ = tables.insert(table),
            Err(error) => check.findings.problem(FORMAT, format!("{error}.")),
        }
    }
    for table in &tables {
        if check.table(table, &privileges(options), options.evolves).await? {
            check.shape(table, options).await?;
        }
    }
    check.session.close().await;
    Ok(())
}

fn note_refusal(refusal: &ServerError, options: &Options, findings: &mut Findings) {
    let (database, user) = (quote_identifier(&options.login.database), quote_identifier(&options.login.user));
    let (setting, remedy) = match refusal.code.as_str() {
        "28P01" => ("connection.password", format!("Correct it or {USER}.")),
        "28000" => (USER, "Check the role, and its line in pg_hba.conf.".to_owned()),
        "3D000" => (URL, format!("Correct the name, or run: CREATE DATABASE {database} OWNER {user}")),
        "42501" => (USER, format!("Run: GRANT CONNECT ON DATABASE {database} TO {user}")),
        _ => (URL, "Check the server, and try again.".to_owned()),
    };
    findings.problem(setting, format!("{refusal}. {remedy}"));
}

fn privileges(options: &Options) -> Vec<&'static str> {
    let updates = options.insert_mode != InsertMode::Insert;
    let needs = [
        ("SELECT", updates || options.deletes),
        ("INSERT", options.insert_mode != InsertMode::Update),
        ("UPDATE", updates),
        ("DELETE", options.deletes),
        ("TRUNCATE", options.truncates),
    ];
    needs.into_iter().filter_map(|(privilege, is_needed)| is_needed.then_some(privilege)).collect()
}

struct Check<'a> {
    session: Session,
    /// In quotes.
    user: String,
    findings: &'a mut Findings,
}

impl Check<'_> {
    /// Checks that the role may write or create a table. Returns whether it exists.
    async fn table(&mut self, table: &TableName, privileges: &[&str], creates: bool) -> Result<bool> {
        if table.schema.is_some() && !self.schema(table, "USAGE").await? {
            return Ok(false);
        }
        let name = quote_literal(&table.to_string());
        let columns = privileges.iter().map(|privilege| format!("has_table_privilege(to_regclass({name}), '{privilege}')"));
        let row = self.session.row(&format!("SELECT {}", Vec::from_iter(columns).join(", "))).await?;
        let lacking = Vec::from_iter(privileges.iter().enumerate().filter(|(at, _)| !row.flag(*at)).map(|(_, name)| *name));
        let exists = row.get(0).is_some();
        if !exists && creates {
            self.schema(table, "CREATE").await?;
        } else if !exists {
            self.findings.problem("schema.evolution", missing_table(table) + ".");
        } else if !lacking.is_empty() {
            let grant = format!("GRANT {} ON {table} TO {}", lacking.join(", "), self.user);
            self.findings.problem(USER, format!("The role can't write the table {table}. Run: {grant}"));
        }
        Ok(exists)
    }

    /// Checks a privilege on a table's schema, and returns whether the role has it.
    async fn schema(&mut self, table: &TableName, privilege: &str) -> Result<bool> {
        let name = table.schema.as_deref().map_or("current_schema()".to_owned(), quote_literal);
        let query = format!("SELECT nspname, has_schema_privilege(oid, '{privilege}') FROM pg_namespace WHERE nspname = {name}");
        let user = &self.user;
        let (setting, remedy) = match (self.session.query(&query).await?.first(), &table.schema) {
            (Some(row), _) if row.flag(1) => return Ok(true),
            (Some(row), _) => (USER, format!("Run: GRANT {privilege} ON SCHEMA {} TO {user}", quote_identifier(row.text(0)))),
            (None, Some(schema)) => (FORMAT, format!("Run: CREATE SCHEMA {} AUTHORIZATION {user}", quote_identifier(schema))),
            (None, None) => (URL, "Add ?currentSchema=NAME, with a schema on which the role has USAGE and CREATE.".to_owned()),
        };
        self.findings.problem(setting, format!("The role can't reach or create the table {table}. {remedy}"));
        Ok(false)
    }

    async fn shape(&mut self, table: &TableName, options: &Options) -> Result<()> {
        let query = format!(
            "SELECT relkind = 'v' OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisunique), \
             pg_has_role(relowner, 'USAGE') FROM pg_class c WHERE c.oid = to_regclass({})",
            quote_literal(&table.to_string())
        );
        let row = self.session.row(&query).await?;
        if options.insert_mode == InsertMode::Upsert && !row.flag(0) {
            self.findings.problem("insert.mode", format!("An upsert needs a key. Run: ALTER TABLE {table} ADD PRIMARY KEY (…)"));
        }
        if options.evolves && !row.flag(1) {
            let remedy = format!("ALTER TABLE {table} OWNER TO {}", self.user);
            self.findings.warn("schema.evolution", format!("Only the owner of a table can add columns. Run: {remedy}"));
        }
        Ok(())
    }
}
