//! [`Modes`]: the settings that choose the schemas of types.

use ottla_connect_data::Settings;
use ottla_connect_data::envelope::{PLACEHOLDER, Placeholder};

/// The settings that choose the schemas of types.
#[derive(Clone, Debug)]
pub struct Modes {
    pub(super) decimals: Decimals,
    pub(super) times: Times,
    pub(super) binary: Binary,
    pub(super) intervals_are_text: bool,
    pub(super) hstores_are_maps: bool,
    pub(super) includes_unknown: bool,
    pub(super) money_scale: i32,
    pub(crate) placeholder: Placeholder,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Decimals {
    Precise,
    Double,
    Text,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Times {
    /// Milliseconds if the column has no more digits, or else microseconds.
    Adaptive,
    /// The same for timestamps. Times of day have microseconds.
    AdaptiveTimestamps,
    Micros,
    Connect,
    Text,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Binary {
    Bytes,
    Base64,
    Base64ForUrls,
    Hex,
}

impl Modes {
    /// Reads them.
    pub fn read(settings: &mut Settings) -> Modes {
        let decimals = [("precise", Decimals::Precise), ("double", Decimals::Double), ("string", Decimals::Text)];
        let times = [
            ("adaptive", Times::Adaptive),
            ("adaptive_time_microseconds", Times::AdaptiveTimestamps),
            ("microseconds", Times::Micros),
            ("connect", Times::Connect),
            ("isostring", Times::Text),
        ];
        let binary = [
            ("bytes", Binary::Bytes),
            ("base64", Binary::Base64),
            ("base64-url-safe", Binary::Base64ForUrls),
            ("hex", Binary::Hex),
        ];
        Modes {
            decimals: settings.choice("decimal.handling.mode", &decimals),
            times: settings.choice("time.precision.mode", &times),
            binary: settings.choice("binary.handling.mode", &binary),
            intervals_are_text: settings.choice("interval.handling.mode", &[("numeric", false), ("string", true)]),
            hstores_are_maps: settings.choice("hstore.handling.mode", &[("json", false), ("map", true)]),
            includes_unknown: settings.boolean("include.unknown.datatypes", false),
            money_scale: settings.integer("money.fraction.digits", 2, 0..=10) as i32,
            placeholder: Placeholder::new(&settings.text("unavailable.value.placeholder", PLACEHOLDER)),
        }
    }
}
