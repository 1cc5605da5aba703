//! `/v1/cs/metrics`, and its equivalent under `/v3/admin/cs`: the config versions that clients have cached. This helps
//! operators find out why an application does not see a change.

use std::sync::Arc;

use serde::Serialize;

use crate::dialect::Dialect;
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::reply::{self, JSON, Reply};
use crate::request_names;
use crate::routes::{Call, Route, route_table};
use domain::access::{Action, Resource};
use engine::error::{Error, Result};
use rnacos_service::clients::ClientMetricsRequest;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v1/cs/metrics/current"       Classic Checked Log V1Config node_client_metrics;
    Get "/v3/admin/cs/metrics/ip"      Admin   Checked Log V3       node_client_metrics;
    Get "/v1/cs/metrics/cluster"       Classic Checked Log V1Config cluster_client_metrics;
    Get "/v3/admin/cs/metrics/cluster" Admin   Checked Log V3       cluster_client_metrics;
};

/// Returns the cached config state that the clients of this node report.
fn node_client_metrics(call: Call<'_>) -> Result<HandlerOutput> {
    let metered = parse_and_authorize(&call)?;
    let dialect = call.route.dialect;
    let services = Arc::clone(call.services);
    Ok(HandlerOutput::deferred(async move {
        Ok(client_metrics_reply(
            dialect,
            services.clients.local_metrics(&metered).await,
        ))
    }))
}

/// Returns the cached config state that the clients of all nodes report. In API v3, `complete` is true if all
/// nodes have responded.
fn cluster_client_metrics(call: Call<'_>) -> Result<HandlerOutput> {
    let metered = parse_and_authorize(&call)?;
    let dialect = call.route.dialect;
    let services = Arc::clone(call.services);
    Ok(HandlerOutput::deferred(async move {
        let (mut reports, is_complete) = services.clients.metrics(metered).await;
        if dialect == Dialect::V3 {
            reports.insert("complete".to_owned(), is_complete.into());
        }
        Ok(client_metrics_reply(dialect, reports))
    }))
}

fn client_metrics_reply(dialect: Dialect, reports: impl Serialize) -> Reply {
    match dialect {
        // Unlike other JSON responses below `/v1/cs`, this one has no charset in its content type.
        Dialect::V1Config => reply::json(JSON, &reports),
        _ => dialect.reply(reports),
    }
}

/// Checks that the request names a config, because API v3 reports client metrics only for a single config.
fn require_data_id_and_group(params: &Params<'_>) -> Result<()> {
    let name = request_names::raw_config_name(params);
    let ip = params.get("ip").ok_or(Error::missing_parameter("ip"))?;
    domain::model::validate::ip(ip.trim()).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    name.check_characters()?;
    for (text, name) in [(name.data_id, "dataId"), (name.group, "group")] {
        if text.is_none_or(|text| text.trim().is_empty()) {
            return Err(Error::Invalid(format!("Param '{name}' is required.")));
        }
    }
    Ok(())
}

/// Parses the request and checks that the caller may read the config. A request that names no config covers all
/// namespaces, so it requires an administrator.
fn parse_and_authorize(call: &Call<'_>) -> Result<ClientMetricsRequest> {
    if call.route.dialect == Dialect::V3 {
        require_data_id_and_group(&call.params)?;
    }
    let metered = parse_metrics_request(&call.params)?;
    if metered.keys.is_empty() {
        call.permissions().require_administrator()?;
    } else {
        call.check_permission(
            &Resource::config(&request_names::raw_config_name(&call.params).key()?),
            Action::Read,
        )?;
    }
    call.services.configs.check_may_query_client_caches(&metered)?;
    Ok(metered)
}

/// Parses a client metrics request. If it names no config, clients report only general information about
/// themselves.
fn parse_metrics_request(params: &Params<'_>) -> Result<ClientMetricsRequest> {
    let ip = params
        .get("ip")
        .ok_or(Error::missing_parameter("ip"))?
        .trim()
        .to_owned();
    domain::model::validate::ip(&ip).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    let is_named = params.get("dataId").is_some_and(|name| !name.trim().is_empty());
    let keys = if is_named {
        let key = request_names::raw_config_name(params).key()?;
        let named = format!("{}+{}", key.data_id(), key.group());
        match key.namespace() {
            // 2.x clients omit the default namespace; 3.x clients call it `public`.
            "" => vec![named.clone(), format!("{named}+public")],
            namespace => vec![format!("{named}+{namespace}")],
        }
    } else {
        Vec::new()
    };
    Ok(ClientMetricsRequest { ip, keys })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_query(query: &str) -> Result<ClientMetricsRequest> {
        parse_metrics_request(&Params::parse(query.as_bytes(), b"").expect("parameters"))
    }

    #[test]
    fn default_namespace_is_queried_as_empty_and_public() {
        let keys = |query| parse_query(query).map(|metered| metered.keys);
        assert_eq!(keys("ip=10.0.0.1"), Ok(vec![]));
        let default = Ok(vec!["d+g".to_owned(), "d+g+public".to_owned()]);
        assert_eq!(keys("ip=a&dataId=d&group=g"), default);
        assert_eq!(keys("ip=a&dataId=d&groupName=g&namespaceId=public"), default);
        assert_eq!(
            keys("ip=a&dataId=d&group=g&tenant=n"),
            Ok(vec!["d+g+n".to_owned()])
        );
        assert!(matches!(
            parse_query("dataId=d&group=g"),
            Err(Error::Missing { name: "ip", .. })
        ));
        assert!(parse_query("ip=a&dataId=d%20e&group=g").is_err());
        assert!(parse_query("ip=a%20b").is_err());
    }
}
