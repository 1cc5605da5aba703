//! Step-by-step tests of the pushes to a fuzzy watch client.

use super::*;
use crate::base::read_index::ReadIndexBatcher;
use domain::model::{ConfigKey, NamespaceId};

const MATCH_ALL_PATTERN: &str = "public>>g>>*";

fn key(name: &str) -> ConfigKey {
    ConfigKey::new(&NamespaceId::default(), "g", name)
}

fn keys(names: &[&str]) -> BTreeSet<ConfigKey> {
    names.iter().map(|name| key(name)).collect()
}

fn pattern_request(known: &[&str], initializing: bool) -> PatternWatchRequest<ConfigKey> {
    PatternWatchRequest {
        pattern: FuzzyPattern::parse(MATCH_ALL_PATTERN).expect("a pattern"),
        known: keys(known),
        initializing,
        read_point: ReadIndexBatcher::default().read_point(),
    }
}

/// A push that was sent: its key, its content, and the configs that it reports.
type SentPush = (FuzzyPushKey<ConfigKey>, FuzzyNotification, Vec<(ConfigKey, bool)>);

/// Sends all pushes that are due; `there` is the set of existing configs.
fn send_due_pushes(teller: &mut FuzzyNotifier<ConfigKey>, there: &BTreeSet<ConfigKey>) -> Vec<SentPush> {
    let mut sent = Vec::new();
    while let Some((subject, _)) = teller.outbox.take_next_push() {
        match teller.build_notification(&subject, |key| there.contains(key)) {
            Some((notice, notified)) => sent.push((subject, notice, notified)),
            None => teller.outbox.cancel_sent_push(&subject),
        }
    }
    sent
}

fn ack(teller: &mut FuzzyNotifier<ConfigKey>, there: &BTreeSet<ConfigKey>, push: SentPush) {
    let ended = teller.on_push_result(&push.0, push.2, true, |key| there.contains(key));
    assert_eq!(ended, PushFailureAction::RetryLater);
}

#[tokio::test(start_paused = true)]
async fn diff_is_sent_in_batches_followed_by_finish() {
    let mut teller = FuzzyNotifier::default();
    let names: Vec<String> = (0..45).map(|n| format!("d{n:02}")).collect();
    let there: BTreeSet<_> = names.iter().map(|name| key(name)).collect();
    teller.start_diff_sync(
        MATCH_ALL_PATTERN.into(),
        pattern_request(&["d00", "gone"], true),
        &there,
        VisibilityFilter::allow_all(),
    );
    let pushes = send_due_pushes(&mut teller, &there);
    let mut notified = BTreeMap::new();
    for (at, (_, notice, _)) in pushes.iter().enumerate() {
        let FuzzyNotification::Batch {
            contexts,
            number,
            initializing,
            ..
        } = notice
        else {
            panic!("{notice:?}");
        };
        assert_eq!((*number, *initializing), ((at + 1, 3), true));
        assert!(contexts.len() <= 20);
        notified.extend(contexts.iter().cloned());
    }
    assert_eq!(notified.len(), 45);
    assert_eq!(notified.get("gone+g+public"), Some(&false));
    assert_eq!(notified.get("d01+g+public"), Some(&true));
    assert!(!notified.contains_key("d00+g+public"), "it knows that one");
    for push in pushes {
        assert_eq!(
            send_due_pushes(&mut teller, &there),
            [],
            "not before all are acknowledged"
        );
        ack(&mut teller, &there, push);
    }
    let finish = send_due_pushes(&mut teller, &there);
    assert_eq!(finish.len(), 1);
    assert_eq!(
        finish[0].1,
        FuzzyNotification::Finished {
            pattern: MATCH_ALL_PATTERN.into()
        }
    );
    assert_eq!(teller.patterns[MATCH_ALL_PATTERN].keys, there);
}

#[tokio::test(start_paused = true)]
async fn empty_diff_is_pushed_only_for_initial_watch() {
    let mut teller = FuzzyNotifier::default();
    let there = keys(&["a"]);
    teller.start_diff_sync(
        MATCH_ALL_PATTERN.into(),
        pattern_request(&["a"], false),
        &there,
        VisibilityFilter::allow_all(),
    );
    assert_eq!(send_due_pushes(&mut teller, &there), []);
    teller.start_diff_sync(
        MATCH_ALL_PATTERN.into(),
        pattern_request(&["a"], true),
        &there,
        VisibilityFilter::allow_all(),
    );
    let pushes = send_due_pushes(&mut teller, &there);
    assert_eq!(
        pushes[0].1,
        FuzzyNotification::Finished {
            pattern: MATCH_ALL_PATTERN.into()
        }
    );
}

