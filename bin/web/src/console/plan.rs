//! `GET /api/plan`: turns the cluster's events of a time range into a plan (a text file of faults that Ottla's simulator can
//! run).
//!
//! The console turns a real cluster's events into a plan: an input file with which Ottla's simulator replays faults. The plan
//! has the cluster's number of brokers and the faults that the console infers from the events (`plan_faults`). It has no
//! topics, clients or records. The console shortens long periods in which no fault begins or ends, so that the simulation takes
//! less time.

use super::events;
use super::plan_faults::{self, KINDS, Seen};
use crate::datetime::now_ms;
use crate::http::{Call, Refusal, Reply, Sink};
use ottla_plan::{Fault, Plan, Setting};
use serde_json::json;

/// The simulator runs at most so many brokers.
const BROKERS_MAX: usize = 9;
/// Microseconds in which the simulated cluster starts, before its first fault.
const START_US: u64 = 2_000_000;
/// The longest time between two changes while no fault lasts, in microseconds.
const CALM_US_MAX: u64 = 2_000_000;
/// The same during a fault. It is enough for the controller to fence a broker.
const FAULTY_US_MAX: u64 = 12_000_000;
/// The longest plan, in microseconds.
const PLAN_US_MAX: u64 = 120_000_000;
/// The name of the downloaded file.
const FILE: &str = "cluster.plan";

pub fn get(call: &mut Call) -> Result<Reply, Refusal> {
    let is_file = match call.query("format") {
        None | Some("json") => false,
        Some("text") => true,
        Some(_) => return Err(Refusal::invalid("The format is json or text.")),
    };
    let until = events::moment(call, "until")?.unwrap_or(i64::MAX).clamp(0, now_ms());
    let (items, brokers) = events::of_kinds(call, &KINDS)?;
    let plan = make(&plan_faults::explain(&items, until), &brokers).map_err(Refusal::invalid)?;
    let text = plan.to_string();
    if is_file {
        let write = Box::new(move |_: &mut Call, sink: &mut Sink| _ = sink.send(text));
        return Ok(Reply::Stream { content_type: "text/plain; charset=utf-8", file_name: Some(FILE.into()), write });
    }
    let command = format!("cargo sim run --plan {FILE} --seeds 1000");
    Ok(Reply::Json(json!({ "plan": text, "faults": plan.faults.len(), "command": command })))
}

