//! Stories: files in `tests/scenarios/` that a Kafka user can read, and that run on the real broker code in a simulated cluster
//! without random faults.
//!
//! A story starts with the promise that it shows: `# You may rely on: …`. Commands follow, each with its answer below it.
//! `tests/scenarios/README.md` explains the commands. `UPDATE_EXPECT=1` in the environment rewrites the answers instead of
//! comparing them.
//!
//! A story (a test script in `tests/scenarios/`) sends encoded Kafka requests, as a real client does. It never reads a broker's
//! internal state.

mod actor;
mod command;
mod consumer;
mod coordinator;
mod producer;
mod script;

pub use actor::Actor;
pub use command::Command;
pub use script::{Line, PROMISE, Script, Step};

/// Plays a script. Returns the same script with the answers that the cluster gave.
///
/// # Errors
/// An unknown command, or one that can't be carried out, with its line.
///
/// # Panics
/// When a check of the simulator finds a broken invariant.
pub fn play(script: &Script) -> Result<Script, String> {
    let mut actor = Actor::default();
    let mut played = script.clone();
    for line in &mut played.lines {
        if let Line::Step(Step { number, command, answer }) = line {
            *answer = Command::parse(command)
                .and_then(|command| actor.act(&command))
                .map_err(|e| format!("line {number}: `{command}`: {e}"))?;
        }
    }
    Ok(played)
}
