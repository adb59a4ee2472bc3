//! [`Chronicle`]: logs changes of the broker: registration, fencing, the active controller, leaders, the steps of a shutdown.
//!
//! After each round it compares the broker's state with the one before. It logs at most one line about leaders per second. Single partitions
//! appear at debug level only, [`ottla_core::limits::LEADER_CHANGES_MAX`] per round.

use crate::coordinator_chronicle::CoordinatorChronicle;
use ottla_core::Broker;
use ottla_core::broker::{CompactionTotals, Recalling, RefusedTopic, Status};
use ottla_core::input::Input;
use ottla_core::time::Instant;
use slog::{Logger, debug, info, o, warn};

/// Milliseconds between lines about leaderships.
const LEADERS_EVERY_MS: u64 = 1_000;
/// Milliseconds between lines about lost votes and acknowledgements.
const RECALLS_EVERY_MS: u64 = 10_000;

/// Milliseconds between lines about topics that can't be created.
const REFUSED_TOPICS_EVERY_MS: u64 = 60_000;

/// Milliseconds between lines about compactions.
const COMPACTIONS_EVERY_MS: u64 = 10_000;

/// The state that the log shows so far.
#[derive(Debug)]
pub(crate) struct Chronicle {
    log: Logger,
    last: Status,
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
}

impl Chronicle {
    pub(crate) fn new(log: &Logger) -> Chronicle {
        let log = log.new(o!("component" => "broker"));
        let (last, coordinators) = (Status::default(), CoordinatorChronicle::new(&log));
        Chronicle {
            log,
            last,
            told: (0, 0, Instant(0)),
            stopping: None,
            asked: None,
            refused: None,
            coordinators,
            compacted: Default::default(),
        }
    }

    /// A round is over.
    pub(crate) fn round(&mut self, broker: &mut Broker, now: Instant) {
        let status = broker.status();
        self.compare(status, now);
        // Taken at every level, so that a later debug line shows the latest changes.
        let changes = broker.take_leader_changes();
        for change in changes.listed {
            let leader = change.leader.map(|leader| leader.0);
            debug!(self.log, "leader changed"; "epoch" => change.term.0, "leader" => leader, "partition" => change.log_id);
        }
        if changes.left_out > 0 {
            debug!(self.log, "more leaders changed"; "count" => changes.left_out);
        }
        if let Some(refused) = broker.take_refused_topic() {
            self.refused_topic(&refused, now);
        }
        let notices = broker.take_notices();
        notices.warnings.iter().for_each(|sentence| warn!(self.log, "{}", sentence));
        notices.news.iter().for_each(|sentence| info!(self.log, "{}", sentence));
        if notices.left_out > 0 {
            warn!(self.log, "replicas changed too often to log each change"; "count" => notices.left_out);
        }
        self.coordinators.round(broker.take_coordinator_news(), now);
    }

    /// Logs why clients wait for a topic, for example for the offsets of their consumer groups.
    fn refused_topic(&mut self, refused: &RefusedTopic, now: Instant) {
        if self.refused.is_some_and(|at| now.since_us(at) < REFUSED_TOPICS_EVERY_MS * 1000) {
            return;
        }
        self.refused = Some(now);
        warn!(
            self.log,
            "clients wait for topic {}, but the cluster has too few brokers to create it: start more, or lower {} in the configuration",
            refused.topic, refused.setting; "reason" => &refused.message
        );
    }

    fn compare(&mut self, status: Status, now: Instant) {
        let last = std::mem::replace(&mut self.last, status);
        self.recalls(last.recalling, status.recalling, now);
        if status.is_registered && !last.is_registered {
            info!(self.log, "registered with the controller: the broker answers clients");
        }
        if status.is_registered && (status.is_fenced != last.is_fenced || !last.is_registered) {
            if status.is_fenced {
                warn!(
                    self.log,
                    "the controller fenced this broker, because it received no heartbeats; the broker leads no partition until they arrive"
                );
            } else if last.is_registered {
                info!(self.log, "the controller unfenced this broker");
            }
        }
        if status.controller != last.controller {
            match status.controller {
                Some(controller) => info!(self.log, "the cluster has an active controller"; "controller" => controller.0),
                None => {
                    warn!(self.log, "this broker knows no active controller: it can't create or change topics until there is one")
                }
            }
        }
        if status.is_controller != last.is_controller {
            let what = if status.is_controller { "this broker is" } else { "this broker is no longer" };
            info!(self.log, "{} the active controller", what);
        }
        let (before, at) = self.compacted;
        let all = status.compactions;
        if all != before && (at == Instant(0) || now.since_us(at) >= COMPACTIONS_EVERY_MS * 1000) {
            self.compacted = (all, now);
            info!(
                self.log, "the broker compacted partitions";
                "bytes_after" => all.bytes_after - before.bytes_after,
                "bytes_before" => all.bytes_before - before.bytes_before,
                "compactions" => all.count - before.count
            );
        }
        let (won, heard, at) = self.told;
        let has_news = (won, heard) != (status.elections_won, status.leader_changes);
        if has_news && (at == Instant(0) || now.since_us(at) >= LEADERS_EVERY_MS * 1000) {
            self.told = (status.elections_won, status.leader_changes, now);
            let (won, heard) = (status.elections_won - won, status.leader_changes - heard);
            info!(self.log, "partitions elected new leaders"; "elected_elsewhere" => heard - won, "elected_here" => won);
        }
    }

