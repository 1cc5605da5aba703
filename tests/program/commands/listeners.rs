//! `config listeners` shows users and services to those who may see them.

use std::io::Write as _;
use std::net::TcpStream;

use serde_json::{Value, json};

use super::auth_server::TestServer;
use crate::raw_grpc::RawClient;
use support::ports::next_free_port;
use support::wait::wait_until_blocking;

/// Opens a long poll for `prod/g/a`, which lasts until the socket is dropped.
fn start_long_poll(server: &TestServer, token: &str) -> TcpStream {
    let md5 = server.run_json("config get prod/g/a")["md5"].take();
    let form = format!(
        "Listening-Configs=a%02g%02{}%02prod%01",
        md5.as_str().expect("an MD5")
    );
    let request = format!(
        "POST /nacos/v1/cs/configs/listener?accessToken={token} HTTP/1.1\r\nHost: localhost\r\n\
         Long-Pulling-Timeout: 120000\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Content-Length: {}\r\n\r\n{form}",
        form.len()
    );
    let mut socket = TcpStream::connect(server.node.http_address()).expect("a connection");
    socket.write_all(request.as_bytes()).expect("it is sent");
    socket
}

fn only_listener(server: &TestServer, token: &str) -> Value {
    wait_until_blocking("a listener", || {
        let mut listeners = server.run_json(&format!("config listeners prod/g/a --token {token}"));
        listeners["clients"].get_mut(0).map(Value::take)
    })
}

#[test]
fn user_and_service_depend_on_permissions_of_caller() {
    let server = TestServer::start_with("RNACOS_ENABLE_OPEN_API_AUTH=true\n");
    server.run_ok("config put prod/g/a one");
    let application = server.add_user("shop-app", "prod:*:*", "r");
    let config_reader = server.add_user("ann", "prod:g:config/*", "r");
    let config_writer = server.add_user("bob", "prod:g:config/*", "rw");
    let _poll = start_long_poll(&server, &application);

    for (token, user, services) in [
        (&server.token, "shop-app", json!(["prod/DEFAULT_GROUP/shop"])),
        (&application, "", json!(["prod/DEFAULT_GROUP/shop"])),
        (&config_writer, "shop-app", json!([])),
        (&config_reader, "", json!([])),
    ] {
        // The registration is repeated, because it expires without heartbeats.
        server.send_admin_request(
            "POST",
            "/v1/ns/instance?namespaceId=prod&serviceName=shop&ip=127.0.0.1&port=80",
        );
        let listener = only_listener(&server, token);
        assert_eq!(
            (&listener["user"], &listener["services"]),
            (&json!(user), &services)
        );
    }
    let table = server.run_ok("config listeners prod/g/a");
    assert!(
        table.contains("USER      SERVICE\n") && table.contains("shop-app  shop\n"),
        "{table}"
    );
}

#[test]
fn grpc_listener_has_service_of_its_process() {
    let port = next_free_port();
    let server = TestServer::start_with(&format!("RNACOS_GRPC_PORT={port}\n"));
    server.run_ok("config put prod/g/a one");
    server.run_ok("service register other 127.0.0.1:81 -n prod");

    let mut client = RawClient::register(port);
    let config = json!({"tenant": "prod", "group": "g", "dataId": "a", "md5": ""});
    assert!(client.call(
        "ConfigBatchListenRequest",
        &json!({"listen": true, "configListenContexts": [config]})
    ));
    let registration = json!({"namespace": "prod", "groupName": "g", "serviceName": "shop", "type": "registerInstance",
        "instance": {"ip": "10.0.0.1", "port": 80}});
    assert!(client.call("InstanceRequest", &registration));

    let listener = only_listener(&server, &server.token);
    assert_eq!(
        (&listener["user"], &listener["services"]),
        (&json!(""), &json!(["prod/g/shop"]))
    );
}
