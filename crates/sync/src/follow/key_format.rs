//! Formats config keys and service keys, for the remote registry and for operators.

use domain::follow::SyncKey;
use domain::model::{ConfigKey, NamespaceId, ServiceKey};
use migration::item::MARKER_CONFIG;

/// Splits a config key into namespace, group and Data ID for requests to the remote registry.
pub(super) fn config_name_parts(key: &ConfigKey) -> (&str, &str, &str) {
    let namespace = match key.namespace() {
        "" => NamespaceId::PUBLIC,
        namespace => namespace,
    };
    (namespace, key.group(), key.data_id())
}

/// Namespace, group and Data ID as one string, for operators.
pub(super) fn config_path(key: &ConfigKey) -> String {
    <[&str; 3]>::from(config_name_parts(key)).join("/")
}

/// Namespace, group and name of a service.
pub(super) fn service_path(service: &ServiceKey) -> String {
    let id = service.namespace_id();
    format!("{id}/{}/{}", service.group(), service.name())
}

pub(super) fn config_key(key: &SyncKey) -> Option<ConfigKey> {
    if let SyncKey::Config(key) = key {
        Some(key.clone())
    } else {
        None
    }
}

/// The key under which the finish of a sync is recorded for a namespace: a gray version of the marker config.
pub(super) fn finish_record_key(namespace: &NamespaceId) -> SyncKey {
    let (_, group, data_id) = MARKER_CONFIG;
    SyncKey::Gray(ConfigKey::new(namespace, group, data_id), "finished".into())
}

/// Whether a key is that of the record of a finish, and not of an item.
pub(super) fn is_finish_record(key: &SyncKey) -> bool {
    matches!(key, SyncKey::Gray(..)) && *key == finish_record_key(&key.namespace_id())
}
