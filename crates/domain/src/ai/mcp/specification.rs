//! Fields that the registry adds to the MCP server specification of a version before storing it.

use serde_json::{Value, json};

use super::{
    Address, COMPUTED_FIELDS, MCP_ENDPOINT_GROUP, ServiceRef, encode_server_name, is_local_process_server,
    relocate_specification, resources_data_id, server_name_from_service, set_original_namespace,
    set_service_ref, specification_version, tools_data_id,
};
use crate::ai::{JsonObject, format_utc_timestamp, string_field, without_nulls};
use crate::model::{NamespaceId, validate};

/// Field with the direct address for which the registry creates a service. It is stored so that the service can be
/// derived from the configs, regardless of how and when they are published.
const DIRECT_ENDPOINT_FIELD: &str = "directEndpoint";

/// Reason why an `endpointSpecification` is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidEndpointSpec {
    /// The endpoint type is not supported.
    #[error("endpointSpecification.type must be DIRECT or REF")]
    Type,
    /// The service reference is incomplete.
    #[error("endpointSpecification.data of type REF requires namespaceId, groupName and serviceName")]
    Reference,
    /// The direct address is incomplete.
    #[error("endpointSpecification.data of type DIRECT requires address and port")]
    Address,
}

/// The service that the registry creates for an MCP server version that does not reference an existing
/// service.
pub fn generated_service(namespace: &NamespaceId, name: &str, version: &str) -> ServiceRef {
    ServiceRef {
        namespace: namespace.as_public_str().to_owned(),
        group: MCP_ENDPOINT_GROUP.to_owned(),
        service: format!("{}::{version}", encode_server_name(name)),
        protocol: None,
    }
}

/// The instance address to register in [`generated_service`], if the MCP server version was released with a direct
/// address.
pub fn direct_address(server: &JsonObject) -> Option<Address> {
    parse_address(server.get(DIRECT_ENDPOINT_FIELD)?.as_object()?)
}

fn parse_address(data: &JsonObject) -> Option<Address> {
    let port = match data.get("port")? {
        Value::String(port) => port.trim().parse().ok()?,
        port => u16::try_from(port.as_u64()?).ok()?,
    };
    Some((string_field(data, "address")?.to_owned(), port))
}

/// Adds a reference to the backend service to an MCP server specification sent by a client.
///
/// # Errors
/// See [`InvalidEndpointSpec`].
pub fn add_service_reference(
    given: &JsonObject,
    endpoint: Option<&JsonObject>,
    namespace: &NamespaceId,
) -> Result<JsonObject, InvalidEndpointSpec> {
    let mut server = without_nulls(given.clone());
    // Clients read an MCP server, modify it and send the entire object back, possibly to another namespace.
    if string_field(&server, "namespaceId").is_some() {
        relocate_specification(&mut server, None, namespace);
    }
    server.retain(|name, _| !COMPUTED_FIELDS.contains(&name.as_str()));
    let mut direct = direct_address(&server);
    server.remove(DIRECT_ENDPOINT_FIELD);
    if !is_local_process_server(&server) {
        let name = string_field(&server, "name").unwrap_or_default();
        let created = generated_service(
            namespace,
            name,
            specification_version(&server).unwrap_or_default(),
        );
        let sent_back = server.get("remoteServerConfig");
        let sent_back = sent_back.and_then(|remote| ServiceRef::parse(remote.get("serviceRef")?));
        let with_protocol = |protocol| ServiceRef {
            protocol,
            ..created.clone()
        };
        let service = match (endpoint.map(read_endpoint).transpose()?, sent_back) {
            (Some(Endpoint::Service(service)), _) => service,
            (Some(Endpoint::Direct(address, protocol)), _) => {
                direct = Some(address);
                with_protocol(protocol)
            }
            // The MCP server specification is either a new version that reuses the address of an earlier one,
            // or a version from rnacos 0.3, which did not encode names.
            (None, Some(service))
                if server_name_from_service(&service.service).as_deref() == Some(name)
                    && (direct.is_some() || validate::service_name(&service.service).is_err()) =>
            {
                with_protocol(service.protocol)
            }
            (None, service) => service.unwrap_or_else(|| created.clone()),
        };
        if let Some((address, port)) = direct.filter(|_| service == with_protocol(service.protocol.clone())) {
            server.insert(
                DIRECT_ENDPOINT_FIELD.to_owned(),
                json!({"address": address, "port": port}),
            );
        }
        set_service_ref(&mut server, &service);
    }
    set_original_namespace(&mut server, namespace);
    Ok(server)
}

