//! [`Fallback`]: checks the authors of jobs on brokers that can't be asked about another user, such as Apache Kafka's.
//!
//! The server applies the rules of Kafka's authorizer to a copy of the ACLs, if its own user may describe the cluster. A copy
//! shows neither `super.users` nor `allow.everyone.if.no.acl.found`. So a job stores its [`Basis`]: how the copy explained the
//! author's rights when the brokers granted them.
//!
//! Where the copy does not allow a job, the brokers decide, if the server has a login of the author in its memory.

use super::{Asker, Claim, Verdict};
use crate::error::Code;
use crate::threads::lock;
use crate::user::User;
use ottla_client::protocol::ErrorCode;
use ottla_client::{Client, Failure};
use ottla_core::api::rights::Right;
use ottla_core::security::{AclFilter, Acls, Identity, Operation, Proof, Requester, ResourceType, SecuritySettings};
use serde::{Deserialize, Serialize};
use slog::warn;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, ToSocketAddrs, UdpSocket};
use std::sync::{Arc, Mutex};

const REMEDY: &str = "Allow the server's own user Describe on the cluster.";

/// How a copy of the ACLs and users explained the rights of a job's author. The command topic stores it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Basis {
    grant: Grant,
    /// The author had a SCRAM credential. Other users are in the brokers' settings, which the copy lacks.
    is_scram: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Grant {
    /// ACLs allowed all.
    Acls,
    /// A topic had no ACL, so the brokers allow such topics to everyone.
    NoAcl,
    /// The ACLs did not allow it, so the author is a super user.
    Other,
    /// The server had no copy.
    Login,
}

impl Basis {
    pub const LOGIN: Basis = Basis { grant: Grant::Login, is_scram: false };
}

#[derive(Default)]
pub struct Fallback {
    /// The newest login of each author.
    logins: Mutex<BTreeMap<String, Option<Arc<User>>>>,
    /// For jobs that have stored no basis: the one that this process has seen. `None` after a warning that there is none.
    seen: Mutex<BTreeMap<Claim, Option<Basis>>>,
    /// The authors that have got a job since the last check.
    admitted: Mutex<BTreeSet<String>>,
}

struct AclCopy {
    acls: Acls,
    scram_users: BTreeSet<String>,
    /// This server's address, for ACLs that name a host.
    address: Option<IpAddr>,
}

impl Fallback {
    /// The basis of a claim that the brokers have just granted, and a warning for the user.
    pub fn admit(&self, asker: &Asker, user: &Arc<User>, claim: &Claim) -> Result<(Basis, Option<String>), Failure> {
        let copy = asker.own.ask(|client| AclCopy::read(asker, client))?;
        lock(&self.admitted).insert(claim.author.clone());
        lock(&self.logins).insert(claim.author.clone(), Some(user.clone()));
        let warning = format!(
            "The server needs your login to check your rights. So after a restart or a takeover, the {} pauses until you log in. {REMEDY}",
            claim.job
        );
        Ok(copy.map_or((Basis::LOGIN, Some(warning)), |copy| (copy.basis(claim), None)))
    }

    pub fn meet(&self, user: &Arc<User>) {
        let mut logins = lock(&self.logins);
        if let Some(login) = user.name.as_ref().and_then(|name| logins.get_mut(name)) {
            *login = Some(user.clone());
        }
    }

    pub fn keep_only(&self, claims: &BTreeSet<Claim>) {
        let admitted = std::mem::take(&mut *lock(&self.admitted));
        lock(&self.logins).retain(|name, _| admitted.contains(name) || claims.iter().any(|claim| claim.author == *name));
        lock(&self.seen).retain(|claim, _| claims.contains(claim));
    }

    pub fn judge(&self, asker: &Asker, client: &mut Client, claims: &[Claim]) -> Result<Vec<Verdict>, Failure> {
        let copy = AclCopy::read(asker, client)?;
        let judge = |claim: &Claim| {
            lock(&self.logins).entry(claim.author.clone()).or_default();
            let basis = claim.basis.or_else(|| self.basis_seen(asker, copy.as_ref(), claim));
            self.decide(copy.as_ref(), claim, basis)
        };
        Ok(claims.iter().map(judge).collect())
    }

