//! [`Registry`]: the subjects, versions, ids and settings that follow from the records of `_schemas` up to an offset.
//!
//! Brokers that have applied the same records have the same state. A broker that reads the topic after a compaction gets that state
//! too. Applying a record parses no schema, so a schema that another registry has accepted is served even if Ottla can't parse it.
//!
//! Invariant: each index (ids, digests, GUIDs, references) lists exactly the versions in `subjects`, with the soft-deleted ones.

use crate::config::{Config, Mode};
use crate::entry::{Entry, Registered};
use crate::limits::APPLIED_BYTES_MAX;
use crate::schema::Digest;
use crate::subject::{DEFAULT_CONTEXT, GLOBAL_CONTEXT};
use crate::write::Recent;
use crate::{Schema, Subject};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

/// About the bytes of a version or a setting beside its record, in all maps.
const ENTRY_BYTES: usize = 1_024;
/// About the bytes of a parsed JSON object with few members, and of any other parsed value, beside their texts.
const OBJECT_BYTES: usize = 640;
const VALUE_BYTES: usize = 128;

/// A subject and one of its version numbers.
pub(crate) type Place = (Subject, i32);

/// The state of the registry.
#[derive(Clone, Debug, Default)]
pub struct Registry {
    subjects: BTreeMap<Subject, BTreeMap<i32, Version>>,
    /// By context.
    ids: Index<(String, i32)>,
    digests: Index<(String, Digest)>,
    guids: Index<String>,
    /// The versions that refer to a version.
    referrers: Index<Place>,
    highest_ids: BTreeMap<String, i32>,
    contexts: BTreeSet<String>,
    configs: BTreeMap<Subject, Config>,
    modes: BTreeMap<Subject, Mode>,
    /// Of the versions, and of the fields of the settings.
    bytes: usize,
    offset_end: i64,
    skipped: u64,
    pub(crate) recent: Recent,
}

/// One version of a subject.
#[derive(Clone, Debug)]
pub(crate) struct Version {
    pub(crate) id: i32,
    pub(crate) is_deleted: bool,
    pub(crate) stored: Arc<Stored>,
}

/// The parts of a version that never change.
#[derive(Debug)]
pub(crate) struct Stored {
    pub(crate) schema: Schema,
    pub(crate) digest: Digest,
    /// The GUID in the record, if it has one.
    pub(crate) guid_given: Option<String>,
    /// The digest of its meaning, once a request has needed it. `None` inside if the schema can't be parsed.
    pub(crate) meaning: OnceLock<Option<Digest>>,
    /// About the memory that the version takes.
    pub(crate) bytes: usize,
}

/// Finds versions by a key.
#[derive(Clone, Debug)]
struct Index<K>(BTreeMap<K, BTreeSet<Place>>);

impl Registry {
    /// Applies the record at this offset. Ignores a record before [`Registry::offset_end`].
    pub fn apply(&mut self, offset: i64, key: Option<&[u8]>, value: Option<&[u8]>) {
        if offset < self.offset_end {
            return;
        }
        self.offset_end = offset.saturating_add(1);
        self.recent.note(offset, key.unwrap_or_default(), value);
        let has_room = self.bytes() < APPLIED_BYTES_MAX;
        match key.and_then(|key| Entry::decode(key, value)).filter(|entry| has_room || entry.is_removal()) {
            Some(entry) => self.change(entry, value.map_or(0, <[u8]>::len)),
            None => self.skipped += 1,
        }
    }

    /// Notes that the log has no further record before `offset`. Compaction and transaction markers leave such gaps.
    pub fn skip_to(&mut self, offset: i64) {
        self.offset_end = self.offset_end.max(offset);
    }

    /// The offset of the next record.
    #[must_use]
    pub fn offset_end(&self) -> i64 {
        self.offset_end
    }

    /// The number of records that the registry could not read, or had no room for.
    #[must_use]
    pub fn skipped(&self) -> u64 {
        self.skipped
    }

    /// The first name, at or after `from`, of a subject in the default context that has this id. Soft-deleted versions count.
    #[must_use]
    pub fn first_subject_with_id(&self, id: i32, from: &str) -> Option<&str> {
        let first = (Subject { context: DEFAULT_CONTEXT.to_owned(), name: from.to_owned() }, 0);
        self.ids.0.get(&(DEFAULT_CONTEXT.to_owned(), id))?.range(first..).next().map(|(subject, _)| subject.name.as_str())
    }

    /// All subjects with their versions, ordered by context and name.
    pub(crate) fn subjects(&self) -> impl Iterator<Item = (&Subject, &BTreeMap<i32, Version>)> {
        self.subjects.iter()
    }

