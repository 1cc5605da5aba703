//! One version of a synced item, as read from either side.

use std::collections::BTreeMap;

use client::ClientError;
use domain::follow::{Field, Fingerprint, SyncKey};
use domain::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey};
use serde_json::json;
use tokio::time::Instant;

use crate::item::{Config, Item, ItemName, ReportedAttributes};

/// The result of reading an item.
#[derive(Debug)]
#[must_use]
pub enum ReadResult {
    /// The item exists.
    Present(Box<Snapshot>),
    /// The registry has confirmed that the item does not exist.
    Absent,
    /// The read has failed.
    Unknown(ClientError),
}

impl ReadResult {
    /// The item, or `None` for a confirmed absence.
    ///
    /// # Errors
    /// It is unknown whether the item exists.
    pub fn known(self) -> client::Result<Option<Snapshot>> {
        match self {
            ReadResult::Present(item) => Ok(Some(*item)),
            ReadResult::Absent => Ok(None),
            ReadResult::Unknown(error) => Err(error),
        }
    }
}

/// An item with its fingerprint.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The item.
    pub item: Item,
    /// The digests of the fields that its registry reports.
    pub fingerprint: Fingerprint,
    /// The registry's original response for a remote config or gray version. It provides the `casMd5` for a conditional
    /// write.
    pub(super) response: Option<client::Config>,
    pub(super) read_at: Instant,
}

impl From<Item> for Snapshot {
    fn from(item: Item) -> Snapshot {
        Snapshot {
            fingerprint: item_fingerprint(&item),
            item,
            response: None,
            read_at: Instant::now(),
        }
    }
}

/// The key of an item's base; `None` for kinds of items that have none.
pub fn sync_key(item: &Item) -> Option<SyncKey> {
    Some(match item {
        Item::Namespace(namespace) => SyncKey::Namespace(NamespaceId::new(&namespace.id)),
        Item::Config(config) => SyncKey::Config(config.name.config_key()),
        Item::Gray(gray) => SyncKey::Gray(gray.config.name.config_key(), gray.gray_name.as_str().into()),
        Item::Service(service) => SyncKey::Service(service.name.service_key()),
        Item::Instance(instance) => SyncKey::Persistent(
            instance.name.service_key(),
            Endpoint::new(&instance.ip, instance.port, &instance.cluster),
        ),
        Item::User(_) | Item::Role(_) | Item::Permission(_) | Item::Resource(_) | Item::Link(_) => {
            return None;
        }
    })
}

/// The name of the config or service to which a key belongs.
pub fn item_name(key: &SyncKey) -> ItemName {
    let (group, name) = match key {
        SyncKey::Config(config) | SyncKey::Gray(config, _) => (config.group(), config.data_id()),
        SyncKey::Persistent(service, _) | SyncKey::Copy(service, _) | SyncKey::Service(service) => {
            (service.group(), service.name())
        }
        SyncKey::Namespace(_) => ("", ""),
    };
    ItemName::new(key.namespace_id().as_str(), group, name)
}

/// Groups persistent instances by service, IP address and port. The items of a group must be written sequentially,
/// because Nacos 2 keeps only one instance per address and service, regardless of the cluster name.
pub fn group_by_address<T>(items: impl IntoIterator<Item = (SyncKey, T)>) -> Vec<Vec<(SyncKey, T)>> {
    let mut groups = BTreeMap::<SyncKey, Vec<_>>::new();
    for (key, value) in items {
        let group = match &key {
            SyncKey::Persistent(service, endpoint) => {
                SyncKey::Persistent(service.clone(), Endpoint::new(&endpoint.ip, endpoint.port, ""))
            }
            other => other.clone(),
        };
        groups.entry(group).or_default().push((key, value));
    }
    groups.into_values().collect()
}

impl ItemName {
    /// The key of the config with this name.
    pub fn config_key(&self) -> ConfigKey {
        ConfigKey::new(&NamespaceId::new(&self.namespace), &self.group, &self.name)
    }

