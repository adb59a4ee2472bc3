//! `ottla`: the broker and its tools in one program. This file parses the command line and starts the command.

mod advice;
mod allocator;
#[cfg(feature = "deliberate-bugs")]
mod deliberate_bug;
mod dev;
mod docs;
mod probe;
#[cfg(test)]
mod released_tests;
mod serve;

/// The folders that `build.rs` embeds.
mod embedded {
    include!(concat!(env!("OUT_DIR"), "/embedded.rs"));
}

use clap::{CommandFactory, Parser, Subcommand};
use ottla_client as client;
use ottla_shell::{
    audit_file, configuration, data_folder, data_folders, disk, first_users, host, logs, ports, private_file, sockets, systemd,
    threads, tls, trouble,
};
#[cfg(test)]
use ottla_system::scratch;
use ottla_system::{entropy, platform, shell_word, signals, text_file};
use ottla_tools::{cli, kafka};
use ottla_web::{history, http, http_ports, metrics};
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  ottla dev                                     # start three brokers on this machine; then, in another terminal:
  ottla topic create greetings --partitions 3   # create a topic
  echo 'hello' | ottla produce greetings        # write a record
  ottla consume greetings --max-messages 1      # read it";

/// Kafka's commands and the examples. Tests find all commands by reading this help.
fn more_help() -> String {
    let names: Vec<&str> = kafka::names().collect();
    let lines: Vec<String> = names.chunks(3).map(|names| format!("  {}", names.join(", "))).collect();
    format!("Kafka's commands, with Kafka's options and output:\n{}\n\n{EXAMPLES}", lines.join(",\n"))
}

/// A Kafka-compatible event log whose brokers replicate every partition with Raft.
#[derive(Debug, Parser)]
#[command(version, arg_required_else_help = true, after_help = more_help())]
struct Ottla {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a broker.
    Serve(serve::Serve),
    /// Run a cluster of three brokers on this machine, to try Ottla or to test your applications.
    Dev(dev::Dev),
    /// Query topics with SQL, and run streaming applications. Without a command, it opens a shell.
    #[command(after_help = ottla_sql_cli::EXAMPLES)]
    Sql(ottla_sql_cli::Sql),
    /// Run connectors, which copy from PostgreSQL and files to topics, and from topics to PostgreSQL, search engines, Redis and files.
    #[command(after_help = ottla_connect_cli::EXAMPLES)]
    Connect(Box<ottla_connect_cli::Connect>),
    /// Back up a cluster to a folder or an S3 bucket, and restore it with the same offsets.
    #[command(subcommand, after_help = ottla_backup::BACKUP_EXAMPLES)]
    Backup(ottla_backup::BackupCommand),
    /// Take over the topics, groups and ACLs of a running Kafka or Ottla with the same offsets, or be its standby.
    ///
    /// The command follows that source until you run `ottla adopt finish`. It never writes to it. You can stop it and start it again at any time.
    #[command(after_help = ottla_backup::ADOPT_EXAMPLES)]
    Adopt(Box<ottla_backup::Adopt>),
    /// List and verify the objects of tiered storage, and recover a topic from them after its cluster is lost.
    #[command(subcommand, after_help = ottla_backup::TIERED_EXAMPLES)]
    Tiered(ottla_backup::TieredCommand),
    /// Open the book in a browser, or print one of its pages. It needs no network.
    Docs(docs::Docs),
    /// Tools.
    #[command(flatten)]
    Tool(cli::Command),
    /// Install Kafka's commands, such as kafka-topics, as links to this program.
    #[command(after_help = kafka::LINK_EXAMPLES)]
    InstallLinks(kafka::InstallLinks),
    /// Print a shell completion script for ottla.
    #[command(
        after_help = "Examples:\n  ottla completions bash >> ~/.bashrc\n  ottla completions zsh >> ~/.zshrc\n  ottla completions fish > ~/.config/fish/completions/ottla.fish"
    )]
    Completions {
        /// The shell for which to print the completion script.
        shell: clap_complete::Shell,
    },
}

fn main() -> ExitCode {
    #[cfg(feature = "deliberate-bugs")]
    deliberate_bug::announce();
    if let Some(call) = kafka::Call::of(std::env::args_os()) {
        return call.run(|config, overrides| serve::Serve::new(config, overrides).run());
    }
    let ottla = match Ottla::try_parse() {
        Ok(ottla) => ottla,
        Err(error) => match advice::about(&error) {
            Some(advice) => {
                eprintln!("error: {advice}");
                return ExitCode::from(2);
            }
            None => error.exit(),
        },
    };
    match ottla.command {
        Command::Serve(serve) => serve.run(),
        Command::Dev(dev) => dev.run(),
        Command::Sql(sql) => {
            // The SQL server keeps its memory limit only if freed pages go back. Without the thread, it still works.
            platform::disable_huge_pages();
            let _ = allocator::start_returning_memory();
            allocator::report_to_sql_server();
            sql.run()
        }
        Command::Connect(connect) => {
            platform::disable_huge_pages();
            let _ = allocator::start_returning_memory();
            connect.run()
        }
        Command::Backup(backup) => backup.run(),
        Command::Adopt(adopt) => adopt.run(),
        Command::Tiered(tiered) => tiered.run(),
        Command::Docs(docs) => docs.run(),
        Command::Tool(tool) => tool.run(),
        Command::InstallLinks(links) => links.run(),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Ottla::command().subcommands(kafka::subcommands()), "ottla", &mut script);
            cli::print_script(&script)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tests of help texts and examples find all commands by reading `--help`.
    #[test]
    fn help_names_every_command() {
        fn check(command: &clap::Command) {
            for subcommand in command.get_subcommands() {
                assert!(!subcommand.is_hide_set(), "{}", subcommand.get_name());
                check(subcommand);
            }
        }
        check(&Ottla::command());
    }
}
