//! Ottla extends DescribeConfigs for the commands of `ottla damage`. This file has the encoding for both sides.
//!
//! A request asks for the broker setting `ottla.damage`, and its further keys are a [`DamageOrder`]. Kafka and older releases know no
//! such setting, so they change nothing and answer with an empty list. Each setting of the response is one row of a
//! [`DamageReport`]. A reader ignores unknown rows.
//!
//! ```text
//! ottla.damage   pass  pass_ended  bytes_read  bytes_total  found  bytes_repaired  left_out
//! replica        topic  partition
//! place          topic  partition  position  bytes  offset  offset_end  is_lost  is_offline  path
//! full           path of a data folder
//! crowded
//! uncompared     count
//! ```
//!
//! The documentation of a place is its refusal. The path of an object of tiered storage begins with `remote:`. If such a place is not
//! lost, a replica's store has not shown the segment, and the refusal says which.

use super::describe_configs::BROKER;
use crate::protocol::Text;
use crate::protocol::messages::describe_configs::DescribeConfigsRequest;
use crate::protocol::messages::describe_configs::request::Resources;
use crate::protocol::messages::describe_configs::response::Configs;
use core::ops::Range;
use core::str::FromStr;

const KEY: &str = "ottla.damage";
const FULL: &str = "full";
const CROWDED: &str = "crowded";
const UNCOMPARED: &str = "uncompared";
pub(crate) const REMOTE_PATH: &str = "remote:";

/// A topic and the number of one of its partitions.
pub type PartitionName = (String, i32);

/// An operator's request to one broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DamageOrder {
    /// Only the report: of one partition, or of all. Needs DESCRIBE on the cluster; the other orders need ALTER.
    List(Option<PartitionName>),
    /// Read all files now.
    Scrub,
    /// Give up this place, if the broker still lists it with these offsets. A place that was lost must still be lost.
    GiveUp(DamagedPlace),
}

/// A damaged range of a file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DamagedPlace {
    /// Its partition.
    pub partition: PartitionName,
    /// The file's path on the broker.
    pub path: String,
    /// Where the damage begins in the file.
    pub position: u64,
    /// Its size, or 0 if that is unknown.
    pub bytes: u64,
    /// The offsets of its records. Empty if it has none, or if the broker can't tell where they end.
    pub offsets: Range<i64>,
    /// Whether all other replicas lack these bytes too.
    pub is_lost: bool,
    /// Whether the whole replica is offline because of it.
    pub is_offline: bool,
    /// Why the last [`DamageOrder::GiveUp`] for this replica had no effect.
    pub refusal: Option<String>,
}

/// The damage and the scrubber of one broker.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DamageReport {
    /// The number of the scrubber's running or last pass since the broker started. 0 before the first one.
    pub pass: u64,
    /// The number of its last complete pass.
    pub pass_ended: u64,
    /// Bytes that the newest pass has read.
    pub bytes_read: u64,
    /// About how many bytes it reads in all.
    pub bytes_total: u64,
    /// Damaged places that the broker has found since it started.
    pub found: u64,
    /// Bytes that its repairs have written since then.
    pub bytes_repaired: u64,
    /// Replicas that are being checked or repaired, or have lost records.
    pub replicas: Vec<PartitionName>,
    /// The damage that the broker knows of.
    pub places: Vec<DamagedPlace>,
    /// Further places, for which the report has no room.
    pub left_out: u64,
}

/// Takes the first word off a text.
fn word<T: FromStr>(text: &mut &str) -> Option<T> {
    let (first, rest) = text.split_once(' ').unwrap_or((text, ""));
    *text = rest;
    first.parse().ok()
}

fn partition(text: &mut &str) -> Option<PartitionName> {
    word(text).zip(word(text))
}

impl DamageOrder {
    /// The request that carries it.
    #[must_use]
    pub fn request(&self) -> DescribeConfigsRequest {
        let (verb, object) = match self {
            DamageOrder::List(None) => ("list", String::new()),
            DamageOrder::List(Some((topic, number))) => ("list", format!("{topic} {number}")),
            DamageOrder::Scrub => ("scrub", String::new()),
            DamageOrder::GiveUp(place) => ("give-up", place.encode()),
        };
        let configuration_keys = Some(vec![KEY.into(), verb.into(), object.into()]);
        let resources = vec![Resources { resource_type: BROKER, resource_name: Text::default(), configuration_keys }];
        DescribeConfigsRequest { resources, ..DescribeConfigsRequest::default() }
    }

    /// `None` for an ordinary request.
    pub(crate) fn of(request: &DescribeConfigsRequest) -> Option<DamageOrder> {
        let [Resources { resource_type: BROKER, configuration_keys: Some(keys), .. }] = &request.resources[..] else {
            return None;
        };
        let [key, verb, object] = &keys[..] else { return None };
        match (key.as_str(), verb.as_str(), object.as_str()) {
            (KEY, "list", "") => Some(DamageOrder::List(None)),
            (KEY, "list", mut name) => Some(DamageOrder::List(Some(partition(&mut name)?))),
            (KEY, "scrub", "") => Some(DamageOrder::Scrub),
            (KEY, "give-up", place) => DamagedPlace::decode(place).map(DamageOrder::GiveUp),
            _ => None,
        }
    }
}

