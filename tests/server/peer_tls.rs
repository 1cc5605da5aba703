//! Nodes use TLS with each other, and plaintext with nodes that have no certificate yet. Neither client certificate
//! settings nor a failed renewal partitions the cluster.

use std::sync::Arc;
use support::ports;
use support::wait::wait_until;

use engine::settings::Settings;
use rnacos::server::Server;
use support::certificates::{CertificateAuthority, CertificateFiles, CertificateSpec};
use support::test_server::TestServer;
use tempfile::TempDir;

const CLUSTER_TOKEN_SETTING: (&str, &str) = ("RNACOS_CLUSTER_TOKEN", "correct-horse-battery");

/// A node that is not running.
struct StoppedNode {
    id: &'static str,
    dir: Arc<TempDir>,
    /// HTTP port and gRPC port, which stay the same across restarts.
    ports: [String; 2],
    join: Option<String>,
}

impl StoppedNode {
    fn bootstrap_node() -> StoppedNode {
        StoppedNode::new("1", None)
    }

    /// A node that joins the cluster of another one.
    fn joining_node(id: &'static str, member: &TestServer) -> StoppedNode {
        StoppedNode::new(id, Some(member.grpc_address().to_string()))
    }

    fn new(id: &'static str, join: Option<String>) -> StoppedNode {
        let dir = Arc::new(tempfile::tempdir().expect("a directory"));
        let ports = [ports::next_free_port(), ports::next_free_port()].map(|port| port.to_string());
        StoppedNode { id, dir, ports, join }
    }

    /// Starts the node. It can be started again after it was closed.
    async fn start(&self, settings: &[(&str, &str)]) -> Result<TestServer, String> {
        let dir = self.dir.path().display().to_string();
        let mut all = vec![
            ("RNACOS_RAFT_NODE_ID", self.id),
            ("RNACOS_DATA_DIR", &*dir),
            ("RNACOS_SDK_HOST", "127.0.0.1"),
            ("RNACOS_HTTP_PORT", &self.ports[0]),
            ("RNACOS_GRPC_PORT", &self.ports[1]),
        ];
        if let Some(join) = &self.join {
            all.push(("RNACOS_RAFT_JOIN_ADDR", join));
        }
        all.extend(settings);
        let started = Box::pin(Server::start(Settings::with(&all).expect("settings"))).await;
        started
            .map(|server| TestServer::from_server(server, self.dir.clone()))
            .map_err(|error| format!("{error:#}"))
    }
}

/// Creates a certificate in its own directory.
fn create_certificate(order: CertificateSpec<'_>) -> (TempDir, CertificateFiles) {
    let dir = tempfile::tempdir().expect("a directory");
    let files = CertificateFiles::in_directory(dir.path(), "node");
    files.renew("node", order);
    (dir, files)
}

