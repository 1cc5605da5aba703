//! The identity of a gRPC connection, and the notifications that it receives, while logins, permissions and tokens
//! change.
//!
//! SDKs that wait for changes send only health checks, without credentials. The tests send them between all steps.

use std::time::Duration;
use support::grpc_client as client;
use support::wait::until;

use domain::access::{Claims, TokenKeys};
use proto::nacos::Payload;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigFuzzyWatchRequest, ConfigQueryRequest, ListenContext,
};
use proto::nacos::naming::{Instance, InstanceRequest, SubscribeServiceRequest};
use proto::nacos::remote::HealthCheckRequest;
use serde_json::Value;
use support::accounts::{PASSWORD, administrator, post, server_with_auth, token, user};
use support::grpc_node::{Client, GrpcResponse};
use support::test_server::TestServer;

/// `errorCode` for a config that does not exist.
const NOT_FOUND: i32 = 300;

/// A client that behaves like an SDK with a given token.
struct SdkClient {
    client: Client,
    token: String,
}

impl SdkClient {
    async fn new(door: &TestServer, token: &str) -> SdkClient {
        SdkClient {
            client: Client::at(door.grpc_address()).await,
            token: token.to_owned(),
        }
    }

    async fn ask<M: proto::nacos::Message>(&mut self, request: &M) -> GrpcResponse {
        let answer = self
            .client
            .ask_with(request, &[("accessToken", self.token.as_str())])
            .await;
        let health = self.client.ask(&HealthCheckRequest::default()).await;
        assert_eq!(health.body["resultCode"], 200);
        answer
    }

    /// Listens to configs of group `g`. Returns the names in the response, or the error code.
    async fn listen(&mut self, names: &[&str]) -> Result<Vec<String>, Value> {
        let answer = self.ask(&listen(names)).await;
        if answer.body["resultCode"] != 200 {
            return Err(answer.body["errorCode"].clone());
        }
        let changed = answer.body["changedConfigs"].as_array().expect("configs").iter();
        Ok(changed
            .map(|config| config["dataId"].as_str().expect("a name").to_owned())
            .collect())
    }

    async fn subscribe(&mut self) -> GrpcResponse {
        self.ask(&SubscribeServiceRequest {
            namespace: "dev".into(),
            group_name: "g".into(),
            service_name: "s".into(),
            subscribe: true,
            ..SubscribeServiceRequest::default()
        })
        .await
    }

    async fn read(&mut self, name: &str) -> GrpcResponse {
        self.ask(&ConfigQueryRequest {
            data_id: name.into(),
            group: "g".into(),
            tenant: "dev".into(),
            ..ConfigQueryRequest::default()
        })
        .await
    }

    /// Returns the subject of the next push: the name of a config, or `service` with its instance count.
    async fn next_push_subject(&mut self) -> String {
        let push = self.client.pushed().await;
        let text = subject(&push);
        let answer = push.type_name().replace("Request", "Response");
        self.client.acknowledge(&push, &answer).await;
        text
    }

    /// Expects a notification for this config, and reads the config. Without the read, a slow run would get a repeated
    /// notification.
    async fn expect_change_and_read(&mut self, name: &str) {
        assert_eq!(self.next_push_subject().await, name);
        self.read(name).await;
    }
}

fn listen(names: &[&str]) -> ConfigBatchListenRequest<'static> {
    let context = |name: &&str| ListenContext {
        data_id: (*name).to_owned().into(),
        group: "g".into(),
        tenant: "dev".into(),
        md5: "".into(),
    };
    ConfigBatchListenRequest {
        listen: true,
        config_listen_contexts: names.iter().map(context).collect(),
        ..ConfigBatchListenRequest::default()
    }
}

fn subject(push: &Payload) -> String {
    let body = client::json(push);
    match push.type_name() {
        "ConfigChangeNotifyRequest" => body["dataId"].as_str().expect("a name").to_owned(),
        "NotifySubscriberRequest" => {
            let hosts = body["serviceInfo"]["hosts"].as_array().expect("hosts");
            format!("service {}", hosts.len())
        }
        other => other.to_owned(),
    }
}

