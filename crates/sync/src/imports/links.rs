//! Imports the links between the namespaces of another rnacos cluster.

use migration::item::NamespaceLink;

use super::{ImportOptions, ImportStep, Importer, ItemImportResult};
use domain::model::NamespaceId;
use domain::namespace::Link;
use engine::error::Result;

impl Importer {
    pub(super) async fn import_link(
        &self,
        item: &NamespaceLink,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let child = NamespaceId::new(&item.namespace);
        let link = Link::from(&item.link);

        let links = self.sync.follow.state.namespace_links();
        let differences = links
            .get(child.as_str())
            .map(|existing| describe_difference(existing, &link));
        match options.decide_step(differences) {
            ImportStep::Skip(result) => Ok(result),
            ImportStep::Write(outcome) => {
                self.sync.namespaces.check_not_synced(&child)?;
                let write = self.sync.namespaces.set_link(&child, Some(link), &options.caller);
                options.write_unless_dry_run(outcome, write).await
            }
        }
    }
}

/// Empty if the links are equal.
fn describe_difference(existing: &Link, imported: &Link) -> String {
    if existing.parent != imported.parent {
        format!("the existing parent is {}", existing.parent)
    } else if existing.services != imported.services {
        "the existing link differs in whether services are inherited".to_owned()
    } else {
        String::new()
    }
}
