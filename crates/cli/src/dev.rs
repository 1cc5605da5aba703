//! `rnacos dev`: support for a throwaway server, which `main` starts and stops. This module creates its data directory
//! and settings, loads its configs, and detects when it must shut down.

mod load;

use std::collections::BTreeMap;
use std::error::Error;
use std::io::{self, ErrorKind, IsTerminal as _};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rand::RngExt as _;
use tempfile::TempDir;
use tokio::sync::oneshot;

use crate::arguments::HealthCommand;
use crate::arguments::dev::DevCommand;
use crate::arguments::server::ConnectionArgs;
use crate::server_selection::ServerSelection;
use crate::{Failure, health};
use engine::clock;
use engine::error::with_causes;
use engine::listener::BindError;
use engine::platform::{HangupSignal, StopSignals};
use engine::secret_keys::generate_key;
use engine::terminal::{print, print_error};
use settings::Settings;

/// Defaults that differ from those of a normal server. Flags override them.
const DEFAULTS: [(&str, &str); 6] = [
    // A local node would reject the names under which containers reach this machine.
    ("RNACOS_ENABLE_OPEN_API_AUTH", "false"),
    ("RNACOS_HTTP_ALLOWED_HOSTS", "localhost"),
    ("RNACOS_SDK_HOST", "127.0.0.1"),
    ("RNACOS_HTTP_CONSOLE_PORT", "0"),
    ("RNACOS_ENABLE_CONSOLE_AUTH", "false"),
    ("RUST_LOG", "error"),
];

/// Settings with which a developer takes control of logins.
const LOGIN_SETTINGS: [&str; 4] = [
    "RNACOS_ENABLE_OPEN_API_AUTH",
    "RNACOS_ENABLE_ADMIN_AUTH",
    "RNACOS_ENABLE_CONSOLE_AUTH",
    "RNACOS_INIT_ADMIN_PASSWORD",
];

/// Settings that would make the temporary server use persistent files or other nodes.
const PERSISTENT_STATE_SETTINGS: [&str; 6] = [
    "RNACOS_NACOS_COMPAT",
    "RNACOS_DATA_DIR",
    "RNACOS_CONFIG_DB_DIR",
    "RNACOS_BACKUP_DIR",
    "RNACOS_RAFT_JOIN_ADDR",
    "RNACOS_RAFT_MEMBERS",
];

/// HTTP ports for `--free-ports`. Both the HTTP and the gRPC ports are below the ephemeral port range.
const FREE_PORT_RANGE: std::ops::Range<u16> = 11_000..19_000;

/// Number of random ports that are tried.
const PORT_ATTEMPTS_MAX: usize = 100;

/// Timeout for the started server to accept writes, in seconds.
const READY_TIMEOUT_S: u64 = 60;

/// How long deletion of the data directory is retried. Database threads can still write briefly after shutdown, and on
/// Windows a virus scanner can keep a file open.
const DELETE_TIMEOUT: Duration = Duration::from_secs(5);

/// Values of settings, by their names.
pub(crate) type Flags = BTreeMap<String, String>;

/// Adds the defaults to the flags of the command line.
///
/// # Errors
/// A flag conflicts with the purpose of `rnacos dev`.
pub(crate) fn with_dev_defaults(command: &DevCommand, mut flags: Flags) -> Result<Flags, String> {
    // An empty value would select the default of a normal server.
    flags.retain(|_, value| !value.trim().is_empty());
    for (name, value) in &flags {
        let flag = settings::find(name).map_or(name.as_str(), |setting| setting.flag);
        let is_loopback = || value.parse().is_ok_and(|host: IpAddr| host.is_loopback());
        if name.ends_with("_HOST") && !is_loopback() {
            return Err(format!(
                "`rnacos dev` has no authentication, so --{flag} must be a loopback address, such as 127.0.0.1. To \
                 accept remote connections, run `rnacos` without `dev`"
            ));
        }
        if PERSISTENT_STATE_SETTINGS.contains(&name.as_str()) {
            return Err(format!(
                "`rnacos dev` runs a single node without persistent data and does not support --{flag}. Run `rnacos` \
                 without `dev`"
            ));
        }
        if name.starts_with("RNACOS_INIT_DATA") {
            return Err(format!("`rnacos dev` does not support --{flag}; use --load"));
        }
        if command.free_ports && ["RNACOS_HTTP_PORT", "RNACOS_GRPC_PORT"].contains(&name.as_str()) {
            return Err(format!("--free-ports and --{flag} cannot be used together"));
        }
    }
    // A loaded dump usually has an administrator, whose password the developer does not know.
    if !LOGIN_SETTINGS.iter().any(|name| flags.contains_key(*name)) {
        flags.insert("RNACOS_ENABLE_ADMIN_AUTH".to_owned(), "false".to_owned());
    }
    for (name, value) in DEFAULTS {
        flags.entry(name.to_owned()).or_insert_with(|| value.to_owned());
    }
    Ok(flags)
}

