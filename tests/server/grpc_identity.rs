//! The identity of a gRPC connection, and the notifications that it receives, while logins, permissions and tokens
//! change.
//!
//! SDKs that wait for changes send only health checks, without credentials. The tests send them between all steps.

use std::time::Duration;
use support::grpc_client as client;
use support::wait::wait_until;

use domain::access::{Claims, PasswordHash, TokenKeys};
use engine::local_command::{LocalCommand, LocalResponse};
use proto::nacos::Payload;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigFuzzyWatchRequest, ConfigQueryRequest, ListenContext,
};
use proto::nacos::naming::{Instance, InstanceRequest, SubscribeServiceRequest};
use proto::nacos::remote::HealthCheckRequest;
use serde_json::Value;
use support::accounts::{
    PASSWORD, access_token_for, admin_token, create_user, post_with_token, server_with_auth,
};
use support::grpc_node::{Client, GrpcResponse};
use support::test_server::TestServer;

/// `errorCode` for a config that does not exist.
const CONFIG_NOT_FOUND_CODE: i32 = 300;

/// A client that behaves like an SDK with a given token.
struct SdkClient {
    client: Client,
    token: String,
}

impl SdkClient {
    async fn new(server: &TestServer, token: &str) -> SdkClient {
        SdkClient {
            client: server.client().await,
            token: token.to_owned(),
        }
    }

    async fn send_request<M: proto::nacos::Message>(&mut self, request: &M) -> GrpcResponse {
        let response = self
            .client
            .send_request_with_headers(request, &[("accessToken", self.token.as_str())])
            .await;
        let health = self.client.send_request(&HealthCheckRequest::default()).await;
        assert_eq!(health.body["resultCode"], 200);
        response
    }

    /// Listens to configs of group `g`. Returns the Data IDs of the changed configs, or the error code.
    async fn listen(&mut self, names: &[&str]) -> Result<Vec<String>, Value> {
        let response = self.send_request(&listen_request(names)).await;
        if response.body["resultCode"] != 200 {
            return Err(response.body["errorCode"].clone());
        }
        let changed = response.body["changedConfigs"]
            .as_array()
            .expect("configs")
            .iter();
        Ok(changed
            .map(|config| config["dataId"].as_str().expect("a name").to_owned())
            .collect())
    }

    async fn subscribe(&mut self) -> GrpcResponse {
        self.send_request(&SubscribeServiceRequest {
            namespace: "dev".into(),
            group_name: "g".into(),
            service_name: "s".into(),
            subscribe: true,
            ..SubscribeServiceRequest::default()
        })
        .await
    }

    async fn read(&mut self, name: &str) -> GrpcResponse {
        self.send_request(&ConfigQueryRequest {
            data_id: name.into(),
            group: "g".into(),
            tenant: "dev".into(),
            ..ConfigQueryRequest::default()
        })
        .await
    }

    /// Returns the subject of the next push: the Data ID of a config, or `service` with its instance count.
    async fn next_push_subject(&mut self) -> String {
        let push = self.client.expect_push().await;
        let text = push_subject(&push);
        let response = push.type_name().replace("Request", "Response");
        self.client.acknowledge(&push, &response).await;
        text
    }

    /// Expects a notification for this config, and reads the config. Without the read, a slow run would get a repeated
    /// notification.
    async fn expect_change_and_read(&mut self, name: &str) {
        assert_eq!(self.next_push_subject().await, name);
        self.read(name).await;
    }
}

fn listen_request(names: &[&str]) -> ConfigBatchListenRequest<'static> {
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

