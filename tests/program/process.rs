//! Tests the log output of the server when it runs as a separate process.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command};

use tempfile::NamedTempFile;

use support::certificates::{CertificateFiles, CertificateSpec};
use support::wait::{TEST_TIMEOUT, wait_until_blocking};

/// A running server, which is killed when this is dropped.
struct Node {
    process: Child,
    log: NamedTempFile,
    /// Log output read so far.
    seen: String,
    http: SocketAddr,
    _dir: tempfile::TempDir,
}

impl Node {
    fn start(settings: &[(&str, &str)]) -> Node {
        let dir = tempfile::tempdir().expect("a directory");
        let log = NamedTempFile::new().expect("a log");
        let process = Command::new(env!("CARGO_BIN_EXE_rnacos"))
            .args(["--http-port", "0", "--sdk-host", "127.0.0.1", "--data-dir"])
            .arg(dir.path())
            .envs(settings.iter().copied())
            .current_dir(dir.path())
            .stderr(log.reopen().expect("a log"))
            .spawn()
            .expect("the server starts");
        let mut node = Node {
            process,
            log,
            seen: String::new(),
            http: SocketAddr::from(([127, 0, 0, 1], 0)),
            _dir: dir,
        };
        let line = node.wait_for_log("serving http=");
        let address = line.split("http=").nth(1).and_then(|rest| rest.split(' ').next());
        node.http = address
            .and_then(|address| address.parse().ok())
            .expect("an address");
        node
    }

    /// Waits for the next log line with this text.
    fn wait_for_log(&mut self, part: &str) -> String {
        wait_until_blocking(part, || {
            let has_ended = self.process.try_wait().expect("a status").is_some();
            let log = std::fs::read(self.log.path()).expect("a log");
            let unseen = String::from_utf8_lossy(&log[self.seen.len()..]);
            for line in unseen.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
                self.seen.push_str(line);
                if line.contains(part) {
                    return Ok(line.to_owned());
                }
            }
            assert!(!has_ended, "the log ends without {part:?}:\n{}", self.seen);
            Err(self.seen.clone())
        })
    }

    fn connect(&self) -> TcpStream {
        let socket = TcpStream::connect(self.http).expect("a connection");
        socket.set_read_timeout(Some(TEST_TIMEOUT)).expect("a time limit");
        socket
    }

    fn send_request(&self, method: &str, target: &str) -> String {
        let mut socket = self.connect();
        let request = format!("{method} /nacos{target} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
        socket.write_all(request.as_bytes()).expect("a request");
        let mut response = String::new();
        socket.read_to_string(&mut response).expect("a response");
        response
    }

    /// Retries a request while it returns 503, which means that the service registry is still loading.
    fn request_when_ready(&self, method: &str, target: &str) -> String {
        wait_until_blocking(target, || {
            Some(self.send_request(method, target)).filter(|response| !response.starts_with("HTTP/1.1 503"))
        })
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

#[test]
fn logged_console_url_is_browsable() {
    let dir = tempfile::tempdir().expect("a directory");
    let files = CertificateFiles::in_directory(dir.path(), "node");
    files.renew("node", CertificateSpec::default());
    let mut secured = files.settings().to_vec();
    secured.push(("RNACOS_HTTP_TLS_REQUIRED", "true".to_owned()));
    for (settings, scheme) in [(Vec::new(), "http"), (secured, "https")] {
        let settings: Vec<_> = settings
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .collect();
        let mut node = Node::start(&settings);
        let address = node.wait_for_log(" console:    ");
        assert!(address.contains(&format!(" {scheme}://127.0.0.1:")), "{address}");
        node.wait_for_log(" setup code: ");
        node.wait_for_log(" logins:     required for the console, not required for applications");
    }
}

#[test]
fn first_start_has_no_warnings_and_rejected_connections_are_logged() {
    let mut node = Node::start(&[
        ("RNACOS_HTTP_CONNECTIONS_MAX", "4"),
        ("RNACOS_PARAM_CHECK", "false"),
        ("RNACOS_LOG_FORMAT", "TEXT"),
    ]);
    // Ignore warnings that depend on the test machine.
    let is_of_machine = |line: &&str| line.contains("open file limit") || line.contains("MiB of memory");
    let mut lines = node.seen.lines().filter(|line| !is_of_machine(line));
    assert!(
        !lines.any(|line| line.contains("WARN") || line.contains("ERROR")),
        "{}",
        node.seen
    );
    assert!(node.seen.contains("capacity memory_mib="), "{}", node.seen);

    // Names that Nacos accepts if its checks are disabled: `订单 a` in the group `组`.
    let name = "serviceName=%E8%AE%A2%E5%8D%95%20a&groupName=%E7%BB%84";
    let registered = node.send_request("POST", &format!("/v1/ns/instance?{name}&ip=10.0.0.1&port=80"));
    assert!(registered.ends_with("\r\n\r\nok"), "{registered}");
    let list = node.request_when_ready("GET", &format!("/v1/ns/instance/list?{name}"));
    assert!(list.contains("组@@订单 a") && list.contains("10.0.0.1"), "{list}");

    let _held: Vec<_> = (0..5).map(|_| node.connect()).collect();
    let reported = node.wait_for_log("rejected HTTP connection");
    assert!(
        reported.contains("WARN") && reported.contains("RNACOS_HTTP_CONNECTIONS_MAX"),
        "{reported}"
    );
}
