//! The result of the checker: the anomalies that it found, and how much it compared.

use std::fmt;

macro_rules! anomalies {
    ($($variant:ident $name:literal $meaning:literal,)*) => {
        /// A kind of surprise in a history. The names up to `G1c-realtime` are Jepsen's.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Anomaly {
            $(#[doc = $meaning] $variant,)*
        }

        impl Anomaly {
            /// Every anomaly, in the order of a verdict.
            pub const ALL: &[Anomaly] = &[$(Anomaly::$variant,)*];

            /// The name in a verdict, such as `lost-write`.
            pub fn name(self) -> &'static str {
                match self {
                    $(Anomaly::$variant => $name,)*
                }
            }

            /// One sentence that explains the name.
            pub fn meaning(self) -> &'static str {
                match self {
                    $(Anomaly::$variant => $meaning,)*
                }
            }
        }
    };
}

anomalies! {
    InconsistentOffsets "inconsistent-offsets" "One offset has two different records.",
    Duplicate "duplicate" "One record is at two offsets.",
    LostWrite "lost-write" "A committed record is missing, although consumers read later ones.",
    Unseen "unseen" "No consumer read an acknowledged record.",
    G1a "G1a" "A consumer read a record of a failed send or an aborted transaction.",
    PrecommittedRead "precommitted-read" "A transaction read its own record before it committed.",
    PollSkip "poll-skip" "A consumer skipped records between two operations.",
    NonmonotonicPoll "nonmonotonic-poll" "A consumer went back between two operations.",
    NonmonotonicSend "nonmonotonic-send" "A producer's later operation wrote before its earlier one.",
    IntPollSkip "int-poll-skip" "A consumer skipped records within one operation.",
    IntNonmonotonicPoll "int-nonmonotonic-poll" "A consumer went back within one operation.",
    IntSendSkip "int-send-skip" "Other records lie between two records of one operation.",
    IntNonmonotonicSend "int-nonmonotonic-send" "The records of one operation are in the wrong order.",
    G0 "G0" "Operations wrote before each other in a cycle.",
    G0Process "G0-process" "The order of writes contradicts the order of one client's operations.",
    G0Realtime "G0-realtime" "The order of writes contradicts real time.",
    G1c "G1c" "Operations depend on each other's records in a cycle.",
    G1cProcess "G1c-process" "A read contradicts the order of one client's operations.",
    G1cRealtime "G1c-realtime" "A read contradicts real time.",
    RealtimeOrder "realtime-order" "A record lies before one that was acknowledged before it was sent.",
    GhostRead "ghost-read" "A consumer read a record that no producer sent to this partition.",
    DeletedRead "deleted-read" "A topic has a record of a deleted topic of the same name.",
    TornTransaction "torn-transaction" "Only a part of a transaction took effect.",
    GroupSkip "group-skip" "A group moved past a record that none of its members read.",
    StaleOffset "stale-offset" "A group's committed offset went back, or no client committed it.",
    ConsumedTwice "consumed-twice" "Two committed transactions of one group consumed the same record.",
    Malformed "malformed" "The history breaks its own rules, so the checker cannot trust it.",
    GroupRewind "group-rewind" "A member of a group went back without a rebalance, or to before the committed offset.",
    StaleCommit "stale-commit" "A group accepted the commit of a member whose partition had a newer owner.",
}

/// All cases of one anomaly that are allowed for the same reason, or not at all.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finding {
    /// The kind.
    pub anomaly: Anomaly,
    /// The reason why Kafka allows these cases. `None`: they break a promise.
    pub allowed: Option<&'static str>,
    /// Number of cases.
    pub count: u64,
    /// The first case, in plain English. "Operation 7" is the entry with `:index 7`.
    pub example: String,
}

/// The amount of evidence behind a verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Compared {
    /// Operations of clients that succeeded.
    pub ok: u64,
    /// Operations that failed.
    pub failed: u64,
    /// Operations with an unknown outcome.
    pub unknown: u64,
    /// Partitions.
    pub keys: u64,
    /// Records of successful operations.
    pub acknowledged: u64,
    /// Records in polls.
    pub polled: u64,
    /// Transactions that succeeded.
    pub committed: u64,
    /// Transactions that failed.
    pub aborted: u64,
    /// Offsets that groups committed.
    pub offsets_committed: u64,
    /// Committed offsets that clients fetched.
    pub offsets_fetched: u64,
    /// Operations during which a consumer got or lost partitions.
    pub rebalances: u64,
    /// Topics that clients deleted.
    pub topics_deleted: u64,
    /// Edges of the graph in which the checker looked for cycles.
    pub dependencies: u64,
}

/// The judgement of a history. `Display` writes it for a person.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Verdict {
    /// In the order of [`Anomaly::ALL`], with the allowed ones last.
    pub findings: Vec<Finding>,
    /// The evidence.
    pub compared: Compared,
}

impl Verdict {
    /// Whether no promise is broken, and the history has acknowledged and polled records to show that.
    pub fn is_valid(&self) -> bool {
        self.broken().next().is_none() && self.compared.acknowledged > 0 && self.compared.polled > 0
    }

    /// The findings that Kafka does not allow.
    pub fn broken(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.allowed.is_none())
    }

    /// Counts a case. Only the first of its kind needs its text.
    pub(crate) fn add(&mut self, anomaly: Anomaly, allowed: Option<&'static str>, example: &dyn Fn() -> String) {
        match self.findings.iter_mut().find(|finding| finding.anomaly == anomaly && finding.allowed == allowed) {
            Some(finding) => finding.count += 1,
            None => self.findings.push(Finding { anomaly, allowed, count: 1, example: example() }),
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.broken().count() {
            0 if self.is_valid() => writeln!(f, "valid: 0 anomalies")?,
            0 => writeln!(f, "UNKNOWN: the history proves nothing without acknowledged records and polled records")?,
            kinds => writeln!(f, "INVALID: {kinds} kind(s) of anomalies")?,
        }
        for Finding { anomaly, allowed, count, example } in &self.findings {
            match allowed {
                None => writeln!(f, "  {} ({count}): {}\n    {example}", anomaly.name(), anomaly.meaning())?,
                Some(reason) => writeln!(f, "  allowed: {} ({count}), because {reason}", anomaly.name())?,
            }
        }
        let c = &self.compared;
        writeln!(
            f,
            "compared: {} operations ({} ok, {} failed, {} unknown)",
            c.ok + c.failed + c.unknown,
            c.ok,
            c.failed,
            c.unknown
        )?;
        writeln!(f, "  {} records acknowledged and {} polled in {} partitions", c.acknowledged, c.polled, c.keys)?;
        writeln!(f, "  {} transactions committed and {} aborted", c.committed, c.aborted)?;
        writeln!(
            f,
            "  {} offsets committed and {} fetched, {} rebalances",
            c.offsets_committed, c.offsets_fetched, c.rebalances
        )?;
        write!(f, "  {} topics deleted, {} dependencies between operations", c.topics_deleted, c.dependencies)
    }
}
