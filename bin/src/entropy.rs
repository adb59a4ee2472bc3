//! [`entropy`]: random numbers from the system.

use std::fs::File;
use std::io::{self, Read};

/// Random numbers that nobody can guess.
///
/// # Errors
/// The system has no `/dev/urandom`.
pub fn entropy<const COUNT: usize>() -> io::Result<[u64; COUNT]> {
    let mut urandom = File::open("/dev/urandom")?;
    let mut numbers = [0; COUNT];
    for number in &mut numbers {
        let mut bytes = [0; 8];
        urandom.read_exact(&mut bytes)?;
        *number = u64::from_le_bytes(bytes);
    }
    Ok(numbers)
}

/// A new SCRAM salt. All salts of Ottla's tools look alike, and like those that a broker invents for unknown users.
///
/// # Errors
/// A sentence without a full stop.
pub fn salt() -> Result<Vec<u8>, String> {
    let words = entropy::<3>().map_err(|error| format!("there are no random numbers: {error}"))?;
    Ok(words.map(u64::to_le_bytes).concat())
}
