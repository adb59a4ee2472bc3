//! Statements.

#![expect(missing_docs, reason = "the syntax above each item names its fields")]

use super::{Expression, Name, Query, TypeName};
use crate::{Position, Value};

/// One statement. `==` compares only `kind`.
#[derive(Clone, Debug)]
pub struct Statement {
    pub kind: StatementKind,
    pub position: Position,
    /// The text from the first word to the semicolon, with variables replaced.
    pub text: String,
}

impl PartialEq for Statement {
    fn eq(&self, other: &Self) -> bool {
        self.kind == other.kind
    }
}

/// All statements of the dialect.
#[derive(Clone, Debug, PartialEq)]
pub enum StatementKind {
    /// `SELECT …`: a push query if it has `EMIT`, else a pull query.
    Query(Box<Query>),
    CreateSource(CreateSource),
    CreateAs(CreateAs),
    InsertInto(InsertInto),
    /// `INSERT INTO target [(columns)] VALUES (values)`
    InsertValues(RowValues),
    /// `ALTER STREAM|TABLE name ADD [COLUMN] column type, …`
    Alter {
        kind: SourceKind,
        name: Name,
        columns: Vec<ColumnDefinition>,
    },
    /// `DROP STREAM|TABLE [IF EXISTS] name [DELETE TOPIC]`
    Drop {
        kind: SourceKind,
        name: Name,
        if_exists: bool,
        delete_topic: bool,
    },
    /// `CREATE TYPE [IF NOT EXISTS] name AS definition`
    CreateType {
        name: Name,
        definition: TypeName,
        if_not_exists: bool,
    },
    /// `DROP TYPE [IF EXISTS] name`
    DropType {
        name: Name,
        if_exists: bool,
    },
    /// `SHOW|LIST listing [EXTENDED]`
    Show {
        listing: Listing,
        extended: bool,
    },
    /// `DESCRIBE name [EXTENDED]`
    Describe {
        name: Name,
        extended: bool,
    },
    /// `DESCRIBE STREAMS|TABLES [EXTENDED]`
    DescribeAll {
        kind: SourceKind,
        extended: bool,
    },
    /// `DESCRIBE FUNCTION name`
    DescribeFunction(Name),
    /// `EXPLAIN statement`, of a statement with a query.
    Explain(Box<Statement>),
    /// `EXPLAIN query_id`
    ExplainQuery(Name),
    Print(Print),
    /// `PAUSE query_id`; `None` is `ALL`.
    Pause(Option<Name>),
    /// `RESUME query_id`; `None` is `ALL`.
    Resume(Option<Name>),
    /// `TERMINATE query_id`; `None` is `ALL`.
    Terminate(Option<Name>),
    /// `SET 'name' = 'value'`. The name keeps its case.
    Set {
        name: Name,
        value: String,
    },
    /// `UNSET 'name'`
    Unset(Name),
    /// `DEFINE name = 'value'`. The name keeps its case.
    Define {
        name: Name,
        value: String,
    },
    /// `UNDEFINE name`
    Undefine(Name),
    /// `RUN SCRIPT 'path'`
    RunScript(String),
    Assert(Assertion),
    #[doc(hidden)]
    Connector(ConnectorStatement),
}

/// A statement for a worker of Kafka Connect.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq)]
pub enum ConnectorStatement {
    /// `CREATE SOURCE|SINK CONNECTOR [IF NOT EXISTS] name WITH (settings)`. Settings keep their case, and may have passwords.
    Create { kind: ConnectorKind, name: Name, if_not_exists: bool, settings: Vec<(Name, String)> },
    /// `DROP CONNECTOR [IF EXISTS] name`
    Drop { name: Name, if_exists: bool },
    /// `DESCRIBE CONNECTOR name`
    Describe(Name),
    /// `SHOW|LIST [SOURCE|SINK] CONNECTORS`
    List(Option<ConnectorKind>),
    /// `SHOW|LIST CONNECTOR PLUGINS`
    Plugins,
}

/// `SOURCE` or `SINK`, which `Display` prints.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectorKind {
    Source,
    Sink,
}

/// `STREAM` or `TABLE`, which `Display` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SourceKind {
    Stream,
    Table,
}

/// `CREATE [OR REPLACE] [SOURCE] STREAM|TABLE [IF NOT EXISTS] name [(columns)] [WITH (properties)]`
#[derive(Clone, Debug, PartialEq)]
pub struct CreateSource {
    pub kind: SourceKind,
    pub name: Name,
    pub or_replace: bool,
    pub is_source: bool,
    pub if_not_exists: bool,
    pub columns: Vec<ColumnDefinition>,
    pub properties: Vec<Property>,
}

/// `CREATE [OR REPLACE] STREAM|TABLE [IF NOT EXISTS] name [WITH (properties)] AS query`
#[derive(Clone, Debug, PartialEq)]
pub struct CreateAs {
    pub kind: SourceKind,
    pub name: Name,
    pub or_replace: bool,
    pub if_not_exists: bool,
    pub properties: Vec<Property>,
    pub query: Box<Query>,
}

/// `INSERT INTO target [WITH (properties)] query`
#[derive(Clone, Debug, PartialEq)]
pub struct InsertInto {
    pub target: Name,
    pub properties: Vec<Property>,
    pub query: Box<Query>,
}

/// One row of a stream or table. `columns` is empty, or as long as `values`.
#[derive(Clone, Debug, PartialEq)]
pub struct RowValues {
    pub target: Name,
    pub columns: Vec<Name>,
    pub values: Vec<Expression>,
}

/// `name type [constraint]`
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnDefinition {
    pub name: Name,
    pub type_name: TypeName,
    pub constraint: Option<Constraint>,
}

/// `KEY`, `PRIMARY KEY`, `HEADERS` or `HEADER('key')`
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Constraint {
    Key,
    PrimaryKey,
    Headers,
    Header(String),
}

/// `name = literal`. The name is in upper case, and unique in its clause.
#[derive(Clone, Debug, PartialEq)]
pub struct Property {
    pub name: Name,
    pub value: Value,
}

/// The word after `SHOW`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listing {
    Streams,
    Tables,
    Topics,
    AllTopics,
    Queries,
    Functions,
    Types,
    Properties,
    Variables,
}

/// `PRINT topic [FROM BEGINNING] [INTERVAL|SAMPLE interval] [LIMIT limit]`. The topic keeps its case, and the interval is above 0.
#[derive(Clone, Debug, PartialEq)]
pub struct Print {
    pub topic: Name,
    pub from_beginning: bool,
    pub interval: Option<u64>,
    pub limit: Option<u64>,
}

/// The part after `ASSERT`. A server checks topics and schemas; a test checks the others.
#[derive(Clone, Debug, PartialEq)]
pub enum Assertion {
    /// `[NOT EXISTS] TOPIC topic [WITH (properties)] [TIMEOUT duration]`. The topic keeps its case.
    Topic { exists: bool, topic: Name, properties: Vec<Property>, timeout_ms: Option<i64> },
    /// `[NOT EXISTS] SCHEMA [SUBJECT subject] [ID id] [TIMEOUT duration]`
    Schema { exists: bool, subject: Option<String>, id: Option<i32>, timeout_ms: Option<i64> },
    /// `VALUES target [(columns)] VALUES (values)`
    Values(RowValues),
    /// `NULL VALUES target [(columns)] KEY (values)`
    Tombstone(RowValues),
    /// `STREAM|TABLE name [(columns)] [WITH (properties)]`
    Source(CreateSource),
}
