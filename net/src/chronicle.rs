//! [`Chronicle`]: turns the changes of a broker into [`Event`]s for the log and the console's timeline. It covers registration,
//! fencing, the active controller, leaders, replicas, the disk, changes by clients, and the steps of a shutdown.
//!
//! After each pass of the broker's main loop, the chronicle compares the broker's state with that of the previous pass. It logs
//! the changes as events, and keeps them until the main loop takes them for the web console's timeline. The chronicle never
//! influences the broker's decisions. It logs at most one summary of leader changes per second, and names single partitions only
//! at debug level.

mod changes;
mod disk_probe;
mod healing;
mod partitions;
mod rows;

use self::disk_probe::DiskProbe;
use self::partitions::Partitions;
use self::rows::{Rows, Sort};
use crate::coordinator_chronicle::CoordinatorChronicle;
use crate::event::Event;
use crate::event_line::Recorded;
use ottla_core::Broker;
use ottla_core::broker::{CompactionTotals, Recalling, RefusedTopic, Status};
use ottla_core::disk::FolderNews;
use ottla_core::error::Fatal;
use ottla_core::ids::{BrokerId, LogId};
use ottla_core::input::Input;
use ottla_core::output::Output;
use ottla_core::time::{Instant, Now};
use slog::{Logger, o};
use std::collections::BTreeSet;

/// Milliseconds between two looks at counts and at waits.
const COUNTS_EVERY_MS: u64 = 250;
/// A broker has a round at each raft tick. So many milliseconds between two rounds are a pause.
const PAUSE_MS: u64 = 1_000;
/// Milliseconds between lines about leaderships.
const LEADERS_EVERY_MS: u64 = 1_000;
/// Milliseconds between lines about lost votes and acknowledgements.
const RECALLS_EVERY_MS: u64 = 10_000;

/// Milliseconds between lines about topics that can't be created.
const REFUSED_TOPICS_EVERY_MS: u64 = 60_000;

/// Milliseconds between lines about compactions.
const COMPACTIONS_EVERY_MS: u64 = 10_000;

/// The state that the events show so far.
#[derive(Debug)]
pub struct Chronicle {
    rows: Rows,
    last: Status,
    /// When to look at counts and waits next. `None` before the first round.
    counts_at: Option<Instant>,
    /// Counters and time of the last line about leaders.
    told: (u64, u64, Instant),
    stopping: Option<Instant>,
    /// Time of the last line about an empty data folder.
    asked: Option<Instant>,
    /// Time of the last line about a topic that can't be created.
    refused: Option<Instant>,
    coordinators: CoordinatorChronicle,
    /// Compactions and time of the last line about them.
    compacted: (CompactionTotals, Instant),
    /// The other brokers that are fenced.
    fenced: BTreeSet<BrokerId>,
    partitions: Partitions,
    disk: DiskProbe,
    is_disk_full: bool,
    is_folder_full: bool,
}

impl Chronicle {
    /// For a broker that starts.
    #[must_use]
    pub fn new(log: &Logger) -> Chronicle {
        let log = log.new(o!("component" => "broker"));
        Chronicle {
            coordinators: CoordinatorChronicle::new(&log),
            rows: Rows::new(log),
            last: Status::default(),
            counts_at: None,
            told: (0, 0, Instant(0)),
            stopping: None,
            asked: None,
            refused: None,
            compacted: Default::default(),
            fenced: BTreeSet::new(),
            partitions: Partitions::default(),
            disk: DiskProbe::default(),
            is_disk_full: false,
            is_folder_full: false,
        }
    }

    /// An input goes to the broker.
    #[inline]
    pub fn sees(&mut self, input: &Input, now: Now) {
        if !matches!(input, Input::Request { .. }) {
            self.advance(now);
            self.watch(input);
        }
    }

