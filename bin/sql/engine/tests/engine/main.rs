//! Runs statements and records through the engine's public interface.

mod catalog;
mod fan_out;
mod incidents;
mod joins;
mod limits;
mod models;
mod pull;
mod refusals;
mod rows;
mod split_keys;
mod stored;
mod windows;
mod world;
