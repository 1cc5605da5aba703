//! Users, roles and permissions over HTTP.

mod authentication_switch;
pub(crate) mod initial_setup;
mod renewal;

use std::fmt::Write as _;

use rnacos_http::route_table::ROUTES;
use serde_json::Value;

use support::accounts::{
    PASSWORD, access_token_for, admin_token, assert_matches_fixture, create_user, login_form,
    post_with_token, server_with_auth,
};
use support::cluster::Node;
use support::test_server::TestServer;
use support::wait::wait_until;

#[tokio::test(flavor = "multi_thread")]
async fn permissions_control_access() {
    let server = server_with_auth().await;
    let configs = "/nacos/v1/cs/configs";
    let config = "dataId=a&group=g&tenant=dev";
    let nobody = server.get(&format!("{configs}?{config}")).await;
    assert_eq!(nobody.status, 403);
    assert!(
        nobody.body.contains(r#""message":"user not found!""#),
        "{nobody:?}"
    );
    let admin = access_token_for(&server, "nacos").await;
    assert_eq!(
        post_with_token(&server, configs, &format!("{config}&content=1"), &admin)
            .await
            .body,
        "true"
    );

    let reader = create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let read = server
        .get(&format!("{configs}?{config}&accessToken={reader}"))
        .await;
    assert_eq!((read.status, read.body.as_str()), (200, "1"));
    let written = post_with_token(&server, configs, &format!("{config}&content=2"), &reader).await;
    assert!(
        written.status == 403 && written.body.contains("authorization failed!"),
        "{written:?}"
    );
    let elsewhere = server
        .get(&format!("{configs}?dataId=a&group=g&accessToken={reader}"))
        .await;
    assert_eq!(elsewhere.status, 403);

    // The config history records the user who published.
    let writer = create_user(&server, &admin, "writer", "dev:g:config/a", "rw").await;
    assert_eq!(
        post_with_token(&server, configs, &format!("{config}&content=3"), &writer)
            .await
            .body,
        "true"
    );
    for (token, write) in [(&reader, false), (&writer, true)] {
        let permissions = "/nacos/v3/console/rnacos/configs/rights?namespaceId=dev&groupName=g&dataId=a";
        let reported = server.get(&format!("{permissions}&accessToken={token}")).await;
        assert!(
            reported.body.contains(&format!(r#""write":{write}"#)),
            "{reported:?}"
        );
    }
    let history = format!("/nacos/v1/cs/history?search=accurate&{config}&accessToken={writer}");
    assert!(server.get(&history).await.body.contains(r#""srcUser":"writer""#));

    // The permission is checked for each config in a long poll.
    let poll = |data_id: &str| format!("Listening-Configs={data_id}%02g%02x%02dev%01");
    let listener = "/nacos/v1/cs/configs/listener";
    assert_eq!(
        post_with_token(&server, listener, &poll("a"), &writer)
            .await
            .status,
        200
    );
    assert_eq!(
        post_with_token(&server, listener, &poll("b"), &writer)
            .await
            .status,
        403
    );
    let both = format!("{}b%02g%02x%02dev%01", poll("a"));
    let reported = post_with_token(&server, listener, &both, &writer).await;
    assert_eq!((reported.status, reported.body.trim()), (200, "a%02g%02dev%01"));

    // If a request gives two namespaces, the permission check and the handler must not use different ones.
    for sly in [
        "/nacos/v1/ns/instance/list?serviceName=s&tenant=dev&namespaceId=secret",
        "/nacos/v1/ns/instance/list?serviceName=s&namespaceId=secret&namespaceId=dev",
        "/nacos/v1/ns/instance/statuses?namespaceId=dev&serviceName=s&key=secret%23%23g%40%40s",
        "/nacos/v2/ns/instance/statuses/secret%23%23g%40%40s?namespaceId=dev&serviceName=s",
        "/nacos/v1/cs/configs?dataId=a&group=g&namespaceId=dev&tenant=secret",
    ] {
        let response = server.get(&format!("{sly}&accessToken={reader}")).await;
        assert_eq!(response.status, 403, "{sly}");
    }

    // The token of a deleted user is invalid, even after a user with the same name is created.
    let delete = format!("/nacos/v1/auth/users?username=reader&accessToken={admin}");
    assert_eq!(server.delete(&delete).await.status, 200);
    let gone = server
        .get(&format!("{configs}?{config}&accessToken={reader}"))
        .await;
    assert_eq!(gone.status, 403);
    post_with_token(&server, "/nacos/v1/auth/users", &login_form("reader"), &admin).await;
    let back = server
        .get(&format!("{configs}?{config}&accessToken={reader}"))
        .await;
    assert!(
        back.status == 403 && back.body.contains("token expired!"),
        "{back:?}"
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_passwords_are_rate_limited_and_correct_ones_pass() {
    let server = server_with_auth().await;
    let wrong = "username=nacos&password=wrong";
    let mut statuses = Vec::new();
    for _ in 0..7 {
        statuses.push(server.post("/nacos/v1/auth/login", wrong).await.status);
    }
    assert_eq!(statuses, [403, 403, 403, 403, 403, 429, 429]);
    // A client that has logged in successfully before is not locked out by the failed logins of other clients.
    assert_eq!(
        server
            .post("/nacos/v1/auth/login", &login_form("nacos"))
            .await
            .status,
        200
    );
    // Some SDKs send their password with each request. After a password change, clients that still send the old
    // password must not lock out clients that use the new one.
    let admin = access_token_for(&server, "nacos").await;
    create_user(&server, &admin, "shop", "public:*:*", "r").await;
    let change = format!("/nacos/v1/auth/users?username=shop&newPassword=another+horse&accessToken={admin}");
    assert_eq!(server.put(&change).await.status, 200);
    let config = "/nacos/v1/cs/configs?dataId=a&group=g&username=shop&password";
    for _ in 0..9 {
        let response = server.get(&format!("{config}=correct+horse")).await;
        assert!([403, 429].contains(&response.status), "{response:?}");
    }
    assert_eq!(server.get(&format!("{config}=another+horse")).await.status, 404);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn applications_and_logins_work_without_administrator() {
    let server = TestServer::start_ready(&[]).await;
    let configs = "/nacos/v1/cs/configs";
    assert_eq!(
        server.post(configs, "dataId=a&group=g&content=1").await.body,
        "true"
    );
    let welcome = server
        .post("/nacos/v1/auth/users/login", "username=any&password=thing")
        .await;
    assert!(
        welcome.status == 200 && welcome.body.contains("AUTH_DISABLED"),
        "{welcome:?}"
    );
    // Managing users always requires a login. Otherwise any client could make itself the administrator.
    let users = "/nacos/v1/auth/users?search=blur&pageNo=1&pageSize=9";
    // The response is 503 until the node has started.
    wait_until("there can be users", async || {
        server.get(users).await.status != 503
    })
    .await;
    assert_eq!(server.get(users).await.status, 403);
    let begin = server
        .post("/nacos/v1/auth/users/admin", "password=long-enough")
        .await;
    assert!(
        begin.status == 400 && begin.body.contains("setup code"),
        "{begin:?}"
    );
    server.close().await;
}

/// None of these headers bypasses authentication. Several of them did in some Nacos versions.
#[tokio::test(flavor = "multi_thread")]
async fn no_header_bypasses_authentication() {
    let server = server_with_auth().await;
    for header in [
        "User-Agent: Nacos-Server",
        "X-Forwarded-For: 127.0.0.1",
        "X-Real-IP: 127.0.0.1",
        "Host: 127.0.0.1",
        "Referer: http://127.0.0.1/nacos/",
        "X-Original-URL: /nacos/v1/console/health/liveness",
        "serverIdentity: security",
        "Authorization: Bearer AUTH_DISABLED",
        "Authorization: Basic bmFjb3M6bmFjb3M=",
    ] {
        for path in [
            "/v1/cs/configs?dataId=a&group=g",
            "/v1/auth/users?search=blur&pageNo=1&pageSize=9",
            "/v2/ns/client/list",
        ] {
            let request = format!("GET /nacos{path} HTTP/1.1\r\n{header}\r\n\r\n");
            assert_eq!(server.send_raw(request).await.status, 403, "{header} {path}");
        }
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn anonymous_clients_are_reported_before_auth_is_required() {
    let server = TestServer::start_ready(&[("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD)]).await;
    let admin = admin_token(&server).await;
    let config = "/nacos/v1/cs/configs?dataId=a&group=g";
    assert_eq!(server.get(config).await.status, 404, "served without a login");
    assert_eq!(server.get(config).await.status, 404);
    let with_login = format!("{config}&accessToken={admin}");
    assert_eq!(server.get(&with_login).await.status, 404);
    let observed = format!("/nacos/v3/console/rnacos/access/observed?accessToken={admin}");
    let body = server.get(&observed).await.json();
    assert_eq!(body["data"]["observing"], true, "{body}");
    let requests = body["data"]["requests"].as_array().expect("requests");
    let reported: Vec<_> = requests
        .iter()
        .map(|seen| {
            (
                seen["request"].as_str(),
                seen["count"].as_u64(),
                seen["user"].as_str(),
            )
        })
        .collect();
    assert_eq!(reported, [(Some("GET /v1/cs/configs"), Some(2), Some(""))]);
}

/// After enabling authentication, operators need to find the applications that still have no credentials.
#[tokio::test(flavor = "multi_thread")]
async fn rejected_applications_are_reported() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let reader = create_user(&server, &admin, "reader", "dev:g:config/a", "r").await;
    let unknown = "GET /nacos/v1/cs/configs?dataId=a&group=g HTTP/1.1\r\nhost: localhost\r\nClient-AppName: 计费\r\n\r\n";
    assert_eq!(server.send_raw(unknown.to_owned()).await.status, 403);
    let listener = "/nacos/v1/cs/configs/listener";
    let forbidden = "Listening-Configs=b%02g%02x%02dev%01";
    assert_eq!(
        post_with_token(&server, listener, forbidden, &reader)
            .await
            .status,
        403
    );
    let partly = format!("{forbidden}a%02g%02x%02dev%01");
    assert_eq!(
        post_with_token(&server, listener, &partly, &reader).await.status,
        200
    );
    let list = "/nacos/v1/cs/configs?search=accurate&dataId=&group=&pageNo=1&pageSize=9&tenant=other";
    assert_eq!(
        server.get(&format!("{list}&accessToken={reader}")).await.status,
        403
    );

    let observed = format!("/nacos/v3/console/rnacos/access/observed?accessToken={admin}");
    let body = server.get(&observed).await.json();
    let requests = body["data"]["requests"].as_array().expect("requests");
    let mut reported: Vec<_> = requests
        .iter()
        .map(|row| {
            assert_eq!(row["refused"], true, "{row}");
            let text = |name: &str| row[name].as_str().expect("a text").to_owned();
            (
                text("request"),
                text("user"),
                text("application"),
                row["count"].as_u64(),
            )
        })
        .collect();
    reported.sort_unstable();
    let row = |request: &str, user: &str, application: &str, count| {
        (
            request.to_owned(),
            user.to_owned(),
            application.to_owned(),
            Some(count),
        )
    };
    assert_eq!(
        reported,
        [
            row("GET /v1/cs/configs", "", "计费", 1),
            row("GET /v1/cs/configs", "reader", "", 1),
            row("POST /v1/cs/configs/listener", "reader", "", 2),
        ]
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_show_only_readable_items() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    for (group, name) in [("SHOP", "a"), ("SHOP", "b"), ("BANK", "c")] {
        let config = format!("dataId={name}&group={group}&tenant=dev&content=1");
        assert_eq!(
            post_with_token(&server, "/nacos/v1/cs/configs", &config, &admin)
                .await
                .body,
            "true"
        );
        let instance = format!("serviceName={name}&groupName={group}&namespaceId=dev&ip=10.0.0.1&port=80");
        assert_eq!(
            post_with_token(&server, "/nacos/v1/ns/instance", &instance, &admin)
                .await
                .body,
            "ok"
        );
    }
    let shop = create_user(&server, &admin, "shop", "dev:SHOP:*", "r").await;
    let other = create_user(&server, &admin, "other", "test:*:*", "rw").await;
    let lists = [
        (
            "/nacos/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=9&tenant=dev",
            "totalCount",
            2,
        ),
        (
            "/nacos/v3/admin/cs/config/list?pageNo=1&pageSize=1&namespaceId=dev",
            "totalCount",
            2,
        ),
        (
            "/nacos/v3/admin/ns/service/list?pageNo=1&pageSize=9&namespaceId=dev",
            "totalCount",
            2,
        ),
        (
            "/nacos/v1/ns/catalog/services?pageNo=1&pageSize=9&namespaceId=dev",
            "count",
            2,
        ),
        (
            "/nacos/v1/ns/service/list?pageNo=1&pageSize=9&namespaceId=dev&groupName=SHOP",
            "count",
            2,
        ),
        (
            "/nacos/v1/ns/service/list?pageNo=1&pageSize=9&namespaceId=dev&groupName=BANK",
            "count",
            0,
        ),
    ];
    for (list, count, expected) in lists {
        let response = server.get(&format!("{list}&accessToken={shop}")).await;
        let counted = format!("\"{count}\":{expected}");
        assert!(
            response.body.contains(&counted) && !response.body.contains("BANK"),
            "{list}: {response:?}"
        );
        assert_eq!(
            server.get(&format!("{list}&accessToken={other}")).await.status,
            403,
            "{list}"
        );
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn scripts_authenticate_with_api_tokens() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let tokens = "/nacos/v3/console/rnacos/access/tokens";
    create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let make = |name: &str, role: &str| format!("name={name}&role={role}&days=1");
    let created = post_with_token(&server, tokens, &make("prometheus", "of-reader"), &admin).await;
    let created = created.json();
    let secret = created["data"]["token"].as_str().expect("a token").to_owned();
    let config = "/nacos/v1/cs/configs?dataId=a&group=g&tenant=dev";
    assert_eq!(
        server.get(&format!("{config}&accessToken={secret}")).await.status,
        404
    );
    let bearer = format!("GET {config} HTTP/1.1\r\nAuthorization: Bearer {secret}\r\n\r\n");
    assert_eq!(server.send_raw(bearer).await.status, 404);
    let write = "dataId=a&group=g&tenant=dev&content=1";
    assert_eq!(
        post_with_token(&server, "/nacos/v1/cs/configs", write, &secret)
            .await
            .status,
        403
    );
    assert_eq!(
        server.get(&format!("{tokens}?accessToken={secret}")).await.status,
        403
    );

    let list = server.get(&format!("{tokens}?accessToken={admin}")).await;
    assert!(
        list.body.contains("prometheus") && !list.body.contains(&secret),
        "{list:?}"
    );
    assert!(
        post_with_token(&server, tokens, &make("prometheus", "of-reader"), &admin)
            .await
            .status
            == 400
    );
    assert!(
        post_with_token(&server, tokens, &make("ci", "control%07character"), &admin)
            .await
            .status
            == 400
    );

    // The config history records the name of the API token that was used.
    let created = post_with_token(&server, tokens, &make("ci", "ROLE_ADMIN"), &admin).await;
    let created = created.json();
    let ci = created["data"]["token"].as_str().expect("a token").to_owned();
    assert_eq!(
        post_with_token(&server, "/nacos/v1/cs/configs", write, &ci)
            .await
            .body,
        "true"
    );
    let audit = server
        .get(&format!(
            "/nacos/v3/console/rnacos/audit?pageSize=1&accessToken={ci}"
        ))
        .await;
    assert!(audit.body.contains("token ci"), "{audit:?}");

    let end = format!("{tokens}?name=prometheus&accessToken={admin}");
    assert_eq!(server.delete(&end).await.status, 200);
    assert_eq!(
        server.get(&format!("{config}&accessToken={secret}")).await.status,
        403
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn administrator_enables_auth_on_all_nodes() {
    let server = TestServer::start_ready(&[("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD)]).await;
    let admin = admin_token(&server).await;
    let config = "/nacos/v1/cs/configs?dataId=a&group=g";
    assert_eq!(server.get(config).await.status, 404);
    let switch = "/nacos/v3/console/rnacos/access/required";
    let turn = async |to: &str| {
        let target = format!("{switch}?{to}&accessToken={admin}");
        server.put(&target).await
    };
    let rejected = turn("required=true").await;
    assert!(
        rejected.status == 400 && rejected.body.contains("would have been rejected"),
        "{rejected:?}"
    );
    assert_eq!(turn("required=true&force=true").await.status, 200);
    assert_eq!(server.get(config).await.status, 403);
    let state = server.get(&format!("{switch}?accessToken={admin}")).await;
    assert!(state.body.contains(r#""required":true"#), "{state:?}");
    assert_eq!(turn("required=false").await.status, 200);
    assert_eq!(server.get(config).await.status, 404);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn user_permissions_and_logins_are_reported() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let ask = async |query: &str| {
        let path = format!("/nacos/v3/console/rnacos/access/{query}accessToken={admin}");
        let response = server.get(&path).await;
        response.json()["data"].clone()
    };
    let about = "type=config&namespaceId=dev&groupName=g&name=a";
    let reader = ask(&format!("effective?username=reader&{about}&")).await;
    assert_eq!(reader["roles"], serde_json::json!(["of-reader"]));
    assert_eq!(reader["decision"]["read"]["resource"], "dev:*:*");
    assert!(reader["decision"]["write"].is_null());
    assert_eq!(
        ask(&format!("effective?username=nacos&{about}&")).await["decision"]["write"]["role"],
        "ROLE_ADMIN"
    );

    server
        .post("/nacos/v1/auth/login", "username=nacos&password=wrong")
        .await;
    let logins = ask("logins?").await["logins"].as_array().expect("logins").clone();
    let reported: Vec<_> = logins
        .iter()
        .map(|row| (row["event"].as_str(), row["user"].as_str()))
        .collect();
    assert_eq!(
        reported,
        [
            (Some("refused"), Some("nacos")),
            (Some("loggedIn"), Some("reader")),
            (Some("loggedIn"), Some("nacos"))
        ]
    );
    server.close().await;
}

/// A new member receives all data, including secrets. So once there are users, joining requires the cluster token.
#[tokio::test(flavor = "multi_thread")]
async fn cluster_with_users_requires_token_to_join() {
    let server = server_with_auth().await;
    let node = Node::joining(2, &server);
    let dir = node.data_dir().join("deep").join("db");
    let settings = [
        ("RNACOS_DATA_DIR", dir.to_str().expect("a path")),
        ("RNACOS_ENABLE_OPEN_API_AUTH", "false"),
    ];
    let joined = node.try_start_with(&settings).await;
    let Err(rejection) = joined.map(drop) else {
        panic!("it has joined");
    };
    let rejection = rejection.to_string();
    assert!(rejection.contains("RNACOS_CLUSTER_TOKEN"), "{rejection}");
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt as _;
        let mode = std::fs::metadata(&dir).expect("a directory").permissions().mode();
        assert_eq!(mode & 0o777, 0o700, "nobody else reads the data");
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_log_records_who_changed_what() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let namespace = "customNamespaceId=dev&namespaceName=dev&namespaceDesc=";
    let created = post_with_token(&server, "/nacos/v1/console/namespaces", namespace, &admin).await;
    assert_eq!(created.body, "true");
    let writer = create_user(&server, &admin, "writer", "*:*:*", "rw").await;
    let config = "dataId=a&group=g&tenant=dev&content=1";
    assert_eq!(
        post_with_token(&server, "/nacos/v1/cs/configs", config, &writer)
            .await
            .body,
        "true"
    );

    let audit = "/nacos/v3/console/rnacos/audit";
    assert_eq!(
        server.get(&format!("{audit}?accessToken={writer}")).await.status,
        403
    );
    let page = async |query: &str| {
        let response = server.get(&format!("{audit}?{query}&accessToken={admin}")).await;
        let body = response.json();
        let items = body["data"]["items"].as_array().expect("items").clone();
        let told = |item: &Value| format!("{} {} {}", item["user"], item["action"], item["target"]);
        let told: Vec<_> = items.iter().map(|item| told(item).replace('"', "")).collect();
        (told, body["data"]["next"].as_u64())
    };
    let (newest, next) = page("pageSize=2").await;
    assert_eq!(
        newest,
        [
            "writer config.publish dev:g:config/a",
            "nacos permission.grant of-writer *:*:* rw"
        ]
    );
    let (older, _) = page(&format!("below={}", next.expect("more"))).await;
    assert_eq!(
        older,
        [
            "nacos role.bind of-writer writer",
            "nacos user.create writer",
            "nacos namespace.create dev",
            " user.create nacos (the first administrator)"
        ]
    );
    assert_eq!(page("user=writer").await.0, newest[..1]);
    assert_eq!(page("action=namespace&target=dev").await.0.len(), 1);

    let export = server.get(&format!("{audit}/export?accessToken={admin}")).await;
    let lines: Vec<Value> = export
        .body
        .lines()
        .map(|line| serde_json::from_str(line).expect("a row"))
        .collect();
    assert_eq!(lines.len(), 6);
    assert_eq!(lines[0]["address"], "127.0.0.1");
    assert!(
        !export.body.contains(PASSWORD) && !export.body.contains("$2"),
        "{}",
        export.body
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn users_are_managed_by_local_commands() {
    use domain::access::PasswordHash;
    use engine::local_command::{LocalCommand, LocalResponse as Came};
    let server = server_with_auth().await;
    let before = access_token_for(&server, "nacos").await;
    let ask = async |command| server.run_local_command(command).await;
    let hash = || {
        let hash = PasswordHash::from_password("battery staple").expect("a hash");
        hash.expose().to_owned()
    };
    let reset = |user: &str| LocalCommand::ResetPassword {
        user: user.to_owned(),
        hash: hash(),
    };
    let rejection = "user nobody not found; administrators: nacos";
    assert_eq!(ask(reset("nobody")).await, Came::Refused(rejection.to_owned()));
    assert!(matches!(ask(reset("nacos")).await, Came::Done(_)));
    let user = "ann".to_owned();
    let added = LocalCommand::AddUser {
        user: user.clone(),
        hash: hash(),
    };
    assert!(matches!(ask(added).await, Came::Done(_)));
    let role = "readers".to_owned();
    let bound = LocalCommand::Bind {
        role: role.clone(),
        user,
    };
    assert!(matches!(ask(bound).await, Came::Done(_)));
    let grant = LocalCommand::Grant {
        role,
        resource: "dev:*:*".to_owned(),
        actions: "r".to_owned(),
    };
    assert!(matches!(ask(grant).await, Came::Done(_)));
    let lines = |lines: &[&str]| Came::Done(lines.iter().map(|line| (*line).to_owned()).collect());
    assert_eq!(ask(LocalCommand::Users).await, lines(&["ann", "nacos"]));
    assert_eq!(
        ask(LocalCommand::Permissions).await,
        lines(&["readers dev:*:* r"])
    );
    let response = server.post("/nacos/v1/auth/login", &login_form("nacos")).await;
    assert_eq!(response.status, 403, "the old password has ended");
    let new = "username=nacos&password=battery staple".replace(' ', "%20");
    assert_eq!(server.post("/nacos/v1/auth/login", &new).await.status, 200);
    let users = format!("/nacos/v1/auth/users?pageNo=1&pageSize=9&accessToken={before}");
    assert_eq!(server.get(&users).await.status, 403, "its tokens have ended");
}

/// Lists which user may use which route. The table is stored in a file, so that changes show up in review.
/// `REWRITE=1 cargo test --test server access` updates the file.
#[tokio::test(flavor = "multi_thread")]
async fn permission_matrix_matches_fixture() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let who = [
        ("nobody", String::new()),
        (
            "reader",
            create_user(&server, &admin, "reader", "dev:*:*", "r").await,
        ),
        (
            "writer",
            create_user(&server, &admin, "writer", "dev:*:*", "rw").await,
        ),
        (
            "group",
            create_user(&server, &admin, "group", "dev:other:*", "rw").await,
        ),
        (
            "other",
            create_user(&server, &admin, "other", "test:*:*", "rw").await,
        ),
        ("admin", admin),
    ];
    let mut table =
        String::from("Who may ask what of namespace dev, group g, when every area needs a login.\n\n");
    let names: Vec<_> = who.iter().map(|(name, _)| *name).collect();
    writeln!(table, "{:<54} {}", "", names.join(" ")).expect("a text");
    let about = "tenant=dev&namespaceId=dev&group=g&groupName=g&dataId=a&serviceName=s";
    for route in ROUTES.iter() {
        let path = route.path.replace("{key}", "dev%23%23g%40%40s");
        let mut line = format!("{:<7}{:<47}", route.method.as_str(), route.path);
        for (name, token) in &who {
            let target = format!("/nacos{path}?{about}&accessToken={token}");
            let response = server.request(route.method.as_str(), &target).await;
            let may = if response.status == 403 { "-" } else { "yes" };
            write!(line, " {may:<width$}", width = name.len()).expect("a text");
        }
        writeln!(table, "{}", line.trim_end()).expect("a text");
    }
    assert_matches_fixture("rights.txt", &table);
    server.close().await;
}
