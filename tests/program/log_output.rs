//! Tests the log output of the server when it runs as a separate process.

use std::net::TcpStream;

use support::certificates::{CertificateFiles, CertificateSpec};
use support::process::{Node, rnacos_command};
use support::wait::wait_until_blocking;

/// A running server, and the part of its log that the test has read.
struct Server {
    node: Node,
    seen: Vec<String>,
    _dir: tempfile::TempDir,
}

impl Server {
    fn start(settings: &[(&str, &str)]) -> Server {
        let dir = tempfile::tempdir().expect("a directory");
        let mut command = rnacos_command(dir.path());
        command.args(["--http-port", "0", "--sdk-host", "127.0.0.1", "--data-dir", "db"]);
        command.envs(settings.iter().copied());
        let node = Node::start_with_command(command, 0, &dir.path().join("log"));
        let mut server = Server {
            node,
            seen: Vec::new(),
            _dir: dir,
        };
        let line = server.wait_for_log("serving http=");
        let address = line.split("http=").nth(1).and_then(|rest| rest.split(' ').next());
        server.node.http = address.expect("an address").parse().expect("an address");
        server
    }

    /// Waits for the next log line with this text.
    fn wait_for_log(&mut self, part: &str) -> String {
        self.seen = self.node.wait_for_log(self.seen.len(), part);
        self.seen.last().expect("a line").clone()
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
        let mut server = Server::start(&settings);
        let address = server.wait_for_log(" console:    ");
        assert!(address.contains(&format!(" {scheme}://127.0.0.1:")), "{address}");
        server.wait_for_log(" setup code: ");
        server.wait_for_log(" logins:     required for the console, not required for applications");
    }
}

#[test]
fn first_start_has_no_warnings_and_rejected_connections_are_logged() {
    let mut server = Server::start(&[
        ("RNACOS_HTTP_CONNECTIONS_MAX", "4"),
        ("RNACOS_PARAM_CHECK", "false"),
        ("RNACOS_LOG_FORMAT", "TEXT"),
    ]);
    // Ignore warnings that depend on the test machine.
    let is_of_machine = |line: &&str| line.contains("open file limit") || line.contains("MiB of memory");
    let (seen, node) = (server.seen.concat(), &server.node);
    let mut lines = seen.lines().filter(|line| !is_of_machine(line));
    assert!(
        !lines.any(|line| line.contains("WARN") || line.contains("ERROR")),
        "{seen}"
    );
    assert!(seen.contains("capacity memory_mib="), "{seen}");

    // Names that Nacos accepts if its checks are disabled: `订单 a` in the group `组`.
    let name = "serviceName=%E8%AE%A2%E5%8D%95%20a&groupName=%E7%BB%84";
    let registered = node.send_request(
        "POST",
        &format!("/nacos/v1/ns/instance?{name}&ip=10.0.0.1&port=80"),
    );
    assert_eq!(registered.body, "ok");
    // The status is 503 while the service registry is still loading.
    let list = || node.send_request("GET", &format!("/nacos/v1/ns/instance/list?{name}"));
    let list = wait_until_blocking("a list", || Some(list()).filter(|list| list.status != 503)).body;
    assert!(list.contains("组@@订单 a") && list.contains("10.0.0.1"), "{list}");

    let _held = [(); 5].map(|()| TcpStream::connect(node.http).expect("a connection"));
    let reported = server.wait_for_log("rejected HTTP connection");
    assert!(
        reported.contains("WARN") && reported.contains("RNACOS_HTTP_CONNECTIONS_MAX"),
        "{reported}"
    );
}
