//! Distributed locks over gRPC, as used by clients of Nacos 3.0 and 3.3.

use proto::nacos::lock::{LockInstance, LockOperationRequest};
use serde_json::{Value, json};
use support::cluster::{Cluster, small_log_tuning};
use support::grpc_client as client;
use support::grpc_node::Client;
use support::test_server::TestServer;
use support::wait::wait_until;

fn lock_request<'a>(
    operation: &'a str,
    kind: &'a str,
    owner: Option<&'a str>,
    (lease_ms, wait_ms): (i64, i64),
) -> LockOperationRequest<'a> {
    LockOperationRequest {
        operation: operation.into(),
        instance: LockInstance {
            key: "k1".into(),
            lock_type: kind.into(),
            expired_time: Some(lease_ms),
            owner: owner.map(Into::into),
            wait_time: Some(wait_ms),
        },
        ..LockOperationRequest::default()
    }
}

/// Returns `lockResult` of the response, without the fencing token, whose value is not predictable.
async fn lock_result(client: &mut Client, request: &LockOperationRequest<'_>) -> Value {
    let mut response = client.send_request(request).await;
    assert_eq!(response.type_name, "LockOperationResponse");
    assert_eq!(
        (&response.body["resultCode"], &response.body["errorCode"]),
        (&json!(200), &json!(0))
    );
    let mut reported = response.body["lockResult"].take();
    assert_eq!(
        response.body["result"], reported["success"],
        "older clients read this one"
    );
    if let Some(reported) = reported.as_object_mut() {
        reported.remove("fencingToken");
    }
    reported
}

fn lock_acquired_result(count: i32) -> Value {
    json!({"success": true, "reentrantCount": count, "waitPosition": -1, "waiting": false})
}

