//! [`SimulatedStore`]: a store that outlives its runner, and that can lose its last writes.

use ottla_sql_engine::{MemoryState, State, StateError, StateRead};
use ottla_sql_runtime::{Changes, Progress, Store};
use std::cell::RefCell;
use std::rc::Rc;

/// Clones share their content.
#[derive(Clone)]
pub struct SimulatedStore {
    state: Rc<RefCell<MemoryState>>,
    synced: MemoryState,
    buffer_bytes: usize,
}

impl SimulatedStore {
    pub fn new(buffer_bytes: usize) -> SimulatedStore {
        SimulatedStore { state: Rc::default(), synced: MemoryState::default(), buffer_bytes }
    }

    pub fn sync(&mut self) {
        self.synced = self.state.borrow().clone();
    }

    pub fn lose_unsynced(&mut self) {
        self.state.replace(self.synced.clone());
    }

    /// The entries of the engine.
    pub fn entries(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut entries = Vec::new();
        let mut visit = |key: &[u8], value: &[u8]| {
            entries.push((key.to_vec(), value.to_vec()));
            true
        };
        self.state.borrow_mut().scan(&[], &[0xFF], &mut visit).unwrap();
        entries
    }
}

impl StateRead for SimulatedStore {
    fn get(&mut self, key: &[u8], value: &mut Vec<u8>) -> Result<bool, StateError> {
        self.state.borrow_mut().get(key, value)
    }

    fn scan(&mut self, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StateError> {
        self.state.borrow_mut().scan(from, to, visit)
    }
}

impl Store for SimulatedStore {
    fn apply(&mut self, changes: Changes<'_, '_>, _: Progress) -> Result<(), StateError> {
        let mut state = self.state.borrow_mut();
        for (key, value) in changes {
            match value {
                Some(value) => state.put(key, value)?,
                None => state.delete(key)?,
            }
        }
        Ok(())
    }

    fn clear(&mut self) -> Result<(), StateError> {
        self.state.take();
        Ok(())
    }

    fn buffer_bytes(&self) -> usize {
        self.buffer_bytes
    }
}
