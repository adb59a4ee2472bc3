//! Lists the kinds of messages that brokers exchange in addition to Raft's messages.

/// The module that handles a message. The numbers are part of the protocol between brokers and never change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MessageKind {
    /// The controller: requests, answers and heartbeats.
    Controller = 1,
    /// The table of partition leaders.
    Leaders = 2,
    /// Elections of preferred leaders.
    Elections = 3,
    /// Snapshots of logs.
    Copy = 4,
    /// Questions of a broker that lost its disk.
    Recall = 5,
    /// The lag of consumer groups.
    GroupLag = 6,
    /// The markers that end transactions.
    Markers = 7,
    /// Questions of partitions' leaders whether they may append to a transaction (KIP-890).
    Verification = 8,
    /// Whether a broker knows Compact entries.
    Compaction = 9,
    /// The members of a log.
    Members = 10,
    /// Questions of a broker that looks for the controller, or that stops.
    Joining = 11,
    /// The sizes of partitions, for the balancer.
    Sizes = 12,
    /// Unclean elections that a client asks for.
    UncleanElections = 13,
    /// The replicas of the sender whose data folder has failed.
    Offline = 14,
    /// Idle partitions that sleep, and the signs of life that replace their heartbeats.
    Sleep = 15,
    /// Bytes that are damaged on the disk of a replica.
    Repair = 40,
    /// The log start of a leader, for a follower whose disk is full.
    LogStart = 41,
    /// The state, lag and dead letters of share groups.
    Share = 50,
}

impl MessageKind {
    /// Its number in a frame.
    #[must_use]
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// The kind of a received message. `None` for a kind of a later version; the broker ignores it.
    #[must_use]
    pub fn of(number: u8) -> Option<MessageKind> {
        use MessageKind::{
            Compaction, Controller, Copy, Elections, GroupLag, Joining, Leaders, Markers, Members, Offline, Recall, Sizes, Sleep,
            UncleanElections, Verification,
        };
        [
            Controller,
            Leaders,
            Elections,
            Copy,
            Recall,
            GroupLag,
            Markers,
            Verification,
            Compaction,
            Members,
            Joining,
            Sizes,
            UncleanElections,
            Offline,
            MessageKind::Share,
            MessageKind::LogStart,
            Sleep,
            MessageKind::Repair,
        ]
        .into_iter()
        .find(|kind| kind.number() == number)
    }
}
