//! Routes that take the address of an instance or a client accept every equivalent IP notation. URLs that the
//! server generates keep the path prefix of a reverse proxy.

use support::test_server::{OPEN_TO_OTHER_MACHINES, TestServer};

const IPV6_LONG_FORM: &str = "%5Bfd00:0:0:0:0:0:0:A%5D";

/// Routes whose `ip` parameter does not identify an instance. They look up config listeners, or the node that is
/// responsible for a client.
const NON_INSTANCE_ROUTES: [&str; 4] = ["/cs/", "/distro", "/publisher/list", "/core/"];

#[tokio::test]
async fn routes_find_instance_by_any_address_notation() {
    let server = TestServer::start_ready(&[]).await;
    let api = server.get("/openapi.json").await.json();
    let ask = async |verb: &str, target: &str| server.request(&verb.to_uppercase(), target).await;
    let mut count = 0;
    for (path, verbs) in api["paths"].as_object().expect("paths") {
        for (verb, route) in verbs.as_object().expect("methods") {
            let takes_ip = route["parameters"]
                .as_array()
                .expect("a list")
                .iter()
                .any(|it| it["name"] == "ip");
            if !takes_ip || NON_INSTANCE_ROUTES.iter().any(|part| path.contains(part)) {
                continue;
            }
            for ephemeral in [true, false] {
                count += 1;
                let instance = format!("serviceName=s{count}&port=80&ephemeral={ephemeral}");
                ask("POST", &format!("/v1/ns/instance?{instance}&ip={IPV6_LONG_FORM}")).await;
                let response = ask(verb, &format!("{path}?{instance}&ip=fd00::a")).await;
                assert_eq!(response.status, 200, "{verb} {path}: {response:?}");
                let left = server.get(&format!("/v1/ns/instance/list?{instance}")).await.body;
                assert_eq!(left.contains("fd00"), verb != "delete", "{verb} {path}: {left}");
            }
        }
    }
    assert!(count >= 14, "{count}");
    server.close().await;
}

#[tokio::test]
async fn beta_version_matches_client_in_any_address_notation() {
    let server = TestServer::start_ready(&[OPEN_TO_OTHER_MACHINES]).await;
    let config = "/v1/cs/configs?dataId=a&group=g";
    server.post(config, "content=formal").await;
    for ips in ["fd00:0:0:0:0:0:0:a", "[FD00::A]"] {
        let publish = server.request("POST", &format!("{config}&content=beta"));
        assert_eq!(publish.header("betaIps", ips).await.body, "true");
        for (ip, content) in [("fd00::a", "beta"), ("fd00::b", "formal")] {
            let read = server.get(config).header("x-real-ip", ip);
            assert_eq!(read.await.body, content, "{ips} {ip}");
        }
    }
    server.close().await;
}

#[tokio::test]
async fn console_urls_keep_proxy_prefix() {
    let server = TestServer::start_ready(&[]).await;
    let response = server.get("/nacos?a=1").await;
    assert_eq!(
        (response.status, response.header("location")),
        (302, Some("nacos/?a=1"))
    );
    assert_eq!(server.get("/nacos/").await.status, 200);
    server.close().await;
}
