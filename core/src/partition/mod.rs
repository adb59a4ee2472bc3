//! Keeps the Kafka state of this broker's partitions: their producers and waiting requests. Also tracks the leader of every
//! partition in the cluster.

mod acks;
mod leader_table;
mod offline_table;
#[expect(clippy::module_inception, reason = "one main type per file, and this is the folder's")]
mod partition;
mod partitions;
mod producer_expiry;
mod producers;
mod round;
mod traffic;

pub use acks::{AckQueue, Appended};
pub use leader_table::{LeaderTable, Leadership, REPEAT_MS, SPREAD_MS, Tell};
pub use offline_table::OfflineTable;
pub use ottla_base::asker::{AppendEnd, Asker};
pub(crate) use partition::rules_of;
pub use partition::{Acks, Partition, PendingBatch};
pub use partitions::Partitions;
pub(crate) use producer_expiry::ExpirySchedule;
pub use producers::{Producers, Source, Verdict};
pub use round::{CONDITION_FAILED, Round};
pub use traffic::Traffic;
