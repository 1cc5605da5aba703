//! Input files of `skill push`, `prompt put`, `mcp put` and `agent put`, and what clients receive as a result.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use serde_json::{Value, json};
use support::process::write_file;

use super::run::{run, run_expecting_failure, start_node_in_temp_dir, try_run};

fn skill_markdown(name: &str, more: &str) -> String {
    format!("---\nname: {name}\ndescription: Helps\n{more}---\nSteps.\n")
}

#[track_caller]
fn assert_contains_all(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{text}");
}

#[test]
fn skill_directory_entries_are_pushed_or_reported() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    write_file(
        dir,
        "all/a/SKILL.md",
        skill_markdown("a", "metadata:\n  version: \"2.3\"\n"),
    );
    write_file(
        dir,
        "all/more/b/SKILL.md",
        skill_markdown("b", "version: 1.2.0+b7\n"),
    );
    write_file(dir, "all/more/c/SKILL.md", skill_markdown("c", ""));
    let kept = ["templates/target/x", ".env.example", "run", "old"];
    for file in kept.iter().chain(&[".env", "../README.md"]) {
        write_file(dir, &format!("all/a/{file}"), "x");
    }
    fs::set_permissions(dir.join("all/a/run"), fs::Permissions::from_mode(0o755)).expect("a mode");
    let pushed = try_run(dir, &["skill", "push", "all"]);
    assert!(pushed.status.success(), "{pushed:?}");
    let output = String::from_utf8([pushed.stdout, pushed.stderr].concat()).expect("text");
    assert_contains_all(
        &output,
        &[
            "2.3.0 of skill a",
            "--all to include): .env\n",
            "skill c",
            "README.md",
            "1.2.0+b7",
        ],
    );
    assert_contains_all(
        &run(dir, &["skill", "push", "all/more/b", "--release", "1.2.0"]),
        &["version 1.2.0"],
    );

    run(dir, &["skill", "get", "a", "out"]);
    for file in kept {
        let mode = fs::metadata(dir.join("out/a").join(file))
            .expect(file)
            .permissions()
            .mode();
        assert_eq!(mode & 0o100 != 0, file == "run", "{file}");
    }
    fs::remove_file(dir.join("all/a/old")).expect("a file");
    assert_contains_all(
        &run(dir, &["skill", "push", "all/a"]),
        &["version 2.3.1", "2.3.0 was not used because it is not higher"],
    );
    assert_contains_all(
        &run(dir, &["skill", "get", "a", "out"]),
        &["not part of this version: old"],
    );
    // The promoted skill keeps the version number, although its files specify a different one.
    run(dir, &["config", "promote", "public", "prod", "--yes"]);
    run(
        dir,
        &["skill", "get", "a", "out", "-n", "prod", "--release", "2.3.1"],
    );
    node.stop();
}

#[test]
fn new_template_keeps_prompt_variables() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let variables = "%5B%7B%22name%22:%22a%22,%22defaultValue%22:%22b%22%7D%5D";
    node.send_request(
        "POST",
        &format!("/v3/admin/ai/prompt?promptKey=p&version=1.0.0&template=x&variables={variables}"),
    );
    write_file(dir, "text", "{{a}}");
    run(dir, &["prompt", "put", "p", "text"]);
    let got: Value = serde_json::from_str(&run(dir, &["prompt", "get", "p", "--json"])).expect("JSON");
    assert_eq!(
        [&got["template"], &got["variables"][0]["defaultValue"]],
        ["{{a}}", "b"]
    );
    assert_contains_all(
        &run(dir, &["prompt", "put", "p", "text", "--release", "0.9.0"]),
        &["still get 1.0.1"],
    );
    node.stop();
}

#[test]
fn highest_version_stays_latest_unless_overridden() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    for (kind, name) in [("mcp", "库存 Service"), ("agent", "desk")] {
        let put = |version: &str, more: &[&str]| {
            let file = json!({"name": name, "version": version, "protocol": "mcp-sse", "url": "http://a/"});
            write_file(dir, "file", file.to_string());
            let output = run(dir, &[&[kind, "put", "file"], more].concat());
            let got: Value = serde_json::from_str(&run(dir, &[kind, "get", name])).expect("JSON");
            format!("{output} serves {}", got["version"])
        };
        put("1.9.0", &[]);
        assert_contains_all(&put("1.10.0", &[]), &["replacing 1.9.0", "serves \"1.10.0\""]);
        assert_contains_all(&put("1.9.1", &[]), &["still get 1.10.0", "serves \"1.10.0\""]);
        assert_contains_all(&put("1.9.2", &["--latest"]), &["serves \"1.9.2\""]);
    }
    node.stop();
}

