//! The library API, as a program that embeds a server uses it. The doctest of `src/lib.rs` pins its five calls.

use std::net::SocketAddr;

use rnacos::server::Server;
use rnacos::settings::Settings;
use tempfile::TempDir;

use support::http::request;

/// Settings with a data directory in `dir` and free ports.
fn settings_in(dir: &TempDir, more: &[(&str, &str)]) -> anyhow::Result<Settings> {
    let common = [
        ("RNACOS_DATA_DIR", dir.path().to_str().expect("UTF-8")),
        ("RNACOS_SDK_HOST", "127.0.0.1"),
        ("RNACOS_HTTP_PORT", "0"),
    ];
    Settings::with(&[&common, more].concat())
}

/// Sends a request for one config, and returns the response body.
async fn send_config_request(at: SocketAddr, method: &str, more: &str) -> String {
    let target = format!("/nacos/v1/cs/configs?dataId=d&group=g{more}");
    request(at, method, &target).await.body
}

#[tokio::test]
async fn embedded_server_starts_serves_and_stops() {
    let dir = TempDir::new().expect("a directory");
    let settings = settings_in(&dir, &[]).expect("settings");
    let server = Server::start(settings.clone()).await.expect("it starts");

    let http = server.http_address();
    assert_eq!(send_config_request(http, "POST", "&content=hello").await, "true");
    assert_eq!(send_config_request(http, "GET", "").await, "hello");
    assert_ne!(server.grpc_address().port(), 0);

    let refused = Server::start(settings)
        .await
        .expect_err("the directory is in use");
    assert!(format!("{refused:#}").contains(&*dir.path().to_string_lossy()));
    assert!(server.stop().await);
}

#[test]
fn invalid_settings_are_reported_together() {
    let invalid = [("RNACOS_HTTP_PORT", "x"), ("RNACOS_CONSOLE_URL", "y")];
    let message = Settings::with(&invalid).expect_err("invalid values").to_string();
    assert!(message.contains("RNACOS_HTTP_PORT=x"), "{message}");
    assert!(message.contains("RNACOS_CONSOLE_URL=y"), "{message}");
}

#[tokio::test]
async fn server_for_other_machines_requires_choice_of_authentication() {
    let dir = TempDir::new().expect("a directory");
    let settings = settings_in(&dir, &[("RNACOS_CONTAINER_IMAGE", "true")]).expect("settings");

    let refused = Server::start(settings).await.expect_err("there is no choice");
    let message = format!("{refused:#}");
    assert!(message.contains("RNACOS_ENABLE_OPEN_API_AUTH=true"), "{message}");
}
