//! [`Origin`]: the value of the setting `ottla.import` during a restore, an adoption or a recovery.
//!
//! ```text
//! backup <backup's id> id=<original's id>                   a restore under the old name
//! backup <backup's id> of=<original's id>                   a restore with --as
//! adopt <original's id> <addresses> id=<original's id>      an adoption; earlier releases left the last word out
//! tiered <birth number> <topic> <generations> id=<id>       a recovery from the objects of tiered storage
//! ```
//!
//! With `id=`, the cluster gives the copy the id of its original, unless it has had that id. SQL queries go on only in such a copy.
//! If Ottla had ACLs of its own when an adoption began, `acls=<their checksum>` stands before that word.
//! In a standby, the word `standby` follows the addresses. The brokers compact such a copy.

use crate::topics::Topic;
use std::fmt;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Origin<'a> {
    Backup { backup: &'a str, original: &'a str, keeps_id: bool },
    Adoption { original: &'a str, source: &'a str, own_acls: Option<&'a str>, is_standby: bool, keeps_id: bool },
    Tiered { cluster: &'a str, topic: &'a str, generations: &'a str, id: &'a str },
}

impl Origin<'_> {
    fn parse(text: &str) -> Option<Origin<'_>> {
        match text.split(' ').collect::<Vec<_>>()[..] {
            ["backup", backup, last] => {
                last.split_once('=').map(|(word, original)| Origin::Backup { backup, original, keeps_id: word == "id" })
            }
            ["adopt", original, source, ref rest @ ..] => {
                let word = |name: &str| rest.iter().find_map(|word| word.strip_prefix(name));
                Some(Origin::Adoption {
                    original,
                    source,
                    own_acls: word("acls="),
                    is_standby: word("standby").is_some(),
                    keeps_id: word("id=").is_some(),
                })
            }
            ["tiered", cluster, topic, generations, last] => {
                last.strip_prefix("id=").map(|id| Origin::Tiered { cluster, topic, generations, id })
            }
            _ => None,
        }
    }
}

impl fmt::Display for Origin<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Origin::Backup { backup, original, keeps_id } => {
                write!(out, "backup {backup} {}={original}", if keeps_id { "id" } else { "of" })
            }
            Origin::Adoption { original, source, own_acls, is_standby, keeps_id } => {
                write!(out, "adopt {original} {source}{}", if is_standby { " standby" } else { "" })?;
                own_acls.map_or(Ok(()), |checksum| write!(out, " acls={checksum}"))?;
                if keeps_id { write!(out, " id={original}") } else { Ok(()) }
            }
            Origin::Tiered { cluster, topic, generations, id } => write!(out, "tiered {cluster} {topic} {generations} id={id}"),
        }
    }
}

impl Topic {
    /// `None` unless the topic is being restored, adopted or recovered.
    pub(crate) fn origin(&self) -> Option<Origin<'_>> {
        Origin::parse(self.import()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_stored_form_is_read_and_written_back() {
        for text in [
            "backup 1-2 id=A",
            "backup 1-2 of=A",
            "adopt A h:1,i:2 id=A",
            "adopt A h:1",
            "adopt A h:1 standby id=A",
            "adopt A h:1 acls=7f id=A",
            "tiered 0f t 4,17 id=A",
        ] {
            assert_eq!(Origin::parse(text).unwrap().to_string(), text);
        }
        assert_eq!(Origin::parse("backup 7 of=A"), Some(Origin::Backup { backup: "7", original: "A", keeps_id: false }));
        assert_eq!(Origin::parse("by hand"), None);
    }
}
