//! Reads the settings of the work that a broker does by itself: changes of voters, the balancer and the scrubber.

use super::Reader;
use crate::configuration::own::{BALANCER, BALANCER_RATE, SCRUB_PAUSE, SCRUB_RATE, SHRINK};
use ottla_core::broker::{Balancer, Upkeep};
use ottla_core::raft::ScrubRules;

impl Reader<'_> {
    pub(super) fn upkeep(&mut self) -> Option<Upkeep> {
        let default = Upkeep::default();
        let shrinks = self.choice(SHRINK, default.shrinks, "true or false", |text| text.parse().ok());
        let modes = [("auto", Balancer::Off), ("off", Balancer::Off), ("suggest", Balancer::Suggest), ("on", Balancer::On)];
        let mode = |text: &str| modes.iter().find(|(name, _)| *name == text).map(|(_, mode)| *mode);
        let balancer = self.choice(BALANCER, default.balancer, "auto, off, suggest or on", mode);
        let rate = self
            .choice(BALANCER_RATE, default.balancer_rate, "a number above 0", |text| text.parse().ok().filter(|rate| *rate > 0));
        Some(Upkeep { shrinks: shrinks?, balancer: balancer?, balancer_rate: rate? })
    }

    pub(super) fn scrub(&mut self) -> Option<ScrubRules> {
        let default = ScrubRules::default();
        let rate = self.choice(SCRUB_RATE, default.bytes_per_second, "a number of bytes, 0 or more", |text| text.parse().ok());
        let pause_ms = self
            .choice(SCRUB_PAUSE, default.pause_ms, "a number, 1000 or more", |text| text.parse().ok().filter(|ms| *ms >= 1000))?;
        Some(ScrubRules { bytes_per_second: rate?, first_ms: default.first_ms.min(pause_ms), pause_ms })
    }
}
