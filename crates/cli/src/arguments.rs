//! The command line: the flags of each command with their help, and one flag for each setting.

pub(crate) mod access;
pub(crate) mod ai;
pub(crate) mod backup;
pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod dev;
pub(crate) mod follow;
pub(crate) mod gray;
pub(crate) mod import;
pub(crate) mod limit;
pub(crate) mod names;
pub(crate) mod naming;
pub(crate) mod release_options;
pub(crate) mod secret;
pub(crate) mod server;
pub(crate) mod summary;

/// Parses an argument that narrows a change. An unset shell variable must not widen it.
fn parse_non_blank(text: &str) -> Result<String, &'static str> {
    if text.trim().is_empty() {
        return Err("the value must not be empty");
    }
    Ok(text.to_owned())
}

/// Parses the name of a directory, for which no stream can stand.
fn directory_parser() -> impl clap::builder::TypedValueParser<Value = PathBuf> {
    use clap::builder::TypedValueParser as _;
    clap::builder::PathBufValueParser::new().try_map(|path| {
        if path.as_os_str() == "-" {
            Err("a directory is required; write ./- for one with this name")
        } else {
            Ok(path)
        }
    })
}

#[cfg(test)]
mod tests;
mod time;
pub(crate) mod webhook;

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Arg, ArgMatches, Args, CommandFactory, FromArgMatches, Parser, Subcommand};

use self::access::{AccessCommand, PermissionCommand, RoleCommand, TokenCommand, UserCommand};
use self::ai::{McpOrAgentCommand, PromptCommand, SkillCommand};
use self::backup::{BackupCommand, RestoreCommand};
use self::cluster::{ClusterCommand, RecoverCommand};
use self::config::ConfigCommand;
use self::dev::DevCommand;
use self::follow::FollowCommand;
use self::import::{ExportCommand, ImportCommand};
use self::limit::LimitCommand;
use self::names::GivenNames;
use self::naming::{MachineCommand, NamespaceCommand, ServiceCommand};
use self::secret::SecretCommand;
use self::server::ConnectionArgs;
use self::webhook::WebhookCommand;
use crate::output::warn;
use crate::profile;
use crate::server_selection::ServerSelection;
use settings::{LoadedSettings, SETTINGS, Setting, SettingErrors, parse_interval};

