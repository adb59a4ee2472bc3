//! `Breach`: the error that a check of the simulator returns when the cluster violates a guarantee. The simulator adds the time
//! and the latest faults when it reports the error.

/// A broken promise.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Breach {
    /// Name of the check.
    pub(crate) check: &'static str,
    /// Promise and evidence.
    pub(crate) what: String,
}

/// A client got a response that it did not ask for.
pub(crate) fn without_request<T>() -> Result<T, Breach> {
    breach("codec", "Every response has a request, but a client got one without.".into())
}

pub(crate) fn breach<T>(check: &'static str, what: String) -> Result<T, Breach> {
    Err(Breach { check, what })
}
