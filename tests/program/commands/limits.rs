//! `rnacos limit`, run remotely with credentials.

use serde_json::{Value, json};

use super::run::{run, try_run};
use support::process::Node;
use support::wait::wait_until_blocking;

#[test]
fn rate_limit_does_not_default_to_logged_in_user() {
    let dir = tempfile::TempDir::new().expect("a directory");
    let dir = dir.path();
    let node = Node::start_with_settings(dir, "RNACOS_INIT_ADMIN_PASSWORD=long-enough-1\n");
    node.wait_until_ready();
    let port = node.http_address().port();
    let login = format!("--url http://127.0.0.1:{port} --user nacos --password long-enough-1");
    let of_address = format!("limit add --address 10.0.0.8 --connections 20 {login}");
    wait_until_blocking("the administrator can add a limit", || {
        try_run(dir, &Vec::from_iter(of_address.split(' ')))
            .status
            .success()
    });
    let of_user = format!("limit add --of-user nacos --writes 5 --observe {login}");
    let added = try_run(dir, &Vec::from_iter(of_user.split(' ')));
    let warning = String::from_utf8_lossy(&added.stderr);
    assert!(
        added.status.success() && warning.contains("administrators are exempt from limits"),
        "{added:?}"
    );
    let listed = || -> Vec<Value> {
        let all: Vec<Value> = serde_json::from_str(&run(dir, &["limit", "ls", "--json"])).expect("JSON");
        let whom = |limit: &Value| {
            json!([
                limit["address"].as_str().unwrap_or(""),
                limit["user"].as_str().unwrap_or("")
            ])
        };
        all.iter().map(whom).collect()
    };
    assert_eq!(listed(), [json!(["10.0.0.8", ""]), json!(["", "nacos"])]);
    run(dir, &["limit", "rm", "1"]);
    assert_eq!(listed(), [json!(["", "nacos"])]);
    node.stop();
}