/// The command-line arguments, other than the settings.
#[derive(Clone, Debug, Parser)]
#[command(
    name = "rnacos",
    version,
    about = "A Nacos-compatible configuration centre and service registry",
    long_about = None,
    after_help = EXAMPLES
)]
struct Arguments {
    /// Settings file with NAME=VALUE lines [default: .env, if it exists].
    #[arg(short = 'e', long, value_name = "FILE", global = true, display_order = 900)]
    env_file: Option<PathBuf>,
    /// Print the effective settings and their sources, then exit.
    #[arg(long)]
    print_settings: bool,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum Command {
    /// Run a temporary server for development and testing.
    ///
    /// The server listens on loopback, requires no authentication, and deletes its data on exit. It reads settings only
    /// from flags.
    Dev(DevCommand),
    /// Read, publish, compare and search configs.
    #[command(subcommand)]
    Config(Box<ConfigCommand>),
    /// Manage secrets: passwords that applications receive and people do not see.
    ///
    /// A config refers to a secret as ${rnacos.secret.NAME}. The server inserts the value only for applications that
    /// have read permission for the secret.
    #[command(subcommand)]
    Secret(Box<SecretCommand>),
    /// Inspect services and register persistent instances.
    #[command(subcommand)]
    Service(ServiceCommand),
    /// Take the instances of a machine offline, or bring them back online.
    ///
    /// Use this command to stop traffic to all instances of a machine during maintenance.
    #[command(subcommand)]
    Machine(MachineCommand),
    /// List, create and delete namespaces.
    #[command(subcommand)]
    Namespace(NamespaceCommand),
    /// Manage MCP servers, which provide tools to language models.
    #[command(subcommand)]
    Mcp(McpOrAgentCommand),
    /// Manage A2A agents.
    #[command(subcommand)]
    Agent(McpOrAgentCommand),
    /// Manage prompts.
    #[command(subcommand)]
    Prompt(PromptCommand),
    /// Manage skills (directories of instructions for language models).
    #[command(subcommand)]
    Skill(SkillCommand),
    /// Sync with another registry for live migration or replication.
    ///
    /// Keep both registries in sync while applications migrate to this cluster, or replicate namespaces from another
    /// site.
    #[command(subcommand)]
    Follow(FollowCommand),
    /// Manage webhooks, which notify other systems of changes and alerts.
    #[command(subcommand)]
    Webhook(Box<WebhookCommand>),
    /// Show who changed what, newest first.
    Changes(ChangesCommand),
    /// Show the clients that cause the most load, and those that are throttled.
    Clients(ClientsCommand),
    /// Manage request rate limits and connection limits for clients.
    #[command(subcommand)]
    Limit(Box<LimitCommand>),
    /// Check the health of a server.
    ///
    /// Exits with code 1 if the server is unhealthy. Intended for containers and scripts.
    Health(HealthCommand),
    /// Back up a running cluster to a file, or inspect a backup.
    Backup(BackupCommand),
    /// Restore a data directory or individual configs from a backup.
    ///
    /// Creates a data directory from the backup. With --configs-of, publishes configs from the backup to a running
    /// server instead.
    Restore(RestoreCommand),
    /// Import data from Nacos or r-nacos.
    ///
    /// An import can be repeated: identical items are skipped.
    #[command(subcommand)]
    Import(Box<ImportCommand>),
    /// Export data to a file, or to Nacos or r-nacos.
    #[command(subcommand)]
    Export(Box<ExportCommand>),
    /// Manage users and reset their passwords.
    ///
    /// On the machine of a running node, this command requires write access to the data directory instead of
    /// credentials. With --url or --profile, it requires an administrator's login.
    User(AccessCommand<UserCommand>),
    /// Manage roles and their users.
    ///
    /// On the machine of a running node, this command requires write access to the data directory instead of
    /// credentials. With --url or --profile, it requires an administrator's login.
    Role(AccessCommand<RoleCommand>),
    /// Manage the permissions of roles.
    ///
    /// On the machine of a running node, this command requires write access to the data directory instead of
    /// credentials. With --url or --profile, it requires an administrator's login.
    Permission(AccessCommand<PermissionCommand>),
    /// Manage API tokens, with which scripts and pipelines authenticate.
    #[command(subcommand)]
    Token(TokenCommand),
    /// Show the current user or API token, with its roles and permissions.
    Whoami(ConnectionArgs),
    /// Show or change the members of a running cluster.
    Cluster(ClusterCommand),
    /// Inspect or repair the data directory of a stopped node.
    Recover(DataDirCommand<RecoverCommand>),
    /// Print a shell completion script.
    Completions {
        /// Shell to generate the script for.
        shell: clap_complete::Shell,
    },
    /// Print the manual page.
    Man,
    /// Print the version.
    Version {
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
}

/// A command that operates on a data directory.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct DataDirCommand<C: Subcommand> {
    #[command(subcommand)]
    pub(crate) command: C,
    /// Print JSON.
    #[arg(long, global = true)]
    pub(crate) json: bool,
}

/// The `--must-exist` flag, for commands that succeed by default if the object does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Args)]
pub(crate) struct MustExistFlag {
    /// Exit with code 1 if the object does not exist, instead of printing a warning.
    #[arg(long)]
    pub(crate) must_exist: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct ChangesCommand {
    /// Show only changes newer than this duration, for example 90m, 6h or 2d.
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_interval)]
    pub(crate) since: Duration,
    /// Show only changes to objects (configs, services, users and so on) whose name contains this string.
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    pub(crate) of: String,
    /// Show only changes by this user.
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
    pub(crate) by: String,
    /// Show only changes in this namespace.
    #[arg(short, long, value_name = "NAMESPACE")]
    pub(crate) namespace: Option<String>,
    /// Maximum number of changes to show.
    #[arg(long, value_name = "NUMBER", default_value_t = 5_000)]
    pub(crate) limit: usize,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct ClientsCommand {
    /// Instead of the busiest clients, show the requests of the last 24 hours that were rejected for missing
    /// credentials or permissions. If authentication is not required yet, show the requests that would be rejected once
    /// it is.
    #[arg(long)]
    pub(crate) refused: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct HealthCommand {
    /// Maximum time to wait for the server to become healthy.
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    pub(crate) wait: u64,
    /// Check only whether the server is ready for new clients, like a Kubernetes readiness probe. Low disk space and
    /// loss of quorum are ignored.
    #[arg(long)]
    pub(crate) ready: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

const EXAMPLES: &str = "\
Without a command, rnacos runs the server. Each setting can be a flag, an \
environment variable (RNACOS_...) or a line in the settings file. Flags take \
precedence over variables, and variables over the file.

Examples:
  # Run a single node on port 8848, with its data in ./nacos_db
  rnacos

  # Run a temporary server with the configs from a directory
  rnacos dev --load configs

  # Run a node with the settings in the file env01
  rnacos -e env01

  # Run a second node that joins the first
  rnacos --http-port 8849 --raft-node-id 2 --data-dir db02 \\
    --raft-node-addr 127.0.0.1:9849 --raft-join-addr 127.0.0.1:9848

  # Print the settings of a node and their sources
  rnacos -e env01 --print-settings

  # Edit a config on a running server
  rnacos config edit app.yaml -n dev

  # Back up a running cluster
  rnacos backup cluster.backup

  # Create a new cluster from the backup
  rnacos restore cluster.backup --data-dir db01

  # Reset the password of the administrator nacos
  rnacos -e env01 user reset-password

  # Show the status of each cluster member
  rnacos -e env01 cluster status

  # Remove node 3 from its cluster
  rnacos cluster remove 3 --at 10.0.0.1:9848

  # Inspect the data directory of a stopped node
  rnacos recover inspect --data-dir db01";

/// The action that the command line selects.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "this enum is created once per process, so its size is irrelevant"
)]
pub(crate) enum Action {
    /// Run the server.
    Serve,
    /// Run a temporary server with these settings.
    Dev(DevCommand, crate::dev::Flags),
    /// Print the settings in effect.
    PrintSettings,
    /// Run a command.
    Run(Command),
}

/// A parsed command line and the loaded settings.
#[derive(Clone, Debug)]
pub(crate) struct ParsedCommandLine {
    pub(crate) action: Action,
    pub(crate) loaded: LoadedSettings,
    pub(crate) selection: ServerSelection,
    pub(crate) names: GivenNames,
    /// Whether the command has `--json`.
    pub(crate) json: bool,
}

/// Reason why the command line or the settings were rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ArgumentsError {
    /// An invalid command line. `--help` and `--version` are reported in the same way.
    #[error(transparent)]
    CommandLine(clap::Error),
    /// Invalid settings.
    #[error(transparent)]
    Settings(SettingErrors),
}

