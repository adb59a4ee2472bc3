//! [`Recorded`]: an event with its time, and its line of JSON. Brokers and the simulator write the same lines.
//!
//! ```text
//! {"time":1767225600000,"broker":1,"number":17,"kind":"broker_gone","level":"warn","text":"…","fields":{"peer":2}}
//! ```

use crate::event::{Event, Field};
use core::fmt::Write;
use ottla_core::time::WallTime;

/// Bytes of one text in a line.
const TEXT_BYTES_MAX: usize = 2_000;

/// An event, and when it happened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recorded {
    /// On the wall clock of the broker that reports it.
    pub time: WallTime,
    /// The event.
    pub event: Event,
}

impl Recorded {
    /// Its line, with the line break. `broker` reports it; a fault of a simulated network has none.
    #[must_use]
    pub fn line(&self, broker: Option<i32>, number: u64) -> String {
        let kind = self.event.kind();
        let mut line = format!("{{\"time\":{},\"broker\":", self.time.0);
        push(&mut line, broker.map_or(Field::None, |id| Field::Number(id.into())));
        let _ = write!(line, ",\"number\":{number},\"kind\":\"{}\",\"level\":\"{}\",\"text\":", kind.name, kind.level_name());
        push(&mut line, Field::Text(&self.event.sentence()));
        line.push_str(",\"fields\":{");
        for (place, (name, value)) in self.event.fields().into_iter().enumerate() {
            let _ = write!(line, "{}\"{name}\":", if place == 0 { "" } else { "," });
            push(&mut line, value);
        }
        line + "}}\n"
    }
}

fn push(line: &mut String, value: Field<'_>) {
    match value {
        Field::None => line.push_str("null"),
        Field::Number(number) => _ = write!(line, "{number}"),
        Field::Text(text) => {
            line.push('"');
            for letter in text[..text.floor_char_boundary(TEXT_BYTES_MAX)].chars() {
                match letter {
                    '"' | '\\' => line.extend(['\\', letter]),
                    '\0'..' ' => _ = write!(line, "\\u{:04x}", u32::from(letter)),
                    _ => line.push(letter),
                }
            }
            line.push('"');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_can_end_neither_its_string_nor_its_line() {
        let recorded = Recorded { time: WallTime(5), event: Event::Fault { fault: "a\"\\\n".into() } };
        let expected = concat!(
            r#"{"time":5,"broker":null,"number":1,"kind":"fault","level":"warn","#,
            r#""text":"a\"\\\u000a","fields":{"fault":"a\"\\\u000a"}}"#,
            "\n"
        );
        assert_eq!(recorded.line(None, 1), expected);
    }
}
