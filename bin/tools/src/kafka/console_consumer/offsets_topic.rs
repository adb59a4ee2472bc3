//! [`OffsetsTopic`]: formats the records of `__consumer_offsets` as JSON. Like Kafka's formatters, it writes no separator between
//! objects.

use crate::cli::Failed;
use crate::cli::output::json_text;
use crate::client::Found;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_core::protocol::messages::stored::group_metadata_key::GroupMetadataKey;
use ottla_core::protocol::messages::stored::group_metadata_value::{GroupMetadataValue, Members};
use ottla_core::protocol::messages::stored::offset_commit_key::OffsetCommitKey;
use ottla_core::protocol::messages::stored::offset_commit_value::OffsetCommitValue;
use ottla_core::protocol::{Bytes, DecodeError, Reader, Text};

/// The type of records with committed offsets, which is the version of their keys. Type 0 is an older form of it.
const OFFSET: i16 = 1;
/// The type of records with the members of a classic group.
const GROUP: i16 = 2;

/// The records that are printed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetsTopic {
    /// Committed offsets.
    Offsets,
    /// Classic groups with their members.
    Groups,
}

impl OffsetsTopic {
    /// Appends the record, unless it is of another type.
    pub fn write(self, found: &Found<'_>, output: &mut Vec<u8>) -> Result<(), Failed> {
        let Some(key) = found.record.key else { return Ok(()) };
        let broken = |error: DecodeError| Failed(format!("Could not read record at offset {} due to: {error}", found.offset));
        let (kind, mut key) = open(key).map_err(broken)?;
        let value = found.record.value.map(open).transpose().map_err(broken)?;
        let json = match (self, kind) {
            (OffsetsTopic::Offsets, 0 | OFFSET) => offset(&mut key, value),
            (OffsetsTopic::Groups, GROUP) => group(&mut key, value),
            (OffsetsTopic::Offsets | OffsetsTopic::Groups, _) => return Ok(()),
        };
        let (key, value) = json.map_err(broken)?;
        let json = format!("{{\"key\":{{\"type\":{kind},\"data\":{key}}},\"value\":{value}}}");
        output.extend_from_slice(json.as_bytes());
        Ok(())
    }
}

/// The version, and the fields behind it.
fn open(bytes: &[u8]) -> Result<(i16, Reader), DecodeError> {
    Reader::versioned(Bytes::copy_from_slice(bytes))
}

/// Key and value as JSON.
type Json = Result<(String, String), DecodeError>;

fn offset(key: &mut Reader, value: Option<(i16, Reader)>) -> Json {
    let key = OffsetCommitKey::decode(key, 0)?;
    let (group, topic) = (json_text(&key.group), json_text(&key.topic));
    let key = format!("{{\"group\":{group},\"topic\":{topic},\"partition\":{}}}", key.partition);
    let Some((version, mut reader)) = value else { return Ok((key, "null".to_owned())) };
    let value = OffsetCommitValue::decode(&mut reader, version)?;
    let mut data = format!("\"offset\":{}", value.offset);
    if version >= 3 {
        data.push_str(&format!(",\"leaderEpoch\":{}", value.leader_epoch));
    }
    data.push_str(&format!(",\"metadata\":{},\"commitTimestamp\":{}", json_text(&value.metadata), value.commit_timestamp));
    if version == 1 {
        data.push_str(&format!(",\"expireTimestamp\":{}", value.expire_timestamp));
    }
    if !value.topic_id.is_zero() {
        data.push_str(&format!(",\"topicId\":\"{}\"", value.topic_id));
    }
    Ok((key, with_version(version, &data)))
}

fn group(key: &mut Reader, value: Option<(i16, Reader)>) -> Json {
    let key = format!("{{\"group\":{}}}", json_text(&GroupMetadataKey::decode(key, 0)?.group));
    let Some((version, mut reader)) = value else { return Ok((key, "null".to_owned())) };
    let value = GroupMetadataValue::decode(&mut reader, version)?;
    let mut data = format!(
        "\"protocolType\":{},\"generation\":{},\"protocol\":{},\"leader\":{}",
        json_text(&value.protocol_type),
        value.generation,
        nullable(value.protocol.as_ref()),
        nullable(value.leader.as_ref())
    );
    if version >= 2 {
        data.push_str(&format!(",\"currentStateTimestamp\":{}", value.current_state_timestamp));
    }
    let members: Vec<String> = value.members.iter().map(|one| member(one, version)).collect();
    data.push_str(&format!(",\"members\":[{}]", members.join(",")));
    Ok((key, with_version(version, &data)))
}

fn member(member: &Members, version: i16) -> String {
    let mut json = format!("{{\"memberId\":{}", json_text(&member.member_id));
    if version >= 3 {
        json.push_str(&format!(",\"groupInstanceId\":{}", nullable(member.group_instance_id.as_ref())));
    }
    json.push_str(&format!(",\"clientId\":{},\"clientHost\":{}", json_text(&member.client_id), json_text(&member.client_host)));
    if version >= 1 {
        json.push_str(&format!(",\"rebalanceTimeout\":{}", member.rebalance_timeout));
    }
    json.push_str(&format!(
        ",\"sessionTimeout\":{},\"subscription\":\"{}\",\"assignment\":\"{}\"}}",
        member.session_timeout,
        STANDARD.encode(&member.subscription),
        STANDARD.encode(&member.assignment)
    ));
    json
}

fn with_version(version: i16, data: &str) -> String {
    format!("{{\"version\":{version},\"data\":{{{data}}}}}")
}

fn nullable(text: Option<&Text>) -> String {
    text.map_or_else(|| "null".to_owned(), |text| json_text(text))
}
