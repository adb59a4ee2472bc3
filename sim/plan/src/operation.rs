//! One client operation in a plan (the text file that describes a test run):
//! `at 1.3s client=0 produce topic=t0 partition=1 records=3 dice=7f3a`. `dice` seeds the operation's random choices.
//!
//! A client operation in a test is an action of an application or an operator. Metadata requests, coordinator lookups, heartbeats
//! and rejoins are not operations: the client library does them by itself. A client performs its operations in order, each when
//! its time has come and the previous one has ended. No operation needs another one: a `commit` without a `join` does nothing.
//!
//! A new kind of client operation needs one more row in this file's table, and an entry in [`OperationKind::clients`]. The test
//! clients in `sim/src` and `jepsen/src/workload/client.rs` must perform it, and the book's page `plan-clients.md` must list it.

use crate::arguments::Arguments;
use crate::field::Field;
use crate::statement::{self, Statement};
use crate::time;

/// An operation, its client and its time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Operation {
    /// Microseconds from the start of the run.
    pub at: u64,
    /// The number of the client.
    pub client: usize,
    /// The kind.
    pub kind: OperationKind,
    /// The key of all further draws of this operation.
    pub dice: u64,
}

choices! {
    /// The acknowledgement that a producer waits for.
    pub enum Acks {
        /// That of a quorum.
        All "all",
        /// That of the leader.
        Leader "1",
        /// None.
        None "0",
    }
}

choices! {
    /// The offset that ListOffsets asks for.
    pub enum Which {
        /// The end of the log.
        Latest "latest",
        /// The start of the log.
        Earliest "earliest",
        /// The first record with a timestamp of 0 or more. The broker has to search for it.
        FirstOfTimes "by-time",
        /// The record with the greatest timestamp.
        Newest "max-timestamp",
        /// The start of the local log.
        EarliestLocal "earliest-local",
        /// The end of tiered storage.
        LatestTiered "latest-tiered",
        /// The next offset for tiered storage.
        EarliestPendingUpload "pending-upload",
    }
}

choices! {
    /// How a transaction ends.
    pub enum Fate {
        /// The producer commits it.
        Commit "commit",
        /// The producer aborts it.
        Abort "abort",
        /// The producer crashes. Its next transaction starts a new process.
        Crash "crash",
        /// The producer pauses for longer than the transaction's timeout, and then tries to commit.
        TimeOut "time-out",
    }
}

choices! {
    /// A kind of coordinator. Each has an internal topic.
    pub enum Coordinator {
        /// `__consumer_offsets`.
        Groups "groups",
        /// `__transaction_state`.
        Transactions "transactions",
        /// The topic of the tally.
        Tally "tally",
    }
}

choices! {
    /// The side of replication that a throttle limits.
    pub enum Side {
        /// Leaders send less.
        Leader "leader",
        /// Followers fetch less.
        Follower "follower",
    }
}

choices! {
    /// A request to the tally.
    pub enum Counting {
        /// Adds one to the count.
        Add "add",
        /// Reads the count.
        Read "read",
        /// Waits for the next addition.
        Await "await",
    }
}

