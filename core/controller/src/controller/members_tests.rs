//! Tests how the controller decides which brokers have a replica of a log, and which of them vote.

use super::command::{Command, NewPartition, Registration, RequestId};
use super::lead::{Founding, Lead};
use super::plan_cluster::plan_controller;
use super::plan_voters::{VoterRequest, plan_voters};
use super::state::ClusterState;
use super::testing::{registration, state_of};
use crate::config::BrokerSettings;
use crate::ids::{BrokerId, LeaderEpoch, LogId, Term, TopicId};
use crate::mutant::Mutant;
use crate::time::Instant;
use ottla_base::members::Members;
use ottla_base::voters::VoterChange;

const ALL: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];
const LOG: LogId = LogId(1);
const EPOCH_MAX: LeaderEpoch = LeaderEpoch(100);

/// Three controllers with one partition on all of them.
fn state(fenced: &[BrokerId]) -> ClusterState {
    let mut commands = vec![Command::Finalize { level: 1, voters: ALL.to_vec() }];
    commands.extend(ALL.map(|id| Command::RegisterBroker(Registration { epoch_max: EPOCH_MAX, ..registration(id.0) })));
    let partitions = vec![NewPartition { log_id: LOG, replicas: ALL.to_vec() }];
    let (name, id, origin) = ("a".into(), TopicId(7), RequestId::default());
    commands.push(Command::CreateTopic { name, id, configs: vec![], partitions, origin });
    commands.extend(fenced.iter().map(|id| Command::FenceBroker { id: *id, incarnation: 1 }));
    state_of(&commands)
}

/// The members after broker 1 has asked for these changes.
fn members_after(mut state: ClusterState, changes: &[VoterChange]) -> Members {
    for (epoch, change) in (0..).zip(changes) {
        state.apply(&plan_voters(&state, ALL[0], &[VoterRequest { log_id: LOG, epoch, change: *change }], Mutant::None));
    }
    state.changed_assignment(LOG).expect("the controller has agreed").members.clone()
}

#[test]
fn the_members_name_the_term_of_the_last_settlement() {
    assert_eq!(members_after(state(&[]), &[VoterChange::Demote(ALL[2]), VoterChange::Settle(Term(9))]).term, Term(9));
}

#[test]
fn an_unclean_leader_begins_above_all_epochs_that_clients_know() {
    assert_eq!(members_after(state(&ALL[1..]), &[VoterChange::Unclean]).term, EPOCH_MAX.term());
}

#[test]
fn a_late_request_from_a_lost_data_folder_changes_nothing() {
    for (directory, proposals) in [(0, 1), (5, 0)] {
        let founding = Founding { voters: ALL.to_vec(), level: 1, mutant: Mutant::None };
        let mut lead = Lead::new(Instant(0), ALL[0], Term(2), 1, BrokerSettings::default(), founding, &state(&[]));
        lead.drain();
        lead.change_voters(ALL[1], directory, &[VoterRequest { log_id: LOG, epoch: 0, change: VoterChange::Demote(ALL[2]) }]);
        assert_eq!(lead.drain().len(), proposals);
    }
}

#[test]
fn a_running_controller_stays_while_the_majority_needs_it() {
    let state = state(&ALL[2..]);
    assert!(plan_controller(&state, ALL[1], false).is_err());
    assert!(plan_controller(&state, ALL[2], false).is_ok());
}