async fn publish(door: &TestServer, admin: &str, name: &str, content: &str) {
    let form = format!("dataId={name}&group=g&tenant=dev&content={content}");
    assert_eq!(
        post(door, "/nacos/v1/cs/configs", &form, admin).await.body,
        "true"
    );
}

async fn grant(door: &TestServer, admin: &str, role: &str, resource: &str) {
    let form = format!("role={role}&resource={resource}&action=r");
    let granted = post(door, "/nacos/v1/auth/permissions", &form, admin).await;
    assert_eq!(granted.status, 200, "{granted:?}");
}

async fn delete(door: &TestServer, admin: &str, target: &str) {
    let request = format!("DELETE /nacos/v1/auth/{target}&accessToken={admin} HTTP/1.1\r\nhost: x\r\n\r\n");
    assert_eq!(door.raw(request).await.status, 200);
}

/// Waits until the server has checked the permissions of all connected clients at least once after this call.
pub(crate) async fn wait_for_permission_check(door: &TestServer, admin: &str) {
    static NUMBER: std::sync::atomic::AtomicUsize = std::sync::atomic::AtomicUsize::new(0);
    let number = NUMBER.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    // Once the second client has lost its permissions, the check that revoked those of the first client is complete.
    for part in ["first", "second"] {
        let name = format!("{part}-{number}");
        let mut witness = SdkClient::new(door, &user(door, admin, &name, "dev:*:*", "r").await).await;
        assert_eq!(witness.listen(&[&name]).await, Ok(Vec::new()));
        let listeners =
            format!("/nacos/v1/cs/configs/listener?dataId={name}&group=g&tenant=dev&accessToken={admin}");
        assert!(door.get(&listeners).await.body.contains("10.1.2.3"));
        delete(door, admin, &format!("users?username={name}")).await;
        until("the listener is removed", async || {
            !door.get(&listeners).await.body.contains("10.1.2.3")
        })
        .await;
    }
}

async fn register(door: &TestServer, admin: &str) -> SdkClient {
    let mut provider = SdkClient::new(door, admin).await;
    let request = InstanceRequest {
        namespace: "dev".into(),
        group_name: "g".into(),
        service_name: "s".into(),
        kind: "registerInstance".into(),
        instance: Instance {
            ip: "10.0.0.1".into(),
            port: 80,
            ..Instance::default()
        },
        ..InstanceRequest::default()
    };
    assert_eq!(provider.ask(&request).await.body["resultCode"], 200);
    provider
}

