//! Chooses the records for a share fetch. The leader sends whole batches, and names the offsets in them that the member holds.
//!
//! Records that have failed often come in ever smaller portions, and alone in their last delivery. So a record that crashes its
//! consumer does not exhaust its neighbours. As in Kafka, that needs a delivery limit of at least 3.
//!
//! Source: KIP-932, KIP-1206 (acquire modes), and the answers of a real Kafka 4.3.1.

use super::read_ahead::{ReadAhead, ReadBatch};
use super::window::{Offer, Window};
use crate::config::share::ShareSettings;
use crate::limits::SHARE_RECORDS_MAX;
use crate::sorted::SortedMap;
use bytes::Bytes;

/// How much a fetch still wants, over all its partitions.
#[derive(Debug, Default)]
pub(crate) struct Demand {
    pub(crate) records: i64,
    /// With `record_limit`, a delivery may end within a batch.
    pub(crate) is_exact: bool,
    /// The preferred number of records in one acquired range.
    pub(crate) batch_size: i64,
    pub(crate) bytes_min: usize,
    pub(crate) bytes_max: usize,
    /// Bytes that it has got.
    pub(crate) bytes: usize,
}

/// The records of one partition for one fetch.
#[derive(Debug, Default)]
pub(crate) struct Delivery {
    /// By base offset.
    pub(crate) batches: SortedMap<i64, Bytes>,
    /// The end and the delivery count of each reserved range, by its first offset.
    pub(crate) ranges: SortedMap<i64, (i64, u8)>,
}

impl Demand {
    /// Whether the fetch takes no further record.
    pub(crate) fn is_met(&self) -> bool {
        self.records <= 0
    }

    /// Whether the fetch need not wait for further records.
    pub(crate) fn has_enough(&self) -> bool {
        self.is_met() || self.bytes >= self.bytes_min.max(1)
    }
}

impl Delivery {
    /// Reserves records until the demand is met, the window offers none, or the next ones are not in `read`.
    pub(crate) fn fill(&mut self, demand: &mut Demand, window: &mut Window, read: &mut ReadAhead, settings: &ShareSettings) {
        read.is_used = true;
        while !demand.is_met()
            && let Some(offer) = window.offer(settings).filter(|offer| read.offsets.contains(&offer.offsets.start))
        {
            let first = offer.offsets.start;
            let batches = read.after(first);
            let next_record = batches.first().map_or(read.offsets.end, |batch| batch.offsets.start);
            if next_record > first {
                window.skip_to(next_record);
                continue;
            }
            let portion = portion(&offer, settings);
            let wanted = if demand.is_exact { demand.records } else { demand.records.min(demand.batch_size.max(1)) };
            let enough = offer.offsets.end.min(first.saturating_add(wanted));
            // As in Kafka, the rest of a batch that a fetch or an acknowledgement has cut is a range of its own.
            let keeps_cuts = demand.is_exact || (offer.width.is_some() && portion.is_none());
            let cut = batches.first().filter(|batch| keeps_cuts && batch.offsets.start < first);
            let enough = cut.map_or(enough, |batch| enough.min(batch.offsets.end));
            let bound = if offer.width.is_some() { offer.offsets.end } else { window.start().saturating_add(SHARE_RECORDS_MAX) };
            let bound = if demand.is_exact { enough } else { bound }.min(first.saturating_add(portion.unwrap_or(i64::MAX)));
            let must_wait = portion.is_some() && demand.bytes > 0;
            let end = if must_wait { first } else { self.add_batches(demand, batches, first, enough.min(bound)).min(bound) };
            if end > first {
                self.ranges.insert(first, (end, window.reserve(&offer, end, settings)));
            }
            demand.records = if end == first || portion.is_some() { 0 } else { demand.records - (end - first) };
        }
    }

    /// Adds neighbouring batches until they reach `enough`, or no further one fits. Returns their end.
    fn add_batches(&mut self, demand: &mut Demand, batches: &[ReadBatch], first: i64, enough: i64) -> i64 {
        let mut end = first;
        for ReadBatch { offsets, bytes } in batches {
            if end >= enough || offsets.start > end {
                break;
            }
            if let crate::sorted::Entry::Vacant(place) = self.batches.entry(offsets.start) {
                // The first batch of a response may have any size (KIP-74).
                if demand.bytes > 0 && demand.bytes + bytes.len() > demand.bytes_max {
                    break;
                }
                demand.bytes += place.insert(bytes.clone()).len();
            }
            end = offsets.end;
        }
        end
    }
}

/// The most records of one delivery, if these have used up half of their deliveries.
fn portion(offer: &Offer, settings: &ShareSettings) -> Option<i64> {
    let beyond_half = offer.deliveries.checked_sub(settings.deliveries_max.div_ceil(2).max(2))?;
    let is_last = offer.deliveries >= settings.deliveries_max - 1;
    Some(if is_last { 1 } else { offer.width?.checked_shr(u32::from(beyond_half) + 1).unwrap_or(0).max(1) })
}
