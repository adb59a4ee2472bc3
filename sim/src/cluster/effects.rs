//! Carries out one action that a simulated broker asks for: a response to a client, a message to another broker, or a disk
//! operation.

use super::event::Event;
use super::{ANY_LIFE, Cluster, contiguous, n64};
use crate::check::breach::{Breach, breach};
use crate::check::promises;
use crate::dice::{Stream, draw};
use crate::disk::{CrashKind, DiskChange};
use crate::panics::catch;
use crate::report::FailureKind;
use crate::tally::CONNECTIONS;
use bytes::{Bytes, BytesMut};
use ottla_core::disk::{DiskAction, DiskDone, DiskStage, FileName, FolderOrder};
use ottla_core::error::Fatal;
use ottla_core::ids::{BrokerId, DiskId};
use ottla_core::input::Input;
use ottla_core::limits::PEER_FRAME_BYTES_MAX;
use ottla_core::log::{Compaction, TimeSearch};
use ottla_core::output::{Output, PeerClass};
use ottla_net::{decode_frame, encode_frame};

impl Cluster {
    pub(super) fn perform_one(&mut self, node: usize, output: Output) {
        self.tell(|recorder| recorder.output(node, &output));
        match output {
            Output::Reply { connection, frame: Some(frame), .. } if connection.0 >= CONNECTIONS => {
                let frame = contiguous(frame);
                self.trace.bytes(&frame);
                self.tally_replies.push((connection, frame));
            }
            Output::Reply { connection, number, frame } => self.reply(node, connection, number, frame),
            Output::Close { connection, number, reason } => {
                self.trace.event(self.now, n64(node), 60);
                if let Some(link) = self.links.get_mut(&connection) {
                    link.connection.close(number, reason);
                    self.flush(connection);
                }
            }
            Output::Peer { to, class, frame } => self.peer_frame(node, to, class, frame),
            Output::Disk(op) => {
                self.check_repair(node, &op.action);
                if let DiskAction::CreateLog { log_id, label } = &op.action {
                    self.watch.log_created(*log_id, label);
                    self.judge(self.watch.may_create(node, *log_id));
                }
                if let Some(log_id) = self.nodes[node].disk.abandoned_log(&op.action) {
                    // The broker may have created the replica after the failure.
                    self.tell_offline(node, vec![log_id]);
                }
                self.trace.event(self.now, n64(node), 61);
                self.trace.number(op.id.0);
                if let DiskAction::Append { data, position, .. } = &op.action {
                    self.trace.number(*position);
                    for part in data {
                        self.trace.bytes(part);
                    }
                }
                if let DiskAction::Append { file: FileName::Archive { pass: 0, log_id, .. }, position: 0, .. } = &op.action {
                    self.watch.compacting(*log_id);
                    self.counters.archived += 1;
                }
                let verdict =
                    self.watch.compactions.issued(node, &self.nodes[node].disk, &op.action, self.shape.raft.segment_bytes_cap);
                self.judge(verdict);
                if let DiskAction::RemoveLog { log_id } = &op.action {
                    self.watch.removing(node, *log_id);
                }
                let life = self.nodes[node].life;
                for event in self.nodes[node].disk.submit(self.now, op) {
                    self.schedule(event.at, Event::Disk { node, life, id: event.id, is_written: event.is_written });
                }
                self.attend_journal(node);
                if !self.nodes[node].disk.backlog().is_empty() {
                    self.attend_disk(node);
                }
            }
            Output::Search { token, search } => {
                self.trace.event(self.now, n64(node), 64);
                self.trace.number(token);
                for slice in &search.run.slices {
                    self.trace.bytes(slice);
                }
                let life = self.nodes[node].life;
                let us = draw(self.seed, Stream::Schedule, &[n64(node), life, token, 2]).log_between(10, 200_000);
                self.schedule(self.now + us, Event::Searched { node, life, token, search });
            }
            Output::Compact(compaction) => {
                self.trace.event(self.now, n64(node), 65);
                self.trace.number(compaction.log_id().0);
                let life = self.nodes[node].life;
                let key = [n64(node), life, compaction.log_id().0, self.nodes[node].rounds, 3];
                let us = draw(self.seed, Stream::Schedule, &key).log_between(10, 100_000);
                self.schedule(self.now + us, Event::Computed { node, life, compaction });
            }
            Output::Folders(FolderOrder::Abandon(log_id)) => self.abandon_backlog(node, log_id),
            Output::Folders(FolderOrder::Level(level)) => self.nodes[node].disk.set_level(level),
            Output::Store(operation) => self.submit_to_store(node, *operation),
            Output::Security(_) => {}
            Output::Intakes(news) => self.nodes[node].intakes.learn(news),
            Output::ClusterBegun(_) | Output::Peers(_) | Output::Folders(_) => {}
            Output::Halt(Fatal::Unregistered) => self.replace(node),
            Output::Halt(Fatal::Unusable(what)) => {
                self.fail(
                    FailureKind::Safety,
                    "I4",
                    format!("A broker understands all that its cluster writes, but broker {node} stops: {what}."),
                );
            }
            Output::Halt(Fatal::Corrupt(what))
                if self.nodes[node].disk.has_failed_folder() && self.nodes[node].disk.misread == 0 =>
            {
                let what = format!("A failed folder stops only its own replicas, but broker {node} stops: {what}.");
                self.fail(FailureKind::Safety, "folders", what);
            }
            Output::Halt(Fatal::Corrupt(what)) => {
                self.fail(FailureKind::Safety, "bit-rot", format!("Damage stops no broker, but broker {node} stops: {what}."));
            }
            Output::Halt(fatal) => {
                self.counters.halts += 1;
                self.trace.fault(self.now, Some(node), format!("broker {node} halted: {fatal}"));
                let mut dice = draw(self.seed, Stream::Buggify, &[n64(node), self.nodes[node].life, 7]);
                let down = dice.log_between(10_000, 2_000_000);
                // Only the process ends. The next one finds the page cache of the machine.
                let is_cut = self.nodes[node].disk.takes_power(&mut dice);
                self.crash(node, if is_cut { CrashKind::PowerCut } else { CrashKind::Kill }, Some(down));
            }
            Output::Stopped => {
                self.counters.stops += 1;
                let down = self.nodes[node].stop_down_us;
                self.end(node, CrashKind::Kill, down);
            }
        }
    }

