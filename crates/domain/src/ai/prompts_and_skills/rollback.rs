//! Rollbacks of prompts and skills. A rollback publishes an unedited copy of an earlier version. The version that it
//! replaces stays online for clients that ask for it, but never becomes the latest again.

use super::{Resource, State, StoredVersion};
use crate::ai::version;

impl Resource {
    /// Notes that the draft is a copy of the version `base`. If that is an earlier version, publishing the draft is a
    /// rollback.
    pub fn set_draft_base(&mut self, base: &str) {
        let latest = self.latest_version();
        let is_rollback = latest.is_some_and(|latest| version::compare(base, &latest.version).is_lt());
        if let Some(draft) = self
            .versions
            .iter_mut()
            .find(|stored| stored.state == State::Draft)
        {
            draft.is_rollback_draft = is_rollback;
        }
    }

    /// Records that the version `copy`, which was just published, has replaced the previous latest version. Other
    /// versions with the replaced content are rolled back too.
    pub(super) fn record_rollback(&mut self, copy: &str) {
        let Some(new) = self.latest_version().filter(|latest| *latest.version == *copy) else {
            return;
        };
        let replaced = self.latest_version_except(copy).map(|replaced| replaced.md5);
        let Some(replaced_md5) = replaced.filter(|md5| *md5 != new.md5) else {
            return;
        };
        for stored in self
            .versions
            .iter_mut()
            .filter(|stored| stored.md5 == replaced_md5)
        {
            stored.rolled_back_by.get_or_insert_with(|| copy.into());
        }
    }

    /// Reverts what the release of the version `copy` has rolled back.
    pub fn undo_rollback(&mut self, copy: &str) {
        for stored in &mut self.versions {
            stored.rolled_back_by.take_if(|version| **version == *copy);
        }
    }

    /// The version that becomes the latest if the current one is withdrawn.
    pub fn fallback_version(&self) -> Option<&StoredVersion> {
        self.latest_version_except(&self.latest_version()?.version)
    }

    fn latest_version_except(&self, excluded: &str) -> Option<&StoredVersion> {
        let accepted = self
            .online_versions()
            .filter(|stored| stored.rolled_back_by.is_none());
        accepted
            .filter(|stored| *stored.version != *excluded)
            .max_by_key(|stored| version::Version::parse_lenient(&stored.version))
    }

    /// The versions that were rolled back, unless an operator has published their content again.
    pub fn versions_with_rejected_content(&self) -> impl Iterator<Item = &StoredVersion> {
        let accepted = self
            .online_versions()
            .filter(|stored| stored.rolled_back_by.is_none());
        let accepted: std::collections::HashSet<_> = accepted.map(|stored| stored.md5.0).collect();
        self.versions
            .iter()
            .filter(move |stored| stored.rolled_back_by.is_some() && !accepted.contains(&stored.md5.0))
    }
}
