//! Chooses the program's memory allocator, and makes a broker return its free memory to the system.
//!
//! mimalloc returns memory only while the program goes on allocating. So an idle broker would keep what it needed at its busiest
//! moment, such as a start with very many partitions.
//!
//! Source: `core/decisions/2026-12-28-a-sleeping-replica-packs-its-raft-state.md`.

use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::ffi::{c_int, c_long, c_void};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{io, thread};

/// A broker allocates and frees frames all the time. The system's allocator took a quarter of the CPU time of small requests: it returns
/// large blocks to the kernel, which must clear them again for the next frame.
#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// Whether the SQL server counts the blocks of its requests. A broker saves that work.
static IS_REPORTING: AtomicBool = AtomicBool::new(false);

/// Time between two returns of free memory.
const PERIOD: Duration = Duration::from_secs(3);
/// The number of the option `mi_option_purge_delay`: milliseconds until a free page goes back to the system.
const PURGE_DELAY: c_int = 15;
/// With the default of one second, the freed pages of large SQL requests add up to a third of the server's memory limit.
const SQL_PURGE_DELAY_MS: c_long = 10;

// SAFETY: these are the declarations of `mimalloc.h`. Any thread may call them at any time, with any argument.
unsafe extern "C" {
    safe fn mi_malloc(size: usize) -> *mut c_void;
    safe fn mi_collect(force: bool);
    safe fn mi_option_set(option: c_int, value: c_long);
}

/// As [`MiMalloc`], but asks for an alignment only if a block might lack it. mimalloc pads aligned blocks, often to its next size.
struct Allocator;

// SAFETY: mimalloc aligns every block to a word. It frees and resizes blocks in the same way, whichever function allocated them.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        report(0, layout.size());
        // SAFETY: the caller keeps the contract of `alloc`.
        if layout.align() <= align_of::<usize>() { mi_malloc(layout.size()).cast() } else { unsafe { MiMalloc.alloc(layout) } }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        report(0, layout.size());
        // SAFETY: the caller keeps the contract of `alloc_zeroed`.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        report(layout.size(), 0);
        // SAFETY: the block came from mimalloc.
        unsafe { MiMalloc.dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        report(layout.size(), size);
        // SAFETY: the block came from mimalloc, with this layout.
        unsafe { MiMalloc.realloc(block, layout, size) }
    }
}

/// Tells the SQL server that a block changes its size. Neither call allocates or panics.
#[inline(always)]
fn report(before: usize, after: usize) {
    if IS_REPORTING.load(Ordering::Relaxed) {
        if after > before { ottla_sql_server::allocating(after - before) } else { ottla_sql_server::freed(before - after) }
    }
}

/// Lets the SQL server keep its requests within their budget of memory.
pub fn report_to_sql_server() {
    IS_REPORTING.store(true, Ordering::Relaxed);
    mi_option_set(PURGE_DELAY, SQL_PURGE_DELAY_MS);
}

/// Starts the thread that returns free memory. It runs until the process ends.
pub fn start_returning_memory() -> io::Result<()> {
    let run = || {
        thread::sleep(PERIOD);
        // Huge pages speed up the start. Later the kernel would use them to fill the gaps that this thread frees.
        crate::platform::disable_huge_pages();
        // mimalloc ignores the calls of a thread that has never allocated.
        drop(std::hint::black_box(Box::new(0)));
        loop {
            mi_collect(true);
            thread::sleep(PERIOD);
        }
    };
    thread::Builder::new().name("memory".to_owned()).spawn(run).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_option_for_purges_has_its_number() {
        // SAFETY: this is the declaration of `mimalloc.h`.
        unsafe extern "C" {
            safe fn mi_option_get(option: c_int) -> c_long;
        }
        assert_eq!(mi_option_get(PURGE_DELAY), 1000, "its default");
    }

    #[test]
    fn every_block_has_its_alignment() {
        let sizes = |align| (1..2_000).step_by(7).map(move |size| Layout::from_size_align(size, align).expect("a power of two"));
        // SAFETY: no size is zero.
        let blocks: Vec<_> =
            [1, 8, 16, 64].into_iter().flat_map(sizes).map(|layout| (unsafe { Allocator.alloc(layout) }, layout)).collect();
        for (block, layout) in blocks {
            assert!(!block.is_null() && block.addr().is_multiple_of(layout.align()), "{layout:?}");
            // SAFETY: the block is from above.
            unsafe { Allocator.dealloc(block, layout) };
        }
    }

    #[test]
    fn a_block_starts_zeroed_and_keeps_its_bytes_and_alignment_when_resized() {
        for align in [1, 8, 16, 64, 4_096] {
            let layout = |size| Layout::from_size_align(size, align).expect("a power of two");
            // SAFETY: no size is zero, each call has the block's current layout, and only written bytes are read.
            unsafe {
                let mut size = 100;
                let mut blocks = [(); 64].map(|()| Allocator.alloc_zeroed(layout(size)));
                let mut bytes = [0; 64];
                for next in [3_000, 2_900, 200, 8, 1, 100] {
                    for (number, (block, byte)) in (1..).zip(blocks.iter_mut().zip(&mut bytes)) {
                        *block = Allocator.realloc(*block, layout(size), next);
                        assert!(!block.is_null() && block.addr().is_multiple_of(align), "{size} to {next}, aligned to {align}");
                        assert!(std::slice::from_raw_parts(*block, size.min(next)).iter().all(|found| found == byte));
                        *byte = number;
                        block.write_bytes(number, next);
                    }
                    size = next;
                }
                for block in blocks {
                    Allocator.dealloc(block, layout(size));
                }
            }
        }
    }

    #[test]
    fn a_vector_that_shrinks_frees_its_old_block() {
        let shrink = |_| {
            let mut bytes = std::hint::black_box(vec![1_u8; 4_000]);
            let before = bytes.as_ptr().addr();
            bytes.truncate(100);
            bytes.shrink_to_fit();
            before
        };
        assert!((0..2_000).map(shrink).collect::<std::collections::BTreeSet<_>>().len() < 1_000);
    }
}
