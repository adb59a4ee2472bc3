//! [`Acls`]: all ACLs of a cluster, indexed by resource and then by principal. A look-up does not visit the ACLs of other
//! resources or principals.
//!
//! This index only finds ACLs. [`super::Requester`] decides whether they allow an operation.
//!
//! Invariant: the index of ACLs contains no empty map or set.

use super::acl::{Acl, AclFilter, PatternType, ResourceType, WILDCARD};
use crate::sorted::{SortedMap, SortedSet};
use core::ops::Bound;

/// The ACLs of one name or prefix, by principal.
pub(super) type ByPrincipal = SortedMap<String, SortedSet<Acl>>;

/// A set of ACLs.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Acls(SortedMap<(ResourceType, PatternType), SortedMap<String, ByPrincipal>>);

impl Acls {
    /// Adds an ACL. Returns whether it is new.
    pub fn add(&mut self, acl: &Acl) -> bool {
        let of_name = self.0.entry((acl.resource_type, acl.pattern)).or_default().entry(acl.name.clone()).or_default();
        of_name.entry(acl.principal.clone()).or_default().insert(acl.clone())
    }

    /// Removes an ACL. Returns whether it was there.
    pub fn remove(&mut self, acl: &Acl) -> bool {
        let kind = (acl.resource_type, acl.pattern);
        let Some(names) = self.0.get_mut(&kind) else { return false };
        let Some(principals) = names.get_mut(&acl.name) else { return false };
        let Some(acls) = principals.get_mut(&acl.principal) else { return false };
        let was_there = acls.remove(acl);
        if acls.is_empty() {
            principals.remove(&acl.principal);
        }
        if principals.is_empty() {
            names.remove(&acl.name);
        }
        if names.is_empty() {
            self.0.remove(&kind);
        }
        was_there
    }

    /// Whether it has this ACL.
    #[must_use]
    pub fn has(&self, acl: &Acl) -> bool {
        self.named(acl.resource_type, acl.pattern, &acl.name)
            .and_then(|all| all.get(&acl.principal))
            .is_some_and(|all| all.contains(acl))
    }

    /// All ACLs, ascending.
    pub fn iter(&self) -> impl Iterator<Item = &Acl> {
        self.0.values().flat_map(SortedMap::values).flat_map(SortedMap::values).flatten()
    }

    /// The ACLs that a filter selects. A filter with a name visits only the ACLs that it may select.
    #[must_use]
    pub fn select(&self, filter: &AclFilter) -> Vec<&Acl> {
        let Some(name) = &filter.name else { return self.iter().filter(|acl| filter.matches(acl)).collect() };
        let mut places = Vec::new();
        for kind in ResourceType::ALL {
            if filter.is_match {
                places.extend(self.covering(*kind, name));
            } else {
                places.extend(PatternType::ALL.iter().filter_map(|pattern| self.named(*kind, *pattern, name)));
            }
        }
        places.into_iter().flat_map(SortedMap::values).flatten().filter(|acl| filter.matches(acl)).collect()
    }

    /// The names or prefixes of one kind, from `first` on.
    pub(super) fn names_from(
        &self,
        kind: ResourceType,
        pattern: PatternType,
        first: &str,
    ) -> impl Iterator<Item = (&String, &ByPrincipal)> {
        let range = (Bound::Included(first), Bound::Unbounded);
        self.0.get(&(kind, pattern)).map(|names| names.range::<str, _>(range)).into_iter().flatten()
    }

    /// The ACLs that apply to a resource: those of its name, of its prefixes from the longest on, and of the wildcard.
    pub(super) fn covering(&self, kind: ResourceType, name: &str) -> Vec<&ByPrincipal> {
        let mut found = Vec::from_iter(self.named(kind, PatternType::Literal, name));
        if let Some(prefixes) = self.0.get(&(kind, PatternType::Prefixed)) {
            let mut end = Bound::Included(name);
            while let Some((prefix, acls)) = prefixes.range::<str, _>((Bound::Unbounded, end)).next_back() {
                if name.starts_with(prefix) {
                    found.push(acls);
                    end = Bound::Excluded(prefix);
                } else {
                    // No longer part of the name than the one that both share is a prefix here.
                    let shared = name.bytes().zip(prefix.bytes()).take_while(|(one, other)| one == other).count();
                    end = Bound::Included(&name[..name.floor_char_boundary(shared)]);
                }
            }
        }
        found.extend(self.named(kind, PatternType::Literal, WILDCARD).filter(|_| name != WILDCARD));
        found
    }

    fn named(&self, kind: ResourceType, pattern: PatternType, name: &str) -> Option<&ByPrincipal> {
        self.0.get(&(kind, pattern))?.get(name)
    }
}
