//! [`Replica`]: the state of one replica after a pass of its broker's main loop, and sentences that describe the changes to a
//! person.

use super::journal::Kind;
use super::names::{broker, brokers, node_of, offsets};
use ottla_core::Broker;
use ottla_core::ids::LogId;
use ottla_core::log::ReplicaLog;
use ottla_core::raft::{LogView, Role};

/// One replica, as its broker sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Replica {
    pub(crate) view: LogView,
    /// The offset after the last record that is fsynced.
    pub(crate) durable_end: i64,
    /// The places of the brokers that vote.
    pub(crate) voters: Vec<usize>,
}

impl Replica {
    /// `log` is missing while a snapshot replaces it.
    pub(crate) fn of(view: LogView, log: Option<&ReplicaLog>, owner: &Broker) -> Replica {
        let durable_end = log.map_or(view.log_start, |log| log.offset_end_at(view.persisted.min(log.last_index())));
        let voters = owner.members(view.log_id).into_iter().flat_map(|members| members.voters()).map(node_of).collect();
        Replica { view, durable_end: durable_end.0, voters }
    }

    pub(crate) fn role(&self) -> &'static str {
        match self.view.role {
            Role::Follower => "follower",
            Role::PreCandidate => "pre-candidate",
            Role::Candidate => "candidate",
            Role::Leader => "leader",
        }
    }

    /// The changes since `before`, each as the sentence after the broker's name.
    pub(crate) fn news(&self, before: &Replica, log: Option<&ReplicaLog>, name: &str) -> Vec<(Kind, String)> {
        let (old, new) = (&before.view, &self.view);
        let mut news = Vec::new();
        if (old.role, old.term, old.leader) != (new.role, new.term, new.leader) {
            news.push(self.standing(old.role, name));
        }
        let is_replaced = |log: &ReplicaLog| old.last_index >= log.first_index() && log.term(old.last_index) != old.last_term;
        if new.last_index < old.last_index || log.is_some_and(is_replaced) {
            news.push((Kind::Log, format!("truncates {name}: the log end was {}, and is {}", old.log_end, new.log_end)));
        } else if new.log_end > old.log_end {
            news.push((Kind::Append, format!("appends {} to {name}", offsets(old.log_end.0, new.log_end.0))));
        }
        if new.high_watermark != old.high_watermark {
            let verb = if new.role == Role::Leader { "commits" } else { "learns the commit of" };
            let range = offsets(old.high_watermark.0, new.high_watermark.0);
            news.push((Kind::Commit, format!("{verb} {range} of {name}: the high watermark is {}", new.high_watermark)));
        } else if new.commit > old.commit && new.log_id == LogId::CONTROLLER {
            news.push((Kind::Commit, format!("applies {name} up to index {}", new.commit)));
        }
        if new.log_start != old.log_start {
            news.push((Kind::Log, format!("moves the start of {name} to offset {}", new.log_start)));
        }
        if self.voters != before.voters {
            news.push((Kind::Log, format!("takes {} as the voters of {name}", brokers(&self.voters))));
        }
        news
    }

    /// The sentence for a replica that is new.
    pub(crate) fn birth(&self, name: &str) -> (Kind, String) {
        match self.view.role {
            Role::Leader => self.standing(Role::Follower, name),
            Role::Follower | Role::PreCandidate | Role::Candidate => {
                (Kind::Log, format!("opens its replica of {name}: term {}, log end {}", self.view.term, self.view.log_end))
            }
        }
    }

    fn standing(&self, role_before: Role, name: &str) -> (Kind, String) {
        let term = self.view.term;
        match (self.view.role, self.view.leader) {
            (Role::Leader, _) => (Kind::Leader, format!("becomes the leader of {name} in term {term}")),
            (Role::PreCandidate, _) => (Kind::Vote, format!("misses a leader of {name}, and begins a pre-vote")),
            (Role::Candidate, _) => (Kind::Vote, format!("becomes a candidate for {name} in term {term}")),
            (Role::Follower, _) if role_before == Role::Leader => {
                (Kind::Leader, format!("steps down as the leader of {name}, and is in term {term}"))
            }
            (Role::Follower, Some(leader)) => (Kind::Vote, format!("follows {} in {name}, term {term}", broker(node_of(leader)))),
            (Role::Follower, None) => (Kind::Vote, format!("waits for a leader of {name} in term {term}")),
        }
    }
}
