//! [`Rig`] runs a group coordinator in tests, for the groups of one partition of `__consumer_offsets`.

use super::{Answer, Ask, Client, Groups, Question, Record};
use crate::coordinator::rig;
use crate::protocol::Bytes;

/// A coordinator of groups, and everything around it.
pub type Rig = rig::Rig<Groups>;

impl Rig {
    /// A client asks. Returns the number of its request.
    pub fn ask(&mut self, version: i16, question: Question) -> u64 {
        let client =
            Client { version, id: Some(Bytes::from_static(b"client")), address: Some([10, 0, 0, 1].into()), requester: None };
        self.send(Ask { client, question })
    }

    /// A client asks and gets its answer at once.
    pub fn call(&mut self, version: i16, question: Question) -> Answer {
        let request = self.ask(version, question);
        self.answer(request).expect("the answer comes at once").expect("no error of the coordinator")
    }

    /// Records since the last call.
    pub fn written(&mut self) -> Vec<Record> {
        self.written_bytes().iter().map(|record| Record::decode(record).expect("a record of its own")).collect()
    }

    /// The type and the value of each record since the last call, the value in hexadecimal digits.
    pub fn written_hex(&mut self) -> Vec<(u8, String)> {
        let hex = |value: Vec<u8>| value.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
        self.written_bytes().into_iter().map(|record| (record.key[1], hex(record.value.unwrap_or_default()))).collect()
    }

    /// The state that the records add up to.
    pub fn groups(&self) -> &Groups {
        self.state()
    }
}