/// Reads the command line and the settings of this process.
pub(crate) fn from_process() -> Result<ParsedCommandLine, ArgumentsError> {
    let arguments = without_nacos_start_script(std::env::args_os().collect());
    parse_command_line(arguments, settings::environment(), settings::read_file)
}

/// Dockerfiles that are derived from the Nacos image often name its start script as their command. That image ignores
/// the command, and starts the server.
fn without_nacos_start_script(mut arguments: Vec<OsString>) -> Vec<OsString> {
    let is_shell = |word: &&OsString| {
        ["sh", "bash", "/bin/sh", "/bin/bash", "-c"]
            .iter()
            .any(|shell| *word == shell)
    };
    let command = arguments.iter().skip(1).find(|word| !is_shell(word));
    if command.is_some_and(|command| Path::new(command).ends_with("docker-startup.sh")) {
        arguments.truncate(1);
    }
    arguments
}

/// Parses a command without loading any settings.
#[cfg(any(debug_assertions, feature = "simulation"))]
pub(crate) fn parse_command(words: &[&str]) -> Result<Command, clap::Error> {
    thread_local! {
        static GRAMMAR: std::cell::RefCell<clap::Command> = build_cli().into();
    }
    Command::from_arg_matches(&GRAMMAR.with_borrow_mut(|grammar| grammar.try_get_matches_from_mut(words))?)
}

