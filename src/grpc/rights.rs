//! Decides which pushes clients receive, and keeps that consistent with their permissions.
//!
//! A client subscribes once, and SDKs do not resubscribe while they are connected. A subscription is therefore never
//! dropped because of a missing permission. It is withheld, and resumes as soon as the client has the permission.
//! Connections and registered instances are not affected.
//!
//! While authentication is not required, this module records which clients have state that would require it: a client
//! may stay connected for hours without sending a request that could be recorded.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use super::connection::Client;
use super::gateway::Gateway;
use super::handlers;
use crate::service::access::observed::Refusable;
use crate::service::access::review::Reviewed;
use crate::service::access::{Access, Area, Denied, Identity, Needs};
use domain::access::{Directory, Kind, Visible};
use engine::clock;

/// Interval between checks for changed permissions.
const CHECK_EVERY: Duration = Duration::from_millis(500);

/// Interval at which unauthenticated clients are recorded.
const NOTE_EVERY: Duration = Duration::from_secs(60);

/// A client's permissions, combined from all credentials that it has presented on its connection.
pub(super) struct Rights<'a> {
    /// `None` while authentication is not required, in which case everything is allowed.
    access: Option<&'a Access>,
    identities: Vec<Identity>,
}

impl<'a> Rights<'a> {
    /// `access` is `None` in tests of the layers below the handlers.
    pub(super) fn of(access: Option<&'a Access>, client: &Client) -> Rights<'a> {
        let access = access.filter(|access| access.guards(Area::Applications));
        let identities = access.map(|access| access.identities(&client.logins));
        Rights {
            access,
            identities: identities.unwrap_or_default(),
        }
    }

    pub(super) fn permit(&self, needs: &Needs<'_>) -> bool {
        let access = self.access;
        access.is_none_or(|access| access.permit_any(&self.identities, needs).is_ok())
    }

    /// The resources of a kind that the client may read in a namespace.
    pub(super) fn visible(&self, kind: Kind, namespace: &str) -> Visible {
        match self.access {
            Some(access) => access.visible_to_any(&self.identities, kind, namespace),
            None => Visible::everything(),
        }
    }

    /// True if the client has presented credentials that are still valid, or needs none.
    pub(super) fn are_known(&self) -> bool {
        self.access.is_none() || !self.identities.is_empty()
    }
}

/// Checks the permissions of all clients. Never returns.
///
/// # Cancel safety
/// Cancel safe.
pub(super) async fn watch(gateway: Arc<Gateway>) {
    let Some(access) = gateway.access() else {
        return;
    };
    // The access control state at the last check.
    let mut known: Option<(Arc<Directory>, bool)> = None;
    let mut looks = 0;
    let mut noted: Option<Instant> = None;
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        if !access.observes() {
            noted = None;
        } else if noted.is_none_or(|noted| clock::now().saturating_duration_since(noted) >= NOTE_EVERY) {
            noted = Some(clock::now());
            note_held(&gateway, access).await;
        }
        // Authentication can also be disabled while the node runs. Nothing is withheld after that.
        let now = (access.directory(), access.guards(Area::Applications));
        let is_known = known
            .as_ref()
            .is_some_and(|known| Arc::ptr_eq(&known.0, &now.0) && known.1 == now.1);
        if !is_known {
            known = Some(now);
            // The second round covers requests that passed the check before the change and took effect after the first
            // round.
            looks = 2;
        }
        let clients = match looks {
            0 => gateway.connections.take_reviews(),
            _ => gateway.connections.clients(),
        };
        looks = usize::saturating_sub(looks, 1);
        for client in clients {
            review(&gateway, &client);
            tokio::task::consume_budget().await;
        }
    }
}

fn review(gateway: &Gateway, client: &Arc<Client>) {
    let rights = Rights::of(gateway.access(), client);
    // IMPORTANT: cleared before the review, not after it. A concurrent request that withholds a push sets it again.
    let lacked = client.lacks_rights.swap(false, Ordering::AcqRel);
    if rights.access.is_none() && !lacked {
        return;
    }
    let Reviewed {
        ended,
        revived,
        withheld,
    } = handlers::review(client, gateway, &rights);
    if withheld > 0 {
        client.lacks_rights.store(true, Ordering::Release);
    }
    if ended + revived > 0 {
        let user = rights.identities.first().map(Identity::name).unwrap_or_default();
        tracing::info!(
            target: "rnacos::audit", user, remote = %client.remote, ended, revived,
            "client permissions changed; updated its config listeners and service subscriptions"
        );
    }
}

/// Records every client that has state for which it would need credentials.
async fn note_held(gateway: &Gateway, access: &Access) {
    for client in gateway.connections.clients() {
        let identities = access.identities(&client.logins);
        let mut last = Denied::NoUser;
        let mut permits = |needs: Needs<'_>| {
            let permitted = access.permit_any(&identities, &needs);
            permitted.inspect_err(|denied| last = *denied)
        };
        for request in handlers::forbidden(&client, &mut permits) {
            let held = Refusable {
                from: client.remote.ip().to_canonical(),
                client: &client.setup.version,
                application: &client.setup.app_name,
                user: identities.first().map(Identity::name).unwrap_or_default(),
                asked: ("gRPC", request),
            };
            access.observed.note_held(&held, last);
        }
        tokio::task::consume_budget().await;
    }
}
