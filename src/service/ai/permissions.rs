//! Permissions for the services that MCP servers and agents refer to.
//!
//! The permission for an MCP server or an agent covers the services that the registry makes for its versions. Any other
//! service needs a permission of its own. A reference is checked each time it is followed, not only when it is released:
//! anyone who may write the config of a server can put a reference there.

use crate::service::access::Rights;
use domain::access::{Action, Resource};
use domain::ai::mcp;
use domain::model::{NamespaceId, ServiceKey};
use engine::error::Result;

/// The permissions of the client that makes a request.
pub trait Permissions: Sync {
    /// Checks the permission for a resource. Everything is allowed while no login is required.
    ///
    /// # Errors
    /// The client lacks the permission.
    fn permit(&self, resource: &Resource<'_>, action: Action) -> Result<()>;
}

impl Permissions for Rights {
    fn permit(&self, resource: &Resource<'_>, action: Action) -> Result<()> {
        Rights::permit(self, resource, action)
    }
}

/// Checks the permission for a service that an MCP server refers to.
pub(super) fn permit_service(client: &dyn Permissions, service: &ServiceKey, action: Action) -> Result<()> {
    let namespace = service.namespace_id();
    let server = mcp::owner_of(service).map(|name| super::resource(&namespace, Some(name)));
    if server.is_some_and(|server| client.permit(&server, action).is_ok()) {
        return Ok(());
    }
    client.permit(&Resource::service(service), action)
}

/// Whether the registry makes this service for a version of the MCP server `name`.
pub(super) fn is_own_service(service: &ServiceKey, namespace: &NamespaceId, name: &str) -> bool {
    service.namespace_id() == *namespace && mcp::owner_of(service) == Some(name)
}
