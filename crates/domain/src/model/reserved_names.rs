//! Names that are rejected for new objects, although stored configs may have them.
//!
//! `.` and `..` denote directories. A file path or URL that contains such a name resolves to a different location.

use super::{ConfigKey, validate::ValidationError};

/// Name of the gray version through which remote content that lost a sync conflict is added to the history. It
/// matches no client.
pub const CONFLICT_GRAY_NAME: &str = "lost-by-follow";

/// Returns whether a name is `.` or `..`.
pub fn is_dot_segment(name: &str) -> bool {
    matches!(name, "." | "..")
}

/// Checks the key of a config that is to be published.
///
/// # Errors
/// A part is `.` or `..`.
pub fn check(key: &ConfigKey) -> Result<(), ValidationError> {
    let parts = [
        ("dataId", key.data_id()),
        ("group", key.group()),
        ("namespaceId/tenant", key.namespace()),
    ];
    match parts.into_iter().find(|(_, name)| is_dot_segment(name)) {
        Some((name, _)) => Err(ValidationError::IllegalCharacters { name }),
        None => Ok(()),
    }
}

/// Checks the name of a new gray version.
///
/// # Errors
/// The name is `.` or `..`, or contains whitespace or control characters.
pub fn check_gray_name(name: &str) -> Result<(), ValidationError> {
    let is_correct = !is_dot_segment(name)
        && !name.contains(|character: char| character.is_whitespace() || character.is_control());
    if is_correct {
        Ok(())
    } else {
        Err(ValidationError::IllegalCharacters { name: "grayName" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::NamespaceId;

    #[test]
    fn only_exact_dot_segments_are_reserved() {
        let check = |namespace: &str, group: &str, data_id: &str| {
            let checked = check(&ConfigKey::new(&NamespaceId::new(namespace), group, data_id));
            checked.map_err(|invalid| invalid.to_string())
        };
        assert_eq!(check("", "...", ".a"), Ok(()));
        for (namespace, group, data_id, name) in [
            ("", "g", "..", "dataId"),
            ("", ".", "d", "'group'"),
            ("..", "g", "d", "namespaceId"),
        ] {
            let reported = check(namespace, group, data_id).expect_err("a folder");
            assert!(reported.contains(name), "{reported}");
        }
        assert_eq!(check_gray_name("label_env=a,zone=b"), Ok(()));
        for wrong in [".", "..", "a b", "a\n"] {
            assert!(check_gray_name(wrong).is_err(), "{wrong:?}");
        }
    }
}
