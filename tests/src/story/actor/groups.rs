//! Commands of a story about consumer groups: their members, their partitions and their committed offsets.
//!
//! Requests to a group go to its coordinator. As in Kafka's clients, a client retries if the group has no coordinator at the
//! moment.

use super::fetching::{Fetched, Isolation, fetched};
use super::time::{TICK_MS, millis};
use super::{ASKING, Actor, Lines, PATIENCE_MS, error_name, list, silent};
use crate::story::Command;
use crate::story::consumer::{Consumer, Partition, Protocol, Settings, names};
use crate::story::coordinator::{Key, coordinator};
use ottla_core::protocol::messages::consumer_group_describe::ConsumerGroupDescribeRequest;
use ottla_core::protocol::messages::delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse};
use ottla_core::protocol::messages::describe_groups::DescribeGroupsRequest;
use ottla_core::protocol::messages::fetch;
use ottla_core::protocol::messages::offset_commit::{self, OffsetCommitRequest};
use ottla_core::protocol::messages::offset_fetch::{self, OffsetFetchRequest};
use ottla_core::protocol::{ErrorCode, Request, Text};
use ottla_core::sorted::SortedMap;
use ottla_sim::story::assigned;

/// Committed offsets with their metadata.
type Committed = SortedMap<Partition, (i64, Text)>;

/// A group has this long to share its partitions after a change.
const SETTLE_MS: u64 = 120_000;

impl Actor {
    /// Whether the command names a consumer and not a broker.
    pub(super) fn is_consumer(&self, command: &Command) -> bool {
        command.object().is_ok_and(|name| self.consumers.iter().any(|consumer| consumer.name == name))
    }

    fn consumer(&mut self, name: &str) -> Result<&mut Consumer, String> {
        self.consumers.iter_mut().find(|consumer| consumer.name == name).ok_or(format!("there is no consumer {name}"))
    }

    /// `join G as=alice,… topics=T,…`: starts consumers, together or one after the other.
    pub(super) fn join(&mut self, command: &Command) -> Lines {
        let group = command.object()?.to_string();
        let names = list(command.option("as").ok_or("join needs as=")?);
        let protocol = match command.option("protocol").unwrap_or("eager") {
            "eager" => Protocol::Eager,
            "cooperative" => Protocol::Cooperative,
            "consumer" => Protocol::Consumer,
            "streams" => Protocol::Streams,
            other => return Err(format!("protocol={other} is not eager, cooperative, consumer or streams")),
        };
        let topics = command.option("topics").map(list).unwrap_or_default();
        let pattern = command.option("pattern").map(Text::from);
        if topics.is_empty() == pattern.is_none() || pattern.is_some() && protocol != Protocol::Consumer {
            return Err("join needs topics=, or pattern= and protocol=consumer".to_string());
        }
        let time = |name: &str, default: &str| -> Result<i32, String> {
            i32::try_from(millis(command.option(name).unwrap_or(default))?).map_err(|e| e.to_string())
        };
        let settings = Settings {
            group,
            topics: topics.into_iter().map(str::to_string).collect(),
            pattern,
            protocol,
            instance: command.option("instance").map(Text::from),
            session_ms: time("session", "45s")?,
            poll_interval_ms: time("poll-interval", "300s")?,
        };
        for name in &names {
            if self.consumer(name).is_ok() {
                return Err(format!("{name} exists already"));
            }
            let client = self.next_sending()?;
            self.consumers.push(Consumer::new(name, client, settings.clone()));
        }
        self.start(&names, millis(command.option("apart").unwrap_or("0s"))?)
    }

    /// Starts the processes of some consumers of a group, so many milliseconds apart, and waits until the group has shared the
    /// partitions.
    fn start(&mut self, names: &[&str], apart_ms: u64) -> Lines {
        for name in names {
            let now = self.world()?.now_us();
            self.consumer(name)?.start(now);
            self.advance(apart_ms)?;
        }
        self.settle_group(names.first().ok_or("no consumer is named")?)?;
        let mut lines = Vec::new();
        for name in names {
            let consumer = self.consumer(name)?;
            if consumer.is_running() && consumer.positions.is_empty() {
                lines.push(format!("{name}: no partitions"));
            }
        }
        Ok(lines)
    }

    /// Lets time pass until the coordinator has confirmed all members of a consumer's group since the last change.
    fn settle_group(&mut self, name: &str) -> Result<(), String> {
        let group = self.consumer(name)?.settings.group.clone();
        for _ in 0..SETTLE_MS / TICK_MS {
            self.advance(TICK_MS)?;
            let members = self.consumers.iter().filter(|consumer| consumer.settings.group == group);
            let changed_at = members.clone().map(Consumer::changed_at).max().unwrap_or(0);
            if members.clone().all(|member| member.is_settled(changed_at)) {
                return Ok(());
            }
        }
        Err(format!("after {} s, {group} has not shared its partitions", SETTLE_MS / 1000))
    }

