//! Queries the listeners of a config.

use http::Method;
use serde_json::{Map, Value};

use super::configs::{v1_config_params, v3_config_params};
use super::registry_sync::is_sync_client_version;
use super::releases::parse_response;
use super::{Client, Product, ResourceKey, Result};
use domain::api::listeners::{ClusterDeliveryStatus, ListeningClient};

/// Only rnacos has this route. Nacos returns addresses, so clients that share an address appear as one.
const CLIENTS_PATH: &str = "/v3/admin/cs/config/listener/clients";

/// The clients that listen to a config.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Listeners {
    /// MD5 of the latest stable version; empty if there is none.
    pub md5: String,
    /// IDs of nodes that did not respond.
    pub silent: Vec<u64>,
    /// Number of listeners.
    pub listening: usize,
    /// Number of listeners that have the latest version.
    pub current: usize,
    /// Number of listeners that are assigned to a gray version.
    #[serde(skip_serializing)]
    pub on_gray: usize,
    /// Number of listeners of each gray version.
    #[serde(skip_serializing)]
    pub by_gray_name: std::collections::BTreeMap<String, usize>,
    /// Number of listeners that never get a gray version, such as replicas.
    #[serde(skip_serializing)]
    pub stable_only: usize,
    /// The listening clients; truncated if there are too many.
    pub clients: Vec<Listener>,
}

/// A client that listens to a config.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Listener {
    /// Whether the client has the latest version.
    pub is_current: bool,
    /// IP address of the client.
    pub ip: String,
    /// ID of the client's gRPC connection; empty for a long poll, or if the server does not return it.
    pub id: String,
    /// Name of the client's gray version; empty for the stable version.
    #[serde(rename = "variant", skip_serializing_if = "String::is_empty")]
    pub gray_name: String,
    /// Whether the client never gets a gray version.
    #[serde(skip_serializing)]
    pub is_stable_only: bool,
    /// Whether the client gets no changes, because it may not read the config.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_suspended: bool,
    /// MD5 of the client's version.
    #[serde(skip_serializing)]
    pub md5: String,
    /// The user or API token of the client; empty if it has none, or if the server does not return it.
    pub user: String,
    /// Services that the client provides, as `NAMESPACE/GROUP/NAME`.
    pub services: Vec<String>,
}

impl From<ClusterDeliveryStatus> for Listeners {
    fn from(ClusterDeliveryStatus { md5, silent, found }: ClusterDeliveryStatus) -> Listeners {
        Listeners {
            md5,
            silent,
            listening: found.listening,
            current: found.current,
            on_gray: found.on_gray,
            by_gray_name: found.by_gray_name,
            stable_only: found.stable_only,
            clients: found.clients.into_iter().map(Listener::from).collect(),
        }
    }
}

impl From<ListeningClient> for Listener {
    fn from(client: ListeningClient) -> Listener {
        Listener {
            is_current: client.is_current,
            ip: client.ip,
            id: client.id,
            gray_name: client.gray_name,
            is_stable_only: client.is_stable_only,
            is_suspended: client.is_suspended,
            md5: client.md5,
            user: client.user,
            services: client.services,
        }
    }
}

impl Client {
    /// The clients that listen to a config.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn list_config_listeners(&mut self, key: ResourceKey<'_>) -> Result<Listeners> {
        self.fetch_listeners(key, &[]).await
    }

    /// Like [`Client::list_config_listeners`], with the services that the clients provide. The server scans its registry
    /// for them.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn list_config_listeners_with_services(&mut self, key: ResourceKey<'_>) -> Result<Listeners> {
        self.fetch_listeners(key, &[("withServices", "true")]).await
    }

    async fn fetch_listeners(&mut self, key: ResourceKey<'_>, options: &[(&str, &str)]) -> Result<Listeners> {
        if let Ok(Some(found)) = self
            .request_extension_if_supported(
                Method::GET,
                CLIENTS_PATH,
                &[&v3_config_params(key)[..], options].concat(),
            )
            .await
        {
            return parse_response::<ClusterDeliveryStatus>(found).map(Listeners::from);
        }
        let status = self.listener_md5s(key).await?;
        let md5 = self
            .get_config(key)
            .await?
            .map(|config| config.md5)
            .unwrap_or_default();
        let clients: Vec<_> = status
            .iter()
            .map(|(ip, has)| Listener {
                is_current: has.as_str() == Some(&md5),
                ip: ip.clone(),
                ..Listener::default()
            })
            .collect();
        Ok(Listeners {
            md5,
            silent: Vec::new(),
            listening: clients.len(),
            current: clients.iter().filter(|client| client.is_current).count(),
            clients,
            ..Listeners::default()
        })
    }

    /// The addresses of the applications that listen to a config on any node. Clusters that sync with the server are
    /// excluded.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn listening_applications(
        &mut self,
        key: ResourceKey<'_>,
        product: Product,
    ) -> Result<Vec<String>> {
        if product == Product::Own {
            let found = self
                .request_extension(Method::GET, CLIENTS_PATH, &v3_config_params(key))
                .await?;
            let mut clients = parse_response::<ClusterDeliveryStatus>(found)?.found.clients;
            clients.retain(|client| !is_sync_client_version(&client.agent));
            return Ok(clients.into_iter().map(|client| client.ip).collect());
        }
        // Nacos lists the address that a gRPC client reports, and the sync reports none.
        let addresses = self.listener_md5s(key).await?.into_iter().map(|(ip, _)| ip);
        Ok(addresses.filter(|ip| !ip.is_empty()).collect())
    }

    /// The MD5 that each listening address has.
    async fn listener_md5s(&mut self, key: ResourceKey<'_>) -> Result<Map<String, Value>> {
        let status = match self
            .request_v3(
                Method::GET,
                "/v3/admin/cs/config/listener",
                &v3_config_params(key),
            )
            .await?
        {
            Some(found) => found.get("listenersStatus").cloned(),
            None => {
                let found = self
                    .request_v1_json(Method::GET, "/v1/cs/configs/listener", &v1_config_params(key))
                    .await?;
                found.get("lisentersGroupkeyStatus").cloned()
            }
        };
        Ok(status
            .as_ref()
            .and_then(Value::as_object)
            .cloned()
            .unwrap_or_default())
    }
}
