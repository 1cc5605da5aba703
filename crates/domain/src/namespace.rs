//! Namespaces, which separate configs and services.
//!
//! Configs and services can be published into a namespace that does not exist, because Nacos does not check this by
//! default. Deleting a namespace deletes nothing in it. The default namespace always exists, cannot be created, changed
//! or deleted, and is not stored.

mod links;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub use self::links::{CHAIN_LENGTH_MAX, DESCENDANTS_MAX, Link, Links};
use crate::model::NamespaceId;

/// Maximum number of namespaces besides the default one. Namespace lists are not paginated. The results of
/// commands depend on this limit, so it can only change with a new feature level (`state/tests/limits.rs`).
pub const NAMESPACES_MAX: usize = 10_000;

/// Maximum number of deleted children whose rows are kept. Those that were created first are dropped.
const DELETED_CHILDREN_MAX: usize = 1_000;

/// Maximum number of configs in a namespace according to Nacos, which shows this number but does not enforce it.
pub const NOMINAL_CONFIG_QUOTA: u32 = 200;

/// A namespace created by a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Namespace {
    /// Display name.
    pub name: String,
    /// Description of the namespace; may be empty.
    pub description: String,
    /// Log index at which the namespace was created. It determines the order in lists.
    pub created_index: u64,
    /// Creation time, as Unix time in milliseconds.
    pub created_ms: i64,
    /// Time of the latest change, as Unix time in milliseconds.
    pub modified_ms: i64,
    /// The link to its parent.
    pub link: Option<Link>,
    /// The namespaces from which it has inherited through earlier links, latest first. Its applications may still have
    /// their configs, including the values of secrets.
    pub former_ancestors: Vec<NamespaceId>,
    /// Whether the namespace was deleted. The row is then kept only for `former_ancestors`.
    pub is_deleted: bool,
}

/// The fields of a request to create or update a namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamespaceFields {
    /// ID of the namespace.
    pub id: NamespaceId,
    /// Display name.
    pub name: String,
    /// Description of the namespace; may be empty.
    pub description: String,
    /// Time on the proposing node's clock, as Unix time in milliseconds.
    pub now_ms: i64,
}

/// Reason why a namespace was not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum NamespaceError {
    /// A namespace with this ID already exists.
    #[error("the namespace already exists")]
    Exists,
    /// There is no namespace with this ID.
    #[error("the namespace does not exist")]
    Missing,
    /// The default namespace cannot be changed.
    #[error("the default namespace cannot be changed")]
    BuiltIn,
    /// The limit [`NAMESPACES_MAX`] is reached.
    #[error("the limit of {NAMESPACES_MAX} namespaces has been reached")]
    TooMany,
    /// The requested parent does not exist.
    #[error("the parent does not exist; create it first")]
    ParentMissing,
    /// The requested parent is the namespace itself, or one of its descendants.
    #[error("a namespace cannot inherit from itself or from one of its descendants")]
    Cycle,
    /// The limit [`CHAIN_LENGTH_MAX`] would be exceeded.
    #[error("a chain of parents and children can have at most {CHAIN_LENGTH_MAX} namespaces")]
    ChainTooLong,
    /// The limit [`DESCENDANTS_MAX`] would be exceeded.
    #[error("a namespace can have at most {DESCENDANTS_MAX} descendants")]
    TooManyDescendants,
    /// A parent cannot be deleted.
    #[error("other namespaces inherit from it; end their links first")]
    HasChildren,
    /// A change in the requested parent would bypass an approval rule of the child.
    #[error(
        "the child has an approval rule that changes in the parent would bypass; give the parent the same rule first"
    )]
    StricterRules,
}

/// An item in the list of namespaces, as shown by Nacos.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// ID of the namespace.
    pub id: NamespaceId,
    /// Display name; `public` for the default namespace.
    pub name: String,
    /// Description of the namespace; may be empty.
    pub description: String,
    /// Number of configs in the namespace.
    pub config_count: usize,
    /// The nominal config quota that Nacos displays; see [`NOMINAL_CONFIG_QUOTA`].
    pub quota: u32,
    /// The Nacos namespace type: 0 for the default namespace, 2 for all others.
    pub kind: u8,
    /// The link to its parent.
    pub link: Option<Link>,
}

