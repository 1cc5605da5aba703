//! Rules that ask for approvals hold for everybody and for every way to write.
//!
//! The table in `tests/fixtures/approvals.txt` is made by trying each way as each kind of client. A route for configs that is
//! neither in it nor in [`OUTSIDE`] fails the test.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::{Cursor, Write as _};
use std::process::Stdio;

use proto::nacos::config::{ConfigPublishRequest, ConfigRemoveRequest};
use serde_json::Value;

use crate::company::{person, server_with, token_of};
use support::accounts::{is_reviewed, token, user};
use support::directory::MockDirectory;
use support::door::{Answer, Door};
use support::grpc_node::Client;

const REFUSAL: &str = "others must approve this change first";
const IDENTITY: (&str, &str) = ("X-Automation", "a secret of some length");
const PROPOSALS: &str = "/v3/console/rnacos/proposals";
const RULE: &str = "%5B%7B%22approvals%22%3A1%7D%5D";

/// Routes of configs and namespaces that change nothing that clients read.
const OUTSIDE: [&str; 18] = [
    "POST /v1/cs/capacity",
    "POST /v1/cs/configs/listener",
    "POST /v1/cs/ops/localCache",
    "PUT /v1/cs/ops/log",
    "POST /v1/console/namespaces",
    "PUT /v1/console/namespaces",
    "POST /v2/console/namespace",
    "PUT /v2/console/namespace",
    "POST /v3/admin/core/namespace",
    "PUT /v3/admin/core/namespace",
    "POST /v3/console/core/namespace",
    "PUT /v3/console/core/namespace",
    "PUT /v3/console/rnacos/namespaces",
    "POST /v3/admin/cs/capacity",
    "POST /v3/admin/cs/config/rights",
    "POST /v3/admin/cs/ops/localCache",
    "PUT /v3/admin/cs/ops/log",
    "POST /v3/console/cs/config/export2",
];

/// A request that changes what clients read, or the rule.
struct Way {
    name: &'static str,
    verb: &'static str,
    route: &'static str,
    query: String,
    kind: &'static str,
    body: Vec<u8>,
}

fn way(name: &'static str, verb: &'static str, route: &'static str, query: impl Into<String>) -> Way {
    Way {
        name,
        verb,
        route,
        query: query.into(),
        kind: "application/x-www-form-urlencoded",
        body: Vec::new(),
    }
}

fn zip() -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let options = zip::write::SimpleFileOptions::default();
    zip.start_file("g/a", options).expect("an entry");
    zip.write_all(b"imported").expect("its text");
    let zip = zip.finish().expect("a file").into_inner();
    let head = b"--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.zip\"\r\n\r\n";
    [&head[..], &zip, b"\r\n--b--\r\n"].concat()
}

