//! Damages the files of replicas, and checks that they get the same bytes back from each other.

use super::cluster::{Cluster, GROUP};
use crate::disk::{DiskAction, DiskOp, FileName};
use crate::ids::LogId;
use crate::limits::{HEALING_NEWS_MAX, HEALING_OPERATIONS_MAX};
use crate::log::{Batch, Promises};
use crate::mutant::Mutant;
use crate::raft::frame::FrameBuilder;
use crate::raft::repair_message::RepairMessage;
use crate::raft::{Damage, HEALING_LEVEL, HealingNews, MessageKind, Proposal, Replicas};
use core::ops::Range;

impl Cluster {
    /// Replicas with the same segments, which their meta logs call durable.
    fn filled(seed: u64, brokers: i32, segment_bytes: u64) -> Cluster {
        let mut cluster = Cluster::new(seed, brokers, Mutant::None);
        (cluster.loses_frames, cluster.segment_bytes_max) = (false, segment_bytes);
        for number in 0..cluster.nodes.len() {
            cluster.engine(number).set_segment_bytes(GROUP, segment_bytes);
            cluster.engine(number).finalize(HEALING_LEVEL);
        }
        cluster.write(40);
        cluster.pass(3_000);
        cluster
    }

    fn write(&mut self, entries: usize) {
        let leader = self.elect();
        (0..entries).for_each(|_| assert!(self.propose(leader)));
        self.drain();
    }

    fn pass(&mut self, ms: u64) {
        for _ in 0..ms / 50 {
            self.wait(50);
            self.drain();
        }
    }

    fn engine(&mut self, number: usize) -> &mut Replicas {
        &mut self.nodes[number].as_mut().expect("it runs").replicas
    }

    fn content(&self, number: usize) -> Vec<u8> {
        self.segments(number).iter().flat_map(|file| self.disks[number].files[file].data.clone()).collect()
    }

    fn batches(&self, number: usize) -> Vec<(FileName, Range<usize>)> {
        let mut batches = Vec::new();
        for file in self.segments(number) {
            let mut at = 0;
            while let Ok(batch) = Batch::parse(&self.disks[number].files[&file].data[at..]) {
                batches.push((file, at..at + batch.length));
                at += batch.length;
            }
        }
        batches
    }

    fn spoil(&mut self, number: usize, file: FileName, change: impl Fn(&mut Vec<u8>)) {
        let mem = self.disks[number].files.get_mut(&file).expect("it exists");
        change(&mut mem.data);
        mem.durable = mem.data.clone();
    }

    fn restart(&mut self, numbers: Range<usize>) {
        numbers.clone().for_each(|number| self.crash(number, true));
        numbers.clone().for_each(|number| self.disconnect(number));
        numbers.clone().for_each(|number| self.come_back(number));
        numbers.for_each(|number| self.connect(number));
    }

    fn scrub(&mut self, ms: u64) {
        (0..self.nodes.len()).for_each(|number| _ = self.engine(number).scrub_now());
        self.pass(ms);
    }

    fn damage(&mut self, number: usize) -> Vec<Damage> {
        self.engine(number).damage().collect()
    }

    /// Starts the first broker, which has to find damage in the group's log, and ends it before it writes.
    pub(super) fn assert_start_finds_damage(&mut self) {
        self.start(0).expect("its other logs are whole");
        assert!(self.engine(0).is_offline(GROUP));
        self.crash(0, false);
    }

    fn assert_healed(&mut self, whole: &[u8], case: &str) {
        for number in 0..self.nodes.len() {
            assert_eq!(self.damage(number), [], "{case}: broker {number}");
            assert!(self.content(number).starts_with(whole), "{case}: broker {number} has other bytes");
            assert_eq!(self.engine(number).healing_totals().copies, 0, "{case}: broker {number}");
        }
        self.write(2);
        self.settle();
    }
}

