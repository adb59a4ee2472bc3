//! The functions with Java's regular expressions.

use std::sync::Arc;

use ottla_regex::Finder;

use super::{Call, Function, Outcome, strict, strings};
use crate::error::excerpt;
use crate::limits::{PATTERN_BYTES_MAX, VALUE_BYTES_MAX};
use crate::value::collect_bounded;
use crate::{Failure, Value};

pub(super) const FUNCTIONS: &[Function] = &[
    strict("REGEXP_EXTRACT", "regex STRING, text STRING, group INT? -> STRING", "The first match, or a group of it.", |call| {
        extract(call, |found| found.next().unwrap_or(Ok(Value::Null)))
    }),
    strict(
        "REGEXP_EXTRACT_ALL",
        "regex STRING, text STRING, group INT? -> ARRAY<STRING>",
        "All matches, or a group of each.",
        |call| extract(call, |found| collect_bounded(found).map(Value::array)),
    ),
    strict(
        "REGEXP_REPLACE",
        "text STRING, regex STRING, new STRING -> STRING",
        "Replaces each match. $1 is its first group.",
        |call| Ok(call.regex(1)?.replace_all(call.text(0), call.text(2), VALUE_BYTES_MAX).map_err(failure)?.into()),
    ),
    strict("REGEXP_SPLIT_TO_ARRAY", "text STRING, regex STRING -> ARRAY<STRING>", "The parts between the matches.", split),
];

pub(super) fn compile(text: &str) -> Result<Arc<Finder>, Failure> {
    let compiled = if text.len() > PATTERN_BYTES_MAX {
        Err(format!("it has more than {PATTERN_BYTES_MAX} bytes"))
    } else {
        Finder::new(text)
    };
    compiled
        .map(Arc::new)
        .map_err(|reason| Failure::new(format!("The regular expression '{}' is refused: {reason}.", excerpt(text))))
}

fn failure(reason: String) -> Failure {
    Failure::new(format!("The regular expression failed: {reason}."))
}

fn extract(call: &mut Call, gather: fn(&mut dyn Iterator<Item = Outcome>) -> Outcome) -> Outcome {
    let (regex, text) = (call.regex(0)?, call.text(1));
    let Some(group) = usize::try_from(call.whole(2)).ok().filter(|group| *group <= regex.group_count()) else {
        return Ok(Value::Null);
    };
    gather(
        &mut regex
            .find_all(text)
            .map(|groups| Ok(groups.map_err(failure)?.into_iter().nth(group).flatten().map(|range| &text[range]).into())),
    )
}

fn split(call: &mut Call) -> Outcome {
    if call.text(1).is_empty() {
        return strings::split(call);
    }
    let (regex, text, mut start) = (call.regex(1)?, call.text(0), 0);
    let mut parts = collect_bounded(&mut regex.find_all(text).filter_map(|groups| match groups {
        Ok(groups) => {
            // An empty match separates only two characters.
            let found = groups.into_iter().next()?.filter(|found| found.end > start && found.start < text.len())?;
            Some(Ok(text[std::mem::replace(&mut start, found.end)..found.start].into()))
        }
        Err(reason) => Some(Err(failure(reason))),
    }))?;
    parts.push(text[start..].into());
    Ok(Value::array(parts))
}
