//! Sends the requests that list and change the quotas of users, client ids and IP addresses.

use super::admin::only;
use super::{Client, Failure, Target};
use crate::carrier::at_once;
use ottla_base::protocol::Text;
use ottla_base::protocol::messages::alter_client_quotas::{self as alter, request};
use ottla_base::protocol::messages::describe_client_quotas::{self as describe, response};
use ottla_base::security::{QuotaEntity, QuotaKind, QuotaName, QuotaValue, Quotas};

impl Client {
    /// All quotas.
    pub fn quotas(&mut self) -> Result<Quotas, Failure> {
        at_once(self.quotas_async())
    }

    #[doc(hidden)]
    pub async fn quotas_async(&mut self) -> Result<Quotas, Failure> {
        self.persist_async(async |client| client.describe_quotas(Target::Any).await).await
    }

    /// Sets quotas to these values, and removes those without a value. The broker accepts all of them or none.
    pub fn alter_quotas(&mut self, entity: &QuotaEntity, edits: &[(QuotaKind, Option<f64>)]) -> Result<(), Failure> {
        at_once(self.alter_quotas_async(entity, edits))
    }

    #[doc(hidden)]
    pub async fn alter_quotas_async(&mut self, entity: &QuotaEntity, edits: &[(QuotaKind, Option<f64>)]) -> Result<(), Failure> {
        let about = || entity.to_string();
        let parts = entity.parts().into_iter().filter_map(|(kind, name)| {
            let entity_name = match name {
                QuotaName::Absent => return None,
                QuotaName::Default => None,
                QuotaName::Named(name) => Some(Text::from(name)),
            };
            Some(request::Entity { entity_type: Text::from(kind), entity_name })
        });
        let ops = edits.iter().map(|(kind, value)| request::Ops {
            key: Text::from(kind.name()),
            value: value.unwrap_or_default(),
            remove: value.is_none(),
        });
        let entries = vec![request::Entries { entity: parts.collect(), ops: ops.collect() }];
        let request = alter::Request { entries, validate_only: false };
        self.persist_async(async |client| {
            let altered = only(client.ask_async(Target::Any, &request).await?.entries, about)?;
            Failure::check(altered.error_code, altered.error_message.as_ref(), about)
        })
        .await?;
        self.wait_for_brokers(async |client, broker| {
            let known = client.describe_quotas(broker).await?.0.remove(entity).unwrap_or_default();
            Ok(edits.iter().all(|(kind, value)| known.get(kind).copied() == value.and_then(QuotaValue::new)))
        })
        .await;
        Ok(())
    }

    async fn describe_quotas(&mut self, target: Target) -> Result<Quotas, Failure> {
        let answer = self.ask_async(target, &describe::Request { components: Vec::new(), strict: false }).await?;
        Failure::check(answer.error_code, answer.error_message.as_ref(), || "quotas".to_owned())?;
        let value = |one: &response::Values| Some((QuotaKind::of_name(&one.key)?, QuotaValue::new(one.value)?));
        let entries = answer.entries.iter().flatten();
        let entries = entries.filter_map(|entry| Some((entity(&entry.entity)?, entry.values.iter().filter_map(value).collect())));
        Ok(Quotas(entries.collect()))
    }
}

/// `None` for a type of entity that this program does not know.
fn entity(parts: &[response::Entity]) -> Option<QuotaEntity> {
    let mut entity = QuotaEntity::default();
    for part in parts {
        let name = part.entity_name.as_ref().map_or(QuotaName::Default, |name| QuotaName::Named(name.to_string()));
        *entity.part_mut(&part.entity_type)? = name;
    }
    Some(entity)
}
