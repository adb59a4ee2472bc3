//! [`Visit`]: the first message after the handshake, when one broker's console connects to another broker. It names the console's
//! user, for whom the connecting broker acts.
//!
//! ```text
//! | 0 errand: 0 Kafka requests, 1 questions | 1 proof: 0 none, 1 certificate, 2 SASL, 3 delegation token
//! | texts, each a length u16 and UTF-8: the user's IP address, the listener, the principal, then each group |
//! ```
//!
//! A broker acts for a console user much as Kafka forwards a request (KIP-590). Kafka's Envelope carries the user's principal and
//! address with each request. Ottla sends them once for the whole connection.

use bytes::{Buf, BufMut, Bytes};
use core::net::IpAddr;
use ottla_core::security::{Identity, Proof};

/// The proofs in the order of their numbers.
const PROOFS: [Proof; 4] = [Proof::None, Proof::Certificate, Proof::Sasl, Proof::DelegationToken];

/// The use of a gateway connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Errand {
    /// It becomes the connection of a Kafka client.
    Requests = 0,
    /// It carries frames with questions for the other broker's console, and one frame for each answer.
    Questions = 1,
}

/// A user's visit to a broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Visit {
    /// The use of the connection.
    pub errand: Errand,
    /// The user. Its proof is [`Proof::None`] if it has not logged in.
    pub identity: Identity,
    /// The address of the user's machine, for ACLs, quotas and the audit log.
    pub address: IpAddr,
    /// Metadata names the brokers that have this listener.
    pub listener: String,
}

impl Visit {
    /// `None` if a text is too long.
    pub(crate) fn encode(&self) -> Option<Bytes> {
        let proof = PROOFS.iter().position(|proof| *proof == self.identity.proof)?;
        let mut bytes = vec![self.errand as u8, u8::try_from(proof).ok()?];
        for text in [&self.address.to_string(), &self.listener, &self.identity.principal].into_iter().chain(&self.identity.groups)
        {
            bytes.put_u16_le(u16::try_from(text.len()).ok()?);
            bytes.put_slice(text.as_bytes());
        }
        Some(bytes.into())
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Visit> {
        let errand = *[Errand::Requests, Errand::Questions].get(usize::from(bytes.try_get_u8().ok()?))?;
        let proof = *PROOFS.get(usize::from(bytes.try_get_u8().ok()?))?;
        let mut texts = Vec::new();
        while !bytes.is_empty() {
            let length = bytes.try_get_u16_le().ok()?;
            let (text, rest) = bytes.split_at_checked(length.into())?;
            texts.push(str::from_utf8(text).ok()?.to_owned());
            bytes = rest;
        }
        let mut texts = texts.into_iter();
        let (address, listener, principal) = (texts.next()?.parse().ok()?, texts.next()?, texts.next()?);
        Some(Visit { errand, identity: Identity { principal, groups: texts.collect(), proof }, address, listener })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_visit_survives_the_wire_and_a_cut_one_names_no_other_user() {
        let identity = Identity { groups: vec!["Group:a".into()], ..Identity::user("ann", Proof::Sasl) };
        let visit = Visit { errand: Errand::Questions, identity, address: [10, 0, 0, 1].into(), listener: "A".into() };
        let bytes = visit.encode().expect("short texts");
        assert_eq!(Visit::decode(&bytes), Some(visit));
        assert!((0..bytes.len()).filter_map(|end| Visit::decode(&bytes[..end])).all(|cut| cut.identity.principal == "User:ann"));
    }
}
