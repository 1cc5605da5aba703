//! Invalid requests to every route.
//!
//! Goal: the client gets an error in the format of the API that it uses, nothing is changed, and the server and the
//! connection remain usable.
//!
//! Method: the test iterates over the route table. It fails for a route without a row in `bad_input/cases.rs`, and for
//! a row without a route. It sends the cases of each row, and common ones for all routes (method, encoding, sizes,
//! types), over sockets. After each row it checks that the client-visible state is unchanged.

mod access;
mod ai;
mod cases;

mod console;
mod naming;
mod v3;

use std::collections::BTreeSet;

use rnacos_http::route_table::ROUTES;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

use self::cases::{RouteCases, TEST_CONTENT_BYTES_MAX, all_route_cases};
use support::http::{FORM_CONTENT_TYPE, HttpResponse, exchange};
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::with_timeout;

/// Error formats, by API version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ErrorFormat {
    /// A plain-text error, usually `caused: …;`.
    Text,
    /// A JSON error with `code`, `message` and `data`.
    Coded,
    /// A plain-text error with a conventional HTTP status code.
    Plain,
}

fn error_format(path: &str) -> ErrorFormat {
    match path {
        "/v1/raft/metrics" => ErrorFormat::Plain,
        path if path.starts_with("/v1/") || path.starts_with("/v2/core/loader/") => ErrorFormat::Text,
        path if path.starts_with("/v2/") || path.starts_with("/v3/") => ErrorFormat::Coded,
        _ => ErrorFormat::Plain,
    }
}

/// The timestamp of an instance list advances without a change.
fn without_list_timestamp(body: &str) -> String {
    match body.split_once("\"lastRefTime\":") {
        Some((before, after)) => [before, after.trim_start_matches(|it: char| it.is_ascii_digit())].concat(),
        None => body.to_owned(),
    }
}

/// Returns the stored state as clients see it, such as configs, namespaces and services.
async fn visible_state(server: &TestServer) -> Vec<String> {
    let kept = "dataId=kept&group=g";
    let configs = "/nacos/v1/cs/configs";
    let mut socket = TcpStream::connect(server.address()).await.expect("a connection");
    let mut seen = Vec::new();
    for target in [
        format!("{configs}?search=blur&dataId=*&group=*&pageNo=1&pageSize=500"),
        format!("{configs}?show=all&{kept}"),
        format!("{configs}?beta=true&{kept}"),
        format!("{configs}?tag=t1&{kept}"),
        format!("/nacos/v1/cs/history?search=accurate&{kept}"),
        format!("{configs}/listener?{kept}"),
        "/nacos/v1/console/namespaces".to_owned(),
        "/nacos/v1/ns/instance/list?serviceName=kept".to_owned(),
        "/nacos/v1/ns/service?serviceName=kept".to_owned(),
        "/nacos/v1/ns/service/list?pageNo=1&pageSize=100".to_owned(),
        "/nacos/v1/ns/operator/switches".to_owned(),
    ] {
        let response = exchange(&mut socket, &server.get(&target).encode()).await;
        assert_eq!(response.status, 200, "{target}: {response:?}");
        seen.push(without_list_timestamp(&response.body));
    }
    seen
}

async fn populated_server() -> (TestServer, Vec<String>) {
    let max = TEST_CONTENT_BYTES_MAX.to_string();
    let server = TestServer::start_ready(&[("RNACOS_CONFIG_MAX_CONTENT", &max), CONSOLE_AUTH_DISABLED]).await;
    let configs = "/nacos/v1/cs/configs";
    for form in [
        "dataId=kept&group=g&content=1&desc=d&config_tags=a,b",
        "dataId=kept&group=g&content=2&tag=t1",
        "dataId=kept&group=g&content=3&betaIps=10.9.9.9",
    ] {
        assert_eq!(server.post(configs, form).await.body, "true", "{form}");
    }
    let namespace = "customNamespaceId=kept&namespaceName=n";
    assert_eq!(
        server.post("/nacos/v1/console/namespaces", namespace).await.body,
        "true"
    );
    // The timeouts are long enough that the instance needs no heartbeats during the test.
    let instance = "serviceName=kept&ip=10.0.0.1&port=80&metadata=preserved.heart.beat.timeout=86400000,\
        preserved.ip.delete.timeout=86400000";
    let registered = server.post("/nacos/v1/ns/instance", instance).await;
    assert_eq!(registered.body, "ok");
    let before = visible_state(&server).await;
    (server, before)
}

