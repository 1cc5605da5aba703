//! Encoding of secrets, of operations on them, and of the secret versions that a publish requests to pin.

use bytes::Bytes;
use prost::Message;
use proto::command as wire;
use wire::secret_edit::Edit;

use super::CommandError;
use super::config::{
    authorship_from_wire, authorship_to_wire, key_from_wire, key_to_wire, namespace_from_wire,
};
use crate::config::{Authorship, Rotation};
use crate::model::ConfigKey;
use crate::secret::{
    AUTH_TAG_BYTES, EncryptedValue, KeyFingerprint, PinRequest, PinnedVersion, SECRETS_PER_CONFIG_MAX,
    Secret, SecretId, SecretVersion, VALUE_BYTES_MAX, VERSIONS_MAX, is_valid_name,
};

/// An operation on a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecretEdit {
    /// Adds a version; the state machine assigns its number. It is released immediately only if no config pins the
    /// secret.
    Put(SecretVersion),
    /// Replaces all versions with those synced from the primary cluster.
    Copy(Secret),
    /// Removes the secret, unless a config or an open proposal uses it.
    Remove,
    /// Only records in the audit log that this config was exported with the secret's value.
    Export(ConfigKey),
    /// Pins a version in all configs that use the secret.
    Release(Rotation, Authorship),
}

const INVALID_SECRET: CommandError = CommandError::Malformed("invalid secret");

pub(super) fn to_wire(id: &SecretId, edit: &SecretEdit) -> wire::SecretEdit {
    wire::SecretEdit {
        namespace: id.namespace.as_str().to_owned(),
        name: id.name.clone(),
        edit: Some(match edit {
            SecretEdit::Put(version) => Edit::Put(version_to_wire(version)),
            SecretEdit::Copy(secret) => Edit::Copy(secret_to_wire(secret)),
            SecretEdit::Remove => Edit::Remove(true),
            SecretEdit::Export(key) => Edit::Export(key_to_wire(key)),
            SecretEdit::Release(it, authorship) => Edit::Release(wire::SecretRelease {
                version: it.version,
                replaces: it.replaces,
                origin: Some(authorship_to_wire(authorship)),
            }),
        }),
    }
}

pub(super) fn from_wire(edit: wire::SecretEdit) -> Result<(SecretId, SecretEdit), CommandError> {
    let id = SecretId::new(&namespace_from_wire(&edit.namespace)?, &edit.name);
    let edit = match edit.edit.ok_or(CommandError::Kind)? {
        Edit::Put(version) => SecretEdit::Put(version_from_wire(version)?),
        Edit::Copy(secret) => SecretEdit::Copy(secret_from_wire(secret)?),
        Edit::Release(it) if it.version == 0 => return Err(INVALID_SECRET),
        Edit::Release(it) => {
            let authorship = authorship_from_wire(it.origin)?;
            SecretEdit::Release(
                Rotation::new(&id, it.version, it.replaces, authorship.history_max),
                authorship,
            )
        }
        Edit::Remove(_) => SecretEdit::Remove,
        Edit::Export(key) => SecretEdit::Export(key_from_wire(Some(key))?),
    };
    is_valid_name(&id.name)
        .then_some((id, edit))
        .ok_or(INVALID_SECRET)
}

/// Encodes a secret as it is stored in the tables and sent to a cluster that mirrors this one in read-only mode.
pub fn encode_secret(secret: &Secret) -> Bytes {
    secret_to_wire(secret).encode_to_vec().into()
}

/// Decodes the output of [`encode_secret`].
///
/// # Errors
/// The bytes are not a valid secret.
pub fn decode_secret(row: Bytes) -> Result<Secret, CommandError> {
    secret_from_wire(wire::Secret::decode(row).map_err(|_cause| INVALID_SECRET)?)
}

fn secret_to_wire(secret: &Secret) -> wire::Secret {
    wire::Secret {
        versions: secret.versions.iter().map(version_to_wire).collect(),
        released: secret.released,
        reverted: secret.reverted,
    }
}

fn secret_from_wire(secret: wire::Secret) -> Result<Secret, CommandError> {
    let secret = Secret {
        versions: secret
            .versions
            .into_iter()
            .map(version_from_wire)
            .collect::<Result<_, _>>()?,
        released: secret.released,
        reverted: secret.reverted,
    };
    let is_valid = secret.versions.len() <= VERSIONS_MAX
        && secret
            .versions
            .is_sorted_by(|older, newer| older.number < newer.number)
        && secret.version(secret.released).is_some();
    is_valid.then_some(secret).ok_or(INVALID_SECRET)
}

fn version_to_wire(version: &SecretVersion) -> wire::SecretVersion {
    wire::SecretVersion {
        number: version.number,
        key_fingerprint: Bytes::copy_from_slice(&version.value.key.0),
        nonce: Bytes::copy_from_slice(&version.value.nonce),
        ciphertext: version.value.ciphertext.clone(),
        created_ms: version.created_ms,
        user: version.user.clone(),
    }
}

fn version_from_wire(version: wire::SecretVersion) -> Result<SecretVersion, CommandError> {
    if !(AUTH_TAG_BYTES..=AUTH_TAG_BYTES + VALUE_BYTES_MAX).contains(&version.ciphertext.len()) {
        return Err(INVALID_SECRET);
    }
    let value = EncryptedValue {
        key: KeyFingerprint(
            (*version.key_fingerprint)
                .try_into()
                .map_err(|_cause| INVALID_SECRET)?,
        ),
        nonce: (*version.nonce).try_into().map_err(|_cause| INVALID_SECRET)?,
        // A slice would keep the entire log entry or table block in memory.
        ciphertext: Bytes::copy_from_slice(&version.ciphertext),
    };
    Ok(SecretVersion {
        number: version.number,
        value,
        created_ms: version.created_ms,
        user: version.user,
    })
}

pub(super) fn pin_request_to_wire(request: &PinRequest) -> wire::PinRequest {
    wire::PinRequest {
        name: request.name.clone(),
        version: request.version.number().unwrap_or(0),
        may_add: request.version == PinnedVersion::CurrentOrReleased,
        keeps_newer: matches!(request.version, PinnedVersion::AtLeast(_)),
    }
}

pub(super) fn pin_requests_from_wire(
    requests: Vec<wire::PinRequest>,
) -> Result<Vec<PinRequest>, CommandError> {
    if requests.len() > SECRETS_PER_CONFIG_MAX || !requests.iter().all(|request| is_valid_name(&request.name))
    {
        return Err(INVALID_SECRET);
    }
    let from_wire = |request: wire::PinRequest| PinRequest {
        name: request.name,
        version: match (request.version, request.may_add) {
            (0, false) => PinnedVersion::Current,
            (0, true) => PinnedVersion::CurrentOrReleased,
            (number, _) if request.keeps_newer => PinnedVersion::AtLeast(number),
            (number, _) => PinnedVersion::Exact(number),
        },
    };
    Ok(requests.into_iter().map(from_wire).collect())
}
