//! For random releases, permissions and approval rules: a dry run returns the same response as the real run, and
//! neither a dry run nor a rejected release changes anything.

use std::collections::{BTreeMap, BTreeSet};

use domain::model::Md5;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::{ReleaseFixture, ai_publish_path, config_change, merge_json_objects};

const NAMESPACES: [&str; 2] = ["test", "prod"];
const SAMPLE_DATA_IDS: [&str; 2] = ["a.json", "b.json"];
const CONTENTS: [&str; 3] = ["1", "2", "{"];
const ROUNDS: usize = 150;

fn pick_random<T: Clone>(rng: &mut StdRng, from: &[T]) -> T {
    from.choose(rng).expect("a choice").clone()
}

fn random_change(rng: &mut StdRng) -> Value {
    let content = rng.random_bool(0.8).then(|| pick_random(rng, &CONTENTS));
    let change = config_change(
        pick_random(rng, &NAMESPACES),
        pick_random(rng, &SAMPLE_DATA_IDS),
        content,
    );
    let md5 = Md5::of(pick_random(rng, &CONTENTS).as_bytes()).to_string();
    let variant = |kind| json!({"grayName": "v", "grayType": kind, "grayRuleExp": "10.0.0.1"});
    let more = match rng.random_range(0..12) {
        0 => json!({"md5": ""}),
        1 => json!({"md5": md5}),
        2 | 3 => variant("beta"),
        4 => variant("unknown"),
        _ => json!({}),
    };
    merge_json_objects(change, more)
}

fn random_request(rng: &mut StdRng, created: &[Value]) -> Value {
    let what = match created.last().filter(|_| rng.random_bool(0.15)) {
        Some(id) => json!({"undo": {"releases": [id]}}),
        None => json!({"changes": Vec::from_iter((0..rng.random_range(1..3)).map(|_| random_change(rng)))}),
    };
    // The scheduled time is in 2096, so it is never reached.
    let at_ms = 4_000_000_000_000_i64 + rng.random_range(0..3);
    let routes = [
        json!({}),
        json!({}),
        json!({"emergencyReason": "fire"}),
        json!({"propose": true}),
        json!({"atMs": at_ms}),
    ];
    merge_json_objects(what, pick_random(rng, &routes))
}

async fn visible_state(site: &ReleaseFixture) -> Vec<Value> {
    let mut all = vec![
        site.send_admin_request("GET", "/v3/console/rnacos/audit", "pageSize=1")
            .await,
        site.send_admin_request("GET", "/v3/console/rnacos/proposals", "")
            .await,
    ];
    for namespace in NAMESPACES {
        for name in SAMPLE_DATA_IDS {
            let query = format!("namespaceId={namespace}&groupName=g&dataId={name}&pageNo=1&pageSize=1");
            all.push(
                site.send_admin_request("GET", "/v3/admin/cs/history/list", &query)
                    .await,
            );
            all.push(site.config(namespace, name).await);
        }
    }
    all
}

/// Strips the fields that only a real run can know from a response: the IDs of its release and its proposals.
fn strip_generated_ids((status, mut data): (u16, Value)) -> (u16, Value) {
    if let Some(data) = data.as_object_mut() {
        data.retain(|name, _| !["release", "proposal", "moreProposals", "isDryRun"].contains(&name.as_str()));
    }
    (status, data)
}

/// Asserts that a dry run has predicted the response. It does not look for an open proposal with the same changes, whose
/// warnings the real run then returns.
fn assert_predicted(predicted: (u16, Value), real: (u16, Value), about: &str) {
    if real.1["existing"] == true {
        assert_eq!(predicted.0, real.0, "{about}");
        return;
    }
    assert_eq!(
        strip_generated_ids(predicted),
        strip_generated_ids(real),
        "{about}"
    );
}