    /// Logs replicas that lost their votes and acknowledgements with the disk. In a new cluster, there is nothing to log.
    fn recalls(&mut self, last: Recalling, here: Recalling, now: Instant) {
        let is_due = self.asked.is_none_or(|at| now.since_us(at) >= RECALLS_EVERY_MS * 1000);
        if here.has_past && here.asking > 0 && is_due {
            self.asked = Some(now);
            let waits_for = here.waits_for.map(|broker| broker.0);
            warn!(
                self.log,
                "the data folder is empty, but the cluster knows this broker: the broker asks the other replicas which \
                 Raft votes and acknowledgements it sent before it lost its data";
                "replicas" => here.asking, "waits_for" => waits_for
            );
        }
        if here.lost > last.lost {
            warn!(self.log, "partitions with a single replica lost all records"; "partitions" => here.lost - last.lost);
        }
        if here.asking + here.below == 0 && last.asking + last.below > 0 && here.has_past {
            self.asked = None;
            info!(self.log, "all replicas on this broker recovered their lost Raft state"; "replicas" => here.recalled);
        }
    }

    /// Logs a full disk, and notes the time of the first request for a shutdown.
    pub(crate) fn sees(&mut self, input: &Input, now: Instant) {
        if let Input::DiskFull { is_full } = input {
            if *is_full {
                warn!(
                    self.log,
                    "the volume of log.dirs is almost full: the broker refuses new records with KAFKA_STORAGE_ERROR until there is space"
                );
            } else {
                info!(self.log, "the volume of log.dirs has space again: the broker accepts new records");
            }
        }
        if matches!(input, Input::Stop) && self.stopping.is_none() {
            self.stopping = Some(now);
        }
    }

    /// Logs the end of the controlled shutdown. Replies may still be on their way.
    pub(crate) fn ends(&self, now: Instant) {
        if let Some(since) = self.stopping {
            let took_ms = now.since_us(since) / 1000;
            info!(self.log, "shutdown: the broker has finished handing over partition leadership"; "took_ms" => took_ms);
        }
    }

    /// Logs whether all clients read their last replies.
    pub(crate) fn said_goodbye(&self, is_all_written: bool) {
        if !is_all_written {
            warn!(self.log, "shutdown: some clients did not read their last replies");
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use ottla_core::ids::BrokerId;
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
            self.0.lock().expect("one thread").push(format!("{} {}", record.level(), record.msg()));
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
            ["INFO registered with the controller: the broker answers clients", "INFO the cluster has an active controller"]
        );
        assert_eq!(tells(at, 1), Vec::<String>::new());
        at.is_fenced = true;
        assert!(tells(at, 1)[0].starts_with("WARN the controller fenced this broker"));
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
        assert!(tells(2, known)[0].starts_with("WARN the data folder is empty, but the cluster knows this broker"));
        assert_eq!(tells(3, Recalling { asking: 9, ..known }), Vec::<String>::new(), "not more often than every ten seconds");
        assert_eq!(tells(20_000, known).len(), 1);
        let below = Recalling { asking: 0, below: 9, ..known };
        assert_eq!(tells(20_001, below), Vec::<String>::new());
        let whole = Recalling { below: 0, recalled: 9, lost: 1, ..below };
        let lines = [
            "WARN partitions with a single replica lost all records",
            "INFO all replicas on this broker recovered their lost Raft state",
        ];
        assert_eq!(tells(20_002, whole), lines);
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
            chronicle.sees(&Input::DiskFull { is_full }, Instant(1));
        }
        said(&["WARN the volume of log.dirs is almost full", "INFO the volume of log.dirs has space", "WARN"]);
        chronicle.ends(Instant(1));
        said(&[]);
        for input in [Input::Tick, Input::Stop, Input::Stop] {
            chronicle.sees(&input, Instant(1));
        }
        chronicle.ends(Instant(2));
        chronicle.said_goodbye(true);
        chronicle.said_goodbye(false);
        said(&["INFO shutdown: the broker has finished", "WARN shutdown: some clients"]);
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
            chronicle.refused_topic(&refused, Instant(0).plus_ms(second * 1_000));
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
