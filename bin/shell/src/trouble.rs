//! [`Trouble`]: a fault that `ottla dev --plan` injects into a broker of its local cluster, without root and without changing the
//! machine.
//!
//! `ottla dev` injects a fault by writing a line to the broker's standard input. The broker then holds back its own network
//! traffic, delays its own fsyncs or shifts its own clock. Only a broker that `ottla dev` has started calls [`allow`], which
//! enables this fault injection.

mod streams;

pub use streams::{TroubledReader, TroubledWriter};

use serde_json::{Value, json};
use std::io;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// Time between two looks at a cut link or a hung disk.
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// Linux sends a lost TCP segment again after at least this time.
const RETRANSMISSION: Duration = Duration::from_millis(200);

/// One direction of a broker's connections.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Link {
    /// Frames to the broker that listens on this port.
    ToBroker(u16),
    /// Responses to all clients.
    ToClients,
    /// Requests of all clients.
    FromClients,
}

/// A fault of one broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Trouble {
    /// The link carries nothing.
    Cut(Link),
    /// Each frame waits so many microseconds.
    Slow(Link, u64),
    /// The link carries so many bytes per second.
    Narrow(Link, u64),
    /// So many of a million frames wait for a retransmission.
    Lossy(Link, u64),
    /// The connections of clients break when they are used next.
    Reset,
    /// The wall clock is so many milliseconds ahead, from now on.
    Clock(i64),
    /// Each fsync takes so many microseconds longer.
    SlowDisk(u64),
    /// No fsync ends.
    HungDisk,
    /// The data folders have no free space.
    FullDisk,
    /// The next fsync fails.
    FailedFsync,
    /// All faults end.
    Healed,
}

impl Trouble {
    /// The line for a broker's standard input. The fault lasts for `time`.
    pub fn write(self, time: Duration) -> String {
        let link = |link| match link {
            Link::ToBroker(port) => json!(port),
            Link::ToClients => json!("responses"),
            Link::FromClients => json!("requests"),
        };
        let fault = match self {
            Trouble::Cut(on) => json!(["cut", 0, link(on)]),
            Trouble::Slow(on, us) => json!(["slow", us, link(on)]),
            Trouble::Narrow(on, rate) => json!(["narrow", rate, link(on)]),
            Trouble::Lossy(on, ppm) => json!(["lossy", ppm, link(on)]),
            Trouble::Reset => json!(["reset"]),
            Trouble::Clock(ms) => json!(["clock", ms]),
            Trouble::SlowDisk(us) => json!(["slow-disk", us]),
            Trouble::HungDisk => json!(["hung-disk"]),
            Trouble::FullDisk => json!(["full-disk"]),
            Trouble::FailedFsync => json!(["failed-fsync"]),
            Trouble::Healed => json!(["healed"]),
        };
        format!("{}\n", json!({ "fault": fault, "ms": u32::try_from(time.as_millis()).unwrap_or(u32::MAX) }))
    }

    fn read(line: &str) -> Option<(Trouble, Duration)> {
        let line: Value = line.parse().ok()?;
        let (fault, number) = (&line["fault"], line["fault"][1].as_u64());
        let link = match fault[2].as_str() {
            Some("responses") => Some(Link::ToClients),
            Some(_) => Some(Link::FromClients),
            None => fault[2].as_u64().and_then(|port| u16::try_from(port).ok()).map(Link::ToBroker),
        };
        let trouble = match fault[0].as_str()? {
            "cut" => Trouble::Cut(link?),
            "slow" => Trouble::Slow(link?, number?),
            "narrow" => Trouble::Narrow(link?, number?),
            "lossy" => Trouble::Lossy(link?, number?),
            "reset" => Trouble::Reset,
            "clock" => Trouble::Clock(fault[1].as_i64()?),
            "slow-disk" => Trouble::SlowDisk(number?),
            "hung-disk" => Trouble::HungDisk,
            "full-disk" => Trouble::FullDisk,
            "failed-fsync" => Trouble::FailedFsync,
            "healed" => Trouble::Healed,
            _ => return None,
        };
        Some((trouble, Duration::from_millis(u32::try_from(line["ms"].as_u64()?).ok()?.into())))
    }
}

/// The faults of this process.
#[derive(Debug, Default)]
struct Troubles {
    /// The port on which the broker accepts other brokers.
    peer_port: Option<u16>,
    /// Faults that end, each with its end.
    lasting: Vec<(Trouble, Instant)>,
    clock_ms: i64,
    resets: u64,
    fails_fsync: bool,
    /// Millionths of a lost frame that are due.
    loss: u64,
}

static TROUBLES: OnceLock<Mutex<Troubles>> = OnceLock::new();

/// Lets this broker take faults. It accepts other brokers on `peer_port`.
pub fn allow(peer_port: Option<u16>) {
    let _ = TROUBLES.set(Mutex::new(Troubles { peer_port, ..Troubles::default() }));
}

