//! Calls every described operation on real servers, and validates the responses against the OpenAPI document.

use domain::follow::{Fingerprint, ItemBase, Sides, SyncKey};
use proto::nacos::config::{ConfigBatchListenRequest, ListenContext};
use proto::nacos::naming::{Instance, InstanceRequest, SubscribeServiceRequest};
use serde_json::json;
use support::accounts::{self, PASSWORD, admin_token};
use support::cluster::{Cluster, small_log_tuning};
use support::grpc_node::Client;
use support::mock_oidc::{CALLBACK_URL, CLIENT_ID, CLIENT_SECRET, MockOidcProvider};
use support::test_server::TestServer;
use support::wait::wait_until;

use super::nacos_responses::check_nacos_routes;
use super::validating_client::ValidatingClient;

const BACKUP_TOKEN: &str = "0123456789abcdef0123456789abcdef";
const CONFIG_KEY_QUERY: &str = "groupName=g&dataId=a";

/// This is a single test, because coverage of all operations can be checked only after every call.
#[tokio::test(flavor = "multi_thread")]
async fn responses_and_parameters_match_document() {
    let provider = MockOidcProvider::start().await;
    let (backups, dns_port) = (
        tempfile::tempdir().expect("a directory"),
        support::ports::next_free_port(),
    );
    let server = TestServer::start_ready(&[
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        ("RNACOS_CLUSTER_NAME", "test"),
        ("RNACOS_SECRETS_KEY_FILE", accounts::TEST_KEY_FILE),
        ("RNACOS_CLUSTER_COLOUR", "#1a7f37"),
        ("RNACOS_BACKUP_DIR", &backups.path().to_string_lossy()),
        ("RNACOS_BACKUP_TOKEN", BACKUP_TOKEN),
        ("RNACOS_DNS_HOST", "127.0.0.1"),
        ("RNACOS_DNS_PORT", &dns_port.to_string()),
        ("RNACOS_DNS_NAMESPACES", "public"),
        ("RNACOS_WEBHOOK_NETWORKS", "127.0.0.0/8"),
        ("RNACOS_OIDC_ISSUER", provider.issuer()),
        ("RNACOS_OIDC_CLIENT_ID", CLIENT_ID),
        ("RNACOS_OIDC_CLIENT_SECRET", CLIENT_SECRET),
        ("RNACOS_OIDC_REDIRECT_URL", CALLBACK_URL),
    ])
    .await;
    let remote = TestServer::start_open().await;
    let admin = admin_token(&server).await;
    accounts::create_user(&server, &admin, "ann", "public:*:*", "rw").await;
    let mut api = ValidatingClient::new(server.address());
    api.call_expecting_error("listUsers", "", 403).await;
    log_in(&mut api, "nacos").await;

    let client = connect_application(&server).await;
    check_config_routes(&mut api, &server, &admin).await;
    check_proposal_routes(&mut api).await;
    check_secret_routes(&mut api, &server, &admin).await;
    check_service_routes(&mut api, &server).await;
    check_nacos_routes(&mut api, &server, &admin).await;
    check_ops_routes(&mut api, &remote).await;
    check_import_routes(&mut api, &remote).await;
    check_sync_routes(&mut api, &remote).await;
    check_external_account_routes(&mut api, &server, &provider).await;
    check_access_routes(&mut api).await;
    check_membership_routes(&mut api).await;
    api.assert_full_coverage();

    drop(client);
    server.close().await;
    remote.close().await;
    provider.stop().await;
}

async fn log_in(api: &mut ValidatingClient, user: &str) {
    let grant = api.call("login", &accounts::login_form(user)).await;
    let token = grant["accessToken"].as_str().expect("a token");
    api.headers = vec![("authorization", format!("Bearer {token}"))];
}

/// Connects a client that listens to a config, and both provides and calls a service.
async fn connect_application(server: &TestServer) -> Client {
    let mut client = server.client().await;
    let register = InstanceRequest {
        group_name: "g".into(),
        service_name: "shop".into(),
        kind: "registerInstance".into(),
        instance: Instance {
            ip: "10.1.2.3".into(),
            port: 80,
            ..Instance::default()
        },
        ..InstanceRequest::default()
    };
    let subscribe = SubscribeServiceRequest {
        group_name: "g".into(),
        service_name: "shop".into(),
        subscribe: true,
        ..SubscribeServiceRequest::default()
    };
    let listen = ConfigBatchListenRequest {
        listen: true,
        config_listen_contexts: vec![ListenContext {
            group: "g".into(),
            data_id: "a".into(),
            ..ListenContext::default()
        }],
        ..ConfigBatchListenRequest::default()
    };
    for response in [
        client.send_request(&register).await,
        client.send_request(&subscribe).await,
        client.send_request(&listen).await,
    ] {
        assert_eq!(response.body["resultCode"], 200, "{}", response.body);
    }
    client
}