    /// The versions of a subject, ascending, with the soft-deleted ones.
    pub(crate) fn versions(&self, subject: &Subject) -> impl DoubleEndedIterator<Item = (i32, &Version)> + use<'_> {
        self.subjects.get(subject).into_iter().flatten().map(|(number, version)| (*number, version))
    }

    /// The versions of a subject that are not deleted, ascending.
    pub(crate) fn live(&self, subject: &Subject) -> impl DoubleEndedIterator<Item = (i32, &Version)> + use<'_> {
        self.versions(subject).filter(|(_, version)| !version.is_deleted)
    }

    pub(crate) fn version(&self, subject: &Subject, number: i32) -> Option<&Version> {
        self.subjects.get(subject)?.get(&number)
    }

    pub(crate) fn with_id(&self, context: &str, id: i32) -> impl Iterator<Item = (&Place, &Version)> + use<'_> {
        self.found(self.ids.0.get(&(context.to_owned(), id)))
    }

    pub(crate) fn with_digest(&self, context: &str, digest: Digest) -> impl Iterator<Item = (&Place, &Version)> + use<'_> {
        self.found(self.digests.0.get(&(context.to_owned(), digest)))
    }

    pub(crate) fn with_guid(&self, guid: &str) -> impl Iterator<Item = (&Place, &Version)> + use<'_> {
        self.found(self.guids.0.get(guid))
    }

    /// The versions that refer to this one, with the soft-deleted ones.
    pub(crate) fn referrers(&self, subject: &Subject, number: i32) -> impl Iterator<Item = (&Place, &Version)> + use<'_> {
        self.found(self.referrers.0.get(&(subject.clone(), number)))
    }

    /// The highest id that each context has ever had.
    pub(crate) fn highest_ids(&self) -> &BTreeMap<String, i32> {
        &self.highest_ids
    }

    /// The contexts besides the default one.
    pub(crate) fn contexts(&self) -> &BTreeSet<String> {
        &self.contexts
    }

    pub(crate) fn own_config(&self, subject: &Subject) -> Option<&Config> {
        self.configs.get(subject)
    }

    /// The settings that apply: the subject's own, else those of its context, else the global ones.
    pub(crate) fn config(&self, subject: &Subject) -> Config {
        layers(subject).iter().filter_map(|layer| self.configs.get(layer)).fold(Config::default(), Config::over).with_level()
    }

    pub(crate) fn own_mode(&self, subject: &Subject) -> Option<Mode> {
        self.modes.get(subject).copied()
    }

    /// The mode that applies.
    pub(crate) fn mode(&self, subject: &Subject) -> Mode {
        let modes: Vec<Mode> = layers(subject).iter().filter_map(|layer| self.own_mode(layer)).collect();
        modes.iter().find(|mode| **mode == Mode::ReadOnlyOverride).or(modes.first()).copied().unwrap_or_default()
    }

    /// About the bytes of memory that the state takes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes + 2 * ENTRY_BYTES * (self.configs.len() + self.modes.len() + self.contexts.len() + self.highest_ids.len())
    }

    fn found<'a>(&'a self, places: Option<&'a BTreeSet<Place>>) -> impl Iterator<Item = (&'a Place, &'a Version)> {
        places.into_iter().flatten().filter_map(|place| Some((place, self.version(&place.0, place.1)?)))
    }

    fn change(&mut self, entry: Entry, bytes: usize) {
        match entry {
            Entry::Version(subject, number, registered) => {
                let place = (subject, number);
                self.remove(&place);
                registered.into_iter().for_each(|registered| self.insert(&place, *registered, bytes));
            }
            Entry::DeleteSubject(subject, Some(last)) => {
                let versions = self.subjects.get_mut(&subject).into_iter().flat_map(|versions| versions.range_mut(..=last));
                versions.for_each(|(_, version)| version.is_deleted = true);
            }
            Entry::ClearSubject(Some(cleared)) => {
                let is_cleared = |subject: &Subject| *subject == cleared || Subject::whole(&subject.context) == cleared;
                let mut places = Vec::new();
                for (subject, versions) in self.subjects.range(&cleared..).take_while(|(subject, _)| is_cleared(subject)) {
                    let deleted = versions.iter().filter(|(_, version)| version.is_deleted);
                    places.extend(deleted.map(|(number, _)| (subject.clone(), *number)));
                }
                places.iter().for_each(|place| self.remove(place));
            }
            Entry::DeleteSubject(_, None) | Entry::ClearSubject(None) => {}
            Entry::Config(subject, config) => {
                let bytes_of = |config: &Config| members_bytes(&config.0);
                self.bytes -= self.configs.remove(&subject).as_ref().map_or(0, bytes_of);
                self.bytes += config.as_ref().map_or(0, bytes_of);
                self.configs.extend(config.map(|config| (subject, config)));
            }
            Entry::Mode(subject, Some(mode)) => drop(self.modes.insert(subject, mode)),
            Entry::Mode(subject, None) => drop(self.modes.remove(&subject)),
            Entry::Context { name, exists: true } => self.note_context(&name),
            Entry::Context { name, exists: false } => drop(self.contexts.remove(&name)),
            Entry::HighestIds(ids) => ids.into_iter().for_each(|(context, id)| self.note_id(context, id)),
        }
    }

    fn insert(&mut self, place: &Place, Registered { id, guid, schema, is_deleted }: Registered, bytes: usize) {
        // Each index keeps a copy of the subject's name.
        let bytes = bytes + (4 + schema.references.len()) * (ENTRY_BYTES / 4 + place.0.name.len());
        let bytes = bytes + tree_bytes(&schema.metadata) + tree_bytes(&schema.rule_set);
        let stored = Stored { digest: schema.digest(), schema, guid_given: guid, meaning: OnceLock::new(), bytes };
        let version = Version { id, is_deleted, stored: Arc::new(stored) };
        self.bytes += bytes;
        self.note_context(&place.0.context);
        self.note_id(place.0.context.clone(), id);
        self.index(place, &version, Edit::Add);
        self.subjects.entry(place.0.clone()).or_default().insert(place.1, version);
    }

    fn remove(&mut self, place: &Place) {
        let Some(versions) = self.subjects.get_mut(&place.0) else { return };
        let Some(version) = versions.remove(&place.1) else { return };
        if versions.is_empty() {
            self.subjects.remove(&place.0);
        }
        self.bytes -= version.stored.bytes;
        self.index(place, &version, Edit::Remove);
    }

    fn index(&mut self, place: &Place, version: &Version, edit: Edit) {
        let context = &place.0.context;
        self.ids.edit((context.clone(), version.id), place, edit);
        self.digests.edit((context.clone(), version.stored.digest), place, edit);
        self.guids.edit(version.stored.guid(), place, edit);
        for reference in &version.stored.schema.references {
            self.referrers.edit((Subject::parse_in(context, &reference.subject), reference.version), place, edit);
        }
    }

    fn note_context(&mut self, context: &str) {
        if context != DEFAULT_CONTEXT {
            self.contexts.insert(context.to_owned());
        }
    }

    fn note_id(&mut self, context: String, id: i32) {
        let highest = self.highest_ids.entry(context).or_default();
        *highest = id.max(*highest);
    }
}

