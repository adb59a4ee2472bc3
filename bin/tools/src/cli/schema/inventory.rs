//! [`Inventory`]: the versions of a registry in memory, and the order in which an import must register them.
//!
//! A version comes after the versions that it refers to. The walk uses no recursion, and ends even if references form a circle.

use super::catalog;
use crate::client::{RegistryClient, RegistryFailure};
use ottla_registry::{Schema, Subject};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Bytes of all versions: four times as much as Ottla's registry holds.
const BYTES_MAX: usize = 1 << 30;
/// About the bytes of a version besides its schema.
const VERSION_BYTES: usize = 512;

/// A subject as the API writes it, and the number of a version.
pub(super) type Place = (String, i32);

/// One version.
pub(super) struct Version {
    pub(super) id: i32,
    pub(super) guid: Option<String>,
    pub(super) schema: Schema,
    pub(super) is_deleted: bool,
}

/// Versions, also soft-deleted ones.
#[derive(Default)]
pub(super) struct Inventory {
    pub(super) versions: BTreeMap<Place, Version>,
    /// The versions that the registry lists but does not give, with the reason.
    pub(super) unread: Vec<(Place, String)>,
    bytes: usize,
}

impl Inventory {
    /// Adds the versions of a subject.
    pub(super) fn read(&mut self, registry: &RegistryClient, subject: &str) -> Result<(), RegistryFailure> {
        // In this order, a version that a client registers meanwhile does not look deleted.
        let all = catalog::versions(registry, subject, true)?;
        let live = if all.is_empty() { BTreeSet::new() } else { catalog::versions(registry, subject, false)? };
        for number in all {
            let answer = registry.get(&["subjects", subject, "versions", &number.to_string()], catalog::deleted(true));
            let size = answer.as_ref().map_or_else(|failure| failure.message.len(), |answer| answer.to_string().len());
            self.bytes += VERSION_BYTES + subject.len() + size;
            if self.bytes > BYTES_MAX {
                let message = format!("the registry has more than {} MiB of schemas", BYTES_MAX >> 20);
                return Err(RegistryFailure { status: None, code: 0, message });
            }
            let place = (subject.to_owned(), number);
            match answer.and_then(|answer| Version::of(&answer, !live.contains(&number))) {
                Ok(version) => drop(self.versions.insert(place, version)),
                Err(failure) if failure.is_general() => return Err(failure),
                Err(failure) => self.unread.push((place, failure.message)),
            }
        }
        Ok(())
    }

    /// The versions of a subject, ascending.
    pub(super) fn of(&self, subject: &str) -> impl DoubleEndedIterator<Item = (&Place, &Version)> + use<'_> {
        self.versions.range((subject.to_owned(), i32::MIN)..=(subject.to_owned(), i32::MAX))
    }

    /// The places that a version refers to. The inventory may lack them.
    pub(super) fn references(&self, (subject, _): &Place, version: &Version) -> Vec<Place> {
        let context = Subject::parse(subject).context;
        let place = |reference: &ottla_registry::Reference| {
            let other = Subject::parse_in(&context, &reference.subject).to_string();
            // Older registries have stored -1 for the latest version.
            let latest = self.of(&other).rfind(|(_, version)| reference.version == -1 && !version.is_deleted);
            (other, latest.map_or(reference.version, |((_, number), _)| *number))
        };
        version.schema.references.iter().map(place).collect()
    }

    /// All versions, each after its references and after the older versions of its subject.
    pub(super) fn in_order(&self) -> Vec<(&Place, &Version)> {
        let (mut order, mut seen) = (Vec::new(), BTreeSet::new());
        let mut open: Vec<_> = self.versions.iter().rev().map(|entry| (entry, false)).collect();
        while let Some((entry @ (place, version), is_ready)) = open.pop() {
            if is_ready {
                order.push(entry);
            } else if seen.insert(place) {
                open.push((entry, true));
                let older = self.versions.range::<Place, _>(..place).next_back().filter(|((subject, _), _)| *subject == place.0);
                let referred = self.references(place, version).into_iter().filter_map(|it| self.versions.get_key_value(&it));
                open.extend(referred.chain(older).map(|entry| (entry, false)));
            }
        }
        order
    }
}

impl Version {
    fn of(answer: &Value, is_deleted: bool) -> Result<Version, RegistryFailure> {
        let id = catalog::number(&answer["id"]).ok_or_else(|| RegistryFailure::nonsense("the version has no id".to_owned()))?;
        Ok(Version { id, guid: answer["guid"].as_str().map(str::to_owned), schema: catalog::schema(answer)?, is_deleted })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_registry::Reference;

    #[test]
    fn references_come_first_and_a_circle_ends() {
        let mut inventory = Inventory::default();
        let all = [("a", 1, "z", 2), ("z", 1, "gone", 1), ("z", 2, "gone", 1), (":.c:a", 1, "b", -1), (":.c:b", 4, "a", 1)];
        for (subject, number, other, version) in all {
            let references = vec![Reference { name: "name".to_owned(), subject: other.to_owned(), version }];
            let schema = Schema { references, ..Schema::default() };
            inventory.versions.insert((subject.to_owned(), number), Version { id: 1, guid: None, schema, is_deleted: false });
        }
        let order: Vec<String> = inventory.in_order().iter().map(|((subject, number), _)| format!("{subject}{number}")).collect();
        assert_eq!(order, [":.c:b4", ":.c:a1", "z1", "z2", "a1"]);
    }
}
