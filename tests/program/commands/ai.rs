//! CLI commands for prompts, skills and MCP servers, including the commands that copy them.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::run::{run, run_expecting_failure, start_node_in_temp_dir};
use support::process::Node;
use support::wait::wait_until_blocking;

fn put_prompt(dir: &Path, text: &str, more: &[&str]) -> String {
    fs::write(dir.join("prompt"), text).expect("a file");
    run(dir, &[&["prompt", "put", "greeting", "prompt"], more].concat())
}

fn push_skill(dir: &Path, text: &str, more: &[&str]) -> String {
    fs::create_dir_all(dir.join("tidy")).expect("a directory");
    let main = format!("---\nname: tidy\ndescription: Tidies\n---\n{text}\n");
    fs::write(dir.join("tidy/SKILL.md"), main).expect("a file");
    run(dir, &[&["skill", "push", "tidy"], more].concat())
}

fn run_json(dir: &Path, arguments: &[&str]) -> Value {
    serde_json::from_str(&run(dir, arguments)).expect("JSON")
}

fn send_request(node: &Node, verb: &str, target: &str) -> Value {
    let response = node.send_request(verb, &format!("/nacos/v3/admin/ai{target}"));
    let mut body = response.json();
    assert_eq!(body["code"], 0, "{target}: {body}");
    body["data"].take()
}

/// Creates a prompt with a label and an offline version, and a public skill with two versions, in the namespace `test`.
fn create_sample_resources(dir: &Path, node: &Node) {
    run(dir, &["namespace", "add", "test"]);
    for text in ["one", "two", "three"] {
        put_prompt(dir, text, &["-n", "test"]);
    }
    let prompt = "namespaceId=test&promptKey=greeting";
    send_request(node, "POST", &format!("/prompt/offline?{prompt}&version=0.0.3"));
    send_request(
        node,
        "PUT",
        &format!("/prompt/labels?{prompt}&labels=%7B%22stable%22:%220.0.1%22%7D"),
    );
    send_request(
        node,
        "POST",
        &format!("/prompt/draft?{prompt}&template=four&bizTags=a,b&description=Greets"),
    );
    for text in ["Sort.", "Sort again."] {
        push_skill(dir, text, &["-n", "test", "--public"]);
    }
}

/// Returns the state created by [`create_sample_resources`] that must be preserved when prompts and skills are copied.
fn prompt_and_skill_state(node: &Node) -> Value {
    let prompt = send_request(
        node,
        "GET",
        "/prompt/governance?namespaceId=test&promptKey=greeting",
    );
    let skill = send_request(node, "GET", "/skills?namespaceId=test&skillName=tidy");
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
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    for text in ["one", "two", "three"] {
        assert!(put_prompt(dir, text, &[]).starts_with("published"));
        assert!(put_prompt(dir, text, &[]).contains("this content already exists"));
        assert!(push_skill(dir, text, &[]).starts_with("published"));
        assert!(push_skill(dir, text, &[]).contains("this content already exists"));
    }
    send_request(&node, "POST", "/skills/offline?skillName=tidy&version=0.0.3");
    assert!(push_skill(dir, "three", &[]).contains("remains offline"));
    assert!(put_prompt(dir, "four", &["--dry-run"]).starts_with("would publish version 0.0.4"));
    assert!(run(dir, &["prompt", "rm", "greeting", "--dry-run"]).starts_with("would delete"));
    assert_eq!(run(dir, &["prompt", "get", "greeting"]), "three");

    run(dir, &["prompt", "rm", "greeting", "--release", "0.0.3"]);
    assert_eq!(run(dir, &["prompt", "get", "greeting"]), "two");
    assert!(
        run_expecting_failure(dir, &["prompt", "rm", "greeting", "--release", "0.0.3"]).contains("not found")
    );
    // The newest version is offline, so the one before it is the latest.
    assert!(run(dir, &["skill", "rm", "tidy", "--keep", "1"]).starts_with("deleted 1 old"));
    run(dir, &["skill", "get", "tidy", "got"]);
    node.stop();
}

