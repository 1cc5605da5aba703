//! Tests whether logins stay valid when passwords, token signing secrets and entire clusters are replaced.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use support::process::{Node, operator_command, run_with_input, write_settings};
use support::wait::wait_until_blocking;

const ADMIN_CREDENTIALS: &str = "username=nacos&password=Str0ng-and-long-1";

/// A config route that requires authentication.
const CONFIG_PATH: &str = "/nacos/v1/cs/configs?dataId=a&group=g";

/// A backup without the token signing secret, created at feature level 2.
const BACKUP_WITHOUT_SECRET: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/backups/level-2.backup"
);

/// Writes the settings of a server that requires authentication. Returns its HTTP port.
fn write_auth_settings(dir: &Path) -> u16 {
    let settings = "RNACOS_ENABLE_OPEN_API_AUTH=true\nRNACOS_INIT_ADMIN_PASSWORD=Str0ng-and-long-1\n";
    write_settings(dir, settings).0
}

/// Starts the server and waits for the first login.
fn start(dir: &Path, http: u16) -> Node {
    let node = Node::start(dir, "env", http).ready();
    node.admin_token("Str0ng-and-long-1");
    node
}

fn send_change_request(node: &Node, token: &str, method: &str, target: &str) {
    let response = node.send_request_with_token(token, method, &format!("/nacos{target}"));
    assert_eq!(response.status, 200, "{method} {target}: {}", response.body);
}

/// Creates a user who may read everything, and logs in.
fn create_reader_and_log_in(node: &Node, admin: &str) -> String {
    send_change_request(
        node,
        admin,
        "POST",
        "/v1/auth/users?username=shop&password=Long-enough-1",
    );
    send_change_request(node, admin, "POST", "/v1/auth/roles?role=readers&username=shop");
    send_change_request(
        node,
        admin,
        "POST",
        "/v1/auth/permissions?role=readers&resource=*:*:*&action=r",
    );
    node.try_log_in("username=shop&password=Long-enough-1")
        .expect("a login")
}

/// Whether the token is accepted. A valid token gets 404, because the config does not exist.
fn is_token_accepted(node: &Node, token: &str) -> bool {
    wait_until_blocking("the login is checked", || {
        let response = node.send_request_with_token(token, "GET", CONFIG_PATH);
        match response.status {
            404 => Some(true),
            403 => Some(false),
            // A restored cluster must generate its signing secret first.
            503 => None,
            status => panic!("{status}: {}", response.body),
        }
    })
}

/// Runs a command with the settings of the server, and returns its output.
fn run(dir: &Path, arguments: &[&str], input: &str) -> String {
    let done = run_with_input(operator_command(dir).args(arguments), input);
    done.unwrap_or_else(|reported| panic!("{arguments:?}: {reported}"))
}

