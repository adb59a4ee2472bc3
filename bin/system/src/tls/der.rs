//! [`Der`]: reads the ASN.1 values of certificates and key stores, in the distinguished encoding (X.690).
//!
//! [`Der`] neither allocates nor recurses. Each of its functions returns `None` if the bytes are not the ASN.1 value that it
//! expects.

pub const BOOLEAN: u8 = 0x01;
pub const INTEGER: u8 = 0x02;
pub const BITS: u8 = 0x03;
pub const OCTETS: u8 = 0x04;
const OID: u8 = 0x06;
pub const SEQUENCE: u8 = 0x30;
pub const SET: u8 = 0x31;
/// `[0]` around another value.
pub const WRAPPED: u8 = 0xa0;

/// The values that remain to be read.
#[derive(Clone, Copy)]
pub struct Der<'a>(pub &'a [u8]);

/// One value.
#[derive(Clone, Copy)]
pub struct Value<'a> {
    pub tag: u8,
    pub content: &'a [u8],
    /// With tag and length.
    pub whole: &'a [u8],
}

impl<'a> Der<'a> {
    pub fn is_empty(self) -> bool {
        self.0.is_empty()
    }

    /// The next value, whatever its tag.
    pub fn any(&mut self) -> Option<Value<'a>> {
        let (&[tag, first], rest) = self.0.split_first_chunk()?;
        let (length, rest) = match first {
            0..=0x7f => (usize::from(first), rest),
            0x81..=0x84 => {
                let (digits, rest) = rest.split_at_checked(usize::from(first & 0x7f))?;
                (digits.iter().fold(0, |length, digit| length << 8 | usize::from(*digit)), rest)
            }
            _ => return None,
        };
        let (content, rest) = rest.split_at_checked(length)?;
        let whole = &self.0[..self.0.len() - rest.len()];
        self.0 = rest;
        Some(Value { tag, content, whole })
    }

    /// The content of the next value. Leaves a value with another tag in its place.
    pub fn take(&mut self, tag: u8) -> Option<&'a [u8]> {
        if self.0.first() == Some(&tag) { self.any().map(|value| value.content) } else { None }
    }

    /// The values inside the next one.
    pub fn enter(&mut self, tag: u8) -> Option<Der<'a>> {
        self.take(tag).map(Der)
    }

    /// An integer of at most four bytes.
    pub fn number(&mut self) -> Option<u32> {
        let digits = self.take(INTEGER).filter(|digits| digits.len() <= 4)?;
        Some(digits.iter().fold(0, |number, digit| number << 8 | u32::from(*digit)))
    }

    /// An object identifier, with dots.
    pub fn oid(&mut self) -> Option<String> {
        let (mut arcs, mut arc) = (Vec::new(), 0_u128);
        for byte in self.take(OID).filter(|bytes| bytes.last().is_some_and(|last| *last < 0x80))? {
            arc = arc.checked_mul(128)? | u128::from(byte & 0x7f);
            if *byte < 0x80 {
                if arcs.is_empty() {
                    // The first number holds two arcs.
                    let first = (arc / 40).min(2);
                    arcs.push(first.to_string());
                    arc -= first * 40;
                }
                arcs.push(std::mem::take(&mut arc).to_string());
            }
        }
        Some(arcs.join("."))
    }

    /// A sequence that begins with an object identifier: that identifier, and the other values.
    pub fn typed(&mut self) -> Option<(String, Der<'a>)> {
        let mut inside = self.enter(SEQUENCE)?;
        Some((inside.oid()?, inside))
    }
}

/// Writes one value.
pub fn encode(tag: u8, content: &[u8]) -> Vec<u8> {
    let digits = content.len().to_be_bytes();
    match &digits[content.len().leading_zeros() as usize / 8..] {
        [] => vec![tag, 0],
        [short @ ..0x80] => [&[tag, *short], content].concat(),
        long => [&[tag, 0x80 | long.len() as u8], long, content].concat(),
    }
}
