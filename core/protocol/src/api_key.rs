//! [`ApiKey`]: the number that identifies one of Kafka's APIs, such as Produce. It also knows that API's versions in Kafka 4.3.
//!
//! This file lists all of Kafka's APIs. `ottla_core::api` says which of them Ottla serves.

include!(concat!(env!("OUT_DIR"), "/api_key.rs"));

struct Facts {
    key: ApiKey,
    name: &'static str,
    first: i16,
    last: i16,
    last_stable: i16,
    flexible: Option<i16>,
    is_on_broker_listener: bool,
}

impl ApiKey {
    /// All keys, ascending.
    pub fn all() -> impl Iterator<Item = ApiKey> {
        FACTS.iter().map(|facts| facts.key)
    }

    /// The key with this number. `None` if Kafka 4.3 has no such API.
    #[must_use]
    pub fn from_code(code: i16) -> Option<ApiKey> {
        FACTS.binary_search_by_key(&code, |facts| facts.key.code()).ok().map(|at| FACTS[at].key)
    }

    /// Its number in the protocol.
    #[must_use]
    pub fn code(self) -> i16 {
        self as i16
    }

    /// Kafka's name, such as `InitProducerId`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.facts().name
    }

    /// First and last version with a known layout, both inclusive.
    #[must_use]
    pub fn versions(self) -> (i16, i16) {
        (self.facts().first, self.facts().last)
    }

    /// The newest version that Kafka offers. Newer ones may exist, but are not released.
    #[must_use]
    pub fn version_last_stable(self) -> i16 {
        self.facts().last_stable
    }

    /// First flexible version (KIP-482). `None` if there is none.
    #[must_use]
    pub fn version_first_flexible(self) -> Option<i16> {
        self.facts().flexible
    }

    /// Whether clients may send this request to a broker. Only Kafka's brokers and controllers send the others.
    #[must_use]
    pub fn is_on_broker_listener(self) -> bool {
        self.facts().is_on_broker_listener
    }

    /// Version of the request header: 2 for flexible versions, otherwise 1. Also correct for unknown versions, so that the broker
    /// can read an ApiVersions request of a future client.
    #[must_use]
    pub fn request_header_version(self, version: i16) -> i16 {
        if self.facts().flexible.is_some_and(|first| version >= first) { 2 } else { 1 }
    }

    /// Version of the response header: 1 for flexible versions, otherwise 0. Always 0 for ApiVersions, because its client does
    /// not know yet which versions the broker supports (KIP-511).
    #[must_use]
    pub fn response_header_version(self, version: i16) -> i16 {
        if self == ApiKey::ApiVersions { 0 } else { self.request_header_version(version) - 1 }
    }

    fn facts(self) -> &'static Facts {
        // The table begins without gaps, with the APIs that clients call most.
        if let Some(facts) = FACTS.get(self as usize).filter(|facts| facts.key == self) {
            return facts;
        }
        let at = FACTS.binary_search_by_key(&self.code(), |facts| facts.key.code());
        &FACTS[at.expect("the table is generated from the same list as the enum, in ascending order")]
    }
}

impl core::fmt::Display for ApiKey {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(self.name())
    }
}
