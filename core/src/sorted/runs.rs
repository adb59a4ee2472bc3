//! Stores a long sequence as short vectors (*runs*), so that an insertion or a removal moves only a few elements.
//!
//! Invariant: a run has at most [`RUN_MAX`] elements, and is empty only if the whole sequence is. Two neighbours together have
//! more than half of [`RUN_MAX`], so a sequence that shrinks frees its runs. The last run keeps its capacity.

use core::cmp::Ordering;
use core::slice;
use core::sync::atomic::AtomicUsize;
use core::sync::atomic::Ordering::Relaxed;

/// A full run splits in half. Each split or join moves the list of runs, which is 16 to 64 times shorter than the sequence.
pub(super) const RUN_MAX: usize = 64;

/// A search looks at so many elements one after the other.
const SCAN_MAX: usize = 8;

/// A run's number, and a position in that run.
pub(super) type Place = (usize, usize);

/// The sequence. A short one is a single vector.
#[derive(Clone)]
pub(super) struct Runs<T> {
    earlier: Option<Box<Earlier<T>>>,
    last: Vec<T>,
}

/// The runs before the last one.
struct Earlier<T> {
    runs: Vec<Vec<T>>,
    /// Elements in these runs.
    len: usize,
    /// The run of the last search, where the next one looks first. It never changes a result. Atomic, because threads share maps.
    recent: AtomicUsize,
}

impl<T: Clone> Clone for Earlier<T> {
    fn clone(&self) -> Earlier<T> {
        Earlier { runs: self.runs.clone(), len: self.len, recent: AtomicUsize::new(0) }
    }
}

impl<T> Earlier<T> {
    /// The number of the run in which an element belongs. Most sequences never get here, so their callers stay small.
    #[inline(never)]
    fn run_of(&self, compare: &impl Fn(&T) -> Ordering) -> usize {
        let is_before = |run: &Vec<T>| compare(&run[run.len() - 1]).is_lt();
        let (lower, upper) = self.runs.split_at(self.recent.load(Relaxed).min(self.runs.len()));
        if lower.last().is_none_or(is_before) && !upper.first().is_some_and(is_before) {
            return lower.len();
        }
        let number = self.runs.partition_point(is_before);
        self.recent.store(number, Relaxed);
        number
    }
}

