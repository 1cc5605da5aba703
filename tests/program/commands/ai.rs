//! CLI commands for prompts, skills and MCP servers, including the commands that copy them.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::run::{refused, run, started};
use support::process::Node;
use support::wait::until_blocking;

fn put_prompt(folder: &Path, text: &str, more: &[&str]) -> String {
    fs::write(folder.join("prompt"), text).expect("a file");
    run(folder, &[&["prompt", "put", "greeting", "prompt"], more].concat())
}

fn push_skill(folder: &Path, text: &str, more: &[&str]) -> String {
    fs::create_dir_all(folder.join("tidy")).expect("a folder");
    let main = format!("---\nname: tidy\ndescription: Tidies\n---\n{text}\n");
    fs::write(folder.join("tidy/SKILL.md"), main).expect("a file");
    run(folder, &[&["skill", "push", "tidy"], more].concat())
}

fn json_of(folder: &Path, arguments: &[&str]) -> Value {
    serde_json::from_str(&run(folder, arguments)).expect("JSON")
}

fn ask(node: &Node, verb: &str, target: &str) -> Value {
    let answer = node.ask(verb, &format!("/nacos/v3/admin/ai{target}"));
    let mut body: Value = serde_json::from_str(&answer.body).expect("JSON");
    assert_eq!(body["code"], 0, "{target}: {body}");
    body["data"].take()
}

/// Creates a prompt with a label and an offline version, and a public skill with two versions, in the namespace `test`.
fn fill(folder: &Path, node: &Node) {
    run(folder, &["namespace", "add", "test"]);
    for text in ["one", "two", "three"] {
        put_prompt(folder, text, &["-n", "test"]);
    }
    let prompt = "namespaceId=test&promptKey=greeting";
    ask(node, "POST", &format!("/prompt/offline?{prompt}&version=0.0.3"));
    ask(
        node,
        "PUT",
        &format!("/prompt/labels?{prompt}&labels=%7B%22stable%22:%220.0.1%22%7D"),
    );
    ask(
        node,
        "POST",
        &format!("/prompt/draft?{prompt}&template=four&bizTags=a,b&description=Greets"),
    );
    for text in ["Sort.", "Sort again."] {
        push_skill(folder, text, &["-n", "test", "--public"]);
    }
}

/// Returns the state created by [`fill`] that must be preserved when prompts and skills are copied.
fn preserved_state(node: &Node) -> Value {
    let prompt = ask(
        node,
        "GET",
        "/prompt/governance?namespaceId=test&promptKey=greeting",
    );
    let skill = ask(node, "GET", "/skills?namespaceId=test&skillName=tidy");
    let versions = |all: &Value| -> Vec<Value> {
        let all = all.as_array().expect("versions").iter();
        all.map(|it| json!([it["version"], it["status"], it["md5"]]))
            .collect()
    };
    json!([
        versions(&prompt["versionDetails"]),
        [
            &prompt["labels"],
            &prompt["bizTags"],
            &prompt["description"],
            &skill["scope"]
        ],
        versions(&skill["versions"]),
    ])
}

#[test]
fn equal_content_adds_no_version_and_old_versions_are_deletable() {
    let (folder, node) = started();
    let folder = folder.path();
    for text in ["one", "two", "three"] {
        assert!(put_prompt(folder, text, &[]).starts_with("published"));
        assert!(put_prompt(folder, text, &[]).contains("this content already exists"));
        assert!(push_skill(folder, text, &[]).starts_with("published"));
        assert!(push_skill(folder, text, &[]).contains("this content already exists"));
    }
    ask(&node, "POST", "/skills/offline?skillName=tidy&version=0.0.3");
    assert!(push_skill(folder, "three", &[]).contains("remains offline"));
    assert!(put_prompt(folder, "four", &["--dry-run"]).starts_with("would publish version 0.0.4"));
    assert!(run(folder, &["prompt", "rm", "greeting", "--dry-run"]).starts_with("would delete"));
    assert_eq!(run(folder, &["prompt", "get", "greeting"]), "three");

    run(folder, &["prompt", "rm", "greeting", "--release", "0.0.3"]);
    assert_eq!(run(folder, &["prompt", "get", "greeting"]), "two");
    assert!(refused(folder, &["prompt", "rm", "greeting", "--release", "0.0.3"]).contains("not found"));
    // The newest version is offline, so the one before it is the latest.
    assert!(run(folder, &["skill", "rm", "tidy", "--keep", "1"]).starts_with("deleted 1 old"));
    run(folder, &["skill", "get", "tidy", "got"]);
    node.stop();
}

