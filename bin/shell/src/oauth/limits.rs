//! The limits of OAuth keys and tokens, each with its unit, its reason, and what happens at the limit.

/// Bytes of a JWKS; the usual ones have a few thousand. With more, the broker keeps its old keys.
pub const JWKS_BYTES_MAX: usize = 1024 * 1024;
/// Milliseconds for fetching a JWKS, including the lookup of its server's name. Then the broker keeps its old keys.
pub const JWKS_FETCH_MS_MAX: u64 = 10_000;
/// Milliseconds between two fetches, so that tokens with invented key ids can't flood the OAuth server. In between, such a token is invalid.
pub const JWKS_PAUSE_MS_MIN: u64 = 10_000;
/// Keys against which the broker checks one token: a token without a key id fits several. It does not try further ones.
pub const KEYS_TRIED_MAX: usize = 4;
/// Groups in one token; Microsoft's tokens have up to 200. A token with more is invalid, because a group that the broker left out
/// might be one that an ACL denies.
pub const GROUPS_MAX: usize = 256;
/// Bytes of the name of a user or group in a token. A token with a longer one is invalid.
pub const NAME_BYTES_MAX: usize = 1024;
