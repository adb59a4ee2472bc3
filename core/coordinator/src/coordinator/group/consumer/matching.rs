//! Finds the topics that match the regular expressions of a group.
//!
//! The coordinator searches for matching topics when a member subscribes with a new regular expression, or when the cluster has
//! new topics. It examines a few topics at a time, so that no client waits for the whole search. It writes the new matches and
//! the group's new epoch in one batch. Otherwise a crash could leave new matches without a new epoch, and the next coordinator
//! would not assign the new topics.
//!
//! Source: Kafka `GroupMetadataManager.maybeUpdateRegularExpressions`, which searches in a thread of its own.

use super::group::ConsumerGroup;
use super::metadata::hash_of;
use super::records;
use super::subscriptions::{Matched, Subscriptions};
use super::{Live, Turn};
use crate::controller::ClusterState;
use crate::coordinator::CoordinatorChange;
use crate::coordinator::group::groups::{Groups, Timer};
use crate::coordinator::pattern::Pattern;
use crate::limits::MATCHED_TOPICS_PER_TURN;
use crate::protocol::Text;
use crate::security::{Operation, Requester, ResourceType};

/// Milliseconds between the beginnings of two searches of one group.
const PAUSE_MS: i64 = 10_000;

/// Milliseconds after which a search goes on. The coordinator serves other clients in between.
const NEXT_TURN_MS: u64 = 1;

/// A search in progress.
#[derive(Debug)]
pub struct Search {
    /// Regular expressions that come later.
    rest: Vec<Text>,
    /// The present one. `None`: it does not compile, so it matches nothing.
    pattern: (Text, Option<Pattern>),
    /// The topics that it matches.
    found: Vec<Text>,
    /// The last topic that was examined.
    last: String,
    version: i64,
    timestamp: i64,
}

/// A number that is higher when the cluster has new topics or other ACLs.
fn version(cluster: &ClusterState) -> i64 {
    i64::try_from(cluster.topics_revision().0.0 + cluster.acl_revision()).unwrap_or(i64::MAX)
}

/// Whether a group with these subscriptions needs a search.
pub fn is_due(subscriptions: &Subscriptions, cluster: &ClusterState, now: i64) -> bool {
    if subscriptions.patterns().len() == 0 {
        return false;
    }
    let Some((_, last)) = subscriptions.all_matched().next() else { return true };
    let is_recent = (last.timestamp..=last.timestamp.saturating_add(PAUSE_MS)).contains(&now);
    !is_recent && (subscriptions.patterns().len() != subscriptions.all_matched().len() || last.version < version(cluster))
}

/// Starts a search, unless one is in progress.
pub fn start(turn: &mut Turn<'_>, id: &Text) {
    let timer = Timer::ConsumerMatching(id.clone());
    if turn.timers.get(&timer).is_none() {
        turn.timers.set(timer, turn.context.now.monotonic);
    }
}

/// Examines the next topics.
pub fn go_on(groups: &Groups, turn: &mut Turn<'_>, live: &mut Live, id: &Text) {
    let Some(group) = groups.consumer(id) else { return live.forget(id) };
    let cluster = turn.context.cluster;
    let searcher = live.searchers.get(id).cloned();
    if searcher.is_none() && !turn.context.text("authorizer.class.name").is_empty() {
        // The next heartbeat of a member with a regular expression starts the search again.
        return;
    }
    let begun = live.searches.remove(id).or_else(|| Search::new(group, version(cluster), turn.context.now.wall.0));
    let Some(mut search) = begun else { return };
    if search.examine(cluster, searcher.as_deref()) {
        let (pattern, matched) = search.take_result();
        let mut subscriptions = group.subscriptions.clone();
        let mut has_changed = false;
        if subscriptions.members_with(&pattern) > 0 {
            has_changed = match subscriptions.matched(&pattern) {
                Some(before) => before.topics != matched.topics,
                None => !matched.topics.is_empty() || has_unwanted_targets(group, cluster, &pattern),
            };
            turn.write(records::matched(id, &pattern, Some(&matched)));
            subscriptions.set_matched(&pattern, Some(matched));
        }
        finish(turn, live, id, group, &subscriptions, has_changed);
        let Some(next) = search.rest.pop() else { return };
        search.begin(next);
    }
    live.searches.insert(id.clone(), search);
    turn.timers.set(Timer::ConsumerMatching(id.clone()), turn.context.now.monotonic.plus_ms(NEXT_TURN_MS));
}

/// Whether a member with this regular expression is still to get partitions of its former subscription.
fn has_unwanted_targets(group: &ConsumerGroup, cluster: &ClusterState, pattern: &Text) -> bool {
    group.members.iter().filter(|(_, member)| member.subscription.pattern == *pattern).any(|(id, member)| {
        let target = group.target(id);
        let mut topics = target.iter().filter_map(|partition| cluster.topic_by_id(partition.topic));
        topics.any(|topic| !group.subscriptions.covers(&member.subscription, &topic.name))
    })
}

/// A regular expression has its topics.
fn finish(
    turn: &mut Turn<'_>,
    live: &mut Live,
    id: &Text,
    group: &ConsumerGroup,
    subscriptions: &Subscriptions,
    has_changed: bool,
) {
    let hash = hash_of(turn.context.cluster, subscriptions.topics());
    if has_changed || hash != group.metadata_hash {
        let epoch = group.epoch.saturating_add(1);
        turn.write(records::epoch(id, epoch, hash));
        turn.report(CoordinatorChange::TopicsChanged { group: id.clone() });
        let revision = live.revision(turn.context);
        live.set_seen(id, revision, epoch);
    }
}

impl Search {
    /// A search for all regular expressions of the group, unless it has none.
    fn new(group: &ConsumerGroup, version: i64, timestamp: i64) -> Option<Search> {
        let mut rest: Vec<Text> = group.subscriptions.patterns().cloned().collect();
        let (pattern, last) = ((rest.pop()?, None), String::new());
        let mut search = Search { rest, pattern, found: Vec::new(), last, version, timestamp };
        search.begin(search.pattern.0.clone());
        Some(search)
    }

    fn begin(&mut self, pattern: Text) {
        let compiled = Pattern::new(&pattern).ok();
        self.pattern = (pattern, compiled);
        self.last.clear();
    }

    /// Examines the next topics. Returns whether these were the last ones.
    fn examine(&mut self, cluster: &ClusterState, searcher: Option<&Requester>) -> bool {
        let mut topics = cluster.topics_after(&self.last).take(MATCHED_TOPICS_PER_TURN).peekable();
        let Some(pattern) = self.pattern.1.as_ref().filter(|_| topics.peek().is_some()) else { return true };
        let mut last = None;
        for topic in topics {
            let may_describe = |one: &Requester| {
                one.decide(cluster.access().acls(), Operation::Describe, ResourceType::Topic, &topic.name).is_allowed()
            };
            if pattern.matches(&topic.name) && searcher.is_none_or(may_describe) {
                self.found.push(Text::from(&topic.name));
            }
            last = Some(&topic.name);
        }
        self.last.clone_from(last.expect("there was one"));
        cluster.topics_after(&self.last).next().is_none()
    }

    fn take_result(&mut self) -> (Text, Matched) {
        let matched = Matched { topics: core::mem::take(&mut self.found), version: self.version, timestamp: self.timestamp };
        (self.pattern.0.clone(), matched)
    }
}
