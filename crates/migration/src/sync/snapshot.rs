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
pub enum Reading {
    /// The item exists.
    Present(Box<Snapshot>),
    /// The registry has confirmed that the item does not exist.
    Absent,
    /// The read has failed.
    Unknown(ClientError),
}

impl Reading {
    /// The item, or `None` for a confirmed absence.
    ///
    /// # Errors
    /// It is unknown whether the item exists.
    pub fn known(self) -> client::Result<Option<Snapshot>> {
        match self {
            Reading::Present(item) => Ok(Some(*item)),
            Reading::Absent => Ok(None),
            Reading::Unknown(error) => Err(error),
        }
    }
}

/// An item with its fingerprint.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The item.
    pub item: Item,
    /// The digests of the fields that its registry reports.
    pub print: Fingerprint,
    /// For a remote config, the response with its `casMd5`.
    pub(super) response: Option<client::Config>,
    pub(super) read_at: Instant,
}

impl From<Item> for Snapshot {
    fn from(item: Item) -> Snapshot {
        Snapshot {
            print: fingerprint(&item),
            item,
            response: None,
            read_at: Instant::now(),
        }
    }
}

/// The key of an item's base; `None` for kinds of items that have none.
pub fn sync_key(item: &Item) -> Option<SyncKey> {
    Some(match item {
        Item::Namespace(it) => SyncKey::Namespace(NamespaceId::new(&it.id)),
        Item::Config(it) => SyncKey::Config(it.name.config_key()),
        Item::Variant(it) => SyncKey::Gray(it.config.name.config_key(), it.variant.as_str().into()),
        Item::Service(it) => SyncKey::Service(it.name.service_key()),
        Item::Instance(it) => {
            SyncKey::Persistent(it.name.service_key(), Endpoint::new(&it.ip, it.port, &it.cluster))
        }
        Item::User(_) | Item::Role(_) | Item::Permission(_) | Item::Resource(_) => return None,
    })
}

/// The name of the config or service to which a key belongs.
pub fn item_name(key: &SyncKey) -> ItemName {
    let (group, name) = match key {
        SyncKey::Config(it) | SyncKey::Gray(it, _) => (it.group(), it.data_id()),
        SyncKey::Persistent(it, _) | SyncKey::Copy(it, _) | SyncKey::Service(it) => (it.group(), it.name()),
        SyncKey::Namespace(_) => ("", ""),
    };
    ItemName::new(key.namespace_id().as_str(), group, name)
}

/// Groups the items that must not be written concurrently: Nacos 2 keeps one instance per address and service, in
/// whichever cluster.
pub fn group_by_address<T>(work: impl IntoIterator<Item = (SyncKey, T)>) -> Vec<Vec<(SyncKey, T)>> {
    let mut groups = BTreeMap::<SyncKey, Vec<_>>::new();
    for (key, value) in work {
        let group = match &key {
            SyncKey::Persistent(service, at) => {
                SyncKey::Persistent(service.clone(), Endpoint::new(&at.ip, at.port, ""))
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

fn fingerprint(item: &Item) -> Fingerprint {
    match item {
        Item::Namespace(it) => Fingerprint::of_namespace(&it.name, &it.description),
        Item::Config(it) => config_fingerprint(it),
        Item::Variant(it) => Fingerprint::of_gray_version(
            Md5::of(it.config.content.as_bytes()),
            &it.rule.expression,
            it.rule.priority,
        ),
        Item::Instance(it) => Fingerprint::of_instance(&it.settings()),
        Item::Service(it) => Fingerprint::of_settings(&[
            (Field::THRESHOLD, &(it.protect_threshold as f32).to_string()),
            (Field::SELECTOR, &json!(it.selector).to_string()),
            (Field::SERVICE_METADATA, &json!(it.metadata).to_string()),
            (Field::CLUSTERS, &json!(it.clusters).to_string()),
        ]),
        Item::User(_) | Item::Role(_) | Item::Permission(_) | Item::Resource(_) => {
            Fingerprint::of_settings(&[])
        }
    }
}

fn config_fingerprint(it: &Config) -> Fingerprint {
    let mut print = Fingerprint::of_config(
        Md5::of(it.content.as_bytes()),
        &it.attributes.to_stored_attributes(&it.name.name),
    );
    if it.reported < ReportedAttributes::All {
        [Field::USE, Field::EFFECT, Field::SCHEMA]
            .into_iter()
            .for_each(|field| print.forget_if_empty(field));
    }
    if it.reported < ReportedAttributes::Common {
        [Field::DESCRIPTION, Field::APPLICATION, Field::TAGS]
            .into_iter()
            .for_each(|field| print.forget_if_empty(field));
        print
            .fields
            .retain(|field, _| *field != Field::TYPE || !it.attributes.kind.is_empty());
    }
    print
        .fields
        .retain(|field, _| *field != Field::DATA_KEY || it.attributes.encrypted_data_key.is_some());
    print
}

/// Returns `target` with the fields of `source` for which `takes` is true.
pub(super) fn merge(target: &Item, source: &Item, takes: impl Fn(Field) -> bool) -> Item {
    macro_rules! take {
        ($new:ident, $from:ident: $($field:ident => $($path:ident).+),*) => {{
            $(if takes(Field::$field) { $new.$($path).+.clone_from(&$from.$($path).+); })*
        }};
    }
    let mut merged = target.clone();
    match (&mut merged, source) {
        (Item::Namespace(new), Item::Namespace(from)) => {
            take!(new, from: NAME => name, DESCRIPTION => description)
        }
        (Item::Config(new), Item::Config(from)) => take!(new, from:
            CONTENT => content, CONTENT => attributes.secret_versions, DATA_KEY => attributes.encrypted_data_key,
            TYPE => attributes.kind, DESCRIPTION => attributes.description, APPLICATION => attributes.app,
            TAGS => attributes.tags, USE => attributes.purpose, EFFECT => attributes.effect,
            SCHEMA => attributes.schema),
        (Item::Variant(new), Item::Variant(from)) => take!(new, from: CONTENT => config, GRAY_RULE => rule),
        (Item::Service(new), Item::Service(from)) => take!(new, from:
            THRESHOLD => protect_threshold, SELECTOR => selector, SERVICE_METADATA => metadata, CLUSTERS => clusters),
        (Item::Instance(new), Item::Instance(from)) => {
            take!(new, from: WEIGHT => weight, ENABLED => enabled);
            new.metadata.retain(|name, _| !takes(Field::metadata(name)));
            new.metadata.extend(
                from.metadata
                    .clone()
                    .into_iter()
                    .filter(|(name, _)| takes(Field::metadata(name))),
            );
        }
        _ => {}
    }
    merged
}
