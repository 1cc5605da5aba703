//! Replacing a Nacos container: SQL dumps, initial data, Nacos settings, and the files of an existing project.

use std::fs;

use support::accounts::cheap_hash;
use tempfile::TempDir;

use super::auth_server::TestServer;
use crate::imported_administrators::can_log_in;
use support::ports;
use support::process::{
    Node, operator_command, rnacos_command, run_and_capture_output, run_with_stdin, write_file,
};

const DUMP: &str = "INSERT INTO config_info (data_id, group_id, content) VALUES ('a', 'g', 'dumped');\n";

#[test]
fn initial_data_is_imported_completely_and_only_once() {
    let (home, port) = (TempDir::new().unwrap(), ports::next_free_port());
    let command = || {
        let mut command = rnacos_command(home.path());
        command.env("BASE_DIR", home.path()).envs([
            ("RNACOS_NACOS_COMPAT", "true"),
            ("RNACOS_REQUIRE_VOLUME", "false"),
            ("RNACOS_INIT_DATA", "dump.sql"),
            ("RNACOS_SDK_HOST", "127.0.0.1"),
            ("RNACOS_GRPC_PORT", "0"),
            ("NACOS_AUTH_ENABLE", "false"),
            ("NACOS_CONSOLE_PORT", "0"),
            ("NACOS_APPLICATION_PORT", &port.to_string()),
            ("SERVER_SERVLET_CONTEXTPATH", "/registry"),
        ]);
        command
    };
    let write_dump = |rest: &str| fs::write(home.path().join("dump.sql"), format!("{DUMP}{rest}")).unwrap();
    for (rest, reason) in [
        ("DELETE FROM", "line 2"),
        (&*DUMP.replace("'a'", "'a*b'"), "was not imported"),
    ] {
        write_dump(rest);
        let failed = run_and_capture_output(&mut command());
        assert!(
            !failed.status.success() && String::from_utf8_lossy(&failed.stderr).contains(reason),
            "{failed:?}"
        );
    }
    write_dump(&format!(
        "INSERT users (username, password) VALUES ('ann', '{}'); INSERT roles (username, role) VALUES ('ann', 'ROLE_ADMIN');",
        cheap_hash("old-password").expose()
    ));
    for content in ["dumped", "edited"] {
        let node = Node::start_with_command(command(), port, &home.path().join("log"));
        node.wait_until_ready();
        assert_eq!(
            node.send_request("GET", "/registry/v1/cs/configs?dataId=a&group=g")
                .body,
            content
        );
        assert_eq!(
            node.send_request("GET", "/registry").header("location"),
            Some("registry/")
        );
        for (method, path, status) in [
            ("POST", "/v1/cs/configs?dataId=a&group=g&content=edited", 200),
            ("POST", "/v1/auth/login?username=ann&password=old-password", 200),
            ("GET", "/v1/console/namespaces", 200),
            ("GET", "/v3/admin/core/namespace/list", 403),
            ("GET", "/v3/console/core/namespace/list", 403),
            ("POST", "/v1/auth/users?username=eve&password=new-password", 403),
        ] {
            assert_eq!(
                node.send_request(method, &format!("/registry{path}")).status,
                status,
                "{path}"
            );
        }
        node.stop();
    }
}

#[test]
fn publicly_known_password_replaces_no_other() {
    let server = TestServer::start();
    let import = |accounts: &[(&str, &str)]| {
        let mut dump = DUMP.to_owned();
        for (user, password) in accounts {
            let hash = cheap_hash(password);
            let values = format!("'{user}', '{}'", hash.expose());
            dump.push_str(&format!("INSERT users (username, password) VALUES ({values});"));
        }
        server.write("dump.sql", &dump);
        let result = server.run("import sql dump.sql --policy overwrite");
        assert_eq!(result.code, 0, "{}", result.stderr);
        result.stderr + &result.stdout
    };
    import(&[("ann", "own-password")]);
    import(&[("ann", "nacos")]);
    assert!(can_log_in(&server.node, "ann", "own-password"));
    assert!(import(&[("ann", "own-password"), ("demo", "nacos")]).contains("publicly known"));
}

