//! Nodes use TLS with each other, also without a certificate. Neither client certificate
//! settings nor a failed renewal partitions the cluster.

use support::wait::wait_until;

use support::certificates::{CertificateAuthority, CertificateFiles, CertificateSpec, PLAINTEXT_ALLOWED};
use support::cluster::Node;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use tempfile::TempDir;

const CLUSTER_TOKEN_SETTING: (&str, &str) = ("RNACOS_CLUSTER_TOKEN", "correct-horse-battery");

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
        let body = other.post("/nacos/v1/cs/configs", &form).await.body;
        (body == "true").then_some(()).ok_or(body)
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
    let members = server.get("/nacos/v3/console/rnacos/members").await.assert_ok();
    members.body.contains(text)
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_requiring_tls_form_cluster() {
    let (_folder, files) = create_certificate(CertificateSpec::default());
    let files = files.settings();
    let one = Node::with_empty_data_dir(1)
        .try_start_with(&tls_settings(&files, "require"))
        .await
        .expect("a node");
    let other = Node::joining(2, &one)
        .try_start_with(&tls_settings(&files, "require"))
        .await;
    let other = other.expect("it joins");
    assert_replicates(&one, &other, "1").await;
    other.stop().await;
    one.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_without_a_certificate_generates_one() {
    let first = Node::with_empty_data_dir(1)
        .try_start_with(&[CLUSTER_TOKEN_SETTING])
        .await
        .expect("a node");
    let requiring = [CLUSTER_TOKEN_SETTING, ("RNACOS_PEER_TLS", "require")];
    let second = Node::joining(2, &first).try_start_with(&requiring).await;
    let second = second.expect("it joins");
    assert_replicates(&first, &second, "1").await;
    wait_for_metric(&first, "rnacos_peer_clear_text{peer=\"2\"} 0").await;

    let plaintext = [CLUSTER_TOKEN_SETTING, ("RNACOS_PEER_TLS", "off")];
    let third = Node::joining(3, &first).try_start_with(&plaintext).await;
    let third = third.expect("it joins");
    assert_replicates(&first, &third, "2").await;
    wait_for_metric(&first, "rnacos_peer_clear_text{peer=\"3\"} 1").await;
    for node in [third, second, first] {
        node.stop().await;
    }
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
    let check = async |(number, order)| {
        for mode in ["prefer", "require"] {
            let (_folder, files) = create_certificate(order);
            let files = files.settings();
            let mut settings = tls_settings(&files, mode);
            settings.push(("RNACOS_TLS_CLIENT_CA_FILE", &clients));
            settings.extend(PLAINTEXT_ALLOWED);
            let one = Node::with_empty_data_dir(1)
                .try_start_with(&settings)
                .await
                .expect("a node");

            let other = Node::joining(2, &one).try_start_with(&settings).await;
            let other = other.unwrap_or_else(|error| panic!("{number}, {mode}: {error:#}"));
            assert_replicates(&one, &other, "1").await;
            wait_for_metric(&other, "rnacos_peer_clear_text{peer=\"1\"} 0").await;
            other.stop().await;
            one.stop().await;
        }
    };
    futures_util::future::join_all(orders.into_iter().enumerate().map(check)).await;
}

/// The certificate and key on disk no longer match. The nodes reconnect after a restart of either one.
#[tokio::test(flavor = "multi_thread")]
async fn failed_renewal_does_not_partition_cluster() {
    let (_folder, files) = create_certificate(CertificateSpec::default());
    let names = files.settings();
    let settings = tls_settings(&names, "require");
    let first = Node::with_empty_data_dir(1);
    let one = first.try_start_with(&settings).await.expect("a node");
    let second = Node::joining(2, &one);
    let other = second.try_start_with(&settings).await.expect("it joins");
    assert_replicates(&one, &other, "1").await;

    files.write_mismatched_certificate();
    wait_for_metric(&one, "rnacos_certificate_files_unusable{port=\"grpc\"} 1").await;
    other.stop().await;
    let other = second
        .try_start_with(&settings)
        .await
        .expect("it starts with the earlier pair");
    assert_replicates(&one, &other, "2").await;
    one.stop().await;
    let one = first
        .try_start_with(&settings)
        .await
        .expect("it starts with the earlier pair");
    assert_replicates(&other, &one, "3").await;

    files.renew("node", CertificateSpec::default());
    wait_for_metric(&one, "rnacos_certificate_files_unusable{port=\"grpc\"} 0").await;
    other.stop().await;
    one.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn first_start_requires_valid_tls_files() {
    let (_folder, files) = create_certificate(CertificateSpec::default());
    files.write_mismatched_certificate();
    let names = files.settings();
    let error = Node::with_empty_data_dir(1)
        .try_start_with(&tls_settings(&names, "off"))
        .await
        .err();
    let error = format!("{:#}", error.expect("an error"));
    for (name, file) in &names {
        assert!(error.contains(name) && error.contains(file), "{error}");
    }
}

/// The cluster token is replaced node by node, in either order, and no node is disconnected.
#[tokio::test(flavor = "multi_thread")]
async fn cluster_token_is_rotated_node_by_node() {
    let (old, new) = ("the-old-secret", "the-new-secret");
    let both = format!("{new},{old}");
    let token = |text| [("RNACOS_CLUSTER_TOKEN", text), CONSOLE_AUTH_DISABLED];
    let first = Node::with_empty_data_dir(1);
    let mut one = first.try_start_with(&token(old)).await.expect("a node");
    let second = Node::joining(2, &one);
    let mut other = second.try_start_with(&token(old)).await.expect("it joins");
    assert_replicates(&one, &other, "0").await;
    let steps = [
        (&first, both.as_str()),
        (&second, &both),
        (&second, new),
        (&first, new),
    ];
    for (number, (node, text)) in (1..).zip(steps) {
        let content = number.to_string();
        if node.grpc_port() == first.grpc_port() {
            one.stop().await;
            one = node.try_start_with(&token(text)).await.expect("it starts");
        } else {
            other.stop().await;
            other = node.try_start_with(&token(text)).await.expect("it starts");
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
    other.stop().await;
    one.stop().await;
}
