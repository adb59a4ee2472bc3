//! `CREATE STREAM` and `CREATE TABLE` over a topic, and `ALTER`.

use std::sync::Arc;

use ottla_sql_formats::Part;
use ottla_sql_language::ast::{ColumnDefinition, Constraint, CreateSource, Name, SourceKind};
use ottla_sql_language::{Column, Error, SqlType};

use super::formats::{Origin, property};
use super::topic::{declared_retention_ms, topic_name};
use super::with::{CREATE_PROPERTIES, With};
use super::{Planned, Planner, replace};
use crate::catalog::Edit;
use crate::insert::check_writable;
use crate::limits::COLUMNS_MAX;
use crate::plan::Plan;
use crate::source::{HeaderColumn, SYSTEM_COLUMNS, Source, noun};

impl Planner<'_, '_> {
    pub(super) fn create(&mut self, create: &CreateSource) -> Result<Planned, Error> {
        let CreateSource { name, kind, .. } = create;
        if create.or_replace && create.is_source {
            return Err(name
                .error("OR REPLACE does not work with SOURCE.")
                .with_hint(format!("Drop {name}, and create it again.")));
        }
        let existing = self.existing(name)?;
        if let Some(existing) = existing.as_ref().filter(|_| !create.or_replace) {
            let error = replace::already_exists(name, existing);
            return if create.if_not_exists { Ok(Planned::Nothing(error.message)) } else { Err(error) };
        }
        let with = With::new(&create.properties, &[CREATE_PROPERTIES, &["WINDOW_TYPE", "WINDOW_SIZE"]].concat(), name.position)?;
        self.check_timestamp_format(&with)?;
        let mut source = self.declared_source(create, &with)?;
        let topic = self.topic(&mut source, &with, None)?;
        if let Some(existing) = &existing {
            replace::check_source(name, existing, &source)?;
        }
        let source = Arc::new(source);
        let mut plan = (create.is_source && *kind == SourceKind::Table).then(|| Plan::materialize(&source));
        plan.iter_mut().try_for_each(|plan| self.settle_rules(plan, None))?;
        let message = if *kind == SourceKind::Stream { "Stream created" } else { "Table created" };
        let mut change = self.change(format!("{}/`{name}`/create", noun(*kind)), message.into());
        change.register_schemas = self.schemas(&source, &with, Origin::Producers)?;
        change.create_topics.extend(topic);
        change.reads.push(source.topic.clone());
        if let Some(plan) = plan {
            change.start(self.new_query("CST", Some(name), plan));
        }
        change.edit = Some(Edit::PutSource(source));
        Ok(change.into())
    }

    pub(super) fn alter(&self, kind: SourceKind, name: &Name, columns: &[ColumnDefinition]) -> Result<Planned, Error> {
        let mut source = Source::clone(self.source_of_kind(kind, name)?);
        check_writable(&source).map_err(|error| error.or_at(name.position))?;
        if let Some(query) = self.catalog.creator(name) {
            let error = name.error(format!("The query {} decides the columns of {name}.", query.id));
            return Err(error.with_hint(format!("Use CREATE OR REPLACE {kind} … AS SELECT.")));
        }
        for column in columns {
            if column.constraint.is_some() {
                return Err(column.name.error("ALTER adds only value columns.").with_hint("Remove the words after the type."));
            }
            self.add_column(&mut source, column)?;
        }
        source.value_format.wrap_single.take_if(|wraps| *wraps);
        source.statement = format!("{}\n{}", source.statement, self.resolver.command.statement);
        let title = if kind == SourceKind::Stream { "Stream" } else { "Table" };
        let mut change = self.change(format!("{}/`{name}`/alter", noun(kind)), format!("{title} {name} altered."));
        change.register_schemas = self.schemas(&source, &With::new(&[], &[], name.position)?, Origin::Producers)?;
        change.reads.push(source.topic.clone());
        change.edit = Some(Edit::PutSource(Arc::new(source)));
        Ok(change.into())
    }

