//! Integration tests that run the `ottla` binary: brokers on loopback, and the command line tools against them.
//!
//! All test files of this folder are modules of one test binary, so that tests which mostly wait can run in parallel.

mod access_commands;
mod attacks;
mod broker;
mod client;
mod command_tree;
mod commands;
mod committed_records;
mod console_api;
mod console_cluster;
mod console_events;
mod console_gateway;
mod console_login;
mod console_records;
mod console_rights;
mod console_schemas;
mod console_server;
mod controller_log;
mod dev_plan;
mod docs;
mod doctor;
mod doctor_security;
mod earlier_cluster;
mod examples;
mod golden_folders;
mod groups;
mod http_login;
mod kafka_commands;
mod kafka_commands_access;
mod kafka_commands_golden;
mod kafka_commands_groups;
mod kafka_commands_server;
mod kafka_files;
mod kafka_flags;
mod listeners;
mod log_dirs;
mod logs;
mod manual;
mod metrics;
mod network_threads;
mod reference;
mod registry;
mod sasl;
mod schema_tool;
mod secure_client;
mod secured;
mod security_init;
mod stop;
#[cfg(target_os = "linux")]
mod systemd;
mod tls;
mod tls_client;
mod tool_input;
mod tools;
mod transactions;
