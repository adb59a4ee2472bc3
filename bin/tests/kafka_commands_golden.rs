//! A test helper: reads the recorded commands and output of Kafka's own tools from `tests/golden/cli/`. It masks values that
//! vary from run to run, so that tests can compare Ottla's output with Kafka's.

use crate::broker::ottla;
use regex::bytes::Regex;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;

/// A command with what Kafka's tool printed.
pub struct Recorded {
    pub name: String,
    /// The class of the tool, such as `TopicCommand`.
    pub class: String,
    /// The words after it. `BOOTSTRAP` stands for the broker's address.
    pub words: Vec<String>,
    pub stdin: String,
    pub stdout: String,
    pub exit: i32,
}

fn golden(file: &str) -> String {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../tests/golden/cli").join(file);
    std::fs::read_to_string(path).expect("a golden file")
}

/// The commands of a file in their order.
pub fn recorded(file: &str) -> Vec<Recorded> {
    let text = format!("\n{}", golden(file));
    text.split("\n$ ").skip(1).map(command).collect()
}

fn command(block: &str) -> Recorded {
    let (head, rest) = block.split_once('\n').expect("an exit code follows");
    let (name, line) = head.split_once(": ").expect("a name");
    let mut words = split(line);
    let class = words.remove(0);
    let (printed, exit) = rest.rsplit_once("--- exit ").expect("an exit code");
    let part = |label: &str| printed.split("--- ").find_map(|part| part.strip_prefix(label)).unwrap_or_default().to_string();
    let exit = exit.trim().parse().expect("a number");
    Recorded { name: name.to_string(), class, words, stdin: part("stdin\n"), stdout: part("stdout\n"), exit }
}

/// The words of a command line, as a shell splits them.
fn split(line: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    for (at, part) in line.split('\'').enumerate() {
        let is_quoted = at % 2 == 1;
        for (at, piece) in part.split(|letter| letter == ' ' && !is_quoted).enumerate() {
            if at > 0 {
                words.push(String::new());
            }
            words.last_mut().expect("there is always one").push_str(piece);
        }
    }
    words
}

impl Recorded {
    /// Runs the same command with Ottla's tool, in the broker's folder: exit code, masked standard output, and standard error.
    pub fn run(&self, tool: &str, address: &str, folder: &Path, masks: &Masks) -> (Option<i32>, String, String) {
        let words = self.words.iter().map(|word| word.replace("BOOTSTRAP", address));
        let mut command = ottla();
        command.arg(tool).args(words).current_dir(folder).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the program was built for this test");
        // A tool that refuses its options does not read.
        let _ = child.stdin.take().expect("piped").write_all(self.stdin.as_bytes());
        let output = child.wait_with_output().expect("the tool ends");
        let stdout = masks.apply(&String::from_utf8(output.stdout).expect("tools print UTF-8"));
        (output.status.code(), stdout, String::from_utf8_lossy(&output.stderr).into_owned())
    }
}

/// The lines of an output. The recorded ones have no repeated lines: how often Java's clients repeat a warning depends on the time.
pub fn lines(text: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = text.trim_end_matches('\n').lines().collect();
    lines.dedup();
    lines
}

/// Replaces values that vary from run to run, by the rules of `masks.tsv`.
pub struct Masks(Vec<(Regex, String)>);

impl Masks {
    pub fn read() -> Masks {
        let text = golden("masks.tsv");
        let rules = text.lines().filter(|line| !line.starts_with('#')).map(|line| {
            let (expression, by) = line.split_once('\t').expect("an expression and its replacement");
            let regex = Regex::new(&format!("(?-u){expression}")).expect(expression);
            (regex, by.replace("\\1", "${1}").replace("\\2", "${2}").replace("\\n", "\n"))
        });
        Masks(rules.collect())
    }

    pub fn apply(&self, text: &str) -> String {
        let apply = |text: Vec<u8>, (regex, by): &(Regex, String)| regex.replace_all(&text, by.as_bytes()).into_owned();
        String::from_utf8(self.0.iter().fold(text.as_bytes().to_vec(), apply)).expect("UTF-8")
    }
}
