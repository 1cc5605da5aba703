//! Which change made a version of a config, and whether it was a push from a directory.
//!
//! The content cannot tell: a rollback restores the very content that a directory once pulled. So each change has a
//! revision. A publish that changes neither content nor attributes, such as a rotation, keeps revision and source.

use serde::{Deserialize, Serialize};

use super::published_version::attribute_values;
use super::{Entry, GrayVersion, GrayVersions, HistoryId, Publish};
use crate::model::Attributes;

/// How a change was made. The numbers are part of the log and table formats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ChangeSource {
    /// The change was requested below feature level 9.
    #[default]
    Unrecorded = 0,
    /// A push has made the change, or has adopted it.
    Push = 1,
    /// Any other way, such as the console, a rollback or an SDK.
    Other = 2,
    /// Only the attributes were changed in another way. A push may replace the content.
    OtherAttributes = 3,
    /// A push without write permission has adopted the change. Only a proposal may replace it, so that a reader cannot
    /// expose a hotfix to the pushes of others.
    ReadOnlyPush = 4,
}

impl ChangeSource {
    /// The source with this number.
    pub fn from_number(number: u32) -> Option<ChangeSource> {
        let all = [
            ChangeSource::Unrecorded,
            ChangeSource::Push,
            ChangeSource::Other,
            ChangeSource::OtherAttributes,
            ChangeSource::ReadOnlyPush,
        ];
        all.into_iter().find(|source| *source as u32 == number)
    }

    /// Whether every push may replace such a change.
    pub fn is_open_to_pushes(self) -> bool {
        matches!(self, ChangeSource::Unrecorded | ChangeSource::Push)
    }
}

/// The change that made a version, or deleted it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Provenance {
    /// ID of the history row of the change; 0 if it is unrecorded.
    pub revision: u64,
    /// How the change was made.
    pub source: ChangeSource,
}

impl Provenance {
    /// The provenance of the change with this history ID.
    pub fn new(source: ChangeSource, id: HistoryId) -> Provenance {
        match source {
            ChangeSource::Unrecorded => Provenance::default(),
            source => Provenance {
                revision: id.0,
                source,
            },
        }
    }

    /// The provenance of a stable version after a publish that gives it `attributes`.
    pub(super) fn of_stable_version(
        old: Option<&Entry>,
        grays: &GrayVersions,
        publish: &Publish,
        attributes: &Attributes,
        id: HistoryId,
    ) -> Provenance {
        let requested = publish.authorship.source;
        let is_other = requested == ChangeSource::Other;
        let is_pushed_gray =
            |gray: &GrayVersion| gray.md5 == publish.md5 && gray.provenance.source == ChangeSource::Push;

        let source = match old.filter(|old| old.md5 == publish.md5) {
            _ if requested == ChangeSource::Push => requested,
            Some(old) if have_same_values(&old.attributes, attributes) => return old.provenance,
            Some(old) if is_other => match old.provenance.source {
                ChangeSource::Other | ChangeSource::ReadOnlyPush => ChangeSource::Other,
                _ => ChangeSource::OtherAttributes,
            },
            // The promotion of a pushed gray version completes that push.
            None if is_other && grays.as_slice().iter().any(|gray| is_pushed_gray(gray)) => {
                ChangeSource::Push
            }
            _ => requested,
        };
        Provenance::new(source, id)
    }

    /// The provenance of a gray version after a publish. Giving the same content to other clients keeps it.
    pub(super) fn of_gray_version(old: Option<&GrayVersion>, publish: &Publish, id: HistoryId) -> Provenance {
        match old {
            Some(old) if old.md5 == publish.md5 => old.provenance,
            _ => Provenance::new(publish.authorship.source, id),
        }
    }

    /// The provenance after a push has adopted `revision`; `None` if that changes nothing.
    pub fn adopted(self, revision: u64, source: ChangeSource) -> Option<Provenance> {
        let is_needed = !self.source.is_open_to_pushes() && self.source != source;
        (is_needed && self.revision == revision).then_some(Provenance { revision, source })
    }
}

/// Whether two sets of attributes are equal, apart from the versions of secrets.
pub fn have_same_values(one: &Attributes, other: &Attributes) -> bool {
    one == other || attribute_values(one, None) == attribute_values(other, None)
}
