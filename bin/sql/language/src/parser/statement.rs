//! Reads statements.

use super::lexer::Kind;
use super::{Parser, Rule, check_unique};
use crate::Error;
use crate::ast::{
    Assertion, ColumnDefinition, ConnectorStatement, CreateAs, CreateSource, InsertInto, Listing, Name, Print, Property,
    RowValues, SourceKind, Statement, StatementKind,
};

impl<'a> Parser<'a> {
    pub(super) fn whole_statement(&mut self) -> Result<Statement, Error> {
        let mut statement = self.statement()?;
        if self.eat(";") {
            statement.text.push(';');
        }
        Ok(statement)
    }

    fn statement(&mut self) -> Result<Statement, Error> {
        let first = self.peek();
        let rule = self.choose::<Rule<'a, StatementKind>>(&[
            ("SELECT", |parser| parser.select().map(StatementKind::Query)),
            ("CREATE", Self::create),
            ("INSERT", Self::insert),
            ("ALTER", Self::alter),
            ("DROP", Self::drop),
            ("SHOW", Self::show),
            ("LIST", Self::show),
            ("DESCRIBE", Self::describe),
            ("EXPLAIN", Self::explain),
            ("PRINT", Self::print),
            ("PAUSE", |parser| parser.query_id().map(StatementKind::Pause)),
            ("RESUME", |parser| parser.query_id().map(StatementKind::Resume)),
            ("TERMINATE", |parser| parser.query_id().map(StatementKind::Terminate)),
            ("SET", |parser| Ok(StatementKind::Set { name: parser.located(Self::string)?, value: parser.assigned()? })),
            ("UNSET", |parser| parser.located(Self::string).map(StatementKind::Unset)),
            ("DEFINE", |parser| Ok(StatementKind::Define { name: parser.located(Self::word)?, value: parser.assigned()? })),
            ("UNDEFINE", |parser| parser.located(Self::word).map(StatementKind::Undefine)),
            ("RUN SCRIPT", |parser| parser.string().map(StatementKind::RunScript)),
            ("ASSERT", |parser| parser.assertion().map(StatementKind::Assert)),
        ])?;
        let kind = rule(self)?;
        let text = self.text[first.offset..self.tokens[self.next - 1].offset_end()].to_owned();
        Ok(Statement { kind, position: first.position, text })
    }

    fn source_kind(&mut self) -> Result<SourceKind, Error> {
        self.choose(&[("STREAM", SourceKind::Stream), ("TABLE", SourceKind::Table)])
    }

    fn create(&mut self) -> Result<StatementKind, Error> {
        if let Some(statement) = self.create_connector()? {
            return Ok(StatementKind::Connector(statement));
        }
        if self.eat("TYPE") {
            let (if_not_exists, name) = (self.eat("IF NOT EXISTS"), self.name()?);
            self.expect("AS")?;
            return Ok(StatementKind::CreateType { name, definition: self.type_name()?, if_not_exists });
        }
        let (or_replace, is_source) = (self.eat("OR REPLACE"), self.eat("SOURCE"));
        let source = CreateSource { or_replace, is_source, ..self.source()? };
        if !is_source && source.columns.is_empty() && self.eat("AS") {
            let CreateSource { kind, name, if_not_exists, properties, .. } = source;
            return Ok(StatementKind::CreateAs(CreateAs {
                kind,
                name,
                or_replace,
                if_not_exists,
                properties,
                query: self.query()?,
            }));
        }
        if self.sees("AS") {
            return Err(self.unexpected().with_hint("A statement with AS SELECT has neither a list of columns nor SOURCE."));
        }
        Ok(StatementKind::CreateSource(source))
    }

    fn source(&mut self) -> Result<CreateSource, Error> {
        let (kind, if_not_exists, name) = (self.source_kind()?, self.eat("IF NOT EXISTS"), self.name()?);
        let columns = if self.sees("(") { self.list_in_brackets(Self::column)? } else { Vec::new() };
        Ok(CreateSource {
            kind,
            name,
            or_replace: false,
            is_source: false,
            if_not_exists,
            columns,
            properties: self.properties()?,
        })
    }

    fn properties(&mut self) -> Result<Vec<Property>, Error> {
        let properties = self.clause("WITH", |parser| parser.list_in_brackets(Self::property))?.unwrap_or_default();
        check_unique("property", properties.iter().map(|property| &property.name))?;
        Ok(properties)
    }

    fn property(&mut self) -> Result<Property, Error> {
        let name = if self.peek().kind == Kind::String { self.located(Self::string)? } else { self.name()? };
        self.expect("=")?;
        let value = self.literal()?.ok_or_else(|| self.missing("a number, or a string in 'single quotes'"))?;
        Ok(Property { name: Name::new(name.to_uppercase(), name.position), value })
    }

    fn insert(&mut self) -> Result<StatementKind, Error> {
        self.expect("INTO")?;
        if self.ahead(1).is("(") || self.ahead(1).is("VALUES") {
            return self.row("VALUES").map(StatementKind::InsertValues);
        }
        let target = self.name()?;
        self.expected.push("VALUES");
        Ok(StatementKind::InsertInto(InsertInto { target, properties: self.properties()?, query: self.query()? }))
    }

    fn row(&mut self, keyword: &'static str) -> Result<RowValues, Error> {
        let target = self.name()?;
        let columns = if self.sees("(") { self.list_in_brackets(Self::name)? } else { Vec::new() };
        check_unique("column", columns.iter())?;
        self.expect(keyword)?;
        let values = self.located(|parser| parser.list_in_brackets(Self::expression))?;
        if !columns.is_empty() && columns.len() != values.len() {
            let message = format!("The numbers of columns ({}) and of values ({}) differ.", columns.len(), values.len());
            return Err(values.error(message).with_hint("Give one value for each column."));
        }
        if self.sees(",") {
            return Err(self.unexpected().with_hint("Write one statement for each row."));
        }
        Ok(RowValues { target, columns, values: values.node })
    }

    fn alter(&mut self) -> Result<StatementKind, Error> {
        if self.sees("SYSTEM") {
            return Err(self
                .error("Ottla does not support ALTER SYSTEM.")
                .with_hint("Use SET before a statement.")
                .unsupported());
        }
        let (kind, name) = (self.source_kind()?, self.name()?);
        let columns = self.list(|parser| {
            parser.expect("ADD")?;
            parser.eat("COLUMN");
            Ok(ColumnDefinition { name: parser.name()?, type_name: parser.type_name()?, constraint: None })
        })?;
        Ok(StatementKind::Alter { kind, name, columns })
    }

    fn drop(&mut self) -> Result<StatementKind, Error> {
        if self.eat("CONNECTOR") {
            let (if_exists, name) = (self.eat("IF EXISTS"), self.name()?);
            return Ok(StatementKind::Connector(ConnectorStatement::Drop { name, if_exists }));
        }
        if self.eat("TYPE") {
            return Ok(StatementKind::DropType { if_exists: self.eat("IF EXISTS"), name: self.name()? });
        }
        let (kind, if_exists, name) = (self.source_kind()?, self.eat("IF EXISTS"), self.name()?);
        Ok(StatementKind::Drop { kind, name, if_exists, delete_topic: self.eat("DELETE TOPIC") })
    }

    fn show(&mut self) -> Result<StatementKind, Error> {
        if let Some(statement) = self.show_connectors() {
            return Ok(StatementKind::Connector(statement));
        }
        Ok(StatementKind::Show { listing: self.choose(&Listing::WORDS)?, extended: self.eat("EXTENDED") })
    }

    fn describe(&mut self) -> Result<StatementKind, Error> {
        // A stream may be called CONNECTOR.
        let has_name = matches!(self.ahead(1).kind, Kind::Word | Kind::QuotedName) && !self.ahead(1).is("EXTENDED");
        if has_name && self.skip("CONNECTOR") {
            return Ok(StatementKind::Connector(ConnectorStatement::Describe(self.name()?)));
        }
        if self.eat("FUNCTION") {
            return self.name().map(StatementKind::DescribeFunction);
        }
        if let Ok(kind) = self.choose(&[("STREAMS", SourceKind::Stream), ("TABLES", SourceKind::Table)]) {
            return Ok(StatementKind::DescribeAll { kind, extended: self.eat("EXTENDED") });
        }
        // Older versions of ksqlDB, and many tutorials, put the word before the name.
        let is_extended = self.skip("EXTENDED");
        Ok(StatementKind::Describe { name: self.name()?, extended: is_extended || self.eat("EXTENDED") })
    }

    fn explain(&mut self) -> Result<StatementKind, Error> {
        if self.sees_name() {
            return self.name().map(StatementKind::ExplainQuery);
        }
        let statement = self.statement()?;
        if matches!(statement.kind, StatementKind::Query(_) | StatementKind::CreateAs(_) | StatementKind::InsertInto(_)) {
            return Ok(StatementKind::Explain(statement.into()));
        }
        Err(Error::at(statement.position, "This statement has no query to explain.")
            .with_hint("Give a statement with SELECT, or an id from SHOW QUERIES."))
    }

    fn print(&mut self) -> Result<StatementKind, Error> {
        let (topic, from_beginning) = (self.located(Self::topic)?, self.eat("FROM BEGINNING"));
        let has_interval = self.eat("INTERVAL") || self.skip("SAMPLE");
        let interval = has_interval.then(|| self.located(Self::whole_number::<u64>)).transpose()?;
        if let Some(zero) = interval.as_ref().filter(|interval| interval.node == 0) {
            return Err(zero.error("The interval can't be 0.").with_hint("INTERVAL 1 prints every record."));
        }
        let limit = self.clause("LIMIT", Self::whole_number)?;
        Ok(StatementKind::Print(Print { topic, from_beginning, interval: interval.map(|interval| interval.node), limit }))
    }

    /// Reads a name with its case. Without quotes, it may still have dots and dashes.
    fn topic(&mut self) -> Result<String, Error> {
        if matches!(self.peek().kind, Kind::String | Kind::QuotedName) {
            return Ok(self.advance().content());
        }
        let (start, mut name) = (self.peek().offset, self.word()?);
        while self.peek().offset == start + name.len() && !self.is_at_end() {
            name += self.advance().text;
        }
        Ok(name)
    }

    fn word(&mut self) -> Result<String, Error> {
        if self.peek().kind == Kind::Word { Ok(self.advance().content()) } else { Err(self.missing("a name")) }
    }

    fn query_id(&mut self) -> Result<Option<Name>, Error> {
        if self.ahead(1).kind == Kind::Word {
            self.skip("QUERY");
        }
        if self.eat("ALL") { Ok(None) } else { self.name().map(Some) }
    }

    fn assigned(&mut self) -> Result<String, Error> {
        self.expect("=")?;
        self.string()
    }

    fn assertion(&mut self) -> Result<Assertion, Error> {
        let exists = !self.eat("NOT EXISTS");
        if self.eat("TOPIC") {
            let (topic, properties) = (self.located(Self::topic)?, self.properties()?);
            Ok(Assertion::Topic { exists, topic, properties, timeout_ms: self.clause("TIMEOUT", Self::duration)? })
        } else if self.eat("SCHEMA") {
            match (self.clause("SUBJECT", Self::topic)?, self.clause("ID", Self::whole_number)?) {
                (None, None) => Err(self.unexpected()),
                (subject, id) => {
                    Ok(Assertion::Schema { exists, subject, id, timeout_ms: self.clause("TIMEOUT", Self::duration)? })
                }
            }
        } else if !exists {
            Err(self.unexpected())
        } else if self.eat("VALUES") {
            self.row("VALUES").map(Assertion::Values)
        } else if self.eat("NULL VALUES") {
            self.row("KEY").map(Assertion::Tombstone)
        } else {
            self.source().map(Assertion::Source)
        }
    }
}
