//! Simulates the network: it delays, loses and duplicates messages, and cuts links. The delay or loss of a message depends only
//! on the seed, the link, and the message's number on that link.
//!
//! Brokers have one connection for control messages, such as votes, and one for data. The simulated network may lose messages,
//! but keeps the order within each connection; the two connections may overtake each other. As an exception, it may deliver a
//! message a second time much later. The real network layer never does that, but Raft must survive it. The simulator cuts links
//! to clients separately from links between brokers. For a while, a single link may lose more messages than others or have little
//! bandwidth.

mod narrow;

pub(crate) use narrow::Narrow;
pub(crate) use ottla_plan::End;

use crate::dice::{Draw, Stream, draw};
use narrow::Queues;
use ottla_core::sorted::SortedMap;

/// The part of a draw's key that names one end of a link.
fn key(end: End) -> u64 {
    match end {
        End::Broker(n) => 2 * n64(n),
        End::Client(n) => 2 * n64(n) + 1,
    }
}

/// Delay and error rates of links.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NetSettings {
    /// Minimum delay of a message in microseconds.
    pub delay_us_min: u64,
    /// Maximum of the usual delay.
    pub delay_us_max: u64,
    /// Whether the usual delay has an exponential distribution instead of a uniform one. Its mean is then a quarter of the way to
    /// the maximum.
    pub is_exponential: bool,
    /// Messages out of a million with a much longer delay.
    pub late_ppm: u64,
    /// Maximum of this extra delay.
    pub late_us_max: u64,
    /// Peer frames out of a million that are lost.
    pub loss_ppm: u64,
    /// Peer frames out of a million that arrive twice.
    pub duplicate_ppm: u64,
    /// Peer frames out of a million that arrive a second time much later, after newer frames.
    pub replay_ppm: u64,
    /// Maximum delay until then.
    pub replay_us_max: u64,
    /// Peer frames out of a million that arrive with a flipped bit.
    pub flip_ppm: u64,
}

/// The fate of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Fate {
    /// Its arrival times: none, one or two.
    pub(crate) at: [Option<u64>; 2],
    /// Time of a replay, out of order.
    pub(crate) replay_at: Option<u64>,
    /// A draw for the flipped bit, if there is one.
    pub(crate) flip: Option<u64>,
}

impl NetSettings {
    /// A network without faults.
    #[must_use]
    pub fn calm() -> NetSettings {
        NetSettings {
            delay_us_min: 50,
            delay_us_max: 300,
            is_exponential: false,
            late_ppm: 0,
            late_us_max: 0,
            loss_ppm: 0,
            duplicate_ppm: 0,
            replay_ppm: 0,
            replay_us_max: 0,
            flip_ppm: 0,
        }
    }
}

/// Maximum delay of a message after the faults end, in microseconds, unless its minimum delay is higher. With a network slower
/// than the seed's election timeouts, even a healthy cluster would never have a leader.
pub(crate) const HEALED_DELAY_US_MAX: u64 = 2_000;

/// A sequence of messages that arrive in order.
pub(crate) type Lane = (End, End, u8);

/// The state of a lane.
#[derive(Clone, Copy, Debug, Default)]
struct Sent {
    /// Number of messages, including lost ones.
    count: u64,
    /// Arrival time of the last message that was not lost.
    last_arrival: u64,
}

/// The state of all links.
#[derive(Debug)]
pub(crate) struct Network {
    seed: u64,
    settings: NetSettings,
    lanes: SortedMap<Lane, Sent>,
    /// The end of each cut, by direction.
    cuts: SortedMap<(End, End), u64>,
    /// Lossy links from one broker to another: end time and lost frames out of a million.
    lossy: SortedMap<(usize, usize), (u64, u64)>,
    /// Links with little bandwidth.
    pub(crate) queues: Queues,
    /// Number of frames lost on lossy links.
    pub(crate) lost_on_link: u64,
    /// Number of lost messages.
    pub(crate) lost: u64,
    /// Number of messages that arrived twice.
    pub(crate) duplicated: u64,
    /// Number of messages that arrived again much later.
    pub(crate) replayed: u64,
}

