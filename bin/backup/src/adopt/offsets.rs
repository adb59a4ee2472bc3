//! Keeps the offsets of groups in Ottla like those of the source.
//!
//! Consumers may read the copies and commit offsets of their own. So until the topics open, the metadata of a copied offset begins
//! with [`MARK`]. Only such an offset goes back, or goes away when the source no longer has it. Those of share groups have no
//! metadata, and go back too. Once a topic is open, the brokers refuse the importer.

use super::survey::{Clusters, Options, Survey, keeps_id, or_nothing, origin};
use crate::cluster::{Cluster, Offsets};
use crate::error::{Result, some_of};
use crate::groups::{Groups, IN_USE, Pending, explain_refusal, keep_offsets};
use crate::mutant::Mutant;
use crate::progress::warn;
use ottla_client::TopicPartition;
use ottla_core::coordinator::group::adopted::{FINISH_CLIENT_ID, MARK};
use ottla_core::protocol::ErrorCode;
use std::collections::BTreeSet;

/// The default of `offset.metadata.max.bytes`. Metadata that leaves no room for the mark comes only with `finish`.
const METADATA_BYTES: usize = 4_096;

/// The same offsets with the mark.
pub(super) fn marked(mut groups: Groups) -> Groups {
    for (_, metadata) in groups.values_mut().flat_map(|group| group.offsets.values_mut()).flat_map(|all| all.values_mut()) {
        *metadata = format!("{MARK}{}", if MARK.len() + metadata.len() <= METADATA_BYTES { metadata.as_str() } else { "" });
    }
    groups
}

/// Takes the mark off the offsets of these topics. Returns the groups that are in use.
pub(super) async fn unmark(target: &mut Cluster, is_chosen: impl Fn(&str) -> bool) -> Result<Vec<String>> {
    let mut groups = target.retry(async |target| target.groups(Pending::Ignore).await).await?;
    keep_offsets(&mut groups, |_, at, (_, metadata)| {
        let Some(plain) = metadata.strip_prefix(MARK) else { return false };
        *metadata = plain.to_owned();
        is_chosen(&at.topic)
    });
    target.set_offsets(&groups).await
}

/// One turn of `ottla adopt`. An offset beyond the end of a copy becomes that end. Returns the groups that are in use.
pub(super) async fn follow(
    clusters: &mut Clusters,
    options: &Options,
    survey: &Survey,
    ends: &Offsets,
    of_checkpoint: Option<&Groups>,
) -> Result<Vec<String>> {
    // In this order, an offset that another command copies meanwhile does not look as if the source had gone back.
    let present = clusters.target.retry(async |it| it.groups(Pending::Ignore).await).await?;
    let mut groups = match of_checkpoint {
        Some(groups) => groups.clone(),
        None => clusters.source.retry(async |it| it.groups(Pending::Ignore).await).await?,
    };
    hide_aborted_records(clusters, survey).await?;
    let mut gone = lacking(&present, &groups, survey);
    keep_offsets(&mut gone, |_, _, (_, metadata)| metadata.starts_with(MARK));
    if !gone.is_empty() {
        // The offsets may have gone with their topic. Its copy then keeps them.
        let later = clusters.survey(&options.selection).await?;
        keep_offsets(&mut gone, |_, at, _| later.follows(&at.topic));
    }
    if !opened(&mut clusters.target, options, survey).await?.is_empty() {
        return Ok(Vec::new());
    }
    let mut in_use = clusters.target.during(survey.copies(), async |it| remove(it, &gone, &groups, &present).await).await?;
    keep_offsets(&mut groups, |id, at, (offset, _)| {
        let is_dropped = |end: &i64| *offset > *end && Mutant::OffsetBeyondCopyIsDropped.is_on();
        let Some(end) = ends.get(at).filter(|end| !is_dropped(end)) else { return false };
        let original = std::mem::replace(offset, *end.min(offset));
        // The ends may be old, so an offset goes back only after that of the source has.
        let own = present.get(id).and_then(|own| own.offset(at));
        own.is_none_or(|(own, metadata)| {
            *own < *offset || (original < *own && (metadata.starts_with(MARK) || present[id].is_share))
        })
    });
    in_use.extend(clusters.target.import_offsets(marked(groups), &survey.followed).await?);
    Ok(in_use)
}

/// The groups that have members in this cluster, and so take no offsets.
pub(super) async fn active_groups(target: &mut Cluster) -> Result<Vec<String>> {
    let groups = target.retry(async |target| target.groups(Pending::Ignore).await).await?;
    Ok(groups.into_iter().filter(|(_, group)| group.has_members).map(|(id, _)| id).collect())
}

/// Names the groups whose offsets can't follow.
pub(super) async fn warn_of_groups(clusters: &mut Clusters, survey: &Survey) -> Result<()> {
    let active = active_groups(&mut clusters.target).await?;
    if active.is_empty() {
        return Ok(());
    }
    let originals = clusters.source.retry(async |source| source.groups(Pending::Ignore).await).await?;
    for id in active {
        if originals.get(&id).is_some_and(|group| group.places().any(|(at, _)| survey.follows(&at.topic))) {
            warn(format!("group {id} is in use in Ottla, so its offsets don't follow the source"));
        }
    }
    Ok(())
}

/// The other settings of a share group come with `finish`. This one can't wait, because the source may be lost by then.
async fn hide_aborted_records(clusters: &mut Clusters, survey: &Survey) -> Result<()> {
    let mut settings = or_nothing("settings of groups", clusters.source.settings().await)?;
    settings.retain_mut(|group| {
        group.values.retain(|name, value| name == "share.isolation.level" && value == "read_committed");
        !group.values.is_empty()
    });
    if settings.is_empty() || survey.followed.is_empty() {
        return Ok(());
    }
    clusters.target.during(survey.copies(), async |it| it.add_settings(&settings).await).await
}

