//! Clients that acknowledge a notification but do not read the config.

use super::*;

fn notification_times_s(client: &FakeClient) -> Vec<u64> {
    let notified = std::mem::take(&mut *client.notified.lock());
    notified.into_iter().map(|(at, ..)| at).collect()
}

async fn sleep_seconds(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

#[tokio::test(start_paused = true)]
async fn notification_is_resent_three_times_without_refresh() {
    let node = ScriptedNode::new(&[("a", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "1")]).await,
            ok_with_data_ids(&[])
        );
        node.publish("a", "2");
        sleep_seconds(600).await;
        assert_eq!(notification_times_s(&client), [0, 6, 18, 42]);
        assert_eq!(client.counts.retried.load(Relaxed), 3);
        // The notification for the next change is resent the same number of times.
        node.publish("a", "3");
        sleep_seconds(8).await;
        assert_eq!(notification_times_s(&client), [600, 606]);
        node.publish("a", "4");
        sleep_seconds(600).await;
        assert_eq!(notification_times_s(&client), [608, 614, 626, 650]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn notification_is_not_resent_after_refresh() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1"), ("c", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    let has = [("a", "1"), ("b", "1"), ("c", "1")];
    run_with_pusher(&node, &watch, &client, async {
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&[])
        );
        for name in ["a", "b", "c"] {
            node.publish(name, "2");
        }
        sleep_seconds(5).await;
        let mut notified = client.notified_data_ids();
        notified.sort();
        assert_eq!(notified, ["a", "b", "c"]);
        // The client listens to `a` again, reads `b`, and stops listening to `c`.
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "1")]).await,
            ok_with_data_ids(&["a"])
        );
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "2")]).await,
            ok_with_data_ids(&[])
        );
        watch.record_read(&key("b"));
        watch.record_read(&key("unknown"));
        watch.unlisten([key("c")].iter());
        sleep_seconds(600).await;
        assert_eq!(client.notified_data_ids(), [""; 0]);
    })
    .await;
}

/// The Go SDK (2.3.5) first compares the config that it was notified of. After reading that config, the SDK
/// considers all other configs up to date.
#[tokio::test(start_paused = true)]
async fn resending_recovers_dropped_concurrent_notifications() {
    let all: Vec<String> = (0..30).map(|number| format!("config {number:02}")).collect();
    let pairs: Vec<(&str, &str)> = all.iter().map(|name| (&**name, "1")).collect();
    let node = ScriptedNode::new(&pairs);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        assert_eq!(
            send_listen_request(&node, &watch, &pairs).await,
            ok_with_data_ids(&[])
        );
        for name in &all {
            node.publish(name, "2");
        }
        let mut heard = std::collections::BTreeSet::new();
        for _ in 0..1_000 {
            tokio::time::sleep(Duration::from_millis(10)).await;
            let Some(first) = client.notified_data_ids().into_iter().next() else {
                continue;
            };
            for changed in send_listen_request(&node, &watch, &[(&first, "1")])
                .await
                .expect("no limit")
            {
                tokio::time::sleep(Duration::from_millis(50)).await;
                let forgotten = client.notified_data_ids();
                assert!(forgotten.len() < 30, "{forgotten:?}");
                assert_eq!(
                    send_listen_request(&node, &watch, &[(&changed, "2")]).await,
                    ok_with_data_ids(&[])
                );
                heard.insert(changed);
            }
        }
        assert_eq!(heard.len(), 30, "within ten seconds: {heard:?}");
    })
    .await;
}
