//! A broker's volume: a real ext4 on a [`device`] that can be slow, hang, fail, fill up and lose power.
//!
//! A volume (the file system of one broker under test) does not control that broker's process. The caller must end the process
//! before it remounts the volume, for example after a power loss.

pub mod device;

pub use device::Health;

use crate::Result;
use crate::kernel::{detach, syncfs, unmount};
use crate::sandbox::Namespace;
use crate::tool::{Doing, admin, locked, output, retry};
use device::Device;
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use rustix::ioctl::{Opcode, Setter, ioctl, opcode};
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

/// The size of a volume. Five of them bound the disk space of a run.
pub const VOLUME_BYTES: u64 = 256 << 20;
const BLOCK_BYTES: u64 = 4096;

/// A mounted volume.
pub struct Volume {
    folder: PathBuf,
    /// Held while a file on the volume is open, and while it is not mounted.
    mounted: Mutex<()>,
    /// The device, and the faults that it has at the moment.
    device: Mutex<(Device, Vec<Health>)>,
}

impl Volume {
    /// Creates an empty volume of this size and mounts it at `folder`.
    pub fn new(folder: &Path, bytes: u64, outside: &Namespace) -> Result<Volume> {
        let image = folder.with_extension("image");
        std::fs::create_dir_all(folder).doing("create a mount point")?;
        File::create(&image).and_then(|file| file.set_len(bytes)).doing("create the image of a disk")?;
        // The image is all zeros, so ext4 has no table to clear.
        let options = ["-q", "-F", "-b", "4096", "-m", "0", "-J", "size=8", "-E", "lazy_itable_init=0,lazy_journal_init=1"];
        output(admin("mkfs.ext4").args(options).arg(&image))?;
        let device = Device::start(&image, &folder.with_extension("device"), outside)?;
        let volume = Volume { folder: folder.to_path_buf(), mounted: Mutex::new(()), device: Mutex::new((device, Vec::new())) };
        volume.mount()?;
        Ok(volume)
    }

    /// Shows that a power cut keeps the bytes that were fsynced and loses the others, and that an fsync can fail.
    pub fn probe(folder: &Path, outside: &Namespace) -> Result<()> {
        let volume = Volume::new(folder, 32 << 20, outside)?;
        let path = folder.join("probe");
        let append = |bytes: &[u8]| {
            let mut file = File::options().append(true).create(true).open(&path)?;
            file.write_all(bytes).map(|()| file)
        };
        append(b"durable").and_then(|file| file.sync_all()).doing("write to a new volume")?;
        append(b", cached").doing("write to a new volume")?;
        volume.lose_power(|| ())?;
        let kept = std::fs::read_to_string(&path).doing("read after a power cut")?;
        if kept != "durable" {
            return Err(format!("a power cut must keep \"durable\", but kept {kept:?}"));
        }
        volume.begin(Health::Failing)?;
        match append(b", failed").and_then(|file| file.sync_all()) {
            Ok(()) => Err("an fsync succeeds although the disk fails".to_string()),
            Err(_) => Ok(()),
        }
    }

    /// Adds a fault. Returns how many requests all faults have hit so far.
    pub fn begin(&self, health: Health) -> Result<u64> {
        self.change(|faults| faults.push(health))
    }

    /// Ends a fault, and returns as [`Volume::begin`] does. Only a power cut repairs a failing volume, since ext4 has given up.
    pub fn end(&self, health: Health) -> Result<u64> {
        self.change(|faults| {
            if let Some(place) = faults.iter().position(|other| *other == health) {
                faults.remove(place);
            }
        })
    }

    /// Whether the disk has failed since the last power cut.
    pub fn is_failing(&self) -> bool {
        locked(&self.device).1.contains(&Health::Failing)
    }

    fn change(&self, change: impl FnOnce(&mut Vec<Health>)) -> Result<u64> {
        let (device, faults) = &mut *locked(&self.device);
        change(faults);
        device.set(faults.iter().copied().max().unwrap_or(Health::WELL))
    }

