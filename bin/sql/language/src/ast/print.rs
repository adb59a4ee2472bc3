//! Prints statements and queries as SQL, on one line.

use std::fmt::{self, Display, Formatter};

use super::print_expression::literal;
use super::*;
use crate::sql_type::listed;
use crate::{duration_to_text, quote_name, quote_string};

/// Joins the parts that are present with spaces.
fn words(f: &mut Formatter<'_>, parts: &[Option<String>]) -> fmt::Result {
    f.write_str(&Vec::from_iter(parts.iter().flatten().map(String::as_str)).join(" "))
}

fn part(content: impl Display) -> Option<String> {
    Some(content.to_string())
}

fn flag(is_set: bool, keyword: &str) -> Option<String> {
    is_set.then(|| keyword.to_owned())
}

fn named(name: &Name) -> Option<String> {
    Some(quote_name(name))
}

fn clause(keyword: &str, content: Option<impl Display>) -> Option<String> {
    content.map(|content| format!("{keyword} {content}"))
}

fn list(items: &[impl Display]) -> Option<String> {
    (!items.is_empty()).then(|| listed(items))
}

fn bracketed(items: &[impl Display]) -> Option<String> {
    list(items).map(|list| format!("({list})"))
}

fn row(f: &mut Formatter<'_>, start: &str, row: &RowValues, keyword: &str) -> fmt::Result {
    let columns = Vec::from_iter(row.columns.iter().filter_map(named));
    words(f, &[part(start), named(&row.target), bracketed(&columns), part(keyword), bracketed(&row.values)])
}

impl Display for Statement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{};", self.kind)
    }
}

impl Display for StatementKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let query_id = |id: &Option<Name>| id.as_ref().map_or("ALL".to_owned(), |id| quote_name(id));
        match self {
            Self::Query(query) => query.fmt(f),
            Self::CreateSource(source) => write!(f, "CREATE {source}"),
            Self::CreateAs(CreateAs { kind, name, or_replace, if_not_exists, properties, query }) => words(
                f,
                &[
                    part("CREATE"),
                    flag(*or_replace, "OR REPLACE"),
                    part(kind),
                    flag(*if_not_exists, "IF NOT EXISTS"),
                    named(name),
                    clause("WITH", bracketed(properties)),
                    clause("AS", Some(query)),
                ],
            ),
            Self::InsertInto(InsertInto { target, properties, query }) => {
                words(f, &[part("INSERT INTO"), named(target), clause("WITH", bracketed(properties)), part(query)])
            }
            Self::InsertValues(values) => row(f, "INSERT INTO", values, "VALUES"),
            Self::Alter { kind, name, columns } => {
                let added = listed(columns.iter().map(|column| format!("ADD COLUMN {column}")));
                write!(f, "ALTER {kind} {} {added}", quote_name(name))
            }
            Self::Drop { kind, name, if_exists, delete_topic } => words(
                f,
                &[part("DROP"), part(kind), flag(*if_exists, "IF EXISTS"), named(name), flag(*delete_topic, "DELETE TOPIC")],
            ),
            Self::CreateType { name, definition, if_not_exists } => {
                words(f, &[part("CREATE TYPE"), flag(*if_not_exists, "IF NOT EXISTS"), named(name), part("AS"), part(definition)])
            }
            Self::DropType { name, if_exists } => words(f, &[part("DROP TYPE"), flag(*if_exists, "IF EXISTS"), named(name)]),
            Self::Show { listing, extended } => words(f, &[part("SHOW"), part(listing), flag(*extended, "EXTENDED")]),
            Self::Describe { name, extended } => words(f, &[part("DESCRIBE"), named(name), flag(*extended, "EXTENDED")]),
            Self::DescribeAll { kind, extended } => words(f, &[Some(format!("DESCRIBE {kind}S")), flag(*extended, "EXTENDED")]),
            Self::DescribeFunction(name) => write!(f, "DESCRIBE FUNCTION {}", quote_name(name)),
            Self::Explain(statement) => write!(f, "EXPLAIN {}", statement.kind),
            Self::ExplainQuery(id) => write!(f, "EXPLAIN {}", quote_name(id)),
            Self::Print(Print { topic, from_beginning, interval, limit }) => {
                let (topic, start) = (part(quote_string(topic)), flag(*from_beginning, "FROM BEGINNING"));
                words(f, &[part("PRINT"), topic, start, clause("INTERVAL", *interval), clause("LIMIT", *limit)])
            }
            Self::Pause(id) => write!(f, "PAUSE {}", query_id(id)),
            Self::Resume(id) => write!(f, "RESUME {}", query_id(id)),
            Self::Terminate(id) => write!(f, "TERMINATE {}", query_id(id)),
            Self::Set { name, value } => write!(f, "SET {} = {}", quote_string(name), quote_string(value)),
            Self::Unset(name) => write!(f, "UNSET {}", quote_string(name)),
            Self::Define { name, value } => write!(f, "DEFINE {name} = {}", quote_string(value)),
            Self::Undefine(name) => write!(f, "UNDEFINE {name}"),
            Self::RunScript(path) => write!(f, "RUN SCRIPT {}", quote_string(path)),
            Self::Assert(assertion) => write!(f, "ASSERT {assertion}"),
            Self::Connector(statement) => statement.fmt(f),
        }
    }
}

