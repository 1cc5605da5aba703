//! Reads the links between namespaces.

use std::sync::Arc;

use super::Reader;
use crate::model::NamespaceId;
use crate::namespace::{Link, Links, NamespaceError, NamespaceFields};

impl Reader {
    /// The links of all namespaces to their parents.
    pub fn namespace_links(&self) -> Arc<Links> {
        Arc::clone(self.view.load().namespaces.load().links())
    }

    /// The links that would exist after a namespace has got this link. `created` are its fields if it is created first.
    ///
    /// # Errors
    /// The state would reject the namespace or the link.
    pub fn predict_links(
        &self,
        id: &NamespaceId,
        link: Option<Link>,
        created: Option<&NamespaceFields>,
    ) -> Result<Arc<Links>, NamespaceError> {
        let mut namespaces = self.current_namespaces().as_ref().clone();
        if let Some(fields) = created {
            namespaces.create(fields, 0)?;
        }
        self.approval_rules().apply_link(&mut namespaces, id, link)?;
        Ok(Arc::clone(namespaces.links()))
    }
}
