//! Long polls with a scripted state in virtual time: the order of registering, comparing and ReadIndex, and every way
//! in which a poll can end.

use std::collections::HashMap;

use raft::Index;
use tokio::sync::watch;

use super::*;
use domain::config::{ConfigVersionMd5s, GrayVersions};
use domain::model::{Md5, NamespaceId};
use domain::state::Event;
use engine::capacity::Capacity;
use parking_lot::Mutex;

pub(crate) fn key(name: &str) -> ConfigKey {
    ConfigKey::new(&NamespaceId::default(), "g", name)
}

pub(crate) fn md5(content: &str) -> Md5 {
    Md5::of(content.as_bytes())
}

/// A node whose state and ReadIndex rounds are controlled by the test.
pub(crate) struct ScriptedNode {
    pub(crate) state: Mutex<HashMap<ConfigKey, Md5>>,
    pub(crate) push: Arc<ConfigPush>,
    pub(crate) capacity: Arc<Capacity>,
    pub(crate) read_index: crate::base::read_index::ReadIndexBatcher,
    /// True while there is a responsive leader.
    pub(crate) leader: watch::Sender<bool>,
    /// Changes that the lagging node applies during the next ReadIndex round.
    pub(crate) lag: Mutex<Vec<(&'static str, &'static str)>>,
    /// A change that is applied immediately after the next read of the state.
    pub(crate) after_next_read: Mutex<Option<(&'static str, &'static str)>>,
    pub(crate) rounds: Mutex<usize>,
}

impl ScriptedNode {
    pub(crate) fn new(configs: &[(&str, &str)]) -> Arc<ScriptedNode> {
        let state = configs.iter().map(|(name, content)| (key(name), md5(content)));
        let capacity = Arc::new(Capacity::default());
        Arc::new(ScriptedNode {
            state: Mutex::new(state.collect()),
            push: ConfigPush::new(Arc::clone(&capacity)),
            capacity,
            read_index: Default::default(),
            leader: watch::Sender::new(true),
            lag: Mutex::default(),
            after_next_read: Mutex::default(),
            rounds: Mutex::default(),
        })
    }

    /// Applies a publish: makes it visible to readers first, and then notifies waiting clients.
    pub(crate) fn publish(&self, name: &str, content: &str) {
        let versions = |stable| ConfigVersionMd5s {
            stable,
            grays: GrayVersions::default(),
        };
        let before = self.state.lock().insert(key(name), md5(content));
        self.push.on_change(vec![Event::ConfigChanged {
            key: key(name),
            index: Index(1),
            before: versions(before),
            after: versions(Some(md5(content))),
        }]);
    }

    /// MD5 of a config's current content on this node.
    pub(crate) fn current_md5(&self, name: &str) -> Option<Md5> {
        self.state.lock().get(&key(name)).copied()
    }

    /// Long-polls for thirty seconds while the push task is running, as in the server.
    async fn poll(self: &Arc<Self>, listened: &[(&str, &str)]) -> Result<Vec<String>> {
        self.poll_until_shutdown(listened, &Shutdown::new()).await
    }

    async fn poll_until_shutdown(
        self: &Arc<Self>,
        listened: &[(&str, &str)],
        stop: &Shutdown,
    ) -> Result<Vec<String>> {
        self.poll_with_permissions(listened, stop, &|_| true).await
    }

    async fn poll_with_permissions(
        self: &Arc<Self>,
        listened: &[(&str, &str)],
        stop: &Shutdown,
        may_read: ReadPermissionCheck<'_>,
    ) -> Result<Vec<String>> {
        let deadline = clock::now() + Duration::from_secs(30);
        let mut listen = listen_request(listened);
        let poll = wait_for_changes(&**self, &self.push, stop, &mut listen, deadline, may_read);
        let changed = tokio::select! {
            changed = poll => changed?,
            () = Arc::clone(&self.push).run() => unreachable!("the pusher does not end"),
        };
        Ok(changed
            .iter()
            .map(|entry| entry.key.data_id().to_owned())
            .collect())
    }
}

