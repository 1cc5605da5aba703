//! Pushes to a client that watches patterns, step by step.

use super::*;
use crate::service::freshness::Freshness;
use domain::model::{ConfigKey, NamespaceId};

const ALL: &str = "public>>g>>*";

fn key(name: &str) -> ConfigKey {
    ConfigKey::new(&NamespaceId::default(), "g", name)
}

fn keys(names: &[&str]) -> BTreeSet<ConfigKey> {
    names.iter().map(|name| key(name)).collect()
}

fn said(known: &[&str], initializing: bool) -> Said<ConfigKey> {
    Said {
        pattern: FuzzyPattern::parse(ALL).expect("a pattern"),
        known: keys(known),
        initializing,
        asked: Freshness::default().now(),
    }
}

/// A push that was sent: its subject, its content, and the configs that it reports.
type Sent = (FuzzySubject<ConfigKey>, FuzzyNotice, Vec<(ConfigKey, bool)>);

/// Sends everything that is due; `there` are the existing names.
fn sent(teller: &mut Teller<ConfigKey>, there: &BTreeSet<ConfigKey>) -> Vec<Sent> {
    let mut sent = Vec::new();
    while let Some((subject, _)) = teller.outbox.take() {
        match teller.notice(&subject, |key| there.contains(key)) {
            Some((notice, notified)) => sent.push((subject, notice, notified)),
            None => teller.outbox.drop_sent(&subject),
        }
    }
    sent
}

fn ack(teller: &mut Teller<ConfigKey>, there: &BTreeSet<ConfigKey>, push: Sent) {
    let ended = teller.ended(&push.0, push.2, true, |key| there.contains(key));
    assert_eq!(ended, Failed::Rests);
}