    fn declared_source(&mut self, create: &CreateSource, with: &With<'_>) -> Result<Source, Error> {
        let name = &create.name;
        let mut source = Source {
            name: name.node.clone(),
            kind: create.kind,
            topic: topic_name(with, None)?,
            partitions: 0,
            key: Vec::new(),
            value: Vec::new(),
            headers: Vec::new(),
            key_format: self.encoding(with, Part::Key, None)?,
            value_format: self.encoding(with, Part::Value, None)?,
            window: with.window()?,
            retention_ms: declared_retention_ms(with)?,
            timestamp: None,
            is_read_only: create.is_source,
            statement: self.resolver.command.statement.clone(),
        };
        for column in &create.columns {
            self.add_column(&mut source, column)?;
        }
        for part in [Part::Key, Part::Value] {
            self.infer_columns(&mut source, with, part).map_err(|error| error.or_at(name.position))?;
        }
        if source.columns().next().is_none() && source.headers.is_empty() {
            return Err(name
                .error(format!("{name} has no columns."))
                .with_hint("List them after the name: (id INT, name STRING)."));
        }
        if source.key.is_empty() && source.kind == SourceKind::Table {
            return Err(name.error("A table needs a primary key.").with_hint("Declare a column such as: id INT PRIMARY KEY."));
        }
        if source.key.is_empty() && source.window.is_some() {
            return Err(name.error("A windowed stream needs a key.").with_hint("Declare a column such as: id INT KEY."));
        }
        source.timestamp = with.timestamp(&source)?;
        self.complete_formats(&mut source)?;
        Ok(source)
    }

    fn add_column(&self, source: &mut Source, definition: &ColumnDefinition) -> Result<(), Error> {
        let name = &definition.name;
        let located = |error: Error| error.or_at(name.position);
        check_new_column(source, name).map_err(located)?;
        let column =
            Column::new(&name.node, definition.type_name.resolve(&|name| self.catalog.custom_type(name)).map_err(located)?);
        match (&definition.constraint, source.kind) {
            (None, _) => source.value.push(column),
            (Some(Constraint::Key), SourceKind::Stream) | (Some(Constraint::PrimaryKey), SourceKind::Table) => {
                source.key.push(column)
            }
            (Some(Constraint::Key), _) => return Err(name.error("A table has no KEY columns.").with_hint("Write PRIMARY KEY.")),
            (Some(Constraint::PrimaryKey), _) => return Err(name.error("A stream has no primary key.").with_hint("Write KEY.")),
            (Some(Constraint::Headers), _) => add_header(source, column, None).map_err(located)?,
            (Some(Constraint::Header(key)), _) => add_header(source, column, Some(key.clone())).map_err(located)?,
        }
        Ok(())
    }

    /// Takes the columns of a part from the registry, if the statement declares none.
    fn infer_columns(&mut self, source: &mut Source, with: &With<'_>, part: Part) -> Result<(), Error> {
        let (encoding, declared) = source.part(part);
        if !declared.is_empty() && encoding.schema_id.is_some() {
            let name = property(part, "SCHEMA_ID");
            let error = with.error(&name, format!("The statement declares columns that {name} defines."));
            return Err(error.with_hint(format!("Remove those columns or {name}.")));
        }
        if !declared.is_empty() || !encoding.format.uses_registry() {
            return Ok(());
        }
        let is_key = matches!(part, Part::Key);
        let hint = format!("Declare the columns, register a schema, or choose another {}.", property(part, "FORMAT"));
        for column in self.resolver.columns(&source.topic, part, encoding).map_err(|error| error.or_hint(hint))? {
            check_new_column(source, &column.name)?;
            if is_key { source.key.push(column) } else { source.value.push(column) }
        }
        Ok(())
    }
}

fn check_new_column(source: &Source, name: &str) -> Result<(), Error> {
    let columns = || source.columns().chain(source.headers.iter().map(|header| &header.column));
    if SYSTEM_COLUMNS.contains(&name) {
        return Err(Error::new(format!("{name} is the name of a system column.")).with_hint("Remove or rename the column."));
    }
    if columns().any(|column| column.name == name) {
        return Err(Error::new(format!("{} has a column {name} already.", source.name)).with_hint("Rename one of the two."));
    }
    if source.key.len() + source.value.len() + source.headers.len() >= COLUMNS_MAX {
        let message = format!("{} has more than {COLUMNS_MAX} columns.", source.name);
        return Err(Error::new(message).with_hint("Declare only the columns that queries need."));
    }
    Ok(())
}

fn add_header(source: &mut Source, column: Column, key: Option<String>) -> Result<(), Error> {
    let all = SqlType::array(SqlType::structure([Column::new("KEY", SqlType::String), Column::new("VALUE", SqlType::Bytes)]));
    let expected = if key.is_some() { SqlType::Bytes } else { all };
    if column.sql_type != expected {
        let message = format!("The header column {} has the type {}.", column.name, column.sql_type);
        return Err(Error::new(message).with_hint(format!("Declare it as {expected}.")));
    }
    if let Some(other) = source.headers.iter().find(|other| other.key.is_none() || key.is_none() || other.key == key) {
        let message = format!("The columns {} and {} read the same header.", other.column.name, column.name);
        return Err(Error::new(message).with_hint("Use one HEADERS column, or HEADER columns with different keys."));
    }
    source.headers.push(HeaderColumn { column, key });
    Ok(())
}