    /// A round is over.
    pub fn round(&mut self, broker: &mut Broker, now: Now) {
        self.advance(now);
        let status = broker.status();
        if status.is_registered && (status.broker_changes != self.last.broker_changes || !self.last.is_registered) {
            self.compare_fenced(broker);
        }
        self.compare(status, now.monotonic);
        self.take_replica_news(broker);
        if let Some(refused) = broker.take_refused_topic() {
            self.refused_topic(refused, now.monotonic);
        }
        let notices = broker.take_notices();
        notices.warnings.into_iter().for_each(|detail| self.rows.tell_or_count(Sort::Other, Event::ReplicaWarning { detail }));
        notices.news.into_iter().for_each(|detail| self.rows.tell(Event::ReplicaNote { detail }));
        if notices.left_out > 0 {
            self.rows.tell(Event::ReplicaNotesLeftOut { count: notices.left_out });
        }
        let made = broker.take_client_changes();
        made.listed.into_iter().for_each(|(author, what)| self.rows.tell_or_count(Sort::Changes, changes::event(author, what)));
        if made.left_out > 0 {
            self.rows.count("change", None, made.left_out);
        }
        self.coordinators.round(broker.take_coordinator_news(), now.monotonic);
        if self.counts_at.is_none_or(|at| at <= now.monotonic) {
            self.counts_at = Some(now.monotonic.plus_ms(COUNTS_EVERY_MS));
            self.tell_counts();
        }
    }

    /// An output of the last round leaves the broker.
    #[inline]
    pub fn hands_out(&mut self, output: &Output) {
        if let Output::Disk(operation) = output {
            self.disk.issued(operation, self.rows.now.monotonic);
        } else if let Output::Halt(fatal) = output {
            self.halts(fatal);
        } else if let Output::Stopped = output {
            self.ends();
        }
    }

    /// Takes out the events for the timeline.
    pub fn take(&mut self) -> impl Iterator<Item = Recorded> {
        self.rows.ready.drain(..)
    }

    /// Logs whether all clients read their last replies.
    pub(crate) fn said_goodbye(&mut self, is_all_written: bool) {
        if !is_all_written {
            self.rows.tell(Event::RepliesUnread {});
        }
    }

    /// Reports an event after the last round.
    pub(crate) fn tell_at(&mut self, now: Now, event: Event) {
        self.rows.now = now;
        self.rows.tell(event);
    }

    fn advance(&mut self, now: Now) {
        let took_us = now.monotonic.since_us(core::mem::replace(&mut self.rows.now, now).monotonic);
        if took_us >= PAUSE_MS * 1000 && self.counts_at.is_some() {
            self.disk.excuse(now.monotonic);
            self.rows.tell(Event::Paused { took_ms: took_us / 1000 });
        }
    }

    fn watch(&mut self, input: &Input) {
        let (now, rows) = (self.rows.now.monotonic, &mut self.rows);
        match input {
            Input::Tick
            | Input::Opened { .. }
            | Input::Closed { .. }
            | Input::Request { .. }
            | Input::Searched { .. }
            | Input::Store(_)
            | Input::Computed(_) => {}
            Input::Disk(done) => self.disk.done(done, rows),
            Input::Peer { from, .. } => self.partitions.contacts.entry(*from).or_default().heard = now,
            Input::PeerUp { peer } => {
                let contact = self.partitions.contacts.entry(*peer).or_default();
                (contact.is_up, contact.heard) = (true, now);
                if contact.gone.take().is_some() {
                    rows.tell_or_count(Sort::Other, Event::PeerBack { peer: peer.0 });
                }
            }
            Input::PeerDown { peer } => {
                if let Some(contact) = self.partitions.contacts.get_mut(peer).filter(|contact| contact.is_up) {
                    (contact.is_up, contact.gone) = (false, Some(now));
                    rows.tell_or_count(Sort::Other, Event::PeerGone { peer: peer.0 });
                }
            }
            Input::DiskFull { is_full } => {
                self.is_disk_full = *is_full;
                rows.tell(if *is_full { Event::DiskFull {} } else { Event::DiskRoom {} });
            }
            Input::Folders(FolderNews::Offline(logs)) => rows.tell(Event::FolderFailed { partitions: logs.len() as u64 }),
            Input::Folders(FolderNews::Room(_) | FolderNews::Places(_)) => {}
            Input::Folders(FolderNews::Full(logs)) => {
                let is_full = !logs.is_empty();
                if core::mem::replace(&mut self.is_folder_full, is_full) != is_full {
                    rows.tell(if is_full { Event::FolderFull { partitions: logs.len() as u64 } } else { Event::FolderRoom {} });
                }
            }
            Input::Stop => {
                if self.stopping.is_none() {
                    self.stopping = Some(now);
                    rows.tell(Event::Stopping {});
                }
            }
        }
    }