#[test]
fn repeated_import_keeps_local_changes_of_prompts_and_skills() {
    let (source_dir, source) = start_node_in_temp_dir();
    create_sample_resources(source_dir.path(), &source);
    let (dir, node) = start_node_in_temp_dir();
    let url = format!("http://{}", source.http_address());
    let import = |more: &[&str]| {
        let command = [
            "import",
            "nacos",
            &url,
            "--without-users",
            "--policy",
            "overwrite",
        ];
        run(dir.path(), &[&command[..], more].concat())
    };
    let move_label = |node: &Node, version: &str| {
        let labels = format!("labels=%7B%22stable%22:%22{version}%22%7D");
        send_request(
            node,
            "PUT",
            &format!("/prompt/labels?namespaceId=test&promptKey=greeting&{labels}"),
        );
    };
    import(&[]);

    move_label(&node, "0.0.2");
    send_request(
        &node,
        "PUT",
        "/skills/scope?namespaceId=test&skillName=tidy&scope=PRIVATE",
    );
    push_skill(source_dir.path(), "Sort once more.", &["-n", "test", "--public"]);
    for _ in 0..2 {
        let report = import(&[]);
        assert!(report.contains("was changed in this cluster"), "{report}");
        let state = prompt_and_skill_state(&node);
        assert_eq!(state[1][0]["stable"], "0.0.2", "{state}");
        assert_eq!(state[1][3], "PRIVATE", "{state}");
        assert_eq!(state[2], prompt_and_skill_state(&source)[2]);
    }

    import(&["--ignore-base"]);
    assert_eq!(prompt_and_skill_state(&node), prompt_and_skill_state(&source));
    move_label(&source, "0.0.2");
    import(&[]);
    assert_eq!(prompt_and_skill_state(&node), prompt_and_skill_state(&source));
    source.stop();
    node.stop();
}

#[test]
fn import_and_export_include_prompts_and_skills() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    create_sample_resources(dir, &node);
    let [(importing, imported), (_exported, exported)] = [start_node_in_temp_dir(), start_node_in_temp_dir()];
    let (source, target) = (
        format!("http://{}", node.http_address()),
        format!("http://{}", exported.http_address()),
    );
    for (dir, command, copy) in [
        (importing.path(), ["import", "nacos", &source], &imported),
        (dir, ["export", "nacos", &target], &exported),
    ] {
        let copy_with = |more: &[&str]| {
            run_json(
                dir,
                &[&command[..], &["--json", "--without-users"], more].concat(),
            )
        };
        assert_eq!(copy_with(&["--dry-run"])["counts"]["created"], 7, "{command:?}");
        assert_eq!(copy_with(&[])["counts"]["created"], 7, "{command:?}");
        assert_eq!(
            prompt_and_skill_state(copy),
            prompt_and_skill_state(&node),
            "{command:?}"
        );
        assert_eq!(copy_with(&[])["counts"]["equal"], 7, "{command:?}");
        send_request(
            copy,
            "POST",
            "/prompt/offline?namespaceId=test&promptKey=greeting&version=0.0.2",
        );
        let skipping = copy_with(&["--policy", "skip"]);
        assert_eq!(skipping["counts"]["kept"], 1, "{command:?}");
        if command[0] == "import" {
            assert_eq!(copy_with(&["--policy", "overwrite"])["counts"]["kept"], 1);
        }
        assert_eq!(
            copy_with(&["--policy", "overwrite", "--ignore-base"])["counts"]["changed"],
            1,
            "{command:?}"
        );
        assert_eq!(
            prompt_and_skill_state(copy),
            prompt_and_skill_state(&node),
            "{command:?}"
        );
    }
    let output = run(dir, &["export", "r-nacos", "all.data"]);
    assert!(
        output.contains("- prompt test/greeting") && output.contains("- skill test/tidy"),
        "{output}"
    );
    let output = run(dir, &["export", "zip", "all.zip", "-n", "test"]);
    assert!(
        output.contains("prompts") && output.contains("skills"),
        "{output}"
    );
    for node in [node, imported, exported] {
        node.stop();
    }
}

