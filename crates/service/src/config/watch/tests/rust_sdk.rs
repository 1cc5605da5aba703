//! Tests for the Rust SDK, which ignores the response to a listen request and does not report its configs for a minute
//! after it has connected.

use super::*;

fn rust_sdk_listener<'a>(module: &'a str, namespace: &'a str) -> ListenerInfo<'a> {
    ListenerInfo {
        id: "1",
        ip: "ip",
        tag: None,
        labels: None,
        agent: "Nacos-Rust-Client:0.8.3",
        module: Some(module),
        namespace,
    }
}

fn open_watch_for_client(node: &ScriptedNode, who: &ListenerInfo<'_>) -> ConfigWatch {
    ConfigWatch::new(&node.push, who, node.current_read_point())
}

async fn sleep_seconds(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

#[tokio::test(start_paused = true)]
async fn change_between_read_and_listen_notifies() {
    let node = ScriptedNode::new(&[("a", "2"), ("b", "2")]);
    let watch = open_watch_for_client(&node, &rust_sdk_listener("config", ""));
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        sleep_seconds(100).await;
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "1")]).await,
            ok_with_data_ids(&["a"])
        );
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["a"]);
        assert_eq!(
            send_listen_request(&node, &watch, &[("b", "2")]).await,
            ok_with_data_ids(&[])
        );
        // The Rust SDK does read the listen response during its periodic comparison of all configs.
        let has = [("a", "1"), ("b", "1")];
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&["a", "b"])
        );
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), [""; 0]);
        // A client whose listen request failed and is never repeated is still notified as soon as there is a leader.
        node.leader.send_replace(false);
        assert!(send_listen_request(&node, &watch, &[("a", "0")]).await.is_err());
        sleep_seconds(20).await;
        assert_eq!(client.notified_data_ids(), [""; 0]);
        node.leader.send_replace(true);
        sleep_seconds(1).await;
        assert_eq!(client.notified_data_ids(), ["a"]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unreported_configs_notify_after_reconnect() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1"), ("c", "1")]);
    node.publish("a", "2");
    sleep_seconds(5).await;
    let watch = open_watch_for_client(&node, &rust_sdk_listener("config", "public"));
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        sleep_seconds(1).await;
        let notified = std::mem::take(&mut *client.notified.lock());
        let expected = (0, "a".to_owned(), "public".to_owned());
        assert_eq!(notified, [expected], "while it was away, in its own spelling");
        node.publish("b", "2");
        sleep_seconds(1).await;
        assert_eq!(client.notified_data_ids(), ["b"]);
        // For configs that the client has reported, there is one notification, as for any client.
        assert_eq!(
            send_listen_request(&node, &watch, &[("b", "2")]).await,
            ok_with_data_ids(&[])
        );
        node.publish("b", "3");
        node.publish("c", "2");
        sleep_seconds(1).await;
        let mut notified = client.notified_data_ids();
        notified.sort_unstable();
        assert_eq!(notified, ["b", "c"]);
        sleep_seconds(70).await;
        client.notified_data_ids();
        node.publish("a", "3");
        sleep_seconds(1).await;
        assert_eq!(
            client.notified_data_ids(),
            [""; 0],
            "it has said what it listens to by now"
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unreadable_configs_do_not_notify() {
    let node = ScriptedNode::new(&[("a", "1"), ("secret", "1")]);
    let watch = open_watch_for_client(&node, &rust_sdk_listener("config", ""));
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        node.publish("secret", "2");
        node.publish("a", "2");
        sleep_seconds(1).await;
        assert_eq!(client.notified_data_ids(), ["a"]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn other_clients_get_no_speculative_notifications() {
    let java = ListenerInfo {
        agent: "Nacos-Java-Client:v3.0.3",
        ..rust_sdk_listener("config", "")
    };
    for who in [
        java,
        rust_sdk_listener("naming", ""),
        rust_sdk_listener("config", "other"),
    ] {
        let node = ScriptedNode::new(&[("a", "1")]);
        node.publish("a", "2");
        let watch = open_watch_for_client(&node, &who);
        let client = FakeClient::default();
        run_with_pusher(&node, &watch, &client, async {
            node.publish("a", "3");
            sleep_seconds(80).await;
            assert_eq!(client.notified_data_ids(), [""; 0], "{who:?}");
        })
        .await;
    }
}

/// The client has version 3 from another node. If it were notified of version 2, it would read 2 after 3.
#[tokio::test(start_paused = true)]
async fn lagging_node_sends_no_speculative_notifications() {
    let node = ScriptedNode::new(&[("a", "1")]);
    node.publish("a", "2");
    node.leader.send_replace(false);
    *node.lag.lock() = vec![("a", "3")];
    let watch = open_watch_for_client(&node, &rust_sdk_listener("config", ""));
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        sleep_seconds(30).await;
        assert_eq!(client.notified_data_ids(), [""; 0]);
        node.leader.send_replace(true);
        sleep_seconds(1).await;
        assert_eq!(node.current_md5("a"), Some(md5("3")));
        let mut notified = client.notified_data_ids();
        notified.dedup();
        assert_eq!(notified, ["a"]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn speculative_notifications_are_capped() {
    let node = ScriptedNode::new(&[]);
    let watch = open_watch_for_client(&node, &rust_sdk_listener("config", ""));
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        for round in 0..3 {
            for number in 0..800 {
                node.publish(&format!("{round}-{number}"), "1");
            }
            sleep_seconds(1).await;
        }
        assert_eq!(client.notified_data_ids().len(), 1_000);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn received_version_is_known_before_client_reports_it() {
    let node = ScriptedNode::new(&[("a", "1")]);
    let watch = open_watch_for_client(&node, &rust_sdk_listener("config", ""));
    let has = |content| vec![ClientConfigVersion::Md5(md5(content))];
    let known = || -> Vec<ClientConfigVersion> {
        let clients = node.push.listening_clients(&key("a")).into_iter();
        clients.map(|listener| listener.seen).collect()
    };
    assert_eq!(
        send_listen_request(&node, &watch, &[("a", "1")]).await,
        Ok(vec![])
    );
    node.publish("a", "2");
    assert_eq!(known(), has("1"));
    watch.record_received(&key("a"), md5("2"));
    assert_eq!(known(), has("2"));
    assert_eq!(
        send_listen_request(&node, &watch, &[("a", "1")]).await,
        Ok(vec!["a".to_owned()])
    );
    assert_eq!(known(), has("1"), "the client knows best");
}
