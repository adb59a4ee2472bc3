//! The system calls that only Linux has, and the files of `/proc`.

use super::Usage;
use super::cpu_ticks::ticks_of;
use bytes::Bytes;
use rustix::fs::{Advice, CWD, FallocateFlags, Mode, OFlags, ResolveFlags, fadvise, fallocate, openat2};
use rustix::io::{ReadWriteFlags, preadv2};
use rustix::process::{Pid, PidfdFlags, Resource, Signal, getrlimit, pidfd_open, pidfd_send_signal};
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSliceMut};
use std::os::fd::OwnedFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};

/// The numbers by which the kernel names ext4 and XFS.
const FILE_SYSTEMS: [i64; 2] = [0xEF53, 0x5846_5342];

/// Opens a file for reads past the page cache. Where the file system does not support them, asks the kernel to drop the file's pages.
pub fn open_past_cache(path: &Path) -> io::Result<File> {
    let direct = i32::try_from(OFlags::DIRECT.bits()).map_err(io::Error::other)?;
    match OpenOptions::new().read(true).custom_flags(direct).open(path) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            let file = File::open(path)?;
            fadvise(&file, 0, None, Advice::DontNeed)?;
            Ok(file)
        }
        opened => opened,
    }
}

/// Opens a file for aligned writes with `O_DIRECT`, or plainly where the file system lacks that.
pub fn open_to_write_past_cache(path: &Path) -> io::Result<File> {
    let direct = i32::try_from(OFlags::DIRECT.bits()).map_err(io::Error::other)?;
    match OpenOptions::new().write(true).custom_flags(direct).open(path) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => OpenOptions::new().write(true).open(path),
        opened => opened,
    }
}

/// Frees the blocks of a range, if the file system can. The range then reads as zeros.
pub fn punch_hole(file: &File, range: std::ops::Range<u64>) {
    let _ = fallocate(file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, range.start, range.end - range.start);
}

/// Opens a file if the kernel finds it without the disk.
pub fn open_cached(path: &Path) -> Option<File> {
    openat2(CWD, path, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty(), ResolveFlags::CACHED).ok().map(File::from)
}

/// Reads the bytes that are in the page cache, from `position` up to the first one that is not. Returns their number.
pub fn read_cached(file: &File, position: u64, buffer: &mut [u8]) -> usize {
    // The pool repeats a failed read, and reports its error.
    preadv2(file, &mut [IoSliceMut::new(buffer)], position, ReadWriteFlags::NOWAIT).unwrap_or(0)
}

/// Whether [`read_cached`] works on the file's file system.
pub fn can_read_cached(file: &File) -> bool {
    // A read beyond the end needs no page.
    let read = |end| preadv2(file, &mut [IoSliceMut::new(&mut [0])], end, ReadWriteFlags::NOWAIT);
    file.metadata().is_ok_and(|metadata| matches!(read(metadata.len()), Ok(_) | Err(rustix::io::Errno::AGAIN)))
}

/// Has the kernel read a range into the cache, for a consumer that will ask for it next.
pub fn read_ahead(file: &File, position: u64, length: u32) {
    let Some(length) = std::num::NonZeroU64::new(length.into()) else { return };
    fadvise(file, position, Some(length), Advice::WillNeed).ok();
}

/// Has the kernel load only the bytes that a read through this handle asks for.
pub fn disable_read_ahead(file: &File) {
    fadvise(file, 0, None, Advice::Random).ok();
}

/// Reads exactly `length` bytes, and leaves the cache as it was. `None`: read as usual, which also reports errors.
pub fn read_uncached(file: &File, position: u64, length: u32) -> Option<Bytes> {
    /// Since Linux 6.14.
    const RWF_DONTCACHE: ReadWriteFlags = ReadWriteFlags::from_bits_retain(0x80);
    let mut data = vec![0; usize::try_from(length).ok()?];
    let count = preadv2(file, &mut [IoSliceMut::new(&mut data)], position, RWF_DONTCACHE).ok()?;
    (count == data.len()).then(|| data.into())
}

/// Drops the durable pages of a file from the cache.
pub fn drop_pages(file: &File) {
    fadvise(file, 0, None, Advice::DontNeed).ok();
}

/// Makes all files of this folder's file system durable. False if that has failed.
pub fn sync_file_system(folder: &File) -> bool {
    // `syncfs` alone succeeds on a file system that an error has made read-only. And ext4 without a journal writes the lengths of
    // files after it has flushed the disk's cache. The fsync fails in the first case, and flushes again in the second.
    rustix::fs::syncfs(folder).is_ok() && folder.sync_all().is_ok()
}

/// Whether a kernel of this release passes on the errors of both data and journal.
fn reports_errors(release: &str) -> bool {
    let mut numbers = release.split(|c: char| !c.is_ascii_digit()).map(|number| number.parse::<u32>().unwrap_or(0));
    (numbers.next(), numbers.next()) >= (Some(5), Some(17))
}

/// Whether [`sync_file_system`] writes all files of this folder's file system, and reports all errors.
pub fn can_sync_file_system(folder: &File) -> bool {
    let is_known = |kind: i128| FILE_SYSTEMS.iter().any(|known| i128::from(*known) == kind);
    reports_errors(&text("sys/kernel/osrelease")) && rustix::fs::fstatfs(folder).is_ok_and(|found| is_known(found.f_type.into()))
}

/// KiB in the machine's page cache that are not yet on a disk.
pub fn unwritten_kib() -> Option<u64> {
    unwritten_kib_of(&text("meminfo"))
}

fn unwritten_kib_of(memory: &str) -> Option<u64> {
    Some(figure(memory, "Dirty:")? + figure(memory, "Writeback:")?)
}

