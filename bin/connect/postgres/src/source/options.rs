//! [`Options`]: Debezium's settings.

use crate::types::Modes;
use crate::{Login, OFFSETS_TABLE, SslMode};
use ottla_connect_data::{JavaRegex, Settings};
use ottla_connect_runtime::{Error, Result, Tls};
use std::time::Duration;

/// PostgreSQL cuts longer names.
const NAME_BYTES: usize = 63;

/// These replace the defaults of the database and the role. So copy and stream print values alike, and hidden rows are an error.
const SESSION: [(&str, &str); 14] = [
    ("DateStyle", "ISO"),
    ("TimeZone", "UTC"),
    ("IntervalStyle", "iso_8601"),
    ("bytea_output", "hex"),
    ("extra_float_digits", "3"),
    ("lc_monetary", "C"),
    ("standard_conforming_strings", "on"),
    ("search_path", "pg_catalog"),
    ("row_security", "off"),
    ("client_min_messages", "warning"),
    ("statement_timeout", "0"),
    ("lock_timeout", "0"),
    ("idle_in_transaction_session_timeout", "0"),
    ("jit", "off"),
];

const JAVA_ONLY: [&str; 23] = [
    "connection.validation.timeout.ms",
    "custom.metric.tags",
    "database.history*",
    "database.query.timeout.ms",
    "database.server.id",
    "database.tcpKeepAlive",
    "errors.max.retries",
    "executor.shutdown.timeout.ms",
    "incremental.snapshot.*",
    "max.queue.size*",
    "poll.interval.ms",
    "query.fetch.size",
    "retriable.restart.connector.wait.ms",
    "schema.history.*",
    "schema.refresh.mode",
    "slot.max.retries",
    "slot.retry.delay.ms",
    "snapshot.delay.ms",
    "snapshot.lock*",
    "snapshot.max.threads",
    "streaming.delay.ms",
    "topic.cache.size",
    "include.schema.changes",
];

const UNSUPPORTED: [(&[&str], &str); 8] = [
    (&["table.whitelist", "schema.whitelist", "table.blacklist", "schema.blacklist"], "Use *.include.list or *.exclude.list."),
    (&["column.mask.*", "column.truncate.*"], "Use column.exclude.list, or the transform MaskField."),
    (&["replica.identity.autoset.values"], "Run ALTER TABLE … REPLICA IDENTITY yourself."),
    (&["heartbeat.action.query"], "Remove it: the slot advances without it."),
    (&["signal.*", "notification.*"], "Remove it. A table that you add to table.include.list is copied without a signal."),
    (&["snapshot.select.statement.overrides*"], "Give the publication a row filter. The copy obeys it."),
    (&["message.prefix.include.list", "message.prefix.exclude.list"], "Messages of pg_logical_emit_message are not read."),
    (
        &[
            "column.propagate.source.type",
            "converters",
            "database.initial.statements",
            "database.sslfactory",
            "datatype.propagate.source.type",
            "post.processors*",
            "slot.stream.params",
            "snapshot.include.collection.list",
        ],
        "Remove it, or run Debezium on Apache's workers.",
    ),
];

const FIXED: [(&str, &str); 10] = [
    ("plugin.name", "pgoutput"),
    ("event.processing.failure.handling.mode", "fail"),
    ("extended.headers.enabled", "false"),
    ("flush.lsn.source", "true"),
    ("include.schema.comments", "false"),
    ("provide.transaction.metadata", "false"),
    ("skip.messages.without.change", "false"),
    ("slot.drop.on.stop", "false"),
    ("table.ignore.builtin", "true"),
    ("topic.naming.strategy", "io.debezium.schema.SchemaTopicNamingStrategy"),
];

/// `publication.autocreate.mode`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Publishing {
    Filtered,
    AllTables,
    Disabled,
}

pub(super) struct Options {
    pub login: Login,
    pub prefix: String,
    delimiter: String,
    pub slot: String,
    pub slot_fails_over: bool,
    pub publication: String,
    pub publishing: Publishing,
    pub via_root: bool,
    schemas: Filter,
    tables: Filter,
    pub columns: Filter,
    /// `message.key.columns`: a pattern of tables, and patterns of their columns.
    keys: Vec<(Vec<JavaRegex>, Vec<JavaRegex>)>,
    pub copies: bool,
    pub page_rows: u64,
    pub batch_changes: u64,
    pub check_interval: Duration,
    pub has_tombstones: bool,
    skipped: Vec<String>,
    pub adjusts_schema_names: bool,
    pub adjusts_field_names: bool,
    pub modes: Modes,
}