statements! {
    /// A kind of operation.
    pub enum OperationKind {
        /// An idempotent producer ignores `acks`, `others` and `retries`: it repeats each batch until a quorum has it.
        Produce "produce" "writes {batches} × {records} records of {bytes} bytes to {topic}-{partition}" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
            acks: Acks as Choice "acks" = "all",
            /// A plain client sends them one by one, an idempotent producer up to five at once.
            batches: u64 as Count "batches" = "1",
            /// Records in each batch.
            records: u64 as Count "records" = "1",
            /// The size of each value; at least 8.
            bytes: u64 as Count "bytes" = "100",
            /// Each request also writes to up to so many other partitions with the same leader.
            others: u64 as Number "others" = "0",
            /// After an unknown outcome, the client sends a batch again so often.
            retries: u64 as Number "retries" = "0",
        }
        Fetch "fetch" "fetches once from its position in {topic}-{partition}" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
            /// `max.partition.fetch.bytes`.
            bytes: u64 as Count "bytes" = "20000",
            /// The request also reads up to so many other partitions with the same leader.
            others: u64 as Number "others" = "0",
            /// The client goes back to the start of the log first.
            rewinds: bool as Flag "rewind" = "no",
        }
        ListOffsets "list-offsets" "asks for the offset {which} of {topic}-{partition}" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
            which: Which as Choice "which" = "latest",
        }
        EpochEnd "epoch-end" "asks for the end of the leader epoch {back} before the present one of {topic}-{partition}" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
            back: u64 as Number "back" = "0",
        }
        /// Above 100 %, the offset is beyond the records that clients know.
        DeleteRecords "delete-records" "deletes the oldest {percent} % of the records of {topic}-{partition}" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
            percent: u64 as Number "percent" = "100",
        }
        /// A topic without such a line is created at the start of the run.
        CreateTopic "create-topic" "creates {topic}, which does not exist from the start" {
            topic: String as Topic "topic",
        }
        RecreateTopic "recreate-topic" "deletes {topic} and creates it again" {
            topic: String as Topic "topic",
        }
        Resend "resend" "sends its last five acknowledged batches of {topic}-{partition} again" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
        }
        NewEpoch "new-epoch" "writes to {topic}-{partition} with a new producer epoch, then with the old one" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
        }
        SkipSequence "skip-sequence" "sends a batch to {topic}-{partition} that leaves out sequence numbers" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
        }
        Join "join" "starts and joins its group, unless it runs already" {}
        Poll "poll" "fetches once from each of its partitions" {}
        Commit "commit" "commits its positions" {}
        CommitStale "commit-stale" "commits the positions that it had before it last lost partitions" {}
        Leave "leave" "leaves its group and ends" {}
        Crash "crash" "ends without leaving its group" {}
        Pause "pause" "pauses for {for}, and then commits as if nothing had happened" {
            us: u64 as Time "for",
        }
        Transaction "transaction" "writes to {topic}-{partition} and {others} more partitions in a transaction ({end})" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
            /// It also writes to up to so many of the following partitions. Partition 0 follows the last one.
            others: u64 as Number "others" = "0",
            /// Batches for each partition.
            batches: u64 as Count "batches" = "1",
            /// Records in each batch.
            records: u64 as Count "records" = "1",
            /// The size of each value; at least 8.
            bytes: u64 as Count "bytes" = "100",
            /// It also commits an offset of a group that has the name of the transactional id.
            has_offset: bool as Flag "offset" = "no",
            fate: Fate as Choice "end" = "commit",
        }
        Consume "consume" "fetches the committed records of {topic} again and again for {for}" {
            topic: String as Topic "topic",
            us: u64 as Time "for" = "1s",
        }
        Move "move" "moves {topic}-{partition} to the brokers {to}" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
            to: Vec<usize> as Brokers "to",
        }
        CancelMove "cancel-move" "cancels the move of {topic}-{partition}" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
        }
        MoveCoordinator "move-coordinator" "moves partition {partition} of the coordinator of {of} to the brokers {to}" {
            of: Coordinator as Choice "of" = "groups",
            partition: u64 as Number "partition" = "0",
            to: Vec<usize> as Brokers "to",
        }
        Throttle "throttle" "limits moves to {rate} bytes a second on the side of the {side}" {
            side: Side as Choice "side" = "leader",
            bytes_per_s: u64 as Count "rate" = "1000000",
        }
        AddController "add-controller" "makes broker {broker} a controller" {
            node: usize as Broker "broker",
        }
        RemoveController "remove-controller" "takes the role of a controller from broker {broker}" {
            node: usize as Broker "broker",
        }
        Drain "drain" "moves all replicas and the role of a controller off broker {broker}" {
            node: usize as Broker "broker",
        }
        ReplaceBroker "replace-broker" "drains and unregisters broker {broker}, and adds an empty one with its id" {
            node: usize as Broker "broker",
        }
        Upgrade "upgrade" "restarts broker {broker} with the present release, if it has the previous one" {
            node: usize as Broker "broker",
        }
        Finalize "finalize" "finalizes the upgrade" {}
        Count "count" "asks the tally ({how})" {
            how: Counting as Choice "how" = "add",
        }
        Register "register" "registers schema {schema} under the subject {subject}" {
            subject: String as Word "subject",
            /// Each number stands for one small Avro schema. All of them are compatible.
            schema: u64 as Number "schema" = "0",
        }
        DeleteVersion "delete-version" "deletes a version of the subject {subject}" {
            subject: String as Word "subject",
            /// 0 is the latest version.
            version: u64 as Number "version" = "0",
            /// It removes a version that is soft-deleted already.
            is_permanent: bool as Flag "permanent" = "no",
        }
        DeleteSubject "delete-subject" "deletes the subject {subject}" {
            subject: String as Word "subject",
            /// It removes a subject that is soft-deleted already.
            is_permanent: bool as Flag "permanent" = "no",
        }
        Reread "reread" "loses its state, and reads `_schemas` from its start" {}
        Work "work" "fetches and acknowledges records for {for}" {
            us: u64 as Time "for" = "1s",
        }
        Copy "copy" "imports {batches} more batches" {
            batches: u64 as Number "batches" = "1",
        }
        ResetOffsets "reset-offsets" "makes its share group start after {percent} % of the known records" {
            percent: u64 as Number "percent" = "0",
        }
        DeleteOffsets "delete-offsets" "deletes the offsets of its share group" {}
        Acquire "acquire" "fetches a few records for its share group, and keeps their locks" {}
        Tier "tier" "turns on tiered storage for {topic}, and changes its local retention" {
            topic: String as Topic "topic",
            /// `local.retention.bytes`.
            local: u64 as Number "local" = "0",
            /// The limit is `local.retention.ms` instead, until the faults end.
            is_by_age: bool as Flag "by-age" = "no",
            /// `remote.log.copy.disable`. The topic then has no local limit.
            is_paused: bool as Flag "paused" = "no",
        }
    }
}

