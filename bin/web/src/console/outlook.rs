//! [`Outlook`]: the slowly changing data of the console's overview page, such as disk space and the number of groups. It includes
//! the console's advice to the operator. Collecting this data takes several Kafka requests.
//!
//! The browser asks for the console's overview page twice a second. So the broker caches the slowly changing data of that page
//! for each user, and collects it again when it is older than [`FRESH`].

use super::health::counted;
use super::nodes::Nodes;
use super::round::Round;
use super::standings::Standings;
use super::survey::{MIN_ISR, Rules, Survey, Topic};
use crate::client::internal;
use crate::http::{Call, Caller, Refusal};
use ottla_core::broker::{OPEN_DANGER, OPEN_REMEDY};
use ottla_core::config::MIN_INSYNC_RACKS;
use ottla_core::controller::outage::{is_one_rack_enough, spread};
use ottla_core::protocol::Text;
use ottla_core::security::Operation;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long the broker uses an outlook.
const FRESH: Duration = Duration::from_secs(3);
/// Callers whose outlook the broker keeps. It forgets the oldest one first.
const CALLERS_MAX: usize = 16;
/// Names in one advice.
const NAMES_MAX: usize = 10;
const ONE_RACK: &str =
    "most replicas in one rack, so an acknowledged record may be only there. `ottla cluster what-if` says what to change.";
const POLICY: &str = "cleanup.policy";
const RETENTIONS: [&str; 2] = ["retention.ms", "retention.bytes"];

static KEPT: Mutex<BTreeMap<Caller, Arc<Outlook>>> = Mutex::new(BTreeMap::new());

/// The slow facts, as one caller may see them.
#[derive(Debug)]
pub struct Outlook {
    taken: Instant,
    /// The settings of topics that health and advice need.
    pub rules: Rules,
    /// The voters of the controller's log.
    pub voters: Option<Vec<i32>>,
    /// The size and the free bytes of each broker's fullest volume.
    pub disks: BTreeMap<i32, Value>,
    /// The number of groups; `None` if a coordinator did not answer.
    pub groups: Option<usize>,
    /// The advice.
    pub advice: Vec<Value>,
}

impl Outlook {
    /// The caller's outlook.
    pub fn of(call: &mut Call, survey: &Survey, nodes: &Nodes) -> Result<Arc<Outlook>, Refusal> {
        let before = kept().get(call.caller()).cloned();
        if let Some(fresh) = before.as_ref().filter(|outlook| outlook.taken.elapsed() < FRESH) {
            return Ok(fresh.clone());
        }
        let mut outlook = Outlook::take(call, survey, nodes)?;
        // Only an active controller names the voters, and they matter most while there is none.
        if outlook.voters.is_none() && nodes.operations.contains(&Operation::Describe) {
            outlook.voters = before.and_then(|before| before.voters.clone());
        }
        let (outlook, mut kept) = (Arc::new(outlook), kept());
        kept.insert(call.caller().clone(), outlook.clone());
        if kept.len() > CALLERS_MAX
            && let Some(oldest) = kept.iter().min_by_key(|(_, outlook)| outlook.taken).map(|(caller, _)| caller.clone())
        {
            kept.remove(&oldest);
        }
        Ok(outlook)
    }

    fn take(call: &mut Call, survey: &Survey, nodes: &Nodes) -> Result<Outlook, Refusal> {
        let (client, mut round) = (call.client(), Round::without(nodes.down()));
        let rules = survey.rules(client, &[MIN_ISR, MIN_INSYNC_RACKS, POLICY, RETENTIONS[0], RETENTIONS[1]])?;
        let controller = nodes.controller.filter(|_| nodes.operations.contains(&Operation::Describe));
        let quorum = controller.and_then(|controller| round.ask(client, controller, |client| client.controllers()));
        let voters = quorum.map(|quorum| quorum.current_voters.iter().map(|voter| voter.replica_id).collect());
        let mut disks = BTreeMap::new();
        for broker in nodes.describable() {
            let folders = round.folders(client, broker, Some(&[])).unwrap_or_default();
            let fullest = folders.iter().filter(|folder| folder.total_bytes >= 0).min_by_key(|folder| folder.usable_bytes);
            disks.extend(
                fullest.map(|folder| (broker, json!({ "total_bytes": folder.total_bytes, "usable_bytes": folder.usable_bytes }))),
            );
        }
        let groups = Standings::list(client, &mut round, survey);
        let advice = open_controllers(nodes).into_iter().chain(advice(survey, &rules, &groups, nodes)).collect();
        let groups = groups.silent.is_empty().then_some(groups.all.len());
        Ok(Outlook { taken: Instant::now(), rules, voters, disks, groups, advice })
    }
}

