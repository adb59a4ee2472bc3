//! Tests of the replication engine. `cluster` runs several engines on disks in memory and a queue of messages, from one seed, and
//! crashes them between any two steps. `sending` tests a single replica whose peers are played by the test.
mod bounds;
mod cluster;
mod copying;
mod mem_disk;
mod members;
mod probing;
mod recalling;
mod sending;
mod snapshots;
mod stories;
mod terms;
mod truncating;
mod vacancy;
