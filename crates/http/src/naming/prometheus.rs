//! `/prometheus`: instances in the format of Prometheus' `http_sd_configs` (nacos-protocol.md, "Metrics").

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;

use crate::dialect::Dialect;
use crate::handler_output::HandlerOutput;
use crate::reply::LazyList;
use crate::routes::{Call, Route, route_table};
use domain::access::{Action, Kind, Resource};
use domain::model::address;
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::Metadata;
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::clients::expensive_reads::LIST_RESERVATION_BYTES;
use rnacos_service::naming::lists::ListRange;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/prometheus"                                 Classic Checked Registry Plain all_targets;
    Get "/prometheus/namespaceId/{key}"               Classic Checked Registry Plain namespace_targets;
    Get "/prometheus/namespaceId/{key}/service/{key}" Classic Checked Registry Plain service_targets;
};

/// Maximum number of instances in a response, about 20 MiB. Larger requests are rejected with a hint to query
/// one namespace or service.
const TARGETS_MAX: usize = 100_000;

/// Lists the instances of all namespaces as Prometheus targets.
fn all_targets(call: Call<'_>) -> Result<HandlerOutput> {
    let visible = call.visibility_filter(Kind::Naming, None)?;
    let response = targets_reply(call.services, move |services| {
        let names = services.naming.registry.find_service_names(None, "", &visible);
        names.into_iter().flat_map(|(_, names)| names).collect()
    });
    call.run_with_read_permit(LIST_RESERVATION_BYTES, response)
}

/// Instances of a namespace; none if it does not exist.
fn namespace_targets(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = NamespaceId::new(&call.request.segment_from_end(0)?);
    let visible = call.visibility_filter(Kind::Naming, Some(&namespace))?;
    let response = targets_reply(call.services, move |services| {
        let names = services
            .naming
            .registry
            .find_service_names(Some(&namespace), "", &visible);
        names.into_iter().flat_map(|(_, names)| names).collect()
    });
    call.run_with_read_permit(LIST_RESERVATION_BYTES, response)
}

/// Instances of a service: `group@@name`, or `name` for the services with this name in all groups.
fn service_targets(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = NamespaceId::new(&call.request.segment_from_end(2)?);
    let service = call.request.segment_from_end(0)?;
    if service.contains(ServiceKey::GROUP_SEPARATOR) {
        let key = ServiceKey::from_client(&namespace, "", &service);
        call.check_permission(&Resource::service(&key), Action::Read)?;
        return Ok(targets_reply(call.services, |_| vec![key]));
    }
    let visible = call.visibility_filter(Kind::Naming, Some(&namespace))?;
    let response = targets_reply(call.services, move |services| {
        let names = services
            .naming
            .registry
            .find_service_names(Some(&namespace), &service, &visible);
        let names = names.into_iter().flat_map(|(_, names)| names);
        names.filter(|found| found.name() == service).collect()
    });
    call.run_with_read_permit(LIST_RESERVATION_BYTES, response)
}

fn targets_reply(
    services: &Arc<Services>,
    chosen: impl FnOnce(&Services) -> Vec<ServiceKey> + Send + 'static,
) -> HandlerOutput {
    const UNBOUNDED_RANGE: ListRange = ListRange {
        skip: 0,
        take: usize::MAX,
    };
    // This dialect has no envelope, and the content type with a charset that Nacos sends here.
    HandlerOutput::streamed_list(services, Dialect::V1Config, |services, list| {
        let mut instances_by_service = Vec::new();
        let mut count = 0;
        for service in chosen(services) {
            // A service that was removed in the meantime has no instances.
            let Ok((_, found)) = services
                .naming
                .registry
                .find_instances(&service, None, UNBOUNDED_RANGE)
            else {
                continue;
            };
            count += found.len();
            if count > TARGETS_MAX {
                return Err(Error::TooLarge(format!(
                    "the result has more than {TARGETS_MAX} instances: query one namespace \
                     (/prometheus/namespaceId/ID) or one service (.../service/NAME)"
                )));
            }
            instances_by_service.push((service, found));
        }

        let targets = instances_by_service.iter().flat_map(|(service, instances)| {
            let instances = instances.iter();
            instances.map(move |(place, seen)| Target::new(service, place, &seen.instance.metadata))
        });
        list.reply(LazyList(targets))
    })
}

/// A target group with one instance.
#[derive(Debug, Serialize)]
struct Target {
    targets: [String; 1],
    labels: BTreeMap<String, String>,
}

impl Target {
    fn new(service: &ServiceKey, place: &Endpoint, metadata: &Metadata) -> Target {
        let target = address::join_host_port(&place.ip, place.port);
        let labels = metadata
            .iter()
            .map(|(name, value)| (sanitize_label_name(name), value.to_owned()));
        let mut labels: BTreeMap<_, _> = labels.collect();
        let own = [
            ("__meta_clusterName", &*place.cluster),
            ("__meta_serviceName", service.name()),
            ("__meta_groupName", service.group()),
            ("__meta_namespaceId", &service.namespace_id().to_string()),
        ];
        labels.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
        Target {
            targets: [target],
            labels,
        }
    }
}

/// Converts a name into a valid label name. Prometheus would reject the whole list because of a single invalid one.
fn sanitize_label_name(name: &str) -> String {
    let legal = |c: char| if c.is_ascii_alphanumeric() { c } else { '_' };
    let label: String = name.chars().map(legal).collect();
    if label.starts_with(|c: char| c.is_ascii_digit()) || label.is_empty() {
        format!("_{label}")
    } else {
        label
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_names_are_valid_for_prometheus() {
        for (name, expected) in [
            ("preserved.register.source", "preserved_register_source"),
            ("a-b", "a_b"),
            ("名/x", "__x"),
            ("1st", "_1st"),
            ("", "_"),
        ] {
            assert_eq!(sanitize_label_name(name), expected, "{name}");
        }
    }
}
