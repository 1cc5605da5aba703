//! Nodes use TLS with each other, and plaintext with nodes that have no certificate yet. Neither client certificate
//! settings nor a failed renewal partitions the cluster.

use std::sync::Arc;
use support::ports;
use support::wait::until;

use engine::settings::Settings;
use rnacos::server::Server;
use support::certificates::{Authority, Files, Order};
use support::door::Door;
use tempfile::TempDir;

const TOKEN: (&str, &str) = ("RNACOS_CLUSTER_TOKEN", "correct-horse-battery");

/// A node that is not running.
struct Node {
    id: &'static str,
    folder: Arc<TempDir>,
    /// HTTP port and gRPC port, which stay the same across restarts.
    ports: [String; 2],
    join: Option<String>,
}

impl Node {
    fn first() -> Node {
        Node::new("1", None)
    }

    /// A node that joins the cluster of another one.
    fn joining(id: &'static str, member: &Door) -> Node {
        Node::new(id, Some(member.grpc_address().to_string()))
    }

    fn new(id: &'static str, join: Option<String>) -> Node {
        let folder = Arc::new(tempfile::tempdir().expect("a folder"));
        let ports = [ports::free(), ports::free()].map(|port| port.to_string());
        Node {
            id,
            folder,
            ports,
            join,
        }
    }

    /// Starts the node. It can be started again after it was closed.
    async fn start(&self, settings: &[(&str, &str)]) -> Result<Door, String> {
        let dir = self.folder.path().display().to_string();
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
            .map(|server| Door::of(server, self.folder.clone()))
            .map_err(|error| format!("{error:#}"))
    }
}

/// Creates a certificate in its own directory.
fn certificate(order: Order<'_>) -> (TempDir, Files) {
    let folder = tempfile::tempdir().expect("a folder");
    let files = Files::in_folder(folder.path(), "node");
    files.renew("node", order);
    (folder, files)
}

