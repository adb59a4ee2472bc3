//! Copies the dead-letter settings of share groups together with their user.
//!
//! A client that sets them in the ordinary way becomes that user. The letters would then have the rights of the super user who
//! runs the command. Settings from Kafka or from an earlier release have no user, and get none.
//!
//! But the command of an earlier release also leaves out a user that exists. So with the ACLs of a backup, copies without a user wait.

use crate::access::ResourceSettings;
use crate::cluster::Cluster;
use crate::error::{Result, some_of};
use crate::progress::warn;
use crate::topics::{Selection, Settings, Topic};
use ottla_client::{Resource, Target};
use ottla_core::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_RESTORE, DEAD_LETTER_TOPIC, DEAD_LETTER_USER, TAKES_DEAD_LETTERS};
use ottla_core::controller::{LETTER_USER_LEVEL, LEVEL_FEATURE, REMOTE_LEVEL};
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::api_versions::ApiVersionsRequest;

/// These settings move only together.
pub(crate) const LETTER_SETTINGS: [&str; 3] = [DEAD_LETTER_TOPIC, DEAD_LETTER_COPY, DEAD_LETTER_USER];

/// A user without any ACL, in the form of [`DEAD_LETTER_USER`].
const NOBODY: &str = "5:other0:26:User:unknown-to-the-backup";
const FINALIZE: &str = "Run `ottla cluster finalize`, and then this command again";

impl Cluster {
    /// The format level. Kafka has none. Retries.
    pub(crate) async fn level(&mut self) -> Result<Option<u16>> {
        let request = ApiVersionsRequest {
            client_software_name: "ottla".into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
        };
        let features =
            self.client.persist_async(async |client| client.ask_async(Target::Any, &request).await).await?.finalized_features;
        Ok(features.iter().find(|it| it.name == *LEVEL_FEATURE).map(|it| it.max_version_level.unsigned_abs()))
    }

    /// Whether some brokers may be of release 0.2.
    pub(crate) async fn may_be_old(&mut self) -> Result<bool> {
        Ok(self.level().await?.is_some_and(|level| level < LETTER_USER_LEVEL))
    }

    /// Fails if the cluster must be finalized before it takes an import of these topics, or these groups' dead letters.
    /// `needs_user` is that of [`Cluster::add_letters`].
    pub(crate) async fn require_level(
        &mut self,
        topics: &[Topic],
        settings: impl AsyncFnOnce() -> Result<Vec<ResourceSettings>>,
        needs_user: bool,
    ) -> Result<()> {
        let level = self.level().await?.unwrap_or(0);
        if level < REMOTE_LEVEL {
            return Err(format!("an import needs a newer format. {FINALIZE}").into());
        }
        if level >= LETTER_USER_LEVEL {
            return Ok(());
        }
        let (mut groups, present) = (Vec::new(), self.topics(&Selection::default()).await?);
        let takes_letters = |name: &String| {
            let topic = present.values().chain(topics).find(|topic| topic.name == *name);
            topic.is_some_and(|topic| topic.setting(TAKES_DEAD_LETTERS) == Some("true") && !topic.is_compacted())
        };
        for ResourceSettings { kind, name, values } in settings().await? {
            let copies = values.get(DEAD_LETTER_COPY).is_some_and(|copy| copy == "true");
            let has_user = values.contains_key(DEAD_LETTER_USER) || (needs_user && copies);
            // Below that level, a group can name only a topic that works.
            let is_broken = values.get(DEAD_LETTER_TOPIC).is_some_and(|topic| !topic.is_empty() && !takes_letters(topic));
            if (has_user || is_broken)
                && !self.overrides(&Resource { kind, name: name.clone() }).await?.contains_key(DEAD_LETTER_TOPIC)
            {
                groups.push(name);
            }
        }
        if groups.is_empty() {
            return Ok(());
        }
        Err(format!("the dead letters of these groups need a newer format: {}. {FINALIZE}", some_of(groups)).into())
    }

    /// Adds the user to a group's settings. It is empty if the cluster hides it from this client.
    pub(crate) async fn read_letter_user(&mut self, group: &Resource, values: &mut Settings) -> Result<()> {
        if values.contains_key(DEAD_LETTER_TOPIC) {
            // One answer has all three, so that the user is the one of these values.
            let rows = self.client.configs_async(group, &LETTER_SETTINGS.map(str::to_owned)).await?;
            values.retain(|name, _| !LETTER_SETTINGS.contains(&name.as_str()));
            values
                .extend(rows.into_iter().map(|row| (row.name.to_string(), row.value.as_deref().unwrap_or_default().to_owned())));
        }
        Ok(())
    }

    /// Gives the groups their dead letters. Call it after the topics exist. With `needs_user`, copies without a user wait for one.
    pub(crate) async fn add_letters(&mut self, settings: &[ResourceSettings], needs_user: bool) -> Result<()> {
        for settings in settings {
            let group = Resource { kind: settings.kind, name: settings.name.clone() };
            let mut edits = self.letter_edits(settings).await?;
            let Some((_, topic)) = edits.first().copied() else { continue };
            if needs_user && let [_, (_, Some("true")), (_, user @ Some(""))] = &mut edits[..] {
                *user = Some(NOBODY);
                let name = &settings.name;
                warn(format!(
                    "the backup has no user for the dead letters of group {name}; they wait until one sets {DEAD_LETTER_TOPIC}"
                ));
            }
            match self.client.alter_configs_async(&group, &edits).await {
                // The cluster may be below the level of users.
                Err(failure) if failure.is(ErrorCode::InvalidConfig) && edits[2].1 == Some("") => {
                    self.client
                        .alter_configs_async(&group, &edits[..2])
                        .await
                        .map_err(|failure| format!("{failure} {FINALIZE}"))?;
                }
                outcome => outcome?,
            }
            if let Err(failure) = self.client.check_configs_async(&group, &[(DEAD_LETTER_TOPIC, topic)]).await
                && failure.is(ErrorCode::InvalidConfig)
            {
                warn(format!("dead letters will wait for their topic: {failure}"));
            }
        }
        Ok(())
    }

    /// The topic, the copy and the user that a group is to get. A group that names a topic here gets nothing.
    pub(crate) async fn letter_edits<'a>(
        &mut self,
        settings: &'a ResourceSettings,
    ) -> Result<Vec<(&'static str, Option<&'a str>)>> {
        let ResourceSettings { kind, name, values } = settings;
        let [topic, copy, user] = LETTER_SETTINGS.map(|setting| values.get(setting).map(String::as_str));
        if topic.or(copy).is_none() {
            return Ok(Vec::new());
        }
        let present = self.overrides(&Resource { kind: *kind, name: name.clone() }).await?;
        let [own_topic, own_copy] = [DEAD_LETTER_TOPIC, DEAD_LETTER_COPY].map(|setting| present.get(setting).map(String::as_str));
        if own_topic.is_some() {
            if (own_topic, own_copy) != (topic, copy) {
                warn(format!("group {name} has settings for dead letters in this cluster, and keeps them"));
            }
            return Ok(Vec::new());
        }
        if user == Some("") {
            return Err(format!(
                "only a super user of the source sees whose rights the dead letters of group {name} have; log in as one with \
                 --from-config, or let their user set {DEAD_LETTER_TOPIC} in this cluster"
            )
            .into());
        }
        Ok(vec![(DEAD_LETTER_TOPIC, topic), (DEAD_LETTER_COPY, copy), (DEAD_LETTER_RESTORE, Some(user.unwrap_or_default()))])
    }
}
