//! Distributed locks over gRPC, as in Nacos 3.0 and 3.3.

use std::sync::Arc;

use proto::nacos::Response;
use proto::nacos::lock::{
    LockInstance, LockNotificationRequest, LockOperationRequest, LockOperationResponse, LockResult,
};

use crate::dispatch::{Call, Failure, HandlerEntry, handler_table};
use crate::gateway::Gateway;
use crate::push_permissions::ClientPermissions;
use domain::access::{self, Action, Resource};
use domain::lock::{Kind, LockEdit, LockKey, LockOutcome, LockRequester, NAME_BYTES_MAX};
use engine::shutdown::Shutdown;
use rnacos_service::Services;
use rnacos_service::access::AccessRequirement;

/// Duration of a lock lease whose `expiredTime` is negative.
const LEASE_MS: u64 = 30_000;
/// Maximum duration of a lock lease.
const LEASE_MS_MAX: u64 = 1_800_000;
/// Maximum time to wait for a lock. Clients repeat their request after five minutes.
const WAIT_MS_MAX: u64 = 3_600_000;

pub(super) const HANDLERS: &[HandlerEntry] = handler_table! {
    LockOperationRequest => LockOperationResponse: handle_lock_operation;
};

async fn handle_lock_operation<'a>(
    call: &'a Call,
    request: LockOperationRequest<'a>,
) -> Result<LockOperationResponse<'a>, Failure> {
    let edit = parse_lock_operation(call, &request)?;
    let is_renewal = matches!(edit, LockEdit::Renew { .. } | LockEdit::CancelWait { .. });
    let waits = call.client.get_or_init_extension(|| ConnectionWaits {
        id: Arc::clone(&call.client.id),
        services: Arc::clone(call.services()),
        tasks: call.shutdown_signal().clone(),
    });
    waits.ok_or(Failure::unregistered())?;
    let response = call.services().locks.apply_edit(edit, &call.caller()).await?;
    let lock_result = to_lock_result(response);
    Ok(LockOperationResponse {
        result: lock_result.success,
        lock_result: (!is_renewal).then_some(lock_result),
        ..LockOperationResponse::ok()
    })
}

fn to_lock_result(response: LockOutcome) -> LockResult<'static> {
    let number = |count: u32| i32::try_from(count).unwrap_or(i32::MAX);
    match response {
        LockOutcome::Held { count, token } => LockResult {
            success: true,
            reentrant_count: number(count),
            fencing_token: i64::try_from(token).ok(),
            ..LockResult::default()
        },
        LockOutcome::Waiting { position } => LockResult {
            wait_position: number(position),
            waiting: true,
            ..LockResult::default()
        },
        LockOutcome::Released { count } => LockResult {
            success: true,
            reentrant_count: number(count),
            ..LockResult::default()
        },
        LockOutcome::Done => LockResult {
            success: true,
            ..LockResult::default()
        },
        LockOutcome::Refused(rejection) => LockResult {
            error_message: Some(rejection.to_string().into()),
            ..LockResult::default()
        },
    }
}

fn parse_lock_operation(call: &Call, request: &LockOperationRequest<'_>) -> Result<LockEdit, Failure> {
    let asked = &request.instance;
    let lock = parse_lock_key(asked)?;
    let connection = &*call.client.id;
    let owner = asked.owner.as_deref().filter(|owner| !owner.trim().is_empty());
    let owner: Box<str> = validate_lock_field("owner", owner.unwrap_or(connection))?.into();
    let asker = || LockRequester {
        owner: owner.clone(),
        connection: connection.into(),
    };
    Ok(match &*request.operation {
        "ACQUIRE" => LockEdit::Acquire {
            lease_ms: lease_ms(asked)?,
            wait_ms: asked
                .wait_time
                .and_then(|ms| u64::try_from(ms).ok())
                .unwrap_or(0)
                .min(WAIT_MS_MAX),
            requester: asker(),
            lock,
        },
        "RENEW" => LockEdit::Renew {
            lease_ms: lease_ms(asked)?,
            requester: asker(),
            lock,
        },
        "RELEASE" => LockEdit::Release { lock, owner },
        "CANCEL_WAIT" => LockEdit::CancelWait { lock, owner },
        other => {
            return Err(invalid_parameter_error(format!(
                "lockOperationEnum {other} is not allowed for clients"
            )));
        }
    })
}

fn parse_lock_key(asked: &LockInstance<'_>) -> Result<LockKey, Failure> {
    let kind = Kind::parse(&asked.lock_type)
        .ok_or_else(|| invalid_parameter_error(format!("unknown lockType {}", asked.lock_type)))?;
    Ok(LockKey {
        kind,
        name: validate_lock_field("key", &asked.key)?.into(),
    })
}

fn validate_lock_field<'a>(what: &str, text: &'a str) -> Result<&'a str, Failure> {
    if text.trim().is_empty() || text.len() > NAME_BYTES_MAX || text.contains('\0') {
        return Err(invalid_parameter_error(format!(
            "the lock {what} must be 1 to {NAME_BYTES_MAX} bytes long"
        )));
    }
    Ok(text)
}

fn lease_ms(asked: &LockInstance<'_>) -> Result<u64, Failure> {
    match asked.expired_time {
        None => Err(invalid_parameter_error("expiredTime is missing".to_owned())),
        Some(0) => Err(invalid_parameter_error("expiredTime must not be 0".to_owned())),
        Some(ms) => Ok(u64::try_from(ms).unwrap_or(LEASE_MS).min(LEASE_MS_MAX)),
    }
}

/// Builds an invalid-parameter error with `errorCode` 0, as the Java server does.
fn invalid_parameter_error(message: String) -> Failure {
    Failure::Response { code: 0, message }
}

/// Cancels the waits of a connection when it closes, because it can no longer be notified of a free lock.
struct ConnectionWaits {
    id: Arc<str>,
    services: Arc<Services>,
    tasks: Shutdown,
}

impl Drop for ConnectionWaits {
    fn drop(&mut self) {
        let id = Arc::clone(&self.id);
        let services = Arc::clone(&self.services);
        self.tasks
            .spawn_until_shutdown(async move { services.locks.cancel_waits(&id).await });
    }
}

/// Notifies clients of this node when a lock they wait for becomes free. Never returns.
pub(crate) async fn notify_lock_waiters(gateway: Arc<Gateway>) {
    loop {
        for (key, waiter) in gateway.services().locks.wait_for_lock_handoffs().await {
            let Some(client) = gateway.connections.find(&waiter.connection) else {
                continue;
            };
            let resource = Resource {
                name: Some(&*key.name),
                ..Resource::all_in_namespace(access::Kind::Lock, "")
            };
            if !ClientPermissions::for_client(gateway.access_control(), &client)
                .has_permission(&AccessRequirement::Resource(resource, Action::Write))
            {
                // Skip this waiter. If it does not acquire the lock, the lock is offered to the next waiter.
                continue;
            }
            let pushed = client.push_unacknowledged(|id| LockNotificationRequest {
                request_id: Some(id),
                lock_key: (&*key.name).into(),
                lock_type: key.kind.as_str().into(),
                owner: (&*waiter.owner).into(),
                notification_type: "AVAILABLE".into(),
                ..LockNotificationRequest::default()
            });
            if let Err(error) = pushed {
                tracing::debug!(%key, %error, "failed to notify client that the lock is available; the client will retry");
            }
        }
    }
}
