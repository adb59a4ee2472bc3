//! [`Context`] gives a coordinator read-only facts from outside its own state, such as settings.

use crate::config::{BrokerLayers, BrokerSettings, broker_value};
use crate::controller::{ClusterState, ConfigResource};
use crate::ids::BrokerId;
use crate::mutant::Mutant;
use crate::protocol::{ErrorCode, Uuid};
use crate::random::keyed_uuid;
use crate::time::Now;

/// Time, the cluster, the settings, and whether the log takes records.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The clocks.
    pub now: Now,
    /// Random bits, different for each decision.
    pub random: u64,
    /// This broker.
    pub broker: BrokerId,
    /// Topics, partitions, brokers, dynamic settings.
    pub cluster: &'a ClusterState,
    /// The settings that the operator gave.
    pub settings: &'a BrokerSettings,
    /// Whether the log can take records now.
    pub room: Result<(), ErrorCode>,
    /// The epoch in which a new transactional id begins.
    pub first_producer_epoch: i16,
    /// The deliberate bug, if one is active.
    pub mutant: Mutant,
}

impl Context<'_> {
    /// A setting of the broker that is a number: the dynamic value, else that of the operator, else the default.
    ///
    /// # Panics
    /// When there is no such setting, or its default is no number.
    #[must_use]
    pub fn number(&self, name: &str) -> i64 {
        let layers: BrokerLayers<'_> = self.cluster.broker_layers(self.broker, &self.settings.given);
        let value = broker_value(name, layers).and_then(|effective| effective.value);
        value.and_then(|text| text.parse().ok()).unwrap_or_else(|| panic!("{name} is no number"))
    }

    /// A setting of the broker that is a text; empty if it is null.
    ///
    /// # Panics
    /// When there is no such setting.
    #[must_use]
    pub fn text(&self, name: &str) -> String {
        let layers: BrokerLayers<'_> = self.cluster.broker_layers(self.broker, &self.settings.given);
        broker_value(name, layers).unwrap_or_else(|| panic!("{name} is no setting")).value.unwrap_or_default()
    }

    /// The value of a group's own setting, such as `consumer.session.timeout.ms`, if a client set one.
    #[must_use]
    pub fn group_setting(&self, group: &str, name: &str) -> Option<&str> {
        let group = ConfigResource::Group(group.to_owned());
        self.cluster.configs(&group).get(name).map(String::as_str)
    }

    /// A new random UUID; the same for the same decision and `number`.
    #[must_use]
    pub fn uuid(&self, number: u64) -> Uuid {
        keyed_uuid(self.random, &[number])
    }
}