/// Parses the arguments (the first is the program name), and loads the settings from flags, the environment and files.
pub(crate) fn parse_command_line<A>(
    arguments: impl IntoIterator<Item = A>,
    environment: BTreeMap<String, String>,
    read_file: impl Fn(&Path) -> io::Result<Vec<u8>>,
) -> Result<ParsedCommandLine, ArgumentsError>
where
    A: Into<OsString> + Clone,
{
    let arguments: Vec<OsString> = arguments.into_iter().map(Into::into).collect();
    let (mut grammar, mut matches) = match_arguments(build_cli(), &arguments)?;
    let profile = innermost_flag_value::<String>(&matches, "profile");
    // An invalid profile is reported when the command creates its client.
    let default_namespace = profile
        .as_ref()
        .and_then(|name| profile::read(name).ok()?.remove(NAMESPACE_ENV_VAR))
        .map(|namespace| &*namespace.leak());
    if let Some(namespace) = default_namespace {
        (grammar, matches) = match_arguments(with_default_namespace(build_cli(), namespace), &arguments)?;
    }
    let names = GivenNames::find(&grammar, &matches, arguments, default_namespace);
    let arguments = Arguments::from_arg_matches(&matches).map_err(ArgumentsError::CommandLine)?;
    let flags = SETTINGS.iter().filter_map(|setting| {
        let value = innermost_flag_value(&matches, setting.name)?;
        Some((setting.name.to_owned(), value))
    });
    let flags: BTreeMap<_, _> = flags.collect();
    let file = arguments.env_file.as_deref();
    if let Some(Command::Dev(command)) = arguments.command {
        return load_dev_settings(command, flags, file);
    }
    // The settings file may be a pipe, so it is read only once.
    let path = file.unwrap_or(Path::new(".env"));
    let in_file = OnceCell::new();
    let url = innermost_flag_value(&matches, "url");
    let read_file = |wanted: &Path| {
        let read = match (read_file(wanted), &arguments.command) {
            (read, _) if wanted != path => return read,
            (read, Some(command)) if file.is_none() => {
                tolerate_foreign_file(read, command, url.is_some() || profile.is_some())
            }
            (read, _) => read,
        };
        read.inspect(|text| {
            in_file.get_or_init(|| settings::parse_env_file(text).unwrap_or_default().values);
        })
    };
    let loaded = settings::read(flags.clone(), environment.clone(), file, read_file)
        .map_err(ArgumentsError::Settings)?;
    let selection = ServerSelection {
        url,
        profile,
        flags,
        environment,
        file: (path.to_owned(), in_file.into_inner().unwrap_or_default()),
        is_file_named: file.is_some(),
        uses_default_namespace: names.uses_default_namespace,
    };
    let json = innermost_flag_value(&matches, "json").unwrap_or_default();
    let action = match arguments.command {
        Some(command) => Action::Run(command),
        None if arguments.print_settings => Action::PrintSettings,
        None => Action::Serve,
    };
    Ok(ParsedCommandLine {
        action,
        loaded,
        selection,
        names,
        json,
    })
}

