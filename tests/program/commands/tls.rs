//! The CLI against servers that require a client certificate.

use std::fs;

use tempfile::TempDir;

use super::run::{run, run_expecting_failure};
use super::watch_until_change_printed;
use support::certificates::{CertificateAuthority, CertificateFiles, CertificateSpec};
use support::ports;
use support::process::{Node, write_settings};

#[test]
fn cli_presents_client_certificate() {
    let dir = TempDir::new().expect("a directory");
    let dir = dir.path();
    let authority = CertificateAuthority::new("company");
    let trusted = authority.write(dir);
    let made = |name: &str, issuer: Option<&CertificateAuthority>| {
        let files = CertificateFiles::in_directory(dir, name);
        files.renew(
            name,
            CertificateSpec {
                issuer,
                ..CertificateSpec::default()
            },
        );
        files
    };
    let server = made("server", Some(&authority));
    let settings = server
        .settings()
        .map(|(name, value)| format!("{name}={value}\n"))
        .concat();
    // Clients derive the gRPC port from the HTTP port.
    let port = ports::next_free_port();
    let ports = format!("RNACOS_HTTP_PORT={port}\nRNACOS_GRPC_PORT={}", port + 1000);
    let plaintext = "RNACOS_HTTP_TLS_REQUIRED=false\nRNACOS_GRPC_TLS_REQUIRED=false";
    write_settings(
        dir,
        &format!("{settings}RNACOS_TLS_CLIENT_CA_FILE={trusted}\n{plaintext}\n{ports}\n"),
    );
    let node = Node::start(dir, "env", port).ready();
    let url = format!("https://127.0.0.1:{port}");
    let with =
        |more: &[&'static str]| [&["config", "ls", "--url", &url, "--ca-file", &trusted], more].concat();

    assert!(run_expecting_failure(dir, &with(&[])).contains("specify one with --cert-file and --key-file"));
    made("mine", Some(&authority));
    run(dir, &with(&["--cert-file", "mine.crt", "--key-file", "mine.key"]));
    let both = ["mine.key", "mine.crt"].map(|name| fs::read(dir.join(name)).expect("a file"));
    fs::write(dir.join("both.pem"), both.concat()).expect("a file");
    run(dir, &with(&["--cert-file", "both.pem"]));

    // Change notifications arrive over gRPC.
    let server = &with(&["--cert-file", "both.pem"])[2..];
    let watch = [&["config", "watch", "a.yaml", "-g", "g", "--count", "1"], server].concat();
    let shown = watch_until_change_printed(dir, &watch, |number| {
        let target = format!("/nacos/v1/cs/configs?dataId=a.yaml&group=g&content=number:+{number}");
        assert_eq!(node.send_request("POST", &target).body, "true");
    });
    assert!(shown.contains("+number: "), "{shown}");

    made("other", None);
    for (files, reason) in [
        (
            &["--cert-file", "other.crt", "--key-file", "other.key"][..],
            "rejected the client certificate",
        ),
        (
            &["--cert-file", "mine.crt", "--key-file", "other.key"],
            "cannot be used with the private key",
        ),
        (
            &["--cert-file", "mine.crt"],
            "mine.crt: the file contains no PEM private key",
        ),
        (
            &["--key-file", "mine.key"],
            "specify the certificate with --cert-file",
        ),
        (&["--cert-file", "nosuch.crt"], "nosuch.crt: "),
    ] {
        let reported = run_expecting_failure(dir, &with(files));
        assert!(reported.contains(reason), "{files:?}: {reported}");
    }
    node.stop();
}
