//! Passwords, password hashes and webhook secrets never appear in backups meant for sharing, and credentials in a URL
//! never appear in messages.

use std::fs;
use std::path::Path;

use support::ports;
use support::process::{Node, combined_output, operator_command, run_and_capture_output, run_with_input};
use support::wait::wait_until_blocking;
use tempfile::TempDir;

const PASSWORD: &str = "password-of-the-administrator";
const PASSWORD_IN_URL: &str = "password-in-the-url";
const WEBHOOK_TOKEN: &str = "token-of-the-chat";
const WEBHOOK_SECRET: &str = "whsec_c2VjcmV0LW9mLXRoZS13ZWJob29rLTEyMzQ1Njc4";

/// Starts a node that requires authentication, with its log in the file `log`.
fn start() -> (TempDir, Node) {
    let dir = TempDir::new().expect("a directory");
    let settings = format!(
        "RNACOS_GRPC_PORT=0\nRNACOS_INIT_ADMIN_PASSWORD={PASSWORD}\nRNACOS_WEBHOOK_NETWORKS=127.0.0.0/8\n"
    );
    let node = Node::start_with_settings(dir.path(), &settings).ready();
    node.admin_token(PASSWORD);
    (dir, node)
}

#[track_caller]
fn run(dir: &Path, arguments: &str) -> String {
    run_with_input(operator_command(dir).args(arguments.split(' ')), "").expect(arguments)
}

fn read_file_as_string(file: &Path) -> String {
    String::from_utf8_lossy(&fs::read(file).expect("a file")).into_owned()
}

#[test]
fn replica_cluster_leaks_no_secret() {
    let ((_main_folder, main), (dir, second)) = (start(), start());
    let dir = dir.path();
    let published = main.send_request(
        "POST",
        "/nacos/v1/cs/configs?dataId=a&group=DEFAULT_GROUP&content=1",
    );
    assert_eq!(published.body, "true");
    run(
        dir,
        &format!(
            "webhook add http://{}/{WEBHOOK_TOKEN} --secret {WEBHOOK_SECRET}",
            main.http_address()
        ),
    );
    // Send the request over HTTP, because the CLI would strip the credentials from the URL itself.
    let follow = format!(
        "/nacos/v3/console/rnacos/follow?url=http://nacos:{PASSWORD_IN_URL}@{}&readOnly=true&namespaces=public\
         &remoteUser=nacos&remotePassword={PASSWORD}&username=nacos&password={PASSWORD}",
        main.http_address()
    );
    assert_eq!(second.send_request("POST", &follow).status, 200);
    let again = format!(
        "follow rnacos http://nacos:{PASSWORD_IN_URL}@{} --namespaces public --remote-user nacos --remote-password {PASSWORD}",
        main.http_address()
    );
    let mut shown = run(dir, &again);
    wait_until_blocking("the config is copied", || {
        second
            .send_request("GET", "/nacos/v1/cs/configs?dataId=a&group=DEFAULT_GROUP")
            .body
            == "1"
    });
    shown += &run(dir, "follow status --json");
    shown += &run(dir, "config history a");
    shown += &read_file_as_string(&dir.join("log"));
    assert!(
        shown.contains(&format!("copied from http://{}", main.http_address()))
            && !shown.contains(PASSWORD_IN_URL),
        "{shown}"
    );

    let secrets = [PASSWORD, WEBHOOK_TOKEN, WEBHOOK_SECRET, "$2b$"];
    assert!(run(dir, "backup whole").contains("store it securely"));
    let whole = read_file_as_string(&dir.join("whole"));
    assert_eq!(secrets.map(|secret| whole.contains(secret)), [true; 4]);
    assert!(!whole.contains(PASSWORD_IN_URL));
    let login = format!("username=nacos&password={PASSWORD}");
    let download = second.send_request("GET", &format!("/nacos/v3/console/rnacos/backup?users=0&{login}"));
    let mut for_others = vec![download.body];
    for option in ["without-users", "without-secrets"] {
        let output = run(dir, &format!("backup {option} --{option}"));
        assert!(output.contains("passwords stored in configs"), "{output}");
        for_others.push(read_file_as_string(&dir.join(option)));
    }
    for backup in for_others {
        assert!(backup.contains("copied from"));
        assert_eq!(secrets.map(|secret| backup.contains(secret)), [false; 4]);
    }
}

#[test]
fn errors_and_help_do_not_echo_credentials() {
    let (dir, _node) = start();
    let nobody = format!("127.0.0.1:{}", ports::next_free_port());
    for url in [
        format!("http://ann:{PASSWORD_IN_URL}@{nobody}"),
        format!("ftp://ann:{PASSWORD_IN_URL}@{nobody}"),
    ] {
        for arguments in [
            format!("follow nacos {url}"),
            format!("follow nacos {}", url.replace("ann:", "ann:1/")),
            format!("import nacos {url}"),
            format!("import r-nacos {url}"),
            format!("import nacos http://{nobody} --remote-proxy {url}"),
            format!("export nacos {url}"),
            format!("config get a --url {url}"),
            format!("--http-proxy {url} --oidc-issuer {url} --ldap-url {url} --print-settings"),
        ] {
            let output = run_and_capture_output(operator_command(dir.path()).args(arguments.split(' ')));
            let printed = combined_output(&output);
            assert!(
                !output.status.success() && !printed.contains(PASSWORD_IN_URL),
                "{arguments}: {printed}"
            );
        }
        let help = run_and_capture_output(
            operator_command(dir.path())
                .env("RNACOS_URL", &url)
                .args(["config", "get", "--help"]),
        );
        let help = combined_output(&help);
        assert!(
            help.contains("RNACOS_URL") && !help.contains(PASSWORD_IN_URL),
            "{help}"
        );
    }
}