#[test]
fn import_and_export_include_prompts_and_skills() {
    let (folder, node) = started();
    let folder = folder.path();
    fill(folder, &node);
    let [(importing, imported), (_exported, exported)] = [started(), started()];
    let (source, target) = (
        format!("http://{}", node.http()),
        format!("http://{}", exported.http()),
    );
    for (folder, command, copy) in [
        (importing.path(), ["import", "nacos", &source], &imported),
        (folder, ["export", "nacos", &target], &exported),
    ] {
        let copy_with = |more: &[&str]| {
            json_of(
                folder,
                &[&command[..], &["--json", "--without-users"], more].concat(),
            )
        };
        assert_eq!(copy_with(&["--dry-run"])["counts"]["created"], 7, "{command:?}");
        assert_eq!(copy_with(&[])["counts"]["created"], 7, "{command:?}");
        assert_eq!(preserved_state(copy), preserved_state(&node), "{command:?}");
        assert_eq!(copy_with(&[])["counts"]["equal"], 7, "{command:?}");
        ask(
            copy,
            "POST",
            "/prompt/offline?namespaceId=test&promptKey=greeting&version=0.0.2",
        );
        assert_eq!(copy_with(&[])["counts"]["kept"], 1, "{command:?}");
        assert_eq!(
            copy_with(&["--policy", "overwrite"])["counts"]["changed"],
            1,
            "{command:?}"
        );
        assert_eq!(preserved_state(copy), preserved_state(&node), "{command:?}");
    }
    let said = run(folder, &["export", "r-nacos", "all.data"]);
    assert!(
        said.contains("- prompt test/greeting") && said.contains("- skill test/tidy"),
        "{said}"
    );
    let said = run(folder, &["export", "zip", "all.zip", "-n", "test"]);
    assert!(said.contains("prompts") && said.contains("skills"), "{said}");
    for node in [node, imported, exported] {
        node.stop();
    }
}

#[test]
fn second_site_gets_published_versions() {
    let folder = tempfile::TempDir::new().expect("a folder");
    let (node, _) = super::with_grpc(folder.path(), "RNACOS_INIT_ADMIN_PASSWORD=long-enough-1\n");
    run(folder.path(), &["health", "--wait", "30"]);
    run(folder.path(), &["namespace", "add", "test"]);
    for text in ["one", "two"] {
        put_prompt(folder.path(), text, &["-n", "test"]);
        push_skill(folder.path(), text, &["-n", "test"]);
    }
    let (second, site) = started();
    let second = second.path();
    run(second, &["namespace", "add", "test"]);
    fs::write(second.join("own"), "mine").expect("a file");
    run(second, &["prompt", "put", "own", "own", "-n", "test"]);
    put_prompt(second, "mine too", &["-n", "test"]);
    run(
        second,
        &[
            "follow",
            "rnacos",
            &format!("http://{}", node.http()),
            "--remote-user",
            "nacos",
            "--remote-password",
            "long-enough-1",
            "--namespaces",
            "test",
        ],
    );
    until_blocking("the status names what is only here", || {
        run(second, &["follow", "status"]).contains("prompt test/own: exists only in this cluster")
    });
    assert_eq!(run(second, &["prompt", "get", "greeting", "-n", "test"]), "two");
    let first = ["prompt", "get", "greeting", "-n", "test", "--release", "0.0.1"];
    assert_eq!(run(second, &first), "mine too");
    assert!(run(second, &["follow", "status"]).contains("greeting 0.0.1: the local copy differs: content"));
    assert!(run(second, &["skill", "ls", "-n", "test"]).contains("0.0.2"));
    site.stop();
    node.stop();
}

