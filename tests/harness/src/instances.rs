//! Test instances and services for load and fault tests, and builders for their requests.
//!
//! Every instance has a numeric ID, from which its address is derived. A response can therefore be checked without
//! stored data: the address determines the service to which an instance belongs.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use proto::nacos::naming::{Instance, InstanceRequest, ServiceInfo};
use serde::{Deserialize, Serialize};

use crate::http::{encode_form, write_form, write_request};

/// HTTP path for registering and deregistering instances on every Nacos-compatible server.
pub const INSTANCE_PATH: &str = "/nacos/v1/ns/instance";

/// Group of all services in load tests, which distinguishes them from real ones.
pub const GROUP: &str = "loadtest";
/// Namespace of all services in load tests. Java Nacos resolves a blank namespace differently over gRPC than over HTTP.
pub const NAMESPACE: &str = "public";

/// Port of every instance.
pub const PORT: u16 = 8000;

/// Upper limit of instance IDs. An ID must fit into the last three bytes of an address in 10.0.0.0/8.
pub const INSTANCES_MAX: u32 = 1 << 24;

/// `type` of a registration over gRPC.
pub const REGISTER_REQUEST_TYPE: &str = "registerInstance";

/// `type` of a deregistration over gRPC.
pub const DEREGISTER_REQUEST_TYPE: &str = "deregisterInstance";

/// Returns the IP address derived from an instance ID.
#[must_use]
pub fn instance_ip(instance: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits((10 << 24) | (instance % INSTANCES_MAX))
}

/// ID of the instance with this address; `None` if it does not belong to a load test.
#[must_use]
pub fn instance_id_from_ip(ip: &str) -> Option<u32> {
    let bits = ip.parse::<Ipv4Addr>().ok()?.to_bits();
    (bits >> 24 == 10).then_some(bits % INSTANCES_MAX)
}

/// An instance in a list.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Host<'a> {
    /// IP address.
    #[serde(borrow)]
    pub ip: Cow<'a, str>,
    /// Port of the instance.
    pub port: u16,
    /// Health status according to the server.
    #[serde(default)]
    pub healthy: bool,
    /// Metadata of the registration.
    #[serde(borrow, default)]
    pub metadata: BTreeMap<Cow<'a, str>, Cow<'a, str>>,
}

/// The fields of an HTTP instance list that are checked.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InstanceList<'a> {
    /// The instances in the list.
    #[serde(borrow)]
    pub hosts: Vec<Host<'a>>,
    /// Timestamp of the service's instance list.
    #[serde(default)]
    pub last_ref_time: i64,
}

impl<'a> InstanceList<'a> {
    /// Parses a response body.
    pub fn parse(body: &'a [u8]) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(body)
    }

    /// Converts the `ServiceInfo` of a gRPC response or push to an instance list.
    #[must_use]
    pub fn from_service_info(info: ServiceInfo<'a>) -> Self {
        let hosts = info.hosts.into_iter().map(|host| Host {
            ip: host.ip,
            port: u16::try_from(host.port).unwrap_or(0),
            healthy: host.healthy,
            metadata: host.metadata.into_iter().collect(),
        });
        Self {
            hosts: hosts.collect(),
            last_ref_time: info.last_ref_time,
        }
    }

    /// IDs of the load test's instances in the list, in ascending order.
    #[must_use]
    pub fn instance_ids(&self) -> Vec<u32> {
        let mut found: Vec<u32> = self
            .hosts
            .iter()
            .filter_map(|host| instance_id_from_ip(&host.ip))
            .collect();
        found.sort_unstable();
        found
    }
}

/// Properties of an instance in a request.
#[derive(Debug, Clone, Copy)]
pub struct Registration<'a> {
    /// Name of the service without the group.
    pub service: &'a str,
    /// ID of the instance, from which its IP address is derived.
    pub instance: u32,
    /// Metadata as a JSON object; may be empty.
    pub metadata: &'a str,
}