    /// Before its registration, a broker applies old commands of the controller: those are no news.
    fn compare_fenced(&mut self, broker: &Broker) {
        let fenced = broker.cluster().brokers().filter(|one| one.is_fenced).map(|one| one.registration.id);
        let before = core::mem::replace(&mut self.fenced, fenced.filter(|id| *id != broker.id()).collect());
        if self.last.is_registered {
            self.fenced.difference(&before).for_each(|peer| self.rows.tell(Event::PeerFenced { peer: peer.0 }));
            let back = before.difference(&self.fenced).filter(|peer| broker.cluster().broker(**peer).is_some());
            back.for_each(|peer| self.rows.tell(Event::PeerUnfenced { peer: peer.0 }));
        }
    }

    fn take_replica_news(&mut self, broker: &mut Broker) {
        if self.counts_at.is_none() {
            let logs = broker.logs().map(|(log_id, _)| log_id).filter(|log_id| *log_id != LogId::CONTROLLER);
            logs.for_each(|log_id| self.partitions.lose_leader(log_id, self.rows.now.monotonic));
        }
        for (log_id, change) in broker.take_replica_news().0 {
            let names = |log_id| broker.cluster().place_of(log_id).map(|(topic, number, _)| (topic.name.clone(), number));
            self.partitions.change(&mut self.rows, broker.id(), &names, log_id, change);
        }
    }

    fn tell_counts(&mut self) {
        self.partitions.tell_counts(&mut self.rows);
        self.rows.tell_counts();
        if self.is_disk_full || self.is_folder_full {
            self.disk.excuse(self.rows.now.monotonic);
        }
        self.disk.look(&mut self.rows);
    }

    /// Reports why clients wait for a topic, for example for the offsets of their consumer groups.
    fn refused_topic(&mut self, RefusedTopic { topic, setting, message }: RefusedTopic, now: Instant) {
        if self.refused.is_none_or(|at| now.since_us(at) >= REFUSED_TOPICS_EVERY_MS * 1000) {
            self.refused = Some(now);
            self.rows.tell(Event::TopicRefused { topic, setting, reason: message });
        }
    }

    fn compare(&mut self, status: Status, now: Instant) {
        let last = std::mem::replace(&mut self.last, status);
        self.recalls(last.recalling, status.recalling, now);
        let rows = &mut self.rows;
        if status.is_registered && !last.is_registered {
            rows.tell(Event::Ready {});
        }
        // A broker that stops has asked to be fenced.
        if self.stopping.is_none() && status.is_registered && (status.is_fenced != last.is_fenced || !last.is_registered) {
            if status.is_fenced {
                rows.tell(Event::Fenced {});
            } else if last.is_registered {
                rows.tell(Event::Unfenced {});
            }
        }
        if status.controller != last.controller {
            rows.tell(status.controller.map_or(Event::ControllerLost {}, |id| Event::ControllerChanged { controller: id.0 }));
        }
        if status.is_controller != last.is_controller {
            rows.tell(if status.is_controller { Event::ControllerHere {} } else { Event::ControllerLeft {} });
        }
        let (before, at) = self.compacted;
        let all = status.compactions;
        if all != before && (at == Instant(0) || now.since_us(at) >= COMPACTIONS_EVERY_MS * 1000) {
            self.compacted = (all, now);
            rows.tell(Event::Compacted {
                compactions: all.count - before.count,
                bytes_before: all.bytes_before - before.bytes_before,
                bytes_after: all.bytes_after - before.bytes_after,
            });
        }
        let (won, heard, at) = self.told;
        let has_news = (won, heard) != (status.elections_won, status.leader_changes);
        if has_news && (at == Instant(0) || now.since_us(at) >= LEADERS_EVERY_MS * 1000) {
            self.told = (status.elections_won, status.leader_changes, now);
            let (won, heard) = (status.elections_won - won, status.leader_changes - heard);
            rows.tell(Event::Elections { elected_here: won, elected_elsewhere: heard - won });
        }
    }

