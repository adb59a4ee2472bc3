//! [`Arrivals`]: the quotas of new connections, for the broker, for each listener, and for each client address.
//!
//! A quota of R connections per second lets R connections in at once, and then one every 1/R seconds.
//! - Above the quota of the broker or a listener, the listener accepts more slowly. It closes no connection.
//! - Above the quota of its address, a connection waits up to [`ARRIVAL_DELAY_MS_MAX`]. If its turn has not come by then, the
//!   broker closes it. Other addresses do not wait for it.
//!
//! Source: KIP-612; Kafka `ConnectionQuotas`. Kafka averages the rate of new connections over ten seconds, and Ottla over one. So
//! Kafka accepts a burst of connections that is ten times as large.

use crate::limits::{ARRIVAL_ADDRESSES_MAX, ARRIVAL_DELAY_MS_MAX, ARRIVALS_DELAYED_MAX};
use core::net::IpAddr;
use ottla_core::ids::ListenerId;
use ottla_core::security::ConnectionRates;
use ottla_core::time::Instant;
use std::collections::{BTreeMap, BTreeSet};

const SECOND_US: u64 = 1_000_000;

/// The recent connections of a broker.
pub(crate) struct Arrivals {
    /// Rates with their schedules; `None` stands for all listeners together.
    listeners: BTreeMap<Option<ListenerId>, (u32, Schedule)>,
    rates: ConnectionRates,
    addresses: BTreeMap<IpAddr, Schedule>,
    /// The same entries, with the least busy one first.
    by_schedule: BTreeSet<(Schedule, IpAddr)>,
    /// Connections that wait because of their address.
    delayed: usize,
}

/// The time at which a quota is whole again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
struct Schedule(Instant);

/// The fate of a new connection under the quota of its address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Arrival {
    /// The broker serves it at once.
    Admitted,
    /// The broker serves it from then on. The caller reports the end of the wait.
    Delayed(Instant),
    /// The broker closes it then, so that the client does not come back at once. The caller reports the end of the wait.
    Doomed(Instant),
    /// The broker closes it at once, because too many connections wait.
    Refused,
}

impl Schedule {
    /// Adds a connection, and returns its turn. `None`, and no change, if that is too far away.
    fn book(&mut self, rate: u32, now: Instant) -> Option<Instant> {
        let whole = self.0.max(now).0 + SECOND_US.checked_div(rate.into())?;
        let turn = Instant(whole.saturating_sub(SECOND_US)).max(now);
        (turn <= now.plus_ms(ARRIVAL_DELAY_MS_MAX)).then(|| {
            self.0 = Instant(whole);
            turn
        })
    }
}

impl Arrivals {
    pub(crate) fn new(rate: Option<u32>, listener_rates: &BTreeMap<ListenerId, u32>) -> Arrivals {
        let rates = listener_rates.iter().map(|(listener, rate)| (Some(*listener), *rate)).chain(rate.map(|rate| (None, rate)));
        Arrivals {
            listeners: rates.map(|(listener, rate)| (listener, (rate, Schedule::default()))).collect(),
            rates: ConnectionRates::default(),
            addresses: BTreeMap::new(),
            by_schedule: BTreeSet::new(),
            delayed: 0,
        }
    }

    /// Takes over the quotas of addresses.
    pub(crate) fn learn(&mut self, rates: ConnectionRates) {
        self.rates = rates;
    }

    /// Books a connection on the quota of its address.
    pub(crate) fn of_address(&mut self, address: IpAddr, now: Instant) -> Arrival {
        let address = address.to_canonical();
        let Some(rate) = self.rates.by_address.get(&address).copied().or(self.rates.default) else { return Arrival::Admitted };
        let before = self.addresses.get(&address).copied().unwrap_or_default();
        let mut schedule = before;
        let arrival = match schedule.book(rate, now) {
            Some(turn) if turn == now => Arrival::Admitted,
            _ if self.delayed >= ARRIVALS_DELAYED_MAX => return Arrival::Refused,
            Some(turn) => Arrival::Delayed(turn),
            None => Arrival::Doomed(now.plus_ms(ARRIVAL_DELAY_MS_MAX)),
        };
        self.delayed += usize::from(arrival != Arrival::Admitted);
        self.by_schedule.remove(&(before, address));
        self.by_schedule.insert((schedule, address));
        self.addresses.insert(address, schedule);
        if self.addresses.len() > ARRIVAL_ADDRESSES_MAX
            && let Some((_, forgotten)) = self.by_schedule.pop_first()
        {
            self.addresses.remove(&forgotten);
        }
        arrival
    }

