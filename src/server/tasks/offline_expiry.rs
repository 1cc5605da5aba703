//! Brings temporarily offline instances back online when their offline period expires. Only the leader does this. Its
//! Raft command skips instances whose settings were changed in the meantime.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::service::base::failure_log::FailureLog;
use crate::service::base::wall_clock::WallClock;
use domain::naming::OverridePatch;
use domain::state::{Author, Command, NAMING_BATCH_MAX, NamingCommand, Reader};
use engine::clock;
use engine::consensus::Handle;

/// Interval between checks for instances whose offline period has expired. An instance comes back online at most this
/// long afterwards.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout for applying the command that brings instances online. When it expires, the next check retries.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// The user that the audit log shows when instances are brought online automatically.
const AUDIT_LOG_USER: &str = "rnacos";

/// Re-enables instances whose offline period has expired. Runs until its task is stopped.
pub(crate) async fn reenable_due_instances(handle: Handle, reader: Arc<Reader>, wall_clock: Arc<WallClock>) {
    let reading = FailureLog::new("reading offline instances");
    let writing = FailureLog::new("bringing instances back online");
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(now_ms) = wall_clock.trusted_now_ms().filter(|_| handle.status().leads()) else {
            continue;
        };
        let state = Arc::clone(&reader);
        let found = reading.run_blocking(move || state.naming_overrides()).await;
        let Some(found) = found else { continue };
        let mut over = BTreeMap::<_, Vec<_>>::new();
        for set in found {
            if set.until_ms.is_some_and(|until_ms| until_ms <= now_ms) {
                over.entry(set.service).or_default().push(set.endpoint);
            }
        }
        for (service, endpoints) in over {
            for part in endpoints.chunks(NAMING_BATCH_MAX) {
                let command = Command::Naming(NamingCommand::OverridePut {
                    service: service.clone(),
                    endpoints: part.to_vec(),
                    patch: OverridePatch {
                        enabled: Some(true),
                        if_expired_by_ms: Some(now_ms),
                        ..OverridePatch::default()
                    },
                });
                let author = Author {
                    now_ms,
                    user: AUDIT_LOG_USER.to_owned(),
                    address: String::new(),
                    ..Author::default()
                };
                let deadline = clock::now() + APPLY_TIMEOUT;
                let proposed = handle.propose_with_author(Some(author), command, deadline).await;
                if writing.record_result(proposed).is_some() {
                    tracing::info!(
                        service = service.grouped_name(),
                        count = part.len(),
                        "brought instances back online because their offline period expired"
                    );
                }
            }
        }
    }
}
