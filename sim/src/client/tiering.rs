//! A plain client changes the settings of tiered storage for a topic in use. No such change may cost a record, so the checks need
//! not know whether or when it takes effect.

use super::{Client, Doing, Shared};
use crate::action::Action;
use crate::check::breach::Breach;
use crate::check::promises::Note;
use crate::wire::{configs, error};
use bytes::Bytes;

/// A local limit with this value equals the topic's whole retention.
const UNLIMITED: &str = "-2";

/// The part of a log that stays on the brokers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Local {
    Bytes(u64),
    Ms(u64),
    /// Uploads pause.
    All,
}

impl Client {
    pub(super) fn tier(&mut self, shared: &Shared, topic: usize, local: Local) -> Action {
        let (bytes, ms): (String, String) = match local {
            Local::Bytes(bytes) => (bytes.to_string(), UNLIMITED.into()),
            Local::Ms(ms) => {
                self.aging.insert(topic);
                (UNLIMITED.into(), ms.to_string())
            }
            Local::All => (UNLIMITED.into(), UNLIMITED.into()),
        };
        let settings = [
            ("remote.storage.enable", "true"),
            ("remote.log.copy.disable", if local == Local::All { "true" } else { "false" }),
            ("local.retention.bytes", bytes.as_str()),
            ("local.retention.ms", ms.as_str()),
        ];
        self.configure(&shared.topics[topic].name, &settings, Doing::Tier { topic, local })
    }

    /// Removes a limit by age, which would change logs while the final checks compare them.
    pub(super) fn end_aging(&mut self, shared: &Shared) -> Option<Action> {
        let topic = *self.aging.first()?;
        Some(self.configure(&shared.topics[topic].name, &[("local.retention.ms", UNLIMITED)], Doing::EndAging { topic }))
    }

    fn configure(&mut self, topic: &str, settings: &[(&str, &str)], doing: Doing) -> Action {
        self.doing = doing;
        let frame = configs::set(configs::TOPIC, topic, settings);
        Action::Ask { broker: self.agenda.dice.index(self.brokers), frame, note: Note::Other, wait_us: 3_000_000 }
    }
}

/// Counts a change if the answer confirms it.
pub(super) fn count(shared: &mut Shared, topic: usize, local: Local, frame: Bytes) -> Result<(), Breach> {
    if configs::outcome(frame)? == error::NONE {
        shared.counters.tier_limits_changed += u64::from(local != Local::All);
        shared.counters.tiers_paused += u64::from(local == Local::All);
        shared.counters.tiers_enabled_late += u64::from(!crate::plan::is_tiered(&shared.topics[topic].configs));
    }
    Ok(())
}
