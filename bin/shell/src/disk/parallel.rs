//! Spreads many small reads over several threads at startup. A disk answers parallel reads faster, and so does the page cache.

use std::thread;

const THREADS: usize = 8;
/// Fewer items are not worth a thread.
const ITEMS_PER_THREAD_MIN: usize = 64;

/// Calls `work` for consecutive parts of `items`, and returns the results in that order.
pub fn in_parts<T: Sync, R: Send>(items: &[T], work: impl Fn(&[T]) -> R + Sync) -> Vec<R> {
    let mut parts = items.chunks(items.len().div_ceil(THREADS).max(ITEMS_PER_THREAD_MIN));
    let (first, work) = (parts.next(), &work);
    thread::scope(|scope| {
        let start = |part| (part, thread::Builder::new().spawn_scoped(scope, move || work(part)));
        let others: Vec<_> = parts.map(start).collect();
        let finish = |(part, thread): (_, std::io::Result<thread::ScopedJoinHandle<'_, R>>)| match thread {
            Ok(thread) => thread.join().expect("a panic stops the process"),
            Err(_) => work(part),
        };
        first.map(work).into_iter().chain(others.into_iter().map(finish)).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_item_is_handled_once_and_the_results_keep_their_order() {
        for count in [0, 1, 64, 65, 1_001] {
            let items: Vec<usize> = (0..count).collect();
            assert_eq!(in_parts(&items, <[usize]>::to_vec).concat(), items);
        }
    }
}
