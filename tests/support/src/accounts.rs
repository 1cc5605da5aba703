//! A test server that requires authentication everywhere, and its users.

use std::sync::Arc;

use domain::access::PasswordHash;
use serde_json::Value;
use tempfile::TempDir;

use crate::http::HttpResponse;
use crate::test_server::TestServer;
use crate::wait::wait_until;

pub const PASSWORD: &str = "correct horse";

/// Path to a file with an encryption key for secrets.
pub const TEST_KEY_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../fixtures/secrets.key");

/// Starts a server that requires authentication for all routes and has an administrator.
pub async fn server_with_auth() -> TestServer {
    server_with_auth_in_dir(Arc::new(tempfile::tempdir().expect("a directory"))).await
}

pub async fn server_with_auth_in_dir(dir: Arc<TempDir>) -> TestServer {
    let settings = [
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
    ];
    let server = TestServer::start_in_directory(dir, &settings).await;
    admin_token(&server).await;
    server
}

/// Waits until the administrator from the settings can log in, and returns the token.
pub async fn admin_token(server: &TestServer) -> String {
    wait_until("the administrator can log in", async || {
        let response = server.post("/nacos/v1/auth/login", &login_form("nacos")).await;
        let body: Value = serde_json::from_str(&response.body).unwrap_or_default();
        match body["accessToken"].as_str() {
            Some(token) if body["globalAdmin"] == true => Ok(token.to_owned()),
            _ => Err(response),
        }
    })
    .await
}

/// Hashes a password for a dump or an import, with the lowest cost. A server verifies an imported hash several times.
pub fn cheap_hash(password: &str) -> PasswordHash {
    domain::test_timers::enable();
    PasswordHash::from_password(password).expect("a hash")
}

pub fn login_form(user: &str) -> String {
    format!("username={user}&password={PASSWORD}")
}

pub async fn access_token_for(server: &TestServer, user: &str) -> String {
    let response = server.post("/nacos/v1/auth/login", &login_form(user)).await;
    let body = response.json();
    assert_eq!(body["username"], user);
    body["accessToken"].as_str().expect("a token").to_owned()
}

pub async fn post_with_token(server: &TestServer, path: &str, form: &str, token: &str) -> HttpResponse {
    server.post(path, &format!("{form}&accessToken={token}")).await
}

/// Sends the token in the query.
pub async fn get_with_token(server: &TestServer, target: &str, token: &str) -> HttpResponse {
    server.get(target).query(&[("accessToken", token)]).await
}

pub async fn put_with_token(server: &TestServer, path: &str, query: &str, token: &str) -> HttpResponse {
    server.put(&format!("{path}?{query}&accessToken={token}")).await
}

/// Creates a user with one role, which has one permission.
pub async fn create_user(
    server: &TestServer,
    admin: &str,
    name: &str,
    resource: &str,
    action: &str,
) -> String {
    let created = post_with_token(server, "/nacos/v1/auth/users", &login_form(name), admin).await;
    assert_eq!(
        created.body,
        r#"{"code":200,"message":null,"data":"create user ok!"}"#
    );
    let role = format!("role=of-{name}&username={name}");
    post_with_token(server, "/nacos/v1/auth/roles", &role, admin)
        .await
        .assert_ok();
    let permission = format!("role=of-{name}&resource={resource}&action={action}");
    post_with_token(server, "/nacos/v1/auth/permissions", &permission, admin)
        .await
        .assert_ok();
    access_token_for(server, name).await
}

/// Asserts that the table matches the file in `tests/fixtures`. `REWRITE=1` updates the file.
pub fn assert_matches_fixture(name: &str, table: &str) {
    crate::generated::assert_up_to_date(&format!("tests/fixtures/{name}"), table);
}
