//! Permissions of requests over gRPC, and what happens to listeners and subscriptions when permissions are revoked.

use std::fmt::Write as _;

use crate::access::initial_setup::node_that_awaits_its_administrator;
use crate::grpc_identity::wait_for_permission_check;
use proto::nacos::ai::{McpServerEndpointRequest, QueryMcpServerRequest};
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigFuzzyWatchRequest, ConfigPublishRequest, ConfigQueryRequest,
    ConfigRemoveRequest, ListenContext,
};
use proto::nacos::lock::{LockInstance, LockOperationRequest};
use proto::nacos::naming::{
    BatchInstanceRequest, Instance, InstanceRequest, NamingFuzzyWatchRequest, PersistentInstanceRequest,
    ServiceListRequest, ServiceQueryRequest, SubscribeServiceRequest,
};
use proto::nacos::remote::HealthCheckRequest;
use support::accounts::{
    access_token_for, assert_matches_fixture, create_user, post_with_token, server_with_auth,
};
use support::wait::wait_until;

fn publish_request(content: &str) -> ConfigPublishRequest<'_> {
    ConfigPublishRequest {
        data_id: "a".into(),
        group: "g".into(),
        tenant: "dev".into(),
        content: content.into(),
        ..ConfigPublishRequest::default()
    }
}

fn listen_request() -> ConfigBatchListenRequest<'static> {
    ConfigBatchListenRequest {
        listen: true,
        config_listen_contexts: vec![ListenContext {
            data_id: "a".into(),
            group: "g".into(),
            tenant: "dev".into(),
            md5: "".into(),
        }],
        ..ConfigBatchListenRequest::default()
    }
}

fn register_request(port: i32) -> InstanceRequest<'static> {
    InstanceRequest {
        namespace: "dev".into(),
        group_name: "g".into(),
        service_name: "s".into(),
        kind: "registerInstance".into(),
        instance: Instance {
            ip: "10.0.0.1".into(),
            port,
            ..Instance::default()
        },
        ..InstanceRequest::default()
    }
}

fn subscribe_request() -> SubscribeServiceRequest<'static> {
    SubscribeServiceRequest {
        namespace: "dev".into(),
        group_name: "g".into(),
        service_name: "s".into(),
        subscribe: true,
        ..SubscribeServiceRequest::default()
    }
}

/// Writes a line for each request type, with `yes` or `-` (rejected) for each user.
macro_rules! lines {
    ($table:ident, $clients:ident, $($request:expr;)*) => {
        $(
            let request = $request;
            let mut line = format!("{:<30}", message_type_name(&request));
            for (name, client, token) in &mut $clients {
                let answer = client.send_request_with_headers(&request, &[("accessToken", token)]).await;
                let may = if answer.body["errorCode"] == 403 { "-" } else { "yes" };
                write!(line, " {may:<width$}", width = name.len()).expect("a text");
            }
            writeln!($table, "{}", line.trim_end()).expect("a text");
        )*
    };
}

fn message_type_name<M: proto::nacos::Message>(_: &M) -> &'static str {
    M::TYPE
}