#[tokio::test(start_paused = true)]
async fn the_difference_is_told_in_batches_and_then_that_it_is_complete() {
    let mut teller = Teller::default();
    let names: Vec<String> = (0..45).map(|n| format!("d{n:02}")).collect();
    let there: BTreeSet<_> = names.iter().map(|name| key(name)).collect();
    teller.begin(
        ALL.into(),
        said(&["d00", "gone"], true),
        &there,
        Visible::everything(),
    );
    let pushes = sent(&mut teller, &there);
    let mut notified = BTreeMap::new();
    for (at, (_, notice, _)) in pushes.iter().enumerate() {
        let FuzzyNotice::Batch {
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
        assert_eq!(sent(&mut teller, &there), [], "not before all are acknowledged");
        ack(&mut teller, &there, push);
    }
    let finish = sent(&mut teller, &there);
    assert_eq!(finish.len(), 1);
    assert_eq!(finish[0].1, FuzzyNotice::Finished { pattern: ALL.into() });
    assert_eq!(teller.patterns[ALL].keys, there);
}

#[tokio::test(start_paused = true)]
async fn a_later_watch_without_a_difference_is_silent_and_the_first_one_is_not() {
    let mut teller = Teller::default();
    let there = keys(&["a"]);
    teller.begin(ALL.into(), said(&["a"], false), &there, Visible::everything());
    assert_eq!(sent(&mut teller, &there), []);
    teller.begin(ALL.into(), said(&["a"], true), &there, Visible::everything());
    let pushes = sent(&mut teller, &there);
    assert_eq!(pushes[0].1, FuzzyNotice::Finished { pattern: ALL.into() });
}

#[tokio::test(start_paused = true)]
async fn what_comes_and_goes_is_told_once_and_as_it_is_when_it_is_sent() {
    let mut teller = Teller::default();
    let mut there = keys(&["a"]);
    teller.begin(ALL.into(), said(&["a"], false), &there, Visible::everything());
    there.insert(key("b"));
    teller.touched(&key("b"), true);
    teller.touched(&key("a"), true);
    teller.touched(&ConfigKey::new(&NamespaceId::default(), "h", "x"), true);
    let mut pushes = sent(&mut teller, &there);
    assert_eq!(pushes[0].1, FuzzyNotice::Change("b+g+public".to_owned(), true));
    assert_eq!(pushes.len(), 1);
    // The name is deleted while a push reports its creation. It is not known whether the client has received that push.
    there.remove(&key("b"));
    teller.touched(&key("b"), false);
    assert_eq!(sent(&mut teller, &there), []);
    ack(&mut teller, &there, pushes.remove(0));
    let mut pushes = sent(&mut teller, &there);
    assert_eq!(pushes[0].1, FuzzyNotice::Change("b+g+public".to_owned(), false));
    // A retried push reports the current state.
    let (subject, _, notified) = pushes.remove(0);
    assert_eq!(teller.ended(&subject, notified, false, |_| false), Failed::Rests);
    there.insert(key("b"));
    teller.outbox.wake(clock::now() + Duration::from_secs(2));
    let pushes = sent(&mut teller, &there);
    assert_eq!(pushes[0].1, FuzzyNotice::Change("b+g+public".to_owned(), true));
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_ended_or_began_anew_is_told_no_more_of() {
    let mut teller = Teller::default();
    let there = keys(&["a"]);
    teller.begin(ALL.into(), said(&[], true), &there, Visible::everything());
    let old = sent(&mut teller, &there).remove(0);
    teller.begin(ALL.into(), said(&[], true), &there, Visible::everything());
    let new = sent(&mut teller, &there).remove(0);
    assert_ne!(old.0, new.0);
    ack(&mut teller, &there, old);
    assert_eq!(sent(&mut teller, &there), [], "the new one is not complete");
    teller.patterns.clear();
    ack(&mut teller, &there, new);
    teller.touched(&key("b"), true);
    assert_eq!(sent(&mut teller, &there), []);
    assert!(teller.outbox.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_replaced_state_is_compared_with_what_the_client_knows() {
    let mut teller = Teller::default();
    teller.begin(
        ALL.into(),
        said(&["a", "b"], false),
        &keys(&["a", "b"]),
        Visible::everything(),
    );
    let there = keys(&["b", "c"]);
    teller.compare(ALL, &there);
    let notified: Vec<_> = sent(&mut teller, &there).into_iter().map(|push| push.1).collect();
    let change = |name: &str, exists| FuzzyNotice::Change(format!("{name}+g+public"), exists);
    assert_eq!(notified, [change("a", false), change("c", true)]);
}

/// A name that the client may no longer read was not deleted, so no deletion is pushed.
#[tokio::test(start_paused = true)]
async fn names_that_the_client_may_not_read_are_left_out_until_it_may() {
    let mut teller = Teller::default();
    let there = keys(&["a1", "a2", "b1"]);
    let only = |pattern: &str| Visible::matching(&format!("public:g:config/{pattern}"));
    let change = |name: &str, exists| FuzzyNotice::Change(format!("{name}+g+public"), exists);
    let notified = |teller: &mut Teller<ConfigKey>, there: &BTreeSet<ConfigKey>| {
        let mut notices = Vec::new();
        for push in sent(teller, there) {
            notices.push(push.1.clone());
            ack(teller, there, push);
        }
        notices
    };
    teller.begin(ALL.into(), said(&["a1"], false), &there, only("a*"));
    let FuzzyNotice::Batch { contexts, .. } = notified(&mut teller, &there).remove(0) else {
        panic!("a batch is expected");
    };
    assert_eq!(contexts, [("a2+g+public".to_owned(), true)]);
    teller.touched(&key("b1"), true);
    assert_eq!(notified(&mut teller, &there), []);

    assert!(teller.show(ALL, only("b*")).is_some());
    teller.compare(ALL, &there);
    assert_eq!(notified(&mut teller, &there), [change("b1", true)]);
    let there = keys(&["b1"]);
    teller.touched(&key("a1"), false);
    assert_eq!(notified(&mut teller, &there), []);

    assert!(teller.show(ALL, Visible::everything()).is_some());
    teller.compare(ALL, &there);
    assert_eq!(
        notified(&mut teller, &there),
        [change("a1", false), change("a2", false)]
    );
}
