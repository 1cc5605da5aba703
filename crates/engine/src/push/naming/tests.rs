//! Tests of service pushes, in virtual time and without a registry.

use std::time::Duration;

use super::super::dirty_set::{DirtyItems, ItemSelection};
use super::*;
use domain::model::NamespaceId;
use domain::naming::Timestamp;

const MS: Duration = Duration::from_millis(1);

fn service_key(name: &str) -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), "g", name)
}

fn service_changed_event(name: &str) -> RegistryEvent {
    RegistryEvent::Changed {
        service: service_key(name),
        stamp: Timestamp(1),
    }
}

fn client_info(id: &str) -> NamingClientInfo {
    NamingClientInfo {
        id: id.into(),
        ip: "10.0.0.1".into(),
        port: 1,
        agent: "".into(),
        app: "".into(),
    }
}

fn subscribe_client(push: &Arc<NamingPush>, id: &str, names: &[&str]) -> ClientSubscriptions {
    let watch = push.register_client(client_info(id));
    for name in names {
        watch
            .add(&service_key(name), Arc::default())
            .expect("there is room");
    }
    watch
}

fn take_pending_services(watch: &ClientSubscriptions) -> Vec<String> {
    let Some(DirtyItems {
        selection: ItemSelection::Some(marked),
        ..
    }) = watch.watcher().marks.take()
    else {
        return Vec::new();
    };
    let names = marked.into_iter().map(|subject| match subject {
        WatcherTask::Service(service) => service.name().to_owned(),
        WatcherTask::LivenessCheck => "proof".to_owned(),
    });
    names.collect()
}

/// Starts the push task. The instance list of every service has the given size.
fn start_pusher(bytes: usize) -> Arc<NamingPush> {
    let push = NamingPush::new(Arc::default());
    drop(tokio::spawn(Arc::clone(&push).run(move |_| bytes)));
    push
}

#[tokio::test(start_paused = true)]
async fn change_is_pushed_immediately_to_subscribers_only() {
    let push = start_pusher(300);
    let a = subscribe_client(&push, "a", &["x", "y"]);
    let b = subscribe_client(&push, "b", &["y"]);
    push.on_events(vec![service_changed_event("x"), service_changed_event("none")]);
    assert_eq!(
        push.lock().pacing.len(),
        1,
        "what nobody subscribes to is not kept"
    );
    tokio::time::sleep(MS).await;
    assert_eq!(
        (take_pending_services(&a), take_pending_services(&b)),
        (vec!["x".to_owned()], vec![])
    );
    push.on_events(vec![service_changed_event("y")]);
    tokio::time::sleep(MS).await;
    assert_eq!(
        (take_pending_services(&a), take_pending_services(&b)),
        (vec!["y".to_owned()], vec!["y".to_owned()])
    );
}

#[tokio::test(start_paused = true)]
async fn subscribers_do_not_lock_the_subscriptions_to_push() {
    let push = NamingPush::new(Arc::default());
    let watch = subscribe_client(&push, "a", &["x"]);
    let before = push.shared.acquisitions();
    assert_eq!(watch.naming_push().batch_deadline(), None);
    assert_eq!(push.shared.acquisitions(), before);
}

