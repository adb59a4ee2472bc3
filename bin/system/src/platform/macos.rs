//! The functions of `linux.rs` for macOS. Where macOS lacks a call that only saves time, the function declines, and its caller
//! takes the ordinary way.

use super::{TICKS_PER_SECOND, Usage};
use bytes::Bytes;
use rustix::process::{Pid, Resource, Rlimit, Signal, geteuid, getrlimit, kill_process, setrlimit};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};
use sysinfo::{ProcessRefreshKind, ProcessesToUpdate, System, UpdateKind};

/// `OPEN_MAX` of `<sys/syslimits.h>`. Every version of macOS lets a process raise its limit of open files this far.
const OPEN_FILES: u64 = 10_240;

/// Opens a file with `F_NOCACHE`. Unlike `O_DIRECT`, that may still return a page that is in the cache already.
pub fn open_past_cache(path: &Path) -> io::Result<File> {
    let file = File::open(path)?;
    rustix::fs::fcntl_nocache(&file, true)?;
    Ok(file)
}

/// Opens a file for writes with `F_NOCACHE`.
pub fn open_to_write_past_cache(path: &Path) -> io::Result<File> {
    let file = File::options().write(true).open(path)?;
    rustix::fs::fcntl_nocache(&file, true)?;
    Ok(file)
}

/// Leaves the blocks. The caller overwrites them, and reads them back.
pub fn punch_hole(_: &File, _: std::ops::Range<u64>) {}

/// Declines: any `open` may wait for the disk.
pub fn open_cached(_: &Path) -> Option<File> {
    None
}

/// Declines: any read may wait for the disk.
pub fn read_cached(_: &File, _: u64, _: &mut [u8]) -> usize {
    0
}

/// False: [`read_cached`] always declines.
pub fn can_read_cached(_: &File) -> bool {
    false
}

/// Does nothing: macOS reads ahead as usual.
pub fn disable_read_ahead(_: &File) {}

/// Has the kernel read a range into the cache.
pub fn read_ahead(file: &File, position: u64, length: u32) {
    rustix::fs::fcntl_rdadvise(file, position, length.into()).ok();
}

/// Declines: `F_NOCACHE` would apply to all readers and writers of the handle.
pub fn read_uncached(_: &File, _: u64, _: u32) -> Option<Bytes> {
    None
}

/// Leaves the pages to the kernel.
pub fn drop_pages(_: &File) {}

/// macOS has no `syncfs`.
pub fn can_sync_file_system(_: &File) -> bool {
    false
}

/// Declines, so the caller syncs each file.
pub fn sync_file_system(_: &File) -> bool {
    false
}

/// macOS does not report it.
pub fn unwritten_kib() -> Option<u64> {
    None
}

/// The resources that this process uses now.
pub fn usage() -> Usage {
    let of_process = |process: &sysinfo::Process| Usage {
        cpu_ticks: Some(ticks(process)),
        resident_bytes: Some(process.memory()),
        virtual_bytes: Some(process.virtual_memory()),
        threads: None,
    };
    look_at(std::process::id(), of_process).unwrap_or_default()
}

/// The CPU time of any process.
pub fn cpu_ticks_of(pid: u32) -> io::Result<u64> {
    look_at(pid, ticks)
}

/// Empty: the library `sysinfo` lists threads only on Linux.
pub fn thread_ticks() -> Vec<(Option<String>, u64)> {
    Vec::new()
}

/// The number of open files and sockets of this process.
pub fn open_files() -> Option<usize> {
    fs::read_dir("/dev/fd").ok().map(Iterator::count)
}

/// The number of files and sockets that this process may have open. Raises it first: a terminal begins with only 256.
pub fn open_files_max() -> Option<u64> {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(OPEN_FILES, |maximum| maximum.min(OPEN_FILES));
    if limit.current.is_some_and(|current| current < wanted) {
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit });
    }
    getrlimit(Resource::Nofile).current
}

/// Leaves the priority: a nice value would slow down the whole process.
pub fn lower_thread_priority(_: i32) {}

/// macOS gives a process no huge pages unasked.
pub fn disable_huge_pages() {}

/// The name of this machine.
pub fn host_name() -> Option<String> {
    System::host_name().ok().filter(|name| !name.is_empty())
}

/// Fails: every Unix socket of macOS has a file.
pub fn abstract_address(_: &[u8]) -> io::Result<SocketAddr> {
    Err(io::ErrorKind::Unsupported.into())
}

/// The command that opens a web page, unless the user sits at another machine.
pub fn page_opener() -> Option<&'static str> {
    std::env::var_os("SSH_CONNECTION").is_none().then_some("open")
}

/// The file of this program. macOS itself reports the link through which it was started.
pub fn program() -> io::Result<PathBuf> {
    std::env::current_exe()?.canonicalize()
}

/// A running process. Its start time tells it from a later process with the same id.
pub struct Process {
    /// The program's name and its arguments.
    pub command_line: Vec<OsString>,
    id: u32,
    started: u64,
}

impl Process {
    /// The process id.
    pub fn id(&self) -> u32 {
        self.id
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) -> io::Result<()> {
        let is_same = look_at(self.id, sysinfo::Process::start_time)? == self.started;
        let pid = i32::try_from(self.id).ok().and_then(Pid::from_raw).filter(|_| is_same);
        Ok(kill_process(pid.ok_or(rustix::io::Errno::SRCH)?, Signal::TERM)?)
    }
}

/// The processes of this user that run this program's file.
pub fn processes_of_program() -> io::Result<Vec<Process>> {
    let (own, now) = (program()?, UpdateKind::Always);
    let facts = ProcessRefreshKind::nothing().without_tasks().with_user(now).with_cmd(now).with_exe(now).with_cwd(now);
    let of_process = |process: &sysinfo::Process| {
        (**process.effective_user_id()? == geteuid().as_raw()).then_some(())?;
        // The path is as it was typed, so it may be relative or a link.
        let file = process.cwd().unwrap_or(Path::new("/")).join(process.exe()?).canonicalize().ok()?;
        (file == own).then(|| Process {
            command_line: process.cmd().to_vec(),
            id: process.pid().as_u32(),
            started: process.start_time(),
        })
    };
    let mut found: Vec<Process> = look(ProcessesToUpdate::All, facts)?.processes().values().filter_map(of_process).collect();
    found.sort_by_key(Process::id);
    Ok(found)
}

fn look(processes: ProcessesToUpdate<'_>, facts: ProcessRefreshKind) -> io::Result<System> {
    let mut system = System::new().map_err(|error| io::Error::other(error.to_string()))?;
    system.refresh_processes_specifics(processes, true, facts);
    Ok(system)
}

fn look_at<T>(pid: u32, read: impl FnOnce(&sysinfo::Process) -> T) -> io::Result<T> {
    let pid = sysinfo::Pid::from_u32(pid);
    let system = look(ProcessesToUpdate::Some(&[pid]), ProcessRefreshKind::nothing().with_cpu().with_memory())?;
    Ok(system.process(pid).map(read).ok_or(rustix::io::Errno::SRCH)?)
}

fn ticks(process: &sysinfo::Process) -> u64 {
    process.accumulated_cpu_time() * u64::from(TICKS_PER_SECOND) / 1000
}
