//! Health of instances, and kinds of health checks.

use std::sync::Arc;

use serde_json::json;

use super::params::{flag_with_aliases, instance_address};
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Put "/v1/ns/health"                Classic NamingWrite Registry V1Naming update;
    Put "/v1/ns/health/instance"       Classic NamingWrite Registry V1Naming update;
    Put "/v2/ns/health"                Classic NamingWrite Registry V2       update;
    Put "/v2/ns/health/instance"       Classic NamingWrite Registry V2       update;
    Put "/v3/admin/ns/health/instance" Admin   NamingWrite Registry V3       update;
    Get "/v1/ns/health/checkers"       Classic Open        Registry V1Naming list_checkers [Unthrottled];
    Get "/v3/admin/ns/health/checkers" Admin   Operator    Nothing  V3       list_checkers;
    Get "/v1/ns/health/server"         Classic Open        Registry V1Naming server_status [AcceptsOptions, Unthrottled, AnyMethod];
};

/// PUT, with and without `/instance`: sets the health of a persistent instance that has no health checks.
fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key()?;
    let endpoint = instance_address(&call.params)?.endpoint()?;
    let healthy = flag_with_aliases(&call.params, &["healthy", "valid"]).ok_or(Error::Missing {
        name: "healthy",
        kind: "",
    })?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let updated = async move {
        services
            .naming
            .registry
            .set_health(service, endpoint, healthy, &caller)
            .await
    };
    call.await_and_reply_success(updated, "ok")
}

/// GET `/checkers`: the health check types and their settings. The fields match the recorded Nacos 2.5.1 response,
/// which differs from the Nacos documentation.
fn list_checkers(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(json!({
        "TCP": {},
        "HTTP": {"path": "", "headers": "", "expectedResponseCode": 200},
        "MYSQL": {"user": null, "pwd": null, "cmd": null},
        "NONE": {},
    }))
}

/// GET `/server`: a text message about the state of the server.
fn server_status(call: Call<'_>) -> Result<HandlerOutput> {
    let services = call.services;
    let count = services.naming.registry.service_count();
    let port = services.node.http_port();
    let text = format!("Naming server is UP with {count} services on port {port}.");
    call.reply(json!({ "msg": text }))
}
