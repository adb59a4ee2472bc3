//! Checks that the command line still has every command, flag and value of the release. `tests/golden/released.tsv` lists them.

use crate::{Ottla, kafka};
use clap::{Arg, Command, CommandFactory};

/// `name` is a word, or a flag such as `--list` that stands for one.
fn has_command(parent: &Command, name: &str) -> bool {
    match name.strip_prefix("--") {
        Some(flag) => parent.get_subcommands().flat_map(Command::get_all_long_flag_aliases).any(|alias| alias == flag),
        None => parent.find_subcommand(name).is_some(),
    }
}

/// `flag` is `-f`, `--flag` or `--flag=value`.
fn accepts(arg: &Arg, flag: &str) -> bool {
    let (name, value) = flag.split_once('=').map_or((flag, None), |(name, value)| (name, Some(value)));
    let long = arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default()).map(|long| format!("--{long}"));
    long.chain(arg.get_short().map(|short| format!("-{short}"))).any(|known| known == name)
        && value.is_none_or(|value| arg.get_possible_values().iter().any(|known| known.matches(value, false)))
}

fn missing(list: &str) -> Vec<&str> {
    let mut ottla = Ottla::command().subcommands(kafka::subcommands());
    ottla.build();
    let find = |path: &str| path.split(' ').filter(|word| *word != "ottla").try_fold(&ottla, |at, word| at.find_subcommand(word));
    let is_missing = |line: &&str| match Vec::from_iter(line.split('\t'))[..] {
        ["command", path, name] => !find(path).is_some_and(|parent| has_command(parent, name)),
        ["flag", path, flag] => !find(path).is_some_and(|command| command.get_arguments().any(|arg| accepts(arg, flag))),
        _ => false,
    };
    list.lines().filter(is_missing).collect()
}

#[test]
fn the_released_commands_and_flags_stay() {
    let list = include_str!("../../tests/golden/released.tsv");
    assert!(list.contains("\nflag\tkafka-topics\t--list\n"));
    assert_eq!(missing(list), [""; 0]);
}

#[test]
fn a_missing_command_flag_or_value_is_found() {
    let gone = [
        "command\tottla\tgone",
        "command\ttopic\t--gone",
        "flag\tgone\t-h",
        "flag\tserve\t--topic",
        "flag\tconsume\t--output=gone",
    ];
    assert_eq!(missing(&gone.join("\n")), gone);
}