async fn expect_config_and_service_pushes(app: &mut SdkClient) {
    let mut told = [app.next_push_subject().await, app.next_push_subject().await];
    told.sort_unstable();
    assert_eq!(told, ["a", "service 1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn unauthenticated_requests_end_no_watches() {
    let door = server_with_auth().await;
    let admin = token(&door, "nacos").await;
    let reader = user(&door, &admin, "reader", "dev:*:*", "r").await;
    let mut app = SdkClient::new(&door, &reader).await;
    assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));
    assert_eq!(app.subscribe().await.body["resultCode"], 200);
    // A rejected request without a token or with an invalid token does not change the identity of the connection.
    for other in ["", "nonsense"] {
        let right = std::mem::replace(&mut app.token, other.to_owned());
        assert_eq!(app.read("a").await.body["errorCode"], 403);
        app.token = right;
    }
    wait_for_permission_check(&door, &admin).await;
    let _provider = register(&door, &admin).await;
    publish(&door, &admin, "a", "1").await;
    expect_config_and_service_pushes(&mut app).await;
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn enabling_auth_ends_only_anonymous_watches() {
    let door = TestServer::open(&[("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD)]).await;
    let admin = administrator(&door).await;
    let reader = user(&door, &admin, "reader", "dev:*:*", "r").await;
    let (mut app, mut anonymous) = (
        SdkClient::new(&door, &reader).await,
        SdkClient::new(&door, "").await,
    );
    for app in [&mut app, &mut anonymous] {
        assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));
        assert_eq!(app.subscribe().await.body["resultCode"], 200);
    }
    let observed = format!("/nacos/v3/console/rnacos/access/observed?accessToken={admin}");
    let observed: Value = serde_json::from_str(&door.get(&observed).await.body).expect("a list");
    let refused = observed["data"]["requests"].as_array().expect("requests");
    assert!(!refused.is_empty(), "{observed}");
    assert!(refused.iter().all(|row| row["user"] == ""), "{observed}");
    let put = format!(
        "PUT /nacos/v3/console/rnacos/access/required?required=true&force=true&accessToken={admin} HTTP/1.1\r\nhost: x\r\n\r\n"
    );
    assert_eq!(door.raw(put).await.status, 200);
    wait_for_permission_check(&door, &admin).await;
    let _provider = register(&door, &admin).await;
    publish(&door, &admin, "a", "1").await;
    expect_config_and_service_pushes(&mut app).await;
    let waited = tokio::time::timeout(Duration::from_millis(500), anonymous.client.pushed()).await;
    assert!(waited.is_err(), "a client without a login is told of changes");
    // As soon as the client authenticates, it is notified of the changes that it missed.
    anonymous.token = reader;
    anonymous.read("other").await;
    expect_config_and_service_pushes(&mut anonymous).await;
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn password_change_revokes_older_logins_unless_kept() {
    let door = server_with_auth().await;
    let admin = token(&door, "nacos").await;
    let _provider = register(&door, &admin).await;
    let reader = user(&door, &admin, "reader", "dev:*:*", "r").await;
    let mut app = SdkClient::new(&door, &reader).await;
    assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));
    let change = async |more: &str| {
        let password = PASSWORD.replace(' ', "+");
        let form = format!("username=reader&newPassword={password}{more}&accessToken={admin}");
        let put = format!("PUT /nacos/v1/auth/users?{form} HTTP/1.1\r\nhost: x\r\n\r\n");
        assert_eq!(door.raw(put).await.status, 200);
        wait_for_permission_check(&door, &admin).await;
    };
    change("2&keepTokens=true").await;
    publish(&door, &admin, "a", "1").await;
    app.expect_change_and_read("a").await;

    change("").await;
    publish(&door, &admin, "a", "2").await;
    let waited = tokio::time::timeout(Duration::from_millis(500), app.client.pushed()).await;
    assert!(
        waited.is_err(),
        "a login with the old password is told of changes"
    );
    app.token = token(&door, "reader").await;
    app.read("other").await;
    app.expect_change_and_read("a").await;
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forbidden_config_blocks_no_other_and_is_pushed_once_allowed() {
    let door = server_with_auth().await;
    let admin = token(&door, "nacos").await;
    for name in ["a", "b"] {
        publish(&door, &admin, name, "1").await;
    }
    let reader = user(&door, &admin, "reader", "dev:g:config/a", "r").await;
    let mut app = SdkClient::new(&door, &reader).await;
    // If the response listed a forbidden config, the client would read it, be rejected, and listen again in a busy
    // loop.
    assert_eq!(app.listen(&["a", "b"]).await, Ok(vec!["a".to_owned()]));
    assert_eq!(app.listen(&["b"]).await, Err(403.into()));
    publish(&door, &admin, "b", "2").await;
    publish(&door, &admin, "a", "2").await;
    app.expect_change_and_read("a").await;

    // The client sends no new request.
    grant(&door, &admin, "of-reader", "dev:g:config/b").await;
    app.expect_change_and_read("b").await;
    delete(
        &door,
        &admin,
        "permissions?role=of-reader&resource=dev:g:config/b&action=r",
    )
    .await;
    wait_for_permission_check(&door, &admin).await;
    publish(&door, &admin, "b", "3").await;
    publish(&door, &admin, "a", "3").await;
    app.expect_change_and_read("a").await;
    grant(&door, &admin, "of-reader", "dev:g:config/b").await;
    app.expect_change_and_read("b").await;
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_subscription_is_served_once_allowed() {
    let door = server_with_auth().await;
    let admin = token(&door, "nacos").await;
    let _provider = register(&door, &admin).await;
    let reader = user(&door, &admin, "reader", "dev:other:*", "r").await;
    let mut app = SdkClient::new(&door, &reader).await;
    assert_eq!(app.subscribe().await.body["errorCode"], 403);
    grant(&door, &admin, "of-reader", "dev:g:*").await;
    assert_eq!(app.next_push_subject().await, "service 1");
    // A client with an invalid token subscribes, and another thread of the same SDK logs in again.
    let mut late = SdkClient::new(&door, "ended").await;
    assert_eq!(late.subscribe().await.body["errorCode"], 403);
    late.token = reader;
    late.read("any").await;
    assert_eq!(late.next_push_subject().await, "service 1");
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fuzzy_watch_shows_only_readable_names() {
    let door = server_with_auth().await;
    let admin = token(&door, "nacos").await;
    for name in ["a", "b"] {
        publish(&door, &admin, name, "1").await;
    }
    let reader = user(&door, &admin, "reader", "dev:g:config/a", "r").await;
    let mut app = SdkClient::new(&door, &reader).await;
    let watch = ConfigFuzzyWatchRequest {
        group_key_pattern: "dev>>g>>*".into(),
        watch_type: "WATCH".into(),
        ..ConfigFuzzyWatchRequest::default()
    };
    assert_eq!(app.ask(&watch).await.body["resultCode"], 200);
    let push = app.client.pushed().await;
    let contexts = client::json(&push)["contexts"].clone();
    assert_eq!(contexts.as_array().map(Vec::len), Some(1), "{contexts}");
    assert_eq!(contexts[0]["groupKey"], "a+g+dev");
    app.client
        .acknowledge(&push, "ConfigFuzzyWatchSyncResponse")
        .await;
    grant(&door, &admin, "of-reader", "dev:g:config/b").await;
    let push = app.client.pushed().await;
    assert_eq!(client::json(&push)["groupKey"], "b+g+dev");
    door.close().await;
}

/// Token signing secret for the following test, in Base64.
const SECRET: &str = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=";

/// Returns a token for the same login that expires shortly.
fn short_lived_token(token: &str) -> String {
    let keys = TokenKeys::parse(SECRET).expect("a secret");
    let now = std::time::UNIX_EPOCH.elapsed().expect("a date").as_secs();
    let claims = keys.read(token, now).expect("a token");
    keys.sign(&Claims {
        expires_s: now + 3,
        ..claims
    })
}

/// Some clients never renew their token.
#[tokio::test(flavor = "multi_thread")]
async fn expired_token_stays_valid_on_connection_that_used_it() {
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        ("RNACOS_TOKEN_SECRET_KEY", SECRET),
    ];
    let door = TestServer::open(&settings).await;
    let admin = administrator(&door).await;
    let (stays, changes) = (
        user(&door, &admin, "stays", "dev:*:*", "r").await,
        user(&door, &admin, "changes", "dev:*:*", "r").await,
    );
    let (stays, changes) = (short_lived_token(&stays), short_lived_token(&changes));
    let (mut app, mut changed) = (
        SdkClient::new(&door, &stays).await,
        SdkClient::new(&door, &changes).await,
    );
    for app in [&mut app, &mut changed] {
        assert_eq!(app.read("a").await.body["errorCode"], NOT_FOUND);
    }
    for token in [&stays, &changes] {
        let read = format!("/nacos/v1/cs/configs?dataId=a&group=g&tenant=dev&accessToken={token}");
        until("the token expires", async || {
            door.get(&read).await.body.contains("token expired!")
        })
        .await;
    }
    assert_eq!(app.read("a").await.body["errorCode"], NOT_FOUND);
    let mut newcomer = SdkClient::new(&door, &stays).await;
    assert_eq!(newcomer.read("a").await.body["errorCode"], 403);

    // A login that an administrator has revoked is no longer accepted.
    let form = "username=changes&newPassword=another+long+one";
    let put = format!("PUT /nacos/v1/auth/users?{form}&accessToken={admin} HTTP/1.1\r\nhost: x\r\n\r\n");
    assert_eq!(door.raw(put).await.status, 200);
    assert_eq!(changed.read("a").await.body["errorCode"], 403);
    delete(&door, &admin, "users?username=stays").await;
    assert_eq!(app.read("a").await.body["errorCode"], 403);
    door.close().await;
}
