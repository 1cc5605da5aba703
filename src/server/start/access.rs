//! Prepares access control in a new cluster: creates the first administrator from the settings, and logs who must log in.

use std::sync::Arc;
use std::time::Duration;

use super::welcome;
use crate::service::access::Access;
use crate::service::base::failure_log::FailureLog;
use crate::service::base::node::ThisNode;
use crate::service::base::readiness::Readiness;
use domain::access::{DirectoryEdit, PasswordHash};
use domain::state::{Author, Command, Outcome};
use engine::clock;
use engine::consensus::Handle;
use settings::Exposure;

/// Interval between checks until the token secret and the first administrator exist.
pub(super) const SETUP_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Delay before a node without a leader tries again to catch up.
const CATCH_UP_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Timeout for applying an access control change. When it expires, the next check retries.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);

/// Prepares access control, and logs its state.
pub(crate) async fn prepare_access_control(
    handle: Handle,
    access: Arc<Access>,
    readiness: Arc<Readiness>,
    node: Arc<ThisNode>,
) {
    if access.settings.open_access_refused {
        tracing::warn!(
            "RNACOS_ENABLE_CONSOLE_AUTH=false is ignored unless RNACOS_SDK_HOST=127.0.0.1 and RNACOS_CONSOLE_HOST is \
             a loopback address: managing users, roles and permissions requires a login"
        );
    }
    let has_token_secret = || access.user_directory().generated_signing_secret().is_some();
    let is_first_start = !has_token_secret();
    while !has_token_secret() || !readiness.has_loaded_state() {
        tokio::time::sleep(SETUP_CHECK_INTERVAL).await;
    }
    // The entries that this node has not applied yet may create an administrator or enable authentication.
    wait_until_current(&handle).await;
    if let Err(error) = create_first_administrator(&handle, &access).await {
        tracing::error!(%error, "failed to create the administrator of RNACOS_INIT_ADMIN_PASSWORD");
    }

    welcome::log_if_switch_overrides_setting(&access);
    if is_first_start || access.setup_code().is_some() {
        welcome::log_until_set_up(&access, &node.url()).await;
    } else if access.settings.exposure == Exposure::Local {
        welcome::log_who_is_served(&access);
    }
}

/// Creates the administrator that the settings name, unless the cluster has one. This node is not ready until then, so
/// it does not wait for a leader that has the same settings. The state accepts only the first proposal.
async fn create_first_administrator(handle: &Handle, access: &Access) -> anyhow::Result<()> {
    let is_missing = || !access.user_directory().has_administrator();
    let Some((user, password)) = access
        .settings
        .first_administrator
        .as_ref()
        .filter(|_| is_missing())
    else {
        return Ok(());
    };
    let text = password.expose().to_owned();
    let password = engine::blocking::spawn_blocking(move || PasswordHash::from_password(&text)).await??;

    let failures = FailureLog::new("initializing access control");
    while is_missing() {
        let edit = DirectoryEdit::CreateFirstAdmin {
            user: user.as_str().into(),
            password: password.clone(),
        };
        if !propose_access_change(handle, &failures, edit).await {
            tokio::time::sleep(SETUP_CHECK_INTERVAL).await;
        }
    }
    Ok(())
}

/// Waits until this node has applied every write that was acknowledged before the call.
async fn wait_until_current(handle: &Handle) {
    while handle.read_index(clock::now() + APPLY_TIMEOUT).await.is_err() {
        tokio::time::sleep(CATCH_UP_RETRY_DELAY).await;
    }
}

/// Proposes an access control change and returns whether it was applied.
pub(super) async fn propose_access_change(
    handle: &Handle,
    failures: &FailureLog,
    edit: DirectoryEdit,
) -> bool {
    let author = Author {
        now_ms: clock::wall_ms(),
        ..Author::default()
    };
    let command = Command::Access(Box::new(edit));
    let proposed = handle
        .propose_with_author(Some(author), command, clock::now() + APPLY_TIMEOUT)
        .await;
    match failures.record_result(proposed) {
        Some(Outcome::AccessDone | Outcome::AccessRefused(_)) => return true,
        Some(other) => tracing::warn!(outcome = ?other, "failed to initialize access control"),
        None => {}
    }
    false
}