fn kept() -> MutexGuard<'static, BTreeMap<Caller, Arc<Outlook>>> {
    KEPT.lock().unwrap_or_else(PoisonError::into_inner)
}

fn open_controllers(nodes: &Nodes) -> Option<Value> {
    let ids = Some(nodes.open_controllers()).filter(|ids| !ids.is_empty())?;
    let subject = counted(ids.len(), "controller demands", "controllers demand");
    let sentence = format!("{subject} no secret or login. {OPEN_DANGER} {OPEN_REMEDY}");
    let first: Vec<String> = ids.iter().take(NAMES_MAX).map(i64::to_string).collect();
    Some(json!({ "kind": "open_controller", "about": "broker", "count": ids.len(), "names": first, "sentence": sentence }))
}

fn advice(survey: &Survey, rules: &Rules, groups: &Standings, nodes: &Nodes) -> Vec<Value> {
    let topics = |is_meant: &dyn Fn(&Topic) -> bool| -> Vec<&Text> {
        survey.topics.iter().filter(|topic| is_meant(topic)).map(|topic| &topic.name).collect()
    };
    let is_of_users = |topic: &Topic| internal::topic(&topic.name).is_none();
    // A cluster of one broker can't have more replicas of its own topics, and the user did not choose them.
    let single = topics(&|topic| topic.replication_factor() == 1 && (is_of_users(topic) || survey.brokers.len() > 1));
    let endless = topics(&|topic| is_of_users(topic) && rules.get(&topic.name).is_some_and(grows_for_ever));
    let idle = groups.all.iter().filter(|group| group.state == "Empty").map(|group| &group.name);
    let idle = idle.filter(|name| internal::group(name).is_none()).collect();
    let racks: BTreeMap<i32, &Text> = nodes.all.iter().filter_map(|node| Some((node.id, node.rack.as_ref()?))).collect();
    let has_racks = spread(racks.values()).0 > 1;
    let one_rack = topics(&|topic| {
        let own = rules.get(&topic.name).filter(|rules| rules.get(MIN_INSYNC_RACKS).is_none_or(|racks| racks.as_str() == "1"));
        let min = own.and_then(|rules| rules.get(MIN_ISR)?.parse().ok()).filter(|_| has_racks);
        min.is_some_and(|min| topic.partitions.iter().any(|it| is_one_rack_enough(&it.replicas, min, |id| racks.get(&id))))
    });
    let all = [
        ("one_rack", "topic", one_rack, ONE_RACK),
        ("replication_factor_1", "topic", single, "only one replica. If its broker fails, clients can't use it."),
        ("no_retention", "topic", endless, "no retention limit. Set retention.ms or retention.bytes before the disk is full."),
        ("idle_groups", "group", idle, "no members. Delete the groups that you no longer need."),
    ];
    let one = |(kind, about, names, rest): (&str, &str, Vec<&Text>, &str)| {
        let subject = counted(names.len(), &format!("{about} has"), &format!("{about}s have"));
        let first: Vec<&str> = names.iter().take(NAMES_MAX).map(|name| name.as_str()).collect();
        json!({ "kind": kind, "about": about, "count": names.len(), "names": first, "sentence": format!("{subject} {rest}") })
    };
    all.into_iter().filter(|(_, _, names, _)| !names.is_empty()).map(one).collect()
}

fn grows_for_ever(rules: &BTreeMap<Text, Text>) -> bool {
    let is_unlimited = |name: &&str| rules.get(*name).is_some_and(|limit| limit.starts_with('-'));
    rules.get(POLICY).is_some_and(|policy| !policy.contains("compact")) && RETENTIONS.iter().all(is_unlimited)
}
