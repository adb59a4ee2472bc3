//! The broker reacts to changes of its logs and of the cluster metadata: it acknowledges batches, wakes waiting Fetch requests,
//! and creates and removes replicas.

use super::shards::Order;
use super::told::Told;
use super::{Broker, ReplicaChange};
use crate::controller::{ClusterChange, ControllerOutput};
use crate::error::Fatal;
use crate::ids::{Index, LogId, Term, TopicPartition};
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::partition::{Partition, Producers, rules_of};
use crate::raft::{LogEvent, MessageKind, NewReplica, Proposal, RaftGroup, RaftSettings, quorum_of};
use crate::time::Now;
use bytes::Bytes;

/// Milliseconds after which a new leader tells the brokers without a replica. Elections of many logs share one message.
pub(super) const NEW_LEADER_NEWS_MS: u64 = 5;

/// Bytes of the controller's log between two snapshots of a state with so many bytes: no more is written for snapshots than twice
/// the log.
pub(super) fn controller_segment_bytes(raft: &RaftSettings, state_bytes: usize) -> u64 {
    raft.controller_segment_bytes_min.max(state_bytes as u64 / 2)
}

impl Broker {
    /// Handles one event of a log. Events of a log come in order.
    pub(super) fn log_event(&mut self, now: Now, log_id: LogId, event: LogEvent, out: &mut Outputs) {
        match event {
            // An earlier event of this pass has removed the replica.
            _ if self.local.replicas.is_removing(log_id) => {}
            LogEvent::Leadership { term, leader } => {
                let is_ours = leader == Some(self.config.broker);
                if is_ours && log_id != LogId::CONTROLLER {
                    self.inherit_in_sync(now, log_id);
                    self.hold_as_new_leader(now, log_id, term);
                }
                self.observe_leadership(now, log_id);
                self.tell_controller(now, log_id);
                if log_id != LogId::CONTROLLER {
                    self.local.controller.leader_epoch_seen(term.leader_epoch());
                }
                self.leader_changes += u64::from(leader.is_some());
                self.elections_won += u64::from(is_ours);
                if is_ours {
                    self.spread_at = self.spread_at.min(now.monotonic.plus_ms(NEW_LEADER_NEWS_MS));
                    if self.members(log_id).is_some_and(|members| members.learners().next().is_some()) {
                        // The learners need their throttles.
                        self.upkeep_at = self.upkeep_at.min(now.monotonic.plus_ms(NEW_LEADER_NEWS_MS));
                    }
                }
                let is_handed_over = is_ours && self.local.replicas.group(log_id).is_some_and(RaftGroup::is_handed_over);
                self.replica_news.note(log_id, ReplicaChange::Leader { leader, term, is_handed_over });
                self.lose_earlier(now, log_id, term, is_ours, out);
                self.demand_racks(log_id);
                self.verification.leadership_changed(log_id);
                self.look_at_coordinator(now, log_id, out);
                self.look_at_deletions(now, out);
                self.wake(log_id);
            }
            LogEvent::Serving => {
                if self.local.partitions.get(log_id).is_some_and(|partition| !partition.shares.is_empty()) {
                    self.wake(log_id);
                }
                self.observe_leadership(now, log_id);
                self.look_at_coordinator(now, log_id, out);
                self.tell_controller(now, log_id);
            }
            LogEvent::Written(index) => self.release_written(now, log_id, index, out),
            LogEvent::Committed { index, offset_end: _ } => {
                if let Some(producers) = self.local.partitions.producers_mut(log_id) {
                    producers.commit(index);
                }
                self.release_committed(now, log_id, index, out);
                if !self.config.mutant.is(Mutant::CommitWakesNobody) {
                    self.wake(log_id);
                }
            }
            LogEvent::WithoutAborted(end) => {
                if let Some(producers) = self.local.partitions.producers_mut(log_id) {
                    producers.forget_aborted_before(end);
                }
            }
            LogEvent::Compacted { bytes_before, bytes_after } => self.note_compaction(bytes_before, bytes_after),
            LogEvent::CompactionWithoutRoom { needed_bytes, free_bytes } => {
                self.warn_of_compaction(log_id, needed_bytes, free_bytes)
            }
            LogEvent::LogStart(start) => {
                self.stir_sessions(log_id);
                if let Some(producers) = self.local.partitions.producers_mut(log_id) {
                    producers.forget_aborted_before(start);
                }
                self.look_at_deletions(now, out);
            }
            LogEvent::Truncated(index) => {
                self.stir_sessions(log_id);
                if let Some(producers) = self.local.partitions.producers_mut(log_id) {
                    producers.truncate(index);
                }
                self.lose_truncated(now, log_id, index, out);
            }
            LogEvent::Producers(committed) => {
                self.local.partitions.restore_producers(log_id, Some(*committed));
            }
            LogEvent::Restored { last, producers, state } => {
                self.local.partitions.restore_producers(log_id, producers.map(|producers| *producers));
                if let Some(state) = state {
                    self.apply_snapshot(now, last, &state, out);
                }
                self.wake(log_id);
            }
            LogEvent::ProducersWanted if log_id == LogId::CONTROLLER => {
                let state = self.local.controller.snapshot();
                self.local.replicas.set_segment_bytes(log_id, controller_segment_bytes(&self.config.raft, state.len()));
                self.local.replicas.state_known(state);
                self.local.replicas.cover_only(|log_id| self.local.controller.state().has_deleted(log_id));
                self.spread_meta_log();
            }
            LogEvent::ProducersWanted => {
                let known = self.local.partitions.producers(log_id).map(Producers::committed);
                self.local.replicas.producers_known(log_id, known);
            }
            LogEvent::Replicated(entry) => self.local.partitions.produced(log_id, entry),
            LogEvent::Command { index, payload } if log_id != LogId::CONTROLLER => {
                self.apply_remote(now, log_id, index, &payload, out)
            }
            LogEvent::Command { index, payload } => self.apply_command(now, index, &payload, out),
        }
    }

