//! Decrypts the keys and certificates that a password protects in a key store.
//!
//! Source: RFC 8018 for PBES2 with PBKDF2, the encryption that OpenSSL 3 and Java 12 use. RFC 7292, appendices B and C, for
//! Triple DES and RC2, which their older versions use. OpenJDK's `KeyProtector` for the keys in a JKS store.

use super::ber::to_der;
use super::der::{Der, OCTETS, SEQUENCE};
use super::limits::STORE_ITERATIONS_MAX;
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit};
use ring::{digest, pbkdf2};
use std::num::NonZeroU32;

const PBES2: &str = "1.2.840.113549.1.5.13";
const PBKDF2: &str = "1.2.840.113549.1.5.12";
const SHA1_TRIPLE_DES: &str = "1.2.840.113549.1.12.1.3";
const SHA1_RC2_128: &str = "1.2.840.113549.1.12.1.5";
const SHA1_RC2_40: &str = "1.2.840.113549.1.12.1.6";
const JKS: &str = "1.3.6.1.4.1.42.2.17.1.1";
/// Stands for an empty password that lacks the final zero of RFC 7292, as Bouncy Castle encodes it.
const NO_BYTES: &str = "\0";

/// Why a store stays closed.
#[derive(Debug, PartialEq, Eq)]
pub enum Locked {
    /// The password is wrong or missing.
    Password,
    /// It uses the algorithm with this object identifier.
    Algorithm(String),
    /// It is cut off or has another form.
    Damaged,
}

/// What RFC 7292 derives from a password.
#[derive(Clone, Copy)]
pub enum Derived {
    Key = 1,
    Vector = 2,
    MacKey = 3,
}

/// Decrypts a PKCS#8 `EncryptedPrivateKeyInfo`.
pub fn decrypt_key(bytes: &[u8], password: &str) -> Result<Vec<u8>, Locked> {
    let mut fields = Der(bytes).enter(SEQUENCE).ok_or(Locked::Damaged)?;
    let (algorithm, sealed) = fields.typed().zip(fields.take(OCTETS)).ok_or(Locked::Damaged)?;
    if algorithm.0 == JKS { decrypt_jks(sealed, password) } else { decrypt(algorithm, sealed, password) }
}

/// A chain of hashes, which begins with the salt, masks the key. A hash of the key follows.
fn decrypt_jks(sealed: &[u8], password: &str) -> Result<Vec<u8>, Locked> {
    let (salt, rest) = sealed.split_at_checked(digest::SHA1_OUTPUT_LEN).ok_or(Locked::Damaged)?;
    let (masked, sum) = rest.split_last_chunk::<{ digest::SHA1_OUTPUT_LEN }>().ok_or(Locked::Damaged)?;
    let mask = std::iter::successors(Some(sha1_after(password, salt)), |last| Some(sha1_after(password, last))).flatten();
    let plain: Vec<u8> = masked.iter().zip(mask).map(|(byte, mask)| byte ^ mask).collect();
    if sha1_after(password, &plain) == sum { Ok(plain) } else { Err(Locked::Password) }
}

/// The hash of JKS: SHA-1 of the password in UTF-16, followed by the bytes.
pub fn sha1_after(password: &str, bytes: &[u8]) -> Vec<u8> {
    let password: Vec<u8> = password.encode_utf16().flat_map(u16::to_be_bytes).collect();
    digest::digest(&digest::SHA1_FOR_LEGACY_USE_ONLY, &[&password, bytes].concat()).as_ref().to_vec()
}