/// All ways, with the ids of the config `a` and of a config of the same name elsewhere.
fn ways(id: &str, other: &str) -> Vec<Way> {
    const NAME: &str = "dataId=a&groupName=g&namespaceId=prod";
    const OLD: &str = "dataId=a&group=g&tenant=prod";
    const BATCH: &str = "namespaceId=prod&changes=%5B%7B%22groupName%22%3A%22g%22%2C%22dataId%22%3A%22a%22%2C%22content%22%3A%22x%22%7D%5D";
    let new = format!("{NAME}&content=x");
    let old = format!("{OLD}&content=x");
    let gray = format!("{new}&grayName=n&grayType=beta&grayRuleExp=10.0.0.1");
    let into = "namespaceId=prod&policy=OVERWRITE";
    let sent = |way: Way, kind, body| Way { kind, body, ..way };
    let form = "multipart/form-data; boundary=b";
    let clone = || format!(r#"[{{"cfgId":"{other}"}}]"#).into_bytes();
    let item = br#"[{"item":"config","namespace":"prod","group":"g","name":"a","content":"restored"}]"#;
    let release = br#"{"changes":[{"namespaceId":"prod","groupName":"g","dataId":"a","content":"x"}]}"#;
    vec![
        way("console, rollback", "POST", "/v3/console/cs/config", &*new),
        way("v3", "POST", "/v3/admin/cs/config", &*new),
        way("v2", "POST", "/v2/cs/config", &*old),
        way("v1", "POST", "/v1/cs/configs", &*old),
        way(
            "beta",
            "POST",
            "/v1/cs/configs",
            format!("{old}&betaIps=10.0.0.1"),
        ),
        way("tag", "POST", "/v1/cs/configs", format!("{old}&tag=t")),
        way("gray variant", "POST", "/v3/admin/cs/config/gray", &*gray),
        way(
            "gray variant, console",
            "POST",
            "/v3/console/cs/config/gray",
            &*gray,
        ),
        way(
            "end of a variant",
            "DELETE",
            "/v3/admin/cs/config/gray",
            format!("{NAME}&grayName=old"),
        ),
        way(
            "end of a variant, console",
            "DELETE",
            "/v3/console/cs/config/gray",
            format!("{NAME}&grayName=old"),
        ),
        way("end of a beta", "DELETE", "/v3/admin/cs/config/beta", NAME),
        way(
            "end of a beta, console",
            "DELETE",
            "/v3/console/cs/config/beta",
            NAME,
        ),
        way(
            "description",
            "PUT",
            "/v3/admin/cs/config/metadata",
            format!("{NAME}&desc=x"),
        ),
        way("delete", "DELETE", "/v3/admin/cs/config", NAME),
        way("delete, console", "DELETE", "/v3/console/cs/config", NAME),
        way("delete, v2", "DELETE", "/v2/cs/config", OLD),
        way("delete, v1", "DELETE", "/v1/cs/configs", OLD),
        way(
            "batch removal",
            "DELETE",
            "/v3/console/cs/config/batchDelete",
            format!("ids={id}"),
        ),
        way(
            "batch removal, v3",
            "DELETE",
            "/v3/admin/cs/config/batch",
            format!("ids={id}"),
        ),
        way("batch, promote", "POST", "/v3/admin/cs/config/batch", BATCH),
        way("batch, console", "POST", "/v3/console/cs/config/batch", BATCH),
        sent(
            way("release", "POST", "/v3/admin/rnacos/releases", ""),
            "application/json",
            release.to_vec(),
        ),
        sent(
            way("release, console", "POST", "/v3/console/rnacos/releases", ""),
            "application/json",
            release.to_vec(),
        ),
        sent(
            way("zip import", "POST", "/v3/admin/cs/config/import", into),
            form,
            zip(),
        ),
        sent(
            way(
                "zip import, console",
                "POST",
                "/v3/console/cs/config/import",
                into,
            ),
            form,
            zip(),
        ),
        sent(
            way("clone", "POST", "/v3/admin/cs/config/clone", into),
            "application/json",
            clone(),
        ),
        sent(
            way("clone, console", "POST", "/v3/console/cs/config/clone", into),
            "application/json",
            clone(),
        ),
        sent(
            way("restore", "POST", "/v3/console/rnacos/import", "policy=OVERWRITE"),
            "application/json",
            item.to_vec(),
        ),
        way(
            "deleting the namespace",
            "DELETE",
            "/v3/admin/core/namespace",
            "namespaceId=prod",
        ),
        way(
            "deleting it, console",
            "DELETE",
            "/v3/console/core/namespace",
            "namespaceId=prod",
        ),
        way(
            "deleting it, v2",
            "DELETE",
            "/v2/console/namespace",
            "namespaceId=prod",
        ),
        way(
            "deleting it, v1",
            "DELETE",
            "/v1/console/namespaces",
            "namespaceId=prod",
        ),
        way(
            "changing the rule",
            "PUT",
            "/v3/console/rnacos/approvals",
            "namespaceId=prod&rules=%5B%5D",
        ),
    ]
}

async fn send(door: &Door, header: &str, way: &Way) -> Answer {
    let head = format!(
        "{} /nacos{}?{} HTTP/1.1\r\nhost: x\r\n{header}\r\ncontent-type: {}\r\ncontent-length: {}\r\n\r\n",
        way.verb,
        way.route,
        way.query,
        way.kind,
        way.body.len()
    );
    door.raw([head.as_bytes(), &way.body].concat()).await
}

async fn done(door: &Door, header: &str, way: Way) -> Value {
    let answer = send(door, header, &way).await;
    assert_eq!(answer.status, 200, "{} {}: {answer:?}", way.verb, way.route);
    let mut body: Value = serde_json::from_str(&answer.body).expect("JSON");
    // The old API answers `true`.
    body.get_mut("data").map(Value::take).unwrap_or_default()
}

fn bearer(token: &str) -> String {
    format!("authorization: Bearer {token}")
}

/// What clients read of the namespace, and its rule.
async fn state(door: &Door, admin: &str) -> Vec<Value> {
    let name = "dataId=a&groupName=g&namespaceId=prod";
    let mut found = vec![
        done(door, admin, way("", "GET", "/v3/console/cs/config", name)).await,
        done(door, admin, way("", "GET", "/v3/console/cs/config/gray", name)).await,
        done(
            door,
            admin,
            way("", "GET", "/v3/console/rnacos/approvals", "namespaceId=prod"),
        )
        .await["rules"]
            .take(),
    ];
    let mut namespaces = done(door, admin, way("", "GET", "/v3/admin/core/namespace/list", "")).await;
    for one in namespaces.as_array_mut().expect("namespaces") {
        found.push(one["namespace"].take());
    }
    found
}

/// Makes the config `a`, one of its variants, and the rule, whatever was done before.
async fn prepare(door: &Door, emergency: &str) -> Vec<Value> {
    let why = "emergencyReason=setting%20up";
    let namespace = way(
        "",
        "POST",
        "/v3/admin/core/namespace",
        "customNamespaceId=prod&namespaceName=prod",
    );
    let _known = send(door, emergency, &namespace).await;
    let text = format!("dataId=a&groupName=g&namespaceId=prod&content=one&{why}");
    done(door, emergency, way("", "POST", "/v3/admin/cs/config", &*text)).await;
    let gray = format!("{text}&grayName=old&grayType=tag&grayRuleExp=t");
    done(door, emergency, way("", "POST", "/v3/admin/cs/config/gray", gray)).await;
    done(
        door,
        emergency,
        way(
            "",
            "POST",
            "/v1/cs/configs",
            format!("dataId=a&group=g&tenant=prod&content=one&betaIps=10.0.0.9&{why}"),
        ),
    )
    .await;
    let rule = format!("namespaceId=prod&rules={RULE}&{why}");
    done(
        door,
        emergency,
        way("", "PUT", "/v3/console/rnacos/approvals", rule),
    )
    .await;
    state(door, emergency).await
}

/// What became of a request, in a word.
fn verdict(answer: &str, is_changed: bool) -> &'static str {
    match (is_changed, answer.contains(REFUSAL)) {
        (true, _) => "CHANGED",
        (false, true) => "refused",
        (false, false) => "no right",
    }
}