    /// Applies a committed change of the cluster's metadata.
    pub(super) fn apply_command(&mut self, now: Now, index: Index, payload: &Bytes, out: &mut Outputs) {
        self.spread_metadata(|| Order::Command(index, payload.clone()));
        let acls = self.cluster().acl_revision();
        for change in self.local.controller.apply(now, index, payload) {
            self.cluster_change(now, change, out);
        }
        self.end_waiting_after(now, acls);
    }

    /// Takes over the metadata of another broker.
    pub(super) fn apply_snapshot(&mut self, now: Now, last: Index, state: &Bytes, out: &mut Outputs) {
        self.spread_metadata(|| Order::Snapshot(last, state.clone()));
        let acls = self.cluster().acl_revision();
        let changes = self.local.controller.restore(now, last, state);
        self.state_replaced(now, changes, out);
        self.end_waiting_after(now, acls);
    }

    /// Marks the fetches that wait for this log, so that the round looks at them.
    pub(super) fn wake(&mut self, log_id: LogId) {
        self.stir_sessions(log_id);
        if let Some(partition) = self.local.partitions.get(log_id) {
            self.woken.extend(partition.fetchers.iter().copied());
            if !partition.shares.is_empty() {
                partition.shares.keys().for_each(|group| self.sharing.wake(log_id, group));
            }
        }
    }

    fn tell_controller(&mut self, now: Now, log_id: LogId) {
        if log_id != LogId::CONTROLLER {
            return;
        }
        if let Some(raft) = self.local.replicas.group(log_id) {
            let (leader, term, is_serving) = (raft.leader(), raft.term(), raft.is_serving());
            self.local.controller.leadership(now, leader, term, is_serving);
        }
    }

    /// Does what the controller asks for, until it asks for nothing more.
    pub(super) fn run_controller(&mut self, now: Now, out: &mut Outputs) {
        loop {
            let asked = self.local.controller.poll();
            if asked.is_empty() {
                return;
            }
            for output in asked {
                match output {
                    ControllerOutput::Propose(payload) => {
                        let proposal = vec![Proposal::Command(payload.clone())];
                        if self.local.replicas.propose(LogId::CONTROLLER, proposal).is_err() {
                            self.local.controller.proposal_refused(now, &payload);
                        }
                    }
                    ControllerOutput::Send { to, message } => self.local.replicas.send(to, MessageKind::Controller, message),
                    ControllerOutput::DescribeQuorum { to, id } => {
                        let raft = self.local.replicas.group(LogId::CONTROLLER);
                        if let Some(quorum) = raft.and_then(|raft| quorum_of(raft, now)) {
                            self.local.controller.quorum_described(now, to, id, quorum);
                        }
                    }
                    ControllerOutput::Done { asker, response } => self.told(now, asker, Told::Controller(response), out),
                }
            }
        }
    }

