//! A snapshot of the MD5s of a config's stable and gray versions.

use super::{Client, GrayVersions};
use crate::model::Md5;

/// A snapshot of the stable and gray versions of a config, used to determine which MD5 each client gets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigVersionMd5s {
    /// [Content ID](super::Entry::content_id) of the stable version; `None` if there is none.
    pub stable: Option<Md5>,
    /// The gray versions.
    pub grays: GrayVersions,
}

impl ConfigVersionMd5s {
    /// Content ID of the version that this client sees; `None` if it sees none.
    pub fn md5_for_client(&self, client: &Client<'_>) -> Option<Md5> {
        let gray = self.grays.select_for_client(client).map(|gray| gray.content_id());
        gray.or(self.stable)
    }
}
