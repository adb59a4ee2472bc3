//! The wall clock of one broker. libfaketime adds an offset that it reads from a file; the monotonic clock stays real.

use crate::Result;
use crate::tool::{Doing, locked};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::{Duration, SystemTime};

const DAY_S: i64 = 86_400;
/// The header `Date` has whole seconds, and the answer takes time.
const TOLERANCE_S: i64 = 2;

/// A clock that can jump.
pub struct Clock {
    library: PathBuf,
    file: PathBuf,
    offset_ms: Mutex<i64>,
}

impl Clock {
    /// Finds libfaketime, and shows that it moves the clock of `date`.
    pub fn probe(folder: &Path) -> Result<PathBuf> {
        let folders = [format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH), "/usr/lib64".into(), "/usr/lib".into()];
        let found = folders.iter().map(|folder| Path::new(folder).join("faketime/libfaketimeMT.so.1")).find(|path| path.exists());
        let clock = Clock::new(&found.ok_or("libfaketime is not installed")?, folder.join("probe.clock"))?;
        clock.jump(DAY_S * 1000)?;
        let mut date = Command::new("date");
        clock.hold(date.arg("+%s"));
        let shown: i64 = crate::tool::output(&mut date)?.trim().parse().doing("read the output of `date`")?;
        if shown - now_s() < DAY_S / 2 { Err("libfaketime does not move the clock".to_string()) } else { Ok(clock.library) }
    }

    /// A clock that is right. It keeps its offset in `file`.
    pub fn new(library: &Path, file: PathBuf) -> Result<Clock> {
        let clock = Clock { library: library.to_path_buf(), file, offset_ms: Mutex::new(0) };
        clock.jump(0).map(|()| clock)
    }

    /// The program will use this clock, and notice a jump within a second.
    pub fn hold(&self, command: &mut Command) {
        command.env("LD_PRELOAD", &self.library).env("FAKETIME_TIMESTAMP_FILE", &self.file);
        let switches = ["FAKETIME_CACHE_DURATION", "FAKETIME_DONT_FAKE_MONOTONIC", "FAKETIME_DISABLE_SHM", "NO_FAKE_STAT"];
        command.envs(switches.map(|name| (name, "1")));
    }

    /// Moves the clock forward, or back.
    pub fn jump(&self, ms: i64) -> Result<()> {
        let mut offset_ms = locked(&self.offset_ms);
        *offset_ms = offset_ms.saturating_add(ms);
        let text = format!(
            "{}{}.{:03}\n",
            if *offset_ms < 0 { '-' } else { '+' },
            offset_ms.unsigned_abs() / 1000,
            offset_ms.unsigned_abs() % 1000
        );
        // The broker must never read half a file.
        let next = self.file.with_extension("next");
        std::fs::write(&next, text).and_then(|()| std::fs::rename(&next, &self.file)).doing("set a broker's clock")
    }

    /// Makes the clock right again.
    pub fn reset(&self) -> Result<()> {
        *locked(&self.offset_ms) = 0;
        self.jump(0)
    }

    /// Whether the broker's HTTP port shows this clock's time of day, and that differs from the real one.
    pub fn is_shown_at(&self, address: SocketAddr) -> bool {
        let is_near = |shown: i64, time: i64| (shown - time + TOLERANCE_S).rem_euclid(DAY_S) <= 2 * TOLERANCE_S;
        let offset_s = *locked(&self.offset_ms) / 1000;
        time_of_day(address).is_some_and(|shown| is_near(shown, now_s() + offset_s) && !is_near(shown, now_s()))
    }
}

fn now_s() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_secs().cast_signed())
}

/// The seconds since midnight in the header `date: Sat, 26 Dec 2026 12:55:10 GMT`.
fn time_of_day(address: SocketAddr) -> Option<i64> {
    let patience = Duration::from_secs(1);
    let mut stream = TcpStream::connect_timeout(&address, patience).ok()?;
    stream.set_read_timeout(Some(patience)).ok()?;
    stream.write_all(b"GET /health HTTP/1.1\r\nHost: jepsen\r\nConnection: close\r\n\r\n").ok()?;
    let mut answer = String::new();
    stream.take(1 << 16).read_to_string(&mut answer).ok()?;
    let time = answer.lines().find_map(|line| line.strip_prefix("date: "))?.split(' ').nth(4)?;
    time.split(':').try_fold(0, |sum, part| Some(sum * 60 + part.parse::<i64>().ok()?))
}
