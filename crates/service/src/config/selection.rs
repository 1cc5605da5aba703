//! Configs that a request selects by ID.

use super::Configs;
use crate::access::CallerPermissions;
use domain::access::{Action, Kind, Resource};
use domain::config::ConfigId;
use domain::model::{NamespaceId, validate};
use engine::error::{Error, Result};

impl Configs {
    /// Filters out the config IDs that belong to other namespaces; a blank namespace means all. Checks the
    /// permission for each config.
    ///
    /// # Errors
    /// The caller is missing a permission, or the namespace is invalid.
    pub fn select_by_ids(
        &self,
        permissions: &CallerPermissions,
        ids: &[ConfigId],
        namespace: Option<&str>,
        action: Action,
    ) -> Result<Vec<ConfigId>> {
        let namespace = namespace.filter(|id| !id.trim().is_empty());
        namespace
            .map_or(Ok(()), validate::namespace_id)
            .map_err(|invalid| Error::Illegal(invalid.to_string()))?;
        let namespace = namespace.map(NamespaceId::new);
        let mut kept = Vec::with_capacity(ids.len());
        let mut found = false;
        for id in ids {
            let key = self.keys_by_id(&[*id]).pop();
            let is_elsewhere = |namespace: &NamespaceId| {
                let key = key.as_ref();
                key.is_some_and(|key| key.namespace() != namespace.as_str())
            };
            if namespace.as_ref().is_some_and(is_elsewhere) {
                continue;
            }
            if let Some(key) = &key {
                permissions.check_permission(&Resource::config(key), action)?;
                found = true;
            }
            kept.push(*id);
        }
        if !found && namespace.is_some() {
            // Require read permission; otherwise any authenticated user could find out which IDs a namespace has.
            permissions.visibility_filter(Kind::Config, namespace.as_ref())?;
        }
        Ok(kept)
    }
}
