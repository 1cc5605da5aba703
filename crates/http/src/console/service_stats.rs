//! `/v3/console/rnacos/services/notes`: subscriber counts and failure start times for service lists.

use std::sync::Arc;

use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::access::{Action, Resource};
use domain::model::{NamespaceId, ServiceKey};
use engine::error::{Error, Result};
use rnacos_service::naming::service_stats::SERVICES_MAX;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/console/rnacos/services/notes" Console Checked Registry V3 service_stats;
};

/// Returns the subscriber count and failure start time of each given service. `services` is a JSON list of
/// namespace, group and name.
fn service_stats(call: Call<'_>) -> Result<HandlerOutput> {
    let named: Vec<(String, String, String)> = serde_json::from_str(call.params.required("services")?)
        .map_err(|error| {
            Error::Invalid(format!("services must be a JSON array of service names: {error}"))
        })?;
    if named.len() > SERVICES_MAX {
        return Err(Error::Invalid(format!(
            "at most {SERVICES_MAX} services can be queried per request, got {}",
            named.len()
        )));
    }
    let mut wanted = Vec::with_capacity(named.len());
    for (namespace, group, name) in &named {
        let service = ServiceKey::new(&NamespaceId::from(Some(namespace.as_str())), group, name);
        call.check_permission(&Resource::service(&service), Action::Read)?;
        wanted.push(service);
    }
    let services = Arc::clone(call.services);
    call.reply_async(async move { Ok(services.naming.subscribers.service_stats(&wanted).await) })
}