    /// A snapshot replaced the cluster's state. Creates and removes replicas so that they match it.
    pub(super) fn state_replaced(&mut self, now: Now, changes: Vec<ClusterChange>, out: &mut Outputs) {
        let is_removal = |change: &ClusterChange| matches!(change, ClusterChange::ReplicaRemoved { .. });
        let keeps_removed = self.config.mutant.is(Mutant::DeletedReplicaKept);
        for change in changes.into_iter().filter(|change| !(keeps_removed && is_removal(change))) {
            self.cluster_change(now, change, out);
        }
        if keeps_removed {
            return;
        }
        // The previous state may have been older than the replicas, so `changes` may not name every deleted one.
        let state = self.local.controller.state();
        let is_gone = |log_id: &LogId| state.has_deleted(*log_id);
        self.local.replicas.remove_unrecorded(is_gone, out);
        let replicas = &self.local.replicas;
        let known = replicas.groups().map(RaftGroup::id).chain(replicas.offline()).chain(replicas.left());
        let gone: Vec<LogId> = known.filter(is_gone).collect();
        let unowned: Vec<LogId> = self.ties.owners.logs().filter(is_gone).collect();
        for log_id in gone {
            self.cluster_change(now, ClusterChange::ReplicaRemoved { log_id }, out);
        }
        unowned.into_iter().for_each(|log_id| self.ties.owners.forget(log_id));
    }

    /// Creates the replicas that waited for the deletion of an earlier one.
    pub(super) fn create_postponed(&mut self, now: Now, out: &mut Outputs) {
        for log_id in core::mem::take(&mut self.postponed) {
            if let Some(change) = self.local.controller.assigned(log_id, None) {
                self.cluster_change(now, change, out);
            }
        }
    }

    /// Stops a node that is only a controller and has partitions. It would lead them, and no client could reach it.
    fn check_roles(&self, out: &mut Outputs) {
        if self.config.profile.is_broker || !self.local.controller.is_registered() {
            return;
        }
        let me = self.config.broker;
        let replicas = self.cluster().replicas_on(me);
        if replicas > 0 {
            out.push(Output::Halt(Fatal::Unusable(format!(
                "node {me} has {replicas} replica(s), but its process.roles lacks broker; add that role, and run \
                 `ottla cluster drain {me}` before you remove it"
            ))));
        }
    }

