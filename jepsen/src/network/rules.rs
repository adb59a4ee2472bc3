//! Decides whether the injected network faults drop, delay or pass a packet. Does not know how packets travel.

use crate::dice::Dice;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A broker's id, or [`CLIENTS`].
pub type End = u32;

/// All clients. They share one address.
pub const CLIENTS: End = 0;

/// The effect of a fault on packets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    /// No packet arrives, and neither end learns why.
    Cut,
    /// So many of a million packets are lost.
    Lose { ppm: u64 },
    /// Each packet takes this much longer.
    Delay(Duration),
    /// Packets wait for their turn. A full queue drops them.
    Narrow { bytes_per_s: u64, queue_bytes: u64 },
    /// Both ends of a connection get a reset when one of them sends.
    Reset,
}

/// The fate of one packet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    Arrives,
    ArrivesAt(Instant),
    Lost,
    Reset,
}

struct Rule {
    links: Vec<(End, End)>,
    effect: Effect,
    hits: u64,
    /// When a narrow link has sent its queue.
    idle_at: Option<Instant>,
}

/// The rules that apply, oldest first.
pub struct Rules {
    rules: BTreeMap<u64, Rule>,
    added: u64,
    dice: Dice,
}

impl Rules {
    pub fn new() -> Rules {
        Rules { rules: BTreeMap::new(), added: 0, dice: Dice::new(0) }
    }

    /// Returns the id of the rule.
    pub fn add(&mut self, links: Vec<(End, End)>, effect: Effect) -> u64 {
        self.added += 1;
        self.rules.insert(self.added, Rule { links, effect, hits: 0, idle_at: None });
        self.added
    }

    pub fn hits(&self, id: u64) -> u64 {
        self.rules.get(&id).map_or(0, |rule| rule.hits)
    }

    pub fn remove(&mut self, id: u64) {
        self.rules.remove(&id);
    }

    pub fn judge(&mut self, link: (End, End), bytes: usize, now: Instant) -> Fate {
        let (mut arrival, mut is_lost, mut is_reset) = (now, false, false);
        for rule in self.rules.values_mut().filter(|rule| rule.links.contains(&link)) {
            match rule.effect {
                Effect::Lose { ppm } if self.dice.below(1_000_000) >= ppm => continue,
                Effect::Cut | Effect::Lose { .. } => is_lost = true,
                Effect::Reset => is_reset = true,
                Effect::Delay(delay) => arrival += delay,
                Effect::Narrow { bytes_per_s, queue_bytes } => {
                    let time_of = |bytes: u64| Duration::from_micros(bytes.saturating_mul(1_000_000) / bytes_per_s.max(1));
                    let turn = rule.idle_at.map_or(now, |idle_at| idle_at.max(now));
                    if turn - now > time_of(queue_bytes) {
                        is_lost = true;
                    } else {
                        let sent = turn + time_of(bytes as u64);
                        rule.idle_at = Some(sent);
                        arrival += sent - now;
                    }
                }
            }
            rule.hits += 1;
        }
        match (is_lost, is_reset) {
            (true, _) => Fate::Lost,
            (false, true) => Fate::Reset,
            (false, false) if arrival > now => Fate::ArrivesAt(arrival),
            (false, false) => Fate::Arrives,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_hits_one_direction_until_it_is_removed() {
        let (mut rules, now) = (Rules::new(), Instant::now());
        let cut = rules.add(vec![(1, 2)], Effect::Cut);
        assert_eq!([(1, 2), (2, 1), (1, 3)].map(|link| rules.judge(link, 40, now)), [Fate::Lost, Fate::Arrives, Fate::Arrives]);
        assert_eq!(rules.hits(cut), 1);
        rules.remove(cut);
        assert_eq!(rules.judge((1, 2), 40, now), Fate::Arrives);
    }

    #[test]
    fn a_narrow_link_queues_packets_and_then_drops_them() {
        let (mut rules, now) = (Rules::new(), Instant::now());
        rules.add(vec![(1, 2)], Effect::Narrow { bytes_per_s: 1000, queue_bytes: 1500 });
        let after = |seconds| Fate::ArrivesAt(now + Duration::from_secs(seconds));
        assert_eq!([(); 3].map(|()| rules.judge((1, 2), 1000, now)), [after(1), after(2), Fate::Lost]);
    }

    #[test]
    fn a_lossy_link_loses_its_share() {
        let (mut rules, now) = (Rules::new(), Instant::now());
        let lossy = rules.add(vec![(1, 2)], Effect::Lose { ppm: 250_000 });
        let lost = (0..1000).filter(|_| rules.judge((1, 2), 40, now) == Fate::Lost).count() as u64;
        assert!((200..300).contains(&lost), "{lost}");
        assert_eq!(rules.hits(lossy), lost);
    }
}
