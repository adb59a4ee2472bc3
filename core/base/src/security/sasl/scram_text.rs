//! Parses and writes the parts of SCRAM messages: attributes, escaped user names and base64. OAUTHBEARER uses this code too,
//! because its first message begins with the same header as SCRAM's.
//!
//! Source: RFC 5802, section 7.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

pub(super) fn to_base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

pub(super) fn from_base64(text: &str) -> Option<Vec<u8>> {
    STANDARD.decode(text).ok()
}

/// Writes a name so that it has no comma.
pub(super) fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

/// Reads such a name. `None` if it is empty, or has a NUL or an unknown escape.
pub(super) fn unescape(text: &str) -> Option<String> {
    let mut parts = text.split('=');
    let mut name = parts.next()?.to_string();
    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        name.push([("2C", ','), ("3D", '=')].iter().find(|(known, _)| *known == code)?.1);
        name.push_str(rest);
    }
    (!name.is_empty() && !name.contains('\0')).then_some(name)
}

/// Splits a client's first message into its authorization id and the rest. As Kafka, it knows no channel binding.
pub(super) fn split_header(message: &str) -> Option<(Option<String>, &str)> {
    let (acts_as, rest) = message.strip_prefix("n,")?.split_once(',')?;
    Some((if acts_as.is_empty() { None } else { Some(unescape(acts_as.strip_prefix("a=")?)?) }, rest))
}

/// The name and value of an extension.
pub(super) fn extension(text: &str) -> Option<(&str, &str)> {
    let is_name = |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    text.split_once('=').filter(|(name, value)| is_name(name) && !value.is_empty())
}

/// Whether a nonce has printable characters only, and at least one.
pub(super) fn is_nonce(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b',')
}

pub(super) fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(one, other)| one ^ other).collect()
}
