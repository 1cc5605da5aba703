//! The report of an import always appears, counts what happened, and names what will not work after the switch.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};

use super::auth_server::{PASSWORD, TestServer};
use domain::model::Md5;

const INSERT_CONFIG: &str = "INSERT INTO config_info (data_id, group_id, tenant_id, content, md5) VALUES";

#[test]
fn invalid_namespace_does_not_suppress_the_report() {
    let server = TestServer::start();
    let dump = format!("{INSERT_CONFIG} ('a', 'g', 'prod', 'x', NULL), ('a', 'g', 'shop.dev', 'x', NULL);");
    server.write("nacos.sql", &dump);
    let report = server.run("import sql nacos.sql").assert_exit(1, "");
    for part in [
        "+ config prod/g/a",
        "! config shop.dev/g/a",
        "RNACOS_PARAM_CHECK=false",
        "missing or differ (1 of 2): shop.dev/g/a",
    ] {
        assert!(report.contains(part), "{part}: {report}");
    }
}

#[test]
fn names_of_an_older_nacos_are_reported_unless_the_check_is_off() {
    let old = TestServer::start_with("RNACOS_PARAM_CHECK=false");
    for names in [
        "serviceName=%E8%AE%A2%E5%8D%95",
        "serviceName=pay&namespaceId=shop.dev",
    ] {
        old.send_admin_request("POST", &format!("/v1/ns/instance?{names}&ip=10.0.0.1&port=80"));
    }
    let remote = format!("{} --remote-user nacos --remote-password {PASSWORD}", old.url());
    let preview = format!("import nacos {remote} --dry-run");

    let report = TestServer::start().run_ok(&preview);
    for part in [
        "RNACOS_PARAM_CHECK=false",
        "service public/DEFAULT_GROUP/订单",
        "namespace shop.dev",
    ] {
        assert!(report.contains(part), "{part}: {report}");
    }
    let report = TestServer::start_with("RNACOS_PARAM_CHECK=false").run_ok(&preview);
    assert!(!report.contains("RNACOS_PARAM_CHECK"), "{report}");
}

#[test]
fn dump_of_another_database_is_rejected_with_advice() {
    let server = TestServer::start();
    let row = |content: &str| {
        let md5 = Md5::of(content.as_bytes());
        format!("{INSERT_CONFIG} ('a', 'g', '', '{content}', '{md5}');")
    };
    for dump in [
        row(r"phone=^1\d+$"),
        row("dir=D:\\app\r\nmore=1"),
        format!(
            "--\n-- PostgreSQL database dump\n--\n\\restrict key\n{}",
            row("x")
        ),
        format!("SET standard_conforming_strings = on;\n{}", row("x")),
        r#"DROP TABLE IF EXISTS "public"."config_info";"#.to_owned(),
    ] {
        server.write("nacos.sql", &dump);
        server
            .run("import sql nacos.sql")
            .assert_exit(1, "`rnacos import nacos URL`");
    }
    server.run("config get a -g g").assert_exit(1, "not found");
}

#[test]
fn outdated_md5_column_is_a_warning() {
    let server = TestServer::start();
    let md5 = Md5::of(b"a\nb");
    let dump =
        format!(r"{INSERT_CONFIG} ('same', 'g', '', 'a\nb', '{md5}'), ('edited', 'g', '', 'a\nc', '{md5}');");
    server.write("nacos.sql", &dump);
    let report = server.run_json("import sql nacos.sql");
    assert_eq!(report["notices"][0]["topic"], "outdatedMd5s");
    assert_eq!(
        report["notices"][0]["names"],
        serde_json::json!(["public/g/edited"])
    );
}