/// The permission matrix is stored in a file, so that changes show up in review. `REWRITE=1 cargo test --test
/// server grpc_access` updates the file.
#[tokio::test(flavor = "multi_thread")]
async fn permission_matrix_matches_fixture() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let mut clients = Vec::new();
    for (name, resource, action) in [
        ("nobody", "", ""),
        ("reader", "dev:*:*", "r"),
        ("writer", "dev:*:*", "rw"),
        ("group", "dev:other:*", "rw"),
        ("other", "test:*:*", "rw"),
        ("admin", "", ""),
    ] {
        let token = match name {
            "nobody" => String::new(),
            "admin" => admin.clone(),
            name => create_user(&server, &admin, name, resource, action).await,
        };
        clients.push((name, server.client().await, token));
    }
    let mut table = String::from(
        "Who may ask what of namespace dev, group g over gRPC, when applications need a login.\n\n",
    );
    let names: Vec<_> = clients.iter().map(|(name, ..)| *name).collect();
    writeln!(table, "{:<30} {}", "", names.join(" ")).expect("a text");
    lines! { table, clients,
        HealthCheckRequest::default();
        ConfigQueryRequest { data_id: "a".into(), group: "g".into(), tenant: "dev".into(), ..ConfigQueryRequest::default() };
        publish_request("1");
        ConfigRemoveRequest { data_id: "a".into(), group: "g".into(), tenant: "dev".into(), ..ConfigRemoveRequest::default() };
        listen_request();
        ConfigFuzzyWatchRequest {
            group_key_pattern: "dev>>g>>*".into(), watch_type: "WATCH".into(), ..ConfigFuzzyWatchRequest::default()
        };
        register_request(1);
        BatchInstanceRequest {
            namespace: "dev".into(), group_name: "g".into(), service_name: "s".into(),
            kind: "batchRegisterInstance".into(), ..BatchInstanceRequest::default()
        };
        PersistentInstanceRequest {
            namespace: "dev".into(), group_name: "g".into(), service_name: "p".into(),
            kind: "registerInstance".into(),
            instance: Instance { ip: "10.0.0.1".into(), port: 1, ..Instance::default() },
            ..PersistentInstanceRequest::default()
        };
        ServiceQueryRequest {
            namespace: "dev".into(), group_name: "g".into(), service_name: "s".into(), ..ServiceQueryRequest::default()
        };
        subscribe_request();
        ServiceListRequest {
            namespace: "dev".into(), group_name: "g".into(), page_no: 1, page_size: 9, ..ServiceListRequest::default()
        };
        LockOperationRequest {
            operation: "RELEASE".into(),
            instance: LockInstance { key: "k".into(), lock_type: "NACOS_LOCK".into(), ..LockInstance::default() },
            ..LockOperationRequest::default()
        };
        NamingFuzzyWatchRequest {
            group_key_pattern: "dev>>g>>*".into(), watch_type: "WATCH".into(), ..NamingFuzzyWatchRequest::default()
        };
        QueryMcpServerRequest { namespace: "dev".into(), name: "m".into(), ..QueryMcpServerRequest::default() };
        McpServerEndpointRequest {
            namespace: "dev".into(), name: "m".into(), address: "10.0.0.1".into(), port: 1,
            kind: "registerEndpoint".into(), ..McpServerEndpointRequest::default()
        };
    }
    assert_matches_fixture("rights_grpc.txt", &table);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_permission_ends_only_affected_watches() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let reader = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let keeper = create_user(&server, &admin, "keeper", "dev:*:*", "rw").await;
    let mut writer = server.client().await;
    let (mut loses, mut keeps) = (server.client().await, server.client().await);
    for (client, token) in [(&mut loses, &reader), (&mut keeps, &keeper)] {
        let header = [("accessToken", token.as_str())];
        assert_eq!(
            client
                .send_request_with_headers(&subscribe_request(), &header)
                .await
                .body["resultCode"],
            200
        );
        assert_eq!(
            client
                .send_request_with_headers(&listen_request(), &header)
                .await
                .body["resultCode"],
            200
        );
    }

    let revoke = server.delete("/nacos/v1/auth/permissions?role=of-reader&resource=dev:*:*&action=r");
    revoke.query(&[("accessToken", &admin)]).await.assert_ok();
    wait_for_permission_check(&server, &admin).await;

    let header = [("accessToken", admin.as_str())];
    assert_eq!(
        writer
            .send_request_with_headers(&register_request(80), &header)
            .await
            .body["resultCode"],
        200
    );
    assert_eq!(
        writer
            .send_request_with_headers(&publish_request("1"), &header)
            .await
            .body["resultCode"],
        200
    );
    let mut reported = vec![
        keeps.expect_push().await.type_name().to_owned(),
        keeps.expect_push().await.type_name().to_owned(),
    ];
    reported.sort_unstable();
    assert_eq!(reported, ["ConfigChangeNotifyRequest", "NotifySubscriberRequest"]);
    let waited = tokio::time::timeout(std::time::Duration::from_millis(500), loses.expect_push()).await;
    assert!(
        waited.is_err(),
        "notified of {}",
        waited.expect("a push").type_name()
    );

    // The gauge also counts gRPC listeners.
    drop((keeps, loses));
    let metrics = format!("/metrics?accessToken={admin}");
    let waiting = async || {
        server
            .get(&metrics)
            .await
            .metric::<u64>("rnacos_config_listeners_waiting")
    };
    wait_until("no listener is left", async || waiting().await == 0).await;

    // A pending long poll is rejected at the moment when it would report a change.
    let token = create_user(&server, &admin, "poller", "dev:*:*", "r").await;
    let poll = server.post(
        &format!("/nacos/v1/cs/configs/listener?accessToken={token}"),
        "Listening-Configs=a%02g%02c4ca4238a0b923820dcc509a6f75849b%02dev%01",
    );
    let (held, ()) = tokio::join!(poll.header("Long-Pulling-Timeout", 30_000), async {
        wait_until("the poll waits", async || waiting().await == 1).await;
        let delete = "role=of-poller&username=poller";
        let delete = format!("/nacos/v1/auth/roles?{delete}&accessToken={admin}");
        assert_eq!(server.delete(&delete).await.status, 200);
        let written = post_with_token(
            &server,
            "/nacos/v1/cs/configs",
            "dataId=a&group=g&tenant=dev&content=2",
            &admin,
        );
        assert_eq!(written.await.body, "true");
    });
    assert_eq!(held.status, 403, "{held:?}");
    server.close().await;
}

/// Clients try another node, and keep their cached configs.
#[tokio::test(flavor = "multi_thread")]
async fn node_that_awaits_its_administrator_responds_as_not_ready() {
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_CLUSTER_TOKEN", "a-token-of-this-cluster"),
    ];
    let (server, _stopped) = node_that_awaits_its_administrator(&settings).await;
    let mut client = server.client().await;
    let query = ConfigQueryRequest {
        data_id: "a".into(),
        group: "g".into(),
        ..ConfigQueryRequest::default()
    };
    let rejected = [
        client.send_request(&query).await,
        client.send_request(&publish_request("1")).await,
        client.send_request(&listen_request()).await,
        client.send_request(&register_request(1)).await,
        client.send_request(&subscribe_request()).await,
    ];
    for response in rejected {
        assert_eq!(response.body["errorCode"], 300, "{response:?}");
        // In a config response type, error code 300 would mean that the config does not exist.
        let is_about_configs = response.type_name.starts_with("Config");
        assert!(!is_about_configs, "{response:?}");
    }
    server.stop().await;
}
