//! [`Volumes`]: the metrics of the data folders: their free space, and whether the broker has found damaged records in them.
//!
//! A broker stops if a coordinator can't understand a record, so Prometheus could never scrape that damage. Instead, the
//! broker writes the marker file [`DAMAGE`] into its first data folder. After a restart, the metrics report the damage until
//! the operator empties the folder or deletes the file.

use super::exposition::{Exposition, Kind};
use crate::disk::volume_of;
use std::path::PathBuf;
use std::{fs, io};

/// The file with the sentence about the last damage.
const DAMAGE: &str = "damage-found";

/// The data folders of a broker, the first one first.
#[derive(Clone, Debug, Default)]
pub struct Volumes(pub Vec<PathBuf>);

impl Volumes {
    /// Leaves a note about damaged records for the next process.
    ///
    /// # Errors
    /// The file can't be written.
    pub fn note_damage(&self, sentence: &str) -> io::Result<()> {
        self.0.first().map_or(Ok(()), |first| fs::write(first.join(DAMAGE), format!("{sentence}\n")))
    }

    /// Adds the metrics to a page. A folder has no samples if the kernel can't describe its volume.
    pub(super) fn write(&self, has_lost_records: bool, page: &mut Exposition) {
        let volumes: Vec<_> = self.0.iter().filter_map(|path| Some((path.display().to_string(), volume_of(path)?))).collect();
        const SIZE: &str = "ottla_disk_size_bytes";
        page.family(SIZE, Kind::Gauge, "Size of the volume of a data folder.");
        volumes.iter().for_each(|(path, volume)| page.sample(SIZE, &[("folder", path)], volume.total_bytes));
        const FREE: &str = "ottla_disk_free_bytes";
        page.family(FREE, Kind::Gauge, "Free space on the volume of a data folder, with ottla.disk.reserve.bytes.");
        volumes.iter().for_each(|(path, volume)| page.sample(FREE, &[("folder", path)], volume.usable_bytes));
        let is_damaged = has_lost_records || self.0.first().is_some_and(|first| first.join(DAMAGE).exists());
        let help = "1 while the broker has damaged records that no replica can repair, or its first data folder has the file damage-found.";
        page.single("ottla_damage_found", Kind::Gauge, help, u8::from(is_damaged));
    }
}
