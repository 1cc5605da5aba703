//! `/v3/console/rnacos/services/notes`: subscriber counts and failure start times for service lists.

use std::sync::Arc;

use crate::extension_routes::{extension_routes, parameters};
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::access::{Action, Resource};
use domain::api::parameters::JsonText;
use domain::model::{NamespaceId, ServiceKey};
use engine::error::{Error, Result};
use rnacos_service::naming::service_stats::{SERVICES_MAX, ServiceStats};

extension_routes! {
    /// Returns each given service's subscriber count and the time at which it started failing.
    Get "/v3/console/rnacos/services/notes" Console Checked Registry V3
        getServiceStats: service_stats(ServiceStatsParams) -> Vec<ServiceStats>;
}

parameters! {
    struct ServiceStatsParams {
        /// The services to query, as a JSON array of `[namespace, group, name]` arrays.
        Required services "services": JsonText<Vec<[String; 3]>>,
    }
}

fn service_stats(call: Call<'_>, params: ServiceStatsParams) -> Result<HandlerOutput> {
    let named: Vec<(String, String, String)> = serde_json::from_str(&params.services).map_err(|error| {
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
