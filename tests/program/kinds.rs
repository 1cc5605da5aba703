//! Tests every kind of stored object against every way to write, copy and back it up, using real servers.
//!
//! Each test compares the observed behavior with the declarations in `domain::kinds`, and with a table in
//! `tests/fixtures`.

mod sample_server;
mod samples;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::Arc;

use domain::kinds::{
    ApprovalScope, BackupInclusion, CopyOperation, CopyPolicy, SecretRedaction, StorageLocation, StoredKind,
    WriteAccess,
};
use domain::model::ConfigKey;
use serde_json::json;
use support::accounts::{assert_matches_fixture, create_user, login_form};
use support::test_server::TestServer;
use support::wait::wait_until;

use sample_server::{FIRST_SAMPLE_VERSION, RequestResult, SampleObject, SampleServer};
use samples::{ExistenceCheck, requests_for_kind};

const SOURCE_NAMESPACE: &str = "source";

/// Test results by object kind and operation, and any mismatches with `domain::kinds`.
#[derive(Default)]
struct ResultTable {
    cells: Vec<(StoredKind, &'static str, String)>,
    mismatches: Vec<String>,
    /// The output of the CLI commands that copy data.
    reports: String,
}

impl ResultTable {
    fn add(&mut self, kind: StoredKind, way: &'static str, cell: &str, is_correct: bool) {
        if !is_correct {
            self.mismatches.push(format!("{}, {way}: {cell}", kind.name()));
        }
        self.cells.push((kind, way, cell.to_owned()));
    }

    /// Records a response. The request must have succeeded or, if `rejection` is given, failed with that word in its
    /// error.
    fn add_response(
        &mut self,
        kind: StoredKind,
        way: &'static str,
        answered: &RequestResult,
        rejection: Option<&str>,
    ) {
        match (answered, rejection) {
            (Ok(_), _) => self.add(kind, way, "done", rejection.is_none()),
            (Err(text), Some(word)) if text.contains(word) => self.add(kind, way, "refused", true),
            (Err(text), _) => self.add(kind, way, text, false),
        }
    }

    fn compare_with_fixture(mut self, file: &str) {
        assert!(
            self.mismatches.is_empty(),
            "these contradict the list of kinds:\n{}\n{}",
            self.mismatches.join("\n"),
            self.reports
        );
        self.cells.sort_by_key(|(kind, ..)| *kind);
        let mut text = String::new();
        for (kind, way, cell) in &self.cells {
            writeln!(text, "{:<26}{way:<34}{cell}", kind.name()).expect("a text");
        }
        assert_matches_fixture(file, &text);
    }
}

fn sample_objects(version: &str) -> impl Iterator<Item = SampleObject<'_>> {
    StoredKind::ALL.iter().map(move |&kind| SampleObject {
        kind,
        namespace: SOURCE_NAMESPACE,
        version,
    })
}

async fn server_with_samples() -> SampleServer {
    let site = SampleServer::open().await;
    site.create_samples(SOURCE_NAMESPACE).await;
    for thing in sample_objects(FIRST_SAMPLE_VERSION) {
        let has_probe = !matches!(requests_for_kind(thing.kind).probe, ExistenceCheck::None);
        assert_eq!(site.has_object(thing).await, has_probe, "{}", thing.name());
        if thing.kind.is_namespaced() {
            assert!(
                site.count_objects(thing.kind, SOURCE_NAMESPACE).await > 0,
                "{}",
                thing.name()
            );
            assert_eq!(
                site.count_objects(thing.kind, "public").await,
                0,
                "{}",
                thing.name()
            );
        }
    }
    site
}

