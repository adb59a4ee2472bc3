//! Acts on the answers of a leader's witnesses (see `witnesses`).
//!
//! | the stores say | the leader |
//! |---|---|
//! | all have the segment | lets its local copies go |
//! | some have it, or one fails | keeps all local segments, and objects |
//! | none has it, and the disks do | takes it and all later ones off the list, and so uploads them again |
//! | none has it, and neither do the disks | gives its records up, if the operator has ordered that |

use super::Broker;
use super::witnesses::{Aim, Doubt, Inquiry};
use crate::broker::notices::listed;
use crate::controller::{Assignment, REMOTE_CHECK_LEVEL};
use crate::ids::{BrokerId, LogId, Offset};
use crate::log::RemoteCommand;
use crate::raft::{Proposal, RaftGroup};
use crate::remote::{Finding, Scope};
use crate::time::Now;

impl Inquiry {
    fn brokers(&self, is_meant: impl Fn(Finding) -> bool) -> Vec<BrokerId> {
        self.findings.iter().filter(|(_, finding)| is_meant(**finding)).map(|(broker, _)| *broker).collect()
    }
}

fn lacks(finding: Finding) -> bool {
    matches!(finding, Finding::Missing | Finding::Damaged)
}

impl Broker {
    pub(super) fn judge_inquiry(&mut self, now: Now, log_id: LogId, inquiry: Inquiry) -> Option<()> {
        let (partition, raft) = self.served(log_id).filter(|(partition, _)| partition.remote().log.has(inquiry.segment.id))?;
        let (label, has_enough) = (partition.label.clone(), inquiry.findings.len() >= self.witnesses_needed(raft));
        let own = *inquiry.findings.get(&self.config.broker)?;
        let [having, failing] = [Finding::Good, Finding::Unknown].map(|wanted| inquiry.brokers(|finding| finding == wanted));
        let lacking = inquiry.brokers(lacks);
        let watch = self.watch_stores(log_id)?;
        watch.vouched = if having.is_empty() && failing.is_empty() { lacking.clone() } else { having.clone() };
        let had_doubt = watch.doubt.take_if(|doubt| doubt.segment.id == inquiry.segment.id).is_some();
        // For a proof, only the leader has read the bytes.
        let is_nowhere = failing.is_empty() && (having.is_empty() || own == Finding::Damaged && inquiry.aim == Aim::Proof);
        let sentence = if failing.is_empty() && lacking.is_empty() {
            if inquiry.aim == Aim::Proof && has_enough {
                (watch.proven, watch.released) = (inquiry.scope.whole.end, watch.released.max(inquiry.scope.whole.end));
            }
            if had_doubt {
                self.notices.tell(format!("all running replicas of {label} see its remote objects again"));
            }
            return Some(());
        } else if is_nowhere {
            self.mend(now, log_id, &inquiry)?.to_owned()
        } else if having.is_empty() || lacking.is_empty() {
            format!("The remote store of broker {} fails. Its log has the cause.", listed(failing.into_iter()))
        } else {
            format!(
                "The store of broker {} lacks objects that the store of broker {} has. All brokers need the same \
                 ottla.remote.storage, and a folder must be shared.",
                listed(lacking.into_iter()),
                listed(having.into_iter())
            )
        };
        if let Aim::GiveUp(offset) = inquiry.aim {
            self.refuse_giving_up(log_id, offset, &sentence);
        }
        self.tiering.health.warn_once(now, format!("{label} keeps all its local segments. {sentence}"), &mut self.notices);
        // The next inquiries must not read a whole segment again and again.
        let whole =
            if inquiry.aim == Aim::Proof { inquiry.flaw.map_or(Scope::INDEX, Scope::object_at) } else { inquiry.scope.clone() };
        let scope = Scope { present: inquiry.scope.present, whole: whole.whole };
        self.watch_stores(log_id)?.doubt = Some(Doubt { segment: inquiry.segment, scope, sentence });
        Some(())
    }

