//! Finds the values of which PostgreSQL would drop a part without an error, as after the source has widened its column.

/// The type that keeps all of this text, unless the column's type does. `modifier` is PostgreSQL's number for its scale.
pub(super) fn wider_type(column: &str, modifier: Option<usize>, text: &str) -> Option<String> {
    if let Some(item) = column.strip_suffix("[]") {
        return text.split('"').skip(1).step_by(2).find_map(|text| wider_type(item, modifier, text)).map(|wider| wider + "[]");
    }
    let differs = |stored: String| significant(&stored) != significant(text);
    let (rounds, wider) = match column {
        "numeric" => (significant(text)?.1 > scale(modifier?)?, "numeric"),
        "money" => (significant(text)?.1 > 2, "numeric"),
        "double precision" => (differs(format!("{:e}", text.parse::<f64>().ok()?)), "numeric"),
        "real" => {
            let narrow: f32 = text.parse().ok()?;
            (differs(format!("{narrow:e}")) && differs(format!("{:e}", f64::from(narrow))), "numeric")
        }
        "date" => (clock(text)?.contains(|letter| ('1'..='9').contains(&letter)), "timestamp"),
        "time without time zone" | "time with time zone" | "timestamp without time zone" | "timestamp with time zone" => {
            // No column has more than six places.
            let places = modifier.filter(|places| *places < 6)?;
            (clock(text)?.split_once('.')?.1.trim_end_matches('0').len() > places, column)
        }
        _ => return None,
    };
    rounds.then(|| wider.to_owned())
}

/// It has eleven bits, and may be negative.
fn scale(modifier: usize) -> Option<i64> {
    Some(i64::try_from((modifier.checked_sub(4)? & 0x7ff) ^ 0x400).ok()? - 0x400)
}

/// The digits between the outer zeros, and the place of the last one after the point. `None` for zero, and for a word.
fn significant(number: &str) -> Option<(String, i64)> {
    let number = number.trim().trim_start_matches(['-', '+']);
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let digits = mantissa.replacen('.', "", 1);
    let digits = digits.trim_end_matches('0');
    let place = digits.len() as i64 - mantissa.split('.').next()?.len() as i64 - i64::from(exponent.parse::<i32>().ok()?);
    let is_number = !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
    is_number.then(|| (digits.trim_start_matches('0').to_owned(), place))
}

/// The time of day, without date and zone.
fn clock(text: &str) -> Option<&str> {
    text.split([' ', 'T', 'Z', '+', '-']).find(|part| part.contains(':'))
}
