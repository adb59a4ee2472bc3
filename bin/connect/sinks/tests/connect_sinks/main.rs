//! What the sinks send, and how they take answers that real servers rarely give. `tests/lanes/connect_sinks.py` has the real servers.

mod host;
mod postgres;
mod redis;
mod search;
mod settings;
mod unwrap;
#[path = "../connect_simulation/targets/wire.rs"]
mod wire;
