//! [`Zone`]: a time zone, by the names that Java's `ZoneId` takes.

use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};

use super::zone_names::{self, Season};
use crate::Failure;

const PREFIXES: [&str; 4] = ["UTC", "GMT", "UT", ""];

#[derive(Clone, Debug)]
pub(crate) struct Zone {
    pub(super) rules: TimeZone,
    /// For a fixed offset, the letters before it.
    pub(super) prefix: Option<&'static str>,
    /// Whether a reading that the clocks repeat means the second time.
    pub(super) prefers_later: bool,
}

impl Zone {
    pub const UTC: Self = Self { rules: TimeZone::UTC, prefix: Some("UTC"), prefers_later: false };
    pub const GMT: Self = Self { rules: TimeZone::UTC, prefix: Some("GMT"), prefers_later: false };

    /// Takes `Europe/Paris`, `Z`, `+02:00`, `+0200`, `+2` or `GMT+2`.
    pub fn new(name: &str) -> Result<Self, Failure> {
        let fixed = PREFIXES.into_iter().find_map(|prefix| {
            let offset = name.strip_prefix(prefix)?;
            let zone = if name == prefix && !name.is_empty() { Self::UTC } else { Self::fixed(offset)? };
            Some(Self { prefix: Some(prefix), ..zone })
        });
        let named = || Some(Self { rules: TimeZoneDatabase::bundled().get(name).ok()?, prefix: None, prefers_later: false });
        fixed.or_else(named).ok_or_else(|| Failure::is_not(name, "a time zone such as Europe/Paris or +02:00"))
    }

    /// The offset that `text` begins with, and the text after it.
    pub(super) fn read_offset(text: &str) -> Option<(Self, &str)> {
        let digits = text.bytes().skip(1).take(8).take_while(|byte| byte.is_ascii_digit() || *byte == b':').count();
        let offset = text.get(..if text.starts_with(['+', '-']) { 1 + digits } else { 1 })?.trim_end_matches(':');
        // A lost or a stray digit must not pass as another offset.
        let widths = Vec::from_iter(offset.get(1..)?.split(':').map(str::len));
        let is_whole = matches!(widths[..], [0..=2 | 4 | 6] | [1 | 2, 2] | [1 | 2, 2, 2]);
        Some((Self::fixed(offset).filter(|_| is_whole)?, &text[offset.len()..]))
    }

    /// The offset, region or name that `text` begins with, and the text after it. As in Java, a name such as `PST` means a
    /// region, and the date decides about summer time.
    pub(super) fn read(text: &str) -> Option<(Self, &str)> {
        let offset = PREFIXES.into_iter().find_map(|prefix| {
            let (start, rest) = text.split_at_checked(prefix.len())?;
            Some(rest).filter(|rest| start.eq_ignore_ascii_case(prefix) && rest.starts_with(['+', '-']))
        });
        offset.and_then(Self::read_offset).or_else(|| {
            let (bytes, meaning) = zone_names::find(text)?;
            Some((Self { prefers_later: meaning.is_standard, ..Self::new(&meaning.region).ok()? }, text.get(bytes..)?))
        })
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
        Some(Self { rules: TimeZone::fixed(offset), prefix: Some(""), prefers_later: false })
    }

    /// `Europe/Paris`, `+02:00` or `GMT+02:00`.
    pub(super) fn id(&self) -> String {
        match (self.prefix, self.offset_seconds(0)) {
            (None, _) => self.rules.iana_name().unwrap_or_default().to_owned(),
            (Some(""), 0) => "Z".to_owned(),
            (Some(prefix), 0) => prefix.to_owned(),
            (Some(prefix), seconds) => prefix.to_owned() + &offset_text(seconds),
        }
    }

    /// `CEST` or `Central European Summer Time`. A generic name holds for the whole year.
    pub(super) fn name(&self, utc_ms: i64, is_generic: bool, is_long: bool) -> String {
        let season = if self.rules.to_offset_info(instant(utc_ms)).dst().is_dst() { Season::Summer } else { Season::Standard };
        let id = self.id();
        match zone_names::name_of(&id, if is_generic { Season::Any } else { season }, is_long) {
            // For a region without a name, Java writes the offset of today. Ottla writes that of the instant.
            Some(name) if !name.starts_with("GMT+") && !name.starts_with("GMT-") => name.to_owned(),
            _ if self.prefix.is_some() => id,
            _ => format!("GMT{}", offset_text(self.offset_seconds(utc_ms))),
        }
    }

    pub(super) fn offset_seconds(&self, utc_ms: i64) -> i32 {
        self.rules.to_offset(instant(utc_ms)).seconds()
    }

    /// The reading of this zone's clocks at an instant.
    pub fn to_local(&self, utc_ms: i64) -> i64 {
        utc_ms.saturating_add(i64::from(self.offset_seconds(utc_ms)) * 1000)
    }

    /// The instant of a reading. As in Java, a reading that the clocks skip or repeat has the offset before the change.
    pub fn to_utc(&self, local_ms: i64) -> i64 {
        let offset = match self.rules.to_ambiguous_timestamp(Offset::UTC.to_datetime(instant(local_ms))).offset() {
            AmbiguousOffset::Unambiguous { offset } => offset,
            AmbiguousOffset::Fold { after, .. } if self.prefers_later => after,
            AmbiguousOffset::Gap { before, .. } | AmbiguousOffset::Fold { before, .. } => before,
        };
        local_ms.saturating_sub(i64::from(offset.seconds()) * 1000)
    }
}

/// `+02:00`, with seconds if there are any.
pub(super) fn offset_text(seconds: i32) -> String {
    let (sign, size) = (if seconds < 0 { '-' } else { '+' }, seconds.abs());
    let text = format!("{sign}{:02}:{:02}", size / 3600, size / 60 % 60);
    if size % 60 == 0 { text } else { format!("{text}:{:02}", size % 60) }
}

pub(super) fn instant(ms: i64) -> Timestamp {
    Timestamp::from_second(ms.div_euclid(1000)).unwrap_or(if ms < 0 { Timestamp::MIN } else { Timestamp::MAX })
}
