//! A record's key as the id of a document or the end of a key in Redis.

use crate::document::Encoding;
use ottla_connect_data::{Data, DataError};
use ottla_connect_runtime::Io;

/// The text of a key. That of a struct is the text of its fields in the order of their names, with colons between them.
pub(crate) fn text(key: &Data, encoding: Encoding) -> Result<Vec<u8>, DataError> {
    let mut fields = key.members().unwrap_or_else(|| vec![("", key.schema.as_ref(), &key.value)]);
    if fields.is_empty() || fields.iter().any(|(_, _, value)| value.is_null()) {
        let remedy = "Give its table a primary key, or make a key with the transform ValueToKey";
        return Err(DataError(format!("the record has no key, or a null in its key. {remedy}")));
    }
    fields.sort_by_key(|&(name, ..)| name);
    let parts = fields.into_iter().map(|(_, schema, value)| encoding.encode(schema, value));
    let mut parts = parts.collect::<Result<Vec<_>, _>>()?;
    Ok(if parts.len() == 1 { parts.remove(0) } else { joined(&parts) })
}

/// The name of a connector's checkpoint.
pub(crate) fn of_checkpoint(io: &Io) -> Vec<u8> {
    joined(&[io.names().group.clone().into(), io.names().connector.clone().into()])
}

/// Different lists give different texts.
fn joined(parts: &[Vec<u8>]) -> Vec<u8> {
    let mut text = Vec::new();
    for part in parts {
        for &byte in part {
            if matches!(byte, b':' | b'\\') {
                text.push(b'\\');
            }
            text.push(byte);
        }
        text.push(b':');
    }
    text.pop();
    text
}