/// An empty variable counts as unset, because Compose files and CI systems pass an undefined one that way.
fn ignore_empty_variables(command: clap::Command) -> clap::Command {
    command
        .mut_args(|argument| {
            let value = argument.get_env().and_then(std::env::var_os);
            if value.is_some_and(|value| value.is_empty()) {
                argument.env(None)
            } else {
                argument
            }
        })
        .mut_subcommands(ignore_empty_variables)
}

/// Also returns the grammar, in which the selected command is now complete.
fn match_arguments(
    mut grammar: clap::Command,
    arguments: &[OsString],
) -> Result<(clap::Command, ArgMatches), ArgumentsError> {
    // The short help only replaces the top-level help, not the help of subcommands.
    if arguments.iter().any(|argument| argument == "-h") {
        let help = summary::short_help(&grammar);
        grammar = grammar.override_help(help);
    }
    let is_empty = |(name, value): (OsString, OsString)| {
        value.is_empty() && name.as_encoded_bytes().starts_with(b"RNACOS_")
    };
    if std::env::vars_os().any(is_empty) {
        grammar = ignore_empty_variables(grammar);
    }
    let matches = grammar.try_get_matches_from_mut(arguments);
    Ok((grammar, matches.map_err(ArgumentsError::CommandLine)?))
}

/// Lets a command run beside the `.env` of another program, unless the unreadable part could select its server.
fn tolerate_foreign_file(read: io::Result<Vec<u8>>, command: &Command, has_url: bool) -> io::Result<Vec<u8>> {
    let is_needed = match command {
        Command::Version { .. } | Command::Man | Command::Completions { .. } => false,
        Command::User(_) | Command::Role(_) | Command::Permission(_) | Command::Cluster(_) => true,
        _ => !has_url,
    };
    match read {
        Ok(text) => {
            let readable = settings::without_foreign_errors(&text);
            Ok(readable
                .inspect(|_| warn(".env has lines that are not KEY=VALUE; they are ignored"))
                .unwrap_or(text))
        }
        Err(error)
            if error.kind() == io::ErrorKind::IsADirectory
                || (!is_needed && error.kind() != io::ErrorKind::NotFound) =>
        {
            warn(format_args!(".env is ignored: {error}"));
            Ok(Vec::new())
        }
        error => error,
    }
}

/// Environment variable that sets the default of `--namespace`.
const NAMESPACE_ENV_VAR: &str = "RNACOS_NAMESPACE";

fn with_default_namespace(command: clap::Command, namespace: &'static str) -> clap::Command {
    let command = command.mut_args(|arg| {
        if arg.get_env().is_some_and(|name| name == NAMESPACE_ENV_VAR) {
            arg.default_value(namespace)
        } else {
            arg
        }
    });
    command.mut_subcommands(|command| with_default_namespace(command, namespace))
}

/// Loads the settings of `rnacos dev` from flags only, so that a test gets the same server on every machine.
fn load_dev_settings(
    command: DevCommand,
    flags: crate::dev::Flags,
    file: Option<&Path>,
) -> Result<ParsedCommandLine, ArgumentsError> {
    let conflict = |reason: &str| {
        let kind = clap::error::ErrorKind::ArgumentConflict;
        ArgumentsError::CommandLine(clap::Error::raw(kind, format!("{reason}\n")))
    };
    if file.is_some() {
        return Err(conflict(
            "`rnacos dev` does not read a settings file; pass the settings as flags",
        ));
    }
    let flags = crate::dev::with_dev_defaults(&command, flags).map_err(|reason| conflict(&reason))?;
    let no_file = |_: &Path| Err(io::ErrorKind::NotFound.into());
    let loaded =
        settings::read(flags.clone(), BTreeMap::new(), None, no_file).map_err(ArgumentsError::Settings)?;
    let action = Action::Dev(command, flags);
    Ok(ParsedCommandLine {
        action,
        loaded,
        selection: ServerSelection::default(),
        names: GivenNames::default(),
        json: false,
    })
}