#[test]
fn replica_cluster_gets_published_versions() {
    let dir = tempfile::TempDir::new().expect("a directory");
    let node = Node::start_with_settings(dir.path(), "RNACOS_INIT_ADMIN_PASSWORD=long-enough-1\n");
    run(dir.path(), &["health", "--wait", "30"]);
    run(dir.path(), &["namespace", "add", "test"]);
    for text in ["one", "two"] {
        put_prompt(dir.path(), text, &["-n", "test"]);
        push_skill(dir.path(), text, &["-n", "test"]);
    }
    let (second, site) = start_node_in_temp_dir();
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
            &format!("http://{}", node.http_address()),
            "--remote-user",
            "nacos",
            "--remote-password",
            "long-enough-1",
            "--namespaces",
            "test",
        ],
    );
    wait_until_blocking("the status names what is only here", || {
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
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    create_sample_resources(dir, &node);
    let promote = ["config", "promote", "test", "prod", "--yes"];
    let planned = run(dir, &[&promote[..], &["--dry-run"]].concat());
    assert!(
        planned.contains("+ prompt greeting 0.0.2") && planned.contains("+ skill tidy 0.0.2"),
        "{planned}"
    );
    run_expecting_failure(dir, &["prompt", "get", "greeting", "-n", "prod"]);
    run(dir, &promote);
    assert_eq!(run(dir, &["prompt", "get", "greeting", "-n", "prod"]), "two");
    assert!(run(dir, &["namespace", "ls"]).contains("prod"));
    assert!(!run(dir, &promote).contains("greeting"));
    // The target already has the latest version of the source, so a promotion keeps the hotfix.
    push_skill(dir, "A hotfix.", &["-n", "prod"]);
    assert!(!run(dir, &promote).contains("~ skill tidy"));
    assert!(run(dir, &["skill", "ls", "-n", "prod"]).contains("0.0.3"));

    let server = "serverSpecification=%7B%22name%22:%22pay%22,%22version%22:%221%22%7D";
    send_request(&node, "POST", &format!("/mcp/version?namespaceId=test&{server}"));
    let promote_server = ["config", "promote", "test", "prod", "mcp/pay", "--yes"];
    run(dir, &promote_server);
    send_request(
        &node,
        "PUT",
        "/mcp/status?namespaceId=prod&mcpName=pay&enabled=false",
    );
    run(dir, &promote_server);
    assert_eq!(
        send_request(&node, "GET", "/mcp?namespaceId=prod&mcpName=pay")["enabled"],
        false
    );

    // An approval rule rejects the skill, so the config is not promoted either.
    push_skill(dir, "Sort a fourth time.", &["-n", "test", "--release", "1.0.0"]);
    run(dir, &["config", "put", "b.txt", "prompt", "-n", "test"]);
    run(
        dir,
        &[
            "namespace",
            "approvals",
            "prod",
            "1",
            "--of-group",
            "skill",
            "--approver-role",
            "*",
        ],
    );
    assert!(run_expecting_failure(dir, &promote).contains("nothing was changed"));
    run_expecting_failure(dir, &["config", "get", "b.txt", "-n", "prod"]);
    node.stop();
}

#[test]
fn pattern_for_the_configs_of_an_application_leaves_its_mcp_server_alone() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let release = |namespace: &str, version: &str, description: &str| {
        let server =
            json!({"name": "weather", "protocol": "mcp-sse", "version": version, "description": description});
        let service =
            json!({"namespaceId": namespace, "groupName": "mcp-endpoints", "serviceName": "weather"});
        let endpoint = json!({"type": "REF", "data": service});
        let file = json!({"serverSpecification": server, "endpointSpecification": endpoint});
        fs::write(dir.join("server"), file.to_string()).expect("a file");
        run(dir, &["mcp", "put", "server", "-n", namespace]);
    };
    let promote = |pattern| run(dir, &["config", "promote", "test", "prod", pattern, "--yes"]);
    let served = || run_json(dir, &["mcp", "get", "weather", "-n", "prod"])["version"].take();
    run(dir, &["namespace", "add", "test"]);
    release("test", "1.0.0", "first");
    promote("mcp/weather");
    assert!(!promote("").contains("MCP server weather"));
    let data_id =
        run_json(dir, &["config", "ls", "-n", "test", "-g", "mcp-server", "--json"])[0]["dataId"].take();
    let version = [
        data_id.as_str().expect("a Data ID"),
        "-n",
        "test",
        "-g",
        "mcp-server",
    ];
    let stored = run(dir, &[&["config", "get"], &version[..]].concat());
    fs::write(dir.join("server"), stored.replace("first", "corrected")).expect("a file");
    run(dir, &[&["config", "put"], &version[..], &["server"]].concat());
    assert!(promote("").contains("not copied: MCP server weather"));

    release("test", "1.1.0", "second");
    run(dir, &["config", "put", "weather.json", "server", "-n", "test"]);
    assert!(promote("weather").contains("use the pattern mcp/weather"));
    assert_eq!(served(), "1.0.0");
    run(dir, &["config", "get", "weather.json", "-n", "prod"]);
    promote("mcp/weather");
    assert_eq!(served(), "1.1.0");
    node.stop();
}

