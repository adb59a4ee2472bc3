//! Keeps Ottla's ACLs like those of the source.
//!
//! Ottla may have ACLs of its own, so `ottla adopt` removes only those that it has seen at the source. It misses one that is revoked
//! while it does not run. So each copy has the checksum of Ottla's own ACLs from the beginning, and `finish` refuses if they differ now.
//! The ACLs of a topic that has moved belong to Ottla.

use super::survey::{Clusters, Survey, or_nothing};
use crate::access::acl_row;
use crate::error::{Result, some_of};
use crate::mutant::Mutant;
use crate::origin::Origin;
use crate::progress::warn;
use crate::topics::Topic;
use bytes::Bytes;
use ottla_core::security::{Acl, AclFilter, PatternType, Permission, ResourceType};
use std::collections::BTreeSet;

/// The ACLs of both clusters. All sets are empty if the source shows no ACLs.
#[derive(Debug, Default)]
pub(super) struct Acls {
    originals: BTreeSet<Acl>,
    /// Only the source has them.
    missing: BTreeSet<Acl>,
    /// Only Ottla has them.
    further: BTreeSet<Acl>,
    /// Whether Ottla has an authorizer.
    are_checked: bool,
}

/// The checksum of Ottla's own ACLs when the adoption of this copy began. `None` if it had none.
pub(super) fn own_at_first(copy: &Topic) -> Option<&str> {
    if let Origin::Adoption { own_acls, .. } = copy.origin()? { own_acls } else { None }
}

/// The one topic that an ACL names.
fn topic_of(acl: &Acl) -> Option<&String> {
    (acl.resource_type == ResourceType::Topic && acl.pattern == PatternType::Literal).then_some(&acl.name)
}

impl Clusters {
    /// Retries.
    pub(super) async fn acls(&mut self, survey: &Survey) -> Result<Acls> {
        // In this order, an ACL that another command copies meanwhile does not look like Ottla's own.
        let present = self.target.acls().await?;
        let Some(originals) = or_nothing("ACLs", self.source.acls().await)? else { return Ok(Acls::default()) };
        let (are_checked, present) = (present.is_some(), present.unwrap_or_default());
        let names = originals.symmetric_difference(&present).filter_map(topic_of);
        let mut open = self.target.topics_among(names.filter(|name| are_checked && !survey.follows(name))).await?;
        open.retain(|_, topic| topic.import().is_none());
        let mut moved = self.source.topics_among(open.keys()).await?;
        moved.retain(|name, original| open[name].id == original.id);
        let only_in = |one: &BTreeSet<Acl>, other: &BTreeSet<Acl>| {
            one.difference(other).filter(|acl| topic_of(acl).is_none_or(|name| !moved.contains_key(name))).cloned().collect()
        };
        Ok(Acls { missing: only_in(&originals, &present), further: only_in(&present, &originals), originals, are_checked })
    }

    /// Adds the missing ACLs, and removes those of `seen` that the source has revoked. Keeps `seen` for the next call.
    pub(super) async fn copy_acls(&mut self, survey: &Survey, seen: &mut BTreeSet<Acl>) -> Result<()> {
        let Some(copy) = survey.copies().next() else { return Ok(()) };
        let Acls { originals, missing, further, .. } = self.acls(survey).await?;
        let revoked: Vec<AclFilter> = further.intersection(seen).cloned().map(filter_of).collect();
        // A request that fails may have had its effect.
        seen.extend(originals.iter().cloned());
        if !missing.is_empty() {
            self.target.during(Some(copy), async |target| target.add_acls(&missing).await).await?;
        }
        if !revoked.is_empty() {
            self.target.during(Some(copy), async |target| Ok(target.client.delete_acls_async(&revoked).await?)).await?;
        }
        *seen = originals;
        Ok(())
    }
}

impl Acls {
    fn further_rights(&self) -> impl Iterator<Item = &Acl> {
        self.further.iter().filter(|acl| acl.permission == Permission::Allow)
    }

    /// The checksum of the rights that only Ottla gives. `None` if there are none.
    pub(super) fn own(&self) -> Option<String> {
        let rows: Vec<Bytes> =
            self.further_rights().flat_map(acl_row).map(|word| format!("{}:{word}", word.len()).into()).collect();
        (!rows.is_empty()).then(|| format!("{:x}", ottla_store::checksum(&rows)))
    }

    /// Fails if Ottla lacks an ACL, or may give a right that the source has revoked. `keeps_own` allows the latter.
    pub(super) fn require_copied(&self, survey: &Survey, keeps_own: bool) -> Result<()> {
        if self.are_checked && !self.missing.is_empty() {
            return Err(
                format!("ACLs have changed while the command ran, and Ottla lacks these: {}", some_of(&self.missing)).into()
            );
        }
        let is_known = self.own().is_none_or(|own| survey.copies().all(|copy| own_at_first(copy) == Some(&own)));
        if !is_known && !keeps_own && !Mutant::RevokedAclStays.is_on() {
            self.further_rights().for_each(|acl| warn(format!("only Ottla has this ACL: {acl}")));
            return Err(
                "Ottla allows more than the source, which may have revoked those ACLs; remove them with `ottla acl remove`, or \
                        add --keep-own-acls if they are Ottla's own"
                    .into(),
            );
        }
        if !self.further.is_empty() {
            warn(format!("Ottla keeps ACLs that the source lacks: {}", some_of(&self.further)));
        }
        Ok(())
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