/// ID and action of the newest rows of the audit log.
async fn newest_audit_rows(site: &SampleServer) -> Vec<(u64, String)> {
    let page = site.get_data("/v3/console/rnacos/audit?pageSize=20").await;
    let rows = page["items"].as_array().expect("rows").iter();
    rows.map(|row| {
        (
            row["number"].as_u64().expect("a number"),
            row["action"].as_str().expect("a text").to_owned(),
        )
    })
    .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_object_type_requires_permission_and_is_audited() {
    let (site, mut table) = (server_with_samples().await, ResultTable::default());
    let stranger = create_user(&site.server, &site.admin, "stranger", "other:*:*", "rw").await;
    let member = create_user(&site.server, &site.admin, "member", "source:*:*", "rw").await;
    let grant = "POST /v1/auth/permissions?role=of-member&resource=source:*:secret/*&action=w";
    site.send_http(&site.admin, grant, "")
        .await
        .expect("a permission");
    for thing in sample_objects("second") {
        let (kind, Some(write)) = (thing.kind, requests_for_kind(thing.kind).write) else {
            continue;
        };
        let rejected = site.send_sample_request(&stranger, write, thing).await;
        table.add_response(
            kind,
            "write without the permission",
            &rejected,
            Some(if kind == StoredKind::Secret {
                "write permission"
            } else {
                "authorization failed"
            }),
        );
        if kind == StoredKind::ApprovalRule {
            // Skip this object: writing it would replace the existing approval rule, which itself needs approval.
            continue;
        }
        let newest = newest_audit_rows(&site).await[0].0;
        let by_member = site.send_sample_request(&member, write, thing).await;
        let is_for_administrators = kind.write_access() == WriteAccess::Administrator;
        table.add_response(
            kind,
            "write with it for the namespace",
            &by_member,
            is_for_administrators.then_some("authorization failed"),
        );
        if is_for_administrators {
            table.add_response(
                kind,
                "write as an administrator",
                &site.send_sample_request(&site.admin, write, thing).await,
                None,
            );
        }
        let rows = newest_audit_rows(&site)
            .await
            .into_iter()
            .filter(|(number, _)| *number > newest);
        let actions: BTreeSet<_> = rows.map(|(_, action)| action).collect();
        let is_listed = |name: &String| kind.audit_actions().iter().any(|action| action.name() == name);
        let is_correct =
            actions.iter().all(is_listed) && actions.is_empty() == kind.audit_actions().is_empty();
        let cell = actions.into_iter().reduce(|all, one| format!("{all}, {one}"));
        table.add(kind, "audit log", cell.as_deref().unwrap_or("no row"), is_correct);
    }
    table.compare_with_fixture("kinds_rights.txt");
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn approval_rules_apply_to_declared_object_types() {
    let mut table = ResultTable::default();
    for (is_named, [on_write, on_removal]) in [
        (
            false,
            ["write under a rule for all", "remove under a rule for all"],
        ),
        (true, ["write under a rule for it", "remove under a rule for it"]),
    ] {
        let site = server_with_samples().await;
        let mut groups = vec![String::new(), format!("of-approvalrule-{FIRST_SAMPLE_VERSION}")];
        for kind in StoredKind::ALL
            .iter()
            .filter(|kind| is_named && kind.approval_scope() == ApprovalScope::IfNamed)
        {
            match kind.storage_location() {
                StorageLocation::Groups(names) => groups.extend(names.iter().map(|name| (*name).to_owned())),
                StorageLocation::Prefix(_, name) => groups.push(name.to_owned()),
                StorageLocation::Tables(_) => panic!("no rule can name {kind:?}"),
            }
        }
        let rules: Vec<_> = groups
            .iter()
            .map(|group| {
                format!("%7B%22groupName%22:%22{group}%22,%22approvals%22:1,%22approverRole%22:%22*%22%7D")
            })
            .collect();
        let set = format!(
            "PUT /v3/console/rnacos/approvals?namespaceId={SOURCE_NAMESPACE}&rules=%5B{}%5D",
            rules.join(",")
        );
        site.send_http(&site.admin, &set, "").await.expect("rules");
        for thing in sample_objects("second")
            .filter(|thing| !is_named || thing.kind.approval_scope() == ApprovalScope::IfNamed)
        {
            let (kind, sample) = (thing.kind, requests_for_kind(thing.kind));
            let is_covered = kind.approval_scope() == ApprovalScope::Yes
                || (kind.approval_scope() == ApprovalScope::IfNamed && is_named);
            let rejection = is_covered.then_some("must approve");
            if let Some(write) = sample.write {
                // Approval rules do not apply to renaming a namespace.
                let rejection = rejection.filter(|_| kind != StoredKind::Namespace);
                table.add_response(
                    kind,
                    on_write,
                    &site.send_sample_request(&site.admin, write, thing).await,
                    rejection,
                );
            }
            if let Some(remove) = sample.remove {
                let first = SampleObject {
                    version: FIRST_SAMPLE_VERSION,
                    ..thing
                };
                table.add_response(
                    kind,
                    on_removal,
                    &site.send_sample_request(&site.admin, remove, first).await,
                    rejection,
                );
                assert!(
                    !is_covered || kind == StoredKind::Namespace || site.has_object(first).await,
                    "{kind:?} is gone"
                );
            }
        }
        site.server.close().await;
    }
    table.compare_with_fixture("kinds_rules.txt");
}

#[tokio::test(flavor = "multi_thread")]
async fn full_disk_rejects_writes_and_accepts_deletions() {
    let (site, mut table) = (server_with_samples().await, ResultTable::default());
    site.add_namespace("spare").await;
    let dir = Arc::clone(&site.dir);
    site.server.close().await;
    let free = storage::statvfs(dir.path())().expect("the volume").free_bytes;
    let site =
        SampleServer::start_in_directory(dir, &[("RNACOS_DISK_RESERVE", &(2 * free).to_string())]).await;
    wait_until("writes are refused", async || {
        let answered = site
            .send_http(
                &site.admin,
                "POST /v1/cs/configs?group=g&dataId=probe&content=x",
                "",
            )
            .await;
        answered.is_err_and(|text| text.contains("disk"))
    })
    .await;
    for thing in sample_objects("second") {
        if let Some(write) = requests_for_kind(thing.kind).write {
            table.add_response(
                thing.kind,
                "write on a full disk",
                &site.send_sample_request(&site.admin, write, thing).await,
                Some("disk"),
            );
        }
    }
    for thing in sample_objects(FIRST_SAMPLE_VERSION) {
        let Some(remove) = requests_for_kind(thing.kind).remove else {
            continue;
        };
        // An approval rule protects the namespace of the sample objects.
        let namespace = if thing.kind == StoredKind::Namespace {
            "spare"
        } else {
            SOURCE_NAMESPACE
        };
        let thing = SampleObject { namespace, ..thing };
        let answered = site.send_sample_request(&site.admin, remove, thing).await;
        assert!(
            answered.is_err() || !site.has_object(thing).await,
            "{} is still there",
            thing.name()
        );
        let rejection = (!thing.kind.is_removable_on_full_disk()).then_some("disk");
        table.add_response(thing.kind, "remove on a full disk", &answered, rejection);
    }
    table.compare_with_fixture("kinds_disk.txt");
    site.server.close().await;
}

/// Stores the logout of a console session.
async fn log_in_and_out(server: &TestServer) {
    let login = server.post("/nacos/v3/auth/user/login", &login_form("nacos"));
    let response = login.header("x-rnacos-console", 1).await.assert_ok();
    let cookie = response
        .header("set-cookie")
        .and_then(|cookie| cookie.split(';').next());

    let logout = server.delete("/nacos/v3/console/rnacos/session");
    let logout = logout.header("x-rnacos-console", 1);
    logout
        .header("cookie", cookie.expect("a cookie"))
        .await
        .assert_ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_contain_declared_object_types() {
    let (site, mut table) = (server_with_samples().await, ResultTable::default());
    log_in_and_out(&site.server).await;
    let dir = tempfile::tempdir().expect("a directory");
    for (way, flag, has_users, has_secrets) in [
        ("backup", "", true, true),
        ("backup --without-secrets", " --without-secrets", true, false),
        ("backup --without-users", " --without-users", false, false),
    ] {
        let path = dir.path().join(way.replace(' ', ""));
        site.run_cli(&site.admin, &format!("backup {}{flag}", path.display()), "")
            .expect("a backup");
        let mut found = BTreeSet::new();
        let file = storage::backup::BackupFile::open(&path).expect("it opens");
        for row in file.rows().expect("rows") {
            let (table, key, _) = row.expect("a row");
            found.insert(match StoredKind::for_row(table, &key).expect("a kind") {
                StoredKind::Config => {
                    StoredKind::from_config_group(ConfigKey::from_bytes(&key).expect("a key").group())
                }
                kind => kind,
            });
        }
        // The test server has no locks, and does not sync with another registry.
        for &kind in StoredKind::ALL
            .iter()
            .filter(|kind| ![StoredKind::Lock, StoredKind::Follow].contains(kind))
        {
            let is_included = kind.backup_inclusion() == BackupInclusion::All
                || (kind.backup_inclusion() == BackupInclusion::WithUsers && has_users);
            let is_expected =
                is_included && (has_secrets || kind.secret_redaction() != SecretRedaction::Whole);
            let cell = if found.contains(&kind) {
                "included"
            } else {
                "left out"
            };
            table.add(kind, way, cell, found.contains(&kind) == is_expected);
        }
        let text = String::from_utf8_lossy(&std::fs::read(&path).expect("the file")).into_owned();
        let has_hash = text.contains("$2a$") || text.contains("$2b$");
        assert_eq!(
            [text.contains("token-of-the-chat"), has_hash],
            [has_secrets; 2],
            "{way}"
        );
    }
    table.compare_with_fixture("kinds_backups.txt");
    site.server.close().await;
}

/// Records what a copy command did with each type of stored object. `report` is the command's complete output.
async fn record_copy_results(
    table: &mut ResultTable,
    copier: CopyOperation,
    way: &'static str,
    target: &SampleServer,
    namespace: &str,
    report: &str,
) {
    let stays_in_namespace =
        matches!(copier, CopyOperation::Promote | CopyOperation::Clone) || way == "export zip";
    // Ignore `+` lines, which list created items, unless they report that an item was copied incompletely.
    let says = |words: &str| {
        report
            .lines()
            .any(|line| (!line.starts_with('+') || line.contains(": without ")) && line.contains(words))
    };
    for thing in sample_objects(FIRST_SAMPLE_VERSION)
        .filter(|thing| thing.kind.copy_policy(copier) != CopyPolicy::Internal)
    {
        let kind = thing.kind;
        let other_words = match kind {
            StoredKind::History => "config history",
            StoredKind::Role => "its role names",
            StoredKind::Gray => "variant beta of",
            StoredKind::Namespace => "namespace source: without",
            _ => kind.name(),
        };
        if stays_in_namespace && (kind == StoredKind::Namespace || !kind.is_namespaced()) {
            table.add(kind, way, "no content of a namespace", true);
        } else if target.has_object(SampleObject { namespace, ..thing }).await {
            table.add(
                kind,
                way,
                "copied",
                kind.copy_policy(copier) == CopyPolicy::Copied,
            );
        } else if says(kind.name()) || says(other_words) || says(&thing.name()) {
            table.add(kind, way, "named", true);
        } else {
            table.add(kind, way, "SILENTLY NOTHING", false);
        }
    }
    table.reports += &format!("\n{way}:\n{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_object_type_is_copied_or_reported_as_skipped() {
    let (source, mut table) = (server_with_samples().await, ResultTable::default());
    let dir = tempfile::tempdir().expect("a directory");
    let (zip, data) = (dir.path().join("a.zip"), dir.path().join("a.data"));
    let (zip, data) = (zip.display(), data.display());
    for (copier, way, export, import) in [
        (
            CopyOperation::Import,
            "import nacos",
            String::new(),
            format!("import nacos {}", source.url()),
        ),
        (
            CopyOperation::Export,
            "export nacos",
            "export nacos TARGET".to_owned(),
            String::new(),
        ),
        (
            CopyOperation::Export,
            "export r-nacos FILE",
            format!("export r-nacos {data}"),
            format!("import r-nacos {data}"),
        ),
        (
            CopyOperation::Export,
            "export zip",
            format!("export zip {zip} -n {SOURCE_NAMESPACE}"),
            format!("import zip {zip} -n {SOURCE_NAMESPACE}"),
        ),
    ] {
        let target = SampleServer::open().await;
        // The exit code is 1 if the target cannot store an item.
        let run = |site: &SampleServer, arguments: &str| {
            site.run_cli(&site.admin, arguments, "")
                .unwrap_or_else(|text| text)
        };
        let exported = (!export.is_empty()).then(|| run(&source, &export.replace("TARGET", &target.url())));
        let imported = (!import.is_empty()).then(|| run(&target, &import));
        record_copy_results(
            &mut table,
            copier,
            way,
            &target,
            SOURCE_NAMESPACE,
            &exported.or(imported).expect("a report"),
        )
        .await;
        target.server.close().await;
    }

    let target = SampleServer::open().await;
    let follow = format!("follow rnacos {} --namespaces {SOURCE_NAMESPACE}", source.url());
    let mut report = target.run_cli(&target.admin, &follow, "").expect("it follows");
    for thing in sample_objects(FIRST_SAMPLE_VERSION)
        .filter(|thing| thing.kind.copy_policy(CopyOperation::Follow) == CopyPolicy::Copied)
    {
        wait_until(&thing.name(), async || target.has_object(thing).await).await;
    }
    report += &wait_until("the status names what is left out", async || {
        let status = target
            .run_cli(&target.admin, "follow status", "")
            .unwrap_or_else(|text| text);
        if status.contains(StoredKind::Webhook.name()) {
            Ok(status)
        } else {
            Err(status)
        }
    })
    .await;
    record_copy_results(
        &mut table,
        CopyOperation::Follow,
        "follow rnacos",
        &target,
        SOURCE_NAMESPACE,
        &report,
    )
    .await;
    target.server.close().await;

    let report = source
        .run_cli(
            &source.admin,
            &format!("config promote {SOURCE_NAMESPACE} promoted --yes"),
            "",
        )
        .expect("promoted");
    record_copy_results(
        &mut table,
        CopyOperation::Promote,
        "promote",
        &source,
        "promoted",
        &report,
    )
    .await;

    source.add_namespace("cloned").await;
    let list = source
        .get_data(&format!(
            "/v3/admin/cs/config/list?namespaceId={SOURCE_NAMESPACE}&pageNo=1&pageSize=99"
        ))
        .await;
    let chosen = list["pageItems"]
        .as_array()
        .expect("configs")
        .iter()
        .map(|config| json!({"cfgId": config["id"]}));
    let clone = "POST /v3/admin/cs/config/clone?namespaceId=cloned&policy=OVERWRITE";
    let report = source
        .send_http(
            &source.admin,
            clone,
            &json!(chosen.collect::<Vec<_>>()).to_string(),
        )
        .await
        .expect("cloned");
    record_copy_results(
        &mut table,
        CopyOperation::Clone,
        "clone",
        &source,
        "cloned",
        &report,
    )
    .await;

    table.compare_with_fixture("kinds_copiers.txt");
    source.server.close().await;
}
