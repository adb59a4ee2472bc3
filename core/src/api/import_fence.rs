//! Refuses the requests of an importer that has stalled while its topic was opened, deleted or replaced. The error is POLICY_VIOLATION.
//!
//! | request | how it names its import |
//! |---|---|
//! | Produce | by the topic's id, in version 13 |
//! | the deletion of `ottla.import`, which opens topics | by each topic's id as the value |
//! | any other change | by the client id of [`client_id_during`] |
//! | a change of offsets | also by the names of its topics |
//!
//! Earlier releases take all these requests without the check.

use super::alter_configs::DELETE;
use super::import::IMPORT_CLIENT_ID;
use super::{ControllerJob, CoordinatorJob, TopicKey, View};
use crate::config::IMPORT_SETTING;
use crate::controller::{ClusterState, TopicState};
use crate::ids::TopicId;
use crate::protocol::ErrorCode;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// So many topic ids fit into a client id.
const IDS_MAX: usize = 1_400;

/// A client id whose changes the brokers take only while all topics with these ids are being imported. Of very many, it names an
/// even sample, and then `#` and their number.
#[must_use]
pub fn client_id_during(topic_ids: &[&str]) -> String {
    let number = if topic_ids.len() > IDS_MAX { format!(":#{}", topic_ids.len()) } else { String::new() };
    let named = topic_ids.iter().step_by(topic_ids.len().div_ceil(IDS_MAX).max(1));
    named.fold(IMPORT_CLIENT_ID.to_owned(), |text, id| text + ":" + id) + &number
}

fn is_importing(topic: &TopicState) -> bool {
    topic.configs.contains_key(IMPORT_SETTING)
}

/// UNKNOWN_TOPIC_ID is retriable: this broker may not have heard of the topic yet.
fn topic_with<'a>(cluster: &'a ClusterState, id: &[u8]) -> Result<&'a TopicState, ErrorCode> {
    let bytes = URL_SAFE_NO_PAD.decode(id).ok().and_then(|bytes| bytes.try_into().ok());
    let id = TopicId(u128::from_be_bytes(bytes.ok_or(ErrorCode::InvalidRequest)?));
    cluster.topic_by_id(id).ok_or_else(|| cluster.deleted(id).map_or(ErrorCode::UnknownTopicId, |_| ErrorCode::PolicyViolation))
}

/// Fails if the client id names an import that is over.
pub(crate) fn check_client(view: &View<'_>, client_id: Option<&[u8]>) -> Result<(), ErrorCode> {
    let named = client_id.and_then(|id| id.strip_prefix(IMPORT_CLIENT_ID.as_bytes())?.strip_prefix(b":"));
    let Some(ids) = named else { return Ok(()) };
    view.require_super_user().map_err(|refusal| refusal.code)?;
    let importing = core::cell::LazyCell::new(|| view.cluster.topics().filter(|topic| is_importing(topic)).count());
    ids.split(|byte| *byte == b':').try_for_each(|word| match word.strip_prefix(b"#") {
        None => is_importing(topic_with(view.cluster, word)?).then_some(()).ok_or(ErrorCode::PolicyViolation),
        Some(digits) => {
            let number: usize = String::from_utf8_lossy(digits).parse().map_err(|_| ErrorCode::InvalidRequest)?;
            (number <= *importing).then_some(()).ok_or(ErrorCode::UnknownTopicId)
        }
    })
}

/// The same. Also fails if the request would open another topic than the one that its importer has filled.
pub(crate) fn check_admin(view: &View<'_>, client_id: Option<&[u8]>, job: &ControllerJob) -> Result<(), ErrorCode> {
    if let ControllerJob::IncrementalAlterConfigs(request) = job
        && client_id == Some(IMPORT_CLIENT_ID.as_bytes())
    {
        let configs = request.resources.iter().flat_map(|resource| &resource.configs);
        let openings = configs.filter(|config| config.name == IMPORT_SETTING && config.config_operation == DELETE);
        for id in openings.filter_map(|config| config.value.as_deref()) {
            view.require_super_user().map_err(|refusal| refusal.code)?;
            topic_with(view.cluster, id.as_bytes())?;
        }
    }
    check_client(view, client_id)
}

/// The same. Also fails if an importer would change offsets in a topic that is open, whose consumers may have committed newer ones.
pub(crate) fn check_offsets(view: &View<'_>, client_id: Option<&[u8]>, job: &CoordinatorJob) -> Result<(), ErrorCode> {
    let name = client_id.and_then(|id| id.split(|byte| *byte == b':').next());
    if name == Some(IMPORT_CLIENT_ID.as_bytes()) && changes_open_topic(view, job) {
        return Err(ErrorCode::PolicyViolation);
    }
    check_client(view, client_id)
}

fn changes_open_topic(view: &View<'_>, job: &CoordinatorJob) -> bool {
    let is_open = |name: &str| view.topic(TopicKey::Name(name)).is_ok_and(|topic| !is_importing(topic));
    if let CoordinatorJob::OffsetCommit(request) = job {
        request.topics.iter().any(|topic| is_open(&topic.name))
    } else if let CoordinatorJob::OffsetDelete(request) = job {
        request.topics.iter().any(|topic| is_open(&topic.name))
    } else if let CoordinatorJob::AlterShareGroupOffsets(request) = job {
        request.topics.iter().any(|topic| is_open(&topic.topic_name))
    } else if let CoordinatorJob::DeleteShareGroupOffsets(request) = job {
        request.topics.iter().any(|topic| is_open(&topic.topic_name))
    } else {
        matches!(job, CoordinatorJob::DeleteGroups(_)) && !view.cluster.topics().any(is_importing)
    }
}
