//! `CREATE … AS SELECT` and `INSERT INTO … SELECT`: the statements that start a query with a sink.

use std::sync::Arc;

use ottla_sql_formats::{Encoding, Format, Part};
use ottla_sql_language::ast::{CreateAs, InsertInto, Name, SourceKind};
use ottla_sql_language::{Column, Error};

use super::define::check_name;
use super::formats::Origin;
use super::topic::topic_name;
use super::with::{CREATE_PROPERTIES, With};
use super::{Planned, Planner, replace};
use crate::catalog::{Edit, PersistentQuery};
use crate::insert::check_writable;
use crate::plan::Plan;
use crate::select::Purpose;
use crate::source::{Source, listed, noun};

impl Planner<'_, '_> {
    pub(super) fn create_as(&mut self, create: &CreateAs) -> Result<Planned, Error> {
        let CreateAs { name, kind, .. } = create;
        let existing = self.existing(name)?;
        if let Some(existing) = existing.as_ref().filter(|_| !create.or_replace) {
            let error = replace::already_exists(name, existing);
            return if create.if_not_exists { Ok(Planned::Nothing(error.message)) } else { Err(error) };
        }
        let with = With::new(&create.properties, CREATE_PROPERTIES, name.position)?;
        self.check_timestamp_format(&with)?;
        let mut plan = self.select(&create.query, Purpose::Create)?;
        self.settle_rules(&mut plan, Some(name.as_str()))?;
        let result = plan.result().kind;
        if result != *kind {
            return Err(name.error(format!("The query gives a {}.", noun(result))).with_hint(format!("Write CREATE {result}.")));
        }
        let mut sink = self.sink(create, &with, &plan)?;
        let topic = self.topic(&mut sink, &with, Some(&plan))?;
        if let Some(existing) = &existing {
            replace::check_source(name, existing, &sink)?;
        }
        let mut change = self.change(format!("{}/`{name}`/create", noun(*kind)), String::new());
        change.register_schemas = self.schemas(&sink, &with, Origin::Query)?;
        change.create_topics.extend(topic);
        let sink = Arc::new(sink);
        plan.sink = Some(sink.clone());
        self.check_feedback(name, &plan)?;
        change.edit = Some(Edit::PutSource(sink));
        let mut query = self.new_query(if *kind == SourceKind::Stream { "CSAS" } else { "CTAS" }, Some(name), plan);
        if let Some(running) = self.catalog.creator(name) {
            replace::check_plan(name, &running.plan, &query.plan)?;
            query = PersistentQuery { id: running.id.clone(), number: running.number, is_paused: running.is_paused, ..query };
        }
        change.start(query);
        Ok(change.into())
    }

    pub(super) fn insert_into(&mut self, insert: &InsertInto) -> Result<Planned, Error> {
        let name = &insert.target;
        let with = With::new(&insert.properties, &["QUERY_ID"], name.position)?;
        let sink = self.current_source(name)?;
        check_writable(&sink).map_err(|error| error.or_at(name.position))?;
        let mut plan = self.select(&insert.query, Purpose::Insert(&sink))?;
        self.settle_rules(&mut plan, None)?;
        check_fit(name, &plan, &sink)?;
        plan.sink = Some(sink);
        self.check_feedback(name, &plan)?;
        let mut query = self.new_query("INSERTQUERY", None, plan);
        if let Some(id) = with.text("QUERY_ID") {
            query.id = self.custom_id(&id)?;
        }
        let mut change = self.change(format!("stream/`{name}`/create"), String::new());
        change.start(query);
        Ok(change.into())
    }

