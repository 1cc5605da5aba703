//! Overviews of the commands: the short help of `rnacos -h`, and the table in the manual.

use std::fmt::Write as _;

use clap::Command;

/// Command groups in the short help: each heading with its commands.
pub(super) const HELP_COMMAND_GROUPS: [(&str, &[&str]); 6] = [
    (
        "Configs and services",
        &[
            "config",
            "secret",
            "service",
            "machine",
            "namespace",
            "changes",
            "webhook",
        ],
    ),
    ("AI registry", &["mcp", "agent", "prompt", "skill"]),
    (
        "Access control",
        &["user", "role", "permission", "token", "whoami"],
    ),
    (
        "Operations",
        &[
            "health", "cluster", "clients", "limit", "backup", "restore", "recover",
        ],
    ),
    ("Migration", &["import", "export", "follow"]),
    ("Other", &["dev", "completions", "man", "version"]),
];

const HEADER: &str = "\
Usage: rnacos [FLAGS]    run the server
       rnacos COMMAND    run a command
";

const FOOTER: &str = "
Common flags:
      --http-port <PORT>      HTTP port; gRPC uses this port + 1000 [default: 8848]
      --data-dir <DIR>        Data directory [default: nacos_db]
      --raft-node-id <ID>     ID of this node in its cluster [default: 1]
      --raft-members <LIST>   gRPC addresses of the members of a new cluster
  -e, --env-file <FILE>       Settings file with NAME=VALUE lines [default: .env]
      --print-settings        Print the effective settings and their sources

Examples:
  rnacos                                 run a single node with its console on port 8848
  rnacos config put app.yaml app.yaml    publish a config from a file
  rnacos cluster status                  show the status of each node
`rnacos COMMAND -h` describes a command, and `rnacos --help` lists all settings.";

/// The first paragraph of a command's help.
fn command_summary(command: &Command) -> String {
    command.get_about().map(ToString::to_string).unwrap_or_default()
}

/// Renders the one-screen help for `rnacos -h`.
pub(super) fn short_help(program: &Command) -> String {
    let mut lines = vec![
        command_summary(program),
        String::new(),
        HEADER.trim_end().to_owned(),
    ];
    for (title, names) in HELP_COMMAND_GROUPS {
        lines.push(format!("\n{title}:"));
        let commands = names.iter().filter_map(|name| program.find_subcommand(name));
        lines.extend(
            commands.map(|command| format!("  {:<13}{}", command.get_name(), command_summary(command))),
        );
    }
    lines.push(FOOTER.to_owned());
    lines.join("\n")
}

/// The table of all commands for the manual.
pub fn commands_markdown() -> String {
    let mut table = "| Command | Description |\n|---|---|\n".to_owned();
    let program = super::build_cli();
    let names = HELP_COMMAND_GROUPS.iter().flat_map(|(_, names)| *names);
    for command in names.filter_map(|name| program.find_subcommand(name)) {
        append_command_rows(&mut table, "rnacos", command);
    }
    table
}

/// Appends a row for a command, if it can run by itself, and for each of its subcommands.
fn append_command_rows(table: &mut String, parent: &str, command: &clap::Command) {
    let name = format!("{parent} {}", command.get_name());
    if !command.is_subcommand_required_set() {
        writeln!(table, "| `{name}` | {} |", command_summary(command))
            .expect("writing to a String cannot fail");
    }
    for subcommand in command.get_subcommands() {
        append_command_rows(table, &name, subcommand);
    }
}