    /// Reports replicas that lost their votes and acknowledgements with the disk. In a new cluster, there is nothing to report.
    fn recalls(&mut self, last: Recalling, here: Recalling, now: Instant) {
        let is_due = self.asked.is_none_or(|at| now.since_us(at) >= RECALLS_EVERY_MS * 1000);
        if here.has_past && here.asking > 0 && is_due {
            self.asked = Some(now);
            self.rows.tell(Event::FolderEmpty { waits_for: here.waits_for.map(|broker| broker.0), replicas: here.asking as u64 });
        }
        if here.lost > last.lost {
            self.rows.tell(Event::RecordsLost { partitions: here.lost - last.lost });
        }
        let has_changed = last.asking + last.below > 0 || here.recalled > last.recalled;
        if here.asking + here.below == 0 && has_changed && here.has_past {
            self.asked = None;
            self.rows.tell(Event::StateRecovered { replicas: here.recalled });
        }
    }

    fn halts(&mut self, fatal: &Fatal) {
        self.tell_counts();
        self.rows.tell(match fatal {
            Fatal::Corrupt(detail) => Event::Damage { detail: detail.clone() },
            Fatal::Disk(_) | Fatal::Unusable(_) | Fatal::Unregistered => Event::Halted { detail: fatal.to_string() },
        });
    }

