//! What each way to copy configs does in each state of the target.
//!
//! Goal: no copier changes its behavior unnoticed. Method: each copier gets its own target namespace with the same
//! configs, and `tests/fixtures/copies.txt` records what that namespace stores afterwards. Messages and plans are
//! ignored, so two versions of rnacos can be compared.

mod cases;
mod namespaces;

use std::fs;

use domain::model::Md5;
use serde_json::{Value, json};

use self::cases::{Case, Section, TargetState};
use self::namespaces::{Namespace, StoredConfig, nacos_export, send};
use super::auth_server::TestServer;
use support::accounts::TEST_KEY_FILE;
use support::generated::{assert_up_to_date, read};
use support::http::Request;
use support::process::{client_command, run_and_capture_output, run_successfully, write_file};

const TABLE_PATH: &str = "tests/fixtures/copies.txt";

/// A policy is in lower case. A file is the name of a zip file, without its extension.
#[derive(Clone, Copy)]
enum Copier {
    Promote,
    PlanOnlyNew,
    CloneRoute {
        policy: &'static str,
    },
    ImportRoute {
        file: &'static str,
        policy: &'static str,
    },
    ImportZip {
        file: &'static str,
        policy: &'static str,
    },
    RestoreAs,
    EndOfLink,
    Restore,
}

/// [`Copier::Restore`] is last, because the source becomes its target.
#[rustfmt::skip]
const COPIERS: [Copier; 15] = [
    Copier::Promote,
    Copier::PlanOnlyNew,
    Copier::CloneRoute { policy: "overwrite" },
    Copier::CloneRoute { policy: "skip" },
    Copier::ImportRoute { file: "export", policy: "overwrite" },
    Copier::ImportRoute { file: "export", policy: "skip" },
    Copier::ImportRoute { file: "nacos", policy: "overwrite" },
    Copier::ImportRoute { file: "nacos", policy: "skip" },
    Copier::ImportZip { file: "export", policy: "overwrite" },
    Copier::ImportZip { file: "export", policy: "skip" },
    Copier::ImportZip { file: "nacos", policy: "overwrite" },
    Copier::ImportZip { file: "nacos", policy: "skip" },
    Copier::RestoreAs,
    Copier::EndOfLink,
    Copier::Restore,
];

#[test]
fn each_copier_has_the_recorded_effect() {
    let server = TestServer::start_with(&format!("RNACOS_SECRETS_KEY_FILE={TEST_KEY_FILE}\n"));
    let recorded = read(TABLE_PATH);
    let header = recorded.lines().take_while(|line| line.starts_with('#'));
    let mut lines = Vec::from_iter(header.map(str::to_owned));
    for section in cases::sections() {
        lines.push(String::new());
        lines.push(format!("[{}]", section.name));
        lines.extend(run_section(&server, &section).into_iter().flatten());
    }
    assert_up_to_date(TABLE_PATH, &(lines.join("\n") + "\n"));
}

/// Returns a row with the results of the commands, and one for each case. A row has a line for each copier.
fn run_section(server: &TestServer, section: &Section) -> Vec<Vec<String>> {
    let source = Namespace::create(server, section.name.to_owned());
    source.fill_as_source(section);
    save_source(&source, section);

    let mut states = section.cases.iter().map(|case| case.target);
    let inherits = states.any(|state| matches!(state, TargetState::Inherited(_)));
    let parent = Namespace::create(server, format!("{}-parent", section.name));
    parent.fill_as_parent(section);

    let mut rows = vec![Vec::new(); 1 + section.cases.len()];
    for (column, copier) in COPIERS.into_iter().enumerate() {
        // This saves time: the policy decides before any secret is examined.
        if section.source.secret.is_some() && copier.policy() == Some("skip") {
            continue;
        }

        let target = if matches!(copier, Copier::Restore) {
            source.clear_source(section);
            let id = source.id.clone();
            Namespace { server, id }
        } else {
            Namespace::create(server, format!("{}-{column}", section.name))
        };
        target.fill_as_target(section);
        if matches!(copier, Copier::EndOfLink) {
            target.set_parent(&source);
        } else if inherits {
            target.set_parent(&parent);
        }

        let before = target.stored_configs();
        let result = copier.run(&source, &target);
        let after = target.stored_configs();

        let line = |title: &str, cell: String| format!("{title:<42}{:<32}{cell}", copier.title());
        rows[0].push(line("result", result));
        for (case, row) in section.cases.iter().zip(&mut rows[1..]) {
            let name = format!("{}/{}", case.group, case.data_id);
            let cell = match after.get(&name) {
                None => "absent".to_owned(),
                stored if stored == before.get(&name) => "untouched".to_owned(),
                Some(stored) => describe_written(&target, case, stored),
            };
            row.push(line(case.title, cell));

            if let TargetState::Counterpart(data_id, _) = case.target {
                let name = format!("{}/{data_id}", case.group);
                assert!(after[&name] == before[&name], "{} changes {name}", copier.title());
            }
        }
    }
    rows
}

