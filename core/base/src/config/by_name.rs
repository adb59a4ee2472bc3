//! Finds a broker setting by its name, in a hash table that is built at compile time. The table speeds up startup, when the
//! broker looks up hundreds of names.
//!
//! Invariant: the hash table of setting names always has a free slot, so the search for an unknown name ends.

use super::{BROKER_SETTINGS, Setting};

const SLOTS: usize = 1024;
const FREE: usize = usize::MAX;

/// Places in [`BROKER_SETTINGS`]. A name whose slot is taken has the next free one.
static PLACES: [usize; SLOTS] = {
    assert!(2 * BROKER_SETTINGS.len() <= SLOTS);
    let mut places = [FREE; SLOTS];
    let mut place = 0;
    while place < BROKER_SETTINGS.len() {
        let mut slot = first_slot(BROKER_SETTINGS[place].name);
        while places[slot] != FREE {
            slot = (slot + 1) % SLOTS;
        }
        places[slot] = place;
        place += 1;
    }
    places
};

/// A broker setting by name.
#[must_use]
pub fn broker_setting(name: &str) -> Option<&'static Setting> {
    let mut slot = first_slot(name);
    loop {
        let setting = BROKER_SETTINGS.get(PLACES[slot])?;
        if setting.name == name {
            return Some(setting);
        }
        slot = (slot + 1) % SLOTS;
    }
}

/// Every third byte is enough to tell the names apart.
const fn first_slot(name: &str) -> usize {
    let (bytes, mut hash, mut at) = (name.as_bytes(), name.len(), 0);
    while at < bytes.len() {
        hash = hash.wrapping_mul(31).wrapping_add(bytes[at] as usize);
        at += 3;
    }
    hash % SLOTS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_finds_its_setting_and_others_find_none() {
        for setting in &BROKER_SETTINGS {
            assert_eq!(broker_setting(setting.name).map(|found| found.name), Some(setting.name));
            assert!(broker_setting(&format!("{}?", setting.name)).is_none());
        }
        assert!(broker_setting("").is_none());
    }
}