#[test]
fn replicas_heal_each_other_if_each_batch_is_whole_on_one() {
    for seed in 0..24 {
        let mut cluster = Cluster::filled(seed, 3, [6_000, 1 << 20][seed as usize % 2]);
        let whole = cluster.content(0);
        for (file, bytes) in cluster.batches(0) {
            let spared = cluster.random.below(3) as usize;
            for number in (0..3).filter(|number| *number != spared) {
                let at = bytes.start + 16 + cluster.random.below(bytes.len() as u64 - 16) as usize;
                match cluster.random.below(4) {
                    0 => cluster.spoil(number, file, |data| data[bytes.clone()].fill(0)),
                    1 => cluster.spoil(number, file, |data| data[at] ^= 4),
                    _ => {}
                }
            }
        }
        cluster.restart(0..seed as usize / 2 % 4);
        cluster.scrub(6_000);
        cluster.assert_healed(&whole, &format!("seed {seed}"));
    }
}

#[test]
fn a_start_gets_back_short_long_and_missing_files_and_a_wrong_epoch() {
    for case in 0..7 {
        let mut cluster = Cluster::filled(case, 3, 6_000);
        let (whole, files) = (cluster.content(0), cluster.segments(0));
        let file = files[[1, files.len() - 1][case as usize % 2]];
        match case / 2 {
            0 => cluster.spoil(0, file, |data| data.truncate(data.len() / 2)),
            1 => _ = cluster.disks[0].files.remove(&file),
            2 => cluster.spoil(0, file, |data| data[14] ^= 1),
            _ => cluster.spoil(0, file, |data| data.push(b'x')),
        }
        cluster.restart(0..1);
        cluster.scrub(4_000);
        assert!(cluster.segments(0).starts_with(&files));
        cluster.assert_healed(&whole, &format!("case {case}"));
    }
}

#[test]
fn entries_that_were_acknowledged_just_before_a_crash_are_no_torn_tail() {
    // In the offset, the length, the epoch, and the records.
    for at in [7, 9, 14, 65] {
        let mut cluster = Cluster::filled(1, 3, 1 << 20);
        cluster.write(6);
        let (whole, batches) = (cluster.content(0), cluster.batches(0));
        for (number, (file, bytes)) in batches.into_iter().rev().take(3).enumerate() {
            cluster.spoil(number, file, |data| data[bytes.start + at] ^= 1);
        }
        cluster.restart(0..3);
        cluster.pass(3_000);
        cluster.assert_healed(&whole, &format!("byte {at}"));
    }
}

#[test]
fn a_replica_that_lost_the_end_of_its_log_answers_for_the_entries_after_its_mark_too() {
    for restarted in [1..2, 0..3] {
        let mut cluster = Cluster::filled(1, 3, 1 << 20);
        cluster.write(6);
        let (whole, last) = (cluster.content(1), cluster.group(1).log().last_index());
        cluster.spoil(1, cluster.segments(1)[0], |data| data.truncate(3_000));
        cluster.restart(restarted);
        while cluster.engine(1).is_offline(GROUP) {
            assert!(cluster.now_us < 60_000_000);
            cluster.step();
        }
        let is_bound = matches!(cluster.promises(1), Promises::Bounded(floor) if floor.index >= last);
        assert!(is_bound || cluster.group(1).log().last_index() >= last);
        cluster.pass(3_000);
        cluster.assert_healed(&whole, "the end");
    }
}

#[test]
fn an_only_replica_loses_one_entry_to_a_raised_epoch_and_reuses_no_offset_after_a_lost_end() {
    let mut cluster = Cluster::filled(2, 1, 1 << 20);
    cluster.restart(0..1);
    cluster.write(9);
    cluster.pass(3_000);
    let (batches, end) = (cluster.batches(0), cluster.group(0).log().log_end());
    let (file, last) = batches[batches.len() - 1].clone();
    cluster.spoil(0, file, |data| [15, last.start + 16].into_iter().for_each(|at| data[at] ^= 1));
    cluster.chains.clear();
    cluster.acked.clear();
    cluster.restart(0..1);
    cluster.pass(500);
    assert!(cluster.engine(0).is_offline(GROUP) && cluster.engine(0).give_up(file, last.start as u64));
    cluster.pass(500);
    assert!(cluster.group(0).log().log_end() >= end);
    assert_eq!(cluster.damage(0).iter().map(|it| it.positions.end).collect::<Vec<_>>(), [batches[0].1.end as u64]);
}