/// Writes the files that the copiers read.
fn save_source(source: &Namespace<'_>, section: &Section) {
    let server = source.server;
    let directory = server.directory.path();
    write_file(directory, "export.zip", source.export());
    write_file(directory, "nacos.zip", nacos_export(section));

    let backup = format!("backup {}.backup", source.id);
    let address = server.node.http_address();
    run_successfully(&mut client_command(directory, address, &server.token, &backup));
}

fn describe_written(target: &Namespace<'_>, case: &Case, stored: &StoredConfig) -> String {
    let source_md5 = Md5::of(case.source.content.as_bytes()).to_string();
    let mut cell = if stored.md5 == source_md5 {
        "copied".to_owned()
    } else {
        format!("merged {}", target.content(case.group, &case.data_id))
    };

    for name in ["desc", "configTags", "appName"] {
        if let Some(value) = stored.attributes[name].as_str().filter(|value| !value.is_empty()) {
            cell += &format!(", {name}={value}");
        }
    }
    if stored.attributes["type"] != case.source.kind {
        cell += ", type=target";
    }
    if stored.attributes["secretVersions"].is_object() {
        cell += ", references resolve";
    } else if case.source.content.contains("${rnacos.secret.") {
        cell += ", references are literal";
    }
    cell
}

impl Copier {
    fn policy(self) -> Option<&'static str> {
        match self {
            Copier::CloneRoute { policy }
            | Copier::ImportRoute { policy, .. }
            | Copier::ImportZip { policy, .. } => Some(policy),
            _ => None,
        }
    }

    fn title(self) -> String {
        match self {
            Copier::Promote => "config promote".to_owned(),
            Copier::PlanOnlyNew => "plan route, onlyNew".to_owned(),
            Copier::CloneRoute { policy } => format!("clone route, {policy}"),
            Copier::ImportRoute { file, policy } => format!("import route, {file}, {policy}"),
            Copier::ImportZip { file, policy } => format!("import zip, {file}, {policy}"),
            Copier::RestoreAs => "restore, other namespace".to_owned(),
            Copier::EndOfLink => "end of link".to_owned(),
            Copier::Restore => "restore, own namespace".to_owned(),
        }
    }

    /// Copies all configs, and returns how the command or the request has ended.
    fn run(self, source: &Namespace<'_>, target: &Namespace<'_>) -> String {
        let server = source.server;
        let directory = server.directory.path();
        let from = &source.id;
        let to = &target.id;
        let command = |line: String| {
            let mut command = client_command(directory, server.node.http_address(), &server.token, &line);
            let code = run_and_capture_output(&mut command).status.code();
            format!("exit code {}", code.expect("an exit code"))
        };
        let transfer = |operation: &str, policy: &str| {
            let request = target.request("POST", &format!("/v3/admin/cs/config/{operation}"));
            request.query(&[("policy", &policy.to_uppercase())])
        };

        match self {
            Copier::Promote => command(format!("config promote {from} {to} --yes")),
            Copier::PlanOnlyNew => release_new_configs(source, target),
            Copier::CloneRoute { policy } => {
                describe_transfer(transfer("clone", policy).json(source.clone_selection()))
            }
            Copier::ImportRoute { file, policy } => {
                let zip = fs::read(directory.join(format!("{file}.zip"))).expect("a zip file");
                describe_transfer(transfer("import", policy).file(&zip))
            }
            Copier::ImportZip { file, policy } => {
                command(format!("import zip {file}.zip -n {to} --policy {policy}"))
            }
            Copier::RestoreAs => command(format!(
                "restore {from}.backup --configs-of {from} --as {to} --yes"
            )),
            Copier::EndOfLink => command(format!("namespace parent {to} --none --copy")),
            Copier::Restore => command(format!("restore {from}.backup --configs-of {from} --yes")),
        }
    }
}

/// Releases the changes of a plan, as a clone in the console does.
fn release_new_configs(source: &Namespace<'_>, target: &Namespace<'_>) -> String {
    let request = json!({"sourceNamespaceId": source.id, "targetNamespaceId": target.id, "onlyNew": true});
    let planning = target.request_without_id("POST", "/v3/console/rnacos/configs/promotion");
    let plan = send(planning.json(request));
    let items = plan["items"].as_array().expect("items").iter();
    let changes = Vec::from_iter(items.map(|item| item["change"].clone()).filter(Value::is_object));
    if changes.is_empty() {
        return "nothing to release".to_owned();
    }
    format!("status {}", target.release(changes).send_blocking().status)
}

fn describe_transfer(request: Request) -> String {
    let response = request.send_blocking();
    if response.status != 200 {
        return format!("status {}", response.status);
    }

    let body = response.json();
    assert_eq!(body["code"], 0, "{body}");
    let failed = body["data"]["failData"].as_array().map_or(0, Vec::len);
    format!("status 200, {failed} failed")
}