fn push_subject(push: &Payload) -> String {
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

async fn publish(server: &TestServer, admin: &str, name: &str, content: &str) {
    let form = format!("dataId={name}&group=g&tenant=dev&content={content}");
    assert_eq!(
        post_with_token(server, "/nacos/v1/cs/configs", &form, admin)
            .await
            .body,
        "true"
    );
}

async fn grant_permission(server: &TestServer, admin: &str, role: &str, resource: &str) {
    let form = format!("role={role}&resource={resource}&action=r");
    let granted = post_with_token(server, "/nacos/v1/auth/permissions", &form, admin).await;
    assert_eq!(granted.status, 200, "{granted:?}");
}

async fn delete_via_auth_api(server: &TestServer, admin: &str, target: &str) {
    let target = format!("/nacos/v1/auth/{target}&accessToken={admin}");
    server.delete(&target).await.assert_ok();
}

/// Waits until the server has checked the permissions of all connected clients at least once after this call.
pub(crate) async fn wait_for_permission_check(server: &TestServer, admin: &str) {
    static CALL_COUNTER: std::sync::atomic::AtomicUsize = std::sync::atomic::AtomicUsize::new(0);
    let number = CALL_COUNTER.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    // Use two probe clients in turn: once the second has lost its permissions, the check that revoked the first
    // client's permissions has completed.
    for part in ["first", "second"] {
        let name = format!("{part}-{number}");
        let mut witness =
            SdkClient::new(server, &create_user(server, admin, &name, "dev:*:*", "r").await).await;
        assert_eq!(witness.listen(&[&name]).await, Ok(Vec::new()));
        assert_eq!(listeners(server, admin, &name).await[0]["isCurrent"], true);
        delete_via_auth_api(server, admin, &format!("users?username={name}")).await;
        wait_until("the listener is suspended", async || {
            listeners(server, admin, &name).await[0]["isCurrent"] == false
        })
        .await;
    }
}

/// The listeners of a config, as operators see them.
async fn listeners(server: &TestServer, admin: &str, name: &str) -> Value {
    let target =
        format!("/nacos/v3/console/rnacos/configs/listeners?namespaceId=dev&groupName=g&dataId={name}");
    server.get(&target).token(admin).await.data()["clients"].take()
}

async fn set_password(server: &TestServer, admin: &str, password: &str, more: &str) {
    let change = server.put(&format!("/nacos/v1/auth/users?username=reader{more}"));
    change
        .query(&[("newPassword", password)])
        .token(admin)
        .await
        .assert_ok();
}

async fn http_status(server: &TestServer, token: &str) -> u16 {
    let read = server.get("/nacos/v1/cs/configs?dataId=missing&group=g&tenant=dev");
    read.token(token).await.status
}

async fn register(server: &TestServer, admin: &str) -> SdkClient {
    let mut provider = SdkClient::new(server, admin).await;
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
    assert_eq!(provider.send_request(&request).await.body["resultCode"], 200);
    provider
}

async fn expect_config_and_service_pushes(app: &mut SdkClient) {
    let mut reported = [app.next_push_subject().await, app.next_push_subject().await];
    reported.sort_unstable();
    assert_eq!(reported, ["a", "service 1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn unauthenticated_requests_do_not_cancel_watches() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let reader = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let mut app = SdkClient::new(&server, &reader).await;
    assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));
    assert_eq!(app.subscribe().await.body["resultCode"], 200);
    // A rejected request without a token or with an invalid token does not change the identity of the connection.
    for other in ["", "nonsense"] {
        let right = std::mem::replace(&mut app.token, other.to_owned());
        assert_eq!(app.read("a").await.body["errorCode"], 403);
        app.token = right;
    }
    wait_for_permission_check(&server, &admin).await;
    let _provider = register(&server, &admin).await;
    publish(&server, &admin, "a", "1").await;
    expect_config_and_service_pushes(&mut app).await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn enabling_auth_ends_only_anonymous_watches() {
    let server = TestServer::start_ready(&[("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD)]).await;
    let admin = admin_token(&server).await;
    let reader = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let (mut app, mut anonymous) = (
        SdkClient::new(&server, &reader).await,
        SdkClient::new(&server, "").await,
    );
    for app in [&mut app, &mut anonymous] {
        assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));
        assert_eq!(app.subscribe().await.body["resultCode"], 200);
    }
    let observed = format!("/nacos/v3/console/rnacos/access/observed?accessToken={admin}");
    let observed = server.get(&observed).await.json();
    let rejected = observed["data"]["requests"].as_array().expect("requests");
    assert!(!rejected.is_empty(), "{observed}");
    assert!(rejected.iter().all(|row| row["user"] == ""), "{observed}");
    let put =
        format!("/nacos/v3/console/rnacos/access/required?required=true&force=true&accessToken={admin}");
    assert_eq!(server.put(&put).await.status, 200);
    wait_for_permission_check(&server, &admin).await;
    let _provider = register(&server, &admin).await;
    publish(&server, &admin, "a", "1").await;
    expect_config_and_service_pushes(&mut app).await;
    let waited = tokio::time::timeout(Duration::from_millis(500), anonymous.client.expect_push()).await;
    assert!(waited.is_err(), "a client without a login is notified of changes");
    // As soon as the client authenticates, it is notified of the changes that it missed.
    anonymous.token = reader;
    anonymous.read("other").await;
    expect_config_and_service_pushes(&mut anonymous).await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn password_change_revokes_older_sessions_by_default() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let _provider = register(&server, &admin).await;
    let reader = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let mut app = SdkClient::new(&server, &reader).await;
    assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));
    let change = async |more: &str| {
        let password = PASSWORD.replace(' ', "+");
        let form = format!("username=reader&newPassword={password}{more}&accessToken={admin}");
        let put = format!("/nacos/v1/auth/users?{form}");
        assert_eq!(server.put(&put).await.status, 200);
        wait_for_permission_check(&server, &admin).await;
    };
    change("2&keepTokens=true").await;
    publish(&server, &admin, "a", "1").await;
    app.expect_change_and_read("a").await;

    change("").await;
    publish(&server, &admin, "a", "2").await;
    let waited = tokio::time::timeout(Duration::from_millis(500), app.client.expect_push()).await;
    assert!(
        waited.is_err(),
        "a login with the old password is notified of changes"
    );
    app.token = access_token_for(&server, "reader").await;
    app.read("other").await;
    app.expect_change_and_read("a").await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unlock_resumes_open_connections_but_rejects_the_old_token_elsewhere() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let reader = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let mut app = SdkClient::new(&server, &reader).await;
    assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));
    assert_eq!(app.subscribe().await.body["resultCode"], 200);
    let lock = format!("/nacos/v3/console/rnacos/access/users/lock?username=reader&accessToken={admin}");

    server.put(&format!("{lock}&locked=true")).await.assert_ok();
    wait_for_permission_check(&server, &admin).await;
    let _provider = register(&server, &admin).await;
    publish(&server, &admin, "a", "1").await;
    let waited = tokio::time::timeout(Duration::from_millis(500), app.client.expect_push()).await;
    assert!(waited.is_err(), "a locked user is notified of changes");

    server.put(&format!("{lock}&locked=false")).await.assert_ok();
    expect_config_and_service_pushes(&mut app).await;
    assert_eq!(app.read("a").await.body["content"], "1");
    // Setting the same password does not revive the token either.
    set_password(&server, &admin, PASSWORD, "").await;
    let mut newcomer = SdkClient::new(&server, &reader).await;
    assert_eq!(newcomer.read("a").await.body["errorCode"], 403);
    assert_eq!(http_status(&server, &reader).await, 403);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn same_password_disturbs_no_application() {
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
    ];
    let server = TestServer::start_ready(&settings).await;
    let admin = admin_token(&server).await;
    let reader = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let mut app = SdkClient::new(&server, &reader).await;
    assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));

    for more in ["", "&keepTokens=true", ""] {
        set_password(&server, &admin, PASSWORD, more).await;
    }
    wait_for_permission_check(&server, &admin).await;
    publish(&server, &admin, "a", "1").await;
    assert_eq!(app.next_push_subject().await, "a");
    assert_eq!(app.read("a").await.body["content"], "1");
    assert_eq!(http_status(&server, &reader).await, 404);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn same_password_ends_the_kept_logins_of_the_previous_one() {
    let server = server_with_auth().await;
    server
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    let admin = access_token_for(&server, "nacos").await;
    let old = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    set_password(&server, &admin, "another-horse", "&keepTokens=true").await;
    let login = server.post("/nacos/v1/auth/login", "username=reader&password=another-horse");
    let new = login.await.json()["accessToken"]
        .as_str()
        .expect("a token")
        .to_owned();
    // This connection is newer than the password, but its login is not.
    let mut outdated = SdkClient::new(&server, &old).await;
    assert_eq!(outdated.read("a").await.body["errorCode"], CONFIG_NOT_FOUND_CODE);

    set_password(&server, &admin, "another-horse", "").await;
    assert_eq!(http_status(&server, &new).await, 404);
    assert_eq!(http_status(&server, &old).await, 403);
    assert_eq!(outdated.read("a").await.body["errorCode"], 403);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn suspended_client_appears_among_listeners_and_rejected_clients() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let reader = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let mut app = SdkClient::new(&server, &reader).await;
    assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));
    assert_eq!(app.subscribe().await.body["resultCode"], 200);

    set_password(&server, &admin, "another-horse", "").await;
    wait_for_permission_check(&server, &admin).await;
    let listed = listeners(&server, &admin, "a").await;
    assert_eq!(listed[0]["isSuspended"], true, "{listed}");
    assert_eq!(listed[0]["isCurrent"], false, "{listed}");
    let observed = server
        .get("/nacos/v3/console/rnacos/access/observed")
        .token(&admin);
    let observed = observed.await.data();
    let rows = observed["requests"].as_array().expect("requests").iter();
    let rejected = rows.filter(|row| row["user"] == "reader" && row["refused"] == true);
    let mut requests: Vec<_> = rejected.filter_map(|row| row["request"].as_str()).collect();
    requests.sort_unstable();
    assert_eq!(
        requests,
        ["gRPC ConfigBatchListenRequest", "gRPC SubscribeServiceRequest"]
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn login_from_before_the_first_administrator_counts_once_auth_is_enabled() {
    let server = TestServer::start_ready(&[]).await;
    let hash = PasswordHash::from_password(PASSWORD).expect("a hash");
    let add_user = async |user: &str, role: &str| {
        let user = user.to_owned();
        let add = LocalCommand::AddUser {
            user: user.clone(),
            hash: hash.expose().to_owned(),
        };
        let role = role.to_owned();
        for command in [add, LocalCommand::Bind { role, user }] {
            assert!(matches!(
                server.run_local_command(command).await,
                LocalResponse::Done(_)
            ));
        }
    };
    add_user("reader", "readers").await;
    let mut app = SdkClient::new(&server, &access_token_for(&server, "reader").await).await;
    assert_eq!(app.listen(&["a"]).await, Ok(Vec::new()));

    add_user("ops", "ROLE_ADMIN").await;
    let admin = access_token_for(&server, "ops").await;
    grant_permission(&server, &admin, "readers", "dev:*:*").await;
    let switch = server.put("/nacos/v3/console/rnacos/access/required?required=true&force=true");
    switch.token(&admin).await.assert_ok();
    wait_for_permission_check(&server, &admin).await;
    publish(&server, &admin, "a", "1").await;
    app.expect_change_and_read("a").await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forbidden_config_does_not_block_others_and_is_pushed_once_allowed() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    for name in ["a", "b"] {
        publish(&server, &admin, name, "1").await;
    }
    let reader = create_user(&server, &admin, "reader", "dev:g:config/a", "r").await;
    let mut app = SdkClient::new(&server, &reader).await;
    // If the response listed a forbidden config, the client would read it, be rejected, and listen again in a busy
    // loop.
    assert_eq!(app.listen(&["a", "b"]).await, Ok(vec!["a".to_owned()]));
    assert_eq!(app.listen(&["b"]).await, Err(403.into()));
    publish(&server, &admin, "b", "2").await;
    publish(&server, &admin, "a", "2").await;
    app.expect_change_and_read("a").await;

    // A newly granted permission triggers a notification without a new request from the client.
    grant_permission(&server, &admin, "of-reader", "dev:g:config/b").await;
    app.expect_change_and_read("b").await;
    delete_via_auth_api(
        &server,
        &admin,
        "permissions?role=of-reader&resource=dev:g:config/b&action=r",
    )
    .await;
    wait_for_permission_check(&server, &admin).await;
    publish(&server, &admin, "b", "3").await;
    publish(&server, &admin, "a", "3").await;
    app.expect_change_and_read("a").await;
    grant_permission(&server, &admin, "of-reader", "dev:g:config/b").await;
    app.expect_change_and_read("b").await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_subscription_is_served_once_allowed() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let _provider = register(&server, &admin).await;
    let reader = create_user(&server, &admin, "reader", "dev:other:*", "r").await;
    let mut app = SdkClient::new(&server, &reader).await;
    assert_eq!(app.subscribe().await.body["errorCode"], 403);
    grant_permission(&server, &admin, "of-reader", "dev:g:*").await;
    assert_eq!(app.next_push_subject().await, "service 1");
    // A client with an invalid token subscribes, and another thread of the same SDK logs in again.
    let mut late = SdkClient::new(&server, "ended").await;
    assert_eq!(late.subscribe().await.body["errorCode"], 403);
    late.token = reader;
    late.read("any").await;
    assert_eq!(late.next_push_subject().await, "service 1");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fuzzy_watch_shows_only_readable_names() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    for name in ["a", "b"] {
        publish(&server, &admin, name, "1").await;
    }
    let reader = create_user(&server, &admin, "reader", "dev:g:config/a", "r").await;
    let mut app = SdkClient::new(&server, &reader).await;
    let watch = ConfigFuzzyWatchRequest {
        group_key_pattern: "dev>>g>>*".into(),
        watch_type: "WATCH".into(),
        ..ConfigFuzzyWatchRequest::default()
    };
    assert_eq!(app.send_request(&watch).await.body["resultCode"], 200);
    let push = app.client.expect_push().await;
    let contexts = client::json(&push)["contexts"].clone();
    assert_eq!(contexts.as_array().map(Vec::len), Some(1), "{contexts}");
    assert_eq!(contexts[0]["groupKey"], "a+g+dev");
    app.client
        .acknowledge(&push, "ConfigFuzzyWatchSyncResponse")
        .await;
    grant_permission(&server, &admin, "of-reader", "dev:g:config/b").await;
    let push = app.client.expect_push().await;
    assert_eq!(client::json(&push)["groupKey"], "b+g+dev");
    server.close().await;
}

/// Token signing secret for the following test, in Base64.
const TOKEN_SIGNING_SECRET: &str = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=";

/// Returns a token for the same login that expires shortly.
fn short_lived_token(token: &str) -> String {
    let keys = TokenKeys::parse(TOKEN_SIGNING_SECRET).expect("a secret");
    let now = std::time::UNIX_EPOCH.elapsed().expect("a date").as_secs();
    let claims = keys.verify_token(token, now).expect("a token");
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
        ("RNACOS_TOKEN_SECRET_KEY", TOKEN_SIGNING_SECRET),
    ];
    let server = TestServer::start_ready(&settings).await;
    let admin = admin_token(&server).await;
    let (stays, changes) = (
        create_user(&server, &admin, "stays", "dev:*:*", "r").await,
        create_user(&server, &admin, "changes", "dev:*:*", "r").await,
    );
    let (stays, changes) = (short_lived_token(&stays), short_lived_token(&changes));
    let (mut app, mut changed) = (
        SdkClient::new(&server, &stays).await,
        SdkClient::new(&server, &changes).await,
    );
    for app in [&mut app, &mut changed] {
        assert_eq!(app.read("a").await.body["errorCode"], CONFIG_NOT_FOUND_CODE);
    }
    for token in [&stays, &changes] {
        let read = format!("/nacos/v1/cs/configs?dataId=a&group=g&tenant=dev&accessToken={token}");
        wait_until("the token expires", async || {
            server.get(&read).await.body.contains("token expired!")
        })
        .await;
    }
    assert_eq!(app.read("a").await.body["errorCode"], CONFIG_NOT_FOUND_CODE);
    let mut newcomer = SdkClient::new(&server, &stays).await;
    assert_eq!(newcomer.read("a").await.body["errorCode"], 403);

    // A login that an administrator has revoked is no longer accepted.
    let form = "username=changes&newPassword=another+long+one";
    let put = format!("/nacos/v1/auth/users?{form}&accessToken={admin}");
    assert_eq!(server.put(&put).await.status, 200);
    assert_eq!(changed.read("a").await.body["errorCode"], 403);
    delete_via_auth_api(&server, &admin, "users?username=stays").await;
    assert_eq!(app.read("a").await.body["errorCode"], 403);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn client_whose_login_has_ended_is_an_outdated_listener_on_any_connection() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let ended = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    set_password(&server, &admin, "another-horse", "").await;
    let unpermitted = create_user(&server, &admin, "other", "test:*:*", "r").await;

    for (name, token, listed) in [("a", &*ended, 2), ("b", &*unpermitted, 2), ("c", "forged", 0)] {
        let mut app = SdkClient::new(&server, token).await;
        assert_eq!(app.listen(&[name]).await, Err(403.into()));
        for _ in 0..3 {
            let form = format!("Listening-Configs={name}%02g%02%02dev%01");
            let poll = server.post("/nacos/v1/cs/configs/listener", &form);
            assert_eq!(poll.token(token).await.status, 403);
        }
        let clients = listeners(&server, &admin, name).await;
        let clients = clients.as_array().expect("clients");
        assert_eq!(clients.len(), listed, "{name}: {clients:?}");
        assert!(clients.iter().all(|client| client["isCurrent"] == false));
    }
    wait_until("the poll is forgotten", async || {
        listeners(&server, &admin, "a").await == Value::Array(Vec::new())
    })
    .await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_that_lost_its_permission_appears_among_rejected_clients() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let provider = create_user(&server, &admin, "reader", "dev:*:*", "rw").await;
    let _connection = register(&server, &provider).await;

    set_password(&server, &admin, "another-horse", "").await;
    wait_until("the provider is listed", async || {
        let observed = server.get("/nacos/v3/console/rnacos/access/observed");
        let observed = observed.token(&admin).await.data();
        let mut rows = observed["requests"].as_array().expect("requests").iter();
        rows.any(|row| row["user"] == "reader" && row["request"] == "gRPC InstanceRequest")
    })
    .await;
    server.close().await;
}
