//! Brokers and clients share this package: key stores, files of settings, an HTTP client, time, entropy and signals.

pub mod configuration;
pub mod datetime;
pub mod entropy;
pub mod http_client;
pub mod platform;
pub mod scratch;
pub mod shell_word;
pub mod signals;
pub mod text_file;
pub mod tls;
pub mod url;

pub use ottla_regex as java_regex;
