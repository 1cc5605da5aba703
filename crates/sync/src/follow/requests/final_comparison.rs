//! The final check of `rnacos follow finish`. It compares every stored item on both sides.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::preview::{list_all_instances, list_namespaces, open_worker};
use crate::follow::error::Result;
use crate::follow::items::item_sync::{AllowedWrites, SyncAttempt};
use crate::follow::items::remote_configs::RemoteConfigs;
use crate::follow::key_format::config_key;
use crate::follow::loops::sync_loop::{SyncContext, SyncedKind as _};
use crate::follow::{SyncDependencies, SyncKey, SyncTask};
use domain::follow::SyncKeyRange;
use migration::difference::{Difference, Finding};

/// Maximum number of times that a differing item is compared. The retries give the sync time to copy recent changes.
const ROUNDS_MAX: u32 = 8;
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// With more differences than this, the sync is far behind, and they are reported immediately.
const RECHECKED_ITEMS_MAX: usize = 1_000;

/// Returns the synced items that differed in every round of the comparison, and the differences of those that only an
/// import copies.
pub(in crate::follow) async fn differences(
    dependencies: &Arc<SyncDependencies>,
    task: &SyncTask,
) -> Result<Vec<Finding>> {
    let mut context = SyncContext::new(open_worker(dependencies, task, None).await?);
    let worker = Arc::clone(&context.worker);
    let mut lines = Vec::new();
    list_namespaces(dependencies, task, &mut context, &mut lines).await?;
    if !task.is_read_only
        && let Some(reason) = worker
            .check_marker(context.pool.primary_client()?)
            .await?
            .halt_reason(task)
    {
        return Ok(vec![parse_finding(
            &format!("copying: {reason}"),
            Difference::Outdated,
        )]);
    }
    let configs = worker
        .list_configs(&RemoteConfigs::list(&mut context).await?, None)
        .await?;
    let config_keys = Vec::from_iter(configs.iter().filter_map(|item| config_key(&item.key)));
    let mut context = context.for_other_resource_kind();
    let instances = list_all_instances(&mut context).await?.0;
    let mut differing: BTreeMap<_, _> = configs
        .into_iter()
        .chain(instances)
        .map(|item| (item.key, String::new()))
        .collect();
    // Copy changed attributes here. Config lists omit them, so the sync could take minutes to find them.
    let allowed_writes = if task.is_read_only {
        AllowedWrites::Nothing
    } else {
        AllowedWrites::Attributes
    };
    for round in 1..=ROUNDS_MAX {
        let mut bases = worker
            .bases
            .load(differing.keys().cloned().map(SyncKeyRange::One).collect())
            .await?;
        let work = differing
            .into_keys()
            .map(|key| {
                (
                    key.clone(),
                    (bases.remove(&key).unwrap_or_default(), allowed_writes),
                )
            })
            .collect();
        let still_differing = Mutex::new(BTreeMap::new());
        let record_result = |key: &SyncKey, result: Result<SyncAttempt>| {
            let reason = result.map_or_else(
                |error| Some(error.to_string()),
                |attempt| attempt.difference.map(str::to_owned),
            );
            still_differing
                .lock()
                .extend(reason.map(|reason| (key.clone(), reason)));
        };
        worker.sync_items(&mut context.pool, work, &record_result).await?;
        differing = still_differing.into_inner();
        if round == ROUNDS_MAX || !(1..=RECHECKED_ITEMS_MAX).contains(&differing.len()) {
            break;
        }
        tokio::time::sleep(ROUND_INTERVAL).await;
    }

    let mut findings = Vec::from_iter(lines.iter().map(|line| parse_finding(line, Difference::Outdated)));
    findings.extend(differing.into_iter().map(|(key, reason)| Finding {
        item: key.to_string(),
        reason,
        difference: Difference::Outdated,
    }));
    if !task.is_read_only {
        let pool = &mut context.pool;
        findings.extend(worker.compare_gray_versions(pool, &config_keys).await?.findings);
        findings.extend(worker.namespace_findings(pool).await?);
        findings.extend(worker.service_findings(pool).await?);
    }
    Ok(findings)
}

/// Converts a line of the form `item: reason`, as the sync report has them.
pub(super) fn parse_finding(line: &str, difference: Difference) -> Finding {
    let (item, reason) = line.split_once(": ").unwrap_or(("", line));
    Finding {
        item: item.to_owned(),
        reason: reason.to_owned(),
        difference,
    }
}
