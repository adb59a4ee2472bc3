//! Reads and adds users, ACLs, quotas, and the settings that belong to no topic. A cluster keeps all that it has already, so a
//! restore can't lock out the user who runs it. Each step retries.

use crate::cluster::Cluster;
use crate::error::Result;
use crate::letters::LETTER_SETTINGS;
use crate::progress::warn;
use crate::topics::Settings;
use ottla_client::{Failure, Resource, Target};
use ottla_core::api::backup::{BackupOrder, stored_upsertion};
use ottla_core::config::Source;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::{alter_user_scram_credentials as alter_users, list_config_resources};
use ottla_core::security::{
    Acl, AclFilter, Operation, PatternType, Permission, QuotaEntity, QuotaKind, QuotaName, ResourceType, ScramMechanism,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const EDITS_PER_REQUEST: usize = 1_000;

/// The SCRAM credentials of each user, as `ottla_core::api::backup` writes them.
pub(crate) type Users = BTreeMap<String, Vec<String>>;

/// Permission, principal, host, operation, resource type, pattern type and name, in Kafka's words.
pub(crate) type AclRow = [String; 7];

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct Quota {
    /// The names by their type; `None` stands for the default.
    entity: BTreeMap<String, Option<String>>,
    values: BTreeMap<String, f64>,
}

/// The settings of all brokers, of a group, or of a subscription to client metrics.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ResourceSettings {
    /// Kafka's number for the type of the resource.
    pub kind: i8,
    pub name: String,
    pub values: Settings,
}

pub(crate) fn acl_row(acl: &Acl) -> AclRow {
    let Acl { resource_type, pattern, name, principal, host, operation, permission } = acl;
    [permission.name(), principal, host, operation.name(), resource_type.name(), pattern.name(), name].map(str::to_owned)
}

pub(crate) fn acl_of(row: &AclRow) -> Option<Acl> {
    let [permission, principal, host, operation, resource_type, pattern, name] = row.clone();
    let (resource_type, pattern) = (ResourceType::of_name(&resource_type)?, PatternType::of_name(&pattern)?);
    Some(Acl {
        resource_type,
        pattern,
        name,
        principal,
        host,
        operation: Operation::of_name(&operation)?,
        permission: Permission::of_name(&permission)?,
    })
}

impl Cluster {
    pub(crate) async fn users(&mut self) -> Result<Users> {
        let mut users = Users::new();
        for row in self.retry(async |cluster| cluster.order(Target::Any, BackupOrder::Credentials).await).await? {
            users.entry(row.name.to_string()).or_default().extend(row.value.as_deref().map(str::to_owned));
        }
        Ok(users)
    }

    pub(crate) async fn add_users(&mut self, users: &Users) -> Result<()> {
        // A killed restore may have added only one of a user's two credentials.
        let (present, known) = (self.client.users_async().await?, self.users().await.unwrap_or_default());
        for (user, credentials) in users {
            if present.contains_key(user) && !known.get(user).is_some_and(|own| own.iter().all(|it| credentials.contains(it))) {
                warn(format!("user {user} exists in this cluster, and keeps its password"));
                continue;
            }
            self.alter_user(user, credentials, []).await?;
        }
        Ok(())
    }

    /// Gives the cluster exactly these users, beside its `own` ones.
    pub(crate) async fn replace_users(&mut self, users: &Users, own: &BTreeSet<String>) -> Result<()> {
        let (present, known) = (self.client.users_async().await?, self.users().await?);
        for user in
            BTreeSet::from_iter(users.keys().chain(known.keys())).into_iter().filter(|it| users.get(*it) != known.get(*it))
        {
            let credentials = users.get(user).map_or(&[][..], Vec::as_slice);
            if own.contains(user) {
                warn(format!("user {user} is this cluster's own, and keeps its password"));
                continue;
            }
            let mechanisms = present.get(user).into_iter().flat_map(|all| all.keys().copied());
            let gone =
                Vec::from_iter(mechanisms.filter(|it| !credentials.iter().any(|credential| credential.starts_with(it.name()))));
            self.alter_user(user, credentials, gone).await?;
        }
        Ok(())
    }

    /// A request may name a user only once.
    async fn alter_user(
        &mut self,
        user: &str,
        credentials: &[String],
        gone: impl IntoIterator<Item = ScramMechanism>,
    ) -> Result<()> {
        let mut requests = Vec::new();
        for credential in credentials {
            let upsertion =
                stored_upsertion(user, credential).ok_or_else(|| format!("a credential of user {user} can't be read"))?;
            requests.push(alter_users::Request { deletions: Vec::new(), upsertions: vec![upsertion] });
        }
        let deletions =
            gone.into_iter().map(|it| vec![alter_users::request::Deletions { name: user.into(), mechanism: it as i8 }]);
        requests.extend(deletions.map(|deletions| alter_users::Request { deletions, upsertions: Vec::new() }));
        for request in requests {
            self.client
                .persist_async(async |client| {
                    let results = client.ask_async(Target::Any, &request).await?.results;
                    results
                        .iter()
                        .try_for_each(|it| Failure::check(it.error_code, it.error_message.as_ref(), || format!("user {user}")))
                })
                .await?;
        }
        Ok(())
    }

    /// `None` if the cluster has no authorizer.
    pub(crate) async fn acls(&mut self) -> Result<Option<BTreeSet<Acl>>> {
        match self.client.acls_async(&[AclFilter::default()]).await {
            Err(failure) if failure.is(ErrorCode::SecurityDisabled) => Ok(None),
            acls => Ok(Some(acls?)),
        }
    }

