//! Sends actions to `_bulk`. It answers 200 even if they fail, so each item has its own verdict.

use super::action::Action;
use super::client::{Answer, Client, stranger};
use ottla_connect_runtime::{Error, Result};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const PATH: &str = "/_bulk?filter_path=error,items.*.status,items.*.error";
/// After these pauses, items that the engine still can't take are an outage.
const PAUSES_MS: [u64; 4] = [50, 200, 500, 1000];
/// The errors for which a document is to blame. All others may pass, such as a closed index or a full disk.
const BAD_DOCUMENT: [&str; 9] = [
    "action_request_validation_exception",
    "document_parsing_exception",
    "illegal_argument_exception",
    "invalid_index_name_exception",
    "json_parse_exception",
    "mapper_exception",
    "mapper_parsing_exception",
    "strict_dynamic_mapping_exception",
    "x_content_parse_exception",
];
/// With these words, such an error is about the index or the engine.
const BAD_ENGINE: [&str; 6] = [
    "no write index",
    "only write ops",
    "pipeline with id",
    "Validation Failed: 1: this action",
    "Rejecting mapping update",
    "timed out",
];
/// The sink checks names and ids itself. So an engine that refuses a whole request in this way refuses all of them.
const BAD_REQUEST: [&str; 2] = ["action_request_validation_exception", "illegal_argument_exception"];

pub(super) enum Verdict {
    Done,
    /// The document has this version or a higher one, which the engine may have named.
    Outdated(Option<u64>),
    Bad(String),
    Later(String),
}

/// Returns the last verdict of each record. None is `Later`.
pub(super) async fn send(client: &Client, actions: &[Action]) -> Result<BTreeMap<usize, Verdict>> {
    let (mut open, mut pauses, mut verdicts) = (Vec::from_iter(actions), PAUSES_MS.into_iter(), BTreeMap::new());
    loop {
        let (mut again, mut waiting_keys, mut cause) = (Vec::new(), BTreeSet::new(), None);
        for (&action, verdict) in open.iter().zip(send_once(client, &open).await?) {
            if let Verdict::Later(why) = verdict {
                waiting_keys.insert(&action.key);
                cause = Some(why);
                again.push(action);
            } else if action.version.is_none() && waiting_keys.contains(&action.key) {
                // Without versions, the last write of a key wins.
                again.push(action);
            } else {
                verdicts.insert(action.record, verdict);
            }
        }
        let Some(cause) = cause else { return Ok(verdicts) };
        client.io.sleep(Duration::from_millis(pauses.next().ok_or(Error::Outage(cause))?)).await?;
        open = again;
    }
}

/// One verdict for each action. It halves a request that is too large, or that one action makes fail.
async fn send_once(client: &Client, actions: &[&Action]) -> Result<Vec<Verdict>> {
    let (mut parts, mut verdicts) = (vec![actions], Vec::new());
    while let Some(part) = parts.pop().filter(|part| !part.is_empty()) {
        let fits = part.len() == 1 || part.iter().map(|action| action.lines.len()).sum::<usize>() <= client.options.bulk_bytes;
        if fits && let Some(judged) = request(client, part).await? {
            verdicts.extend(judged);
        } else {
            let (first, second) = part.split_at(part.len() / 2);
            parts.extend([second, first]);
        }
    }
    Ok(verdicts)
}

/// `None` if the engine refuses the whole request because of one of several actions.
async fn request(client: &Client, actions: &[&Action]) -> Result<Option<Vec<Verdict>>> {
    let body = Vec::from_iter(actions.iter().map(|action| &action.lines[..])).concat();
    let answer = Answer::of(&client.call("POST", PATH, &body).await?);
    if is_bad_document(&answer) && !BAD_REQUEST.contains(&answer.error_type()) {
        return Ok((actions.len() == 1).then(|| vec![Verdict::Bad(answer.explained())]));
    }
    if answer.status == 429 {
        return Ok(Some(actions.iter().map(|_| Verdict::Later(answer.explained())).collect()));
    }
    let json = answer.success()?;
    let items = json["items"].as_array().filter(|items| items.len() == actions.len()).ok_or_else(stranger)?;
    items.iter().zip(actions).map(|(item, action)| judge(item, action)).collect::<Option<_>>().ok_or_else(stranger).map(Some)
}

fn judge(item: &Json, action: &Action) -> Option<Verdict> {
    let (verb, json) = item.as_object()?.iter().next()?;
    let answer = Answer { status: json["status"].as_u64()?, json: json.clone() };
    let is_gone = verb == "delete" && answer.status == 404 && (answer.error_type().is_empty() || answer.is_missing());
    Some(if answer.is_success() || is_gone {
        Verdict::Done
    } else if answer.status == 409 && action.version.is_some() {
        let named = answer.reason().rsplit_once("current version [");
        Verdict::Outdated(named.and_then(|(_, rest)| rest.split(']').next()?.parse().ok()))
    } else if is_bad_document(&answer) {
        Verdict::Bad(answer.explained())
    } else {
        Verdict::Later(answer.explained())
    })
}

fn is_bad_document(answer: &Answer) -> bool {
    let is_about_engine = BAD_ENGINE.iter().any(|start| answer.reason().starts_with(start));
    answer.status == 413 || (BAD_DOCUMENT.contains(&answer.error_type()) && !is_about_engine)
}
