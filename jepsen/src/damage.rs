//! Damages the records in the data folder of a real broker, as a failing disk would.

use crate::dice::Dice;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

const SECTOR: usize = 512;

/// Flips a bit or clears a sector in about every second segment. Returns the number of damaged files.
pub fn rot(data: &Path, seed: u64) -> usize {
    let inside = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut dice = Dice::new(seed);
    let segments = inside(data).flat_map(|log| inside(&log)).filter(|path| path.extension().is_some_and(|end| end == "log"));
    // The broker may have deleted the file, and the disk may have another fault.
    segments.filter(|path| dice.chance(50) && rot_file(path, &mut dice).unwrap_or(false)).count()
}

/// Keeps to the first half, because the newest records may have no second copy yet.
fn rot_file(path: &Path, dice: &mut Dice) -> io::Result<bool> {
    let (file, bytes) = (File::options().write(true).open(path)?, fs::read(path)?);
    let half = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0) / 2;
    if half < SECTOR {
        return Ok(false);
    }
    let at = dice.below((half / SECTOR * SECTOR) as u64) as usize;
    if dice.chance(50) {
        file.write_all_at(&[bytes[at] ^ (1 << dice.below(8))], at as u64)?;
    } else {
        file.write_all_at(&[0; SECTOR], (at / SECTOR * SECTOR) as u64)?;
    }
    file.sync_data().map(|()| true)
}
