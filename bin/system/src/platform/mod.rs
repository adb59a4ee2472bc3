//! All calls that differ between Linux and macOS. `linux.rs` and `macos.rs` have the same functions.
//!
//! Syncs are not here. Ottla makes files and folders durable with `File::sync_all` and `File::sync_data`, and on macOS the standard
//! library implements both with `F_FULLFSYNC`. Never call `fsync` directly: on macOS it leaves the data in the drive's cache.

#[cfg(target_os = "linux")]
mod cpu_ticks;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;

#[cfg(target_os = "linux")]
pub use linux::*;
#[cfg(target_os = "macos")]
pub use macos::*;

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
compile_error!("Ottla runs on Linux and macOS. On Windows, use WSL or the container image.");

/// Units of CPU time in a second: `USER_HZ`, 100 on every Linux we know.
pub const TICKS_PER_SECOND: u32 = 100;

/// The resources that this process uses. A figure that the system does not report is `None`.
#[derive(Debug, Default)]
pub struct Usage {
    /// CPU time of all threads, user and system.
    pub cpu_ticks: Option<u64>,
    /// Memory in RAM.
    pub resident_bytes: Option<u64>,
    /// Memory that is mapped.
    pub virtual_bytes: Option<u64>,
    /// The number of threads.
    pub threads: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_finds_itself_among_those_of_its_program() {
        let own = processes_of_program().expect("a list").into_iter().find(|process| process.id() == std::process::id());
        assert_eq!(own.expect("it runs").command_line, std::env::args_os().collect::<Vec<_>>());
    }

    #[test]
    fn the_host_name_is_that_of_uname() {
        let uname = std::process::Command::new("uname").arg("-n").output().expect("every Unix has it");
        assert_eq!(host_name().as_deref(), Some(String::from_utf8_lossy(&uname.stdout).trim()));
    }
}
