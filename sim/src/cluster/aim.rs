//! Injects *aimed* faults. Such a fault waits until a broker is between two given kinds of steps, such as an fsync and a vote. It
//! then hits that broker once.
//!
//! The simulator can inject a fault right before a chosen output of a broker, such as a disk write or a message:
//! - After a crash, the broker never performs this output or a later one.
//! - A pause holds these outputs back until it ends. The disk and the network go on with the earlier ones.
//! - A network cut breaks all links of the broker. Its earlier messages still arrive, and its later ones are lost.

use super::Cluster;
use super::steps::step_of;
use crate::aim::{Moments, word};
use crate::disk::CrashKind;
use crate::network::End;
use ottla_core::output::Output;
use ottla_plan::{Blow, Step, Steps, time};

/// A fault that waits for its moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Aim {
    pub(crate) after: Steps,
    pub(crate) before: Steps,
    pub(crate) blow: Blow,
    pub(crate) kind: CrashKind,
    /// Duration of a pause or a cut, or the time until the restart.
    pub(crate) us: u64,
}

/// The aimed faults of a cluster.
#[derive(Debug, Default)]
pub(crate) struct Aims {
    /// In the order of the plan.
    waiting: Vec<Aim>,
    /// For each step, the next steps for which a fault waits. Every output needs only this one look.
    wanted: [Steps; Step::ALL.len()],
    pub(crate) moments: Moments,
}

impl Aims {
    fn update_wanted(&mut self) {
        self.wanted = Default::default();
        for aim in &self.waiting {
            for after in aim.after.iter() {
                self.wanted[after.number()].add_all(aim.before);
            }
        }
    }
}

/// The part of a broker's state that aimed faults need.
#[derive(Debug, Default)]
pub(super) struct Aimed {
    /// Its latest step. `None` after a pause: that moment has had its blow.
    pub(super) last: Option<Step>,
    /// The outputs that a pause holds back.
    pub(super) held: Vec<Output>,
    /// Until this time, its frames from before an aimed cut are on their way. The cut does not take them.
    pub(super) spared_until: u64,
    /// The end of its latest aimed cut.
    cut_until: u64,
}

impl Cluster {
    /// From now on, this fault waits for its moment.
    pub(crate) fn aim(&mut self, aim: Aim) {
        self.aims.waiting.push(aim);
        self.aims.update_wanted();
    }

    /// A broker is about to perform an output. Injects a fault that waits for this moment, and returns its blow.
    pub(super) fn hit_before(&mut self, node: usize, output: &Output) -> Option<Blow> {
        if !self.is_buggy {
            return None;
        }
        let before = step_of(output)?;
        let after = self.nodes[node].aimed.last.replace(before)?;
        self.aims.moments.occurs(after, before);
        if self.aims.wanted[after.number()].has(before) { self.hit(node, after, before) } else { None }
    }

    #[cold]
    fn hit(&mut self, node: usize, after: Step, before: Step) -> Option<Blow> {
        let place = self.aims.waiting.iter().position(|aim| aim.after.has(after) && aim.before.has(before))?;
        let Aim { blow, kind, us, .. } = self.aims.waiting.remove(place);
        self.hand_out(node);
        self.aims.update_wanted();
        self.aims.moments.hits(after, before, blow);
        self.counters.aimed += 1;
        let how = if blow == Blow::Crash && kind == CrashKind::PowerCut { "power cut" } else { word(blow) };
        let what = format!("{how} of broker {node} between {} and {} for {}", after.word(), before.word(), time::write(us));
        self.trace.fault(self.now, Some(node), what);
        match blow {
            Blow::Pause => {
                self.nodes[node].aimed.last = None;
                self.pause(node, us);
                self.round_soon(node);
            }
            Blow::Cut => self.cut_off(node, us),
            Blow::Crash => self.crash(node, kind, Some(us)),
        }
        Some(blow)
    }

    fn cut_off(&mut self, node: usize, us: u64) {
        let arrived_at = self.net.empty_at().max(self.now);
        let broker = End::Broker(node);
        for peer in (0..self.shape.brokers).filter(|peer| *peer != node).map(End::Broker) {
            self.cut(broker, peer, us);
            self.cut(peer, broker, us);
        }
        self.sever_streams(node, arrived_at);
        let aimed = &mut self.nodes[node].aimed;
        (aimed.spared_until, aimed.cut_until) = (arrived_at, aimed.cut_until.max(self.now + us));
    }

