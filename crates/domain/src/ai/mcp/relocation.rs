//! Rewrites service references when an MCP server is copied to another namespace.
//!
//! A reference to the server's own namespace moves with the server. A reference to any other namespace is unchanged. To
//! distinguish them, a stored version records its own namespace in `namespaceId`. Versions written by Nacos or by
//! earlier releases do not, so their namespace is inferred.

use serde_json::Value;

use super::{
    MCP_ENDPOINT_GROUP, MCP_SERVER_GROUP, ServiceRef, derive_server_id, server_name_from_service,
    service_references,
};
use crate::ai::{JsonObject, string_field};
use crate::model::NamespaceId;

const NAMESPACE_FIELD: &str = "namespaceId";

/// Rewrites the content of a config for a copy in the namespace `to`; `None` if no change is needed. `from` is the
/// source namespace, if known.
pub fn relocate_config_content(
    group: &str,
    content: &str,
    from: Option<&NamespaceId>,
    to: &NamespaceId,
) -> Option<String> {
    if group != MCP_SERVER_GROUP {
        return None;
    }
    let mut server: JsonObject = serde_json::from_str(content).ok()?;
    relocate_specification(&mut server, from, to).then(|| Value::Object(server).to_string())
}

/// Like [`relocate_config_content`], for an MCP server specification. Returns whether it was modified.
pub fn relocate_specification(server: &mut JsonObject, from: Option<&NamespaceId>, to: &NamespaceId) -> bool {
    let mut own: Vec<_> = original_namespace(server)
        .into_iter()
        .chain(from.cloned())
        .collect();
    own.retain(|namespace| namespace != to);
    if own.is_empty() || service_references(server).is_empty() {
        return false;
    }
    for reference in service_refs_mut(server) {
        if string_field(reference, NAMESPACE_FIELD)
            .is_some_and(|named| own.contains(&NamespaceId::new(named)))
        {
            reference.insert(NAMESPACE_FIELD.to_owned(), to.as_public_str().into());
        }
    }
    set_original_namespace(server, to);
    true
}

/// Records the namespace of an MCP server version that refers to services.
pub fn set_original_namespace(server: &mut JsonObject, namespace: &NamespaceId) {
    if !service_references(server).is_empty() {
        server.insert(NAMESPACE_FIELD.to_owned(), namespace.as_public_str().into());
    }
}

/// Returns the namespace in which the MCP server specification was originally stored.
pub(in crate::ai) fn original_namespace(server: &JsonObject) -> Option<NamespaceId> {
    if let Some(named) = string_field(server, NAMESPACE_FIELD) {
        return Some(NamespaceId::new(named));
    }
    let name = string_field(server, "name")?;
    let is_own = |service: &ServiceRef| {
        // Nacos 3.0 uses the MCP server name, without the version, as the service name.
        let is_named =
            service.service == name || server_name_from_service(&service.service).as_deref() == Some(name);
        let id = derive_server_id(NamespaceId::new(&service.namespace).as_str(), name);
        (service.group == MCP_ENDPOINT_GROUP && is_named) || string_field(server, "id") == Some(&id)
    };
    let own = service_references(server).into_iter().find(is_own)?;
    Some(NamespaceId::new(&own.namespace))
}

fn service_refs_mut(server: &mut JsonObject) -> Vec<&mut JsonObject> {
    let remote = server
        .get_mut("remoteServerConfig")
        .and_then(Value::as_object_mut);
    let mut found = Vec::new();
    for (field, value) in remote.into_iter().flatten() {
        match (field.as_str(), value) {
            ("serviceRef", Value::Object(back)) => found.push(back),
            ("frontEndpointConfigList", Value::Array(front)) => {
                let data = front.iter_mut().filter_map(|one| one.get_mut("endpointData"));
                found.extend(data.filter_map(Value::as_object_mut));
            }
            _ => {}
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// An MCP server version with a backend service in `test`, and frontend services in `test` and `shared`.
    fn server_specification(group: &str, service: &str) -> Value {
        let front = |namespace: &str| json!({"endpointType": "REF", "endpointData": {"namespaceId": namespace, "groupName": "g", "serviceName": "gate"}});
        json!({"name": "stock", "remoteServerConfig": {
            "serviceRef": {"namespaceId": "test", "groupName": group, "serviceName": service},
            "frontEndpointConfigList": [front("test"), front("shared")],
        }})
    }

    fn relocate_server(server: &Value, from: Option<&str>, to: &str) -> Option<Value> {
        let from = from.map(NamespaceId::new);
        let text = relocate_config_content(
            MCP_SERVER_GROUP,
            &server.to_string(),
            from.as_ref(),
            &NamespaceId::new(to),
        )?;
        serde_json::from_str(&text).ok()
    }

    fn referenced_namespaces(server: Option<Value>) -> Vec<String> {
        let server = server.expect("it has moved");
        let all = service_references(server.as_object().expect("an object"));
        all.into_iter().map(|service| service.namespace).collect()
    }

    #[test]
    fn only_own_namespace_references_are_rewritten() {
        let plain = server_specification("g", "stock-app");
        let [mut named, mut by_id] = [plain.clone(), plain.clone()];
        named["namespaceId"] = "test".into();
        by_id["id"] = derive_server_id("test", "stock").into();
        for (server, from) in [
            (&named, None),
            (&by_id, None),
            (&plain, Some("test")),
            (&server_specification(MCP_ENDPOINT_GROUP, "stock::1.0"), None),
            (&server_specification(MCP_ENDPOINT_GROUP, "stock"), None),
        ] {
            assert_eq!(
                referenced_namespaces(relocate_server(server, from, "prod")),
                ["prod", "prod", "shared"]
            );
            assert_eq!(relocate_server(server, from, "test"), None, "{server}");
        }
        assert_eq!(
            relocate_server(&plain, None, "prod"),
            None,
            "nothing tells its namespace"
        );
        let text = named.to_string();
        let to = NamespaceId::new("prod");
        assert_eq!(relocate_config_content("DEFAULT_GROUP", &text, None, &to), None);
    }

    #[test]
    fn repeated_copy_keeps_reference_to_other_namespace() {
        let first =
            relocate_server(&server_specification("g", "stock-app"), Some("test"), "").expect("it has moved");
        assert_eq!(
            referenced_namespaces(relocate_server(&first, None, "prod")),
            ["prod", "prod", "shared"]
        );
        let mut chosen = server_specification(MCP_ENDPOINT_GROUP, "stock::1.0");
        chosen["namespaceId"] = "prod".into();
        assert_eq!(relocate_server(&chosen, None, "prod"), None);
    }
}