    fn decide(&self, copy: Option<&AclCopy>, claim: &Claim, basis: Option<Basis>) -> Verdict {
        match copy.zip(basis).map(|(copy, basis)| (copy.verdict(claim, basis), basis.grant)) {
            Some((Verdict::Allowed, Grant::Acls | Grant::NoAcl | Grant::Login)) => Verdict::Allowed,
            Some((verdict, Grant::Acls | Grant::NoAcl | Grant::Other)) => self.by_login(claim).unwrap_or(verdict),
            // The author may be a super user, so the copy alone denies nothing.
            Some((_, Grant::Login)) => self.by_login(claim).unwrap_or_else(|| claim.unknown("it waits for that user to log in.")),
            None if basis.is_none() => self.by_login(claim).unwrap_or(Verdict::Allowed),
            None => self.by_login(claim).unwrap_or_else(|| claim.unknown(format!("it waits for that user to log in. {REMEDY}"))),
        }
    }

    /// Without a stored basis, an author whom no ACL allows may be a super user. So the job runs.
    fn basis_seen(&self, asker: &Asker, copy: Option<&AclCopy>, claim: &Claim) -> Option<Basis> {
        let mut seen = lock(&self.seen);
        let known = seen.get(claim).copied();
        let now = || copy.map(|copy| copy.basis(claim)).filter(|basis| basis.grant == Grant::Acls);
        let basis = known.flatten().or_else(now);
        if known.is_none() && basis.is_none() {
            warn!(asker.log, "the server can check the author of an older {} only while it has that user's login; {}",
                claim.job, asker.renewal; "author" => &claim.author);
        }
        seen.insert(claim.clone(), basis);
        basis
    }

    /// `None` without a login that the brokers still accept.
    fn by_login(&self, claim: &Claim) -> Option<Verdict> {
        let user = lock(&self.logins).get(&claim.author)?.clone()?;
        for right in &claim.rights {
            match user.require(right.0, [&right.1]) {
                Ok(()) => {}
                Err(error) if error.code == Code::TopicDenied => return Some(claim.verdict(false, Some(right))),
                Err(error) if error.code == Code::Unauthorized => {
                    lock(&self.logins).get_mut(&claim.author)?.take_if(|known| Arc::ptr_eq(known, &user));
                    return None;
                }
                Err(error) => return Some(claim.unknown(error)),
            }
        }
        Some(Verdict::Allowed)
    }
}

impl AclCopy {
    /// `None` if the server's user may not read the ACLs.
    fn read(asker: &Asker, client: &mut Client) -> Result<Option<AclCopy>, Failure> {
        let kinds = [ResourceType::Topic, ResourceType::User];
        let mut acls = Acls::default();
        match client.acls(&[AclFilter::default()]) {
            Ok(all) => all.iter().filter(|acl| kinds.contains(&acl.resource_type)).for_each(|acl| _ = acls.add(acl)),
            Err(failure) if failure.is(ErrorCode::SecurityDisabled) => {}
            Err(failure) if failure.is(ErrorCode::ClusterAuthorizationFailed) => return Ok(None),
            Err(failure) => return Err(failure),
        }
        let address = asker.own.bootstrap.iter().find_map(|broker| own_address(broker));
        Ok(Some(AclCopy { acls, scram_users: client.users()?.into_keys().collect(), address }))
    }

    fn basis(&self, claim: &Claim) -> Basis {
        let grant = [Grant::Acls, Grant::NoAcl].into_iter().find(|grant| self.lacks(claim, *grant).is_none());
        Basis { grant: grant.unwrap_or(Grant::Other), is_scram: self.scram_users.contains(&claim.author) }
    }

    fn verdict(&self, claim: &Claim, basis: Basis) -> Verdict {
        let is_unknown = basis.is_scram && !self.scram_users.contains(&claim.author);
        claim.verdict(is_unknown, self.lacks(claim, basis.grant).filter(|_| basis.grant != Grant::Other))
    }