    fn sink(&self, create: &CreateAs, with: &With<'_>, plan: &Plan) -> Result<Source, Error> {
        let result = plan.result();
        let prefix = self.properties().get("ksql.output.topic.name.prefix").map_or("", String::as_str);
        let replaced_topic = self.catalog.source(&create.name).map(|existing| existing.topic.clone());
        let mut sink = Source {
            name: create.name.node.clone(),
            kind: create.kind,
            topic: topic_name(with, replaced_topic.or_else(|| Some(format!("{prefix}{}", create.name))))?,
            partitions: 0,
            key: result.key.clone(),
            value: result.columns.clone(),
            headers: Vec::new(),
            key_format: self.sink_key_format(create, with, plan)?,
            value_format: self.encoding(with, Part::Value, plan.sources().next().map(|first| &first.value_format))?,
            window: result.window,
            retention_ms: plan.aggregate().and_then(|(_, it)| it.window).map(|window| window.retention_ms),
            timestamp: None,
            is_read_only: false,
            statement: self.resolver.command.statement.clone(),
        };
        if plan.inputs.iter().any(|input| input.topic == sink.topic) {
            let message = format!("The query would read its own results from the topic '{}', without end.", sink.topic);
            return Err(with.error("KAFKA_TOPIC", message).with_hint("Name another KAFKA_TOPIC in WITH."));
        }
        sink.timestamp = with.timestamp(&sink)?;
        self.complete_formats(&mut sink)?;
        Ok(sink)
    }

    fn sink_key_format(&self, create: &CreateAs, with: &With<'_>, plan: &Plan) -> Result<Encoding, Error> {
        let is_keyless = plan.result().key.is_empty();
        if !is_keyless || create.query.partition_by.is_empty() {
            let inherited = plan.sources().map(|source| &source.key_format).find(|key| is_keyless || key.format != Format::None);
            return self.encoding(with, Part::Key, inherited);
        }
        let encoding = self.encoding(with, Part::Key, Some(&Encoding::new(Format::None)))?;
        if encoding.format != Format::None {
            return Err(with
                .error("KEY_FORMAT", "PARTITION BY NULL leaves no key to format.")
                .with_hint("Use KEY_FORMAT='NONE'."));
        }
        Ok(encoding)
    }

    fn custom_id(&self, given: &Name) -> Result<String, Error> {
        check_name(given)?;
        let id = given.to_ascii_uppercase();
        let is_reserved = ["CSAS_", "CTAS_", "CST_", "INSERTQUERY_", "TRANSIENT_"].iter().any(|prefix| id.starts_with(prefix));
        if is_reserved || id == "ALL" {
            return Err(given.error(format!("The server reserves ids such as {id}.")).with_hint("Choose another QUERY_ID."));
        }
        if self.catalog.query(&id).is_some() {
            return Err(given
                .error(format!("The query {id} already exists."))
                .with_hint("Terminate it, or choose another QUERY_ID."));
        }
        Ok(id)
    }
}

/// Checks that an existing stream can take the rows of a query.
fn check_fit(name: &Name, plan: &Plan, sink: &Source) -> Result<(), Error> {
    let result = plan.result();
    if sink.kind == SourceKind::Table || result.kind == SourceKind::Table {
        return Err(name
            .error("INSERT INTO … SELECT works only from streams into a stream.")
            .with_hint("Use CREATE TABLE … AS SELECT."));
    }
    if !sink.headers.is_empty() {
        let hint = "Insert into a stream over the same topic that has no header columns.";
        return Err(name.error(format!("{name} has header columns, which a query can't write.")).with_hint(hint));
    }
    if result.window.map(|window| window.size_ms) != sink.window.map(|window| window.size_ms) {
        let hint = "Give both streams the same WINDOW_TYPE and WINDOW_SIZE.";
        return Err(name.error(format!("The keys of the query and of {name} have different windows.")).with_hint(hint));
    }
    if result.key != sink.key || result.columns != sink.value {
        let schema = |key: &[Column], value: &[Column]| {
            listed(key.iter().map(|column| format!("{column} KEY")).chain(value.iter().map(Column::to_string)))
        };
        let (given, expected) = (schema(&result.key, &result.columns), schema(&sink.key, &sink.value));
        let error = name.error(format!("The query gives ({given}), but {name} has ({expected})."));
        return Err(error.with_hint("Match the names, types and order with AS, CAST and PARTITION BY."));
    }
    Ok(())
}