impl Network {
    pub(crate) fn new(seed: u64, settings: NetSettings) -> Network {
        Network {
            seed,
            settings,
            lanes: SortedMap::new(),
            cuts: SortedMap::new(),
            lossy: SortedMap::new(),
            queues: Queues::default(),
            lost_on_link: 0,
            lost: 0,
            duplicated: 0,
            replayed: 0,
        }
    }

    /// Arrival time of the last message on its way.
    pub(crate) fn empty_at(&self) -> u64 {
        self.lanes.values().map(|sent| sent.last_arrival).max().unwrap_or(0)
    }

    /// Ends all faults.
    pub(crate) fn calm(&mut self) {
        self.cuts.clear();
        self.lossy.clear();
        self.queues.widen();
        self.settings.is_exponential = false;
        self.settings.loss_ppm = 0;
        self.settings.duplicate_ppm = 0;
        self.settings.late_ppm = 0;
        self.settings.replay_ppm = 0;
        self.settings.flip_ppm = 0;
        let least = self.settings.delay_us_min;
        self.settings.delay_us_max = self.settings.delay_us_max.clamp(least, HEALED_DELAY_US_MAX.max(least));
    }

    /// Cuts one direction until a time. A longer cut stays in force.
    pub(crate) fn cut(&mut self, from: End, to: End, until: u64) {
        let slot = self.cuts.entry((from, to)).or_insert(0);
        *slot = (*slot).max(until);
    }

    /// Makes the link from one broker to another lossy until a time.
    pub(crate) fn lose(&mut self, from: usize, to: usize, ppm: u64, until: u64) {
        self.lossy.insert((from, to), (until, ppm));
    }

    /// Repairs a cut link.
    pub(crate) fn mend(&mut self, from: End, to: End) {
        self.cuts.remove(&(from, to));
    }

    /// Whether this direction is cut now.
    pub(crate) fn is_cut(&self, from: End, to: End, now: u64) -> bool {
        self.cuts.get(&(from, to)).is_some_and(|until| now < *until)
    }

    /// The fate of the next frame from one broker to another, with its size in bytes.
    pub(crate) fn send_peer(&mut self, now: u64, from: usize, to: usize, class: u8, bytes: usize) -> Fate {
        let lane = (End::Broker(from), End::Broker(to), class);
        let is_cut = self.is_cut(lane.0, lane.1, now);
        let sent = self.lanes.entry(lane).or_default();
        let (at, mut dice) = sent.arrival(self.seed, &self.settings, now, lane);
        if is_cut || dice.ppm(self.settings.loss_ppm) {
            self.lost += 1;
            return Fate::default();
        }
        if let Some((_, ppm)) = self.lossy.get(&(from, to)).filter(|(until, _)| now < *until)
            && draw(self.seed, Stream::Net, &[key(lane.0), key(lane.1), u64::from(class), sent.count, 11]).ppm(*ppm)
        {
            self.lost_on_link += 1;
            return Fate::default();
        }
        let Some(queued) = self.queues.pass(now, lane.0, lane.1, n64(bytes)) else { return Fate::default() };
        let at = at.max(now + queued).max(sent.last_arrival);
        sent.last_arrival = at;
        let mut fate = Fate { at: [Some(at), None], ..Fate::default() };
        if dice.ppm(self.settings.duplicate_ppm) {
            self.duplicated += 1;
            let again = at + dice.below(2_000);
            sent.last_arrival = again;
            fate.at[1] = Some(again);
        }
        if dice.ppm(self.settings.replay_ppm) {
            self.replayed += 1;
            fate.replay_at = Some(at + dice.log_between(1_000, self.settings.replay_us_max.max(1_000)));
        }
        if dice.ppm(self.settings.flip_ppm) {
            fate.flip = Some(dice.next());
        }
        fate
    }

    /// Arrival time of the next bytes on a client connection. Single bytes are never lost: a stream is either whole or cut.
    pub(crate) fn send_stream(&mut self, now: u64, from: End, to: End, bytes: usize) -> Option<u64> {
        let lane = (from, to, 0);
        let is_cut = self.is_cut(from, to, now);
        let sent = self.lanes.entry(lane).or_default();
        let (at, _) = sent.arrival(self.seed, &self.settings, now, lane);
        if is_cut {
            return None;
        }
        let at = at.max(now + self.queues.pass(now, from, to, n64(bytes))?).max(sent.last_arrival);
        sent.last_arrival = at;
        Some(at)
    }
}