fn in_tls<'a>(files: &'a [(&'static str, String); 2], mode: &'a str) -> Vec<(&'a str, &'a str)> {
    let files = files.iter().map(|(name, file)| (*name, file.as_str()));
    files.chain([TOKEN, ("RNACOS_PEER_TLS", mode)]).collect()
}

/// Writes a config on `other`, and waits until `one` returns it.
async fn share(one: &Door, other: &Door, content: &str) {
    let form = format!("dataId=a&group=g&content={content}");
    until("the config is written", async || {
        other.post("/nacos/v1/cs/configs", &form).await.body == "true"
    })
    .await;
    until("the other node has the config", async || {
        one.get("/nacos/v1/cs/configs?dataId=a&group=g").await.body == content
    })
    .await;
}

/// Waits until the metrics page has a line that begins with `sample`.
async fn shows(door: &Door, sample: &str) {
    until(sample, async || {
        let page = door.get("/metrics").await.body;
        page.lines().any(|line| line.starts_with(sample))
    })
    .await;
}

/// Whether the member status, as the console shows it, contains this text.
async fn is_told(door: &Door, text: &str) -> bool {
    let members = door.get("/nacos/v3/console/rnacos/members").await;
    assert_eq!(members.status, 200, "{}", members.body);
    members.body.contains(text)
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_require_tls_form_a_cluster_in_tls() {
    let (_folder, files) = certificate(Order::default());
    let files = files.settings();
    let one = Node::first()
        .start(&in_tls(&files, "require"))
        .await
        .expect("a node");
    let other = Node::joining("2", &one).start(&in_tls(&files, "require")).await;
    let other = other.expect("it joins");
    share(&one, &other, "1").await;
    other.close().await;
    one.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_are_brought_in_node_by_node() {
    let (_folder, files) = certificate(Order::default());
    let files = files.settings();
    let without = Node::first().start(&[TOKEN]).await.expect("a node");
    let refusal = Node::joining("2", &without)
        .start(&in_tls(&files, "require"))
        .await
        .err();
    let refusal = refusal.expect("it joins nobody in clear text");
    assert!(refusal.contains("does not accept TLS"), "{refusal}");
    let with = Node::joining("2", &without)
        .start(&in_tls(&files, "prefer"))
        .await;
    let with = with.expect("it joins");
    share(&without, &with, "1").await;
    shows(&with, "rnacos_peer_clear_text{peer=\"1\"} 0").await;
    let none = [TOKEN, ("RNACOS_PEER_TLS", "require")];
    let none = Node::joining("3", &without).start(&none).await.err();
    assert!(none.expect("a mistake").contains("RNACOS_GRPC_TLS_CERT_FILE"));
    with.close().await;
    without.close().await;
}

/// Regardless of the node certificates, a CA certificate for clients does not partition the cluster.
#[tokio::test(flavor = "multi_thread")]
async fn rules_for_the_certificates_of_clients_do_not_apply_to_nodes() {
    let authority = Authority::new("clients");
    let folder = tempfile::tempdir().expect("a folder");
    let clients = authority.write(folder.path());
    let (by, for_servers_only) = (Some(&authority), true);
    let orders = [
        Order {
            by,
            for_servers_only,
            ..Order::default()
        },
        Order {
            by,
            ends_in_days: Some(-3),
            ..Order::default()
        },
        Order::default(),
        Order {
            by,
            ..Order::default()
        },
    ];
    for (number, order) in orders.into_iter().enumerate() {
        for mode in ["prefer", "require"] {
            let (_folder, files) = certificate(order);
            let files = files.settings();
            let mut settings = in_tls(&files, mode);
            settings.push(("RNACOS_TLS_CLIENT_CA_FILE", &clients));
            let one = Node::first().start(&settings).await.expect("a node");
            let other = Node::joining("2", &one).start(&settings).await;
            let other = other.unwrap_or_else(|error| panic!("{number}, {mode}: {error}"));
            share(&one, &other, "1").await;
            shows(&other, "rnacos_peer_clear_text{peer=\"1\"} 0").await;
            other.close().await;
            one.close().await;
        }
    }
}

/// The certificate and key on disk no longer match. The nodes reconnect after a restart of either one.
#[tokio::test(flavor = "multi_thread")]
async fn a_failed_renewal_does_not_separate_nodes() {
    let (_folder, files) = certificate(Order::default());
    let names = files.settings();
    let settings = in_tls(&names, "require");
    let first = Node::first();
    let one = first.start(&settings).await.expect("a node");
    let second = Node::joining("2", &one);
    let other = second.start(&settings).await.expect("it joins");
    share(&one, &other, "1").await;

    files.spoil();
    shows(&one, "rnacos_certificate_files_unusable{port=\"grpc\"} 1").await;
    other.close().await;
    let other = second
        .start(&settings)
        .await
        .expect("it starts with the earlier pair");
    share(&one, &other, "2").await;
    one.close().await;
    let one = first
        .start(&settings)
        .await
        .expect("it starts with the earlier pair");
    share(&other, &one, "3").await;

    files.renew("node", Order::default());
    shows(&one, "rnacos_certificate_files_unusable{port=\"grpc\"} 0").await;
    other.close().await;
    one.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_start_needs_usable_files() {
    let (_folder, files) = certificate(Order::default());
    files.spoil();
    let names = files.settings();
    let error = Node::first()
        .start(&in_tls(&names, "off"))
        .await
        .err()
        .expect("a mistake");
    for (name, file) in &names {
        assert!(error.contains(name) && error.contains(file), "{error}");
    }
}

/// The token is replaced node by node, in either order, and no node is disconnected.
#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_token_is_replaced_node_by_node() {
    let (old, new) = ("the-old-secret", "the-new-secret");
    let both = format!("{new},{old}");
    let token = |text| {
        [
            ("RNACOS_CLUSTER_TOKEN", text),
            ("RNACOS_ENABLE_CONSOLE_AUTH", "false"),
        ]
    };
    let first = Node::first();
    let mut one = first.start(&token(old)).await.expect("a node");
    let second = Node::joining("2", &one);
    let mut other = second.start(&token(old)).await.expect("it joins");
    share(&one, &other, "0").await;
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
        share(&one, &other, &content).await;
        if number > 1 {
            // Both know the new token, so both use it.
            for door in [&one, &other] {
                until("the new token is used", async || {
                    !is_told(door, "uses the old cluster token").await
                })
                .await;
            }
        }
    }
    assert!(!is_told(&one, "old cluster token").await);
    other.close().await;
    one.close().await;
}