    fn cluster_change(&mut self, now: Now, change: ClusterChange, out: &mut Outputs) {
        if let ClusterChange::BrokerChanged { broker } = change
            && self.cluster().rack_of(broker).is_some()
        {
            self.renew_racks(broker);
        }
        match change {
            ClusterChange::ControllersChanged(_)
            | ClusterChange::PartitionsCreated { .. }
            | ClusterChange::ClusterBegun(_)
            | ClusterChange::BrokerChanged { .. }
                if !self.place().is_first() => {}
            ClusterChange::SettingsChanged { log_id, settings } if !self.owns(log_id) => {
                if let Some((topic, _)) = self.cluster().partition_of(log_id) {
                    self.note_intake(topic, &rules_of(&settings));
                }
            }

            ClusterChange::ReplicaAssigned {
                log_id,
                topic,
                partition,
                label,
                members,
                factor,
                preferred,
                is_forgotten,
                earlier_epoch_max,
                settings,
            } => {
                self.tell_folder_rules(out);
                let first = self.cluster().place_of(log_id).and_then(|(.., partition)| partition.replicas.first().copied());
                self.ties.owners.assign(log_id, Some(&label), first == Some(self.config.broker));
                if !self.owns(log_id) {
                    return self.note_intake(topic, &rules_of(&settings));
                }
                self.ties.has_news |= is_forgotten;
                self.change_members(now, log_id, &members, out);
                if self.local.replicas.is_removing(log_id) {
                    self.postponed.insert(log_id);
                }
                let begins_at_zero = self.config.mutant.is(Mutant::RecreatedAtEpochZero);
                let term = if begins_at_zero { Term::BIRTH } else { earlier_epoch_max.term() };
                let replica = NewReplica { log_id, label: label.clone(), members, term };
                if is_forgotten {
                    self.local.replicas.create_forgotten(replica, out);
                } else {
                    self.local.replicas.create(replica, preferred, out);
                }
                if self.local.replicas.group(log_id).is_none() || self.local.replicas.is_offline(log_id) {
                    return;
                }
                let segment_bytes = u64::try_from(settings.segment_bytes).unwrap_or(u64::MAX);
                self.local.replicas.set_segment_bytes(log_id, segment_bytes);
                self.local.replicas.set_segment_ms(log_id, settings.segment_ms);
                let place = TopicPartition { topic, partition };
                let rules = self.local.partitions.producer_rules();
                let partition = self.local.partitions.add(Partition::new(place, log_id, label, factor, settings, rules));
                partition.factor = factor;
                let rules = *partition.rules();
                self.demand_racks(log_id);
                self.note_import(log_id);
                self.note_intake(topic, &rules);
            }
            ClusterChange::ReplicaRemoved { log_id } => {
                if self.owns(log_id) || self.local.replicas.recorded_members(log_id).is_some() {
                    self.remove_replica(now, log_id, out);
                }
                self.local.leaders.remove(log_id);
            }
            ClusterChange::ReplicaElsewhere { log_id, epoch } => {
                // After a start, the broker applies commands again that are older than its replicas.
                if self.local.replicas.recorded_members(log_id).is_some_and(|members| members.epoch < epoch) {
                    self.notices
                        .tell(format!("{} has moved to other brokers: this broker deletes its replica", self.label(log_id)));
                    self.remove_replica(now, log_id, out);
                }
                self.local.replicas.remove_unrecorded(|other| *other == log_id, out);
            }
            ClusterChange::ControllersChanged(members) => {
                let me = self.config.broker;
                if self.config.voters == [me] && members.pending.is_none() && !members.depends_on(me) {
                    self.notices.warn(
                        "with an empty data folder, this broker would start a second cluster: name the other controllers in \
                         controller.quorum.bootstrap.servers, and remove controller.quorum.voters if you set it"
                            .into(),
                    );
                }
                self.change_members(now, LogId::CONTROLLER, &members, out);
            }
            ClusterChange::Finalized => {
                let level = self.cluster().level();
                if level > self.config.profile.level_max {
                    out.push(Output::Halt(Fatal::Unusable(format!(
                        "the cluster has finalized level {level}; upgrade this broker"
                    ))));
                }
                self.local.replicas.finalize(level);
                self.control.joining.has_news = true;
            }
            ClusterChange::ProfilesChanged => self.control.joining.has_news = true,
            ClusterChange::TopicDeleted { topic, logs } => {
                self.control.intakes.forget(topic);
                for log_id in logs {
                    self.local.leaders.remove(log_id);
                    self.ties.owners.forget(log_id);
                    if self.local.replicas.group(log_id).is_none() {
                        // Forgets a replica that has moved away.
                        self.local.replicas.remove(log_id, out);
                    }
                }
            }
            ClusterChange::SettingsChanged { log_id, settings } => {
                let Some(partition) = self.local.partitions.get_mut(log_id) else { return };
                let segment_bytes = u64::try_from(settings.segment_bytes).unwrap_or(u64::MAX);
                let segment_ms = settings.segment_ms;
                partition.set_settings(settings);
                let (topic, rules) = (partition.topic, *partition.rules());
                self.note_import(log_id);
                self.note_intake(topic, &rules);
                self.local.replicas.set_segment_bytes(log_id, segment_bytes);
                self.local.replicas.set_segment_ms(log_id, segment_ms);
                self.demand_racks(log_id);
                // With a lower min.insync.replicas, waiting batches may be acknowledged.
                self.release_gated(now, out);
            }
            ClusterChange::PartitionsCreated { logs } => self.expect_leaders(now, logs),
            ClusterChange::ClusterBegun(birth) => match self.local.replicas.join_cluster(birth) {
                Ok(()) => out.push(Output::ClusterBegun(birth)),
                Err(fatal) => out.push(Output::Halt(fatal)),
            },
            ClusterChange::LostEpochMax { epoch } => self.local.replicas.lost_term_known(now, epoch.term()),
            ClusterChange::BrokerChanged { broker } => {
                self.control.broker_changes += 1;
                // The host reaches a broker without a controller listener at an address of its registration.
                self.control.joining.has_news |=
                    self.cluster().profile(broker).is_some_and(|own| own.address.is_empty() && !own.is_controller);
                if broker == self.config.broker {
                    self.check_roles(out);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::broker::rig::Rig;

    #[test]
    #[should_panic(expected = "node 1 has 2 replica(s), but its process.roles lacks broker")]
    fn a_node_with_partitions_does_not_run_as_only_a_controller() {
        let mut rig = Rig::new();
        rig.broker.config.profile.is_broker = false;
        rig.topic("orders", 2, &[]);
        // A higher leader epoch makes the node register again, as a start does.
        rig.broker.local.controller.leader_epoch_seen(crate::ids::LeaderEpoch(1_000));
        rig.advance(3_000);
    }
}