/// All namespaces except the default one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Namespaces {
    existing: BTreeMap<NamespaceId, Namespace>,
    /// The deleted namespaces that have had a parent.
    deleted: BTreeMap<NamespaceId, Namespace>,
    /// Index of the links and former ancestors in all rows.
    links: Arc<Links>,
}

impl Namespaces {
    /// The namespace with this ID, if a user has created one.
    pub fn get(&self, id: &NamespaceId) -> Option<&Namespace> {
        self.existing.get(id)
    }

    /// The stored row for this ID, which may be that of a deleted child.
    pub(crate) fn row(&self, id: &NamespaceId) -> Option<&Namespace> {
        self.existing.get(id).or_else(|| self.deleted.get(id))
    }

    /// The links between the namespaces.
    pub fn links(&self) -> &Arc<Links> {
        &self.links
    }

    /// Returns whether the namespace exists. True for the default one.
    pub fn exists(&self, id: &NamespaceId) -> bool {
        id.is_default() || self.existing.contains_key(id)
    }

    /// Number of namespaces without the default one.
    pub fn len(&self) -> usize {
        self.existing.len()
    }

    /// Returns whether only the default namespace exists.
    pub fn is_empty(&self) -> bool {
        self.existing.is_empty()
    }

    /// Returns the list item for a namespace, including the default one.
    pub fn summary(&self, id: &NamespaceId, config_count: usize) -> Option<Summary> {
        if id.is_default() {
            return Some(Summary {
                id: id.clone(),
                name: NamespaceId::PUBLIC.into(),
                description: String::new(),
                config_count,
                quota: NOMINAL_CONFIG_QUOTA,
                kind: 0,
                link: None,
            });
        }
        self.existing.get(id).map(|namespace| Summary {
            id: id.clone(),
            name: namespace.name.clone(),
            description: namespace.description.clone(),
            config_count,
            quota: NOMINAL_CONFIG_QUOTA,
            kind: 2,
            link: namespace.link.clone(),
        })
    }

    /// IDs in list order: the default namespace first, then by creation time.
    pub fn ordered_ids(&self) -> Vec<NamespaceId> {
        let mut created: Vec<_> = self
            .existing
            .iter()
            .map(|(id, namespace)| (namespace.created_index, id.clone()))
            .collect();
        created.sort();
        std::iter::once(NamespaceId::default())
            .chain(created.into_iter().map(|(_, id)| id))
            .collect()
    }

    /// Creates a namespace.
    ///
    /// # Errors
    /// See [`NamespaceError`]; nothing is changed.
    pub fn create(&mut self, wanted: &NamespaceFields, index: u64) -> Result<&Namespace, NamespaceError> {
        if wanted.id.is_default() {
            return Err(NamespaceError::BuiltIn);
        }
        if self.existing.contains_key(&wanted.id) {
            return Err(NamespaceError::Exists);
        }
        if self.existing.len() >= NAMESPACES_MAX {
            return Err(NamespaceError::TooMany);
        }
        let deleted = self.deleted.remove(&wanted.id);
        let namespace = Namespace {
            name: wanted.name.clone(),
            description: wanted.description.clone(),
            created_index: index,
            created_ms: wanted.now_ms,
            modified_ms: wanted.now_ms,
            link: None,
            former_ancestors: deleted.map(|row| row.former_ancestors).unwrap_or_default(),
            is_deleted: false,
        };
        Ok(self.existing.entry(wanted.id.clone()).or_insert(namespace))
    }

