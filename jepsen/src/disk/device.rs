//! A disk that can be slow, hang and fail: a process that serves one file through FUSE. A loop device turns that file into a block device.
//!
//! The test disk uses FUSE, so the kernel needs no device-mapper. The FUSE server is a process of its own, outside the test's
//! mount namespace. Otherwise its exit could wait for ext4 to unmount, while ext4 waits for the server. The server's messages are
//! those of `<linux/fuse.h>`, version 7.31.

use crate::Result;
use crate::dice::Dice;
use crate::kernel::{detach, mount};
use crate::sandbox::Namespace;
use crate::tool::{Doing, locked};
use rustix::io::Errno;
use std::ffi::CString;
use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

/// The largest write that the kernel sends.
const WRITE_BYTES_MAX: u32 = 128 << 10;
const HEADER_BYTES: usize = 40;

const FORGET: u32 = 2;
const GETATTR: u32 = 3;
const OPEN: u32 = 14;
const READ: u32 = 15;
const WRITE: u32 = 16;
const STATFS: u32 = 17;
const RELEASE: u32 = 18;
const FSYNC: u32 = 20;
const INIT: u32 = 26;
const INTERRUPT: u32 = 36;
const BATCH_FORGET: u32 = 42;

/// The behaviour of the disk. Of several, the greatest applies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Health {
    /// Each flush takes up to this many microseconds longer. With 0 the disk is well.
    Slow(u64),
    /// No request ends.
    Hung,
    /// Every write and every flush fails, also those that were waiting.
    Failing,
}

impl Health {
    /// No fault.
    pub const WELL: Health = Health::Slow(0);

    fn to_word(self) -> u64 {
        match self {
            Health::Slow(us) => us.min(u64::MAX - 2),
            Health::Hung => u64::MAX - 1,
            Health::Failing => u64::MAX,
        }
    }

    fn from_word(word: u64) -> Health {
        [Health::Hung, Health::Failing].into_iter().find(|health| health.to_word() == word).unwrap_or(Health::Slow(word))
    }
}

/// The server of one disk, as the run sees it.
pub struct Device {
    path: PathBuf,
    server: Child,
    control: UnixStream,
}

impl Device {
    /// Serves the bytes of `image` at `path`, and deletes the name `image`.
    pub fn start(image: &Path, path: &Path, outside: &Namespace) -> Result<Device> {
        let fuse = File::options().read(true).write(true).open("/dev/fuse").doing("open /dev/fuse")?;
        File::create(path).doing("create the file of a disk")?;
        let options = CString::new(format!("fd={},rootmode=100600,user_id=0,group_id=0", fuse.as_raw_fd())).expect("no NUL");
        mount("ottla-jepsen", path, "fuse", Some(&options)).doing("mount a FUSE file")?;
        let (control, theirs) = UnixStream::pair().doing("create a socket")?;
        // Not by its name: a build may replace this program during a long run.
        let mut command = Command::new("/proc/self/exe");
        outside.hold(command.arg("serve-disk").arg(image).stdin(fuse).stdout(OwnedFd::from(theirs)));
        let server = command.spawn().doing("start the server of a disk")?;
        drop(command);
        let mut device = Device { path: path.to_path_buf(), server, control };
        device.set(Health::WELL)?;
        std::fs::remove_file(image).doing("delete the image of a disk")?;
        Ok(device)
    }

    /// The file for the loop device.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Changes the behaviour. Returns how many requests were delayed or failed since the start.
    pub fn set(&mut self, health: Health) -> Result<u64> {
        let mut word = health.to_word().to_ne_bytes();
        self.control.write_all(&word).and_then(|()| self.control.read_exact(&mut word)).doing("reach the server of a disk")?;
        Ok(u64::from_ne_bytes(word))
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        let _ = detach(&self.path);
        let _ = self.server.kill();
        let _ = self.server.wait();
        let _ = std::fs::remove_file(&self.path);
    }
}

/// The health and the number of requests that it has hit, shared by the two threads of the server.
type Shared = (Mutex<(Health, u64)>, Condvar);

