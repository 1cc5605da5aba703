//! Three rules that apply to all commands. Each test reads the list of commands from the help, and fails if it does not
//! cover one.
//!
//! 1. A command succeeds only if it had the requested effect.
//! 2. Content round-trips unchanged.
//! 3. Addresses are compared by value, not as strings.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use serde_json::{Value, json};

use super::run::{run, start_node_in_temp_dir, try_run};
use support::process::{Node, binary_path, combined_output, run_and_capture_output};
use support::wait::wait_until_blocking;

/// Each command with the arguments in its usage, such as `("config get", "<DATA_ID>")`.
static COMMANDS: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
    let (mut found, mut open) = (Vec::new(), vec![String::new()]);
    while let Some(command) = open.pop() {
        let mut asked = std::process::Command::new(binary_path());
        // Use `--help` at the top level, because `-h` there lists the commands in groups.
        let flag = if command.is_empty() { "--help" } else { "-h" };
        let help = run_and_capture_output(asked.env_clear().args(command.split_whitespace()).arg(flag));
        let help = String::from_utf8(help.stdout).expect("text");
        let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1);
        // A line with deeper indentation continues a description.
        let names = listed.map_while(|line| line.strip_prefix("  ")?.split(' ').next());
        let below = names.filter(|name| !matches!(*name, "help" | ""));
        open.extend(below.map(|name| format!("{command} {name}").trim().to_owned()));
        let usage = help
            .lines()
            .find(|line| line.starts_with("Usage:"))
            .expect("a usage");
        if !usage.contains("COMMAND") {
            found.push((command, usage.to_owned()));
        }
    }
    found
});

/// Asserts that these command lines cover each command whose usage contains one of the given keywords.
fn assert_commands_covered<'a>(words: &[&str], lines: impl IntoIterator<Item = &'a str>) {
    let lines: Vec<_> = lines.into_iter().map(|line| format!("{line} ")).collect();
    let meant = COMMANDS
        .iter()
        .filter(|(_, usage)| words.iter().any(|word| usage.contains(word)));
    let is_covered = |command: &str| lines.iter().any(|line| line.starts_with(&format!("{command} ")));
    let lacking: BTreeSet<_> = meant
        .map(|(command, _)| command)
        .filter(|it| !is_covered(it))
        .collect();
    assert!(
        COMMANDS.len() > 80 && lacking.is_empty(),
        "add a case for {lacking:?}"
    );
}

fn split_words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// The exit code of a command, and all its output.
fn exit_code_and_output(dir: &Path, line: &str) -> (Option<i32>, String) {
    let output = try_run(dir, &split_words(line));
    (output.status.code(), combined_output(&output))
}

