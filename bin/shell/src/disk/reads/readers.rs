//! [`Readers`]: the threads that read the files of one data folder and check the CRCs of their batches.
//!
//! A `read` thread takes bytes only from the page cache, and passes all other reads on to the `cold-read` threads. So a consumer of
//! old records does not hold up one of recent records. One `read` thread has all reads of a log, in their order.

use super::super::read_gate::ReadGate;
use super::super::{Handles, Report, Trouble, read_exact, salvage, uncached};
use super::blocks::Block;
use super::buffers::Buffers;
use crate::platform::{can_read_cached, disable_read_ahead, open_cached, read_ahead, read_cached};
use bytes::Bytes;
use ottla_core::disk::{DiskStage, FileName};
use ottla_core::ids::DiskId;
use ottla_core::log::CheckedBlock;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

/// A folder has one `read` thread for two cores, up to this number.
const CACHE_THREADS_MAX: usize = 4;
const DEVICE_THREADS: usize = 4;
/// Beside fsyncs, a thread loads so many further reads of at most this size ahead.
const AHEAD_READS: u32 = 3;
const AHEAD_READ_BYTES_MAX: u32 = 1 << 20;

/// The threads. They end when this is dropped.
#[derive(Debug)]
pub(super) struct Readers {
    cache: Vec<Sender<Job>>,
    device: Sender<Read>,
    replicas: Sender<Read>,
    shared: Arc<Shared>,
}

/// The file of a read.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub name: FileName,
    pub path: PathBuf,
    /// The move of a log to another folder waits until this is dropped.
    pub _era: Arc<()>,
}

/// A read that the core waits for.
#[derive(Debug)]
pub(super) struct Read {
    pub id: DiskId,
    pub source: Source,
    pub position: u64,
    pub length: u32,
    /// The bytes are for a replica, and should stay out of the page cache.
    pub is_cold: bool,
}

#[derive(Debug)]
enum Job {
    Read(Read, Arc<Block>),
    Ahead { source: Source, previous: Arc<Block>, next: Arc<Block> },
}

#[derive(Debug)]
struct Shared {
    report: Report,
    handles: Arc<Mutex<Handles>>,
    buffers: Buffers,
}

impl Read {
    pub fn range(&self) -> Range<u64> {
        self.position..self.position + u64::from(self.length)
    }
}

impl Readers {
    pub fn start(report: &Report, handles: &Arc<Mutex<Handles>>, cores: usize) -> io::Result<Readers> {
        let shared = Arc::new(Shared { report: report.clone(), handles: handles.clone(), buffers: Buffers::default() });
        let (device, replicas) = (start_pool("cold-read", &shared)?, start_pool("replica-read", &shared)?);
        let mut cache = Vec::new();
        for number in 0..(cores / 2).clamp(1, CACHE_THREADS_MAX) {
            let (shared, device, (sender, jobs)) = (shared.clone(), device.clone(), channel());
            thread::Builder::new().name(format!("read-{number}")).spawn(move || shared.serve_cache(&jobs, &device))?;
            cache.push(sender);
        }
        Ok(Readers { cache, device, replicas, shared })
    }

    /// Reads the start of a range on the caller's thread, as far as the page cache has it.
    pub fn read_here(&self, source: &Source, range: Range<u64>) -> Bytes {
        self.shared.cached(source, range).unwrap_or_default()
    }

    /// Loads a block and completes a read from it. Reads from the device if the page cache lacks the bytes.
    pub fn read_cache(&self, read: Read, block: Arc<Block>) -> Result<(), Trouble> {
        self.thread_of(read.source.name).send(Job::Read(read, block)).map_err(gone)
    }

    /// Loads a block that begins within the previous one, if the page cache has both.
    pub fn read_ahead(&self, source: Source, previous: Arc<Block>, next: Arc<Block>) -> Result<(), Trouble> {
        self.thread_of(source.name).send(Job::Ahead { source, previous, next }).map_err(gone)
    }

    /// Completes a read that may have to wait for the device.
    pub fn read_device(&self, read: Read) -> Result<(), Trouble> {
        if read.is_cold { &self.replicas } else { &self.device }.send(read).map_err(gone)
    }

    pub fn free_buffers(&self) {
        self.shared.buffers.free();
    }

    fn thread_of(&self, name: FileName) -> &Sender<Job> {
        &self.cache[name.log_id().map_or(0, |log_id| usize::from(log_id.0.to_le_bytes()[0])) % self.cache.len()]
    }
}

/// Starts threads that may wait for the device.
fn start_pool(name: &str, shared: &Arc<Shared>) -> io::Result<Sender<Read>> {
    let (sender, reads) = channel();
    let reads = Arc::new(Mutex::new(reads));
    for number in 0..DEVICE_THREADS {
        let (shared, reads) = (shared.clone(), reads.clone());
        thread::Builder::new().name(format!("{name}-{number}")).spawn(move || shared.serve_device(&reads))?;
    }
    Ok(sender)
}

fn gone<E>(_: E) -> Trouble {
    Trouble::Failed("the disk's threads are gone".to_owned())
}

impl Shared {
    fn serve_cache(&self, jobs: &Receiver<Job>, device: &Sender<Read>) {
        for job in jobs.iter().filter(|_| !self.report.has_failed()) {
            match job {
                Job::Read(read, block) => {
                    let range = read.range();
                    let through = |block: &Block| {
                        block.load(read.position, |range| self.cached(&read.source, range).unwrap_or_default());
                        block.read(&range)
                    };
                    let alone = || (block.range != range).then(|| through(&Block::new(range.clone())))?;
                    match through(&block).or_else(alone) {
                        Some(data) => self.report.all(std::iter::once((read.id, DiskStage::Read(data)))),
                        None => _ = device.send(read),
                    }
                }
                Job::Ahead { source, previous, next } => match previous.batch_at(next.range.start) {
                    Some(start) => next.load(start, |range| self.cached(&source, range).unwrap_or_default()),
                    None => next.load(next.range.start, |_| Bytes::new()),
                },
            }
        }
    }