#[test]
fn accounts_in_several_batches_are_counted_in_a_dry_run_and_an_import() {
    let server = TestServer::start();
    // A hash with the lowest cost, of no known password.
    let hash = "$2a$04$0123456789abcdefghijkeabcdefghijklmnopqrstuvwxyzABCDe";
    let mut dump = format!("{INSERT_CONFIG} ('a', 'g', '', 'x', NULL);\n");
    for number in 0..60 {
        dump.push_str(&format!(
            "INSERT INTO users (username, password) VALUES ('app{number}', '{hash}');\n\
             INSERT INTO roles (username, role) VALUES ('app{number}', 'team{}');\n",
            number % 2
        ));
    }
    dump.push_str("INSERT INTO permissions (role, resource, action) VALUES ('team0', ':*:*', 'r'), ('team1', ':*:*', 'w');");
    server.write("nacos.sql", &dump);
    for command in ["import sql nacos.sql --dry-run", "import sql nacos.sql"] {
        assert_eq!(server.run_json(command)["counts"]["created"], 123, "{command}");
    }
}

/// Relays a connection, but closes it instead of relaying the response to a request that imports a config.
fn relay_without_import_response(mut client: TcpStream, address: &str) {
    let mut server = TcpStream::connect(address).expect("a connection");
    let is_importing = std::sync::atomic::AtomicBool::new(false);
    let mut from_client = client.try_clone().expect("a socket");
    let mut to_server = server.try_clone().expect("a socket");
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut buffer = [0; 4_096];
            while let Ok(length @ 1..) = from_client.read(&mut buffer) {
                if String::from_utf8_lossy(&buffer[..length]).contains(r#""item":"config""#) {
                    is_importing.store(true, std::sync::atomic::Ordering::SeqCst);
                }
                to_server.write_all(&buffer[..length]).expect("the server reads");
            }
            to_server.shutdown(Shutdown::Both).expect("an open socket");
        });
        let mut buffer = [0; 4_096];
        while let Ok(length @ 1..) = server.read(&mut buffer) {
            if is_importing.load(std::sync::atomic::Ordering::SeqCst) {
                client.shutdown(Shutdown::Both).expect("an open socket");
                return;
            }
            client.write_all(&buffer[..length]).expect("the command reads");
        }
    });
}

#[test]
fn lost_response_is_reported_as_unknown_and_not_as_unchanged() {
    let server = TestServer::start();
    server.write(
        "nacos.sql",
        &format!("{INSERT_CONFIG} ('a', 'g', '', 'x', NULL);"),
    );
    let relay = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", relay.local_addr().expect("an address"));
    let address = server.node.http_address().to_string();
    std::thread::spawn(move || {
        for client in relay.incoming().flatten() {
            let address = address.clone();
            std::thread::spawn(move || relay_without_import_response(client, &address));
        }
    });

    let import = format!("import sql nacos.sql --url {url} --user nacos --password {PASSWORD}");
    let report = server.run_without_settings(&import).assert_exit(1, "");
    assert!(
        report.contains("- config public/g/a: the write was not confirmed"),
        "{report}"
    );
    assert!(!report.contains("unchanged"), "{report}");
    assert_eq!(server.run_ok("config get a -g g"), "x");
}

#[test]
fn unknown_type_in_the_metadata_is_rejected() {
    let server = TestServer::start();
    let metadata = "metadata:\n- dataId: a\n  group: g\n  type: ymal\n";
    server.write("tree/g/a", "a: 1");
    server.write("tree/.metadata.yml", metadata);
    let zip = support::http::build_zip(&[(".metadata.yml", metadata.as_bytes()), ("g/a", b"a: 1")]);
    std::fs::write(server.directory.path().join("some.zip"), zip).expect("a file");
    for command in ["config push tree --yes", "import zip some.zip"] {
        server.run(command).assert_exit(1, r#"unknown type "ymal""#);
    }
}

#[test]
fn metadata_entry_without_a_file_causes_a_warning() {
    let server = TestServer::start();
    let metadata = "metadata:\n- {group: Shop, dataId: db, type: yaml}\n- {group: shop, dataId: app}\n\
                    - {group: pay, dataId: other}\n";
    server.write("tree/.metadata.yml", metadata);
    server.write("tree/shop/db", "a: 1");
    server.write("tree/shop/app", "a: 1");
    for (command, code) in [("config diff tree", 1), ("config push tree --yes", 0)] {
        let outcome = server.run(&format!("{command} --exclude other"));
        assert_eq!(
            outcome.stderr.matches("matches no file").count(),
            1,
            "{outcome:?}"
        );
        outcome.assert_exit(code, "the entry for Shop/db matches no file");
    }
}