#[tokio::test(flavor = "multi_thread")]
async fn lock_holder_has_priority_and_waiter_is_notified() {
    let node = TestServer::start(&[]).await;
    let (mut one, mut other) = (node.client().await, node.client().await);
    let (a, b) = (Some("uuid:1"), Some("uuid:2"));
    let reentrant = |what, owner, wait| lock_request(what, "REENTRANT", owner, (-1, wait));
    wait_until("there can be locks", async || {
        one.send_request(&reentrant("RELEASE", a, 0)).await.body["resultCode"] == 200
    })
    .await;
    assert_eq!(
        lock_result(&mut one, &reentrant("ACQUIRE", a, 300_000)).await,
        lock_acquired_result(1)
    );
    let waits = json!({"success": false, "reentrantCount": 0, "waitPosition": 0, "waiting": true});
    assert_eq!(
        lock_result(&mut other, &reentrant("ACQUIRE", b, 300_000)).await,
        waits
    );
    assert_eq!(
        lock_result(&mut one, &reentrant("ACQUIRE", a, 300_000)).await,
        lock_acquired_result(2)
    );
    let renewed = one.send_request(&reentrant("RENEW", a, 0)).await;
    assert_eq!(
        renewed.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "result": true})
    );
    assert_eq!(
        lock_result(&mut one, &reentrant("RELEASE", a, 0)).await,
        lock_acquired_result(1)
    );
    assert_eq!(
        lock_result(&mut one, &reentrant("RELEASE", a, 0)).await,
        lock_acquired_result(0)
    );

    let push = other.expect_push().await;
    assert_eq!(push.type_name(), "LockNotificationRequest");
    let mut reported = client::json(&push);
    drop(reported["requestId"].take());
    assert_eq!(
        reported,
        json!({"requestId": null, "module": "lock", "headers": {}, "lockKey": "k1", "lockType": "REENTRANT",
            "owner": "uuid:2", "notificationType": "AVAILABLE"})
    );
    assert_eq!(
        lock_result(&mut other, &reentrant("ACQUIRE", b, 300_000)).await,
        lock_acquired_result(1)
    );
    let rejected = lock_result(&mut one, &reentrant("ACQUIRE", a, -1)).await;
    assert_eq!(
        (&rejected["success"], &rejected["waiting"]),
        (&json!(false), &json!(false))
    );
    let wrong = one
        .send_request(&lock_request("EXPIRE", "REENTRANT", a, (1, 1)))
        .await
        .body;
    assert_eq!(
        (&wrong["resultCode"], &wrong["errorCode"], &wrong["result"]),
        (&json!(500), &json!(0), &json!(false))
    );
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_connection_ends_its_waits_but_not_its_locks() {
    let node = TestServer::start_ready(&[]).await;
    let mut stays = node.client().await;
    let mut goes = node.client().await;
    let kinds = ["NACOS_LOCK", "REENTRANT", "NON_REENTRANT"];
    let acquire = |kind| lock_request("ACQUIRE", kind, None, (1_800_000, -1));
    for kind in kinds {
        assert_eq!(
            lock_result(&mut goes, &acquire(kind)).await,
            lock_acquired_result(1)
        );
    }
    let wait_for_other_lock = |owner| {
        let mut request = lock_request("ACQUIRE", "REENTRANT", Some(owner), (1_800_000, 1_800_000));
        request.instance.key = "k2".into();
        request
    };
    let held = lock_result(&mut stays, &wait_for_other_lock("holder")).await;
    assert_eq!(held, lock_acquired_result(1));
    let first = lock_result(&mut goes, &wait_for_other_lock("first")).await;
    assert_eq!(first["waitPosition"], 0);

    drop(goes);
    wait_until("the closed connection has left the queue", async || {
        lock_result(&mut stays, &wait_for_other_lock("second")).await["waitPosition"] == 0
    })
    .await;
    for kind in kinds {
        assert_eq!(
            lock_result(&mut stays, &acquire(kind)).await["success"],
            false,
            "{kind}"
        );
    }

    let mut reconnected = node.client().await;
    let release = lock_request("RELEASE", "NACOS_LOCK", None, (0, -1));
    assert_eq!(lock_result(&mut reconnected, &release).await["success"], true);
    assert_eq!(
        lock_result(&mut stays, &acquire("NACOS_LOCK")).await,
        lock_acquired_result(1)
    );
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn locks_are_released_on_lease_expiry() {
    let node = TestServer::start_ready(&[]).await;
    let mut holder = node.client().await;
    let plain = |what, lease| lock_request(what, "NACOS_LOCK", None, (lease, -1));
    let mut other_lock = plain("ACQUIRE", -1);
    other_lock.instance.key = "k2".into();
    for request in [&other_lock, &plain("ACQUIRE", 700)] {
        assert_eq!(lock_result(&mut holder, request).await, lock_acquired_result(1));
    }
    let mut next = node.client().await;
    wait_until("the lease ends", async || {
        lock_result(&mut next, &plain("ACQUIRE", -1)).await["success"] != false
    })
    .await;
    assert_eq!(
        lock_result(&mut next, &other_lock).await["success"],
        false,
        "the short lease ends before the default lease that began earlier"
    );
    node.close().await;
}

/// A holder that reconnects cannot be told from one that has crashed, and may still be working.
#[tokio::test(flavor = "multi_thread")]
async fn lock_outlasts_a_node_restart_until_its_lease_ends() {
    let dir = std::sync::Arc::new(tempfile::tempdir().expect("a directory"));
    let node = TestServer::start_in_directory(std::sync::Arc::clone(&dir), &[]).await;
    node.wait_until_ready().await;
    let long_lease = lock_request("ACQUIRE", "NACOS_LOCK", None, (1_800_000, -1));
    let mut short_lease = lock_request("ACQUIRE", "NACOS_LOCK", None, (1_000, -1));
    short_lease.instance.key = "k2".into();
    let mut holder = node.client().await;
    for request in [&long_lease, &short_lease] {
        assert_eq!(lock_result(&mut holder, request).await, lock_acquired_result(1));
    }
    node.close().await;
    drop(holder);

    let node = TestServer::start_in_directory(dir, &[]).await;
    node.wait_until_ready().await;
    let mut next = node.client().await;
    wait_until("the short lease ends", async || {
        lock_result(&mut next, &short_lease).await["success"] == true
    })
    .await;
    assert_eq!(lock_result(&mut next, &long_lease).await["success"], false);
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn renewal_outlasts_a_short_quorum_loss() {
    let mut cluster = Cluster::start_with_voters(2, small_log_tuning()).await;
    let mut holder = cluster.node(1).client().await;
    let request = |operation| lock_request(operation, "REENTRANT", Some("uuid:1"), (300_000, 0));
    wait_until("the lock is acquired", async || {
        holder.send_request(&request("ACQUIRE")).await.body["result"] == true
    })
    .await;
    let stopped = cluster.take_node(2).stop_keeping_data().await;
    let mut other = cluster.node(1).client().await;
    let restart = async {
        // The outage lasts until requests that are not retried have failed.
        for _ in 0..2 {
            assert_eq!(
                other.send_request(&request("CANCEL_WAIT")).await.body["resultCode"],
                500
            );
        }
        stopped.try_start().await.expect("it starts again")
    };
    let renewal = request("RENEW");
    let (renewed, restarted) = tokio::join!(holder.send_request(&renewal), restart);
    assert_eq!(renewed.body["result"], true, "{}", renewed.body);
    cluster.add(restarted);
    cluster.stop().await;
}
