//! Exports persistent instances to another registry, and verifies that it serves them as written.
//!
//! Nacos 2 and 3 store the operator overrides of an instance separately from its registration, and the overrides take
//! precedence. They would also mask later registrations, so they are written only for instances whose registration had
//! no effect.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Address, Client, ClientError, Instance as Listed};
use domain::follow::instance_md5;
use domain::model::{Md5, address};
use migration::item::{Instance, Item};
use migration::last_synced::{Drift, md5_of_instance};
use migration::live_server::SourceProduct;
use migration::remote_writes;
use migration::report::{ItemImportResult, Outcome, Report};

use super::target::decide_export_outcome;

/// Number of times the instance lists are polled before a registration is considered ineffective. Nacos refreshes the
/// lists after 0.5 s.
const POLLS_AFTER_REGISTRATION: u32 = 6;
/// Number of times the instance lists are polled after writing operator overrides.
const POLLS_AFTER_OVERRIDE: u32 = 20;
/// Delay between two polls.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

const INSTANCE_DIFFERS_MESSAGE: &str =
    "the instance has a different cluster, weight, state or metadata in the target";

/// Registered instances, each with the outcome to report once the registry lists it.
#[derive(Default)]
pub(super) struct RegisteredInstances(Vec<(Instance, ItemImportResult)>);

impl RegisteredInstances {
    /// Registers an instance if it is missing in the target or may be overwritten.
    /// [`RegisteredInstances::report_results`] reports the result later.
    pub(super) async fn register(
        &mut self,
        client: &mut Client,
        it: &Instance,
        drift: impl FnOnce(Md5, Option<Md5>) -> Drift,
        overwrites: bool,
        dry_run: bool,
    ) -> Result<Option<ItemImportResult>, ClientError> {
        let mut there = client
            .instances(it.name.key())
            .await
            .or_else(empty_list_if_missing)?;
        there.retain(|there| has_same_address(there, it));
        let differs = (!there.is_empty()).then(|| !there.iter().any(|there| is_same_instance(there, it)));
        let ours = md5_of_instance(it);
        let theirs = match differs {
            Some(false) => Some(ours),
            _ => there
                .iter()
                .find(|there| there.cluster == it.cluster)
                .map(listed_instance_md5),
        };
        let drift = drift(ours, theirs);
        if let Some(kept) = drift.result_if_skipped(overwrites) {
            return Ok(Some(kept));
        }
        let outcome = match decide_export_outcome(differs, overwrites, INSTANCE_DIFFERS_MESSAGE) {
            Ok(outcome) => drift.add_conflict_reason(outcome.into()),
            Err(done) => return Ok(Some(drift.add_conflict_reason(done))),
        };
        if dry_run {
            return Ok(Some(outcome));
        }
        if differs.is_some() && there.iter().all(|there| there.cluster != it.cluster) {
            let (ip, port) = (it.ip.as_str(), it.port.to_string());
            client
                .deregister_persistent(it.name.key(), Address { ip, port: &port })
                .await?;
        }
        remote_writes::register_persistent_instance(client, it).await?;
        self.0.push((it.clone(), outcome));
        Ok(None)
    }

    /// Adds the results of all registered instances to the report.
    pub(super) async fn report_results(
        &mut self,
        client: &mut Client,
        kind: SourceProduct,
        report: &mut Report,
    ) -> Result<(), ClientError> {
        self.wait_until_listed(client, kind, POLLS_AFTER_REGISTRATION, report)
            .await?;
        for (it, outcome) in std::mem::take(&mut self.0) {
            match remote_writes::override_instance(client, &it).await {
                Ok(()) => self.0.push((it, outcome)),
                Err(error @ ClientError::Unreachable(_)) => return Err(error),
                Err(error) => report.add(
                    instance_label(it),
                    ItemImportResult::new(Outcome::Refused, error.to_string()),
                ),
            }
        }
        self.wait_until_listed(client, kind, POLLS_AFTER_OVERRIDE, report)
            .await?;
        for (it, _) in self.0.drain(..) {
            let reason = "the target accepted the instance but does not list it with the exported values";
            report.add(
                instance_label(it),
                ItemImportResult::new(Outcome::Refused, reason),
            );
        }
        Ok(())
    }

    /// Polls the target registry until it lists the pending instances with the exported values. Each such instance is
    /// added to the report and removed from the pending list.
    async fn wait_until_listed(
        &mut self,
        client: &mut Client,
        kind: SourceProduct,
        looks: u32,
        report: &mut Report,
    ) -> Result<(), ClientError> {
        for look in 0..looks {
            if look > 0 && !self.0.is_empty() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            let mut lists = BTreeMap::new();
            for (it, outcome) in std::mem::take(&mut self.0) {
                if !lists.contains_key(&it.name) {
                    let list = client
                        .instances(it.name.key())
                        .await
                        .or_else(empty_list_if_missing)?;
                    lists.insert(it.name.clone(), list);
                }
                let mut there = lists
                    .get(&it.name)
                    .into_iter()
                    .flatten()
                    .filter(|there| has_same_address(there, &it));
                let is_shown = match kind {
                    // r-nacos does not list disabled instances.
                    SourceProduct::RNacos if !it.enabled => there.all(|there| is_same_instance(there, &it)),
                    _ => there.any(|there| is_same_instance(there, &it)),
                };
                if is_shown {
                    report.add(instance_label(it), outcome);
                } else {
                    self.0.push((it, outcome));
                }
            }
        }
        Ok(())
    }
}

fn empty_list_if_missing(error: ClientError) -> Result<Vec<Listed>, ClientError> {
    match error {
        ClientError::NotFound(_) | ClientError::Refused(_) => Ok(Vec::new()),
        error => Err(error),
    }
}

fn instance_label(it: Instance) -> String {
    Item::Instance(it).label()
}

fn listed_instance_md5(there: &Listed) -> Md5 {
    let metadata = there.metadata.as_object().into_iter().flatten();
    let metadata = metadata.map(|(name, value)| (name.as_str(), value.as_str().unwrap_or_default()));
    instance_md5(
        there.weight.parse().unwrap_or(1.0),
        there.enabled != "false",
        metadata,
    )
}

fn has_same_address(there: &Listed, it: &Instance) -> bool {
    address::same_host(&there.ip, &it.ip) && there.port == it.port.to_string()
}

fn is_same_instance(there: &Listed, it: &Instance) -> bool {
    // r-nacos stores the weight as a 32-bit float.
    let is_same_weight = |weight: f64| (weight - it.weight).abs() <= it.weight * f64::from(f32::EPSILON);
    there.cluster == it.cluster
        && there.weight.parse().is_ok_and(is_same_weight)
        && (there.enabled != "false") == it.enabled
        && there.metadata == serde_json::json!(it.metadata)
}
