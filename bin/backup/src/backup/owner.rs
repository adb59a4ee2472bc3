//! [`Owner`]: tells the backups of different clusters apart.
//!
//! The cluster id follows from the voters, so a cluster that has lost all its disks has the old one. Restored topics keep their ids.
//! But each cluster draws its own id for `__consumer_offsets`, which no import can create. It is the id of the owner.
//! Manifests of earlier releases lack it. For them, the cluster id and the ids of the topics decide.

use super::manifest::Manifest;
use super::repository::Repository;
use crate::cluster::Cluster;
use crate::error::{Result, some_of};
use crate::groups::Pending;
use crate::host;
use ottla_core::controller::CONSUMER_OFFSETS;
use std::collections::BTreeSet;
use std::time::Duration;

/// A cluster with too few brokers for that topic has no id. The command waits so long for one.
const ID_WAIT: Duration = Duration::from_secs(10);
const ID_POLL: Duration = Duration::from_millis(50);

/// The cluster that some backups come from.
#[derive(Debug, Default)]
pub(super) struct Owner {
    pub cluster: String,
    pub id: Option<String>,
    /// The topics of all these backups, and those of the newest one.
    topic_ids: BTreeSet<String>,
    newest_ids: BTreeSet<String>,
    is_running: bool,
    /// Whether it has had further topics.
    is_partial: bool,
}

impl Owner {
    pub(super) fn of(manifest: &Manifest) -> Owner {
        let topic_ids: BTreeSet<_> = manifest.topics.iter().map(|saved| saved.topic.id.clone()).collect();
        let (cluster, id, is_partial) = (manifest.cluster.clone(), manifest.owner.clone(), manifest.is_partial);
        Owner { cluster, id, newest_ids: topic_ids.clone(), topic_ids, is_running: false, is_partial }
    }

    /// Whether `later` is the same cluster.
    pub(super) fn continues_as(&self, later: &Owner) -> bool {
        if let (Some(own), Some(other)) = (&self.id, &later.id) {
            return own == other;
        }
        let shares_topics = later.is_partial || self.topic_ids.is_empty() || !self.topic_ids.is_disjoint(&later.topic_ids);
        // A new cluster into which only some topics were restored shares those, too.
        let is_strict = later.is_running || later.id.is_some() || self.id.is_some();
        let lacks_topics = is_strict && !later.is_partial && !self.newest_ids.is_subset(&later.topic_ids);
        self.cluster == later.cluster && shares_topics && !lacks_topics && (self.id.is_none() || !later.is_running)
    }

    /// Adds a later backup. Returns whether it is of the same cluster; if not, that cluster is the owner from now on.
    fn add(owner: &mut Option<Owner>, manifest: &Manifest) -> bool {
        let mut later = Owner::of(manifest);
        let is_same = owner.as_ref().is_none_or(|earlier| earlier.continues_as(&later));
        if let Some(earlier) = owner.take().filter(|_| is_same) {
            later.topic_ids.extend(earlier.topic_ids);
            // A command of an earlier release may have made this backup.
            later.id = later.id.or(earlier.id);
        }
        *owner = Some(later);
        is_same
    }
}

impl Cluster {
    /// The running cluster. Retries.
    pub(super) async fn owner(&mut self) -> Result<Owner> {
        let metadata = self.client.persist_async(async |client| client.metadata_async(None).await).await?;
        let id = metadata.topics.iter().find(|topic| topic.name.as_deref() == Some(CONSUMER_OFFSETS));
        Ok(Owner {
            cluster: metadata.cluster_id.as_deref().unwrap_or_default().to_owned(),
            id: id.map(|topic| topic.topic_id.to_string()),
            topic_ids: metadata.topics.iter().map(|topic| topic.topic_id.to_string()).collect(),
            is_running: true,
            ..Owner::default()
        })
    }

    /// The same, but a cluster without an id first creates the topic, as it does for its first group.
    pub(super) async fn identified_owner(&mut self) -> Result<Owner> {
        let (began, mut owner) = (host::now(), self.owner().await?);
        if owner.id.is_some() {
            return Ok(owner);
        }
        while owner.id.is_none() && host::since(began) < ID_WAIT {
            let _ = self.client.coordinator_async("ottla-backup").await;
            host::sleep(ID_POLL).await;
            owner = self.owner().await?;
        }
        // The new coordinators need a moment.
        self.retry(async |cluster| cluster.groups(Pending::Ignore).await).await?;
        Ok(owner)
    }
}

