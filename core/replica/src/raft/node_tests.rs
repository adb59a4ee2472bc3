//! Tests that replicas which pack their state after every step behave exactly like replicas which never do.

use super::*;
use crate::log::encode_private;
use crate::random::keyed_below;
use crate::record::PrivateKind;
use raft::eraftpb::Message;

/// Three voters and a learner, with a disk that takes no time.
struct Group {
    nodes: Vec<RaftNode>,
    network: Vec<Message>,
}

impl Group {
    fn new() -> Group {
        let node = |id| {
            let config =
                raft::Config { election_tick: 6, heartbeat_tick: 3, check_quorum: true, pre_vote: true, ..raft::Config::new(id) };
            let settings = Arc::new(NodeSettings { config, logger: slog::Logger::root(slog::Discard, slog::o!()) });
            let (log, members) = (ReplicaLog::born(LogId(7), u64::MAX, usize::MAX), ConfState::from(([1, 3, 4], [2])));
            RaftNode::new(&settings, Store::new(log, Term::BIRTH, 0, Index::BIRTH, members))
        };
        let mut group = Group { nodes: (1..=4).map(node).collect(), network: Vec::new() };
        group.nodes.iter_mut().for_each(fix_timeout);
        group
    }

    /// Does one random thing on one replica.
    fn step(&mut self, seed: u64, step: u64) {
        let draw = |what, below| keyed_below(seed, &[step, what], below);
        let message = (!self.network.is_empty() && draw(0, 4) > 0).then(|| self.network.remove(0));
        let id = message.as_ref().map_or(1 + draw(1, 4), |message| message.to);
        let node = &mut self.nodes[usize::try_from(id - 1).expect("small")];
        let (is_leader, other) = (node.role() == StateRole::Leader, 1 + draw(2, 4));
        match (message, draw(3, 12)) {
            (Some(_), 0) => {}
            (Some(message), _) => _ = node.raw().step(message),
            (None, 0) if is_leader => _ = node.raw().propose(Vec::new(), Vec::new()),
            (None, 1) if is_leader => node.raw().transfer_leader(other),
            (None, 2) if other != id => node.raw().report_unreachable(other),
            (None, _) => _ = node.raw().tick(),
        }
        fix_timeout(node);
    }

    /// Writes the new entries, and sends the messages.
    fn drive(&mut self) {
        for node in &mut self.nodes {
            while node.raw().has_ready() {
                let mut ready = node.raw().ready();
                let log = node.log_mut();
                for entry in ready.take_entries() {
                    if Index(entry.index) <= log.last_index() {
                        log.truncate(Index(entry.index));
                    }
                    log.append(encode_private(PrivateKind::Noop, log.log_end(), Term(entry.term), &[]), &mut Vec::new());
                }
                let mut messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
                messages.extend(node.raw().advance(ready).take_messages());
                node.raw().advance_apply();
                messages.sort_by_key(|message| message.to);
                self.network.extend(messages);
            }
        }
    }

    /// Returns each value that a caller can read without unpacking the node.
    fn shown(&self) -> Vec<impl PartialEq + core::fmt::Debug + use<>> {
        let of = |node: &RaftNode| {
            let indexes = [node.last_index(), node.last_term(), node.committed(), node.persisted(), node.applied()];
            let members: Vec<_> = (1..=5).map(|peer| node.progress(peer).cloned()).collect();
            (
                node.term(),
                node.vote(),
                node.leader(),
                node.role(),
                node.is_transferring(),
                node.unstable().len(),
                indexes,
                members,
            )
        };
        self.nodes.iter().map(of).collect()
    }
}

/// The library draws its timeouts from the operating system.
fn fix_timeout(node: &mut RaftNode) {
    let raft = &mut node.raw().raft;
    let extra = usize::try_from((raft.id + raft.term) % 5).expect("small");
    raft.set_randomized_election_timeout(6 + extra);
}

#[test]
fn packing_changes_no_message_no_vote_and_no_timer() {
    let (mut leaders, mut followers) = (0, 0);
    for seed in 0..6 {
        let (mut plain, mut packing) = (Group::new(), Group::new());
        for step in 0..1_200 {
            for group in [&mut plain, &mut packing] {
                if step % 2 == 0 { group.step(seed, step) } else { group.drive() }
            }
            packing.nodes.iter_mut().for_each(RaftNode::pack);
            assert_eq!(packing.shown(), plain.shown(), "seed {seed}, step {step}");
            assert_eq!(packing.network, plain.network, "seed {seed}, step {step}");
            for node in packing.nodes.iter().filter(|node| node.unpacked().is_none()) {
                *(if node.role() == StateRole::Leader { &mut leaders } else { &mut followers }) += 1;
            }
        }
    }
    assert!(leaders > 1_000 && followers > 1_000, "{leaders} leaders and {followers} followers were packed");
}

/// A group in which all replicas have the first entry of replica 1, which leads.
fn led_group() -> Group {
    let mut group = Group::new();
    group.nodes[0].raw().campaign().expect("a voter");
    group.drive();
    while !group.network.is_empty() {
        let message = group.network.remove(0);
        group.nodes[usize::try_from(message.to - 1).expect("small")].raw().step(message).expect("from a member");
        group.drive();
    }
    group
}

#[test]
fn packing_keeps_the_wish_for_old_entries_or_a_snapshot() {
    for (entries, snapshot) in [(None, None), (Some(Index(2)), None), (None, Some(3))] {
        let leader = &mut led_group().nodes[0];
        let catchup = leader.raw().raft.mut_store().catchup.get_mut();
        catchup.wanted.extend(entries);
        catchup.snapshot_wanted.extend(snapshot);
        leader.pack();
        assert_eq!(leader.unpacked().is_some(), entries.is_some() || snapshot.is_some());
    }
}

#[test]
fn packing_does_not_make_a_committed_entry_durable() {
    let mut group = led_group();
    group.nodes[0].raw().propose(Vec::new(), Vec::new()).expect("it leads");
    group.drive();
    let mut append = group.network.pop().expect("an append for replica 4");
    let (follower, durable, term) = (&mut group.nodes[3], append.index, Term(append.term));
    append.commit = durable + 1;
    follower.raw().step(append).expect("from the leader");
    let ready = follower.raw().ready();
    let log = follower.log_mut();
    log.append(encode_private(PrivateKind::Noop, log.log_end(), term, &[]), &mut Vec::new());
    follower.raw().advance_append_async(ready);
    follower.pack();
    assert_eq!((follower.committed(), follower.persisted()), (durable + 1, durable));
}
