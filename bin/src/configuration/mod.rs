//! Reads the configuration of a broker from a file, the environment and the command line, and validates it.
//!
//! `--set` overrides the environment, the environment overrides the file, and the file overrides the default.
//! `ottla_core::config` has the names, types and defaults of Kafka's settings. This folder adds the settings of the network and
//! storage layer: the broker's id, its addresses and its folders.
//!
//! The broker loads its configuration in three steps. [`Sources`] reads each setting into an [`Entry`], which remembers where it
//! was set ([`Origin`]). [`Layers`] merges the entries. [`Layers::judge`] validates them, and returns either a
//! [`NodeConfiguration`] or all errors at once ([`Finding`]s).

mod address;
mod authorization;
mod client_entries;
mod cluster_id;
mod cluster_secret;
mod console;
mod correction;
mod entry;
mod environment;
mod finding;
pub mod first_controllers;
pub mod first_user;
mod http;
mod jaas;
mod jaas_file;
mod java_classes;
mod java_options;
mod java_properties;
mod layers;
mod listener_settings;
mod log_settings;
mod login_classes;
mod node;
mod own;
mod protection;
mod protocol;
mod protocol_map;
mod providers;
mod sasl;
mod settings_file;
mod sources;
#[cfg(test)]
mod syntax_tests;
mod toml_file;
mod topology;
mod variables;

pub use address::Address;
pub use client_entries::ClientEntries;
pub use cluster_id::id_text;
pub use console::Anonymous;
pub use entry::{Entry, Origin};
pub use environment::belongs_to_kafka;
pub use finding::Finding;
pub use http::{HTTP_LISTENER, HttpPlace, HttpSettings};
pub use jaas::LoginModule;
pub use jaas_file::client_module;
pub use java_properties::{parse_pairs, property};
pub use layers::{Judgement, Layers, Thoroughness};
pub use listener_settings::{ListenerSettings, setting_behind_prefix};
pub use log_settings::{LogFormat, LogSettings, level_word};
pub use login_classes::{LOGIN_CLASSES, is_class_of_kafka};
pub use node::NodeConfiguration;
pub use own::{
    AUDIT_FILE, CONSOLE_ANONYMOUS, CONSOLE_HOSTS, CONSOLE_LISTENER, HTTP_TLS, HTTP_USERS_FILE, LOG_FORMAT, LOG_LEVEL,
    METRICS_LISTENER, OWN_SETTINGS, REGISTRY_LISTENER, SECRET_FILE, own_setting,
};
pub use protocol::{CLIENT_AUTH, Protocol};
pub use providers::is_provider_setting;
pub use sasl::{key_file_faults, plain_passwords, reception};
pub use settings_file::{read_properties, read_text};
pub use sources::Sources;
