//! Tests that `ottla log verify` accepts data folders as a broker leaves them, and reports each kind of damage.

use super::super::dump;
use super::*;
use crate::scratch::Scratch;
use ottla_core::record::{BatchBuilder, BatchHeader, PrivateKind, encode_private, patch_offset_and_epoch};
use std::fs;
use std::path::Path;

/// A data folder with one log of these segments.
fn data(folder: &Scratch, name: &str, segments: &[(&str, Vec<u8>)]) -> PathBuf {
    let data = folder.path().join(name);
    let log_id = data.join("orders-0.3");
    fs::create_dir_all(&log_id).expect("a folder");
    for (segment, bytes) in segments {
        fs::write(log_id.join(segment), bytes).expect("a segment");
    }
    data
}

fn batch(base: i64, epoch: i32, value: &str) -> Vec<u8> {
    let mut builder = BatchBuilder::new();
    builder.push(1_700_000_000_000, Some(b"key"), Some(value.as_bytes()));
    builder.push(1_700_000_000_005, None, None);
    let mut bytes = builder.build().to_vec();
    patch_offset_and_epoch(&mut bytes, Offset(base), LeaderEpoch(epoch));
    bytes
}

fn noop(base: i64, epoch: i32) -> Vec<u8> {
    encode_private(PrivateKind::Noop, b"", Offset(base), LeaderEpoch(epoch)).to_vec()
}

const FIRST: &str = "00000000000000000000.0000000000000002.log";
const SECOND: &str = "00000000000000000004.0000000000000005.log";

/// Indices 2 to 4, offsets 0 to 3.
fn first() -> Vec<u8> {
    [noop(0, 0), batch(0, 0, "a"), batch(2, 0, "b")].concat()
}

/// Indices 5 and 6, offsets 4 and 5.
fn second() -> Vec<u8> {
    [noop(4, 1), batch(4, 1, "c")].concat()
}

fn run(folders: &[PathBuf]) -> (String, Result<(), String>) {
    run_as(Format::Table, folders)
}

fn run_as(format: Format, folders: &[PathBuf]) -> (String, Result<(), String>) {
    let mut out = Vec::new();
    let outcome = verify(folders, format, &mut out);
    (String::from_utf8(out).expect("text"), outcome)
}

fn damage(segments: &[(&str, Vec<u8>)]) -> String {
    let folder = Scratch::new();
    let (_, outcome) = run(&[data(&folder, "a", segments)]);
    outcome.expect_err("damage")
}

#[test]
fn an_intact_folder_has_a_line_per_log() {
    let folder = Scratch::new();
    let whole = data(&folder, "a", &[(FIRST, first()), (SECOND, second())]);
    fs::create_dir_all(whole.join("meta")).expect("a folder that is no log");
    let (text, outcome) = run(&[whole]);
    assert_eq!(outcome, Ok(()));
    assert_eq!(text, "orders-0 log 3: 2 segments, 5 batches, log end offset 6, last leader epoch 1\n");
}

#[test]
fn a_folder_without_a_log_is_an_error() {
    let folder = Scratch::new();
    let whole = data(&folder, "a", &[(FIRST, first())]);
    let empty = data(&folder, "b", &[]);
    for folders in [vec![empty.clone()], vec![whole.clone(), empty.clone()], vec![folder.path().to_owned()]] {
        for format in [Format::Table, Format::Json] {
            let (text, outcome) = run_as(format, &folders);
            assert!(outcome.expect_err("there is none").contains("contains no log"), "{folders:?}");
            assert_eq!(text, "");
        }
    }
    fs::write(empty.join("orders-0.3").join(FIRST), "").expect("a segment");
    let wanted = dump::Wanted { with_records: false, format: Format::Json };
    let nothing = dump::dump(&empty, wanted, &mut Vec::new()).expect_err("there are none");
    assert!(nothing.contains("holds no batches"), "{nothing}");
}

