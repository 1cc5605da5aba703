//! Connections that listen to configs, with a scripted state and a scripted client, in virtual time.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;

use raft::Index;
use tokio::sync::oneshot;

use super::*;
use crate::config::RawConfigName;
use crate::config::listen::tests::{ScriptedNode, key, md5};
use domain::config::{ConfigVersionMd5s, GrayVersions};
use domain::model::Md5;
use domain::state::Event;

mod permissions;
mod renotify;
mod rust_sdk;

fn near_deadline() -> Instant {
    clock::now() + LISTEN_TIMEOUT
}

fn open_test_watch(node: &ScriptedNode, ip: &str) -> ConfigWatch {
    let who = ListenerInfo {
        ip,
        agent: "Nacos-Java-Client:v3.0.3",
        ..ListenerInfo::default()
    };
    ConfigWatch::new(&node.push, &who, node.current_read_point())
}

fn listened_config(name: &str, content: &str) -> ListenedConfig {
    let seen = match content {
        "" => ClientConfigVersion::Absent,
        content => ClientConfigVersion::Md5(md5(content)),
    };
    ListenedConfig {
        key: key(name),
        seen,
        spelling: ClientNamespaceSpelling::Absent,
    }
}

async fn send_listen_request(
    node: &ScriptedNode,
    watch: &ConfigWatch,
    has: &[(&str, &str)],
) -> Result<Vec<String>> {
    let entries = has.iter().map(|(name, content)| listened_config(name, content));
    let changed = listen(node, watch, entries.collect(), near_deadline()).await?;
    Ok(changed
        .iter()
        .map(|entry| entry.key.data_id().to_owned())
        .collect())
}

fn ok_with_data_ids(names: &[&str]) -> Result<Vec<String>> {
    Ok(names.iter().map(|name| (*name).to_owned()).collect())
}

#[tokio::test(start_paused = true)]
async fn listening_locks_the_listeners_once_per_batch() {
    let node = ScriptedNode::new(&[]);
    let watch = open_test_watch(&node, "1");
    let names = Vec::from_iter((0..4 * KEYS_PER_YIELD).map(|number| number.to_string()));
    let has = Vec::from_iter(names.iter().map(|name| (name.as_str(), "")));
    for round in ["new", "known"] {
        let before = node.push.lock_acquisitions();
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&[])
        );
        assert_eq!(node.push.lock_acquisitions() - before, 4, "{round}");
    }
}

/// A client that records what it receives and acknowledges as the test directs.
#[derive(Default)]
struct FakeClient {
    /// Received notifications: seconds since the start, Data ID, and namespace ID as sent.
    notified: Mutex<Vec<(u64, String, String)>>,
    /// Acknowledgements that were not sent yet.
    held: Mutex<Vec<(ConfigKey, oneshot::Sender<bool>)>>,
    /// Data IDs that the client never acknowledges. Their pushes fail after three seconds, as on a real connection.
    never_acked: Vec<&'static str>,
    /// If true, acknowledgements are held back until the test releases them.
    slow: bool,
    outstanding_max: AtomicUsize,
    counts: metrics::PushOutcomeCounters,
}

impl FakeClient {
    fn notified_data_ids(&self) -> Vec<String> {
        let notified = std::mem::take(&mut *self.notified.lock());
        notified.into_iter().map(|(_, name, _)| name).collect()
    }

    fn release_acks(&self) {
        let held = std::mem::take(&mut *self.held.lock());
        held.into_iter()
            .for_each(|(_, ack)| ack.send(true).expect("it waits"));
    }
}

impl ConfigPusher for FakeClient {
    fn may_notify(&self, key: &ConfigKey) -> bool {
        !key.data_id().starts_with("secret")
    }