impl Options {
    pub fn read(settings: &mut Settings) -> Options {
        let publishing =
            [("filtered", Publishing::Filtered), ("all_tables", Publishing::AllTables), ("disabled", Publishing::Disabled)];
        let options = Options {
            login: settings.within("database.", login),
            prefix: settings.required("topic.prefix", "the first part of the topics' names"),
            delimiter: settings.text("topic.delimiter", "."),
            slot: settings.text("slot.name", "debezium"),
            slot_fails_over: settings.boolean("slot.failover", false),
            publication: settings.text("publication.name", "dbz_publication"),
            publishing: settings.choice("publication.autocreate.mode", &publishing),
            via_root: settings.boolean("publish.via.partition.root", false),
            schemas: Filter::read(settings, "schema"),
            tables: Filter::read(settings, "table"),
            columns: Filter::read(settings, "column"),
            keys: keys(settings),
            copies: settings.choice("snapshot.mode", &[("initial", true), ("no_data", false), ("never", false)]),
            page_rows: settings.integer("snapshot.fetch.size", 10_240, 1..=i32::MAX.into()).unsigned_abs(),
            batch_changes: settings.integer("max.batch.size", 100_000, 1..=i32::MAX.into()).unsigned_abs(),
            check_interval: Duration::from_millis(
                settings.integer("status.update.interval.ms", 10_000, 100..=3_600_000).unsigned_abs(),
            ),
            has_tombstones: settings.boolean("tombstones.on.delete", true),
            skipped: settings.text("skipped.operations", "t").split(',').map(|word| word.trim().to_lowercase()).collect(),
            adjusts_schema_names: settings.choice("schema.name.adjustment.mode", &[("none", false), ("avro", true)]),
            adjusts_field_names: settings.choice("field.name.adjustment.mode", &[("none", false), ("avro", true)]),
            modes: Modes::read(settings),
        };
        options.check_names(settings);
        read_the_rest(settings);
        options
    }

    fn check_names(&self, settings: &mut Settings) {
        const FORMER: &str = "database.server.name";
        match settings.optional(FORMER) {
            Some(name) if name == self.prefix => settings.warn(FORMER, "It only repeats topic.prefix. Remove it."),
            Some(_) => settings.problem(FORMER, "Its name is topic.prefix since Debezium 2. Set only that."),
            None => {}
        }
        for (setting, part) in [("topic.prefix", &self.prefix), ("topic.delimiter", &self.delimiter)] {
            if !part.chars().all(fits_topic) {
                settings.problem(setting, "Use only ASCII letters, digits, dots, hyphens and underscores.");
            }
        }
        if self.slot.len() > NAME_BYTES || !self.slot.chars().all(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '_')) {
            settings.problem("slot.name", "Use at most 63 lower-case letters, digits and underscores.");
        }
        if self.publication.len() > NAME_BYTES || self.publication.contains(char::is_control) {
            settings.problem("publication.name", "Use at most 63 bytes, without control characters.");
        }
        if self.skipped != ["none"] && !self.skipped.iter().all(|word| ["c", "u", "d", "t"].contains(&word.as_str())) {
            settings.problem("skipped.operations", "Set it to none, or to some of c, u, d and t with commas between them.");
        }
    }

    /// The login of a session that also takes the commands of replication. A frozen worker loses its slot after the timeout.
    pub fn replication_login(&self) -> Login {
        let mut login = self.login.clone();
        login.parameters.extend([("replication".into(), "database".into()), ("wal_sender_timeout".into(), "60s".into())]);
        login
    }

    pub fn chooses(&self, schema: &str, table: &str) -> Result<bool> {
        Ok(table != OFFSETS_TABLE && self.schemas.chooses(schema)? && self.tables.chooses(&format!("{schema}.{table}"))?)
    }

    /// The places in `table.include.list`, from 1, of the patterns that match none of these tables.
    pub fn idle_patterns(&self, tables: &[String]) -> Vec<usize> {
        let is_idle = |pattern: &JavaRegex| !tables.iter().any(|table| pattern.matches(table) == Ok(true));
        (1..).zip(&self.tables.included).filter(|(_, pattern)| is_idle(pattern)).map(|(place, _)| place).collect()
    }

    /// A text that changes with the choice of tables.
    pub fn selection(&self) -> String {
        format!("{};{}", self.schemas.text, self.tables.text)
    }

    /// The key that `message.key.columns` gives a table with these columns, if it names the table.
    pub fn chosen_key(&self, schema: &str, table: &str, columns: &[&str]) -> Result<Option<Vec<String>>> {
        for (tables, patterns) in &self.keys {
            if !matches_any(tables, &format!("{schema}.{table}"))? {
                continue;
            }
            let mut key = Vec::new();
            for pattern in patterns {
                let before = key.len();
                for column in columns.iter().map(|column| column.to_string()) {
                    if pattern.matches(&column).map_err(Error::Fatal)? && !key.contains(&column) {
                        key.push(column);
                    }
                }
                if key.len() == before {
                    return Err(Error::Fatal(format!("A column of message.key.columns is not in {schema}.{table}. Correct it.")));
                }
            }
            return Ok(Some(key));
        }
        Ok(None)
    }

    pub fn skips(&self, operation: &str) -> bool {
        self.skipped.iter().any(|skipped| skipped == operation)
    }

    pub fn topic(&self, schema: &str, table: &str) -> String {
        [&self.prefix, schema, table].join(&self.delimiter).replace(|letter| !fits_topic(letter), "_")
    }
}

