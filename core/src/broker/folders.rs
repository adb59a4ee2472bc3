//! Handles multiple data folders (`log.dirs`). The broker stops the replicas in a failed folder, recreates lost replicas, and
//! forwards the operator's requests to the storage layer.
//!
//! This file does not know which data folder holds which partition; only the storage layer does. `raft/replicas/offline.rs`
//! explains how the broker recreates a replica that it lost with a folder.

use super::Broker;
use crate::api::{ReplyTo, View, alter_replica_log_dirs};
use crate::config::cordon;
use crate::controller::VoterRequest;
use crate::disk::{Folder, FolderNews, FolderOrder};
use crate::ids::LogId;
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};

use crate::protocol::messages::alter_replica_log_dirs::AlterReplicaLogDirsRequest;
use crate::raft::{MessageKind, Renewal, VoterChange};
use crate::time::Now;

impl Broker {
    /// Takes the host's news.
    pub(super) fn folder_news(&mut self, now: Now, news: FolderNews, out: &mut Outputs) {
        match news {
            FolderNews::Offline(logs) => logs.into_iter().for_each(|log_id| self.take_offline(now, log_id, out)),
            FolderNews::Room(report) => self.local.replicas.set_room(report),
            FolderNews::Places(places) => self.local.replicas.set_places(places),
            FolderNews::Full(logs) => {
                self.local.full_logs = logs;
                self.set_disk_full(self.local.is_disk_full);
            }
        }
    }

    /// All data folders are full, or not.
    pub(super) fn set_disk_full(&mut self, is_full: bool) {
        self.local.is_disk_full = is_full;
        self.local.replicas.set_disk_full(is_full);
        self.local.replicas.set_full_logs(is_full, &self.local.full_logs);
        self.local.controller.set_disk_full(is_full);
    }

    fn take_offline(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        assert!(log_id != LogId::CONTROLLER, "the controller's log is in the first folder");
        self.ties.has_news = true;
        let Some(raft) = self.local.replicas.group(log_id) else { return self.local.replicas.take_offline(log_id) };
        if raft.is_leader() {
            let in_sync = raft.in_sync(now, self.settings.replica_lag_time_max_ms);
            self.sighted(log_id, super::leader_news::Sighting::Failed(raft.term(), in_sync));
        }
        if self.config.mutant.is(Mutant::OfflineKeepsWaiters) {
            return self.local.replicas.take_offline(log_id);
        }
        self.stop_serving(now, log_id, |replicas, _| replicas.take_offline(log_id), out);
    }

    /// Tells the other brokers which replicas are offline here, so that their Metadata answers say so.
    pub(super) fn spread_offline(&mut self, now: Now) {
        let is_first = self.place().is_first();
        let Some(message) = self.local.offline.tick(now.monotonic, self.local.replicas.offline()) else { return };
        for peer in self.peers_up.iter().filter(|_| is_first) {
            self.local.replicas.send(*peer, MessageKind::Offline, message.clone());
        }
    }

    /// Takes each lost replica one step further. Returns their requests to the controller.
    pub(super) fn renew_lost(&mut self, now: Now, out: &mut Outputs) -> Vec<VoterRequest> {
        let mut requests = Vec::new();
        let waits = self.config.mutant.is(Mutant::NoRenewalAtLevelZero) && self.cluster().level() == 0;
        if !self.local.controller.is_registered() || waits {
            return requests;
        }
        for log_id in self.local.replicas.offline().collect::<Vec<_>>() {
            let Some(assignment) = self.local.controller.state().assignment(log_id) else { continue };
            let epoch = assignment.members.epoch;
            let changing = Some(&assignment.members).filter(|_| self.local.controller.state().level() > 0);
            match self.local.replicas.renew(log_id, changing, out) {
                Renewal::Tell => requests.push(VoterRequest { log_id, epoch, change: VoterChange::Lost }),
                Renewal::Wait => {}
                Renewal::Done => {
                    self.postponed.insert(log_id);
                    self.create_postponed(now, out);
                    self.notices.tell(format!("{} has lost its data folder, and begins with an empty log", self.label(log_id)));
                }
            }
        }
        requests
    }

    /// Tells the host if the settings of folders have changed.
    pub(super) fn tell_folder_rules(&mut self, out: &mut Outputs) {
        if !self.place().is_first() {
            return;
        }
        let rules = self.cluster().folder_rules_with(self.config.broker, &self.settings.given);
        if rules != self.control.folder_rules {
            let paths = self.settings.text("log.dirs").unwrap_or_default();
            // The controller sees a `*` by itself, unless it is in this broker's file.
            let is_all_by_file = rules.is_cordoned("*") && self.settings.given.contains_key(cordon::SETTING);
            self.local.controller.set_cordoned(is_all_by_file || paths.split(',').all(|path| rules.cordoned.contains(path)));
            for unknown in rules.cordoned.iter().filter(|path| *path != "*" && !paths.split(',').any(|own| own == *path)) {
                self.notices.warn(format!("cordoned.log.dirs has no effect for {unknown}, because log.dirs is {paths}"));
            }
            self.control.folder_rules.clone_from(&rules);
            out.push(Output::Folders(FolderOrder::Rules(rules)));
        }
    }

    /// Answers AlterReplicaLogDirs, and has the host begin the moves.
    pub(super) fn move_replicas(
        &mut self,
        now: Now,
        reply: ReplyTo,
        request: &AlterReplicaLogDirsRequest,
        folders: &[Folder],
        out: &mut Outputs,
    ) {
        self.tell_folder_rules(out);
        let (moves, answer) = alter_replica_log_dirs::decide(&View { folders, ..self.local.view_for(now, reply) }, request);
        moves.into_iter().for_each(|(log_id, place)| out.push(Output::Folders(FolderOrder::Move(log_id, place))));
        self.respond(reply, answer, out);
    }
}