async fn check_config_routes(api: &mut ValidatingClient, server: &TestServer, admin: &str) {
    for (path, form) in [
        (
            "/nacos/v3/admin/core/namespace",
            "namespaceId=prod&namespaceName=prod",
        ),
        (
            "/nacos/v3/admin/ai/prompt/draft",
            "promptKey=hello&template=Hi&publish=true",
        ),
    ] {
        let response = accounts::post_with_token(server, path, form, admin).await;
        assert_eq!(response.status, 200, "{response:?}");
    }
    let change = |namespace, data_id, content| json!({"namespaceId": namespace, "groupName": "g", "dataId": data_id, "content": content});
    let changes =
        json!({"changes": [change("", "a", "x: 1"), change("prod", "a", "x: 2")], "reason": "first"});
    api.call_with_body("createAdminRelease", "dryRun=true", changes.clone())
        .await;
    api.call_with_body("createRelease", "", changes).await;
    let promotion = json!({"sourceNamespaceId": "public", "targetNamespaceId": "prod"});
    api.call_with_body("planPromotion", "", promotion.clone()).await;
    api.call_with_body("planAdminPromotion", "", promotion).await;
    let restored = json!({
        "groupName": "g", "dataId": "a", "content": "x: 3",
        "type": "text", "appName": "", "configTags": "", "encryptedDataKey": "", "secretVersions": {},
    });
    let restore = json!({
        "sourceNamespaceId": "public", "targetNamespaceId": "prod", "selection": "all", "configs": [restored],
    });
    api.call_with_body("planRestore", "", restore).await;
    let released = api
        .call_with_body("createRelease", "", json!({"changes": [change("", "b", "x")]}))
        .await;
    api.call_with_body(
        "createRelease",
        "",
        json!({"undo": {"releases": [released["release"]]}}),
    )
    .await;
    api.call_with_body(
        "createRelease",
        "",
        json!({"undo": {"reason": "no such release"}}),
    )
    .await;

    api.call(
        "searchConfigs",
        "content=x&withText=true&withoutAi=true&pageNo=1&pageSize=9",
    )
    .await;
    api.call(
        "compareEnvironments",
        "namespaces=public,prod&withText=true&overlapping=true",
    )
    .await;
    api.call("listDeletedConfigs", "").await;
    api.call("listConfigListeners", &format!("{CONFIG_KEY_QUERY}&first=5"))
        .await;
    let tagged = "group=g&dataId=a&tag=canary&content=x";
    assert_eq!(
        accounts::post_with_token(server, "/nacos/v1/cs/configs", tagged, admin)
            .await
            .status,
        200
    );
    for area in ["", "Admin"] {
        api.call(&format!("list{area}GrayReleases"), "").await;
        let query = format!("{CONFIG_KEY_QUERY}&grayName=percent&percent=10");
        api.call(&format!("plan{area}GrayRelease"), &query).await;
    }
    api.call("notifyConfigListeners", CONFIG_KEY_QUERY).await;
    api.call("getConfigPermissions", CONFIG_KEY_QUERY).await;
    api.call(
        "previewGrayRule",
        &format!("{CONFIG_KEY_QUERY}&grayType=beta&grayMatchRuleExp=10.1.2.3"),
    )
    .await;
    api.call("searchAiRegistry", "").await;
    api.call(
        "setSyntaxRules",
        r#"mode=warn&patterns=[{"dataId":"*.xml","mode":"off"}]"#,
    )
    .await;
    api.call("getSyntaxRules", "").await;
    api.call(
        "updateNamespaceSettings",
        r#"namespaceId=prod&colour=red&allow=["x"]&forbid=["y"]&force=true"#,
    )
    .await;
    api.call("countNamespaceItems", "").await;
    api.call(
        "createChildNamespace",
        "namespaceId=child&parent=public&username=ann",
    )
    .await;
    api.call("removeNamespaceParent", "namespaceId=child").await;
    api.call(
        "setNamespaceParent",
        "namespaceId=child&parent=public&services=true",
    )
    .await;
    api.call("listInheritedConfigs", "namespaceId=child").await;
    api.call(
        "getConfigInheritance",
        &format!("{CONFIG_KEY_QUERY}&namespaceId=child"),
    )
    .await;
}

