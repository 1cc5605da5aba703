//! Runs the CLI compatibility cases with one `rnacos` binary, and reduces each result to what scripts rely on.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::LazyLock;

use domain::test_timers;
use serde_json::Value;
use tempfile::TempDir;

use support::process::{
    Node, binary_path, run_and_capture_output, run_with_stdin, write_file, write_settings,
};

pub(super) const CASES: &str = include_str!("cases.txt");
const PASSWORD: &str = "correct-horse-9";

/// Input files used by the CLI test cases, as name and content.
const INPUT_FILES: [(&str, &str); 8] = [
    ("key", "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\n"),
    ("one", "value: 1\n"),
    ("two", "value: 2\n"),
    ("password", PASSWORD),
    (
        "mcp.json",
        r#"{"serverSpecification": {"name": "weather", "protocol": "stdio", "versionDetail": {"version": "1.0.0"}}}"#,
    ),
    (
        "agent.json",
        r#"{"name": "planner", "version": "1.0.0", "protocolVersion": "0.3.0", "preferredTransport": "JSONRPC", "url": "http://10.0.0.1:80"}"#,
    ),
    (
        "skill/SKILL.md",
        "---\nname: pdf\ndescription: Reads PDF files\n---\nText\n",
    ),
    (
        "nightly/SKILL.md",
        "---\nname: pdf\ndescription: Reads PDF files\nversion: nightly\n---\nMore\n",
    ),
];

/// A server, with the directory in which commands run.
struct ServerFixture<'a> {
    program: &'a Path,
    directory: TempDir,
    node: Node,
}

impl<'a> ServerFixture<'a> {
    fn start(program: &'a Path, more: &str) -> ServerFixture<'a> {
        let directory = TempDir::new().expect("a directory");
        let (http, _) = write_settings(directory.path(), more);
        fs::rename(directory.path().join("env"), directory.path().join(".env")).expect("a file");
        for (name, content) in INPUT_FILES {
            write_file(directory.path(), name, content);
        }
        let mut command = Command::new(program);
        command.env_clear().current_dir(directory.path());
        command.env(test_timers::VARIABLE, "1");
        let node = Node::start_with_command(command, http, &directory.path().join("log"));
        node.wait_until_ready();
        node.wait_for_feature_level();
        ServerFixture {
            program,
            directory,
            node,
        }
    }

    fn run(&self, line: &str) -> Output {
        let (line, input) = line.split_once(" < ").unwrap_or((line, ""));
        let input = File::open(self.directory.path().join(input))
            .ok()
            .filter(|_| !input.is_empty());
        let mut command = Command::new(self.program);
        command
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("EDITOR", "true")
            .env(test_timers::VARIABLE, "1")
            .current_dir(self.directory.path());
        let input = input.map_or_else(Stdio::null, Stdio::from);
        run_with_stdin(command.args(line.split(' ')), input)
    }

    fn listed_ids(&self, line: &str) -> Vec<u64> {
        let rows: Vec<Value> = serde_json::from_slice(&self.run(line).stdout).expect("a list");
        let id = |row: &Value| row["id"].as_u64().or_else(|| row["id"].as_str()?.parse().ok());
        rows.iter().filter_map(id).collect()
    }

    /// The command line of a case. Text after ` -- ` only distinguishes it from an otherwise identical case.
    fn expand_case(&self, case: &str, other: &ServerFixture<'_>) -> String {
        let mut line = case.split(" -- ").next().unwrap_or_default().to_owned();
        if line.contains("$PROPOSAL") {
            let newest = self.listed_ids("config proposals --json").into_iter().max();
            line = line.replace("$PROPOSAL", &newest.expect("a proposal").to_string());
        }
        if line.contains("$VERSION") {
            let oldest = self
                .listed_ids("config history a.yaml -n prod --json")
                .into_iter()
                .min();
            line = line.replace("$VERSION", &oldest.expect("a version").to_string());
        }
        line.replace("$OTHER", &format!("http://{}", other.node.http_address()))
            .replace("$ANN", &format!("--user ann --password {PASSWORD}"))
            .replace("$ADMIN", &format!("--user nacos --password {PASSWORD}"))
    }
}

/// One line for each case: `CASE => EXIT_CODE SHAPE`.
pub(super) fn run_cases(program: &Path, json: bool) -> String {
    let site = ServerFixture::start(
        program,
        &format!(
            "RNACOS_INIT_ADMIN_PASSWORD={PASSWORD}\nRNACOS_WEBHOOK_NETWORKS=127.0.0.0/8\n\
             RNACOS_SECRETS_KEY_FILE=key\n"
        ),
    );
    let other = ServerFixture::start(program, "RNACOS_ENABLE_CONSOLE_AUTH=false\n");
    let flag = if json { " --json" } else { "" };
    let observe = |case: &str| {
        let line = site.expand_case(case, &other);
        let (line, input) = line.split_at(line.find(" < ").unwrap_or(line.len()));
        let done = site.run(&format!("{line}{flag}{input}"));
        let code = done.status.code().expect("an exit code");
        format!(
            "{case}{flag} => {code} {}\n",
            output_shape(&String::from_utf8_lossy(&done.stdout))
        )
    };
    let observed = CASES
        .lines()
        .filter(|line| !line.starts_with('#'))
        .map(observe)
        .collect();
    site.node.stop();
    other.node.stop();
    observed
}

/// Summarizes output as the fields of a JSON document, the columns of a table, the content of a config, or just the
/// presence of text.
fn output_shape(printed: &str) -> String {
    let first = printed.lines().next().unwrap_or_default();
    if let Some(Ok(document)) = serde_json::Deserializer::from_str(printed)
        .into_iter::<Value>()
        .next()
        && !document.is_number()
    {
        let mut fields = BTreeSet::new();
        collect_json_fields("", &document, &mut fields);
        return format!("json {}", Vec::from_iter(fields).join(" "));
    }
    match first {
        "" => "nothing".to_owned(),
        _ if first.starts_with("value: ") => format!("{printed:?}"),
        _ if first.contains("  ") && first == first.to_uppercase() => {
            let columns = first.split("  ").map(str::trim).filter(|name| !name.is_empty());
            Vec::from_iter(columns).join("|")
        }
        _ => "text".to_owned(),
    }
}

fn collect_json_fields(path: &str, value: &Value, fields: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Object(object) => {
            return object
                .iter()
                .for_each(|(name, value)| collect_json_fields(&format!("{path}.{name}"), value, fields));
        }
        Value::Array(items) => {
            items
                .iter()
                .for_each(|item| collect_json_fields(&format!("{path}[]"), item, fields));
            "list"
        }
        // Many numeric fields are initially null, for example before the first pass of a registry sync.
        Value::Null | Value::Number(_) => "number-or-null",
        Value::Bool(_) => "bool",
        Value::String(_) => "string",
    };
    fields.insert(format!("{path}:{kind}"));
}