/// Decrypts one ASN.1 sequence.
pub fn decrypt(algorithm: (String, Der<'_>), sealed: &[u8], password: &str) -> Result<Vec<u8>, Locked> {
    match decrypt_with(algorithm.clone(), sealed, password) {
        Err(Locked::Password) if password.is_empty() => decrypt_with(algorithm, sealed, NO_BYTES),
        outcome => outcome,
    }
}

fn decrypt_with((algorithm, mut parameters): (String, Der<'_>), sealed: &[u8], password: &str) -> Result<Vec<u8>, Locked> {
    let mut parameters = parameters.enter(SEQUENCE).ok_or(Locked::Damaged)?;
    let plain = match algorithm.as_str() {
        PBES2 => decrypt_pbes2(parameters, sealed, password)?,
        SHA1_TRIPLE_DES | SHA1_RC2_128 | SHA1_RC2_40 => {
            let (salt, iterations) = salt_and_iterations(&mut parameters)?;
            let from = |what, bytes| derive(&digest::SHA1_FOR_LEGACY_USE_ONLY, password, (salt, iterations), what, bytes);
            let vector = from(Derived::Vector, 8);
            match algorithm.as_str() {
                SHA1_TRIPLE_DES => unchain::<des::TdesEde3>(&from(Derived::Key, 24), &vector, sealed),
                SHA1_RC2_128 => unchain::<rc2::Rc2>(&from(Derived::Key, 16), &vector, sealed),
                _ => unchain::<rc2::Rc2>(&from(Derived::Key, 5), &vector, sealed),
            }
        }
        _ => return Err(Locked::Algorithm(algorithm)),
    };
    // One wrong password in 256 gives a right padding.
    let mut values = Der(plain.as_deref().unwrap_or_default());
    to_der(&mut values).filter(|value| value.starts_with(&[SEQUENCE]) && values.is_empty()).ok_or(Locked::Password)
}

/// The next two values.
pub fn salt_and_iterations<'a>(fields: &mut Der<'a>) -> Result<(&'a [u8], NonZeroU32), Locked> {
    let salt = fields.take(OCTETS).ok_or(Locked::Damaged)?;
    let iterations = if fields.is_empty() { Some(1) } else { fields.number().filter(|count| *count <= STORE_ITERATIONS_MAX) };
    Ok((salt, iterations.and_then(NonZeroU32::new).ok_or(Locked::Damaged)?))
}

fn decrypt_pbes2(mut parameters: Der<'_>, sealed: &[u8], password: &str) -> Result<Option<Vec<u8>>, Locked> {
    let ((derivation, mut how), (cipher, mut vector)) = parameters.typed().zip(parameters.typed()).ok_or(Locked::Damaged)?;
    if derivation != PBKDF2 {
        return Err(Locked::Algorithm(derivation));
    }
    let mut how = how.enter(SEQUENCE).ok_or(Locked::Damaged)?;
    let (salt, iterations) = salt_and_iterations(&mut how)?;
    // The length of the key follows from the cipher.
    how.number();
    let hash = match how.typed().as_ref().map(|(hash, _)| hash.as_str()) {
        None | Some("1.2.840.113549.2.7") => pbkdf2::PBKDF2_HMAC_SHA1,
        Some("1.2.840.113549.2.9") => pbkdf2::PBKDF2_HMAC_SHA256,
        Some("1.2.840.113549.2.10") => pbkdf2::PBKDF2_HMAC_SHA384,
        Some("1.2.840.113549.2.11") => pbkdf2::PBKDF2_HMAC_SHA512,
        Some(other) => return Err(Locked::Algorithm(other.to_string())),
    };
    let mut key = [0; 32];
    pbkdf2::derive(hash, iterations, salt, password.as_bytes(), &mut key);
    let vector = vector.take(OCTETS).unwrap_or_default();
    Ok(match cipher.as_str() {
        "2.16.840.1.101.3.4.1.2" => unchain::<aes::Aes128>(&key[..16], vector, sealed),
        "2.16.840.1.101.3.4.1.22" => unchain::<aes::Aes192>(&key[..24], vector, sealed),
        "2.16.840.1.101.3.4.1.42" => unchain::<aes::Aes256>(&key, vector, sealed),
        "1.2.840.113549.3.7" => unchain::<des::TdesEde3>(&key[..24], vector, sealed),
        _ => return Err(Locked::Algorithm(cipher)),
    })
}

/// Decrypts in the mode CBC. `None` if the padding is wrong.
fn unchain<C: BlockCipherDecrypt + KeyInit>(key: &[u8], vector: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
    let mode = cbc::Decryptor::inner_iv_slice_init(C::new_from_slice(key).ok()?, vector).ok()?;
    mode.decrypt_padded::<Pkcs7>(&mut sealed.to_vec()).ok().map(<[u8]>::to_vec)
}

/// The derivation of RFC 7292, appendix B.2.
pub fn derive(
    hash: &'static digest::Algorithm,
    password: &str,
    (salt, iterations): (&[u8], NonZeroU32),
    what: Derived,
    bytes: usize,
) -> Vec<u8> {
    let block = hash.block_len();
    let repeated = |part: &[u8]| -> Vec<u8> { part.iter().copied().cycle().take(part.len().next_multiple_of(block)).collect() };
    let password: Vec<u8> =
        password.encode_utf16().chain([0]).filter(|_| password != NO_BYTES).flat_map(u16::to_be_bytes).collect();
    let mut input = [vec![what as u8; block], repeated(salt), repeated(&password)].concat();
    let mut derived = Vec::new();
    while derived.len() < bytes {
        let sum = (1..iterations.get()).fold(digest::digest(hash, &input), |sum, _| digest::digest(hash, sum.as_ref()));
        derived.extend_from_slice(sum.as_ref());
        // Each block of salt and password, as a big number, grows by the repeated sum and 1.
        let addend = repeated(sum.as_ref());
        for number in input.chunks_mut(block).skip(1) {
            let mut carry = 1;
            for (digit, more) in number.iter_mut().zip(&addend).rev() {
                [carry, *digit] = (u16::from(*digit) + u16::from(*more) + u16::from(carry)).to_be_bytes();
            }
        }
    }
    derived.truncate(bytes);
    derived
}
