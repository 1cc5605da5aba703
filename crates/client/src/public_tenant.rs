//! The tenant `public` of Nacos 1 and 2.
//!
//! Before 2.5.1, Nacos stores what an application with `namespace=public` publishes under that tenant, apart from the
//! default namespace, whose tenant is empty. rnacos and Nacos 3 have one namespace for both, so the client presents
//! them as one.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{Client, ClientError, ResourceKey, Result};

/// Stands for the tenant `public` in a [`ResourceKey`], where the name `public` means the empty tenant.
pub(super) const PUBLIC_TENANT: &str = "\0public";
/// How long it is remembered whether the tenant has configs.
const RECHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Why a config is not copied if its two rows differ.
pub const TENANTS_DIFFER_REASON: &str = "Nacos stores different contents under the empty tenant and the tenant `public`, \
    which are one namespace in rnacos; delete one of the two in Nacos, or make them equal";

/// Whether the tenant had configs, and when that was checked. Clones of a client share it.
pub(super) type LastCheck = Arc<Mutex<Option<(Instant, bool)>>>;

/// The tenant of a namespace in API v1 and in the gRPC API of Nacos 2.
pub(super) fn tenant(namespace: &str) -> &str {
    match namespace {
        "public" => "",
        PUBLIC_TENANT => "public",
        other => other,
    }
}

impl Client {
    /// The same key in the tenant `public`, if the key is in the default namespace and that tenant has configs.
    pub(super) async fn key_in_public_tenant<'a>(
        &mut self,
        key: ResourceKey<'a>,
    ) -> Result<Option<ResourceKey<'a>>> {
        if !self.is_v1_only || !tenant(key.0).is_empty() {
            return Ok(None);
        }
        let last = *self.public_tenant.lock();
        let is_used = match last {
            Some((at, is_used)) if at.elapsed() < RECHECK_INTERVAL => is_used,
            _ => {
                let page = [("search", "blur"), ("pageNo", "1"), ("pageSize", "1")];
                let is_used = match self.fetch_config_page((PUBLIC_TENANT, "", ""), &page).await {
                    // A user who may only read single configs keeps reading those of the empty tenant.
                    Err(ClientError::NotAllowed(_)) => last.is_some_and(|(_, was_used)| was_used),
                    found => found?.0.iter().any(|row| row["tenant"] == "public"),
                };
                *self.public_tenant.lock() = Some((Instant::now(), is_used));
                is_used
            }
        };
        Ok(is_used.then_some((PUBLIC_TENANT, key.1, key.2)))
    }
}