    /// A connection that was delayed or doomed waits no more.
    pub(crate) fn has_waited(&mut self) {
        self.delayed -= 1;
    }

    /// Books a connection on the quotas of the broker and the listener. Returns when the listener may accept the next one.
    pub(crate) fn of_listener(&mut self, listener: ListenerId, now: Instant) -> Instant {
        let turn = |key| {
            let (rate, schedule) = self.listeners.get_mut(&key)?;
            Some(schedule.book(*rate, now).unwrap_or(now.plus_ms(ARRIVAL_DELAY_MS_MAX)))
        };
        [None, Some(listener)].into_iter().filter_map(turn).max().unwrap_or(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Instant = Instant(5_000_000);

    fn address(number: usize) -> IpAddr {
        IpAddr::from(u32::try_from(number).expect("small").to_be_bytes())
    }

    fn limited(default: u32) -> Arrivals {
        let mut arrivals = Arrivals::new(None, &BTreeMap::new());
        arrivals.learn(ConnectionRates { by_address: [(address(0), 0)].into(), default: Some(default) });
        arrivals
    }

    #[test]
    fn a_connection_above_the_quota_of_its_address_waits_or_is_closed() {
        let mut arrivals = limited(2);
        let fates: Vec<_> = (0..5).map(|_| arrivals.of_address(address(1), NOW)).collect();
        let (soon, last) = (NOW.plus_ms(500), NOW.plus_ms(ARRIVAL_DELAY_MS_MAX));
        assert_eq!(
            fates,
            [Arrival::Admitted, Arrival::Admitted, Arrival::Delayed(soon), Arrival::Delayed(last), Arrival::Doomed(last)]
        );
        assert_eq!(arrivals.of_address(address(2), NOW), Arrival::Admitted, "each address has its own quota");
        assert_eq!(arrivals.of_address(address(1), NOW.plus_ms(1500)), Arrival::Admitted);
        let mapped = "::ffff:0.0.0.0".parse().expect("an address");
        assert_eq!(arrivals.of_address(mapped, NOW), Arrival::Doomed(last), "its quota is 0");
    }

    #[test]
    fn waiting_connections_and_addresses_are_bounded() {
        let mut arrivals = limited(1);
        assert!((0..ARRIVALS_DELAYED_MAX).all(|_| matches!(arrivals.of_address(address(0), NOW), Arrival::Doomed(_))));
        assert_eq!(arrivals.of_address(address(0), NOW), Arrival::Refused);
        (0..2).for_each(|_| arrivals.has_waited());
        (0..2).for_each(|_| _ = arrivals.of_address(address(1), NOW));
        assert!((2..ARRIVAL_ADDRESSES_MAX + 100).all(|number| arrivals.of_address(address(number), NOW) == Arrival::Admitted));
        assert_eq!((arrivals.addresses.len(), arrivals.by_schedule.len()), (ARRIVAL_ADDRESSES_MAX, ARRIVAL_ADDRESSES_MAX));
        assert!(matches!(arrivals.of_address(address(1), NOW), Arrival::Doomed(_)), "the table keeps the busiest addresses");
    }

    #[test]
    fn a_listener_slows_down_for_its_own_quota_and_for_that_of_the_broker() {
        let mut arrivals = Arrivals::new(Some(4), &BTreeMap::from([(ListenerId(0), 1)]));
        let mut wait_ms = |listener| arrivals.of_listener(ListenerId(listener), NOW).since_us(NOW) / 1000;
        assert_eq!([0, 0, 0, 1, 1, 1].map(&mut wait_ms), [0, 1000, ARRIVAL_DELAY_MS_MAX, 0, 250, 500]);
    }
}