    /// `kill alice`, `restart alice`, `pause alice`, `resume alice`, `leave alice`.
    pub(super) fn hit_consumer(&mut self, command: &Command) -> Lines {
        let name = command.object()?;
        let at = self.consumers.iter().position(|consumer| consumer.name == name).ok_or("no such consumer")?;
        let world = self.world.as_mut().ok_or("the story has no cluster yet")?;
        let consumer = &mut self.consumers[at];
        if consumer.is_down() != (command.verb == "restart") {
            return Err(format!("{name} is {}", if consumer.is_down() { "not running" } else { "already running" }));
        }
        match command.verb.as_str() {
            "kill" => {
                consumer.kill(world);
                Ok(vec![format!("{name} is down")])
            }
            "pause" => {
                consumer.pause();
                Ok(vec![format!("{name} hangs and sends no heartbeats")])
            }
            "resume" => {
                consumer.resume(world.now_us());
                self.settle_group(name)?;
                Ok(vec![format!("{name} goes on")])
            }
            "leave" => {
                consumer.leave(world).map_err(|silence| format!("LeaveGroup has no answer: {silence:?}"))?;
                self.settle_group(name)?;
                Ok(vec![format!("{name} is closed")])
            }
            _ => self.start(&[name], 0),
        }
    }

    /// `consume alice`: reads the partitions of a consumer to their ends.
    pub(super) fn consume(&mut self, command: &Command) -> Lines {
        let name = command.object()?;
        let consumer = self.consumer(name)?;
        let (group, positions) = (consumer.settings.group.clone(), consumer.positions.clone());
        let new: Vec<&Partition> = positions.iter().filter(|(_, next)| next.is_none()).map(|(partition, _)| partition).collect();
        let committed = if new.is_empty() { SortedMap::new() } else { self.offsets(&group, Some(&new))? };
        let mut lines = Vec::new();
        for (partition, position) in positions {
            let mut next = position.or_else(|| committed.get(&partition).map(|(offset, _)| *offset)).unwrap_or(0);
            let mut values = Vec::new();
            loop {
                let fetched = self.read_from(command, &partition, next)?;
                for run in fetched.runs {
                    values.extend((run.offset..).zip(run.values).filter(|(offset, _)| *offset >= next).map(|(_, value)| value));
                }
                if fetched.next <= next {
                    break;
                }
                next = fetched.next;
            }
            if !values.is_empty() {
                lines.push(format!("{}: {}", names(std::slice::from_ref(&partition)), values.join(" ")));
            }
            if let Some(known) = self.consumer(name)?.positions.get_mut(&partition) {
                *known = Some(next);
            }
        }
        Ok(if lines.is_empty() { vec!["no further records".to_string()] } else { lines })
    }

    fn read_from(&mut self, command: &Command, (topic, number): &Partition, offset: i64) -> Result<Fetched, String> {
        let at = self.leader_or_at(command, topic, *number)?;
        let partition = fetch::request::Partitions {
            partition: *number,
            current_leader_epoch: -1,
            fetch_offset: offset,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        };
        let isolation = Isolation::of(command)?;
        let answer = self.read(at, topic, partition, 100, "", isolation).map_err(|silence| silent(at, silence))?;
        let answer = answer.ok_or("an answer without the partition")?;
        if answer.error_code != 0 {
            return Err(format!("{topic}/{number}: {}", error_name(answer.error_code)));
        }
        fetched(answer, false)
    }

    /// `commit alice`: commits the offsets up to which a consumer has read. `commit G T/0 offset=5 [metadata=…]`: commits without
    /// a member.
    pub(super) fn commit(&mut self, command: &Command) -> Lines {
        if let [group, partition] = command.objects.as_slice() {
            let (topic, number) = partition.rsplit_once('/').ok_or(format!("{partition} is not topic/partition"))?;
            let number = number.parse().map_err(|_| format!("{partition} is not topic/partition"))?;
            let offset = command.option("offset").ok_or("this commit needs offset=")?;
            let offset = offset.parse().map_err(|_| format!("offset={offset} is not a number"))?;
            let who = OffsetCommitRequest { group_id: group.into(), generation_id_or_member_epoch: -1, ..Default::default() };
            let metadata = command.option("metadata").map(Text::from);
            return self.commit_as(who, &[((topic.to_string(), number), offset)], metadata.as_ref());
        }
        let consumer = self.consumer(command.object()?)?;
        let (member_id, epoch) = consumer.place();
        let who = OffsetCommitRequest {
            group_id: Text::from(&consumer.settings.group),
            generation_id_or_member_epoch: epoch,
            member_id,
            group_instance_id: consumer.settings.instance.clone(),
            ..Default::default()
        };
        let read = consumer.positions.iter().filter_map(|(partition, next)| Some((partition.clone(), (*next)?)));
        let read: Vec<(Partition, i64)> = read.collect();
        self.commit_as(who, &read, None)
    }