async fn check_proposal_routes(api: &mut ValidatingClient) {
    let rules = r#"rules=[{"dataId":"a","approvals":1,"approverRole":"*"}]"#;
    api.call("getApprovalRules", rules).await;
    api.call("setApprovalRules", rules).await;
    api.call("listNamespaceSettings", "").await;
    let relaxed = json!({"rules": {"namespaceId": "public", "rules": []}, "reason": "relax"});
    api.call_with_body("saveProposal", "dryRun=true", relaxed.clone())
        .await;
    api.call_with_body("saveProposal", "", relaxed).await;
    let changes = json!([{"groupName": "g", "dataId": "a", "content": "x: 3", "desc": "new"}]);
    let saved = api
        .call_with_body("saveProposal", "", json!({"changes": changes, "reason": "three"}))
        .await;
    let id = format!("id={}", saved["id"]);
    api.call("getProposalContents", &id).await;
    api.call("planRollback", CONFIG_KEY_QUERY).await;
    api.call("planAdminRollback", CONFIG_KEY_QUERY).await;
    api.call("trimConfigHistory", "beforeMs=0&dryRun=true").await;
    api.call("listConfigRevisions", "").await;
    let pushed = json!({"changes": [{"groupName": "g", "dataId": "a"}]});
    api.call_with_body("findPushConflicts", "", pushed).await;
    let adopted = json!({"revisions": [{"groupName": "g", "dataId": "a", "revision": 1}]});
    api.call_with_body("adoptConfigRevisions", "", adopted).await;
    api.call("updateProposal", &format!("{id}&action=comment&text=ready"))
        .await;
    let proposal = format!(
        "{id}&revision={}",
        api.call("listProposals", &id).await[0]["revision"]
    );
    let in_an_hour = engine::clock::wall_ms() + 3_600_000;
    api.call(
        "updateProposal",
        &format!("{proposal}&action=schedule&atMs={in_an_hour}"),
    )
    .await;
    api.call("listProposals", "").await;

    log_in(api, "ann").await;
    api.call_expecting_error("searchAuditLog", "", 403).await;
    api.call("getApprovalRules", "").await;
    let proposal = format!(
        "{id}&revision={}",
        api.call("listProposals", &id).await[0]["revision"]
    );
    api.call("updateProposal", &format!("{proposal}&action=approve"))
        .await;
    api.call("listProposals", "").await;
    log_in(api, "nacos").await;

    api.call("searchAuditLog", "fromMs=1&pageSize=50&below=1000000")
        .await;
    api.call("exportAuditLog", "").await;
    api.call("searchActivity", "emergency=false").await;
    api.call("exportActivity", "").await;
}

async fn check_secret_routes(api: &mut ValidatingClient, server: &TestServer, admin: &str) {
    for (set, delete) in [
        ("setSecret", "deleteSecret"),
        ("setAdminSecret", "deleteAdminSecret"),
    ] {
        let converted = json!({"groupName": "g", "dataId": "db"});
        api.call_with_body(
            set,
            "",
            json!({"name": "old", "value": "v", "convert": converted}),
        )
        .await;
        api.call(delete, "name=old").await;
    }
    api.call_with_body("setSecret", "", json!({"name": "db", "value": "first"}))
        .await;
    let config = "dataId=db&group=g&content=%24%7Brnacos.secret.db%7D";
    assert_eq!(
        accounts::post_with_token(server, "/nacos/v1/cs/configs", config, admin)
            .await
            .body,
        "true"
    );
    api.call_with_body(
        "setSecret",
        "reason=rotation",
        json!({"name": "db", "value": "second"}),
    )
    .await;
    api.call("listSecrets", "").await;
    api.call("listAdminSecrets", "").await;
    api.call("getSecretCiphertext", "name=db").await;
    accounts::create_user(server, admin, "exporter", "public:*:*", "r").await;
    let grant = "role=of-exporter&resource=public:*:secret/db&action=r";
    assert_eq!(
        accounts::post_with_token(server, "/nacos/v1/auth/permissions", grant, admin)
            .await
            .status,
        200
    );
    log_in(api, "exporter").await;
    api.call("exportResolvedConfig", "groupName=g&dataId=db").await;
    log_in(api, "nacos").await;
}

