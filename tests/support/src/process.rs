//! Data directories of released versions, a server process that is started with an env file, and HTTP requests to it.

use crate::ports;
use crate::wait::{TEST_TIMEOUT, wait_until_blocking};

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

/// Directory with an archive for each released version.
pub const RELEASED_FIXTURES_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../fixtures/released");

/// Unpacks the data directories of a released version: `one` (single node) and `three` (cluster).
pub fn unpack_release_fixture(release: &str) -> TempDir {
    let dir = TempDir::new().expect("a directory");
    let packed = Path::new(RELEASED_FIXTURES_DIR).join(format!("{release}.tar.gz"));
    let mut tar = Command::new("tar");
    let unpacked = tar.arg("-xzf").arg(packed).current_dir(dir.path()).status();
    assert!(unpacked.expect("tar runs").success());
    dir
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

/// Runs a command without input, and returns its output. See [`wait_for_output`] for the timeout.
#[track_caller]
pub fn run_and_capture_output(command: &mut Command) -> Output {
    let command = command.stdin(Stdio::null()).stdout(Stdio::piped());
    wait_for_output(command.stderr(Stdio::piped()).spawn().expect("it starts"))
}

/// Waits until a process exits. If that takes longer than [`TEST_TIMEOUT`], it is killed and the test fails.
#[track_caller]
pub fn wait_for_output(process: Child) -> Output {
    let id = Pid::from_child(&process);
    let (ended, end) = mpsc::channel();
    std::thread::spawn(move || ended.send(process.wait_with_output()));
    let Ok(output) = end.recv_timeout(TEST_TIMEOUT) else {
        let killed = kill_process(id, Signal::KILL);
        panic!("not within {TEST_TIMEOUT:?}: the command ends; killed: {killed:?}");
    };
    output.expect("its output")
}

pub struct Node {
    http: SocketAddr,
    process: Child,
}

pub struct ProcessResponse {
    pub status: u16,
    pub body: String,
    pub content_md5: Option<String>,
    /// Status line and headers.
    head: String,
}

impl ProcessResponse {
    /// Returns the value of a header. `name` must be lowercase.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| {
            let (found, value) = line.split_once(": ")?;
            found.eq_ignore_ascii_case(name).then_some(value)
        })
    }
}

impl Node {
    /// Starts `rnacos -e ENV_FILE` in this directory.
    pub fn start(dir: &Path, env_file: &str, http: u16) -> Node {
        let mut command = Command::new(binary_path());
        // Settings of this machine must not influence the server, and its log must not go to the terminal.
        let command = command.env_clear().args(["-e", env_file]).current_dir(dir);
        let process = command.stderr(Stdio::null()).spawn().expect("it starts");
        Node {
            http: SocketAddr::from((Ipv4Addr::LOCALHOST, http)),
            process,
        }
    }

    /// Starts a prepared command. Its log goes to a file.
    pub fn start_with_command(mut program: Command, http: u16, log: &Path) -> Node {
        let log = File::create(log).expect("a log");
        let process = program.stderr(log).spawn().expect("it starts");
        Node {
            http: SocketAddr::from((Ipv4Addr::LOCALHOST, http)),
            process,
        }
    }

    /// Starts a server with an empty data directory on a free port.
    pub fn start_fresh(dir: &Path) -> Node {
        let http = ports::next_free_port();
        let settings = format!(
            "RNACOS_SDK_HOST=127.0.0.1\nRNACOS_HTTP_PORT={http}\nRNACOS_GRPC_PORT=0\nRNACOS_HTTP_CONSOLE_PORT=0\nRNACOS_DATA_DIR=db\n"
        );
        std::fs::write(dir.join("env"), settings).expect("a file");
        Node::start(dir, "env", http)
    }

    pub fn http_address(&self) -> SocketAddr {
        self.http
    }

    /// Waits until the server reports that it has caught up with a leader.
    pub fn wait_until_ready(&self) {
        wait_until_blocking(&format!("{} is ready", self.http), || {
            let response = self.try_send_request("", "GET", "/nacos/v2/console/health/readiness");
            response.is_some_and(|response| response.status == 200)
        });
    }

    pub fn send_request(&self, method: &str, target: &str) -> ProcessResponse {
        self.send_request_with_token("", method, target)
    }

    /// Like [`Node::send_request`], with a user token or an API token. An empty token is not sent.
    pub fn send_request_with_token(&self, token: &str, method: &str, target: &str) -> ProcessResponse {
        self.try_send_request(token, method, target)
            .unwrap_or_else(|| panic!("{method} {target}: no answer"))
    }

    pub fn try_send_request(&self, token: &str, method: &str, target: &str) -> Option<ProcessResponse> {
        let mut socket = TcpStream::connect(self.http).ok()?;
        socket.set_read_timeout(Some(TEST_TIMEOUT)).ok()?;
        let login = match token {
            "" => String::new(),
            token => format!("authorization: Bearer {token}\r\n"),
        };
        let request = format!(
            "{method} {target} HTTP/1.1\r\nhost: x\r\nconnection: close\r\nlong-pulling-timeout: 20000\r\n{login}\
             content-length: 0\r\n\r\n"
        );
        socket.write_all(request.as_bytes()).ok()?;
        let mut response = Vec::new();
        socket.read_to_end(&mut response).ok()?;
        // Decode lossily, because some response bodies are binary archives.
        let response = String::from_utf8_lossy(&response);
        let (head, body) = response.split_once("\r\n\r\n")?;
        let mut response = ProcessResponse {
            status: head.split(' ').nth(1)?.parse().ok()?,
            body: body.to_owned(),
            content_md5: None,
            head: head.to_owned(),
        };
        response.content_md5 = response.header("content-md5").map(str::to_owned);
        Some(response)
    }

    /// Sends SIGKILL.
    pub fn kill(&self) {
        kill_process(Pid::from_child(&self.process), Signal::KILL).expect("it runs");
    }

    /// Sends SIGTERM. The server must exit successfully.
    pub fn stop(mut self) {
        kill_process(Pid::from_child(&self.process), Signal::TERM).expect("it runs");
        let status = wait_until_blocking("the server ends", || self.process.try_wait().expect("a status"));
        assert!(status.success(), "{status}");
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process has already exited, unless the test failed.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Waits until a port is free. The data directory fixtures require fixed ports, which another test run may still be
/// using.
pub fn wait_for_port(port: u16) {
    wait_until_blocking(&format!("port {port} is free"), || {
        TcpListener::bind((Ipv4Addr::LOCALHOST, port))
    });
}