/// Commands that must fail, each with a substring of its error message.
const FAILING_COMMANDS: &[(&str, &str)] = &[
    ("config get nosuch", "nosuch"),
    ("config put a nosuch", "nosuch"),
    ("config propose a nosuch", "nosuch"),
    ("config listeners nosuch", "nosuch"),
    ("config proposals 9", "proposal"),
    ("config approve 9 --revision 1", "proposal"),
    ("config reject 9", "proposal"),
    ("config withdraw 9", "proposal"),
    ("config publish 9", "proposal"),
    ("config diff nosuch text", "nosuch"),
    ("config gray expand --percent 5 nosuch", "nosuch"),
    ("config gray promote nosuch", "nosuch"),
    ("config gray stop nosuch", "nosuch"),
    ("config rm nosuch", "nosuch"),
    ("config compare nosuch public", "nosuch"),
    ("config history nosuch --must-exist", "nosuch"),
    ("config trim-history --older-than 7d --yes", "no history entry"),
    ("config rollback nosuch 1", "version 1 not found"),
    ("config promote nosuch public --yes", "nosuch"),
    ("config undo --release 999", "no change"),
    ("config pull tree -n nosuch", "nosuch"),
    ("config push nosuch --yes", "nosuch"),
    ("secret set nosuch", "empty"),
    ("secret rm nosuch", "nosuch"),
    ("service get nosuch", "ADDRESS"),
    ("service callers nosuch --must-exist", "nosuch"),
    ("service register app 10.0.0.2:80", "ephemeral"),
    ("service deregister nosuch 10.0.0.1:80 --must-exist", "nosuch"),
    ("service deregister app 10.0.0.1:81 --must-exist", "10.0.0.1:81"),
    ("service deregister app 10.0.0.1:80", "machine offline"),
    ("machine get 10.9.9.9", "ADDRESS"),
    ("machine offline 10.9.9.9", "no instance"),
    ("machine online 10.9.9.9", "no instance"),
    ("namespace add a/b", "amespace"),
    ("namespace syntax nosuch warn", "nosuch"),
    ("namespace keys nosuch --add a", "nosuch"),
    ("namespace approvals nosuch 1", "nosuch"),
    ("namespace parent nosuch public --yes", "nosuch"),
    ("namespace rm nosuch", "nosuch"),
    ("mcp get nosuch", "nosuch"),
    ("mcp put text", "line 1"),
    ("mcp rm nosuch", "nosuch"),
    ("mcp set-latest nosuch 1.0.0", "nosuch"),
    ("agent get nosuch", "nosuch"),
    ("agent put text", "line 1"),
    ("agent rm nosuch --must-exist", "nosuch"),
    ("agent set-latest nosuch 1.0.0", "nosuch"),
    ("prompt get nosuch", "nosuch"),
    ("prompt put a empty", "empty is empty"),
    ("prompt rm nosuch --must-exist", "nosuch"),
    ("skill get nosuch", "not found"),
    ("skill push nosuch", "nosuch"),
    ("skill rm nosuch --must-exist", "nosuch"),
    ("follow nacos ftp://nosuch", "nosuch"),
    ("follow rnacos ftp://nosuch --namespaces a", "nosuch"),
    ("follow status", "not syncing with"),
    ("follow pause", "not syncing with"),
    ("follow resume", "not syncing with"),
    ("follow finish", "not syncing with"),
    ("follow resolve nosuch --keep ours", "not undecided"),
    ("webhook add ftp://nosuch", "http"),
    ("webhook set 9 --name a", "webhook 9"),
    ("webhook test 9", "webhook 9"),
    ("webhook resume 9", "webhook 9"),
    ("webhook rm 9", "webhook 9"),
    ("limit add --address nosuch --requests 1", "IP address"),
    ("limit rm 9", "limit 9"),
    ("backup nosuch/file", "nosuch"),
    ("backup verify nosuch", "nosuch"),
    ("backup ls nosuch", "nosuch"),
    ("backup cat nosuch a", "nosuch"),
    ("restore nosuch --data-dir new", "nosuch"),
    ("import nacos ftp://nosuch", "nosuch"),
    ("import r-nacos nosuch", "nosuch"),
    ("import sql nosuch", "nosuch"),
    ("import zip nosuch", "nosuch"),
    ("export zip out.zip -n nosuch", "nosuch"),
    ("export nacos ftp://nosuch", "nosuch"),
    ("export r-nacos nosuch/file", "nosuch"),
    ("user add nacos", "nacos"),
    ("user delete nosuch", "nosuch"),
    ("user lock nosuch", "nosuch"),
    ("user unlock nosuch", "nosuch"),
    ("token add a --role a --days 0", "1 to 3650 days"),
    ("token rm nosuch", "nosuch"),
    ("user reset-password nosuch", "nosuch"),
    ("role add a nosuch", "nosuch"),
    ("role remove nosuch nacos --must-exist", "nosuch"),
    ("permission grant nosuch a:*:* r", "nosuch"),
    ("permission revoke nosuch a:*:* r --must-exist", "nosuch"),
    ("cluster add 9 127.0.0.1:1", "node 9"),
    ("cluster remove 9", "node 9"),
    ("cluster transfer 9", "node 9"),
    ("recover inspect --data-dir nosuch", "nosuch"),
    ("recover accept-loss --data-dir nosuch", "nosuch"),
    ("recover unquarantine --data-dir nosuch", "nosuch"),
    ("recover force-single --data-dir nosuch", "nosuch"),
];

/// An ephemeral instance of `app` that needs no heartbeat for an hour.
const LASTING_INSTANCE: &str = "/nacos/v1/ns/instance?serviceName=app\
    &metadata=preserved.heart.beat.timeout%3D3600000,preserved.ip.delete.timeout%3D3600000";

/// Commands that cannot fail because of a missing object: they list, search, wait, or create what is missing.
const COMMANDS_WITHOUT_FAILURE_CASE: &str = "config ls, config search, config watch, config edit, service ls, service lost, service watch, \
    namespace ls, mcp ls, agent ls, prompt ls, skill ls, webhook ls, limit ls, changes, clients, health, user list, role list, \
    permission list, token ls, whoami, cluster status, completions, man, version, secret ls, secret new-key, config gray ls";

