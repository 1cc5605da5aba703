//! Rejects a new mark that matches no key. It would protect nothing, although its user relies on it.

use std::collections::BTreeSet;

use crate::config::marks::{search_config, search_namespace};
use domain::access::{Resource, VisibilityFilter};
use domain::config::Query;
use domain::model::{NamespaceId, Reason};
use domain::state::Reader;
use engine::error::{Error, Result};
use syntax::environment_keys::{MarkSearch, Marks};

/// Searches the configs to which the marks of a namespace apply: its own, and those of its ancestors and descendants.
/// Only the configs that the caller may read count, so the result reveals nothing about the others. This parses
/// contents, so call it from a blocking thread.
///
/// # Errors
/// The namespace has or inherits configs, and a mark matches no key.
pub(super) fn check_new_marks(
    state: &Reader,
    visible: &VisibilityFilter,
    namespace: &NamespaceId,
    marks: BTreeSet<String>,
) -> Result<()> {
    let mut search = MarkSearch::new(Marks::new(marks));
    let links = state.namespace_links();
    let query = Query::all(namespace.clone());

    let mut has_configs = false;
    state.for_each(&query, visible, |entry| {
        has_configs = true;
        search_config(&mut search, &entry);
    });
    for (key, entry) in state.inherited_configs(&links, &query) {
        // A link grants no access to a config that uses secrets.
        if visible.is_visible(&Resource::config(&key)) && entry.attributes.secret_versions.is_empty() {
            has_configs = true;
            search_config(&mut search, &entry);
        }
    }
    if !has_configs {
        return Ok(());
    }

    let mut linked = links.descendants(namespace.as_str());
    linked.extend(links.ancestors(namespace.as_str()).cloned());
    for other in linked {
        search_namespace(&mut search, state, visible, &other);
    }

    let Some((mark, full_keys)) = search.into_unmatched().into_iter().next() else {
        return Ok(());
    };
    let namespace = namespace.as_public_str();
    let text = if full_keys.is_empty() {
        format!("'{mark}' matches no config key in namespace {namespace}")
    } else {
        let full_keys = full_keys.join(", ");
        format!(
            "'{mark}' matches no config key in namespace {namespace}; a mark is a full path, such as {full_keys}"
        )
    };
    Err(Error::rejected(Reason::UnmatchedMark, text))
}
