//! Answers the source's statements. It knows a query by the name in its comment; the lanes run the SQL on real servers.

use super::wire::{TABLE, lsn_text};
use super::{Connection, Postgres, Slot, State};
use crate::model::LinkId;

/// Rows, or nothing yet, or an error's code and text.
type Outcome = Result<Option<Vec<String>>, (&'static str, &'static str)>;

impl Postgres {
    pub(super) fn run(&mut self, link: LinkId, connection: &mut Connection, sql: &str) -> Outcome {
        let fixed = |rows: &[&str]| rows.iter().map(|row| row.to_string()).collect();
        let end = lsn_text(self.log.end);
        Ok(Some(match sql.trim_start_matches("/* ").split(' ').next().unwrap() {
            "SET" | "BEGIN" | "LOCK" => Vec::new(),
            "IDENTIFY_SYSTEM" => vec![format!("7001|{}|{end}|shop", self.forks.len() + 1)],
            "TIMELINE_HISTORY" => {
                let lines =
                    (1..).zip(&self.forks).map(|(timeline, fork)| format!("{timeline}\t{}\tpromoted\n\n", lsn_text(*fork)));
                vec![format!("history|{}", String::from_iter(lines))]
            }
            "CREATE" if self.is_published => return Err(("42710", "the publication exists")),
            "CREATE" => {
                self.is_published = true;
                Vec::new()
            }
            "CREATE_REPLICATION_SLOT" => return self.create_slot(link, connection, sql.contains("TEMPORARY")),
            "START_REPLICATION" => return self.start_stream(link, connection, sql),
            "server" => fixed(&["18|t|f|t|t|9|f|f"]),
            "publication" => fixed(if self.is_published { &["700|t|f|t|t|t|t"] } else { &[] }),
            "published" => fixed(&[r#"["id","n","note"]|"#]),
            "list" => vec![format!("{TABLE}|public|items|f|{TABLE}")],
            "tables" => {
                vec![format!("{TABLE}|public|items|f|t|t|f|t|||{}|{TABLE}", if self.is_published { "16500" } else { "" })]
            }
            "columns" => fixed(&["id|23|-1|t|t|f|", "n|20|-1|f|t|f|", "note|25|-1|f|f|f|"]),
            "key" => fixed(&["id|integer|pg_catalog|16401|f"]),
            "types" => fixed(&["20|int8|b|0|,|0|-1|", "23|int4|b|0|,|0|-1|", "25|text|b|0|,|0|-1|"]),
            "blockers" => self.log.open.iter().map(|writer| format!("transaction {}", writer.xid)).collect(),
            "slot" => Vec::from_iter(self.slot.as_ref().map(|slot| {
                format!(
                    "t|{}|{}||f|0|{end}",
                    if slot.is_lost { "t" } else { "f" },
                    slot.confirmed.map(lsn_text).unwrap_or_default()
                )
            })),
            "drop" => {
                self.slot.take_if(|slot| slot.is_lost);
                Vec::new()
            }
            "unchanged" => {
                connection.has_lock = true;
                fixed(if connection.snapshot > self.rewritten { &["t"] } else { &["f"] })
            }
            "copy" => self.page(connection.snapshot, sql),
            _ => panic!("the model does not know {sql}"),
        }))
    }

    fn create_slot(&mut self, link: LinkId, connection: &mut Connection, is_temporary: bool) -> Outcome {
        assert!(self.is_published, "a slot can't decode the log from before its publication");
        if !is_temporary {
            if self.slot.is_some() {
                return Err(("42710", "the slot exists"));
            }
            self.slot = Some(Slot { holder: Some(link), ..Slot::default() });
        }
        connection.state = State::Creating { is_temporary, last_xid: self.log.last_xid };
        Ok(None)
    }

    fn start_stream(&mut self, link: LinkId, connection: &mut Connection, sql: &str) -> Outcome {
        let slot = self.slot.as_mut().ok_or(("42704", "the slot does not exist"))?;
        if slot.is_lost {
            return Err(("55000", "can no longer get changes from the slot"));
        }
        if *slot.holder.get_or_insert(link) != link {
            return Err(("55006", "the slot is active"));
        }
        let asked = u64::from_str_radix(between(sql, "LOGICAL 0/", ' ').unwrap(), 16).unwrap();
        let confirmed = slot.confirmed.unwrap();
        connection.output.message(b'W', &[0; 3]);
        connection.output.keepalive(confirmed);
        // PostgreSQL passes over a gap without an error.
        connection.state = State::Streaming { sent: asked.max(confirmed), has_described: false };
        Ok(None)
    }

    /// A table that was rewritten after the snapshot looks empty.
    fn page(&self, snapshot: u64, sql: &str) -> Vec<String> {
        let after = between(sql, "> ('", '\'').map_or(0, |id| id.parse().unwrap());
        let limit = if snapshot > self.rewritten { between(sql, "LIMIT ", ' ').unwrap().parse().unwrap() } else { 0 };
        self.log.rows_at(snapshot).range(after + 1..).take(limit).map(|(id, n)| format!("{id}|{n}||{id}")).collect()
    }
}

fn between<'a>(text: &'a str, start: &str, end: char) -> Option<&'a str> {
    text.split_once(start)?.1.split(end).next()
}
