//! Reads the configuration of a broker from a file, the environment and the command line, and validates it.
//!
//! `--set` overrides the environment, the environment overrides the file, and the file overrides the default.
//! `ottla_core::config` has the names, types and defaults of Kafka's settings. This folder adds the settings of the network and
//! storage layer: the broker's id, its addresses and its folders.
//!
//! The broker loads its configuration in three steps. [`Sources`] reads each setting into an [`Entry`], which remembers where it
//! was set ([`Origin`]). [`Layers`] merges the entries. [`Layers::judge`] validates them, and returns either a
//! [`NodeConfiguration`] or all errors at once ([`Finding`]s).

mod authorization;
mod cluster_id;
mod cluster_secret;
mod console;
mod correction;
mod environment;
pub mod first_controllers;
pub mod first_user;
mod http;
mod java_classes;
mod layers;
mod log_settings;
mod node;
mod own;
mod protection;
mod protocol_map;
mod remote;
mod sasl;
mod sources;
mod toml_file;
mod topology;

pub use cluster_id::id_text;
pub use console::Anonymous;
pub use environment::belongs_to_kafka;
pub use http::{HTTP_LISTENER, HttpPlace, HttpSettings};
pub use layers::{Judgement, Layers, Thoroughness};
pub use log_settings::{LogFormat, LogSettings, level_word};
pub use node::NodeConfiguration;
pub use ottla_store::StoreSettings;
pub use ottla_system::configuration::{
    Address, CLIENT_AUTH, ClientEntries, Entry, Finding, LOGIN_CLASSES, ListenerSettings, LoginModule, Origin, Protocol,
    client_module, is_class_of_kafka, is_provider_setting, parse_pairs, property, read_properties, read_text,
    setting_behind_prefix,
};
pub use own::{
    AUDIT_FILE, CONSOLE_ANONYMOUS, CONSOLE_CONNECT_URL, CONSOLE_HOSTS, CONSOLE_LISTENER, CONSOLE_SQL_URL, HTTP_TLS,
    HTTP_USERS_FILE, LOG_FORMAT, LOG_LEVEL, METRICS_LISTENER, OWN_SETTINGS, REGISTRY_LISTENER, SECRET_FILE, own_setting,
};
pub use remote::read_remote_store;
pub use sasl::{key_file_faults, plain_passwords, reception};
pub use sources::Sources;

use ottla_system::configuration::{
    address, jaas_file, java_options, java_properties, listener_settings, login_classes, providers, settings_file, variables,
};
