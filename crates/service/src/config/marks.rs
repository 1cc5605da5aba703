//! The environment-specific keys that apply to a namespace, and to a copy.

use std::collections::BTreeSet;

use super::Configs;
use crate::base::documents::SettingsDocumentStore;
use domain::access::VisibilityFilter;
use domain::api::promotion::BaseMarks;
use domain::config::{Entry, Query};
use domain::model::{Md5, NamespaceId};
use domain::namespace::Settings;
use domain::state::Reader;
use engine::error::{Error, Result};
use planner::content_of;
use syntax::environment_keys::MarkSearch;

/// A copy has at most a source and a target.
const BASE_NAMESPACES_MAX: usize = 2;

impl Configs {
    /// The environment-specific keys of a namespace. Those of its ancestors and descendants count too, because they
    /// share configs with it.
    pub(crate) fn environment_keys(&self, namespace: &NamespaceId) -> Result<BTreeSet<String>> {
        self.marked_keys(self.with_linked_namespaces(namespace))
    }

    pub(crate) fn with_linked_namespaces(&self, namespace: &NamespaceId) -> Vec<NamespaceId> {
        let links = self.state.namespace_links();
        let mut all = links.descendants(namespace.as_str());
        all.extend(links.ancestors(namespace.as_str()).cloned());
        all.push(namespace.clone());
        all
    }

    /// The keys that these namespaces mark themselves.
    pub(crate) fn marked_keys(
        &self,
        namespaces: impl IntoIterator<Item = NamespaceId>,
    ) -> Result<BTreeSet<String>> {
        let documents = SettingsDocumentStore::new(&self.log, &self.state);
        let mut keys = BTreeSet::new();
        for namespace in namespaces {
            let settings = documents.get::<Settings>(&namespace)?;
            keys.extend(settings.unwrap_or_default().may_differ);
        }
        Ok(keys)
    }

    /// The environment-specific keys of these namespaces, and what a release needs to detect that they have changed.
    pub(super) fn keys_for_copy(&self, namespaces: &[NamespaceId]) -> Result<(BTreeSet<String>, BaseMarks)> {
        let linked = namespaces.iter().flat_map(|id| self.with_linked_namespaces(id));
        let keys = self.marked_keys(linked)?;
        let listed = serde_json::json!(keys).to_string();
        let base = BaseMarks {
            namespace_ids: Vec::from_iter(namespaces.iter().map(|id| id.as_public_str().to_owned())),
            md5: Md5::of(listed.as_bytes()).to_string(),
        };
        Ok((keys, base))
    }
}

/// Checks that a planned change has respected the marks that apply now.
///
/// # Errors
/// The marks have changed since the plan, or cannot be read.
pub fn check_base_marks(configs: &Configs, base: &BaseMarks) -> Result<()> {
    if base.namespace_ids.len() > BASE_NAMESPACES_MAX {
        return Err(Error::Invalid(
            "invalid baseMarks: send the change of the plan as it is".to_owned(),
        ));
    }

    let namespaces = Vec::from_iter(base.namespace_ids.iter().map(|id| NamespaceId::new(id)));
    let (_, current) = configs.keys_for_copy(&namespaces)?;
    if current.md5 == base.md5 {
        return Ok(());
    }
    Err(Error::Conflict(
        "the environment-specific keys have changed since the plan was made; nothing was changed".to_owned(),
    ))
}

/// Searches the visible configs of a namespace for marks. This parses contents, so call it from a blocking thread.
pub(crate) fn search_namespace(
    search: &mut MarkSearch,
    state: &Reader,
    visible: &VisibilityFilter,
    namespace: &NamespaceId,
) {
    if !search.is_complete() {
        state.for_each(&Query::all(namespace.clone()), visible, |entry| {
            search_config(search, &entry)
        });
    }
}

pub(crate) fn search_config(search: &mut MarkSearch, entry: &Entry) {
    if !search.is_complete() {
        search.visit(content_of(entry.key.data_id(), &entry.attributes, &entry.text()));
    }
}
