//! A target PostgreSQL with the table of items. It has transactions, the lock on the checkpoint, and a constraint.

use super::assert_no_placeholder;
use super::wire::{Executed, PostgresWire};
use crate::model::{LinkId, Rows, Server, Target};
use ottla_base::random::Random;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const IDLE_IN_TRANSACTION: Duration = Duration::from_secs(30);

#[derive(Clone, Default)]
struct Content {
    /// By group. The list of writers has the empty one.
    checkpoints: BTreeMap<Option<String>, String>,
    rows: Rows,
    effects: Vec<i64>,
}

/// The transaction that has locked the checkpoint.
struct Writer {
    link: LinkId,
    content: Content,
    heard: Duration,
}

#[derive(Default)]
pub struct Postgres {
    batch_size: u64,
    now: Duration,
    links: BTreeMap<LinkId, (PostgresWire, Vec<u8>)>,
    has_offsets_table: bool,
    committed: Content,
    /// It lacks the last commit.
    standby: Content,
    writer: Option<Writer>,
    refused: BTreeSet<i32>,
    /// The SQLSTATE of the next row.
    next_error: Option<&'static str>,
}

fn count(rows: bool) -> Executed {
    Ok((Vec::new(), format!("DONE {}", u8::from(rows))))
}

impl Postgres {
    pub fn new(batch_size: u64) -> Postgres {
        Postgres { batch_size, ..Postgres::default() }
    }

    fn execute(&mut self, link: LinkId, sql: &str, parameters: &[Option<String>]) -> Executed {
        let is_about_offsets = sql.contains("ottla_connect_offsets");
        match sql.split(' ').next().unwrap_or_default() {
            "SELECT" if sql.contains("FROM pg_class") => return Ok((self.columns(parameters[0].as_deref()), "SELECT".into())),
            "SELECT" if is_about_offsets => {
                return Ok((
                    self.committed.checkpoints.get(&parameters[0]).into_iter().map(|text| vec![text.clone()]).collect(),
                    "SELECT".into(),
                ));
            }
            "BEGIN" | "SELECT" => {}
            "CREATE" if self.has_offsets_table => return Err("42P07"),
            "CREATE" => self.has_offsets_table = true,
            "ROLLBACK" => self.roll_back(link),
            "COMMIT" => {
                let writer = self.writer.take_if(|writer| writer.link == link).expect("a commit has a checkpoint");
                self.standby = std::mem::replace(&mut self.committed, writer.content);
            }
            verb if is_about_offsets => return self.swap(link, verb, parameters),
            verb => return self.write(link, verb, parameters).inspect_err(|_| self.roll_back(link)),
        }
        count(false)
    }

    fn columns(&self, table: Option<&str>) -> Vec<Vec<String>> {
        let columns: &[(&str, &str)] = match table {
            Some("\"shop_public_items\"") => &[("id", "integer"), ("n", "bigint"), ("note", "text")],
            Some("\"ottla_connect_offsets\"") if self.has_offsets_table => &[("checkpoint", "text")],
            _ => &[],
        };
        columns.iter().map(|&(name, kind)| ["t", name, kind, "f"].map(String::from).into()).collect()
    }

    fn swap(&mut self, link: LinkId, verb: &str, parameters: &[Option<String>]) -> Executed {
        if self.writer.is_some() {
            return Err("55P03");
        }
        let stored = &self.committed.checkpoints.get(&parameters[0]).cloned();
        let matches = stored.is_some() == (verb == "UPDATE") && parameters.get(3).is_none_or(|expected| expected == stored);
        if matches {
            let mut content = self.committed.clone();
            content.checkpoints.insert(parameters[0].clone(), parameters[2].clone().expect("a text"));
            self.writer = Some(Writer { link, content, heard: self.now });
        }
        count(matches)
    }

    fn write(&mut self, link: LinkId, verb: &str, parameters: &[Option<String>]) -> Executed {
        self.next_error.take().map_or(Ok(()), Err)?;
        let writer = self.writer.as_mut().filter(|writer| writer.link == link).expect("rows follow the checkpoint");
        writer.heard = self.now;
        let number = |index: usize| parameters[index].as_ref().and_then(|text| text.parse::<i64>().ok()).expect("a number");
        let (id, Content { rows, effects, .. }) = (number(0) as i32, &mut writer.content);
        match verb {
            "DELETE" => count(rows.remove(&id).is_some()),
            "UPDATE" if !rows.contains_key(&id) => count(false),
            _ if self.refused.contains(&id) => Err("23514"),
            _ => {
                rows.insert(id, number(1));
                effects.push(number(1));
                count(true)
            }
        }
    }

    fn roll_back(&mut self, link: LinkId) {
        self.writer.take_if(|writer| writer.link == link);
    }

    fn crash(&mut self) {
        (self.links, self.writer) = (BTreeMap::new(), None);
    }
}

impl Server for Postgres {
    fn settings(&self) -> Vec<(&'static str, String)> {
        vec![
            ("connector.class", ottla_connect_sinks::POSTGRES.name.into()),
            ("connection.url", "jdbc:postgresql://target.invalid/copy?sslmode=disable".into()),
            ("connection.username", "writer".into()),
            ("insert.mode", "upsert".into()),
            ("primary.key.mode", "record_key".into()),
            ("delete.enabled", "true".into()),
            ("batch.size", self.batch_size.to_string()),
        ]
    }

    fn tick(&mut self, now: Duration) {
        self.now = now;
        if let Some(writer) = self.writer.take_if(|writer| now > writer.heard + IDLE_IN_TRANSACTION) {
            self.close(writer.link);
        }
    }

    fn accept(&mut self, link: LinkId) {
        self.links.insert(link, Default::default());
    }

    fn receive(&mut self, link: LinkId, bytes: &[u8]) {
        assert_no_placeholder(bytes);
        if let Some((mut wire, mut out)) = self.links.remove(&link) {
            out.extend(wire.answer(bytes, &mut |sql, parameters| self.execute(link, sql, parameters)));
            self.links.insert(link, (wire, out));
        }
    }

    fn send(&mut self, link: LinkId) -> Option<Vec<u8>> {
        self.links.get_mut(&link).map(|(_, out)| std::mem::take(out))
    }

    fn close(&mut self, link: LinkId) {
        self.links.remove(&link);
        self.roll_back(link);
    }

    fn disturb(&mut self, random: &mut Random) -> &'static str {
        match random.below(3) {
            0 => {
                self.next_error = Some(if random.below(2) == 0 { "40P01" } else { "53100" });
                "the target database has a deadlock or a full disk"
            }
            1 if !self.standby.checkpoints.is_empty() => {
                self.crash();
                self.committed = self.standby.clone();
                "the target database loses its last commit"
            }
            _ => {
                self.crash();
                "the target database crashes"
            }
        }
    }

    fn rows(&self) -> Rows {
        self.committed.rows.clone()
    }
}

impl Target for Postgres {
    fn refuse(&mut self, ids: BTreeSet<i32>) {
        self.refused = ids;
        self.standby = self.committed.clone();
    }

    fn effects(&self) -> Vec<i64> {
        self.committed.effects.clone()
    }
}
