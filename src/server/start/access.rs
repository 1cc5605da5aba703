//! Prepares access control in a new cluster: a secret for signing tokens, and the first administrator from the
//! settings.

use std::sync::Arc;
use std::time::Duration;

use super::welcome;
use crate::service::access::Access;
use crate::service::base::failure_log::FailureLog;
use crate::service::base::node::ThisNode;
use crate::service::base::wall_clock::WallClock;
use domain::access::{
    CONFIGURED_SIGNING_SECRETS_MAX, DirectoryEdit, PasswordHash, SECRET_LENGTH_MAX, SigningSecretsChange,
    TokenKeys,
};
use domain::state::{Author, Command, Outcome, Reader};
use engine::clock;
use engine::consensus::Handle;
use engine::settings::{self, Exposure};

/// Interval between checks until the token secret and the first administrator exist.
const SETUP_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Interval between checks of the token secrets in normal operation.
const SECRETS_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Timeout for applying an access control change. When it expires, the next check retries.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);

/// Prepares access control, logs its state, and maintains the token secrets until its task is stopped.
pub(crate) async fn prepare_access_control(
    handle: Handle,
    reader: Arc<Reader>,
    access: Arc<Access>,
    node: Arc<ThisNode>,
    settings: settings::Access,
    wall_clock: Arc<WallClock>,
) {
    if settings.open_access_refused {
        tracing::warn!(
            "RNACOS_ENABLE_CONSOLE_AUTH=false is ignored unless RNACOS_SDK_HOST=127.0.0.1 and RNACOS_CONSOLE_HOST is \
             a loopback address: managing users, roles and permissions requires a login"
        );
    }
    let cluster = node.short_cluster_id();
    let set_up_and_report = async {
        let is_first_start = reader.access_directory().generated_signing_secret().is_none();
        run_initial_setup(&handle, &reader, &settings).await;
        // The entries that this node has not applied yet may create an administrator or enable authentication.
        wait_until_current(&handle).await;
        while !access.has_loaded_state() {
            tokio::time::sleep(SETUP_CHECK_INTERVAL).await;
        }

        welcome::log_if_switch_overrides_setting(&access);
        if is_first_start || access.setup_code().is_some() {
            welcome::log_until_set_up(&access, &node.url()).await;
        } else if settings.exposure == Exposure::Local {
            welcome::log_who_is_served(&access);
        }
    };
    tokio::join!(
        set_up_and_report,
        maintain_secrets(&handle, &reader, cluster, &settings, &wall_clock),
    );
}

/// Makes the leader create the first administrator. Returns once the token signing secret exists, and also the
/// administrator if the settings name one.
async fn run_initial_setup(handle: &Handle, reader: &Reader, settings: &settings::Access) {
    let failures = FailureLog::new("initializing access control");
    loop {
        let directory = reader.access_directory();
        let has_administrator = directory.has_administrator() || settings.first_administrator.is_none();
        if directory.generated_signing_secret().is_some() && has_administrator {
            break;
        }
        tokio::time::sleep(SETUP_CHECK_INTERVAL).await;
        if directory.generated_signing_secret().is_none() || !handle.status().leads() {
            continue;
        }
        if let Some((user, password)) = &settings.first_administrator {
            let text = password.expose().to_owned();
            match tokio::task::spawn_blocking(move || PasswordHash::from_password(&text)).await {
                Ok(Ok(password)) => {
                    let edit = DirectoryEdit::CreateFirstAdmin {
                        user: user.as_str().into(),
                        password,
                    };
                    propose_access_change(handle, &failures, edit).await;
                }
                Ok(Err(error)) => {
                    return tracing::error!("invalid RNACOS_INIT_ADMIN_PASSWORD: {error}");
                }
                Err(error) => return tracing::error!(%error, "failed to create the first administrator"),
            }
        }
    }
}

/// Waits until this node has applied every write that was acknowledged before the call.
async fn wait_until_current(handle: &Handle) {
    while handle.read_index(clock::now() + APPLY_TIMEOUT).await.is_err() {
        tokio::time::sleep(SECRETS_CHECK_INTERVAL).await;
    }
}

/// Reports this node's configured token secrets to the cluster once, and replaces the generated secret after a restore
/// from backup ([`domain::access::TokenSecrets`]). The leader also deletes previous token secrets once they expire.
async fn maintain_secrets(
    handle: &Handle,
    reader: &Reader,
    cluster: &str,
    settings: &settings::Access,
    wall_clock: &WallClock,
) {
    let own = settings.token_keys.as_deref().map(TokenKeys::secrets);
    let own = own.unwrap_or_default().iter();
    let set: Vec<_> = own
        .filter(|secret| secret.len() <= SECRET_LENGTH_MAX)
        .take(CONFIGURED_SIGNING_SECRETS_MAX)
        .cloned()
        .collect();
    let mut is_stored = false;
    let failures = FailureLog::new("storing the token secrets");
    loop {
        let pause = if is_stored {
            SECRETS_CHECK_INTERVAL
        } else {
            SETUP_CHECK_INTERVAL
        };
        tokio::time::sleep(pause).await;
        let directory = reader.access_directory();
        let now_s = clock::wall_ms().unsigned_abs() / 1_000;
        let secrets = directory.secrets();
        is_stored |= directory.generated_signing_secret().is_some() && secrets.is_up_to_date(cluster, &set);
        if !is_stored {
            let lifetime_s = u64::from(settings.token_ttl_s.max(settings.console_ttl_s));
            // Within the same cluster, keep the previous signing secrets for two token lifetimes: nodes are
            // reconfigured one by one, and those with the old settings continue to sign tokens.
            let nodes_change = *secrets.cluster == *cluster;
            let change = SigningSecretsChange {
                cluster: cluster.into(),
                generated: new_secret().into(),
                configured: set.clone(),
                until_s: now_s + lifetime_s * if nodes_change { 2 } else { 1 },
            };
            is_stored = propose_access_change(handle, &failures, DirectoryEdit::ChangeSecrets(change)).await;
        } else if let Some(now_s) = wall_clock
            .now_ms_if_no_recent_jump()
            .map(|now_ms| now_ms.unsigned_abs() / 1_000)
            && secrets.has_expired_signing_secret(now_s)
            && handle.status().leads()
        {
            propose_access_change(handle, &failures, DirectoryEdit::PruneSecrets(now_s)).await;
        }
    }
}

/// Proposes an access control change and returns whether it was applied.
async fn propose_access_change(handle: &Handle, failures: &FailureLog, edit: DirectoryEdit) -> bool {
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

/// Generates a token signing secret: 32 random bytes in base64, the form also used in the settings.
fn new_secret() -> String {
    domain::access::encode_base64(&rand::random::<[u8; 32]>())
}
