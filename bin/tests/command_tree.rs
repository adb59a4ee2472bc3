//! A test helper: collects all commands of `ottla` with their help texts, by running `--help` on each command and subcommand.

use crate::broker::ottla;
use std::process::Stdio;
use std::sync::LazyLock;

/// A command, or a group of commands such as `topic`.
pub struct Command {
    /// The words after `ottla`, separated by spaces; empty for the program itself.
    pub path: String,
    pub help: String,
    pub is_group: bool,
}

impl Command {
    /// Whether it is one of Kafka's commands: these have Kafka's options and exit codes.
    pub fn is_kafkas(&self) -> bool {
        self.path.starts_with("kafka-")
    }

    /// The lines of the section `Examples:` at the end of the help.
    pub fn examples(&self) -> Vec<&str> {
        let section = self.help.split_once("\nExamples:\n").or_else(|| self.help.split_once("\nExample:\n"));
        section.map_or_else(Vec::new, |(_, lines)| lines.lines().map(str::trim).filter(|line| !line.is_empty()).collect())
    }
}

/// The program, its groups and its commands.
pub fn all() -> &'static [Command] {
    static ALL: LazyLock<Vec<Command>> = LazyLock::new(walk);
    &ALL
}

fn walk() -> Vec<Command> {
    let mut found = Vec::new();
    let mut open: Vec<String> = vec![String::new()];
    while let Some(path) = open.pop() {
        let help = help(&path);
        let names = subcommands(&help);
        let is_group = !names.is_empty();
        open.extend(names.into_iter().map(|name| format!("{path} {name}").trim().to_string()));
        open.extend(kafka_commands(&help));
        found.push(Command { path, help, is_group });
    }
    found
}

fn help(path: &str) -> String {
    let output = ottla().args(path.split_whitespace()).arg("--help").stdin(Stdio::null()).output();
    let output = output.expect("the program was built for this test");
    assert_eq!(output.status.code(), Some(0), "{path}");
    String::from_utf8(output.stdout).expect("text")
}

/// The names in the section `Commands:` of a help text.
fn subcommands(help: &str) -> Vec<String> {
    let Some((_, list)) = help.split_once("\nCommands:\n") else { return Vec::new() };
    let lines = list.lines().take_while(|line| !line.is_empty());
    let names = lines.filter(|line| line.starts_with("  ") && !line.starts_with("   "));
    names.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help").map(str::to_string).collect()
}

/// The names in the section `Kafka's commands` of the program's help text.
fn kafka_commands(help: &str) -> Vec<String> {
    let Some((_, section)) = help.split_once("\nKafka's commands") else { return Vec::new() };
    let names = section.lines().skip(1).take_while(|line| !line.is_empty()).flat_map(|line| line.split(','));
    names.map(str::trim).filter(|name| !name.is_empty()).map(str::to_string).collect()
}