    /// Changes the name and description of a namespace.
    ///
    /// # Errors
    /// See [`NamespaceError`]; nothing is changed.
    pub fn update(&mut self, wanted: &NamespaceFields) -> Result<&Namespace, NamespaceError> {
        if wanted.id.is_default() {
            return Err(NamespaceError::BuiltIn);
        }
        let namespace = self.existing.get_mut(&wanted.id).ok_or(NamespaceError::Missing)?;
        namespace.name.clone_from(&wanted.name);
        namespace.description.clone_from(&wanted.description);
        namespace.modified_ms = wanted.now_ms;
        Ok(namespace)
    }

    /// Sets or ends the link of a namespace to its parent. The caller must check the approval rules.
    ///
    /// # Errors
    /// See [`NamespaceError`]; nothing is changed.
    pub(crate) fn set_link(&mut self, id: &NamespaceId, link: Option<Link>) -> Result<(), NamespaceError> {
        if id.is_default() {
            return Err(NamespaceError::BuiltIn);
        }
        let mut row = self.existing.get(id).cloned().ok_or(NamespaceError::Missing)?;
        let parent = link.as_ref().map(|link| &link.parent);
        if let Some(parent) = parent {
            if !self.exists(parent) {
                return Err(NamespaceError::ParentMissing);
            }
            self.links.check_parent(id, parent)?;
        }

        if row.link.as_ref().is_some_and(|old| Some(&old.parent) != parent) {
            row.former_ancestors = self.links.former_ancestors_after_unlinking(id);
        }
        row.link = link;
        self.restore(id.clone(), row);
        Ok(())
    }

    /// Deletes a namespace and ends its link; configs and services in it remain.
    ///
    /// # Errors
    /// See [`NamespaceError`]; nothing is changed.
    pub fn delete(&mut self, id: &NamespaceId) -> Result<(), NamespaceError> {
        if id.is_default() {
            return Err(NamespaceError::BuiltIn);
        }
        if self.links.has_children(id.as_str()) {
            return Err(NamespaceError::HasChildren);
        }
        if self.links.get(id.as_str()).is_some() {
            self.set_link(id, None)?;
        }

        let mut row = self.existing.remove(id).ok_or(NamespaceError::Missing)?;
        if !row.former_ancestors.is_empty() {
            row.is_deleted = true;
            self.deleted.insert(id.clone(), row);
        }
        Ok(())
    }

    /// Removes and returns the row of a deleted child if there are too many.
    pub(crate) fn evict_deleted_child(&mut self) -> Option<(NamespaceId, Namespace)> {
        if self.deleted.len() <= DELETED_CHILDREN_MAX {
            return None;
        }
        let (oldest, _) = self.deleted.iter().min_by_key(|(_, row)| row.created_index)?;
        let oldest = oldest.clone();
        Arc::make_mut(&mut self.links).set_former_ancestors(&oldest, &[]);
        self.deleted.remove_entry(&oldest)
    }

    /// Adds or replaces a row without checking it.
    pub(crate) fn restore(&mut self, id: NamespaceId, row: Namespace) {
        let links = Arc::make_mut(&mut self.links);
        links.set(&id, row.link.clone());
        links.set_former_ancestors(&id, &row.former_ancestors);
        if row.is_deleted {
            self.deleted.insert(id, row);
        } else {
            self.existing.insert(id, row);
        }
    }
}

/// Maximum number of property keys (within config content) per namespace that can be marked as expected to differ
/// between environments.
pub const ENVIRONMENT_SPECIFIC_KEYS_MAX: usize = 200;

/// A colour that distinguishes a namespace in the console.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Colour {
    /// Typically used for production.
    Red,
    /// Marks the namespace orange in the console.
    Orange,
    /// Marks the namespace green in the console.
    Green,
    /// Marks the namespace blue in the console.
    Blue,
    /// Marks the namespace purple in the console.
    Purple,
}