    /// Whether an aimed cut keeps the requests of clients from a broker.
    pub(super) fn is_cut_off(&self, node: usize) -> bool {
        self.now < self.nodes[node].aimed.cut_until && self.is_buggy
    }

    /// Performs the outputs that a pause has held back, if it is over. Returns whether the broker still runs.
    pub(super) fn resume(&mut self, node: usize) -> bool {
        let this = &mut self.nodes[node];
        if this.aimed.held.is_empty() || self.now < this.paused_until {
            return true;
        }
        // The broker learns of an fsync during the pause only after these outputs.
        let sync = this.aimed.last.take();
        let held = std::mem::take(&mut this.aimed.held);
        self.perform_in_order(node, held, None);
        self.hand_out(node);
        let this = &mut self.nodes[node];
        this.aimed.last = sync.or(this.aimed.last);
        this.broker.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::promises::Note;
    use crate::cluster::{Happening, broker_id};
    use crate::shape::Shape;
    use bytes::Bytes;
    use ottla_core::input::Input;
    use ottla_core::output::PeerClass;

    const LONG_US: u64 = 500_000;

    /// A cluster that has been at rest for a while, and a fault that waits for two steps of this kind.
    fn aimed(brokers: usize, step: Step, blow: Blow) -> Cluster {
        let mut cluster = Cluster::new(1, Shape::calm(brokers, 1), false);
        (0..brokers).for_each(|node| cluster.start(node));
        while cluster.now < 5_000_000 {
            cluster.step();
        }
        let steps = Steps::from_iter([step]);
        cluster.aim(Aim { after: steps, before: steps, blow, kind: CrashKind::Kill, us: LONG_US });
        cluster
    }

    /// For each arrival: whether it came only after the fault had ended.
    const OUTCOMES: [(Blow, &[bool]); 3] = [(Blow::Pause, &[false, true]), (Blow::Cut, &[false]), (Blow::Crash, &[false])];

    #[test]
    fn a_blow_falls_between_two_frames() {
        // It has one empty message of a kind that brokers ignore.
        let frame = Bytes::from_static(&[1, 0, 0, 0, 8, 0, 0, 0, 2, 200, 0, 0, 0, 0, 0, 0]);
        let output = || Output::Peer { to: broker_id(1), class: PeerClass::Control, frame: vec![frame.clone()] };
        for (blow, outcome) in OUTCOMES {
            let mut cluster = aimed(3, Step::Message, blow);
            cluster.nodes[0].aimed.last = Some(Step::Sync);
            cluster.perform_in_order(0, vec![output(), output()], None);
            let (began, mut arrivals) = (cluster.now, Vec::new());
            while cluster.now < began + 2 * LONG_US {
                let waiting = cluster.nodes[1].inbox.len();
                cluster.step();
                if matches!(cluster.nodes[1].inbox.get(waiting), Some(Input::Peer { frame: it, .. }) if *it == frame) {
                    arrivals.push(cluster.now >= began + LONG_US);
                }
            }
            assert_eq!(arrivals, outcome, "{blow:?}");
        }
    }

    #[test]
    fn a_blow_falls_between_two_replies_of_one_connection() {
        let api_versions = [0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff];
        for (blow, outcome) in OUTCOMES {
            let mut cluster = aimed(1, Step::Reply, blow);
            let connection = cluster.connect(0, 0);
            let began = cluster.now;
            cluster.send(connection, &api_versions, Note::Other);
            cluster.send(connection, &api_versions, Note::Other);
            let mut arrivals = Vec::new();
            while cluster.now < began + 2 * LONG_US {
                if let Some(Happening::Reply { .. }) = cluster.step() {
                    arrivals.push(cluster.now >= began + LONG_US);
                }
            }
            assert!(cluster.aims.moments.is_hit(Step::Reply, Step::Reply, blow));
            assert_eq!(arrivals, outcome, "{blow:?}");
        }
    }
}
