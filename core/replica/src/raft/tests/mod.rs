//! Tests the Raft replication of a broker's logs. `cluster` runs several brokers' replication code with disks and a network in
//! memory, and crashes brokers at moments that a seed chooses. `sending` tests a single replica, and plays the other replicas
//! itself.
mod bounds;
mod cluster;
mod copying;
mod healing;
mod mem_disk;
mod members;
mod only_voter;
mod probing;
mod recalling;
mod recovery_points;
mod sending;
mod sleep;
mod snapshots;
mod stories;
mod terms;
mod truncating;
mod vacancy;