impl Sent {
    /// Arrival time of the next message if it is not lost, and the rest of its draw.
    fn arrival(&mut self, seed: u64, settings: &NetSettings, now: u64, lane: Lane) -> (u64, Draw) {
        self.count += 1;
        let mut dice = draw(seed, Stream::Net, &[key(lane.0), key(lane.1), u64::from(lane.2), self.count]);
        let mut delay = if settings.is_exponential {
            settings.delay_us_min + dice.exponential(settings.delay_us_max.saturating_sub(settings.delay_us_min) / 4)
        } else {
            dice.between(settings.delay_us_min, settings.delay_us_max)
        };
        if dice.ppm(settings.late_ppm) {
            delay += dice.log_between(1_000, settings.late_us_max.max(1_000));
        }
        ((now + delay).max(self.last_arrival), dice)
    }
}

fn n64(n: usize) -> u64 {
    u64::try_from(n).expect("small")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wild() -> NetSettings {
        NetSettings {
            delay_us_min: 10,
            delay_us_max: 50_000,
            is_exponential: false,
            late_ppm: 100_000,
            late_us_max: 1_000_000,
            loss_ppm: 100_000,
            duplicate_ppm: 100_000,
            replay_ppm: 100_000,
            replay_us_max: 60_000_000,
            flip_ppm: 100_000,
        }
    }

    #[test]
    fn messages_of_a_lane_arrive_in_order_or_not_at_all() {
        let mut net = Network::new(9, wild());
        let mut last = 0;
        for now in 0..2_000 {
            for at in net.send_peer(now * 100, 0, 1, 0, 80).at.into_iter().flatten() {
                assert!(at >= last && at >= now * 100);
                last = at;
            }
        }
        assert!(net.lost > 100 && net.duplicated > 100 && net.replayed > 100);
    }

    #[test]
    fn the_fate_of_a_message_does_not_depend_on_other_links() {
        let mut one = Network::new(9, wild());
        let mut two = Network::new(9, wild());
        for now in 0..100 {
            two.send_peer(now, 1, 0, 0, 80);
            assert_eq!(one.send_peer(now, 0, 1, 0, 80), two.send_peer(now, 0, 1, 0, 80));
        }
    }

    #[test]
    fn a_cut_has_one_direction_and_an_end() {
        let mut net = Network::new(1, NetSettings::calm());
        net.cut(End::Broker(0), End::Broker(1), 500);
        assert_eq!(net.send_peer(10, 0, 1, 0, 80), Fate::default());
        assert!(net.send_peer(10, 1, 0, 0, 80).at[0].is_some());
        assert!(net.send_peer(500, 0, 1, 0, 80).at[0].is_some());
    }

    #[test]
    fn a_lossy_link_loses_its_share_and_delays_no_other_frame() {
        let mut one = Network::new(9, NetSettings::calm());
        let mut two = Network::new(9, NetSettings::calm());
        one.lose(0, 1, 250_000, 1_000_000);
        for now in (0..2_000_000).step_by(1_000) {
            let (lossy, sure) = (one.send_peer(now, 0, 1, 0, 80), two.send_peer(now, 0, 1, 0, 80));
            assert!(lossy == sure || lossy == Fate::default() && now < 1_000_000);
            assert_eq!(one.send_peer(now, 1, 0, 0, 80), two.send_peer(now, 1, 0, 0, 80));
        }
        assert!((200..300).contains(&one.lost_on_link), "{}", one.lost_on_link);
    }

    #[test]
    fn exponential_delays_may_exceed_the_maximum_of_uniform_ones() {
        let settings = NetSettings { is_exponential: true, delay_us_min: 10, delay_us_max: 4_010, ..NetSettings::calm() };
        let mut net = Network::new(9, settings);
        let delays: Vec<u64> =
            (0..2_000).map(|n| net.send_peer(n * 1_000_000, 0, 1, 0, 80).at[0].expect("it comes") - n * 1_000_000).collect();
        assert!(delays.iter().all(|us| *us >= 10) && delays.iter().any(|us| *us > 4_010));
    }
}
