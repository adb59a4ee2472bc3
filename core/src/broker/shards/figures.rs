//! Sums up the shards for the operator, so that metrics, status and log lines are those of one broker.
//!
//! A shard reports its [`Standing`] ten times a second, its [`News`] at once, and its [`Figures`] for each scrape.

use super::{Order, Report};
use crate::broker::{Broker, BrokerMetrics, Notices, RemoteMetrics, ReplicaNews, ReplicaTotals, Status};
use crate::ids::LogId;
use crate::limits::{AUDIT_EVENTS_MAX, HEALING_NEWS_MAX};
use crate::log::Promises;
use crate::partition::Traffic;
use crate::raft::{DiskUse, HealingNews, HealingTotals, RaftGroup};
use crate::security::AuditEvents;
use crate::time::{Instant, Now};

/// The sums over all replicas of a shard stay for one millisecond per so many replicas.
const REPLICAS_PER_MS: u64 = 2;

#[derive(Debug, Default)]
pub(in crate::broker) struct Standing {
    pub status: Status,
    pub traffic: Traffic,
    pub totals: ReplicaTotals,
    pub has_remote_segments: bool,
    /// Whether the broker stops, and no log of this shard needs it.
    pub may_stop: bool,
    pub disk_use: DiskUse,
    healing: HealingPart,
    offline: Vec<LogId>,
    /// The replicas that have lost records.
    emptied: Vec<LogId>,
    is_strained: bool,
}

/// The parts of a standing that cost a look at each replica.
#[derive(Debug, Default)]
pub(super) struct Sums {
    totals: ReplicaTotals,
    has_remote_segments: bool,
    until: Instant,
}

#[derive(Debug)]
pub(in crate::broker) struct News {
    notices: Notices,
    replicas: ReplicaNews,
    healing: Vec<HealingNews>,
    audit: AuditEvents,
}

/// The news of other shards, until the host takes them.
#[derive(Debug, Default)]
pub(super) struct Unlogged {
    healing: Vec<HealingNews>,
    audit: AuditEvents,
    /// Whether the log has the beginning of a scrub, and not its end.
    is_scrubbing: bool,
}

#[derive(Debug, Default)]
pub(in crate::broker) struct Figures {
    pub broker: BrokerMetrics,
    pub remote: RemoteMetrics,
}

/// The repairs and scrubbers of some shards. Each scrubber numbers its own passes.
#[derive(Debug, Default, Clone, Copy)]
pub(in crate::broker) struct HealingPart {
    totals: HealingTotals,
    /// If the operator waits for a pass: the lowest number of a pass before it.
    before_awaited: Option<u64>,
}

impl HealingPart {
    pub(in crate::broker) fn join(self, other: HealingPart) -> HealingPart {
        let totals = self.totals.join(other.totals);
        HealingPart { totals, before_awaited: self.before_awaited.into_iter().chain(other.before_awaited).min() }
    }

    /// The operator's pass counts as complete only when all shards have ended it.
    pub(in crate::broker) fn totals(mut self) -> HealingTotals {
        self.totals.scrubbed.iter_mut().zip(self.before_awaited).for_each(|(pass, number)| pass.number = number);
        self.totals
    }
}

impl Broker {
    /// Asks the other shards for their figures. [`Broker::metrics`] has them when [`Broker::is_surveying`] ends.
    pub fn survey_shards(&mut self) {
        for other in &mut self.control.hub.others {
            other.tell_fetched();
            other.orders.push(Order::Survey);
            other.surveys_open += 1;
        }
    }

    /// Whether a shard has not sent its figures yet.
    #[must_use]
    pub fn is_surveying(&self) -> bool {
        self.control.hub.others.iter().any(|other| other.surveys_open > 0)
    }

    pub(in crate::broker) fn standings(&self) -> impl Iterator<Item = &Standing> {
        self.control.hub.others.iter().map(|other| &other.standing)
    }

    /// Calls `add` with the figures of each other shard.
    pub(in crate::broker) fn add_figures(&self, now: Now, mut add: impl FnMut(&Figures)) {
        let hub = &self.control.hub;
        hub.held.iter().for_each(|shard| add(&shard.broker.figures(now)));
        hub.others.iter().skip(hub.held.len()).for_each(|other| add(&other.figures));
    }

    fn figures(&self, now: Now) -> Figures {
        Figures { broker: self.metrics(now), remote: self.remote_metrics(now) }
    }

    pub(super) fn report_figures(&mut self, now: Now) {
        self.ties.has_news = true;
        self.report(Report::Figures(Box::new(self.figures(now))));
    }

    pub(in crate::broker) fn own_healing(&self) -> HealingPart {
        let totals = self.local.replicas.healing_totals();
        let before_awaited = self.local.replicas.is_scrub_awaited().then(|| totals.scrubbed.map_or(0, |pass| pass.number));
        HealingPart { totals, before_awaited }
    }