/// Runs a command for configs as its user would.
async fn command(door: &Door, folder: &str, token: Option<&str>, arguments: &[&str]) -> String {
    let address = door.address();
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_rnacos"));
    command
        .env_clear()
        .env("RNACOS_DATA_DIR", folder)
        .env("RNACOS_SDK_HOST", "127.0.0.1")
        .env("RNACOS_HTTP_PORT", address.port().to_string())
        .env("RNACOS_GRPC_PORT", door.grpc_address().port().to_string())
        .args(arguments)
        .stdin(Stdio::null());
    if let Some(token) = token {
        command
            .env("RNACOS_TOKEN", token)
            .env("RNACOS_URL", format!("http://{address}"));
    }
    let output = tokio::task::block_in_place(|| support::process::output(&mut command));
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_gets_past_a_rule_but_in_an_emergency() {
    let directory =
        MockDirectory::with(&[person("lin", "hers", "shop"), person("night", "dark", "ops")]).await;
    let folder = tempfile::tempdir().expect("a folder");
    let dir = folder.path().display().to_string();
    let settings = [
        ("RNACOS_DATA_DIR", dir.as_str()),
        ("RNACOS_SERVER_IDENTITY_KEY", IDENTITY.0),
        ("RNACOS_SERVER_IDENTITY_VALUE", IDENTITY.1),
    ];
    let door = server_with(&directory, &settings).await;
    let admin_token = token(&door, "nacos").await;
    let admin = bearer(&admin_token);
    let writer = user(&door, &admin_token, "writer", "*:*:*", "rw").await;
    // The group `ops` makes an administrator.
    let night = token_of(&door, "night", "dark").await;
    let bind = way("", "POST", "/v1/auth/roles", "role=ROLE_EMERGENCY&username=night");
    assert_eq!(send(&door, &admin, &bind).await.status, 200);
    let grant = way(
        "",
        "POST",
        "/v1/auth/permissions",
        "role=shop&resource=*:*:*&action=rw",
    );
    assert_eq!(send(&door, &admin, &grant).await.status, 200);
    let linked = token_of(&door, "lin", "hers").await;
    let made = done(
        &door,
        &admin,
        way(
            "",
            "POST",
            "/v3/console/rnacos/access/tokens",
            "name=ci&role=ROLE_ADMIN&days=1",
        ),
    )
    .await;
    let api = made["token"].as_str().expect("a token").to_owned();
    let night = bearer(&night);
    done(
        &door,
        &admin,
        way(
            "",
            "POST",
            "/v3/admin/cs/config",
            "dataId=a&groupName=g&content=other",
        ),
    )
    .await;
    let other = done(
        &door,
        &admin,
        way("", "GET", "/v3/admin/cs/config", "dataId=a&groupName=g"),
    )
    .await["id"]
        .take();
    let other = other.as_str().expect("an id").to_owned();

    let clients = [
        ("administrator", admin.clone(), ""),
        ("user", bearer(&writer), ""),
        ("company", bearer(&linked), ""),
        ("token", bearer(&api), ""),
        ("identity", format!("{}: {}", IDENTITY.0, IDENTITY.1), ""),
        ("night", night.clone(), ""),
        ("admin+why", admin.clone(), "&emergencyReason=fire"),
        ("token+why", bearer(&api), "&emergencyReason=fire"),
        ("night+why", night.clone(), "&emergencyReason=fire"),
    ];
    let mut table = String::from(
        "What becomes of a change of a config whose namespace has the rule \"one other must approve\".\n\
         `night` has the role ROLE_EMERGENCY, `company` an account of the company, `+why` an emergencyReason.\n\n",
    );
    write!(table, "{:<28}", "").expect("a text");
    for (who, ..) in &clients {
        write!(table, "{who:<14}").expect("a text");
    }
    let mut before = prepare(&door, &night).await;
    let count = ways("", "").len();
    for at in 0..count {
        for (column, (who, header, why)) in clients.iter().enumerate() {
            let mut way = ways(before[0]["id"].as_str().expect("an id"), &other).swap_remove(at);
            if column == 0 {
                write!(table, "\n{:<28}", way.name).expect("a text");
            }
            way.query.push_str(why);
            let answer = send(&door, header, &way).await;
            let is_changed = state(&door, &admin).await != before;
            let became = verdict(&answer.body, is_changed);
            write!(table, "{became:<14}").expect("a text");
            assert_eq!(
                is_changed,
                *who == "night+why",
                "{} by {who}: {answer:?}",
                way.name
            );
            if is_changed {
                before = prepare(&door, &night).await;
            }
        }
    }
    table.push_str("\n\n");
    grpc(&door, &admin_token, &mut table).await;
    let older = "dataId=a&groupName=g&namespaceId=prod&content=older&emergencyReason=fire";
    done(&door, &night, way("", "POST", "/v3/admin/cs/config", older)).await;
    let before = prepare(&door, &night).await;
    commands(
        &door,
        &dir,
        &[
            ("administrator", Some(&*admin_token)),
            ("token", Some(&*api)),
            ("this machine", None),
        ],
        &mut table,
    )
    .await;
    assert_eq!(state(&door, &admin).await, before);
    let lines: Vec<&str> = table.lines().map(str::trim_end).collect();
    is_reviewed("approvals.txt", &(lines.join("\n") + "\n"));
    door.close().await;
}

async fn grpc(door: &Door, token: &str, table: &mut String) {
    let mut sdk = Client::at(door.grpc_address()).await;
    let login = [("accessToken", token)];
    let publish = ConfigPublishRequest {
        data_id: "a".into(),
        group: "g".into(),
        tenant: "prod".into(),
        content: "x".into(),
        ..ConfigPublishRequest::default()
    };
    let remove = ConfigRemoveRequest {
        data_id: "a".into(),
        group: "g".into(),
        tenant: "prod".into(),
        ..ConfigRemoveRequest::default()
    };
    for (name, answer) in [
        ("gRPC, publish", sdk.ask_with(&publish, &login).await),
        ("gRPC, remove", sdk.ask_with(&remove, &login).await),
    ] {
        let became = verdict(&answer.body.to_string(), false);
        writeln!(table, "{name:<28}{became}").expect("a text");
    }
}

async fn commands(door: &Door, folder: &str, clients: &[(&str, Option<&str>)], table: &mut String) {
    let file = format!("{folder}/text");
    std::fs::write(&file, "from a file").expect("a file");
    let first = ["config", "history", "a", "-g", "g", "-n", "prod", "--json"];
    let history = command(door, folder, clients[0].1, &first).await;
    let history: Value = serde_json::from_str(&history).expect("JSON");
    let versions = history.as_array().expect("a list");
    // The newest version for everybody is the current text.
    let mut everybody = versions.iter().filter(|version| version["isVariant"] != true);
    let version = everybody.nth(1).expect("an older version")["id"].as_str();
    let version = version.expect("its id");
    for (name, arguments) in [
        ("config put", vec!["put", "a", &*file, "-g", "g", "-n", "prod"]),
        ("config rm", vec!["rm", "a", "-g", "g", "-n", "prod"]),
        (
            "config rollback",
            vec!["rollback", "a", version, "-g", "g", "-n", "prod"],
        ),
        ("config promote", vec!["promote", "public", "prod", "--yes"]),
    ] {
        write!(table, "{name:<28}").expect("a text");
        for (who, token) in clients {
            let arguments = [&["config"][..], &arguments].concat();
            let told = command(door, folder, *token, &arguments).await;
            let became = verdict(&told, false);
            assert_eq!(became, "refused", "{name} by {who}: {told}");
            write!(table, "{:<24}", format!("{who}: {became}")).expect("a text");
        }
        table.push('\n');
    }
}

#[test]
fn every_route_for_configs_is_tried() {
    let rights = include_str!("../fixtures/rights.txt");
    let all = rights.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let (verb, path) = (words.next()?, words.next()?);
        let concerns = [
            "/cs/",
            "/namespace",
            "/rnacos/import",
            "/rnacos/approvals",
            "/rnacos/releases",
        ];
        let is_change =
            ["POST", "PUT", "DELETE"].contains(&verb) && concerns.iter().any(|part| path.contains(part));
        // The job of an import writes as `/rnacos/import` does.
        (is_change && !path.ends_with("/import/job")).then(|| format!("{verb} {path}"))
    });
    let tried = ways("", "")
        .into_iter()
        .map(|way| format!("{} {}", way.verb, way.route));
    let known: BTreeSet<String> = tried.chain(OUTSIDE.map(str::to_owned)).collect();
    assert_eq!(all.collect::<BTreeSet<_>>(), known);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_names_what_a_rule_would_refuse() {
    let directory = MockDirectory::with(&[]).await;
    let door = server_with(&directory, &[]).await;
    let admin = bearer(&token(&door, "nacos").await);
    let bind = way("", "POST", "/v1/auth/roles", "role=ROLE_EMERGENCY&username=nacos");
    assert_eq!(send(&door, &admin, &bind).await.status, 200);
    let before = prepare(&door, &admin).await;
    let imports = ways("0", "0").into_iter();
    for mut import in imports.filter(|way| ["zip import, console", "restore"].contains(&way.name)) {
        import.query.push_str("&dryRun=true");
        let answer = send(&door, &admin, &import).await;
        assert!(answer.body.contains(REFUSAL), "{}: {answer:?}", import.name);
        import.query.push_str("&emergencyReason=fire");
        let answer = send(&door, &admin, &import).await;
        assert_eq!(answer.status, 200, "{}: {answer:?}", import.name);
        assert!(!answer.body.contains(REFUSAL), "{}: {answer:?}", import.name);
    }
    assert_eq!(state(&door, &admin).await, before);
}

