//! Replays the requests that were recorded against Java Nacos on in-process servers, and compares the responses.
//!
//! Goal: an SDK or tool that works with Nacos works with this server. Method: every recorded request of a suite is
//! sent in the recorded order. *Lenient* agreement covers everything that a client would notice. It is required for
//! all cases except those in [`KNOWN_DIFFERENCES`]. The cases in that list must really differ, since
//! a table in docs/internals/nacos-protocol.md is generated from it. Strict agreement is counted per suite.
//!
//! `REPLAY=v1.config cargo test --test server conformance -- --nocapture` prints the strict differences of a group.

mod diff;
mod known_differences;
mod latest_nacos;
mod replay;

use serde_json::Value;
use support::generated::assert_section_up_to_date;
use support::test_server::TestServer;

use self::diff::{RecordedResponse, Strictness, diff};
use self::known_differences::{
    ALLOWED_EXTRA_FIELDS, FIELDS_OF_NEWER_NACOS, KNOWN_DIFFERENCES, SUPERSEDED_RECORDINGS,
};
use self::replay::{Case, ReplayPass};

/// Recorded requests with their responses.
struct RecordedSuite {
    name: &'static str,
    /// Context path of the requests. The console of Nacos 3 has none.
    context: &'static str,
    cases: &'static str,
    responses: &'static str,
}

macro_rules! suite {
    ($name:literal, $context:literal) => {
        RecordedSuite {
            name: $name,
            context: $context,
            cases: include_str!(concat!("../suites/oracle/cases_", $name, ".json")),
            responses: include_str!(concat!("../suites/oracle/oracle_", $name, ".json")),
        }
    };
}

/// Minimum percentages of the compared requests whose responses must match Nacos.
const LENIENT_MATCH_PERCENT_MIN: usize = 97;
const STRICT_MATCH_PERCENT_MIN: usize = 90;

/// The same settings as for the recorded Nacos.
const SETTINGS: &[(&str, &str)] = &[
    ("RNACOS_NAMING_METADATA_MAX", "1024"),
    ("RNACOS_PASSWORD_POLICY", "none"),
    ("RNACOS_INIT_ADMIN_PASSWORD", "nacos"),
    ("RNACOS_LOGIN_FAILURES_PER_MINUTE", "100000"),
];

/// Settings that decide which groups of routes require a login.
fn auth_settings(is_guarded: &'static str) -> [(&'static str, &'static str); 3] {
    [
        "RNACOS_ENABLE_OPEN_API_AUTH",
        "RNACOS_ENABLE_ADMIN_AUTH",
        "RNACOS_ENABLE_CONSOLE_AUTH",
    ]
    .map(|name| (name, is_guarded))
}