impl Registration<'_> {
    fn encode_parameters(&self, with_metadata: bool) -> String {
        let (ip, port) = (instance_ip(self.instance).to_string(), PORT.to_string());
        let mut pairs = vec![
            ("serviceName", self.service),
            ("groupName", GROUP),
            ("ip", &ip),
            ("port", &port),
        ];
        if with_metadata && !self.metadata.is_empty() {
            pairs.push(("metadata", self.metadata));
        }
        encode_form(&pairs)
    }

    /// Replaces the contents of `out` with an HTTP registration request.
    pub fn register(&self, out: &mut Vec<u8>, authority: &str) {
        write_form(
            out,
            "POST",
            authority,
            INSTANCE_PATH,
            self.encode_parameters(true).as_bytes(),
        );
    }

    /// Replaces the contents of `out` with an HTTP deregistration request.
    pub fn deregister(&self, out: &mut Vec<u8>, authority: &str) {
        write_request(
            out,
            "DELETE",
            authority,
            &format!("{INSTANCE_PATH}?{}", self.encode_parameters(false)),
        );
    }

    /// Replaces the contents of `out` with a lightweight heartbeat that only identifies the instance.
    pub fn heartbeat(&self, out: &mut Vec<u8>, authority: &str) {
        let target = format!("{INSTANCE_PATH}/beat?{}", self.encode_parameters(false));
        write_request(out, "PUT", authority, &target);
    }

    /// Creates a gRPC request. `kind` is [`REGISTER_REQUEST_TYPE`] or [`DEREGISTER_REQUEST_TYPE`].
    #[must_use]
    pub fn grpc_request<'m>(
        &'m self,
        kind: &'static str,
        metadata: &[(&'m str, &'m str)],
    ) -> InstanceRequest<'m> {
        InstanceRequest {
            namespace: NAMESPACE.into(),
            service_name: self.service.into(),
            group_name: GROUP.into(),
            kind: kind.into(),
            instance: Instance {
                ip: instance_ip(self.instance).to_string().into(),
                port: PORT.into(),
                metadata: metadata
                    .iter()
                    .map(|(key, value)| ((*key).into(), (*value).into()))
                    .collect(),
                ..Default::default()
            },
            ..Default::default()
        }
    }
}

/// Writes a request for all instances of a service, including unhealthy ones.
pub fn list_request(out: &mut Vec<u8>, authority: &str, service: &str) {
    let query = encode_form(&[
        ("serviceName", service),
        ("groupName", GROUP),
        // `healthyOnly` is set explicitly, since the default in r-nacos is true.
        ("healthyOnly", "false"),
    ]);
    write_request(out, "GET", authority, &format!("{INSTANCE_PATH}/list?{query}"));
}

/// Returns the code in a heartbeat response: 10200, or 20404 if the server does not know the instance.
#[must_use]
pub fn heartbeat_response_code(body: &[u8]) -> Option<u64> {
    let response: serde_json::Value = serde_json::from_slice(body).ok()?;
    response.get("code")?.as_u64()
}

/// Builds the JSON body of an HTTP instance list response, in Nacos' format.
#[must_use]
pub fn instance_list_json(service: &str, instances: impl Iterator<Item = u32>) -> String {
    let hosts: Vec<String> = instances
        .map(|instance| {
            let ip = instance_ip(instance);
            format!(
                "{{\"instanceId\":\"{ip}#{PORT}#DEFAULT#{GROUP}@@{service}\",\"ip\":\"{ip}\",\"port\":{PORT},\
                 \"weight\":1.0,\"healthy\":true,\"enabled\":true,\"ephemeral\":true,\"clusterName\":\"DEFAULT\",\
                 \"serviceName\":\"{GROUP}@@{service}\",\"metadata\":{{}},\"instanceHeartBeatInterval\":5000,\
                 \"instanceHeartBeatTimeOut\":15000,\"ipDeleteTimeout\":30000,\"instanceIdGenerator\":\"simple\"}}"
            )
        })
        .collect();
    format!(
        "{{\"name\":\"{GROUP}@@{service}\",\"groupName\":\"{GROUP}\",\"clusters\":\"\",\"cacheMillis\":10000,\
         \"hosts\":[{}],\"lastRefTime\":1763802000123,\"checksum\":\"\",\"allIPs\":false,\
         \"reachProtectionThreshold\":false,\"valid\":true}}",
        hosts.join(",")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instance_address_round_trips() {
        for instance in [0, 1, 255, 256, 70_000, INSTANCES_MAX - 1] {
            assert_eq!(
                instance_id_from_ip(&instance_ip(instance).to_string()),
                Some(instance)
            );
        }
        assert_eq!(instance_id_from_ip("192.168.0.1"), None);
        assert_eq!(instance_id_from_ip("here"), None);
    }

    #[test]
    fn list_parsing_ignores_unknown_fields() {
        let text = instance_list_json("s", [3, 1, 2].into_iter());
        let listed = InstanceList::parse(text.as_bytes()).expect("a list");
        assert_eq!(listed.instance_ids(), [1, 2, 3]);
        assert_eq!(listed.last_ref_time, 1_763_802_000_123);
        assert!(listed.hosts.iter().all(|host| host.healthy && host.port == PORT));
        assert!(InstanceList::parse(b"{}").is_err());
    }

    #[test]
    fn heartbeat_contains_only_instance_identity() {
        let mut request = Vec::new();
        let registration = Registration {
            service: "s",
            instance: 1,
            metadata: "{\"a\":\"b\"}",
        };
        registration.heartbeat(&mut request, "h:1");
        assert_eq!(
            String::from_utf8_lossy(&request),
            "PUT /nacos/v1/ns/instance/beat?serviceName=s&groupName=loadtest&ip=10.0.0.1&port=8000 HTTP/1.1\r\n\
             Host: h:1\r\n\r\n"
        );
        assert_eq!(heartbeat_response_code(b"{\"code\":10200}"), Some(10200));
        assert_eq!(heartbeat_response_code(b"ok"), None);
    }
}
