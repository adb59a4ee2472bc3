//! Refuses an HTTP request whose JSON body has too many values, before a handler parses it. This limits memory, because a parsed
//! object can take over a hundred times as many bytes as its text.

use super::Refusal;
use super::limits::JSON_VALUES_MAX;

/// Refuses a body in which one JSON text has too many values. The parser finds all other faults.
pub fn check_size(body: &[u8]) -> Result<(), Refusal> {
    if ottla_formats::json::values_most(body) > JSON_VALUES_MAX {
        return Err(Refusal::invalid(format!("The JSON has over {JSON_VALUES_MAX} values. Send several smaller requests.")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_text_counts_alone_and_strings_do_not_count() {
        let is_fit =
            |start: &str, piece: &str| check_size((start.to_owned() + &piece.repeat(JSON_VALUES_MAX)).as_bytes()).is_ok();
        assert!(is_fit("", "{\"a\":[1,2]}\n") && is_fit(r#"["\""#, "{,"));
        assert!(!is_fit("[", "0,") && !is_fit("[", "{},") && !is_fit(r#"["]\\""#, ",0"));
    }
}