/// The server: standard input is the connection to the kernel, and standard output the socket of [`Device::set`].
pub fn serve(image: &Path) -> Result<()> {
    let image = File::options().read(true).write(true).open(image).doing("open the image of a disk")?;
    let mut kernel = File::from(std::io::stdin().as_fd().try_clone_to_owned().doing("use standard input")?);
    let control = UnixStream::from(std::io::stdout().as_fd().try_clone_to_owned().doing("use standard output")?);
    let shared = Arc::new((Mutex::new((Health::WELL, 0)), Condvar::new()));
    let theirs = shared.clone();
    std::thread::spawn(move || obey(control, &theirs));
    let (mut buffer, mut dice) = (vec![0; 2 * WRITE_BYTES_MAX as usize], Dice::new(0));
    loop {
        let request = match kernel.read(&mut buffer) {
            Ok(length) if length >= HEADER_BYTES => &buffer[..length],
            Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::INTR | Errno::NOENT)) => continue,
            Ok(_) | Err(_) => return Ok(()),
        };
        let opcode = u32_at(request, 4);
        if matches!(opcode, FORGET | INTERRUPT | BATCH_FORGET) {
            continue;
        }
        let outcome = suffer(opcode, &shared, &mut dice).and_then(|()| answer(opcode, &request[HEADER_BYTES..], &image));
        let (error, body) = outcome.map_or_else(|errno| (-errno.raw_os_error(), Vec::new()), |body| (0, body));
        let length = 16 + body.len() as u32;
        // The kernel refuses the answer to a request that was interrupted.
        let _ = kernel.write(&[&length.to_ne_bytes(), &error.to_ne_bytes(), &request[8..16], &body].concat());
    }
}

/// Takes the orders of the run, and ends the process when the run has ended.
fn obey(mut control: UnixStream, (state, changed): &Shared) {
    let mut word = [0; 8];
    while control.read_exact(&mut word).is_ok() {
        let mut state = locked(state);
        state.0 = Health::from_word(u64::from_ne_bytes(word));
        changed.notify_all();
        let _ = control.write_all(&state.1.to_ne_bytes());
    }
    std::process::exit(0);
}

/// Delays a request or lets it fail, as the health demands.
fn suffer(opcode: u32, (state, changed): &Shared, dice: &mut Dice) -> std::result::Result<(), Errno> {
    let mut state = locked(state);
    if let (Health::Slow(us @ 1..), FSYNC) = (state.0, opcode) {
        state.1 += 1;
        let delay = Duration::from_micros(dice.between(us / 2, us));
        let waited = changed.wait_timeout_while(state, delay, |state| state.0 == Health::Slow(us));
        state = waited.unwrap_or_else(PoisonError::into_inner).0;
    }
    if state.0 == Health::Hung && matches!(opcode, READ | WRITE | FSYNC) {
        state.1 += 1;
        state = changed.wait_while(state, |state| state.0 == Health::Hung).unwrap_or_else(PoisonError::into_inner);
    }
    if state.0 == Health::Failing && matches!(opcode, WRITE | FSYNC) {
        state.1 += 1;
        return Err(Errno::IO);
    }
    Ok(())
}

fn answer(opcode: u32, arguments: &[u8], image: &File) -> std::result::Result<Vec<u8>, Errno> {
    const BIG_WRITES: u32 = 1 << 5;
    /// The page cache keeps no second copy below the loop device.
    const DIRECT_IO: u32 = 1;
    let words = |words: &[u32]| words.iter().flat_map(|word| word.to_ne_bytes()).collect::<Vec<u8>>();
    let place = || (u64::from_ne_bytes(arguments[8..16].try_into().expect("8 bytes")), u32_at(arguments, 16));
    match opcode {
        INIT => Ok(words(&[7, 31, 0, BIG_WRITES, 0, WRITE_BYTES_MAX, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0])),
        GETATTR => {
            let size = image.metadata().map_err(|_| Errno::IO)?.len();
            // Seconds of validity, then inode, size, blocks and three times; their nanoseconds, mode, links, owner and block size.
            let long = [86_400, 0, 1, size, size / 512, 0, 0, 0].map(u64::to_ne_bytes).concat();
            Ok([long, words(&[0, 0, 0, 0o100_600, 1, 0, 0, 0, 4096, 0])].concat())
        }
        OPEN => Ok(words(&[0, 0, DIRECT_IO, 0])),
        READ => {
            let (offset, length) = place();
            let mut bytes = vec![0; length as usize];
            let read = image.read_at(&mut bytes, offset).map_err(|_| Errno::IO)?;
            bytes.truncate(read);
            Ok(bytes)
        }
        WRITE => {
            let (offset, length) = place();
            image.write_all_at(&arguments[40..], offset).map_err(|_| Errno::IO)?;
            Ok(words(&[length, 0]))
        }
        STATFS => Ok(vec![0; 80]),
        // The image outlives every power cut of the run, so it needs no fsync of its own.
        FSYNC | RELEASE => Ok(Vec::new()),
        _ => Err(Errno::NOSYS),
    }
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_ne_bytes(bytes[at..at + 4].try_into().expect("4 bytes"))
}