async fn check_service_routes(api: &mut ValidatingClient, server: &TestServer) {
    let over_http = "serviceName=cart&ip=10.0.0.7&port=80&metadata=zone=a";
    assert_eq!(server.post("/nacos/v1/ns/instance", over_http).await.status, 200);
    api.call("searchInstances", "address=10.&exact=false").await;
    api.call("getServiceStats", r#"services=[["public","g","shop"]]"#)
        .await;
    api.call("listInheritedServices", "namespaceId=child&name=cart")
        .await;
    api.call("getServiceDependencies", "groupName=g&serviceName=shop")
        .await;
    api.call("getServiceDnsName", "groupName=g&serviceName=shop")
        .await;
    let instance = json!([{
        "namespaceId": "public", "groupName": "g", "serviceName": "shop", "ip": "10.1.2.3", "port": 80,
        "clusterName": "DEFAULT",
    }]);
    api.call(
        "setInstancesEnabled",
        &format!("enabled=false&seconds=600&instances={instance}"),
    )
    .await;
    api.call("searchInstances", "out=true").await;
    api.call("listLostServices", "fromMs=0").await;
    api.call("searchServices", "").await;
    api.call("dismissLostService", "serviceName=cart").await;
    api.call("dropRetainedInstances", "").await;
}

async fn check_ops_routes(api: &mut ValidatingClient, remote: &TestServer) {
    for id in [
        "checkHealth",
        "scrapeMetrics",
        "listMembers",
        "getTrends",
        "listClients",
        "listClientProcesses",
        "listBusiestClients",
        "getScheduledBackups",
        "downloadBackup",
    ] {
        api.call(id, "").await;
    }
    api.call("downloadBackupWithToken", &format!("token={BACKUP_TOKEN}"))
        .await;
    let page = api.call("getConsolePage", "").await;
    let (_, asset) = page
        .as_str()
        .and_then(|page| page.split_once("assets/"))
        .expect("an asset");
    api.path_variable = asset.chars().take_while(|c| *c != '"').collect();
    api.call("getConsoleAsset", "").await;

    let limit = api
        .call(
            "createLimit",
            "address=10.9.9.9&requests=5&writes=1&connections=1&observe=true&seconds=600",
        )
        .await;
    api.call("listLimits", "").await;
    api.call("deleteLimit", &format!("number={}", limit["number"]))
        .await;

    // Any route that accepts a POST can be the webhook receiver.
    let url = format!("http://{}/nacos/v1/ns/health/server", remote.address());
    let options = r#"form=plain&language=en&on=true&filter={"kinds":["config"]}"#;
    let created = api
        .call("createWebhook", &format!("url={url}&name=ci&{options}"))
        .await;
    let hook = format!("number={}", created["number"]);
    api.call("updateWebhook", &format!("{hook}&name=build")).await;
    api.call("testWebhook", &hook).await;
    let changes = json!({"changes": [{"groupName": "g", "dataId": "c", "content": "x"}]});
    api.call_with_body("createRelease", "", changes).await;
    api.call_until_non_empty("listWebhookDeliveries", &hook).await;
    api.call("listWebhooks", "").await;
    api.call("resumeWebhook", &format!("{hook}&skip=true")).await;
    api.call("deleteWebhook", &hook).await;
}

async fn check_import_routes(api: &mut ValidatingClient, remote: &TestServer) {
    let published = remote
        .post("/nacos/v1/cs/configs", "group=g&dataId=remote&content=x")
        .await;
    assert_eq!(published.status, 200);
    let items = json!([
        {"item": "namespace", "id": "test", "name": "test"},
        {"item": "config", "namespace": "test", "group": "g", "name": "a", "content": "x"},
    ]);
    api.call_with_body("importItems", "policy=SKIP&dryRun=false&source=old", items)
        .await;
    api.call(
        "getImportInventory",
        "source=old&sameAs=old&resembles=0000000000000001",
    )
    .await;
    api.call("getImportJob", "").await;
    let source = format!(
        "from=nacos&url=http://{}&users=false&dryRun=true",
        remote.address()
    );
    api.call("startImportJob", &source).await;
    wait_until("the import has ended", async || {
        api.call("getImportJob", "").await["state"] != "running"
    })
    .await;
    api.call("cancelImportJob", "").await;
}

async fn check_sync_routes(api: &mut ValidatingClient, remote: &TestServer) {
    api.call(
        "selectSyncBase",
        "source=old&resembles=0000000000000001&items=true",
    )
    .await;
    api.call("openSyncBase", "source=old").await;
    let base = ItemBase {
        synced: Some(Sides::both(Fingerprint::of_namespace("gone", ""))),
        undecided: Some(Default::default()),
        ..ItemBase::default()
    };
    let item = domain::state::encode_item_base(
        &SyncKey::Namespace(domain::model::NamespaceId::new("gone")),
        &base,
    );
    api.call_with_body("updateItemBases", "source=old", json!({"items": [item]}))
        .await;
    api.call("getSyncBase", "").await;
    api.call("listUndecidedItems", "").await;
    api.call("resolveUndecidedItems", "keep=ours&all=true").await;
    api.call("getSite", "").await;
    api.call("getSync", "").await;

    let _remaining = connect_application(remote).await;
    let task = format!(
        "url=http://{}&namespaces=prod&takeOver=false&readOnly=false&confirmed=true",
        remote.address()
    );
    let instance = "namespaceId=prod&serviceName=old&ip=10.0.0.8&port=80";
    assert_eq!(remote.post("/nacos/v1/ns/instance", instance).await.status, 200);
    api.call("planSync", &task).await;
    api.call("startSync", &task).await;
    api.call("getSync", "").await;
    api.call_until_non_empty("listRemainingClients", "").await;
    api.call("finishSync", "").await;
    api.call("controlSync", "action=pause").await;
    // After a takeover, a config that differs is undecided. Its namespace is outside the first sync, because a sync
    // takes a moment to pause, and could still copy it.
    let namespace = "customNamespaceId=spare&namespaceName=spare";
    remote
        .post("/nacos/v1/console/namespaces", namespace)
        .await
        .assert_ok();
    let config = "tenant=spare&group=g&dataId=restored&content=x";
    remote.post("/nacos/v1/cs/configs", config).await.assert_ok();
    let takeover = task.replace("=prod&takeOver=false", "=prod,spare&takeOver=true");
    api.call("startSync", &takeover).await;
    wait_until("the config is undecided", async || {
        api.call("listUndecidedItems", "")
            .await
            .to_string()
            .contains("spare/g/restored")
    })
    .await;
    api.call("getUndecidedVersions", "item=spare/g/restored").await;
    api.call("finishSync", "force=true").await;
}

/// Logs in with an external account whose name collides with a local user.
async fn check_external_account_routes(
    api: &mut ValidatingClient,
    server: &TestServer,
    provider: &MockOidcProvider,
) {
    provider.set_claims(json!({"sub": "1", "preferred_username": "ann"}));
    let redirect = server.get("/v3/auth/oidc/login?here=1").await;
    let cookie = redirect
        .header("set-cookie")
        .and_then(|cookie| cookie.split(';').next());
    api.headers.push(("cookie", cookie.expect("a cookie").to_owned()));
    let given = provider.log_in(redirect.header("location").expect("an address"));
    let params: Vec<_> = given
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    api.call("completeSsoLogin", &params.join("&")).await;
    let accounts = api.call("listUnlinkedAccounts", "").await;
    let [source, id] = ["source", "id"].map(|name| accounts[0][name].as_str().expect("an account"));
    api.call("linkUser", &format!("username=ann&source={source}&id={id}"))
        .await;
}

async fn check_access_routes(api: &mut ValidatingClient) {
    api.call("getSession", "active=true").await;
    api.call("endSession", "").await;
    api.call("listUsers", "pageNo=1&pageSize=10").await;
    api.call(
        "getEffectivePermissions",
        "username=ann&type=config&groupName=g&name=a",
    )
    .await;
    api.call("addAdministrator", "username=ann").await;
    api.call("lockUser", "username=ann&locked=true").await;
    api.call("createApiToken", "name=ci&role=of-ann&days=1").await;
    api.call("listApiTokens", "").await;
    api.call("getCaller", "").await;
    api.call("revokeApiToken", "name=ci").await;
    api.call("listLogins", "").await;
    api.call("listObservedRequests", "").await;
    api.call("setAuthRequirement", "required=true&force=true").await;
    api.call("getAuthRequirement", "").await;
    api.call_expecting_error("login", "username=nacos&password=wrong", 403)
        .await;
}

/// Uses a cluster with DNS and authentication disabled, whose responses have different fields.
async fn check_membership_routes(api: &mut ValidatingClient) {
    let cluster = Cluster::start_with_voters(2, small_log_tuning()).await;
    (api.server, api.headers) = (cluster.http_addresses()[0], Vec::new());
    api.call("getServiceDnsName", "serviceName=shop").await;
    api.call("getSession", "").await;
    api.call("getScheduledBackups", "").await;
    api.call("listMembers", "").await;
    api.call("transferLeadership", "node=2").await;
    api.server = cluster.http_addresses()[1];
    api.call("removeMember", "node=1").await;
    cluster.stop().await;
}
