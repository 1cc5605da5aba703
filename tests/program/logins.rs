//! Tests whether logins stay valid when passwords, token signing secrets and entire clusters are replaced.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use support::ports;
use support::process::{Node, wait_for_output};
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
fn write_settings(dir: &Path) -> u16 {
    let [http, grpc] = [ports::next_free_port(), ports::next_free_port()];
    let settings = format!(
        "RNACOS_SDK_HOST=127.0.0.1\nRNACOS_HTTP_PORT={http}\nRNACOS_GRPC_PORT={grpc}\nRNACOS_HTTP_CONSOLE_PORT=0\n\
         RNACOS_DATA_DIR=db\nRNACOS_ENABLE_OPEN_API_AUTH=true\nRNACOS_INIT_ADMIN_PASSWORD=Str0ng-and-long-1\n"
    );
    fs::write(dir.join("env"), settings).expect("a file");
    http
}

/// Starts the server and waits for the first login.
fn start(dir: &Path, http: u16) -> Node {
    let node = Node::start(dir, "env", http);
    node.wait_until_ready();
    wait_until_blocking("the administrator can log in", || {
        login(&node, ADMIN_CREDENTIALS).is_some()
    });
    node
}

fn login(node: &Node, who: &str) -> Option<String> {
    let response = node.send_request("POST", &format!("/nacos/v1/auth/login?{who}"));
    let token: Value = serde_json::from_str(&response.body).ok()?;
    token["accessToken"].as_str().map(str::to_owned)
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
    login(node, "username=shop&password=Long-enough-1").expect("a login")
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
    let mut program = Command::new(env!("CARGO_BIN_EXE_rnacos"));
    let program = program
        .env_clear()
        .args(["-e", "env"])
        .args(arguments)
        .current_dir(dir);
    let program = program
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut running = program.spawn().expect("it runs");
    running
        .stdin
        .take()
        .expect("a pipe")
        .write_all(input.as_bytes())
        .expect("it reads");
    let output = wait_for_output(running);
    let reported = [output.stdout, output.stderr]
        .map(|text| String::from_utf8(text).expect("text"))
        .concat();
    assert!(output.status.success(), "{arguments:?}: {reported}");
    reported
}

#[test]
fn password_change_revokes_sessions_by_default() {
    let dir = TempDir::new().expect("a directory");
    let dir = dir.path();
    let http = write_settings(dir);
    let node = start(dir, http);
    let admin = login(&node, ADMIN_CREDENTIALS).expect("a login");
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
    assert_eq!(login(&node, "username=shop&password=Long-enough-1"), None);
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
    let newest = login(&node, "username=shop&password=Long-enough-4").expect("a login");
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
    let audit: Value = serde_json::from_str(&audit.body).expect("a page");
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
    let http = write_settings(dir);
    let node = start(dir, http);
    let admin = login(&node, ADMIN_CREDENTIALS).expect("a login");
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
    let admin = login(&node, ADMIN_CREDENTIALS).expect("a login");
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
    let node = Node::start(dir, "env", http);
    node.wait_until_ready();
    assert!(!is_token_accepted(&node, &shop));
    assert_eq!(login(&node, ADMIN_CREDENTIALS), None);
    run(
        dir,
        &["user", "reset-password", "nacos", "--password-stdin"],
        "Str0ng-and-long-1",
    );
    assert!(login(&node, ADMIN_CREDENTIALS).is_some());
    node.stop();
}

#[test]
fn restore_without_secret_explains_next_steps_for_applications() {
    let dir = TempDir::new().expect("a directory");
    let dir = dir.path();
    write_settings(dir);
    let reported = run(dir, &["restore", BACKUP_WITHOUT_SECRET], "");
    assert!(
        reported.contains("Restart running applications that use authentication"),
        "{reported}"
    );
    assert!(reported.contains("RNACOS_TOKEN_SECRET_KEY"), "{reported}");
}