/// The way of a change from the first text to clients, with a second person.
#[tokio::test(flavor = "multi_thread")]
async fn a_proposal_is_approved_published_and_told_in_the_audit() {
    let directory = MockDirectory::with(&[]).await;
    let door = server_with(&directory, &[]).await;
    let admin_token = token(&door, "nacos").await;
    let admin = bearer(&admin_token);
    let reader = bearer(&user(&door, &admin_token, "rita", "public:*:*", "r").await);
    let writer = bearer(&user(&door, &admin_token, "will", "public:*:*", "rw").await);
    done(
        &door,
        &admin,
        way(
            "",
            "POST",
            "/v3/admin/cs/config",
            "dataId=a&groupName=g&content=one",
        ),
    )
    .await;
    done(
        &door,
        &admin,
        way(
            "",
            "PUT",
            "/v3/console/rnacos/approvals",
            format!("namespaceId=public&rules={RULE}"),
        ),
    )
    .await;
    let md5 = "f97c5d29941bfb1b2fdab0874906ab82";
    let save = |more: &str| {
        Way {
        kind: "application/json",
        body: format!(
            r#"{{"reason":"more","changes":[{{"groupName":"g","dataId":"a","content":"two","md5":"{md5}"}}]{more}}}"#
        )
        .into_bytes(),
        ..way("", "POST", PROPOSALS, "")
    }
    };
    // Whoever may only read a config can propose, but sets no time.
    assert_eq!(
        send(&door, &reader, &save(r#","atMs":99999999999999"#))
            .await
            .status,
        403
    );
    let id = done(&door, &reader, save("")).await["id"]
        .as_u64()
        .expect("a number");
    let decide = |action: &str| {
        way(
            "",
            "PUT",
            PROPOSALS,
            format!("id={id}&revision={id}&action={action}"),
        )
    };
    for (who, action, why) in [
        (&reader, "approve", "authorization failed"),
        (&writer, "publish", "needs more approvals"),
        (&reader, "publish", "authorization failed"),
    ] {
        let refused = send(&door, who, &decide(action)).await;
        assert!(
            refused.status != 200 && refused.body.contains(why),
            "{action}: {refused:?}"
        );
    }
    done(
        &door,
        &reader,
        way(
            "",
            "PUT",
            PROPOSALS,
            format!("id={id}&action=comment&text=please"),
        ),
    )
    .await;
    done(&door, &writer, decide("approve")).await;
    let listed = done(&door, &reader, way("", "GET", PROPOSALS, "")).await;
    assert_eq!(
        (&listed[0]["isApproved"], &listed[0]["canPublish"]),
        (&true.into(), &false.into())
    );
    done(&door, &writer, decide("publish")).await;
    let live = done(
        &door,
        &admin,
        way("", "GET", "/v3/admin/cs/config", "dataId=a&groupName=g"),
    )
    .await;
    assert_eq!(live["content"], "two");
    let told = done(
        &door,
        &admin,
        way("", "GET", "/v3/console/rnacos/audit", "pageNo=1&pageSize=10"),
    )
    .await
    .to_string();
    for part in [
        "proposal.open",
        "proposal.approve",
        "proposal.publish",
        &format!("public:g:config/a proposal {id}"),
    ] {
        assert!(told.contains(part), "{part} in {told}");
    }
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_older_nodes_says_that_it_cannot_do_this_yet() {
    let door = Door::open(&[
        ("RNACOS_FEATURE_LEVEL_MAX", "2"),
        ("RNACOS_ENABLE_CONSOLE_AUTH", "false"),
    ])
    .await;
    let open = Way {
        kind: "application/json",
        body: br#"{"changes":[{"groupName":"g","dataId":"a","content":"two"}]}"#.to_vec(),
        ..way("", "POST", PROPOSALS, "")
    };
    let rule = format!("namespaceId=public&rules={RULE}");
    let rule = way("", "PUT", "/v3/console/rnacos/approvals", rule);
    for way in [open, rule] {
        let answer = send(&door, "x-none: 1", &way).await;
        let says = "need feature level 3, which is enabled once every node of the cluster runs this version";
        assert!(
            answer.status == 503 && answer.body.contains(says),
            "{}: {answer:?}",
            way.route
        );
    }
    let text = way(
        "",
        "POST",
        "/v3/admin/cs/config",
        "dataId=a&groupName=g&content=one",
    );
    done(&door, "x-none: 1", text).await;
    door.close().await;
}
