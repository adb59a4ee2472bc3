//! Defines the *questions* into which the broker splits a client request for group or transaction coordinators, and their
//! answers.

use super::TopicKey;
use super::View;
use crate::coordinator::transaction::Producer;
use crate::coordinator::{Context, group, transaction};
use crate::ids::LogId;
use crate::limits::{GROUPS_PER_REQUEST_MAX, MENTIONS_MAX};
use crate::protocol::Uuid;
use crate::protocol::{ErrorCode, Text};
use crate::security::ResourceType;
use crate::sorted::SortedMap;
use crate::sorted::SortedSet;
use core::fmt::Debug;

/// A question.
#[derive(Debug)]
pub(crate) enum Question {
    /// To the coordinator of a group.
    Group(group::Question),
    /// To the coordinator of a transactional id.
    Transaction(transaction::Question),
    /// For a new producer id, which needs no coordinator. The answer is a [`Producer`] with epoch 0.
    ProducerId,
}

/// The answer of a coordinator.
#[derive(Debug)]
pub(crate) enum Answer {
    /// About a group.
    Group(group::Answer),
    /// About a transactional id.
    Transaction(transaction::Answer),
}

/// Questions, each with the log of its coordinator. An error takes the place of the answer.
pub(crate) type Questions = Vec<(Result<LogId, ErrorCode>, Question)>;

/// The answers, in the order of the questions.
pub(crate) type Answers = Vec<Result<Answer, ErrorCode>>;

/// Why the coordinator must not hear of a topic that a request names, by id if it has one. With an authorizer, that holds for an
/// unknown id, too: the topic may exist by the time the coordinator decides.
pub(super) fn topic_denial(view: &View<'_>, name: &str, id: Uuid) -> Option<ErrorCode> {
    if !view.has_authorizer() {
        None
    } else if id.is_zero() {
        view.require(ResourceType::Topic, name).err()
    } else {
        view.topic(TopicKey::Id(id.into())).err()
    }
}

/// The topics of a request that [`topic_denial`] has kept from the coordinator, each with its error. `answered` has the others.
pub(super) fn withheld<'a, T>(
    view: &View<'_>,
    asked: &'a [T],
    key: impl Fn(&T) -> (&Text, Uuid),
    answered: impl Iterator<Item = (Text, Uuid)>,
) -> Vec<(&'a T, i16)> {
    if !view.has_authorizer() {
        return Vec::new();
    }
    let answered: SortedSet<_> = answered.collect();
    let error = |id: Uuid| {
        let is_unknown = !id.is_zero() && view.cluster.topic_by_id(id.into()).is_none();
        if is_unknown { ErrorCode::UnknownTopicId } else { ErrorCode::TopicAuthorizationFailed }.code()
    };
    asked
        .iter()
        .filter(|topic| !answered.contains(&(key(topic).0.clone(), key(topic).1)))
        .map(|topic| (topic, error(key(topic).1)))
        .collect()
}

/// Sorts the topics of a response as Kafka with an authorizer does.
pub(super) fn unknown_first<T>(view: &View<'_>, topics: &mut [T], error: impl Fn(&T) -> Option<i16>) {
    if view.has_authorizer() {
        topics.sort_by_key(|topic| error(topic) != Some(ErrorCode::UnknownTopicOrPartition.code()));
    }
}

/// The log of a coordinator on this broker. Clients get NOT_COORDINATOR also while its topic does not exist, as from Kafka.
fn coordinator(view: &View<'_>, topic: &str, key: &str) -> Result<LogId, ErrorCode> {
    view.coordinator(topic, key).map_err(|_| ErrorCode::NotCoordinator)
}

/// The surroundings in which a broker that is not the coordinator checks a request.
pub(super) fn without_coordinator<'a>(view: &View<'a>) -> Context<'a> {
    let View { now, random, broker, cluster, settings, mutant, .. } = *view;
    Context { now, random, broker, cluster, settings, room: Err(ErrorCode::NotCoordinator), first_producer_epoch: 0, mutant }
}

/// Fails if the operator has switched off this protocol: `consumer` (KIP-848) or `streams` (KIP-1071).
pub(super) fn require_protocol(view: &View<'_>, protocol: &str) -> Result<(), ErrorCode> {
    let protocols = view.settings.given.get("group.coordinator.rebalance.protocols");
    let is_on = protocols.is_none_or(|names| names.split(',').any(|name| name.trim().eq_ignore_ascii_case(protocol)));
    if is_on { Ok(()) } else { Err(ErrorCode::UnsupportedVersion) }
}

/// The log of a member's coordinator, if the client has the ACL that its API needs on each of these topics.
pub(super) fn require_topics<'a>(
    view: &View<'_>,
    log_id: Result<LogId, ErrorCode>,
    mut topics: impl Iterator<Item = &'a Text>,
) -> Result<LogId, ErrorCode> {
    log_id.and_then(|log_id| topics.try_for_each(|topic| view.require(ResourceType::Topic, topic)).map(|()| log_id))
}

/// A question to the coordinator of this group, if the client has the ACL that its API needs on groups.
pub(super) fn to_group(view: &View<'_>, group: &str, question: group::Question) -> (Result<LogId, ErrorCode>, Question) {
    (view.require(ResourceType::Group, group).and_then(|()| coordinator(view, group::TOPIC, group)), Question::Group(question))
}

