//! The MD5s of all versions of a config at one moment.

use super::{Client, GrayVersions};
use crate::model::Md5;

/// All versions of a config that clients could see at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigVersionMd5s {
    /// [Content ID](super::Entry::content_id) of the stable version; `None` if there is none.
    pub formal: Option<Md5>,
    /// The gray versions.
    pub grays: GrayVersions,
}

impl ConfigVersionMd5s {
    /// Content ID of the version that this client sees; `None` if it sees none.
    pub fn md5_for_client(&self, client: &Client<'_>) -> Option<Md5> {
        let gray = self.grays.select_for_client(client).map(|gray| gray.content_id());
        gray.or(self.formal)
    }
}
