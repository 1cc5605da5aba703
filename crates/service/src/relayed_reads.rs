//! Reads that a lagging or starting node answers through a current peer. If that fails, it serves its local state.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::access::{AccessRequirement, ApiArea, Credentials, Identity};
use crate::config::{ChosenVersion, ConfigRead, ServedVersion};
use crate::naming::ResponseFormat;
use crate::peer_queries::{PeerQuery, QueriedService};
pub use crate::peer_queries::{RelayedCaller, RelayedConfigRead};
use crate::service_layer::Services;
use domain::access::{AccessDenied, Action, Resource, TokenError};
use domain::config::provenance::Provenance;
use domain::config::{Client, ConfigId, Entry, GrayRule, GrayVersion, PackedHistoryRange, RuleKind};
use domain::model::{Attributes, ConfigKey, ConfigType, HttpDate, Md5, NamespaceId, ServiceKey};
use domain::naming::Filter;
use engine::error::{Error, Result};

// The largest config must fit into a response as a JSON string.
const _: () = assert!(engine::cluster::CALL_REPLY_BYTES_MAX > 2 * domain::model::validate::CONTENT_MAX);

/// A peer's response to a [`RelayedConfigRead`].
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RelayedConfig {
    /// The version that the client sees, with the values of its secrets.
    Found {
        /// Content of the version.
        content: String,
        /// MD5 of the content.
        md5: String,
        /// Format of the content.
        kind: String,
        /// The data key of an encrypted config.
        encrypted_data_key: String,
        /// Time of the last change, as Unix time in milliseconds.
        modified_ms: i64,
        /// Whether this is a beta version.
        is_beta: bool,
        /// The tag of a tag version.
        tag: Option<String>,
        /// The namespace from which the version is inherited.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        source: Option<String>,
    },
    /// The config does not exist.
    Missing,
    /// The client may not read the config, for this reason.
    Denied(String),
}

impl RelayedConfig {
    /// Converts the response to a read of `key` into the result of a local read. `requested_tag` is the tag in the
    /// request. The version has only the fields that applications get.
    ///
    /// # Errors
    /// The client may not read the config.
    pub fn into_version(
        self,
        key: ConfigKey,
        requested_tag: Option<String>,
    ) -> Result<Option<ServedVersion>> {
        let RelayedConfig::Found {
            content,
            kind,
            encrypted_data_key,
            modified_ms,
            is_beta,
            source,
            ..
        } = self
        else {
            return self.denial().map_or(Ok(None), |denied| Err(denied.into()));
        };
        let md5 = Md5::of(content.as_bytes());
        let attributes = Attributes {
            kind: ConfigType::from_name(&kind),
            encrypted_data_key: encrypted_data_key.into(),
            ..Attributes::default()
        };
        let source = source.map(|source| NamespaceId::new(&source));
        let entry = Entry {
            key: source
                .as_ref()
                .map(|source| key.in_namespace(source))
                .unwrap_or(key),
            id: ConfigId::default(),
            content: content.into(),
            md5,
            md5_hex: md5.hex(),
            attributes: Arc::new(attributes),
            created_ms: modified_ms,
            modified_ms,
            last_modified: HttpDate::from_ms(modified_ms),
            provenance: Provenance::default(),
            history: PackedHistoryRange::default(),
        };
        let chosen = match requested_tag.filter(|tag| !tag.trim().is_empty()) {
            Some(tag) => ChosenVersion::Tag(as_gray_version(entry, GrayRule::tag(&tag)), tag),
            None if is_beta => ChosenVersion::Matched(as_gray_version(entry, GrayRule::beta(""))),
            // HTTP responses do not distinguish other gray versions from the stable one.
            None => ChosenVersion::Stable(Arc::new(entry)),
        };
        Ok(Some(ServedVersion::from_peer(chosen, source.is_some())))
    }

    fn denial(&self) -> Option<AccessDenied> {
        match self {
            RelayedConfig::Denied(reason) if *reason == AccessDenied::NoSecretReadPermission.to_string() => {
                Some(AccessDenied::NoSecretReadPermission)
            }
            RelayedConfig::Denied(_) => Some(AccessDenied::NotAllowed),
            RelayedConfig::Found { .. } | RelayedConfig::Missing => None,
        }
    }
}

fn as_gray_version(entry: Entry, rule: GrayRule) -> Arc<GrayVersion> {
    Arc::new(GrayVersion {
        key: entry.key,
        name: Box::default(),
        rule,
        base: None,
        provenance: entry.provenance,
        id: entry.id,
        content: entry.content,
        md5: entry.md5,
        md5_hex: entry.md5_hex,
        attributes: entry.attributes,
        created_ms: entry.created_ms,
        modified_ms: entry.modified_ms,
        last_modified: entry.last_modified,
        user: Box::default(),
        ip: Box::default(),
    })
}

impl Services {
    /// Reads a config on a current peer, which checks the client's permissions.
    pub async fn relay_config_read(&self, read: RelayedConfigRead) -> Option<RelayedConfig> {
        self.cluster.peers.relay.query(&PeerQuery::Config(read)).await
    }

    /// Describes a client to a peer. `identity` is the result of the authentication on this node.
    pub fn relayed_caller(
        &self,
        identity: Option<&Identity>,
        token: Option<&str>,
        address: IpAddr,
    ) -> RelayedCaller {
        let user = match identity {
            Some(Identity::User(name)) => self
                .password_version(name)
                .map(|version| (name.to_string(), version)),
            _ => None,
        };
        RelayedCaller {
            token: token.map(str::to_owned),
            user,
            requires_auth: self.access.requires_auth(ApiArea::Applications),
            address,
        }
    }

