//! [`Zone`]: a time zone, by the names that Java's `ZoneId` takes.

use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};

use crate::Failure;

#[derive(Clone, Debug)]
pub(crate) struct Zone(TimeZone);

impl Zone {
    pub const UTC: Self = Self(TimeZone::UTC);

    /// Takes `Europe/Paris`, `Z`, `+02:00`, `+0200`, `+2` or `GMT+2`.
    pub fn new(name: &str) -> Result<Self, Failure> {
        let offset = ["UTC", "GMT", "UT"].iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
        let named = || TimeZoneDatabase::bundled().get(name).ok().map(Self);
        Self::fixed(offset).or_else(named).ok_or_else(|| Failure::is_not(name, "a time zone such as Europe/Paris or +02:00"))
    }

    pub(super) fn fixed(offset: &str) -> Option<Self> {
        if offset.eq_ignore_ascii_case("Z") {
            return Some(Self::UTC);
        }
        let digits = offset.strip_prefix(['+', '-'])?.replace(':', "");
        let is_valid = digits.len() <= 6 && digits.bytes().all(|byte| byte.is_ascii_digit());
        let packed = digits.parse::<i32>().ok().filter(|_| is_valid)? * 100i32.pow((6 - digits.len() as u32) / 2);
        let (hours, minutes, seconds) = (packed / 10_000, packed / 100 % 100, packed % 100);
        let total = (hours * 3600 + minutes * 60 + seconds) * if offset.starts_with('-') { -1 } else { 1 };
        let offset = Offset::from_seconds(total).ok().filter(|_| hours <= 18 && minutes < 60 && seconds < 60)?;
        Some(Self(TimeZone::fixed(offset)))
    }

    pub(super) fn name(&self) -> Option<&str> {
        self.0.iana_name()
    }

    pub(super) fn abbreviation(&self, utc_ms: i64) -> Option<String> {
        self.name().map(|_| self.0.to_offset_info(instant(utc_ms)).abbreviation().to_owned())
    }

    /// The reading of this zone's clocks at an instant.
    pub fn to_local(&self, utc_ms: i64) -> i64 {
        utc_ms.saturating_add(i64::from(self.0.to_offset(instant(utc_ms)).seconds()) * 1000)
    }

    /// The instant of a reading. As in Java, a reading that the clocks skip or repeat has the offset before the change.
    pub fn to_utc(&self, local_ms: i64) -> i64 {
        let offset = match self.0.to_ambiguous_timestamp(Offset::UTC.to_datetime(instant(local_ms))).offset() {
            AmbiguousOffset::Unambiguous { offset } => offset,
            AmbiguousOffset::Gap { before, .. } | AmbiguousOffset::Fold { before, .. } => before,
        };
        local_ms.saturating_sub(i64::from(offset.seconds()) * 1000)
    }
}

fn instant(ms: i64) -> Timestamp {
    Timestamp::from_second(ms.div_euclid(1000)).unwrap_or(if ms < 0 { Timestamp::MIN } else { Timestamp::MAX })
}
