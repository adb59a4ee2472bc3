//! [`Event`]: something that happened to a broker, such as a leader change. One table in this file defines each event's kind, log
//! level, fields and message. The log lines, the console's timeline and the manual's list of events all come from that table.
//! This file reads no clock and writes no file.
//!
//! A field name has the same meaning in all kinds of events. `peer` names the other broker that an event is about. The console
//! checks the fields `topic` and `group` against its user's ACLs before it shows an event. So no other field may name a topic or
//! a group, except for the free text in `detail`.

use core::fmt;
use slog::{Level, Logger};

/// The value of a field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Field<'a> {
    /// The value is unknown, or there is none.
    None,
    /// A count, an id or a duration.
    Number(i64),
    /// A name or a sentence.
    Text(&'a str),
}

/// Where an event appears.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place {
    /// In the log and on the timeline.
    Both,
    /// In the log only.
    Log,
    /// On the timeline. The log has it at debug level.
    Timeline,
    /// Only on the timeline of a simulated cluster.
    Simulator,
}

/// One row of the table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EventKind {
    /// Its name in JSON.
    pub name: &'static str,
    /// Its severity.
    pub level: Level,
    /// Where it appears.
    pub place: Place,
    /// The names of its fields.
    pub fields: &'static [&'static str],
    /// Its sentence, with fields in braces.
    pub sentence: &'static str,
}

trait AsField {
    fn field(&self) -> Field<'_>;
}

