//! Input files of `skill push`, `prompt put`, `mcp put` and `agent put`, and what clients receive as a result.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::{Value, json};

use super::run::{refused, run, started, try_run};

fn write(folder: &Path, file: &str, content: impl AsRef<[u8]>) {
    let path = folder.join(file);
    fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
    fs::write(path, content).expect("a file");
}

fn skill(name: &str, more: &str) -> String {
    format!("---\nname: {name}\ndescription: Helps\n{more}---\nSteps.\n")
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{text}");
}

#[test]
fn skill_directory_entries_are_pushed_or_reported() {
    let (folder, node) = started();
    let folder = folder.path();
    write(
        folder,
        "all/a/SKILL.md",
        skill("a", "metadata:\n  version: \"2.3\"\n"),
    );
    write(folder, "all/more/b/SKILL.md", skill("b", "version: 1.2.0+b7\n"));
    write(folder, "all/more/c/SKILL.md", skill("c", ""));
    let kept = ["templates/target/x", ".env.example", "run", "old"];
    for file in kept.iter().chain(&[".env", "../README.md"]) {
        write(folder, &format!("all/a/{file}"), "x");
    }
    fs::set_permissions(folder.join("all/a/run"), fs::Permissions::from_mode(0o755)).expect("a mode");
    let pushed = try_run(folder, &["skill", "push", "all"]);
    assert!(pushed.status.success(), "{pushed:?}");
    let said = String::from_utf8([pushed.stdout, pushed.stderr].concat()).expect("text");
    assert_has(
        &said,
        &[
            "2.3.0 of skill a",
            "--all to include): .env\n",
            "skill c",
            "README.md",
            "1.2.0+b7",
        ],
    );
    assert_has(
        &run(folder, &["skill", "push", "all/more/b", "--release", "1.2.0"]),
        &["version 1.2.0"],
    );

    run(folder, &["skill", "get", "a", "out"]);
    for file in kept {
        let mode = fs::metadata(folder.join("out/a").join(file))
            .expect(file)
            .permissions()
            .mode();
        assert_eq!(mode & 0o100 != 0, file == "run", "{file}");
    }
    fs::remove_file(folder.join("all/a/old")).expect("a file");
    assert_has(
        &run(folder, &["skill", "push", "all/a"]),
        &["version 2.3.1", "2.3.0 was not used because it is not higher"],
    );
    assert_has(
        &run(folder, &["skill", "get", "a", "out"]),
        &["not part of this version: old"],
    );
    // The promoted skill keeps the version number, although its files specify a different one.
    run(folder, &["config", "promote", "public", "prod", "--yes"]);
    run(
        folder,
        &["skill", "get", "a", "out", "-n", "prod", "--release", "2.3.1"],
    );
    node.stop();
}

#[test]
fn new_template_keeps_prompt_variables() {
    let (folder, node) = started();
    let folder = folder.path();
    let variables = "%5B%7B%22name%22:%22a%22,%22defaultValue%22:%22b%22%7D%5D";
    node.ask(
        "POST",
        &format!("/v3/admin/ai/prompt?promptKey=p&version=1.0.0&template=x&variables={variables}"),
    );
    write(folder, "text", "{{a}}");
    run(folder, &["prompt", "put", "p", "text"]);
    let got: Value = serde_json::from_str(&run(folder, &["prompt", "get", "p", "--json"])).expect("JSON");
    assert_eq!(
        [&got["template"], &got["variables"][0]["defaultValue"]],
        ["{{a}}", "b"]
    );
    assert_has(
        &run(folder, &["prompt", "put", "p", "text", "--release", "0.9.0"]),
        &["still get 1.0.1"],
    );
    node.stop();
}

#[test]
fn highest_version_stays_latest_unless_overridden() {
    let (folder, node) = started();
    let folder = folder.path();
    for (kind, name) in [("mcp", "库存 Service"), ("agent", "desk")] {
        let put = |version: &str, more: &[&str]| {
            let file = json!({"name": name, "version": version, "protocol": "mcp-sse", "url": "http://a/"});
            write(folder, "file", file.to_string());
            let said = run(folder, &[&[kind, "put", "file"], more].concat());
            let got: Value = serde_json::from_str(&run(folder, &[kind, "get", name])).expect("JSON");
            format!("{said} serves {}", got["version"])
        };
        put("1.9.0", &[]);
        assert_has(&put("1.10.0", &[]), &["replacing 1.9.0", "serves \"1.10.0\""]);
        assert_has(&put("1.9.1", &[]), &["still get 1.10.0", "serves \"1.10.0\""]);
        assert_has(&put("1.9.2", &["--latest"]), &["serves \"1.9.2\""]);
    }
    node.stop();
}

#[test]
fn server_json_round_trips_through_mcp_registry() {
    let (folder, node) = started();
    let folder = folder.path();
    let remotes = json!([{"type": "streamable-http", "url": "https://notes.example/mcp", "headers": [{"name": "Key"}]}]);
    let file = json!({"name": "example/Notes", "title": "N", "description": "D", "version": "1.0.0", "remotes": remotes});
    // UTF-16 with a byte order mark, as Notepad saves it.
    let utf16 = format!("\u{feff}{file}\r\n");
    write(
        folder,
        "server.json",
        utf16
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect::<Vec<_>>(),
    );
    run(folder, &["mcp", "put", "server.json"]);
    let got: Value = serde_json::from_str(&run(folder, &["mcp", "get", "example/Notes"])).expect("JSON");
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
        let listed = node.ask("GET", &format!("/v0.1/servers?{query}")).body;
        let listed: Value = serde_json::from_str(&listed).expect(query);
        assert_eq!(
            listed["servers"][0]["server"] == file,
            is_found,
            "{query}: {listed}"
        );
    }
    let reference = r#""endpointSpecification": {"type": "REF", "data": {"namespaceId": "public", "groupName": "g", "serviceName": "a b"}}"#;
    for (more, said) in [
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
        (r#""remote": [], "packages": []"#, "line 2: unknown field remote"),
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
        write(
            folder,
            "wrong",
            format!("{{\"name\": \"a\", \"version\": \"1\",\n{more}}}"),
        );
        assert_has(&refused(folder, &["mcp", "put", "wrong"]), &[said]);
    }
    write(folder, "wrong", r#"{"mcpServers": {}}"#);
    assert_has(
        &refused(folder, &["mcp", "put", "wrong"]),
        &["server list of an MCP client"],
    );
    node.stop();
}

#[test]
fn agent_card_with_changed_url_is_not_released_with_old_url() {
    let (folder, node) = started();
    let folder = folder.path();
    write(
        folder,
        "card",
        r#"{"name": "desk", "version": "1.0.0", "url": "http://old/"}"#,
    );
    run(folder, &["agent", "put", "card"]);
    let mut card: Value = serde_json::from_str(&run(folder, &["agent", "get", "desk"])).expect("JSON");
    (card["version"], card["url"]) = (json!("1.1.0"), json!("http://new/"));
    write(folder, "card", card.to_string());
    assert_has(
        &refused(folder, &["agent", "put", "card"]),
        &["not listed in supportedInterfaces"],
    );
    node.stop();
}