#[test]
fn damage_is_named_with_its_place() {
    let mut flipped = first();
    let at = noop(0, 0).len() + 70;
    flipped[at] ^= 1;
    let text = damage(&[(FIRST, flipped.clone()), (SECOND, second())]);
    assert!(text.contains(FIRST) && text.contains("position 72 (offset 0, index 3): the crc is"), "{text}");
    assert!(damage(&[(FIRST, flipped)]).contains("the crc is"), "in the last segment too");
    let mut last = first();
    *last.last_mut().expect("not empty") ^= 1;
    assert!(damage(&[(FIRST, last)]).contains("the crc is"), "even in the last batch");
    let epoch = [noop(0, 1), batch(0, 0, "a")].concat();
    assert!(damage(&[(FIRST, epoch)]).contains("the leader epoch is 0, expected 1 or later"));
    let gap = [noop(0, 0), batch(1, 0, "a")].concat();
    assert!(damage(&[(FIRST, gap)]).contains("the base offset is 1, expected 0"));
    let text = damage(&[(FIRST, [noop(0, 0), batch(0, 0, "a")].concat()), (SECOND, second())]);
    assert!(text.contains("begins at offset 4 and index 5, but the one before ended at offset 2 and index 4"), "{text}");
    let cut = first()[..first().len() - 1].to_vec();
    assert!(damage(&[(FIRST, cut), (SECOND, second())]).contains("bytes but"), "only the last segment may be torn");
    let garbage = [first(), vec![7; 100]].concat();
    assert!(damage(&[(FIRST, garbage)]).contains("the magic is 7"));
}

#[test]
fn a_torn_tail_is_reported_and_is_no_damage() {
    for tail in [vec![0; 300], batch(4, 0, "torn")[..70].to_vec(), vec![1; 20]] {
        let folder = Scratch::new();
        let (text, outcome) = run(&[data(&folder, "a", &[(FIRST, [first(), tail.clone()].concat())])]);
        assert_eq!(outcome, Ok(()), "{text}");
        let told =
            if tail == [0; 300] { "300 bytes preallocated\n".into() } else { format!("torn tail of {} bytes\n", tail.len()) };
        assert!(text.ends_with(&told), "{text}");
    }
}

#[test]
fn zeros_before_the_next_segment_are_damage_only_in_the_place_of_a_batch() {
    let (folder, padded) = (Scratch::new(), |batches: Vec<u8>| [batches, vec![0; 300]].concat());
    let (text, outcome) = run(&[data(&folder, "a", &[(FIRST, padded(first())), (SECOND, padded(second()))])]);
    assert!(outcome.is_ok() && text.contains("5 batches") && text.ends_with("600 bytes preallocated\n"), "{outcome:?} {text}");
    assert!(damage(&[(FIRST, padded(noop(0, 0))), (SECOND, second())]).contains(FIRST));
    assert!(damage(&[(FIRST, [first(), vec![1; 20]].concat()), (SECOND, second())]).contains(FIRST));
}

#[test]
fn replicas_with_different_segment_boundaries_are_equal() {
    let folder = Scratch::new();
    let a = data(&folder, "a", &[(FIRST, first()), (SECOND, second())]);
    let b = data(&folder, "b", &[(FIRST, [first(), second()].concat())]);
    let (text, outcome) = run(&[a.clone(), b.clone()]);
    assert_eq!(outcome, Ok(()));
    assert!(text.contains("2 replicas equal\n") && text.ends_with("replicas equal: yes\n"), "{text}");
    let lagging = data(&folder, "c", &[(FIRST, first())]);
    let (text, outcome) = run(&[a.clone(), b.clone(), lagging]);
    assert_eq!(outcome, Ok(()));
    assert!(text.contains("3 replicas equal over what they share, the shortest ends at offset 4"), "{text}");
    let damaged = data(&folder, "e", &[(FIRST, vec![1; 200])]);
    let (text, outcome) = run(&[a.clone(), damaged]);
    assert!(outcome.expect_err("damage").contains("the magic is 1") && text == "replicas equal: no\n", "{text}");
    let other = data(&folder, "d", &[(FIRST, [noop(0, 0), batch(0, 0, "a"), batch(2, 0, "X")].concat())]);
    let (text, outcome) = run(&[a, b, other]);
    let sentence = outcome.expect_err("a difference");
    assert!(text.contains("3 replicas DIFFERENT") && text.ends_with("replicas equal: no\n"), "{text}");
    assert!(sentence.contains("orders-0 log 3: index 4 differs") && sentence.contains("has offset 2 of epoch 0"), "{sentence}");
}