fn fits_topic(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '.' | '-' | '_')
}

fn login(settings: &mut Settings) -> Login {
    Login {
        host: settings.required("hostname", "PostgreSQL's host"),
        port: u16::try_from(settings.integer("port", 5432, 1..=65_535)).unwrap_or_default(),
        database: settings.required("dbname", "the database's name"),
        user: settings.required("user", "a role with LOGIN and REPLICATION"),
        password: settings.password("password"),
        ssl_mode: settings.choice("sslmode", &SslMode::CHOICES),
        tls: Tls {
            ca_file: settings.optional("sslrootcert"),
            certificate_file: settings.optional("sslcert"),
            key_file: settings.optional("sslkey"),
            key_password: settings.password("sslpassword"),
            ..Tls::default()
        },
        parameters: SESSION.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect(),
    }
}

/// The settings that choose nothing here.
fn read_the_rest(settings: &mut Settings) {
    for (name, value) in FIXED {
        settings.only(name, value);
    }
    for name in ["heartbeat.interval.ms", "topic.heartbeat.prefix"] {
        if settings.optional(name).is_some_and(|value| value != "0") {
            settings.warn(name, "No heartbeat records are written. The slot advances without them.");
        }
    }
    for (names, remedy) in UNSUPPORTED {
        settings.unsupported(names, remedy);
    }
    settings.java_only(&JAVA_ONLY);
}

fn keys(settings: &mut Settings) -> Vec<(Vec<JavaRegex>, Vec<JavaRegex>)> {
    const NAME: &str = "message.key.columns";
    let mut keys = Vec::new();
    for entry in settings.optional(NAME).unwrap_or_default().split(';').filter(|entry| !entry.trim().is_empty()) {
        let (table, columns) = entry.rsplit_once(':').unwrap_or_default();
        let key = (patterns(settings, NAME, table), patterns(settings, NAME, columns));
        if key.0.is_empty() || key.1.is_empty() {
            settings.problem(NAME, "Write it like public.orders:shop,number;public.items:code.");
        }
        keys.push(key);
    }
    keys
}

/// A pair of settings such as `table.include.list` and `table.exclude.list`.
pub(super) struct Filter {
    included: Vec<JavaRegex>,
    excluded: Vec<JavaRegex>,
    text: String,
}

impl Filter {
    fn read(settings: &mut Settings, kind: &str) -> Filter {
        let (include, exclude) = (format!("{kind}.include.list"), format!("{kind}.exclude.list"));
        let [included, excluded] = [&include, &exclude].map(|name| settings.optional(name).unwrap_or_default());
        if !included.is_empty() && !excluded.is_empty() {
            settings.problem(&exclude, format!("Set either this or {include}."));
        }
        let text = format!("{included};{excluded}");
        Filter { included: patterns(settings, &include, &included), excluded: patterns(settings, &exclude, &excluded), text }
    }

    pub fn chooses(&self, name: &str) -> Result<bool> {
        Ok((self.included.is_empty() || matches_any(&self.included, name)?) && !matches_any(&self.excluded, name)?)
    }
}

/// Regular expressions in any case, between commas. `\,` is a comma within one.
fn patterns(settings: &mut Settings, name: &str, list: &str) -> Vec<JavaRegex> {
    let mut patterns = Vec::new();
    for pattern in list.replace("\\,", "\0").split(',').map(str::trim).filter(|pattern| !pattern.is_empty()) {
        match JavaRegex::new(&format!("(?i){}", pattern.replace('\0', ","))) {
            Ok(pattern) => patterns.push(pattern),
            Err(error) => settings.problem(name, format!("Correct this regular expression: {error}.")),
        }
    }
    patterns
}

fn matches_any(patterns: &[JavaRegex], name: &str) -> Result<bool> {
    for pattern in patterns {
        if pattern.matches(name).map_err(|error| Error::Fatal(format!("a pattern fails on {name}: {error}. Simplify it")))? {
            return Ok(true);
        }
    }
    Ok(false)
}
