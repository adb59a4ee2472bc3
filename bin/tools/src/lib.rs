//! The command line tools: Ottla's own, and those with the names of Kafka's.

pub mod cli;
pub mod kafka;

use ottla_client as client;
use ottla_records::decode;
use ottla_shell::{configuration, data_folder, data_folders, disk, first_users, private_file, start_check};
#[cfg(test)]
use ottla_system::scratch;
use ottla_system::{datetime, entropy, java_regex, platform, shell_word, signals, text_file};
