//! Performs the sends and transactions of a test client, and records their outcomes.
//!
//! A test client records a send without an acknowledgement as `:info` (Jepsen's "outcome unknown"), whatever the error was. An
//! earlier attempt may have reached the log. The client records a transaction as `:fail` (surely not committed) only if it never
//! asked to commit it.

use super::client::{Client, Outcome, Setback};
use super::scene::RETRY_TIME_MIN;
use super::topics::{Place, offset_words, words};
use crate::Result;
use ottla_history::{Action, Details, Step, Type};
use ottla_plan::{ClientKind, Fate, Topic};
use std::time::Duration;

/// The size of one operation has bounds, whatever the plan says.
const RECORDS_MAX: u64 = 1000;
const RECORD_BYTES_MAX: u64 = 500_000;

impl Client<'_> {
    /// Sends records to one partition, all at once.
    pub fn produce(&mut self, place: &Place, records: u64, bytes: u64) -> Outcome {
        // A broker takes any sequence from a producer that it does not know. So a second batch could overtake the very first.
        if records > 1 && !self.life.written.contains(place) {
            self.produce(place, 1, bytes)?;
            return self.produce(place, records - 1, bytes);
        }
        let (places, mut steps) = self.sends(std::slice::from_ref(place), records)?;
        self.need("producer")?;
        self.record(Type::Invoke, Action::Send(steps.clone()), Details::default());
        let (began, mut details) = (self.scene.now(), Details::default());
        let sent = self.send(&places, &mut steps, bytes, &mut details);
        details.is_retried = self.scene.now() - began >= RETRY_TIME_MIN;
        details.error = sent.clone().err().unwrap_or_default();
        self.count("send records", sent.is_ok());
        if sent.is_err() {
            steps = self.scene.split_send(self.session()?.number, steps, &details);
        }
        self.record(if sent.is_ok() { Type::Ok } else { Type::Info }, Action::Send(steps), details);
        self.life.written.insert(place.clone());
        Ok(sent?)
    }

    /// Sends records to each partition in one transaction. With a `source`, the transaction also polls that topic and commits its
    /// offsets. It polls after its sends, so that it could meet its own records.
    pub fn transact(&mut self, places: &[Place], records: u64, bytes: u64, source: Option<&Topic>, fate: Fate) -> Outcome {
        let (places, mut steps) = self.sends(places, records)?;
        if self.need("producer")? {
            self.call("init")?;
        }
        if let Some(topic) = source {
            self.resume(Place::all(topic).collect())?;
            steps.push(Step::Poll(Vec::new()));
        }
        let positions_before = self.life.positions.clone();
        let mut details = if source.is_some() { self.in_group() } else { Details::default() };
        self.record(Type::Invoke, Action::Txn(steps.clone()), details.clone());
        let filled = self.fill(&places, &mut steps, bytes, &mut details);
        if let (Fate::TimeOut, ClientKind::Transactional { timeout_us, .. }) = (fate, &self.line.kind) {
            self.scene.sleep_until(self.scene.now() + Duration::from_micros(*timeout_us) + Duration::from_secs(1));
        }
        let began = self.scene.now();
        let (outcome, ended) = match (filled, fate) {
            (Err(error), _) => (Type::Fail, Err(error)),
            (Ok(()), Fate::Crash) => (Type::Fail, Err("the plan crashes the producer".to_string())),
            (Ok(()), Fate::Abort) => (Type::Fail, self.call("end abort")),
            (Ok(()), Fate::Commit | Fate::TimeOut) => {
                let ended = self.call("end commit");
                (if ended.is_ok() { Type::Ok } else { Type::Info }, ended)
            }
        };
        details.is_retried |= self.scene.now() - began >= RETRY_TIME_MIN;
        details.error = ended.clone().err().unwrap_or_default();
        let is_retried = details.is_retried;
        if fate == Fate::Commit {
            self.count("commit a transaction", outcome == Type::Ok);
        }
        self.record(outcome, Action::Txn(steps), details);
        ended?;
        // Before KIP-890, a late copy of a request ends the next transaction. The epoch of a new producer fences that copy.
        if is_retried {
            return Err(Setback::Error("a request of the transaction may still be on its way".to_string()));
        }
        if outcome == Type::Fail && self.life.positions != positions_before {
            self.call(&format!("assign{}", offset_words(&positions_before)))?;
            self.life.positions = positions_before;
        }
        Ok(())
    }

    /// All steps of a transaction before its end.
    fn fill(&mut self, places: &[Place], steps: &mut [Step], bytes: u64, details: &mut Details) -> Result<()> {
        self.call("begin")?;
        self.send(places, steps, bytes, details)?;
        if let Some(poll @ Step::Poll(_)) = steps.last_mut() {
            *poll = self.poll_step(details)?;
            let mut offsets = self.life.positions.clone();
            offsets.retain(|_, offset| *offset >= 0);
            if !offsets.is_empty() {
                let began = self.scene.now();
                self.call(&format!("offsets{}", offset_words(&offsets)))?;
                details.offsets = self.keyed(&offsets);
                details.is_retried = self.scene.now() - began >= RETRY_TIME_MIN;
            }
        }
        Ok(())
    }

    /// New values for each partition: the partition and the step of each.
    fn sends(&mut self, places: &[Place], records: u64) -> Outcome<(Vec<Place>, Vec<Step>)> {
        let keys = self.keys(places)?;
        let each = (0..records.min(RECORDS_MAX)).flat_map(|_| places.iter().zip(&keys));
        Ok(each
            .map(|(place, key)| (place.clone(), Step::Send { key: *key, value: self.scene.new_value(), offset: None }))
            .unzip())
    }

    /// Performs the sends among the steps, and notes their offsets.
    fn send(&mut self, places: &[Place], steps: &mut [Step], bytes: u64, details: &mut Details) -> Result<()> {
        let word = |(place, step): (&Place, &Step)| {
            if let Step::Send { value, .. } = step { format!("{place}:{value}") } else { String::new() }
        };
        let answer =
            self.call(&format!("send {}{}", bytes.min(RECORD_BYTES_MAX), words(places.iter().zip(&*steps).map(word))))?;
        let (results, error) = answer.split_once(" # ").unwrap_or((&answer, "an acknowledgement has no offset"));
        details.has_new_epoch = results.ends_with("new-epoch");
        let mut acknowledged = 0;
        for ((place, step), result) in places.iter().zip(steps).zip(results.split(' ')) {
            let (Step::Send { key, offset, .. }, Ok(result)) = (step, result.parse()) else { continue };
            acknowledged += 1;
            // The offset may be one of the topic's next life.
            if self.key(place).is_some() {
                *offset = Some(result);
                self.scene.saw(*key, result);
            }
        }
        if acknowledged == places.len() { Ok(()) } else { Err(error.to_string()) }
    }
}
