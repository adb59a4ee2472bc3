//! Tells this broker's replicas when the connection to another broker breaks or returns. Wakes the followers whose leader was on
//! the disconnected broker, so that they can elect a new one.

use super::Replicas;
use crate::ids::{BrokerId, LogId};
use crate::time::Now;

impl Replicas {
    /// A peer has connected again. Each group that this broker leads finds out with its next heartbeats what the peer's replica
    /// holds.
    pub fn peer_up(&mut self, now: Now, peer: BrokerId) {
        self.recalls.peer_up(peer);
        self.donor_changed(now, peer, true);
        self.sleepers.peer_up(peer, &mut self.outbox);
        self.wake_partners_of(peer);
        let mut led: Vec<LogId> = Vec::new();
        for (log_id, group) in self.groups.iter_mut() {
            group.peer_up(&self.config, now.monotonic, peer);
            if group.end_vacancy(&self.config, now.monotonic, peer) {
                led.push(*log_id);
            }
        }
        led.into_iter().for_each(|log_id| self.touch(log_id));
    }

    /// The connection to a peer broke, and the groups that it led begin to replace it. If the shell has only dropped frames, its
    /// next input is that the peer is up, which ends that before any answer can count.
    pub fn peer_down(&mut self, now: Now, peer: BrokerId) {
        self.sleepers.peer_down(peer);
        self.donor_changed(now, peer, false);
        self.wake_partners_of(peer);
        let mut vacant: Vec<LogId> = Vec::new();
        for (log_id, group) in self.groups.iter_mut() {
            group.peer_down(&self.config, peer);
            if group.begin_vacancy(&self.config, now.monotonic, peer) {
                vacant.push(*log_id);
            }
        }
        vacant.into_iter().for_each(|log_id| self.touch(log_id));
    }
}