/// One run of `rnacos dev`.
#[derive(Debug)]
pub struct DevServer {
    command: DevCommand,
    flags: Flags,
    /// The temporary data directory, created with a random name. It is the only directory that `rnacos dev`
    /// deletes.
    dir: TempDir,
}

impl DevServer {
    pub(crate) fn new(command: DevCommand, mut flags: Flags) -> Result<DevServer, String> {
        let dir = tempfile::Builder::new().prefix("rnacos-dev-").tempdir();
        let dir = dir.map_err(|error| format!("failed to create a temporary directory: {error}"))?;
        let restricted = engine::platform::make_private(dir.path());
        restricted
            .map_err(|error| format!("failed to restrict access to {}: {error}", dir.path().display()))?;
        let key_file = dir.path().join("secrets.key");
        let written = std::fs::write(&key_file, generate_key());
        written.map_err(|error| format!("failed to create {}: {error}", key_file.display()))?;
        flags
            .entry("RNACOS_SECRETS_KEY_FILE".to_owned())
            .or_insert_with(|| key_file.display().to_string());
        Ok(DevServer { command, flags, dir })
    }

    /// Starts the server with `start`, and returns it with its settings. With `--free-ports`, tries ports
    /// until the server has bound both HTTP and gRPC. Checking the ports before the start would race with
    /// other processes.
    ///
    /// # Errors
    /// Returns the reason why the server failed to start.
    pub async fn start<S, E: AsRef<dyn Error + Send + Sync>>(
        &self,
        start: impl AsyncFn(Settings) -> Result<S, E>,
    ) -> Result<(S, Settings), String> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let settings = self.settings()?;
            let error = match start(settings.clone()).await {
                Ok(server) => return Ok((server, settings)),
                Err(error) => error,
            };
            let reason = with_causes(error.as_ref());
            match (is_port_unavailable(error.as_ref()), self.command.free_ports) {
                (true, true) if attempts < PORT_ATTEMPTS_MAX => {}
                (true, false) => {
                    return Err(format!(
                        "{reason}. `rnacos dev` ignores environment variables; use --http-port or --free-ports"
                    ));
                }
                _ => return Err(reason),
            }
        }
    }

    fn settings(&self) -> Result<Settings, String> {
        let flags = self
            .flags
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let mut given: Vec<_> = flags.collect();
        let port = rand::rng().random_range(FREE_PORT_RANGE).to_string();
        if self.command.free_ports {
            given.push(("RNACOS_HTTP_PORT", &port));
        }
        let mut settings = Settings::with(&given).map_err(|errors| errors.to_string())?;
        settings.storage.dir = self.dir.path().join("data");
        Ok(settings)
    }

    /// Loads the config directories into the server at `http`, and then prints its address.
    ///
    /// # Errors
    /// A config cannot be published, or the address cannot be printed.
    pub async fn load_and_print_address(
        &self,
        mut settings: Settings,
        http: SocketAddr,
    ) -> Result<(), String> {
        settings.network.http_port = http.port();
        let loaded = Box::pin(self.load_configs(&settings)).await;
        loaded.map_err(|failure| failure.to_string())?;
        let line = if self.command.json {
            format!("{}\n", serde_json::json!({"serverAddr": http.to_string()}))
        } else {
            format!(
                "Server and console: http://{http}. Press Ctrl-C to stop the server and delete its data.\n"
            )
        };
        let printed = print(line).map(drop);
        printed.map_err(|error| format!("failed to write output: {error}"))
    }

    async fn load_configs(&self, settings: &Settings) -> Result<(), Failure> {
        let ready = HealthCommand {
            ready: false,
            wait: READY_TIMEOUT_S,
            server: ConnectionArgs::default(),
        };
        health::run(&ready, settings, &ServerSelection::default()).await?;
        for load in &self.command.load {
            Box::pin(load::load(load, settings)).await?;
        }
        Ok(())
    }

    /// Starts listening for all shutdown triggers. Requires a runtime.
    ///
    /// # Errors
    /// A signal handler cannot be installed, or a thread cannot be spawned.
    pub fn shutdown_triggers(&self) -> io::Result<ShutdownTriggers> {
        // Under `nohup`, standard input is not a terminal, and the hangup signal must be ignored.
        let is_attached = self.command.json || io::stdin().is_terminal();
        let hangups = is_attached.then(HangupSignal::listen).transpose()?;
        Ok(ShutdownTriggers {
            signals: StopSignals::listen()?,
            hangups,
            input: self.command.json.then(watch_stdin_eof).transpose()?,
        })
    }

    /// Deletes the data directory after the server has stopped. Blocks the calling thread.
    ///
    /// # Errors
    /// The directory could not be deleted.
    pub fn delete_data_dir(self) -> Result<(), String> {
        let dir = self.dir.keep();
        let until = clock::now() + DELETE_TIMEOUT;
        loop {
            match std::fs::remove_dir_all(&dir) {
                Ok(()) => return Ok(()),
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
                Err(error) if clock::now() >= until => {
                    return Err(format!("failed to delete {}: {error}", dir.display()));
                }
                Err(_) => std::thread::sleep(DELETE_TIMEOUT / 100),
            }
        }
    }
}

