//! Cross-site requests cannot write to a server that has authentication disabled.

use support::test_server::{OPEN_TO_OTHER_MACHINES, TestServer};

async fn publish(server: &TestServer, headers: &str) -> u16 {
    let target = "/nacos/v1/cs/configs?dataId=a&group=g&content=1";
    let request = format!(
        "POST {target} HTTP/1.1\r\n{}\r\ncontent-length: 0\r\n\r\n",
        headers.replace("; ", "\r\n")
    );
    server.send_raw(request).await.status
}

#[tokio::test]
async fn cross_site_writes_are_rejected() {
    let server = TestServer::start_ready(&[
        OPEN_TO_OTHER_MACHINES,
        ("RNACOS_HTTP_ALLOWED_ORIGINS", "https://tools.example"),
        ("RNACOS_TRUSTED_PROXIES", "127.0.0.1"),
    ])
    .await;
    for (headers, status) in [
        (
            "host: a:8848; origin: https://other.example; sec-fetch-site: cross-site",
            403,
        ),
        (
            "host: localhost:8848; origin: http://localhost:3000; sec-fetch-site: same-site",
            403,
        ),
        ("host: a:8848; origin: http://other.example", 403),
        ("host: a:8848; origin: http://a:3000", 403),
        ("host: a:8848; origin: null", 403),
        ("host: a:8848", 200),
        ("host: a:8848; origin: http://a:8848", 200),
        (
            "host: a:8848; origin: https://tools.example; sec-fetch-site: cross-site",
            200,
        ),
        // Requests that arrive through a reverse proxy.
        (
            "host: a:8848; origin: https://nacos.example; sec-fetch-site: same-origin",
            200,
        ),
        ("host: nacos.example; origin: http://nacos.example:8080", 200),
        (
            "host: a:8848; origin: http://nacos.example; x-forwarded-host: nacos.example",
            200,
        ),
        (
            "host: a:8848; origin: http://nacos.example; x-rnacos-console: 1",
            200,
        ),
    ] {
        assert_eq!(publish(&server, headers).await, status, "{headers}");
    }
    server.close().await;
}

#[tokio::test]
async fn loopback_node_without_logins_or_proxies_rejects_public_host_names() {
    let open = ("RNACOS_ENABLE_OPEN_API_AUTH", "false");
    let rebound = "host: rebound.example:8848";
    let server = TestServer::start_ready(&[open]).await;
    assert_eq!(publish(&server, rebound).await, 403);
    assert_eq!(publish(&server, "host: host.docker.internal:8848").await, 200);
    server.close().await;

    let proxied = TestServer::start_ready(&[open, ("RNACOS_TRUSTED_PROXIES", "127.0.0.1")]).await;
    assert_eq!(publish(&proxied, rebound).await, 200);
    proxied.close().await;

    let protected = TestServer::start_ready(&[("RNACOS_ENABLE_OPEN_API_AUTH", "true")]).await;
    let probe = protected.get("/nacos/v2/console/health/readiness");
    probe.host("nacos.example:8848").await.assert_ok();
    protected.close().await;
}

#[tokio::test]
async fn public_host_names_must_be_allowed() {
    let server = TestServer::start_ready(&[
        OPEN_TO_OTHER_MACHINES,
        ("RNACOS_HTTP_ALLOWED_HOSTS", "nacos.example"),
    ])
    .await;
    for host in [
        "nacos.example:80",
        "localhost:8848",
        "127.0.0.1",
        "[::ffff:1.2.3.4]:80",
        "host.docker.internal",
    ] {
        assert_eq!(publish(&server, &format!("host: {host}")).await, 200, "{host}");
    }
    assert_eq!(publish(&server, "host: rebound.example:8848").await, 403);
    server.close().await;
}