    fn send_notification(&self, notice: ConfigNotification<'_>) -> impl Future<Output = bool> + Send + use<> {
        let at = TEST_START_TIME.with(|start| {
            clock::now()
                .saturating_duration_since(start.get().unwrap())
                .as_secs()
        });
        let name = notice.key.data_id();
        self.notified
            .lock()
            .push((at, name.to_owned(), notice.namespace.to_owned()));
        let mut held = self.held.lock();
        assert!(held.iter().all(|(key, _)| key != notice.key), "two outstanding");
        let (ack, acked) = oneshot::channel();
        let deaf = self.never_acked.contains(&name);
        if deaf {
            drop(ack);
        } else if self.slow {
            held.push((notice.key.clone(), ack));
            self.outstanding_max.fetch_max(held.len(), Relaxed);
        } else {
            ack.send(true).expect("it waits");
        }
        async move {
            if deaf {
                tokio::time::sleep(Duration::from_secs(3)).await;
            }
            acked.await.unwrap_or(false)
        }
    }
}

thread_local! {
    static TEST_START_TIME: std::cell::Cell<Option<Instant>> = const { std::cell::Cell::new(None) };
}

/// Runs `script` together with the config push task and the client's notification task.
async fn run_with_pusher<R>(
    node: &Arc<ScriptedNode>,
    watch: &ConfigWatch,
    client: &FakeClient,
    script: impl Future<Output = R>,
) -> R {
    TEST_START_TIME.with(|start| start.set(Some(clock::now())));
    tokio::select! {
        biased;
        done = script => done,
        () = Arc::clone(&node.push).run() => unreachable!("the pusher does not end"),
        unresponsive = deliver_notifications(&**node, watch, client, &node.push.metrics, &client.counts) => panic!("{unresponsive}"),
    }
}

async fn wait_for_notification_delay() {
    tokio::time::sleep(POST_RESPONSE_DELAY + Duration::from_millis(10)).await;
}

#[tokio::test(start_paused = true)]
async fn listen_returns_changes_in_order_and_later_changes_notify() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1"), ("c", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        let has = [("c", "0"), ("a", "1"), ("gone", "1"), ("b", "0"), ("never", "")];
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&["c", "gone", "b"])
        );
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), [""; 0]);
        node.publish("a", "2");
        node.publish("other", "2");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["a"]);
        node.publish("never", "1");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["never"]);
    })
    .await;
}

/// If the MD5 were compared before the watch is registered, a change in between would be lost.
#[tokio::test(start_paused = true)]
async fn change_right_after_comparison_notifies() {
    let node = ScriptedNode::new(&[("a", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    *node.after_next_read.lock() = Some(("a", "2"));
    run_with_pusher(&node, &watch, &client, async {
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "1")]).await,
            ok_with_data_ids(&[])
        );
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["a"]);
    })
    .await;
}

/// The Go and Python SDKs send their next listen request several seconds after a notification. Here the client has
/// version 2, but last reported version 1.
#[tokio::test(start_paused = true)]
async fn revert_to_last_reported_content_notifies() {
    let node = ScriptedNode::new(&[("a", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "1")]).await,
            ok_with_data_ids(&[])
        );
        for content in ["2", "1", "2"] {
            node.publish("a", content);
            wait_for_notification_delay().await;
            assert_eq!(client.notified_data_ids(), ["a"], "{content}");
        }
        node.publish("a", "1");
        node.publish("a", "2");
        wait_for_notification_delay().await;
        assert_eq!(
            client.notified_data_ids(),
            ["a"],
            "there and back at once: it may have read in between"
        );
    })
    .await;
}

