//! Stream time: the highest timestamp that an operator has seen in a task. It never goes back.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use super::row::Side;
use crate::failure::Failure;
use crate::state::codec::{Cursor, write_number};
use crate::state::key::{Key, Store};
use crate::state::{State, StateRead};

#[derive(Clone, Copy, Default, PartialEq)]
pub struct Clock {
    /// The stream time of each side.
    times: [i64; 2],
    /// Grows with each row, and so orders rows with the same timestamp.
    pub sequence: i64,
}

impl Clock {
    pub fn load(state: &mut dyn StateRead, operator: u8, task: u32) -> Result<Self, Failure> {
        let mut bytes = Vec::new();
        if !state.get(&Key::new(operator, Store::Clock).number(task), &mut bytes)? {
            return Ok(Self::default());
        }
        let mut cursor = Cursor(&bytes);
        Ok(Self { times: [cursor.number()?, cursor.number()?], sequence: cursor.number()? })
    }

    pub fn time(&self) -> i64 {
        self.times[0].max(self.times[1])
    }

    pub fn time_of(&self, side: Side) -> i64 {
        self.times[side as usize]
    }

    /// Notes a row. Returns the clock before and after it.
    pub fn advance(&mut self, side: Side, timestamp: i64) -> (Self, Self) {
        let before = *self;
        self.raise(side, timestamp);
        self.sequence += 1;
        (before, *self)
    }

    pub fn raise(&mut self, side: Side, time: i64) {
        self.times[side as usize] = self.time_of(side).max(time);
    }
}

/// The clocks in use, each as it is now and as the state has it. A transaction writes a clock once, not for each record.
#[derive(Default)]
pub struct Clocks(BTreeMap<(u8, u32), [Clock; 2]>);

impl Clocks {
    pub fn get(&mut self, state: &mut dyn StateRead, operator: u8, task: u32) -> Result<&mut Clock, Failure> {
        let [current, _] = match self.0.entry((operator, task)) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert([Clock::load(state, operator, task)?; 2]),
        };
        Ok(current)
    }

    pub fn flush(&mut self, state: &mut dyn State) -> Result<(), Failure> {
        for (&(operator, task), [current, stored]) in self.0.iter_mut().filter(|(_, [current, stored])| current != stored) {
            let mut bytes = Vec::new();
            current.times.into_iter().chain([current.sequence]).for_each(|number| write_number(&mut bytes, number));
            state.put(&Key::new(operator, Store::Clock).number(task), &bytes)?;
            *stored = *current;
        }
        Ok(())
    }
}
