//! Names the kinds of *steps* of a broker, such as a disk write or a vote. A test can then inject a fault exactly between two
//! steps.
//!
//! A *step* is an action of a broker, such as a disk write or a vote. A test can inject a fault directly before or after a step.
//! Two steps allow a fault only after them: the start of the broker's process, and the end of an fsync. Only the simulator can
//! stop a broker exactly between two steps; tests with real brokers can't.

use std::fmt;

macro_rules! steps {
    ($($(#[$doc:meta])* $name:ident $word:literal,)*) => {
        /// A kind of step of a broker.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Step { $($(#[$doc])* $name,)* }

        impl Step {
            /// All kinds, in the order of their numbers.
            pub const ALL: [Step; [$($word),*].len()] = [$(Step::$name),*];

            /// Its word in a plan.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self { $(Step::$name => $word,)* }
            }
        }
    };
}

steps! {
    /// The process has started. This is no output.
    Start "start",
    /// The disk has completed an fsync. This is no output.
    Sync "sync",
    /// The broker writes to a segment of a log.
    Write "write",
    /// It writes to the meta log, which has the terms and votes of all logs.
    WriteMeta "write-meta",
    /// It writes another file: an index, a snapshot, a copied or a compacted segment.
    WriteFile "write-file",
    /// It reads a file, or starts a search or a compaction.
    Read "read",
    /// It creates the folder of a log.
    Create "create",
    /// It truncates a file.
    Truncate "truncate",
    /// It renames files.
    Rename "rename",
    /// It deletes files or the folder of a log.
    Remove "remove",
    /// It asks another broker for a vote, or tells it to start an election.
    Campaign "campaign",
    /// It grants or refuses a vote.
    Vote "vote",
    /// It acknowledges or refuses a leader's entries.
    Ack "ack",
    /// It sends entries or a snapshot to a follower.
    Append "append",
    /// It sends another broker a message that is not Raft's, such as a request to the controller.
    Message "message",
    /// It sends or answers a heartbeat of Raft.
    Heartbeat "heartbeat",
    /// It answers a client, or closes the client's connection.
    Reply "reply",
}

impl Step {
    /// Its place in [`Step::ALL`].
    #[must_use]
    pub const fn number(self) -> usize {
        self as usize
    }

    /// Whether it is an output. A fault can only fall before an output.
    #[must_use]
    pub fn is_output(self) -> bool {
        !matches!(self, Step::Start | Step::Sync)
    }
}

/// A set of kinds of steps. In a plan, it is a list with commas, or `any`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Steps(u32);

impl Steps {
    /// All kinds.
    pub const ANY: Steps = Steps((1 << Step::ALL.len()) - 1);

    /// Whether it has this kind.
    #[must_use]
    pub fn has(self, step: Step) -> bool {
        self.0 & (1 << step.number()) != 0
    }

    /// Adds a kind.
    pub fn add(&mut self, step: Step) {
        self.0 |= 1 << step.number();
    }

    /// Adds all kinds of another set.
    pub fn add_all(&mut self, other: Steps) {
        self.0 |= other.0;
    }

    /// Whether it has no kind.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Its kinds, in the order of their numbers.
    pub fn iter(self) -> impl Iterator<Item = Step> {
        Step::ALL.into_iter().filter(move |step| self.has(*step))
    }

    /// Reads a list such as `write,write-meta`, or `any`.
    ///
    /// # Errors
    /// A word names no kind of step.
    pub fn parse(text: &str) -> Result<Steps, String> {
        if text == "any" {
            return Ok(Steps::ANY);
        }
        let known = || Step::ALL.map(Step::word).join(", ");
        let step = |word: &str| {
            let found = Step::ALL.into_iter().find(|step| step.word() == word);
            found
                .ok_or_else(|| format!("`{word}` is no step of a broker. Write `any`, or some of these with commas: {}", known()))
        };
        text.split(',').map(step).collect()
    }
}

impl FromIterator<Step> for Steps {
    fn from_iter<I: IntoIterator<Item = Step>>(steps: I) -> Steps {
        Steps(steps.into_iter().fold(0, |bits, step| bits | (1 << step.number())))
    }
}

impl fmt::Display for Steps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Steps::ANY {
            return f.write_str("any");
        }
        f.write_str(&self.iter().map(Step::word).collect::<Vec<_>>().join(","))
    }
}