#[tokio::test(start_paused = true)]
async fn backlog_is_the_age_of_the_oldest_due_change() {
    let push = NamingPush::new(Arc::default());
    let _watch = subscribe_client(&push, "a", &["x"]);
    push.on_events(vec![service_changed_event("x")]);
    tokio::time::sleep(700 * MS).await;
    assert_eq!(push.backlog_age(), 700 * MS);
    push.dispatch_changes(&|_| 0).await;
    assert_eq!(push.backlog_age(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn change_burst_is_coalesced_and_last_change_is_pushed() {
    let push = start_pusher(100_000);
    let watches: Vec<_> = (0..100)
        .map(|client| subscribe_client(&push, &client.to_string(), &["x"]))
        .collect();
    let mut reported = 0;
    let mut last = false;
    for ms in 0..1_000 {
        if ms < 700 {
            push.on_events(vec![service_changed_event("x")]);
        }
        tokio::time::sleep(MS).await;
        if !take_pending_services(&watches[50]).is_empty() {
            reported += 1;
            last |= ms >= 699;
        }
    }
    // The coalescing window for a hundred subscribers with 100 kB each is 220 ms.
    assert_eq!((reported, last), (5, true));
    tokio::time::sleep(500 * MS).await;
    assert!(push.lock().pacing.is_empty());
}

#[tokio::test(start_paused = true)]
async fn ten_thousand_subscribers_are_all_notified() {
    let push = start_pusher(300);
    let watches: Vec<_> = (0..10_000)
        .map(|client| subscribe_client(&push, &client.to_string(), &["x"]))
        .collect();
    // Wait until the subscription storm is over.
    tokio::time::sleep(crate::push::STORM_DELAY_MAX).await;
    push.on_events(vec![service_changed_event("x")]);
    tokio::time::sleep(MS).await;
    assert!(watches.iter().all(|watch| take_pending_services(watch) == ["x"]));
    drop(watches);
    assert_eq!(push.subscription_counts(), (0, 0, 0));
    let shared = push.lock();
    assert!(shared.watchers.is_empty());
    assert_eq!(shared.listeners.charged_bytes(), 0);
}

#[tokio::test(start_paused = true)]
async fn remote_deregistration_triggers_liveness_check() {
    let push = start_pusher(300);
    let a = subscribe_client(&push, "a", &[]);
    let b = subscribe_client(&push, "b", &[]);
    push.on_events(vec![
        RegistryEvent::ProbeConnection("a".into()),
        RegistryEvent::ProbeConnection("gone".into()),
    ]);
    assert_eq!(
        (take_pending_services(&a), take_pending_services(&b)),
        (vec!["proof".to_owned()], vec![])
    );
}

#[test]
fn subscribers_over_limit_are_rejected_and_others_are_listed() {
    let push = NamingPush::new(Arc::default());
    let watch = push.register_client(client_info("a"));
    let long = "s".repeat(1 << 20);
    let taken = (0..)
        .take_while(|number| {
            watch
                .add(&service_key(&format!("{long}{number}")), Arc::default())
                .is_ok()
        })
        .count();
    assert_eq!(
        taken,
        Capacity::default().watch_bytes_left() / (2 << 20) / 5 + 1,
        "a quarter of what is left"
    );
    assert!(
        push.register_client(client_info("b"))
            .add(&service_key("x"), Arc::default())
            .is_ok()
    );
    assert_eq!(push.subscription_counts(), (1, taken, taken));
    assert_eq!(push.subscribed_services("a").len(), taken);
    assert_eq!(push.subscribed_services("b"), []);
    let found = push.service_subscribers(&service_key(&format!("{long}0")));
    assert_eq!((found.len(), &*found[0].0.client.id), (1, "a"));
    assert_eq!(push.service_subscribers(&service_key("none")).len(), 0);
}

#[test]
fn cluster_filters_count_towards_the_budget() {
    let capacity = Arc::new(Capacity::default());
    let budget_bytes = capacity.watch_bytes_left();
    let push = NamingPush::new(Arc::clone(&capacity));
    let watch = push.register_client(client_info("a"));
    let long = Arc::new(Filter {
        clusters: "c,".repeat(1 << 20).into(),
        ..Filter::default()
    });
    let add = |number: usize, filter| watch.add(&service_key(&number.to_string()), filter);
    let (short, _) = add(0, Arc::default()).unwrap();
    let (grown, _) = add(1, Arc::default()).unwrap();
    assert_eq!(watch.set_filter(grown, Arc::clone(&long)), Ok(()));

    assert!((2..100).any(|number| add(number, Arc::clone(&long)).is_err()));
    assert_eq!(watch.set_filter(short, long), Err(TooManySubscriptions));
    assert_eq!(watch.set_filter(grown, Arc::default()), Ok(()));

    drop(watch);
    assert_eq!(capacity.watch_bytes_left(), budget_bytes);
}
