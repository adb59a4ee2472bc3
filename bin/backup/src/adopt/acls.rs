//! Keeps Ottla's ACLs like those of the source, as far as `acl_rules` allows.
//!
//! Ottla may have ACLs of its own, so `ottla adopt` removes only those that it has seen at the source. It misses one that is revoked
//! while it does not run. So each copy has the checksum of Ottla's own rights from the beginning, and `finish` asks if they differ now.

use super::acl_rules::{Stage, Verdict, covers, is_portable};
use super::survey::{Clusters, Survey, or_nothing, origin};
use crate::access::{EDITS_PER_REQUEST, acl_row};
use crate::cluster::Cluster;
use crate::error::{Result, some_of};
use crate::mutant::Mutant;
use crate::origin::Origin;
use crate::progress::warn;
use crate::topics::{Selection, Topic};
use bytes::Bytes;
use ottla_core::security::{Acl, AclFilter, Permission};
use std::collections::BTreeSet;

/// The options with which the user decides about ACLs.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(super) struct AclChoice {
    /// Where the command asks about an ACL, leave Ottla as it is.
    #[arg(long)]
    keep_own_acls: bool,
    /// Where the command asks about an ACL that only the source has, add it.
    #[arg(long)]
    add_all_acls: bool,
}

impl AclChoice {
    /// Without the source, nobody knows which rights it has revoked. Fails if the user has to decide about some.
    pub(super) async fn require_decided(self, target: &mut Cluster, copies: BTreeSet<String>) -> Result<()> {
        if self.keep_own_acls {
            return Ok(());
        }
        let present = target.acls().await?.unwrap_or_default();
        let others = target.topics(&Selection::default()).await?.into_keys().filter(|name| !copies.contains(name)).collect();
        let stage = Stage { followed: copies, open: others, ..Stage::default() };
        let doubted: Vec<&Acl> = present.iter().filter(|acl| stage.of_further(acl, false) == Verdict::Ask).collect();
        if doubted.is_empty() {
            return Ok(());
        }
        doubted.into_iter().for_each(|acl| warn(format!("Ottla has this ACL: {acl}")));
        Err("the source may have revoked or denied the rights above; correct them with `ottla acl`, and confirm the rest with --keep-own-acls".into())
    }
}

/// The ACLs of both clusters. All sets are empty if one has no authorizer.
#[derive(Debug, Default)]
pub(super) struct Acls {
    /// `None` if the source hides them.
    originals: Option<BTreeSet<Acl>>,
    /// Only the source has them.
    missing: BTreeSet<Acl>,
    /// Only Ottla has them.
    further: BTreeSet<Acl>,
    stage: Stage,
}

/// The checksum of Ottla's own rights when the adoption of this copy began. `None` if it knew of none.
pub(super) fn own_at_first(copy: &Topic) -> Option<&str> {
    if let Origin::Adoption { own_acls, .. } = copy.origin()? { own_acls } else { None }
}

impl Clusters {
    /// Retries.
    pub(super) async fn acls(&mut self, survey: &Survey) -> Result<Acls> {
        // In this order, an ACL that another command copies meanwhile does not look like Ottla's own.
        let present = self.target.acls().await?;
        let originals = match or_nothing("ACLs", self.source.acls().await.map(Some))? {
            Some(None) => return Ok(Acls::default()),
            shown => shown.flatten(),
        };
        let shown = originals.clone().unwrap_or_default();
        let Some(present) = present else {
            // This only warns.
            return self.target.during(survey.copies(), async |it| it.add_acls(&shown).await).await.map(|()| Acls::default());
        };
        let stage = if shown == present { Stage::default() } else { self.stage(survey).await? };
        Ok(Acls { missing: &shown - &present, further: &present - &shown, originals, stage })
    }

    /// It lists the topics after the ACLs, because a user may delete both together.
    async fn stage(&mut self, survey: &Survey) -> Result<Stage> {
        let listed = self.source.client.persist_async(async |client| client.metadata_async(None).await).await?.topics;
        let originals: BTreeSet<String> = listed.iter().map(|topic| topic.topic_id.to_string()).collect();
        let mut stage = Stage { followed: survey.copies().map(|copy| copy.name.clone()).collect(), ..Stage::default() };
        for (name, topic) in self.target.topics(&Selection::default()).await? {
            if origin(&topic).is_some_and(|(id, _)| !originals.contains(id)) {
                stage.stopped.insert(name);
            } else if topic.import().is_none() && !survey.follows(&name) {
                // The source may have deleted a topic that has moved, and every other sign of it.
                stage.is_later |= originals.contains(&topic.id) || ottla_client::internal::topic(&name).is_none();
                stage.open.insert(name);
            }
        }
        // A standby has no clients of its own.
        stage.is_later &= !survey.copies().any(|copy| matches!(copy.origin(), Some(Origin::Adoption { is_standby: true, .. })));
        Ok(stage)
    }

