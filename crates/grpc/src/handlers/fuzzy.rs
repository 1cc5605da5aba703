//! Fuzzy watch: watching all configs or all services that match a pattern (nacos-protocol.md, "Fuzzy watch"). Config
//! and service watches differ only in their message and field names.

mod messages;

use std::convert::Infallible;
use std::future::Future;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use proto::nacos::config::{ConfigFuzzyWatchRequest, ConfigFuzzyWatchResponse};
use proto::nacos::naming::{NamingFuzzyWatchRequest, NamingFuzzyWatchResponse};
use proto::nacos::{Response, Text};
use tokio::sync::oneshot;

use self::messages::FuzzyMessages;
use super::naming;
use crate::connection::Client;
use crate::dispatch::{Call, Failure, HandlerEntry, handler_table};
use crate::guard::{self, PermissionCheck};
use crate::push_permissions::ClientPermissions;
use domain::access::VisibilityFilter;
use domain::model::{ConfigKey, NamespaceId, ServiceKey};
use rnacos_service::access::AccessRequirement;
use rnacos_service::access::permission_recheck::PermissionRecheckCounts;
use rnacos_service::fuzzy::{FuzzyNotification, FuzzyPusher, FuzzyWatch, PatternWatchResult};

/// Timeout for an acknowledgement. When it expires, the push counts as lost (nacos-protocol.md, "Pushes").
const ACK_TIMEOUT: Duration = Duration::from_secs(3);

/// Error code: the pattern limit is reached, and this pattern is not watched.
const TOO_MANY_PATTERNS: i32 = 50_310;
/// Error code: there are too many matches, and the client is not notified of the remaining ones.
const TOO_MANY_MATCHES: i32 = 50_311;

pub(super) const HANDLERS: &[HandlerEntry] = handler_table! {
    ConfigFuzzyWatchRequest => ConfigFuzzyWatchResponse: watch_configs;
    NamingFuzzyWatchRequest => NamingFuzzyWatchResponse: watch_services;
};

async fn watch_configs<'a>(
    call: &'a Call,
    request: ConfigFuzzyWatchRequest<'a>,
) -> Result<ConfigFuzzyWatchResponse<'a>, Failure> {
    let asked = PatternRequest {
        pattern: &request.group_key_pattern,
        kind: &request.watch_type,
        known: &request.received_group_keys,
        initializing: request.initializing,
    };
    watch::<ConfigKey, _>(call, asked).await
}

async fn watch_services<'a>(
    call: &'a Call,
    request: NamingFuzzyWatchRequest<'a>,
) -> Result<NamingFuzzyWatchResponse<'a>, Failure> {
    naming::ensure_registry_ready(call).await?;
    let asked = PatternRequest {
        pattern: &request.group_key_pattern,
        kind: &request.watch_type,
        known: &request.received_group_keys,
        initializing: request.initializing,
    };
    watch::<ServiceKey, _>(call, asked).await
}

/// The fields of a fuzzy watch request, for configs or services.
struct PatternRequest<'r, 'a> {
    pattern: &'r str,
    kind: &'r str,
    known: &'r [Text<'a>],
    initializing: bool,
}

async fn watch<'a, K: FuzzyMessages, R: Response<'a>>(
    call: &Call,
    asked: PatternRequest<'_, '_>,
) -> Result<R, Failure> {
    match asked.kind {
        "WATCH" => {}
        "CANCEL_WATCH" => {
            if let Some(watching) = call.client.find_extension::<FuzzyWatchState<K>>() {
                watching.watch.cancel(asked.pattern);
            }
            return Ok(R::ok());
        }
        other => {
            let text = format!("Param check invalid:invalid watchType : {other}");
            return Err(Failure::invalid_parameter(text));
        }
    }
    let watching = FuzzyWatchState::<K>::get_or_create(call).ok_or(Failure::unregistered())?;
    let known = asked.known.iter().map(AsRef::as_ref);
    let services = call.services();
    let visible = pattern_visibility_filter::<K>(asked.pattern, &call.client_permissions());
    if !visible.is_unrestricted() {
        call.connections().record_withheld_pushes(&call.client);
    }
    let watched = services.watch_fuzzy(&watching.watch, asked.pattern, known, asked.initializing, visible);
    let (code, message) = match watched.await? {
        PatternWatchResult::Complete => return Ok(R::ok()),
        PatternWatchResult::Truncated => (TOO_MANY_MATCHES, K::TOO_MANY_MATCHES),
        PatternWatchResult::TooMany => (TOO_MANY_PATTERNS, "too many fuzzy watch patterns"),
    };
    Ok(R::failure(code, message))
}

