//! [`entropy`]: gets random numbers from the operating system. This module also generates secrets and salts from them.

use std::fs::File;
use std::io::{self, Read};

/// Random numbers that nobody can guess.
///
/// # Errors
/// The system has no `/dev/urandom`.
pub fn entropy<const COUNT: usize>() -> io::Result<[u64; COUNT]> {
    let mut numbers = [[0; 8]; COUNT];
    fill(numbers.as_flattened_mut())?;
    Ok(numbers.map(u64::from_le_bytes))
}

/// Random bytes that nobody can guess.
///
/// # Errors
/// A sentence without a full stop.
pub fn random_bytes<const COUNT: usize>() -> Result<[u8; COUNT], String> {
    let mut bytes = [0; COUNT];
    fill(&mut bytes).map_err(|error| format!("there are no random numbers: {error}"))?;
    Ok(bytes)
}

/// Random bytes as hexadecimal digits, which no file format must escape.
///
/// # Errors
/// A sentence without a full stop.
pub fn random_hex<const BYTES: usize>() -> Result<String, String> {
    Ok(random_bytes::<BYTES>()?.map(|byte| format!("{byte:02x}")).concat())
}

/// A new password or key: 192 random bits as hexadecimal digits.
///
/// # Errors
/// A sentence without a full stop.
pub fn random_secret() -> Result<String, String> {
    random_hex::<24>()
}

/// A new SCRAM salt. All salts of Ottla's tools look alike, and like those that a broker invents for unknown users.
///
/// # Errors
/// A sentence without a full stop.
pub fn salt() -> Result<Vec<u8>, String> {
    random_bytes::<24>().map(Vec::from)
}

fn fill(bytes: &mut [u8]) -> io::Result<()> {
    File::open("/dev/urandom")?.read_exact(bytes)
}
