//! The command line of rnacos. Without a command, the program is the server; the commands use a running server over
//! HTTP or gRPC, or work on files.
//!
//! [`start`] reads the command line and the settings, and runs the command. `arguments` defines all commands and flags
//! with their help. Every other module implements a command or a group of commands, or a shared part: the `client`, the
//! `output`, the `confirm` prompts, and the `exit` codes.

mod ai;
mod approval_column;
mod arguments;
mod backup;
mod callers;
mod changes;
mod client_setup;
mod clients;
pub mod cluster;
mod completions_and_man;
mod config;
mod confirm;
mod dev;
mod error_hints;
mod exit;
mod export;
mod follow;
mod health;
mod import;
mod inheritance;
mod last_synced;
mod limit;
mod machine;
mod namespace;
mod namespace_keys;
mod namespace_names;
mod output;
mod profile;
mod progress;
mod recover;
mod release_report;
mod secret;
mod server_selection;
mod service;
mod standard_streams;
mod token;
mod typo_hints;
mod users;
mod watch;
mod webhook;
mod whoami;

use std::path::Path;
use std::process::ExitCode;

use self::arguments::names::GivenNames;
use self::arguments::secret::SecretCommand;
pub use self::arguments::summary::commands_markdown;
use self::arguments::{Action, ArgumentsError, Command};
use self::client_setup::Context;
pub use self::dev::{DevServer, ShutdownTriggers};
use self::exit::fail;
pub use self::exit::{Exit, exit_codes_markdown, report_failure};
use self::output::Output;
use self::server_selection::ServerSelection;
use client::ClientError;
use engine::backup::BackupError;
use engine::terminal::{print, print_error};
use settings::{LoadedSettings, Settings};

/// The next step of the program, after the command line has been read.
#[derive(Debug)]
pub enum StartupAction {
    /// Run the server.
    Server(Box<LoadedSettings>),
    /// Run a temporary server. The settings include neither its data directory nor free ports; [`DevServer`]
    /// adds them.
    Dev(Box<LoadedSettings>, DevServer),
    /// Exit with this code.
    Exit(ExitCode),
}

/// Parses the command line of this process and runs the command.
pub fn start() -> StartupAction {
    let invocation = match arguments::from_process() {
        Ok(invocation) => invocation,
        Err(rejection) => return StartupAction::Exit(report_invalid_arguments(rejection)),
    };
    let loaded = invocation.loaded;
    match invocation.action {
        Action::Serve => StartupAction::Server(Box::new(loaded)),
        Action::Dev(command, flags) => match DevServer::new(command, flags) {
            Ok(dev) => StartupAction::Dev(Box::new(loaded), dev),
            Err(reason) => StartupAction::Exit(report_failure(reason)),
        },
        Action::PrintSettings => {
            let mut output = Output::text(loaded.printed + "\n");
            if let Some(refusal) = loaded.settings.cluster.start_refusal {
                output = output.with_failure(&Failure::Failed(refusal));
            }
            StartupAction::Exit(print_result(Ok(output), Exit::Failed, Exit::Failed, false))
        }
        Action::Run(command) => StartupAction::Exit(run(
            command,
            loaded.settings,
            &invocation.selection,
            &invocation.names,
            invocation.json,
        )),
    }
}

/// Runs a command that has `--url` on the current runtime, for simulators. Returns whether it succeeded, and its output
/// or error.
#[cfg(any(debug_assertions, feature = "simulation"))]
pub fn run_in_process(
    words: &[&str],
    settings: Settings,
) -> std::pin::Pin<Box<dyn Future<Output = (bool, String)>>> {
    let parsed = arguments::parse_command(words);
    Box::pin(async move {
        let result = match parsed {
            Ok(command) => execute(command, &settings, &ServerSelection::default()).await,
            Err(error) => Err(Failure::Failed(error.to_string())),
        };
        match result {
            Ok(mut output) => (
                output.exit == Exit::Success,
                String::from_utf8_lossy(&output.take_text()).into_owned(),
            ),
            Err(failure) => (false, failure.to_string()),
        }
    })
}

fn report_invalid_arguments(rejection: ArgumentsError) -> ExitCode {
    match rejection {
        ArgumentsError::CommandLine(error) => {
            let is_help = !error.use_stderr();
            // A reader that closes the pipe early, as `head` does, is not a failure, and other write errors cannot be
            // reported.
            drop(error.print());
            if is_help {
                Exit::Success
            } else {
                Exit::InvalidArguments
            }
            .into()
        }
        ArgumentsError::Settings(errors) => report_failure(errors),
    }
}

/// Reason why a command failed.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("{}", error_hints::error_with_hint(.0))]
    Client(#[from] ClientError),
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error("{0}")]
    Failed(String),
    /// The outcome is unknown: the command may have taken effect, or may take effect later.
    #[error("{0}")]
    Unknown(String),
}

impl Failure {
    fn file_error_mapper(path: &Path) -> impl FnOnce(std::io::Error) -> Failure {
        let path = path.display().to_string();
        move |error| Failure::Failed(format!("{path}: {error}"))
    }
}

type CommandResult = Result<Output, Failure>;

