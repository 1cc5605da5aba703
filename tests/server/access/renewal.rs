//! Web console sessions are renewed while they are in use.

use domain::access::{Claims, TokenKeys};
use serde_json::Value;

use support::accounts::{PASSWORD, access_token_for, admin_token, create_user, login_form, server_with_auth};
use support::cluster::Node;
use support::http::HttpResponse;
use support::test_server::TestServer;
use support::wait::wait_until;

/// Token signing secret, in Base64.
const TOKEN_SIGNING_SECRET: &str = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=";
const SESSION_PATH: &str = "/nacos/v3/console/rnacos/session";

/// Sends a request as the console does.
async fn send_console_request(server: &TestServer, request: &str, cookie: &str, form: &str) -> HttpResponse {
    let (method, target) = request.split_once(' ').expect("a method and a target");
    let request = server.request(method, target).header("x-rnacos-console", 1);
    request.header("cookie", cookie).form(form).await
}

/// The cookie that a response sets, as `name=token`.
fn response_cookie(response: &HttpResponse) -> Option<String> {
    let cookie = response.header("set-cookie")?;
    cookie.split(';').next().map(str::to_owned)
}

/// Logs in, and returns a cookie for this session that expires in a minute.
async fn expiring_session_cookie(server: &TestServer) -> String {
    let response =
        send_console_request(server, "POST /nacos/v3/auth/user/login", "", &login_form("nacos")).await;
    let new = response_cookie(&response).expect("a cookie");
    let (name, token) = new.split_once('=').expect("a name");
    let keys = TokenKeys::parse(TOKEN_SIGNING_SECRET).expect("a secret");
    let now_s = std::time::UNIX_EPOCH.elapsed().expect("a date").as_secs();
    let claims = keys.verify_token(token, now_s).expect("a token");
    let old = keys.sign(&Claims {
        expires_s: now_s + 60,
        ..claims
    });
    format!("{name}={old}")
}

