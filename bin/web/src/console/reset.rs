//! The console's HTTP handler that resets the committed offsets of a group, or only shows what a reset would do.
//!
//! The console chooses the new offsets as `ottla group reset` does. It refuses the reset unless the leaders of all its partitions
//! answer, because a partial result would mislead the user.

use super::groups::{explain, find, in_use, members, unknown};
use super::input::{Input, is_dry_run, needed, patient};
use super::standings::within;
use super::survey::Survey;
use crate::client::reset::{self, Adjusted, Goal, Move, NoPlan};
use crate::client::{Client, Committer, GroupType, TopicPartition, internal};
use crate::http::{Call, Refusal, Reply};
use ottla_core::protocol::ErrorCode;
use ottla_core::security::Operation;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

type Goals = BTreeMap<TopicPartition, Goal>;

/// Where the group should continue.
enum Wish {
    /// At the same goal in each selected partition.
    Each(Goal),
    /// At these offsets.
    Offsets(Goals),
    /// At the committed offsets of this group.
    AsGroup(String),
}

/// The partitions that a reset may change.
struct Selection {
    topic: Option<String>,
    partition: Option<i32>,
}

/// `POST /api/groups/{group}/reset`
pub fn reset(call: &mut Call) -> Result<Reply, Refusal> {
    let (name, is_dry_run) = (call.part("group").to_owned(), is_dry_run(call)?);
    let input = Input::of(call, &["to", "time", "by", "offsets", "group", "topic", "partition", "force"])?;
    input.allow(internal::check_group(&name))?;
    let (wish, selection) = (Wish::of(&input)?, Selection::of(&input)?);
    if !is_dry_run {
        input.confirm(&name)?;
    }
    let client = patient(call);
    // A reset that names its partitions may prepare a group for its first consumer.
    let (kind, group) = find(client, &name)?.unzip();
    if kind == Some(GroupType::Share) {
        return Err(Refusal::invalid(format!("Group {name} is a share group. Reset it with kafka-share-groups.")));
    }
    match &group {
        Some(group) if !is_dry_run && !group.members.is_empty() => return Err(in_use(&name, &group.members)),
        None if matches!(wish, Wish::Each(_)) && selection.topic.is_none() => return Err(unknown(&name)),
        Some(_) | None => {}
    }
    let members = match group.filter(|group| !group.members.is_empty()) {
        Some(group) => members(&within(&Survey::of_all(client)?, group)),
        None => json!([]),
    };
    let goals = wish.goals(client, &name, &selection)?;
    let plan = reset::plan(client, &name, &goals).map_err(|why| match why {
        NoPlan::Failure(failure) => failure.into(),
        NoPlan::NoOffset(at) => Refusal::invalid(format!("Group {name} has no committed offset to shift in {at}.")),
        NoPlan::File(sentence) => Refusal::invalid(sentence),
    })?;
    if !is_dry_run {
        require_read(client, &goals)?;
        // The timeline has only the first such commit of a connection, and the gateway keeps connections between requests.
        client.disconnect();
        client.commit(&name, Committer::OUTSIDE, &reset::offsets(&plan)).map_err(|failure| explain(client, &name, failure))?;
    }
    let total = |figure: fn(&Move) -> Option<i64>| plan.values().filter_map(figure).fold(0, i64::saturating_add);
    Ok(Reply::Json(json!({
        "dry_run": is_dry_run,
        "members": members,
        "skipped": total(skipped),
        "read_again": total(read_again),
        "partitions": plan.iter().map(|(at, change)| show(at, change)).collect::<Value>(),
    })))
}

/// The coordinator would commit the offsets of the other topics, and refuse only those of a topic without READ.
fn require_read(client: &mut Client, goals: &Goals) -> Result<(), Refusal> {
    for name in goals.keys().map(|at| &at.topic).collect::<BTreeSet<_>>() {
        if !Survey::of_topic(client, name)?.topic(name).is_some_and(|topic| topic.operations.contains(&Operation::Read)) {
            let sentence = format!("The reset needs the operation READ on topic {name}. It has changed nothing.");
            return Err(Refusal::new(403, ErrorCode::TopicAuthorizationFailed.name(), sentence));
        }
    }
    Ok(())
}

