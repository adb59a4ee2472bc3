//! [`ShareConsumer`]: a member of a share group (KIP-932).
//!
//! The consumer asks its leaders in turn, and never fetches ahead. It sends heartbeats only within [`ShareConsumer::poll`].
//! If the coordinator has removed it meanwhile, it joins again.

use super::consumer_member::{JOIN, LEAVE, member_id};
use super::share_session::{Acquired, ShareSession, Take, Topics};
use super::{Client, Failure, Target};
use ottla_base::protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ottla_base::protocol::{ErrorCode, Text, Uuid};
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// How long a poll waits for records, or for partitions.
const WAIT_MS: u16 = 200;
/// The errors of a member that the coordinator does not know in this epoch.
const REMOVED: [ErrorCode; 3] = [ErrorCode::UnknownMemberId, ErrorCode::FencedMemberEpoch, ErrorCode::GroupIdNotFound];

/// A share consumer. Call [`ShareConsumer::poll`] and [`ShareConsumer::commit`] in turn, always with the same client.
#[derive(Debug)]
pub struct ShareConsumer {
    group: Text,
    topics: Vec<Text>,
    id: Text,
    epoch: i32,
    heartbeat_due: Instant,
    assignment: BTreeMap<Uuid, Vec<i32>>,
    /// The first one fetches next, and the last one has fetched last.
    sessions: VecDeque<ShareSession>,
}

impl ShareConsumer {
    /// A consumer of these topics, which joins its group at the first poll. Fails if the system has no random numbers.
    pub fn new(group: &str, topics: &[&str]) -> Result<ShareConsumer, std::io::Error> {
        Ok(ShareConsumer {
            group: group.into(),
            topics: topics.iter().map(|topic| Text::from(*topic)).collect(),
            id: member_id()?,
            epoch: JOIN,
            heartbeat_due: Instant::now(),
            assignment: BTreeMap::new(),
            sessions: VecDeque::new(),
        })
    }

    /// Acquires up to `records_max` records from one leader, and gives each to `take` with its delivery count. Waits briefly if
    /// no leader has any. Commits the last poll first, unless the caller has done so.
    pub fn poll(&mut self, client: &mut Client, records_max: u16, take: &mut Take<'_>) -> Result<(), Failure> {
        self.commit(client)?;
        let acquired = client.persist(|client| self.fetch(client, records_max))?;
        self.sessions.back_mut().map_or(Ok(()), |session| session.deliver(acquired, take))
    }

    /// Sends the acknowledgements of the last poll. False: a lock has expired or a leader has changed, and records may come again.
    pub fn commit(&mut self, client: &mut Client) -> Result<bool, Failure> {
        let Some(Err(failure)) = self.sessions.back_mut().map(|session| session.acknowledge(client)) else { return Ok(true) };
        self.drop_last_session();
        if failure.may_pass() || failure.is(ErrorCode::InvalidRecordState) { Ok(false) } else { Err(failure) }
    }

    /// Commits, ends the sessions and leaves the group. Returns the result of [`ShareConsumer::commit`].
    pub fn close(mut self, client: &mut Client) -> Result<bool, Failure> {
        let committed = self.commit(client);
        // A leader also ends a session when its connection closes.
        self.sessions.drain(..).for_each(|session| drop(session.close(client)));
        if self.epoch != JOIN {
            self.epoch = LEAVE;
            client.persist(|client| self.heartbeat(client))?;
        }
        committed
    }

    fn fetch(&mut self, client: &mut Client, records_max: u16) -> Result<Acquired, Failure> {
        if self.sessions.is_empty() || Instant::now() >= self.heartbeat_due {
            self.heartbeat(client)?;
            self.find_leaders(client)?;
        }
        if self.sessions.is_empty() {
            std::thread::sleep(Duration::from_millis(WAIT_MS.into()));
        }
        for others in (0..self.sessions.len()).rev() {
            let wait_ms = if others == 0 { WAIT_MS } else { 0 };
            let fetched = self.sessions[0].fetch(client, records_max.into(), wait_ms.into());
            self.sessions.rotate_left(1);
            let acquired = fetched.inspect_err(|_| self.drop_last_session())?;
            if !acquired.is_empty() {
                return Ok(acquired);
            }
        }
        Ok(Acquired::new())
    }

    fn drop_last_session(&mut self) {
        self.sessions.pop_back();
        self.heartbeat_due = Instant::now();
    }

    fn heartbeat(&mut self, client: &mut Client) -> Result<(), Failure> {
        let request = ShareGroupHeartbeatRequest {
            group_id: self.group.clone(),
            member_id: self.id.clone(),
            member_epoch: self.epoch,
            rack_id: None,
            // With the topics, each answer has the assignment, so a lost answer does no harm.
            subscribed_topic_names: Some(self.topics.clone()),
        };
        let coordinator = client.coordinator(&self.group)?;
        let answer = client.ask(Target::Broker(coordinator), &request)?;
        if self.epoch != JOIN && REMOVED.iter().any(|code| code.code() == answer.error_code) {
            (self.epoch, self.assignment) = (JOIN, BTreeMap::new());
            return Ok(());
        }
        Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("share group {}", self.group))?;
        self.epoch = answer.member_epoch;
        self.heartbeat_due = Instant::now() + Duration::from_millis(u64::try_from(answer.heartbeat_interval_ms).unwrap_or(0));
        if let Some(assignment) = answer.assignment {
            self.assignment = assignment.topic_partitions.into_iter().map(|of| (of.topic_id, of.partitions)).collect();
        }
        Ok(())
    }

    /// Replaces the sessions whose partitions have changed. They hold no records, and their former leader may be down. So the
    /// consumer does not close them: the next session with that broker, or the end of the connection, does.
    fn find_leaders(&mut self, client: &mut Client) -> Result<(), Failure> {
        let names: Vec<&str> = self.topics.iter().map(Text::as_str).collect();
        let mut led: BTreeMap<i32, Topics> = BTreeMap::new();
        for topic in client.metadata(Some(&names))?.topics {
            let (Some(name), Some(assigned)) = (topic.name, self.assignment.get(&topic.topic_id)) else { continue };
            for partition in topic.partitions.iter().filter(|one| one.leader_id >= 0 && assigned.contains(&one.partition_index)) {
                let topics = led.entry(partition.leader_id).or_default();
                topics.entry(topic.topic_id).or_insert_with(|| (name.clone(), Vec::new())).1.push(partition.partition_index);
            }
        }
        self.sessions.retain(|session| led.get(&session.leader()) == Some(session.topics()));
        led.retain(|leader, _| self.sessions.iter().all(|session| session.leader() != *leader));
        self.sessions.extend(
            led.into_iter().map(|(leader, topics)| ShareSession::new(leader, self.group.clone(), self.id.clone(), topics)),
        );
        Ok(())
    }
}
