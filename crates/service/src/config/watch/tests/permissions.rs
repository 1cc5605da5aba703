//! Clients that listen to configs without the permission to read them.

use super::denied_configs::{recheck_permissions, record_denied_configs};
use super::*;
use crate::access::permission_recheck::PermissionRecheckCounts;

fn is_readable(key: &ConfigKey) -> bool {
    key.data_id() != "secret"
}

fn recheck_counts(reviewed: PermissionRecheckCounts) -> (usize, usize, usize) {
    (reviewed.suspended, reviewed.resumed, reviewed.withheld)
}

#[tokio::test(start_paused = true)]
async fn denied_config_notifies_once_permission_is_granted() {
    let node = ScriptedNode::new(&[("a", "1"), ("secret", "1"), ("same", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        let withheld = vec![listened_config("secret", "0"), listened_config("same", "1")];
        record_denied_configs(&*node, &watch, withheld).expect("room");
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "1")]).await,
            ok_with_data_ids(&[])
        );
        node.publish("secret", "2");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), [""; 0]);
        assert_eq!(
            (
                watch.len(),
                recheck_counts(recheck_permissions(&*node, &watch, &mut |_| true))
            ),
            (3, (0, 2, 0))
        );
        wait_for_notification_delay().await;
        assert_eq!(
            client.notified_data_ids(),
            ["secret"],
            "the other one has not changed"
        );
        node.publish("same", "2");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["same"]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn revoked_permission_stops_only_affected_notifications() {
    let node = ScriptedNode::new(&[("a", "1"), ("secret", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        let has = [("a", "1"), ("secret", "1")];
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&[])
        );
        assert_eq!(
            recheck_counts(recheck_permissions(&*node, &watch, &mut |key| is_readable(key))),
            (1, 0, 1)
        );
        node.publish("secret", "2");
        node.publish("a", "2");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["a"]);
        assert_eq!(
            recheck_counts(recheck_permissions(&*node, &watch, &mut |_| true)),
            (0, 1, 0)
        );
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["secret"]);
        // The client was notified, so its version is unknown when the permission is revoked again.
        recheck_permissions(&*node, &watch, &mut |key| is_readable(key));
        node.publish("secret", "1");
        recheck_permissions(&*node, &watch, &mut |_| true);
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["secret"]);
        // A client that stops listening is removed, regardless of its permissions.
        recheck_permissions(&*node, &watch, &mut |key| is_readable(key));
        watch.unlisten([key("secret")].iter());
        assert_eq!(
            recheck_counts(recheck_permissions(&*node, &watch, &mut |_| true)),
            (0, 0, 0)
        );
    })
    .await;
}