impl ConfigStateSource for ScriptedNode {
    fn md5(&self, key: &ConfigKey, _client: &Client<'_>, _reader: Option<&dyn SecretReader>) -> ServedMd5 {
        let seen = self.state.lock().get(key).copied();
        if let Some((name, content)) = self.after_next_read.lock().take() {
            self.publish(name, content);
        }
        ServedMd5::Stored(seen)
    }

    fn current_read_point(&self) -> ReadPoint {
        self.read_index.read_point()
    }

    async fn wait_until_caught_up(
        &self,
        since: ReadPoint,
        deadline: Instant,
    ) -> std::result::Result<(), ReadError> {
        let round = |ends| async move {
            let mut leader = self.leader.subscribe();
            let responses = tokio::time::timeout_at(ends, leader.wait_for(|leader| *leader));
            responses
                .await
                .map_err(|_| ReadError::NoLeader)?
                .expect("the sender lives");
            *self.rounds.lock() += 1;
            let lag = std::mem::take(&mut *self.lag.lock());
            for (name, content) in lag {
                self.publish(name, content);
            }
            Ok(())
        };
        self.read_index.wait_for_read_index(since, deadline, round).await
    }
}

/// Builds a listen request from pairs of Data ID and content; empty content means that the client has no version.
fn listen_request(listened: &[(&str, &str)]) -> ListenRequest {
    let entries = listened.iter().map(|(name, content)| ListenedConfig {
        key: key(name),
        seen: if content.is_empty() {
            ClientConfigVersion::Absent
        } else {
            ClientConfigVersion::Md5(md5(content))
        },
        spelling: ClientNamespaceSpelling::Absent,
    });
    ListenRequest {
        entries: entries.collect(),
        ..ListenRequest::default()
    }
}

fn ok_with_data_ids(names: &[&str]) -> Result<Vec<String>> {
    Ok(names.iter().map(|name| (*name).to_owned()).collect())
}

#[tokio::test(start_paused = true)]
async fn changes_are_reported_immediately_in_request_order() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1"), ("c", "1")]);
    let started = clock::now();
    let changed = node.poll(&[("c", "0"), ("a", "1"), ("gone", "1"), ("b", "0"), ("never", "")]);
    assert_eq!(changed.await, ok_with_data_ids(&["c", "gone", "b"]));
    assert_eq!(started.elapsed(), Duration::ZERO);
    assert_eq!(node.push.watch_counts(), (0, 0, 0), "nobody is left behind");
}

#[tokio::test(start_paused = true)]
async fn poll_without_change_returns_empty_at_deadline() {
    let node = ScriptedNode::new(&[("a", "1")]);
    let started = clock::now();
    assert_eq!(node.poll(&[("a", "1"), ("b", "")]).await, ok_with_data_ids(&[]));
    assert_eq!(started.elapsed(), Duration::from_secs(30));
    assert_eq!(*node.rounds.lock(), 0, "no read round is needed");
}

#[tokio::test(start_paused = true)]
async fn only_changed_config_is_reported() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1")]);
    let client = [("a", "1"), ("b", "1")];
    let (changed, ()) = tokio::join!(node.poll(&client), async {
        tokio::time::sleep(Duration::from_secs(3)).await;
        node.publish("other", "1");
        node.publish("b", "2");
    });
    assert_eq!(changed, ok_with_data_ids(&["b"]));
}

/// If the configs were compared before the client is registered, this race would lose the update: the change comes
/// between the two steps, and the client waits although it has an old config.
#[tokio::test(start_paused = true)]
async fn change_right_after_comparison_is_not_lost() {
    let node = ScriptedNode::new(&[("a", "1")]);
    *node.after_next_read.lock() = Some(("a", "2"));
    let started = clock::now();
    assert_eq!(node.poll(&[("a", "1")]).await, ok_with_data_ids(&["a"]));
    assert_eq!(started.elapsed(), Duration::ZERO);
}