    /// A value that changes with a user's password. `None` if the user cannot log in.
    fn password_version(&self, user: &str) -> Option<(u64, u64)> {
        let directory = self.access.user_directory();
        let user = directory.user(user).filter(|user| user.is_active())?;
        Some((user.created, user.password.fingerprint()))
    }

    /// The HTTP instance list on a node that may not know which instances operators have taken offline. The client keeps
    /// the list until its next poll, so stale local data is the last resort.
    ///
    /// # Errors
    /// No peer has responded, and this node cannot serve the service yet.
    pub async fn list_on_stale_node(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        caller: RelayedCaller,
    ) -> Result<Bytes> {
        if !self.cluster.relays_reads() {
            // An immediate error lets the client try another node.
            self.naming.registry.check_service_loaded(service)?;
            // After a timeout, a current peer may be known.
            let _late = self.cluster.readiness.wait_until_state_readable().await;
        }
        if self.cluster.relays_reads()
            && let Some(list) = self.relay_instance_list(service, filter, caller).await
        {
            return Ok(list);
        }
        self.local_instance_list(service, filter).await
    }

    async fn local_instance_list(&self, service: &ServiceKey, filter: &Filter) -> Result<Bytes> {
        let list = self
            .naming
            .registry
            .query(service, filter, ResponseFormat::Http)?;
        Ok(self.naming.subscribers.render(list).await.into_bytes())
    }

    /// The HTTP instance list of a current peer, which includes the latest changes by operators.
    async fn relay_instance_list(
        &self,
        service: &ServiceKey,
        filter: &Filter,
        caller: RelayedCaller,
    ) -> Option<Bytes> {
        let query = PeerQuery::InstanceList {
            service: QueriedService::from_key(service),
            clusters: filter.clusters.to_string(),
            healthy_only: filter.healthy_only,
            own_only: filter.own_only,
            caller,
        };
        self.cluster
            .peers
            .relay
            .query::<String>(&query)
            .await
            .map(Bytes::from)
    }

    pub(crate) async fn serve_relayed_list(
        &self,
        service: &QueriedService,
        filter: &Filter,
        caller: RelayedCaller,
    ) -> Option<String> {
        let key = service.key();
        self.authorize_relayed_read(&caller, Resource::service(&key))
            .await
            .ok()?;
        let list = self.local_instance_list(&key, filter).await.ok()?;
        String::from_utf8(list.into()).ok()
    }

    pub(crate) async fn serve_relayed_config(&self, read: RelayedConfigRead) -> Option<RelayedConfig> {
        // The next read may go to another peer, and must not return an older version.
        self.cluster.check_current(true).await.ok()?;
        let version = match self.read_as_client(&read).await {
            Ok(Some(version)) => version,
            Ok(None) => return Some(RelayedConfig::Missing),
            Err(Error::Denied(reason)) => return Some(RelayedConfig::Denied(reason.to_string())),
            Err(_) => return None,
        };
        let (attributes, modified_ms, rule) = match version.chosen() {
            ChosenVersion::Stable(entry) => (&entry.attributes, entry.modified_ms, None),
            ChosenVersion::Matched(gray) | ChosenVersion::Tag(gray, _) => {
                (&gray.attributes, gray.modified_ms, Some(&gray.rule))
            }
        };
        Some(RelayedConfig::Found {
            content: String::from_utf8(version.content().to_vec()).ok()?,
            md5: version.md5().hex().as_str().to_owned(),
            kind: attributes.kind.as_str().to_owned(),
            encrypted_data_key: attributes.encrypted_data_key.to_string(),
            modified_ms,
            source: version.source().map(str::to_owned),
            is_beta: rule.is_some_and(|rule| rule.kind == RuleKind::Beta),
            tag: rule
                .filter(|rule| rule.kind == RuleKind::Tag)
                .map(|rule| rule.expression.to_string()),
        })
    }

    /// Checks the client's permission if either node requires authentication.
    async fn authorize_relayed_read(
        &self,
        caller: &RelayedCaller,
        resource: Resource<'_>,
    ) -> Result<Identity> {
        let credentials = Credentials {
            token: caller.token.as_deref(),
            ..Credentials::default()
        };
        let mut who = self.access.authenticate(&credentials, caller.address).await;
        if let Some((user, version)) = &caller.user
            && self.password_version(user) == Some(*version)
            && (caller.token.is_none() || who == Err(TokenError::Expired.into()))
        {
            who = Ok(Identity::User(Arc::from(user.as_str())));
        }
        if !caller.requires_auth && !self.access.requires_auth(ApiArea::Applications) {
            return Ok(who.unwrap_or_default());
        }
        let who = who?;
        self.access
            .check_permission(&who, &AccessRequirement::Resource(resource, Action::Read))?;
        Ok(who)
    }

    async fn read_as_client(&self, read: &RelayedConfigRead) -> Result<Option<ServedVersion>> {
        let key = ConfigKey::new(&NamespaceId::new(&read.namespace), &read.group, &read.data_id);
        let who = self
            .authorize_relayed_read(&read.caller, Resource::config(&key))
            .await?;
        let client = Client {
            ip: &read.client_ip,
            tag: read.client_tag.as_deref(),
            labels: Some(&read.labels),
        };
        match self.configs.read(&key, read.tag.as_deref(), &client) {
            ConfigRead::Missing => Ok(None),
            ConfigRead::Ready(version) => Ok(Some(version)),
            ConfigRead::Unresolved(stored) => self.configs.resolve_secrets(&who, stored).await.map(Some),
        }
    }
}
