//! The effect of a change on one version of a prompt or skill. The audit log stores it for display and for undo.

use std::fmt;

use super::prompts_and_skills::{Resource, State};

/// State label of a deleted version.
const DELETED_STATE_LABEL: &str = "deleted";

/// A version and its new state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionChange {
    /// Version number.
    pub version: Box<str>,
    /// State after the change; `None` if the version was deleted.
    pub state: Option<State>,
}

impl VersionChange {
    /// Finds the version of a prompt or skill that was added or changed state; if there is none, the version that was
    /// deleted. Returns `None` unless exactly one version qualifies.
    pub fn from_resource_diff(before: &Resource, after: &Resource) -> Option<VersionChange> {
        let state_before = |version: &str| before.version(version).map(|stored| stored.state);
        let mut changed: Vec<_> = after
            .versions
            .iter()
            .filter(|stored| state_before(&stored.version) != Some(stored.state))
            .map(|stored| (&stored.version, Some(stored.state)))
            .collect();
        if changed.is_empty() {
            let gone = before
                .versions
                .iter()
                .filter(|stored| after.version(&stored.version).is_none());
            changed.extend(gone.map(|stored| (&stored.version, None)));
        }
        let [(version, state)] = changed[..] else {
            return None;
        };
        Some(VersionChange {
            version: version.clone(),
            state,
        })
    }

    /// Parses a version change from the text stored in the audit log (its `Display` output).
    pub fn parse(text: &str) -> Option<VersionChange> {
        let (version, word) = text.rsplit_once(' ')?;
        let states = [State::Draft, State::Online, State::Offline];
        let state = states.into_iter().find(|state| state.as_str() == word);
        (state.is_some() || word == DELETED_STATE_LABEL).then(|| VersionChange {
            version: version.into(),
            state,
        })
    }
}

/// This format is stored in audit log rows, so it is part of the Raft log format.
impl fmt::Display for VersionChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} {}",
            self.version,
            self.state.map_or(DELETED_STATE_LABEL, State::as_str)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ai::prompts_and_skills::StoredVersion;
    use crate::model::Md5;

    fn resource(versions: &[(&str, State)]) -> Resource {
        let stored = |(version, state): &(&str, State)| StoredVersion {
            version: (*version).into(),
            state: *state,
            md5: Md5::of(b""),
            bytes: 0,
            author: "".into(),
            message: "".into(),
            created_ms: 0,
            modified_ms: 0,
            rolled_back_by: None,
            is_rollback_draft: false,
        };
        Resource {
            versions: versions.iter().map(stored).collect(),
            ..Resource::default()
        }
    }

    #[test]
    fn only_single_version_changes_are_reported() {
        use State::{Draft, Offline, Online};
        let before = resource(&[("1.0.0", Online), ("1.0.1", Draft)]);
        let cases: [(&[_], _); 6] = [
            (&[("1.0.0", Online), ("1.0.1", Online)], Some("1.0.1 online")),
            (&[("1.0.0", Offline), ("1.0.1", Draft)], Some("1.0.0 offline")),
            (&[("1.0.0", Online), ("2.0.0", Online)], Some("2.0.0 online")),
            (&[("1.0.0", Online)], Some("1.0.1 deleted")),
            (&[("1.0.0", Online), ("1.0.1", Draft)], None),
            (&[], None),
        ];
        for (after, reported) in cases {
            let change = VersionChange::from_resource_diff(&before, &resource(after));
            assert_eq!(change.as_ref().map(ToString::to_string).as_deref(), reported);
            assert_eq!(reported.and_then(VersionChange::parse), change);
        }
        assert_eq!(VersionChange::parse("added"), None);
    }
}
