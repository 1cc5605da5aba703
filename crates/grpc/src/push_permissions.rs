//! Decides which pushes clients receive, and keeps that consistent with their permissions.
//!
//! A client subscribes once, and SDKs do not resubscribe while they are connected. A subscription is therefore never
//! dropped because of a missing permission. It is withheld, and resumes as soon as the client has the permission.
//! Connections and registered instances are not affected.
//!
//! This module also records the clients that have no permission for their subscriptions or instances: a client may stay
//! connected for hours without sending a request that could be recorded.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use super::connection::Client;
use super::gateway::Gateway;
use super::handlers;
use domain::access::{Directory, Kind, VisibilityFilter};
use engine::clock;
use rnacos_service::access::permission_recheck::PermissionRecheckCounts;
use rnacos_service::access::unauthorized_requests::UnauthorizedRequest;
use rnacos_service::access::{Access, AccessDenied, AccessRequirement, ApiArea, Identity};

/// Interval between checks for changed permissions.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Interval at which clients with forbidden subscriptions are recorded.
const DENIED_RECORD_INTERVAL: Duration = Duration::from_secs(60);

/// A client's permissions, combined from all credentials that it has presented on its connection.
pub(super) struct ClientPermissions<'a> {
    /// The access control service; `None` while authentication is not required, in which case everything is
    /// allowed.
    access: Option<&'a Access>,
    identities: Vec<Identity>,
}

impl<'a> ClientPermissions<'a> {
    /// Looks up a client's permissions. `access` is `None` in transport-level tests.
    pub(super) fn for_client(access: Option<&'a Access>, client: &Client) -> ClientPermissions<'a> {
        let access = access.filter(|access| access.requires_auth(ApiArea::Applications));
        let identities = access.map(|access| access.connection_identities(&client.credentials));
        ClientPermissions {
            access,
            identities: identities.unwrap_or_default(),
        }
    }

    pub(super) fn has_permission(&self, needs: &AccessRequirement<'_>) -> bool {
        let access = self.access;
        access.is_none_or(|access| access.check_permission_for_any(&self.identities, needs).is_ok())
    }

    /// The resources of a kind that the client may read in a namespace.
    pub(super) fn visibility_filter(&self, kind: Kind, namespace: &str) -> VisibilityFilter {
        match self.access {
            Some(access) => access.combined_visibility_filter(&self.identities, kind, namespace),
            None => VisibilityFilter::allow_all(),
        }
    }

    /// True if the client has presented credentials that are still valid, or needs none.
    pub(super) fn is_authenticated(&self) -> bool {
        self.access.is_none() || !self.identities.is_empty()
    }
}

/// Checks the permissions of all clients. Never returns.
///
/// # Cancel safety
/// Cancel safe.
pub(super) async fn monitor_permissions(gateway: Arc<Gateway>) {
    let Some(access) = gateway.access_control() else {
        return;
    };
    // The access control state at the last check.
    let mut known: Option<(Arc<Directory>, bool)> = None;
    let mut looks = 0;
    let mut noted: Option<Instant> = None;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // Authentication can also be disabled while the node runs. Nothing is withheld after that.
        let now = (
            access.user_directory(),
            access.requires_auth(ApiArea::Applications),
        );
        let is_known = known
            .as_ref()
            .is_some_and(|known| Arc::ptr_eq(&known.0, &now.0) && known.1 == now.1);
        if !is_known {
            if now.1 || known.is_some_and(|(_, was_required)| was_required) {
                noted = None;
            }
            known = Some(now);
            // Recheck twice: the second pass covers requests that were authorized before the permission
            // change but took effect after the first pass.
            looks = 2;
        }
        if noted.is_none_or(|noted| clock::now().saturating_duration_since(noted) >= DENIED_RECORD_INTERVAL) {
            noted = record_denied_clients(&gateway, access).await.then(clock::now);
        }
        let clients = match looks {
            0 => gateway.connections.take_pending_permission_checks(),
            _ => gateway.connections.clients(),
        };
        looks = usize::saturating_sub(looks, 1);
        let mut lapsed = Vec::new();
        for client in clients {
            let was_suspended = recheck_client_permissions(&gateway, &client);
            if was_suspended {
                record_denied_client(access, &client, true);
            }
            if was_suspended
                && client
                    .credentials
                    .has_lapsed_provider_token(&access.user_directory())
            {
                lapsed.push(client);
            }
            tokio::task::consume_budget().await;
        }
        if !lapsed.is_empty() {
            // A subscriber sends its current token only when it subscribes again.
            gateway.connections.redirect_in_background(lapsed, None);
        }
    }
}

/// Returns whether this check has suspended any subscriptions.
fn recheck_client_permissions(gateway: &Gateway, client: &Arc<Client>) -> bool {
    let permissions = ClientPermissions::for_client(gateway.access_control(), client);
    // IMPORTANT: clear `has_withheld_pushes` before the permission check, not after it, because a concurrent request
    // that withholds a push sets it again.
    let lacked = client.has_withheld_pushes.swap(false, Ordering::AcqRel);
    if permissions.access.is_none() && !lacked {
        return false;
    }
    let PermissionRecheckCounts {
        suspended: ended,
        resumed: revived,
        withheld,
    } = handlers::recheck_permissions(client, gateway, &permissions);
    if withheld > 0 {
        client.has_withheld_pushes.store(true, Ordering::Release);
    }
    if ended + revived > 0 {
        let user = permissions
            .identities
            .first()
            .map(Identity::name)
            .unwrap_or_default();
        tracing::info!(
            target: "rnacos::audit", user, remote = %client.remote, ended, revived,
            "client permissions changed; updated its config listeners and service subscriptions"
        );
    }
    ended > 0
}

/// Records the clients that lack a permission, or would lack it if authentication were required. Returns false if this
/// node records neither.
async fn record_denied_clients(gateway: &Gateway, access: &Access) -> bool {
    let is_enforced = access.requires_auth(ApiArea::Applications);
    if !is_enforced && !access.is_recording_unauthorized_requests() {
        return false;
    }
    for client in gateway.connections.clients() {
        record_denied_client(access, &client, is_enforced);
        tokio::task::consume_budget().await;
    }
    true
}

/// Records each kind of subscription or registration for which a client has no permission.
fn record_denied_client(access: &Access, client: &Client, is_enforced: bool) {
    let identities = access.connection_identities(&client.credentials);
    let mut last = AccessDenied::NoUser;
    let mut permits = |needs: AccessRequirement<'_>| {
        let permitted = access.check_permission_for_any(&identities, &needs);
        permitted.inspect_err(|denied| last = denied.clone())
    };
    let requests = handlers::forbidden_request_types(client, &mut permits);

    let (user, reason) = access.explain_connection_denial(&client.credentials, last);
    for request in requests {
        let held = UnauthorizedRequest {
            from: client.remote.ip().to_canonical(),
            client: &client.setup.version,
            application: &client.setup.app_name,
            user: &user,
            operation: ("gRPC", request),
        };
        access
            .unauthorized_requests
            .record_existing_subscription(&held, reason.clone(), is_enforced);
    }
}
