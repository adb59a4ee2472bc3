//! [`Alarm`]: the timer that wakes a broker's main loop at its next deadline.
//!
//! The alarm keeps its timer from one round to the next. A new timer for each round would cost the runtime two system calls.

use super::{Machine, Node};
use crate::host::Host;
use crate::inbox::Fact;
use core::pin::{Pin, pin};
use futures_util::StreamExt;
use futures_util::future::{Either, select};
use ottla_core::time::Instant;

type Timer = Pin<Box<dyn Future<Output = ()>>>;

/// The running timer, and when it ends.
#[derive(Default)]
pub(super) struct Alarm(Option<(Instant, Timer)>);

impl Alarm {
    /// Waits until `at`. The caller may drop the future.
    pub(super) async fn ring_at<H: Host>(&mut self, host: &H, at: Instant) {
        loop {
            // A timer that ends too early stays: deadlines often move away again before it ends.
            self.0.take_if(|(end, _)| *end > at);
            let (end, timer) = self.0.get_or_insert_with(|| (at, Box::pin(host.sleep_until(at))));
            timer.await;
            let is_due = *end == at;
            self.0 = None;
            if is_due {
                return;
            }
        }
    }
}

impl<H: Host, M: Machine> Node<H, M> {
    /// Waits for the next fact or the next deadline.
    pub(super) async fn wait(&mut self, deadline: Option<Instant>) -> Option<Fact> {
        let Some(deadline) = deadline else { return self.inbox.0.next().await };
        match select(self.inbox.0.next(), pin!(self.alarm.ring_at(&self.host, deadline))).await {
            Either::Left((fact, _)) => fact,
            Either::Right(_) => None,
        }
    }
}
