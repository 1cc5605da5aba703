//! Drives a released SDK through a program in `tests/suites/sdk`, which reads commands as JSON lines.

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use serde_json::Value;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

/// Directories of the SDKs that `tests/suites/sdk/run --prepare` builds.
pub const SDKS: [&str; 3] = ["java2", "go", "python3"];

/// [`SDKS`], and the Java SDK that uses HTTP.
pub const SDKS_WITH_HTTP: [&str; 4] = ["java1", "java2", "go", "python3"];

/// [`SDKS_WITH_HTTP`], and Go 2.2, whose listeners miss changes for minutes after any reconnect.
pub const ALL_SDKS: [&str; 5] = ["java1", "java2", "go", "python3", "go22"];

/// Command timeout. It includes the startup time of the SDK process for the first command.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

/// A notification of a listener or a subscriber.
#[derive(Clone, Debug)]
pub struct SdkNotification {
    /// When the notification arrived.
    pub at: Instant,
    /// Name of the listener.
    pub listener: String,
    /// The content of a config.
    pub content: Option<String>,
    /// The number of instances of a service.
    pub instances: Option<usize>,
    /// The ports of the instances that the application would call.
    pub ports: Vec<u64>,
}

/// A running SDK process. It is killed on drop.
#[derive(Debug)]
pub struct SdkProcess {
    /// One of [`SDKS`].
    pub name: &'static str,
    child: Child,
    input: Mutex<ChildStdin>,
    inbox: Arc<Mutex<ReceivedSdkOutput>>,
}

#[derive(Debug, Default)]
struct ReceivedSdkOutput {
    last_id: u64,
    pending: HashMap<u64, oneshot::Sender<Value>>,
    events: Vec<SdkNotification>,
}

impl SdkProcess {
    /// Starts the SDK with this name. `built` is the directory of the built SDKs.
    pub fn start(name: &'static str, built: &Path, home: &Path) -> anyhow::Result<SdkProcess> {
        SdkProcess::start_with_env(name, built, home, &[])
    }

    /// Like [`SdkProcess::start`], with additional environment variables.
    pub fn start_with_env(
        name: &'static str,
        built: &Path,
        home: &Path,
        variables: &[(&str, &str)],
    ) -> anyhow::Result<SdkProcess> {
        let directory = built
            .join(name)
            .canonicalize()
            .with_context(|| format!("build the SDK first: tests/suites/sdk/run --prepare --only {name}"))?;
        std::fs::create_dir_all(home)?;
        let mut child = launch_command(name, &directory)?
            .current_dir(home)
            .env("HOME", home)
            .envs(variables.iter().copied())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(std::fs::File::create(home.join("stderr"))?)
            .spawn()?;
        let (input, output) = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .context("failed to open pipes to the SDK process")?;
        let inbox = Arc::default();
        let receiver = Arc::clone(&inbox);
        std::thread::spawn(move || read_sdk_output(output, &receiver));
        Ok(SdkProcess {
            name,
            child,
            input: Mutex::new(input),
            inbox,
        })
    }

    /// Sends a command to the client with this name, and returns the SDK's result. Calls may run concurrently.
    pub async fn call(&self, client: &str, mut command: Value) -> anyhow::Result<Value> {
        let (sender, response) = oneshot::channel();
        {
            let mut inbox = lock(&self.inbox);
            inbox.last_id += 1;
            let id = inbox.last_id;
            inbox.pending.insert(id, sender);
            (command["id"], command["client"], command["timeoutMs"]) =
                (id.into(), client.into(), 3_000.into());
        }
        writeln!(lock(&self.input), "{command}")?;
        let mut response = timeout(COMMAND_TIMEOUT, response)
            .await?
            .context("the SDK has exited")?;
        anyhow::ensure!(
            response.get("error").is_none(),
            "{}: {}",
            command["op"],
            response["error"]
        );
        Ok(response["ok"].take())
    }

    /// Creates a client for these servers. `options` contains additional command fields, such as credentials.
    pub async fn connect(
        &self,
        client: &str,
        servers: &[std::net::SocketAddr],
        mut options: Value,
    ) -> anyhow::Result<()> {
        (options["op"], options["namespace"]) = ("connect".into(), "".into());
        options["servers"] = servers.iter().map(ToString::to_string).collect();
        self.call(client, options).await.map(drop)
    }

    /// Suspends or resumes the process.
    pub fn set_paused(&self, is_paused: bool) -> anyhow::Result<()> {
        use rustix::process::{Pid, Signal, kill_process};
        let signal = if is_paused { Signal::STOP } else { Signal::CONT };
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// All notifications so far, oldest first.
    pub fn events(&self) -> Vec<SdkNotification> {
        lock(&self.inbox).events.clone()
    }
}

impl Drop for SdkProcess {
    fn drop(&mut self) {
        // Ignore the error, which means that the process has already exited.
        drop(self.child.kill().and_then(|()| self.child.wait()));
    }
}

fn launch_command(name: &str, directory: &Path) -> anyhow::Result<Command> {
    Ok(match name {
        "go" | "go22" => Command::new(directory.join("client")),
        "python3" => {
            let mut python = Command::new(directory.join("bin/python"));
            python.arg(Path::new("tests/suites/sdk/clients/python/modern.py").canonicalize()?);
            python
        }
        _ => {
            let mut java = Command::new("java");
            java.args([
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-Duser.home=.",
                "-cp",
            ]);
            java.arg(format!("{0}/classes:{0}/lib/*", directory.display()));
            let version = match name {
                "java1" => "1.4.8",
                "java30" => "3.0.3",
                _ => "2.5.1",
            };
            java.args(["Client", version]);
            java
        }
    })
}

/// Reads until the program exits. Lines that are not JSON are output of the SDK itself.
fn read_sdk_output(output: ChildStdout, inbox: &Mutex<ReceivedSdkOutput>) {
    let lines = BufReader::new(output).lines().map_while(Result::ok);
    for line in lines.filter_map(|line| serde_json::from_str::<Value>(&line).ok()) {
        let mut inbox = lock(inbox);
        if let Some(listener) = line["listener"].as_str() {
            inbox.events.push(SdkNotification {
                at: Instant::now(),
                listener: listener.to_owned(),
                content: line["content"].as_str().map(str::to_owned),
                instances: line["hosts"].as_array().map(Vec::len),
                ports: callable_ports(&line),
            });
        } else if let Some(caller) = line["id"].as_u64().and_then(|id| inbox.pending.remove(&id)) {
            // The send fails if the caller has already timed out.
            drop(caller.send(line));
        }
    }
    lock(inbox).pending.clear();
}

/// The ports of the healthy, enabled instances in a list.
pub(crate) fn callable_ports(list: &Value) -> Vec<u64> {
    let hosts = list["hosts"].as_array().into_iter().flatten();
    hosts
        .filter(|it| it["healthy"] == true && it["enabled"] == true)
        .filter_map(|it| it["port"].as_u64())
        .collect()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
