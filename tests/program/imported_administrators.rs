//! No import creates an administrator with a publicly known password, unless the operator asks for it.

use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use support::accounts::cheap_hash;
use support::http::request;
use support::process::{
    Node, combined_output, operator_command, rnacos_command, run_and_capture_output, run_successfully,
    run_with_input, write_file, write_settings,
};
use support::wait::wait_until_blocking;

const PASSWORD: &str = "correct-horse-9";
const LOGINS: &str = "RNACOS_ENABLE_OPEN_API_AUTH=true";
const NO_LOGINS: &str = "RNACOS_ENABLE_OPEN_API_AUTH=false";
const INITIAL_DATA: &str = "RNACOS_INIT_DATA=nacos.sql";

/// A directory with `nacos.sql`. The administrator `nacos` and the user `app` have the password `nacos`.
fn directory_with_dump() -> TempDir {
    let directory = TempDir::new().expect("a directory");
    let hash = cheap_hash("nacos");
    let dump = format!(
        "INSERT INTO config_info (data_id, group_id, content) VALUES ('a', 'g', 'dumped');\n\
         INSERT INTO users (username, password) VALUES ('nacos', '{0}'), ('app', '{0}');\n\
         INSERT INTO roles (username, role) VALUES ('nacos', 'own'), ('nacos', 'ROLE_ADMIN'), ('app', 'shop');\n\
         INSERT INTO permissions (role, resource, action) VALUES ('own', ':*:*', 'rw'), ('shop', ':*:*', 'r');\n",
        hash.expose()
    );
    write_file(directory.path(), "nacos.sql", dump);
    directory
}

fn start(directory: &Path, settings: &[&str]) -> Node {
    let node = Node::start_with_settings(directory, &settings.join("\n")).ready();
    node.wait_for_feature_level();
    node
}

fn run(directory: &Path, line: &str) -> Result<String, String> {
    run_with_input(operator_command(directory).args(line.split(' ')), PASSWORD)
}

/// If applications need no login, a wrong password gets a placeholder token.
pub(crate) fn can_log_in(node: &Node, user: &str, password: &str) -> bool {
    let token = node.try_log_in(&format!("username={user}&password={password}"));
    token.is_some_and(|token| token != "AUTH_DISABLED")
}

fn has_config(directory: &Path) -> bool {
    run_successfully(operator_command(directory).args(["config", "ls", "--json"])).contains("dataId")
}

#[track_caller]
fn assert_names_both_choices(message: &str) {
    for part in [
        "nacos would be an administrator",
        "RNACOS_PASSWORD_POLICY=none",
        "RNACOS_INIT_ADMIN_PASSWORD",
    ] {
        assert!(message.contains(part), "{message}");
    }
}

#[test]
fn administrator_is_left_out_if_applications_need_no_login() {
    let directory = directory_with_dump();
    let node = start(directory.path(), &[NO_LOGINS]);
    for flags in ["--dry-run", "--policy abort", "--policy overwrite"] {
        let report = run(directory.path(), &format!("import sql nacos.sql {flags}")).expect(flags);
        assert!(report.contains("These administrators are left out"), "{report}");
    }
    assert!(has_config(directory.path()));
    assert!(!can_log_in(&node, "nacos", "nacos"));
    assert!(can_log_in(&node, "app", "nacos"));
    node.stop();
}

#[test]
fn setup_link_replaces_the_administrator_of_initial_data() {
    let directory = directory_with_dump();
    let node = start(directory.path(), &[NO_LOGINS, INITIAL_DATA]);
    assert!(has_config(directory.path()));
    assert!(!can_log_in(&node, "nacos", "nacos"));
    node.wait_for_log(0, "an administrator must not have a publicly known password");
    node.wait_for_log(0, "setupCode=");
    node.stop();
}