    fn commit_as(&mut self, who: OffsetCommitRequest, offsets: &[(Partition, i64)], metadata: Option<&Text>) -> Lines {
        use offset_commit::request::{Partitions, Topics};
        let topic = |((topic, partition), offset): &(Partition, i64)| Topics {
            name: topic.into(),
            partitions: vec![Partitions {
                partition_index: *partition,
                committed_offset: *offset,
                committed_leader_epoch: -1,
                committed_metadata: metadata.cloned(),
            }],
            ..Default::default()
        };
        let request = OffsetCommitRequest { topics: offsets.iter().map(topic).collect(), ..who };
        let first = |response: &offset_commit::OffsetCommitResponse| {
            response.topics.first().and_then(|topic| topic.partitions.first()).map_or(0, |partition| partition.error_code)
        };
        let (_, response) = self.ask_coordinator(request.group_id.as_str(), 9, &request, first)?;
        let answers = response.topics.iter().flat_map(|topic| topic.partitions.iter().map(|one| (&topic.name, one)));
        let line = |((topic, answer), (_, offset)): ((&Text, &offset_commit::response::Partitions), &(Partition, i64))| {
            let place = format!("{topic}/{}", answer.partition_index);
            match answer.error_code {
                0 => format!("{place}: offset {offset} committed"),
                code => format!("{place}: not committed, {}", error_name(code)),
            }
        };
        let lines: Vec<String> = answers.zip(offsets).map(line).collect();
        Ok(if lines.is_empty() { vec!["nothing to commit".to_string()] } else { lines })
    }

    /// `committed G`: all committed offsets of a group.
    pub(super) fn committed(&mut self, command: &Command) -> Lines {
        let group = command.object()?;
        let is_stable = command.number("require-stable", false)?;
        let offsets = match self.offsets_of(group, None, is_stable)? {
            Ok(offsets) => offsets.into_iter(),
            Err(((topic, partition), code)) => return Ok(vec![format!("{topic}/{partition}: {}", error_name(code))]),
        };
        let line = |((topic, partition), (offset, metadata)): (Partition, (i64, Text))| {
            let metadata = if metadata.is_empty() { String::new() } else { format!(", metadata {metadata}") };
            format!("{topic}/{partition}: offset {offset}{metadata}")
        };
        let lines: Vec<String> = offsets.map(line).collect();
        Ok(if lines.is_empty() { vec![format!("{group} has no committed offsets")] } else { lines })
    }

    /// The committed offsets of these partitions, or of all, with their metadata.
    fn offsets(&mut self, group: &str, partitions: Option<&[&Partition]>) -> Result<Committed, String> {
        self.offsets_of(group, partitions, false)?
            .map_err(|((topic, number), code)| format!("{topic}/{number}: {}", error_name(code)))
    }

    /// The same, or the first partition with an error. With `is_stable`, an offset that an open transaction commits is one.
    fn offsets_of(
        &mut self,
        group: &str,
        partitions: Option<&[&Partition]>,
        is_stable: bool,
    ) -> Result<Result<Committed, (Partition, i16)>, String> {
        let topic = |(name, partition): &&Partition| offset_fetch::request::GroupsTopics {
            name: name.into(),
            partition_indexes: vec![*partition],
            ..Default::default()
        };
        let topics = partitions.map(|partitions| partitions.iter().map(topic).collect());
        let asked = offset_fetch::request::Groups { group_id: group.into(), member_id: None, member_epoch: -1, topics };
        let request = OffsetFetchRequest { groups: vec![asked], require_stable: is_stable, ..Default::default() };
        let code = |response: &offset_fetch::OffsetFetchResponse| response.groups.first().map_or(0, |group| group.error_code);
        let (at, response) = self.ask_coordinator(group, 9, &request, code)?;
        if code(&response) != 0 {
            return Err(format!("broker {at} answers: {}", error_name(code(&response))));
        }
        let mut offsets = SortedMap::new();
        for topic in response.groups.into_iter().flat_map(|group| group.topics) {
            if let Some(refused) = topic.partitions.iter().find(|one| one.error_code != 0) {
                return Ok(Err(((topic.name.to_string(), refused.partition_index), refused.error_code)));
            }
            // Kafka answers -1 for a partition without a committed offset.
            for one in topic.partitions.into_iter().filter(|one| one.committed_offset >= 0) {
                let committed = (one.committed_offset, one.metadata.unwrap_or_default());
                offsets.insert((topic.name.to_string(), one.partition_index), committed);
            }
        }
        Ok(Ok(offsets))
    }

