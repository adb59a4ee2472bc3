//! The command topic: the one record of a service's streams, tables and queries.
//!
//! Each server, active or not, learns of a change only by reading the topic (`follower`). So a restart and a takeover run the
//! same code as a statement does.
//!
//! A consumer group proposes the active server (`election`). That server fences the topic's last producer and writes a takeover
//! entry. It is active from the moment at which it reads this entry, and until it reads another takeover or fails to write.
//! Safety depends only on the fencing, never on the group or on clocks.

mod election;
mod entry;
mod follower;
mod lineage;
mod metastore;
mod writer;

pub use entry::{Deployment, Entry};
pub use follower::follow;
pub use metastore::Metastore;
pub use writer::CommandWriter;
