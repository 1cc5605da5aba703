//! Tests of command-line parsing.

use super::cluster::ClusterAction;
use super::*;

fn parse_args(arguments: &[&str], environment: &[(&str, &str)]) -> Result<ParsedCommandLine, ArgumentsError> {
    let all = std::iter::once("rnacos").chain(arguments.iter().copied());
    let environment = environment
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    parse_command_line(
        all,
        environment.collect(),
        |_| Err(io::ErrorKind::NotFound.into()),
    )
}

fn help(arguments: &[&str]) -> String {
    match parse_args(arguments, &[]) {
        Err(ArgumentsError::CommandLine(help)) => help.to_string(),
        other => panic!("help expected, got {other:?}"),
    }
}

/// `clap` detects duplicate flags only with its debug assertions, and this workspace builds its dependencies
/// without them.
#[test]
fn no_command_has_duplicate_flags() {
    let mut program = build_cli();
    program.build();
    let mut open = vec![program];
    while let Some(command) = open.pop() {
        let mut seen = std::collections::BTreeSet::new();
        for flag in command.get_arguments() {
            let long = flag.get_long().map(|long| format!("--{long}"));
            let short = flag.get_short().map(|short| format!("-{short}"));
            for name in long.into_iter().chain(short).chain([flag.get_id().to_string()]) {
                assert!(
                    seen.insert(name.clone()),
                    "{} has {name} twice",
                    command.get_name()
                );
            }
        }
        open.extend(command.get_subcommands().cloned());
    }
}

#[test]
fn innermost_setting_flag_wins_at_any_position() {
    for line in [
        "--http-port 1002 config ls",
        "config --http-port 1002 ls",
        "config ls --http-port 1002",
        "--http-port 1001 config --http-port 1002 ls",
        "--http-port 1000 config --http-port 1001 ls --http-port 1002",
    ] {
        let parsed = parse_args(&Vec::from_iter(line.split(' ')), &[]).unwrap();
        assert_eq!(parsed.selection.flags["RNACOS_HTTP_PORT"], "1002", "{line}");
    }
}

#[test]
fn dev_help_omits_env_file_flag() {
    assert!(!help(&["dev", "--help"]).contains("--env-file"));
}

#[test]
fn settings_flags_are_accepted_before_and_after_recover() {
    let behind = parse_args(&["recover", "accept-loss", "--yes", "--data-dir", "x"], &[]).unwrap();
    let accept_loss = RecoverCommand::AcceptLoss { yes: true };
    assert_eq!(
        behind.action,
        Action::Run(Command::Recover(DataDirCommand {
            command: accept_loss,
            json: false
        }))
    );
    assert_eq!(behind.loaded.settings.storage.dir, Path::new("x"));
    let before = parse_args(&["--data-dir", "y", "recover", "inspect"], &[]).unwrap();
    assert_eq!(
        before.action,
        Action::Run(Command::Recover(DataDirCommand {
            command: RecoverCommand::Inspect,
            json: false
        }))
    );
    assert_eq!(before.loaded.settings.storage.dir, Path::new("y"));
}

#[test]
fn no_subcommand_runs_server_or_prints_settings() {
    assert_eq!(parse_args(&[], &[]).unwrap().action, Action::Serve);
    let invocation = parse_args(&["--print-settings", "--http-port", "1"], &[]).unwrap();
    assert_eq!(invocation.action, Action::PrintSettings);
    assert!(invocation.loaded.printed.contains("RNACOS_HTTP_PORT=1  # flag\n"));
}

#[test]
fn cluster_commands_are_parsed() {
    let env = [("RNACOS_CLUSTER_TOKEN", "hunter22")];
    let parsed = |arguments: &[&str]| match parse_args(arguments, &env).unwrap().action {
        Action::Run(Command::Cluster(command)) => command,
        other => panic!("{other:?}"),
    };
    let status = parsed(&["cluster", "status"]);
    assert_eq!(
        (status.action, status.at, status.json),
        (ClusterAction::Status, None, false)
    );
    let remove = parsed(&["cluster", "remove", "3", "--json", "--at", "10.0.0.1:9848"]);
    assert_eq!(remove.action, ClusterAction::Remove { id: 3 });
    assert_eq!((remove.at.as_deref(), remove.json), (Some("10.0.0.1:9848"), true));
    assert_eq!(
        parsed(&["cluster", "transfer"]).action,
        ClusterAction::Transfer { id: None }
    );
    assert_eq!(
        parsed(&["cluster", "transfer", "2"]).action,
        ClusterAction::Transfer { id: Some(2) }
    );
    for wrong in [
        &["cluster"][..],
        &["cluster", "remove"],
        &["cluster", "remove", "0"],
        &["cluster", "add", "2"],
        &["cluster", "add", "2", "nowhere"],
        &["cluster", "status", "--at", "nowhere"],
    ] {
        assert!(
            matches!(parse_args(wrong, &[]), Err(ArgumentsError::CommandLine(_))),
            "{wrong:?}"
        );
    }
}

