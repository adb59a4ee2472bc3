//! Lists the *members* of a log: the brokers that have a replica, and which of them vote in Raft.
//!
//! The controller decides which brokers have a replica of each log (its *members*), and numbers each new list of members with the
//! next epoch. Brokers see only lists that the controller has committed. So a broker can trust a list that another broker passes
//! on, without asking the controller. `core/decisions/2026-12-25-the-controller-decides-the-members.md` shows why changes of
//! members are safe.
//!
//! The encoded list of members is little-endian. It has a version byte (1), the epoch (u64), the Raft term in which the last
//! change of voters was completed (u64), the broker whose vote is changing (`pending`, i32, -1 for none), and the number of
//! members (u16). Each member has its broker id (i32), the epoch in which it joined (`since`, u64), the id of its broker's first
//! data folder (u64), and a byte that is 1 for a voter.
//!
//! Invariants: the members of a log (the brokers with a replica) are sorted by broker id. A broker that is gaining or losing its
//! Raft vote (`pending`) is a member, and at least one other member votes. The epoch in which a member joined is at most the
//! epoch of the list.

use crate::ids::{BrokerId, Term};
use bytes::{Buf, BufMut};

const VERSION: u8 = 1;

/// One replica of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Member {
    /// Its broker.
    pub broker: BrokerId,
    /// The epoch in which the replica began with an empty log. It tells two replicas of the same broker apart.
    pub since: u64,
    /// The id of its broker's first data folder. A broker with another first folder has lost the replica.
    pub folder: u64,
    /// Whether it votes. Otherwise it is a learner, which only copies the log.
    pub is_voter: bool,
}

impl Member {
    /// The id of no data folder: those are odd, or 0.
    pub const NO_FOLDER: u64 = 2;
}

/// All replicas of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Members {
    /// The number of changes since the log was created.
    pub epoch: u64,
    /// The term in which a leader settled the last change of the voters. No replica uses these members in an earlier term.
    pub term: Term,
    /// The broker that got or lost its vote, until a leader has settled that. No other vote changes meanwhile.
    pub pending: Option<BrokerId>,
    /// The replicas.
    pub list: Vec<Member>,
}

impl Members {
    /// The members of a new log: all vote.
    #[must_use]
    pub fn first(voters: &[BrokerId]) -> Members {
        let voter = |broker: &BrokerId| Member { broker: *broker, since: 0, folder: Member::NO_FOLDER, is_voter: true };
        let mut list: Vec<Member> = voters.iter().map(voter).collect();
        list.sort_unstable_by_key(|member| member.broker);
        Members { epoch: 0, term: Term::BIRTH, pending: None, list }
    }

    /// The replica of a broker.
    #[must_use]
    pub fn get(&self, broker: BrokerId) -> Option<&Member> {
        self.list.iter().find(|member| member.broker == broker)
    }

    /// The epoch in which the replica of a broker began.
    #[must_use]
    pub fn since(&self, broker: BrokerId) -> Option<u64> {
        self.get(broker).map(|member| member.since)
    }

    /// Whether a broker votes.
    #[must_use]
    pub fn is_voter(&self, broker: BrokerId) -> bool {
        self.get(broker).is_some_and(|member| member.is_voter)
    }

    /// Whether a broker votes both before and after the pending change.
    #[must_use]
    pub fn is_settled_voter(&self, broker: BrokerId) -> bool {
        self.is_voter(broker) && self.pending != Some(broker)
    }

    /// All brokers with a replica.
    pub fn brokers(&self) -> impl Iterator<Item = BrokerId> {
        self.list.iter().map(|member| member.broker)
    }

    /// The brokers that vote.
    pub fn voters(&self) -> impl Iterator<Item = BrokerId> {
        self.list.iter().filter(|member| member.is_voter).map(|member| member.broker)
    }

    /// The brokers that only copy the log.
    pub fn learners(&self) -> impl Iterator<Item = BrokerId> {
        self.list.iter().filter(|member| !member.is_voter).map(|member| member.broker)
    }

    /// The brokers that vote both before and after the pending change.
    pub fn settled_voters(&self) -> impl Iterator<Item = BrokerId> {
        self.voters().filter(|voter| self.pending != Some(*voter))
    }

    /// Whether this broker may have the only copy of committed entries.
    #[must_use]
    pub fn depends_on(&self, broker: BrokerId) -> bool {
        self.settled_voters().eq([broker])
    }

    /// Whether the invariants hold, and raft's messages can carry the numbers.
    #[doc(hidden)]
    pub fn is_valid(&self) -> bool {
        self.epoch <= Term::MAX.0
            && (Term::BIRTH..=Term::MAX).contains(&self.term)
            && self.list.is_sorted_by(|one, next| one.broker < next.broker)
            && self.list.iter().all(|member| (0..i32::MAX).contains(&member.broker.0) && member.since <= self.epoch)
            && self.settled_voters().next().is_some()
            && self.pending.is_none_or(|broker| self.get(broker).is_some())
    }

    #[doc(hidden)]
    pub fn encode(&self, out: &mut impl BufMut) {
        out.put_u8(VERSION);
        out.put_u64_le(self.epoch);
        out.put_u64_le(self.term.0);
        out.put_i32_le(self.pending.map_or(-1, |broker| broker.0));
        out.put_u16_le(u16::try_from(self.list.len()).expect("the number of brokers has a bound"));
        for member in &self.list {
            out.put_i32_le(member.broker.0);
            out.put_u64_le(member.since);
            out.put_u64_le(member.folder);
            out.put_u8(u8::from(member.is_voter));
        }
    }

    /// Decodes members. `None` if the bytes are none.
    pub fn decode(input: &mut impl Buf) -> Option<Members> {
        input.try_get_u8().ok().filter(|version| *version == VERSION)?;
        let (epoch, term) = (input.try_get_u64_le().ok()?, Term(input.try_get_u64_le().ok()?));
        let pending = Some(BrokerId(input.try_get_i32_le().ok()?)).filter(|broker| broker.0 >= 0);
        let mut list = Vec::new();
        for _ in 0..input.try_get_u16_le().ok()? {
            list.push(Member {
                broker: BrokerId(input.try_get_i32_le().ok()?),
                since: input.try_get_u64_le().ok()?,
                folder: input.try_get_u64_le().ok()?,
                is_voter: input.try_get_u8().ok()? == 1,
            });
        }
        Some(Members { epoch, term, pending, list }).filter(Members::is_valid)
    }
}

/// The size of a majority of so many voters.
#[must_use]
pub fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_keep_their_bytes() {
        let mut members = Members { epoch: 4, pending: Some(BrokerId(2)), ..Members::first(&[BrokerId(1), BrokerId(2)]) };
        members.list[1] = Member { broker: BrokerId(2), since: 3, folder: 77, is_voter: false };
        let mut bytes = Vec::new();
        members.encode(&mut bytes);
        crate::golden::check("members", &bytes, |mut bytes| Members::decode(&mut bytes).is_some());
        assert_eq!(Members::decode(&mut &bytes[..]), Some(members));
    }
}
