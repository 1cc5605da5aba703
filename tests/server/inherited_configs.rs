//! Parent namespaces: the link, and the configs that a child inherits through it.

mod approvals;
mod copies;
mod links;
mod listeners;
mod reads;
mod secrets;
mod writes;

use std::sync::Arc;

use proto::nacos::config::{ConfigBatchListenRequest, ConfigQueryRequest, ListenContext};
use serde_json::{Value, json};
use support::accounts::{PASSWORD, TEST_KEY_FILE, admin_token, create_user};
use support::grpc_client;
use support::grpc_node::Client;
use support::http::{HttpResponse, encode_form};
use support::test_server::TestServer;
use tempfile::TempDir;

const PARENT_ROUTE: &str = "/v3/console/rnacos/namespaces/parent";
const CHILDREN_ROUTE: &str = "/v3/console/rnacos/namespaces/children";

/// A server that requires authentication, with the chain `ann`, `dev`, `common`. All configs are in the group `g`.
struct Family {
    server: TestServer,
    dir: Arc<TempDir>,
    admin: String,
}

impl Family {
    async fn start() -> Family {
        let family = Family::open(Arc::new(tempfile::tempdir().expect("a directory"))).await;
        family.create_namespace("common").await;
        family.create_child("dev", "common").await;
        family.create_child("ann", "dev").await;
        family
    }

    async fn open(dir: Arc<TempDir>) -> Family {
        let settings = [
            ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
            ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
            ("RNACOS_SECRETS_KEY_FILE", TEST_KEY_FILE),
        ];
        let server = TestServer::start_in_directory(Arc::clone(&dir), &settings).await;
        let admin = admin_token(&server).await;
        server.wait_until_ready().await;
        Family { server, dir, admin }
    }

    async fn restart(self) -> Family {
        self.server.close().await;
        Family::open(self.dir).await
    }

    async fn send_as(&self, token: &str, method: &str, path: &str, query: &str) -> HttpResponse {
        let request = self.server.request(method, &format!("/nacos{path}?{query}"));
        request.token(token).await
    }

    async fn send(&self, method: &str, path: &str, query: &str) -> HttpResponse {
        self.send_as(&self.admin, method, path, query).await
    }

    async fn create_namespace(&self, id: &str) {
        let query = format!("namespaceId={id}&namespaceName={id}");
        self.send("POST", "/v3/admin/core/namespace", &query)
            .await
            .assert_ok();
    }

    async fn create_child(&self, id: &str, parent: &str) {
        let query = format!("namespaceId={id}&parent={parent}");
        self.send("POST", CHILDREN_ROUTE, &query).await.assert_ok();
    }

    async fn set_parent(&self, id: &str, parent: &str) -> HttpResponse {
        self.send("PUT", PARENT_ROUTE, &format!("namespaceId={id}&parent={parent}"))
            .await
    }

    async fn end_link(&self, id: &str) -> HttpResponse {
        self.send("DELETE", PARENT_ROUTE, &format!("namespaceId={id}"))
            .await
    }

    /// The link of a namespace as the list of namespaces shows it.
    async fn link(&self, id: &str) -> Value {
        let query = format!("namespaceId={id}");
        self.send("GET", "/v3/admin/core/namespace", &query).await.data()["link"].take()
    }

    /// Creates a user with permissions such as `ann:*:* rw`, and returns the token.
    async fn create_user(&self, name: &str, permissions: &[&str]) -> String {
        let mut parsed = permissions
            .iter()
            .map(|text| text.split_once(' ').expect("an action"));
        let (resource, action) = parsed.next().expect("a permission");
        let token = create_user(&self.server, &self.admin, name, resource, action).await;
        for (resource, action) in parsed {
            let query = format!("role=of-{name}&resource={resource}&action={action}");
            self.send("POST", "/v1/auth/permissions", &query)
                .await
                .assert_ok();
        }
        token
    }

    /// `more` are additional parameters, each after a `&`.
    async fn publish_as(
        &self,
        token: &str,
        namespace: &str,
        name: &str,
        content: &str,
        more: &str,
    ) -> HttpResponse {
        let content = encode_form(&[("content", content)]);
        let query = format!("{}&{content}{more}", v1_key(namespace, name));
        self.send_as(token, "POST", "/v1/cs/configs", &query).await
    }