#[test]
fn copied_mcp_server_refers_to_services_of_target_namespace() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    for namespace in ["test", "promoted", "zipped", "put", "pushed"] {
        run(dir, &["namespace", "add", namespace]);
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
        fs::write(dir.join("server"), file.to_string()).expect("a file");
        run(dir, &["mcp", "put", "server", "-n", "test"]);
        fs::write(dir.join("server"), run(dir, &["mcp", "get", name, "-n", "test"])).expect("a file");
        run(dir, &["mcp", "put", "server", "-n", "put"]);
    }
    run(dir, &["config", "promote", "test", "promoted", "--yes"]);
    run(
        dir,
        &["config", "promote", "test", "promoted", "mcp/maps", "--yes"],
    );
    run(dir, &["export", "zip", "all.zip", "-n", "test"]);
    run(
        dir,
        &["import", "zip", "all.zip", "-n", "zipped", "--entry", "mcp/maps"],
    );
    run(dir, &["config", "pull", "tree", "-n", "test", "--include", "*"]);
    run(
        dir,
        &[
            "config",
            "push",
            "tree",
            "-n",
            "pushed",
            "--yes",
            "--include",
            "*",
        ],
    );
    for namespace in ["promoted", "zipped", "put", "pushed"] {
        let get = |name| run_json(dir, &["mcp", "get", name, "-n", namespace]);
        let stock = get("stock");
        assert_eq!(
            stock["remoteServerConfig"]["serviceRef"]["namespaceId"],
            namespace
        );
        // Gateways read the MCP server directly from its config.
        let data_id = format!("{}-1.0.0-mcp-server.json", stock["id"].as_str().expect("an id"));
        let stored = run_json(
            dir,
            &["config", "get", &data_id, "-g", "mcp-server", "-n", namespace],
        );
        assert_eq!(
            stored["remoteServerConfig"], stock["remoteServerConfig"],
            "{namespace}"
        );
        wait_until_blocking("the copy has its direct address", || {
            get("maps")["backendEndpoints"][0]["address"] == "10.0.0.1"
        });
    }
    node.stop();
}

#[test]
fn repeated_build_keeps_withdrawn_content_offline_and_drafts_intact() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let promote = ["config", "promote", "public", "prod", "--yes"];
    put_prompt(dir, "bad", &[]);
    run(dir, &promote);
    send_request(
        &node,
        "POST",
        "/prompt/offline?namespaceId=prod&promptKey=greeting&version=0.0.1",
    );
    put_prompt(dir, "hotfix", &["-n", "prod"]);
    assert!(run(dir, &promote).contains("is offline in namespace prod"));
    assert!(put_prompt(dir, "bad", &["-n", "prod"]).contains("remains offline"));
    assert_eq!(run(dir, &["prompt", "get", "greeting", "-n", "prod"]), "hotfix");

    push_skill(dir, "one", &[]);
    send_request(&node, "POST", "/skills/draft?skillName=tidy&basedOnVersion=0.0.1");
    fs::write(dir.join("tidy/notes.md"), "two").expect("a file");
    assert!(run_expecting_failure(dir, &["skill", "push", "tidy"]).contains("draft"));
    node.stop();
}

#[test]
fn agent_put_uses_registered_endpoints_and_does_not_undo_a_rollback() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let put = |version: &str| {
        let card = json!({"name": "travel", "version": version, "url": "http://card.example/"});
        fs::write(dir.join("card.json"), card.to_string()).expect("a file");
        run(dir, &["agent", "put", "card.json"])
    };
    put("1.0.0");
    let provider = "serviceName=travel::1.0.0&groupName=agent-endpoints&ip=10.0.0.1&port=80\
        &metadata=preserved.heart.beat.timeout%3D600000,preserved.ip.delete.timeout%3D600000";
    node.send_request("POST", &format!("/nacos/v1/ns/instance?{provider}"))
        .assert_ok();
    let output = put("1.1.0");
    assert!(
        output.contains("clients get 1.0.0 until a provider of 1.1.0 registers"),
        "{output}"
    );
    assert_eq!(
        run_json(dir, &["agent", "get", "travel"])["url"],
        "http://10.0.0.1:80"
    );

    let before = send_request(&node, "GET", "/a2a/version/list?agentName=travel");
    let output = put("1.0.0");
    assert!(output.contains("already exists"), "{output}");
    assert_eq!(
        send_request(&node, "GET", "/a2a/version/list?agentName=travel"),
        before
    );

    run(dir, &["agent", "set-latest", "travel", "1.0.0"]);
    let output = put("1.1.0");
    assert!(output.contains("was rolled back"), "{output}");
    let versions = send_request(&node, "GET", "/a2a/version/list?agentName=travel");
    assert_eq!([&versions[0]["marked"], &versions[1]["rolledBack"]], [true, true]);
}
