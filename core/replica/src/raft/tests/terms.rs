//! Tests Raft terms that are too high for any election, in messages from another broker and in the data folder.

use super::cluster::GROUP;
use super::sending::{Alone, NOW, OTHER, PEER, config, message};
use crate::disk::{FileName, Inventory};
use crate::ids::{BrokerId, DiskId, Index, Term};
use crate::log::{MetaLog, MetaRecord, MetaState, Position, Promises};
use crate::output::Outputs;
use crate::raft::frame::FrameBuilder;
use crate::raft::{RecoveryStep, ReplicasRecovery, Role, TermRepair};
use bytes::Bytes;
use raft::eraftpb::{Message, MessageType};

fn frame(mut message: Message) -> Bytes {
    let mut frame = FrameBuilder::default();
    frame.raft(GROUP, &mut message);
    Bytes::from(frame.finish().concat())
}

#[test]
fn a_replica_does_not_follow_a_term_that_no_election_reaches() {
    for term in [Term::MAX.0 + 1, 1 << 40, 1 << 62] {
        let mut alone = Alone::candidate();
        let heartbeat = message(MessageType::MsgHeartbeat, term);
        let answer = Message { log_term: term, ..message(MessageType::MsgAppendResponse, 2) };
        let commit = Message { commit_term: term, ..message(MessageType::MsgRequestVoteResponse, 2) };
        for (number, hostile) in (1..).zip([heartbeat, answer, commit]) {
            alone.replicas.peer_frame(NOW, OTHER, frame(hostile));
            assert_eq!(alone.replicas.dropped().frames, number);
        }
        alone.round();
        assert_eq!((alone.role(), alone.term()), (Role::Candidate, Term(2)));
    }
}

#[test]
fn a_leader_of_the_last_term_writes_entries() {
    let mut alone = Alone::candidate();
    alone.hear(OTHER, &message(MessageType::MsgHeartbeat, Term::MAX.0 - 1));
    alone.round();
    alone.complete_disk();
    alone.hear(OTHER, &message(MessageType::MsgTimeoutNow, Term::MAX.0 - 1));
    alone.round();
    alone.complete_disk();
    alone.hear(PEER, &message(MessageType::MsgRequestVoteResponse, Term::MAX.0));
    alone.round();
    assert_eq!((alone.role(), alone.term()), (Role::Leader, Term::MAX));
    assert_eq!(alone.replicas.group(GROUP).expect("it was created").log().last_term(), Term::MAX);
}

/// The only file of a meta log whose group is in this term and has these promises.
fn meta_file(term: Term, promises: Promises) -> Bytes {
    let mut state = MetaState::default();
    let voters = vec![BrokerId(0), PEER, OTHER];
    state.apply(&MetaRecord::Created {
        log_id: GROUP,
        label: "orders-0".to_owned(),
        members: crate::log::Members::first(&voters),
        is_asking: false,
        term: Term::BIRTH,
    });
    state.apply(&MetaRecord::Vote { log_id: GROUP, term, vote: Some(OTHER) });
    state.apply(&MetaRecord::Promises { log_id: GROUP, promises });
    MetaLog::new(state, 1, Vec::new(), 1, 1 << 20).flush(DiskId(0)).expect("a checkpoint").data
}

fn inventory(number: u32, file: &Bytes) -> Inventory {
    Inventory { files: vec![(FileName::Meta(number), file.len() as u64)], logs: vec![GROUP], ..Inventory::default() }
}

/// Polls until there is nothing more to read.
fn read(mut poll: impl FnMut(Option<Bytes>) -> RecoveryStep, file: &Bytes) -> RecoveryStep {
    let mut data = None;
    loop {
        match poll(data.take()) {
            RecoveryStep::Read { position, length, .. } => {
                let start = usize::try_from(position).expect("small");
                data = Some(file.slice(start..start + length as usize));
            }
            step @ (RecoveryStep::Done | RecoveryStep::Halt(_)) => return step,
        }
    }
}

fn start(number: u32, file: &Bytes) -> (ReplicasRecovery, RecoveryStep) {
    let mut recovery = ReplicasRecovery::new(config(&[BrokerId(0), PEER, OTHER]), inventory(number, file));
    let step = read(
        |data| {
            data.into_iter().for_each(|data| recovery.read_done(data));
            recovery.poll()
        },
        file,
    );
    (recovery, step)
}

fn repair(file: &Bytes) -> Option<crate::raft::RepairedTerms> {
    let mut repair = TermRepair::new(inventory(1, file), 7);
    let step = read(
        |data| {
            data.into_iter().for_each(|data| repair.read_done(data));
            repair.poll()
        },
        file,
    );
    assert_eq!(step, RecoveryStep::Done);
    repair.finish()
}

#[test]
fn a_broker_with_a_term_that_no_election_reaches_names_the_command_that_repairs_it() {
    let floor = |term| Promises::Bounded(Position { term, index: Index(9) });
    for (term, promises) in [(Term(1 << 40), Promises::Known), (Term(5), floor(Term(1 << 40)))] {
        let damaged = meta_file(term, promises);
        let (_, RecoveryStep::Halt(fatal)) = start(1, &damaged) else { panic!("it starts in term {term}") };
        assert!(fatal.to_string().contains("orders-0 is in a term that no election reaches"), "{fatal}");
        assert!(fatal.to_string().contains("run `ottla log repair`"), "{fatal}");
        let repaired = repair(&damaged).expect("there is something to repair");
        assert_eq!((repaired.file, repaired.replicas[0].from), (FileName::Meta(2), term));
        let (recovery, step) = start(2, &repaired.data);
        assert_eq!(step, RecoveryStep::Done);
        let replicas = recovery.finish(NOW, &mut Outputs::default());
        // The log is empty, so its last entry is the first dummy entry.
        assert_eq!(replicas.group(GROUP).expect("it was there").term(), Term(1 + (1 << 24)));
    }
    assert_eq!(repair(&meta_file(Term(5), floor(Term(4)))), None, "this term is usable");
}

#[test]
fn a_replica_in_the_last_term_is_repaired() {
    let mut alone = Alone::candidate();
    alone.replicas.peer_frame(NOW, OTHER, frame(message(MessageType::MsgHeartbeat, Term::MAX.0)));
    alone.round();
    alone.complete_disk();
    assert_eq!((alone.replicas.dropped().frames, alone.term()), (0, Term::MAX), "one frame of another broker is enough");
    // A candidate would ask for votes in the next term, and the other brokers refuse that frame.
    let damaged = meta_file(Term::MAX, Promises::Known);
    let repaired = repair(&damaged).expect("no leader can be elected");
    assert_eq!(repaired.replicas[0].to, Term(1 + (1 << 24)));
}
