//! Requests for configs, and functions to send them.

use proto::nacos::Payload;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigPublishRequest, ConfigQueryRequest, ListenContext,
};

use support::grpc_client as client;
pub(crate) use support::grpc_node::{Client, GrpcResponse};
use support::test_server::TestServer;

/// A client that listens to a config that does not exist.
pub(crate) async fn listening_client(node: &TestServer, data_id: &str) -> Client {
    let mut client = node.client().await;
    let response = client
        .send_request(&batch_listen_request(&[(data_id, "", "")]))
        .await;
    assert_eq!(response.body["changedConfigs"], serde_json::json!([]));
    client
}

/// Requests for configs of the group `g`.
pub(crate) trait ConfigClient {
    async fn query(&mut self, data_id: &str) -> GrpcResponse;
    async fn publish(&mut self, data_id: &str, content: &str) -> GrpcResponse;
}

impl ConfigClient for Client {
    async fn query(&mut self, data_id: &str) -> GrpcResponse {
        self.send_request(&query_request(data_id)).await
    }

    async fn publish(&mut self, data_id: &str, content: &str) -> GrpcResponse {
        self.send_request(&publish_request(data_id, content)).await
    }
}

pub(crate) fn query_request(data_id: &str) -> ConfigQueryRequest<'_> {
    ConfigQueryRequest {
        data_id: data_id.into(),
        group: "g".into(),
        ..ConfigQueryRequest::default()
    }
}

pub(crate) fn publish_request<'a>(data_id: &'a str, content: &'a str) -> ConfigPublishRequest<'a> {
    ConfigPublishRequest {
        data_id: data_id.into(),
        group: "g".into(),
        content: content.into(),
        ..ConfigPublishRequest::default()
    }
}

/// Builds a listen request from tuples of Data ID, MD5 and tenant.
pub(crate) fn batch_listen_request<'a>(keys: &[(&'a str, &'a str, &'a str)]) -> ConfigBatchListenRequest<'a> {
    let contexts = keys.iter().map(|(data_id, md5, tenant)| ListenContext {
        data_id: (*data_id).into(),
        group: "g".into(),
        tenant: (*tenant).into(),
        md5: (*md5).into(),
    });
    ConfigBatchListenRequest {
        listen: true,
        config_listen_contexts: contexts.collect(),
        ..ConfigBatchListenRequest::default()
    }
}

/// Returns the Data ID and tenant of a notification.
pub(crate) fn pushed_config_key(push: &Payload) -> (String, String) {
    let body = client::json(push);
    let text = |name: &str| body[name].as_str().expect("a text").to_owned();
    (text("dataId"), text("tenant"))
}
