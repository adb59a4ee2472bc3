//! Tests how replicas apply a changed replica set. The tests play the controller.

use super::cluster::{Cluster, GROUP};
use crate::disk::DiskAction;
use crate::ids::{BrokerId, Index};
use crate::log::Members;
use crate::mutant::Mutant;
use crate::raft::{Goal, NextChange, Role, VoterChange};

const ALL: [BrokerId; 3] = [BrokerId(0), BrokerId(1), BrokerId(2)];

/// Three replicas with one record. Broker 0 leads.
struct Three(Cluster);

impl Three {
    fn new() -> Three {
        let mut three = Three(Cluster::new(1, 3, Mutant::None));
        three.0.loses_frames = false;
        three.pass(300);
        assert!(three.0.propose(0));
        three.pass(300);
        three
    }

    fn pass(&mut self, ms: u64) {
        for _ in 0..ms / 10 {
            self.0.drain();
            self.0.wait(10);
        }
        self.0.drain();
    }

    /// Gives some replicas the next members.
    fn change(&mut self, numbers: &[usize], edit: impl Fn(&mut Members)) {
        let (now, mut members) = (self.0.now(), self.0.group(numbers[0]).members().clone());
        members.epoch += 1;
        edit(&mut members);
        for number in numbers {
            self.0.nodes[*number].as_mut().expect("it runs").replicas.set_members(now, GROUP, &members);
            self.0.round(*number);
        }
    }

    fn isolate(&mut self, broker: i32) {
        self.0.cut_links.extend((0..3).flat_map(|other| [(broker, other), (other, broker)]));
    }

    fn hand_over(&mut self, from: usize, to: usize) {
        self.0.nodes[from].as_mut().expect("it runs").replicas.transfer_leadership(GROUP, ALL[to]);
        self.0.round(from);
        self.pass(300);
        assert_eq!(self.0.leader(), Some(to));
    }

    fn next_change(&self, number: usize, target: &[BrokerId]) -> Option<NextChange> {
        let goal = Goal { origin: &ALL, target, in_sync_min: None, lag_ms_max: 30_000, connected: &ALL.into() };
        self.0.nodes[number].as_ref().expect("it runs").replicas.next_change(self.0.now(), self.0.group(number), &goal)
    }
}

#[test]
fn a_candidate_begins_again_with_new_members() {
    let mut three = Three::new();
    three.isolate(1);
    three.pass(2_000);
    assert_eq!(three.0.group(1).role(), Role::PreCandidate);
    three.change(&[1], |members| (members.pending, members.list[2].is_voter) = (Some(ALL[2]), false));
    assert_eq!(three.0.group(1).role(), Role::Follower);
}

#[test]
fn a_leader_does_not_credit_a_new_replica_with_the_entries_of_the_old_one() {
    let mut three = Three::new();
    three.change(&[0], |members| members.list[2].is_voter = false);
    three.change(&[0], |members| members.list[2].since = members.epoch);
    assert_eq!(three.0.group(0).positions().find(|(broker, _)| *broker == ALL[2]), Some((ALL[2], Index(0))));
}

#[test]
fn a_new_voter_is_in_sync_when_the_change_is_settled() {
    let mut three = Three::new();
    for (pending, in_sync) in [(Some(ALL[2]), &ALL[..2]), (None, &ALL[..])] {
        three.change(&[0, 1, 2], |members| members.pending = pending);
        three.pass(300);
        assert_eq!(three.0.group(0).in_sync(three.0.now(), 30_000), in_sync);
    }
}

#[test]
fn the_only_voter_leads_only_from_the_folder_that_the_members_name() {
    for (difference, leader) in [(0, Some(1)), (2, None)] {
        let mut three = Three::new();
        let folder = three.0.nodes[1].as_ref().expect("it runs").replicas.folder() ^ difference;
        three.change(&[0, 1, 2], |members| {
            (members.list[0].is_voter, members.list[1].folder, members.list[2].is_voter) = (false, folder, false);
        });
        three.pass(3_000);
        assert_eq!(three.0.leader(), leader);
    }
}

#[test]
fn a_replica_that_moves_away_keeps_its_vote_while_the_majority_needs_it() {
    let mut three = Three::new();
    assert_eq!(three.next_change(0, &ALL[..2]), Some(NextChange::Ask(VoterChange::Demote(ALL[2]))));
    three.isolate(1);
    three.pass(2_000);
    assert_eq!(three.next_change(0, &ALL[..2]), None);
}

#[test]
fn a_leader_settles_a_change_after_it_has_truncated_its_log() {
    let mut three = Three::new();
    three.isolate(0);
    (0..9).for_each(|_| assert!(three.0.propose(0)));
    three.change(&[0, 1, 2], |members| members.pending = Some(ALL[2]));
    three.pass(4_000);
    three.0.cut_links.clear();
    three.pass(1_000);
    three.hand_over(three.0.leader().expect("the other two have elected one"), 0);
    assert_eq!(three.next_change(0, &ALL), Some(NextChange::Ask(VoterChange::Settle(three.0.group(0).term()))));
}

#[test]
fn only_a_learner_lets_its_records_leave_the_page_cache() {
    let mut three = Three::new();
    three.change(&[0, 1, 2], |members| members.list[2].is_voter = false);
    three.pass(300);
    assert!(three.0.propose(0));
    let mut are_cold = [None; 3];
    for _ in 0..1_000 {
        for (disk, found) in three.0.disks.iter().zip(&mut are_cold) {
            for operation in &disk.pending {
                if let DiskAction::Append { file, is_cold, .. } = operation.action {
                    *found = file.log_id().map(|_| is_cold).or(*found);
                }
            }
        }
        three.0.step();
    }
    assert_eq!(are_cold, [Some(false), Some(false), Some(true)]);
}

#[test]
fn a_new_leader_gives_no_vote_to_a_learner_that_lags() {
    let mut three = Three::new();
    three.change(&[0, 1, 2], |members| members.list[2].is_voter = false);
    three.isolate(2);
    (0..40).for_each(|_| assert!(three.0.propose(0)));
    three.hand_over(0, 1);
    three.0.cut_links.clear();
    for _ in 0..10_000 {
        if three.next_change(1, &ALL) == Some(NextChange::Ask(VoterChange::Promote(ALL[2]))) {
            return assert_eq!(three.0.group(1).replicas_holding(three.0.group(1).last_proposed()), 3);
        }
        three.0.step();
    }
    panic!("the learner gets no vote");
}