const ARCHIVED: &str = "00000000000000000002.0000000000000005.archive.log";

/// Entry 5 asks to compact the records before it.
fn border() -> Vec<u8> {
    let payload = [&[1][..], &1_u64.to_be_bytes(), &0_i64.to_be_bytes(), &0_i64.to_be_bytes()].concat();
    encode_private(PrivateKind::Compact, &payload, Offset(4), LeaderEpoch(1)).to_vec()
}

#[test]
fn compacted_records_are_verified_compared_and_dumped() {
    let folder = Scratch::new();
    let live = || (SECOND, [border(), batch(4, 1, "c")].concat());
    let of = |name: &str, kept: Vec<u8>| data(&folder, name, &[(ARCHIVED, kept), live()]);
    let (a, b) = (of("a", batch(2, 0, "b")), of("b", batch(2, 0, "b")));
    let (text, outcome) = run(&[a.clone(), b]);
    assert_eq!(outcome, Ok(()));
    assert!(text.contains("log end offset 6, last leader epoch 1, 1 compacted batches, 2 replicas equal\n"), "{text}");
    let (text, outcome) = run(&[a.clone(), of("c", batch(2, 0, "X"))]);
    let sentence = outcome.expect_err("a difference");
    assert!(text.contains("2 replicas DIFFERENT") && sentence.contains("the archives of index 5 differ"), "{text}{sentence}");
    let mut damaged = batch(2, 0, "b");
    *damaged.last_mut().expect("not empty") ^= 1;
    let (_, outcome) = run(&[of("d", damaged)]);
    assert!(outcome.expect_err("damage").contains(&format!("{ARCHIVED}: position 0 (offset 2 or later): the crc is")));
    let dumped = dumped(&a, true);
    let places = ["offset 2  created", "compact before offset 4", "offset 4  created"].map(|words| dumped.find(words));
    assert!(places[0].is_some() && places.is_sorted(), "{dumped}");
}

#[test]
fn files_of_a_compaction_that_has_not_ended_are_ignored() {
    let folder = Scratch::new();
    let (begun, live) = ((ARCHIVED, vec![1; 200]), (SECOND, [border(), batch(4, 1, "c")].concat()));
    let (text, outcome) = run(&[data(&folder, "a", &[(FIRST, first()), begun, live])]);
    assert_eq!((text.contains("compacted"), outcome), (false, Ok(())), "{text}");
}

#[test]
fn between_two_pieces_the_new_files_count_up_to_the_first_old_one() {
    let folder = Scratch::new();
    let payload = [&[2][..], &1_u64.to_be_bytes(), &[0; 32]].concat();
    let live = (SECOND, encode_private(PrivateKind::Compact, &payload, Offset(4), LeaderEpoch(1)).to_vec());
    let new = ("00000000000000000000.0000000000000005.archive.log", [batch(0, 0, "a"), batch(2, 0, "b")].concat());
    let old = ("00000000000000000002.0000000000000003.archive.log", batch(2, 0, "b"));
    let (between, done) = (data(&folder, "a", &[new.clone(), old, live.clone()]), data(&folder, "b", &[new, live]));
    let dumped = dumped(&between, true);
    assert_eq!(["offset 0  created", "offset 2  created"].map(|record| dumped.matches(record).count()), [1, 1], "{dumped}");
    let (text, outcome) = run(&[between, done]);
    assert!(outcome.is_ok() && text.contains("2 compacted batches") && text.contains("still compacting"), "{text}");
}

