//! [`Host`]: the time, the tasks, the clusters and the stores of a command. [`Machine`]: a command, which its host polls.
//!
//! The free functions ask the host of the machine that is being polled. Only [`Host::together`] makes two things wait at once,
//! because the real host blocks a task's thread for a request.

use crate::error::Result;
use bytes::Bytes;
use ottla_client::Client;
pub use ottla_client::carrier::Wait;
use ottla_store::{Listed, Place, SegmentObject, StoreError};
use ottla_tools::cli::Print;
use ottla_tools::cli::output::{Format, Report};
use std::cell::RefCell;
use std::fmt::Debug;
use std::path::Path;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

/// Work that may begin on another thread.
pub type Task<'a> = Box<dyn FnOnce() -> Wait<'a, ()> + Send + 'a>;
/// A result of a store.
pub type Stored<'a, T> = Wait<'a, std::result::Result<T, StoreError>>;
/// The value, or the sentence of an error.
pub type Outcome<T> = std::result::Result<T, String>;
pub(crate) type Store = Arc<dyn Objects>;

/// The surroundings of one command.
pub trait Host {
    /// The time since any fixed moment.
    fn now(&self) -> Duration;
    /// Milliseconds since 1970.
    fn unix_ms(&self) -> i64;
    /// Bits that no other command gets.
    fn random(&self) -> Outcome<u128>;
    /// Ends after this time.
    fn sleep(&self, time: Duration) -> Wait<'static, ()>;
    /// Runs the tasks at once, and ends with the last one. They wake each other through their wakers.
    fn together<'a>(&self, tasks: Vec<Task<'a>>) -> Wait<'a, ()>;
    /// Writes a line to standard error.
    fn say(&self, line: &str);
    /// The same, but it may leave out a line that it has written before.
    fn warn(&self, line: &str) {
        self.say(line);
    }
    /// Writes to standard output.
    fn print(&self, text: &str) -> Outcome<()>;
    /// Writes a report to standard output.
    fn report(&self, _: &Print, report: &Report) -> Outcome<()> {
        self.print(&report.render(Format::Json))
    }
    /// Gives a new client its way to the brokers.
    fn connect(&self, client: Client) -> Client;
    /// Opens a folder or a bucket.
    fn open(&self, place: &Opening<'_>) -> Outcome<Arc<dyn Objects>>;
    /// A name for the machine's processes since its boot, and the id of this one among them.
    fn process(&self) -> Option<(String, u32)>;
    /// Whether a process beside this one runs.
    fn is_running(&self, process: u32) -> bool;
    /// The deliberate bug of the command.
    #[cfg(feature = "mutants")]
    fn mutant(&self) -> Option<crate::Mutant> {
        None
    }
}

/// A place as the user has named it.
#[derive(Debug)]
#[non_exhaustive]
pub struct Opening<'a> {
    /// A folder, or `s3://BUCKET/PREFIX`.
    pub place: &'a str,
    /// The file of `--store-config`.
    pub config: Option<&'a Path>,
    /// The store retries a request for this time.
    pub patience: Duration,
    /// Whether to create a missing folder.
    pub creates: bool,
}

/// The objects of a place. The methods are those of [`ottla_store::Store`].
#[expect(missing_docs, reason = "the store documents them")]
pub trait Objects: Debug + Send + Sync {
    fn place(&self) -> &Place;
    fn put<'a>(&'a self, name: &'a str, parts: Vec<Bytes>) -> Stored<'a, ()>;
    fn get<'a>(&'a self, name: &'a str, bytes_max: u64) -> Stored<'a, Bytes>;
    fn get_segment<'a>(&'a self, folder: &'a str, object: &'a SegmentObject) -> Stored<'a, Bytes>;
    fn length<'a>(&'a self, name: &'a str) -> Stored<'a, u64>;
    fn delete<'a>(&'a self, names: &'a [String]) -> Stored<'a, ()>;
    fn list<'a>(&'a self, folder: &'a str) -> Stored<'a, Vec<Listed>>;
    fn children<'a>(&'a self, folder: &'a str) -> Stored<'a, Vec<String>>;
    /// Removes the files of interrupted writes from a folder without objects. No list shows them.
    fn remove_remains<'a>(&'a self, _folder: &'a str) -> Stored<'a, ()> {
        Box::pin(async { Ok(()) })
    }
    /// Makes what a folder needs before it takes a lock or a backup.
    fn prepare_backups(&self) -> Stored<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}

thread_local! {
    static POLLING: RefCell<Option<Rc<dyn Host>>> = const { RefCell::new(None) };
}

/// A command with its host. A drop ends it as `kill -9` does.
pub struct Machine<'a, T = Outcome<()>> {
    host: Rc<dyn Host>,
    work: Wait<'a, T>,
}

impl<'a, T> Machine<'a, T> {
    pub(crate) fn new(host: Rc<dyn Host>, work: impl Future<Output = T> + 'a) -> Machine<'a, T> {
        Machine { host, work: Box::pin(work) }
    }
}

impl<'a> Machine<'a> {
    pub(crate) fn of_command(host: Rc<dyn Host>, command: impl Future<Output = Result<()>> + 'a) -> Machine<'a> {
        Machine::new(host, async { command.await.map_err(|error| error.to_string()) })
    }
}

impl<T> Future for Machine<'_, T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let outer = POLLING.replace(Some(self.host.clone()));
        let polled = self.work.as_mut().poll(context);
        POLLING.set(outer);
        polled
    }
}

pub(crate) fn current() -> Rc<dyn Host> {
    POLLING.with_borrow(Clone::clone).expect("only a machine runs a command")
}

/// Writes a line to standard error.
macro_rules! say {
    ($($words:tt)*) => { $crate::host::current().say(&format!($($words)*)) };
}
pub(crate) use say;

pub(crate) fn now() -> Duration {
    current().now()
}

/// The time since an earlier result of [`now`].
pub(crate) fn since(earlier: Duration) -> Duration {
    now().saturating_sub(earlier)
}

pub(crate) fn unix_ms() -> i64 {
    current().unix_ms()
}

pub(crate) fn random() -> Result<u128> {
    Ok(current().random()?)
}

pub(crate) fn sleep(time: Duration) -> Wait<'static, ()> {
    current().sleep(time)
}

pub(crate) fn together(tasks: Vec<Task<'_>>) -> Wait<'_, ()> {
    current().together(tasks)
}

pub(crate) fn warn(line: &str) {
    current().warn(line);
}

pub(crate) fn print(text: &str) -> Result<()> {
    Ok(current().print(text)?)
}

pub(crate) fn report(print: &Print, report: &Report) -> Result<()> {
    Ok(current().report(print, report)?)
}

pub(crate) fn connect(client: Client) -> Client {
    current().connect(client)
}

pub(crate) fn open(place: &Opening<'_>) -> Result<Store> {
    Ok(current().open(place)?)
}

pub(crate) fn process() -> Option<(String, u32)> {
    current().process()
}

pub(crate) fn is_running(process: u32) -> bool {
    current().is_running(process)
}