    async fn publish(&self, namespace: &str, name: &str, content: &str) -> HttpResponse {
        self.publish_as(&self.admin, namespace, name, content, "")
            .await
            .assert_ok()
    }

    /// Publishes a gray version for the clients at this address.
    async fn publish_beta(&self, namespace: &str, name: &str, content: &str, ip: &str) {
        let more = format!("&betaIps={ip}");
        self.publish_as(&self.admin, namespace, name, content, &more)
            .await
            .assert_ok();
    }

    async fn delete(&self, namespace: &str, name: &str) -> HttpResponse {
        self.send("DELETE", "/v1/cs/configs", &v1_key(namespace, name))
            .await
            .assert_ok()
    }

    /// The content that an SDK gets over HTTP, or the status of the error.
    async fn read_as(&self, token: &str, namespace: &str, name: &str) -> Result<String, u16> {
        let response = self
            .send_as(token, "GET", "/v1/cs/configs", &v1_key(namespace, name))
            .await;
        let status = response.status;
        response.into_result().map_err(|_body| status)
    }

    async fn read(&self, namespace: &str, name: &str) -> Result<String, u16> {
        self.read_as(&self.admin, namespace, name).await
    }

    /// Compares the MD5 of a client's content over HTTP. With `waits`, the server holds the poll until there is a change.
    async fn poll(
        &self,
        token: &str,
        namespace: &str,
        name: &str,
        content: &str,
        waits: bool,
    ) -> HttpResponse {
        let listened = format!("{name}\u{2}g\u{2}{}\u{2}{namespace}\u{1}", md5(content));
        let form = encode_form(&[("Listening-Configs", &listened)]);
        let mut request = self
            .server
            .post("/nacos/v1/cs/configs/listener", &form)
            .token(token);
        if waits {
            request = request.header("Long-Pulling-Timeout", 30_000);
        }
        request.await
    }

    /// A gRPC client at this address.
    async fn client(&self, ip: &str) -> Client {
        self.server.client_with_ip(ip).await.with_token(&self.admin)
    }

    async fn delivery_status(&self, namespace: &str, name: &str) -> Value {
        let path = "/v3/console/rnacos/configs/listeners";
        self.send("GET", path, &v3_key(namespace, name)).await.data()
    }
}

fn v1_key(namespace: &str, name: &str) -> String {
    format!("tenant={namespace}&group=g&dataId={name}")
}

fn v3_key(namespace: &str, name: &str) -> String {
    format!("namespaceId={namespace}&groupName=g&dataId={name}")
}

/// The MD5 that a client with this content reports. Empty content stands for none.
fn md5(content: &str) -> String {
    match content {
        "" => String::new(),
        _ => domain::model::Md5::of(content.as_bytes()).to_string(),
    }
}

fn warning(response: &HttpResponse) -> &str {
    response.header("x-rnacos-warning").unwrap_or_default()
}

#[track_caller]
fn assert_rejected(response: &HttpResponse, status: u16, text: &str) {
    assert_eq!(response.status, status, "{response:?}");
    assert!(response.body.contains(text), "{response:?}");
}

async fn query(client: &mut Client, namespace: &str, name: &str) -> Value {
    let request = ConfigQueryRequest {
        tenant: namespace.into(),
        group: "g".into(),
        data_id: name.into(),
        ..ConfigQueryRequest::default()
    };
    client.send_request(&request).await.body
}

/// Listens to a config with this content. Returns whether the server reports a difference.
async fn listen(client: &mut Client, namespace: &str, name: &str, content: &str) -> bool {
    let request = ConfigBatchListenRequest {
        listen: true,
        config_listen_contexts: vec![ListenContext {
            tenant: namespace.into(),
            group: "g".into(),
            data_id: name.into(),
            md5: md5(content).into(),
        }],
        ..ConfigBatchListenRequest::default()
    };
    let response = client.send_request(&request).await.body;
    assert_eq!(response["resultCode"], 200, "{response}");
    response["changedConfigs"] != json!([])
}

/// Waits for the next notification, which must name this config.
async fn expect_notification(client: &mut Client, namespace: &str, name: &str) {
    let push = client.expect_push().await;
    let body = grpc_client::json(&push);
    assert_eq!([&body["tenant"], &body["dataId"]], [namespace, name]);
    client.acknowledge(&push, "ConfigChangeNotifyResponse").await;
}
