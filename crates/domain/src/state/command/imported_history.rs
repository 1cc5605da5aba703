//! Log encoding of config history that is imported from another registry.

use proto::command as wire;

use super::CommandError;
use super::config::{type_from_wire, type_to_wire};
use crate::config::{ImportedChange, Operation};
use crate::model::Attributes;

pub(super) fn to_wire(change: &ImportedChange) -> wire::EarlierChange {
    let Attributes {
        kind,
        app_name,
        tags,
        description,
        purpose: _,
        effect: _,
        schema: _,
        encrypted_data_key,
        secret_versions: _,
    } = &change.attributes;
    wire::EarlierChange {
        operation: change.operation.as_str().into(),
        content: change.content.clone(),
        r#type: type_to_wire(*kind).into(),
        app_name: app_name.to_string(),
        tags: tags.iter().map(ToString::to_string).collect(),
        description: description.as_deref().map(str::to_owned),
        encrypted_data_key: encrypted_data_key.to_string(),
        at_ms: change.at_ms,
        user: change.user.to_string(),
        ip: change.ip.to_string(),
    }
}

pub(super) fn from_wire(change: wire::EarlierChange) -> Result<ImportedChange, CommandError> {
    let operation = match change.operation.as_str() {
        "I" => Operation::Insert,
        "U" => Operation::Update,
        "D" => Operation::Delete,
        _ => return Err(CommandError::Malformed("unknown operation in imported history")),
    };
    if std::str::from_utf8(&change.content).is_err() {
        return Err(CommandError::Malformed(
            "the content of an imported history entry is not valid UTF-8",
        ));
    }
    Ok(ImportedChange {
        operation,
        content: change.content,
        attributes: Attributes {
            kind: type_from_wire(change.r#type)?,
            app_name: change.app_name.into(),
            tags: change.tags.into_iter().map(String::into_boxed_str).collect(),
            description: change.description.map(String::into_boxed_str),
            encrypted_data_key: change.encrypted_data_key.into(),
            ..Attributes::default()
        },
        at_ms: change.at_ms,
        user: change.user.into(),
        ip: change.ip.into(),
    })
}
