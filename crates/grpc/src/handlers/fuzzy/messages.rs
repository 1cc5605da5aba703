//! The fuzzy watch messages, which differ between configs and services.

use proto::nacos::config::{
    ConfigFuzzyWatchChangeNotifyRequest, ConfigFuzzyWatchSyncRequest, FuzzyWatchContext,
};
use proto::nacos::naming::{
    NamingFuzzyWatchChangeNotifyRequest, NamingFuzzyWatchSyncRequest, ServiceWatchContext,
};
use proto::nacos::{Message, Text};

use domain::access::Kind;
use domain::model::{ConfigKey, ServiceKey};
use rnacos_service::fuzzy::{FuzzyNotification, Watchable};

/// The fuzzy watch messages for one kind of resource.
pub(super) trait FuzzyMessages: Watchable {
    /// The resource kind used in permission checks.
    const KIND: Kind;

    /// Error message for a fuzzy watch pattern with too many matches.
    const TOO_MANY_MATCHES: &'static str;

    type ChangeNotice<'a>: Message;
    type Sync<'a>: Message;

    /// Builds the notification that a matching config or service was added or removed.
    fn change_message<'a>(id: Text<'static>, key: &'a str, exists: bool) -> Self::ChangeNotice<'a>;

    /// Builds the message for one batch of a fuzzy watch sync, or for the end of the sync.
    fn sync_message<'a>(id: Text<'static>, notice: &'a FuzzyNotification) -> Self::Sync<'a>;
}

impl FuzzyMessages for ConfigKey {
    const KIND: Kind = Kind::Config;

    const TOO_MANY_MATCHES: &'static str = "the pattern matches too many configs";

    type ChangeNotice<'a> = ConfigFuzzyWatchChangeNotifyRequest<'a>;
    type Sync<'a> = ConfigFuzzyWatchSyncRequest<'a>;

    fn change_message<'a>(id: Text<'static>, key: &'a str, exists: bool) -> Self::ChangeNotice<'a> {
        ConfigFuzzyWatchChangeNotifyRequest {
            request_id: Some(id),
            group_key: key.into(),
            change_type: config_change_type(exists).into(),
            ..ConfigFuzzyWatchChangeNotifyRequest::default()
        }
    }

    fn sync_message<'a>(id: Text<'static>, notice: &'a FuzzyNotification) -> Self::Sync<'a> {
        let sync = SyncBatch::from_notification(notice);
        let contexts = sync.contexts.iter().map(|(key, exists)| FuzzyWatchContext {
            group_key: key.as_str().into(),
            changed_type: config_change_type(*exists).into(),
        });
        ConfigFuzzyWatchSyncRequest {
            request_id: Some(id),
            group_key_pattern: sync.pattern.into(),
            contexts: contexts.collect(),
            sync_type: sync.kind.into(),
            total_batch: sync.total,
            current_batch: sync.current,
            ..ConfigFuzzyWatchSyncRequest::default()
        }
    }
}

impl FuzzyMessages for ServiceKey {
    const KIND: Kind = Kind::Naming;

    const TOO_MANY_MATCHES: &'static str = "the pattern matches too many services";

    type ChangeNotice<'a> = NamingFuzzyWatchChangeNotifyRequest<'a>;
    type Sync<'a> = NamingFuzzyWatchSyncRequest<'a>;

    fn change_message<'a>(id: Text<'static>, key: &'a str, exists: bool) -> Self::ChangeNotice<'a> {
        NamingFuzzyWatchChangeNotifyRequest {
            request_id: Some(id),
            sync_type: "FUZZY_WATCH_RESOURCE_CHANGED".into(),
            service_key: key.into(),
            changed_type: service_change_type(exists).into(),
            ..NamingFuzzyWatchChangeNotifyRequest::default()
        }
    }

    fn sync_message<'a>(id: Text<'static>, notice: &'a FuzzyNotification) -> Self::Sync<'a> {
        let sync = SyncBatch::from_notification(notice);
        let contexts = sync.contexts.iter().map(|(key, exists)| ServiceWatchContext {
            service_key: key.as_str().into(),
            changed_type: service_change_type(*exists).into(),
        });
        NamingFuzzyWatchSyncRequest {
            request_id: Some(id),
            sync_type: sync.kind.into(),
            group_key_pattern: sync.pattern.into(),
            contexts: contexts.collect(),
            total_batch: sync.total,
            current_batch: sync.current,
            ..NamingFuzzyWatchSyncRequest::default()
        }
    }
}

/// The contents of a fuzzy watch sync message, common to configs and services.
#[derive(Default)]
struct SyncBatch<'a> {
    kind: &'static str,
    pattern: &'a str,
    contexts: &'a [(String, bool)],
    current: i32,
    total: i32,
}

impl SyncBatch<'_> {
    fn from_notification(notice: &FuzzyNotification) -> SyncBatch<'_> {
        match notice {
            FuzzyNotification::Batch {
                pattern,
                initializing,
                contexts,
                number: (current, total),
            } => SyncBatch {
                kind: if *initializing {
                    "FUZZY_WATCH_INIT_NOTIFY"
                } else {
                    "FUZZY_WATCH_DIFF_SYNC_NOTIFY"
                },
                pattern,
                contexts,
                // Cannot overflow: a fuzzy watch sync has at most 1,500 names.
                total: i32::try_from(*total).unwrap_or(i32::MAX),
                current: i32::try_from(*current).unwrap_or(i32::MAX),
            },
            FuzzyNotification::Finished { pattern } => SyncBatch {
                kind: "FINISH_FUZZY_WATCH_INIT_NOTIFY",
                pattern,
                ..SyncBatch::default()
            },
            FuzzyNotification::Change(..) => SyncBatch::default(),
        }
    }
}

fn config_change_type(exists: bool) -> &'static str {
    if exists { "ADD_CONFIG" } else { "DELETE_CONFIG" }
}

fn service_change_type(exists: bool) -> &'static str {
    if exists { "ADD_SERVICE" } else { "DELETE_SERVICE" }
}
