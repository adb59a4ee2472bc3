//! Tests the stores on real files.

use super::query_store::{BUFFER_BYTES_MAX, BUFFER_BYTES_MIN};
use super::*;
use ottla_core::random::Random;
use ottla_sql_engine::StateRead;
use ottla_sql_runtime::{Progress, Store};
use ottla_system::scratch::Scratch;
use std::collections::BTreeMap;

fn open(folder: &Scratch, memory_bytes: usize) -> Result<Stores, String> {
    Stores::open(folder.path(), memory_bytes, Logger::root(slog::Discard, slog::o!()))
}

/// Each word is `key=value`, or a key to delete.
fn apply(store: &mut QueryStore, words: &str, progress: Progress) {
    let changes = words.split(' ').map(|word| word.split_once('=').map_or((word, None), |(key, value)| (key, Some(value))));
    store.apply(&mut changes.map(|(key, value)| (key.as_bytes(), value.map(str::as_bytes))), progress).unwrap();
}

fn content(state: &mut dyn StateRead) -> String {
    let mut words = Vec::new();
    let mut visit = |key: &[u8], value: &[u8]| {
        words.push(format!("{}={}", key.escape_ascii(), value.escape_ascii()));
        true
    };
    state.scan(b"a", b"z", &mut visit).unwrap();
    words.join(" ")
}

#[test]
fn pull_queries_see_whole_commits_of_a_restored_store() {
    let folder = Scratch::new();
    let stores = open(&folder, MEMORY_BYTES_MIN).unwrap();
    let mut store = stores.store("q");
    apply(&mut store, "a=1 b=1 z=1", Progress::Behind);
    assert!(stores.snapshot("q").unwrap().is_none());
    apply(&mut store, "c=1", Progress::Current);
    let mut before = stores.snapshot("q").unwrap().unwrap();
    assert_eq!(content(&mut store), "a=1 b=1 c=1");
    apply(&mut store, "a b=2", Progress::Current);
    assert_eq!((content(&mut before), content(&mut store)), ("a=1 b=1 c=1".into(), "b=2 c=1".into()));
    apply(&mut store, "a=3", Progress::Behind);
    assert!(stores.snapshot("q").unwrap().is_none());
}

#[test]
fn runs_of_keys_and_scattered_keys_give_the_content_of_a_map() {
    let (folder, mut random, mut model) = (Scratch::new(), Random::stream(1, 0), BTreeMap::new());
    let mut store = open(&folder, MEMORY_BYTES_MIN).unwrap().store("q");
    for round in 0..40 {
        let (first, step) = (random.below(3_000), 1 + round % 3 * 11);
        let keys = (0..random.between(1, 200)).map(|number| format!("k{:05}", first + number * step));
        let word = |key: String| (key.clone(), if random.below(4) == 0 { key } else { format!("{key}={round}") });
        let words: BTreeMap<_, _> = keys.map(word).collect();
        apply(&mut store, &Vec::from_iter(words.values().cloned()).join(" "), Progress::Current);
        model.extend(words);
        model.retain(|key, word| key != word);
        assert_eq!(content(&mut store), Vec::from_iter(model.values().cloned()).join(" "));
    }
}

#[test]
fn each_query_keeps_its_own_state_over_a_restart() {
    let folder = Scratch::new();
    let stores = open(&folder, MEMORY_BYTES_MIN).unwrap();
    apply(&mut stores.store("one"), "a=1", Progress::Current);
    apply(&mut stores.store("two"), "a=2", Progress::Current);
    stores.remove("two").unwrap();
    assert!(open(&folder, MEMORY_BYTES_MIN).err().unwrap().contains("another SQL server uses it"));
    drop(stores);
    assert!(folder.path().join("state-1.redb").exists());
    let stores = open(&folder, MEMORY_BYTES_MIN).unwrap();
    assert!(stores.snapshot("one").unwrap().is_none(), "the changelog may have more");
    assert_eq!((stores.names().unwrap(), content(&mut stores.store("one"))), (vec!["one".into()], "a=1".into()));
}

#[test]
fn a_damaged_or_foreign_file_is_replaced() {
    let flip = |bytes: &mut Vec<u8>| {
        let place = bytes.windows(6).position(|window| window == b"needle").unwrap();
        bytes[place] ^= 1;
    };
    let damages: [fn(&mut Vec<u8>); 5] =
        [flip, Vec::clear, |bytes| bytes.truncate(5000), |bytes| bytes[4096..].fill(0xAB), |bytes| *bytes = b"a text".into()];
    for damage in damages {
        let folder = Scratch::new();
        apply(&mut open(&folder, MEMORY_BYTES_MIN).unwrap().store("q"), "a=needle", Progress::Current);
        let mut bytes = std::fs::read(folder.path().join(FILE_NAME)).unwrap();
        damage(&mut bytes);
        std::fs::write(folder.path().join(FILE_NAME), bytes).unwrap();
        let mut store = open(&folder, MEMORY_BYTES_MIN).unwrap().store("q");
        apply(&mut store, "b=1", Progress::Current);
        assert_eq!(content(&mut store), "b=1");
    }
}

#[test]
fn a_file_that_breaks_while_it_is_open_fails_all_queries_and_is_replaced() {
    let folder = Scratch::new();
    apply(&mut open(&folder, 0).unwrap().store("q"), "a=1", Progress::Current);
    let stores = open(&folder, 0).unwrap();
    let (mut store, mut idle) = (stores.store("q"), stores.store("idle"));
    std::fs::write(folder.path().join(FILE_NAME), vec![0xAB; stores.file_bytes().try_into().unwrap()]).unwrap();
    assert!(store.get(b"a", &mut Vec::new()).is_err());
    assert!(idle.release().is_err());
    drop((store, idle));
    let mut store = stores.store("q");
    apply(&mut store, "b=1", Progress::Current);
    assert_eq!(content(&mut store), "b=1");
}

#[test]
fn queries_share_the_buffers() {
    let folder = Scratch::new();
    assert_eq!(open(&folder, 16 * MEMORY_BYTES_DEFAULT).unwrap().store("q").buffer_bytes(), BUFFER_BYTES_MAX);
    let stores = open(&folder, MEMORY_BYTES_MIN).unwrap();
    let mut all: Vec<_> = (0..100).map(|number| stores.store(&number.to_string())).collect();
    assert_eq!(all[0].buffer_bytes(), BUFFER_BYTES_MIN);
    all.truncate(2);
    assert_eq!(all[0].buffer_bytes(), 4 * 1024 * 1024);
}

#[test]
fn a_bug_in_one_query_does_not_cost_the_file() {
    let folder = Scratch::new();
    let mut store = open(&folder, MEMORY_BYTES_MIN).unwrap().store("q");
    apply(&mut store, "a=1", Progress::Current);
    assert!(std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| store.scan(b"a", b"z", &mut |_, _| panic!()))).is_err());
    assert_eq!(content(&mut store), "a=1");
}