macro_rules! events {
    ($($variant:ident $name:literal $level:ident $place:ident { $($field:ident: $type:ty),* } $sentence:literal;)*) => {
        /// Something that happened. The variants have the sentences of [`EVENT_KINDS`].
        #[expect(missing_docs, reason = "the sentence explains the fields")]
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Event {
            $(#[doc = $sentence] $variant { $($field: $type),* },)*
        }

        /// All kinds of events.
        pub const EVENT_KINDS: &[EventKind] = &[$(events!(@kind $name $level $place $($field)* $sentence)),*];

        impl Event {
            /// Its row of the table.
            #[must_use]
            pub fn kind(&self) -> EventKind {
                match self {
                    $(Event::$variant { .. } => events!(@kind $name $level $place $($field)* $sentence),)*
                }
            }

            /// Its fields with their names.
            #[must_use]
            pub fn fields(&self) -> Vec<(&'static str, Field<'_>)> {
                match self {
                    $(Event::$variant { $($field),* } => vec![$((stringify!($field), $field.field())),*],)*
                }
            }
        }
    };
    (@kind $name:literal $level:ident $place:ident $($field:ident)* $sentence:literal) => {
        EventKind {
            name: $name,
            level: Level::$level,
            place: Place::$place,
            fields: &[$(stringify!($field)),*],
            sentence: $sentence,
        }
    };
}

events! {
    Started "broker_started" Info Timeline { version: &'static str, logs: u64, bytes: u64, took_ms: u64 }
        "the broker started with version {version}, and recovered {logs} logs with {bytes} bytes in {took_ms} ms";
    Ready "broker_ready" Info Both {} "the broker registered with the controller and now serves clients";
    Fenced "broker_fenced" Warning Both {}
        "the controller received no heartbeats from this broker and fenced it; the broker leads no partition until its \
         heartbeats reach the controller again";
    Unfenced "broker_unfenced" Info Both {} "the controller unfenced this broker";
    Paused "broker_paused" Warning Timeline { took_ms: u64 } "the broker's main loop did not run for {took_ms} ms";
    Stopping "broker_stopping" Info Timeline {} "shutdown: the broker has started handing over partition leadership";
    Stopped "broker_stopped" Info Both { took_ms: u64 } "shutdown: the broker has finished handing over partition leadership";
    RepliesUnread "replies_unread" Warning Log {}
        "shutdown: the broker stopped waiting for some clients to read their last responses";
    StopSyncing "stop_syncing" Info Log { seconds: u64 } "shutdown: the broker waits up to {seconds} s for its last fsyncs";
    Halted "broker_halted" Error Timeline { detail: String } "the broker can't continue: {detail}";
    PeerGone "broker_gone" Warning Timeline { peer: i32 } "the connection to broker {peer} broke";
    PeerBack "broker_back" Info Timeline { peer: i32 } "broker {peer} can be reached again";
    PeerFenced "peer_fenced" Warning Timeline { peer: i32 } "the controller fenced broker {peer}";
    PeerUnfenced "peer_unfenced" Info Timeline { peer: i32 } "the controller unfenced broker {peer}";

    ControllerChanged "controller_changed" Info Both { controller: i32 }
        "this broker has learned which node is now the active controller";
    ControllerLost "controller_lost" Warning Both {}
        "this broker knows no active controller: it can't create or change topics until there is one";
    ControllerHere "controller_here" Info Log {} "this broker is the active controller";
    ControllerLeft "controller_left" Info Log {} "this broker is no longer the active controller";

    LeaderChanged "leader_changed" Info Timeline
        { topic: String, partition: i32, epoch: i32, from: Option<i32>, to: i32, without_leader_ms: u64, cause: &'static str }
        "broker {to} leads {topic}-{partition} in epoch {epoch}, after {without_leader_ms} ms without a leader ({cause})";
    LeadersChanged "leaders_changed" Info Timeline
        { partitions: u64, from: Option<i32>, to: i32, without_leader_ms: u64, cause: &'static str }
        "broker {to} leads {partitions} more partitions, after up to {without_leader_ms} ms without a leader ({cause})";
    Leaderless "leaderless" Error Timeline { partitions: u64, without_leader_ms: u64 }
        "this broker knows no leader for {partitions} of its partitions; the longest wait so far is {without_leader_ms} ms";
    LeadersKnown "leaders_known" Info Timeline {} "this broker knows the leaders of its partitions again";
    Elections "elections" Info Log { elected_here: u64, elected_elsewhere: u64 }
        "new leaders were elected for some partitions that this broker replicates";

    IsrShrank "isr_shrank" Warning Timeline { topic: String, partition: i32, peer: i32 }
        "broker {peer} left the ISR of {topic}-{partition}";
    IsrGrew "isr_grew" Info Timeline { topic: String, partition: i32, peer: i32 }
        "broker {peer} joined the ISR of {topic}-{partition}";
    ReplicaAdded "replica_added" Info Timeline { topic: String, partition: i32, peer: i32, bytes: u64 }
        "broker {peer} has a new replica of {topic}-{partition}, and must copy {bytes} bytes from the leader";
    ReplicaCaughtUp "replica_caught_up" Info Timeline
        { topic: String, partition: i32, peer: i32, took_ms: Option<u64>, bytes_per_second: Option<u64> }
        "the replica of {topic}-{partition} on broker {peer} has caught up";
    ReplicaRemoved "replica_removed" Info Timeline { topic: String, partition: i32, peer: i32 }
        "broker {peer} no longer has a replica of {topic}-{partition}";
    ReplicaWarning "replica_warning" Warning Both { detail: String } "{detail}";
    ReplicaNote "replica_note" Info Log { detail: String } "{detail}";
    ReplicaNotesLeftOut "replica_notes_left_out" Warning Log { count: u64 }
        "the broker did not log some events of its replicas, because too many happened at once";
    Compacted "compacted" Info Log { compactions: u64, bytes_before: u64, bytes_after: u64 } "the broker compacted partitions";

    DiskSlow "disk_slow" Warning Timeline { took_ms: u64, queue: u64 }
        "the disk took {took_ms} ms to write and fsync; {queue} disk operations are queued";
    DiskSilent "disk_silent" Error Timeline { took_ms: u64, queue: u64 }
        "the disk has not finished a write for {took_ms} ms; {queue} disk operations are queued";
    DiskFull "disk_full" Warning Both {}
        "the volume of log.dirs is almost full: the broker refuses new records with KAFKA_STORAGE_ERROR until there is space";
    DiskRoom "disk_room" Info Both {} "the volume of log.dirs has space again: the broker accepts new records";
    FolderFull "folder_full" Warning Timeline { partitions: u64 }
        "the disk of a data folder is almost full; the folder holds {partitions} replicas";
    FolderRoom "folder_room" Info Timeline {} "all data folders have space again";
    FolderFailed "folder_failed" Error Timeline { partitions: u64 } "a data folder has failed: {partitions} replicas are offline";
    Damage "damage_found" Error Timeline { detail: String } "the broker stops, because its log is damaged: {detail}";
    DamageSeen "damage_seen" Warning Both { topic: String, partition: i32, path: String, position: u64 }
        "partition {topic}-{partition} is damaged at byte {position} of {path}; the broker tries to repair it";
    DamageRewritten "damage_rewritten" Warning Both { topic: String, partition: i32, path: String }
        "partition {topic}-{partition} has the damaged file {path}; the broker writes it again from its memory";
    DamageCopying "damage_copying" Warning Both { topic: String, partition: i32, path: String }
        "the broker copies partition {topic}-{partition} from its leader, because no replica can send just the damaged part of {path}";
    DamageReceived "damage_received" Warning Both { topic: String, partition: i32, path: String, peer: i32 }
        "the broker refuses a copy of partition {topic}-{partition} from broker {peer}, because {path} arrived damaged; it tries \
         again after a pause";
    DamageRepaired "damage_repaired" Info Both { topic: String, partition: i32, bytes: u64 }
        "partition {topic}-{partition} is no longer damaged on this broker";
    DamageLost "damage_lost" Error Both { topic: String, partition: i32, path: String, records: String }
        "partition {topic}-{partition} has lost {records}: no replica can repair {path}; restore that file, or run \
         `ottla damage give-up`";
    DamageGivenUp "damage_given_up" Warning Both { topic: String, partition: i32, path: String, records: String }
        "an operator gave up {records} of partition {topic}-{partition} in {path}";
    DamageKept "damage_kept" Error Both { topic: String, partition: i32, path: String, reason: String }
        "the broker can't give up the damage of partition {topic}-{partition} in {path}: {reason}";
    ScrubBegun "scrub_begun" Info Timeline { bytes: u64 } "the scrubber begins to check {bytes} bytes for damage";
    ScrubEnded "scrub_ended" Info Both { bytes: u64, count: u64 }
        "the scrubber has checked {bytes} bytes, and found {count} new damaged place(s)";
    FolderEmpty "folder_empty" Warning Both { waits_for: Option<i32>, replicas: u64 }
        "the data folder is empty, but this broker was in the cluster before, so it has lost its data; the broker is asking \
         the other replicas which Raft votes and acknowledgements it may have sent before the loss";
    RecordsLost "records_lost" Warning Both { partitions: u64 }
        "partitions whose only replica was on this broker lost all their records";
    StateRecovered "state_recovered" Info Both { replicas: u64 }
        "this broker had lost its data; all its replicas have now recovered their Raft state from other brokers";

    TopicRefused "topic_refused" Warning Both { topic: String, setting: &'static str, reason: String }
        "clients wait for topic {topic}, but the cluster has too few brokers to create it: start more brokers, or lower \
         {setting} in the configuration";
    TopicCreated "topic_created" Info Timeline
        { who: String, address: Option<String>, topic: String, partitions: i32, replication_factor: i32 }
        "{who} created topic {topic} with {partitions} partitions and replication factor {replication_factor}";
    TopicDeleted "topic_deleted" Info Timeline { who: String, address: Option<String>, topic: String }
        "{who} deleted topic {topic}";
    TopicGrown "topic_grown" Info Timeline { who: String, address: Option<String>, topic: String, old: u64, new: i32 }
        "{who} changed the partition count of topic {topic}: {old} -> {new}";
    Reassigned "partition_reassigned" Info Timeline
        { who: String, address: Option<String>, topic: String, partition: i32, old: String, new: String }
        "{who} reassigned {topic}-{partition}: {old} -> {new}";
    TopicSetting "topic_setting_changed" Info Timeline
        { who: String, address: Option<String>, topic: String, setting: String, old: Option<String>, new: Option<String> }
        "{who} changed {setting} of topic {topic}: {old} -> {new}";
    GroupSetting "group_setting_changed" Info Timeline
        { who: String, address: Option<String>, group: String, setting: String, old: Option<String>, new: Option<String> }
        "{who} changed {setting} of group {group}: {old} -> {new}";
    Setting "setting_changed" Info Timeline
        { who: String, address: Option<String>, resource: String, setting: String, old: Option<String>, new: Option<String> }
        "{who} changed {setting} of {resource}: {old} -> {new}";
    Acls "acl_changed" Info Timeline { who: String, address: Option<String>, change: String } "{who} changed ACLs: {change}";
    Users "user_changed" Info Timeline { who: String, address: Option<String>, change: String } "{who} changed users: {change}";
    Tokens "token_changed" Info Timeline { who: String, address: Option<String>, detail: String }
        "{who} changed delegation tokens: {detail}";
    Quotas "quota_changed" Info Timeline { who: String, address: Option<String>, detail: String } "{who} changed quotas: {detail}";
    Cluster "cluster_changed" Info Timeline { who: String, address: Option<String>, change: String }
        "{who} changed the cluster: {change}";
    GroupDeleted "group_deleted" Info Timeline { who: String, address: Option<String>, group: String } "{who} deleted group {group}";
    OffsetsSet "offsets_set" Info Timeline { who: String, address: Option<String>, group: String, topic: String, offsets: String }
        "{who} set offsets of group {group} for topic {topic}: {offsets}";
    OffsetsDeleted "offsets_deleted" Info Timeline { who: String, address: Option<String>, group: String, topic: String }
        "{who} deleted offsets of group {group} for topic {topic}";

    More "more" Info Timeline { count: u64, of: &'static str, peer: Option<i32> }
        "the console's timeline omits {count} more events of kind {of}, because too many came at once";
    Dropped "events_dropped" Warning Timeline { count: u64 }
        "the broker dropped {count} events of the console's timeline, because it could not write them to disk";

    Fault "fault" Warning Simulator { fault: String } "{fault}";
    Crashed "broker_crashed" Warning Simulator { how: &'static str } "the broker's process ended: {how}";
    PromiseBroken "promise_broken" Error Simulator { check: String, evidence: String }
        "the simulated cluster violated a guarantee (check {check}): {evidence}";
}

impl Event {
    /// The sentence of its kind, with the values of its fields.
    #[must_use]
    pub fn sentence(&self) -> String {
        let fields = self.fields();
        let mut parts = self.kind().sentence.split('{');
        let mut sentence = parts.next().unwrap_or_default().to_owned();
        for (name, rest) in parts.filter_map(|part| part.split_once('}')) {
            sentence.extend(fields.iter().find(|(field, _)| *field == name).map(|(_, value)| value.to_string()));
            sentence.push_str(rest);
        }
        sentence
    }

    /// Writes its line to the log.
    pub fn log(&self, log: &Logger) {
        let kind = self.kind();
        match (kind.place, kind.level) {
            (Place::Timeline | Place::Simulator, _) | (_, Level::Debug | Level::Trace) => {
                slog::debug!(log, "{}", self; Rest(self))
            }
            (_, Level::Info) => slog::info!(log, "{}", self; Rest(self)),
            (_, Level::Warning) => slog::warn!(log, "{}", self; Rest(self)),
            (_, Level::Error | Level::Critical) => slog::error!(log, "{}", self; Rest(self)),
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.sentence())
    }
}

impl EventKind {
    /// Its level in JSON.
    #[must_use]
    pub fn level_name(&self) -> &'static str {
        match self.level {
            Level::Critical | Level::Error => "error",
            Level::Warning => "warn",
            Level::Info | Level::Debug | Level::Trace => "info",
        }
    }
}

/// The fields of an event that its sentence does not have.
struct Rest<'a>(&'a Event);

impl slog::KV for Rest<'_> {
    fn serialize(&self, _: &slog::Record<'_>, out: &mut dyn slog::Serializer) -> slog::Result {
        let sentence = self.0.kind().sentence;
        let mut rest = self.0.fields().into_iter().filter(|(name, _)| !sentence.contains(&format!("{{{name}}}")));
        rest.try_for_each(|(name, value)| match value {
            Field::None => out.emit_none(name),
            Field::Number(number) => out.emit_i64(name, number),
            Field::Text(text) => out.emit_str(name, text),
        })
    }
}

impl fmt::Display for Field<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Field::None => out.write_str("(not set)"),
            Field::Number(number) => number.fmt(out),
            Field::Text(text) => out.write_str(text),
        }
    }
}

impl AsField for i32 {
    fn field(&self) -> Field<'_> {
        Field::Number((*self).into())
    }
}

impl AsField for u64 {
    fn field(&self) -> Field<'_> {
        Field::Number(i64::try_from(*self).unwrap_or(i64::MAX))
    }
}

impl AsField for String {
    fn field(&self) -> Field<'_> {
        Field::Text(self)
    }
}

impl AsField for &'static str {
    fn field(&self) -> Field<'_> {
        Field::Text(self)
    }
}

impl<T: AsField> AsField for Option<T> {
    fn field(&self) -> Field<'_> {
        self.as_ref().map_or(Field::None, AsField::field)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_own_name_and_its_sentence_names_only_its_fields() {
        for kind in EVENT_KINDS {
            assert_eq!(EVENT_KINDS.iter().filter(|other| other.name == kind.name).count(), 1, "{}", kind.name);
            for part in kind.sentence.split('{').skip(1) {
                assert!(part.split_once('}').is_some_and(|(name, _)| kind.fields.contains(&name)), "{}: {part}", kind.name);
            }
        }
    }

    #[test]
    fn a_value_with_braces_stays_as_it_is() {
        let event = Event::GroupDeleted { who: "{group}".into(), address: None, group: "{who}".into() };
        assert_eq!(event.sentence(), "{group} deleted group {who}");
    }
}
