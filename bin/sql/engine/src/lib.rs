//! Plans SQL statements and runs their operators. The engine has no clock, socket, file or thread.
//!
//! | module | job |
//! |---|---|
//! | `catalog`, `source`, `command` | streams, tables, types and queries, and the stored commands that change them |
//! | `statement` | checks a statement, and lists the topics and schemas that it needs |
//! | `select`, `plan` | turns a `SELECT` into a tree of typed steps |
//! | `properties` | what `SET` accepts |
//! | `run` | takes records through those steps |
//! | `incident` | the rows that a query skips or can't compute |
//! | `state` | the key-value interface, and the bytes behind it |
//! | `pull`, `insert` | pull queries and `INSERT … VALUES` |
//!
//! Source: ksqlDB's reference manual. The book's page about SQL statements lists the differences.

#![forbid(unsafe_code)]

mod catalog;
mod command;
mod failure;
#[doc(hidden)]
pub mod incident;
mod insert;
pub mod limits;
mod plan;
#[doc(hidden)]
pub mod properties;
mod pull;
mod record;
mod run;
mod select;
mod source;
mod state;
mod statement;

pub use catalog::{Applied, Catalog, PersistentQuery};
pub use command::{Command, Facts, Properties, TopicFacts};
pub use failure::Failure;
pub use insert::Insert;
pub use ottla_sql_language::ast::{JoinKind, SourceKind};
pub use ottla_sql_language::{Aggregate as AggregateCall, Column, TableFunction as TableCall};
pub use plan::{Aggregate, Input, Join, JoinMethod, Operator, Plan, RekeyPurpose, Step, Window, Within};
pub use pull::Pull;
pub use record::{Header, InputRecord, Output, OutputRecord, OwnedRecord, ResultRow};
pub use run::{Context, Counters, Query};
pub use source::{HeaderColumn, KeyWindow, Source, SourceField, TimestampColumn, WindowKind};
pub use state::{MemoryState, State, StateError, StateRead};
pub use statement::{Change, NewSchema, NewTopic, Planned};
