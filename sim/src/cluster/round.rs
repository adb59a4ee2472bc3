//! Runs one pass of a broker's main loop (a *round*): passes it all inputs of one instant, runs the checks, and performs its
//! outputs in shuffled order. A crash may end the round between two outputs.

use super::event::Event;
use super::{Cluster, n64};
use crate::check::breach::Breach;
use crate::dice::{Stream, draw};
use crate::disk::CrashKind;
use crate::panics::catch;
use crate::report::FailureKind;
use ottla_core::Broker;
use ottla_core::disk::{DiskAction, FileName};
use ottla_core::ids::RequestNumber;
use ottla_core::input::Input;
use ottla_core::output::Output;
use ottla_plan::Blow;

impl Cluster {
    pub(super) fn input(&mut self, node: usize, input: Input, kind: u64, payload: &[u8]) {
        self.trace_input(node, kind, payload);
        if self.shells.is_some() { self.post(node, input) } else { self.take_in(node, input) }
    }

    pub(super) fn trace_input(&mut self, node: usize, kind: u64, payload: &[u8]) {
        self.trace.event(self.now, n64(node), kind);
        self.trace.bytes(payload);
    }

    /// Takes an input that is already in the trace.
    pub(super) fn take_in(&mut self, node: usize, input: Input) {
        if let Some(recorder) = &mut self.trace.recorder {
            recorder.input(node, &input, self.nodes[node].broker.as_ref());
        }
        self.nodes[node].inbox.push(input);
        self.round_soon(node);
    }

    pub(super) fn round_soon(&mut self, node: usize) {
        let this = &mut self.nodes[node];
        if std::mem::replace(&mut this.is_round_due, true) {
            return;
        }
        let mut dice = draw(self.seed, Stream::Schedule, &[n64(node), this.life, this.rounds]);
        let at = (self.now + dice.below(self.shape.round_us_max + 1)).max(this.paused_until);
        let life = this.life;
        self.schedule(at, Event::Round { node, life });
    }

    pub(super) fn round(&mut self, node: usize) {
        if !self.resume(node) {
            return;
        }
        if self.now < self.nodes[node].paused_until {
            let (at, life) = (self.nodes[node].paused_until, self.nodes[node].life);
            self.schedule(at, Event::Round { node, life });
            return;
        }
        if !self.collect_inputs(node) {
            return;
        }
        let this = &mut self.nodes[node];
        this.is_round_due = false;
        this.rounds += 1;
        self.counters.rounds += 1;
        let mut inputs = std::mem::take(&mut this.inbox);
        let asks = std::mem::take(&mut this.tally_inbox);
        let now = this.clock.now(self.now);
        let Some(broker) = this.broker.as_mut() else { return };
        let checked = &mut this.checked;
        let outputs = &mut self.outputs;
        let views = &mut this.views;
        if self.watch.seen(node).is_empty() {
            views.clear();
        }
        if let Some(recorder) = &mut self.trace.recorder {
            recorder.round_begins(node);
        }
        if let Some(timeline) = &mut self.trace.timeline {
            timeline.sees(self.now, node, &inputs);
        }
        let (sleeps, effort) = (broker.sleeps(), broker.effort());
        let result = catch(|| {
            for input in inputs.drain(..) {
                broker.step(now, input, outputs);
            }
            this.from_shards.drain(..).for_each(|results| broker.take_from_shard(now, results, outputs));
            for (connection, ask) in asks {
                broker.ask_tally(now, connection, RequestNumber(0), ask, outputs);
            }
            broker.end_round(now, outputs);
            checked.check_shard(broker, 0);
            views.look(broker);
        });
        self.counters.sleeps += broker.sleeps() - sleeps;
        let effort = broker.effort() - effort;
        if let Err(what) = result {
            self.fail(FailureKind::Safety, "panic", format!("An assertion of broker {node} failed: {what}."));
            return;
        }
        if let Some(timeline) = &mut self.trace.timeline {
            timeline.round(self.now, node, broker);
        }
        if let Some(recorder) = &mut self.trace.recorder {
            recorder.round_ended(node, broker);
        }
        this.inbox = inputs;
        self.check_views(node, 0);
        self.feed_shards(node);
        self.perform(node);
        self.hand_out(node);
        if self.nodes[node].broker.is_some() {
            self.arm_timer(node);
        }
        self.charge(node, effort);
        self.rebuild_sometimes();
        self.compare_groups_sometimes();
    }

    /// Checks the logs of a broker after a round of one of its shards.
    pub(super) fn check_views(&mut self, node: usize, shard: usize) {
        let this = &self.nodes[node];
        let Some(broker) = &this.broker else { return };
        let views = &this.views.logs;
        let verdict = self.watch.decided(views, broker.cluster()).and_then(|()| self.watch.said(node, views));
        let verdict = verdict.and_then(|()| self.watch.in_sync(self.now, (node, shard), broker, views, &self.shape));
        let verdict = verdict.and_then(|()| self.counts(node));
        self.judge(verdict);
        self.look_at_tiers(node);
    }