/// The topics that a `finish` has opened since the survey.
pub(super) async fn opened(target: &mut Cluster, options: &Options, survey: &Survey) -> Result<BTreeSet<String>> {
    let copies = target.topics(&options.selection).await?.into_values();
    Ok(copies.filter(|copy| survey.follows(&copy.name) && origin(copy).is_none()).map(|copy| copy.name).collect())
}

/// Takes the mark off after the opening, and undoes the turns of other commands just before it. Returns the groups that are in use.
/// `target` must have the id [`FINISH_CLIENT_ID`]. The user knows that the `ignored` groups have got no offsets.
pub(super) async fn restore_final(
    target: &mut Cluster,
    finals: &Groups,
    ignored: &[String],
    survey: &Survey,
) -> Result<Vec<String>> {
    let present = target.retry(async |target| target.groups(Pending::Ignore).await).await?;
    let mut gone = lacking(&present, finals, survey);
    keep_offsets(&mut gone, |_, _, (_, metadata)| metadata.starts_with(MARK));
    let mut in_use = remove(target, &gone, finals, &present).await?;
    // A group's consumers may have begun, so the brokers replace only offsets with the mark. Those of share groups have none.
    let own = |id: &str, at: &TopicPartition| present.get(id).and_then(|group| group.offset(at));
    let (mut copied, mut spoilt) = (finals.clone(), finals.clone());
    keep_offsets(&mut copied, |id, at, _| {
        !finals[id].is_share && own(id, at).is_some_and(|(_, metadata)| metadata.starts_with(MARK))
    });
    in_use.extend(target.set_offsets(&copied).await?);
    keep_offsets(&mut spoilt, |id, at, (last, _)| {
        own(id, at).is_none_or(|(own, _)| finals[id].is_share && (!present[id].is_share || own < last))
    });
    spoilt.retain(|id, _| !ignored.contains(id));
    let lost =
        some_of(spoilt.iter().flat_map(|(id, it)| it.places().map(move |(at, offset)| format!("{offset} of {id} in {at}"))));
    if lost.is_empty() {
        return Ok(in_use);
    }
    Err(format!("another client has deleted or lowered these offsets: {lost}; set them with `ottla group reset`").into())
}

/// Removes the copied offsets that the source lacks. Returns the groups that are in use.
pub(super) async fn remove_gone(target: &mut Cluster, originals: &Groups, survey: &Survey) -> Result<Vec<String>> {
    let present = target.retry(async |target| target.groups(Pending::Ignore).await).await?;
    let mut gone = lacking(&present, originals, survey);
    // Share groups have no metadata, and earlier releases set no mark.
    let unmarked: BTreeSet<&str> =
        survey.followed.iter().filter(|it| !keeps_id(&it.copy)).map(|it| it.copy.name.as_str()).collect();
    keep_offsets(&mut gone, |id, at, (_, metadata)| {
        metadata.starts_with(MARK) || (!present[id].has_members && (present[id].is_share || unmarked.contains(at.topic.as_str())))
    });
    target.during(survey.copies(), async |it| remove(it, &gone, originals, &present).await).await
}

/// The offsets in the followed topics that only Ottla has.
fn lacking(present: &Groups, originals: &Groups, survey: &Survey) -> Groups {
    let mut lacking = present.clone();
    keep_offsets(&mut lacking, |id, at, _| {
        let original = originals.get(id).filter(|original| original.is_share == present[id].is_share);
        survey.follows(&at.topic)
            && original.is_none_or(|original| original.offset(at).is_none())
            && !Mutant::DeletedGroupStays.is_on()
    });
    lacking
}

/// A share group loses its offsets in all partitions of a topic, so the caller sets the others afterwards.
async fn remove(target: &mut Cluster, gone: &Groups, originals: &Groups, present: &Groups) -> Result<Vec<String>> {
    let mut in_use = Vec::new();
    for (id, group) in gone {
        let partitions: BTreeSet<TopicPartition> = group.places().map(|(at, _)| at).collect();
        let is_deleted = originals.get(id).is_none_or(|original| original.is_share != group.is_share);
        // After the opening, a consumer may give the group an offset of its own at any time.
        let is_closed = target.client.id() != FINISH_CLIENT_ID;
        let outcome = if is_deleted && is_closed && group.offsets == present[id].offsets {
            target.client.delete_group_async(id).await
        } else if group.is_share {
            let topics = partitions.iter().map(|at| at.topic.clone()).collect();
            target.client.delete_share_offsets_async(id, &topics).await.and_then(|all| all.into_values().collect())
        } else {
            target.client.delete_offsets_async(id, &partitions).await.and_then(|all| all.into_values().collect())
        };
        match outcome {
            Ok(()) => {
                let places = some_of(group.places().map(|(at, offset)| format!("{offset} in {at}")));
                warn(format!("group {id} loses offsets in Ottla, because the source lacks them: {places}"));
            }
            Err(failure) if failure.is(ErrorCode::GroupIdNotFound) => {}
            Err(failure) if failure.is(ErrorCode::GroupSubscribedToTopic) || IN_USE.iter().any(|code| failure.is(*code)) => {
                in_use.push(id.clone());
            }
            Err(failure) => return Err(explain_refusal(failure.into(), id)),
        }
    }
    Ok(in_use)
}
