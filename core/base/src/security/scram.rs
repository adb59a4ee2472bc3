//! [`ScramCredential`]: what a broker keeps of a SCRAM user's password. It is enough to check a login, but not to log in.
//!
//! Source: RFC 5802, RFC 7677, KIP-554.

use core::fmt;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256, Sha512};

/// The hash of a SCRAM credential, with its number in Kafka's protocol.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ScramMechanism {
    /// SCRAM-SHA-256.
    Sha256 = 1,
    /// SCRAM-SHA-512.
    Sha512 = 2,
}

/// A user's credential for one mechanism. `==` is for replicated state only: a login compares in constant time.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// The salt of the password.
    pub salt: Vec<u8>,
    /// Rounds of hashing that a client does.
    pub iterations: i32,
    /// The hash of the client's key.
    pub stored_key: Vec<u8>,
    /// The key with which the broker signs.
    pub server_key: Vec<u8>,
}

impl ScramMechanism {
    /// Both.
    pub const ALL: [ScramMechanism; 2] = [ScramMechanism::Sha256, ScramMechanism::Sha512];
    /// Kafka's bounds of a credential's iterations.
    pub const ITERATIONS: core::ops::RangeInclusive<i32> = 4096..=16384;

    /// The mechanism with this number.
    #[must_use]
    pub fn of_code(code: i8) -> Option<ScramMechanism> {
        Self::ALL.into_iter().find(|mechanism| *mechanism as i8 == code)
    }

    /// The mechanism with this name.
    #[must_use]
    pub fn of_name(name: &str) -> Option<ScramMechanism> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }

    /// Its name in SASL.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            ScramMechanism::Sha256 => "SCRAM-SHA-256",
            ScramMechanism::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// The RFC's `H`.
    #[must_use]
    pub fn hash(self, data: &[u8]) -> Vec<u8> {
        match self {
            ScramMechanism::Sha256 => Sha256::digest(data).to_vec(),
            ScramMechanism::Sha512 => Sha512::digest(data).to_vec(),
        }
    }

    /// The RFC's `HMAC`.
    #[must_use]
    pub fn hmac(self, key: &[u8], data: &[u8]) -> Vec<u8> {
        fn sign<M: Mac + KeyInit>(key: &[u8], data: &[u8]) -> Vec<u8> {
            M::new_from_slice(key).expect("HMAC takes keys of any length").chain_update(data).finalize().into_bytes().to_vec()
        }
        match self {
            ScramMechanism::Sha256 => sign::<Hmac<Sha256>>(key, data),
            ScramMechanism::Sha512 => sign::<Hmac<Sha512>>(key, data),
        }
    }

    /// The RFC's `SaltedPassword`. Takes milliseconds; the caller bounds `iterations`.
    #[must_use]
    pub fn salted_password(self, password: &[u8], salt: &[u8], iterations: i32) -> Vec<u8> {
        let mut step = self.hmac(password, &[salt, &1u32.to_be_bytes()].concat());
        let mut sum = step.clone();
        for _ in 1..iterations {
            step = self.hmac(password, &step);
            sum.iter_mut().zip(&step).for_each(|(sum, step)| *sum ^= step);
        }
        sum
    }
}

impl ScramCredential {
    /// The credential for a salted password.
    #[must_use]
    pub fn new(mechanism: ScramMechanism, salted_password: &[u8], salt: &[u8], iterations: i32) -> ScramCredential {
        ScramCredential {
            salt: salt.to_vec(),
            iterations,
            stored_key: mechanism.hash(&mechanism.hmac(salted_password, b"Client Key")),
            server_key: mechanism.hmac(salted_password, b"Server Key"),
        }
    }
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("ScramCredential").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}