/// The client has version 3; this node has version 1 and applies 2 and 3 only later. The client must not be prompted to
/// read version 2.
#[tokio::test(start_paused = true)]
async fn lagging_node_does_not_report_older_version() {
    let node = ScriptedNode::new(&[("a", "1")]);
    *node.lag.lock() = vec![("a", "2"), ("a", "3")];
    let (changed, ()) = tokio::join!(node.poll(&[("a", "3")]), async {
        tokio::time::sleep(Duration::from_secs(5)).await;
        node.publish("a", "4");
    });
    assert_eq!(changed, ok_with_data_ids(&["a"]), "only the fourth is news");
    assert_eq!(
        *node.rounds.lock(),
        1,
        "what is applied after the round needs no other"
    );
}

/// The MD5s are equal although the client is ahead: the content changed from 1 to 2 and back to 1. The client has the
/// last of these versions and this node the first, so the next version that this node applies is older than the
/// client's.
#[tokio::test(start_paused = true)]
async fn change_on_lagging_node_also_requires_read_index() {
    let node = ScriptedNode::new(&[("a", "1")]);
    *node.lag.lock() = vec![("a", "1")];
    let (changed, ()) = tokio::join!(node.poll(&[("a", "1")]), async {
        tokio::time::sleep(Duration::from_secs(5)).await;
        node.publish("a", "2");
    });
    assert_eq!(
        changed,
        ok_with_data_ids(&[]),
        "the second version is not news for one who has the third"
    );
    assert_eq!(*node.rounds.lock(), 1);
}

#[tokio::test(start_paused = true)]
async fn changes_are_not_reported_without_leader() {
    let node = ScriptedNode::new(&[("a", "1")]);
    node.leader.send_replace(false);
    let started = clock::now();
    let (changed, ()) = tokio::join!(node.poll(&[("a", "0")]), async {
        tokio::time::sleep(Duration::from_secs(7)).await;
        node.leader.send_replace(true);
    });
    assert_eq!(changed, ok_with_data_ids(&["a"]));
    assert_eq!(started.elapsed(), Duration::from_secs(7));

    node.leader.send_replace(false);
    let started = clock::now();
    let changed = node.poll(&[("a", "0")]).await;
    assert!(matches!(changed, Err(Error::Unavailable(_))), "{changed:?}");
    assert_eq!(started.elapsed(), Duration::from_secs(30));
    assert_eq!(
        node.poll(&[("a", "1")]).await,
        ok_with_data_ids(&[]),
        "what does not differ needs no leader"
    );
}

#[tokio::test(start_paused = true)]
async fn unreadable_config_does_not_hide_other_changes() {
    let node = ScriptedNode::new(&[("a", "1"), ("secret", "1")]);
    let stop = Shutdown::new();
    let started = clock::now();
    let client = [("secret", "0"), ("a", "1")];
    let no_secret = |key: &ConfigKey| key.data_id() != "secret";
    let (changed, ()) = tokio::join!(node.poll_with_permissions(&client, &stop, &no_secret), async {
        tokio::time::sleep(Duration::from_secs(3)).await;
        node.publish("secret", "2");
        tokio::time::sleep(Duration::from_secs(3)).await;
        node.publish("a", "2");
    });
    assert_eq!(
        (changed, started.elapsed().as_secs()),
        (ok_with_data_ids(&["a"]), 6)
    );

    // The permission is granted after four seconds.
    let started = clock::now();
    let granted = |key: &ConfigKey| no_secret(key) || started.elapsed() >= Duration::from_secs(4);
    let client = [("secret", "0"), ("a", "2")];
    let changed = node.poll_with_permissions(&client, &stop, &granted).await;
    assert_eq!(
        (changed, started.elapsed().as_secs()),
        (ok_with_data_ids(&["secret"]), 4)
    );

    // A client that may read nothing gets an error when a config changes.
    let (changed, ()) = tokio::join!(
        node.poll_with_permissions(&[("a", "2")], &stop, &|_| false),
        async {
            tokio::time::sleep(Duration::from_secs(3)).await;
            node.publish("a", "3");
        }
    );
    assert_eq!(changed, Err(AccessDenied::NotAllowed.into()));
}

#[tokio::test(start_paused = true)]
async fn shutdown_ends_all_polls_immediately() {
    let node = ScriptedNode::new(&[("a", "1")]);
    for (has, leader) in [("1", true), ("0", false)] {
        node.leader.send_replace(leader);
        let stop = Shutdown::new();
        let started = clock::now();
        let client = [("a", has)];
        let (changed, ()) = tokio::join!(node.poll_until_shutdown(&client, &stop), async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            stop.begin();
        });
        assert_eq!(changed, ok_with_data_ids(&[]));
        assert_eq!(started.elapsed(), Duration::from_secs(1));
    }
}

