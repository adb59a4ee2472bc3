//! Tests that followers elect a new leader when their connections to the old one break, without waiting for an election timeout.
//! The simulated network and disks have no latency, so the measured failover time consists only of the replicas' timers.

use super::cluster::Cluster;
use crate::ids::{BrokerId, Term};
use crate::mutant::Mutant;

/// A settled cluster of three.
struct Three {
    cluster: Cluster,
    leader: usize,
    term: Term,
    /// The followers.
    one: usize,
    other: usize,
}

/// Runs a test with both orders of the followers.
fn both_ways(test: impl Fn(Three)) {
    for (one, other) in [(1, 2), (2, 1)] {
        let mut cluster = Cluster::new(1, 3, Mutant::None);
        cluster.loses_frames = false;
        cluster.settle();
        let leader = cluster.elect();
        let term = cluster.group(leader).term();
        let mut three = Three { cluster, leader, term, one: (leader + one) % 3, other: (leader + other) % 3 };
        three.pass(300);
        test(three);
    }
}

fn id(number: usize) -> BrokerId {
    BrokerId(i32::try_from(number).expect("small"))
}

impl Three {
    fn kill_leader(&mut self) {
        self.cluster.crash(self.leader, false);
    }

    /// Tells a follower that the connection to the leader broke.
    fn report(&mut self, follower: usize) {
        let now = self.cluster.now();
        self.cluster.nodes[follower].as_mut().expect("it runs").replicas.peer_down(now, id(self.leader));
        self.cluster.round(follower);
    }

    fn report_to_both(&mut self) {
        self.report(self.one);
        self.report(self.other);
    }

    fn pass(&mut self, ms: u64) {
        self.cluster.drain();
        for _ in 0..ms {
            self.cluster.wait(1);
            self.cluster.drain();
        }
    }

    /// The new leader, which must serve within this time and after a single election.
    #[track_caller]
    fn successor_within(&mut self, ms: u64) -> usize {
        self.pass(ms);
        let successor = self.cluster.leader().expect("a follower has taken over");
        assert_eq!(self.cluster.group(successor).term(), Term(self.term.0 + 1));
        successor
    }

    #[track_caller]
    fn assert_leader_stays(&mut self) {
        self.pass(3000);
        for number in 0..3 {
            let group = self.cluster.group(number);
            assert_eq!((group.leader(), group.term()), (Some(id(self.leader)), self.term));
        }
    }
}

#[test]
fn followers_replace_a_dead_leader_without_waiting() {
    both_ways(|mut three| {
        three.kill_leader();
        three.report_to_both();
        three.successor_within(0);
    });
}

#[test]
fn the_election_follows_when_the_second_follower_loses_the_leader() {
    both_ways(|mut three| {
        three.kill_leader();
        three.report(three.one);
        three.pass(200);
        assert_eq!(three.cluster.leader(), None);
        three.report(three.other);
        three.successor_within(10);
    });
}

#[test]
fn one_of_two_followers_that_ask_at_the_same_time_withdraws() {
    both_ways(|mut three| {
        three.kill_leader();
        three.report_to_both();
        three.cluster.wait(15);
        three.successor_within(0);
    });
}

#[test]
fn the_follower_with_the_longer_log_takes_over_as_soon_as_its_write_is_durable() {
    both_ways(|mut three| {
        three.cluster.cut_links.insert((id(three.leader).0, id(three.other).0));
        three.cluster.disks[three.one].is_stalled = true;
        assert!(three.cluster.propose(three.leader));
        three.pass(0);
        three.kill_leader();
        three.report_to_both();
        three.pass(45);
        assert_eq!(three.cluster.leader(), None);
        three.cluster.disks[three.one].is_stalled = false;
        assert_eq!(three.successor_within(0), three.one);
    });
}

#[test]
fn the_last_frames_of_a_dead_leader_do_not_stop_the_election() {
    both_ways(|mut three| {
        assert!(three.cluster.propose(three.leader));
        three.kill_leader();
        three.report_to_both();
        three.successor_within(20);
    });
}

#[test]
fn a_follower_that_gets_a_last_frame_between_pre_vote_and_vote_runs_itself() {
    both_ways(|mut three| {
        assert!(three.cluster.propose(three.leader));
        let late = core::mem::take(&mut three.cluster.messages);
        three.kill_leader();
        three.cluster.disks.iter_mut().for_each(|disk| disk.is_stalled = true);
        three.report_to_both();
        three.pass(0);
        let voter = if three.cluster.group(three.one).term() == three.term { three.one } else { three.other };
        for (from, to, _, frame) in late.into_iter().filter(|(_, to, ..)| *to == id(voter)) {
            three.cluster.deliver(from, to, frame);
        }
        three.cluster.disks.iter_mut().for_each(|disk| disk.is_stalled = false);
        // The first candidate has used up a term.
        three.term.0 += 1;
        assert_eq!(three.successor_within(20), voter);
    });
}

#[test]
fn one_broken_connection_does_not_depose_a_living_leader() {
    both_ways(|mut three| {
        three.report(three.one);
        three.assert_leader_stays();
        // The first follower trusts the leader again.
        three.report(three.other);
        three.assert_leader_stays();
    });
}

#[test]
fn dropped_frames_do_not_depose_a_living_leader() {
    both_ways(|mut three| {
        three.report_to_both();
        three.cluster.connect(three.leader);
        three.assert_leader_stays();
    });
}

#[test]
fn the_follower_with_the_longer_log_replaces_a_silent_leader_after_the_shortest_timeout() {
    both_ways(|mut three| {
        three.cluster.cut_links.insert((id(three.leader).0, id(three.other).0));
        assert!(three.cluster.propose(three.leader));
        three.pass(0);
        three.kill_leader();
        assert_eq!(three.successor_within(920), three.one);
    });
}

#[test]
fn followers_that_miss_the_leader_one_after_the_other_do_not_depose_it() {
    both_ways(|mut three| {
        let link = |three: &Three, follower| (id(three.leader).0, id(follower).0);
        three.cluster.cut_links.insert(link(&three, three.one));
        three.pass(300);
        three.cluster.cut_links.insert(link(&three, three.other));
        three.pass(400);
        three.cluster.cut_links.remove(&link(&three, three.one));
        three.pass(600);
        three.cluster.cut_links.clear();
        three.assert_leader_stays();
    });
}
