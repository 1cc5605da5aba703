//! Releasing an MCP server is atomic: after the node is killed, each MCP server is either complete or absent.

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use support::http::{Request, request};
use support::process::Node;
use support::wait::{TEST_TIMEOUT, block_on, wait_until_blocking};

const ROUNDS: u64 = 5;
const TOOL_COUNT: usize = 200;

fn request_with_query(node: &Node, method: &str, path: &str, fields: &[(&str, &str)]) -> Request {
    request(node.http_address(), method, &format!("/nacos{path}")).query(fields)
}

fn read(node: &Node, path: &str, fields: &[(&str, &str)]) -> Value {
    let response = request_with_query(node, "GET", path, fields).send_blocking();
    response.assert_ok().json()
}

fn release_mcp_server(node: &Node, name: &str) -> bool {
    let server = json!({"name": name, "protocol": "stdio", "versionDetail": {"version": "1.0.0"}});
    let tools: Vec<Value> = (0..TOOL_COUNT)
        .map(|tool| json!({"name": format!("t{tool}")}))
        .collect();
    let (server, tools) = (server.to_string(), json!({"tools": tools}).to_string());
    let fields = [
        ("serverSpecification", server.as_str()),
        ("toolSpecification", tools.as_str()),
    ];
    let request = request_with_query(node, "POST", "/v3/admin/ai/mcp", &fields);
    block_on(request.try_send()).is_ok_and(|response| response.status == 200)
}

fn count_configs(node: &Node, group: &str) -> u64 {
    let query = [
        ("dataId", ""),
        ("group", group),
        ("search", "accurate"),
        ("pageNo", "1"),
        ("pageSize", "1"),
    ];
    let found = read(node, "/v1/cs/configs", &query);
    found["totalCount"].as_u64().expect("a number")
}

#[test]
fn mcp_releases_are_atomic_across_kills() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut known = 0;
    for round in 0..ROUNDS {
        let node = Node::start_fresh(dir.path());
        // Each round starts from the state that the previous kill left.
        let servers = count_configs(&node, "mcp-server-versions");
        assert!(servers >= known, "{known} were acknowledged, {servers} are there");
        assert_eq!(
            [servers; 2],
            ["mcp-server", "mcp-tools"].map(|group| count_configs(&node, group))
        );
        let listed = read(
            &node,
            "/v3/admin/ai/mcp/list",
            &[("pageNo", "1"), ("pageSize", "500")],
        );
        for server in listed["data"]["pageItems"].as_array().expect("a page") {
            let name = server["name"].as_str().expect("a name");
            let whole = read(&node, "/v3/admin/ai/mcp", &[("mcpName", name)]);
            let tools = whole["data"]["toolSpec"]["tools"].as_array().map(Vec::len);
            assert_eq!(tools, Some(TOOL_COUNT), "{name}");
        }
        wait_until_blocking("a release succeeds", || {
            release_mcp_server(&node, &format!("s-{round}"))
        });
        known = servers + 1;
        let (done, acknowledged) = mpsc::channel();
        thread::scope(|scope| {
            let node = &node;
            scope.spawn(move || {
                for number in 0.. {
                    if !release_mcp_server(node, &format!("s-{round}-{number}")) {
                        break;
                    }
                    done.send(()).expect("the test counts");
                }
            });
            acknowledged.recv_timeout(TEST_TIMEOUT).expect("a release");
            // Each round kills the node at a different point in a release.
            thread::sleep(Duration::from_millis(7 * round));
            node.kill();
            known += 1 + acknowledged.iter().count() as u64;
        });
    }
}
