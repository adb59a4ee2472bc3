//! Gives brokers remote stores of their own, as one path on several machines does, and knows which objects only one of them sees.
//!
//! The plan's line `config ottla.remote.storage apart:30` does that to 30 % of the brokers' starts. Such a broker finds an empty
//! folder, or a copy of the shared one. The healing merges all stores. So the objects lie in one store all the time, and this module
//! only hides them.

use crate::dice::{Stream, draw};
use crate::store::is_within;
use ottla_core::remote::{StoreAction, StoreOp, StoreResult};
use ottla_core::sorted::SortedMap;

/// The name of the plan's line. The brokers don't get it, because their host chooses the store.
pub(crate) const PLACE: &str = "ottla.remote.storage";

/// The percentage in the value of that line.
pub(crate) fn percent_apart(value: &str) -> Option<u64> {
    value.strip_prefix("apart:")?.parse().ok().filter(|percent| *percent <= 100)
}

/// The store that one life of a broker has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Place {
    Shared,
    /// The folder of this broker. It also has the shared objects up to the write with this number.
    Own(usize, usize),
}

/// The writers of all objects.
#[derive(Debug, Default)]
pub(crate) struct Apart {
    places: SortedMap<(usize, u64), Place>,
    /// The place of each object, and the number of its first write.
    writes: SortedMap<String, (Place, usize)>,
}

impl Apart {
    pub(crate) fn place(&mut self, seed: u64, percent: u64, (node, life): (usize, u64)) -> Place {
        *self.places.entry((node, life)).or_insert_with(|| {
            let mut dice = draw(seed, Stream::Store, &[20, node as u64, life]);
            if dice.chance(percent, 100) { Place::Own(node, dice.index(2) * self.writes.len()) } else { Place::Shared }
        })
    }

    fn shows(&self, place: Place, name: &str) -> bool {
        self.writes.get(name).is_none_or(|written| match (place, *written) {
            (Place::Shared, (writer, _)) => writer == Place::Shared,
            (Place::Own(_, copied), (Place::Shared, number)) => number < copied,
            (Place::Own(node, _), (Place::Own(writer, _), _)) => node == writer,
        })
    }

    /// Notes a write, and answers a read of an object that the place lacks. A broker only deletes what no store needs.
    pub(crate) fn intercept(&mut self, place: Place, StoreOp { name, action, .. }: &StoreOp) -> Option<StoreResult> {
        if matches!(action, StoreAction::Put(_)) {
            let number = self.writes.len();
            self.writes.entry(name.clone()).or_insert((place, number));
        }
        (matches!(action, StoreAction::Get(_)) && !self.shows(place, name)).then_some(StoreResult::Missing)
    }

    pub(crate) fn merge(&mut self) {
        self.writes.clear();
    }

    /// An object in the folder that only one broker's machine has.
    pub(super) fn private_object(&self, folder: &str) -> Option<&str> {
        let mut within = self.writes.range(format!("{folder}/")..).take_while(|(name, _)| is_within(name, folder));
        within.find(|(_, (place, _))| *place != Place::Shared).map(|(name, _)| name.as_str())
    }
}