#[test]
fn commands_without_effect_fail() {
    let lines = FAILING_COMMANDS.iter().map(|(line, _)| *line);
    // `import mysql` needs a Cargo feature and `dev` takes no settings file, so both have separate tests.
    assert_commands_covered(
        &["Usage"],
        lines
            .chain(COMMANDS_WITHOUT_FAILURE_CASE.split(", "))
            .chain(["import mysql", "dev"]),
    );
    let dir = tempfile::TempDir::new().expect("a directory");
    let dir = dir.path();
    let node = Node::start_with_settings(dir, "RNACOS_INIT_ADMIN_PASSWORD=long-enough-1\n");
    node.wait_until_ready();
    wait_until_blocking("there is an administrator", || {
        run(dir, &["user", "list"]).contains("nacos")
    });
    fs::write(dir.join("text"), "text").expect("a file");
    fs::write(dir.join("empty"), "").expect("a file");
    let wrong = FAILING_COMMANDS.iter().filter_map(|(line, part)| {
        // `service deregister` takes an instance for abandoned 15 s after its last registration or heartbeat.
        node.send_request("POST", &format!("{LASTING_INSTANCE}&ip=10.0.0.1&port=80"));
        let (code, printed) = exit_code_and_output(dir, line);
        (code != Some(1) || !printed.contains(part)).then(|| format!("{line}: {code:?} {printed}"))
    });
    let wrong: Vec<_> = wrong.collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
    node.stop();
}

const SAMPLE_CONFIG_CONTENT: &str = "title: 商店 é\r\n\tlast: line ";
const SAMPLE_SKILL: &str = "---\r\n  name: tidy\r\n  description: Use when: 整理\r\n---\r\nSort.";
const SAMPLE_MCP_SERVER: &str = r#"{"name": "com.example/notes", "title": "笔记", "version": "1.0.0",
    "remotes": [{"type": "sse", "url": "https://[fd00::7]/sse?a=1"}, {"type": "streamable-http", "url": "{base}/mcp"}]}"#;
const SAMPLE_AGENT_CARD: &str =
    r#"{"name": "Help Desk", "description": "订票", "version": "1", "url": "http://a/", "own": [1]}"#;

/// Round-trip cases: a file name, its content, the commands that upload the file, and the command that prints it or
/// downloads it into `out`.
const ROUND_TRIP_CASES: &[(&str, &str, &[&str], &str)] = &[
    (
        "a.txt",
        SAMPLE_CONFIG_CONTENT,
        &["config put a.txt a.txt", "config diff a.txt a.txt"],
        "config get a.txt",
    ),
    (
        "b.txt",
        SAMPLE_CONFIG_CONTENT,
        &["config propose b.txt b.txt --json", "config publish NUMBER"],
        "config get b.txt",
    ),
    (
        "tree/g/c.txt",
        SAMPLE_CONFIG_CONTENT,
        &["config push tree --yes"],
        "config get c.txt -g g",
    ),
    ("g/c.txt", SAMPLE_CONFIG_CONTENT, &[], "config pull out"),
    (
        "a.txt",
        SAMPLE_CONFIG_CONTENT,
        &["export zip all.zip", "import zip all.zip -n copy"],
        "config get a.txt -n copy",
    ),
    (
        "a.txt",
        SAMPLE_CONFIG_CONTENT,
        &["backup all", "backup verify all", "backup ls all"],
        "backup cat all a.txt",
    ),
    (
        "a.txt",
        SAMPLE_CONFIG_CONTENT,
        &["config rm a.txt", "restore all --configs-of public --yes"],
        "config get a.txt",
    ),
    (
        "prompt",
        SAMPLE_CONFIG_CONTENT,
        &["prompt put a prompt"],
        "prompt get a",
    ),
    (
        "tidy/SKILL.md",
        SAMPLE_SKILL,
        &["skill push tidy"],
        "skill get tidy out",
    ),
    (
        "server.json",
        SAMPLE_MCP_SERVER,
        &["mcp put server.json"],
        "mcp get com.example/notes",
    ),
    (
        "card.json",
        SAMPLE_AGENT_CARD,
        &["agent put card.json"],
        "agent get Help\u{a0}Desk",
    ),
];

