//! Short forms of ACLs and edits for tests.

use super::{
    AccessEdit, Acl, DelegationToken, Operation, PatternType, Permission, QuotaEntity, QuotaKind, QuotaName, QuotaValue,
    ResourceType, ScramCredential, ScramMechanism,
};

/// `allow User:alice read topic orders [HOST]`. A `+` behind the name makes it a prefix.
pub fn acl(line: &str) -> Acl {
    let words: Vec<&str> = line.split(' ').collect();
    let prefix = words[4].strip_suffix('+');
    Acl {
        permission: Permission::of_name(words[0]).expect(line),
        principal: words[1].into(),
        operation: Operation::of_name(words[2]).expect(line),
        resource_type: ResourceType::of_name(words[3]).expect(line),
        pattern: if prefix.is_some() { PatternType::Prefixed } else { PatternType::Literal },
        name: prefix.unwrap_or(words[4]).into(),
        host: words.get(5).copied().unwrap_or("*").into(),
    }
}

/// An edit of each kind. They leave one entry in each part.
pub fn each_edit() -> Vec<AccessEdit> {
    let (id, owner, requester) = ("token".to_owned(), "User:alice".to_owned(), "User:root".to_owned());
    let renewers = vec!["User:bob".to_owned()];
    let entity = QuotaEntity { user: QuotaName::Named("alice".into()), client_id: QuotaName::Default, ip: QuotaName::Absent };
    let credential = ScramCredential::new(ScramMechanism::Sha256, b"salted", b"salt", 4096);
    vec![
        AccessEdit::AddAcl(acl("allow User:alice read topic ord+ 10.0.0.1")),
        AccessEdit::RemoveAcl(acl("deny User:bob all group *")),
        AccessEdit::SetCredential("alice".into(), ScramMechanism::Sha256, Some(credential)),
        AccessEdit::AddToken(DelegationToken { id, owner, requester, renewers, issued_ms: 1, expiry_ms: 2, max_ms: 4 }),
        AccessEdit::ExpireToken("token".into(), Some(3)),
        AccessEdit::SetQuota(entity, QuotaKind::Fetch, QuotaValue::new(1024.0)),
    ]
}
