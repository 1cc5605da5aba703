//! Takes many instances offline with one request, and brings them back online.

use std::sync::Arc;

use serde::Deserialize;

use crate::extension_routes::extension_routes;
use crate::form::{parse_optional_number, required_text};
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::access::{Action, Resource};
use domain::api::services::{EnableInstancesParams, OpenEndedInstanceJson, UpdatedInstancesJson};
use domain::model::{Endpoint, NamespaceId, ServiceKey, address};
use engine::clock;
use engine::error::{Error, Result};

extension_routes! {
    /// Takes instances offline, or brings them online.
    Put "/v3/console/rnacos/instances" Console Checked Leader V3
        setInstancesEnabled: set_instances_enabled(EnableInstancesParams<InstanceRefJson>) -> UpdatedInstancesJson;
}

/// Maximum number of instances in a request. A search by host address has the same limit.
const INSTANCES_MAX: usize = 1_000;
/// Maximum time for which instances can be taken offline, in seconds (one month).
const OFFLINE_SECONDS_MAX: i64 = 31 * 86_400;

/// An instance as returned by the search for instances by address. Other fields are ignored.
#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct InstanceRefJson {
    namespace_id: String,
    group_name: String,
    service_name: String,
    ip: String,
    port: u16,
    cluster_name: String,
}

fn set_instances_enabled(
    call: Call<'_>,
    params: EnableInstancesParams<InstanceRefJson>,
) -> Result<HandlerOutput> {
    let enabled = params.enabled;
    let named = required_text("instances", &params.instances)?;
    let named: Vec<InstanceRefJson> = serde_json::from_str(named)
        .map_err(|error| Error::Invalid(format!("instances must be a JSON array of instances: {error}")))?;
    if named.len() > INSTANCES_MAX {
        return Err(Error::Invalid(format!(
            "{} instances exceed the limit of {INSTANCES_MAX}: update them in batches",
            named.len()
        )));
    }
    let seconds: Option<i64> = parse_optional_number(&params.seconds, "long")?;
    if seconds.is_some_and(|seconds| enabled || !(1..=OFFLINE_SECONDS_MAX).contains(&seconds)) {
        return Err(Error::Invalid(format!(
            "seconds must be from 1 to {OFFLINE_SECONDS_MAX}, and is only valid when taking instances offline"
        )));
    }
    let chosen = named.into_iter().map(|one| {
        let namespace = NamespaceId::from(Some(&*one.namespace_id));
        let service = ServiceKey::new(&namespace, &one.group_name, &one.service_name);
        call.check_permission(&Resource::service(&service), Action::Write)?;
        Ok((service, Endpoint::new(&one.ip, one.port, &one.cluster_name)))
    });
    let chosen: Vec<_> = chosen.collect::<Result<_>>()?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move {
        let until_ms = seconds.map(|seconds| clock::wall_ms() + seconds * 1_000);
        let result = services
            .naming
            .registry
            .set_instances_enabled(chosen, enabled, until_ms, &caller)
            .await?;
        let open_ended = result
            .open_ended
            .iter()
            .map(|(service, endpoint)| OpenEndedInstanceJson {
                service: service.into(),
                address: address::join_host_port(&endpoint.ip, endpoint.port),
            });
        Ok(UpdatedInstancesJson {
            count: result.count,
            until_ms,
            open_ended: open_ended.collect(),
        })
    })
}