#[test]
fn damage_on_all_replicas_waits_for_the_operator_and_the_log_goes_on() {
    for (brokers, restarts) in [(1, false), (1, true), (3, false), (3, true)] {
        let mut cluster = Cluster::filled(3, brokers, 1 << 20);
        let (all, (file, bytes)) = (0..brokers as usize, cluster.batches(0).swap_remove(9));
        let whole = cluster.content(0);
        all.clone().for_each(|number| cluster.spoil(number, file, |data| data[bytes.end - 1] ^= 1));
        cluster.chains.clear();
        if restarts {
            cluster.restart(all.clone());
        }
        cluster.scrub(9_000);
        for number in all.clone() {
            let [damage] = &cluster.damage(number)[..] else { panic!("{brokers} {restarts}: {:?}", cluster.damage(number)) };
            assert!(
                damage.is_lost && !damage.is_offline && damage.positions == (bytes.start as u64..bytes.end as u64),
                "{damage:?}"
            );
        }
        cluster.write(2);
        assert!(!cluster.engine(0).give_up(file, 1) && cluster.engine(0).give_up(file, bytes.start as u64));
        cluster.pass(3_000);
        let filled = cluster.content(0);
        assert!(filled[..bytes.start] == whole[..bytes.start] && filled[bytes.end..whole.len()] == whole[bytes.end..]);
        all.clone().for_each(|number| assert_eq!(cluster.damage(number), []));
        cluster.chains.clear();
        cluster.restart(all);
        cluster.scrub(2_000);
        cluster.assert_healed(&filled, "given up");
    }
}

#[test]
fn a_replica_without_its_producer_state_copies_the_leader_and_keeps_its_files_until_then() {
    let mut cluster = Cluster::filled(5, 3, 2_000);
    let leader = cluster.elect();
    for _ in 0..3 {
        cluster.propose_start(leader);
        cluster.pass(500);
    }
    let victim = (leader + 1) % 3;
    let file =
        *cluster.disks[victim].files.keys().find(|it| matches!(it, FileName::Producers { log_id: GROUP, .. })).expect("one");
    cluster.spoil(victim, file, |data| data[9] ^= 1);
    let whole = cluster.content(victim);
    cluster.restart(victim..victim + 1);
    while !cluster.disks[victim].files.keys().any(|file| matches!(file, FileName::Copy { .. })) {
        assert!(cluster.now_us < 60_000_000);
        cluster.step();
    }
    cluster.crash(victim, false);
    cluster.come_back(victim);
    let names_copy = |op: &DiskOp| matches!(&op.action, DiskAction::Remove { files } if files.iter().any(|it| matches!(it, FileName::Copy { .. })));
    while cluster.snapshots == 0 {
        assert!(cluster.content(victim) == whole && cluster.now_us < 60_000_000);
        cluster.step();
    }
    while cluster.group(victim).is_installing() {
        assert!(!cluster.disks[victim].pending.iter().any(names_copy), "the install deletes a file that it renames");
        cluster.step();
    }
    cluster.write(3);
    cluster.pass(1_000);
    assert_eq!((cluster.damage(victim), cluster.engine(victim).offline().len()), (vec![], 0));
    cluster.settle();
}

#[test]
fn a_running_replica_with_other_batches_than_it_wrote_copies_the_leader() {
    for is_leader in [false, true] {
        let mut cluster = Cluster::filled(6, 3, 6_000);
        let victim = (cluster.elect() + usize::from(!is_leader)) % 3;
        let (whole, (file, bytes)) = (cluster.content(victim), cluster.batches(victim).swap_remove(4));
        cluster.spoil(victim, file, |data| {
            data[bytes.end - 3] ^= 1;
            let crc = crate::record::crc_of(&data[bytes.clone()]);
            data[bytes.start + 17..][..4].copy_from_slice(&crc.to_be_bytes());
        });
        cluster.scrub(5_000);
        assert_eq!(cluster.snapshots, 0, "the broker has to record the finding first");
        assert!(cluster.nodes[victim].as_mut().expect("it runs").replicas.misled_logs().remove(&GROUP));
        cluster.pass(5_000);
        assert_eq!((cluster.snapshots, cluster.damage(victim)), (1, vec![]));
        assert!(cluster.content(victim).starts_with(&whole));
        cluster.write(3);
        cluster.settle();
    }
}