/// Console settings of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "NamespaceSettings")]
#[serde(rename_all = "camelCase", default)]
pub struct Settings {
    /// Colour of the namespace.
    pub colour: Option<Colour>,
    /// Property keys within config content whose values are environment-specific, such as database addresses. They keep
    /// their values when configs are promoted or cloned from another namespace.
    pub may_differ: BTreeSet<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn namespace_data(id: &str, name: &str) -> NamespaceFields {
        NamespaceFields {
            id: NamespaceId::new(id),
            name: name.into(),
            description: "d".into(),
            now_ms: 7,
        }
    }

    #[test]
    fn default_namespace_is_built_in() {
        let mut namespaces = Namespaces::default();
        for id in ["", "public", "null"] {
            assert_eq!(
                namespaces.create(&namespace_data(id, "x"), 1),
                Err(NamespaceError::BuiltIn)
            );
            assert_eq!(
                namespaces.update(&namespace_data(id, "x")),
                Err(NamespaceError::BuiltIn)
            );
            assert_eq!(
                namespaces.delete(&NamespaceId::new(id)),
                Err(NamespaceError::BuiltIn)
            );
        }
        assert!(namespaces.exists(&NamespaceId::default()));
        let summary = namespaces
            .summary(&NamespaceId::default(), 3)
            .expect("always there");
        assert_eq!(
            (
                summary.name.as_str(),
                summary.kind,
                summary.quota,
                summary.config_count
            ),
            ("public", 0, 200, 3)
        );
    }

    #[test]
    fn create_rename_list_and_delete() {
        let mut namespaces = Namespaces::default();
        namespaces
            .create(&namespace_data("z", "first"), 1)
            .expect("makes");
        namespaces
            .create(&namespace_data("a", "second"), 2)
            .expect("makes");
        assert_eq!(
            namespaces.create(&namespace_data("z", "again"), 3),
            Err(NamespaceError::Exists)
        );
        let order: Vec<_> = namespaces.ordered_ids().iter().map(ToString::to_string).collect();
        assert_eq!(order, ["public", "z", "a"]);
        namespaces.update(&namespace_data("z", "new")).expect("renames");
        assert_eq!(
            namespaces
                .summary(&NamespaceId::new("z"), 0)
                .map(|s| (s.name, s.kind)),
            Some(("new".into(), 2))
        );
        assert_eq!(
            namespaces.update(&namespace_data("n", "x")),
            Err(NamespaceError::Missing)
        );
        assert_eq!(namespaces.delete(&NamespaceId::new("z")), Ok(()));
        assert_eq!(
            namespaces.delete(&NamespaceId::new("z")),
            Err(NamespaceError::Missing)
        );
    }

    #[test]
    fn deleted_children_remember_their_ancestors_up_to_a_limit() {
        let mut namespaces = Namespaces::default();
        let link = Link {
            parent: NamespaceId::default(),
            services: false,
        };
        for number in 0..=DELETED_CHILDREN_MAX {
            assert_eq!(namespaces.evict_deleted_child(), None);
            let child = namespace_data(&format!("n{number}"), "x");
            namespaces.create(&child, number as u64).expect("a new ID");
            assert_eq!(namespaces.set_link(&child.id, Some(link.clone())), Ok(()));
            assert_eq!(namespaces.delete(&child.id), Ok(()));
        }
        assert!(namespaces.is_empty());
        assert!(namespaces.links().is_empty());

        let evicted = namespaces.evict_deleted_child().map(|(id, _)| id);
        assert_eq!(evicted, Some(NamespaceId::new("n0")));
        assert_eq!(namespaces.links().former_ancestors("n0").count(), 0);

        let recreated = namespaces.create(&namespace_data("n1", "x"), 5_000);
        assert_eq!(recreated.expect("a free ID").former_ancestors, [link.parent]);
    }

    #[test]
    fn namespace_count_is_limited() {
        let mut namespaces = Namespaces::default();
        for number in 0..NAMESPACES_MAX {
            namespaces
                .create(&namespace_data(&format!("n{number}"), "x"), number as u64)
                .expect("makes");
        }
        assert_eq!(
            namespaces.create(&namespace_data("more", "x"), 0),
            Err(NamespaceError::TooMany)
        );
    }
}