#[test]
fn content_round_trips() {
    let lines = ROUND_TRIP_CASES
        .iter()
        .flat_map(|(.., ins, out)| ins.iter().chain([out]).copied());
    // No command writes a dump, so `drop_in` tests its content.
    assert_commands_covered(&["FILE", "DIR"], lines.chain(["import sql"]));
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    run(dir, &["namespace", "add", "copy"]);
    for (file, content, ins, out) in ROUND_TRIP_CASES {
        let path = dir.join(file);
        fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
        fs::write(path, content).expect("a file");
        let mut response = Value::Null;
        for line in *ins {
            let line = line.replace("NUMBER", &response["proposal"].to_string());
            response = serde_json::from_str(&run(dir, &split_words(&line))).unwrap_or_default();
        }
        let arguments: Vec<_> = split_words(out)
            .iter()
            .map(|word| word.replace('\u{a0}', " "))
            .collect();
        let mut got = run(dir, &arguments.iter().map(String::as_str).collect::<Vec<_>>());
        if out.ends_with(" out") {
            got = fs::read_to_string(dir.join("out").join(file)).expect("a file");
        }
        let Ok(Value::Object(fields)) = serde_json::from_str(content) else {
            assert_eq!(got, *content, "{out}");
            continue;
        };
        let got: Value = serde_json::from_str(&got).expect("JSON");
        for (name, value) in fields {
            assert_eq!(got[&name], value, "{out}: {name}");
        }
    }
    node.stop();
}

/// Commands in execution order, each with a substring of its output. Java writes IPv6 addresses in the long form.
const IPV6_COMMANDS: &[(&str, &str)] = &[
    ("service register db [fd00:0:0:0:0:0:0:a]:80", "registered"),
    ("service register db [FD00::A]:80", "registered"),
    ("service get db", "[FD00::A]:80"),
    ("machine get [fd00::a]:81", "[fd00:0:0:0:0:0:0:a]:81"),
    ("machine offline fd00::a --yes", "2 instances offline"),
    ("machine online [fd00::0:a]", "2 instances"),
    ("service deregister db [fd00::a]:80", "deregistered"),
    ("machine offline fd00::a --yes", "1 instance offline"),
];

#[test]
fn ipv6_addresses_are_compared_by_value() {
    // These commands are not tested here: `webhook add` takes a URL, and the `bootstrap` tests cover a cluster on IPv6.
    let others = ["webhook add", "cluster add"];
    assert_commands_covered(
        &["ADDRESS", "IP:PORT"],
        IPV6_COMMANDS.iter().map(|(line, _)| *line).chain(others),
    );
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    node.send_request(
        "POST",
        &format!("{LASTING_INSTANCE}&ip=%5Bfd00:0:0:0:0:0:0:a%5D&port=81"),
    );
    for (line, part) in IPV6_COMMANDS {
        let printed = run(dir, &split_words(line));
        assert!(printed.contains(part), "{line}: {printed}");
    }
    let server = json!({
        "serverSpecification": {"name": "stock", "version": "1", "protocol": "mcp-sse"},
        "endpointSpecification": {"type": "DIRECT", "data": {"address": "fd00::7", "port": 80}},
    });
    fs::write(dir.join("server"), server.to_string()).expect("a file");
    run(dir, &["mcp", "put", "server"]);
    let listed = node.send_request("GET", "/v0.1/servers").body;
    assert!(listed.contains("http://[fd00::7]:80"), "{listed}");
    node.stop();
}

#[test]
fn instance_brought_online_returns_to_its_registered_state() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let instance = format!("{LASTING_INSTANCE}&ip=10.0.0.1&port=80");
    let send = |verb, enabled| {
        assert_eq!(
            node.send_request(verb, &format!("{instance}&enabled={enabled}"))
                .body,
            "ok"
        )
    };
    let is_called = || run(dir, &["machine", "get", "10.0.0.1"]).contains("healthy");
    let take_out = || run(dir, &["machine", "offline", "10.0.0.1", "--yes"]);
    let put_back = || run(dir, &["machine", "online", "10.0.0.1"]);
    for undo in [
        &(|| drop(put_back())) as &dyn Fn(),
        &|| send("PUT", true),
        &|| send("PATCH", true),
    ] {
        send("POST", true);
        take_out();
        undo();
        assert!(is_called());
        send("POST", false);
        assert!(!is_called());
    }
    // The instance is taken offline while its application is down, and stays offline when it restarts.
    take_out();
    send("POST", true);
    assert!(!is_called());
    send("POST", false);
    assert!(put_back().contains("it was registered as disabled"));
    // Through the API an operator can still override the state that the application registered.
    take_out();
    send("PUT", true);
    assert!(is_called());
    node.stop();
}

#[test]
fn missing_administrator_is_reported() {
    let (dir, node) = start_node_in_temp_dir();
    wait_until_blocking("the command is told why it cannot log in", || {
        let (_, printed) = exit_code_and_output(
            dir.path(),
            &format!("clients --url http://{}", node.http_address()),
        );
        printed
            .contains("no administrator exists yet")
            .then_some(())
            .ok_or(printed)
    });
    node.stop();
}