/// Whether the start failed because a port is in use. Windows also denies binding to reserved ports.
fn is_port_unavailable(error: &(dyn Error + 'static)) -> bool {
    let mut causes = std::iter::successors(Some(error), |&error| error.source());
    let kind = causes.find_map(|cause| cause.downcast_ref().map(|it: &BindError| it.source.kind()));
    matches!(kind, Some(ErrorKind::AddrInUse | ErrorKind::PermissionDenied))
}

/// The events that stop `rnacos dev`: a signal, a terminal hangup, or, with `--json`, EOF on standard input.
#[derive(Debug)]
pub struct ShutdownTriggers {
    signals: StopSignals,
    hangups: Option<HangupSignal>,
    /// Closed on EOF of standard input.
    input: Option<oneshot::Receiver<()>>,
}

impl ShutdownTriggers {
    /// Completes when the server must shut down. Must not be called again after that.
    ///
    /// # Errors
    /// Standard input reached EOF during startup (`is_starting`). Usually this means that standard input was never
    /// connected to a pipe.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub async fn next(&mut self, is_starting: bool) -> Result<(), String> {
        tokio::select! {
            () = self.signals.next() => Ok(()),
            Some(()) = await_optional(self.hangups.as_mut().map(HangupSignal::next)) => Ok(()),
            Some(_) = await_optional(self.input.as_mut()) => match is_starting {
                true => Err("with --json, the server exits when stdin is closed; connect stdin to a pipe and keep it open".to_owned()),
                false => Ok(()),
            },
        }
    }
}

async fn await_optional<F: Future>(future: Option<F>) -> Option<F::Output> {
    Some(future?.await)
}

/// Reads standard input until EOF on a dedicated thread. A blocking task would stall the shutdown of the runtime.
fn watch_stdin_eof() -> io::Result<oneshot::Receiver<()>> {
    let (open, closed) = oneshot::channel();
    let read = move || {
        if let Err(error) = io::copy(&mut io::stdin().lock(), &mut io::sink()) {
            print_error(format_args!("rnacos: failed to read stdin: {error}"));
        }
        drop(open);
    };
    std::thread::Builder::new().name("input".into()).spawn(read)?;
    Ok(closed)
}