    /// Loses everything that has not reached the disk, and mounts the volume again. `release` waits until no process uses it.
    pub fn lose_power(&self, release: impl FnOnce()) -> Result<()> {
        const SHUTDOWN: Opcode = opcode::read::<u32>(b'X', 125);
        const NO_LOG_FLUSH: u32 = 2;
        // The disk goes first: requests that wait for a slow disk must not reach it.
        self.begin(Health::Failing)?;
        let _mounted = locked(&self.mounted);
        self.check_mounted()?;
        let root = File::open(&self.folder).doing("open a volume")?;
        // SAFETY: EXT4_IOC_SHUTDOWN reads one u32, whatever its number says.
        unsafe { ioctl(&root, Setter::<SHUTDOWN, u32>::new(NO_LOG_FLUSH)) }.doing("shut down ext4")?;
        drop(root);
        release();
        // A child of another thread has a copy of our open files until it has started its program.
        retry(Duration::from_secs(30), || unmount(&self.folder).doing("unmount a volume"))?;
        self.change(|faults| faults.retain(|health| *health != Health::Failing))?;
        self.mount()
    }

    fn mount(&self) -> Result<()> {
        let device = locked(&self.device).0.path().to_path_buf();
        // The kernel frees the loop device with its last mount.
        let mut mount = admin("mount");
        mount.args(["-n", "-t", "ext4", "-o", "loop,errors=remount-ro"]).arg(device).arg(&self.folder);
        // Another program can take the free loop device first.
        retry(Duration::from_secs(15), || output(&mut mount)).map(drop)
    }

    /// After a failed mount, the folder belongs to the machine's own file system. No fault may hit that.
    fn check_mounted(&self) -> Result<()> {
        let device = |path: &Path| std::fs::metadata(path).map(|found| found.dev()).doing("look at a volume");
        if device(&self.folder)? == device(&self.folder.join(".."))? {
            return Err(format!("{} is not mounted", self.folder.display()));
        }
        Ok(())
    }

    /// Takes all free space but `left_bytes`, as another program would. Returns the bytes that are free.
    pub fn fill(&self, left_bytes: u64) -> Result<u64> {
        let _mounted = locked(&self.mounted);
        self.check_mounted()?;
        let free = || self.free_bytes();
        // A volume that is full or has failed refuses the file.
        if let Ok(filler) = File::options().append(true).create(true).open(self.folder.join("filler")) {
            let mut step = free()?.saturating_sub(left_bytes);
            while step >= BLOCK_BYTES {
                let end = filler.metadata().map_or(0, |found| found.len());
                let is_taken = fallocate(&filler, FallocateFlags::empty(), end, step).is_ok();
                step = free()?.saturating_sub(left_bytes).min(if is_taken { step } else { step / 2 });
            }
        }
        free()
    }

    /// No power cut unmounts the volume while the result lives.
    pub fn keep_mounted(&self) -> std::sync::MutexGuard<'_, ()> {
        locked(&self.mounted)
    }

    /// The room that a program has.
    pub fn free_bytes(&self) -> Result<u64> {
        statvfs(&self.folder).map(|found| found.f_bavail * found.f_frsize).doing("measure a volume")
    }

    /// Gives back a part of the space of [`Volume::fill`].
    pub fn give_back(&self, bytes: u64) -> Result<()> {
        let _mounted = locked(&self.mounted);
        let filler = File::options().write(true).open(self.folder.join("filler"));
        filler
            .and_then(|filler| filler.set_len(filler.metadata()?.len().saturating_sub(bytes)))
            .doing("make room on a volume")?;
        self.sync()
    }

    /// Gives back all the space of [`Volume::fill`]. A failed volume refuses that, so call it again after the faults.
    pub fn make_room(&self) {
        let _mounted = locked(&self.mounted);
        if std::fs::remove_file(self.folder.join("filler")).is_ok() {
            // Otherwise a power cut would bring the file back.
            let _ = self.sync();
        }
    }

    /// Deletes a folder of the volume for good.
    pub fn erase(&self, folder: &Path) -> Result<()> {
        let _mounted = locked(&self.mounted);
        if folder.exists() {
            std::fs::remove_dir_all(folder).doing("delete a data folder")?;
        }
        self.sync()
    }

    fn sync(&self) -> Result<()> {
        syncfs(&File::open(&self.folder).doing("open a volume")?).doing("sync a volume")
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        let _ = self.change(Vec::clear);
        let _ = detach(&self.folder);
        let _ = std::fs::remove_dir(&self.folder);
    }
}