impl DamagedPlace {
    /// Whether both describe the same records at the same place.
    #[must_use]
    pub fn is_same(&self, other: &DamagedPlace) -> bool {
        (self.position, &self.offsets, &self.path) == (other.position, &other.offsets, &other.path)
    }

    /// Whether it is an object of tiered storage.
    #[must_use]
    pub fn is_remote(&self) -> bool {
        self.path.starts_with(REMOTE_PATH)
    }

    /// Whether the replicas have different whole batches there, and no majority.
    #[doc(hidden)]
    pub fn is_tie(&self) -> bool {
        self.refusal.as_deref() == Some(crate::raft::NO_MAJORITY)
    }

    /// Its offsets in words.
    #[must_use]
    pub fn records(&self) -> String {
        let Range { start, end } = self.offsets;
        match (start < end, self.is_offline) {
            (true, _) => format!("offsets {start} to {}", end - 1),
            (false, true) => format!("an unknown number of records from offset {start} on"),
            (false, false) => format!("bytes at offset {start}"),
        }
    }

    fn encode(&self) -> String {
        let DamagedPlace { partition: (topic, number), path, position, bytes, offsets, is_lost, is_offline, refusal: _ } = self;
        format!("{topic} {number} {position} {bytes} {} {} {is_lost} {is_offline} {path}", offsets.start, offsets.end)
    }

    fn decode(mut text: &str) -> Option<DamagedPlace> {
        let text = &mut text;
        Some(DamagedPlace {
            partition: partition(text)?,
            position: word(text)?,
            bytes: word(text)?,
            offsets: word(text)?..word(text)?,
            is_lost: word(text)?,
            is_offline: word(text)?,
            path: (*text).to_owned(),
            refusal: None,
        })
    }
}

impl DamageReport {
    pub(crate) fn encode(&self) -> Vec<Configs> {
        let DamageReport { pass, pass_ended, bytes_read, bytes_total, found, bytes_repaired, replicas, places, left_out } = self;
        let row = |name: &str, value: String, refusal: Option<&str>| Configs {
            name: name.into(),
            value: Some(value.into()),
            documentation: refusal.map(Text::from),
            ..Configs::default()
        };
        let figures = format!("{pass} {pass_ended} {bytes_read} {bytes_total} {found} {bytes_repaired} {left_out}");
        let replicas = replicas.iter().map(|(topic, number)| row("replica", format!("{topic} {number}"), None));
        let places = places.iter().map(|place| row("place", place.encode(), place.refusal.as_deref()));
        [row(KEY, figures, None)].into_iter().chain(replicas).chain(places).collect()
    }

    /// Reads the settings of a response. `None` if the broker has not understood the order.
    #[must_use]
    pub fn decode(rows: &[Configs]) -> Option<DamageReport> {
        let named = |name: &'static str| rows.iter().filter(move |row| row.name.as_str() == name);
        let place = |row: &Configs| {
            let refusal = row.documentation.as_deref().filter(|why| !why.is_empty()).map(str::to_owned);
            Some(DamagedPlace { refusal, ..DamagedPlace::decode(row.value.as_deref()?)? })
        };
        let figures = &mut named(KEY).next()?.value.as_deref()?;
        Some(DamageReport {
            pass: word(figures)?,
            pass_ended: word(figures)?,
            bytes_read: word(figures)?,
            bytes_total: word(figures)?,
            found: word(figures)?,
            bytes_repaired: word(figures)?,
            left_out: word(figures)?,
            replicas: named("replica").map(|row| partition(&mut row.value.as_deref()?)).collect::<Option<_>>()?,
            places: named("place").map(place).collect::<Option<_>>()?,
        })
    }
}

/// The row for a data folder that takes no records.
pub(crate) fn full_folder_row(path: &str) -> Configs {
    Configs { name: FULL.into(), value: Some(path.into()), ..Configs::default() }
}

/// The data folders that take no records, from the settings of a response.
#[doc(hidden)]
pub fn full_folders(rows: &[Configs]) -> impl Iterator<Item = &str> {
    rows.iter().filter(|row| row.name.as_str() == FULL).filter_map(|row| row.value.as_deref())
}

/// The row for so many replicas that wait for enough others to compare themselves with.
pub(crate) fn uncompared_row(count: usize) -> Option<Configs> {
    (count > 0).then(|| Configs { name: UNCOMPARED.into(), value: Some(count.to_string().into()), ..Configs::default() })
}

/// The number of such replicas, from the settings of a response.
#[doc(hidden)]
#[must_use]
pub fn uncompared(rows: &[Configs]) -> usize {
    rows.iter().filter(|row| row.name.as_str() == UNCOMPARED).find_map(|row| row.value.as_deref()?.parse().ok()).unwrap_or(0)
}

/// The row which says that the settings of all brokers have no room for a record of a foreign batch.
pub(crate) fn crowded_row() -> Configs {
    Configs { name: CROWDED.into(), ..Configs::default() }
}

/// Whether the settings of a response have that row.
#[doc(hidden)]
#[must_use]
pub fn is_crowded(rows: &[Configs]) -> bool {
    rows.iter().any(|row| row.name.as_str() == CROWDED)
}