    fn lacks<'a>(&self, claim: &'a Claim, grant: Grant) -> Option<&'a Right> {
        let settings = SecuritySettings { has_authorizer: true, allows_without_acl: grant == Grant::NoAcl, ..Default::default() };
        let identity = Identity::user(&claim.author, Proof::Sasl);
        let requester = Requester::new(Arc::new(settings), &self.acls, Some(&identity), self.address);
        let may = |operation, topic: &str| requester.decide(&self.acls, operation, ResourceType::Topic, topic).is_allowed();
        claim.rights.iter().find(|(operation, topic)| !may(*operation, topic) || !may(Operation::Describe, topic))
    }
}

/// The address from which this machine reaches a broker. It sends nothing.
fn own_address(broker: &str) -> Option<IpAddr> {
    let broker = broker.to_socket_addrs().ok()?.next()?;
    let socket = UdpSocket::bind(if broker.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).ok()?;
    socket.connect(broker).and_then(|()| socket.local_addr()).ok().map(|address| address.ip())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::security::{Acl, PatternType, Permission};

    fn copy(rules: &[(Permission, &str, &str)], scram_users: &[&str]) -> AclCopy {
        let mut acls = Acls::default();
        for (permission, user, host) in rules {
            acls.add(&Acl {
                resource_type: ResourceType::Topic,
                pattern: PatternType::Literal,
                operation: Operation::Read,
                permission: *permission,
                name: "pay".into(),
                principal: format!("User:{user}"),
                host: (*host).into(),
            });
        }
        AclCopy { acls, scram_users: scram_users.iter().map(ToString::to_string).collect(), address: Some([10, 0, 0, 1].into()) }
    }

    #[test]
    fn a_copy_judges_an_author_by_the_rules_that_explained_the_rights() {
        use Permission::{Allow, Deny};
        let claim = Claim { job: "query", author: "ann".into(), basis: None, rights: vec![(Operation::Read, "pay".into())] };
        let (own, other) = ((Allow, "ann", "10.0.0.1"), (Allow, "bob", "*"));
        let (deleted, lost) = (claim.verdict(true, None), claim.verdict(false, claim.rights.first()));
        for (first, grant, later, users, expected) in [
            (&[own][..], Grant::Acls, &[own, other][..], &["ann"][..], Verdict::Allowed),
            (&[own], Grant::Acls, &[], &["ann"], lost.clone()),
            (&[own], Grant::Acls, &[own, (Deny, "*", "*")], &["ann"], lost.clone()),
            (&[own], Grant::Acls, &[own], &[], deleted.clone()),
            (&[], Grant::NoAcl, &[], &["ann"], Verdict::Allowed),
            (&[], Grant::NoAcl, &[other], &["ann"], lost),
            (&[other], Grant::Other, &[other], &["ann"], Verdict::Allowed),
            (&[other], Grant::Other, &[other], &[], deleted),
        ] {
            let basis = copy(first, &["ann"]).basis(&claim);
            assert_eq!((basis.grant, copy(later, users).verdict(&claim, basis)), (grant, expected));
        }
    }

    #[test]
    fn the_basis_of_a_query_opens_no_other_topic_and_a_copy_alone_denies_no_super_user() {
        let decide = |copy: &AclCopy, claim: &Claim| Fallback::default().decide(Some(copy), claim, claim.basis);
        let [foreign, own] = ["bob", "ann"].map(|user| copy(&[(Permission::Allow, user, "*")], &["ann"]));
        for grant in [Grant::Acls, Grant::NoAcl, Grant::Other] {
            let basis = Some(Basis { grant, is_scram: true });
            let claim = Claim { job: "query", author: "ann".into(), basis, rights: vec![(Operation::Write, "out".into())] }
                .to_use(Operation::Read, "pay".into());
            assert_eq!(decide(&own, &claim), Verdict::Allowed);
            for copy in [&foreign, &copy(&[], &["ann"])] {
                assert_eq!(decide(copy, &claim), claim.unknown("it waits for that user to log in."), "{grant:?}");
            }
        }
    }
}