    pub(super) fn peer_frame(&mut self, node: usize, to: BrokerId, class: PeerClass, frame: Vec<Bytes>) {
        let Some(to) = usize::try_from(to.0).ok().filter(|to| *to < self.shape.brokers && *to != node) else {
            self.fail(
                FailureKind::Safety,
                "I6",
                format!("Broker {node} sent a frame to broker {to}, but there is no such broker."),
            );
            return;
        };
        let lane = match class {
            PeerClass::Control => 0,
            PeerClass::Data => 1,
        };
        let frame = contiguous(frame);
        if frame.len() > PEER_FRAME_BYTES_MAX {
            self.fail(
                FailureKind::Safety,
                "I16",
                format!("Frames between brokers have a maximum size, but broker {node} sent {} bytes.", frame.len()),
            );
            return;
        }
        self.trace.event(self.now, n64(node), 62);
        self.trace.bytes(&frame);
        let verdict = promises::check_frame(&mut self.watch, node, to, &frame);
        self.judge(verdict);
        if self.nodes[node].disk.is_rotten() || self.nodes[node].disk.misread > 0 {
            self.judge(promises::check_payload(node, &frame));
            self.judge(self.check_votes(node, &frame));
        }
        if self.shells.is_some() {
            return self.frame_to_shell(node, to, class, frame);
        }
        let life = self.nodes[to].life;
        let fate = self.net.send_peer(self.now, node, to, lane, frame.len());
        self.tell_fate(node, to, &fate);
        if let (Some(flip), Some(at)) = (fate.flip, fate.at[0]) {
            self.counters.flipped += 1;
            self.judge(flipped(node, &frame, flip));
            // The receiver closes the connection after a damaged frame, and the sender notices that.
            self.schedule(at, Event::Desync { from: node, to });
            return;
        }
        if let ([Some(at), None], None) = (fate.at, fate.replay_at) {
            return self.schedule(at, Event::Peer { from: node, to, life, frame });
        }
        for at in fate.at.into_iter().flatten() {
            self.schedule(at, Event::Peer { from: node, to, life, frame: frame.clone() });
        }
        if let Some(at) = fate.replay_at {
            self.schedule(at, Event::Peer { from: node, to, life: ANY_LIFE, frame });
        }
    }