/// The faults in force; `None` in a broker that takes none.
fn troubles() -> Option<MutexGuard<'static, Troubles>> {
    let mut troubles = TROUBLES.get()?.lock().unwrap_or_else(PoisonError::into_inner);
    troubles.lasting.retain(|(_, end)| *end > Instant::now());
    Some(troubles)
}

/// Whether this broker takes faults.
pub fn is_allowed() -> bool {
    TROUBLES.get().is_some()
}

/// Begins the fault of a line that [`Trouble::write`] has made. Ignores other lines.
pub fn begin(line: &str) {
    let (Some((trouble, time)), Some(mut troubles)) = (Trouble::read(line), troubles()) else { return };
    match trouble {
        Trouble::Reset => troubles.resets += 1,
        Trouble::Clock(ms) => troubles.clock_ms = ms,
        Trouble::FailedFsync => troubles.fails_fsync = true,
        Trouble::Healed => (troubles.lasting, troubles.clock_ms, troubles.fails_fsync) = (Vec::new(), 0, false),
        Trouble::Cut(_)
        | Trouble::Slow(..)
        | Trouble::Narrow(..)
        | Trouble::Lossy(..)
        | Trouble::SlowDisk(_)
        | Trouble::HungDisk
        | Trouble::FullDisk => troubles.lasting.push((trouble, Instant::now() + time)),
    }
}

fn is_in_force(trouble: Trouble) -> bool {
    troubles().is_some_and(|troubles| troubles.lasting.iter().any(|(other, _)| *other == trouble))
}

/// Whether this is the port on which the broker accepts other brokers.
pub fn is_peer_port(port: u16) -> bool {
    troubles().is_some_and(|troubles| troubles.peer_port == Some(port))
}

/// Milliseconds to add to the wall clock.
pub fn clock_ms() -> i64 {
    troubles().map_or(0, |troubles| troubles.clock_ms)
}

/// Whether the data folders count as full.
pub fn is_disk_full() -> bool {
    is_in_force(Trouble::FullDisk)
}

/// Blocks while the disk hangs or is slow, and fails if the fsync has to fail.
pub fn before_fsync() -> io::Result<()> {
    let Some(mut troubles) = troubles() else { return Ok(()) };
    if std::mem::take(&mut troubles.fails_fsync) {
        return Err(io::Error::other("the plan makes this fsync fail"));
    }
    let slowness = troubles.wait(|trouble| if let Trouble::SlowDisk(us) = trouble { us } else { 0 });
    drop(troubles);
    std::thread::sleep(slowness);
    while is_in_force(Trouble::HungDisk) {
        std::thread::sleep(LOOK_EVERY);
    }
    Ok(())
}

/// How long so many bytes wait on a link that is not cut.
fn delay(link: Link, bytes: usize) -> Duration {
    let Some(mut troubles) = troubles() else { return Duration::ZERO };
    let ppm = |(trouble, _): &(Trouble, Instant)| {
        if let Trouble::Lossy(on, ppm) = *trouble { (on == link).then_some(ppm) } else { None }
    };
    troubles.loss += troubles.lasting.iter().filter_map(ppm).max().unwrap_or(0).min(1_000_000);
    let lost = if troubles.loss >= 1_000_000 { RETRANSMISSION } else { Duration::ZERO };
    troubles.loss %= 1_000_000;
    lost + troubles.wait(|trouble| {
        if let Trouble::Slow(on, us) = trouble {
            if on == link { us } else { 0 }
        } else if let Trouble::Narrow(on, rate) = trouble {
            if on == link { (bytes as u64).saturating_mul(1_000_000) / rate.max(1) } else { 0 }
        } else {
            0
        }
    })
}

impl Troubles {
    /// The longest wait that a fault in force demands. No wait outlasts its fault.
    fn wait(&self, us: impl Fn(Trouble) -> u64) -> Duration {
        let now = Instant::now();
        let wait =
            |(trouble, end): &(Trouble, Instant)| Duration::from_micros(us(*trouble)).min(end.saturating_duration_since(now));
        self.lasting.iter().map(wait).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_reads_each_fault_as_it_was_written() {
        let time = Duration::from_millis(1_500);
        let of_links =
            [Trouble::Cut(Link::ToBroker(9192)), Trouble::Slow(Link::ToClients, 7), Trouble::Narrow(Link::FromClients, 8)];
        let of_disks = [Trouble::SlowDisk(9), Trouble::HungDisk, Trouble::FullDisk, Trouble::FailedFsync];
        let others = [Trouble::Lossy(Link::ToBroker(1), 2), Trouble::Reset, Trouble::Clock(-5), Trouble::Healed];
        for trouble in of_links.into_iter().chain(of_disks).chain(others) {
            assert_eq!(Trouble::read(&trouble.write(time)), Some((trouble, time)));
        }
        assert_eq!(Trouble::read("cut"), None);
    }

    #[test]
    fn a_broker_that_allows_no_faults_ignores_them() {
        begin(&Trouble::FailedFsync.write(Duration::ZERO));
        assert!(before_fsync().is_ok() && !is_allowed());
    }
}