#[test]
fn command_writes_nothing_if_applications_must_log_in() {
    let directory = directory_with_dump();
    let node = start(directory.path(), &[LOGINS]);
    assert_names_both_choices(&run(directory.path(), "import sql nacos.sql").expect_err("a refusal"));
    assert!(!has_config(directory.path()));
    assert!(!can_log_in(&node, "app", "nacos"));

    run(directory.path(), "user add nacos --password-stdin").expect("a user");
    run(directory.path(), "import sql nacos.sql --policy overwrite").expect("an import");
    assert!(has_config(directory.path()));
    assert!(!can_log_in(&node, "nacos", "nacos"));
    node.admin_token(PASSWORD);
    node.stop();
}

#[test]
fn console_writes_nothing_if_applications_must_log_in() {
    const JOB_PATH: &str = "/nacos/v3/console/rnacos/import/job";
    let directory = directory_with_dump();
    let node = start(directory.path(), &[LOGINS, "RNACOS_ENABLE_CONSOLE_AUTH=false"]);
    let dump = std::fs::read_to_string(directory.path().join("nacos.sql")).expect("the dump");
    let upload = request(node.http_address(), "POST", &format!("{JOB_PATH}?from=nacos"));
    upload.file(dump.as_bytes()).send_blocking().assert_ok();

    let job: Value = wait_until_blocking("the import ends", || {
        Some(node.send_request("GET", JOB_PATH).data()).filter(|job| job["state"] != "running")
    });
    assert_names_both_choices(job["report"]["brokenOff"].as_str().expect("a reason"));
    assert!(!has_config(directory.path()));
    node.stop();
}

#[test]
fn initial_import_stops_until_the_operator_chooses() {
    let replaced = format!("RNACOS_INIT_ADMIN_PASSWORD={PASSWORD}");
    for (choice, password) in [("RNACOS_PASSWORD_POLICY=none", "nacos"), (&replaced, PASSWORD)] {
        let directory = directory_with_dump();
        write_settings(directory.path(), &[LOGINS, INITIAL_DATA].join("\n"));
        let refused = run_and_capture_output(&mut operator_command(directory.path()));
        assert!(!refused.status.success());
        assert_names_both_choices(&combined_output(&refused));

        let node = start(directory.path(), &[LOGINS, INITIAL_DATA, choice]);
        assert!(has_config(directory.path()));
        node.admin_token(password);
        assert_eq!(can_log_in(&node, "nacos", "nacos"), password == "nacos");
        node.stop();
    }
}

#[test]
fn dev_server_loads_nothing_if_applications_must_log_in() {
    let directory = directory_with_dump();
    let line = "dev --free-ports --load nacos.sql --enable-open-api-auth true";
    let mut command = rnacos_command(directory.path());
    assert_names_both_choices(&run_with_input(command.args(line.split(' ')), "").expect_err("a refusal"));
}

#[test]
fn existing_user_with_public_password_gets_no_administrator_role() {
    for (choice, status) in [(NO_LOGINS, 200), (LOGINS, 400)] {
        let directory = TempDir::new().expect("a directory");
        let node = start(directory.path(), &[choice, "RNACOS_ENABLE_CONSOLE_AUTH=false"]);
        let import = |item: Value| {
            let post = request(node.http_address(), "POST", "/nacos/v3/console/rnacos/import");
            post.json(json!([item])).send_blocking()
        };
        let hash = cheap_hash("123456");
        import(json!({"item": "user", "user": "app", "password": hash.expose()})).assert_ok();

        let response = import(json!({"item": "role", "user": "app", "role": "ROLE_ADMIN"}));
        assert_eq!(response.status, status, "{response:?}");
        assert!(response.body.contains("publicly known"), "{response:?}");
        let roles = node
            .send_request("GET", "/nacos/v1/auth/roles?pageNo=1&pageSize=9")
            .assert_ok();
        assert!(!roles.body.contains("ROLE_ADMIN"), "{roles:?}");
        assert!(can_log_in(&node, "app", "123456"));
        node.stop();
    }
}
