//! Tests that each command in the README and the book exists, and that help texts avoid the words that the book's glossary
//! forbids.

use crate::command_tree::{self, Command};
use std::path::{Path, PathBuf};

fn documents() -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package lies in the workspace");
    let contents = std::fs::read_to_string(root.join("bin/book/src/SUMMARY.md")).expect("the book is there");
    let pages = contents.lines().filter_map(|line| line.split_once("](")?.1.strip_suffix(')'));
    pages.map(|page| root.join("bin/book/src").join(page)).chain([root.join("README.md")]).collect()
}

/// The words after each `ottla` in a text, and Kafka's commands, up to the end of the line, of the quoted words, or of the command.
fn shown(text: &str) -> Vec<Vec<&str>> {
    let mut found = Vec::new();
    for part in text.lines().flat_map(|line| line.split('`')) {
        let words: Vec<&str> = part.split_whitespace().collect();
        // `KAFKA_LOG_DIRS=/var/lib/ottla` is a variable.
        let is_program = |word: &str| word == "ottla" || (word.ends_with("/ottla") && !word.contains('='));
        for (at, _) in words.iter().enumerate().filter(|(_, word)| is_program(word)) {
            let is_end = |word: &str| ["|", "#", "&&", ">", "-->"].contains(&word);
            let command: Vec<&str> = words[at + 1..].iter().copied().take_while(|word| !is_end(word)).collect();
            found.extend((!command.is_empty()).then_some(command));
        }
        // Kafka's commands work without `ottla` before them.
        let is_kafkas =
            |at: &usize| words[*at].starts_with("kafka-") && words.get(at + 1).is_some_and(|word| word.starts_with('-'));
        if let Some(at) = (0..words.len()).find(|at| is_kafkas(at) && (*at == 0 || words[at - 1] != "ottla")) {
            found.push(words[at..].to_vec());
        }
    }
    found
}

/// Why the program would not understand this command.
fn mistake(words: &[&str], commands: &[Command]) -> Option<String> {
    // `cargo run … -p ottla -- dev` starts it, too.
    let line = words.strip_prefix(&["--"]).unwrap_or(words).join(" ");
    if line == "--version" {
        return None;
    }
    let is_called = |command: &&Command| line == command.path || line.starts_with(&format!("{} ", command.path));
    let Some(command) = commands.iter().filter(is_called).max_by_key(|command| command.path.len()) else {
        return Some(format!("there is no command `ottla {line}`"));
    };
    // `ottla sql` is a group that also runs by itself, with options, an address or standard input. So does `ottla adopt`.
    let runs_shell = ["sql -", "sql <", "sql http", "adopt -"].iter().any(|start| line.starts_with(start));
    if command.is_group && line != command.path && !runs_shell {
        return Some(format!("`ottla {}` has no such command: {line}", command.path));
    }
    let has = |option: &str| command.help.split([' ', '\n', ',', '=']).any(|word| word == option);
    let options = line.split(' ').filter(|word| word.starts_with("--")).map(|word| word.split('=').next().unwrap_or_default());
    options.into_iter().find(|option| !has(option)).map(|option| format!("`ottla {line}`: there is no option {option}"))
}

#[test]
fn the_manual_shows_commands_that_exist() {
    let commands = command_tree::all();
    let mut count = 0;
    let mut mistakes = Vec::new();
    for path in documents() {
        let text = std::fs::read_to_string(&path).expect("a page is text");
        for words in shown(&text) {
            count += 1;
            mistakes.extend(mistake(&words, commands).map(|what| format!("{}: {what}", path.display())));
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    assert!(count > 20, "only {count} commands were found");
}

#[test]
fn the_page_of_kafkas_commands_has_all_of_them() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("book/src/kafka-commands.md");
    let text = std::fs::read_to_string(page).expect("the page is there");
    for command in command_tree::all().iter().filter(|command| command.is_kafkas() && !command.path.contains(' ')) {
        assert!(text.contains(&format!("\n| `{}` |", command.path)), "{} has no row", command.path);
    }
}

#[test]
fn a_command_that_does_not_exist_is_found() {
    let command =
        |path: &str, is_group| Command { path: path.to_string(), help: "  --topic <TOPIC>  A topic".to_string(), is_group };
    let commands = [command("config", true), command("config set", false)];
    let text = "`ottla config`, `ottla config set --topic=a b=c` or\nX=/var/ottla target/ottla config set --topics a | cat\n\
        `ottla conf`, `ottla config sat`. Ottla is";
    let found: Vec<Option<String>> = shown(text).iter().map(|words| mistake(words, &commands)).collect();
    let expect = [
        None,
        None,
        Some("`ottla config set --topics a`: there is no option --topics".to_string()),
        Some("there is no command `ottla conf`".to_string()),
        Some("`ottla config` has no such command: config sat".to_string()),
    ];
    assert_eq!(found, expect);
}

#[test]
fn help_texts_use_the_words_of_the_glossary() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("book/src/glossary.md");
    let page = std::fs::read_to_string(path).expect("the glossary is there");
    let table = page.split("<!-- replaced -->").nth(1).expect("it has a table of replaced words");
    let rows = table.lines().filter(|line| line.starts_with("| ")).skip(1);
    let words: Vec<&str> = rows.flat_map(|row| row.split('|').nth(1).unwrap_or_default().split(',')).map(str::trim).collect();
    assert!(words.contains(&"made whole"), "{words:?}");
    let helps: Vec<String> = command_tree::all().iter().map(|command| plain(&command.help)).collect();
    for word in words {
        let found = helps.iter().find(|help| help.contains(&format!(" {word} ")));
        assert!(found.is_none(), "\"{word}\" has a better word in the glossary: {found:?}");
    }
}

/// A text in small letters with single spaces instead of punctuation and line breaks.
fn plain(text: &str) -> String {
    let letters = text.to_lowercase().replace(|c: char| !c.is_alphanumeric() && c != '\'', " ");
    format!(" {} ", letters.split_whitespace().collect::<Vec<_>>().join(" "))
}
