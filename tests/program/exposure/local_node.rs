//! A node without a choice serves only its own machine.

use std::net::Ipv4Addr;

use super::site::{CONFIG, Site};
use support::grpc_client::{Client, encode_payload_frame};
use support::http::request;
use support::wait::block_on;

#[test]
fn first_start_listens_on_loopback_and_introduces_itself() {
    let site = Site::new("");
    site.edit_settings("RNACOS_SDK_HOST=127.0.0.1", "");
    let printed = site.run("--print-settings").expect("the settings");
    assert!(
        printed.contains("# RNACOS_SDK_HOST: 127.0.0.1 (default)"),
        "{printed}"
    );

    let log = site.start().wait_for_log(0, " serves: ").concat();
    for wanted in [
        "serving http=127.0.0.1:",
        "console:    http://127.0.0.1:",
        "setup link: http://127.0.0.1:",
        "only this machine",
        "RNACOS_ENABLE_OPEN_API_AUTH=true",
    ] {
        assert!(log.contains(wanted), "{wanted}: {log}");
    }
    for unwanted in ["leader", "role", "feature level"] {
        assert!(!log.contains(unwanted), "{unwanted}: {log}");
    }
}

#[test]
fn requests_from_proxies_and_web_pages_are_rejected() {
    let site = Site::new("RNACOS_HTTP_ALLOWED_HOSTS=site.example\nRNACOS_TRUSTED_PROXIES=127.0.0.1");
    let node = site.start();
    let publish = || request(node.http, "POST", &format!("{CONFIG}&content=a"));
    for foreign in [
        publish().host("site.example:8848"),
        publish().host("192.0.2.1"),
        publish().header("x-real-ip", "127.0.0.1"),
        publish().header("forwarded", "for=192.0.2.1"),
    ] {
        let response = foreign.send_blocking();
        assert!(
            response.status == 403 && response.body.contains("RNACOS_ENABLE_OPEN_API_AUTH"),
            "{response:?}"
        );
    }
    assert_eq!(node.send_request("GET", CONFIG).status, 404);
    publish().host(node.http).send_blocking().assert_ok();

    block_on(async {
        let mut client = Client::connect((Ipv4Addr::LOCALHOST, site.grpc).into()).await;
        for header in [("x-forwarded-for", "192.0.2.1"), ("host", "site.example")] {
            let check = encode_payload_frame("ServerCheckRequest", b"{}");
            assert_eq!(client.send_raw_with_headers(&[header], check).await.status(), "7");
        }
        client.server_check().await;
    });
}
