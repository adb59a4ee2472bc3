//! Tests of the authorizer's decisions.

use super::*;
use crate::security::testing::acl;
use crate::security::{AclFilter, Proof};
use Operation::{Describe, Read, Write};
use proptest::prelude::*;

fn acls(lines: &[&str]) -> Acls {
    let mut acls = Acls::default();
    lines.iter().for_each(|line| _ = acls.add(&acl(line)));
    acls
}

fn alice(acls: &Acls, allows_without_acl: bool) -> Requester {
    let identity = Identity { groups: vec!["Group:sales".into()], ..Identity::user("alice", Proof::Sasl) };
    let settings = SecuritySettings { allows_without_acl, super_users: vec!["User:root".into()], ..Default::default() };
    Requester::new(Arc::new(settings), acls, Some(&identity), "::ffff:10.0.0.1".parse().ok())
}

fn may(lines: &[&str], operation: Operation) -> bool {
    let acls = acls(lines);
    alice(&acls, false).decide(&acls, operation, ResourceType::Topic, "orders").is_allowed()
}

#[test]
fn an_acl_names_a_resource_by_name_prefix_or_wildcard() {
    for (name, is_allowed) in [("orders", true), ("ord+", true), ("orders+", true), ("*", true), ("ord", false), ("*+", false)] {
        assert_eq!(may(&[&format!("allow User:alice read topic {name}")], Read), is_allowed, "{name}");
    }
    assert!(!may(&["allow User:alice read group orders"], Read));
}

#[test]
fn a_deny_wins_and_only_an_allow_implies_describe() {
    assert!(!may(&["allow User:alice all topic orders", "deny User:* read topic o+"], Read));
    assert!(may(&["allow User:alice all topic orders", "deny User:* read topic o+"], Describe));
    assert!(!may(&["allow User:alice read topic *", "allow User:alice describe topic *"], Operation::DescribeConfigs));
    assert!(may(&["allow User:alice write topic orders"], Describe) && !may(&["allow User:alice describe topic orders"], Read));
}

#[test]
fn an_acl_with_a_host_applies_to_that_address_only() {
    assert!(may(&["allow User:alice read topic orders 10.0.0.1"], Read));
    assert!(!may(&["allow User:alice read topic orders 10.0.0.2"], Read));
    assert!(!may(&["allow User:alice read topic orders", "deny User:alice read topic * 0:0:0:0:0:ffff:a00:1"], Read));
}

#[test]
fn everyone_is_allowed_only_on_resources_without_any_acl() {
    let acls = acls(&["allow User:bob describe topic ord+"]);
    let decide = |name| alice(&acls, true).decide(&acls, Write, ResourceType::Topic, name);
    assert_eq!((decide("orders"), decide("other")), (Decision::NoAclAllows, Decision::NoAclAtAll));
}

#[test]
fn users_and_groups_get_a_role_by_its_literal_name_only() {
    let rule = "allow Role:readers read topic orders";
    assert!(!may(&[rule], Read));
    assert!(may(&[rule, "allow User:alice all user Role:readers"], Read));
    assert!(may(&[rule, "allow Group:sales all user Role:readers"], Read));
    assert!(!may(&[rule, "allow Group:sales all user Role:readers", "deny User:alice all user Role:readers"], Read));
    for grant in ["all user *", "all user Role:+", "create_tokens user Role:readers"] {
        assert!(!may(&[rule, "allow User:bob all user Role:readers", &format!("allow User:alice {grant}")], Read), "{grant}");
    }
    assert!(!may(&[rule, "allow User:alice all user Role:a", "allow Role:a all user Role:readers"], Read), "roles have no roles");
}

#[test]
fn a_client_may_write_to_some_topic_unless_each_allow_is_denied() {
    let any = |lines: &[&str]| alice(&acls(lines), false).decide_any_topic(&acls(lines), Write).is_allowed();
    assert!(!any(&[]) && !any(&["allow User:alice read topic a", "allow User:bob write topic a"]));
    assert!(
        any(&["allow User:alice write topic a"]) && any(&["allow User:alice write topic *", "deny User:alice write topic a+"])
    );
    assert!(any(&["allow User:alice write topic a+", "deny User:alice write topic a"]));
    assert!(!any(&["allow User:alice write topic ab+", "allow User:alice write topic ac", "deny User:alice all topic a+"]));
}

proptest! {
    #[test]
    fn the_index_finds_the_acls_that_a_scan_finds(
        names in prop::collection::vec(("[aäö*]{1,3}", any::<bool>(), any::<bool>()), 0..20),
        asked in "[aäö*]{0,4}",
    ) {
        let (mut acls, mut expected) = (Acls::default(), crate::sorted::SortedSet::new());
        for (name, is_prefix, is_added) in names {
            let one = acl(&format!("allow User:a read topic {name}{}", if is_prefix { "+" } else { "" }));
            let changed = if is_added { (acls.add(&one), expected.insert(one)) } else { (acls.remove(&one), expected.remove(&one)) };
            prop_assert_eq!(changed.0, changed.1);
        }
        prop_assert!(acls.iter().eq(&expected));
        prop_assert_eq!(acls.covering(ResourceType::Topic, &asked).is_empty(), !expected.iter().any(|acl| acl.covers(&asked)));
        for is_match in [true, false] {
            let filter = AclFilter { name: Some(asked.clone()), is_match, ..Default::default() };
            let mut found = acls.select(&filter);
            found.sort();
            prop_assert_eq!(found, expected.iter().filter(|acl| filter.matches(acl)).collect::<Vec<_>>());
        }
    }
}
