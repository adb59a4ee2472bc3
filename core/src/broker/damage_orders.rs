//! Answers the commands of `ottla damage` (see `api/damage.rs`), and sums up the damage for the metrics.

use super::Broker;
use super::shards::{HealingPart, Part, Report};
use crate::api::ReplyTo;
use crate::api::View;
use crate::api::damage::{DamageOrder, DamageReport, DamagedPlace, PartitionName, crowded_row, full_folder_row, uncompared_row};
use crate::api::describe_configs::BROKER;
use crate::controller::Refusal;
use crate::disk::Folder;
use crate::ids::{LogId, Offset};
use crate::limits::HOLES_PER_LOG_MAX;
use crate::output::Outputs;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_configs::{DescribeConfigsResponse, response::Results};
use crate::raft::{Damage, HealingTotals};
use crate::security::{Audited, CLUSTER_NAME, Operation, ResourceType};
use crate::sorted::SortedSet;
use crate::time::Now;

/// The damage of a broker in figures.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct DamageMetrics {
    /// Counters of repairs, and the state of the scrubber.
    pub totals: HealingTotals,
    /// Replicas with damage that no other replica can repair.
    pub replicas_lost: usize,
    /// Replicas that are offline because of damage.
    pub replicas_offline: usize,
}

/// The answer of some shards to an order.
#[derive(Debug)]
pub(super) struct DamagePart {
    /// Without the figures.
    places: Result<DamageReport, Refusal>,
    healing: HealingPart,
}

impl DamagePart {
    pub(super) fn refused(refusal: Refusal) -> DamagePart {
        DamagePart { places: Err(refusal), healing: HealingPart::default() }
    }

    pub(super) fn join(&mut self, other: DamagePart) {
        self.healing = self.healing.join(other.healing);
        match (&mut self.places, other.places) {
            (Ok(ours), Ok(theirs)) => {
                ours.replicas.extend(theirs.replicas);
                ours.replicas.sort();
                ours.places.extend(theirs.places);
                ours.places.sort_by_cached_key(|place| (place.is_remote(), place.partition.clone()));
                ours.left_out += theirs.left_out + ours.places.len().saturating_sub(HOLES_PER_LOG_MAX) as u64;
                ours.places.truncate(HOLES_PER_LOG_MAX);
            }
            (Ok(_), refused @ Err(_)) => self.places = refused,
            (Err(_), _) => {}
        }
    }

    fn into_report(self) -> Result<DamageReport, Refusal> {
        let totals = self.healing.totals();
        let pass = totals.scrubbing.or(totals.scrubbed).unwrap_or_default();
        Ok(DamageReport {
            pass: pass.number,
            pass_ended: totals.scrubbed.map_or(0, |pass| pass.number),
            bytes_read: pass.bytes_read,
            bytes_total: pass.bytes_total,
            found: totals.found,
            bytes_repaired: totals.bytes_repaired,
            ..self.places?
        })
    }
}

fn audit(view: &View<'_>, what: String) -> Result<(), Refusal> {
    let is_logged = view.audit(|| Audited::Change(what));
    is_logged.then_some(()).ok_or_else(|| Refusal::new(ErrorCode::PolicyViolation, "the audit log can't take more changes now"))
}

impl Broker {
    /// The partition of a replica, also before the broker has read the cluster's metadata.
    #[must_use]
    pub fn partition_name(&self, log_id: LogId) -> PartitionName {
        if let Some((topic, number, _)) = self.cluster().place_of(log_id) {
            return (topic.name.clone(), number);
        }
        let label = self.local.replicas.label(log_id);
        let (topic, number) = label.rsplit_once('-').unwrap_or((&label, ""));
        (topic.to_owned(), number.parse().unwrap_or(-1))
    }

    pub(super) fn damage_metrics(&self) -> DamageMetrics {
        let count = |is_meant: fn(&Damage) -> bool| {
            self.local.replicas.damage().filter(is_meant).map(|it| it.log_id).collect::<SortedSet<_>>().len()
        };
        DamageMetrics {
            totals: self.healing_totals(),
            replicas_lost: count(|it| it.is_lost),
            replicas_offline: count(|it| it.is_offline),
        }
    }

    pub(super) fn answer_damage_order(
        &mut self,
        now: Now,
        reply: ReplyTo,
        order: &DamageOrder,
        folders: &[Folder],
        out: &mut Outputs,
    ) {
        // Shard 0 has admitted a part.
        let admitted = if reply.is_part() { Ok(()) } else { self.admit_damage_order(now, reply, order) };
        let part =
            DamagePart { places: admitted.and_then(|()| self.obey(now, reply, order, folders)), healing: self.own_healing() };
        if reply.is_part() {
            self.report(Report::Part(reply, Part::Damage(Box::new(part))));
        } else {
            reply.answer(&self.damage_response(part, folders), out);
        }
    }