    /// The start of a range, as far as the page cache has it.
    fn cached(&self, source: &Source, range: Range<u64>) -> Option<Bytes> {
        let yields = self.report.gate().piece_bytes().is_some();
        let file = match open_cached(&source.path) {
            Some(file) if yields => without_read_ahead(file),
            Some(file) => Arc::new(file),
            None => self.kept(source)?,
        };
        let end = range.end.min(file.metadata().ok()?.len());
        // The kernel begins to load all missing bytes of a read, also of one that does not wait. So ask for a single byte first.
        (!yields || read_cached(&file, end.checked_sub(1)?, &mut [0]) == 1).then_some(())?;
        let length = usize::try_from(end.checked_sub(range.start)?).ok()?;
        Some(self.buffers.fill(length, |buffer| read_cached(&file, range.start, buffer)))
    }

    fn serve_device(&self, reads: &Mutex<Receiver<Read>>) {
        let next = || reads.lock().unwrap_or_else(PoisonError::into_inner).recv().ok();
        for read in std::iter::from_fn(next).filter(|_| !self.report.has_failed()) {
            let gated = self.open_gated(&read);
            let stored = gated.as_ref().map_or_else(|| self.stored(&read), |file| self.through_gate(file, &read));
            match stored.or_else(|error| read_around_damage(&read, error)) {
                Ok(data) => {
                    let checked = CheckedBlock::new(data.clone()).read(0..data.len()).unwrap_or_else(|| data.into());
                    self.report.all(std::iter::once((read.id, DiskStage::Read(checked))));
                    // An idle thread holds the lock. Without one, other reads may be waiting.
                    gated.iter().filter(|_| reads.try_lock().is_err()).for_each(|file| self.load_ahead(file, &read));
                }
                Err(error) => {
                    let (path, position) = (read.source.path.display(), read.position);
                    self.report.failed(read.id, format!("{path} can't be read at byte {position}: {error}"));
                }
            }
        }
    }

    /// The file of a read that has to yield to fsyncs.
    fn open_gated(&self, read: &Read) -> Option<Arc<File>> {
        self.report.gate().piece_bytes().filter(|_| !read.is_cold)?;
        // This brings the path into the kernel's cache.
        self.open(&read.source).ok()?;
        // Where the kernel can't tell old records from cached ones, the gate would hold up all consumers.
        open_cached(&read.source.path).filter(can_read_cached).map(without_read_ahead)
    }

    fn through_gate(&self, file: &File, read: &Read) -> io::Result<Bytes> {
        let mut result = Ok(());
        let data = self.buffers.fill(read.length as usize, |buffer| {
            result = in_pieces(self.report.gate(), read.length, |at, length| {
                file.read_exact_at(&mut buffer[at as usize..][..length as usize], read.position + u64::from(at))
            });
            buffer.len()
        });
        result.map(|()| data)
    }

    /// Brings the bytes after a read into the page cache, while the consumer receives its records.
    fn load_ahead(&self, file: &File, read: &Read) {
        // It ends at the end of the file. The read that needs these bytes reports any other error.
        let _ = in_pieces(self.report.gate(), AHEAD_READS * read.length.min(AHEAD_READ_BYTES_MAX), |at, length| {
            let position = read.range().end + u64::from(at);
            read_ahead(file, position, length);
            file.read_exact_at(&mut [0], position + u64::from(length) - 1)
        });
    }

    fn stored(&self, read: &Read) -> io::Result<Bytes> {
        let file = self.open(&read.source)?;
        if read.is_cold {
            let data = uncached::read(&file, read.position, read.length);
            return data.map_or_else(|| read_exact(&file, read.position, read.length), Ok);
        }
        let data = read_exact(&file, read.position, read.length)?;
        read_ahead(&file, read.range().end, read.length);
        Ok(data)
    }

    fn open(&self, source: &Source) -> io::Result<Arc<File>> {
        // The cache keeps no read-only handles, because they can't append.
        self.kept(source).map_or_else(|| File::open(&source.path).map(Arc::new), Ok)
    }

    fn kept(&self, source: &Source) -> Option<Arc<File>> {
        self.handles.lock().unwrap_or_else(PoisonError::into_inner).get(source.name)
    }
}

/// The kernel's own large reads would get around the gate. The advice against them stays with a handle, so it needs a new one.
fn without_read_ahead(file: File) -> Arc<File> {
    disable_read_ahead(&file);
    Arc::new(file)
}

/// Gets `length` bytes through the gate. `read` takes the start and the length of a piece.
pub(super) fn in_pieces(gate: &ReadGate, length: u32, mut read: impl FnMut(u32, u32) -> io::Result<()>) -> io::Result<()> {
    let mut at = 0;
    while at < length {
        let piece = gate.piece_bytes().unwrap_or(length).min(length - at);
        gate.pass(|| read(at, piece))?;
        at += piece;
    }
    Ok(())
}

/// Completes a read that has failed because a file of a log is damaged.
fn read_around_damage(read: &Read, error: io::Error) -> io::Result<Bytes> {
    if read.source.name.log_id().is_some() && salvage::is_damage(&error) {
        return salvage::read(Some(&read.source.path), read.position, read.length);
    }
    Err(error)
}