impl Display for ConnectorStatement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create { kind, name, if_not_exists, settings } => {
                let pairs = settings.iter().map(|(name, value)| format!("{} = {}", quote_string(name), quote_string(value)));
                let (start, end) = (format!("CREATE {kind} CONNECTOR"), format!("WITH ({})", listed(pairs)));
                words(f, &[Some(start), flag(*if_not_exists, "IF NOT EXISTS"), named(name), Some(end)])
            }
            Self::Drop { name, if_exists } => words(f, &[part("DROP CONNECTOR"), flag(*if_exists, "IF EXISTS"), named(name)]),
            Self::Describe(name) => write!(f, "DESCRIBE CONNECTOR {}", quote_name(name)),
            Self::List(kind) => words(f, &[part("SHOW"), kind.and_then(part), part("CONNECTORS")]),
            Self::Plugins => f.write_str("SHOW CONNECTOR PLUGINS"),
        }
    }
}

impl Display for ConnectorKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Source { "SOURCE" } else { "SINK" })
    }
}

impl Display for Assertion {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let timeout = |ms: &Option<i64>| clause("TIMEOUT", ms.map(duration_to_text));
        match self {
            Self::Topic { exists, topic, properties, timeout_ms } => {
                let topic = clause("TOPIC", Some(quote_string(topic)));
                words(f, &[flag(!exists, "NOT EXISTS"), topic, clause("WITH", bracketed(properties)), timeout(timeout_ms)])
            }
            Self::Schema { exists, subject, id, timeout_ms } => {
                let subject = clause("SUBJECT", subject.as_deref().map(quote_string));
                words(f, &[flag(!exists, "NOT EXISTS"), part("SCHEMA"), subject, clause("ID", *id), timeout(timeout_ms)])
            }
            Self::Values(values) => row(f, "VALUES", values, "VALUES"),
            Self::Tombstone(key) => row(f, "NULL VALUES", key, "KEY"),
            Self::Source(source) => source.fmt(f),
        }
    }
}

/// The part after `CREATE` or `ASSERT`.
impl Display for CreateSource {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        words(
            f,
            &[
                flag(self.or_replace, "OR REPLACE"),
                flag(self.is_source, "SOURCE"),
                part(self.kind),
                flag(self.if_not_exists, "IF NOT EXISTS"),
                named(&self.name),
                bracketed(&self.columns),
                clause("WITH", bracketed(&self.properties)),
            ],
        )
    }
}

impl Display for SourceKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Stream => "STREAM",
            Self::Table => "TABLE",
        })
    }
}