impl Wish {
    fn of(input: &Input) -> Result<Wish, Refusal> {
        let offset = |value: &Value| -> Result<(TopicPartition, Goal), Refusal> {
            let one = Input::object(value.clone(), &["topic", "partition", "offset"])?;
            let at = TopicPartition { topic: one.needed_text("topic")?.into(), partition: one.needed_number("partition", 0)? };
            Ok((at, Goal::Offset(one.needed_number("offset", 0)?)))
        };
        Ok(match input.needed_text("to")? {
            "earliest" => Wish::Each(Goal::Earliest),
            "latest" => Wish::Each(Goal::Latest),
            "time" => Wish::Each(Goal::Time(input.needed_number("time", 0)?)),
            "shift" => Wish::Each(Goal::ShiftBy(input.needed_number("by", i64::MIN)?)),
            "offsets" => Wish::Offsets(needed("offsets", input.list("offsets")?)?.iter().map(offset).collect::<Result<_, _>>()?),
            "group" => Wish::AsGroup(input.needed_text("group")?.to_owned()),
            _ => return Err(Refusal::invalid("to must be one of earliest, latest, time, shift, offsets, group.")),
        })
    }

    /// The goal of each selected partition. There is at least one, and all exist.
    fn goals(self, client: &mut Client, group: &str, selection: &Selection) -> Result<Goals, Refusal> {
        let (mut goals, none): (Goals, String) = match (self, &selection.topic) {
            (Wish::Each(goal), Some(topic)) => {
                let goals = Survey::of_topic(client, topic)?.partitions().map(|partition| (partition.at.clone(), goal)).collect();
                (goals, format!("Topic {topic} has no such partition."))
            }
            (Wish::Each(goal), None) => {
                let goals = client.committed(group, None)?.into_keys().map(|at| (at, goal)).collect();
                (goals, format!("Group {group} has no committed offsets; name a topic."))
            }
            (Wish::Offsets(goals), _) => (goals, "No offset is in the selected partitions.".to_owned()),
            (Wish::AsGroup(other), _) => {
                let goals =
                    client.committed(&other, None)?.into_iter().map(|(at, committed)| (at, Goal::Offset(committed.offset)));
                (goals.collect(), format!("Group {other} has no committed offsets in the selected partitions."))
            }
        };
        goals.retain(|at, _| selection.has(at));
        if goals.is_empty() {
            return Err(Refusal::invalid(none));
        }
        for topic in goals.keys().map(|at| &at.topic).collect::<BTreeSet<_>>() {
            let survey = Survey::of_topic(client, topic)?;
            let of_topic = goals.range(TopicPartition::new(topic, 0)..=TopicPartition::new(topic, i32::MAX));
            for (at, _) in of_topic {
                let missing = || Refusal::not_found(ErrorCode::UnknownTopicOrPartition.name(), format!("There is no {at}."));
                if survey.partition(at).ok_or_else(missing)?.leader.is_none() {
                    let sentence = format!("The reset needs a leader of {at}, and there is none.");
                    return Err(Refusal::new(503, ErrorCode::LeaderNotAvailable.name(), sentence));
                }
            }
        }
        Ok(goals)
    }
}

impl Selection {
    fn of(input: &Input) -> Result<Selection, Refusal> {
        let selection = Selection { topic: input.text("topic")?.map(str::to_owned), partition: input.number("partition", 0)? };
        if selection.partition.is_some() && selection.topic.is_none() {
            return Err(Refusal::invalid("A partition needs its topic."));
        }
        Ok(selection)
    }

    fn has(&self, at: &TopicPartition) -> bool {
        self.topic.as_ref().is_none_or(|topic| at.topic == *topic) && self.partition.is_none_or(|number| at.partition == number)
    }
}

fn skipped(change: &Move) -> Option<i64> {
    change.skipped.map(|records| records.max(0))
}

fn read_again(change: &Move) -> Option<i64> {
    change.skipped.map(|records| records.saturating_neg().max(0))
}

fn show(at: &TopicPartition, change: &Move) -> Value {
    let note = change.adjusted.map(|adjusted| match adjusted {
        Adjusted::TooHigh(wish) => format!("The partition ends before offset {wish}."),
        Adjusted::TooLow(wish) => format!("The partition starts after offset {wish}."),
        Adjusted::AfterLastRecord => "No record is so late, so the group continues at the end.".to_owned(),
    });
    json!({
        "topic": at.topic.as_str(),
        "partition": at.partition,
        "now": change.now.map(|now| now.to_string()),
        "then": change.then.to_string(),
        "skipped": skipped(change),
        "read_again": read_again(change),
        "note": note,
    })
}
