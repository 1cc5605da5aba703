//! PUT `/v1/ns/instance/beat`: keeps an instance alive (nacos-protocol.md, "Services over HTTP").

use std::sync::Arc;

use std::collections::BTreeMap;

use serde_json::Value;
use serde_json::value::RawValue;

use super::admission::check_no_forwarding_loop;
use super::metadata;
use super::params::{flag_with_aliases, instance_port, parse_number};
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::read_consistency::allows_failover;
use crate::reply::{self, JSON, Reply};
use crate::routes::{Call, Route, route_table};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Instance, InstanceKind, Metadata};
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::naming::NewInstance;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Put "/v1/ns/instance/beat" Classic NamingWrite Registry V1Naming handle_heartbeat [Heartbeat];
    Put "/v2/ns/instance/beat" Classic NamingWrite Registry V2       handle_heartbeat [Heartbeat];
};

/// Result code: the heartbeat was accepted.
const HEARTBEAT_ACCEPTED_CODE: &str = "10200";
/// Result code: the instance is unknown, and the client must register it.
const UNKNOWN_INSTANCE_CODE: &str = "20404";

/// Handles a full heartbeat, which includes the instance's details, or a light one, which does not. The response is the
/// same in all API versions.
fn handle_heartbeat(call: Call<'_>) -> Result<HandlerOutput> {
    let services = call.services;
    let params = &call.params;
    let service = call.service_key()?;
    let (endpoint, full) = parse_heartbeat(params)?;
    check_no_forwarding_loop(services, call.request, &service)?;
    let claimed_kind = flag_with_aliases(params, &["ephemeral"]).map(InstanceKind::from_ephemeral);
    if services
        .naming
        .registry
        .is_persistent_heartbeat(&service, claimed_kind)
    {
        let services = Arc::clone(services);
        let allows_failover = allows_failover(&call);
        return Ok(HandlerOutput::deferred(async move {
            if allows_failover {
                services.cluster.check_current(false).await?;
            }
            let registry = &services.naming.registry;
            let interval_ms = registry.persistent_heartbeat(&service, &endpoint)?;
            Ok(heartbeat_reply(&services, Some(interval_ms)))
        }));
    }
    let counted = count_heartbeat(&call, service, endpoint, full);
    let services = Arc::clone(services);
    Ok(HandlerOutput::deferred(async move {
        Ok(heartbeat_reply(&services, counted.await?))
    }))
}

/// Counts a heartbeat, and returns the heartbeat interval of a known instance.
pub(super) fn count_heartbeat(
    call: &Call<'_>,
    service: ServiceKey,
    endpoint: Endpoint,
    full: Option<Instance>,
) -> impl Future<Output = Result<Option<u64>>> + Send + use<> {
    let services = Arc::clone(call.services);
    let allows_failover = allows_failover(call);
    async move {
        let interval_ms = services
            .naming
            .registry
            .heartbeat(service, endpoint, full)
            .await?;
        if interval_ms.is_some() {
            services.cluster.check_heartbeats_replicate()?;
        }
        if allows_failover {
            Box::pin(services.cluster.check_current(false)).await?;
        }
        Ok(interval_ms)
    }
}

/// Whether the request is a heartbeat of a registered instance.
pub(crate) fn is_for_registered_instance(call: &Call<'_>) -> bool {
    let named = call.service_key().ok().zip(parse_heartbeat(&call.params).ok());
    named
        .is_some_and(|(service, (endpoint, _))| call.services.naming.health.has_instance(&service, &endpoint))
}

/// Builds the response. `interval_ms` is the heartbeat interval of a known instance.
fn heartbeat_reply(services: &Services, interval_ms: Option<u64>) -> Reply {
    let switches = services.naming.registry.switches();
    let (interval_ms, code) = match interval_ms {
        Some(interval_ms) => (interval_ms, HEARTBEAT_ACCEPTED_CODE),
        None => (switches.client_beat_interval, UNKNOWN_INSTANCE_CODE),
    };
    // Cheaper than `format!`.
    let body = [
        r#"{"clientBeatInterval":"#,
        &interval_ms.to_string(),
        r#","code":"#,
        code,
        r#","lightBeatEnabled":"#,
        if switches.light_beat_enabled {
            "true}"
        } else {
            "false}"
        },
    ]
    .concat();
    reply::reply(http::StatusCode::OK, Some(JSON), body)
}

/// The instance in a request and, for a full heartbeat, its description.
fn parse_heartbeat(params: &Params<'_>) -> Result<(Endpoint, Option<Instance>)> {
    let port = instance_port(params)?.unwrap_or(0);
    let ip = params.get("ip").unwrap_or_default();
    let cluster = params
        .first_present(&["clusterName", "cluster"])
        .unwrap_or_default();
    let place = NewInstance {
        ip: ip.into(),
        port,
        cluster: cluster.into(),
        ..NewInstance::default()
    };
    match params.get("beat").filter(|beat| !beat.trim().is_empty()) {
        None => Ok((place.endpoint()?, None)),
        Some(beat) => {
            let (endpoint, instance) = parse_full_heartbeat(beat, place)?.validate_in_heartbeat()?;
            Ok((endpoint, Some(instance)))
        }
    }
}

