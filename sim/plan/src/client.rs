//! The line that declares a client in a plan (the text file that describes a test run):
//! `client 2 member group=readers topics=orders`.
//!
//! The kind of a test client, such as `member` of a consumer group, decides which operations it can perform. The options on its
//! line say how its client library behaves.

use crate::arguments::Arguments;
use crate::statement::{self, Statement};

/// A program that talks to the brokers.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Client {
    /// Its number. The numbers of a plan may have gaps, so that a client keeps its number when another one is removed.
    pub id: usize,
    /// Its kind and options.
    pub kind: ClientKind,
}

choices! {
    /// How the consumers of a group share partitions.
    pub enum Sharing {
        /// Classic protocol: in a rebalance, members give up all partitions first.
        Eager "eager",
        /// Classic protocol: members keep their partitions during a rebalance (KIP-429).
        Cooperative "cooperative",
        /// Consumer protocol: the coordinator assigns partitions (KIP-848).
        Assigned "consumer",
        /// The consumer assigns itself all partitions, and only commits offsets.
        Alone "manual",
    }
}

statements! {
    /// A kind of client.
    pub enum ClientKind {
        Plain "plain" "a client that produces without idempotence, fetches, and creates topics" {
            /// It waits so long for an acknowledgement.
            timeout_us: u64 as Time "timeout" = "1s",
            /// It uses fetch sessions (KIP-227).
            has_sessions: bool as Flag "sessions" = "no",
            /// It remembers leader epochs by topic name, like librdkafka, instead of by topic id.
            has_epochs_by_name: bool as Flag "epochs-by-name" = "no",
        }
        Idempotent "idempotent" "an idempotent producer with up to five batches in flight" {
            /// It waits so long for an acknowledgement.
            timeout_us: u64 as Time "timeout" = "1s",
            /// Its first sequence number. Sequences wrap after 2147483647.
            sequence: u64 as Number "sequence" = "0",
        }
        Member "member" "a consumer of {topics} in the group {group}" {
            group: String as Word "group",
            topics: Vec<String> as Topics "topics",
            sharing: Sharing as Choice "protocol" = "eager",
            /// It has a `group.instance.id`.
            is_static: bool as Flag "static" = "no",
            /// The session timeout. With the consumer protocol, the brokers decide it.
            session_us: u64 as Time "session" = "2s",
            /// The rebalance timeout; at least the session timeout.
            rebalance_us: u64 as Time "rebalance" = "4s",
        }
        /// Two producers may have the same id. Then each fences the other when it starts.
        Transactional "transactional" "a producer with the transactional id {id}" {
            id: String as Word "id",
            /// `transaction.timeout.ms`.
            timeout_us: u64 as Time "timeout" = "2s",
            /// It speaks the protocol from before KIP-890, which does not bear late requests.
            has_old_protocol: bool as Flag "old-protocol" = "no",
        }
        ReadCommitted "read-committed" "a consumer of committed records, without a group" {}
        /// It creates the topic `_imported`. Only the simulator has this client.
        Import "import" "a program that imports a log with its offsets" {}
        Admin "admin" "an operator who changes the cluster" {}
        /// Only the simulator has the tally.
        Tally "tally" "a client of the tally, a small coordinator for tests" {}
        /// It creates the topic `_schemas`, which no other client may use. Only the simulator has this client.
        Registry "registry" "the schema registry of one broker" {
            /// It waits so long for an acknowledgement.
            timeout_us: u64 as Time "timeout" = "1s",
        }
        /// Its group sends dead letters to a topic of its own. Only the simulator has this client.
        Share "share" "a consumer of {topic} in the share group {group}" {
            group: String as Word "group",
            topic: String as Topic "topic",
            /// `share.record.lock.duration.ms`.
            lock_us: u64 as Time "lock" = "1s",
            /// `share.delivery.count.limit`.
            limit: u64 as Count "limit" = "5",
            /// `share.partition.max.record.locks`.
            locks: u64 as Count "locks" = "2000",
            /// `share.isolation.level`.
            reads_committed: bool as Flag "read-committed" = "no",
        }
        /// Its groups have no members, and names that begin with `reset.`. Only the simulator has this client.
        Resetter "resetter" "an operator who resets a share group in partition 0 of {topic}" {
            topic: String as Topic "topic",
        }
    }
}

impl Client {
    pub(crate) fn read(id: usize, name: &str, arguments: Arguments<'_>) -> Result<Client, String> {
        Ok(Client { id, kind: statement::read("kind of client", name, arguments)? })
    }

    /// Its line. `first_id` is the id of the first broker.
    #[must_use]
    pub fn write(&self, first_id: usize) -> String {
        format!("client {} {}", self.id, self.kind.write(first_id))
    }
}
