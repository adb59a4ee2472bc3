//! [`ProcessMetrics`]: CPU time, memory and files of this process, with the names of Prometheus' client libraries.

use super::exposition::{Exposition, Kind};
use crate::platform::{self, TICKS_PER_SECOND};
use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

/// This process at one moment; what the kernel does not say is left out.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProcessMetrics {
    cpu_ticks: Option<u64>,
    thread_ticks: BTreeMap<String, u64>,
    resident_bytes: Option<u64>,
    virtual_bytes: Option<u64>,
    threads: Option<u64>,
    files_open: Option<usize>,
    files_max: Option<u64>,
}

impl ProcessMetrics {
    /// Looks.
    #[must_use]
    pub fn look() -> ProcessMetrics {
        let platform::Usage { cpu_ticks, resident_bytes, virtual_bytes, threads } = platform::usage();
        let (files_open, files_max) = (platform::open_files(), platform::open_files_max());
        ProcessMetrics { cpu_ticks, thread_ticks: thread_ticks(), resident_bytes, virtual_bytes, threads, files_open, files_max }
    }

    /// Adds it to a page.
    pub fn write(&self, started: SystemTime, page: &mut Exposition) {
        let start = started.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
        page.single("process_start_time_seconds", Kind::Gauge, "When the process started, in seconds since 1970.", start);
        if let Some(ticks) = self.cpu_ticks {
            page.single("process_cpu_seconds_total", Kind::Counter, "CPU time of all threads, user and system.", seconds(ticks));
        }
        const BY_THREAD: &str = "ottla_thread_cpu_seconds_total";
        page.family(BY_THREAD, Kind::Counter, "CPU time of shard 0 (core), each other shard and each network thread.");
        self.thread_ticks.iter().for_each(|(name, ticks)| page.sample(BY_THREAD, &[("thread", name)], seconds(*ticks)));
        let gauges = [
            ("process_resident_memory_bytes", "Memory in RAM.", self.resident_bytes),
            ("process_virtual_memory_bytes", "Memory that is mapped.", self.virtual_bytes),
            ("process_threads", "Threads.", self.threads),
            ("process_open_fds", "Open files and sockets.", self.files_open.map(|count| count as u64)),
            ("process_max_fds", "Files and sockets that may be open.", self.files_max),
        ];
        for (name, help, value) in gauges {
            if let Some(value) = value {
                page.single(name, Kind::Gauge, help, value);
            }
        }
    }
}

fn seconds(ticks: u64) -> String {
    let in_a_second = u64::from(TICKS_PER_SECOND);
    format!("{}.{:02}", ticks / in_a_second, ticks % in_a_second)
}

/// The ticks of the main thread, the other shards and the network threads. Other threads come and go, so their sums would fall.
fn thread_ticks() -> BTreeMap<String, u64> {
    let lasting = platform::thread_ticks()
        .into_iter()
        .filter(|(name, _)| name.as_ref().is_none_or(|name| name.starts_with("network-") || name.starts_with("shard-")));
    lasting.map(|(name, ticks)| (name.unwrap_or_else(|| "core".to_owned()), ticks)).collect()
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn the_kernel_says_everything_of_this_process() {
        let seen = ProcessMetrics::look();
        assert!(seen.cpu_ticks.is_some() && seen.files_open > Some(2) && seen.files_max > Some(2), "{seen:?}");
        assert!(
            seen.resident_bytes > Some(100_000) && seen.virtual_bytes > seen.resident_bytes && seen.threads > Some(0),
            "{seen:?}"
        );
        let mut page = Exposition::default();
        seen.write(SystemTime::now(), &mut page);
        assert_eq!(page.into_text().lines().filter(|line| !line.starts_with('#')).count(), 8);
    }
}
