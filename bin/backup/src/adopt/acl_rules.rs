//! Decides what an adoption does about an ACL that only one of the two clusters has.
//!
//! Topics may move in stages, and Ottla's users change ACLs too. Where the command can't tell a new right from a revoked one, it
//! changes nothing, and `finish` asks the user.

use ottla_core::security::{Acl, PatternType, Permission, ResourceType, WILDCARD};
use std::collections::BTreeSet;
use std::net::IpAddr;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Verdict {
    /// Ottla becomes like the source.
    Follow,
    /// The ACL is Ottla's affair.
    Leave,
    Ask,
}

/// Ottla's topics, as far as they matter for ACLs.
#[derive(Debug, Default)]
pub(super) struct Stage {
    pub followed: BTreeSet<String>,
    /// The copies whose originals are gone.
    pub stopped: BTreeSet<String>,
    pub open: BTreeSet<String>,
    /// Whether an open topic may have come from the source. Its clients then use Ottla's ACLs.
    pub is_later: bool,
}

/// Whether Ottla takes it. Kafka also stores ACLs with host names, which never apply.
pub(super) fn is_portable(acl: &Acl) -> bool {
    acl.host == WILDCARD || acl.host.parse::<IpAddr>().is_ok()
}

pub(super) fn covers(acl: &Acl, topics: &BTreeSet<String>) -> bool {
    let is_for_all = acl.pattern == PatternType::Literal && acl.name == WILDCARD;
    let nearest = if is_for_all { topics.first() } else { topics.range::<String, _>(&acl.name..).next() };
    acl.resource_type == ResourceType::Topic && nearest.is_some_and(|name| acl.covers(name))
}

impl Stage {
    fn is_only_about_open_topics(&self, acl: &Acl) -> bool {
        covers(acl, &self.open) && !covers(acl, &self.followed)
    }

    /// Whether the clients of both clusters may depend on it.
    fn is_shared(&self, acl: &Acl) -> bool {
        self.is_later && (acl.resource_type != ResourceType::Topic || covers(acl, &self.open))
    }

    /// Only the source has it.
    pub(super) fn of_missing(&self, acl: &Acl) -> Verdict {
        match acl.permission {
            _ if !is_portable(acl) => Verdict::Ask,
            Permission::Allow if self.is_only_about_open_topics(acl) => Verdict::Leave,
            Permission::Allow if self.is_shared(acl) => Verdict::Ask,
            Permission::Allow | Permission::Deny => Verdict::Follow,
        }
    }

    /// Only Ottla has it. `is_revoked` says that the command has seen it at the source.
    pub(super) fn of_further(&self, acl: &Acl, is_revoked: bool) -> Verdict {
        let follows = is_revoked && !self.is_shared(acl);
        match acl.permission {
            Permission::Deny if follows && !covers(acl, &self.open) && !covers(acl, &self.stopped) => Verdict::Follow,
            Permission::Deny => Verdict::Leave,
            Permission::Allow if self.is_only_about_open_topics(acl) => Verdict::Leave,
            Permission::Allow if follows => Verdict::Follow,
            Permission::Allow => Verdict::Ask,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Ask, Follow, Leave};
    use super::*;

    #[test]
    fn no_verdict_gives_a_right_on_a_topic_that_has_moved() {
        let [followed, stopped, open] = ["new", "gone", "pay.eu"].map(|name| [name.to_owned()].into());
        let stage = Stage { followed, stopped, open, is_later: true };
        // If only the source has it; if the source has revoked it; if Ottla has it for an unknown reason.
        for (line, verdicts) in [
            ("ALLOW * TOPIC LITERAL new", [Follow, Follow, Ask]),
            ("DENY * TOPIC LITERAL new", [Follow, Follow, Leave]),
            ("ALLOW * TOPIC LITERAL pay.eu", [Leave, Leave, Leave]),
            ("ALLOW * TOPIC PREFIXED pay.", [Leave, Leave, Leave]),
            ("ALLOW * TOPIC LITERAL pay.", [Follow, Follow, Ask]),
            ("DENY * TOPIC LITERAL pay.eu", [Follow, Leave, Leave]),
            ("DENY * TOPIC LITERAL gone", [Follow, Leave, Leave]),
            ("ALLOW * TOPIC LITERAL *", [Ask, Ask, Ask]),
            ("ALLOW * GROUP LITERAL new", [Ask, Ask, Ask]),
            ("DENY * GROUP LITERAL new", [Follow, Leave, Leave]),
            ("DENY example.com TOPIC LITERAL new", [Ask, Follow, Leave]),
        ] {
            let it: Vec<_> = line.split(' ').collect();
            let acl = crate::access::acl_of(&[it[0], "User:a", it[1], "READ", it[2], it[3], it[4]].map(str::to_owned)).unwrap();
            assert_eq!([stage.of_missing(&acl), stage.of_further(&acl, true), stage.of_further(&acl, false)], verdicts, "{line}");
        }
    }
}