impl<T> Runs<T> {
    pub(super) const fn new() -> Runs<T> {
        Runs { earlier: None, last: Vec::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.last.len() + self.earlier.as_ref().map_or(0, |earlier| earlier.len)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.last.is_empty()
    }

    pub(super) fn earlier(&self) -> &[Vec<T>] {
        self.earlier.as_ref().map_or(&[], |earlier| &earlier.runs)
    }

    /// The run with this number. Any larger number means the last run.
    pub(super) fn run(&self, number: usize) -> &[T] {
        self.earlier().get(number).unwrap_or(&self.last)
    }

    pub(super) fn at_mut(&mut self, (number, position): Place) -> &mut T {
        let earlier = self.earlier.as_mut().and_then(|earlier| earlier.runs.get_mut(number));
        &mut earlier.unwrap_or(&mut self.last)[position]
    }

    /// The place after the last element.
    pub(super) fn end(&self) -> Place {
        (self.earlier().len(), self.last.len())
    }

    /// Finds the element for which `compare` says `Equal`, or else the place where it belongs.
    pub(super) fn search(&self, compare: impl Fn(&T) -> Ordering) -> Result<Place, Place> {
        let number = self.earlier.as_ref().map_or(0, |earlier| earlier.run_of(&compare));
        match search_run(self.run(number), &compare) {
            Ok(position) => Ok((number, position)),
            Err(position) => Err((number, position)),
        }
    }

    /// The element for which `compare` says `Equal`.
    pub(super) fn find(&self, compare: impl Fn(&T) -> Ordering) -> Option<&T> {
        let run = self.earlier.as_ref().map_or(&self.last[..], |earlier| self.run(earlier.run_of(&compare)));
        run.get(search_run(run, &compare).ok()?)
    }

    /// Inserts an element, and returns its place, which differs from the given one after a split.
    pub(super) fn insert(&mut self, mut place: Place, element: T) -> Place {
        if self.run(place.0).len() == RUN_MAX {
            place = self.split(place);
        }
        let run = match self.earlier.as_deref_mut() {
            Some(Earlier { runs, len, .. }) if place.0 < runs.len() => {
                *len += 1;
                &mut runs[place.0]
            }
            Some(_) | None => &mut self.last,
        };
        run.insert(place.1, element);
        place
    }

    pub(super) fn remove(&mut self, (number, position): Place) -> T {
        let Some(earlier) = self.earlier.as_deref_mut() else { return self.last.remove(position) };
        earlier.len -= usize::from(number < earlier.runs.len());
        let element = earlier.runs.get_mut(number).unwrap_or(&mut self.last).remove(position);
        let joins_next = |first: usize| first < self.end().0 && belong_together(self.run(first).len(), self.run(first + 1).len());
        if joins_next(number) {
            self.join(number);
        } else if number > 0 && joins_next(number - 1) {
            self.join(number - 1);
        }
        element
    }

    pub(super) fn retain(&mut self, mut keeps: impl FnMut(&mut T) -> bool) {
        for run in self.earlier.as_mut().map_or(&mut [][..], |earlier| &mut earlier.runs) {
            run.retain_mut(&mut keeps);
        }
        self.last.retain_mut(&mut keeps);
        if self.earlier.is_some() {
            self.join_all();
        }
    }

    /// Splits the run of a place in half, and returns the new name of that place.
    #[cold]
    fn split(&mut self, (number, position): Place) -> Place {
        let earlier =
            self.earlier.get_or_insert_with(|| Box::new(Earlier { runs: Vec::new(), len: 0, recent: AtomicUsize::new(0) }));
        if number == earlier.runs.len() {
            earlier.len += RUN_MAX / 2;
        }
        let run = earlier.runs.get_mut(number).unwrap_or(&mut self.last);
        let upper = run.split_off(RUN_MAX / 2);
        let mut lower = core::mem::replace(run, upper);
        lower.shrink_to_fit();
        earlier.runs.insert(number, lower);
        position.checked_sub(RUN_MAX / 2).map_or((number, position), |position| (number + 1, position))
    }

    /// Joins a run with the next one.
    #[cold]
    fn join(&mut self, number: usize) {
        let Some(earlier) = self.earlier.as_deref_mut() else { return };
        let mut run = earlier.runs.remove(number);
        if number == earlier.runs.len() {
            earlier.len -= run.len();
        }
        let next = earlier.runs.get_mut(number).unwrap_or(&mut self.last);
        run.append(next);
        *next = run;
        if earlier.runs.is_empty() {
            self.earlier = None;
        }
    }

    /// Restores the invariant after removals from many runs.
    #[cold]
    fn join_all(&mut self) {
        let Some(earlier) = self.earlier.as_deref_mut() else { return };
        earlier.runs.push(core::mem::take(&mut self.last));
        earlier.runs.dedup_by(|second, first| {
            let joins = belong_together(first.len(), second.len());
            if joins {
                first.append(second);
            }
            joins
        });
        self.last = earlier.runs.pop().unwrap_or_default();
        earlier.len = earlier.runs.iter().map(Vec::len).sum();
        if earlier.len == 0 {
            self.earlier = None;
        }
    }

    pub(super) fn walk(&self) -> Walk<slice::Iter<'_, Vec<T>>, slice::Iter<'_, T>> {
        Walk { front: [].iter(), runs: self.earlier().iter(), back: self.last.iter() }
    }

    /// Walks from one place to the element before another one.
    pub(super) fn walk_between(&self, from: Place, to: Place) -> Walk<slice::Iter<'_, Vec<T>>, slice::Iter<'_, T>> {
        let (first, to) = (self.run(from.0), to.max(from));
        if from.0 == to.0 {
            return Walk { front: first[from.1..to.1].iter(), runs: [].iter(), back: [].iter() };
        }
        Walk { front: first[from.1..].iter(), runs: self.earlier()[from.0 + 1..to.0].iter(), back: self.run(to.0)[..to.1].iter() }
    }

    pub(super) fn walk_mut(&mut self) -> Walk<slice::IterMut<'_, Vec<T>>, slice::IterMut<'_, T>> {
        let runs = self.earlier.as_mut().map_or(&mut [][..], |earlier| &mut earlier.runs);
        Walk { front: [].iter_mut(), runs: runs.iter_mut(), back: self.last.iter_mut() }
    }

    pub(super) fn into_walk(self) -> Walk<std::vec::IntoIter<Vec<T>>, std::vec::IntoIter<T>> {
        let runs = self.earlier.map(|earlier| earlier.runs).unwrap_or_default();
        Walk { front: Vec::new().into_iter(), runs: runs.into_iter(), back: self.last.into_iter() }
    }
}

/// As `binary_search_by`, but it scans the last few candidates, which the processor can load at once.
fn search_run<T>(run: &[T], compare: &impl Fn(&T) -> Ordering) -> Result<usize, usize> {
    let (mut low, mut high) = (0, run.len());
    while high - low > SCAN_MAX {
        let middle = low.midpoint(high);
        if compare(&run[middle]).is_gt() { high = middle } else { low = middle }
    }
    for element in &run[low..high] {
        match compare(element) {
            Ordering::Less => low += 1,
            Ordering::Equal => return Ok(low),
            Ordering::Greater => break,
        }
    }
    Err(low)
}

/// Whether two neighbouring runs of these lengths break the invariant.
fn belong_together(first: usize, second: usize) -> bool {
    first == 0 || second == 0 || first + second <= RUN_MAX / 2
}

/// Iterates over a part of a run, whole runs, and a part of another run. `Flatten` does the same with several times the code.
#[derive(Clone)]
pub(super) struct Walk<R, E> {
    front: E,
    runs: R,
    back: E,
}

impl<R: DoubleEndedIterator<Item: IntoIterator<IntoIter = E>>, E: DoubleEndedIterator + ExactSizeIterator> Walk<R, E> {
    pub(super) fn next(&mut self) -> Option<E::Item> {
        if let Some(element) = self.front.next() {
            return Some(element);
        }
        let Some(run) = self.runs.next() else { return self.back.next() };
        self.front = run.into_iter();
        self.front.next()
    }

    pub(super) fn next_back(&mut self) -> Option<E::Item> {
        if let Some(element) = self.back.next_back() {
            return Some(element);
        }
        let Some(run) = self.runs.next_back() else { return self.front.next_back() };
        self.back = run.into_iter();
        self.back.next_back()
    }

    /// Counts the elements that are left, run by run.
    pub(super) fn len<T>(&self) -> usize
    where
        R: AsRef<[Vec<T>]>,
    {
        self.front.len() + self.runs.as_ref().iter().map(Vec::len).sum::<usize>() + self.back.len()
    }
}
