//! `ottla adopt --dry-run`: lists the topics that would come along, and all that would stay behind. It changes neither cluster.

use super::survey::{Clusters, Options, Survey};
use crate::cluster::Cluster;
use crate::error::Result;
use crate::groups::Pending;
use crate::host;
use crate::letters::LETTER_SETTINGS;
use crate::target::portable;
use crate::topics::Topic;
use ottla_client::Resource;
use ottla_core::security::SCHEMAS_TOPIC;
use ottla_tools::cli::Print;
use ottla_tools::cli::output::{Report, Section};

/// Things that stay behind, each with the reason.
type Findings = Vec<(String, String)>;

pub(super) async fn run(options: &Options, print: &Print) -> Result<()> {
    let mut clusters = options.clusters();
    clusters.target.require_super_user().await?;
    let survey = clusters.survey(&options.selection).await?;
    options.selection.check("the source", survey.originals())?;
    let (mut topics, mut findings) = (Section::new("topics", &["topic", "partitions", "offsets"]), of_topics(&survey));
    for topic in survey.new.iter().chain(survey.followed.iter().map(|pair| &pair.original)) {
        match clusters.source.retry(async |source| readable_offsets(source, topic).await).await {
            Ok(offsets) => topics.row(vec![topic.name.as_str().into(), topic.partitions.into(), offsets.into()]),
            Err(error) => findings.push((format!("topic {}", topic.name), error.to_string())),
        }
    }
    for (what, found) in [
        ("users", of_users(&mut clusters).await),
        ("ACLs", of_acls(&mut clusters).await),
        ("groups", of_groups(&mut clusters).await),
        ("quotas", clusters.source.quotas().await.map(|_| Findings::new())),
        ("settings", of_settings(&mut clusters).await),
    ] {
        findings.extend(found.unwrap_or_else(|error| vec![(what.to_owned(), error.to_string())]));
    }
    findings.push(("leader epochs, transactional ids".into(), "restart each client with Ottla's address".into()));
    findings.push(("the brokers' files, delegation tokens".into(), "see `ottla config check FILE`; create new tokens".into()));
    let (mut behind, mut report) = (Section::new("left_behind", &["left behind", "why"]), Report::default());
    findings.into_iter().for_each(|(what, why)| behind.row(vec![what.into(), why.into()]));
    report.add(topics);
    report.add(behind);
    host::report(print, &report)
}

/// The first batch of a partition shows whether the user may read it, and whether its format is too old.
async fn readable_offsets(source: &mut Cluster, topic: &Topic) -> Result<i64> {
    let extents = source.extents(&topic.partitions().collect::<Vec<_>>()).await?;
    for (at, extent) in extents.iter().filter(|(_, extent)| !extent.is_empty()) {
        source.batch_at(at, extent.start).await?;
    }
    Ok(extents.values().map(|extent| extent.end - extent.start).fold(0, i64::saturating_add))
}

fn of_topics(survey: &Survey) -> Findings {
    let taken = survey.taken.iter().map(|topic| (&topic.name, &"Ottla has a topic of this name"));
    let mut findings: Findings =
        taken.chain(&survey.stopped).map(|(name, why)| (format!("topic {name}"), (*why).to_owned())).collect();
    for topic in survey.originals() {
        for (name, value) in topic.settings.iter().chain(&topic.inherited) {
            findings.extend(portable(name, value).err().map(|why| (format!("{name} of topic {}", topic.name), why)));
        }
        if topic.setting("remote.storage.enable") == Some("true") {
            findings.push((
                format!("the bucket of topic {}", topic.name),
                "its records come along, and need Ottla's disks or bucket".into(),
            ));
        }
    }
    if !survey.originals().any(|topic| topic.name == SCHEMAS_TOPIC) {
        findings.push(("schemas".into(), format!("{SCHEMAS_TOPIC} is not among the topics; see `ottla schema import`")));
    }
    findings
}

pub(super) async fn of_users(Clusters { source, target }: &mut Clusters) -> Result<Findings> {
    let present = target.client.users_async().await?;
    let missing = source.client.users_async().await?.into_keys().filter(|user| !present.contains_key(user));
    Ok(missing.map(|user| (format!("user {user}"), "passwords are not copied; run `ottla user create`".into())).collect())
}

async fn of_acls(Clusters { source, target }: &mut Clusters) -> Result<Findings> {
    let acls = source.acls().await?.unwrap_or_default();
    if !acls.is_empty() && target.acls().await?.is_none() {
        return Ok(vec![(format!("{} ACLs", acls.len()), "Ottla's brokers don't set authorizer.class.name".into())]);
    }
    let foreign = acls.iter().filter(|acl| !super::acl_rules::is_portable(acl));
    Ok(foreign.map(|acl| (acl.to_string(), "its host is no IP address".into())).collect())
}

async fn of_groups(clusters: &mut Clusters) -> Result<Findings> {
    let (groups, present) = clusters
        .retry(async |it| Ok((it.source.groups(Pending::Ignore).await?, it.target.groups(Pending::Ignore).await?)))
        .await?;
    let findings = groups.iter().filter_map(|(id, group)| {
        if present.get(id).is_some_and(|own| own.has_members || own.is_share != group.is_share) {
            return Some((format!("group {id}"), "a group of this name is in use in Ottla".into()));
        }
        group.is_share.then(|| {
            (format!("acknowledgements of share group {id}"), "it gets all records from its start offsets on again".into())
        })
    });
    Ok(findings.collect())
}

async fn of_settings(Clusters { source, target }: &mut Clusters) -> Result<Findings> {
    let mut findings = Findings::new();
    for settings in source.settings().await? {
        let resource = Resource { kind: settings.kind, name: settings.name.clone() };
        let refusal = match target.letter_edits(&settings).await {
            Ok(edits) if !edits.is_empty() => target.client.check_configs_async(&resource, &edits).await.map_err(Into::into),
            edits => edits.map(drop),
        };
        findings.extend(refusal.err().map(|why| (format!("dead letters of {}", resource.about()), why.to_string())));
        for (name, value) in settings.values.iter().filter(|(name, _)| !LETTER_SETTINGS.contains(&name.as_str())) {
            let why = if resource.kind == Resource::BROKER {
                Some("Ottla's brokers keep their own settings".to_owned())
            } else {
                target
                    .client
                    .check_configs_async(&resource, &[(name, Some(value))])
                    .await
                    .err()
                    .map(|failure| failure.to_string())
            };
            findings.extend(why.map(|why| (format!("{name} of {}", resource.about()), why)));
        }
    }
    Ok(findings)
}
