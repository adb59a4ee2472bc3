//! [`Rig`] runs a transaction coordinator in tests, for the transactional ids of one partition of `__transaction_state`.

use super::{Answer, Ask, Ending, Producer, Question, Transaction, Transactions};
use crate::coordinator::rig;
use crate::protocol::{ErrorCode, Text};
use core::ops::{Deref, DerefMut};

/// The transactional id in most tests.
pub const ID: &str = "tx";

/// A coordinator of transactions, and everything around it.
pub struct Rig {
    rig: rig::Rig<Transactions>,
    /// Transactions whose partitions need markers.
    pub endings: Vec<Ending>,
    /// The next new producer id.
    fresh: i64,
}

impl Deref for Rig {
    type Target = rig::Rig<Transactions>;

    fn deref(&self) -> &rig::Rig<Transactions> {
        &self.rig
    }
}

impl DerefMut for Rig {
    fn deref_mut(&mut self) -> &mut rig::Rig<Transactions> {
        &mut self.rig
    }
}

impl Rig {
    /// An empty log, and the topic `orders` with three partitions.
    pub fn new(settings: &[(&str, &str)]) -> Rig {
        let mut rig = rig::Rig::new(settings);
        rig.world.create_topic("orders", 3);
        Rig { rig, endings: Vec::new(), fresh: 1_000 }
    }

    /// Asks, and returns the answer. A question that may need one gets a new producer id.
    pub fn ask(&mut self, question: Question) -> Result<Answer, ErrorCode> {
        let producer_id = question.needs_producer_id().then_some(self.fresh);
        self.fresh += i64::from(producer_id.is_some());
        let request = self.rig.send(Ask { question, producer_id });
        self.note_endings();
        self.rig.answer(request).expect("it answers at once")
    }

    /// The broker has written all markers that it was asked for.
    pub fn write_markers(&mut self) {
        for Ending { transactional_id, producer, .. } in core::mem::take(&mut self.endings) {
            assert_eq!(self.ask(Question::Ended { transactional_id, producer }), Ok(Answer::Noted));
        }
    }

    /// Time passes, and timers run when they are due.
    pub fn pass(&mut self, ms: u64) {
        self.rig.pass(ms);
        self.note_endings();
    }

    /// Another broker becomes the coordinator.
    pub fn change_coordinator(&mut self) {
        self.endings.clear();
        self.rig.change_coordinator();
        self.pass(0);
    }

    /// The state of a transactional id.
    pub fn get(&self, id: &str) -> Option<&Transaction> {
        self.state().iter().find(|(known, _)| **known == *id).map(|(_, transaction)| transaction)
    }

    /// Sets the state of the transactional id, as if another program had written it.
    pub fn set(&mut self, change: impl FnOnce(&mut Transaction)) {
        let mut transaction = self.get(ID).expect("a producer has started").clone();
        change(&mut transaction);
        self.rig.load_foreign(vec![super::record::encode(&ID.into(), Some(&transaction))]);
        self.change_coordinator();
    }

    fn note_endings(&mut self) {
        for answer in core::mem::take(&mut self.rig.for_broker) {
            let Answer::Ending(ending) = answer else { panic!("the broker did not ask for {answer:?}") };
            self.endings.push(ending);
        }
    }
}

/// The producer of [`ID`] starts.
pub fn init(former: Option<Producer>) -> Question {
    Question::Init { transactional_id: ID.into(), timeout_ms: 60_000, former }
}

/// Partitions of `orders`.
pub fn orders(numbers: &[i32]) -> Vec<(Text, i32)> {
    numbers.iter().map(|number| ("orders".into(), *number)).collect()
}
