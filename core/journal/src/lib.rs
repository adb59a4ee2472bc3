//! The journal of a data folder makes the appends of many partitions durable with one write and one fsync.
//!
//! It stands between the broker's disk operations and the files. The broker does not know of it: an append is durable when the
//! segment or the journal has it, and a start copies the journal into the segments before log recovery reads them.
//!
//! This crate has no clock, file or thread. The server and the simulator both run it, each as a [`Host`].
//!
//! | module | what |
//! |---|---|
//! | `journal` | routes each operation, and holds those back that a replay would undo |
//! | `generations` | fills the two files in turns, and orders the steps of a checkpoint |
//! | `tails` | collects small appends, so that a segment is written in larger pieces |
//! | `traffic` | tells few busy partitions from many |
//! | `replay` | reads the files at a start, and tells a torn write from damage |
//! | `frame`, `sector` | the format |
//!
//! Source: `core/decisions/2026-12-29-partitions-share-a-journal.md`.

#![forbid(unsafe_code)]

mod frame;
mod generations;
mod host;
mod journal;
mod replay;
mod rules;
mod sector;
mod tails;
#[cfg(test)]
mod tests;
mod traffic;

pub use frame::{Entry, Frame};
pub use host::{Chore, Host};
pub use journal::Journal;
pub use replay::{Damage, Replay, Run};
pub use rules::Rules;
pub use sector::{BLOCK, Header, SECTOR, write_blank};
