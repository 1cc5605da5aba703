//! Settings of a service's cluster, such as its health checks.

use std::sync::Arc;

use super::metadata;
use super::params::{flag_with_aliases, port_param, required_param};
use crate::dialect::Dialect;
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::naming::{Checker, ClusterMetadata};
use engine::error::{Error, Result};
use rnacos_service::naming::admin;
use rnacos_service::naming::{check_cluster, check_metadata};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Put "/v1/ns/cluster"                 Classic NamingWrite Registry V1Naming update;
    Put "/v3/admin/ns/cluster"           Admin   NamingWrite Registry V3       update;
    Put "/v3/console/ns/service/cluster" Console NamingWrite Registry V3       update;
};

/// Changes the settings of a service's cluster, which need not have instances.
fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let checker = params.get("healthChecker");
    if call.route.dialect == Dialect::V3 && checker.is_some_and(Checker::path_is_url) {
        return Err(Error::Invalid(
            "Param 'healthChecker' is illegal, its path must not contain a host: the check connects to the instance"
                .to_owned(),
        ));
    }
    let check_port = port_param(params, "checkPort")?;
    let service = call.service_key()?;
    let cluster = required_param(params, "clusterName")?.to_owned();
    check_cluster(&cluster)?;
    let missing = |name| Error::Missing { name, kind: "" };
    let set = ClusterMetadata {
        check_port: check_port.ok_or(missing("checkPort"))?,
        use_instance_port: flag_with_aliases(params, &["useInstancePort4Check"])
            .ok_or(missing("useInstancePort4Check"))?,
        checker: admin::validate_health_checker(required_param(params, "healthChecker")?)?,
        metadata: metadata::parse(params.get("metadata"))?,
    };
    check_metadata(&set.metadata, call.services.naming.registry.metadata_length_max())?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let updated = async move {
        services
            .naming
            .registry
            .update_cluster(service, &cluster, set, &caller)
            .await
    };
    call.await_and_reply_success(updated, "ok")
}
