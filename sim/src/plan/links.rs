//! Plans temporary network faults: links that are cut in a pattern, lose messages, are slow, or have little bandwidth.

use super::{SECOND, index};
use crate::dice::{Draw, Stream, draw};
use ottla_plan::{End, Fault, FaultKind};

/// Adds faults of links.
pub(super) fn add(seed: u64, brokers: usize, clients: usize, heal_at: u64, faults: &mut Vec<Fault>) {
    let mut pick = draw(seed, Stream::Faults, &[5]);
    // One class of faults for each number. Append new ones, and never renumber.
    for class in 0..7_u64 {
        if pick.below(4) != 0 {
            continue;
        }
        let count = draw(seed, Stream::Faults, &[6, class]).log_between(1, 4);
        for n in 0..count {
            let mut dice = draw(seed, Stream::Faults, &[7, class, n]);
            let at = dice.between(300_000, heal_at - 300_000);
            let us = dice.log_between(20_000, 6 * SECOND);
            let node = index(&mut dice, brokers);
            let kind = match class {
                0 if brokers > 1 => FaultKind::IsolateController { us },
                1 if brokers > 2 => bridge(&mut dice, brokers, node, us),
                // With fewer brokers, each reaches all.
                2 if brokers > 4 => FaultKind::Ring { order: shuffled(&mut dice, brokers), us },
                3 if brokers > 1 => {
                    swizzle(&mut dice, brokers, at, us, faults);
                    continue;
                }
                4 if brokers > 1 => {
                    let to = (node + 1 + index(&mut dice, brokers - 1)) % brokers;
                    FaultKind::LossyLink { from: node, to, us, ppm: dice.log_between(50_000, 900_000) }
                }
                // Full bandwidth returns when the faults end, so that queued messages arrive soon.
                5 => {
                    let (from, to) = link(&mut dice, brokers, clients, node);
                    let (bytes_per_s, queue_bytes) = (dice.log_between(500, 500_000), dice.log_between(256, 64 * 1024));
                    FaultKind::NarrowLink { from, to, us: us.min(heal_at - at), bytes_per_s, queue_bytes }
                }
                6 => {
                    let (from, to) = link(&mut dice, brokers, clients, node);
                    FaultKind::SlowLink { from, to, us, extra_us: dice.log_between(10_000, 2 * SECOND) }
                }
                _ => continue,
            };
            faults.push(Fault { at, kind });
        }
    }
    faults.retain(|fault| fault.at < heal_at);
}

/// Two sides that can't reach each other, and one broker that reaches both.
fn bridge(dice: &mut Draw, brokers: usize, node: usize, us: u64) -> FaultKind {
    let order = shuffled(dice, brokers);
    let others = order.into_iter().filter(|other| *other != node);
    FaultKind::Bridge { node, side: others.take((brokers - 1) / 2).collect(), us }
}

/// Isolates some brokers one after the other and reconnects them in another order (FoundationDB's swizzle-clogging).
fn swizzle(dice: &mut Draw, brokers: usize, at: u64, us: u64, faults: &mut Vec<Fault>) {
    let step_us = dice.log_between(5_000, 300_000);
    let (out, back) = (shuffled(dice, brokers), shuffled(dice, brokers));
    let count = 1 + index(dice, brokers);
    let last_at = at + step_us * u64::try_from(count).expect("few");
    for (nth, node) in (0..).zip(out.into_iter().take(count)) {
        let returns = back.iter().position(|other| *other == node).map_or(0, |place| u64::try_from(place).expect("few"));
        let begin = at + step_us * nth;
        faults.push(Fault { at: begin, kind: FaultKind::Swizzle { node, us: last_at + us / 4 + step_us * returns - begin } });
    }
}

/// One direction between two brokers, or between a broker and a client.
fn link(dice: &mut Draw, brokers: usize, clients: usize, node: usize) -> (End, End) {
    let other = if brokers > 1 && dice.below(2) == 0 {
        End::Broker((node + 1 + index(dice, brokers - 1)) % brokers)
    } else {
        End::Client(index(dice, clients))
    };
    if dice.below(2) == 0 { (End::Broker(node), other) } else { (other, End::Broker(node)) }
}

fn shuffled(dice: &mut Draw, count: usize) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    for n in (1..count).rev() {
        order.swap(n, index(dice, n + 1));
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_reconnect_in_another_order_than_they_were_isolated() {
        let mut orders = ottla_core::sorted::SortedSet::new();
        for n in 0..50 {
            let mut faults = Vec::new();
            swizzle(&mut draw(n, Stream::Faults, &[7]), 3, 1_000_000, 400_000, &mut faults);
            let ends: Vec<u64> = faults
                .iter()
                .map(|fault| if let FaultKind::Swizzle { us, .. } = fault.kind { fault.at + us } else { 0 })
                .collect();
            assert!(ends.iter().all(|end| *end > faults.last().expect("one at least").at), "all are out at once");
            orders.insert((ends.len(), ends.is_sorted()));
        }
        assert!(orders.contains(&(3, false)) && orders.contains(&(3, true)), "{orders:?}");
    }

    #[test]
    fn a_bridge_is_on_no_side() {
        for n in 0..50 {
            let FaultKind::Bridge { node, side, .. } = bridge(&mut draw(n, Stream::Faults, &[7]), 5, 3, 1_000) else {
                panic!("a bridge");
            };
            assert!(side.len() == 2 && !side.contains(&node));
        }
    }
}