    /// Counters of repairs, and the state of the scrubber.
    pub fn healing_totals(&self) -> HealingTotals {
        let reported = self.standings().skip(self.control.hub.held.len()).map(|standing| standing.healing);
        self.held_shards().map(Broker::own_healing).chain(reported).reduce(HealingPart::join).unwrap_or_default().totals()
    }

    /// Takes the steps of repairs and scrubs, for the operator's log.
    pub fn take_healing_news(&mut self) -> Vec<HealingNews> {
        let mut news = self.local.replicas.take_healing_news();
        news.append(&mut self.control.hub.unlogged.healing);
        if self.is_hub() && !news.is_empty() {
            let totals = self.healing_totals();
            news.retain_mut(|step| {
                if let HealingNews::ScrubBegun(bytes) = step {
                    *bytes = self.replica_totals().bytes.max(*bytes);
                    return !core::mem::replace(&mut self.control.hub.unlogged.is_scrubbing, true);
                }
                let HealingNews::ScrubEnded(pass) = step else { return true };
                let Some(whole) = totals.scrubbed.filter(|_| totals.scrubbing.is_none()) else { return false };
                *pass = whole;
                core::mem::take(&mut self.control.hub.unlogged.is_scrubbing)
            });
        }
        news
    }

    /// Takes out the events for the audit log.
    pub fn take_audit(&mut self, now: Now) -> AuditEvents {
        let (mut all, others) = (self.local.gate.take_audit(now.monotonic), &mut self.control.hub.unlogged.audit);
        all.events.append(&mut others.events);
        all.lost += core::mem::take(&mut others.lost);
        all
    }

    /// Another shard ends its round.
    pub(super) fn report_news(&mut self, now: Now, sums: &mut Sums) {
        let (notices, replicas) = (self.take_notices(), self.take_replica_news());
        let (healing, audit) = (self.take_healing_news(), self.take_audit(now));
        if core::mem::take(&mut self.ties.has_news) || !healing.is_empty() {
            self.report(Report::Standing(Box::new(self.standing(now, sums))));
        }
        if notices.warnings.len() + notices.news.len() + replicas.0.len() + healing.len() + audit.events.len() > 0
            || audit.lost > 0
        {
            self.report(Report::News(Box::new(News { notices, replicas, healing, audit })));
        }
    }

    fn standing(&self, now: Now, sums: &mut Sums) -> Standing {
        if sums.until <= now.monotonic {
            let (totals, has_remote_segments) = (self.replica_totals(), self.has_remote_segments());
            *sums = Sums { totals, has_remote_segments, until: now.monotonic.plus_ms(totals.replicas / REPLICAS_PER_MS) };
        }
        let replicas = &self.local.replicas;
        let emptied = replicas.watched_groups().filter(|raft| raft.promises() != Promises::Known || raft.is_hollow());
        Standing {
            status: self.status(),
            traffic: self.traffic(),
            totals: sums.totals,
            has_remote_segments: sums.has_remote_segments,
            may_stop: self.stopping.may_stop(),
            disk_use: replicas.disk_use(),
            healing: self.own_healing(),
            offline: replicas.offline().collect(),
            emptied: emptied.map(RaftGroup::id).collect(),
            is_strained: replicas.is_strained(now),
        }
    }

    pub(super) fn take_standing(&mut self, now: Now, shard: u8, standing: Standing) {
        if standing.is_strained {
            self.local.replicas.share_strain(now);
        }
        let known = &mut self.control.hub.other(shard).standing;
        let before = core::mem::replace(known, standing);
        if (&before.offline, &before.emptied) != (&known.offline, &known.emptied) {
            self.local.offline.of_shards = self.standings().flat_map(|it| &it.offline).copied().collect();
            self.local.offline.emptied = self.standings().flat_map(|it| &it.emptied).copied().collect();
        }
    }

    pub(super) fn take_news(&mut self, News { notices, replicas, healing, mut audit }: News) {
        notices.warnings.into_iter().for_each(|sentence| self.notices.warn(sentence));
        notices.news.into_iter().for_each(|sentence| self.notices.tell(sentence));
        self.notices.left_out += notices.left_out;
        replicas.0.into_iter().for_each(|(log_id, change)| self.replica_news.note(log_id, change));
        let (count, unlogged) = (usize::from(self.place().count), &mut self.control.hub.unlogged);
        unlogged.healing.extend(healing);
        unlogged.healing.truncate(HEALING_NEWS_MAX);
        if unlogged.audit.events.len() < 2 * count * AUDIT_EVENTS_MAX {
            unlogged.audit.events.append(&mut audit.events);
        }
        unlogged.audit.lost += audit.lost + audit.events.len() as u64;
    }
}
