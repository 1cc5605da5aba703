//! The address of the remote registry. Credentials in it must not leak into messages.

use std::borrow::Cow;

use crate::model::without_credentials;

/// Prefix of the history message of a config synced from a remote registry. The registry's address follows.
pub const SYNCED_CONFIG_MESSAGE_PREFIX: &str = "copied from ";
/// Prefix of the history reason for remote content that lost a conflict. The address is appended.
pub const CONFLICT_MESSAGE_PREFIX: &str = "lost against the config here; from ";

/// An address whose credentials cannot be separated from its host unambiguously.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the URL contains an @ after the host: specify the username and password separately")]
pub struct AmbiguousAddress;

/// Normalizes an address entered by an operator for storage. Credentials in it are never used, so they are dropped.
///
/// # Errors
/// The text after the last `@` might not be the intended host.
pub fn normalize_registry_address(input: &str) -> Result<String, AmbiguousAddress> {
    let normalize = |input: &str| {
        if url_path_and_query(input).contains('@') {
            Err(AmbiguousAddress)
        } else {
            Ok(without_credentials(input.trim()))
        }
    };
    // An address with credentials is not split at commas, because the password may contain one.
    if input.contains('@') {
        return normalize(input);
    }
    let addresses = input.split(',').filter(|part| !part.trim().is_empty());
    Ok(addresses.map(normalize).collect::<Result<Vec<_>, _>>()?.join(","))
}

/// Strips the credentials of the remote registry from a change reason. rnacos 0.3 stored the address
/// verbatim.
pub fn reason_without_credentials(reason: &str) -> Cow<'_, str> {
    // Every history row that is read gets here, and a search for one character is much cheaper than the ones below.
    if !reason.contains('@') {
        return reason.into();
    }
    let url_start = [SYNCED_CONFIG_MESSAGE_PREFIX, CONFLICT_MESSAGE_PREFIX]
        .iter()
        .find_map(|prefix| Some(reason.find(prefix)? + prefix.len()));
    let Some((before, rest)) = url_start.map(|url_start| reason.split_at(url_start)) else {
        return reason.into();
    };
    let (url, after) = rest.split_at(rest.find(' ').unwrap_or(rest.len()));
    // The colon distinguishes credentials from an email address.
    let has_credentials = url.rsplit_once('@').is_some_and(|(login, _)| login.contains(':'));
    if has_credentials && !url_path_and_query(url).contains('@') {
        format!("{before}{}{after}", without_credentials(url)).into()
    } else {
        reason.into()
    }
}

/// Returns the path, query and fragment of a URL.
fn url_path_and_query(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split_once(['/', '?', '#']).map_or("", |(_, after)| after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_not_stored() {
        assert_eq!(
            normalize_registry_address("http://ann:secret@host:1/n"),
            Ok("http://host:1/n".to_owned())
        );
        assert_eq!(normalize_registry_address("ann:a,b@host"), Ok("host".to_owned()));
        assert_eq!(
            normalize_registry_address("a:1, http://b:2,"),
            Ok("a:1,http://b:2".to_owned())
        );
        assert_eq!(normalize_registry_address("host:1"), Ok("host:1".to_owned()));
        assert_eq!(
            normalize_registry_address("http://ann:sec/ret@host"),
            Err(AmbiguousAddress)
        );
    }

    #[test]
    fn only_credentials_are_stripped_from_reasons() {
        for (stored, expected) in [
            (
                "copied from http://ann:secret@host:1",
                "copied from http://host:1",
            ),
            (
                "copied from ann:secret@host; line 1: wrong",
                "copied from host; line 1: wrong",
            ),
            (
                "undo: copied from http://ann:secret@host",
                "undo: copied from http://host",
            ),
            (
                "lost against the config here; from https://ann:secret@host/nacos",
                "lost against the config here; from https://host/nacos",
            ),
        ] {
            assert_eq!(reason_without_credentials(stored), expected);
        }
        for kept in [
            "",
            "copied from ann@example.com",
            "copied from https://example.com/@ann",
            "ask a:b@c",
        ] {
            assert_eq!(reason_without_credentials(kept), kept);
        }
    }
}
