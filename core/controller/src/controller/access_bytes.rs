//! Encodes and decodes ACLs, credentials, tokens and quotas: in metadata records, in metadata snapshots, and in requests to the
//! controller.
//!
//! ACLs, credentials, tokens and quotas have the binary format below. Texts, lists and options are encoded as in metadata records
//! (`command.rs`). A *blob* is a list of bytes. An enum, such as an ACL operation, is one byte with its code in Kafka's protocol:
//! ```text
//! edit:   u8 1 add ACL (acl), 2 remove ACL (acl),
//!         3 credential (user text, mechanism, option (iterations i32, salt blob, stored key blob, server key blob)),
//!         4 add token (id, owner, requester texts, renewers list text, issued i64, expiry i64, max i64),
//!         5 expire token (id text, option i64), 6 quota (user, client id, ip: each option option text; kind, option f64)
//! acl:    resource type, pattern type, name text, principal text, host text, operation, permission
//! filter: the same, each an option; then is match u8
//! ```

use super::bytes_io::{ByteReader, ByteWriter};
use crate::security::{
    AccessEdit, Acl, AclFilter, DelegationToken, Operation, PatternType, Permission, QuotaEntity, QuotaKind, QuotaName,
    QuotaValue, ResourceType, ScramCredential, ScramMechanism,
};

pub(super) fn write_edits(out: &mut ByteWriter, edits: &[AccessEdit]) {
    out.list(edits, |out, edit| match edit {
        AccessEdit::AddAcl(acl) => {
            out.u8(1);
            write_acl(out, acl);
        }
        AccessEdit::RemoveAcl(acl) => {
            out.u8(2);
            write_acl(out, acl);
        }
        AccessEdit::SetCredential(user, mechanism, credential) => {
            out.u8(3);
            out.text(user);
            out.u8(*mechanism as u8);
            out.option(credential.as_ref(), |out, ScramCredential { salt, iterations, stored_key, server_key }| {
                out.i32(*iterations);
                for blob in [salt, stored_key, server_key] {
                    out.list(blob, |out, byte| out.u8(*byte));
                }
            });
        }
        AccessEdit::AddToken(DelegationToken { id, owner, requester, renewers, issued_ms, expiry_ms, max_ms }) => {
            out.u8(4);
            [id, owner, requester].into_iter().for_each(|text| out.text(text));
            out.list(renewers, |out, renewer| out.text(renewer));
            [issued_ms, expiry_ms, max_ms].into_iter().for_each(|ms| out.i64(*ms));
        }
        AccessEdit::ExpireToken(id, expiry_ms) => {
            out.u8(5);
            out.text(id);
            out.option(*expiry_ms, ByteWriter::i64);
        }
        AccessEdit::SetQuota(entity, kind, value) => {
            out.u8(6);
            for (_, name) in entity.parts() {
                let name = match name {
                    QuotaName::Absent => None,
                    QuotaName::Default => Some(None),
                    QuotaName::Named(name) => Some(Some(name.as_str())),
                };
                out.option(name, |out, name| out.option(name, ByteWriter::text));
            }
            out.u8(*kind as u8);
            out.option(value.map(|value| value.get().to_bits()), ByteWriter::u64);
        }
    });
}

pub(super) fn read_edits(input: &mut ByteReader<'_>) -> Option<Vec<AccessEdit>> {
    input.list(4, |input| {
        Some(match input.u8()? {
            1 => AccessEdit::AddAcl(read_acl(input)?),
            2 => AccessEdit::RemoveAcl(read_acl(input)?),
            3 => AccessEdit::SetCredential(input.text()?, coded(input, ScramMechanism::of_code)?, input.option(read_credential)?),
            4 => AccessEdit::AddToken(DelegationToken {
                id: input.text()?,
                owner: input.text()?,
                requester: input.text()?,
                renewers: input.list(2, ByteReader::text)?,
                issued_ms: input.i64()?,
                expiry_ms: input.i64()?,
                max_ms: input.i64()?,
            }),
            5 => AccessEdit::ExpireToken(input.text()?, input.option(ByteReader::i64)?),
            6 => AccessEdit::SetQuota(
                QuotaEntity { user: read_name(input)?, client_id: read_name(input)?, ip: read_name(input)? },
                coded(input, |code| QuotaKind::ALL.into_iter().find(|kind| *kind as i8 == code))?,
                input.option(|input| QuotaValue::new(f64::from_bits(input.u64()?)))?,
            ),
            _ => return None,
        })
    })
}

pub(super) fn write_acl(out: &mut ByteWriter, acl: &Acl) {
    out.u8(acl.resource_type as u8);
    out.u8(acl.pattern as u8);
    [&acl.name, &acl.principal, &acl.host].into_iter().for_each(|text| out.text(text));
    out.u8(acl.operation as u8);
    out.u8(acl.permission as u8);
}

pub(super) fn read_acl(input: &mut ByteReader<'_>) -> Option<Acl> {
    Some(Acl {
        resource_type: coded(input, ResourceType::of_code)?,
        pattern: coded(input, PatternType::of_code)?,
        name: input.text()?,
        principal: input.text()?,
        host: input.text()?,
        operation: coded(input, Operation::of_code)?,
        permission: coded(input, Permission::of_code)?,
    })
}

pub(super) fn write_filter(out: &mut ByteWriter, filter: &AclFilter) {
    out.option(filter.resource_type.map(|code| code as u8), ByteWriter::u8);
    out.option(filter.pattern.map(|code| code as u8), ByteWriter::u8);
    [&filter.name, &filter.principal, &filter.host].into_iter().for_each(|text| out.option(text.as_deref(), ByteWriter::text));
    out.option(filter.operation.map(|code| code as u8), ByteWriter::u8);
    out.option(filter.permission.map(|code| code as u8), ByteWriter::u8);
    out.bool(filter.is_match);
}

pub(super) fn read_filter(input: &mut ByteReader<'_>) -> Option<AclFilter> {
    Some(AclFilter {
        resource_type: input.option(|input| coded(input, ResourceType::of_code))?,
        pattern: input.option(|input| coded(input, PatternType::of_code))?,
        name: input.option(ByteReader::text)?,
        principal: input.option(ByteReader::text)?,
        host: input.option(ByteReader::text)?,
        operation: input.option(|input| coded(input, Operation::of_code))?,
        permission: input.option(|input| coded(input, Permission::of_code))?,
        is_match: input.bool()?,
    })
}

fn coded<T>(input: &mut ByteReader<'_>, of_code: impl FnOnce(i8) -> Option<T>) -> Option<T> {
    of_code(input.u8()?.cast_signed())
}

fn read_credential(input: &mut ByteReader<'_>) -> Option<ScramCredential> {
    Some(ScramCredential {
        iterations: input.i32()?,
        salt: input.list(1, ByteReader::u8)?,
        stored_key: input.list(1, ByteReader::u8)?,
        server_key: input.list(1, ByteReader::u8)?,
    })
}

fn read_name(input: &mut ByteReader<'_>) -> Option<QuotaName> {
    let name = input.option(|input| input.option(ByteReader::text))?;
    Some(name.map_or(QuotaName::Absent, |name| name.map_or(QuotaName::Default, QuotaName::Named)))
}