#[tokio::test(flavor = "multi_thread")]
async fn console_session_is_renewed_while_in_use() {
    let settings = [
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
        ("RNACOS_TOKEN_SECRET_KEY", TOKEN_SIGNING_SECRET),
    ];
    let server = TestServer::start_ready(&settings).await;
    admin_token(&server).await;
    let (used, open) = (
        format!("GET {SESSION_PATH}?active=true"),
        format!("GET {SESSION_PATH}"),
    );
    let old = expiring_session_cookie(&server).await;
    assert_eq!(
        response_cookie(&send_console_request(&server, &open, &old, "").await),
        None,
        "nobody uses it"
    );
    let response = send_console_request(&server, &used, &old, "").await;
    let new = response_cookie(&response).expect("a new cookie");
    assert!(response.body.contains(r#""user":"nacos""#), "{response:?}");
    let response = send_console_request(&server, &used, &new, "").await;
    assert!(response.body.contains(r#""user":"nacos""#), "{response:?}");
    assert_eq!(response_cookie(&response), None, "it is new");

    send_console_request(&server, &format!("DELETE {SESSION_PATH}"), &new, "").await;
    assert_eq!(
        response_cookie(&send_console_request(&server, &used, &old, "").await),
        None,
        "logged out"
    );

    let (old, admin) = (
        expiring_session_cookie(&server).await,
        access_token_for(&server, "nacos").await,
    );
    let change = "username=nacos&newPassword=battery%20staple&keepTokens=true";
    let request = format!("PUT /nacos/v3/auth/user?{change}&accessToken={admin}");
    assert_eq!(send_console_request(&server, &request, "", "").await.status, 200);
    let response = send_console_request(&server, &used, &old, "").await;
    assert!(response.body.contains(r#""user":"nacos""#), "{response:?}");
    assert_eq!(response_cookie(&response), None, "the password is another one");
    server.close().await;
}

/// A person who finds an unattended console must not be able to take over the account. Scripts need not send the old
/// password, because they have already presented it or a token.
#[tokio::test(flavor = "multi_thread")]
async fn console_password_change_requires_old_password() {
    let server = server_with_auth().await;
    let response = send_console_request(
        &server,
        "POST /nacos/v3/auth/user/login",
        "",
        &login_form("nacos"),
    )
    .await;
    let session = response_cookie(&response).expect("a cookie");
    let change = async |old: &str| {
        let form = format!("username=nacos&newPassword=battery%20staple&keepTokens=true{old}");
        let response = send_console_request(&server, "PUT /nacos/v3/auth/user", &session, &form).await;
        (response.status, response.body)
    };
    let (status, body) = change("").await;
    assert!(status == 400 && body.contains("oldPassword"), "{body}");
    let (status, body) = change("&oldPassword=wrong").await;
    assert!(
        status == 400 && body.contains("the current password is incorrect"),
        "{body}"
    );
    let right = format!("&oldPassword={}", PASSWORD.replace(' ', "%20"));
    assert_eq!(change(&right).await.0, 200);

    let user = "username=nacos&password=battery%20staple";
    let response = server.post("/nacos/v1/auth/login", user).await;
    let body = response.json();
    let token = body["accessToken"].as_str().expect("a token");
    let back =
        format!("PUT /nacos/v3/auth/user?username=nacos&newPassword=correct%20horse&accessToken={token}");
    assert_eq!(
        send_console_request(&server, &back, "", "").await.status,
        200,
        "a script"
    );
    server.close().await;
}

const CLUSTER_SETTINGS: [(&str, &str); 3] = [
    ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
    ("RNACOS_TOKEN_SECRET_KEY", TOKEN_SIGNING_SECRET),
    ("RNACOS_CLUSTER_TOKEN", "correct-horse-battery"),
];

async fn is_accepted(server: &TestServer, session: &str) -> bool {
    let response = send_console_request(server, &format!("GET {SESSION_PATH}"), session, "").await;
    response.data()["user"] == "nacos"
}

async fn log_out(server: &TestServer, session: &str) -> HttpResponse {
    send_console_request(server, &format!("DELETE {SESSION_PATH}"), session, "").await
}

/// Behind a load balancer, a browser can reach any node.
#[tokio::test(flavor = "multi_thread")]
async fn logout_reaches_every_node_and_survives_a_restart_of_all() {
    let founding = Node::with_empty_data_dir(1);
    let first = founding
        .try_start_with(&CLUSTER_SETTINGS)
        .await
        .expect("it starts");
    admin_token(&first).await;
    let joining = Node::joining(2, &first);
    let second = joining.try_start_with(&CLUSTER_SETTINGS).await.expect("it joins");
    admin_token(&second).await;
    second
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    let ended = expiring_session_cookie(&first).await;
    let other = expiring_session_cookie(&first).await;

    log_out(&second, &ended).await.assert_ok();
    assert!(!is_accepted(&second, &ended).await);
    wait_until("node 1 applies the logout", async || {
        !is_accepted(&first, &ended).await
    })
    .await;

    second.stop().await;
    first.stop().await;
    let (first, second) = tokio::join!(
        founding.try_start_with(&CLUSTER_SETTINGS),
        joining.try_start_with(&CLUSTER_SETTINGS)
    );
    let servers = [first.expect("it starts"), second.expect("it starts")];
    for server in &servers {
        wait_until("a session is accepted", async || {
            is_accepted(server, &other).await
        })
        .await;
        assert!(!is_accepted(server, &ended).await);
    }
    for server in servers {
        server.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logout_without_a_majority_fails_and_keeps_the_cookie() {
    let first = TestServer::start_ready(&CLUSTER_SETTINGS).await;
    let joining = Node::joining(2, &first);
    let second = joining.try_start_with(&CLUSTER_SETTINGS).await.expect("it joins");
    admin_token(&second).await;
    second
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    second
        .wait_for_status("become a voter", |status| {
            status.raft.configuration.voters.len() == 2
        })
        .await;
    let session = expiring_session_cookie(&first).await;

    second.stop().await;
    let response = log_out(&first, &session).await;
    assert!(response.status >= 500, "{response:?}");
    assert_eq!(response_cookie(&response), None);
    first.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn session_reports_user_permissions() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    create_user(&server, &admin, "reader", "dev:*:*", "r").await;
    let session = async |name: &str| {
        let response =
            send_console_request(&server, "POST /nacos/v3/auth/user/login", "", &login_form(name)).await;
        let cookie = response_cookie(&response).expect("a cookie");
        let response = send_console_request(&server, &format!("GET {SESSION_PATH}"), &cookie, "").await;
        response.json()["data"].take()
    };
    let reader = session("reader").await;
    assert_eq!(reader["isAdministrator"], false);
    let may = serde_json::json!([{"role": "of-reader", "resource": "dev:*:*", "action": "r"}]);
    assert_eq!(reader["permissions"], may);
    let admin = session("nacos").await;
    assert_eq!(admin["permissions"], Value::Null, "everything");
    assert_eq!(admin["healthChecks"], "all");
    server.close().await;
}