    /// For leaders with a new commit: checks the indexes for which they count their voters.
    fn counts(&self, node: usize) -> Result<(), Breach> {
        let Some(broker) = &self.nodes[node].broker else { return Ok(()) };
        self.watch
            .advanced
            .iter()
            .try_for_each(|(log_id, term)| self.watch.counted(node, *log_id, *term, broker.counted(*log_id)))
    }

    pub(super) fn arm_timer(&mut self, node: usize) {
        if self.shells.is_some() {
            return;
        }
        let this = &mut self.nodes[node];
        let Some(deadline) = this.broker.as_ref().and_then(Broker::next_deadline) else { return };
        if deadline.at == this.timer_for && (self.now + 2..u64::MAX).contains(&this.timer_at) {
            return;
        }
        this.timer_for = deadline.at;
        // Never at the present instant: a broker that repeats such a deadline would stop simulated time.
        let at = this.clock.when(deadline.at, self.now).max(self.now + 1);
        if at == this.timer_at {
            return;
        }
        this.timer_at = at;
        this.timer_number += 1;
        let (life, number) = (this.life, this.timer_number);
        self.schedule(at, Event::Timer { node, life, number });
    }

    /// Performs the outputs of a round in another order, and perhaps crashes before the last one.
    pub(super) fn perform(&mut self, node: usize) {
        if self.outputs.is_empty() {
            return;
        }
        let mut list = std::mem::take(&mut self.shuffled);
        list.extend(self.outputs.drain());
        let (life, rounds) = (self.nodes[node].life, self.nodes[node].rounds);
        let mut dice = draw(self.seed, Stream::Schedule, &[n64(node), life, rounds, 1]);
        self.shuffler.shuffle(&mut list, &mut dice);
        let mut crash_before = None;
        if self.is_buggy {
            let mut dice = draw(self.seed, Stream::Buggify, &[n64(node), life, rounds]);
            if dice.ppm(self.shape.crash_in_round_ppm) {
                crash_before = Some(usize::try_from(dice.below(n64(list.len()) + 1)).expect("small"));
            }
            if is_promise(&list) && dice.ppm(self.shape.crash_at_promise_ppm) {
                // The frames leave, but the disk operations do not happen. So a promise in a frame must have been durable before.
                list.sort_by_key(|output| matches!(output, Output::Disk(_)));
                crash_before = Some(list.iter().filter(|output| !matches!(output, Output::Disk(_))).count());
            }
        }
        self.perform_in_order(node, list.drain(..), crash_before);
        self.shuffled = list;
    }

    /// Performs outputs until a crash or an aimed pause comes between two of them.
    pub(super) fn perform_in_order(&mut self, node: usize, list: impl IntoIterator<Item = Output>, crash_before: Option<usize>) {
        let mut outputs = list.into_iter().enumerate();
        while let Some((done, output)) = outputs.next() {
            if crash_before == Some(done) {
                break;
            }
            match self.hit_before(node, &output) {
                None | Some(Blow::Cut) => {}
                Some(Blow::Crash) => return,
                Some(Blow::Pause) => {
                    self.nodes[node].aimed.held = std::iter::once(output).chain(outputs.map(|(_, later)| later)).collect();
                    return;
                }
            }
            if let Some(timeline) = &mut self.trace.timeline {
                timeline.hands_out(node, &output);
            }
            if self.shells.is_some() {
                self.perform_in_shell(node, output);
            } else {
                self.perform_one(node, output);
            }
            if self.nodes[node].broker.is_none() || self.failure.is_some() {
                return;
            }
        }
        if crash_before.is_some() {
            self.crash_in_round(node);
        }
    }

    pub(super) fn crash_in_round(&mut self, node: usize) {
        self.hand_out(node);
        let mut dice = draw(self.seed, Stream::Buggify, &[n64(node), self.nodes[node].life, u64::MAX]);
        let kind = if dice.below(3) == 0 { CrashKind::Kill } else { CrashKind::PowerCut };
        let down = dice.log_between(self.shape.restart_us.0, self.shape.restart_us.1);
        self.counters.crashes_in_round += 1;
        self.trace.fault(
            self.now,
            Some(node),
            format!("broker {node} crashed between two outputs ({kind:?}, back after {down} us)"),
        );
        self.crash(node, kind, Some(down));
    }
}

/// Whether a round both writes the meta log and sends a frame. There, a promise might leave before the write.
fn is_promise(list: &[Output]) -> bool {
    let writes_meta = list.iter().any(
        |output| matches!(output, Output::Disk(op) if matches!(op.action, DiskAction::Append { file: FileName::Meta(_), .. })),
    );
    writes_meta && list.iter().any(|output| matches!(output, Output::Peer { .. }))
}
