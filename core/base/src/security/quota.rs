//! [`Quotas`]: the rates that users, client ids and addresses may use on each broker.
//!
//! This file only stores the quotas. [`super::Meters`] measures how much clients use.
//!
//! The behaviour follows KIP-13, KIP-55, KIP-124, KIP-546, KIP-599, KIP-612.

use super::ConnectionRates;
use crate::sorted::SortedMap;
use core::fmt;

/// The rates that have a quota, with their numbers in the controller's log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum QuotaKind {
    /// Bytes of Produce requests per second.
    Produce = 1,
    /// Bytes of fetched records per second.
    Fetch = 2,
    /// Percent of the time of the thread that decides requests.
    RequestTime = 3,
    /// Created and deleted partitions per second.
    Mutations = 4,
    /// New connections per second.
    Connections = 5,
}

/// One part of a [`QuotaEntity`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum QuotaName {
    /// The entity has no such part.
    #[default]
    Absent,
    /// Each name that has no quota of its own.
    Default,
    /// One name.
    Named(String),
}

/// The owner of a quota: a user, a client id, both, or an address alone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct QuotaEntity {
    /// A user's name without `User:`.
    pub user: QuotaName,
    /// A client id.
    pub client_id: QuotaName,
    /// An IP address.
    pub ip: QuotaName,
}

/// A finite number above 0.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QuotaValue(u64);

/// All quotas. No entity is without one.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Quotas(pub SortedMap<QuotaEntity, SortedMap<QuotaKind, QuotaValue>>);

/// The quota of a client, and with whom it shares it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Allowance {
    /// The rate.
    pub value: QuotaValue,
    /// Whether only clients of the same user share it.
    pub is_per_user: bool,
    /// Whether only clients with the same client id share it.
    pub is_per_client_id: bool,
}

impl QuotaKind {
    /// All of them.
    pub const ALL: [QuotaKind; 5] =
        [QuotaKind::Produce, QuotaKind::Fetch, QuotaKind::RequestTime, QuotaKind::Mutations, QuotaKind::Connections];

    /// Kafka's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            QuotaKind::Produce => "producer_byte_rate",
            QuotaKind::Fetch => "consumer_byte_rate",
            QuotaKind::RequestTime => "request_percentage",
            QuotaKind::Mutations => "controller_mutation_rate",
            QuotaKind::Connections => "connection_creation_rate",
        }
    }

    /// The kind with this name.
    #[must_use]
    pub fn of_name(name: &str) -> Option<QuotaKind> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

impl QuotaValue {
    /// `None` unless the number is finite and above 0.
    #[must_use]
    pub fn new(number: f64) -> Option<QuotaValue> {
        (number.is_finite() && number > 0.0).then_some(QuotaValue(number.to_bits()))
    }

    /// The number.
    #[must_use]
    pub fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

impl QuotaEntity {
    /// Its parts with the names of their types in Kafka's protocol.
    #[must_use]
    pub fn parts(&self) -> [(&'static str, &QuotaName); 3] {
        [("user", &self.user), ("client-id", &self.client_id), ("ip", &self.ip)]
    }

    /// The part with this type.
    pub fn part_mut(&mut self, entity_type: &str) -> Option<&mut QuotaName> {
        match entity_type {
            "user" => Some(&mut self.user),
            "client-id" => Some(&mut self.client_id),
            "ip" => Some(&mut self.ip),
            _ => None,
        }
    }
}

/// `user alice, default client-id`
impl fmt::Display for QuotaEntity {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.parts().into_iter().filter_map(|(kind, name)| match name {
            QuotaName::Absent => None,
            QuotaName::Default => Some(format!("default {kind}")),
            QuotaName::Named(name) => Some(format!("{kind} {name}")),
        });
        out.write_str(&parts.collect::<Vec<_>>().join(", "))
    }
}

impl Quotas {
    /// The quota of a client. The user counts before the client id, and a name before the default.
    #[must_use]
    pub fn of_client(&self, kind: QuotaKind, user: &str, client_id: &str) -> Option<Allowance> {
        let choices = |name: &str| [QuotaName::Named(name.to_owned()), QuotaName::Default, QuotaName::Absent];
        choices(user).into_iter().find_map(|user| {
            choices(client_id).into_iter().find_map(|client_id| {
                let entity = QuotaEntity { user: user.clone(), client_id, ip: QuotaName::Absent };
                let value = *self.0.get(&entity)?.get(&kind)?;
                Some(Allowance {
                    value,
                    is_per_user: entity.user != QuotaName::Absent,
                    is_per_client_id: entity.client_id != QuotaName::Absent,
                })
            })
        })
    }

    /// The quotas of addresses.
    #[must_use]
    #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
    pub fn connection_rates(&self) -> ConnectionRates {
        let mut rates = ConnectionRates::default();
        for (entity, values) in &self.0 {
            let Some(rate) = values.get(&QuotaKind::Connections).map(|value| value.get() as u32) else { continue };
            match &entity.ip {
                QuotaName::Absent => {}
                QuotaName::Default => rates.default = Some(rate),
                QuotaName::Named(address) => {
                    rates.by_address.extend(address.parse().map(|address: core::net::IpAddr| (address.to_canonical(), rate)));
                }
            }
        }
        rates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_quota_applies_in_kafkas_order() {
        let choices = |name: &str| [QuotaName::Named(name.to_owned()), QuotaName::Default, QuotaName::Absent];
        let entities = choices("alice").into_iter().flat_map(|user| {
            choices("app").map(|client_id| QuotaEntity { user: user.clone(), client_id, ip: QuotaName::Absent })
        });
        let entities: Vec<_> = entities.take(8).collect();
        let rate = |number: u8| SortedMap::from([(QuotaKind::Fetch, QuotaValue::new(number.into()).expect("positive"))]);
        let mut quotas = Quotas(entities.iter().cloned().zip((1..).map(rate)).collect());
        assert_eq!(quotas.of_client(QuotaKind::Produce, "alice", "app"), None);
        let sharing =
            [(true, true), (true, true), (true, false), (true, true), (true, true), (true, false), (false, true), (false, true)];
        for ((number, entity), sharing) in (1u8..).zip(&entities).zip(sharing) {
            let found = quotas.of_client(QuotaKind::Fetch, "alice", "app").expect("one is left");
            assert_eq!((found.value.get(), (found.is_per_user, found.is_per_client_id)), (number.into(), sharing));
            quotas.0.remove(entity);
        }
    }
}