#[test]
fn a_folder_is_not_compared_with_itself() {
    let folder = Scratch::new();
    let path = data(&folder, "a", &[(FIRST, first())]);
    assert!(run(&[path.join("../a"), path]).1.expect_err("the same folder").contains("is named twice"));
}

#[test]
fn folders_of_two_clusters_are_refused() {
    let folder = Scratch::new();
    let folders = ["a", "b"].map(|name| data(&folder, name, &[(FIRST, first())]));
    for (path, id) in folders.iter().zip(["one", "two"]) {
        fs::write(path.join("identity.properties"), format!("cluster.id={id}\n")).expect("writable");
    }
    let (text, outcome) = run(&folders);
    let sentence = outcome.expect_err("two clusters");
    assert!(
        text.is_empty() && sentence.contains("a belongs to cluster one, but ") && sentence.contains("b to cluster two"),
        "{sentence}"
    );
    fs::write(folders[1].join("identity.properties"), "cluster.id=one\n").expect("writable");
    assert_eq!(run(&folders).1, Ok(()));
}

#[test]
fn json_has_each_log_and_the_whole_result() {
    let folder = Scratch::new();
    let a = data(&folder, "a", &[(FIRST, first()), (SECOND, second())]);
    let (text, outcome) = run_as(Format::Json, std::slice::from_ref(&a));
    assert_eq!(outcome, Ok(()));
    let expected = concat!(
        r#"{"logs":[{"label":"orders-0","log":3,"segments":2,"batches":5,"offset_end":6,"last_epoch":1,"replicas":1,"equal":null,"#,
        r#""shortest_offset_end":null,"torn_bytes":0,"archived_batches":0}],"whole":[{"damage":null,"replicas_equal":null}]}"#,
        "\n"
    );
    assert_eq!(text, expected);
    let read = |folders: &[PathBuf]| {
        let (text, outcome) = run_as(Format::Json, folders);
        (serde_json::from_str::<serde_json::Value>(&text).expect("JSON"), outcome)
    };
    let lagging = data(&folder, "b", &[(FIRST, [first(), vec![1; 7]].concat())]);
    let (json, outcome) = read(&[a.clone(), lagging]);
    assert_eq!(outcome, Ok(()));
    let log_id = &json["logs"][0];
    assert_eq!((log_id["replicas"].as_i64(), log_id["equal"].as_bool()), (Some(2), Some(true)));
    assert_eq!((log_id["shortest_offset_end"].as_i64(), log_id["torn_bytes"].as_i64()), (Some(4), Some(7)));
    assert_eq!(json["whole"][0]["replicas_equal"].as_bool(), Some(true));
    let other = data(&folder, "c", &[(FIRST, [noop(0, 0), batch(0, 0, "a"), batch(2, 0, "X")].concat())]);
    let (json, outcome) = read(&[a.clone(), other]);
    let sentence = outcome.expect_err("a difference");
    assert_eq!(json["logs"][0]["equal"].as_bool(), Some(false));
    assert_eq!(json["whole"][0]["damage"].as_str(), Some(sentence.as_str()));
    assert_eq!(json["whole"][0]["replicas_equal"].as_bool(), Some(false));
    let damaged = data(&folder, "d", &[(FIRST, vec![1; 200])]);
    let (json, outcome) = read(&[damaged]);
    assert!(outcome.is_err() && json["logs"].as_array().is_some_and(Vec::is_empty), "{json}");
    assert!(json["whole"][0]["damage"].as_str().is_some_and(|damage| damage.contains("the magic is 1")), "{json}");
}

fn dumped(path: &Path, with_records: bool) -> String {
    dumped_as(Format::Table, path, with_records)
}