    /// `delete-group G`: deletes a group with its committed offsets.
    pub(super) fn delete_group(&mut self, command: &Command) -> Lines {
        let group = command.object()?;
        let request = DeleteGroupsRequest { groups_names: vec![group.into()] };
        let code = |response: &DeleteGroupsResponse| response.results.first().map_or(-1, |result| result.error_code);
        let (_, response) = self.ask_coordinator(group, 2, &request, code)?;
        Ok(vec![match code(&response) {
            0 => format!("group {group} deleted"),
            code => format!("group {group} not deleted: {}", error_name(code)),
        }])
    }

    /// `describe-group G`: its state, its protocol, its coordinator, and the partitions of its members.
    pub(super) fn describe_group(&mut self, command: &Command) -> Lines {
        let group = command.object()?;
        let request = ConsumerGroupDescribeRequest { group_ids: vec![group.into()], include_authorized_operations: false };
        let code = |response: &<ConsumerGroupDescribeRequest as Request>::Response| {
            response.groups.first().map_or(0, |group| group.error_code)
        };
        let (at, response) = self.ask_coordinator(group, 1, &request, code)?;
        let found = response.groups.into_iter().next().ok_or("an answer without the group")?;
        let (protocol, state, members) = if found.error_code == ErrorCode::GroupIdNotFound.code() {
            let request = DescribeGroupsRequest { groups: vec![group.into()], include_authorized_operations: false };
            let code = |response: &<DescribeGroupsRequest as Request>::Response| {
                response.groups.first().map_or(0, |group| group.error_code)
            };
            let (_, response) = self.ask_coordinator(group, 6, &request, code)?;
            let found = response.groups.into_iter().next().ok_or("an answer without the group")?;
            if found.error_code != 0 {
                return Ok(vec![format!("group {group}: {}", error_name(found.error_code))]);
            }
            let mut members = Vec::new();
            for member in found.members {
                let share = assigned(&member.member_assignment).map_err(|e| e.to_string())?;
                members.push((member.member_id, share.into_iter().collect()));
            }
            ("classic", found.group_state, members)
        } else {
            let members = found.members.into_iter().map(|member| {
                let topics = member.assignment.topic_partitions.into_iter();
                let share = topics.flat_map(|topic| {
                    let name = topic.topic_name.to_string();
                    topic.partitions.into_iter().map(move |partition| (name.clone(), partition))
                });
                (member.member_id, share.collect())
            });
            ("consumer", found.group_state, members.collect())
        };
        let line = |(id, mut share): (Text, Vec<Partition>)| {
            share.sort();
            self.member_line(&id, &share)
        };
        let mut lines: Vec<String> = members.into_iter().map(line).collect();
        lines.sort();
        lines.insert(0, format!("group {group}: {state}, {protocol} protocol, coordinator broker {at}"));
        Ok(lines)
    }

    /// `find-coordinator G`.
    pub(super) fn find_coordinator(&mut self, command: &Command) -> Lines {
        let (group, brokers) = (command.object()?, self.reachable());
        Ok(vec![match coordinator(self.world()?, ASKING, &brokers, &Key::from(group)) {
            Some(at) => format!("broker {at} coordinates {group}"),
            None => format!("{group} has no coordinator"),
        }])
    }

    pub(super) fn member_line(&self, id: &Text, share: &[Partition]) -> String {
        let name = self.consumers.iter().find(|consumer| consumer.had_id(id)).map_or(id.as_str(), |consumer| &consumer.name);
        format!("{name}: {}", if share.is_empty() { "no partitions".to_string() } else { names(share) })
    }

    /// Sends a request to the coordinator of a group or transactional id, again while there is none. `code` finds the error in an
    /// answer.
    pub(super) fn ask_coordinator<R: Request>(
        &mut self,
        key: impl Into<Key>,
        version: i16,
        request: &R,
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<(i32, R::Response), String> {
        let key = key.into();
        // Producers also try again while the last transaction ends.
        let passing = [
            ErrorCode::CoordinatorLoadInProgress,
            ErrorCode::CoordinatorNotAvailable,
            ErrorCode::NotCoordinator,
            ErrorCode::ConcurrentTransactions,
        ]
        .map(ErrorCode::code);
        for _ in 0..PATIENCE_MS / TICK_MS {
            let brokers = self.reachable();
            if let Some(at) = coordinator(self.world()?, ASKING, &brokers, &key)
                && let Ok(response) = self.call(at, request, version, PATIENCE_MS)
                && !passing.contains(&code(&response))
            {
                return Ok((at, response));
            }
            self.advance(TICK_MS)?;
        }
        Err(format!("{} has no coordinator after {} s", key.name(), PATIENCE_MS / 1000))
    }
}