impl Version {
    /// The version as a record writes it.
    pub(crate) fn registered(&self) -> Registered {
        let Stored { schema, guid_given, .. } = &*self.stored;
        Registered { id: self.id, guid: guid_given.clone(), schema: schema.clone(), is_deleted: self.is_deleted }
    }
}

impl Stored {
    /// The name of the schema in all contexts. Newer clients can send it in a record's header, instead of the id.
    pub(crate) fn guid(&self) -> String {
        self.guid_given.clone().unwrap_or_else(|| guid_of(&self.digest))
    }
}

/// About the memory of a parsed JSON value. The parser has bounded its depth.
fn tree_bytes(value: &Value) -> usize {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(|item| VALUE_BYTES + tree_bytes(item)).sum(),
        Value::Object(members) => members_bytes(members),
    }
}

fn members_bytes(members: &serde_json::Map<String, Value>) -> usize {
    OBJECT_BYTES + members.iter().map(|(name, value)| VALUE_BYTES + name.len() + tree_bytes(value)).sum::<usize>()
}

/// The first 16 bytes of a digest, written as a UUID.
pub(crate) fn guid_of(digest: &Digest) -> String {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex(&digest[part])).join("-")
}

/// The subjects whose settings apply to a subject. The first one wins.
pub(crate) fn layers(subject: &Subject) -> [Subject; 3] {
    [subject.clone(), Subject::whole(&subject.context), Subject::whole(GLOBAL_CONTEXT)]
}

#[derive(Clone, Copy)]
enum Edit {
    Add,
    Remove,
}

impl<K: Ord + Clone> Index<K> {
    fn edit(&mut self, key: K, place: &Place, edit: Edit) {
        let places = self.0.entry(key.clone()).or_default();
        match edit {
            Edit::Add => places.insert(place.clone()),
            Edit::Remove => places.remove(place),
        };
        if places.is_empty() {
            self.0.remove(&key);
        }
    }
}

impl<K> Default for Index<K> {
    fn default() -> Index<K> {
        Index(BTreeMap::new())
    }
}
