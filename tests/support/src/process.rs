//! The `rnacos` binary as a command or as a server with an env file, and the data directories of released versions.

use crate::http::{HttpResponse, request};
use crate::ports;
use crate::wait::{TEST_TIMEOUT, block_on, wait_until_blocking};

use std::fs::{self, File};
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::{Mutex, MutexGuard, mpsc};

use engine::local_command::{LocalCommand, LocalResponse};
use harness::child_process::{Child, last_log_lines};
use harness::node::UNUSED_HEALTH_CHECK_PORT;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use serde_json::Value;
use tempfile::TempDir;

/// Directory with an archive for each released version.
pub const RELEASED_FIXTURES_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../fixtures/released");

/// Unpacks the data directories of a released version: `one` (single node) and `three` (cluster).
pub fn unpack_release_fixture(release: &str) -> TempDir {
    let dir = TempDir::new().expect("a directory");
    let packed = Path::new(RELEASED_FIXTURES_DIR).join(format!("{release}.tar.gz"));
    unpack_archive(&packed, dir.path());
    dir
}

pub fn unpack_archive(archive: &Path, into: &Path) {
    let mut tar = Command::new("tar");
    let unpacked = tar.arg("-xzf").arg(archive).current_dir(into).status();
    assert!(unpacked.expect("tar runs").success());
}

/// Writes a file below `dir`, and creates its directories.
pub fn write_file(dir: &Path, file: &str, content: impl AsRef<[u8]>) {
    let path = dir.join(file);
    fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
    fs::write(path, content).expect("a file");
}

/// Path of the `rnacos` binary that was built with the running test.
pub fn binary_path() -> PathBuf {
    // The environment variable is only set under Cargo. A test binary that is run manually is in `deps`, which is next
    // to `rnacos`.
    let beside = || {
        std::env::current_exe()
            .expect("a path")
            .with_file_name("../rnacos")
    };
    std::env::var_os("CARGO_BIN_EXE_rnacos").map_or_else(beside, PathBuf::from)
}

/// The `rnacos` binary in this working directory. The environment of this machine does not influence it.
pub fn rnacos_command(dir: &Path) -> Command {
    let mut command = Command::new(binary_path());
    command.env_clear().current_dir(dir);
    command.env(domain::test_timers::VARIABLE, "1");
    command
}

/// Like [`rnacos_command`], with the settings in the file `env`, as the operator of a node runs it.
pub fn operator_command(dir: &Path) -> Command {
    let mut command = rnacos_command(dir);
    command.args(["-e", "env"]);
    command
}

/// Like [`rnacos_command`], as a user of the server at this address runs it.
pub fn client_command(dir: &Path, server: SocketAddr, token: &str, arguments: &str) -> Command {
    let mut command = rnacos_command(dir);
    command.env("RNACOS_URL", format!("http://{server}"));
    command.env("RNACOS_TOKEN", token).args(arguments.split(' '));
    command
}

/// Runs a command without input, and returns its output. See [`wait_for_output`] for the timeout.
#[track_caller]
pub fn run_and_capture_output(command: &mut Command) -> Output {
    run_with_stdin(command, Stdio::null())
}

#[track_caller]
pub fn run_with_stdin(command: &mut Command, stdin: Stdio) -> Output {
    let command = command.stdin(stdin).stdout(Stdio::piped());
    wait_for_output(command.stderr(Stdio::piped()).spawn().expect("it starts"))
}

/// Runs a command that reads `input` from a pipe, and returns its [`combined_output`]: `Ok` if it succeeded.
#[track_caller]
pub fn run_with_input(command: &mut Command, input: &str) -> Result<String, String> {
    let (reader, mut writer) = std::io::pipe().expect("a pipe");
    let input = input.to_owned();
    // The write fails if the command does not read all its input.
    std::thread::spawn(move || writer.write_all(input.as_bytes()));
    let output = run_with_stdin(command, reader.into());
    let text = combined_output(&output);
    if output.status.success() {
        Ok(text)
    } else {
        Err(text)
    }
}

/// Runs a command that must succeed, and returns its standard output.
#[track_caller]
pub fn run_successfully(command: &mut Command) -> String {
    let output = run_and_capture_output(command);
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).expect("text")
}

