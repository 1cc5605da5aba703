//! `domain::ai`: the life cycle of prompts and skills, and client input for MCP servers and agents.
//!
//! * After any operations on a prompt or skill, there is at most one draft, no version occurs twice, the latest version
//!   is the highest online one, and labels point to published versions. A rejected change has no effect. A change
//!   stores and removes exactly the contents of the added and deleted versions.
//! * Any JSON can be passed as an agent card or as an MCP server summary. Filling in a card's defaults is idempotent,
//!   so clients that compare agent cards see no spurious change.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use domain::ai::prompts_and_skills::{AiResourceError, Content, Resource, State, VersionContentChanges};
use domain::ai::version::{Version, compare};
use domain::ai::{JsonObject, agent, mcp};
use domain::model::Md5;

use crate::input::FuzzInput;

/// Version strings that exercise the ordering rules.
const VERSIONS: [&str; 6] = ["0.0.1", "1.0.0", "1.0.0-rc.1", "1.0.10", "1.0.9", "x"];

/// Checks the life cycle invariants of prompts and skills, and the parsing of client JSON.
pub fn check(data: &[u8]) {
    if let Ok(object) = serde_json::from_slice::<JsonObject>(data) {
        check_client_json(&object);
    }
    let mut input = FuzzInput::new(data);
    let (mut resource, mut stored) = (Resource::default(), BTreeSet::new());
    while !input.is_empty() {
        let before = resource.clone();
        match apply_arbitrary_operation(&mut resource, &mut input) {
            Ok(contents) => {
                for (version, content) in contents {
                    match content {
                        Some(_) => drop(stored.insert(version)),
                        None => assert!(stored.remove(&version), "{version} had no content"),
                    }
                }
            }
            Err(_) => assert_eq!(resource, before, "a refused change"),
        }
        check_invariants(&resource, &stored);
    }
}

fn apply_arbitrary_operation(
    resource: &mut Resource,
    input: &mut FuzzInput<'_>,
) -> Result<VersionContentChanges, AiResourceError> {
    let version = VERSIONS[input.number_below(VERSIONS.len())];
    let content = |input: &mut FuzzInput<'_>| {
        let bytes = Bytes::copy_from_slice(input.read_bytes(2));
        Content {
            md5: Md5::of(&bytes),
            bytes,
            author: "ann".into(),
            message: "".into(),
            now_ms: 7,
        }
    };
    let none = |()| VersionContentChanges::new();
    match input.number_below(9) {
        0 => {
            let wanted = input.read_bool().then_some(version);
            let created = resource.create_draft(wanted, input.read_bool(), content(input));
            created.map(|(_, contents)| contents)
        }
        1 => resource.update_draft_content(content(input)),
        2 => resource.delete_draft(),
        3 => resource
            .submit(Some(version), 7)
            .map(|_| VersionContentChanges::new()),
        4 => resource.submit(None, 7).map(|_| VersionContentChanges::new()),
        5 => resource.publish(version, 7).map(none),
        6 => resource.force_publish(version, 7).map(none),
        7 => resource.take_offline(version, 7).map(none),
        _ => resource
            .set_labels(BTreeMap::from([("stable".into(), version.into())]))
            .map(none),
    }
}

fn check_invariants(resource: &Resource, stored: &BTreeSet<Box<str>>) {
    let versions: BTreeSet<_> = resource.versions.iter().map(|one| one.version.clone()).collect();
    assert_eq!(versions.len(), resource.versions.len(), "a version occurs twice");
    assert_eq!(versions, *stored, "versions and their contents");
    let drafts = resource.versions.iter().filter(|one| one.state == State::Draft);
    assert!(drafts.count() <= 1);
    let number = |version: &str| Version::parse(version).expect("a version");
    let greatest = resource.online_versions().map(|one| number(&one.version)).max();
    assert_eq!(
        resource.latest_version().map(|one| number(&one.version)),
        greatest
    );
    for version in resource.labels.values() {
        let state = resource.version(version).map(|one| one.state);
        assert!(
            state.is_some_and(|state| state != State::Draft),
            "{version}: {state:?}"
        );
    }
}

fn check_client_json(object: &JsonObject) {
    if let Ok(card) = agent::normalize_card(object.clone()) {
        let again = agent::normalize_card(card.clone());
        assert_eq!(again.as_ref(), Ok(&card), "a card that is completed again");
    }
    let mut summary = mcp::McpServerSummary(object.clone());
    let latest = summary.latest_version().map(str::to_owned);
    summary.release_version("7", object, false, 0);
    let _any = (
        summary.all_versions(),
        mcp::resolve_endpoints(object, |_| Vec::new()),
    );
    if let Some(latest) = latest {
        summary.hide_version(&latest, State::Offline, 0);
        assert_ne!(summary.latest_version(), Some(&*latest));
        assert!(compare(&latest, &latest).is_eq());
    }
}

/// Seed inputs: agent cards in both formats, an MCP server summary, and the life cycle of a prompt.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let old = br#"{"name":"a","version":"1","url":"http://a","preferredTransport":"JSONRPC","protocolVersion":"0.3.0",
        "additionalInterfaces":[{"url":"http://b","transport":"GRPC"}],"capabilities":{}}"#;
    let new = br#"{"name":"a","version":"1","supportsAuthenticatedExtendedCard":true,"capabilities":{},
        "supportedInterfaces":[{"url":"http://a","protocolBinding":"GRPC","protocolVersion":"1.0"}]}"#;
    let summary = br#"{"name":"a","protocol":"http","latestPublishedVersion":"1.0.0",
        "versionDetails":[{"version":"1.0.0","is_latest":true},{"version":"0.9.0"}],
        "remoteServerConfig":{"serviceRef":{"namespaceId":"a","groupName":"b","serviceName":"c"},
        "frontEndpointConfigList":[{"endpointType":"DIRECT","endpointData":"a:1"}]}}"#;
    let life = [
        [0, 0, 0, 0, 1, 2],
        [0, 4, 0, 0, 1, 0],
        [1, 0, 1, 0, 1, 2],
        [1, 6, 0, 8, 1, 7],
    ];
    let seeds = [
        ("seed-old-card", old.to_vec()),
        ("seed-new-card", new.to_vec()),
        ("seed-summary", summary.to_vec()),
        ("seed-life", life.concat()),
        ("seed-empty", Vec::new()),
    ];
    seeds.map(|(name, data)| (name.to_owned(), data)).into()
}
