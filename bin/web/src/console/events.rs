//! `GET /api/events`: the events of all brokers as one timeline, once or as a stream.
//!
//! Each broker filters its own list of events. The broker that got the HTTP request merges these lists (`event_merge`), and hides
//! the events that the user may not see (`event_sight`).

use super::event_merge::{self, Recent};
use super::event_sight;
use crate::datetime::now_ms;
use crate::http::{Call, Gone, Refusal, Reply, Sink};
use ottla_core::security::Operation;
use ottla_net::EVENT_KINDS;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;

/// Events in one answer: by default, and at most.
const LIMIT: (i64, i64) = (500, 2_000);
/// Bytes of one broker's part. It leaves out older events.
const PART_BYTES_MAX: usize = 768 * 1024;
/// A journal's times are in order, but for counts and small steps of the clock: so many milliseconds.
const DISORDER_MS: i64 = 2_000;
/// Time between two looks of a stream.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The events that a request asks for.
#[derive(Clone, Debug)]
struct Filter {
    since: i64,
    until: i64,
    kinds: Vec<String>,
    topic: Option<String>,
    limit: usize,
    /// The number of the last event that a stream has had from each broker.
    after: BTreeMap<i32, u64>,
}

/// The result of one look at all brokers.
struct Found {
    items: Vec<Value>,
    is_cut: bool,
    brokers: Vec<i32>,
    silent: Vec<Value>,
}

pub fn get(call: &mut Call) -> Result<Reply, Refusal> {
    let mut filter = Filter::of(call)?;
    filter.after.clear();
    call.require(Operation::Describe)?;
    if call.header("accept").is_some_and(|accept| accept.contains("text/event-stream")) {
        let write = Box::new(move |call: &mut Call, sink: &mut Sink| _ = stream(call, filter, sink));
        return Ok(Reply::Stream { content_type: "text/event-stream", file_name: None, write });
    }
    let Found { items, is_cut, brokers, silent } = look(call, &mut filter, &mut Recent::default())?;
    Ok(Reply::Json(json!({ "items": items, "is_cut": is_cut, "brokers": brokers, "silent": silent, "now": now_ms() })))
}

/// All events of these kinds in the time that the request names, and the ids of all brokers.
pub(super) fn of_kinds(call: &mut Call, kinds: &[&str]) -> Result<(Vec<Value>, Vec<i32>), Refusal> {
    let (kinds, limit) = (kinds.iter().map(ToString::to_string).collect(), usize::try_from(LIMIT.1).unwrap_or(0));
    let mut filter = Filter { kinds, limit, topic: None, after: BTreeMap::new(), ..Filter::of(call)? };
    call.require(Operation::Describe)?;
    let found = look(call, &mut filter, &mut Recent::default())?;
    // The limit counts merged events, but a caller looks at each broker's report.
    let reports: usize = found.items.iter().map(|item| item["seen_by"].as_array().map_or(1, Vec::len)).sum();
    if found.is_cut || reports > limit {
        return Err(Refusal::invalid("The brokers reported too many events in this time. Choose a shorter one."));
    }
    Ok((found.items, found.brokers))
}

/// This broker's part, the newest event first.
pub fn own(call: &mut Call) -> Result<Reply, Refusal> {
    let (filter, journal) = (Filter::of(call)?, &call.here().history.journal);
    let last = journal.last();
    // A broker that has lost events with its disk uses their numbers again.
    let after = filter.after.get(&call.here().id).copied().filter(|after| *after <= last).unwrap_or(0);
    let topic = filter.topic.as_ref().map(|topic| format!("\"topic\":\"{topic}\""));
    let (mut items, mut bytes, mut cut_at) = (Vec::new(), 0, None);
    journal.read_back(|line| {
        if line.number <= after || line.time < filter.since.saturating_sub(DISORDER_MS) {
            return ControlFlow::Break(());
        }
        let is_asked = filter.has_kind(line.kind) && topic.as_ref().is_none_or(|topic| line.text.contains(topic));
        let is_in_time = line.number <= last && (filter.since..=filter.until).contains(&line.time);
        if !is_in_time || !(is_asked || event_merge::CONTEXT.contains(&line.kind)) {
            return ControlFlow::Continue(());
        }
        bytes += line.text.len();
        if items.len() >= filter.limit || bytes > PART_BYTES_MAX {
            cut_at = Some(line.time);
            return ControlFlow::Break(());
        }
        items.extend(serde_json::from_str::<Value>(line.text));
        ControlFlow::Continue(())
    });
    Ok(Reply::Json(json!({ "items": items, "last": last, "cut_at": cut_at })))
}