fn dumped_as(format: Format, path: &Path, with_records: bool) -> String {
    let mut out = Vec::new();
    dump::dump(path, dump::Wanted { with_records, format }, &mut out).expect("no damage");
    String::from_utf8(out).expect("text")
}

#[test]
fn a_dump_accepts_preallocated_zeros_but_nothing_after_them() {
    let folder = Scratch::new();
    let dump = |name, tail: &[u8]| {
        let path = data(&folder, name, &[(FIRST, [&first(), tail].concat())]);
        dump::dump(&path, dump::Wanted { with_records: false, format: Format::Table }, &mut Vec::new())
    };
    assert_eq!(dump("a", &[0; 300]), Ok(()));
    assert!(dump("b", &[[0; 300], [1; 300]].concat()).is_err());
}

#[test]
fn a_json_dump_has_an_object_per_batch_and_per_record() {
    let folder = Scratch::new();
    let whole = data(&folder, "a", &[(SECOND, second())]);
    let text = dumped_as(Format::Json, &whole, true);
    let lines: Vec<serde_json::Value> = text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let types: Vec<&str> = lines.iter().filter_map(|line| line["type"].as_str()).collect();
    assert_eq!(types, ["batch", "record", "batch", "record", "record"], "{text}");
    let path = whole.join("orders-0.3").join(SECOND).display().to_string();
    assert!(lines.iter().filter(|line| line["type"] == "batch").all(|line| line["file"] == path.as_str()), "{text}");
    let noop = &lines[0];
    assert_eq!((noop["kind"].as_str(), noop["offset_first"].as_i64(), noop["index"].as_i64()), (Some("no-op"), Some(4), Some(5)));
    assert!(noop["offset_last"].is_null() && noop["codec"].is_null() && noop["records"].is_null(), "{noop}");
    assert_eq!((noop["payload_size"].as_i64(), noop["size"].as_i64()), (Some(0), Some(72)));
    let batch = &lines[2];
    assert_eq!(
        (batch["kind"].as_str(), batch["offset_last"].as_i64(), batch["index"].as_i64()),
        (Some("records"), Some(5), Some(6))
    );
    assert!(batch["payload_size"].is_null() && batch["producer"].is_null() && batch["sequence_first"].is_null(), "{batch}");
    assert_eq!((lines[3]["key"].as_str(), lines[3]["value"].as_str()), (Some("key"), Some("c")));
    assert!(lines[4]["key"].is_null() && lines[4]["value_size"].is_null(), "{}", lines[4]);
}

#[test]
fn a_dump_has_a_line_per_batch_and_per_record() {
    let folder = Scratch::new();
    let whole = data(&folder, "a", &[(SECOND, second())]);
    let text = dumped(&whole.join("orders-0.3").join(SECOND), true);
    let lines: Vec<&str> = text.lines().collect();
    let crc = |batch: &[u8]| BatchHeader::parse(batch).expect("a header").crc;
    let first = format!("no-op before offset 4  payload 0  index 5  epoch 1  crc {} ok  size 72  position 0", crc(&noop(4, 1)));
    assert_eq!(lines[0], first);
    assert!(lines[2].starts_with(&format!(
        "offsets 4..5  index 6  epoch 1  codec none  records 2  created 1700000000000..1700000000005  producer -  crc {} ok  size",
        crc(&batch(4, 1, "c"))
    )));
    assert_eq!(lines[3], "| offset 4  created 1700000000000  key \"key\"  value \"c\"");
    assert_eq!(lines[4], "| offset 5  created 1700000000005  key null  value null");
    assert!(dumped(&whole, false).starts_with(&format!("{}", whole.display())), "a data folder names its files");
}

#[test]
fn a_torn_batch_in_a_segment_that_was_preallocated_is_no_damage() {
    let torn = [first(), batch(4, 0, &"torn".repeat(500))[..1_000].to_vec(), vec![0; 256 << 10]].concat();
    let folder = Scratch::new();
    assert_eq!(run(&[data(&folder, "a", &[(FIRST, torn)])]).1, Ok(()));
}