/// Sends one request on a new connection. Afterwards the connection must be usable, or be closed properly.
async fn send(server: &TestServer, request: &[u8]) -> HttpResponse {
    let mut socket = TcpStream::connect(server.address()).await.expect("a connection");
    let response = exchange(&mut socket, request).await;
    if response.header("connection") == Some("close") {
        let mut rest = Vec::new();
        // A reset is acceptable: it happens if the client was still sending data that the server no longer reads.
        drop(with_timeout("the connection ends", socket.read_to_end(&mut rest)).await);
        assert!(rest.is_empty(), "something follows {response:?}");
    } else {
        let next = "GET /nacos/v1/console/health/liveness HTTP/1.1\r\nhost: localhost\r\n\r\n";
        let next = exchange(&mut socket, next.as_bytes()).await;
        assert_eq!(
            (next.status, next.body.as_str()),
            (200, "OK"),
            "after {response:?}"
        );
    }
    response
}

fn request_with_query(verb: &str, path: &str, input: &[u8]) -> Vec<u8> {
    let mut request = format!("{verb} /nacos{path}?").into_bytes();
    request.extend_from_slice(input);
    request.extend_from_slice(b" HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n");
    request
}

fn request_with_body(verb: &str, path: &str, kind: &str, body: &[u8]) -> Vec<u8> {
    let mut request = format!(
        "{verb} /nacos{path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: {kind}\r\ncontent-length: {}\r\n\r\n",
        body.len()
    )
    .into_bytes();
    request.extend_from_slice(body);
    request
}

/// Builds a request for each way to send parameters: in the query and, if the method has a body, as a form.
fn query_and_form_requests(verb: &str, path: &str, input: &[u8]) -> Vec<Vec<u8>> {
    let mut requests = Vec::new();
    // Longer queries would exceed the URL length limit, which another test covers.
    if input.len() < 40_000 {
        requests.push(request_with_query(verb, path, input));
    }
    if matches!(verb, "POST" | "PUT") {
        requests.push(request_with_body(verb, path, FORM_CONTENT_TYPE, input));
    }
    requests
}

fn assert_error_response(row: &RouteCases, input: &str, response: &HttpResponse, status: u16, text: &str) {
    let RouteCases { method, path, .. } = row;
    let shown = input.get(..120).unwrap_or(input);
    assert!(
        response.status == status && response.body.contains(text),
        "{method} {path} {shown:?}: {status} with {text:?} expected, got {response:?}"
    );
}

#[test]
fn every_route_has_bad_input_cases() {
    let routes: BTreeSet<_> = ROUTES
        .iter()
        .map(|route| (route.method.as_str(), route.path))
        .collect();
    let rows: Vec<_> = all_route_cases()
        .iter()
        .map(|row| (row.method, row.path))
        .collect();
    let unique: BTreeSet<_> = rows.iter().copied().collect();
    assert_eq!(rows.len(), unique.len(), "two rows for one route");
    assert_eq!(
        routes, unique,
        "routes on the left, rows of tests/server/bad_input/cases.rs on the right"
    );
    for row in self::all_route_cases() {
        assert!(
            !row.reads || !row.cases.is_empty(),
            "{} {} has no cases",
            row.method,
            row.path
        );
    }
}

#[tokio::test]
async fn invalid_parameters_are_reported_and_change_nothing() {
    let (server, before) = populated_server().await;
    for row in all_route_cases() {
        for case in &row.cases {
            for request in query_and_form_requests(row.method, row.path, case.input.as_bytes()) {
                let response = send(&server, &request).await;
                // Some errors from Nacos filters are plain text. In API v3 this applies to only one route.
                let is_v3 = row.path.starts_with("/v3/");
                let text = if is_v3 { case.text.trim_end() } else { &case.text };
                assert_error_response(&row, &case.input, &response, case.status, text);
                let is_text = !is_v3 && (case.text.ends_with("\r\n") || case.text.contains("exceed"));
                if error_format(row.path) == ErrorFormat::Coded
                    && !is_text
                    && !case.text.starts_with("caused: ")
                    && case.status >= 400
                {
                    let body = response.json();
                    assert!(
                        body["code"].is_number() && body["message"].is_string(),
                        "{response:?}"
                    );
                }
            }
        }
        assert_eq!(
            visible_state(&server).await,
            before,
            "{} {} changed something",
            row.method,
            row.path
        );
    }
    assert_no_panics_and_close(server).await;
}

