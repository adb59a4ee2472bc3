//! `ASSERT TOPIC` and `ASSERT SCHEMA`: a script waits until a topic or a schema exists, or is gone.

use super::Session;
use crate::error::{ApiError, Code};
use crate::limits::SQL_ASSERT_MAX;
use crate::settings::properties::{self, ASSERT_SCHEMA_TIMEOUT, ASSERT_TOPIC_TIMEOUT};
use crate::threads::poll_until;
use ottla_client::topics::Topic;
use ottla_sql_formats::Registry;
use ottla_sql_language::Error;
use ottla_sql_language::ast::{Assertion, Property};
use serde_json::{Value, json};
use std::time::Duration;

pub fn check(session: &Session, assertion: &Assertion) -> Result<Value, ApiError> {
    let default = |name| properties::get(&session.properties(), name).parse().ok();
    match assertion {
        Assertion::Topic { exists, topic, properties, timeout_ms } => {
            let wrong = if *exists { "does not exist, or has other properties" } else { "exists" };
            let timeout_ms = timeout_ms.or(default(ASSERT_TOPIC_TIMEOUT));
            wait(session, timeout_ms, &format!("The topic {topic} {wrong}."), || match session.user.topic(topic)? {
                Some(found) => Ok(*exists && has_all(&found, properties)?),
                None => Ok(!exists),
            })?;
            Ok(json!({ "@type": "assert_topic", "topicName": topic.node, "exists": exists }))
        }
        Assertion::Schema { exists, subject, id, timeout_ms } => {
            let wrong = if *exists { "The schema does not exist." } else { "The schema exists." };
            let timeout_ms = timeout_ms.or(default(ASSERT_SCHEMA_TIMEOUT));
            wait(session, timeout_ms, wrong, || Ok(has_schema(session, subject.as_deref(), *id)? == *exists))?;
            Ok(json!({ "@type": "assert_schema", "subject": subject, "id": id, "exists": exists }))
        }
        Assertion::Values(_) | Assertion::Tombstone(_) | Assertion::Source(_) => Err(only_for_tests()),
    }
}

pub fn only_for_tests() -> ApiError {
    Error::new("This assertion is only for tests.").with_hint("Use `ottla sql test`.").into()
}

fn wait(
    session: &Session,
    timeout_ms: Option<i64>,
    wrong: &str,
    holds: impl FnMut() -> Result<bool, ApiError>,
) -> Result<(), ApiError> {
    let time = Duration::from_millis(timeout_ms.map_or(0, i64::unsigned_abs));
    if time > SQL_ASSERT_MAX {
        return Err(Code::BadStatement.error(format!("TIMEOUT may be at most {} SECONDS.", SQL_ASSERT_MAX.as_secs())));
    }
    let time = time.min(SQL_ASSERT_MAX.saturating_sub(session.started.elapsed()));
    if poll_until(time, holds)? { Ok(()) } else { Err(Code::AssertionFailed.error(wrong)) }
}

fn has_all(topic: &Topic, properties: &[Property]) -> Result<bool, Error> {
    properties.iter().try_fold(true, |has_others, Property { name, value }| {
        let actual = match name.to_uppercase().as_str() {
            "PARTITIONS" => topic.partitions.len(),
            "REPLICAS" => topic.replication_factor(),
            _ => return Err(name.error(format!("ASSERT TOPIC can't check {name}.")).with_hint("Use PARTITIONS or REPLICAS.")),
        };
        Ok(has_others && value.to_string() == actual.to_string())
    })
}

fn has_schema(session: &Session, subject: Option<&str>, id: Option<i32>) -> Result<bool, ApiError> {
    let registry = session.registry.for_user(&session.user);
    Ok(match id {
        Some(id) => registry.subjects_of(id)?.iter().any(|found| subject.is_none_or(|subject| found == subject)),
        None => registry.by_subject(subject.unwrap_or_default(), None)?.is_some(),
    })
}
