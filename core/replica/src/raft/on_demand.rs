//! [`OnDemand`]: holds state that most replicas never use, so that it takes only one pointer while a replica sleeps.
//!
//! Invariant: a caller sees the same value whether or not it is allocated.

use core::ops::{Deref, DerefMut};

/// State that is usually empty.
pub(super) trait Empty: Default + 'static {
    /// The default value.
    const EMPTY: &'static Self;

    /// Whether the value equals the default in every field.
    fn is_empty(&self) -> bool;
}

/// A value that its first mutable borrow allocates.
#[derive(Debug, Default)]
pub(super) struct OnDemand<T>(Option<Box<T>>);

impl<T: Empty> OnDemand<T> {
    /// Frees the value if it is empty.
    pub(super) fn rest(&mut self) {
        self.0.take_if(|value| value.is_empty());
    }
}

impl<T: Empty> From<T> for OnDemand<T> {
    fn from(value: T) -> OnDemand<T> {
        OnDemand((!value.is_empty()).then(|| Box::new(value)))
    }
}

impl<T: Empty> Deref for OnDemand<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_deref().unwrap_or(T::EMPTY)
    }
}

impl<T: Empty> DerefMut for OnDemand<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.get_or_insert_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Empty for u8 {
        const EMPTY: &u8 = &0;

        fn is_empty(&self) -> bool {
            *self == 0
        }
    }

    #[test]
    fn only_an_empty_value_is_freed() {
        let mut value = OnDemand::<u8>::default();
        for (number, is_allocated) in [(7, true), (0, false)] {
            *value = number;
            value.rest();
            assert_eq!((*value, value.0.is_some()), (number, is_allocated));
        }
    }
}