#[test]
fn the_scrubber_writes_damaged_indexes_producer_states_and_meta_logs_again() {
    let mut cluster = Cluster::filled(7, 1, 6_000);
    let others: Vec<FileName> =
        cluster.disks[0].files.keys().copied().filter(|it| !matches!(it, FileName::Segment { .. })).collect();
    others.iter().for_each(|file| cluster.spoil(0, *file, |data| data[9] ^= 1));
    cluster.scrub(500);
    let news = cluster.engine(0).take_healing_news();
    assert_eq!(news.iter().filter(|news| matches!(news, HealingNews::Rewritten(_))).count(), others.len() - 1);
    cluster.restart(0..1);
    cluster.scrub(500);
    assert_eq!(
        (cluster.engine(0).healing_totals().found, cluster.disks[0].files.len()),
        (0, others.len() + cluster.segments(0).len() + 1)
    );
}

#[test]
fn open_operations_and_waiting_news_are_bounded() {
    let mut cluster = Cluster::filled(8, 3, 6_000);
    for log_id in (10..30).map(crate::ids::LogId) {
        (0..3).for_each(|number| cluster.create_log(number, log_id));
    }
    cluster.pass(4_000);
    let files: Vec<FileName> =
        cluster.disks[0].files.keys().copied().filter(|it| matches!(it, FileName::Segment { .. })).collect();
    files.into_iter().for_each(|file| cluster.spoil(0, file, |data| data[30] ^= 1));
    cluster.restart(0..1);
    let reads = cluster.disks[0].pending.iter().filter(|op| matches!(op.action, DiskAction::Inspect { .. }));
    assert_eq!(reads.count(), HEALING_OPERATIONS_MAX);
    cluster.pass(2_000);
    assert_eq!(cluster.engine(0).offline().len(), 0);
    (0..HEALING_NEWS_MAX).for_each(|_| _ = cluster.engine(0).scrub_now());
    assert_eq!(cluster.engine(0).take_healing_news().len(), HEALING_NEWS_MAX);
}

/// Ends a log with ten ever shorter commands. Returns its file, its bytes, and where the commands begin.
fn with_commands(log_id: LogId) -> (Cluster, FileName, Vec<u8>, Vec<usize>) {
    let mut cluster = Cluster::filled(1, 3, 1 << 20);
    let commands = || (0..10).map(|n| Proposal::Command(vec![7; 200 - 10 * n].into())).collect();
    let leader = (0..3).find(|number| cluster.engine(*number).propose(log_id, commands()).is_ok()).expect("a leader");
    cluster.end_round(leader);
    cluster.drain();
    let is_it = |it: &&FileName| matches!(it, FileName::Segment { .. }) && it.log_id() == Some(log_id);
    let file = *cluster.disks[0].files.keys().filter(is_it).max().expect("a segment");
    let whole = cluster.disks[0].files[&file].data.clone();
    let at: Vec<usize> =
        core::iter::successors(Some(0), |at: &usize| Some(at + Batch::parse(&whole[*at..]).ok()?.length)).collect();
    assert!(Batch::parse(&whole[at[at.len() - 11]..]).is_ok_and(|first| first.is_private), "the commands are on the disk");
    (cluster, file, whole, at[at.len() - 11..].to_vec())
}

#[test]
fn a_spoiled_crc_after_the_mark_costs_no_command() {
    let (mut cluster, file, whole, at) = with_commands(LogId::CONTROLLER);
    for (number, command) in [7, 7, 8].into_iter().enumerate() {
        cluster.spoil(number, file, |data| data[at[command] + 17] ^= 0xff);
    }
    cluster.restart(0..3);
    cluster.pass(6_000);
    assert!(cluster.disks.iter().all(|disk| disk.files[&file].data.starts_with(&whole)));
}

