//! A command with a mistyped namespace, group, profile or server fails or warns.

use super::auth_server::{PASSWORD, TestServer};

#[test]
fn mistyped_or_empty_namespace_is_not_written() {
    let server = TestServer::start();
    server.run("role add dev nacos").assert_exit(0, "");
    server
        .run("permission grant dev Production:*:* r")
        .assert_exit(0, "not its ID; use prod");
    server
        .run("config put a one -n prdo")
        .assert_exit(1, "did you mean prod?");
    server
        .run("config ls -n prdo")
        .assert_exit(0, "did you mean prod?");
    server.run_ok("config put a one -n prdo --force-namespace");
    server.run_ok("config put b one -n prdo");
    server.run_ok("config put a one -n prod2");

    server
        .run("config put a one --namespace=")
        .assert_exit(1, "the namespace ID is empty");
    server.run("mcp rm shop --release=").assert_exit(2, "--release");
}

#[test]
fn error_hints_list_only_readable_groups() {
    let server = TestServer::start();
    server.run_ok("config put gateway one -n prod -g payments");
    server.run_ok("service register gateway 10.0.0.7:80 -n prod -g core");
    server
        .run("config get gateway -n prod")
        .assert_exit(1, "use -g payments");
    server
        .run("service get gateway -n prod")
        .assert_exit(1, "use -g core");
    server
        .run("config put other one -n prod -g paymnets")
        .assert_exit(0, "did you mean payments?");
    server
        .run("service register gateway 10.0.0.8:80 -n prod -g cor")
        .assert_exit(0, "did you mean core?");
    server
        .run("config ls absent -n prod")
        .assert_exit(0, "no matching configs found");
    let token = server.add_user("ann", "prod:DEFAULT_GROUP:*", "rw");
    for command in [
        "config get gateway",
        "service get gateway",
        "config put gateway one",
    ] {
        let hints = server.run(&format!("{command} -n prod --token {token}")).stderr;
        assert!(!hints.contains("payments") && !hints.contains("core"), "{hints}");
    }
}

#[test]
fn invalid_profile_does_not_write_to_another_server() {
    let server = TestServer::start();
    let put = |lines: &str| {
        server.write(
            ".config/rnacos/p.env",
            &format!("RNACOS_USER=nacos\nRNACOS_PASSWORD={PASSWORD}\n{lines}"),
        );
        server.run("config put a one --profile p")
    };
    let url = format!("RNACOS_URL={}\n", server.url());
    put("RNACOS_ULR=http://prod:8848").assert_exit(1, "did you mean RNACOS_URL?");
    put(&format!("{url}RNACOS_PROTECTED=True")).assert_exit(1, "confirmation requires a terminal");
    put(&format!("{url}RNACOS_PROTECTED=ture")).assert_exit(1, "invalid RNACOS_PROTECTED");
    put(&format!("{url}RNACOS_PROTECT=true")).assert_exit(1, "did you mean RNACOS_PROTECTED?");
    put(&format!("{url}RNACOS_NAMESPACE=prod")).assert_exit(0, "");
    server
        .run("config get a")
        .assert_exit(1, "DEFAULT_GROUP/a not found");
    assert_eq!(server.run_ok("config get a --profile p"), "value: 1");
    server
        .run("config get a --profile p -n public")
        .assert_exit(1, "DEFAULT_GROUP/a not found");
}

#[test]
fn server_selectors_are_never_silently_ignored() {
    let (server, other) = (TestServer::start(), TestServer::start());
    let (url, port) = (other.url(), other.node.http_address().port());
    server
        .run_without_settings("config put a one --data-dir db")
        .assert_exit(0, "");
    assert_eq!(server.run_ok("config get a"), "value: 1");
    server
        .run_without_settings("config put a one --data-dir absent")
        .assert_exit(1, "no node is running");
    server
        .run_without_settings(&format!("config put a one --data-dir db --http-port {port}"))
        .assert_exit(1, "uses HTTP port");
    server
        .run_without_settings(&format!("RNACOS_URL={url} config put a one --data-dir db"))
        .assert_exit(1, "does not match the local node");
    other
        .run("config get a")
        .assert_exit(1, "DEFAULT_GROUP/a not found");
    server
        .run(&format!("RNACOS_URL={url} config ls"))
        .assert_exit(1, "does not match the local node");
    server
        .run(&format!("RNACOS_ULR={url} config ls"))
        .assert_exit(0, "did you mean RNACOS_URL?");
    server
        .run(&format!("RNACOS_URL={url} user list"))
        .assert_exit(0, "RNACOS_URL is ignored");
    for command in ["user lock nacos", "cluster remove 1"] {
        server
            .run_without_settings(&format!("RNACOS_DATA_DIR=db RNACOS_URL={url} {command}"))
            .assert_exit(1, "would use the local node");
    }

    server.write(".config/rnacos/p.env", &format!("RNACOS_URL={}\n", server.url()));
    server
        .run_without_settings(&format!("RNACOS_URL={url} config put b one --profile p"))
        .assert_exit(1, "name different servers");
    server.write("stage.env", &format!("RNACOS_DATA_DIR=db\nRNACOS_URL={url}\n"));
    server
        .run_without_settings("-e stage.env config put b one")
        .assert_exit(1, "RNACOS_URL has no effect in stage.env");
    server
        .run("RNACOS_PROTECTED=true config put b one")
        .assert_exit(1, "confirmation requires a terminal");
    server
        .run_without_settings(&format!("RNACOS_URL={url} cluster status --data-dir db"))
        .assert_exit(0, "RNACOS_URL is ignored");
}

#[test]
fn login_errors_name_required_settings() {
    let server = TestServer::start();
    let list = |more: &str| server.run_without_settings(&format!("webhook ls --url {}{more}", server.url()));
    list("").assert_exit(1, "rnacos: login required; set RNACOS_USER");
    list(" --user nacos --password wrong").assert_exit(1, "password");
    list(" --token wrong").assert_exit(1, "rnacos: the access token is invalid");
}

#[test]
fn change_of_a_webhook_keeps_the_rest_of_its_filter() {
    let server = TestServer::start_with("RNACOS_WEBHOOK_NETWORKS=127.0.0.0/8\n");
    server.run_ok("webhook add http://127.0.0.1:1/hook --name test --of-namespace prod");
    server.run_ok("webhook set 1 --kinds config");

    let hook = &server.run_json("webhook ls")[0];
    assert_eq!(hook["namespaceId"], "prod");
    assert_eq!(hook["kinds"][0], "config");
}