/// The plan of these faults. The error is a sentence.
fn make(seen: &[Seen], registered: &[i32]) -> Result<Plan, String> {
    let mut ids: Vec<i64> = seen.iter().flat_map(Seen::brokers).collect();
    ids.sort_unstable();
    ids.dedup();
    if ids.len() > BROKERS_MAX {
        return Err(format!("The simulator runs {BROKERS_MAX} brokers, but {} had faults. Choose a shorter time.", ids.len()));
    }
    let others: Vec<i64> = registered.iter().map(|id| i64::from(*id)).filter(|id| !ids.contains(id)).collect();
    ids.extend(others.into_iter().take(BROKERS_MAX - ids.len()));
    ids.sort_unstable();

    let mut moments: Vec<i64> = seen.iter().flat_map(|fault| [fault.from, fault.to]).collect();
    moments.sort_unstable();
    moments.dedup();
    let mut times = vec![START_US];
    for pair in moments.windows(2) {
        let is_faulty = seen.iter().any(|fault| fault.from <= pair[0] && pair[1] <= fault.to);
        let us = pair[1].abs_diff(pair[0]).saturating_mul(1_000).min(if is_faulty { FAULTY_US_MAX } else { CALM_US_MAX });
        times.push(times[times.len() - 1] + us);
    }
    let heal_at = times[times.len() - 1] + CALM_US_MAX;
    if heal_at > PLAN_US_MAX {
        let (needed, most) = (heal_at / 1_000_000, PLAN_US_MAX / 1_000_000);
        return Err(format!("These faults take {needed} s, and a plan may take {most} s. Choose a shorter time."));
    }
    let time = |moment: i64| times[moments.partition_point(|other| *other < moment)];
    let place = |id: i64| ids.partition_point(|other| *other < id);
    let fault = |seen: &Seen| Fault { at: time(seen.from), kind: seen.fault(time(seen.to) - time(seen.from), &place) };

    let mut plan = Plan { faults: seen.iter().map(fault).collect(), heal_at, ..Plan::default() };
    plan.settings.insert(Setting::Brokers, ids.len().max(1) as u64);
    plan.comments.push("The console made this plan from a cluster's timeline. It shortened long times without a change.".into());
    if !ids.iter().copied().eq(1..=i64::try_from(ids.len()).unwrap_or(0)) {
        let names: Vec<String> = ids.iter().map(i64::to_string).collect();
        plan.comments.push(format!("Its brokers, from 1 on, are the cluster's brokers {}.", names.join(", ")));
    }
    if plan.faults.iter().any(|fault| fault.kind.is_loss()) {
        plan.comments
            .push("Brokers survive a lost disk only if two replicas stay in sync. Check that your topics demand that.".into());
        plan.configs.insert("min.insync.replicas".into(), "2".into());
    }
    plan.sort();
    Ok(plan)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    fn event(time: i64, broker: i64, kind: &str, fields: &Value) -> Value {
        json!({ "time": time, "broker": broker, "kind": kind, "fields": fields })
    }

    fn faults(events: &[Value], until: i64) -> Vec<String> {
        let plan = make(&plan_faults::explain(events, until), &[1, 2, 3]).expect("a short plan");
        assert_eq!(Plan::parse(&plan.to_string()).as_ref(), Ok(&plan));
        plan.faults.iter().map(|fault| fault.write(1)).collect()
    }

    #[test]
    fn a_broker_that_was_gone_and_started_again_has_crashed() {
        let gone = |by, peer| event(5_000, by, "broker_gone", &json!({ "peer": peer }));
        let back = |by| event(8_100, by, "broker_back", &json!({ "peer": 3 }));
        let started = event(8_000, 3, "broker_started", &json!({}));
        let events = [gone(1, 3), gone(2, 3), started.clone(), back(1), back(2)];
        assert_eq!(faults(&events, 9_000), ["at 2s crash broker=3 how=power-cut for=3s"]);
        assert_eq!(faults(&events[..2], 9_000), ["at 2s crash broker=3 how=power-cut for=4s"]);
        let stopped = [event(4_900, 3, "broker_stopping", &json!({})), gone(1, 3), started.clone(), back(1)];
        assert_eq!(faults(&stopped, 9_000), ["at 2s stop broker=3 for=3.1s"]);
        let wiped = [gone(1, 3), started.clone(), back(1), event(8_200, 3, "folder_empty", &json!({}))];
        assert_eq!(faults(&wiped, 9_000), ["at 2s lose-disk broker=3 for=3s"]);
        assert_eq!(faults(&[started], 9_000), [""; 0], "the first start is no fault");
    }

    #[test]
    fn a_lost_connection_is_a_cut_unless_a_pause_explains_it() {
        let link = |time, by, kind, peer| event(time, by, kind, &json!({ "peer": peer }));
        let mut events = vec![link(1_000, 1, "broker_gone", 2), link(2_500, 1, "broker_back", 2)];
        assert_eq!(faults(&events, 9_000), ["at 2s cut-one-way from=1 to=2 for=4.5s"]);
        events.push(event(2_400, 2, "broker_paused", &json!({ "took_ms": 2_000 })));
        assert_eq!(faults(&events, 9_000), ["at 2s pause broker=2 for=2s"]);
    }

    #[test]
    fn hours_of_a_timeline_become_seconds() {
        const HOUR: i64 = 3_600_000;
        let events = [
            event(HOUR, 1, "disk_slow", &json!({ "took_ms": 700 })),
            event(2 * HOUR, 2, "disk_full", &json!({})),
            event(3 * HOUR, 2, "disk_room", &json!({})),
        ];
        assert_eq!(
            faults(&events, 4 * HOUR),
            ["at 2s hang-disk broker=1 for=700ms", "at 4.7s fill-disk broker=2 for=12s nearly"]
        );
        let many: Vec<Value> = (1..100).map(|n| event(n * HOUR, 1, "disk_slow", &json!({ "took_ms": 700 }))).collect();
        assert!(make(&plan_faults::explain(&many, i64::MAX), &[1]).is_err_and(|why| why.contains("Choose a shorter time")));
    }

    #[test]
    fn the_plan_of_a_large_cluster_keeps_the_brokers_with_faults() {
        let events = [event(1_000, 120, "broker_paused", &json!({ "took_ms": i64::MAX }))];
        let plan = make(&plan_faults::explain(&events, 2_000), &(101..=120).collect::<Vec<_>>()).expect("a short plan");
        assert_eq!((plan.brokers(), plan.faults[0].kind.node()), (BROKERS_MAX, Some(BROKERS_MAX - 1)));
        assert!(plan.comments[1].ends_with("108, 120."), "{:?}", plan.comments);
    }
}
