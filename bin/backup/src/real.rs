//! [`Real`]: the host of a command on a real machine. Each task has a thread, which a request to a broker or a store blocks.

#![expect(clippy::disallowed_types, clippy::disallowed_methods, clippy::disallowed_macros, reason = "this file does the I/O")]

use crate::error::Result;
use crate::host::{Host, Machine, Objects, Opening, Outcome, Stored, Task, Wait};
use crate::parallel::locked;
use bytes::Bytes;
use ottla_client::Client;
use ottla_store::{BACKUPS, KEYS, Listed, Place, SegmentObject, Store, StoreError, StoreSettings};
use ottla_system::configuration::read_properties;
use ottla_tools::cli::output::Report;
use ottla_tools::cli::{Failed, Print};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::future::{poll_fn, ready};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::pin::Pin;
use std::process::ExitCode;
use std::rc::Rc;
use std::sync::{Arc, LazyLock, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

/// After so many different warnings, earlier ones may appear again.
const WARNINGS_KEPT: usize = 10_000;

thread_local! {
    /// The end of the sleep for which this thread's task waits.
    static WAKE_AT: Cell<Option<Duration>> = const { Cell::new(None) };
}

struct Real;

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Runs a command, and prints its error.
pub(crate) fn exit_code(command: impl Future<Output = Result<()>>) -> ExitCode {
    run(command).inspect_err(|error| eprintln!("error: {error}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

/// Runs a task on this thread.
pub(crate) fn run<T>(task: impl Future<Output = T>) -> T {
    let (mut machine, waker) = (Machine::new(Rc::new(Real), task), Waker::from(Arc::new(Unpark(thread::current()))));
    loop {
        if let Poll::Ready(result) = Pin::new(&mut machine).poll(&mut Context::from_waker(&waker)) {
            return result;
        }
        WAKE_AT.take().map_or_else(thread::park, |at| thread::park_timeout(at.saturating_sub(Real.now())));
    }
}

impl Host for Real {
    fn now(&self) -> Duration {
        static START: LazyLock<Instant> = LazyLock::new(Instant::now);
        START.elapsed()
    }

    fn unix_ms(&self) -> i64 {
        ottla_system::datetime::now_ms()
    }

    fn random(&self) -> Outcome<u128> {
        ottla_system::entropy::random_bytes().map(u128::from_le_bytes)
    }

    fn sleep(&self, time: Duration) -> Wait<'static, ()> {
        let end = self.now() + time;
        Box::pin(poll_fn(move |_| {
            if Real.now() >= end {
                return Poll::Ready(());
            }
            WAKE_AT.set(Some(WAKE_AT.get().map_or(end, |other| other.min(end))));
            Poll::Pending
        }))
    }

    fn together<'a>(&self, tasks: Vec<Task<'a>>) -> Wait<'a, ()> {
        Box::pin(async {
            thread::scope(|scope| {
                let mut tasks = tasks.into_iter();
                let own = tasks.next();
                tasks.for_each(|task| drop(scope.spawn(|| run(task()))));
                own.into_iter().for_each(|task| run(task()));
            });
        })
    }

    fn say(&self, line: &str) {
        eprintln!("{line}");
    }

    fn warn(&self, line: &str) {
        static SHOWN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
        let mut shown = locked(&SHOWN);
        if shown.len() >= WARNINGS_KEPT {
            shown.clear();
        }
        if shown.insert(line.to_owned()) {
            self.say(line);
        }
    }

    fn print(&self, text: &str) -> Outcome<()> {
        ottla_tools::cli::print(text).map_err(|Failed(why)| why)
    }

    fn report(&self, print: &Print, report: &Report) -> Outcome<()> {
        print.report(report).map_err(|Failed(why)| why)
    }

    fn connect(&self, client: Client) -> Client {
        client
    }

    fn open(&self, place: &Opening<'_>) -> Outcome<Arc<dyn Objects>> {
        let settings = settings(place).map_err(|error| error.to_string())?;
        let store = if place.creates { Store::create(&settings) } else { Store::open(&settings) };
        Ok(Arc::new(store.map_err(|error| error.to_string())?))
    }

    fn process(&self) -> Option<(String, u32)> {
        let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
        let space = std::fs::read_link("/proc/self/ns/pid").ok()?;
        Some((format!("{} {}", boot.trim(), space.display()), std::fs::read_link("/proc/self").ok()?.to_str()?.parse().ok()?))
    }

    fn is_running(&self, process: u32) -> bool {
        Path::new(&format!("/proc/{process}")).exists()
    }
}

fn settings(&Opening { place, config, patience, .. }: &Opening<'_>) -> Result<StoreSettings> {
    let lines = config.map(read_properties).transpose()?.unwrap_or_default();
    if let Some(line) = lines.iter().find(|line| !KEYS.contains(&line.name.as_str())) {
        return Err(format!("line {} of the --store-config file must set one of {}", line.number, KEYS.join(", ")).into());
    }
    let setting = |name: &str| lines.iter().rfind(|line| line.name == name).map(|line| line.value.clone());
    let settings = StoreSettings::read(Place::parse(place)?, "", &setting, &|name| std::env::var(name).ok())?;
    Ok(settings.with_origin(config.map(Path::to_owned)).with_patience(patience))
}

impl Objects for Store {
    fn place(&self) -> &Place {
        Store::place(self)
    }

    fn put<'a>(&'a self, name: &'a str, parts: Vec<Bytes>) -> Stored<'a, ()> {
        Box::pin(ready(Store::put(self, name, parts)))
    }

    fn get<'a>(&'a self, name: &'a str, bytes_max: u64) -> Stored<'a, Bytes> {
        Box::pin(ready(Store::get(self, name, bytes_max)))
    }

    fn get_segment<'a>(&'a self, folder: &'a str, object: &'a SegmentObject) -> Stored<'a, Bytes> {
        Box::pin(ready(Store::get_segment(self, folder, object)))
    }

    fn length<'a>(&'a self, name: &'a str) -> Stored<'a, u64> {
        Box::pin(ready(Store::length(self, name)))
    }

    fn delete<'a>(&'a self, names: &'a [String]) -> Stored<'a, ()> {
        Box::pin(ready(Store::delete(self, names)))
    }

    fn list<'a>(&'a self, folder: &'a str) -> Stored<'a, Vec<Listed>> {
        Box::pin(ready(Store::list(self, folder)))
    }

    fn children<'a>(&'a self, folder: &'a str) -> Stored<'a, Vec<String>> {
        Box::pin(ready(Store::children(self, folder)))
    }

    fn remove_remains<'a>(&'a self, folder: &'a str) -> Stored<'a, ()> {
        Box::pin(async { if Store::list(self, folder)?.is_empty() { self.delete_folder(folder) } else { Ok(()) } })
    }

    fn prepare_backups(&self) -> Stored<'_, ()> {
        Box::pin(async {
            let Place::Folder(path) = Store::place(self) else { return Ok(()) };
            // Other users of the machine must read neither the records nor the credentials.
            let made = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(path.join(BACKUPS));
            made.and_then(|()| std::fs::File::open(path)?.sync_all())
                .map_err(|why| StoreError::Failed(format!("{} can't be written: {why}", path.display())))?;
            // These files keep their folders, which a deletion needs, and which a full disk would refuse.
            for name in ["locks", "deletions"].map(|folder| format!("{BACKUPS}/{folder}/folder.keep")) {
                if !path.join(&name).exists() {
                    let _ = Store::put(self, &name, Vec::new());
                }
            }
            Ok(())
        })
    }
}