/// Builds the clap definition: all commands, and one flag per setting. Commands accept all settings, but
/// their help shows only the relevant ones.
pub(crate) fn build_cli() -> clap::Command {
    with_command_aliases(build_visible_cli()).mut_subcommands(|command| {
        command
            .defer(with_hidden_settings)
            .after_help("This command also accepts the server settings as flags; see `rnacos --help`.")
    })
}

/// Adds the settings that a command does not show. This is deferred until the command is selected: global flags would be
/// copied to all commands at each start.
fn with_hidden_settings(command: clap::Command) -> clap::Command {
    let hidden: Vec<_> = SETTINGS
        .iter()
        .filter(|setting| command.get_arguments().all(|arg| arg.get_id() != setting.name))
        .map(|setting| setting_to_arg(setting).global(false).hide(true))
        .collect();
    command
        .args(hidden)
        .mut_subcommands(|command| command.defer(with_hidden_settings))
}

/// Command names that are interchangeable.
const SYNONYMS: [&[&str]; 3] = [&["ls", "list"], &["rm", "remove", "delete"], &["add", "create"]];

/// Adds the synonyms of each command's name as hidden aliases.
fn with_command_aliases(command: clap::Command) -> clap::Command {
    let synonyms = SYNONYMS
        .into_iter()
        .find(|names| names.contains(&command.get_name()));
    let is_new =
        |name: &&str| *name != command.get_name() && !command.get_all_aliases().any(|alias| alias == *name);
    let aliases: Vec<_> = synonyms
        .unwrap_or_default()
        .iter()
        .copied()
        .filter(is_new)
        .collect();
    command.aliases(aliases).mut_subcommands(with_command_aliases)
}

/// Builds the clap definition without hidden settings flags, which would grow a completion script to several
/// megabytes.
pub(crate) fn build_visible_cli() -> clap::Command {
    let server = Arguments::command().args(
        SETTINGS
            .iter()
            .map(|setting| setting_to_arg(setting).global(false)),
    );
    server.mut_subcommands(|command| {
        let relevant = settings_shown_in_help(command.get_name());
        let shown = SETTINGS.iter().filter(|setting| relevant.contains(&setting.name));
        command.args(shown.map(setting_to_arg))
    })
}

fn setting_to_arg(setting: &Setting) -> Arg {
    Arg::new(setting.name)
        .long(setting.flag)
        .value_name(setting.value)
        .help(format!(
            "{} [default: {}] [env: {}]",
            setting.help, setting.default, setting.name
        ))
        .help_heading(setting.group)
        .global(true)
}

/// The settings that the help of a command shows.
fn settings_shown_in_help(command: &str) -> &'static [&'static str] {
    match command {
        "recover" | "user" | "role" | "permission" => &["RNACOS_DATA_DIR", "RNACOS_CONFIG_DB_DIR"],
        "dev" => &["RNACOS_HTTP_PORT"],
        "restore" => &["RNACOS_DATA_DIR", "RNACOS_RAFT_NODE_ID", "RNACOS_RAFT_NODE_ADDR"],
        "cluster" => &[
            "RNACOS_RAFT_NODE_ADDR",
            "RNACOS_RAFT_JOIN_ADDR",
            "RNACOS_CLUSTER_TOKEN",
        ],
        _ => &[],
    }
}

/// The value of a flag, which may be given before or after a subcommand.
fn innermost_flag_value<T: Clone + Send + Sync + 'static>(matches: &ArgMatches, name: &str) -> Option<T> {
    let below = matches
        .subcommand()
        .and_then(|(_, matches)| innermost_flag_value(matches, name));
    below.or_else(|| matches.try_get_one::<T>(name).ok().flatten().cloned())
}
