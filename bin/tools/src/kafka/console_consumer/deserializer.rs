//! [`Deserializer`]: turns the bytes of a key or value into text, as Kafka's deserializers for Java's simple types do.

use crate::cli::Failed;

/// The type of the bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Deserializer {
    /// Text, or bytes that are printed as they are.
    Text,
    /// A big-endian integer of 2, 4 or 8 bytes.
    Integer(usize),
    /// A floating point number of 4 or 8 bytes.
    Float(usize),
    /// One byte.
    Boolean,
}

/// The package of Kafka's own deserializers.
const PACKAGE: &str = "org.apache.kafka.common.serialization.";

impl Deserializer {
    /// Finds the deserializer of a Java class.
    pub fn of_class(name: &str) -> Result<Deserializer, Failed> {
        match name.strip_prefix(PACKAGE).unwrap_or(name) {
            "StringDeserializer" | "ByteArrayDeserializer" | "BytesDeserializer" | "UUIDDeserializer" => Ok(Deserializer::Text),
            "ShortDeserializer" => Ok(Deserializer::Integer(2)),
            "IntegerDeserializer" => Ok(Deserializer::Integer(4)),
            "LongDeserializer" => Ok(Deserializer::Integer(8)),
            "FloatDeserializer" => Ok(Deserializer::Float(4)),
            "DoubleDeserializer" => Ok(Deserializer::Float(8)),
            "BooleanDeserializer" => Ok(Deserializer::Boolean),
            _ => Err(Failed(format!("there is no deserializer {name}: only those of {PACKAGE}* for simple types"))),
        }
    }

    /// Appends the text.
    pub fn write(self, bytes: &[u8], output: &mut Vec<u8>) -> Result<(), Failed> {
        let text = match (self, bytes) {
            (Deserializer::Text, _) => {
                output.extend_from_slice(bytes);
                return Ok(());
            }
            (Deserializer::Integer(size), _) if bytes.len() == size => {
                let is_negative = bytes[0] >= 0x80;
                let all = bytes.iter().fold(if is_negative { -1 } else { 0 }, |value: i64, byte| value << 8 | i64::from(*byte));
                all.to_string()
            }
            (Deserializer::Float(4), &[a, b, c, d]) => java_float(f32::from_be_bytes([a, b, c, d])),
            (Deserializer::Float(8), _) if bytes.len() == 8 => {
                java_float(f64::from_be_bytes(bytes.try_into().expect("eight bytes")))
            }
            (Deserializer::Boolean, &[byte @ (0 | 1)]) => (byte == 1).to_string(),
            (Deserializer::Integer(_) | Deserializer::Float(_) | Deserializer::Boolean, _) => {
                return Err(Failed(format!("a record with {} bytes is no {self:?}: check --property", bytes.len())));
            }
        };
        output.extend_from_slice(text.as_bytes());
        Ok(())
    }
}

/// A number as Java prints it: `1.0`, and `1.0E7` from there on.
fn java_float(value: impl std::fmt::LowerExp + std::fmt::Debug + Copy + Into<f64>) -> String {
    let wide: f64 = value.into();
    if wide.is_nan() || wide == 0.0 {
        return if wide.is_nan() { "NaN".to_owned() } else { format!("{wide:?}") };
    }
    if wide.is_infinite() {
        return if wide > 0.0 { "Infinity".to_owned() } else { "-Infinity".to_owned() };
    }
    if (1e-3..1e7).contains(&wide.abs()) {
        return format!("{value:?}");
    }
    let text = format!("{value:e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    format!("{digits}{}E{exponent}", if digits.contains('.') { "" } else { ".0" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(class: &str, bytes: &[u8], expected: Option<&str>) {
        let mut output = Vec::new();
        let written = Deserializer::of_class(class).expect("it exists").write(bytes, &mut output);
        let text = written.ok().map(|()| String::from_utf8(output).expect("text"));
        assert_eq!(text.as_deref(), expected, "{class} {bytes:?}");
    }

    #[test]
    fn numbers_are_printed_as_java_does() {
        check("org.apache.kafka.common.serialization.LongDeserializer", &[0, 0, 0, 0, 0, 0, 1, 2], Some("258"));
        check("LongDeserializer", &(-2i64).to_be_bytes(), Some("-2"));
        check("LongDeserializer", &i64::MIN.to_be_bytes(), Some("-9223372036854775808"));
        check("IntegerDeserializer", &(-70_000i32).to_be_bytes(), Some("-70000"));
        check("ShortDeserializer", &[1, 0], Some("256"));
        check("DoubleDeserializer", &1.5f64.to_be_bytes(), Some("1.5"));
        check("DoubleDeserializer", &1e7f64.to_be_bytes(), Some("1.0E7"));
        check("DoubleDeserializer", &(-1.25e-5f64).to_be_bytes(), Some("-1.25E-5"));
        check("DoubleDeserializer", &0f64.to_be_bytes(), Some("0.0"));
        check("FloatDeserializer", &0.1f32.to_be_bytes(), Some("0.1"));
        check("BooleanDeserializer", &[1], Some("true"));
        check("StringDeserializer", b"text", Some("text"));
        check("LongDeserializer", b"text", None);
        check("BooleanDeserializer", &[2], None);
        assert!(Deserializer::of_class("com.example.MyDeserializer").is_err());
    }
}
