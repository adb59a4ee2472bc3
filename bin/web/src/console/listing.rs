//! [`Listing`]: filters, sorts and pages a list of the console's API, by the query parameters `q`, `sort`, `limit` and `after`.
//!
//! Items with the same sort key keep their order, so the pages of an unchanged list neither repeat nor skip an item.

use super::input::{parameter, typed};
use crate::http::{Call, Refusal};
use serde_json::{Value, json};

/// Items of a page, unless the request has a limit.
const LIMIT: usize = 100;
/// Items of a page: 400.
const LIMIT_MAX: usize = 1000;

/// The value by which an item is sorted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Key {
    /// A figure.
    Number(i64),
    /// A name.
    Text(String),
    /// The item comes last, in both directions.
    Unknown,
}

impl Key {
    /// A figure that may be unknown.
    pub fn number(number: Option<impl TryInto<i64>>) -> Key {
        number.and_then(|number| number.try_into().ok()).map_or(Key::Unknown, Key::Number)
    }

    /// A name.
    pub fn text(text: &str) -> Key {
        Key::Text(text.to_owned())
    }
}

/// The parameters of a list.
#[derive(Debug)]
pub struct Listing {
    /// The field to sort by.
    pub sort: &'static str,
    is_descending: bool,
    search: String,
    limit: usize,
    after: usize,
}

/// One page of a list.
#[derive(Debug)]
pub struct Page<T> {
    /// Its items.
    pub items: Vec<T>,
    total: usize,
    after: Option<usize>,
}

impl Listing {
    /// Reads the query. `sorts` are the fields by which the list can be sorted; the first one is the default.
    pub fn of(call: &Call, sorts: &[&'static str]) -> Result<Listing, Refusal> {
        let asked = parameter(call, "sort").unwrap_or(sorts[0]);
        let sort = sorts.iter().find(|sort| **sort == asked.strip_prefix('-').unwrap_or(asked));
        let sort = sort.ok_or_else(|| Refusal::invalid(format!("sort must be one of {}.", sorts.join(", "))))?;
        let limit = typed(call, "limit", "a number")?.unwrap_or(LIMIT);
        if !(1..=LIMIT_MAX).contains(&limit) {
            return Err(Refusal::invalid(format!("limit must be from 1 to {LIMIT_MAX}.")));
        }
        Ok(Listing {
            sort,
            is_descending: asked.starts_with('-'),
            search: parameter(call, "q").unwrap_or_default().to_lowercase(),
            limit,
            after: typed(call, "after", "the value from the page before")?.unwrap_or(0),
        })
    }

    /// Whether the search finds this name.
    pub fn finds(&self, name: &str) -> bool {
        self.search.is_empty() || name.to_lowercase().contains(&self.search)
    }

    /// Sorts all items, and keeps those of the page.
    pub fn page<T>(&self, items: impl IntoIterator<Item = T>, key: impl Fn(&T) -> Key) -> Page<T> {
        let mut keyed: Vec<(Key, T)> = items.into_iter().map(|item| (key(&item), item)).collect();
        keyed.sort_by(|(one, _), (other, _)| {
            let is_reversed = self.is_descending && *one != Key::Unknown && *other != Key::Unknown;
            if is_reversed { other.cmp(one) } else { one.cmp(other) }
        });
        let (total, end) = (keyed.len(), self.after.saturating_add(self.limit));
        let items = keyed.into_iter().skip(self.after).take(self.limit).map(|(_, item)| item).collect();
        Page { items, total, after: (end < total).then_some(end) }
    }
}

impl<T> Page<T> {
    /// The answer, with each item as `show` writes it.
    pub fn json(&self, show: impl Fn(&T) -> Value) -> Value {
        let items: Value = self.items.iter().map(show).collect();
        json!({ "items": items, "total": self.total, "after": self.after.map(|after| after.to_string()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_figures_come_last_in_both_directions() {
        let page = |is_descending, after| {
            let listing = Listing { sort: "", is_descending, search: String::new(), limit: 3, after };
            let page = listing.page([None, Some(2), Some(1), Some(3)], |number| Key::number(*number));
            (page.items, page.total, page.after)
        };
        assert_eq!(page(false, 0), (vec![Some(1), Some(2), Some(3)], 4, Some(3)));
        assert_eq!(page(true, 1), (vec![Some(2), Some(1), None], 4, None));
        assert_eq!(page(true, usize::MAX), (Vec::new(), 4, None));
    }
}
