//! The one ACL that comes and goes in the source, and its user.

use crate::ledger::{Fact, ORDERS};
use crate::simulation::{Simulation, Verdict};
use ottla_base::protocol::messages::alter_user_scram_credentials as alter_users;
use ottla_client::{Client, Failure, Target};
use ottla_core::security::{Acl, AclFilter, Operation, PatternType, Permission, ResourceType};
use std::ops::Range;

const USER: &str = "alice";

pub async fn create_user(client: &mut Client) {
    let (salt, salted_password) = (vec![1; 16].into(), vec![2; 32].into());
    let user = alter_users::request::Upsertions { name: USER.into(), mechanism: 1, iterations: 4_096, salt, salted_password };
    let request = alter_users::Request { deletions: Vec::new(), upsertions: vec![user] };
    assert_eq!(client.ask_async(Target::Any, &request).await.unwrap().results[0].error_code, 0);
}

pub async fn grant(client: &mut Client) -> Result<(), Failure> {
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern: PatternType::Literal,
        name: ORDERS.into(),
        principal: format!("User:{USER}"),
        host: "*".into(),
        operation: Operation::Read,
        permission: Permission::Allow,
    };
    client.create_acls_async(&[acl].into()).await
}

pub async fn revoke(client: &mut Client) -> Result<(), Failure> {
    client.delete_acls_async(&[AclFilter::default()]).await.map(drop)
}

/// The value of [`Fact::Right`] in a cluster.
pub async fn read(client: &mut Client) -> Option<i64> {
    client.acls_async(&[AclFilter::default()]).await.unwrap().first().map(|_| 1)
}

/// A restore adds the user and the ACL of a backup from this time. The cluster may have the ACL from an earlier one.
pub async fn check_restored(it: &Simulation, site: usize, time_us: &Range<u64>) -> Verdict {
    let client = &mut it.client(site);
    if read(client).await.is_none() && !it.ledger.borrow().possible(Fact::Right, time_us).contains(&None) {
        return Err("the cluster lacks the ACL".into());
    }
    client.users_async().await.unwrap().contains_key(USER).then_some(()).ok_or_else(|| "the cluster lacks the user".into())
}