#[tokio::test]
async fn malformed_requests_are_reported_and_change_nothing() {
    let (server, before) = populated_server().await;
    let many = "a&".repeat(10_001);
    let broken: [(&[u8], &str); 8] = [
        (b"dataId=%", "two hexadecimal digits"),
        (b"dataId=kept&group=g&content=%4", "two hexadecimal digits"),
        (b"dataId=kept&group=g&content=%zz", "two hexadecimal digits"),
        (b"%+1=kept", "two hexadecimal digits"),
        (b"dataId=%ff%fe", "not valid UTF-8"),
        (b"dataId=kept&group=g&%c3=1", "not valid UTF-8"),
        (b"dataId=kept&group=g&content=\xff\xfe", "not valid UTF-8"),
        (many.as_bytes(), "more than 10000 parameters"),
    ];
    for row in all_route_cases() {
        for (input, text) in &broken {
            for request in query_and_form_requests(row.method, row.path, input) {
                let response = send(&server, &request).await;
                let shown = String::from_utf8_lossy(input);
                let is_in_line = request
                    .windows(input.len() + 1)
                    .any(|part| part.ends_with(input) && part[0] == b'?');
                if is_in_line && !input.is_ascii() {
                    // Without a valid request line, hyper rejects the request before the server determines the route.
                    assert_eq!(
                        (response.status, response.header("connection")),
                        (400, Some("close"))
                    );
                } else {
                    assert_error_response(&row, &shown, &response, 400, text);
                    let coded = serde_json::from_str::<serde_json::Value>(&response.body)
                        .is_ok_and(|body| body["code"] == 20_002);
                    assert_eq!(
                        coded,
                        error_format(row.path) == ErrorFormat::Coded,
                        "{response:?}"
                    );
                }
            }
        }
        assert_eq!(
            visible_state(&server).await,
            before,
            "{} {} changed something",
            row.method,
            row.path
        );
    }
    assert_no_panics_and_close(server).await;
}

/// A body with another content type is not parsed as a form, so the first required parameter is missing.
#[tokio::test]
async fn other_content_types_are_not_parsed_as_forms() {
    let (server, before) = populated_server().await;
    let all = r#"{"dataId":"kept","group":"g","content":"changed","namespaceId":"new","namespaceName":"n"}"#;
    let form = "dataId=kept&group=g&content=changed&namespaceId=new&namespaceName=n&customNamespaceId=new";
    for row in all_route_cases()
        .iter()
        .filter(|row| row.reads && matches!(row.method, "POST" | "PUT"))
        // This route has no required parameter.
        .filter(|row| !row.path.ends_with("/smartReloadCluster"))
    {
        for (kind, body) in [
            ("application/json", all),
            ("application/json", form),
            ("multipart/form-data; boundary=x", "--x\r\n\r\n--x--\r\n"),
            ("text/plain", form),
            ("application/octet-stream", form),
            ("\u{7f}", form),
            (FORM_CONTENT_TYPE, all),
        ] {
            let request = request_with_body(row.method, row.path, kind, body.as_bytes());
            let response = send(&server, &request).await;
            assert!(
                (400..=500).contains(&response.status),
                "{} {} {kind}: {response:?}",
                row.method,
                row.path
            );
        }
        assert_eq!(
            visible_state(&server).await,
            before,
            "{} {} changed something",
            row.method,
            row.path
        );
    }
    assert_no_panics_and_close(server).await;
}

