//! Plays every story of `tests/scenarios/` and compares the answers with those in the file. `UPDATE_EXPECT=1` rewrites them.

use ottla_tests::story::{Script, play};
use std::path::{Path, PathBuf};

fn stories() -> Vec<PathBuf> {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("scenarios");
    let mut files: Vec<PathBuf> =
        std::fs::read_dir(folder).expect("the folder of stories exists").flatten().map(|e| e.path()).collect();
    files.retain(|f| f.extension().is_some_and(|e| e == "txt"));
    files.sort();
    files
}

/// Plays a story. The error says how it is wrong.
fn check(file: &Path) -> Result<(), String> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let text = std::fs::read_to_string(file).expect("a story can be read");
    let played = Script::parse(&text).and_then(|script| play(&script)).map_err(|why| format!("{name}: {why}"))?.render();
    if played != text {
        if std::env::var_os("UPDATE_EXPECT").is_none_or(|v| v != "1") {
            return Err(format!("{name}:\n{}", first_difference(&text, &played)));
        }
        std::fs::write(file, played).expect("a story can be written");
    }
    Ok(())
}

#[test]
fn every_story_is_true() {
    let files = stories();
    assert!(files.len() >= 69, "found only {} stories", files.len());
    let wrong: Vec<String> = std::thread::scope(|scope| {
        let playing: Vec<_> = files.iter().map(|file| scope.spawn(|| check(file))).collect();
        playing.into_iter().filter_map(|story| story.join().expect("no story panics").err()).collect()
    });
    assert!(
        wrong.is_empty(),
        "{} stories are not true. If the new answers are right, rewrite the files:\n  \
         UPDATE_EXPECT=1 cargo test --test stories\n{}",
        wrong.len(),
        wrong.join("\n")
    );
}

/// Stories are simulations: the same commands get the same answers.
#[test]
fn a_story_has_the_same_answers_twice() {
    let text = "# You may rely on: a cluster that loses three leaders in turn.\n\ncluster brokers=3\ncreate-topic a partitions=3\n\
                produce a/0 records=x\nkill 0\nsettle\nrestart 0\nkill 2\nsettle\nproduce a/0 records=y\nfetch a/0\n";
    let script = Script::parse(text).expect("a good story");
    let (first, second) = (play(&script).expect("it plays"), play(&script).expect("it plays"));
    assert_eq!(first, second);
    let answers: usize = first.steps().map(|step| step.answer.len()).sum();
    assert!(answers >= 14, "too few answers: {first:?}");
}

/// The runner notices a wrong answer and an unknown command.
#[test]
fn a_false_story_is_found() {
    let text = "# You may rely on: y.\n\ncluster brokers=1\n    running brokers: 0\ncreate-topic a partitions=1\n    topic a created, id #1\n\
                produce a/0 records=x\n    broker 0 answers: offset 0\nfetch a/0\n    offset 0, epoch 0: y\n    high watermark 1\n";
    let played = play(&Script::parse(text).expect("a good story")).expect("it plays");
    assert_eq!(played.render(), text.replace("epoch 0: y", "epoch 0: x"));
    let unknown = Script::parse("# You may rely on: dance.\n\ncluster brokers=1\ndance\n").expect("a good story");
    assert!(play(&unknown).is_err_and(|why| why.starts_with("line 4: `dance`")));
}

fn first_difference(expected: &str, happened: &str) -> String {
    let (mut old, mut new) = (expected.lines(), happened.lines());
    let mut number = 0;
    loop {
        number += 1;
        match (old.next(), new.next()) {
            (Some(a), Some(b)) if a == b => {}
            (None, None) => return "  only blanks differ".to_string(),
            (a, b) => {
                return format!(
                    "  line {number}\n    in the file: {}\n    happened:    {}",
                    a.unwrap_or("(end)"),
                    b.unwrap_or("(end)")
                );
            }
        }
    }
}
