//! Passes each completed disk operation to the replica that waits for it.

use super::{ReadDone, Replicas};
use crate::disk::{DiskAction, DiskDone, DiskStage, FolderOrder, ReadBytes};
use crate::error::Fatal;
use crate::ids::{DiskId, LogId};
use crate::output::{Output, Outputs};
use crate::raft::MessageKind;
use crate::raft::disk_queue::Owner;
use crate::time::Now;
use bytes::Bytes;

/// So many logs of a broker read ahead for their followers. More would fill the queue of the connection to a peer.
const READING_AHEAD_LOGS: usize = 4;

impl Replicas {
    /// Handles the progress of a disk operation. The host reports all operations here. A failed operation stops the broker.
    pub fn disk_done(&mut self, now: Now, done: DiskDone, out: &mut Outputs) -> Option<ReadDone> {
        self.disk_done_for(now, done, &|_| true, out)
    }

    /// The same. A write costs a visit only if `awaits_write` says that a producer with acks=1 waits for that log.
    #[doc(hidden)]
    pub fn disk_done_for(
        &mut self,
        now: Now,
        done: DiskDone,
        awaits_write: &dyn Fn(LogId) -> bool,
        out: &mut Outputs,
    ) -> Option<ReadDone> {
        match done.stage {
            DiskStage::Failed(what) => {
                out.push(Output::Halt(Fatal::Disk(what)));
                None
            }
            DiskStage::Written => {
                if let Some(Owner::Append(id)) = self.disk.owner(done.id)
                    && let Some(group) = self.groups.get_mut(&id)
                {
                    group.append_written(done.id);
                    if group.is_leader() && awaits_write(id) && !core::mem::replace(&mut group.is_dirty, true) {
                        self.dirty.push(id);
                    }
                }
                None
            }
            DiskStage::Durable => {
                self.durable(now, done.id, out);
                None
            }
            DiskStage::Read(data) => self.read_done(now, done.id, data, out),
            DiskStage::Abandoned => {
                let owner = self.disk.take(done.id)?;
                let log_id = owner.group()?;
                assert!(!self.groups.contains_key(&log_id), "the host abandons only operations of offline logs: {log_id}");
                self.operation_of_removed(log_id, out);
                let Owner::Client { token, .. } = owner else { return None };
                Some(ReadDone { token, data: ReadBytes::default() })
            }
        }
    }

    fn durable(&mut self, now: Now, id: DiskId, out: &mut Outputs) {
        match self.disk.take(id) {
            Some(Owner::Append(log_id)) => match self.groups.get_mut(&log_id) {
                Some(replica) => {
                    replica.append_durable(id);
                    if !core::mem::replace(&mut replica.is_dirty, true) {
                        self.dirty.push(log_id);
                    }
                }
                None => self.operation_of_removed(log_id, out),
            },
            Some(Owner::Group(log_id)) => match self.groups.get_mut(&log_id) {
                Some(replica) => {
                    replica.operation_done();
                    self.touch(log_id);
                }
                None => self.operation_of_removed(log_id, out),
            },
            Some(Owner::Removal(log_id)) => match self.groups.get_mut(&log_id) {
                Some(replica) => {
                    replica.removal_done(id);
                    self.touch(log_id);
                }
                None => self.operation_of_removed(log_id, out),
            },
            Some(Owner::Copy(log_id)) => self.copy_done(log_id, id, None, out),
            Some(Owner::SideFile(log_id)) => match self.groups.get_mut(&log_id) {
                Some(replica) => {
                    replica.side_file_done(id);
                    self.touch(log_id);
                }
                None => self.operation_of_removed(log_id, out),
            },
            Some(Owner::Healing(log_id)) => self.healing_done(now, log_id, id, Bytes::new(), out),
            Some(Owner::Meta) => {
                if self.meta.durable(id) {
                    self.meta_durable(out);
                }
            }
            Some(Owner::Folder(log_id)) => _ = self.removing.remove(&log_id),
            Some(Owner::Client { .. } | Owner::Loan { .. } | Owner::Unawaited) | None => {}
        }
    }

    fn copy_done(&mut self, log_id: LogId, id: DiskId, read: Option<Bytes>, out: &mut Outputs) {
        match self.groups.get_mut(&log_id) {
            Some(replica) => {
                replica.copy_done(id, read);
                self.touch(log_id);
            }
            None => self.operation_of_removed(log_id, out),
        }
    }

    pub(super) fn meta_durable(&mut self, out: &mut Outputs) {
        let durable = self.meta.round_durable();
        while self.waiting.front().is_some_and(|(round, _)| *round <= durable) {
            let (_, log_id) = self.waiting.pop_front().expect("looked at above");
            self.touch(log_id);
        }
        if let Some(level) = self.meta.take_level() {
            out.push(Output::Folders(FolderOrder::Level(level)));
        }
        let files = self.meta.take_old_files();
        if !files.is_empty() {
            self.disk.issue(Owner::Unawaited, DiskAction::Remove { files }, out);
        }
        let removing: Vec<LogId> = self.removing.keys().copied().collect();
        for log_id in removing {
            self.remove_files(log_id, out);
        }
    }

    /// Gives the log one of the places of those that read ahead, if one is free.
    fn may_read_ahead(&mut self, log_id: LogId) -> bool {
        let groups = &self.groups;
        self.reading_ahead.retain(|other| *other != log_id && groups.get(other).is_some_and(|group| group.is_reading_ahead()));
        let has_place = self.reading_ahead.len() < self.shard.part_of(READING_AHEAD_LOGS);
        self.reading_ahead.extend(has_place.then_some(log_id));
        has_place
    }

    fn read_done(&mut self, now: Now, id: DiskId, read: ReadBytes, out: &mut Outputs) -> Option<ReadDone> {
        match self.disk.take(id) {
            Some(Owner::Client { log_id, token }) => {
                if let Some(log_id) = log_id {
                    match self.groups.get_mut(&log_id) {
                        Some(replica) => {
                            replica.read_done(id);
                            self.touch(log_id);
                        }
                        None => self.operation_of_removed(log_id, out),
                    }
                }
                Some(ReadDone { token, data: read })
            }
            Some(Owner::Group(log_id)) => {
                let may_read_ahead = self.may_read_ahead(log_id);
                match self.groups.get_mut(&log_id) {
                    Some(replica) => {
                        replica.catch_up_read_done(&self.config, id, &read, may_read_ahead);
                        self.touch(log_id);
                    }
                    None => self.operation_of_removed(log_id, out),
                }
                None
            }
            Some(Owner::Copy(log_id)) => {
                self.copy_done(log_id, id, Some(read.data().clone()), out);
                None
            }
            Some(Owner::Healing(log_id)) => {
                self.healing_done(now, log_id, id, read.data().clone(), out);
                None
            }
            Some(Owner::Loan { log_id, to }) => {
                match self.groups.get_mut(&log_id) {
                    Some(replica) => {
                        if let Some(part) = replica.part_read(id, to, read.data().clone(), self.config.mutant) {
                            self.outbox.bulk(to, MessageKind::Copy.number(), part);
                        }
                        self.touch(log_id);
                    }
                    None => self.operation_of_removed(log_id, out),
                }
                None
            }
            Some(
                Owner::Append(_) | Owner::SideFile(_) | Owner::Removal(_) | Owner::Folder(_) | Owner::Meta | Owner::Unawaited,
            )
            | None => None,
        }
    }
}
