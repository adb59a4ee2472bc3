//! Advances the simulated time of a story. Time passes while a command waits, and the consumers act meanwhile.

use super::{Actor, Lines};
use crate::story::Command;
use ottla_core::protocol::Request;
use ottla_sim::story::{NoAnswer, Ticket};

/// Consumers act so often.
pub(super) const TICK_MS: u64 = 50;

impl Actor {
    /// `wait 5s`, `wait 500ms`.
    pub(super) fn wait(&mut self, command: &Command) -> Lines {
        let text = command.object()?;
        self.advance(millis(text)?)?;
        Ok(vec![format!("{text} later")])
    }

    /// Waits for an answer. The consumers act meanwhile.
    pub(super) fn receive<R: Request>(&mut self, ticket: Ticket, ms: u64) -> Result<R::Response, NoAnswer> {
        let mut left = ms;
        loop {
            let Some(world) = self.world.as_mut() else { return Err(NoAnswer::Disconnected) };
            let slice = left.min(TICK_MS);
            match world.answer::<R>(ticket, slice) {
                Err(NoAnswer::TimedOut) if left > slice => left -= slice,
                done => return done,
            }
            self.let_consumers_act();
        }
    }

    /// Lets time pass. The consumers act meanwhile.
    pub(super) fn advance(&mut self, ms: u64) -> Result<(), String> {
        let until = self.world()?.now_us() + ms * 1000;
        loop {
            let world = self.world()?;
            let left = until.saturating_sub(world.now_us()) / 1000;
            if left == 0 {
                return Ok(());
            }
            world.advance(left.min(TICK_MS));
            self.let_consumers_act();
        }
    }

    pub(super) fn let_consumers_act(&mut self) {
        let brokers = self.reachable();
        let Some(world) = self.world.as_mut() else { return };
        for consumer in &mut self.consumers {
            self.news.extend(consumer.take_part(world, &brokers));
        }
    }
}

/// `500ms` or `5s` in milliseconds.
pub(super) fn millis(text: &str) -> Result<u64, String> {
    let ms = match (text.strip_suffix("ms"), text.strip_suffix('s')) {
        (Some(ms), _) => ms.parse().ok(),
        (None, Some(s)) => s.parse::<u64>().ok().map(|s| s * 1000),
        (None, None) => None,
    };
    ms.ok_or(format!("{text} is no time; write 500ms or 5s"))
}