    pub(crate) async fn add_acls(&mut self, acls: &BTreeSet<Acl>) -> Result<()> {
        let Some(present) = self.acls().await? else {
            if !acls.is_empty() {
                warn(format!(
                    "this cluster does not set authorizer.class.name, so it takes none of the {} ACLs, and allows everything",
                    acls.len()
                ));
            }
            return Ok(());
        };
        let mut missing: Vec<&Acl> = acls.difference(&present).collect();
        // In the other order, a user would have more rights for a moment.
        missing.sort_by_key(|acl| acl.permission == Permission::Allow);
        for acls in missing.chunks(EDITS_PER_REQUEST) {
            self.client.create_acls_async(&acls.iter().copied().cloned().collect()).await?;
        }
        Ok(())
    }

    pub(crate) async fn quotas(&mut self) -> Result<Vec<Quota>> {
        let part = |(kind, name): (&str, &QuotaName)| match name {
            QuotaName::Absent => None,
            QuotaName::Default => Some((kind.to_owned(), None)),
            QuotaName::Named(name) => Some((kind.to_owned(), Some(name.clone()))),
        };
        let quotas = self.client.quotas_async().await?.0.into_iter().map(|(entity, values)| Quota {
            entity: entity.parts().into_iter().filter_map(part).collect(),
            values: values.iter().map(|(kind, value)| (kind.name().to_owned(), value.get())).collect(),
        });
        Ok(quotas.collect())
    }

    pub(crate) async fn add_quotas(&mut self, quotas: &[Quota]) -> Result<()> {
        let present = self.client.quotas_async().await?.0;
        for quota in quotas {
            let mut entity = QuotaEntity::default();
            for (kind, name) in &quota.entity {
                *entity.part_mut(kind).ok_or_else(|| format!("a quota has the unknown type {kind}"))? =
                    name.clone().map_or(QuotaName::Default, QuotaName::Named);
            }
            let edits = quota.values.iter().filter_map(|(kind, value)| Some((QuotaKind::of_name(kind)?, Some(*value))));
            for (kind, value) in edits.clone() {
                if let Some(own) = present.get(&entity).and_then(|own| own.get(&kind)).filter(|own| Some(own.get()) != value) {
                    warn(format!("{entity} keeps its {}={} of this cluster, which differs", kind.name(), own.get()));
                }
            }
            let edits: Vec<_> =
                edits.filter(|(kind, _)| present.get(&entity).is_none_or(|own| !own.contains_key(kind))).collect();
            if !edits.is_empty() {
                self.client.alter_quotas_async(&entity, &edits).await?;
            }
        }
        Ok(())
    }

    /// The settings that clients have given to all brokers, to groups and to subscriptions. Brokers don't show passwords.
    pub(crate) async fn settings(&mut self) -> Result<Vec<ResourceSettings>> {
        let request = list_config_resources::Request { resource_types: vec![Resource::GROUP, Resource::CLIENT_METRICS] };
        let listed = match self.client.persist_async(async |client| client.ask_async(Target::Any, &request).await).await {
            Err(Failure::Unspoken { .. }) => Default::default(),
            listed => listed?,
        };
        Failure::check(listed.error_code, None, || "the settings of groups".to_owned())?;
        let listed =
            listed.config_resources.iter().map(|it| Resource { kind: it.resource_type, name: it.resource_name.to_string() });
        let mut all = Vec::new();
        for resource in [Resource { kind: Resource::BROKER, name: String::new() }].into_iter().chain(listed) {
            let mut values = self.overrides(&resource).await?;
            self.read_letter_user(&resource, &mut values).await?;
            all.push(ResourceSettings { values, kind: resource.kind, name: resource.name });
        }
        Ok(all)
    }

    /// Leaves out those of dead letters: see [`Cluster::add_letters`].
    pub(crate) async fn add_settings(&mut self, settings: &[ResourceSettings]) -> Result<()> {
        for ResourceSettings { kind, name, values } in settings {
            let resource = Resource { kind: *kind, name: name.clone() };
            let present = self.overrides(&resource).await?;
            for (setting, own) in present.iter().filter(|(setting, own)| values.get(*setting).is_some_and(|it| it != *own)) {
                let owner = if name.is_empty() { "the cluster" } else { name };
                warn(format!("{owner} keeps its setting {setting}={own}, and does not get {}", values[setting]));
            }
            let missing =
                values.iter().filter(|(name, _)| !present.contains_key(*name) && !LETTER_SETTINGS.contains(&name.as_str()));
            let edits: Vec<_> = missing.map(|(name, value)| (name.as_str(), Some(value.as_str()))).collect();
            if edits.is_empty() || self.client.alter_configs_async(&resource, &edits).await.is_ok() {
                continue;
            }
            for edit in edits {
                match self.client.alter_configs_async(&resource, &[edit]).await {
                    Err(failure) if !failure.may_pass() && !failure.is(ErrorCode::PolicyViolation) => {
                        warn(format!("this cluster does not take the setting {}: {failure}", edit.0))
                    }
                    outcome => outcome?,
                }
            }
        }
        Ok(())
    }

    pub(crate) async fn overrides(&mut self, resource: &Resource) -> Result<Settings> {
        let own: &[Source] =
            if resource.kind == Resource::BROKER { &[Source::ClusterDefault] } else { &[Source::Group, Source::ClientMetrics] };
        let configs = self
            .client
            .configs_async(resource, &[])
            .await?
            .into_iter()
            .filter(|it| own.iter().any(|source| source.code() == it.config_source));
        // Brokers list this default as if a client had set it.
        let configs = configs.filter(|it| (it.name.as_str(), it.value.as_deref()) != ("min.insync.replicas", Some("1")));
        Ok(configs.filter_map(|it| Some((it.name.to_string(), it.value?.to_string()))).collect())
    }
}
