//! Shows operators which configs a namespace inherits, and which namespaces receive a config.
//!
//! The link is the grant: permission for a name in the child is enough to see what it inherits under that name.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::caller::Caller;
use crate::release::Releases;
use domain::access::{Action, Resource, VisibilityFilter};
use domain::api::links::{ConfigInheritance, InheritedConfig, InheritedConfigs, LinkJson};
use domain::config::{Entry, Query};
use domain::model::{ConfigKey, NamespaceId, PageRequest};
use domain::state::Reader;

/// Reports for operators about the configs that namespaces share through their links.
#[derive(Debug)]
pub struct ConfigInheritanceReports {
    pub(super) state: Arc<Reader>,
    pub(super) releases: Arc<Releases>,
}

impl ConfigInheritanceReports {
    /// A page of the configs that the namespace of a query inherits and does not override. This scans all configs of
    /// its ancestors, so call it from a blocking thread.
    pub fn list(&self, query: &Query, visible: &VisibilityFilter, page: PageRequest) -> InheritedConfigs {
        let mut inherited = self.state.inherited_configs(&self.state.namespace_links(), query);
        inherited.retain(|key, _| visible.is_visible(&Resource::config(key)));

        let on_page = inherited.values().skip(page.offset()).take(page.size);
        InheritedConfigs {
            total_count: inherited.len(),
            page_items: on_page.map(|entry| describe_inherited(entry)).collect(),
        }
    }

    /// One warning for each source of a copy that has a parent, because the copy omits what it inherits.
    pub fn own_configs_warnings(&self, sources: &BTreeSet<NamespaceId>) -> Vec<String> {
        let links = self.state.namespace_links();
        let warnings = sources.iter().filter_map(|source| {
            let link = LinkJson::from(links.get(source.as_str())?);
            Some(link.own_configs_warning(source.as_public_str()))
        });
        warnings.collect()
    }

    /// What a namespace inherits under a name, and which descendants receive its own config of that name.
    pub fn describe(&self, key: &ConfigKey, caller: &Caller) -> ConfigInheritance {
        let inherited = self.state.inherited_stable_version(key).map(|entry| {
            let mut config = describe_inherited(&entry);
            let source = Resource::config(&entry.key);
            if !config.uses_secrets
                || self
                    .releases
                    .check_permission(caller, source, Action::Read)
                    .is_ok()
            {
                config.content = Some(entry.text().into_owned());
            }
            config
        });

        let shared = self.state.config_receivers(key);
        let inheriting = shared.receivers.iter().filter(|receiver| receiver.is_inherited);
        ConfigInheritance {
            is_own: self.state.get(key).is_some(),
            inherited,
            receivers: Vec::from_iter(inheriting.map(|receiver| receiver.key.namespace().to_owned())),
            overridden_in: shared.overridden_in.iter().map(ToString::to_string).collect(),
        }
    }
}

/// Describes a config of an ancestor, without its content.
fn describe_inherited(entry: &Entry) -> InheritedConfig {
    InheritedConfig {
        source: entry.key.public_namespace().to_owned(),
        group_name: entry.key.group().to_owned(),
        data_id: entry.key.data_id().to_owned(),
        kind: entry.attributes.kind.as_str().to_owned(),
        modified_ms: entry.modified_ms,
        uses_secrets: !entry.attributes.secret_versions.is_empty(),
        content: None,
    }
}
