//! [`Machine`]: how the main loop holds the broker's state machine.
//!
//! A server owns its broker. The simulator lends it for each round, because its checks read all brokers between their rounds.

use core::ops::DerefMut;
use ottla_core::Broker;
use ottla_core::input::Input;
use ottla_core::output::Outputs;
use ottla_core::time::{Instant, Now};

/// The broker of a [`crate::Node`]. The node touches it only between [`Machine::begin_round`] and [`Machine::rest`].
pub trait Machine: DerefMut<Target = Broker> {
    /// Waits until a round may begin.
    fn begin_round(&mut self) -> impl Future<Output = ()>;
    /// Takes an input of this round.
    fn take_in(&mut self, now: Now, input: Input, outputs: &mut Outputs);
    /// All inputs of the round are there. Afterwards `outputs` has all its outputs.
    fn decide(&mut self, now: Now, outputs: &mut Outputs) -> impl Future<Output = ()>;
    /// The outputs are handed out. Returns when the broker needs its next round, even without an input.
    fn rest(&mut self) -> Option<Instant>;
}

impl Machine for Box<Broker> {
    async fn begin_round(&mut self) {}

    #[inline]
    fn take_in(&mut self, now: Now, input: Input, outputs: &mut Outputs) {
        self.step(now, input, outputs);
    }

    async fn decide(&mut self, now: Now, outputs: &mut Outputs) {
        self.end_round(now, outputs);
    }

    fn rest(&mut self) -> Option<Instant> {
        self.next_deadline().map(|deadline| deadline.at)
    }
}
