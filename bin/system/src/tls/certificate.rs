//! [`Certificate`]: the few fields of an X.509 certificate that the broker reads itself. `rustls` verifies signatures and chains.
//!
//! Source: RFC 5280 for the layout; RFC 2253 and Java's `X500Principal.getName` for the text of a name.

use super::der::{BITS, BOOLEAN, Der, INTEGER, OCTETS, SEQUENCE, SET, Value, WRAPPED};
use jiff::civil::{DateTime, date};
use std::fmt::Write;

const COMMON_NAME: &str = "2.5.4.3";
/// The attributes that have a keyword in RFC 2253. All others appear by number, with their value in hexadecimal.
const KEYWORDS: [(&str, &str); 9] = [
    (COMMON_NAME, "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];
const ALTERNATIVE_NAMES: &str = "2.5.29.17";
const BASIC_CONSTRAINTS: &str = "2.5.29.19";
const EXTENSIONS: u8 = 0xa3;
const DNS_NAME: u8 = 0x82;

/// A view of a certificate.
pub struct Certificate<'a> {
    /// The encoded name of its signer.
    pub issuer: &'a [u8],
    /// The encoded name of its owner.
    pub subject: &'a [u8],
    /// The first and the last second in which it is valid, since 1970.
    pub valid: (u64, u64),
    /// The bits of its public key.
    pub key: &'a [u8],
    /// Whether it may sign others: it says so, or it is of version 1 and signed by itself.
    pub is_authority: bool,
    /// Whether it names a host in `subjectAltName`.
    pub has_dns_name: bool,
    /// All encoded names in `subjectAltName`.
    pub alternative_names: Vec<&'a [u8]>,
}

impl<'a> Certificate<'a> {
    /// `None` if the bytes are no certificate.
    pub fn parse(bytes: &'a [u8]) -> Option<Certificate<'a>> {
        let mut fields = Der(bytes).enter(SEQUENCE)?.enter(SEQUENCE)?;
        let is_version_1 = fields.take(WRAPPED).is_none();
        fields.take(INTEGER)?;
        fields.take(SEQUENCE)?;
        let issuer = fields.take(SEQUENCE)?;
        let mut validity = fields.enter(SEQUENCE)?;
        let valid = (seconds(validity.any()?)?, seconds(validity.any()?)?);
        let subject = fields.take(SEQUENCE)?;
        let key = key_bits(fields.any()?.whole)?;
        let is_authority = is_version_1 && issuer == subject;
        let mut certificate =
            Certificate { issuer, subject, valid, key, is_authority, has_dns_name: false, alternative_names: Vec::new() };
        let extensions = std::iter::from_fn(|| fields.any()).find(|field| field.tag == EXTENSIONS);
        let mut extensions = extensions.map_or(Some(Der(&[])), |field| Der(field.content).enter(SEQUENCE))?;
        while !extensions.is_empty() {
            let (kind, mut extension) = extensions.typed()?;
            extension.take(BOOLEAN);
            let mut value = extension.enter(OCTETS)?;
            if kind == BASIC_CONSTRAINTS {
                certificate.is_authority = value.enter(SEQUENCE)?.take(BOOLEAN).is_some_and(|flag| flag != [0]);
            } else if kind == ALTERNATIVE_NAMES {
                let mut names = value.enter(SEQUENCE)?;
                certificate.alternative_names = std::iter::from_fn(|| names.any()).map(|name| name.whole).collect();
                certificate.has_dns_name = certificate.alternative_names.iter().any(|name| name.starts_with(&[DNS_NAME]));
            }
        }
        Some(certificate)
    }

    /// The owner's name as Java prints it: `CN=alice,OU=Sales,O=Example`.
    pub fn name(&self) -> Option<String> {
        let part = |attributes: &Vec<(String, Value<'_>)>| -> String {
            attributes.iter().map(|(kind, value)| attribute(kind, *value)).collect::<Vec<_>>().join("+")
        };
        Some(self.parts()?.iter().rev().map(part).collect::<Vec<_>>().join(","))
    }

    /// The owner's most specific common name.
    pub fn common_name(&self) -> Option<String> {
        text(self.parts()?.into_iter().flatten().rfind(|(kind, _)| kind == COMMON_NAME)?.1)
    }

    fn parts(&self) -> Option<Vec<Vec<(String, Value<'a>)>>> {
        let (mut name, mut parts) = (Der(self.subject), Vec::new());
        while !name.is_empty() {
            let (mut part, mut attributes) = (name.enter(SET)?, Vec::new());
            while !part.is_empty() {
                let (kind, mut value) = part.typed()?;
                attributes.push((kind, value.any()?));
            }
            parts.push(attributes);
        }
        Some(parts)
    }
}

/// The bits of an encoded public key (`SubjectPublicKeyInfo`).
pub fn key_bits(public_key: &[u8]) -> Option<&[u8]> {
    let mut fields = Der(public_key).enter(SEQUENCE)?;
    fields.take(SEQUENCE)?;
    fields.take(BITS)
}

/// A time of the form `[YY]YYMMDDhhmmssZ`. Times before 1970 count as 0.
fn seconds(time: Value<'_>) -> Option<u64> {
    let digits = str::from_utf8(time.content)
        .ok()?
        .strip_suffix('Z')
        .filter(|digits| digits.bytes().all(|digit| digit.is_ascii_digit()))?;
    let century = match digits.len() {
        12 if digits < "50" => "20",
        12 => "19",
        14 => "",
        _ => return None,
    };
    let all = format!("{century}{digits}");
    let [month, day, hour, minute, second] = [4, 6, 8, 10, 12].map(|start| all[start..start + 2].parse::<i8>().ok());
    let time = DateTime::new(all[..4].parse().ok()?, month?, day?, hour?, minute?, second?, 0).ok()?;
    Some(u64::try_from(time.duration_since(date(1970, 1, 1).into()).as_secs()).unwrap_or(0))
}

/// The text of one of ASN.1's kinds of strings.
fn text(value: Value<'_>) -> Option<String> {
    match value.tag {
        // UTF8String, PrintableString, IA5String, GeneralString
        0x0c | 0x13 | 0x16 | 0x1b => String::from_utf8(value.content.to_vec()).ok(),
        // TeletexString
        0x14 => Some(value.content.iter().map(|byte| char::from(*byte)).collect()),
        // BMPString
        0x1e => match value.content.as_chunks() {
            (units, []) => char::decode_utf16(units.iter().map(|unit| u16::from_be_bytes(*unit))).map(Result::ok).collect(),
            _ => None,
        },
        _ => None,
    }
}

/// `KEYWORD=value`, escaped so that no value can pose as further attributes.
fn attribute(kind: &str, value: Value<'_>) -> String {
    let keyword = KEYWORDS.iter().find(|(known, _)| *known == kind).map(|(_, keyword)| *keyword);
    let mut shown = format!("{}=", keyword.unwrap_or(kind));
    let Some(text) = keyword.and_then(|_| text(value)) else {
        shown.push('#');
        value.whole.iter().for_each(|byte| _ = write!(shown, "{byte:02x}"));
        return shown;
    };
    let inner = text.len() - text.trim_start_matches([' ', '\r']).len()..text.trim_end_matches([' ', '\r']).len();
    for (place, letter) in text.char_indices() {
        if letter == '\0' {
            shown.push_str("\\00");
            continue;
        }
        if ",=+<>#;\"\\".contains(letter) || !inner.contains(&place) {
            shown.push('\\');
        }
        shown.push(letter);
    }
    shown
}