impl Listing {
    pub(crate) const WORDS: [(&str, Self); 9] = [
        ("STREAMS", Self::Streams),
        ("TABLES", Self::Tables),
        ("TOPICS", Self::Topics),
        ("ALL TOPICS", Self::AllTopics),
        ("QUERIES", Self::Queries),
        ("FUNCTIONS", Self::Functions),
        ("TYPES", Self::Types),
        ("PROPERTIES", Self::Properties),
        ("VARIABLES", Self::Variables),
    ];
}

impl Display for Listing {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        Self::WORDS.iter().filter(|(_, listing)| listing == self).try_for_each(|(words, _)| f.write_str(words))
    }
}

impl Display for ColumnDefinition {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let constraint = self.constraint.as_ref().and_then(|constraint| match constraint {
            Constraint::Key => part("KEY"),
            Constraint::PrimaryKey => part("PRIMARY KEY"),
            Constraint::Headers => part("HEADERS"),
            Constraint::Header(key) => Some(format!("HEADER({})", quote_string(key))),
        });
        words(f, &[named(&self.name), part(&self.type_name), constraint])
    }
}

impl Display for Property {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", quote_name(&self.name), literal(&self.value))
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let mut parts = vec![clause("SELECT", list(&self.select)), clause("FROM", Some(&self.from))];
        parts.extend(self.joins.iter().map(part));
        parts.extend([
            clause("WINDOW", self.window.as_ref()),
            clause("WHERE", self.filter.as_ref()),
            clause("GROUP BY", list(&self.group_by)),
            clause("PARTITION BY", list(&self.partition_by)),
            clause("HAVING", self.having.as_ref()),
            clause("EMIT", self.emit.as_ref()),
            clause("LIMIT", self.limit.as_ref()),
        ]);
        words(f, &parts)
    }
}

impl Display for SelectItem {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::All(None) => f.write_str("*"),
            Self::All(Some(source)) => write!(f, "{}.*", quote_name(source)),
            Self::AllFields(expression) => write!(f, "{expression}->*"),
            Self::Single { expression, alias } => words(f, &[part(expression), clause("AS", alias.as_ref().and_then(named))]),
        }
    }
}

impl Display for Relation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        words(f, &[named(&self.name), clause("AS", self.alias.as_ref().and_then(named))])
    }
}

impl Display for Join {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let within = clause("WITHIN", self.within.as_ref());
        words(f, &[part(self.kind), part("JOIN"), part(&self.right), within, part("ON"), part(&self.on)])
    }
}

impl Display for JoinKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Inner => "INNER",
            Self::Left => "LEFT",
            Self::Right => "RIGHT",
            Self::Full => "FULL",
        })
    }
}

impl Display for Within {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let ends = [self.before_ms, self.after_ms].map(duration_to_text);
        let span = if self.before_ms == self.after_ms { part(&ends[0]) } else { bracketed(&ends) };
        words(f, &[span, clause("GRACE PERIOD", self.grace_ms.map(duration_to_text))])
    }
}

impl Display for Window {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (start, length_ms, advance_ms) = match self.kind {
            WindowKind::Tumbling { size_ms } => ("TUMBLING (SIZE ", size_ms, None),
            WindowKind::Hopping { size_ms, advance_ms } => ("HOPPING (SIZE ", size_ms, Some(advance_ms)),
            WindowKind::Session { gap_ms } => ("SESSION (", gap_ms, None),
        };
        let options = [(", ADVANCE BY", advance_ms), (", RETENTION", self.retention_ms), (", GRACE PERIOD", self.grace_ms)];
        let options: String = options.iter().filter_map(|(keyword, ms)| clause(keyword, ms.map(duration_to_text))).collect();
        write!(f, "{start}{}{options})", duration_to_text(length_ms))
    }
}

impl Display for Emit {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Changes => "CHANGES",
            Self::Final => "FINAL",
        })
    }
}