#[test]
fn promote_publishes_latest_versions_once() {
    let (folder, node) = started();
    let folder = folder.path();
    fill(folder, &node);
    let promote = ["config", "promote", "test", "prod", "--yes"];
    let planned = run(folder, &[&promote[..], &["--dry-run"]].concat());
    assert!(
        planned.contains("+ prompt greeting 0.0.2") && planned.contains("+ skill tidy 0.0.2"),
        "{planned}"
    );
    refused(folder, &["prompt", "get", "greeting", "-n", "prod"]);
    run(folder, &promote);
    assert_eq!(run(folder, &["prompt", "get", "greeting", "-n", "prod"]), "two");
    assert!(run(folder, &["namespace", "ls"]).contains("prod"));
    assert!(!run(folder, &promote).contains("greeting"));
    // The target is ahead, so the version gets the target's next number.
    push_skill(folder, "A hotfix.", &["-n", "prod"]);
    assert!(run(folder, &promote).contains("~ skill tidy"));
    assert!(run(folder, &["skill", "ls", "-n", "prod"]).contains("0.0.4"));
    assert!(!run(folder, &promote).contains("tidy"));

    let server = "serverSpecification=%7B%22name%22:%22pay%22,%22version%22:%221%22%7D";
    ask(&node, "POST", &format!("/mcp/version?namespaceId=test&{server}"));
    run(folder, &promote);
    ask(
        &node,
        "PUT",
        "/mcp/status?namespaceId=prod&mcpName=pay&enabled=false",
    );
    run(folder, &promote);
    assert_eq!(
        ask(&node, "GET", "/mcp?namespaceId=prod&mcpName=pay")["enabled"],
        false
    );

    // An approval rule rejects the skill, so the config is not promoted either.
    push_skill(folder, "Sort a fourth time.", &["-n", "test"]);
    run(folder, &["config", "put", "b.txt", "prompt", "-n", "test"]);
    run(
        folder,
        &["namespace", "approvals", "prod", "1", "--of-group", "skill"],
    );
    assert!(refused(folder, &promote).contains("nothing was changed"));
    refused(folder, &["config", "get", "b.txt", "-n", "prod"]);
    node.stop();
}

#[test]
fn copied_mcp_server_refers_to_services_of_target_namespace() {
    let (folder, node) = started();
    let folder = folder.path();
    for namespace in ["test", "promoted", "zipped", "put", "pushed"] {
        run(folder, &["namespace", "add", namespace]);
    }
    let endpoints = [
        (
            "stock",
            json!({"type": "REF", "data": {"namespaceId": "test", "groupName": "g", "serviceName": "app"}}),
        ),
        (
            "maps",
            json!({"type": "DIRECT", "data": {"address": "10.0.0.1", "port": 80}}),
        ),
    ];
    for (name, endpoint) in endpoints {
        let server = json!({"name": name, "protocol": "mcp-sse", "version": "1.0.0"});
        let file = json!({"serverSpecification": server, "endpointSpecification": endpoint});
        fs::write(folder.join("server"), file.to_string()).expect("a file");
        run(folder, &["mcp", "put", "server", "-n", "test"]);
        fs::write(
            folder.join("server"),
            run(folder, &["mcp", "get", name, "-n", "test"]),
        )
        .expect("a file");
        run(folder, &["mcp", "put", "server", "-n", "put"]);
    }
    run(folder, &["config", "promote", "test", "promoted", "--yes"]);
    run(folder, &["export", "zip", "all.zip", "-n", "test"]);
    run(folder, &["import", "zip", "all.zip", "-n", "zipped"]);
    run(folder, &["config", "pull", "tree", "-n", "test"]);
    run(folder, &["config", "push", "tree", "-n", "pushed", "--yes"]);
    for namespace in ["promoted", "zipped", "put", "pushed"] {
        let get = |name| json_of(folder, &["mcp", "get", name, "-n", namespace]);
        let stock = get("stock");
        assert_eq!(
            stock["remoteServerConfig"]["serviceRef"]["namespaceId"],
            namespace
        );
        // Gateways read the config.
        let data_id = format!("{}-1.0.0-mcp-server.json", stock["id"].as_str().expect("an id"));
        let stored = json_of(
            folder,
            &["config", "get", &data_id, "-g", "mcp-server", "-n", namespace],
        );
        assert_eq!(
            stored["remoteServerConfig"], stock["remoteServerConfig"],
            "{namespace}"
        );
        until_blocking("the copy has its direct address", || {
            get("maps")["backendEndpoints"][0]["address"] == "10.0.0.1"
        });
    }
    node.stop();
}
