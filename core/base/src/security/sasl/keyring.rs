//! [`Keyring`]: the SCRAM credentials of users and delegation tokens at one moment. All threads with connections share it.
//!
//! Deriving the SCRAM credential of a delegation token from its password takes milliseconds. So the keyring derives it at the
//! first login, and keeps it as long as the token exists.

use super::decoy::Decoys;
use super::scram_text::to_base64;
use crate::security::{Identity, Logins, Proof, ScramCredential, ScramMechanism, TokenKey};
use crate::sorted::SortedMap;
use crate::time::WallTime;
use std::sync::{Arc, OnceLock};

/// The credentials.
pub struct Keyring {
    logins: Arc<Logins>,
    token_key: Option<TokenKey>,
    decoys: Decoys,
    /// The credentials of each token, for SHA-256 and SHA-512.
    derived: SortedMap<String, Arc<[OnceLock<ScramCredential>; 2]>>,
}

/// The name in a SCRAM login.
#[derive(Debug)]
pub(super) enum Claim {
    User(String),
    Token(String),
}

/// The answer to a [`Claim`].
pub(super) struct Entry {
    /// A decoy if the claim has no holder.
    pub(super) credential: ScramCredential,
    /// The client that knows the password, and until when; or why there is none.
    pub(super) holder: Result<(Identity, Option<WallTime>), &'static str>,
}

impl Keyring {
    /// The keyring of these credentials. The secret `decoy_key` determines the salts of unknown users until the
    /// cluster has a key for that. `before` is the previous
    /// keyring with the same keys.
    #[must_use]
    pub fn new(logins: Arc<Logins>, token_key: Option<TokenKey>, decoy_key: [u8; 32], before: Option<&Keyring>) -> Keyring {
        let kept = |id: &String| before.and_then(|before| before.derived.get(id)).cloned().unwrap_or_default();
        let derived = logins.tokens.keys().map(|id| (id.clone(), kept(id))).collect();
        Keyring { decoys: Decoys::new(logins.decoy_key.unwrap_or(decoy_key), &logins), logins, token_key, derived }
    }

    /// Looks a name up. It makes a decoy for a known name, too, so that both take the same time.
    pub(super) fn find(&self, mechanism: ScramMechanism, claim: &Claim, now: WallTime) -> Entry {
        match claim {
            Claim::User(name) => {
                let (decoy, identity) = (self.decoys.of_user(mechanism, name), Identity::user(name, Proof::Sasl));
                let known = self.logins.users.get(name);
                let real = known.and_then(|credentials| credentials.get(&mechanism));
                let reason = if known.is_some() { "the user has no password for this mechanism" } else { "the user is unknown" };
                Entry { credential: real.unwrap_or(&decoy).clone(), holder: real.map(|_| (identity, None)).ok_or(reason) }
            }
            Claim::Token(id) => {
                let decoy = self.decoys.of_token(mechanism, id);
                self.token(mechanism, id, &decoy, now).unwrap_or_else(|reason| Entry { credential: decoy, holder: Err(reason) })
            }
        }
    }

    fn token(&self, mechanism: ScramMechanism, id: &str, decoy: &ScramCredential, now: WallTime) -> Result<Entry, &'static str> {
        let key = self.token_key.as_ref().ok_or("this broker has no delegation.token.secret.key")?;
        let (token, derived) = self.logins.tokens.get(id).zip(self.derived.get(id)).ok_or("the delegation token is unknown")?;
        let expiry = WallTime(token.expiry_ms.min(token.max_ms));
        if expiry <= now {
            return Err("the delegation token has expired");
        }
        let credential = derived[usize::from(mechanism == ScramMechanism::Sha512)].get_or_init(|| {
            let salted = mechanism.salted_password(to_base64(&key.hmac(id)).as_bytes(), &decoy.salt, decoy.iterations);
            ScramCredential::new(mechanism, &salted, &decoy.salt, decoy.iterations)
        });
        let identity = Identity { principal: token.owner.clone(), groups: Vec::new(), proof: Proof::DelegationToken };
        Ok(Entry { credential: credential.clone(), holder: Ok((identity, Some(expiry))) })
    }
}