#[tokio::test(flavor = "multi_thread")]
async fn v1_and_v2_responses_match_nacos() {
    compare_with_recordings(&[suite!("base", "/nacos")], &auth_settings("false")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn v3_responses_match_nacos() {
    compare_with_recordings(&[suite!("v3", "/nacos")], &auth_settings("false")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn console_responses_match_nacos() {
    compare_with_recordings(&[suite!("v3console", "")], &auth_settings("false")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_match_nacos_with_auth_enabled() {
    let identity = [
        ("RNACOS_SERVER_IDENTITY_KEY", "serverIdentity"),
        ("RNACOS_SERVER_IDENTITY_VALUE", "security"),
    ];
    let settings: Vec<_> = auth_settings("true").into_iter().chain(identity).collect();
    compare_with_recordings(&[suite!("auth", "/nacos"), suite!("v3auth", "/nacos")], &settings).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn v3_responses_match_newer_nacos_versions() {
    for (list, is_guarded) in [("open", "false"), ("logins", "true")] {
        let node = start_server(&auth_settings(is_guarded)).await;
        let mut pass = ReplayPass::new(node.address(), "/nacos", "newest");
        pass.wait_for_login("nacos", "nacos").await;
        let found = latest_nacos::collect_differences(list, &mut pass).await;
        assert!(found.is_empty(), "{}", found.join("\n"));
        node.close().await;
    }
}

async fn start_server(settings: &[(&str, &str)]) -> TestServer {
    TestServer::start(&[SETTINGS, settings].concat()).await
}

/// Number of cases whose responses match the Nacos recordings.
#[derive(Default)]
struct MatchCounts {
    scored: usize,
    lenient: usize,
    strict: usize,
}

async fn compare_with_recordings(suites: &[RecordedSuite], settings: &[(&str, &str)]) {
    let (mut score, mut failures) = (MatchCounts::default(), Vec::new());
    for suite in suites {
        Box::pin(replay_suite(suite, settings, &mut score, &mut failures)).await;
    }
    let share = |agreed: usize| agreed * 100 / score.scored.max(1);
    eprintln!(
        "{}: of {} cases {} agree leniently ({} %), {} strictly ({} %)",
        suites
            .iter()
            .map(|suite| suite.name)
            .collect::<Vec<_>>()
            .join(", "),
        score.scored,
        score.lenient,
        share(score.lenient),
        score.strict,
        share(score.strict)
    );
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(
        score.lenient * 100 >= score.scored * LENIENT_MATCH_PERCENT_MIN,
        "too few agree leniently"
    );
    assert!(
        score.strict * 100 >= score.scored * STRICT_MATCH_PERCENT_MIN,
        "too few agree strictly"
    );
}

async fn replay_suite(
    suite: &RecordedSuite,
    settings: &[(&str, &str)],
    score: &mut MatchCounts,
    failures: &mut Vec<String>,
) {
    let node = start_server(settings).await;
    let run = format!("q{:07x}", rand::random::<u32>() & 0x0fff_ffff);
    eprintln!("names of this pass contain {run}");
    let mut pass = ReplayPass::new(node.address(), suite.context, &run);
    pass.wait_for_login("nacos", "nacos").await;

    let cases: Vec<Value> = serde_json::from_str(suite.cases).expect("cases");
    let recording: Value = serde_json::from_str(suite.responses).expect("answers");
    let shown = std::env::var("REPLAY").ok();
    for case in cases.into_iter().map(Case) {
        let recorded = &recording["answers"][case.name()];
        let recorded = (!recorded.is_null()).then_some(RecordedResponse(recorded));
        let agrees = |response: &replay::NormalizedResponse| {
            recorded
                .as_ref()
                .is_none_or(|recorded| diff(&case, recorded, response, Strictness::Strict).is_empty())
        };
        let response = pass.send(&case, agrees).await;
        let is_scored = |recorded: &&RecordedResponse<'_>| {
            case.counts_toward_match_rate() && !recorded.is_disabled_path()
        };
        let Some(recorded) = recorded.as_ref().filter(is_scored) else {
            continue;
        };
        let mut strict = diff(&case, recorded, &response, Strictness::Strict);
        strict.retain(|difference| !is_field_of_newer_nacos(&case, difference));
        let unlisted = strict.iter().filter_map(|difference| extra_field(difference));
        let unlisted =
            unlisted.filter(|field| !is_allowed_extra_field(&case, field) && response.status < 400);
        failures.extend(unlisted.map(|field| {
            format!(
                "{} {}: the field {field} is not in EXTRA",
                case.name(),
                case.0["path"]
            )
        }));
        if shown.as_deref() == Some(case.group()) && !strict.is_empty() {
            eprintln!("{}: {}", case.name(), strict.join("; "));
        }
        let lenient = diff(&case, recorded, &response, Strictness::Lenient);
        let is_known = KNOWN_DIFFERENCES.iter().any(|(name, _)| *name == case.name());
        if case.is_anonymous_namespace_list() {
            continue;
        }
        if SUPERSEDED_RECORDINGS
            .iter()
            .any(|(_, names)| names.contains(&case.name()))
        {
            if strict.is_empty() {
                failures.push(format!("{} is as recorded: take it from the list", case.name()));
            }
            continue;
        }
        score.scored += 1;
        score.strict += usize::from(strict.is_empty());
        score.lenient += usize::from(lenient.is_empty());
        match (lenient.is_empty(), is_known) {
            (false, false) => failures.push(format!("{}: {}", case.name(), lenient.join("; "))),
            (true, true) => failures.push(format!("{} agrees now: take it from the list", case.name())),
            (true, false) | (false, true) => {}
        }
    }
    node.close().await;
}

/// True if the difference is a field that newer versions of Nacos have.
fn is_field_of_newer_nacos(case: &Case, difference: &str) -> bool {
    let is_v3 = case.0["path"]
        .as_str()
        .is_some_and(|path| path.starts_with("/v3/"));
    is_v3
        && extra_field(difference)
            .is_some_and(|field| FIELDS_OF_NEWER_NACOS.iter().any(|(name, _)| *name == field))
}

/// Returns the field name if the difference is a field that the recorded response does not have.
fn extra_field(difference: &str) -> Option<&str> {
    difference.strip_suffix(" is extra")?.rsplit('/').next()
}

fn is_allowed_extra_field(case: &Case, field: &str) -> bool {
    let path = case.0["path"].as_str().unwrap_or_default();
    ALLOWED_EXTRA_FIELDS
        .iter()
        .any(|(route, fields)| path.starts_with(route) && fields.contains(&field))
}

/// docs/internals/nacos-protocol.md must list the accepted differences with their reasons.
#[test]
fn accepted_differences_are_documented() {
    let file = "docs/internals/nacos-protocol.md";
    let (begin, end) = ("<!-- differences -->\n", "<!-- end of differences -->");
    let mut table = String::from("| Recorded case | Here |\n|---|---|\n");
    for (name, reason) in KNOWN_DIFFERENCES {
        table.push_str(&format!("| `{name}` | {reason} |\n"));
    }
    for (name, version) in FIELDS_OF_NEWER_NACOS {
        table.push_str(&format!("| field `{name}` below `/v3` | {version} |\n"));
    }
    for (route, fields) in ALLOWED_EXTRA_FIELDS {
        let fields: Vec<_> = fields.iter().map(|name| format!("`{name}`")).collect();
        table.push_str(&format!(
            "| answers of `{route}` | additional fields: {} |\n",
            fields.join(", ")
        ));
    }
    for (reason, names) in SUPERSEDED_RECORDINGS {
        let names: Vec<_> = names.iter().map(|name| format!("`{name}`")).collect();
        table.push_str(&format!("| {} | as Nacos 3.3: {reason} |\n", names.join(", ")));
    }
    assert_section_up_to_date(file, (begin, end), &table);
}
