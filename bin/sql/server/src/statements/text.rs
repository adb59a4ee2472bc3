//! Writes an answer as JSON text. A tree takes twenty times the memory of its text, so its large parts are *packed* as text early.

use serde_json::{Map, Value};

/// The only member of a packed part. Where users choose the names of members, the values are no strings.
const PACKED: &str = "@text";

/// A small tree that [`of`] writes like the given one.
pub fn packed(tree: &Value) -> Value {
    let mut text = of(tree);
    text.shrink_to_fit();
    Value::Object(Map::from_iter([(PACKED.to_owned(), text.into())]))
}

pub fn of(tree: &Value) -> String {
    let mut text = String::new();
    write(tree, &mut text);
    text
}

fn write(tree: &Value, text: &mut String) {
    if let Some(Value::String(packed)) = tree.get(PACKED) {
        *text += packed;
    } else if let Value::Array(items) = tree {
        write_list(['[', ']'], items, text, write);
    } else if let Value::Object(members) = tree {
        write_list(['{', '}'], members, text, |(name, value), text| {
            *text += &Value::from(name.as_str()).to_string();
            text.push(':');
            write(value, text);
        });
    } else {
        *text += &tree.to_string();
    }
}

fn write_list<T>(
    [open, close]: [char; 2],
    items: impl IntoIterator<Item = T>,
    text: &mut String,
    write: impl Fn(T, &mut String),
) {
    text.push(open);
    for (place, item) in items.into_iter().enumerate() {
        text.extend((place > 0).then_some(','));
        write(item, text);
    }
    text.push(close);
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_packed_part_has_the_text_of_its_tree() {
        let part = json!({ "a\"": [1, null, "\n", [], {}], "b": true });
        let answer = |part: Value| json!({ "types": { PACKED: part, "other": [part] } });
        assert_eq!(of(&answer(packed(&part))), answer(part).to_string());
    }
}