/// Parses the description in a full heartbeat (`RsInfo`). Unknown fields are ignored. The address and cluster
/// default to those that the request parameters have `named`.
fn parse_full_heartbeat<'a>(beat: &str, named: NewInstance<'a>) -> Result<NewInstance<'a>> {
    let unreadable = || {
        Error::Invalid(format!(
            "beat must be a JSON object that describes an instance: {beat}"
        ))
    };
    // The metadata is parsed separately, so that its values are preserved verbatim.
    let mut raw: BTreeMap<String, &RawValue> = serde_json::from_str(beat).map_err(|_| unreadable())?;
    let metadata = raw.remove("metadata").map(metadata::from_json);
    let metadata = metadata.map_or(Some(Metadata::default()), |read| read);
    let mut fields = BTreeMap::new();
    for name in ["ip", "port", "cluster", "weight"] {
        if let Some(value) = raw.get(name) {
            let value: Value = serde_json::from_str(value.get()).map_err(|_| unreadable())?;
            fields.insert(name, value);
        }
    }
    let text = |name: &str| {
        let text = fields.get(name)?.as_str()?;
        (!text.trim().is_empty()).then(|| text.to_owned().into())
    };
    let port = match fields.get("port") {
        None | Some(Value::Null) => named.port,
        Some(Value::String(text)) => parse_number(text)?,
        Some(port) => port
            .as_u64()
            .and_then(|port| u16::try_from(port).ok())
            .ok_or_else(unreadable)?,
    };
    let weight = match fields.get("weight") {
        None | Some(Value::Null) => None,
        Some(Value::String(text)) if text.trim().is_empty() => None,
        Some(Value::String(text)) => Some(parse_number(text)?),
        Some(weight) => Some(weight.as_f64().ok_or_else(unreadable)?),
    };
    Ok(NewInstance {
        ip: text("ip").unwrap_or(named.ip),
        port,
        cluster: text("cluster").unwrap_or(named.cluster),
        weight,
        enabled: None,
        metadata: metadata.ok_or_else(unreadable)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_heartbeat_query(query: &str) -> Result<(Endpoint, Option<Instance>)> {
        parse_heartbeat(&Params::parse(query.as_bytes(), b"").expect("parameters"))
    }

    #[test]
    fn light_heartbeat_identifies_instance() {
        let (endpoint, full) = parse_heartbeat_query("ip=10.0.0.1&port=80&beat=").unwrap();
        assert_eq!((endpoint, full), (Endpoint::new("10.0.0.1", 80, ""), None));
        assert_eq!(
            parse_heartbeat_query("port=80"),
            Err(Error::Missing { name: "ip", kind: "" })
        );
        assert!(matches!(
            parse_heartbeat_query("ip=a&port=-1"),
            Err(Error::Illegal(_))
        ));
    }

    #[test]
    fn full_heartbeat_needs_no_other_parameters() {
        let json =
            r#"{"ip":"10.0.0.2","port":81,"cluster":"c","weight":2,"metadata":{"a":"b"},"rt":1.5,"ak":null}"#;
        let (endpoint, full) = parse_heartbeat_query(&format!("ip=10.0.0.1&port=80&beat={json}")).unwrap();
        assert_eq!(endpoint, Endpoint::new("10.0.0.2", 81, "c"));
        let full = full.unwrap();
        assert_eq!((full.weight, full.metadata.get("a")), (2.0, Some("b")));
        let (endpoint, _) =
            parse_heartbeat_query(r#"clusterName=d&beat={"ip":"10.0.0.2","port":"81"}"#).unwrap();
        assert_eq!(endpoint, Endpoint::new("10.0.0.2", 81, "d"));
    }

    #[test]
    fn heartbeat_must_be_a_json_object() {
        for beat in ["{nope", "[]", "1"] {
            let error = parse_heartbeat_query(&format!("ip=a&port=80&beat={beat}")).expect_err(beat);
            assert!(error.to_string().contains("beat"), "{beat}: {error}");
        }
    }

    #[test]
    fn one_invalid_field_rejects_a_heartbeat() {
        use serde_json::json;

        let valid = json!({"ip": "a", "port": 80, "weight": 2, "metadata": {}, "cluster": "c"});
        let (endpoint, _) = parse_heartbeat_query(&format!("beat={valid}")).unwrap();
        assert_eq!(endpoint, Endpoint::new("a", 80, "c"));
        let unreadable = "beat must be a JSON object";
        for (field, value, expected_error) in [
            ("ip", json!(null), "ip"),
            ("ip", json!("a b"), "ip"),
            ("port", json!(70_000), unreadable),
            ("port", json!(-1), unreadable),
            ("port", json!([]), unreadable),
            ("weight", json!({}), unreadable),
            ("weight", json!(20_000), "weight"),
            ("metadata", json!([]), unreadable),
            ("cluster", json!("x,y"), "cluster"),
        ] {
            let mut beat = valid.clone();
            beat[field] = value;
            let error = parse_heartbeat_query(&format!("beat={beat}")).expect_err(field);
            assert!(error.to_string().contains(expected_error), "{beat}: {error}");
        }
    }
}
