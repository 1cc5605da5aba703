//! Builders for the gRPC naming requests that the tests send.

use proto::nacos::naming::{
    BatchInstanceRequest, Instance, InstanceRequest, ServiceListRequest, ServiceQueryRequest,
    SubscribeServiceRequest,
};
use serde_json::Value;

use support::grpc_client as client;
use support::grpc_node::Client;

/// An instance with this port.
pub(crate) fn instance_with_port(port: i32) -> Instance<'static> {
    Instance {
        ip: "10.0.0.1".into(),
        port,
        metadata: [("zone".into(), "a".into())].into(),
        ..Instance::default()
    }
}

pub(crate) fn register_request(service: &str, port: i32) -> InstanceRequest<'_> {
    InstanceRequest {
        group_name: "g".into(),
        service_name: service.into(),
        kind: "registerInstance".into(),
        instance: instance_with_port(port),
        ..InstanceRequest::default()
    }
}

pub(crate) fn deregister_request(service: &str, port: i32) -> InstanceRequest<'_> {
    InstanceRequest {
        kind: "deregisterInstance".into(),
        ..register_request(service, port)
    }
}

pub(crate) fn batch_register_request<'a>(service: &'a str, ports: &[i32]) -> BatchInstanceRequest<'a> {
    BatchInstanceRequest {
        group_name: "g".into(),
        service_name: service.into(),
        kind: "batchRegisterInstance".into(),
        instances: ports.iter().map(|port| instance_with_port(*port)).collect(),
        ..BatchInstanceRequest::default()
    }
}

pub(crate) fn query_request(service: &str) -> ServiceQueryRequest<'_> {
    ServiceQueryRequest {
        group_name: "g".into(),
        service_name: service.into(),
        ..ServiceQueryRequest::default()
    }
}

pub(crate) fn subscribe_request<'a>(service: &'a str, clusters: &'a str) -> SubscribeServiceRequest<'a> {
    SubscribeServiceRequest {
        group_name: "g".into(),
        service_name: service.into(),
        subscribe: true,
        clusters: clusters.into(),
        ..SubscribeServiceRequest::default()
    }
}

/// A client that subscribes to services.
pub(crate) trait Subscriber {
    /// Waits for the next push, acknowledges it, and returns its contents.
    async fn next_service_push(&mut self) -> Value;

    /// Receives pushes until one has exactly these ports.
    async fn wait_for_ports(&mut self, expected: &[i64]) -> Value;
}

impl Subscriber for Client {
    async fn next_service_push(&mut self) -> Value {
        let push = self.expect_push().await;
        assert_eq!(push.type_name(), "NotifySubscriberRequest");
        self.acknowledge(&push, "NotifySubscriberResponse").await;
        client::json(&push)
    }

    async fn wait_for_ports(&mut self, expected: &[i64]) -> Value {
        loop {
            let push = self.next_service_push().await;
            if instance_ports(&push) == expected {
                return push;
            }
        }
    }
}

pub(crate) fn service_list_request(page: i32, size: i32) -> ServiceListRequest<'static> {
    ServiceListRequest {
        group_name: "g".into(),
        page_no: page,
        page_size: size,
        ..ServiceListRequest::default()
    }
}

/// Timestamp of the service in a response or a push.
pub(crate) fn service_timestamp(body: &Value) -> i64 {
    body["serviceInfo"]["lastRefTime"].as_i64().expect("a timestamp")
}

/// Ports of the instances in a response or a push.
pub(crate) fn instance_ports(body: &Value) -> Vec<i64> {
    let hosts = body["serviceInfo"]["hosts"].as_array().expect("hosts");
    hosts
        .iter()
        .map(|host| host["port"].as_i64().expect("a port"))
        .collect()
}
