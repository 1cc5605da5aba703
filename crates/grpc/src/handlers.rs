//! Handlers for each request type. They only parse the request, call a service and encode the response.

mod ai;
mod config;
mod connection_requests;
mod fuzzy;
mod lock;
mod naming;

use std::sync::Arc;

use proto::nacos::Message as _;
use proto::nacos::config::{ConfigBatchListenRequest, ConfigFuzzyWatchRequest};
use proto::nacos::naming::{InstanceRequest, NamingFuzzyWatchRequest, SubscribeServiceRequest};

pub(super) use naming::parse_service_key as service_key;

use super::connection::Client;
use super::dispatch::HandlerEntry;
use super::gateway::Gateway;
use super::guard::PermissionCheck;
use super::push_permissions::ClientPermissions;
use domain::model::ServiceKey;
use rnacos_service::access::permission_recheck::PermissionRecheckCounts;

/// All entries of the handler table.
pub(super) fn handler_entries() -> impl Iterator<Item = &'static HandlerEntry> {
    let named = connection_requests::HANDLERS.iter().chain(fuzzy::HANDLERS);
    let named = named.chain(lock::HANDLERS).chain(ai::HANDLERS);
    named
        .chain(config::handler_entries())
        .chain(naming::handler_entries())
}

pub(super) use lock::notify_lock_waiters as notify_locks;

/// Called when a client has registered.
pub(super) fn on_client_registered(client: &Arc<Client>, gateway: &Gateway) {
    config::notify_all_until_first_listen(client, gateway);
    naming::on_client_connected(client, gateway);
}

/// Keeps the client's instances listed if its connection closes soon.
pub(super) fn expect_move(client: &Client) {
    if let Some(connected) = client.find_extension::<naming::NamingClientState>() {
        connected.client.mark_redirected();
    }
}

/// Pushes a service's instance list to a subscribed client, even if the list has not changed.
pub(super) fn push_service(client: &Client, service: &ServiceKey) {
    if let Some(connected) = client.find_extension::<naming::NamingClientState>() {
        connected.client.push(service);
    }
}

/// Called before the stream of a client ends.
pub(super) fn on_stream_ending(client: &Client) {
    config::notify_to_trigger_reconnect(client);
}

/// Suspends pushes of the configs, services and fuzzy watch matches that the client may not read, and resumes
/// the permitted ones.
pub(super) fn recheck_permissions(
    client: &Client,
    gateway: &Gateway,
    permissions: &ClientPermissions<'_>,
) -> PermissionRecheckCounts {
    config::recheck_listener_permissions(client, gateway, permissions)
        + naming::recheck_subscription_permissions(client, permissions)
        + fuzzy::recheck_watch_permissions(client, permissions)
}

/// Finds the client's listeners, subscriptions, watches and instances that its current permissions would deny, and
/// returns the request types that create them. Does not cancel any of them.
pub(super) fn forbidden_request_types(client: &Client, check: &mut PermissionCheck<'_>) -> Vec<&'static str> {
    let (watches_configs, watches_services) = fuzzy::has_forbidden_patterns(client, check);
    let found = [
        (
            config::listens_to_forbidden_config(client, check),
            ConfigBatchListenRequest::TYPE,
        ),
        (
            naming::has_forbidden_subscription(client, check),
            SubscribeServiceRequest::TYPE,
        ),
        (
            naming::has_forbidden_registration(client, check),
            InstanceRequest::TYPE,
        ),
        (watches_configs, ConfigFuzzyWatchRequest::TYPE),
        (watches_services, NamingFuzzyWatchRequest::TYPE),
    ];
    let found = found.into_iter().filter(|(is_forbidden, _)| *is_forbidden);
    found.map(|(_, request)| request).collect()
}

#[cfg(test)]
mod tests {
    use crate::dispatch::is_config_request;

    /// Every new request type must be added here, so that its author decides whether it needs data from the Raft log.
    #[test]
    fn every_request_type_declares_raft_log_dependency() {
        let (mut waits, does_not): (Vec<&str>, Vec<&str>) = super::handler_entries()
            .map(|row| row.name)
            .partition(|name| is_config_request(name));
        waits.sort_unstable();
        assert_eq!(
            waits,
            [
                "ConfigBatchListenRequest",
                "ConfigFuzzyWatchRequest",
                "ConfigPublishRequest",
                "ConfigQueryRequest",
                "ConfigRemoveRequest",
            ]
        );
        let naming = [
            "Instance",
            "Service",
            "NamingFuzzyWatch",
            "HealthCheck",
            "Subscribe",
            "Lock",
            "Mcp",
            "Agent",
            "Prompt",
        ];
        for name in does_not {
            assert!(naming.iter().any(|part| name.contains(part)), "{name}");
        }
    }
}