/// The resources that this process uses now.
pub fn usage() -> Usage {
    let status = text("self/status");
    Usage {
        cpu_ticks: ticks_of(&text("self/stat")),
        resident_bytes: figure(&status, "VmRSS:").map(|kib| kib * 1024),
        virtual_bytes: figure(&status, "VmSize:").map(|kib| kib * 1024),
        threads: figure(&status, "Threads:"),
    }
}

/// The CPU time of any process.
pub fn cpu_ticks_of(pid: u32) -> io::Result<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    ticks_of(&stat).ok_or_else(|| io::Error::other(format!("the kernel says something new: {stat}")))
}

/// The name and the CPU time of each thread of this process. The main thread has no name.
pub fn thread_ticks() -> Vec<(Option<String>, u64)> {
    let of_thread = |task: fs::DirEntry| {
        let stat = fs::read_to_string(task.path().join("stat")).ok()?;
        let name = stat.split_once('(')?.1.rsplit_once(')')?.0;
        let is_main = task.file_name().to_str() == Some(&std::process::id().to_string());
        Some(((!is_main).then(|| name.to_owned()), ticks_of(&stat)?))
    };
    fs::read_dir("/proc/self/task").into_iter().flatten().flatten().filter_map(of_thread).collect()
}

/// The number of open files and sockets of this process.
pub fn open_files() -> Option<usize> {
    fs::read_dir("/proc/self/fd").ok().map(Iterator::count)
}

/// The number of files and sockets that this process may have open.
pub fn open_files_max() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

/// Adds to the nice value of the calling thread. A failure costs only latency.
pub fn lower_thread_priority(steps: i32) {
    let _ = rustix::process::nice(steps);
}

/// Asks the kernel to give this process no further huge pages.
pub fn disable_huge_pages() {
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

/// The name of this machine.
pub fn host_name() -> Option<String> {
    Some(text("sys/kernel/hostname").trim().to_owned()).filter(|name| !name.is_empty())
}

/// The address of a Unix socket that has no file.
pub fn abstract_address(name: &[u8]) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(name)
}

/// The command that opens a web page, if the user has a desktop.
pub fn page_opener() -> Option<&'static str> {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    (is_set("DISPLAY") || is_set("WAYLAND_DISPLAY")).then_some("xdg-open")
}

/// The file of this program, also if it was started through a link.
pub fn program() -> io::Result<PathBuf> {
    std::env::current_exe()
}

/// A running process. It has a handle (pidfd), so a signal can't reach a later process with the same id.
pub struct Process {
    /// The program's name and its arguments.
    pub command_line: Vec<OsString>,
    id: u32,
    handle: OwnedFd,
}

impl Process {
    /// The process id.
    pub fn id(&self) -> u32 {
        self.id
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) -> io::Result<()> {
        Ok(pidfd_send_signal(&self.handle, Signal::TERM)?)
    }
}

/// The processes of this user that run this program's file.
pub fn processes_of_program() -> io::Result<Vec<Process>> {
    let (own, user) = (program()?, fs::metadata("/proc/self")?.uid());
    let of_entry = |entry: fs::DirEntry| {
        let id: u32 = entry.file_name().to_str()?.parse().ok()?;
        // The handle comes first, so that the checks are about its process.
        let handle = pidfd_open(Pid::from_raw(id.try_into().ok()?)?, PidfdFlags::empty()).ok()?;
        (entry.metadata().ok()?.uid() == user && runs(&entry.path(), &own)).then_some(())?;
        Some(Process { command_line: command_line(&entry.path())?, id, handle })
    };
    Ok(fs::read_dir("/proc")?.flatten().filter_map(of_entry).collect())
}

/// Whether the process runs this file. Linux marks the file of a running program that was replaced by an update.
fn runs(process: &Path, program: &Path) -> bool {
    let file = fs::read_link(process.join("exe")).unwrap_or_default();
    file.as_os_str().as_bytes().strip_suffix(b" (deleted)").map_or(file.as_path(), |path| Path::new(OsStr::from_bytes(path)))
        == program
}

fn command_line(process: &Path) -> Option<Vec<OsString>> {
    let bytes = fs::read(process.join("cmdline")).ok()?;
    let words = bytes.strip_suffix(b"\0")?.split(|byte| *byte == 0);
    Some(words.map(|word| OsStr::from_bytes(word).to_owned()).collect())
}

/// A file of `/proc`; empty if it can't be read.
fn text(name: &str) -> String {
    fs::read_to_string(Path::new("/proc").join(name)).unwrap_or_default()
}

/// The number after this label, in a file with one label on each line.
fn figure(text: &str, label: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(label)?.split_whitespace().next()?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_kernel_that_reports_errors_gets_a_syncfs() {
        let releases = ["", "4.19.0-21", "5.15.0-91-generic", "5.17.1", "6.1.0", "10.0"];
        assert_eq!(releases.map(reports_errors), [false, false, false, true, true, true]);
        assert!(!can_sync_file_system(&File::open("/proc").expect("Linux")), "the broker does not know this file system");
    }

    #[test]
    fn unwritten_data_is_dirty_or_on_its_way() {
        assert_eq!(unwritten_kib_of("Cached: 9 kB\nDirty:   120 kB\nWriteback:  8 kB\nWritebackTmp: 1 kB\n"), Some(128));
        assert_eq!(unwritten_kib_of(""), None);
    }

    #[test]
    fn a_file_system_without_direct_reads_is_read_through_the_cache() {
        let file = open_past_cache(Path::new("/proc/version")).expect("readable");
        assert!(io::read_to_string(file).expect("readable").starts_with("Linux"));
    }
}
