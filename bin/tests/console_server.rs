//! The console's listener: its bounds, and its protection against other sites.

use crate::broker::Broker;

#[test]
fn a_cluster_without_security_needs_no_login() {
    let (_broker, http) = Broker::with_console("console-me", "");
    let me = http.get("/api/me").ok();
    assert_eq!((&me["principal"], &me["login"], &me["broker"]), (&"User:ANONYMOUS".into(), &false.into(), &1.into()));
    assert!(me["cluster_operations"].as_array().is_some_and(|all| all.contains(&"DESCRIBE".into())), "{me}");
}
