//! The components of this crate, and their place in [`Services`].

use std::any::Any;
use std::sync::Arc;

use bytes::Bytes;

use crate::{follow, imports};
use engine::metrics::MetricsWriter;
use rnacos_service::peer_queries::encode_json;
use rnacos_service::{MigrationHooks, Services};

/// Services for migrating from another registry.
#[derive(Debug)]
pub struct MigrationServices {
    /// Sync with a remote registry.
    pub follow: Arc<follow::RegistrySync>,
    /// The service-layer components through which the registry sync reads and writes local data.
    pub sync_dependencies: Arc<follow::SyncDependencies>,
    /// Server-side import jobs.
    pub imports: imports::ImportJobs,
    /// Writes imported items.
    pub importer: Arc<imports::Importer>,
}

impl MigrationHooks for MigrationServices {
    fn render_metrics(&self, page: &mut MetricsWriter) {
        self.follow.render_metrics(page);
    }

    fn local_import_status(&self) -> Option<Bytes> {
        encode_json(&self.imports.local_status())
    }

    fn cancel_local_import(&self) -> Option<Bytes> {
        encode_json(&self.imports.cancel_local())
    }
}

/// Gives the crates above this one access to the [`MigrationServices`] of a server.
pub trait WithMigration {
    /// Imports, and sync with a remote registry.
    fn migration(&self) -> &MigrationServices;
}

impl WithMigration for Services {
    fn migration(&self) -> &MigrationServices {
        let hooks: &dyn Any = &*self.migration_hooks;
        hooks
            .downcast_ref()
            .expect("only MigrationServices implements MigrationHooks")
    }
}