/// The client has version 3 from another node; this node lags behind and has version 1. It must not notify the client
/// before it has caught up, or the client would read an older version.
#[tokio::test(start_paused = true)]
async fn lagging_node_does_not_notify_until_caught_up() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    node.leader.send_replace(false);
    *node.lag.lock() = vec![("a", "2"), ("a", "3")];
    run_with_pusher(&node, &watch, &client, async {
        // The client happens to have the same content as this node. Even so, the next version applied here may be older
        // than the client's.
        assert_eq!(
            send_listen_request(&node, &watch, &[("b", "1")]).await,
            ok_with_data_ids(&[])
        );
        let late = send_listen_request(&node, &watch, &[("a", "3")]).await;
        assert!(matches!(late, Err(Error::Unavailable(_))), "{late:?}");
        node.publish("a", "2");
        node.publish("b", "2");
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert_eq!(client.notified_data_ids(), [""; 0], "no leader, nothing told");
        node.leader.send_replace(true);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(node.current_md5("a"), Some(md5("3")));
        let mut notified = client.notified_data_ids();
        notified.sort_unstable();
        notified.dedup();
        assert_eq!(notified, ["a", "b"]);
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "3")]).await,
            ok_with_data_ids(&[])
        );
        let rounds = *node.rounds.lock();
        node.publish("a", "4");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["a"]);
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "3")]).await,
            ok_with_data_ids(&["a"])
        );
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "4")]).await,
            ok_with_data_ids(&[])
        );
        node.publish("a", "5");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["a"]);
        assert_eq!(
            *node.rounds.lock(),
            rounds,
            "what this node told itself needs no proof"
        );
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "6")]).await,
            ok_with_data_ids(&["a"])
        );
        assert_eq!(
            *node.rounds.lock(),
            rounds + 1,
            "what it could not have told does"
        );
    })
    .await;
}

/// The Go SDK loses notifications that arrive while it waits for the response to a listen request.
#[tokio::test(start_paused = true)]
async fn notifications_wait_for_listen_response() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "1")]).await,
            ok_with_data_ids(&[])
        );
        node.publish("a", "2");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["a"]);
        node.leader.send_replace(false);
        let listening = async {
            assert_eq!(
                send_listen_request(&node, &watch, &[("b", "0")]).await,
                ok_with_data_ids(&["b"]),
                "what came meanwhile is in the answer"
            );
            assert_eq!(client.notified_data_ids(), [""; 0], "nothing before the answer");
        };
        tokio::join!(listening, async {
            wait_for_notification_delay().await;
            node.publish("b", "2");
            tokio::time::sleep(Duration::from_secs(1)).await;
            node.leader.send_replace(true);
        });
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(client.notified_data_ids(), ["b"]);
    })
    .await;
}