    /// Adds the missing ACLs, and removes those of `seen` that the source has revoked. Keeps `seen` for the next call.
    pub(super) async fn copy_acls(&mut self, survey: &Survey, seen: &mut BTreeSet<Acl>, choice: AclChoice) -> Result<()> {
        if survey.followed.is_empty() {
            return Ok(());
        }
        let Acls { originals: Some(originals), mut missing, further, stage } = self.acls(survey).await? else { return Ok(()) };
        missing.retain(|acl| match stage.of_missing(acl) {
            Verdict::Follow => true,
            Verdict::Ask => choice.add_all_acls && is_portable(acl),
            Verdict::Leave => false,
        });
        let mut revoked: Vec<&Acl> =
            further.iter().filter(|acl| stage.of_further(acl, seen.contains(acl)) == Verdict::Follow).collect();
        // In the other order, a user would have more rights for a moment.
        revoked.sort_by_key(|acl| acl.permission == Permission::Deny);
        for acl in missing.iter().filter(|acl| covers(acl, &stage.open)) {
            warn(format!("this ACL of the source also applies to topics that are open in Ottla: {acl}"));
        }
        for acl in further.intersection(seen).filter(|acl| stage.of_further(acl, true) == Verdict::Ask) {
            warn(format!("the source has revoked this ACL, but Ottla keeps it for the topics that have moved: {acl}"));
        }
        // A request that fails may have had its effect.
        seen.extend(originals.iter().cloned());
        let change = async |target: &mut Cluster| {
            if !missing.is_empty() {
                target.add_acls(&missing).await?;
            }
            for acls in revoked.chunks(EDITS_PER_REQUEST / 10) {
                target.client.delete_acls_async(&acls.iter().copied().cloned().map(filter_of).collect::<Vec<_>>()).await?;
            }
            Ok(())
        };
        self.target.during(survey.copies(), change).await?;
        *seen = originals;
        Ok(())
    }

    /// Tells the user early that `finish` would ask.
    pub(super) async fn warn_of_acls(&mut self, survey: &Survey) {
        if let Ok(acls) = self.acls(survey).await
            && let Err(error) = acls.require_no_question(survey)
        {
            warn(format!("`ottla adopt finish` would refuse: {error}"));
        }
    }
}

impl Acls {
    /// The checksum of the rights that only Ottla gives. `None` if there are none.
    fn checksum(&self) -> Option<String> {
        let rights = self.further.iter().filter(|acl| acl.permission == Permission::Allow);
        let rows: Vec<Bytes> = rights.flat_map(acl_row).map(|word| format!("{}:{word}", word.len()).into()).collect();
        (!rows.is_empty()).then(|| format!("{:x}", ottla_store::checksum(&rows)))
    }

    /// The same before the first copy, unless an earlier adoption may have left them.
    pub(super) fn own(&self) -> Option<String> {
        self.checksum().filter(|_| !self.stage.is_later)
    }

    /// Fails if Ottla lacks an ACL that the command has copied, or if the user has to decide about one. Names the other differences.
    pub(super) fn require_copied(&self, survey: &Survey, choice: AclChoice) -> Result<()> {
        let lacking = some_of(self.missing.iter().filter(|acl| self.stage.of_missing(acl) == Verdict::Follow));
        if !lacking.is_empty() {
            return Err(format!("ACLs have changed while the command ran, and Ottla lacks these: {lacking}").into());
        }
        if !choice.keep_own_acls && !Mutant::RevokedAclStays.is_on() {
            self.require_no_question(survey)?;
        }
        self.missing.iter().for_each(|acl| warn(format!("only the source has this ACL: {acl}")));
        if !self.further.is_empty() {
            warn(format!("Ottla keeps ACLs that the source lacks: {}", some_of(&self.further)));
        }
        Ok(())
    }

    /// Fails if a standby can't follow an ACL by itself.
    pub(super) fn require_followed(&self, own: &BTreeSet<Acl>) -> Result<()> {
        let further = self.further.difference(own).filter(|acl| self.stage.of_further(acl, true) == Verdict::Ask);
        let missing = self.missing.iter().filter(|acl| is_portable(acl) && self.stage.of_missing(acl) == Verdict::Ask);
        let open = some_of(further.chain(missing));
        if open.is_empty() {
            return Ok(());
        }
        Err(format!("these ACLs differ from the source's, and may apply to the standby's own topics; correct them with `ottla acl`: {open}").into())
    }

    fn require_no_question(&self, survey: &Survey) -> Result<()> {
        // If all copies have new ids, an earlier adoption has had the old ones.
        let (checksum, is_first) = (self.checksum(), survey.followed.iter().any(|pair| pair.copy.id == pair.original.id));
        let are_own = is_first && survey.copies().all(|copy| own_at_first(copy) == checksum.as_deref());
        let further = self.further.iter().filter(|acl| !are_own && self.stage.of_further(acl, false) == Verdict::Ask);
        let missing = self.missing.iter().filter(|acl| self.stage.of_missing(acl) == Verdict::Ask);
        let lines = further.map(|acl| format!("only Ottla has this ACL: {acl}")).chain(missing.map(|acl| {
            format!(
                "only the source has this ACL: {acl}{}",
                if is_portable(acl) { "" } else { "; its host is no IP address, so it can't come along" }
            )
        }));
        let lines: Vec<String> = lines.collect();
        if lines.is_empty() {
            return Ok(());
        }
        lines.into_iter().for_each(warn);
        Err("the ACLs above differ, and one cluster may have revoked them; correct them with `ottla acl`, take those of the source \
             with --add-all-acls, or leave Ottla as it is with --keep-own-acls"
            .into())
    }
}

/// The filter that selects only this ACL.
fn filter_of(Acl { resource_type, pattern, name, principal, host, operation, permission }: Acl) -> AclFilter {
    AclFilter {
        resource_type: Some(resource_type),
        pattern: Some(pattern),
        name: Some(name),
        is_match: false,
        principal: Some(principal),
        host: Some(host),
        operation: Some(operation),
        permission: Some(permission),
    }
}
