//! A broker serves these over HTTP: the console's API, the schema registry, metrics and health.

mod console;
pub mod history;
pub mod http;
pub mod http_ports;
pub mod metrics;
mod registry;

use ottla_client as client;
use ottla_records::{cel, decode};
use ottla_shell::{configuration, disk, host, http_users, logs, ports, sockets, tls};
#[cfg(test)]
use ottla_system::scratch;
use ottla_system::{datetime, entropy, platform, text_file, url};