/// A question to the coordinator of this transactional id, which can't be empty.
pub(super) fn to_transaction(view: &View<'_>, id: &str, question: transaction::Question) -> (Result<LogId, ErrorCode>, Question) {
    let log_id = if id.is_empty() { Err(ErrorCode::InvalidRequest) } else { coordinator(view, transaction::TOPIC, id) };
    (view.require(ResourceType::TransactionalId, id).and(log_id), Question::Transaction(question))
}

/// A question to each coordinator on this broker whose records are in this topic.
pub(super) fn to_all(view: &View<'_>, topic: &str, question: impl Fn() -> Question) -> Questions {
    let partitions = view.cluster.topic(topic).into_iter().flat_map(|topic| &topic.partitions);
    let led = partitions.filter(|partition| view.leader_replica(partition.log_id, -1).is_ok());
    led.map(|partition| (Ok(partition.log_id), question())).collect()
}

/// A question about each of the groups or transactional ids that a request names, up to [`GROUPS_PER_REQUEST_MAX`].
pub(super) fn for_each<T>(asked: &[T], question: impl FnMut(&T) -> (Result<LogId, ErrorCode>, Question)) -> Questions {
    asked.iter().take(GROUPS_PER_REQUEST_MAX).map(question).collect()
}

/// Refuses the questions about a group or transactional id after the first [`MENTIONS_MAX`]. `ids` has the id of each question.
pub(super) fn refuse_repeated<'a>(mut questions: Questions, ids: impl IntoIterator<Item = &'a Text>) -> Questions {
    let mut mentions: SortedMap<&Text, usize> = SortedMap::new();
    for ((log_id, _), id) in questions.iter_mut().zip(ids) {
        let count = mentions.entry(id).or_default();
        *count += 1;
        if *count > MENTIONS_MAX {
            *log_id = Err(ErrorCode::InvalidRequest);
        }
    }
    questions
}

/// The groups or transactional ids that a request names, each with its answer. Those without a question get an error that makes
/// clients ask again.
pub(super) fn with_answers<T>(asked: &[T], answers: Answers) -> impl Iterator<Item = (&T, Result<Answer, ErrorCode>)> {
    let later = core::iter::repeat_with(|| Err(ErrorCode::CoordinatorLoadInProgress));
    asked.iter().zip(answers.into_iter().chain(later))
}

/// The only question of a member to its group, whose id can't be empty.
pub(super) fn of_member(view: &View<'_>, group: &str, question: group::Question) -> Questions {
    vec![to_named_group(view, group, question)]
}

/// As [`to_group`], for an API that refuses an empty group id.
pub(super) fn to_named_group(view: &View<'_>, group: &str, question: group::Question) -> (Result<LogId, ErrorCode>, Question) {
    let (log_id, question) = to_group(view, group, question);
    let is_invalid = group.is_empty() && log_id != Err(ErrorCode::GroupAuthorizationFailed);
    (if is_invalid { Err(ErrorCode::InvalidGroupId) } else { log_id }, question)
}

/// The only answer, about a group.
///
/// # Panics
/// When there is no answer, or one to another question: a bug of the coordinator.
pub(super) fn only<T: TryFrom<group::Answer, Error = group::Answer>>(mut answers: Answers) -> Result<T, ErrorCode> {
    answers.pop().expect("a question gets an answer").map(expect)
}

/// An answer of the right type, about a group.
///
/// # Panics
/// When it is the answer to another question: a bug of the coordinator.
pub(super) fn expect<T: TryFrom<group::Answer, Error = group::Answer>>(answer: Answer) -> T {
    match answer {
        Answer::Group(answer) => of_type(answer),
        Answer::Transaction(other) => panic!("the coordinator of transactions answered for a group: {other:?}"),
    }
}

/// The only answer, about a transactional id.
///
/// # Panics
/// As [`only`].
pub(super) fn only_transaction<T>(mut answers: Answers) -> Result<T, ErrorCode>
where
    T: TryFrom<transaction::Answer, Error = transaction::Answer>,
{
    answers.pop().expect("a question gets an answer").map(expect_transaction)
}

/// An answer of the right type, about a transactional id.
///
/// # Panics
/// As [`expect`].
pub(super) fn expect_transaction<T: TryFrom<transaction::Answer, Error = transaction::Answer>>(answer: Answer) -> T {
    match answer {
        Answer::Transaction(answer) => of_type(answer),
        Answer::Group(other) => panic!("the coordinator of groups answered for a transaction: {other:?}"),
    }
}

fn of_type<A: Debug, T: TryFrom<A, Error = A>>(answer: A) -> T {
    T::try_from(answer).unwrap_or_else(|other| panic!("the coordinator answered another question: {other:?}"))
}

impl From<Producer> for Answer {
    fn from(producer: Producer) -> Answer {
        Answer::Transaction(transaction::Answer::Producer(producer))
    }
}

/// The error for a fenced producer: older versions of an API have an older error.
pub(super) fn fenced(view: &View<'_>, error: ErrorCode, known_from: i16) -> ErrorCode {
    let is_unknown = error == ErrorCode::ProducerFenced && view.version < known_from;
    if is_unknown { ErrorCode::InvalidProducerEpoch } else { error }
}
