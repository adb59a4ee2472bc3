//! [`Job`]: the settings and statements that run one query on Flink.

use crate::settings::{HIDDEN, is_secret};
use crate::syntax::quote;
use ottla_sql_engine::{Plan, Properties};
use std::collections::BTreeMap;
use std::fmt;

/// A translated query. It displays as Flink's SQL, without secrets.
#[derive(Clone)]
pub struct Job {
    pub(crate) name: String,
    pub(crate) config: BTreeMap<String, String>,
    pub(crate) tables: Vec<Table>,
    pub(crate) insert: String,
}

/// A persistent query to translate.
pub struct Request<'a> {
    /// The name of the job and of its consumer group, and the prefix of its transactional ids.
    pub name: &'a str,
    /// The query's plan.
    pub plan: &'a Plan,
    /// The first offset of each partition of each of the plan's inputs. Without one, the job reads the partition from its start.
    pub offsets: &'a [Vec<i64>],
    /// The query's properties, over the server's defaults.
    pub properties: &'a Properties,
}

/// A topic as a table of Flink.
#[derive(Clone)]
pub struct Table {
    pub name: String,
    pub columns: Vec<String>,
    pub options: BTreeMap<String, String>,
}

impl Table {
    /// The statement for the gateway, with secrets.
    pub fn statement(&self) -> String {
        self.written(assignment)
    }

    fn written(&self, write: fn(&str, &str) -> String) -> String {
        let options: Vec<_> = self.options.iter().map(|(name, value)| write(name, value)).collect();
        format!(
            "CREATE TEMPORARY TABLE {} (\n  {}\n) WITH (\n  {}\n)",
            self.name,
            self.columns.join(",\n  "),
            options.join(",\n  ")
        )
    }
}

impl fmt::Display for Job {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.config.iter().try_for_each(|(name, value)| writeln!(out, "SET {};", shown_assignment(name, value)))?;
        self.tables.iter().try_for_each(|table| writeln!(out, "{};", table.written(shown_assignment)))?;
        writeln!(out, "{};", self.insert)
    }
}

fn assignment(name: &str, value: &str) -> String {
    format!("{} = {}", quote(name), quote(value))
}

fn shown_assignment(name: &str, value: &str) -> String {
    assignment(name, if is_secret(name) { HIDDEN } else { value })
}
