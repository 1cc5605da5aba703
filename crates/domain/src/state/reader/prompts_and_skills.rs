//! Reading prompts and skills.

use bytes::Bytes;

use super::{ReadError, Reader};
use crate::ai::prompts_and_skills::{Key, Resource};
use crate::state::row_codec::prompts_and_skills as rows;

impl Reader {
    /// Calls `found` for each prompt and skill, without their contents.
    ///
    /// # Errors
    /// See [`ReadError`]; `found` may have been called for some of them already.
    pub fn for_each_resource(&self, mut found: impl FnMut(Key, Resource)) -> Result<(), ReadError> {
        for row in self.tables()?.scan(rows::AI_RESOURCES, &[]) {
            let (key, row) = row?;
            found(rows::read_key(&key)?, rows::read_resource(row)?);
        }
        self.check_not_reloading(())
    }

    /// The content of a version; `None` if there is none.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn resource_content(&self, key: &Key, version: &str) -> Result<Option<Bytes>, ReadError> {
        let content = self
            .tables
            .get(rows::AI_RESOURCE_CONTENTS, &rows::content_key(key, version))?;
        self.check_not_reloading(content)
    }
}
