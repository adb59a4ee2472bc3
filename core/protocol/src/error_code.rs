//! [`ErrorCode`]: the error codes that clients receive.
//!
//! An [`ErrorCode`] has no fixed error message; each handler that returns an error writes its own message. For errors that
//! close a connection, see [`super::DecodeError`].

include!(concat!(env!("OUT_DIR"), "/error_code.rs"));

struct Facts {
    code: ErrorCode,
    name: &'static str,
    is_retriable: bool,
}

impl ErrorCode {
    /// All codes, ascending from -1.
    pub fn all() -> impl Iterator<Item = ErrorCode> {
        FACTS.iter().map(|facts| facts.code)
    }

    /// Its number in the protocol.
    #[must_use]
    pub fn code(self) -> i16 {
        self as i16
    }

    /// The code with this number. `None` if Kafka 4.3 has no such code.
    #[must_use]
    pub fn from_code(code: i16) -> Option<ErrorCode> {
        FACTS.binary_search_by_key(&code, |facts| facts.code.code()).ok().map(|at| FACTS[at].code)
    }

    /// Kafka's name, such as `NOT_LEADER_OR_FOLLOWER`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.facts().name
    }

    /// Whether a client should try again, as Kafka's Java client does.
    #[must_use]
    pub fn is_retriable(self) -> bool {
        self.facts().is_retriable
    }

    fn facts(self) -> &'static Facts {
        let at = FACTS.binary_search_by_key(&self.code(), |facts| facts.code.code());
        &FACTS[at.expect("the table is generated from the same list as the enum, in ascending order")]
    }
}

impl core::fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(self.name())
    }
}
