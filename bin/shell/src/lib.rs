//! The real host of a broker: its configuration, sockets, threads, disks and logs.

pub mod audit_file;
mod background;
pub mod configuration;
pub mod data_folder;
pub mod data_folders;
pub mod disk;
pub mod first_users;
pub mod host;
#[cfg(test)]
mod host_identity_tests;
#[cfg(test)]
mod host_limits_tests;
#[cfg(test)]
mod host_tests;
#[cfg(all(test, target_os = "linux"))]
mod host_thread_tests;
#[cfg(test)]
mod host_work_tests;
pub mod http_users;
pub mod logs;
mod oauth;
pub mod ports;
pub mod private_file;
pub mod remote_store;
pub mod shard_threads;
mod slices;
pub mod sockets;
pub mod start_check;
pub mod systemd;
pub mod threads;
pub mod tls;
pub mod trouble;

#[cfg(test)]
use ottla_system::scratch;
use ottla_system::{datetime, entropy, http_client, platform, text_file};