fn look(call: &mut Call, filter: &mut Filter, recent: &mut Recent) -> Result<Found, Refusal> {
    let mut answers = call.ask_brokers(&format!("/peer/events?{}", filter.query()));
    let (mut items, mut cut_at) = (Vec::new(), None);
    for (id, part) in answers.iter_mut().filter_map(|(id, answer)| Some((*id, answer.as_mut().ok()?))) {
        filter.after.extend(part["last"].as_u64().map(|last| (id, last)));
        cut_at = cut_at.max(part["cut_at"].as_i64());
        items.append(part.get_mut("items").and_then(Value::as_array_mut).unwrap_or(&mut Vec::new()));
    }
    let mut items = event_merge::merge(items, recent);
    // Before the cut, one broker's events would be missing without a sign.
    items.retain(|item| filter.has(item) && item["time"].as_i64() >= cut_at);
    event_sight::hide(call, &mut items)?;
    let surplus = items.len().saturating_sub(filter.limit);
    items.drain(..surplus);
    let brokers = answers.iter().map(|(id, _)| *id).collect();
    Ok(Found { items, is_cut: cut_at.is_some() || surplus > 0, brokers, silent: silent(&answers) })
}

/// Sends the events so far, and then each new one.
fn stream(call: &mut Call, mut filter: Filter, sink: &mut Sink) -> Result<(), Gone> {
    let (mut recent, mut told) = (Recent::default(), Value::Null);
    for looks in 1_u64.. {
        let is_last = now_ms() > filter.until;
        let found = match look(call, &mut filter, &mut recent).and_then(|found| sink.lost_login().map_or(Ok(found), Err)) {
            Ok(found) => found,
            Err(refusal) => return sink.event("error", &json!({ "error": refusal.error, "message": refusal.message })),
        };
        let brokers = json!({ "brokers": found.brokers, "silent": found.silent, "is_cut": found.is_cut });
        if brokers != told {
            sink.event("brokers", &brokers)?;
            told = brokers;
        }
        found.items.iter().try_for_each(|item| sink.event("event", item))?;
        if is_last || (sink.is_gone() && sink.lost_login().is_none()) {
            break;
        }
        if looks % 30 == 0 {
            // A proxy closes a stream that stays silent.
            sink.send(":\n\n")?;
        }
        filter.limit = usize::try_from(LIMIT.1).unwrap_or(0);
        std::thread::sleep(LOOK_EVERY);
    }
    Ok(())
}

impl Filter {
    fn of(call: &Call) -> Result<Filter, Refusal> {
        let list = |name: &str| call.query(name).unwrap_or_default().split(',').filter(|item| !item.is_empty());
        let mut kinds: Vec<String> = list("kind").map(str::to_owned).collect();
        kinds.sort_unstable();
        kinds.dedup();
        if let Some(unknown) = kinds.iter().find(|name| EVENT_KINDS.iter().all(|kind| kind.name != **name)) {
            return Err(Refusal::invalid(format!(
                "There is no kind of event {unknown}. The book's page on the timeline lists them."
            )));
        }
        let topic = call.query("topic").filter(|topic| !topic.is_empty());
        let is_name = |topic: &str| topic.len() < 250 && topic.bytes().all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b));
        if !topic.is_none_or(is_name) {
            return Err(Refusal::invalid("The name of a topic has only letters, digits, '.', '_' and '-', and at most 249."));
        }
        let cursor = |pair: &str| pair.split_once(':').and_then(|(id, number)| id.parse().ok().zip(number.parse().ok()));
        Ok(Filter {
            since: moment(call, "since")?.unwrap_or(0).max(0),
            until: moment(call, "until")?.unwrap_or(i64::MAX).max(0),
            kinds,
            topic: topic.map(str::to_owned),
            limit: usize::try_from(number(call, "limit")?.unwrap_or(LIMIT.0).clamp(1, LIMIT.1)).unwrap_or(1),
            after: list("after").filter_map(cursor).collect(),
        })
    }

    fn query(&self) -> String {
        let Filter { since, until, kinds, topic, limit, after } = self;
        let after: Vec<String> = after.iter().map(|(id, number)| format!("{id}:{number}")).collect();
        let (kinds, topic, after) = (kinds.join(","), topic.as_deref().unwrap_or_default(), after.join(","));
        format!("since={since}&until={until}&limit={limit}&kind={kinds}&topic={topic}&after={after}")
    }

    fn has_kind(&self, kind: &str) -> bool {
        self.kinds.is_empty() || self.kinds.iter().any(|asked| asked == kind)
    }

    fn has(&self, item: &Value) -> bool {
        let is_of_topic = self.topic.as_deref().is_none_or(|topic| item["fields"]["topic"] == topic);
        is_of_topic && item["kind"].as_str().is_some_and(|kind| self.has_kind(kind))
    }
}

/// A whole number in the query.
pub(super) fn number(call: &Call, name: &str) -> Result<Option<i64>, Refusal> {
    super::input::typed(call, name, "a whole number")
}

/// A time in the query: milliseconds since 1970, or before now if negative.
pub(super) fn moment(call: &Call, name: &str) -> Result<Option<i64>, Refusal> {
    Ok(number(call, name)?.map(|ms| if ms < 0 { now_ms().saturating_add(ms) } else { ms }))
}

/// The brokers that did not answer, each with the reason.
pub(super) fn silent(answers: &[(i32, Result<Value, String>)]) -> Vec<Value> {
    answers.iter().filter_map(|(id, answer)| Some(json!({ "broker": id, "reason": answer.as_ref().err()? }))).collect()
}
