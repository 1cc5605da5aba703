//! `/prometheus`: instances in the format of Prometheus' `http_sd_configs` (nacos-protocol.md, "Metrics").

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;

use crate::http::handler_output::HandlerOutput;
use crate::http::reply::{self, JSON_UTF8};
use crate::http::routes::{Call, Route, rows};
use crate::service::Services;
use crate::service::clients::expensive::LIST_BYTES;
use crate::service::naming::lists::Window;
use domain::access::{Action, Kind, Resource};
use domain::model::address;
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::Metadata;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Get "/prometheus"                                 Checked Registry Plain all;
    Get "/prometheus/namespaceId/{key}"               Checked Registry Plain of_namespace;
    Get "/prometheus/namespaceId/{key}/service/{key}" Checked Registry Plain of_service;
};

/// Maximum number of instances in a response, about 20 MiB. Larger requests are rejected with a hint to use narrower
/// ones.
const TARGETS_MAX: usize = 100_000;

/// All instances.
fn all(call: Call<'_>) -> Result<HandlerOutput> {
    let visible = call.visible(Kind::Naming, None)?;
    let answer = targets(call.services, move |services| {
        let names = services.naming.registry.names_with(None, "", &visible);
        names.into_iter().flat_map(|(_, names)| names).collect()
    });
    call.expensive(LIST_BYTES, answer)
}

/// Instances of a namespace; none if it does not exist.
fn of_namespace(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = NamespaceId::new(&call.request.segment(0)?);
    let visible = call.visible(Kind::Naming, Some(&namespace))?;
    let answer = targets(call.services, move |services| {
        let names = services
            .naming
            .registry
            .names_with(Some(&namespace), "", &visible);
        names.into_iter().flat_map(|(_, names)| names).collect()
    });
    call.expensive(LIST_BYTES, answer)
}

/// Instances of a service: `group@@name`, or `name` for the services with this name in all groups.
fn of_service(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = NamespaceId::new(&call.request.segment(2)?);
    let service = call.request.segment(0)?;
    if service.contains(ServiceKey::GROUP_SEPARATOR) {
        let key = ServiceKey::from_client(&namespace, "", &service);
        call.permit(&Resource::service(&key), Action::Read)?;
        return Ok(targets(call.services, |_| vec![key]));
    }
    let visible = call.visible(Kind::Naming, Some(&namespace))?;
    let answer = targets(call.services, move |services| {
        let names = services
            .naming
            .registry
            .names_with(Some(&namespace), &service, &visible);
        let names = names.into_iter().flat_map(|(_, names)| names);
        names.filter(|found| found.name() == service).collect()
    });
    call.expensive(LIST_BYTES, answer)
}

fn targets(
    services: &Arc<Services>,
    chosen: impl FnOnce(&Services) -> Vec<ServiceKey> + Send + 'static,
) -> HandlerOutput {
    const EVERYTHING: Window = Window {
        skip: 0,
        take: usize::MAX,
    };
    HandlerOutput::blocking(services, |services| {
        let mut targets = Vec::new();
        for service in chosen(services) {
            // A service that was removed in the meantime has no instances.
            let Ok((_, found)) = services
                .naming
                .registry
                .find_instances(&service, None, EVERYTHING)
            else {
                continue;
            };
            if targets.len() + found.len() > TARGETS_MAX {
                return Err(Error::TooLarge(format!(
                    "the result has more than {TARGETS_MAX} instances: query one namespace \
                     (/prometheus/namespaceId/ID) or one service (.../service/NAME)"
                )));
            }
            targets.extend(
                found
                    .iter()
                    .map(|(place, seen)| Target::of(&service, place, &seen.instance.metadata)),
            );
        }
        Ok(reply::json(JSON_UTF8, &targets))
    })
}

/// A target group with one instance.
#[derive(Debug, Serialize)]
struct Target {
    targets: [String; 1],
    labels: BTreeMap<String, String>,
}

impl Target {
    fn of(service: &ServiceKey, place: &Endpoint, metadata: &Metadata) -> Target {
        let target = address::join(&place.ip, place.port);
        let labels = metadata
            .iter()
            .map(|(name, value)| (label(name), value.to_owned()));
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
fn label(name: &str) -> String {
    let legal = |c: char| if c.is_ascii_alphanumeric() { c } else { '_' };
    let label: String = name.chars().map(legal).collect();
    match label.starts_with(|c: char| c.is_ascii_digit()) || label.is_empty() {
        true => format!("_{label}"),
        false => label,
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
            assert_eq!(label(name), expected, "{name}");
        }
    }
}