impl Repository {
    /// Fails if the newest backup is of another cluster.
    pub(super) async fn require_owner(&self, cluster: &Owner) -> Result<()> {
        let mut owner = None;
        for manifest in self.predecessors().await? {
            Owner::add(&mut owner, &manifest);
        }
        if owner.is_none_or(|owner| owner.continues_as(cluster)) {
            return Ok(());
        }
        Err(format!(
            "{} has the backups of another cluster, or of this one before it lost its data, and a new backup would hide them; choose \
             another place, or add --take-over if this cluster has replaced that one. A backup of an earlier \
             release counts as another cluster's if one of its topics is gone",
            self.store.place()
        )
        .into())
    }

    /// The reason why a restore of the newest of these backups would leave out chosen topics of an earlier one, if there is one.
    pub(super) async fn hidden_topics(&self, ids: &[String], is_chosen: impl Fn(&str) -> bool) -> Result<Option<String>> {
        let Some((newest, ids)) = ids.split_last() else { return Ok(None) };
        let newest = self.read(newest).await?;
        if !newest.is_partial {
            return Ok(None);
        }
        let present: BTreeSet<&str> = newest.topics.iter().map(|saved| saved.topic.name.as_str()).collect();
        for id in ids.iter().rev() {
            let Some(earlier) = self.read_if_sound(id).await? else { continue };
            let names = earlier.topics.iter().map(|saved| saved.topic.name.as_str());
            let hidden = some_of(names.filter(|name| is_chosen(name) && !present.contains(name)));
            // A backup with the same choice lacks only topics that were deleted.
            if !hidden.is_empty() && (newest.series().is_none() || earlier.series() != newest.series()) {
                return Ok(Some(format!("the newest backup has only chosen topics, and backup {id} also has {hidden}")));
            }
            if !earlier.is_partial {
                break;
            }
        }
        Ok(None)
    }

    /// The reason why the newest of these backups may not be the one that the user wants, if there is one.
    pub(super) async fn doubt(&self, ids: &[String]) -> Result<Option<String>> {
        let (mut owner, mut doubt, mut earlier, mut with_topics, mut is_emptied) = (None, None, String::new(), None, false);
        for id in ids {
            let Some(manifest) = self.read_if_sound(id).await? else { continue };
            if !Owner::add(&mut owner, &manifest) {
                doubt = Some(format!("has backups of several clusters: {id} is of another one than {earlier}"));
            }
            is_emptied = !manifest.has_ordinary_topics() && !manifest.is_partial;
            if manifest.has_ordinary_topics() {
                with_topics = Some(id.clone());
            }
            earlier.clone_from(id);
        }
        let emptied =
            with_topics.filter(|_| is_emptied).map(|id| format!("has no topic in its newest backup, but has some in {id}"));
        Ok(doubt.or(emptied).map(|doubt| format!("{} {doubt}", self.store.place())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_an_id_the_cluster_id_and_the_topics_decide() {
        let owner = |cluster: &str, id: Option<&str>, topics: &str| Owner {
            cluster: cluster.to_owned(),
            id: id.map(str::to_owned),
            topic_ids: topics.split_whitespace().map(str::to_owned).collect(),
            newest_ids: topics.split_whitespace().map(str::to_owned).collect(),
            ..Owner::default()
        };
        let (old, new) = (owner("c", None, "a b"), owner("c", Some("1"), "a b"));
        assert!(old.continues_as(&owner("c", Some("1"), "a b x")) && new.continues_as(&owner("d", Some("1"), "")));
        assert!(old.continues_as(&owner("c", None, "b x")) && !old.continues_as(&owner("c", Some("2"), "b x")));
        assert!(old.continues_as(&Owner { is_partial: true, ..owner("c", None, "x") }));
        for other in [owner("c", None, ""), owner("c", Some("2"), "x"), owner("d", None, "a b")] {
            assert!(!old.continues_as(&other) && !new.continues_as(&other), "{other:?}");
        }
        assert!(!new.continues_as(&owner("c", Some("2"), "a b")) && new.continues_as(&old));
        assert!(!new.continues_as(&Owner { is_running: true, ..old }) && !new.continues_as(&owner("c", None, "a")));
    }

    #[test]
    fn a_backup_of_an_earlier_release_leaves_the_owner_as_it_is() {
        let of = |id: Option<&str>| Manifest { cluster: "c".to_owned(), owner: id.map(str::to_owned), ..Manifest::default() };
        let mut owner = None;
        let same = [Some("1"), None, Some("1"), None, Some("2")].map(|id| Owner::add(&mut owner, &of(id)));
        assert_eq!(same, [true, true, true, true, false]);
    }
}