    pub(super) fn damage_response(&self, part: DamagePart, folders: &[Folder]) -> DescribeConfigsResponse {
        let mut result = Results { resource_type: BROKER, ..Results::default() };
        let uncompared = part.healing.totals().uncompared();
        match part.into_report() {
            Ok(report) => {
                result.configs = report.encode().into_iter().chain(self.full_folders(folders).map(full_folder_row)).collect();
                result.configs.extend((!self.has_room_for_findings()).then(crowded_row));
                result.configs.extend(uncompared_row(uncompared));
            }
            Err(refusal) => (result.error_code, result.error_message) = (refusal.code.code(), Some(refusal.message.into())),
        }
        DescribeConfigsResponse { results: vec![result], ..DescribeConfigsResponse::default() }
    }

    pub(super) fn admit_damage_order(&self, now: Now, reply: ReplyTo, order: &DamageOrder) -> Result<(), Refusal> {
        let view = self.local.view_of(now, reply);
        let (operation, name) =
            if matches!(order, DamageOrder::List(_)) { (Operation::Describe, "DESCRIBE") } else { (Operation::Alter, "ALTER") };
        view.allow(operation, ResourceType::Cluster, CLUSTER_NAME)
            .map_err(|code| Refusal::new(code, format!("this needs the permission {name} on the cluster")))?;
        if *order == DamageOrder::Scrub { audit(&view, "scrub all files".to_owned()) } else { Ok(()) }
    }

    fn obey(&mut self, now: Now, reply: ReplyTo, order: &DamageOrder, folders: &[Folder]) -> Result<DamageReport, Refusal> {
        let view = self.local.view_of(now, reply);
        match order {
            DamageOrder::List(only) => Ok(self.damage_report(only.as_ref(), folders)),
            DamageOrder::Scrub => {
                self.local.replicas.scrub_now();
                self.local.partitions.remote().cache().clear();
                Ok(self.damage_report(None, folders))
            }
            DamageOrder::GiveUp(seen) if seen.is_remote() => {
                let found = self.remote_places().find(|(_, place)| place.is_same(seen));
                if let Some((log_id, place)) = found {
                    audit(&view, format!("give up {} in {}", place.records(), place.path))?;
                    self.give_up_remote(now, log_id, Offset(place.offsets.start));
                }
                Ok(self.damage_report(Some(&seen.partition), folders))
            }
            DamageOrder::GiveUp(seen) => {
                let is_meant = |it: &Damage| it.positions.start == seen.position && self.damaged_place(it, folders).is_same(seen);
                let found = self.local.replicas.damage().find(is_meant);
                if let Some(damage) = found.filter(|it| it.is_lost || !seen.is_lost) {
                    audit(&view, format!("give up {} in {}", self.damaged_place(&damage, folders).records(), seen.path))?;
                    self.give_up(damage.file, seen.position).map_err(|why| Refusal::new(ErrorCode::InvalidRequest, why))?;
                }
                Ok(self.damage_report(Some(&seen.partition), folders))
            }
        }
    }

    /// A report has room for all holes of one replica.
    fn damage_report(&self, only: Option<&PartitionName>, folders: &[Folder]) -> DamageReport {
        let is_wanted = |log_id: &LogId| only.is_none_or(|only| *only == self.partition_name(*log_id));
        let logs: SortedSet<LogId> = self.local.replicas.damaged_logs().filter(is_wanted).collect();
        let damage = self.local.replicas.damage().filter(|it| logs.contains(&it.log_id));
        let remote = self.remote_places().filter(|(log_id, _)| is_wanted(log_id)).map(|(_, place)| place);
        let mut places = damage.map(|it| self.damaged_place(&it, folders)).chain(remote);
        DamageReport {
            replicas: logs.iter().map(|log_id| self.partition_name(*log_id)).collect(),
            places: places.by_ref().take(HOLES_PER_LOG_MAX).collect(),
            left_out: places.count() as u64,
            ..DamageReport::default()
        }
    }

    /// Describes damage for the operator.
    #[must_use]
    pub fn damaged_place(&self, damage: &Damage, folders: &[Folder]) -> DamagedPlace {
        DamagedPlace {
            partition: self.partition_name(damage.log_id),
            path: damage.path(folders),
            position: damage.positions.start,
            bytes: damage.positions.end.saturating_sub(damage.positions.start),
            offsets: damage.offsets.start.0..damage.offsets.end.0,
            is_lost: damage.is_lost,
            is_offline: damage.is_offline,
            refusal: damage.refusal.map(str::to_owned),
        }
    }
}