#[tokio::test(start_paused = true)]
async fn changes_are_pushed_once_with_current_state() {
    let mut teller = FuzzyNotifier::default();
    let mut there = keys(&["a"]);
    teller.start_diff_sync(
        MATCH_ALL_PATTERN.into(),
        pattern_request(&["a"], false),
        &there,
        VisibilityFilter::allow_all(),
    );
    there.insert(key("b"));
    teller.on_name_change(&key("b"), true);
    teller.on_name_change(&key("a"), true);
    teller.on_name_change(&ConfigKey::new(&NamespaceId::default(), "h", "x"), true);
    let mut pushes = send_due_pushes(&mut teller, &there);
    assert_eq!(
        pushes[0].1,
        FuzzyNotification::Change("b+g+public".to_owned(), true)
    );
    assert_eq!(pushes.len(), 1);
    // The config is deleted while a push reports its creation. It is not known whether the client has received that
    // push.
    there.remove(&key("b"));
    teller.on_name_change(&key("b"), false);
    assert_eq!(send_due_pushes(&mut teller, &there), []);
    ack(&mut teller, &there, pushes.remove(0));
    let mut pushes = send_due_pushes(&mut teller, &there);
    assert_eq!(
        pushes[0].1,
        FuzzyNotification::Change("b+g+public".to_owned(), false)
    );
    // A retried push reports the current state.
    let (subject, _, notified) = pushes.remove(0);
    assert_eq!(
        teller.on_push_result(&subject, notified, false, |_| false),
        PushFailureAction::RetryLater
    );
    there.insert(key("b"));
    teller
        .outbox
        .release_due_retries(clock::now() + Duration::from_secs(2));
    let pushes = send_due_pushes(&mut teller, &there);
    assert_eq!(
        pushes[0].1,
        FuzzyNotification::Change("b+g+public".to_owned(), true)
    );
}

#[tokio::test(start_paused = true)]
async fn cancelled_or_replaced_watch_gets_no_more_pushes() {
    let mut teller = FuzzyNotifier::default();
    let there = keys(&["a"]);
    teller.start_diff_sync(
        MATCH_ALL_PATTERN.into(),
        pattern_request(&[], true),
        &there,
        VisibilityFilter::allow_all(),
    );
    let old = send_due_pushes(&mut teller, &there).remove(0);
    teller.start_diff_sync(
        MATCH_ALL_PATTERN.into(),
        pattern_request(&[], true),
        &there,
        VisibilityFilter::allow_all(),
    );
    let new = send_due_pushes(&mut teller, &there).remove(0);
    assert_ne!(old.0, new.0);
    ack(&mut teller, &there, old);
    assert_eq!(
        send_due_pushes(&mut teller, &there),
        [],
        "the new one is not complete"
    );
    teller.patterns.clear();
    ack(&mut teller, &there, new);
    teller.on_name_change(&key("b"), true);
    assert_eq!(send_due_pushes(&mut teller, &there), []);
    assert!(teller.outbox.is_empty());
}

#[tokio::test(start_paused = true)]
async fn snapshot_install_pushes_diff_against_known_names() {
    let mut teller = FuzzyNotifier::default();
    teller.start_diff_sync(
        MATCH_ALL_PATTERN.into(),
        pattern_request(&["a", "b"], false),
        &keys(&["a", "b"]),
        VisibilityFilter::allow_all(),
    );
    let there = keys(&["b", "c"]);
    teller.enqueue_differences(MATCH_ALL_PATTERN, &there);
    let notified: Vec<_> = send_due_pushes(&mut teller, &there)
        .into_iter()
        .map(|push| push.1)
        .collect();
    let change = |name: &str, exists| FuzzyNotification::Change(format!("{name}+g+public"), exists);
    assert_eq!(notified, [change("a", false), change("c", true)]);
}

/// A config that the client may no longer read was not deleted, so no deletion is pushed.
#[tokio::test(start_paused = true)]
async fn unreadable_names_are_omitted_until_permitted() {
    let mut teller = FuzzyNotifier::default();
    let there = keys(&["a1", "a2", "b1"]);
    let only = |pattern: &str| VisibilityFilter::from_pattern(&format!("public:g:config/{pattern}"));
    let change = |name: &str, exists| FuzzyNotification::Change(format!("{name}+g+public"), exists);
    let notified = |teller: &mut FuzzyNotifier<ConfigKey>, there: &BTreeSet<ConfigKey>| {
        let mut notices = Vec::new();
        for push in send_due_pushes(teller, there) {
            notices.push(push.1.clone());
            ack(teller, there, push);
        }
        notices
    };
    teller.start_diff_sync(
        MATCH_ALL_PATTERN.into(),
        pattern_request(&["a1"], false),
        &there,
        only("a*"),
    );
    let FuzzyNotification::Batch { contexts, .. } = notified(&mut teller, &there).remove(0) else {
        panic!("a batch is expected");
    };
    assert_eq!(contexts, [("a2+g+public".to_owned(), true)]);
    teller.on_name_change(&key("b1"), true);
    assert_eq!(notified(&mut teller, &there), []);

    assert!(teller.set_visibility(MATCH_ALL_PATTERN, only("b*")).is_some());
    teller.enqueue_differences(MATCH_ALL_PATTERN, &there);
    assert_eq!(notified(&mut teller, &there), [change("b1", true)]);
    let there = keys(&["b1"]);
    teller.on_name_change(&key("a1"), false);
    assert_eq!(notified(&mut teller, &there), []);

    assert!(
        teller
            .set_visibility(MATCH_ALL_PATTERN, VisibilityFilter::allow_all())
            .is_some()
    );
    teller.enqueue_differences(MATCH_ALL_PATTERN, &there);
    assert_eq!(
        notified(&mut teller, &there),
        [change("a1", false), change("a2", false)]
    );
}