#[test]
fn password_change_revokes_sessions_by_default() {
    let dir = TempDir::new().expect("a directory");
    let dir = dir.path();
    let http = write_auth_settings(dir);
    let node = start(dir, http);
    let admin = node.try_log_in(ADMIN_CREDENTIALS).expect("a login");
    let shop = create_reader_and_log_in(&node, &admin);

    // The password is changed in three ways: by another user, by the user themselves, and with the CLI.
    let [others, own] = ["/v1/auth/users", "/v3/auth/user"];
    send_change_request(
        &node,
        &admin,
        "PUT",
        &format!("{others}?username=shop&newPassword=Long-enough-2&keepTokens=true"),
    );
    assert!(is_token_accepted(&node, &shop));
    assert_eq!(node.try_log_in("username=shop&password=Long-enough-1"), None);
    send_change_request(
        &node,
        &shop,
        "PUT",
        &format!("{own}?username=shop&newPassword=Long-enough-3&keepTokens=true"),
    );
    assert!(is_token_accepted(&node, &shop));
    let command = [
        "user",
        "reset-password",
        "shop",
        "--password-stdin",
        "--keep-logins",
    ];
    // The password input has a byte order mark and CRLF, as when PowerShell pipes it.
    run(dir, &command, "\u{feff}Long-enough-4\r\n");
    let url = format!("http://shop:Long-enough-4@127.0.0.1:{http}");
    let reported = run(dir, &["config", "ls", "--url", &url], "");
    assert!(!reported.contains("Long-enough"), "{reported}");
    assert!(is_token_accepted(&node, &shop));
    let newest = node
        .try_log_in("username=shop&password=Long-enough-4")
        .expect("a login");
    assert!(is_token_accepted(&node, &newest));

    send_change_request(
        &node,
        &admin,
        "PUT",
        &format!("{others}?username=shop&newPassword=Long-enough-5"),
    );
    assert!(!is_token_accepted(&node, &shop) && !is_token_accepted(&node, &newest));

    let audit = node.send_request_with_token(
        &admin,
        "GET",
        "/nacos/v3/console/rnacos/audit?action=user.password",
    );
    let audit = audit.json();
    let rows = audit["data"]["items"].as_array().expect("rows").iter();
    let targets: Vec<_> = rows.map(|row| row["target"].as_str().expect("a name")).collect();
    let kept = "shop (logins stay valid)";
    assert_eq!(targets, ["shop", kept, kept, kept]);
    node.stop();
}

#[test]
fn running_applications_stay_logged_in_after_restore() {
    let dir = TempDir::new().expect("a directory");
    let dir = dir.path();
    let http = write_auth_settings(dir);
    let node = start(dir, http);
    let admin = node.try_log_in(ADMIN_CREDENTIALS).expect("a login");
    let shop = create_reader_and_log_in(&node, &admin);
    run(dir, &["backup", "all.backup"], "");
    run(dir, &["backup", "public.backup", "--without-secrets"], "");
    node.stop();

    fs::remove_dir_all(dir.join("db")).expect("it is there");
    let reported = run(dir, &["restore", "all.backup"], "");
    assert!(!reported.contains("log in"), "{reported}");
    let node = start(dir, http);
    assert!(is_token_accepted(&node, &shop));
    let url = format!("http://{}", node.http_address());
    run(
        dir,
        &[
            "config",
            "ls",
            "--url",
            &url,
            "--user",
            "nacos",
            "--password",
            "'Str0ng-and-long-1'",
        ],
        "",
    );
    // The restored cluster can revoke tokens that the original cluster issued.
    let admin = node.try_log_in(ADMIN_CREDENTIALS).expect("a login");
    send_change_request(
        &node,
        &admin,
        "PUT",
        "/v1/auth/users?username=shop&newPassword=Long-enough-2",
    );
    assert!(!is_token_accepted(&node, &shop));
    node.stop();

    fs::remove_dir_all(dir.join("db")).expect("it is there");
    let reported = run(dir, &["restore", "public.backup"], "");
    assert!(reported.contains("rnacos user reset-password NAME"), "{reported}");
    let node = Node::start(dir, "env", http).ready();
    assert!(!is_token_accepted(&node, &shop));
    assert_eq!(node.try_log_in(ADMIN_CREDENTIALS), None);
    run(
        dir,
        &["user", "reset-password", "nacos", "--password-stdin"],
        "Str0ng-and-long-1",
    );
    assert!(node.try_log_in(ADMIN_CREDENTIALS).is_some());
    node.stop();
}

#[test]
fn restore_without_secret_explains_next_steps_for_applications() {
    let dir = TempDir::new().expect("a directory");
    let dir = dir.path();
    write_auth_settings(dir);
    let reported = run(dir, &["restore", BACKUP_WITHOUT_SECRET], "");
    assert!(
        reported.contains("Restart running applications that use authentication"),
        "{reported}"
    );
    assert!(reported.contains("RNACOS_TOKEN_SECRET_KEY"), "{reported}");
}
