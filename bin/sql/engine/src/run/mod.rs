//! Takes records through the steps of a plan.
//!
//! Rows move depth first: all results of one row come before those of the next. Work without a bound, such as closing windows, is
//! a job that handles one page and then returns to the backlog. Results depend only on the order of the records, not on commits
//! or restarts between them.
//!
//! Source: the semantics of Kafka Streams' DSL. A row with a new key moves to its task in memory, not through a topic.

mod backlog;
mod clock;
mod decoder;
mod encoder;
mod flat_map;
mod foreign_key_join;
mod group;
mod peers;
mod pipeline;
mod projection;
mod query;
mod result_table;
mod row;
mod row_budget;
mod running_aggregate;
mod sessions;
mod sink;
mod stream_join;
mod table_join;
mod time_windows;
mod timestamp;
mod turn;

pub(crate) use clock::Clock;
pub(crate) use encoder::Encoder;
pub(crate) use group::Group;
pub(crate) use projection::Projection;
pub use query::{Context, Query};
pub(crate) use row::{Bounds, Row};
pub(crate) use timestamp::TimestampReader;
pub use turn::Counters;
