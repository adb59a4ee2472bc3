//! The iterators of the sorted maps and sets. All go in the order of the keys, from either end.

use super::runs::Walk;
use core::slice;
use std::vec;

type Shared<'a, T> = Walk<slice::Iter<'a, Vec<T>>, slice::Iter<'a, T>>;
type Exclusive<'a, T> = Walk<slice::IterMut<'a, Vec<T>>, slice::IterMut<'a, T>>;
type Owned<T> = Walk<vec::IntoIter<Vec<T>>, vec::IntoIter<T>>;

/// Defines an iterator that shows a part of each pair of key and value.
macro_rules! iterator {
    ($(#[$doc:meta])* $name:ident<$($life:lifetime,)? K, V>($walk:ty) -> $item:ty, $show:expr) => {
        $(#[$doc])*
        pub struct $name<$($life,)? K, V>(pub(super) $walk);

        impl<$($life,)? K, V> Iterator for $name<$($life,)? K, V> {
            type Item = $item;

            fn next(&mut self) -> Option<$item> {
                self.0.next().map($show)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                let left = self.0.len();
                (left, Some(left))
            }

            fn last(mut self) -> Option<$item> {
                self.next_back()
            }
        }

        impl<$($life,)? K, V> ExactSizeIterator for $name<$($life,)? K, V> {}

        impl<$($life,)? K, V> DoubleEndedIterator for $name<$($life,)? K, V> {
            fn next_back(&mut self) -> Option<$item> {
                self.0.next_back().map($show)
            }
        }
    };
}

iterator! {
    /// Keys and values.
    Iter<'a, K, V>(Shared<'a, (K, V)>) -> (&'a K, &'a V), |(key, value)| (key, value)
}
iterator! {
    /// Keys, or the elements of a set.
    Keys<'a, K, V>(Shared<'a, (K, V)>) -> &'a K, |(key, _)| key
}
iterator! {
    /// Values.
    Values<'a, K, V>(Shared<'a, (K, V)>) -> &'a V, |(_, value)| value
}
iterator! {
    /// Keys and mutable values.
    IterMut<'a, K, V>(Exclusive<'a, (K, V)>) -> (&'a K, &'a mut V), |(key, value)| (&*key, value)
}
iterator! {
    /// Mutable values.
    ValuesMut<'a, K, V>(Exclusive<'a, (K, V)>) -> &'a mut V, |(_, value)| value
}
iterator! {
    /// Owned keys and values.
    IntoIter<K, V>(Owned<(K, V)>) -> (K, V), |pair| pair
}
iterator! {
    /// Owned keys, or the owned elements of a set.
    IntoKeys<K, V>(Owned<(K, V)>) -> K, |(key, _)| key
}

// A derived `Clone` would demand that keys and values are `Clone`, too.
impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Iter(self.0.clone())
    }
}

impl<K, V> Clone for Keys<'_, K, V> {
    fn clone(&self) -> Self {
        Keys(self.0.clone())
    }
}

impl<K, V> Clone for Values<'_, K, V> {
    fn clone(&self) -> Self {
        Values(self.0.clone())
    }
}