#[test]
fn server_json_round_trips_through_mcp_registry() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let remotes = json!([{"type": "streamable-http", "url": "https://notes.example/mcp", "headers": [{"name": "Key"}]}]);
    let file = json!({"name": "example/Notes", "title": "N", "description": "D", "version": "1.0.0", "remotes": remotes});
    // UTF-16 with a byte order mark, as Notepad saves it.
    let utf16 = format!("\u{feff}{file}\r\n");
    write_file(
        dir,
        "server.json",
        utf16
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect::<Vec<_>>(),
    );
    run(dir, &["mcp", "put", "server.json"]);
    let got: Value = serde_json::from_str(&run(dir, &["mcp", "get", "example/Notes"])).expect("JSON");
    for endpoints in ["frontendEndpoints", "backendEndpoints"] {
        let at = &got[endpoints][0];
        assert_eq!(
            json!([at["address"], at["port"], at["path"]]),
            json!(["notes.example", 443, "/mcp"])
        );
    }
    for (query, is_found) in [
        ("search=NOTES&version=latest", true),
        ("version=1.0.0&updated_since=2020-01-01T00:00:00+08:00", true),
        ("version=2.0.0", false),
        ("updated_since=2999-01-01T00:00:00Z", false),
    ] {
        let listed = node.send_request("GET", &format!("/v0.1/servers?{query}")).body;
        let listed: Value = serde_json::from_str(&listed).expect(query);
        assert_eq!(
            listed["servers"][0]["server"] == file,
            is_found,
            "{query}: {listed}"
        );
    }
    let reference = r#""endpointSpecification": {"type": "REF", "data": {"namespaceId": "public", "groupName": "g", "serviceName": "a b"}}"#;
    for (more, output) in [
        (r#""name": null"#, "is missing the field name"),
        (r#""skills": []"#, "line 2: this file is an agent card"),
        (r#""protocol": "streamable-http""#, "line 2: unsupported protocol"),
        (
            r#""toolsSpecification": {}"#,
            "line 2: unknown field toolsSpecification",
        ),
        (
            r#""remotes": [{"type": "http", "url": "http://a/"}]"#,
            "line 2: each entry in remotes",
        ),
        (
            r#""remotes": {"type": "sse", "url": "http://a/"}"#,
            "line 2: remotes must be a JSON array",
        ),
        (
            r#""remote": [], "packages": []"#,
            "line 2: unknown field `remote`",
        ),
        (
            r#""remotes": [{"type": "sse", "url": "a.example/sse"}]"#,
            "line 2: invalid URL",
        ),
        (
            r#""remotes": [{"type": "sse", "url": "http://a:99999/"}]"#,
            "line 2: invalid URL",
        ),
        (
            r#""protocol": "mcp-sse", "remotes": [{"type": "sse", "url": "http://new/"}],
            "remoteServerConfig": {"frontEndpointConfigList": [{"endpointData": "old:80", "path": "/"}]}"#,
            "line 2: the addresses in remotes differ",
        ),
        (reference, "g@@a b"),
    ] {
        write_file(
            dir,
            "wrong",
            format!("{{\"name\": \"a\", \"version\": \"1\",\n{more}}}"),
        );
        assert_contains_all(&run_expecting_failure(dir, &["mcp", "put", "wrong"]), &[output]);
    }
    write_file(dir, "wrong", r#"{"mcpServers": {}}"#);
    assert_contains_all(
        &run_expecting_failure(dir, &["mcp", "put", "wrong"]),
        &["is an MCP client configuration"],
    );
    node.stop();
}

#[test]
fn agent_card_with_changed_url_is_not_released_with_old_url() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    write_file(
        dir,
        "card",
        r#"{"name": "desk", "version": "1.0.0", "url": "http://old/"}"#,
    );
    run(dir, &["agent", "put", "card"]);
    let mut card: Value = serde_json::from_str(&run(dir, &["agent", "get", "desk"])).expect("JSON");
    (card["version"], card["url"]) = (json!("1.1.0"), json!("http://new/"));
    write_file(dir, "card", card.to_string());
    assert_contains_all(
        &run_expecting_failure(dir, &["agent", "put", "card"]),
        &["not listed in supportedInterfaces"],
    );
    node.stop();
}
