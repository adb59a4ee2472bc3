//! [`ShareSettings`]: the settings by which a partition's leader treats the records of a share group.

use super::setting::{Kind, Setting, rw};
use super::{BrokerSettings, Values};
use crate::limits::SHARE_RECORDS_MAX;
use crate::protocol::Text;

#[doc(hidden)]
pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
#[doc(hidden)]
pub const DEAD_LETTER_COPY: &str = "errors.deadletterqueue.copy.record.enable";
/// Brokers add this setting to a change of the two above. Clients can't change it. A super user sees it by asking for it by name.
#[doc(hidden)]
pub const DEAD_LETTER_USER: &str = "ottla.dead.letter.user";
/// With this name, a super user sets the two settings as another cluster had them, even if their topic takes no letters. The value is
/// that of [`DEAD_LETTER_USER`], or empty for none. No cluster stores it.
#[doc(hidden)]
pub const DEAD_LETTER_RESTORE: &str = "ottla.dead.letter.restore";
#[doc(hidden)]
pub const TAKES_DEAD_LETTERS: &str = "errors.deadletterqueue.group.enable";

/// Settings of the broker: the default, and the bounds for a group's own value.
const LOCK_MS: [&str; 3] =
    ["group.share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms", "group.share.max.record.lock.duration.ms"];
const DELIVERIES: [&str; 3] =
    ["group.share.delivery.count.limit", "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit"];
const LOCKS: [&str; 3] = [
    "group.share.partition.max.record.locks",
    "group.share.min.partition.max.record.locks",
    "group.share.max.partition.max.record.locks",
];

/// The group settings of KIP-1191. Kafka 4.3 lacks them, so the broker describes them only for a group that sets them.
#[rustfmt::skip]
pub static DEAD_LETTER_GROUP_SETTINGS: [Setting; 2] = [
    rw(DEAD_LETTER_TOPIC, Kind::Text, "").used("The topic that gets a dead letter for each record that the share group rejects, or that reaches the delivery limit."),
    rw(DEAD_LETTER_COPY, Kind::Boolean, "false").used("A dead letter has the key, value and headers of its record. Otherwise it only names the record."),
];

/// The topic setting of KIP-1191. The broker describes it only for a topic that sets it.
pub static DEAD_LETTER_TOPIC_SETTINGS: [Setting; 1] =
    [rw(TAKES_DEAD_LETTERS, Kind::Boolean, "false").used("Share groups may use this topic for their dead letters.")];

/// The effective settings of a group.
#[derive(Clone, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct ShareSettings {
    #[doc(hidden)]
    pub lock_ms: u64,
    /// At least 1.
    #[doc(hidden)]
    pub deliveries_max: u8,
    #[doc(hidden)]
    pub locks_max: i64,
    #[doc(hidden)]
    pub may_renew: bool,
    #[doc(hidden)]
    pub reads_committed: bool,
    #[doc(hidden)]
    pub start: Start,
    #[doc(hidden)]
    pub dead_letter_topic: Option<Text>,
    #[doc(hidden)]
    pub copies_records: bool,
}

/// `share.auto.offset.reset`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub enum Start {
    Earliest,
    Latest,
    /// With the first record that is at most so many milliseconds old.
    Age(i64),
}

impl ShareSettings {
    /// `own` has the group's own values.
    #[doc(hidden)]
    pub fn of(own: &Values, broker: &BrokerSettings) -> ShareSettings {
        let text = |name: &str| own.get(name).map_or("", String::as_str);
        let number = |[name, low, high]: [&str; 3], most: i64| {
            // The operator may have narrowed the bounds since the group got its value.
            let bounded = |own: i64| Some(own.max(broker.number(low)?).min(broker.number(high)?));
            let own = text(name.trim_start_matches("group.")).parse().ok().and_then(bounded);
            own.or_else(|| broker.number(name)).unwrap_or(most).clamp(1, most)
        };
        ShareSettings {
            lock_ms: number(LOCK_MS, i32::MAX.into()).unsigned_abs(),
            deliveries_max: number(DELIVERIES, i64::MAX).try_into().unwrap_or(u8::MAX),
            locks_max: number(LOCKS, SHARE_RECORDS_MAX),
            may_renew: text("share.renew.acknowledge.enable") != "false",
            reads_committed: text("share.isolation.level") == "read_committed",
            start: Start::parse(text("share.auto.offset.reset")).unwrap_or(Start::Latest),
            dead_letter_topic: Some(text(DEAD_LETTER_TOPIC)).filter(|name| !name.is_empty()).map(Text::from),
            copies_records: text(DEAD_LETTER_COPY) == "true",
        }
    }
}

impl Start {
    pub(super) fn parse(text: &str) -> Option<Start> {
        match text {
            "earliest" => Some(Start::Earliest),
            "latest" => Some(Start::Latest),
            _ => duration_ms(&text.strip_prefix("by_duration:")?.to_ascii_uppercase()).map(Start::Age),
        }
    }
}

/// Reads a duration of the form `PnDTnHnMn.nS` (ISO 8601).
fn duration_ms(text: &str) -> Option<i64> {
    let text = text.strip_prefix('P').filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (date, time) = text.split_once('T').unwrap_or((text, ""));
    let mut total: i64 = 0;
    for (mut rest, units) in [(date, &[('D', 86_400_000)][..]), (time, &[('H', 3_600_000), ('M', 60_000), ('S', 1_000)])] {
        for (unit, unit_ms) in units {
            let Some((number, after)) = rest.split_once(*unit) else { continue };
            let (whole, fraction) = number.split_once(['.', ',']).filter(|_| *unit == 'S').unwrap_or((number, ""));
            if !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
                return None;
            }
            let ms = whole.parse::<i64>().ok()?.checked_mul(*unit_ms)?.checked_add(format!("{fraction:0<3.3}").parse().ok()?)?;
            (total, rest) = (total.checked_add(ms)?, after);
        }
        if !rest.is_empty() {
            return None;
        }
    }
    Some(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_the_form_of_iso_8601() {
        let parse = |text: &str| Start::parse(&format!("by_duration:{text}"));
        for (text, ms) in [("PT1H", 3_600_000), ("p1dt2m", 86_520_000), ("PT1.5S", 1_500), ("PT0,0019S", 1), ("P0D", 0)] {
            assert_eq!(parse(text), Some(Start::Age(ms)), "{text}");
        }
        for text in ["", "P", "PT", "1h", "-PT1H", "PT-1H", "P1M", "PT1S1H", "PT1.5H", "P1DT", "PT1.äS", "P999999999999999D"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
