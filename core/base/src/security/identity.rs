//! [`Identity`]: the principal of a client, as its connection has established it.

/// The principal of a client that has proved nothing.
const ANONYMOUS: &str = "User:ANONYMOUS";

/// A client's user and OAuth groups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identity {
    /// As ACLs name it: `User:alice`.
    pub principal: String,
    /// The groups in its OAuth token, as ACLs name them: `Group:sales`.
    pub groups: Vec<String>,
    /// How it has proved that.
    pub proof: Proof,
}

/// How a client has authenticated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Proof {
    /// Not at all.
    None,
    /// With a TLS certificate.
    Certificate,
    /// With a password or an OAuth token.
    Sasl,
    /// With a delegation token. Such a client can't ask for further tokens.
    DelegationToken,
}

impl Identity {
    /// A user without groups.
    #[must_use]
    pub fn user(name: &str, proof: Proof) -> Identity {
        Identity { principal: format!("User:{name}"), groups: Vec::new(), proof }
    }

    /// The principal of a client; `None` stands for one that has not authenticated.
    #[must_use]
    pub fn principal_of(identity: Option<&Identity>) -> &str {
        identity.map_or(ANONYMOUS, |identity| &identity.principal)
    }
}
