//! [`Decoys`]: invents the SCRAM salt and iterations of an unknown user, so that a stranger can't find out which users exist.
//!
//! For an unknown user, the broker invents a SCRAM credential (a *decoy*) whose iteration count and salt format match a real
//! credential. The decoy depends only on these formats, a secret key and the user name, so repeated logins see the same one.
//! Kafka has no decoys: it refuses an unknown user one message earlier than a wrong password, which reveals who exists.

use crate::limits::SCRAM_SHAPES_MAX;
use crate::random::keyed;
use crate::security::{Logins, ScramCredential, ScramMechanism};
use crate::sorted::{SortedMap, SortedSet};

/// The things that a stranger can tell about a credential, apart from the randomness of its salt.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Shape {
    iterations: i32,
    /// The bytes of a random salt; `None` for the salts of Java's tools, which are 130 bits in base 36.
    salt_bytes: Option<usize>,
    /// The place of the salt's characters in [`ALPHABETS`]; `None` if it may have any byte.
    alphabet: Option<usize>,
}

/// The characters of salts that are random text, the smallest set first.
const ALPHABETS: [&[u8]; 4] = [
    b"0123456789abcdef",
    b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ",
    b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_",
    b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ+/",
];

/// The shape of Kafka's tools, and of delegation tokens.
const USUAL: Shape = Shape { iterations: *ScramMechanism::ITERATIONS.start(), salt_bytes: None, alphabet: None };

/// The source of decoys.
pub(super) struct Decoys {
    key: [u8; 32],
    shapes: SortedMap<ScramMechanism, SortedSet<Shape>>,
}

impl Decoys {
    pub(super) fn new(key: [u8; 32], logins: &Logins) -> Decoys {
        let mut shapes: SortedMap<ScramMechanism, SortedSet<Shape>> = SortedMap::new();
        for (mechanism, ScramCredential { salt, iterations, .. }) in logins.users.values().flatten() {
            let is_javas = (20..=26).contains(&salt.len()) && salt.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'z'));
            let known = shapes.entry(*mechanism).or_default();
            if known.len() < SCRAM_SHAPES_MAX {
                let alphabet = ALPHABETS.iter().position(|alphabet| salt.iter().all(|byte| alphabet.contains(byte)));
                let (salt_bytes, alphabet) = if is_javas { (None, None) } else { (Some(salt.len()), alphabet) };
                known.insert(Shape { iterations: *iterations, salt_bytes, alphabet });
            }
        }
        Decoys { key, shapes }
    }

    /// A credential that no password matches.
    pub(super) fn of_user(&self, mechanism: ScramMechanism, name: &str) -> ScramCredential {
        let seed = self.seed(mechanism, b'u', name);
        // The shape with the lowest rank wins, so a new shape changes only the decoys that take it.
        let dice = seed.iter().take(8).fold(0, |dice, byte| dice << 8 | u64::from(*byte));
        let rank = |shape: &&Shape| {
            let [bytes, alphabet] = [shape.salt_bytes, shape.alphabet].map(|part| part.map_or(u64::MAX, |part| part as u64));
            keyed(dice, &[shape.iterations.unsigned_abs().into(), bytes, alphabet])
        };
        credential(&seed, *self.shapes.get(&mechanism).into_iter().flatten().min_by_key(rank).unwrap_or(&USUAL))
    }

    /// The same for a delegation token. A real token has this salt, too.
    pub(super) fn of_token(&self, mechanism: ScramMechanism, id: &str) -> ScramCredential {
        credential(&self.seed(mechanism, b't', id), USUAL)
    }

    fn seed(&self, mechanism: ScramMechanism, kind: u8, name: &str) -> Vec<u8> {
        mechanism.hmac(&self.key, &[&[kind], name.as_bytes()].concat())
    }
}

fn credential(seed: &[u8], shape: Shape) -> ScramCredential {
    let random = (0u64..).flat_map(|block| ScramMechanism::Sha512.hmac(seed, &block.to_be_bytes()));
    let salt = match (shape.salt_bytes, shape.alphabet.map(|place| ALPHABETS[place])) {
        (Some(bytes), Some(alphabet)) => {
            random.filter_map(|byte| alphabet.get(usize::from(byte % 64)).copied()).take(bytes).collect()
        }
        (Some(bytes), None) => random.take(bytes).collect(),
        (None, _) => base_36(random.take(17).collect()),
    };
    // A hash has the length of the seed, and none is known to be zero.
    ScramCredential { salt, iterations: shape.iterations, stored_key: vec![0; seed.len()], server_key: vec![0; seed.len()] }
}

/// The digits of the lower 130 bits of a number of 17 bytes.
fn base_36(mut number: Vec<u8>) -> Vec<u8> {
    number[0] &= 0b11;
    let mut digits = Vec::new();
    while number.iter().any(|byte| *byte != 0) {
        let mut rest = 0;
        for byte in &mut number {
            let part = rest << 8 | usize::from(*byte);
            (*byte, rest) = ((part / 36).to_le_bytes()[0], part % 36);
        }
        digits.push(b"0123456789abcdefghijklmnopqrstuvwxyz"[rest]);
    }
    digits.reverse();
    digits
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHA_256: ScramMechanism = ScramMechanism::Sha256;

    fn decoys(key: u8, shapes: impl IntoIterator<Item = (Vec<u8>, i32)>) -> Decoys {
        let user = |(number, (salt, iterations)): (usize, (Vec<u8>, i32))| {
            (format!("{number:03}"), SortedMap::from([(SHA_256, ScramCredential::new(SHA_256, b"x", &salt, iterations))]))
        };
        Decoys::new([key; 32], &Logins { users: shapes.into_iter().enumerate().map(user).collect(), ..Logins::default() })
    }

    #[test]
    fn a_decoy_is_stable_and_depends_on_the_key_and_the_name() {
        let salt = |key, users: usize, name| decoys(key, vec![(vec![200; 32], 8192); users]).of_user(SHA_256, name).salt;
        assert_eq!(salt(1, 1, "eve"), salt(1, 5, "eve"));
        assert!(salt(1, 1, "eve") != salt(2, 1, "eve") && salt(1, 1, "eve") != salt(1, 1, "eva"));
    }

    #[test]
    fn decoys_have_the_shapes_of_the_real_credentials() {
        let decoys = decoys(1, [(vec![200; 70], 8192), (vec![b'X'; 30], 5000), (b"1kx9v0c3m2l5z8q7w4e6r1t0yu".to_vec(), 4096)]);
        let all: Vec<_> = (0..100).map(|name| decoys.of_user(SHA_256, &name.to_string())).collect();
        let seen: SortedSet<_> =
            all.iter().map(|decoy| (decoy.iterations, decoy.salt.len().max(25), decoy.salt.is_ascii())).collect();
        assert_eq!(seen, SortedSet::from([(4096, 25, true), (4096, 26, true), (5000, 30, true), (8192, 70, false)]));
        assert!(all.iter().all(|decoy| decoy.salt.len() != 26 || decoy.salt[0] == b'1'), "as 130 bits in base 36");
    }

    #[test]
    fn the_shapes_are_bounded() {
        assert_eq!(decoys(1, (4096..5000).map(|iterations| (vec![0], iterations))).shapes[&SHA_256].len(), SCRAM_SHAPES_MAX);
    }
}
