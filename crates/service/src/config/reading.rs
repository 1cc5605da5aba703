//! Reads a config for an application.
//!
//! Responses are built from a [`ServedVersion`]. A version that refers to secrets becomes one only through
//! [`Configs::resolve_secrets`], so no route can serve its references, or skip the permission check for its secrets.

use std::sync::Arc;

use bytes::Bytes;

use super::Configs;
use crate::base::caller::Identity;
use domain::config::{Client, Entry, GrayVersion, SelectedVersion, VersionSelector};
use domain::injected_bugs::{self, ServerBug};
use domain::model::{ConfigKey, Md5};
use engine::error::Result;

/// What an application gets for a config on this node.
#[derive(Debug)]
pub enum ConfigRead {
    /// There is no version for this client.
    Missing,
    /// A version without secrets.
    Ready(ServedVersion),
    /// A version that refers to secrets.
    Unresolved(UnresolvedVersion),
}

/// A version of a config with the content and the MD5 that an application gets.
#[derive(Debug)]
pub struct ServedVersion {
    chosen: ChosenVersion,
    may_contain_secrets: bool,
    /// Whether an ancestor of the requested namespace stores the version.
    is_inherited: bool,
}

/// A version whose content cannot be read until [`Configs::resolve_secrets`] has replaced its references to secrets.
#[derive(Debug)]
pub struct UnresolvedVersion(ServedVersion);

/// A version of a config, and the reason why a client gets it.
#[derive(Clone, Debug)]
pub enum ChosenVersion {
    /// The stable version.
    Stable(Arc<Entry>),
    /// A gray version that matches the client's address, tag or labels.
    Matched(Arc<GrayVersion>),
    /// The gray version for the tag in the request.
    Tag(Arc<GrayVersion>, String),
}

impl Configs {
    /// The version of a config that a client gets. With `tag`, only the gray version for that tag.
    pub fn read(&self, key: &ConfigKey, tag: Option<&str>, client: &Client<'_>) -> ConfigRead {
        let Some(chosen) = self.choose_version(key, tag, client) else {
            return ConfigRead::Missing;
        };
        let attributes = match &chosen {
            ChosenVersion::Stable(entry) => &entry.attributes,
            ChosenVersion::Matched(gray) | ChosenVersion::Tag(gray, _) => &gray.attributes,
        };
        let version = ServedVersion {
            may_contain_secrets: !attributes.secret_versions.is_empty(),
            is_inherited: chosen.key() != key,
            chosen,
        };

        if version.may_contain_secrets {
            ConfigRead::Unresolved(UnresolvedVersion(version))
        } else {
            ConfigRead::Ready(version)
        }
    }

    fn choose_version(
        &self,
        key: &ConfigKey,
        tag: Option<&str>,
        client: &Client<'_>,
    ) -> Option<ChosenVersion> {
        if let Some(tag) = tag.filter(|tag| !tag.trim().is_empty()) {
            let selector = VersionSelector::tag(tag);
            let gray = self.state.select_gray_version(key, selector.gray_name())?;
            return Some(ChosenVersion::Tag(gray, tag.to_owned()));
        }
        Some(match self.state.select_config_version(key, client)? {
            SelectedVersion::Stable(entry) => ChosenVersion::Stable(entry),
            SelectedVersion::Gray(gray) => ChosenVersion::Matched(gray),
        })
    }

    /// Returns a copy of a config version with the values of its secrets in the content, and the MD5 of that content.
    ///
    /// # Errors
    /// Same as [`SecretResolver::resolve`](crate::secret_resolver::SecretResolver::resolve).
    pub async fn resolve_secrets(
        &self,
        who: &Identity,
        unresolved: UnresolvedVersion,
    ) -> Result<ServedVersion> {
        let UnresolvedVersion(mut served) = unresolved;
        let resolver = &self.releases.resolver;
        match &mut served.chosen {
            ChosenVersion::Stable(entry) => {
                let stored = SelectedVersion::Stable(Arc::clone(entry));
                let (content, md5) = resolver.resolve(who, &stored).await?;
                let entry = Arc::make_mut(entry);
                entry.content = content;
                entry.md5 = md5;
                entry.md5_hex = md5.hex();
            }
            ChosenVersion::Matched(gray) | ChosenVersion::Tag(gray, _) => {
                let stored = SelectedVersion::Gray(Arc::clone(gray));
                let (content, md5) = resolver.resolve(who, &stored).await?;
                let gray = Arc::make_mut(gray);
                gray.content = content;
                gray.md5 = md5;
                gray.md5_hex = md5.hex();
            }
        }
        Ok(served)
    }
}

impl ConfigRead {
    /// Whether the result depends on the requested namespace not having the config. A node that has not caught up must
    /// not serve such a result: it may be missing the config, or the override of an inherited one.
    pub fn relies_on_absence(&self) -> bool {
        match self {
            ConfigRead::Missing => true,
            ConfigRead::Ready(version) | ConfigRead::Unresolved(UnresolvedVersion(version)) => {
                version.is_inherited && !injected_bugs::is_enabled(ServerBug::StaleNodeInherits)
            }
        }
    }
}

impl ServedVersion {
    /// Wraps a version that a peer has served, with the values of any secrets.
    pub(crate) fn from_peer(chosen: ChosenVersion, is_inherited: bool) -> ServedVersion {
        ServedVersion {
            chosen,
            may_contain_secrets: true,
            is_inherited,
        }
    }

    /// The version with all its fields.
    pub fn chosen(&self) -> &ChosenVersion {
        &self.chosen
    }

    /// Namespace, group and Data ID of the stored config.
    pub fn key(&self) -> &ConfigKey {
        self.chosen.key()
    }

    /// The namespace from which the version is inherited; `None` if the requested one stores it.
    pub fn source(&self) -> Option<&str> {
        self.is_inherited.then(|| self.key().public_namespace())
    }

    /// Content of the version.
    pub fn content(&self) -> &Bytes {
        match &self.chosen {
            ChosenVersion::Stable(entry) => &entry.content,
            ChosenVersion::Matched(gray) | ChosenVersion::Tag(gray, _) => &gray.content,
        }
    }

    /// The content, if its encoding may be cached for other clients. Content with the values of secrets may not.
    pub fn cacheable_content(&self) -> Option<&Bytes> {
        (!self.may_contain_secrets).then(|| self.content())
    }

    /// MD5 of the content.
    pub fn md5(&self) -> Md5 {
        match &self.chosen {
            ChosenVersion::Stable(entry) => entry.md5,
            ChosenVersion::Matched(gray) | ChosenVersion::Tag(gray, _) => gray.md5,
        }
    }
}

impl ChosenVersion {
    fn key(&self) -> &ConfigKey {
        match self {
            ChosenVersion::Stable(entry) => &entry.key,
            ChosenVersion::Matched(gray) | ChosenVersion::Tag(gray, _) => &gray.key,
        }
    }
}