/// The Python SDK reads the content after the response and considers it the latest, even if a notification arrives in
/// the meantime.
#[tokio::test(start_paused = true)]
async fn notification_right_after_listen_response_is_delayed() {
    let node = ScriptedNode::new(&[("a", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "0")]).await,
            ok_with_data_ids(&["a"])
        );
        node.publish("a", "2");
        tokio::time::sleep(POST_RESPONSE_DELAY - Duration::from_millis(2)).await;
        assert_eq!(client.notified_data_ids(), [""; 0]);
        tokio::time::sleep(Duration::from_millis(4)).await;
        assert_eq!(client.notified_data_ids(), ["a"]);
        node.publish("a", "3");
        client.release_acks();
        tokio::time::sleep(Duration::from_millis(2)).await;
        assert_eq!(
            client.notified_data_ids(),
            ["a"],
            "without a listen nothing waits"
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn burst_is_coalesced_and_last_change_notifies() {
    let node = ScriptedNode::new(&[("a", "0"), ("b", "0")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient {
        slow: true,
        ..FakeClient::default()
    };
    run_with_pusher(&node, &watch, &client, async {
        let has = [("a", "0"), ("b", "0")];
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&[])
        );
        for content in 1..=1_000 {
            node.publish("a", &content.to_string());
            node.publish("b", &content.to_string());
            if content % 100 == 0 {
                wait_for_notification_delay().await;
            }
        }
        assert_eq!(client.notified_data_ids(), ["a", "b"], "one outstanding for each");
        client.release_acks();
        wait_for_notification_delay().await;
        let mut notified = client.notified_data_ids();
        notified.sort_unstable();
        assert_eq!(notified, ["a", "b"], "the last change");
        client.release_acks();
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), [""; 0]);
        assert_eq!(client.outstanding_max.load(Relaxed), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unacknowledged_notification_does_not_block_other_configs() {
    let node = ScriptedNode::new(&[("deaf", "0"), ("b", "0")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient {
        never_acked: vec!["deaf"],
        ..FakeClient::default()
    };
    run_with_pusher(&node, &watch, &client, async {
        let has = [("deaf", "0"), ("b", "0")];
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&[])
        );
        node.publish("deaf", "1");
        for content in ["1", "2", "3"] {
            node.publish("b", content);
            wait_for_notification_delay().await;
        }
        assert_eq!(
            send_listen_request(&node, &watch, &[("b", "3")]).await,
            ok_with_data_ids(&[])
        );
        tokio::time::sleep(Duration::from_secs(40)).await;
        let mut notified: BTreeMap<String, Vec<u64>> = BTreeMap::new();
        for (at, name, _) in client.notified.lock().drain(..) {
            notified.entry(name).or_default().push(at);
        }
        assert_eq!(notified["b"], [0, 0, 0]);
        assert_eq!(
            notified["deaf"],
            [0, 5, 12, 21, 32],
            "3 s for the answer, then 2, 4, 6, 8 s"
        );
        watch.unlisten([key("deaf")].iter());
        tokio::time::sleep(Duration::from_secs(100)).await;
        assert_eq!(
            client.notified_data_ids(),
            [""; 0],
            "nobody repeats what nobody listens to"
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unresponsive_client_is_dropped_after_fifty_retries() {
    let node = ScriptedNode::new(&[("deaf", "0")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient {
        never_acked: vec!["deaf"],
        ..FakeClient::default()
    };
    TEST_START_TIME.with(|start| start.set(Some(clock::now())));
    assert_eq!(
        send_listen_request(&node, &watch, &[("deaf", "0")]).await,
        ok_with_data_ids(&[])
    );
    node.publish("deaf", "1");
    tokio::select! {
        ClientUnresponsive = deliver_notifications(&*node, &watch, &client, &node.push.metrics, &client.counts) => {}
        () = Arc::clone(&node.push).run() => unreachable!("the pusher does not end"),
    }
    let notified = client.notified.lock();
    assert_eq!(notified.len(), 51);
    // 50 timeouts of 3 s, and pauses of 2 + 4 + … + 100 s.
    assert_eq!(notified.last().map(|(at, _, _)| *at), Some(150 + 2_550));
    let retried = &client.counts.retried;
    let given_up = &client.counts.abandoned;
    assert_eq!((retried.load(Relaxed), given_up.load(Relaxed)), (50, 1));
}

#[tokio::test(start_paused = true)]
async fn notifications_echo_client_namespace_id() {
    let node = ScriptedNode::new(&[("a", "1")]);
    let spellings = [None, Some(""), Some("public"), Some("PUBLIC"), Some("null")];
    for spelling in spellings {
        let watch = open_test_watch(&node, "ip");
        let client = FakeClient::default();
        run_with_pusher(&node, &watch, &client, async {
            let name = RawConfigName {
                namespace: spelling,
                group: Some("g"),
                data_id: Some("a"),
            };
            let entry = || ListenedConfig::new(&name, ClientConfigVersion::Other).expect("a name");
            let changed = listen(&*node, &watch, vec![entry()], near_deadline())
                .await
                .unwrap();
            assert_eq!(changed, [entry()], "all of them are the default namespace");
            assert_eq!(changed[0].namespace(), spelling);
            node.publish("a", "2");
            wait_for_notification_delay().await;
            node.publish("a", "1");
            wait_for_notification_delay().await;
            let notified = client.notified.lock();
            let spelling = spelling.unwrap_or_default().to_owned();
            assert_eq!(notified[0], (0, "a".to_owned(), spelling));
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn watches_end_on_unlisten_and_disconnect() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        let has = [("a", "1"), ("b", "1")];
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&[])
        );
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&[]),
            "again"
        );
        assert_eq!((node.push.watch_counts(), watch.len()), ((1, 2, 2), 2));
        watch.unlisten([key("a"), key("x")].iter());
        assert_eq!((node.push.watch_counts(), watch.len()), ((1, 1, 1), 1));
        node.publish("a", "2");
        node.publish("b", "2");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["b"]);
        assert_eq!(
            send_listen_request(&node, &watch, &[("a", "1")]).await,
            ok_with_data_ids(&["a"]),
            "it may come back"
        );
        assert!(!watch.is_empty());
    })
    .await;
    drop(watch);
    assert_eq!(node.push.watch_counts(), (0, 0, 0));
}

#[tokio::test(start_paused = true)]
async fn snapshot_install_notifies_possibly_stale_configs() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1"), ("c", "1")]);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        let has = [("a", "1"), ("b", "1"), ("c", "1")];
        assert_eq!(
            send_listen_request(&node, &watch, &has).await,
            ok_with_data_ids(&[])
        );
        node.publish("c", "2");
        wait_for_notification_delay().await;
        assert_eq!(client.notified_data_ids(), ["c"]);
        node.state.lock().insert(key("b"), md5("2"));
        // Config `c` returns to the version that the client reported. The client is notified anyway, because it may
        // have read another version after the previous notification.
        node.state.lock().insert(key("c"), md5("1"));
        node.push.on_change(vec![Event::Reloaded { index: Index(7) }]);
        wait_for_notification_delay().await;
        let mut notified = client.notified_data_ids();
        notified.sort_unstable();
        assert_eq!(notified, ["b", "c"]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn ten_thousand_keys_in_one_request() {
    let all: Vec<String> = (0..10_000).map(|n| format!("d{n}")).collect();
    let configs: Vec<(&str, &str)> = all.iter().map(|name| (name.as_str(), "1")).collect();
    let node = ScriptedNode::new(&configs);
    let watch = open_test_watch(&node, "ip");
    let client = FakeClient::default();
    run_with_pusher(&node, &watch, &client, async {
        assert_eq!(
            send_listen_request(&node, &watch, &configs).await,
            ok_with_data_ids(&[])
        );
        assert_eq!(node.push.watch_counts(), (1, 10_000, 10_000));
        let old: Vec<_> = configs.iter().map(|(name, _)| (*name, "0")).collect();
        let changed = send_listen_request(&node, &watch, &old).await.expect("a leader");
        assert_eq!(changed, all);
        for (name, _) in &configs {
            node.publish(name, "2");
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
        let mut notified = client.notified_data_ids();
        notified.sort_unstable();
        notified.dedup();
        assert_eq!(notified.len(), 10_000);
    })
    .await;
    drop(watch);
    assert_eq!(node.push.watch_counts(), (0, 0, 0));
}

#[tokio::test(start_paused = true)]
async fn listen_above_watch_limit_is_rejected() {
    let node = ScriptedNode::new(&[]);
    node.capacity.charge_watch_bytes(node.capacity.watch_bytes_left());
    let watch = open_test_watch(&node, "ip");
    let rejected = send_listen_request(&node, &watch, &[("a", "")]).await;
    assert!(matches!(rejected, Err(Error::Overloaded(_))), "{rejected:?}");
}

#[tokio::test(start_paused = true)]
async fn connection_can_switch_configs_indefinitely() {
    let node = ScriptedNode::new(&[]);
    let watch = open_test_watch(&node, "ip");
    let all: Vec<_> = (0..WATCHED_CONFIGS_MAX)
        .map(|n| listened_config(&n.to_string(), ""))
        .collect();
    let keys: Vec<_> = all.iter().map(|entry| entry.key.clone()).collect();
    assert_eq!(listen(&*node, &watch, all, near_deadline()).await, Ok(vec![]));
    let one_more = send_listen_request(&node, &watch, &[("more", "")]).await;
    assert!(matches!(one_more, Err(Error::Overloaded(_))), "{one_more:?}");
    watch.unlisten(keys.iter());
    assert_eq!(
        send_listen_request(&node, &watch, &[("more", "")]).await,
        ok_with_data_ids(&[])
    );
}

/// A client that behaves like an SDK (after a notification it sends its MD5, and reads the config if that differs)
/// always converges to the latest content and never reads an older one after a newer one. This applies to any order of
/// publishes, listen requests, lost acknowledgements and reads.
#[tokio::test(start_paused = true)]
async fn client_converges_monotonically_under_any_timing() {
    for seed in 0..100_u64 {
        let mut random = seed;
        let mut next = move |below: u64| {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % below
        };
        let node = ScriptedNode::new(&[("a", "0")]);
        let watch = open_test_watch(&node, "ip");
        let client = FakeClient {
            slow: true,
            ..FakeClient::default()
        };
        let lifetime = Duration::from_secs(20);
        let publish_pause = next(5) + 1;
        let listen_pause = next(7) + 1;
        let publishes = async {
            for version in 1..=20 {
                tokio::time::sleep(Duration::from_millis(publish_pause)).await;
                node.publish("a", &version.to_string());
            }
        };
        let reads = async {
            let versions: Vec<Md5> = (0..=20).map(|version| md5(&version.to_string())).collect();
            let mut has = 0;
            assert_eq!(
                send_listen_request(&node, &watch, &[("a", "0")]).await.map(drop),
                Ok(()),
                "seed {seed}"
            );
            let ends = clock::now() + lifetime;
            while clock::now() < ends {
                tokio::time::sleep(Duration::from_millis(listen_pause)).await;
                if client.notified_data_ids().is_empty() {
                    continue;
                }
                client.release_acks();
                let changed = send_listen_request(&node, &watch, &[("a", &has.to_string())]).await;
                if changed != ok_with_data_ids(&[]) {
                    let reads = node.current_md5("a");
                    let read = versions.iter().position(|version| Some(*version) == reads);
                    let read = read.expect("a version");
                    assert!(read >= has, "seed {seed}: back from {has} to {read}");
                    has = read;
                }
            }
            assert_eq!(has, 20, "seed {seed}");
        };
        run_with_pusher(&node, &watch, &client, async { tokio::join!(publishes, reads) }).await;
    }
}

/// A beta version is published for one of many clients. Only the one that sees it is notified.
#[tokio::test(start_paused = true)]
async fn gray_version_notifies_only_matching_clients() {
    use domain::config::change::{ConfigAndHistoryIds, VersionsAfterChange, VersionsBeforeChange, publish};
    use domain::config::{Authorship, ConfigId, HistoryId, Publish, VersionSelector};
    let gray_publish = Publish {
        version: VersionSelector::beta("10.0.0.1"),
        ..Publish::new(key("a"), "beta", Authorship::default())
    };
    let before = VersionsBeforeChange {
        stable: None,
        grays: &GrayVersions::default(),
        stores_all_attributes: true,
        allows_long_gray_names: true,
        secrets: &domain::secret::Secrets::default(),
    };
    let numbers = ConfigAndHistoryIds {
        config: ConfigId(1),
        history: HistoryId(1),
    };
    let Ok(VersionsAfterChange::Gray(_, grays)) =
        publish(before, &gray_publish, numbers).map(|edit| edit.after)
    else {
        panic!("no variant");
    };
    let versions = |stable: &str, grays: &GrayVersions| ConfigVersionMd5s {
        stable: Some(md5(stable)),
        grays: grays.clone(),
    };
    let none = GrayVersions::default();
    let cases = [
        (versions("1", &none), versions("1", &grays), [true, false]),
        (versions("1", &grays), versions("2", &grays), [false, true]),
        (versions("1", &none), versions("2", &none), [true, true]),
        (versions("beta", &grays), versions("beta", &none), [false, false]),
    ];
    for (before, after, expected) in cases {
        let node = ScriptedNode::new(&[("a", "1")]);
        for (ip, expected) in ["10.0.0.1", "10.0.0.2"].iter().zip(expected) {
            let watch = open_test_watch(&node, ip);
            let client = FakeClient::default();
            run_with_pusher(&node, &watch, &client, async {
                assert_eq!(
                    send_listen_request(&node, &watch, &[("a", "1")]).await,
                    ok_with_data_ids(&[])
                );
                node.push.on_change(vec![Event::ConfigChanged {
                    key: key("a"),
                    index: Index(1),
                    before: before.clone(),
                    after: after.clone(),
                }]);
                wait_for_notification_delay().await;
                assert_eq!(
                    client.notified_data_ids().len(),
                    usize::from(expected),
                    "{ip}: {before:?}"
                );
            })
            .await;
        }
    }
}
