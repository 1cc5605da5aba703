//! Rows of prompts and skills.

use bytes::Bytes;
use prost::Message;
use proto::command as wire;

use super::{RowError, row_error};
use crate::ai::prompts_and_skills::{Key, Kind, Resource};
use crate::model::NamespaceId;
use crate::state::command::{resource_from_wire, resource_to_wire};

pub(in crate::state) use crate::kinds::tables::{AI_RESOURCE_CONTENTS, AI_RESOURCES};

pub(in crate::state) fn key(key: &Key) -> Vec<u8> {
    [key.kind.as_str(), key.namespace.as_str(), &key.name]
        .join("\0")
        .into_bytes()
}

pub(in crate::state) fn read_key(key: &[u8]) -> Result<Key, RowError> {
    let malformed = || row_error("resources")("malformed row key");
    let text = std::str::from_utf8(key).map_err(row_error("resources"))?;
    let (kind, rest) = text.split_once('\0').ok_or_else(malformed)?;
    let (namespace, name) = rest.split_once('\0').ok_or_else(malformed)?;
    Ok(Key {
        kind: Kind::parse(kind).ok_or_else(malformed)?,
        namespace: NamespaceId::new(namespace),
        name: name.into(),
    })
}

pub(in crate::state) fn content_key(of: &Key, version: &str) -> Vec<u8> {
    [&key(of), &b"\0"[..], version.as_bytes()].concat()
}

pub(in crate::state) fn encode_resource(resource: &Resource) -> Bytes {
    resource_to_wire(resource).encode_to_vec().into()
}

pub(in crate::state) fn read_resource(row: Bytes) -> Result<Resource, RowError> {
    let row = wire::Resource::decode(row).map_err(row_error("resources"))?;
    resource_from_wire(row).map_err(row_error("resources"))
}