impl OperationKind {
    /// The words of the kinds of clients that perform it.
    #[must_use]
    pub fn clients(&self) -> &'static [&'static str] {
        match self {
            Self::Produce { .. } => &["plain", "idempotent"],
            Self::Fetch { .. }
            | Self::ListOffsets { .. }
            | Self::EpochEnd { .. }
            | Self::DeleteRecords { .. }
            | Self::CreateTopic { .. }
            | Self::Tier { .. }
            | Self::RecreateTopic { .. } => &["plain"],
            Self::Resend { .. } | Self::NewEpoch { .. } | Self::SkipSequence { .. } => &["idempotent"],
            Self::Join {}
            | Self::Poll {}
            | Self::Commit {}
            | Self::CommitStale {}
            | Self::Leave {}
            | Self::Crash {}
            | Self::Pause { .. } => &["member"],
            Self::Transaction { .. } => &["transactional"],
            Self::Consume { .. } => &["read-committed"],
            Self::Move { .. }
            | Self::CancelMove { .. }
            | Self::MoveCoordinator { .. }
            | Self::Throttle { .. }
            | Self::AddController { .. }
            | Self::RemoveController { .. }
            | Self::Drain { .. }
            | Self::ReplaceBroker { .. }
            | Self::Upgrade { .. }
            | Self::Finalize {} => &["admin"],
            Self::Copy { .. } => &["import"],
            Self::Count { .. } => &["tally"],
            Self::Work { .. } => &["share", "resetter"],
            Self::ResetOffsets { .. } | Self::DeleteOffsets {} | Self::Acquire {} => &["resetter"],
            Self::Register { .. } | Self::DeleteVersion { .. } | Self::DeleteSubject { .. } | Self::Reread {} => &["registry"],
        }
    }

    /// The topic that it names, and its partition: 0 if it names none.
    #[must_use]
    pub fn place(&self) -> Option<(String, i32)> {
        let mut place = None;
        for argument in self.clone().arguments() {
            if let Field::Topic(topic) = argument.field {
                place = Some((std::mem::take(topic), 0));
            } else if let (Field::Partition(partition), Some(place)) = (argument.field, &mut place) {
                place.1 = *partition;
            }
        }
        place
    }
}

impl Operation {
    pub(crate) fn read(at: u64, client: usize, name: &str, mut arguments: Arguments<'_>) -> Result<Operation, String> {
        let mut dice = 0;
        Field::Dice(&mut dice).read(arguments.take("dice").unwrap_or("0"), 0).map_err(|why| format!("dice: {why}"))?;
        Ok(Operation { at, client, kind: statement::read("operation", name, arguments)?, dice })
    }

    /// Its line. `first_id` is the id of the first broker.
    #[must_use]
    pub fn write(&self, first_id: usize) -> String {
        let dice = if self.dice == 0 { String::new() } else { format!(" dice={:x}", self.dice) };
        format!("at {} client={} {}{dice}", time::write(self.at), self.client, self.kind.write(first_id))
    }
}