fn run(
    mut command: Command,
    mut settings: Settings,
    selection: &ServerSelection,
    names: &GivenNames,
    json: bool,
) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return report_failure(error),
    };
    // For a directory, `config diff` keeps code 1 for differences, as `diff` does.
    let on_failure = match &command {
        Command::Config(config) if config.compares_directory() => Exit::InvalidArguments,
        _ => Exit::Failed,
    };
    // If a cluster command cannot print its result, the outcome is reported as unknown; retrying the command is safe.
    let without_output = match command {
        Command::Cluster(_) => Exit::Unknown,
        _ => on_failure,
    };
    // Data on standard output must not be followed by a JSON error.
    let is_streamed = standard_streams::writes_data(&mut command);
    let selected = resolve_target_server(&mut command, &mut settings, selection);
    let result = selected.and_then(|()| {
        let command = runtime.block_on(namespace_names::resolve_names(command, names, &settings))?;
        standard_streams::run(command, |it| runtime.block_on(execute(it, &settings, selection)))
    });
    // Does not wait for blocking tasks, such as the resolution of a host name.
    runtime.shutdown_background();
    print_result(result, on_failure, without_output, json && !is_streamed)
}

/// Resolves the target server of a command.
fn resolve_target_server(
    command: &mut Command,
    settings: &mut Settings,
    selection: &ServerSelection,
) -> Result<(), Failure> {
    let directory = format!("the data directory {}", settings.storage.dir.display());
    match command {
        Command::User(_) | Command::Role(_) | Command::Permission(_)
            if selection.url.is_none() && selection.profile.is_none() =>
        {
            selection.check_url_is_local(settings, "--url")?;
            selection.select_directory(settings)?;
        }
        Command::Recover(_) => selection.warn_if_url_ignored(&directory),
        Command::Restore(restore) if restore.configs_of.is_none() => {
            selection.warn_if_url_ignored(&directory)
        }
        Command::Cluster(cluster) if cluster.at.is_none() => {
            if cluster.action != cluster::ClusterAction::Status {
                selection.check_url_is_local(settings, "--at")?;
            }
            cluster.at = selection.select_member(settings)?;
            let member = cluster.at.as_ref().unwrap_or(&settings.cluster.node_address);
            selection.warn_if_url_ignored(&format!(
                "the gRPC address {member}; use --at to select a different one"
            ));
        }
        Command::Backup(backup) if backup.query.is_some() => {}
        Command::Secret(secret) if matches!(**secret, SecretCommand::NewKey { .. }) => {}
        // `rnacos health` resolves the server address again for each attempt.
        Command::Cluster(_)
        | Command::Health(_)
        | Command::Completions { .. }
        | Command::Man
        | Command::Version { .. } => {}
        _ => selection.select_server(settings)?,
    }
    Ok(())
}

async fn execute(command: Command, settings: &Settings, selection: &ServerSelection) -> CommandResult {
    match command {
        Command::Config(command) => Box::pin(config::run(&command, settings)).await,
        Command::Secret(command) => Box::pin(secret::run(&command, settings)).await,
        Command::Service(command) => service::run(&command, settings).await,
        Command::Machine(command) => machine::run(&command, settings).await,
        Command::Namespace(command) => namespace::run(&command, settings).await,
        Command::Mcp(command) => {
            Box::pin(ai::run_mcp_or_agent_command(
                ai::AiEntryKind::Mcp,
                &command,
                settings,
            ))
            .await
        }
        Command::Agent(command) => {
            Box::pin(ai::run_mcp_or_agent_command(
                ai::AiEntryKind::Agent,
                &command,
                settings,
            ))
            .await
        }
        Command::Prompt(command) => Box::pin(ai::run_prompt_command(&command, settings)).await,
        Command::Skill(command) => Box::pin(ai::run_skill_command(&command, settings)).await,
        Command::Follow(command) => Box::pin(follow::run(&command, settings)).await,
        Command::Webhook(command) => Box::pin(webhook::run(&command, settings)).await,
        Command::Changes(command) => changes::run(&command, settings).await,
        Command::Clients(command) => clients::run(&command, settings).await,
        Command::Limit(command) => limit::run(&command, settings).await,
        Command::Health(command) => health::run(&command, settings, selection).await,
        Command::Backup(command) => backup::run(&command, settings).await,
        Command::Restore(command) => backup::restore(&command, settings).await,
        Command::Export(command) => Box::pin(export::run(*command, settings)).await,
        Command::Import(command) => Box::pin(import::run(*command, settings)).await,
        Command::User(command) => Box::pin(users::run_user_command(command, settings)).await,
        Command::Role(command) => Box::pin(users::run_role_command(command, settings)).await,
        Command::Permission(command) => Box::pin(users::run_permission_command(command, settings)).await,
        Command::Token(command) => token::run(&command, settings).await,
        Command::Whoami(server) => whoami::run(&server, settings).await,
        Command::Cluster(command) => cluster::run(&command, settings).await,
        Command::Recover(local) => recover::run(local.command, &settings.storage.dir, local.json),
        Command::Completions { shell } => Ok(completions_and_man::completions(shell)),
        Command::Dev(_) => unreachable!("`rnacos dev` is dispatched before the other commands"),
        Command::Man => completions_and_man::man_page(),
        Command::Version { json } => Ok(completions_and_man::version(json)),
    }
}

/// Prints the result of a command, and returns its exit code. `without_output` is the code if the output cannot be
/// written. With `json`, a failure also prints a JSON document.
fn print_result(result: CommandResult, on_failure: Exit, without_output: Exit, json: bool) -> ExitCode {
    let mut output = result.unwrap_or_else(|failure| Output {
        exit: if matches!(failure, Failure::Unknown(_)) {
            Exit::Unknown
        } else {
            on_failure
        },
        note: Some(format!("rnacos: {failure}")),
        ..if json {
            Output::result(output::result_json(&failure.to_string()))
        } else {
            Output::default()
        }
    });
    let printed = print(output.take_text());
    output.note.into_iter().for_each(print_error);
    match printed {
        Ok(_) => output.exit.into(),
        Err(error) => fail(without_output, format!("failed to write output: {error}")),
    }
}

#[cfg(test)]
use watchdog as _;