/// [`help_of_all_commands`] for the current binary. Several tests need it, and it runs a process for each command.
pub(super) static CURRENT_HELP: LazyLock<Vec<(String, String)>> =
    LazyLock::new(|| help_of_all_commands(&binary_path()));

/// The help of each command and each group of commands.
pub(super) fn help_of_all_commands(program: &Path) -> Vec<(String, String)> {
    let (mut pending, mut all) = (vec![String::new()], Vec::new());
    while let Some(command) = pending.pop() {
        let printed = run_and_capture_output(
            Command::new(program)
                .env_clear()
                .args(command.split_whitespace())
                .arg("--help"),
        );
        let help = String::from_utf8(printed.stdout).expect("text");
        let listed = help
            .lines()
            .skip_while(|line| *line != "Commands:")
            .skip(1)
            .take_while(|line| !line.is_empty());
        let names = listed
            .filter(|line| !line.starts_with("   "))
            .filter_map(|line| line.split_whitespace().next());
        pending.extend(
            names
                .filter(|name| *name != "help")
                .map(|name| format!("{command} {name}").trim().to_owned()),
        );
        all.extend((!command.is_empty()).then_some((command, help)));
    }
    all
}

/// Returns the arguments in a help text that have a one-word default. Longer defaults are descriptions.
pub(super) fn parse_default_values(help: &str) -> Vec<(&str, &str)> {
    let (mut argument, mut found) = ("", Vec::new());
    let mut lines = help.lines().peekable();
    while let Some(line) = lines.next() {
        let mut words = line.split_whitespace().take(2);
        if line.len() - line.trim_start().len() <= 6 {
            argument = words
                .find(|word| word.starts_with("--") || word.starts_with(['[', '<']))
                .unwrap_or_default();
        }
        // The value may be wrapped onto the next line.
        let wrapped = lines
            .peek()
            .filter(|_| line.ends_with("[default:"))
            .map(|next| next.trim_start());
        let rest = line.split_once("[default: ").map(|(_, rest)| rest).or(wrapped);
        let default = rest.and_then(|rest| rest.split_once(']'));
        found.extend(
            default
                .filter(|(default, _)| !default.contains(' '))
                .map(|(default, _)| (argument, default)),
        );
    }
    found
}
