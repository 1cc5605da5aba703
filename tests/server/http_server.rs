//! HTTP requests over real sockets: which are accepted, which are rejected with which message, and that rejected ones
//! change nothing.

use std::io::Cursor;
use std::sync::Arc;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use support::http::{MULTIPART_CONTENT_TYPE, encode_multipart, exchange, read_response};
use support::test_server::TestServer;
use support::wait::{wait_until, with_timeout};

const CONFIGS_PATH: &str = "/nacos/v1/cs/configs";

#[tokio::test(flavor = "multi_thread")]
async fn basic_config_requests_succeed() {
    let server = TestServer::start_ready(&[]).await;
    assert_eq!(
        server
            .post(CONFIGS_PATH, "dataId=t001&group=foo&content=contentTest")
            .await
            .body,
        "true"
    );
    let read = server.get("/nacos/v1/cs/configs?dataId=t001&group=foo").await;
    assert_eq!((read.status, read.body.as_str()), (200, "contentTest"));
    assert_eq!(
        read.header("content-md5"),
        Some("9f67e6977b100e00cab385a75597db58")
    );
    assert_eq!(read.header("config-type"), Some("text"));
    assert_eq!(
        server.get("/v1/cs/configs/?dataId=t001&group=foo").await.body,
        "contentTest"
    );
    assert_eq!(
        server
            .get("/nacos/v1/cs/configs?dataId=t001&group=foo&consistency=linearizable")
            .await
            .body,
        "contentTest"
    );
    assert_eq!(
        server
            .get("/nacos/v1/cs/configs?dataId=t001&group=foo&consistency=local")
            .await
            .body,
        "contentTest"
    );
    assert_eq!(
        server
            .get("/nacos/v1/cs/configs?dataId=t001&group=foo&consistency=maybe")
            .await
            .status,
        400
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn any_login_succeeds_while_no_users_exist() {
    let server = TestServer::start_ready(&[]).await;
    for path in ["/v1/auth/login", "/v1/auth/users/login", "/v3/auth/user/login"] {
        // The Java SDK sends the user name in the query and the password in the body.
        let path = format!("/nacos{path}?username=dev");
        let welcome = server.post(&path, "password=secret").await.assert_ok();
        assert_eq!(welcome.header("authorization"), Some("Bearer AUTH_DISABLED"));
        assert_eq!(
            welcome.body,
            r#"{"accessToken":"AUTH_DISABLED","globalAdmin":false,"tokenTtl":600,"username":"dev"}"#
        );
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_python_clients_publish_up_to_1_mb_in_request_line() {
    let server = TestServer::start_ready(&[]).await;
    let line = |method: &str, length: usize| {
        let content = "x".repeat(length);
        format!(
            "{method} {CONFIGS_PATH}?dataId=long&group=g&content={content} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n"
        )
    };
    let mut socket = TcpStream::connect(server.address()).await.unwrap();
    // A long request line is sent twice on one connection, with an ordinary request in between. The server
    // must recognise the beginning of each request.
    for length in [900_000, 100_000] {
        let response = exchange(&mut socket, line("POST", length).as_bytes()).await;
        assert_eq!((response.status, response.body.as_str()), (200, "true"));
        let get = format!("GET {CONFIGS_PATH}?dataId=long&group=g HTTP/1.1\r\nhost: localhost\r\n\r\n");
        assert_eq!(exchange(&mut socket, get.as_bytes()).await.body.len(), length);
    }
    assert_eq!(server.send_raw(line("POST", 1_100_000)).await.status, 414);
    assert_eq!(server.send_raw(line("GET", 70_000)).await.status, 414);
    assert_eq!(
        server
            .get(&format!("{CONFIGS_PATH}?dataId=long&group=g"))
            .await
            .body
            .len(),
        100_000,
        "nothing changed"
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn exceeded_limits_are_reported_and_change_nothing() {
    let server = TestServer::start_ready(&[("RNACOS_CONFIG_MAX_CONTENT", "1000")]).await;
    let headers = (0..101).map(|n| format!("x-{n}: 1\r\n")).collect::<String>();
    assert_eq!(
        server
            .send_raw(format!(
                "GET /health HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n"
            ))
            .await
            .status,
        431
    );
    let large = "y".repeat(17 << 10);
    assert_eq!(
        server
            .send_raw(format!(
                "GET /health HTTP/1.1\r\nhost: localhost\r\nx: {large}\r\n\r\n"
            ))
            .await
            .status,
        431
    );
    let announced =
        format!("POST {CONFIGS_PATH} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 33554433\r\n\r\ndataId=");
    let rejected = server.send_raw(announced).await;
    assert_eq!(
        (rejected.status, rejected.header("connection")),
        (413, Some("close"))
    );
    let content = "z".repeat(1_001);
    let rejected = server
        .post(CONFIGS_PATH, &format!("dataId=a&group=g&content={content}"))
        .await;
    assert_eq!(
        (rejected.status, rejected.body.as_str()),
        (400, "caused: invalid content, over 1000;")
    );
    for broken in [
        "dataId=a&group=g&content=%zz",
        "dataId=a&group=g&content=%ff%fe",
        "dataId=a&group=g&content=%",
    ] {
        assert_eq!(server.post(CONFIGS_PATH, broken).await.status, 400, "{broken}");
    }
    assert_eq!(
        server
            .get(&format!("{CONFIGS_PATH}?dataId=a&group=g"))
            .await
            .status,
        404
    );
    server.close().await;
}

/// Dubbo uses compare-and-set to publish its interface-to-application mapping. `casMd5: 0` means that no
/// mapping exists yet.
#[tokio::test(flavor = "multi_thread")]
async fn cas_create_if_absent_succeeds_only_once() {
    let server = TestServer::start_ready(&[]).await;
    let publish = |content: &str, md5: &str| {
        let form = format!("dataId=org.example.Api&group=mapping&content={content}");
        server.post(CONFIGS_PATH, &form).header("casMd5", md5)
    };
    let first = publish("app-1", "0").await;
    assert_eq!((first.status, first.body.as_str()), (200, "true"));
    let second = publish("app-2", "0").await;
    assert_eq!(second.status, 500, "{}", second.body);
    assert!(second.body.contains("Cas publish fail"), "{}", second.body);
    let read = server
        .get(&format!("{CONFIGS_PATH}?dataId=org.example.Api&group=mapping"))
        .await;
    assert_eq!(read.body, "app-1");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn large_upload_is_imported_with_fields_around_its_file() {
    let server = TestServer::start_ready(&[]).await;
    let content = "0123456789\r\n".repeat(40_000);
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let uncompressed = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
    for number in 0..10 {
        zip.start_file(format!("g/{number}"), uncompressed)
            .expect("an entry");
        std::io::Write::write_all(&mut zip, content.as_bytes()).expect("its content");
    }
    let zip = zip.finish().expect("a zip file").into_inner();
    let start = encode_multipart(&[("policy", "OVERWRITE")], Some(&zip));
    let start = start.strip_suffix(b"--b--\r\n").expect("the closing boundary");
    let end = encode_multipart(&[("namespaceId", "public")], None);
    let upload = async |body: Vec<u8>| {
        let request = server.request("POST", "/nacos/v3/admin/cs/config/import");
        request.body(MULTIPART_CONTENT_TYPE, body).await
    };

    let truncated = upload(start.to_vec()).await;
    assert_eq!(truncated.status, 400, "{truncated:?}");
    assert!(truncated.body.contains("no closing boundary"), "{truncated:?}");

    server.post(CONFIGS_PATH, "dataId=9&group=g&content=old").await;
    assert_eq!(upload([start, &end].concat()).await.data()["succCount"], 10);
    let imported = server.get(&format!("{CONFIGS_PATH}?dataId=9&group=g")).await;
    assert!(imported.body == content);

    // Only the file may exceed the limit for bodies in memory.
    let field = "x".repeat(32 << 20);
    assert_eq!(
        upload(encode_multipart(&[("policy", &field)], None)).await.status,
        413
    );
    server.close().await;
}

/// Multipart forms are sent by `curl -F`, PowerShell's `-Form` and Postman's "form-data".
#[tokio::test(flavor = "multi_thread")]
async fn every_route_accepts_multipart_forms() {
    let server = TestServer::start_ready(&[]).await;
    let send = async |method: &str, path: &str, fields: &[(&str, &str)]| {
        let body = encode_multipart(fields, None);
        server
            .request(method, path)
            .body(MULTIPART_CONTENT_TYPE, body)
            .await
    };
    let content = "url: a=1&b=%20+\r\n名: 值\r\n";
    let published = send(
        "POST",
        CONFIGS_PATH,
        &[("dataId", "a"), ("group", "g"), ("content", content)],
    )
    .await;
    assert_eq!((published.status, published.body.as_str()), (200, "true"));
    assert_eq!(
        server.get(&format!("{CONFIGS_PATH}?dataId=a&group=g")).await.body,
        content
    );
    let instance = [("serviceName", "s"), ("ip", "10.0.0.1"), ("port", "80")];
    let registered = send("POST", "/nacos/v2/ns/instance", &instance).await;
    assert_eq!(registered.status, 200, "{}", registered.body);
    let removed = send("DELETE", CONFIGS_PATH, &[("dataId", "a"), ("group", "g")]).await;
    assert_eq!((removed.status, removed.body.as_str()), (200, "true"));
    assert_eq!(
        server
            .get(&format!("{CONFIGS_PATH}?dataId=a&group=g"))
            .await
            .status,
        404
    );
    server.close().await;
}

/// These requests are rejected before a handler is called.
#[tokio::test(flavor = "multi_thread")]
async fn malformed_requests_are_rejected_with_message() {
    let server = TestServer::start_ready(&[]).await;
    for (request, status, word) in [
        (
            format!("GET {CONFIGS_PATH}?dataId=\"a\" HTTP/1.1\r\nhost: localhost\r\n\r\n"),
            400,
            "%22",
        ),
        ("nonsense\r\n\r\n".to_owned(), 400, "malformed HTTP request"),
        (
            format!("GET {CONFIGS_PATH} HTTP/1.1\r\nhost x\r\n\r\n"),
            400,
            "malformed HTTP request",
        ),
        (
            format!("GET /{} HTTP/1.1\r\nhost: localhost\r\n\r\n", "a".repeat(70_000)),
            414,
            "64 KiB",
        ),
        (
            format!("GET / HTTP/1.1\r\n{}\r\n", "a: b\r\n".repeat(200)),
            431,
            "headers",
        ),
    ] {
        let response = server.send_raw(&request).await;
        assert_eq!(response.status, status, "{}", response.head);
        assert!(response.body.contains(word), "{status}: {:?}", response.body);
        assert_eq!(response.header("connection"), Some("close"));
    }
    // Config content that looks like an HTTP error response must be returned unchanged.
    let content = "HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n";
    let encoded = content.replace(' ', "%20").replace("\r\n", "%0D%0A");
    assert_eq!(
        server
            .post(CONFIGS_PATH, &format!("dataId=a&group=g&content={encoded}"))
            .await
            .status,
        200
    );
    assert_eq!(
        server.get(&format!("{CONFIGS_PATH}?dataId=a&group=g")).await.body,
        content
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_paths_and_methods_are_reported() {
    let server = TestServer::start_ready(&[]).await;
    let nothing = server.get("/nacos/v1/nosuch").await;
    assert_eq!(
        (nothing.status, nothing.header("content-type")),
        (404, Some("application/json"))
    );
    assert!(
        nothing.body.contains("\"path\":\"/nacos/v1/nosuch\""),
        "{}",
        nothing.body
    );
    let ai = server.get("/nacos/v3/client/ai/agents").await;
    assert_eq!(
        (ai.status, ai.body.as_str()),
        (
            501,
            r#"{"code":501,"message":"this AI registry API is not supported by this server","data":null}"#
        )
    );
    let naming = server.get("/nacos/v1/ns/nosuch").await;
    assert_eq!(
        (naming.status, naming.body.as_str()),
        (501, "no such api:GET:/nacos/v1/ns/nosuch")
    );
    let method = server.request("PATCH", "/nacos/v1/cs/configs").await;
    assert_eq!(
        (method.status, method.header("allow")),
        (500, Some("GET, POST, DELETE"))
    );
    let method = server.delete("/health").await;
    assert_eq!((method.status, method.header("allow")), (405, Some("GET")));
    assert_eq!(server.send_raw("nonsense\r\n\r\n").await.status, 400);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn split_chunked_and_pipelined_requests_are_accepted() {
    let server = TestServer::start_ready(&[]).await;
    let mut socket = TcpStream::connect(server.address()).await.unwrap();
    let head = format!("POST {CONFIGS_PATH} HTTP/1.1\r\nhost: localhost\r\n");
    let chunked = format!("{head}transfer-encoding: chunked\r\n\r\n10\r\ndataId=c&group=g\r\n");
    socket.write_all(chunked.as_bytes()).await.unwrap();
    assert_eq!(
        exchange(&mut socket, b"a\r\n&content=1\r\n0\r\n\r\n").await.body,
        "true"
    );
    let get = format!("GET {CONFIGS_PATH}?dataId=c&group=g HTTP/1.1\r\nhost: localhost\r\n\r\n");
    let publish = format!("{head}content-length: 26\r\n\r\ndataId=c&group=g&content=2");
    socket
        .write_all(format!("{get}{publish}{get}").as_bytes())
        .await
        .unwrap();
    let mut bytes = Vec::new();
    while !bytes.ends_with(b"\r\n\r\n2") {
        assert!(
            with_timeout("an answer", socket.read_buf(&mut bytes))
                .await
                .unwrap()
                > 0
        );
    }
    let text = String::from_utf8_lossy(&bytes);
    let bodies: Vec<_> = text
        .split("HTTP/1.1 ")
        .skip(1)
        .filter_map(|one| one.split("\r\n\r\n").nth(1))
        .collect();
    assert_eq!(bodies, ["1", "true", "2"]);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_megabyte_content_round_trips() {
    let server = TestServer::start_ready(&[]).await;
    let content = "%41".repeat(10 << 20);
    let response = server
        .post(CONFIGS_PATH, &format!("dataId=big&group=g&content={content}"))
        .await;
    assert_eq!((response.status, response.body.as_str()), (200, "true"));
    let read = server.get(&format!("{CONFIGS_PATH}?dataId=big&group=g")).await;
    assert_eq!(read.body.len(), 10 << 20);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn publish_message_appears_in_history() {
    let server = TestServer::start_ready(&[]).await;
    server
        .post(CONFIGS_PATH, "dataId=m&group=g&content=1&message=because")
        .await;
    let history = server
        .get("/nacos/v1/cs/history?search=accurate&dataId=m&group=g")
        .await;
    assert!(
        history.body.contains(r#"\"message\":\"because\""#),
        "{}",
        history.body
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn health_state_and_metrics_report_healthy_node() {
    let server = TestServer::start_ready(&[]).await;
    assert_eq!(
        server.post(CONFIGS_PATH, "dataId=a&group=g&content=c").await.body,
        "true"
    );
    for path in ["/health", "/nacos/health", "/rnacos/health"] {
        assert_eq!(server.get(path).await.body, "success", "{path}");
    }
    assert_eq!(server.get("/nacos/v1/console/health/readiness").await.body, "OK");
    let raft = server.get("/nacos/v1/raft/metrics").await.json();
    assert_eq!(raft["state"], "Leader");
    assert_eq!((&raft["id"], &raft["current_leader"]), (&1.into(), &1.into()));
    assert_eq!(raft["membership_config"]["members"], serde_json::json!([1]));
    assert!(raft["last_log_index"].as_u64() >= raft["last_applied"].as_u64());
    let metrics = server.get("/metrics").await;
    assert!(
        metrics
            .header("content-type")
            .is_some_and(|kind| kind.starts_with("text/plain; version=0.0.4"))
    );
    for family in engine::metrics::names::FAMILIES {
        // Skip the peer metrics here; tests/server/metrics.rs checks them on a three-node cluster.
        let of_others = family.name.contains("_peer_");
        assert!(
            of_others || metrics.body.contains(&format!("# TYPE {} ", family.name)),
            "{} is missing",
            family.name
        );
    }
    let published = r#"rnacos_http_requests_total{method="POST",path="/v1/cs/configs",status="2xx"} 1"#;
    assert!(metrics.body.contains(published), "{}", metrics.body);
    assert!(metrics.body.contains("\nrnacos_configs 1\n"));
    server.close().await;

    let silent = TestServer::start_ready(&[("RNACOS_ENABLE_METRICS", "false")]).await;
    assert_eq!(silent.get("/metrics").await.status, 404);
    silent.close().await;
}

/// Every route responds to invalid input with a proper error instead of a panic, and changes nothing.
#[tokio::test(flavor = "multi_thread")]
async fn every_route_survives_garbage_input() {
    let server = TestServer::start_ready(&[]).await;
    let nonsense = [
        "",
        "dataId=%00&group=%00&namespaceId=%00",
        "pageNo=-1&pageSize=99999999999",
        "dataId&dataId&&&==&=%20",
    ];
    for route in rnacos_http::route_table::ROUTES.iter() {
        for text in nonsense {
            let method = route.method.as_str();
            let response = server
                .send_raw(format!(
                    "{method} /nacos{}?{text} HTTP/1.1\r\nhost: localhost\r\n\r\n",
                    route.path
                ))
                .await;
            assert!(response.status < 600, "{method} {}?{text}", route.path);
            assert!(
                !response.head.contains('\0') && !response.body.contains("internal server error"),
                "{response:?}"
            );
        }
    }
    let metrics = server.get("/metrics").await.body;
    assert!(metrics.contains("\nrnacos_http_panics_total 0\n"));
    assert!(metrics.contains("\nrnacos_configs 0\n"), "nothing was published");
    server.close().await;
}

/// On shutdown, the server completes in-flight requests and closes idle connections.
#[tokio::test(flavor = "multi_thread")]
async fn shutdown_closes_idle_connections_and_drains_requests() {
    let server = TestServer::start_ready(&[]).await;
    let mut idle = TcpStream::connect(server.address()).await.unwrap();
    let liveness = b"GET /nacos/v1/console/health/liveness HTTP/1.1\r\nhost: localhost\r\n\r\n";
    assert_eq!(exchange(&mut idle, liveness).await.status, 200);
    let address = server.address();
    server.close().await;
    let read = with_timeout("the connection ends", idle.read(&mut [0; 1])).await;
    assert_eq!(read.unwrap_or(0), 0, "closed");
    assert!(TcpStream::connect(address).await.is_err(), "nobody listens");
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_over_limit_are_rejected_gracefully() {
    let server = TestServer::start_ready(&[("RNACOS_HTTP_CONNECTIONS_MAX", "2")]).await;
    let mut held = Vec::new();
    for _ in 0..2 {
        // The connection of the readiness check may still be counted.
        let served = wait_until("a connection is served", async || {
            let (mut socket, mut status) = (TcpStream::connect(server.address()).await.unwrap(), [0; 12]);
            let request = b"GET /nacos/v1/console/health/liveness HTTP/1.1\r\nhost: localhost\r\n\r\n";
            socket.write_all(request).await.ok()?;
            socket.read_exact(&mut status).await.ok()?;
            (&status == b"HTTP/1.1 200").then_some(socket)
        });
        held.push(served.await);
    }
    let mut third = TcpStream::connect(server.address()).await.unwrap();
    assert_eq!(read_response(&mut third).await.status, 503);
    drop(held);
    server.close().await;
}

/// Full listings resume at the right position when configs are deleted concurrently.
#[tokio::test(flavor = "multi_thread")]
async fn exports_miss_no_config_while_others_are_deleted() {
    let server = Arc::new(TestServer::start_ready(&[]).await);
    let target = "/nacos/v1/cs/configs";
    let publish = |name: String| {
        let server = Arc::clone(&server);
        async move {
            let response = server
                .post(target, &format!("dataId={name}&group=g&content=c"))
                .await;
            assert_eq!(response.status, 200, "{}", response.body);
        }
    };
    for start in (0..1_500).step_by(50) {
        let some = (start..start + 50).map(|id| publish(format!("{}-{id}-", ["gone", "kept"][id % 2])));
        futures_util::future::join_all(some).await;
    }
    let deletions = {
        let server = Arc::clone(&server);
        tokio::spawn(async move {
            for id in (0..1_500).step_by(2) {
                let target = format!("{target}?dataId=gone-{id}-&group=g");
                assert_eq!(server.delete(&target).await.body, "true");
            }
        })
    };
    while !deletions.is_finished() {
        for target in [
            "/nacos/v1/cs/configs?export=true&tenant=&group=&appName=&ids=",
            "/nacos/v3/admin/cs/config/names",
        ] {
            let all = server.get(target).await.assert_ok();
            let missed: Vec<_> = (1..1_500)
                .step_by(2)
                .filter(|id| !all.body.contains(&format!("kept-{id}-")))
                .collect();
            assert_eq!(missed, [0; 0], "{target}");
        }
    }
    deletions.await.expect("all are deleted");
}

/// Many HTTP libraries repeat the parameter for each element of a list.
#[tokio::test(flavor = "multi_thread")]
async fn lists_may_be_sent_as_repeated_parameters() {
    let server = TestServer::start_ready(&[]).await;
    for name in ["a", "b", "c"] {
        let form = format!("dataId={name}&group=g&content=c&config_tags=x&config_tags=y");
        assert_eq!(server.post(CONFIGS_PATH, &form).await.body, "true");
    }
    let shown = server
        .get("/nacos/v1/cs/configs?show=all&dataId=a&group=g")
        .await
        .body;
    assert!(shown.contains(r#""configTags":"x,y""#), "{shown}");
    let list = "/nacos/v1/cs/configs?search=accurate&dataId=&group=&pageNo=1&pageSize=9";
    let listed = server.get(list).await.json();
    let ids: Vec<_> = listed["pageItems"].as_array().expect("a list").iter().collect();
    let ids: Vec<_> = ids
        .iter()
        .take(2)
        .map(|item| format!("ids={}", item["id"].as_str().expect("an id")))
        .collect();
    let target = format!("{CONFIGS_PATH}?delType=ids&{}", ids.join("&"));
    assert_eq!(server.delete(&target).await.status, 200);
    let left = server.get(list).await.json();
    assert_eq!(left["totalCount"], 1);
    server.close().await;
}

/// Backup and copy tools request a single page of arbitrary size. A truncated response would lose the rest.
#[tokio::test(flavor = "multi_thread")]
async fn requested_page_size_is_honored() {
    const CONFIG_COUNT: usize = 1_001;
    let server = Arc::new(TestServer::start_open().await);
    let make = |id: usize| {
        let server = Arc::clone(&server);
        async move {
            // The total content is too large for a response that is sent in one piece.
            let form = format!("dataId=d{id}&group=g&content={}", "x".repeat(1_200));
            assert_eq!(server.post(CONFIGS_PATH, &form).await.body, "true");
            let form = format!("serviceName=s{id}&groupName=g&ip=10.0.0.1&port=1");
            assert_eq!(server.post("/nacos/v1/ns/instance", &form).await.body, "ok");
        }
    };
    for first in (0..CONFIG_COUNT).step_by(50) {
        let some = (first..CONFIG_COUNT.min(first + 50)).map(make);
        futures_util::future::join_all(some).await;
    }
    let services = "v1/ns/catalog/services?pageNo=1&pageSize=1000000";
    for (target, list) in [
        (
            "v1/cs/configs?search=accurate&dataId=&group=&pageNo=1&pageSize=10000",
            "/pageItems",
        ),
        (
            "v1/cs/configs?search=blur&dataId=d*&group=&pageNo=1&pageSize=10000",
            "/pageItems",
        ),
        (
            "v2/cs/config/searchDetail?dataId=&group=&config_detail=x&pageNo=1&pageSize=10000",
            "/pageItems",
        ),
        ("v1/cs/history/configs?tenant=", ""),
        ("v2/cs/history/configs?namespaceId=", "/data"),
        ("v3/admin/cs/history/configs?namespaceId=", "/data"),
        ("v3/admin/cs/config/list?pageSize=10000", "/data/pageItems"),
        (
            "v3/console/cs/config/searchDetail?pageSize=10000",
            "/data/pageItems",
        ),
        ("v3/console/rnacos/configs?pageSize=10000", "/data/pageItems"),
        (&format!("{services}&withInstances=false"), "/serviceList"),
        (&format!("{services}&withInstances=true"), ""),
        ("v3/admin/ns/service/list?pageSize=10000", "/data/pageItems"),
        (
            "v3/console/ns/service/list?pageSize=10000&withInstances=true",
            "/data/pageItems",
        ),
        ("v3/console/rnacos/services?pageSize=10000", "/data/pageItems"),
    ] {
        let response = server.get(&format!("/nacos/{target}")).await;
        let reported = response.json();
        let items = reported.pointer(list).and_then(|items| items.as_array());
        assert_eq!(items.map(Vec::len), Some(CONFIG_COUNT), "{target}");
        let has_length = response.header("content-length").is_some();
        assert_eq!(has_length, response.body.len() <= 1 << 20, "{target}");
    }
    Arc::into_inner(server).expect("no request is left").close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn metric_names_match_nacos_dashboard() {
    let server = TestServer::start_ready(&[]).await;
    let page = server.get("/nacos/actuator/prometheus").await.body;
    for series in [
        r#"nacos_monitor{module="config",name="longConnection"}"#,
        r#"nacos_monitor{module="core",name="longConnection"}"#,
        r#"nacos_monitor{module="naming",name="pushPendingTaskCount"}"#,
        r#"nacos_config_subscriber{module="config",version="v1"}"#,
        r#"nacos_config_subscriber{module="config",version="v2"}"#,
        "system_cpu_usage",
        "system_load_average_1m",
    ] {
        let found = page
            .lines()
            .find_map(|line| line.strip_prefix(series)?.trim().parse::<f64>().ok());
        assert!(found.is_some_and(|value| value >= 0.0), "{series}: {found:?}");
    }
    server.close().await;
}