/// Applies the client's current permissions to its fuzzy watch matches.
pub(super) fn recheck_watch_permissions(
    client: &Client,
    permissions: &ClientPermissions<'_>,
) -> PermissionRecheckCounts {
    let partial = recheck_watch_permissions_for_kind::<ConfigKey>(client, permissions)
        + recheck_watch_permissions_for_kind::<ServiceKey>(client, permissions);
    PermissionRecheckCounts {
        withheld: partial,
        ..PermissionRecheckCounts::default()
    }
}

fn recheck_watch_permissions_for_kind<K: FuzzyMessages>(
    client: &Client,
    permissions: &ClientPermissions<'_>,
) -> usize {
    let watching = client.find_extension::<FuzzyWatchState<K>>();
    let is_partial = watching.is_some_and(|watching| {
        watching
            .watch
            .recheck_permissions(|text| pattern_visibility_filter::<K>(text, permissions))
    });
    usize::from(is_partial)
}

/// The filter that selects the matches of a fuzzy watch pattern that the client may read.
fn pattern_visibility_filter<K: FuzzyMessages>(
    text: &str,
    permissions: &ClientPermissions<'_>,
) -> VisibilityFilter {
    let namespace = text.split(">>").next().unwrap_or_default();
    // Applies the same namespace wildcard rule as `guard::check_pattern_access`.
    if !namespace.contains('*') {
        return permissions.visibility_filter(K::KIND, NamespaceId::new(namespace).as_str());
    }
    if permissions.has_permission(&AccessRequirement::Administrator) {
        VisibilityFilter::allow_all()
    } else {
        VisibilityFilter::deny_all()
    }
}

/// Returns two flags, for configs and for services: whether the client watches a pattern although it may not read any
/// of its matches.
pub(super) fn has_forbidden_patterns(client: &Client, check: &mut PermissionCheck<'_>) -> (bool, bool) {
    (
        has_forbidden_pattern_of_kind::<ConfigKey>(client, check),
        has_forbidden_pattern_of_kind::<ServiceKey>(client, check),
    )
}

fn has_forbidden_pattern_of_kind<K: FuzzyMessages>(client: &Client, check: &mut PermissionCheck<'_>) -> bool {
    let watching = client.find_extension::<FuzzyWatchState<K>>();
    let patterns = watching.map(|watching| watching.watch.patterns());
    let mut patterns = patterns.into_iter().flatten();
    patterns.any(|text| guard::check_pattern_access(&text, K::KIND, check).is_err())
}

/// The patterns watched by a connection. Dropped together with the connection.
struct FuzzyWatchState<K: FuzzyMessages> {
    watch: Arc<FuzzyWatch<K>>,
    /// Dropping this sender stops the notification task.
    _alive: oneshot::Sender<Infallible>,
}

impl<K: FuzzyMessages> FuzzyWatchState<K> {
    /// The client's fuzzy watch state. On its first pattern, creates the state and starts the notification task. `None`
    /// if the client is unregistered.
    fn get_or_create(call: &Call) -> Option<Arc<FuzzyWatchState<K>>> {
        let client = &call.client;
        client.get_or_init_extension(|| {
            let watch = Arc::new(call.services().open_fuzzy_watch::<K>());
            let (alive, gone) = oneshot::channel::<Infallible>();
            let pusher = FuzzyStreamPusher(Arc::clone(client), PhantomData::<fn() -> K>);
            let services = Arc::clone(call.services());
            let watched = Arc::clone(&watch);
            call.shutdown_signal().spawn_until_shutdown(async move {
                tokio::select! {
                    _ = gone => {}
                    () = services.run_fuzzy_notifier(&watched, &pusher) => {
                        let client = &pusher.0;
                        tracing::info!(remote = %client.remote, "disconnected client: a fuzzy watch notification was never acknowledged");
                        client.close();
                    }
                }
            });
            FuzzyWatchState {
                watch,
                _alive: alive,
            }
        })
    }
}

/// Sends notifications over the client's stream, with the messages for `K`.
struct FuzzyStreamPusher<K>(Arc<Client>, PhantomData<fn() -> K>);

impl<K: FuzzyMessages> FuzzyPusher for FuzzyStreamPusher<K> {
    fn send_notification(
        &self,
        notice: FuzzyNotification,
    ) -> impl Future<Output = bool> + Send + 'static + use<K> {
        let client = Arc::clone(&self.0);
        async move {
            let pushed = match &notice {
                FuzzyNotification::Change(key, exists) => {
                    let push = client.push(ACK_TIMEOUT, |id| K::change_message(id, key, *exists));
                    push.await
                }
                sync => client.push(ACK_TIMEOUT, |id| K::sync_message(id, sync)).await,
            };
            pushed.is_ok()
        }
    }
}
