//! The types of a history: the recorded calls of Kafka clients, such as sends and polls, and their results.
//!
//! A *process* (Jepsen's word for one client) performs one operation at a time. The recorded history has one entry for the call
//! and one for its result, all in the order of real time. A call without a result counts as [`Type::Info`]: its outcome is
//! unknown.
//!
//! The recorded operations follow the format of Jepsen's Kafka workload (`jepsen.tests.kafka`). The mark "(ours)" in this file
//! means that Ottla added an operation or field, under a name that Jepsen's checker ignores.

/// A partition. A topic that is deleted and created again gets other keys.
pub type Key = u64;
/// An offset in a partition.
pub type Offset = i64;
/// The content of a record. No two sends to one key have the same value.
pub type Value = u64;

/// All operations of a run, in the order of real time. `Display` writes EDN, and [`History::parse`] reads it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct History {
    /// The position of an operation is its `:index`.
    pub ops: Vec<Op>,
}

impl History {
    /// Adds the operations of another history of the same run, by time. Operations of equal time keep their order.
    pub fn merge(&mut self, other: History) {
        self.ops.extend(other.ops);
        self.ops.sort_by_key(|op| op.time_ns);
    }
}

/// The invocation or the completion of an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Op {
    /// Nanoseconds since the start of the run.
    pub time_ns: u64,
    /// The client, or the nemesis.
    pub process: Process,
    /// Invocation, or the outcome.
    pub kind: Type,
    /// Jepsen's `:f` and `:value`.
    pub action: Action,
    /// Most operations have none.
    pub details: Option<Box<Details>>,
}

impl Op {
    /// An operation of a client.
    pub fn new(time_ns: u64, process: u64, kind: Type, action: Action) -> Op {
        Op { time_ns, process: Process::Client(process), kind, action, details: None }
    }

    /// A fault begins or ends. `name` becomes a keyword, such as `kill`.
    pub fn nemesis(time_ns: u64, name: &str, text: &str) -> Op {
        let action = Action::Other { name: name.into(), text: text.into() };
        Op { time_ns, process: Process::Nemesis, kind: Type::Info, action, details: None }
    }

    /// The same operation with these details.
    pub fn with(mut self, details: Details) -> Op {
        self.details = (details != NO_DETAILS).then(|| Box::new(details));
        self
    }

    /// The details; empty ones if it has none.
    pub fn details(&self) -> &Details {
        static NONE: Details = NO_DETAILS;
        self.details.as_deref().unwrap_or(&NONE)
    }
}

/// The performer of an operation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Process {
    /// A producer and a consumer. After an unknown outcome, a client takes another number.
    Client(u64),
    /// The source of faults. The checker ignores its operations.
    Nemesis,
}

/// Jepsen's `:type`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Type {
    /// The operation begins.
    Invoke,
    /// The operation has happened.
    Ok,
    /// The operation has not happened and never will.
    Fail,
    /// The outcome is unknown. The operation may still happen later.
    Info,
}

/// The kind of an operation, with its arguments and results.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    /// `:send`: a producer sends records with acks=all. The checker does not expect them to be atomic.
    Send(Vec<Step>),
    /// `:poll`: a consumer with `read_committed` polls.
    Poll(Vec<Step>),
    /// `:txn`: a transaction sends and polls. It commits [`Details::offsets`], too.
    Txn(Vec<Step>),
    /// `:assign`: the consumer reads these keys from now on.
    Assign(Vec<Key>),
    /// `:subscribe`: the consumer joins [`Details::group`], which shares these keys.
    Subscribe(Vec<Key>),
    /// `:commit` (ours): commits offsets of [`Details::group`].
    Commit(Vec<(Key, Offset)>),
    /// `:committed` (ours): fetches the stable offsets of [`Details::group`]; -1 stands for none.
    Committed(Vec<(Key, Offset)>),
    /// `:create-topic` (ours): [`Details::topic`] has these keys, in the order of its partitions.
    CreateTopic(Vec<Key>),
    /// `:delete-topic` (ours): deletes these keys.
    DeleteTopic(Vec<Key>),
    /// `:delete-records` (ours): a client or retention deletes the records before these offsets.
    DeleteRecords(Vec<(Key, Offset)>),
    /// `:read-to-end` (ours): the final reads have reached the end of these keys, and no transaction was open. If this process
    /// has polled a key, it began at the start of the log.
    ReadToEnd(Vec<Key>),
    /// A fault, `:crash`, or another operation that the checker ignores.
    Other {
        /// The keyword, without its colon.
        name: Box<str>,
        /// The value, as a text.
        text: Box<str>,
    },
}

/// One send or poll of an operation; Jepsen says micro-operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// `[:send key value]`, or `[:send key [offset value]]` after an acknowledgement.
    Send {
        /// The partition.
        key: Key,
        /// The record.
        value: Value,
        /// The offset in the acknowledgement.
        offset: Option<Offset>,
    },
    /// `[:poll]`, or `[:poll {key [[offset value] …]}]` with records.
    Poll(Vec<(Key, Vec<(Offset, Value)>)>),
}

/// The optional fields of an operation.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Details {
    /// `:error`: the reason of a failure or of an unknown outcome.
    pub error: String,
    /// `:rebalance-log`: the consumer got or lost these keys during the operation.
    pub rebalanced: Vec<Key>,
    /// `:seek-to-beginning?`: an assignment forgets the consumer's positions.
    pub seeks_to_beginning: bool,
    /// `:group` (ours). A group with a name starts at the earliest offset.
    pub group: String,
    /// `:offsets` (ours): a transaction commits these offsets of the group.
    pub offsets: Vec<(Key, Offset)>,
    /// `:topic` (ours).
    pub topic: String,
    /// `:retried?` (ours): the client may have repeated a request, so a copy of it may arrive after the completion.
    pub is_retried: bool,
    /// `:new-epoch?` (ours): librdkafka sent the records again under another producer epoch (its issue 4953). No broker can
    /// recognise such duplicates.
    pub has_new_epoch: bool,
    /// `:generation` (ours): a member commits keys that the group gave it for this generation, or member epoch.
    pub generation: Option<u64>,
}

const NO_DETAILS: Details = Details {
    error: String::new(),
    rebalanced: Vec::new(),
    seeks_to_beginning: false,
    group: String::new(),
    offsets: Vec::new(),
    topic: String::new(),
    is_retried: false,
    has_new_epoch: false,
    generation: None,
};
