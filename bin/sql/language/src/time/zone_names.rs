//! The English names of time zones, such as `BRT` and `Pacific Standard Time`. They are in `zone_names.tsv`, which names its
//! generator and its sources.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use jiff::tz::TimeZoneDatabase;

/// Bytes of the longest name.
const NAME_BYTES_MAX: usize = 80;

/// The meaning of a zone's name in a text.
pub(super) struct Meaning {
    pub region: String,
    /// Whether the name says that summer time is over.
    pub is_standard: bool,
}

/// Which of a region's names is wanted.
#[derive(Clone, Copy)]
pub(super) enum Season {
    Standard,
    Summer,
    Any,
}

fn rows(kind: &'static str) -> impl Iterator<Item = Vec<&'static str>> {
    include_str!("zone_names.tsv").lines().filter_map(move |line| Some(line.strip_prefix(kind)?.split('\t').skip(1).collect()))
}

static NAMES_OF_REGION: LazyLock<BTreeMap<&str, Vec<&str>>> =
    LazyLock::new(|| rows("write").flat_map(|row| row[0].split(' ').map(move |region| (region, row[1..].to_vec()))).collect());

/// By the name or the region in lower case. A name such as `EST` wins over the region that is spelled alike.
static MEANINGS: LazyLock<BTreeMap<Vec<u8>, Meaning>> = LazyLock::new(|| {
    let entry = |name: &str, region: &str, is_standard| {
        (name.as_bytes().to_ascii_lowercase(), Meaning { region: region.to_owned(), is_standard })
    };
    let mut meanings = BTreeMap::from(["Z", "UT"].map(|name| entry(name, name, false)));
    meanings.extend(TimeZoneDatabase::bundled().available().map(|region| entry(region.as_str(), region.as_str(), false)));
    meanings.extend(rows("read").map(|row| entry(row[0], row[1], row[2] == "standard")));
    meanings
});

/// A name of a region such as `Europe/Paris`.
pub(super) fn name_of(region: &str, season: Season, is_long: bool) -> Option<&'static str> {
    NAMES_OF_REGION.get(region)?.get(2 * season as usize + usize::from(!is_long)).copied()
}

/// The bytes and the meaning of the longest name or region that `text` begins with, without regard to case.
pub(super) fn find(text: &str) -> Option<(usize, &'static Meaning)> {
    let start = text.as_bytes()[..text.len().min(NAME_BYTES_MAX)].to_ascii_lowercase();
    (1..=start.len()).rev().find_map(|bytes| Some((bytes, MEANINGS.get(&start[..bytes])?)))
}
