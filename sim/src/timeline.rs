//! [`Timeline`]: writes the events and injected faults of a simulated run as JSON lines, which the console can display.
//!
//! The timeline collects each broker's events with the same code as a real broker. It changes nothing, so a run has the same
//! trace hash with and without it. Times are simulated milliseconds, whatever the brokers' own clocks say. The first line
//! describes the run:
//!
//! ```text
//! {"timeline":1,"seed":"4490","brokers":3,"end":41250}
//! ```

use crate::cluster::broker_id;
use crate::disk::CrashKind;
use crate::report::Report;
use ottla_core::Broker;
use ottla_core::input::Input;
use ottla_core::output::Output;
use ottla_core::time::{Instant, Now, WallTime};
use ottla_net::{Chronicle, Event, Recorded};

/// The events so far.
#[derive(Debug)]
pub(crate) struct Timeline {
    /// One for each broker that runs.
    chronicles: Vec<Option<Chronicle>>,
    events: Vec<(Option<usize>, Recorded)>,
}

impl Timeline {
    pub(crate) fn new(brokers: usize) -> Timeline {
        Timeline { chronicles: (0..brokers).map(|_| None).collect(), events: Vec::new() }
    }

    /// A broker has recovered its logs.
    pub(crate) fn started(&mut self, at: u64, node: usize, broker: &mut Broker) {
        let (logs, bytes) = (broker.logs().count() as u64, broker.logs().map(|(_, log)| log.bytes()).sum());
        self.tell(at, Some(node), Event::Started { version: env!("CARGO_PKG_VERSION"), logs, bytes, took_ms: 0 });
        self.chronicles[node] = Some(Chronicle::new(&slog::Logger::root(slog::Discard, slog::o!())));
        self.round(at, node, broker);
    }

    /// A round begins with these inputs.
    pub(crate) fn sees(&mut self, at: u64, node: usize, inputs: &[Input]) {
        self.watch(node, |chronicle| inputs.iter().for_each(|input| chronicle.sees(input, now(at))));
    }

    /// A round is over.
    pub(crate) fn round(&mut self, at: u64, node: usize, broker: &mut Broker) {
        self.watch(node, |chronicle| chronicle.round(broker, now(at)));
    }

    /// An output leaves a broker.
    pub(crate) fn hands_out(&mut self, node: usize, output: &Output) {
        self.watch(node, |chronicle| chronicle.hands_out(output));
        if matches!(output, Output::Stopped | Output::Halt(_)) {
            self.chronicles[node] = None;
        }
    }

    /// The process of a broker ends. That is a crash unless the broker has ended it.
    pub(crate) fn ended(&mut self, at: u64, node: usize, kind: CrashKind) {
        if self.chronicles[node].take().is_some() {
            self.tell(at, Some(node), Event::Crashed { how: if kind == CrashKind::PowerCut { "power cut" } else { "kill" } });
        }
    }

    /// An event of the simulator, about one broker or the whole cluster.
    pub(crate) fn tell(&mut self, at: u64, node: Option<usize>, event: Event) {
        self.events.push((node, Recorded { time: now(at).wall, event }));
    }

    /// The file. A broken promise is its last line.
    pub(crate) fn into_text(mut self, report: &Report) -> String {
        let end = report.failure.as_ref().map_or(report.simulated_us, |failure| failure.at);
        self.events.retain(|(_, recorded)| recorded.time <= now(end).wall);
        self.events.sort_by_key(|(_, recorded)| recorded.time);
        if let Some(failure) = &report.failure {
            self.tell(end, None, Event::PromiseBroken { check: failure.check.clone(), evidence: failure.what.clone() });
        }
        let (seed, brokers) = (report.seed, self.chronicles.len());
        let head = format!("{{\"timeline\":1,\"seed\":\"{seed}\",\"brokers\":{brokers},\"end\":{}}}\n", now(end).wall.0);
        let lines = (1..).zip(&self.events).map(|(number, (node, recorded))| recorded.line(node.map(|n| broker_id(n).0), number));
        std::iter::once(head).chain(lines).collect()
    }

    fn watch(&mut self, node: usize, look: impl FnOnce(&mut Chronicle)) {
        let Some(chronicle) = &mut self.chronicles[node] else { return };
        look(chronicle);
        // No broker's report is missing here, so the winner's report of an election is enough.
        let is_second = |event: &Event| matches!(event, Event::LeaderChanged { to, .. } if *to != broker_id(node).0);
        self.events.extend(chronicle.take().filter(|one| !is_second(&one.event)).map(|one| (Some(node), one)));
    }
}

fn now(at: u64) -> Now {
    Now { monotonic: Instant(at), wall: WallTime(i64::try_from(at / 1000).expect("runs are short")) }
}
