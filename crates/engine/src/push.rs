//! Notifies waiting clients of changes of configs and services.
//!
//! ```text
//!  applier thread            pusher task                          waiting client
//!  ConfigPush::on_change ──▶ due configs ──▶ ConfigWatcher::mark ──▶ ConfigWatcher::wait_for_changes
//!    (O(1) per change)        (once per watcher)      (coalesced per config)
//! ```
//!
//! **Writers never wait for readers.** The applier only records *which* config has changed. Later changes of that
//! config are coalesced until the pusher task has dequeued it. The pusher sets a dirty flag in each watcher (a long
//! poll or a connection) that watches the config, and wakes it. A watcher has a set of dirty flags, not a queue:
//! however slow it is, it reads the current state when it runs. Nothing overflows or is dropped, and no client delays
//! another.
//!
//! **A client never receives an old state after a newer one.** A dirty flag means "check again" and has no content.
//! Events are sent only after readers can see the change, so the woken watcher reads that change or a later one.
//!
//! **No change is lost** if a client first registers its listeners and then compares MD5s. The comparison sees every
//! earlier change, and every later change finds the client registered.
//!
//! Clients with a persistent connection acknowledge each push. [`Outbox`] stores the pushes that are unsent or
//! unacknowledged, [`InFlightPushes`] those in progress, and [`RenotifySchedule`] those that were acknowledged but
//! whose config was not read since. [`FuzzyPush`] does for name patterns what [`ConfigPush`] does for single configs. A
//! [`ClientWithoutListeners`] is a client that has not registered its listeners yet.
//!
//! This module does not know which response a change requires for which client (`service::config::listen`), wire
//! formats, or sockets.

mod config;
mod config_watcher;
mod dirty_set;
mod fuzzy;
mod in_flight;
mod listeners;
mod naming;
mod new_clients;
mod outbox;
mod pacing;
mod patterns;
mod renotify;
mod subscription_storm;
mod udp;
mod unknown_services;
mod watch;

pub use config::{ConfigListener, ConfigPush, TooManyWatches};
pub use config_watcher::ConfigWatcher;
pub use dirty_set::{DirtyItems, DirtySet, ItemSelection};
pub use fuzzy::{FuzzyPush, FuzzyWatcher, FuzzyWatcherChanges};
pub use in_flight::InFlightPushes;
pub use listeners::{MEMORY_BYTES_PER_WATCH, Slot, WatchIndex, WatchedName, WatcherId};
pub use naming::{
    ClientSubscriptions, NamingClientInfo, NamingPush, NamingWatcher, TooManySubscriptions, WatcherTask,
};
pub use new_clients::ClientWithoutListeners;
pub use outbox::{Outbox, PushFailureAction, PushRetryPolicy};
pub use pacing::{PushPacer, coalescing_window};
pub use patterns::{FuzzyIndex, FuzzyPattern, MATCHES_PER_PATTERN_MAX, SearchId, TooManyPatterns};
pub use renotify::RenotifySchedule;
pub use subscription_storm::{STORM_CHANGE_DELAY, STORM_DELAY_MAX};
pub use udp::{UdpClientInfo, UdpNotification, UdpPush, UdpTarget};
pub use unknown_services::UNKNOWN_SERVICE_DELAY_MAX;
pub use watch::{ClientConfigWatches, WatchBatch};