    /// No store has an object of the segment. Returns the reason if the operator has to act, and the list of damage won't say so.
    fn mend(&mut self, now: Now, log_id: LogId, inquiry: &Inquiry) -> Option<&'static str> {
        let (partition, raft) = self.served(log_id)?;
        let (remote, segment, label) = (partition.remote().log, inquiry.segment, partition.label.clone());
        let is_local = segment.id.base.max(remote.start) >= raft.proposed_start().max(self.watched(log_id)?.released);
        let order = if let Aim::GiveUp(offset) = inquiry.aim { Some(offset) } else { None };
        // With an empty list, nothing would stop the uploads into the mount point of a volume that is away.
        let may_be_away = inquiry.findings.len() == 1
            && remote.segments.first() == Some(&segment)
            && inquiry.findings.values().all(|finding| *finding == Finding::Missing)
            && inquiry.flaw == Some(segment.id.base);
        let command = match order {
            None if !is_local && inquiry.aim == Aim::Audit && inquiry.scope.present.is_empty() => return None,
            _ if self.cluster().level() < REMOTE_CHECK_LEVEL => {
                return Some("An object is missing or damaged. Put it back, or run `ottla cluster finalize`.");
            }
            None if is_local && may_be_away => {
                return Some(
                    "The store lacks the partition's first segment. Check ottla.remote.storage and its volume. If the objects \
                     are gone, `ottla damage give-up --force` has the broker upload them again.",
                );
            }
            _ if is_local && raft.log().holes().iter().any(|hole| hole.end.offset > segment.id.base) => {
                return Some("An object is missing or damaged. Its next upload waits for the repair of damaged local records.");
            }
            _ if is_local => RemoteCommand::Forget(segment.id.base),
            None => return Some("An object is missing or damaged, and the disks have only a part of its segment."),
            Some(_) if raft.members().brokers().any(|broker| !inquiry.findings.contains_key(&broker)) => {
                return Some(
                    "A replica is away, and its store may have the object. Start it, or move the partition off its broker.",
                );
            }
            Some(_) if !remote.may_give_up() => {
                return Some("The partition has given up too many ranges. Delete its old records.");
            }
            Some(offset) => {
                let lost = self.flawed_offsets(log_id, offset)?;
                self.notices.warn(format!(
                    "{label} gives up its remote records from offset {} to {}",
                    lost.start,
                    lost.end.0 - 1
                ));
                RemoteCommand::GiveUp(lost.start, lost.end)
            }
        };
        let index = self.local.replicas.propose(log_id, vec![Proposal::Command(command.encode())]).ok()?.index;
        if is_local {
            let base = segment.id.base;
            let line = format!(
                "an object of {label} is missing or damaged, so the broker uploads the records from offset {base} on again"
            );
            self.tiering.health.note_stall(now, line, &mut self.notices);
            self.tiering.copies.abandon(log_id);
        }
        let watch = self.watch_stores(log_id)?;
        (watch.forgetting, watch.proven) = (index, Offset(0));
        None
    }

    /// Whether an entry waits that takes segments off the list or gives records up. An upload or a proof would rely on them.
    pub(super) fn is_forgetting(&self, log_id: LogId) -> bool {
        let applied = self.served(log_id).map(|(partition, _)| partition.remote().log.applied);
        self.watched(log_id).is_some_and(|watch| Some(watch.forgetting) > applied)
    }

    /// The target of a move while a new replica has not shown that its store has the remote records. It keeps the old replicas,
    /// and leaves that one out. The old ones may be the only brokers that can read those records.
    pub(in crate::broker) fn target_until_vouched(&self, raft: &RaftGroup, assignment: &Assignment) -> Option<Vec<BrokerId>> {
        let remote = self.served(raft.id())?.0.remote().log;
        let is_readable = remote.segments.iter().rev().any(|segment| !remote.is_given_up(&segment.offsets()));
        remote.first_offset().filter(|first| *first < raft.proposed_start() && is_readable && self.has_store())?;
        let waits = |broker: &BrokerId| {
            !assignment.origin.contains(broker)
                && !raft.members().is_voter(*broker)
                && self.can_testify(*broker)
                && self.witnesses_needed(raft) > 1
                && self.watched(raft.id()).is_none_or(|watch| !watch.vouched.contains(broker))
        };
        let leaving =
            assignment.origin.iter().filter(|broker| !assignment.target.contains(broker) && raft.members().is_voter(**broker));
        let ready = assignment.target.iter().filter(|broker| !waits(broker));
        assignment.target.iter().any(waits).then(|| ready.chain(leaving).copied().collect())
    }
}
