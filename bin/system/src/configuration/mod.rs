//! The forms of settings that brokers and clients share: addresses, `.properties` files, placeholders and JAAS.

pub mod address;
mod client_entries;
mod entry;
mod finding;
mod jaas;
pub mod jaas_file;
pub mod java_options;
pub mod java_properties;
pub mod listener_settings;
pub mod login_classes;
mod protocol;
pub mod providers;
pub mod settings_file;
#[cfg(test)]
mod syntax_tests;
pub mod variables;

pub use address::Address;
pub use client_entries::ClientEntries;
pub use entry::{Entry, Origin};
pub use finding::Finding;
pub use jaas::LoginModule;
pub use jaas_file::client_module;
pub use java_properties::{parse_pairs, property};
pub use listener_settings::{ListenerSettings, setting_behind_prefix};
pub use login_classes::{LOGIN_CLASSES, is_class_of_kafka};
pub use protocol::{CLIENT_AUTH, Protocol};
pub use providers::is_provider_setting;
pub use settings_file::{read_properties, read_text};
