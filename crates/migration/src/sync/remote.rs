//! Reads synced items from a running registry.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::{Attributes, Client, ClientError, Product, Result, ServerInfo, TENANTS_DIFFER_REASON};
use domain::follow::{Field, SyncKey};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use tokio::time::Instant;

use super::instance_lists::{InstanceLists, read_disabled};
use super::snapshot::{ReadResult, Snapshot, item_name};
use crate::item::{Config, GrayVersionItem, Item, ItemName, Namespace, ReportedAttributes, Service};

/// Reads and writes the items of a remote registry during one command or sync pass. Instance lists are cached for the
/// lifetime of this struct. Create it after reading the bases, so that no list is older than the bases.
#[derive(Debug)]
pub struct RemoteRegistry {
    pub(super) product: Product,
    pub(super) version: (u32, u32),
    /// The config attributes that the registry's API returns.
    pub(super) reported: ReportedAttributes,
    pub(super) lists: InstanceLists,
    created_at: Instant,
}

impl RemoteRegistry {
    /// Creates a handle for a registry of this product and version. Sends no request.
    pub fn new(product: Product, info: &ServerInfo) -> RemoteRegistry {
        RemoteRegistry {
            product,
            version: info.major_minor_version(),
            reported: ReportedAttributes::of_server(info),
            lists: InstanceLists::default(),
            created_at: Instant::now(),
        }
    }

    /// Reads an item.
    pub async fn read(&self, client: &mut Client, key: &SyncKey) -> ReadResult {
        match self.read_since(client, key, self.created_at).await {
            Ok(Some(item)) => ReadResult::Present(Box::new(item)),
            Ok(None) => ReadResult::Absent,
            Err(error) => ReadResult::Unknown(error),
        }
    }

    /// The persistent instances of a service.
    ///
    /// # Errors
    /// The registry rejects the request or does not respond.
    pub async fn instances(
        &self,
        client: &mut Client,
        service: &ServiceKey,
    ) -> Result<Arc<BTreeMap<Endpoint, Snapshot>>> {
        self.lists
            .get(client, self.product, service, self.created_at)
            .await
    }

    pub(super) async fn read_since(
        &self,
        client: &mut Client,
        key: &SyncKey,
        since: Instant,
    ) -> Result<Option<Snapshot>> {
        let name = item_name(key);
        match key {
            SyncKey::Config(_) => self.read_config(client, name).await,
            SyncKey::Gray(_, gray_name) => {
                let gray_versions = client.list_gray_versions(name.key()).await?;
                let Some(gray) = gray_versions.into_iter().find(|gray| gray.name == **gray_name) else {
                    return Ok(None);
                };
                let response = Some(gray.config.clone());
                let item = GrayVersionItem::from_remote(name, gray)
                    .map_err(|error| ClientError::Refused(error.to_string().into()))?;
                Ok(Some(Snapshot {
                    response,
                    ..Item::Gray(Box::new(item)).into()
                }))
            }
            SyncKey::Persistent(service, endpoint) | SyncKey::Copy(service, endpoint) => {
                let list = self.lists.get(client, self.product, service, since).await?;
                match list.get(endpoint) {
                    None if self.product == Product::RNacos => {
                        read_disabled(client, name, service, endpoint).await
                    }
                    listed => Ok(listed.cloned()),
                }
            }
            SyncKey::Service(_) => {
                // A service that exists only through its instances has no settings that could be overwritten.
                let settings = client
                    .service_settings(name.key())
                    .await?
                    .filter(|settings| !settings.is_default());
                Ok(settings.map(|settings| {
                    Item::Service(Service::new(
                        name,
                        settings.ephemeral.unwrap_or_default(),
                        settings,
                    ))
                    .into()
                }))
            }
            SyncKey::Namespace(id) => {
                let namespaces = client.namespaces_with_descriptions().await?;
                Ok(namespaces
                    .iter()
                    .find(|listed| NamespaceId::new(&listed.id) == *id)
                    .map(|listed| self.namespace(listed)))
            }
        }
    }

    /// Converts an entry of the remote namespace list to a snapshot.
    pub fn namespace(&self, listed: &client::Namespace) -> Snapshot {
        let client::Namespace {
            id,
            name,
            description,
            ..
        } = listed.clone();
        let mut snapshot = Snapshot::from(Item::Namespace(Namespace {
            id,
            name,
            description,
            is_implicit: false,
        }));
        if self.product == Product::RNacos {
            snapshot.fingerprint.forget_if_empty(Field::DESCRIPTION);
        }
        snapshot
    }

    async fn read_config(&self, client: &mut Client, name: ItemName) -> Result<Option<Snapshot>> {
        let Some(response) = client.get_config(name.key()).await? else {
            return Ok(None);
        };
        if response.tenants_differ {
            return Err(ClientError::Refused(TENANTS_DIFFER_REASON.into()));
        }
        let content = response.content.clone();
        let attributes = response.attributes.clone();
        let mut snapshot = Snapshot::from(Item::Config(Box::new(Config {
            name,
            content,
            attributes,
            reported: self.reported,
            ..Config::default()
        })));
        if response.is_decrypted {
            snapshot.fingerprint.forget_if_empty(Field::DATA_KEY);
        }
        Ok(Some(Snapshot {
            response: Some(response),
            ..snapshot
        }))
    }

    /// The subset of the attributes that the registry can store.
    pub fn storable(&self, attributes: &Attributes) -> Attributes {
        match self.product {
            Product::RNacos => Attributes {
                kind: attributes.kind.clone(),
                description: attributes.description.clone(),
                encrypted_data_key: attributes.encrypted_data_key.clone(),
                ..Attributes::default()
            },
            _ if attributes.kind == "toml" && ((1, 0)..(2, 3)).contains(&self.version) => Attributes {
                kind: "text".to_owned(),
                ..attributes.clone()
            },
            _ => attributes.clone(),
        }
    }
}

impl Snapshot {
    /// Replaces content that Nacos has decrypted with its ciphertext, so that it can be stored in this cluster.
    ///
    /// # Errors
    /// See [`Client::fetch_encrypted_config`].
    pub async fn restore_ciphertext(&mut self, client: &mut Client) -> Result<()> {
        let Some(response) = self.response.as_ref().filter(|response| response.is_decrypted) else {
            return Ok(());
        };
        let Item::Config(config) = &mut self.item else {
            return Err(ClientError::Refused(
                "Nacos returns this gray version only in decrypted form".into(),
            ));
        };
        let stored = client
            .fetch_encrypted_config(config.name.key(), response.clone())
            .await?;
        config.content = stored.content;
        config.attributes = stored.attributes;
        Ok(())
    }
}