#[test]
fn repeated_import_replaces_only_the_passwords_of_imports() {
    let server = TestServer::start();
    let import = |password: &str, flags: &str| {
        let hash = cheap_hash(password);
        let account = format!(
            "INSERT users (username, password) VALUES ('ann', '{}');",
            hash.expose()
        );
        server.write("dump.sql", &format!("{DUMP}{account}"));
        server.run_ok(&format!("import sql dump.sql --policy overwrite{flags}"));
        can_log_in(&server.node, "ann", password)
    };
    for password in ["first-password", "second-password", "third-password"] {
        assert!(import(password, ""), "{password}");
    }

    server.send_admin_request("PUT", "/v1/auth/users?username=ann&newPassword=local-password");
    assert!(!import("fourth-password", ""));
    assert!(import("fifth-password", " --ignore-base"));
    assert!(import("sixth-password", ""));
}

#[test]
fn standard_input_is_named_in_the_history() {
    let server = TestServer::start();
    server.write("dump.sql", DUMP);
    let dump = fs::File::open(server.directory.path().join("dump.sql")).unwrap();
    let mut command = operator_command(server.directory.path());
    let imported = run_with_stdin(command.args(["import", "sql", "-"]), dump.into());
    assert!(imported.status.success(), "{imported:?}");
    let history = server.run_ok("config history a --group g");
    assert!(history.contains("from standard input"), "{history}");
}

#[test]
fn commands_work_with_the_files_of_a_project() {
    let server = TestServer::start();
    server.write("dump.sql", &format!("{DUMP}DELETE FROM config_info LIMIT 1;"));
    server.run("import sql dump.sql").assert_exit(1, "line 2");
    server.run("config get a --group g").assert_exit(1, "not found");
    server.write("dump.sql", DUMP);
    server.run_ok("import sql dump.sql");
    server.write("flat/b", "pushed");
    server.run("config push flat --yes").assert_exit(1, "--group");
    server.run_ok("config push flat --group g --yes");
    assert_eq!(server.run_ok("config get b --group g").trim(), "pushed");

    let settings = fs::read_to_string(server.directory.path().join("env")).unwrap();
    server.write(".env", &format!("TAG: 1.2\n{settings}"));
    let read = || server.run_without_settings("config get a --group g");
    assert_eq!(read().assert_exit(0, "ignored").trim(), "dumped");
    assert_ne!(server.run_without_settings("--print-settings").code, 0);
    server.write(".env", &format!("{settings}\nRNACOS_HTTP_PORT: 1"));
    assert!(read().stderr.contains("expected KEY=VALUE"));
    server.write(".env", "RNACOS_CLUSTER_TOKEN=#text\nNACOS_AUTH_ENABLE=false");
    let printed = server.run_without_settings("--print-settings").stdout;
    assert!(
        printed.contains("# starts a comment") && !printed.contains("did you mean"),
        "{printed}"
    );
}

#[test]
fn print_settings_fails_with_the_error_of_the_server() {
    let home = TempDir::new().unwrap();
    let print_settings = |properties: &str| {
        write_file(home.path(), "conf/application.properties", properties);
        let mut command = rnacos_command(home.path());
        command.env("BASE_DIR", home.path()).envs([
            ("RNACOS_NACOS_COMPAT", "true"),
            ("RNACOS_REQUIRE_VOLUME", "false"),
            ("NACOS_AUTH_ENABLE", "false"),
        ]);
        run_and_capture_output(command.arg("--print-settings"))
    };

    let accepted = print_settings("server.port=8849\n");
    assert!(accepted.status.success(), "{accepted:?}");

    let refused = print_settings("server.port=8849\nlogs=C:\\users\n");
    let error = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(1), "{refused:?}");
    assert!(error.starts_with("rnacos: cannot read "), "{error}");
    assert!(error.contains("application.properties"), "{error}");
    assert!(String::from_utf8_lossy(&refused.stdout).contains("RNACOS_NACOS_COMPAT=true"));
}
