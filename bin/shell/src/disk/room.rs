//! Asks the kernel about the free space on the volume of a data folder.

use ottla_core::disk::Volume;
use std::io;
use std::path::Path;

/// The volume that a folder is on, as it is now; `None` where the kernel can't say.
pub fn volume_of(folder: &Path) -> Option<Volume> {
    let found = rustix::fs::statvfs(folder).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    // As Java's file stores tell Kafka: what is kept for the superuser is not usable.
    Some(Volume { total_bytes: bytes(found.f_blocks), usable_bytes: bytes(found.f_bavail) })
}

/// Whether an error says that there is no room, for good or for this user.
pub fn is_no_room(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