#[test]
fn ls_is_alias_of_list() {
    for command in ["user", "role", "permission"] {
        let [long, short] = ["list", "ls"].map(|list| parse_args(&[command, list], &[]).unwrap().action);
        assert_eq!(long, short);
    }
}

#[test]
fn help_lists_every_setting() {
    let help = help(&["--help"]);
    for setting in SETTINGS {
        assert!(
            help.contains(&format!("--{}", setting.flag)),
            "{} is missing in --help",
            setting.flag
        );
    }
    assert!(help.contains("Examples:"));
}

#[test]
fn subcommand_help_shows_only_relevant_flags() {
    let status = help(&["cluster", "status", "--help"]);
    let at = |part: &str| {
        status
            .find(part)
            .unwrap_or_else(|| panic!("no {part} in {status}"))
    };
    assert!(
        at("--at") < at("--json") && at("--json") < at("--env-file"),
        "{status}"
    );
    assert!(at("--env-file") < at("--cluster-token"), "{status}");
    assert!(!status.contains("--http-port"), "{status}");
    assert!(help(&["recover", "inspect", "--help"]).contains("--data-dir"));
    assert_eq!(help(&["help"]), help(&["--help"]));
    assert!(help(&["help", "cluster", "status"]).contains("--at"));
}

/// The server must not report the environment variables of CLI commands as unknown settings.
#[test]
fn server_accepts_cli_environment_variables() {
    fn collect_env_vars(command: &clap::Command, found: &mut Vec<String>) {
        let names = command.get_arguments().filter_map(Arg::get_env);
        found.extend(names.map(|name| name.to_string_lossy().into_owned()));
        command
            .get_subcommands()
            .for_each(|command| collect_env_vars(command, found));
    }
    let mut names = Vec::new();
    collect_env_vars(&build_cli(), &mut names);
    assert!(names.contains(&"RNACOS_URL".to_owned()), "{names:?}");
    names.sort();
    names.dedup();
    for name in names {
        let warnings = parse_args(&[], &[(&name, "x")]).unwrap().loaded.warnings;
        assert!(
            !warnings.iter().any(|warning| warning.contains(&name)),
            "{warnings:?}"
        );
    }
}

fn help_output(arguments: &[&str]) -> String {
    let arguments = ["rnacos"].iter().chain(arguments).copied();
    match parse_command_line(
        arguments,
        BTreeMap::new(),
        |_| Err(io::ErrorKind::NotFound.into()),
    ) {
        Err(ArgumentsError::CommandLine(error)) if !error.use_stderr() => error.to_string(),
        other => panic!("no help: {other:?}"),
    }
}

#[test]
fn short_help_lists_every_command_in_60_lines() {
    let short = help_output(&["-h"]);
    let program = build_cli();
    assert!(short.lines().count() <= 60, "{short}");
    for command in program.get_subcommands() {
        let name = command.get_name();
        assert!(
            short.contains(&format!("\n  {name} ")),
            "add {name} to summary::GROUPS"
        );
    }
    let long = help_output(&["--help"]);
    for flag in short.split_whitespace().filter(|word| word.starts_with("--")) {
        assert!(
            long.contains(flag.trim_end_matches('`')),
            "there is no flag {flag}"
        );
    }
    assert!(SETTINGS.iter().all(|setting| long.contains(setting.name)));
    assert!(help_output(&["config", "put", "-h"]).contains("Usage: rnacos config put"));
}

#[test]
fn synonyms_and_old_names_select_same_command() {
    let program = build_cli();
    for group in program.get_subcommands() {
        for names in SYNONYMS {
            let found = names
                .iter()
                .map(|name| group.find_subcommand(name).map(clap::Command::get_name));
            let found: Vec<_> = found.collect();
            assert!(
                found.iter().all(|one| *one == found[0]),
                "{}: {found:?}",
                group.get_name()
            );
        }
    }
    for (group, alias, name) in [("config", "list", "ls"), ("user", "rm", "delete")] {
        assert!(help_output(&[group, alias, "-h"]).contains(&format!("Usage: rnacos {group} {name}")));
    }
}
