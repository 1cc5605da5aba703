//! `/ns/instance/metadata/batch`: changes the metadata of several instances.

use std::collections::HashSet;
use std::sync::Arc;

use serde::Deserialize;

use super::metadata;
use super::params::{parse_number, required_param};
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::model::Endpoint;
use domain::naming::{InstanceKind, MetadataPatch};
use engine::error::{Error, Result};
use rnacos_service::naming::admin::InstanceSelection;
use rnacos_service::naming::{NewInstance, check_metadata};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Put    "/v1/ns/instance/metadata/batch"       Classic NamingWrite Registry V1Naming update;
    Put    "/v2/ns/instance/metadata/batch"       Classic NamingWrite Registry V2       update;
    Put    "/v3/admin/ns/instance/metadata/batch" Admin   NamingWrite Registry V3       update;
    Delete "/v1/ns/instance/metadata/batch"       Classic NamingWrite Registry V1Naming delete;
    Delete "/v2/ns/instance/metadata/batch"       Classic NamingWrite Registry V2       delete;
    Delete "/v3/admin/ns/instance/metadata/batch" Admin   NamingWrite Registry V3       delete;
};

/// PUT: adds metadata to the selected instances.
fn update(call: Call<'_>) -> Result<HandlerOutput> {
    patch_metadata(&call, MetadataPatch::Merge)
}

/// DELETE: removes the metadata that operators have set for the selected instances.
fn delete(call: Call<'_>) -> Result<HandlerOutput> {
    patch_metadata(&call, |metadata| {
        MetadataPatch::Unset(metadata.iter().map(|(name, _)| name.into()).collect())
    })
}

fn patch_metadata(
    call: &Call<'_>,
    patch: fn(domain::naming::Metadata) -> MetadataPatch,
) -> Result<HandlerOutput> {
    let service = call.service_key()?;
    let given = metadata::parse(Some(required_param(&call.params, "metadata")?))?;
    check_metadata(&given, call.services.naming.registry.metadata_length_max())?;
    let chosen = selected_instances(&call.params)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move {
        let changed = services
            .naming
            .registry
            .update_metadata_batch(service, chosen, patch(given), &caller)
            .await?;
        Ok(UpdatedMetadataJson {
            updated: changed.iter().map(instance_label).collect(),
        })
    })
}

/// The instances whose metadata was changed.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(super) struct UpdatedMetadataJson {
    updated: Vec<String>,
}

/// Formats an updated instance for the response. The literal `unknown` takes the place of an ID that earlier Nacos
/// versions included.
fn instance_label((place, kind): &(Endpoint, InstanceKind)) -> String {
    let kind = match kind {
        InstanceKind::Ephemeral => "ephemeral",
        InstanceKind::Persistent => "persist",
    };
    format!("{}:{}:unknown:{}:{kind}", place.ip, place.port, place.cluster)
}

/// An item of `instances`. Other fields are ignored.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct EndpointJson {
    ip: String,
    port: Port,
    #[serde(default)]
    cluster_name: Option<String>,
}

/// A port as a number or a numeric string. The Java server accepts both.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Port {
    Number(u16),
    Text(String),
}

impl Port {
    fn number(&self) -> Result<u16> {
        match self {
            Port::Number(port) => Ok(*port),
            Port::Text(text) => parse_number(text),
        }
    }
}

fn selected_instances(params: &Params<'_>) -> Result<InstanceSelection> {
    let kind = match params.get("consistencyType").map(str::trim) {
        None | Some("") => None,
        Some("ephemeral") => Some(InstanceKind::Ephemeral),
        Some("persist") => Some(InstanceKind::Persistent),
        Some(other) => {
            return Err(Error::Invalid(format!("unknown consistencyType: {other}")));
        }
    };
    let text = params.get("instances").map(str::trim).unwrap_or_default();
    let named: Vec<EndpointJson> = if text.is_empty() {
        Vec::new()
    } else {
        let parsed = serde_json::from_str(text);
        parsed.map_err(|error| {
            Error::Invalid(format!("instances must be a JSON array of instances: {error}"))
        })?
    };
    let places = named.into_iter().map(|place| {
        let place = NewInstance {
            port: place.port.number()?,
            ip: place.ip.into(),
            cluster: place.cluster_name.unwrap_or_default().into(),
            ..NewInstance::default()
        };
        place.endpoint()
    });
    let places: HashSet<Endpoint> = places.collect::<Result<_>>()?;
    Ok(InstanceSelection {
        kind,
        // Without the `instances` parameter, the metadata change applies to all instances.
        endpoints: (!places.is_empty()).then_some(places),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_selection(query: &str) -> Result<InstanceSelection> {
        selected_instances(&Params::parse(query.as_bytes(), b"").expect("parameters"))
    }

    #[test]
    fn selects_listed_instances_or_all() {
        for all in ["", "instances=", "instances=[]", "consistencyType="] {
            let chosen = parse_selection(all).unwrap();
            assert!(chosen.endpoints.is_none() && chosen.kind.is_none(), "{all}");
        }
        let query = r#"consistencyType=persist&instances=[{"ip":"a","port":1,"x":2},{"ip":"b","port":"2","clusterName":"c"}]"#;
        let chosen = parse_selection(query).unwrap();
        assert_eq!(chosen.kind, Some(InstanceKind::Persistent));
        let places = [Endpoint::new("a", 1, ""), Endpoint::new("b", 2, "c")];
        assert_eq!(chosen.endpoints, Some(places.into()));
        for wrong in [
            "instances=nope",
            "instances={}",
            r#"instances=[{"ip":"a"}]"#,
            r#"instances=[{"ip":"","port":1}]"#,
            r#"instances=[{"ip":"a","port":70000}]"#,
            r#"instances=[{"ip":"a","port":"70000"}]"#,
            r#"instances=[{"ip":"a","port":"x"}]"#,
            r#"instances=[{"ip":"a","port":[]}]"#,
            "consistencyType=other",
        ] {
            assert!(parse_selection(wrong).is_err(), "{wrong}");
        }
    }
}