    /// The key of the service with this name.
    pub fn service_key(&self) -> ServiceKey {
        ServiceKey::new(&NamespaceId::new(&self.namespace), &self.group, &self.name)
    }
}

fn item_fingerprint(item: &Item) -> Fingerprint {
    match item {
        Item::Namespace(namespace) => Fingerprint::of_namespace(&namespace.name, &namespace.description),
        Item::Config(config) => config_fingerprint(config),
        Item::Gray(gray) => Fingerprint::of_gray_version(
            Md5::of(gray.config.content.as_bytes()),
            &gray.rule.expression,
            gray.rule.priority,
        ),
        Item::Instance(instance) => Fingerprint::of_instance(&instance.settings()),
        Item::Service(service) => Fingerprint::of_settings(&[
            (Field::THRESHOLD, &(service.protect_threshold as f32).to_string()),
            (Field::SELECTOR, &json!(service.selector).to_string()),
            (Field::SERVICE_METADATA, &json!(service.metadata).to_string()),
            (Field::CLUSTERS, &json!(service.clusters).to_string()),
        ]),
        Item::User(_) | Item::Role(_) | Item::Permission(_) | Item::Resource(_) | Item::Link(_) => {
            Fingerprint::of_settings(&[])
        }
    }
}

fn config_fingerprint(config: &Config) -> Fingerprint {
    let mut fingerprint = Fingerprint::of_config(
        Md5::of(config.content.as_bytes()),
        &config.attributes.to_stored_attributes(&config.name.name),
    );
    if config.reported < ReportedAttributes::All {
        [Field::USE, Field::EFFECT, Field::SCHEMA]
            .into_iter()
            .for_each(|field| fingerprint.forget_if_empty(field));
    }
    if config.reported < ReportedAttributes::Common {
        [Field::DESCRIPTION, Field::APPLICATION, Field::TAGS]
            .into_iter()
            .for_each(|field| fingerprint.forget_if_empty(field));
        fingerprint
            .fields
            .retain(|field, _| *field != Field::TYPE || !config.attributes.kind.is_empty());
    }
    fingerprint
        .fields
        .retain(|field, _| *field != Field::DATA_KEY || config.attributes.encrypted_data_key.is_some());
    fingerprint
}

/// Returns `target` with the fields of `source` for which `is_selected` is true.
pub(super) fn merge(target: &Item, source: &Item, is_selected: impl Fn(Field) -> bool) -> Item {
    macro_rules! copy_selected {
        ($new:ident, $from:ident: $($field:ident => $($path:ident).+),*) => {{
            $(if is_selected(Field::$field) { $new.$($path).+.clone_from(&$from.$($path).+); })*
        }};
    }
    let mut merged = target.clone();
    match (&mut merged, source) {
        (Item::Namespace(new), Item::Namespace(from)) => {
            copy_selected!(new, from: NAME => name, DESCRIPTION => description)
        }
        (Item::Config(new), Item::Config(from)) => copy_selected!(new, from:
            CONTENT => content, CONTENT => attributes.secret_versions, DATA_KEY => attributes.encrypted_data_key,
            TYPE => attributes.kind, DESCRIPTION => attributes.description, APPLICATION => attributes.app,
            TAGS => attributes.tags, USE => attributes.purpose, EFFECT => attributes.effect,
            SCHEMA => attributes.schema),
        (Item::Gray(new), Item::Gray(from)) => {
            copy_selected!(new, from: CONTENT => config, GRAY_RULE => rule)
        }
        (Item::Service(new), Item::Service(from)) => copy_selected!(new, from:
            THRESHOLD => protect_threshold, SELECTOR => selector, SERVICE_METADATA => metadata, CLUSTERS => clusters),
        (Item::Instance(new), Item::Instance(from)) => {
            copy_selected!(new, from: WEIGHT => weight, ENABLED => enabled);
            new.metadata.retain(|name, _| !is_selected(Field::metadata(name)));
            new.metadata.extend(
                from.metadata
                    .clone()
                    .into_iter()
                    .filter(|(name, _)| is_selected(Field::metadata(name))),
            );
        }
        _ => {}
    }
    merged
}