#[tokio::test]
async fn every_path_rejects_unsupported_methods() {
    let (server, before) = populated_server().await;
    let paths: BTreeSet<_> = ROUTES.iter().map(|route| route.path).collect();
    for path in paths {
        let known: Vec<_> = ROUTES
            .iter()
            .filter(|route| route.path == path)
            .map(|route| route.method.as_str())
            .collect();
        for method in [
            "GET", "POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "PROPFIND",
        ] {
            let known = match ROUTES
                .iter()
                .any(|route| route.path == path && route.accepts_any_method())
            {
                true => &["GET", "POST", "PUT", "DELETE", "PATCH"][..],
                false => &known,
            };
            // Health routes treat OPTIONS like GET.
            let is_probe = ["/health", "/liveness", "/readiness", "/health/server"]
                .iter()
                .any(|end| path.ends_with(end));
            if known.contains(&method) || (is_probe && method == "OPTIONS") {
                continue;
            }
            let response = send(
                &server,
                &request_with_query(method, path, b"dataId=kept&group=g&content=changed"),
            )
            .await;
            let allowed = response
                .header("allow")
                .expect("Allow")
                .split(", ")
                .collect::<BTreeSet<_>>();
            assert_eq!(allowed, known.iter().copied().collect(), "{method} {path}");
            if path.starts_with("/v1/ns/") {
                let text = format!("no such api:{method}:/nacos{path}");
                assert_eq!((response.status, &response.body), (501, &text));
                continue;
            }
            if path.starts_with("/v3/console/") {
                let text = format!("caused: Request method &#39;{method}&#39; is not supported;");
                assert_eq!((response.status, &response.body), (500, &text), "{method} {path}");
                continue;
            }
            if path.starts_with("/v3/") {
                assert_eq!(response.status, 405, "{method} {path}: {response:?}");
                continue;
            }
            let text = format!("caused: Request method &#39;{method}&#39; not supported;");
            match error_format(path) {
                ErrorFormat::Plain => assert_eq!(response.status, 405, "{method} {path}: {response:?}"),
                ErrorFormat::Text => {
                    assert_eq!((response.status, &response.body), (500, &text), "{method} {path}")
                }
                ErrorFormat::Coded => {
                    let body = format!(r#"{{"code":500,"message":"{text}","data":null}}"#);
                    assert_eq!((response.status, response.body), (500, body), "{method} {path}");
                }
            }
        }
    }
    assert_eq!(visible_state(&server).await, before);
    assert_no_panics_and_close(server).await;
}

#[tokio::test]
async fn every_route_rejects_oversized_requests() {
    let (server, before) = populated_server().await;
    for row in all_route_cases() {
        let RouteCases { method, path, .. } = row;
        let announced = format!(
            "{method} /nacos{path} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 33554433\r\n\r\ndataId="
        );
        let response = send(&server, announced.as_bytes()).await;
        assert_eq!(
            (response.status, response.header("connection")),
            (413, Some("close")),
            "{method} {path}"
        );
        let line = if matches!(method, "POST" | "PUT") {
            1_100_000
        } else {
            70_000
        };
        let response = send(
            &server,
            &request_with_query(method, path, "x".repeat(line).as_bytes()),
        )
        .await;
        assert_eq!(response.status, 414, "{method} {path}");
        let headers = format!(
            "{method} /nacos{path} HTTP/1.1\r\nhost: localhost\r\nx: {}\r\n\r\n",
            "y".repeat(17 << 10)
        );
        assert_eq!(
            send(&server, headers.as_bytes()).await.status,
            431,
            "{method} {path}"
        );
    }
    assert_eq!(visible_state(&server).await, before);
    assert_no_panics_and_close(server).await;
}

/// Error messages stay short, even if they quote a long parameter.
#[tokio::test]
async fn errors_truncate_echoed_input() {
    let (server, before) = populated_server().await;
    let large = "x".repeat(5_000);
    let names = [
        "serviceName",
        "ip",
        "port",
        "weight",
        "metadata",
        "beat",
        "instances",
        "consistencyType",
        "pageNo",
        "entry",
        "value",
        "protectThreshold",
        "selector",
        "healthChecker",
        "clientId",
        "count",
        "loaderFactor",
        "dataId",
        "tenant",
        "namespaceId",
        "casMd5",
        "type",
        "nid",
        "key",
    ];
    let rest =
        "serviceName=kept&ip=10.0.0.1&port=80&weight=1&metadata=a=b&dataId=kept&group=g&pageNo=1&pageSize=1";
    for row in all_route_cases()
        .iter()
        .filter(|row| row.reads && !row.path.contains("/cs/configs"))
    {
        for name in names {
            let input = format!("{name}={large}&{rest}");
            let response = send(
                &server,
                &request_with_query(row.method, row.path, input.as_bytes()),
            )
            .await;
            let is_short = response.status < 400 || response.body.len() < 4_096;
            assert!(
                is_short,
                "{} {} {name}: {} bytes",
                row.method,
                row.path,
                response.body.len()
            );
        }
    }
    drop(before);
    assert_no_panics_and_close(server).await;
}

/// Invalid values in headers that the server reads.
#[tokio::test]
async fn invalid_headers_are_reported() {
    let (server, before) = populated_server().await;
    let listener = "/v1/cs/configs/listener";
    let body = "Listening-Configs=a%02g%02%01";
    let with = |path: &str, header: &str, body: &str| {
        format!(
            "POST /nacos{path} HTTP/1.1\r\nhost: localhost\r\n{header}\r\ncontent-type: {FORM_CONTENT_TYPE}\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
    };
    let response = send(
        &server,
        with(listener, "Long-Pulling-Timeout: soon", body).as_bytes(),
    )
    .await;
    assert_eq!(
        (response.status, response.body.as_str()),
        (400, "caused: For input string: \"soon\";")
    );
    let publish = "dataId=kept&group=g&content=changed";
    let response = send(
        &server,
        with("/v1/cs/configs", "casMd5: nonsense", publish).as_bytes(),
    )
    .await;
    assert_eq!(response.status, 500, "{}", response.body);
    let long = format!("betaIps: {}", "1".repeat(1_025));
    let response = send(&server, with("/v1/cs/configs", &long, publish).as_bytes()).await;
    assert_eq!(response.status, 400);
    assert_eq!(visible_state(&server).await, before);
    assert_no_panics_and_close(server).await;
}

async fn assert_no_panics_and_close(server: TestServer) {
    let metrics = server.get("/metrics").await.body;
    assert!(
        metrics.contains("\nrnacos_http_panics_total 0\n"),
        "a handler panicked"
    );
    server.close().await;
}
