//! Clients that listen to configs without the permission to read them.

use super::withheld::review;
use super::*;
use crate::service::access::review::PermissionReview;

fn is_open(key: &ConfigKey) -> bool {
    key.data_id() != "secret"
}

fn counts(reviewed: PermissionReview) -> (usize, usize, usize) {
    (reviewed.ended, reviewed.revived, reviewed.withheld)
}

#[tokio::test(start_paused = true)]
async fn withheld_config_notifies_once_permitted() {
    let node = ScriptedNode::new(&[("a", "1"), ("secret", "1"), ("same", "1")]);
    let (watch, client) = (open(&node, "ip"), Client::default());
    run_with_pusher(&node, &watch, &client, async {
        let withheld = vec![listened("secret", "0"), listened("same", "1")];
        watch.withhold(withheld).expect("room");
        assert_eq!(listens(&node, &watch, &[("a", "1")]).await, names(&[]));
        node.publish("secret", "2");
        settle().await;
        assert_eq!(client.notified(), [""; 0]);
        assert_eq!(
            (watch.len(), counts(review(&*node, &watch, &mut |_| true))),
            (1, (0, 2, 0))
        );
        settle().await;
        assert_eq!(client.notified(), ["secret"], "the other one has not changed");
        node.publish("same", "2");
        settle().await;
        assert_eq!(client.notified(), ["same"]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn revoked_permission_stops_only_affected_notifications() {
    let node = ScriptedNode::new(&[("a", "1"), ("secret", "1")]);
    let (watch, client) = (open(&node, "ip"), Client::default());
    run_with_pusher(&node, &watch, &client, async {
        let has = [("a", "1"), ("secret", "1")];
        assert_eq!(listens(&node, &watch, &has).await, names(&[]));
        assert_eq!(counts(review(&*node, &watch, &mut |key| is_open(key))), (1, 0, 1));
        node.publish("secret", "2");
        node.publish("a", "2");
        settle().await;
        assert_eq!(client.notified(), ["a"]);
        assert_eq!(counts(review(&*node, &watch, &mut |_| true)), (0, 1, 0));
        settle().await;
        assert_eq!(client.notified(), ["secret"]);
        // The client was notified, so its version is unknown when the permission is revoked again.
        review(&*node, &watch, &mut |key| is_open(key));
        node.publish("secret", "1");
        review(&*node, &watch, &mut |_| true);
        settle().await;
        assert_eq!(client.notified(), ["secret"]);
        // A client that stops listening is removed, regardless of its permissions.
        review(&*node, &watch, &mut |key| is_open(key));
        watch.unlisten([key("secret")].iter());
        assert_eq!(counts(review(&*node, &watch, &mut |_| true)), (0, 0, 0));
    })
    .await;
}