/// Removes the syntax errors that only a dry run reports, because the namespace has no checks.
fn strip_dry_run_syntax_errors(predicted: &mut Value, real: &Value) {
    let mut unmatched = real["warnings"].as_array().cloned().unwrap_or_default();
    let Some(warnings) = predicted.get_mut("warnings").and_then(Value::as_array_mut) else {
        return;
    };
    warnings.retain(|warning| {
        if let Some(position) = unmatched.iter().position(|other| other == warning) {
            unmatched.remove(position);
            return true;
        }
        !warning
            .as_str()
            .is_some_and(|text| text.contains("no valid JSON"))
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn dry_run_matches_real_run() {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let (site, mut rng) = (ReleaseFixture::open().await, StdRng::seed_from_u64(seed));
    let users = [
        site.admin.clone(),
        site.add_user("rita", "*:*:*", "r").await,
        site.add_user("tess", "test:*:*", "rw").await,
        site.add_user("nina", "*:*:*", "rw").await,
    ];
    site.grant_emergency_role("nina").await;
    let (mut created, mut seen) = (Vec::new(), BTreeSet::new());
    let mut syntax_modes = BTreeMap::from(NAMESPACES.map(|namespace| (namespace, "off")));
    for round in 0..ROUNDS {
        if round % 25 == 0 {
            let (namespace, mode) = (
                pick_random(&mut rng, &NAMESPACES),
                pick_random(&mut rng, &["off", "warn", "refuse"]),
            );
            site.send_admin_request(
                "PUT",
                "/v3/console/rnacos/syntax",
                &format!("namespaceId={namespace}&mode={mode}"),
            )
            .await;
            syntax_modes.insert(namespace, mode);
        }
        if round == ROUNDS / 3 {
            let rule = "namespaceId=prod&rules=%5B%7B%22dataId%22%3A%22a*%22%2C%22approvals%22%3A1%2C%22approverRole%22%3A%22*%22%7D%5D";
            site.send_admin_request("PUT", "/v3/console/rnacos/approvals", rule)
                .await;
        }
        let (user, request) = (pick_random(&mut rng, &users), random_request(&mut rng, &created));
        let about = format!("seed {seed}, round {round}: {request}");
        let before = visible_state(&site).await;
        let mut foreseen = site
            .try_release(
                &user,
                &merge_json_objects(request.clone(), json!({"dryRun": true})),
            )
            .await;
        assert_eq!(visible_state(&site).await, before, "{about}");
        let response = site.try_release(&user, &request).await;
        if response.0 != 200 {
            assert_eq!(visible_state(&site).await, before, "{about}");
        }
        created.extend(Some(response.1["release"].clone()).filter(Value::is_u64));
        seen.insert((response.0, response.1["proposal"].is_u64()));
        if syntax_modes.values().any(|mode| *mode == "off") {
            strip_dry_run_syntax_errors(&mut foreseen.1, &response.1);
        }
        assert_predicted(foreseen, response, &about);
    }
    let expected = [
        (200, false),
        (200, true),
        (400, false),
        (403, false),
        (409, false),
    ];
    assert!(seen.is_superset(&expected.into()), "{seen:?}");
    site.server.close().await;
}

/// Returns the method and target of a random change to the MCP server, the agent or the prompt `pay`.
fn random_ai_request(rng: &mut StdRng) -> (&'static str, String) {
    let (namespace, version) = (
        pick_random(rng, &NAMESPACES),
        pick_random(rng, &["1.0.0", "1.0.1", "2.0.0"]),
    );
    let (kind, text) = (
        pick_random(rng, &["mcp", "agent", "prompt"]),
        pick_random(rng, &["10.0.0.1", "10.0.0.2"]),
    );
    let named = |path| {
        format!("/v3/console/ai/{path}=pay&namespaceId={namespace}&version={version}&withRelease=true")
    };
    let (verb, target) = match (rng.random_range(0..6), kind) {
        (0, "mcp") => ("DELETE", named("mcp?mcpName")),
        (0, "agent") => ("DELETE", named("a2a?agentName")),
        (0, _) => ("DELETE", named("prompt?promptKey")),
        (1, "mcp") => ("POST", named("mcp/offline?mcpName")),
        (1, "prompt") => ("POST", named("prompt/offline?promptKey")),
        (2 | 3, "mcp" | "agent") => ("PUT", ai_publish_path(kind, namespace, version, text)),
        _ => ("POST", ai_publish_path(kind, namespace, version, text)),
    };
    let routes = [
        "",
        "",
        "&emergencyReason=fire",
        "&propose=true",
        "&atMs=4000000000000",
    ];
    (verb, target + pick_random(rng, &routes))
}

/// Returns the newest audit log row and the entire visible state of the AI registry, including direct endpoint
/// addresses, which are stored as service instances.
async fn ai_registry_state(site: &ReleaseFixture) -> Vec<Value> {
    let mut all = Vec::new();
    for (path, query) in [
        ("audit", "action=.&pageSize=1"),
        ("proposals", ""),
        ("ai", ""),
        ("machines", "address=10."),
    ] {
        all.push(
            site.send_admin_request("GET", &format!("/v3/console/rnacos/{path}"), query)
                .await,
        );
    }
    // This timestamp is computed for each response.
    for instance in all[3].as_array_mut().expect("instances") {
        instance["sinceMs"].take();
    }
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn ai_registry_dry_run_matches_real_run() {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let (site, mut rng) = (ReleaseFixture::open().await, StdRng::seed_from_u64(seed));
    let users = [
        site.admin.clone(),
        site.add_user("rita", "*:*:ai/*", "r").await,
        site.add_user("tess", "test:*:ai/pay", "rw").await,
        site.add_user("nina", "*:*:ai/*", "rw").await,
    ];
    site.grant_emergency_role("nina").await;
    let mut seen = BTreeSet::new();
    for round in 0..ROUNDS {
        if round == ROUNDS / 3 {
            let groups = ["prompt", "mcp-server", "mcp-server-versions", "agent"];
            let rules =
                json!(groups.map(|group| json!({"groupName": group, "approvals": 1, "approverRole": "*"})));
            let rules = super::encode_form(&[("namespaceId", "prod"), ("rules", &rules.to_string())]);
            site.send_admin_request("PUT", "/v3/console/rnacos/approvals", &rules)
                .await;
        }
        let (user, (verb, target)) = (pick_random(&mut rng, &users), random_ai_request(&mut rng));
        let about = format!("seed {seed}, round {round}: {verb} {target}");
        let before = ai_registry_state(&site).await;
        let foreseen = site.send(&user, verb, &format!("{target}&dryRun=true"), "").await;
        assert_eq!(ai_registry_state(&site).await, before, "{about}");
        let response = site.send(&user, verb, &target, "").await;
        if response.0 != 200 {
            assert_eq!(ai_registry_state(&site).await, before, "{about}");
        }
        seen.insert((response.0, response.1["proposal"].is_u64()));
        // Exclude the `result` field from the comparison, since it may contain a timestamp.
        let without_result = |(status, mut data): (u16, Value)| {
            data.as_object_mut().map(|data| data.remove("result"));
            (status, data)
        };
        assert_predicted(without_result(foreseen), without_result(response), &about);
    }
    let expected = [
        (200, false),
        (200, true),
        (403, false),
        (404, false),
        (409, false),
    ];
    assert!(seen.is_superset(&expected.into()), "{seen:?}");
    site.server.close().await;
}
