//! Chooses the program's memory allocator, and makes a broker return its free memory to the system.
//!
//! mimalloc returns memory only while the program goes on allocating. So an idle broker would keep what it needed at its busiest
//! moment, such as a start with very many partitions.
//!
//! Source: `core/decisions/2026-12-28-a-sleeping-replica-packs-its-raft-state.md`.

use std::time::Duration;
use std::{io, thread};

/// A broker allocates and frees frames all the time. The system's allocator took a quarter of the CPU time of small requests: it returns
/// large blocks to the kernel, which must clear them again for the next frame.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const PERIOD: Duration = Duration::from_secs(3);

// SAFETY: this is the declaration of `mimalloc.h`. Any thread may call the function at any time.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
}

/// Starts the thread that returns free memory. It runs until the process ends.
pub fn start_returning_memory() -> io::Result<()> {
    let run = || {
        thread::sleep(PERIOD);
        // Huge pages speed up the start. Later the kernel would use them to fill the gaps that this thread frees.
        #[cfg(target_os = "linux")]
        let _ = rustix::thread::disable_transparent_huge_pages(true);
        // mimalloc ignores the calls of a thread that has never allocated.
        drop(std::hint::black_box(Box::new(0)));
        loop {
            mi_collect(true);
            thread::sleep(PERIOD);
        }
    };
    thread::Builder::new().name("memory".to_owned()).spawn(run).map(drop)
}
