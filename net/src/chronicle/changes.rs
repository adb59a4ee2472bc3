//! Turns a client's change, such as a new topic, into an event. It shortens texts that the client chose, and keeps them from
//! forging a new log line.

use crate::coordinator_chronicle::cut;
use crate::event::Event;
use ottla_core::broker::{Author, Changed};
use ottla_core::controller::{ConfigResource, ConfigTarget};
use ottla_core::security::AccessPart;

/// Bytes of the description of a change: an ACL has a principal, a resource and a host.
const CHANGE_BYTES_MAX: usize = 600;

pub(super) fn event(author: Option<Author>, changed: Changed) -> Event {
    let who = author.as_ref().map_or_else(|| "the broker".to_owned(), |author| cut(&author.principal));
    let address = author.and_then(|author| Some(author.address?.to_canonical().to_string()));
    match changed {
        Changed::TopicCreated { topic, partitions, replication_factor } => {
            Event::TopicCreated { who, address, topic, partitions, replication_factor: replication_factor.into() }
        }
        Changed::TopicDeleted { topic } => Event::TopicDeleted { who, address, topic },
        Changed::TopicGrown { topic, old, new } => Event::TopicGrown { who, address, topic, old: old as u64, new },
        Changed::Reassigned { topic, partition, old, new } => {
            Event::Reassigned { who, address, topic, partition, old, new: new.unwrap_or_else(|| "(cancelled)".to_owned()) }
        }
        Changed::Setting { target, name, old, new } => {
            let (setting, old, new) = (cut(&name), old.as_deref().map(cut), new.as_deref().map(cut));
            let resource = match target {
                ConfigTarget::Topic(topic) => return Event::TopicSetting { who, address, topic, setting, old, new },
                ConfigTarget::Other(ConfigResource::Group(group)) => {
                    return Event::GroupSetting { who, address, group: cut(&group), setting, old, new };
                }
                ConfigTarget::Other(ConfigResource::Broker(broker)) => format!("broker {broker}"),
                ConfigTarget::Other(ConfigResource::AllBrokers) => "all brokers".to_owned(),
                ConfigTarget::Other(ConfigResource::ClientMetrics(name)) => format!("client metrics {}", cut(&name)),
            };
            Event::Setting { who, address, resource, setting, old, new }
        }
        Changed::Access { part, what } => {
            let change = what[..what.floor_char_boundary(CHANGE_BYTES_MAX)].replace(char::is_control, "\u{fffd}");
            match part {
                AccessPart::Acls => Event::Acls { who, address, change },
                AccessPart::Users => Event::Users { who, address, change },
                AccessPart::Tokens => Event::Tokens { who, address, detail: change },
                AccessPart::Quotas => Event::Quotas { who, address, detail: change },
            }
        }
        Changed::Cluster { what } => Event::Cluster { who, address, change: what },
        Changed::GroupDeleted { group } => Event::GroupDeleted { who, address, group: cut(&group) },
        Changed::OffsetsSet { group, topic, offsets } => Event::OffsetsSet { who, address, group: cut(&group), topic, offsets },
        Changed::OffsetsDeleted { group, topic } => Event::OffsetsDeleted { who, address, group: cut(&group), topic },
    }
}