#[tokio::test(start_paused = true)]
async fn dropped_poll_removes_its_watches() {
    let node = ScriptedNode::new(&[("a", "1")]);
    let poll = node.poll(&[("a", "1")]);
    assert!(tokio::time::timeout(Duration::from_secs(1), poll).await.is_err());
    assert_eq!(node.push.watch_counts(), (0, 0, 0));
}

#[tokio::test(start_paused = true)]
async fn snapshot_install_triggers_full_comparison() {
    let node = ScriptedNode::new(&[("a", "1"), ("b", "1")]);
    let client = [("a", "1"), ("b", "1")];
    let (changed, ()) = tokio::join!(node.poll(&client), async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        node.state.lock().insert(key("b"), md5("2"));
        node.push.on_change(vec![Event::Reloaded { index: Index(7) }]);
    });
    assert_eq!(changed, ok_with_data_ids(&["b"]));
}

#[tokio::test(start_paused = true)]
async fn short_poll_waits_only_for_read_index() {
    let node = ScriptedNode::new(&[("a", "1")]);
    let soon = || clock::now() + Duration::from_secs(2);
    let changed = compare_once(&*node, &mut listen_request(&[("a", "1")]), soon(), &|_| true).await;
    assert_eq!(changed, Ok(Vec::new()));
    *node.lag.lock() = vec![("a", "2")];
    let changed = compare_once(&*node, &mut listen_request(&[("a", "2")]), soon(), &|_| true).await;
    assert_eq!(changed, Ok(Vec::new()), "the node lagged");
    let changed = compare_once(&*node, &mut listen_request(&[("a", "1")]), soon(), &|_| true).await;
    assert_eq!(changed.map(|changed| changed.len()), Ok(1));
    node.leader.send_replace(false);
    let changed = compare_once(&*node, &mut listen_request(&[("a", "1")]), soon(), &|_| true).await;
    assert!(matches!(changed, Err(Error::Unavailable(_))), "{changed:?}");
}

#[tokio::test(start_paused = true)]
async fn rejection_above_watch_limit_is_delayed() {
    let node = ScriptedNode::new(&[]);
    node.capacity.charge_watch_bytes(node.capacity.watch_bytes_left());
    let started = clock::now();
    assert!(matches!(node.poll(&[("a", "")]).await, Err(Error::Overloaded(_))));
    assert!(started.elapsed() >= Duration::from_secs(1));
    assert_eq!(node.push.metrics.refused.load(Relaxed), 1);
}

/// For any order of changes and polls, a client that polls repeatedly ends with the last content.
#[tokio::test(start_paused = true)]
async fn polling_client_converges_to_latest_content() {
    for seed in 0..50_u64 {
        let mut random = seed;
        let mut next = move |below: u64| {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % below
        };
        let node = ScriptedNode::new(&[("a", "0")]);
        let publishes = async {
            for version in 1..=20 {
                tokio::time::sleep(Duration::from_millis(next(4))).await;
                node.publish("a", &version.to_string());
            }
        };
        let client = async {
            let mut has = md5("0");
            while has != md5("20") {
                let mut listen = listen_request(&[("a", "x")]);
                listen.entries[0].seen = ClientConfigVersion::Md5(has);
                let deadline = clock::now() + Duration::from_secs(30);
                let changed = wait_for_changes(
                    &*node,
                    &node.push,
                    &Shutdown::new(),
                    &mut { listen },
                    deadline,
                    &|_| true,
                )
                .await;
                assert_eq!(
                    changed.map(|changed| changed.len()),
                    Ok(1),
                    "seed {seed}: a lost update"
                );
                has = node.state.lock()[&key("a")];
            }
        };
        tokio::select! {
            ((), ()) = async { tokio::join!(publishes, client) } => {}
            () = Arc::clone(&node.push).run() => unreachable!("the pusher does not end"),
        }
    }
}