/// The backend of an MCP server version: a service or a fixed address.
enum Endpoint {
    /// Served by the instances of a service.
    Service(ServiceRef),
    /// Served at one address, with its protocol.
    Direct(Address, Option<String>),
}

fn read_endpoint(endpoint: &JsonObject) -> Result<Endpoint, InvalidEndpointSpec> {
    let data = endpoint.get("data");
    match string_field(endpoint, "type")
        .map(str::to_ascii_uppercase)
        .as_deref()
    {
        Some("REF") => data
            .and_then(ServiceRef::parse)
            .map(Endpoint::Service)
            .ok_or(InvalidEndpointSpec::Reference),
        Some("DIRECT") => {
            let data = data
                .and_then(Value::as_object)
                .ok_or(InvalidEndpointSpec::Address)?;
            let protocol = string_field(data, "transportProtocol").map(str::to_owned);
            Ok(Endpoint::Direct(
                parse_address(data).ok_or(InvalidEndpointSpec::Address)?,
                protocol,
            ))
        }
        _ => Err(InvalidEndpointSpec::Type),
    }
}

/// Adds the ID, the timestamp, and the references to its tools and resources to an MCP server specification.
pub fn add_generated_fields(
    server: &mut JsonObject,
    id: &str,
    has_tools: bool,
    has_resources: bool,
    now_ms: i64,
) {
    let version = specification_version(server).unwrap_or_default().to_owned();
    let parts = [
        (
            "toolsDescriptionRef",
            has_tools,
            "TOOL",
            tools_data_id(id, &version),
        ),
        (
            "resourceDescriptionRef",
            has_resources,
            "RESOURCE",
            resources_data_id(id, &version),
        ),
    ];
    let mut capabilities = Vec::new();
    for (name, is_there, capability, data_id) in parts {
        server.remove(name);
        if is_there {
            server.insert(name.to_owned(), data_id.into());
            capabilities.push(Value::from(capability));
        }
    }
    let detail = json!({"version": version, "release_date": format_utc_timestamp(now_ms)});
    server.insert("capabilities".to_owned(), capabilities.into());
    server.insert("id".to_owned(), id.into());
    server.insert("version".to_owned(), version.into());
    server.insert("versionDetail".to_owned(), detail);
    server.entry(super::ENABLED_FIELD).or_insert(true.into());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ai::mcp::backend_service_ref;

    fn json_object(value: &Value) -> JsonObject {
        value.as_object().cloned().expect("an object")
    }

    #[test]
    fn direct_address_survives_namespace_change() {
        let test = NamespaceId::new("test");
        let prod = NamespaceId::new("prod");
        let given = json_object(&json!({"name": "pay", "version": "1"}));
        let direct = json_object(&json!({"type": "direct", "data": {"address": "10.0.0.1", "port": " 80"}}));
        let mut stored = add_service_reference(&given, Some(&direct), &test).expect("it is complete");
        stored.insert("version".to_owned(), "2".into());
        let copy = add_service_reference(&stored, None, &prod).expect("it is complete");
        assert_eq!(
            backend_service_ref(&copy),
            Some(generated_service(&prod, "pay", "2"))
        );
        assert_eq!(direct_address(&copy), Some(("10.0.0.1".to_owned(), 80)));

        let other =
            json!({"type": "REF", "data": {"namespaceId": "test", "groupName": "g", "serviceName": "s"}});
        let referring =
            add_service_reference(&copy, Some(&json_object(&other)), &prod).expect("it is complete");
        assert_eq!(direct_address(&referring), None);
        assert_eq!(
            backend_service_ref(&referring).map(|it| it.namespace).as_deref(),
            Some("test")
        );
        let no_port =
            json_object(&json!({"type": "DIRECT", "data": {"address": "10.0.0.1", "port": 70_000}}));
        assert_eq!(
            add_service_reference(&given, Some(&no_port), &test),
            Err(InvalidEndpointSpec::Address)
        );
    }
}
