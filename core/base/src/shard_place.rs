//! [`ShardPlace`]: one shard's place among those of its broker, and its part of the broker's limits.

use core::ops::Div;

/// The number of a shard, and how many its broker has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ShardPlace {
    /// From 0 on.
    pub number: u8,
    /// From 1 to [`crate::limits::SHARDS_MAX`].
    pub count: u8,
}

impl Default for ShardPlace {
    fn default() -> ShardPlace {
        ShardPlace::new(0, 1)
    }
}

impl ShardPlace {
    /// Shard `number` of `count`.
    #[must_use]
    pub fn new(number: u8, count: u8) -> ShardPlace {
        ShardPlace { number, count }
    }

    /// Whether it is shard 0, which also does the work that a broker does only once.
    #[must_use]
    pub fn is_first(self) -> bool {
        self.number == 0
    }

    /// Whether its broker has no other shard.
    #[must_use]
    pub fn is_alone(self) -> bool {
        self.count == 1
    }

    /// The same as [`ShardPlace::part_of`], but at least a quarter: with less, one partition would be slow.
    #[must_use]
    pub fn large_part_of<T: Copy + Ord + From<u8> + Div<Output = T>>(self, limit: T) -> T {
        ShardPlace { count: self.count.min(4), ..self }.part_of(limit)
    }

    /// Its part of a limit of the broker. Only a limit of 0 leaves it nothing.
    #[must_use]
    pub fn part_of<T: Copy + Ord + From<u8> + Div<Output = T>>(self, limit: T) -> T {
        (limit / T::from(self.count)).max(T::from(1)).min(limit)
    }
}