#[test]
fn a_spoiled_crc_in_a_passed_row_blocks_no_repair() {
    let (mut cluster, file, _, at) = with_commands(LogId::CONTROLLER);
    cluster.pass(3_000);
    for (number, command) in [7, 3, 3].into_iter().enumerate() {
        cluster.spoil(number, file, |data| data[at[command]..at[command + 1]].fill(0));
    }
    cluster.restart(0..3);
    cluster.spoil(0, file, |data| [at[0] + 17..at[2], at[5]..at[6]].into_iter().for_each(|it| data[it].fill(0)));
    cluster.pass(100_000);
    assert!((0..3).all(|number| !cluster.engine(number).is_offline(LogId::CONTROLLER)));
}

#[test]
fn a_partition_takes_no_misdirected_command() {
    let (mut cluster, file, whole, at) = with_commands(GROUP);
    cluster.pass(3_000);
    cluster.spoil(0, file, |data| data.copy_within(at[8]..at[9], at[5]));
    cluster.spoil(1, file, |data| data[at[5] + 90] ^= 1);
    cluster.spoil(2, file, |data| data[at[2]..at[3]].fill(0));
    cluster.restart(0..3);
    cluster.pass(10_000);
    assert!(cluster.disks[1].files[&file].data.starts_with(&whole));
}

#[test]
fn a_follower_that_stops_asking_for_a_snapshot_gets_entries_again() {
    let mut cluster = Cluster::filled(1, 2, 1 << 20);
    let leader = cluster.elect();
    let (voters, term) = (cluster.group(leader).voters(), cluster.group(leader).term());
    let (to, from) = (voters[leader], voters[1 - leader]);
    cluster.cut_links.insert((to.0, from.0));
    cluster.write(1);
    let last = cluster.group(leader).log().last_index();
    let mut frame = FrameBuilder::default();
    frame.other(MessageKind::Repair.number(), RepairMessage::Renew.encode(GROUP));
    cluster.deliver(from, to, frame.finish().concat().into());
    cluster.cut_links.clear();
    cluster.pass(1_000);
    assert!(cluster.group(leader).log().settled() < last, "the follower gets no entries while its request holds");
    cluster.pass(20_000);
    assert_eq!((cluster.group(leader).term(), cluster.group(leader).log().settled()), (term, last));
}

#[test]
fn no_repair_puts_a_log_start_entry_into_the_segment_that_it_deletes() {
    let mut cluster = Cluster::filled(1, 3, 1 << 20);
    let leader = cluster.elect();
    let (follower, voters, end) = ((leader + 1) % 3, cluster.group(leader).voters(), cluster.group(leader).log().log_end());
    cluster.cut_links.insert((voters[leader].0, voters[follower].0));
    cluster.engine(leader).propose(GROUP, vec![Proposal::LogStart(end)]).expect("it leads");
    cluster.end_round(leader);
    cluster.drain();
    cluster.spoil(follower, cluster.segments(follower)[0], |data| data.extend([0xff; 200]));
    cluster.cut_links.clear();
    cluster.restart(follower..follower + 1);
    cluster.pass(6_000);
    assert_eq!(cluster.group(follower).log().log_start(), end);
    assert_eq!((cluster.segments(follower), cluster.content(follower)), (cluster.segments(leader), cluster.content(leader)));
}

#[test]
fn a_scrub_waits_for_a_row_that_is_being_written() {
    for seed in 0..8 {
        let mut cluster = Cluster::filled(seed, 1, 1 << 20);
        let (file, bytes) = cluster.batches(0).pop().expect("it has batches");
        cluster.spoil(0, file, |data| data[bytes.end - 1] ^= 1);
        assert!(cluster.propose(0));
        cluster.engine(0).scrub_now();
        cluster.end_round(0);
        // With the higher seeds, that is longer than the scrubber waits at once.
        (0..seed * 20).for_each(|_| cluster.wait(50));
        cluster.pass(500);
        assert_eq!(cluster.engine(0).healing_totals().found, 1, "seed {seed}");
    }
}