    pub(super) fn searched(&mut self, node: usize, token: u64, search: TimeSearch) {
        match catch(|| search.search()) {
            Ok(found) => {
                self.counters.searches += 1;
                self.trace.number(token);
                self.input(node, Input::Searched { token, found }, 48, format!("{found:?}").as_bytes());
            }
            Err(what) => {
                self.fail(FailureKind::Safety, "panic", format!("An assertion failed in a search for broker {node}: {what}."));
            }
        }
    }

    pub(super) fn computed(&mut self, node: usize, mut compaction: Box<Compaction>) {
        if let Err(what) = catch(|| compaction.work()) {
            self.fail(FailureKind::Safety, "panic", format!("An assertion failed in a compaction for broker {node}: {what}."));
            return;
        }
        self.input(node, Input::Computed(compaction), 49, &[]);
    }

    pub(super) fn disk_event(&mut self, node: usize, id: DiskId, is_written: bool) {
        let disk = &mut self.nodes[node].disk;
        let advanced = match crate::disk::SimDisk::is_of_journal(id) {
            true => Ok(disk.advance_journal(self.now, id).map(|done| (done, Vec::new()))),
            false => disk.advance(id, is_written),
        };
        self.attend_journal(node);
        match advanced {
            Ok(None) => {}
            Ok(Some((done, changes))) => {
                for change in changes {
                    self.disk_changed(node, change);
                }
                let kind = match &done.stage {
                    DiskStage::Written => 70,
                    DiskStage::Durable => 71,
                    DiskStage::Read(_) => 72,
                    DiskStage::Failed(_) | DiskStage::Abandoned => 73,
                };
                if done.stage == DiskStage::Durable {
                    self.nodes[node].aimed.last = Some(ottla_plan::Step::Sync);
                }
                let read = if let DiskStage::Read(read) = &done.stage { read.data().clone() } else { Bytes::new() };
                if let DiskStage::Failed(what) = &done.stage {
                    self.trace.fault(self.now, Some(node), format!("disk of broker {node} failed: {what}"));
                }
                self.trace.number(id.0);
                self.input(node, Input::Disk(DiskDone { id: done.id, stage: done.stage }), kind, &read);
            }
            Err(what) => self.fail(
                FailureKind::Safety,
                "disk order",
                format!("A broker starts a dependent disk operation only after the first one has completed, but on broker {node}: {what}."),
            ),
        }
    }

    pub(super) fn disk_changed(&mut self, node: usize, change: DiskChange) {
        let verdict = match change {
            DiskChange::Appended { file, .. } => {
                let data = self.nodes[node].disk.content(file).map_or(&[][..], |(data, _)| data);
                self.watch.grown(node, file, data)
            }
            DiskChange::Synced { file, end } => {
                let data = self.nodes[node].disk.content(file).map_or(&[][..], |(data, _)| data);
                self.watch.synced(node, file, end, data)
            }
            DiskChange::Rewritten { file } => self.watch.rewritten(node, &self.nodes[node].disk, file),
            DiskChange::Cut { file, end } => self.watch.cut(node, file, end, false),
            DiskChange::Removed { file } => self.watch.cut(node, file, 0, true),
            DiskChange::Renamed { from, to: _ } => {
                self.watch.renamed(node, from);
                Ok(())
            }
            DiskChange::LogMade { log_id } => {
                self.watch.log_made(node, log_id);
                Ok(())
            }
            DiskChange::LogRemoved { log_id } => {
                self.watch.log_removed(node, log_id);
                Ok(())
            }
        };
        self.judge(verdict);
    }
}

/// Flips a bit of a frame or its checksum. The shell's own decoder must refuse it. Spares the size field: with a wrong size the
/// receiver would wait for more bytes, and only the real shell has the timeout for that.
fn flipped(node: usize, frame: &Bytes, flip: u64) -> Result<(), Breach> {
    let wire = contiguous(encode_frame(vec![frame.clone()]));
    let mut read = BytesMut::from(&wire[4..]);
    let bit = usize::try_from(flip % (8 * n64(read.len()))).expect("an index");
    read[bit / 8] ^= 1 << (bit % 8);
    match decode_frame(read) {
        Err(_) => Ok(()),
        Ok(_) => breach(
            "frame-crc",
            format!("Brokers refuse damaged frames, but one accepted a frame of broker {node} with bit {bit} flipped."),
        ),
    }
}