fn tls_settings<'a>(files: &'a [(&'static str, String); 2], mode: &'a str) -> Vec<(&'a str, &'a str)> {
    let files = files.iter().map(|(name, file)| (*name, file.as_str()));
    files
        .chain([CLUSTER_TOKEN_SETTING, ("RNACOS_PEER_TLS", mode)])
        .collect()
}

/// Writes a config on `other`, and waits until `one` returns it.
async fn assert_replicates(one: &TestServer, other: &TestServer, content: &str) {
    let form = format!("dataId=a&group=g&content={content}");
    wait_until("the config is written", async || {
        other.post("/nacos/v1/cs/configs", &form).await.body == "true"
    })
    .await;
    wait_until("the other node has the config", async || {
        one.get("/nacos/v1/cs/configs?dataId=a&group=g").await.body == content
    })
    .await;
}

/// Waits until the metrics page has a line that begins with `sample`.
async fn wait_for_metric(server: &TestServer, sample: &str) {
    wait_until(sample, async || {
        let page = server.get("/metrics").await.body;
        page.lines().any(|line| line.starts_with(sample))
    })
    .await;
}

/// Whether the member status, as the console shows it, contains this text.
async fn member_status_contains(server: &TestServer, text: &str) -> bool {
    let members = server.get("/nacos/v3/console/rnacos/members").await;
    assert_eq!(members.status, 200, "{}", members.body);
    members.body.contains(text)
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_requiring_tls_form_cluster() {
    let (_folder, files) = create_certificate(CertificateSpec::default());
    let files = files.settings();
    let one = StoppedNode::bootstrap_node()
        .start(&tls_settings(&files, "require"))
        .await
        .expect("a node");
    let other = StoppedNode::joining_node("2", &one)
        .start(&tls_settings(&files, "require"))
        .await;
    let other = other.expect("it joins");
    assert_replicates(&one, &other, "1").await;
    other.close().await;
    one.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_are_rolled_out_node_by_node() {
    let (_folder, files) = create_certificate(CertificateSpec::default());
    let files = files.settings();
    let without = StoppedNode::bootstrap_node()
        .start(&[CLUSTER_TOKEN_SETTING])
        .await
        .expect("a node");
    let rejection = StoppedNode::joining_node("2", &without)
        .start(&tls_settings(&files, "require"))
        .await
        .err();
    let rejection = rejection.expect("it joins nobody in clear text");
    assert!(rejection.contains("does not accept TLS"), "{rejection}");
    let with = StoppedNode::joining_node("2", &without)
        .start(&tls_settings(&files, "prefer"))
        .await;
    let with = with.expect("it joins");
    assert_replicates(&without, &with, "1").await;
    wait_for_metric(&with, "rnacos_peer_clear_text{peer=\"1\"} 0").await;
    let none = [CLUSTER_TOKEN_SETTING, ("RNACOS_PEER_TLS", "require")];
    let none = StoppedNode::joining_node("3", &without).start(&none).await.err();
    assert!(none.expect("an error").contains("RNACOS_GRPC_TLS_CERT_FILE"));
    with.close().await;
    without.close().await;
}

/// Regardless of the node certificates, a CA certificate for clients does not partition the cluster.
#[tokio::test(flavor = "multi_thread")]
async fn client_certificate_rules_do_not_apply_to_peers() {
    let authority = CertificateAuthority::new("clients");
    let dir = tempfile::tempdir().expect("a directory");
    let clients = authority.write(dir.path());
    let (issuer, for_servers_only) = (Some(&authority), true);
    let orders = [
        CertificateSpec {
            issuer,
            for_servers_only,
            ..CertificateSpec::default()
        },
        CertificateSpec {
            issuer,
            expires_in_days: Some(-3),
            ..CertificateSpec::default()
        },
        CertificateSpec::default(),
        CertificateSpec {
            issuer,
            ..CertificateSpec::default()
        },
    ];
    for (number, order) in orders.into_iter().enumerate() {
        for mode in ["prefer", "require"] {
            let (_folder, files) = create_certificate(order);
            let files = files.settings();
            let mut settings = tls_settings(&files, mode);
            settings.push(("RNACOS_TLS_CLIENT_CA_FILE", &clients));
            let one = StoppedNode::bootstrap_node()
                .start(&settings)
                .await
                .expect("a node");
            let other = StoppedNode::joining_node("2", &one).start(&settings).await;
            let other = other.unwrap_or_else(|error| panic!("{number}, {mode}: {error}"));
            assert_replicates(&one, &other, "1").await;
            wait_for_metric(&other, "rnacos_peer_clear_text{peer=\"1\"} 0").await;
            other.close().await;
            one.close().await;
        }
    }
}

/// The certificate and key on disk no longer match. The nodes reconnect after a restart of either one.
#[tokio::test(flavor = "multi_thread")]
async fn failed_renewal_does_not_partition_cluster() {
    let (_folder, files) = create_certificate(CertificateSpec::default());
    let names = files.settings();
    let settings = tls_settings(&names, "require");
    let first = StoppedNode::bootstrap_node();
    let one = first.start(&settings).await.expect("a node");
    let second = StoppedNode::joining_node("2", &one);
    let other = second.start(&settings).await.expect("it joins");
    assert_replicates(&one, &other, "1").await;

    files.write_mismatched_certificate();
    wait_for_metric(&one, "rnacos_certificate_files_unusable{port=\"grpc\"} 1").await;
    other.close().await;
    let other = second
        .start(&settings)
        .await
        .expect("it starts with the earlier pair");
    assert_replicates(&one, &other, "2").await;
    one.close().await;
    let one = first
        .start(&settings)
        .await
        .expect("it starts with the earlier pair");
    assert_replicates(&other, &one, "3").await;

    files.renew("node", CertificateSpec::default());
    wait_for_metric(&one, "rnacos_certificate_files_unusable{port=\"grpc\"} 0").await;
    other.close().await;
    one.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn first_start_requires_valid_tls_files() {
    let (_folder, files) = create_certificate(CertificateSpec::default());
    files.write_mismatched_certificate();
    let names = files.settings();
    let error = StoppedNode::bootstrap_node()
        .start(&tls_settings(&names, "off"))
        .await
        .err()
        .expect("an error");
    for (name, file) in &names {
        assert!(error.contains(name) && error.contains(file), "{error}");
    }
}

/// The cluster token is replaced node by node, in either order, and no node is disconnected.
#[tokio::test(flavor = "multi_thread")]
async fn cluster_token_is_rotated_node_by_node() {
    let (old, new) = ("the-old-secret", "the-new-secret");
    let both = format!("{new},{old}");
    let token = |text| {
        [
            ("RNACOS_CLUSTER_TOKEN", text),
            ("RNACOS_ENABLE_CONSOLE_AUTH", "false"),
        ]
    };
    let first = StoppedNode::bootstrap_node();
    let mut one = first.start(&token(old)).await.expect("a node");
    let second = StoppedNode::joining_node("2", &one);
    let mut other = second.start(&token(old)).await.expect("it joins");
    assert_replicates(&one, &other, "0").await;
    let steps = [
        (&first, both.as_str()),
        (&second, &both),
        (&second, new),
        (&first, new),
    ];
    for (number, (node, text)) in (1..).zip(steps) {
        let content = number.to_string();
        if node.id == "1" {
            one.close().await;
            one = node.start(&token(text)).await.expect("it starts");
        } else {
            other.close().await;
            other = node.start(&token(text)).await.expect("it starts");
        }
        assert_replicates(&one, &other, &content).await;
        if number > 1 {
            // Both nodes now have the new token, so both use it.
            for server in [&one, &other] {
                wait_until("the new token is used", async || {
                    !member_status_contains(server, "uses the old cluster token").await
                })
                .await;
            }
        }
    }
    assert!(!member_status_contains(&one, "old cluster token").await);
    other.close().await;
    one.close().await;
}