/// Standard output followed by standard error.
pub fn combined_output(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

/// Waits until a process exits. If that takes longer than [`TEST_TIMEOUT`], it is killed and the test fails.
#[track_caller]
pub fn wait_for_output(process: std::process::Child) -> Output {
    let id = Pid::from_child(&process);
    let (ended, end) = mpsc::channel();
    std::thread::spawn(move || ended.send(process.wait_with_output()));
    let Ok(output) = end.recv_timeout(TEST_TIMEOUT) else {
        let killed = kill_process(id, Signal::KILL);
        panic!("not within {TEST_TIMEOUT:?}: the command ends; killed: {killed:?}");
    };
    output.expect("its output")
}

/// Writes the file `env` for a server on free ports. The lines in `more` are added, and replace the defaults. Returns
/// the HTTP and gRPC ports.
pub fn write_settings(dir: &Path, more: &str) -> (u16, u16) {
    let (http, grpc) = (ports::next_free_port(), ports::next_free_port());
    let defaults = format!(
        "RNACOS_SDK_HOST=127.0.0.1 RNACOS_HTTP_PORT={http} RNACOS_GRPC_PORT={grpc} \
         RNACOS_HTTP_CONSOLE_PORT=0 RNACOS_DATA_DIR=db"
    );
    let is_kept = |line: &&str| line.split('=').next().is_some_and(|name| !more.contains(name));
    let lines = Vec::from_iter(defaults.split(' ').filter(is_kept).chain([more]));
    write_file(dir, "env", lines.join("\n"));
    (http, grpc)
}

/// A token of the node with this data directory, as the commands on its machine use it.
pub fn local_token(data: &Path) -> String {
    LocalCommand::Ticket.submit(data).expect("a request");
    let response = wait_until_blocking("a local token", || {
        LocalResponse::read_and_remove(data).expect("a response")
    });
    match response {
        LocalResponse::Done(mut lines) => lines.remove(0),
        LocalResponse::Refused(reason) => panic!("{reason}"),
    }
}

/// A server process, which is killed on drop.
pub struct Node {
    pub http: SocketAddr,
    process: Mutex<Child>,
}

impl Node {
    /// Starts `rnacos -e ENV_FILE` in this directory. Its log goes to the file `log` there.
    pub fn start(dir: &Path, env_file: &str, http: u16) -> Node {
        let mut command = rnacos_command(dir);
        command.args(["-e", env_file]);
        Node::start_with_command(command, http, &dir.join("log"))
    }

    /// Starts a prepared command. Its log replaces the content of a file.
    pub fn start_with_command(mut command: Command, http: u16, log: &Path) -> Node {
        // The recorded data directories have made-up addresses too, and come with their own env files.
        command.envs([UNUSED_HEALTH_CHECK_PORT]);

        File::create(log).expect("a log");
        Node {
            http: SocketAddr::from((Ipv4Addr::LOCALHOST, http)),
            process: Mutex::new(Child::spawn(command, log).expect("it starts")),
        }
    }

    /// Starts a server with the settings of [`write_settings`].
    pub fn start_with_settings(dir: &Path, more: &str) -> Node {
        Node::start(dir, "env", write_settings(dir, more).0)
    }

    /// Starts a server whose gRPC port is not in its settings, and waits until it is ready.
    pub fn start_fresh(dir: &Path) -> Node {
        Node::start_with_settings(dir, "RNACOS_GRPC_PORT=0\n").ready()
    }

    pub fn http_address(&self) -> SocketAddr {
        self.http
    }

    fn process(&self) -> MutexGuard<'_, Child> {
        self.process.lock().expect("no panic")
    }

    /// Asks whether the server has caught up with a leader. The error says why it is not ready.
    pub fn check_readiness(&self) -> Result<(), String> {
        let probe = request(self.http, "GET", "/nacos/v2/console/health/readiness");
        let response = block_on(probe.try_send()).map_err(|error| error.to_string())?;
        response.into_result().map(drop)
    }

    /// Waits until [`Node::check_readiness`] succeeds.
    pub fn wait_until_ready(&self) {
        wait_until_blocking("a ready server", || {
            self.process().ensure_running().expect("a ready server");
            self.check_readiness()
                .map_err(|reason| (reason, last_log_lines(&self.process().output())))
        });
    }

    /// See [`Node::wait_until_ready`].
    pub fn ready(self) -> Node {
        self.wait_until_ready();
        self
    }

    /// Waits until a new server has reached the highest feature level that it knows.
    pub fn wait_for_feature_level(&self) {
        wait_until_blocking("the highest feature level", || {
            let page = self.send_request("GET", "/metrics");
            page.metric::<u32>("rnacos_feature_level") == page.metric::<u32>("rnacos_feature_level_known")
        });
    }

    /// Waits for a complete log line with this text, after the first `skipped` lines. Returns all lines up to it.
    pub fn wait_for_log(&self, skipped: usize, part: &str) -> Vec<String> {
        wait_until_blocking(part, || {
            let is_running = self.process().ensure_running();
            let log = self.process().output();
            let lines = Vec::from_iter(log.split_inclusive('\n').map(str::to_owned));
            let is_wanted = |line: &String| line.contains(part) && line.ends_with('\n');
            match lines.iter().skip(skipped).position(is_wanted) {
                Some(found) => Ok(lines[..=skipped + found].to_vec()),
                None => is_running.map(|()| Err(log)).expect(part),
            }
        })
    }

    fn login_response(&self, credentials: &str) -> Value {
        let response = self.send_request("POST", &format!("/nacos/v1/auth/login?{credentials}"));
        serde_json::from_str(&response.body).unwrap_or_default()
    }

    /// Logs in, and returns the token. `credentials` are the parameters `username` and `password`.
    pub fn try_log_in(&self, credentials: &str) -> Option<String> {
        let response = self.login_response(credentials);
        response["accessToken"].as_str().map(str::to_owned)
    }

    /// Waits until the administrator from the settings can log in, and returns the token.
    pub fn admin_token(&self, password: &str) -> String {
        wait_until_blocking("the administrator can log in", || {
            let response = self.login_response(&format!("username=nacos&password={password}"));
            let token = response["accessToken"].as_str().map(str::to_owned);
            token.filter(|_| response["globalAdmin"] == true)
        })
    }

    pub fn send_request(&self, method: &str, target: &str) -> HttpResponse {
        self.send_request_with_token("", method, target)
    }

    /// Like [`Node::send_request`], with a user token or an API token. An empty token is not sent.
    pub fn send_request_with_token(&self, token: &str, method: &str, target: &str) -> HttpResponse {
        let request = request(self.http, method, target).header("long-pulling-timeout", 20_000);
        match token {
            "" => request.send_blocking(),
            token => request.bearer(token).send_blocking(),
        }
    }

    /// The log, if the process has exited.
    pub fn log_after_failure(&self) -> Option<String> {
        let mut process = self.process();
        process.ensure_running().is_err().then(|| process.output())
    }

    /// The highest resident memory of the process so far.
    pub fn peak_memory_bytes(&self) -> u64 {
        let usage = harness::procfs::usage(&[self.process().pid()]);
        usage.expect("it runs").rss_peak_bytes
    }

    /// Sends SIGKILL.
    pub fn kill(&self) {
        self.process().signal(Signal::KILL).expect("it runs");
    }

    /// Suspends the process while `meanwhile` runs.
    pub fn suspend_during<T>(&self, meanwhile: impl FnOnce() -> T) -> T {
        self.process().signal(Signal::STOP).expect("it runs");
        // The signal is asynchronous: on a busy machine, other threads would still read a request.
        let id = i32::try_from(self.process().pid()).ok().and_then(Pid::from_raw);
        let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(id.expect("a process ID")), options).expect("it stops");
        let result = meanwhile();
        self.process().signal(Signal::CONT).expect("it runs");
        result
    }

    /// Sends SIGTERM, and does not wait.
    pub fn begin_stop(&self) {
        self.process().signal(Signal::TERM).expect("it runs");
    }

    /// Sends SIGTERM. The server must exit successfully.
    pub fn stop(self) {
        let status = self.process().terminate(TEST_TIMEOUT).expect("it runs");
        assert!(status.is_some_and(|status| status.success()), "{status:?}");
    }
}

/// Waits until a port is free. The data directory fixtures require fixed ports, which another test run may still be
/// using.
pub fn wait_for_port(port: u16) {
    wait_until_blocking(&format!("port {port} is free"), || {
        TcpListener::bind((Ipv4Addr::LOCALHOST, port))
    });
}
