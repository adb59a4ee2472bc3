//! The limits of key stores and trust stores, each with its unit, its reason, and what happens at the limit.

/// Bytes of a key store or trust store; all public authorities together take 250 KB. A larger file is refused.
pub const STORE_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Private keys in a key store, each of which takes time to decrypt. A store with more is refused.
pub const STORE_KEYS_MAX: usize = 64;
/// Iterations that derive a key from a store's password; tools use up to 600,000. A store with more counts as damaged.
pub const STORE_ITERATIONS_MAX: u32 = 10_000_000;
/// Levels of nested values in a PKCS#12 store; the usual ones have ten. A store with more counts as damaged.
pub const STORE_DEPTH_MAX: usize = 32;