    /// Reports the end of the controlled shutdown. Replies may still be on their way.
    fn ends(&mut self) {
        if let Some(since) = self.stopping {
            self.tell_counts();
            self.rows.tell(Event::Stopped { took_ms: self.rows.now.monotonic.since_us(since) / 1000 });
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use slog::{Drain, OwnedKVList, Record};
    use std::sync::{Arc, Mutex};

    /// Keeps all log lines.
    #[derive(Clone, Default)]
    pub(crate) struct Memory(Arc<Mutex<Vec<String>>>);

    impl Memory {
        /// The lines since the last call.
        pub(crate) fn take(&self) -> Vec<String> {
            std::mem::take(&mut *self.0.lock().expect("one thread"))
        }
    }

    impl Drain for Memory {
        type Ok = ();
        type Err = slog::Never;
        fn log(&self, record: &Record<'_>, _: &OwnedKVList) -> Result<(), slog::Never> {
            if record.level().is_at_least(slog::Level::Info) {
                self.0.lock().expect("one thread").push(format!("{} {}", record.level(), record.msg()));
            }
            Ok(())
        }
    }

    #[test]
    fn each_change_is_logged_once() {
        let memory = Memory::default();
        let mut chronicle = Chronicle::new(&Logger::root(memory.clone(), o!()));
        let mut now = Instant(5);
        let mut tells = |status: Status, ms: u64| {
            now = now.plus_ms(ms);
            chronicle.compare(status, now);
            memory.take()
        };
        let mut at = Status { is_fenced: true, ..Status::default() };
        assert_eq!(tells(at, 0), Vec::<String>::new(), "an earlier life was fenced; this one is not registered");
        at = Status { is_registered: true, is_fenced: false, controller: Some(BrokerId(2)), ..at };
        assert_eq!(
            tells(at, 1),
            [
                "INFO the broker registered with the controller and now serves clients",
                "INFO this broker has learned which node is now the active controller"
            ]
        );
        assert_eq!(tells(at, 1), Vec::<String>::new());
        at.is_fenced = true;
        assert!(tells(at, 1)[0].starts_with("WARN the controller received no heartbeats from this broker"));
        at = Status { is_fenced: false, is_controller: true, controller: None, ..at };
        assert_eq!(
            tells(at, 1),
            [
                "INFO the controller unfenced this broker",
                "WARN this broker knows no active controller: it can't create or change topics until there is one",
                "INFO this broker is the active controller"
            ]
        );
    }

    #[test]
    fn a_lost_data_folder_is_logged_and_a_new_cluster_is_not() {
        let memory = Memory::default();
        let mut chronicle = Chronicle::new(&Logger::root(memory.clone(), o!()));
        let mut tells = |ms: u64, recalling: Recalling| {
            chronicle.compare(Status { recalling, ..Status::default() }, Instant(5).plus_ms(ms));
            memory.take()
        };
        let new = Recalling { asking: 1, waits_for: Some(BrokerId(2)), ..Recalling::default() };
        assert_eq!(tells(1, new), Vec::<String>::new());
        assert_eq!(tells(1, Recalling::default()), Vec::<String>::new(), "it was born");
        let known = Recalling { has_past: true, ..new };
        assert!(tells(2, known)[0].starts_with("WARN the data folder is empty, but this broker was in the cluster before"));
        assert_eq!(tells(3, Recalling { asking: 9, ..known }), Vec::<String>::new(), "not more often than every ten seconds");
        assert_eq!(tells(20_000, known).len(), 1);
        let below = Recalling { asking: 0, below: 9, ..known };
        assert_eq!(tells(20_001, below), Vec::<String>::new());
        let whole = Recalling { below: 0, recalled: 9, lost: 1, ..below };
        let lines = [
            "WARN partitions whose only replica was on this broker lost all their records",
            "INFO this broker had lost its data; all its replicas have now recovered their Raft state from other brokers",
        ];
        assert_eq!(tells(20_002, whole), lines);
        assert_eq!(tells(20_003, Recalling { recalled: 10, ..whole }), lines[1..], "it was too quick to be counted as waiting");
    }

    #[test]
    fn a_full_disk_is_logged_each_time_and_a_shutdown_once() {
        let memory = Memory::default();
        let mut chronicle = Chronicle::new(&Logger::root(memory.clone(), o!()));
        let said = |expected: &[&str]| {
            let lines = memory.take();
            let is_as_expected = lines.iter().zip(expected).all(|(line, beginning)| line.starts_with(beginning));
            assert!(lines.len() == expected.len() && is_as_expected, "{lines:?} instead of {expected:?}");
        };
        for is_full in [true, false, true] {
            chronicle.sees(&Input::DiskFull { is_full }, Now::default());
        }
        said(&["WARN the volume of log.dirs is almost full", "INFO the volume of log.dirs has space", "WARN"]);
        chronicle.ends();
        said(&[]);
        for input in [Input::Tick, Input::Stop, Input::Stop] {
            chronicle.sees(&input, Now::default());
        }
        chronicle.ends();
        chronicle.said_goodbye(true);
        chronicle.said_goodbye(false);
        said(&["INFO shutdown: the broker has finished", "WARN shutdown: the broker stopped waiting"]);
    }

    #[test]
    fn a_topic_that_needs_more_brokers_is_logged_once_a_minute_with_the_setting_to_change() {
        let memory = Memory::default();
        let mut chronicle = Chronicle::new(&Logger::root(memory.clone(), o!()));
        let refused = RefusedTopic {
            topic: "__consumer_offsets".to_owned(),
            setting: "offsets.topic.replication.factor",
            message: "only 1 broker".to_owned(),
        };
        for second in 1..=61 {
            chronicle.refused_topic(refused.clone(), Instant(0).plus_ms(second * 1_000));
        }
        let lines = memory.0.lock().expect("one thread");
        assert_eq!(lines.len(), 2);
        assert!(lines[0].starts_with("WARN clients wait for topic __consumer_offsets"), "{}", lines[0]);
        assert!(lines[0].contains("or lower offsets.topic.replication.factor in the configuration"), "{}", lines[0]);
    }

    #[test]
    fn leader_changes_have_one_line_a_second() {
        let memory = Memory::default();
        let mut chronicle = Chronicle::new(&Logger::root(memory.clone(), o!()));
        let mut status = Status::default();
        for ms in 1..=2_500 {
            status.leader_changes += 1;
            chronicle.compare(status, Instant(0).plus_ms(ms));
        }
        assert_eq!(memory.0.lock().expect("one thread").len(), 3);
    }
}
