//! Lists what this cluster stores, and whether each item was copied from a given registry.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use super::bases::{BasesByItem, RegistryBaseStore};
use super::registries::RegistryAddress;
use crate::follow::{SyncDependencies, SyncKey, SyncSide};
use domain::access::Directory;
use domain::follow::{
    ItemBase, KnownRegistry, MergeMode, MergeRules, RegistryId, Sides, SyncKeyRange, decide,
};
use domain::kinds::Action;
use domain::naming::ReplicatedNamingValue;
use domain::state::{ReadError, Reader, Record};
use engine::clock;
use engine::cluster::BoxFuture;
use migration::difference::Difference;
use migration::inventory::{Inventory, StoredItem, comparable_names, permission_names, role_name};
use migration::item::{Item, NamespaceLink, Permission, Role, User};
use rnacos_service::base::blocking::read_storage;

impl SyncDependencies {
    /// Lists the namespaces, links, configs, persistent instances and accounts, and the gray versions that have a base.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn inventory(
        self: Arc<Self>,
        source: RegistryAddress,
    ) -> BoxFuture<'static, engine::error::Result<Inventory>> {
        Box::pin(async move {
            let store = RegistryBaseStore::new(&self.follow, source);
            let bases = store.load(vec![SyncKeyRange::All]).await?;
            let finished = store.finished_namespaces().await?;
            let registry = store.registry().clone();

            let reader = Arc::clone(&self.follow.state);
            read_storage(&reader, move |state| {
                let mut inventory = account_inventory(state, &registry)?;
                let keys = stored_keys(state, &bases)?;
                for key in &keys {
                    let is_doubtful = finished.contains(&key.namespace_id())
                        || bases.get(key).is_some_and(|known| is_base_doubtful(&known.own));
                    let item = self.stored_item(key, &bases);
                    inventory
                        .items
                        .extend(item.map(|item| item.with_doubt(is_doubtful)));
                }
                inventory.items.extend(stored_links(state));
                Ok(inventory)
            })
            .await
        })
    }

    fn stored_item(&self, key: &SyncKey, bases: &BasesByItem) -> Option<StoredItem> {
        let local = self
            .local_item(key)
            .filter(|local| !local.item.is_sync_marker())?;
        let Some(bases) = bases.get(key) else {
            return StoredItem::new(&local.item, Difference::Unrelated);
        };
        let versions = Sides {
            local: Some(&local.fingerprint),
            remote: None,
        };
        let rules = MergeRules {
            winner: SyncSide::Remote,
            mode: MergeMode::OneWay,
            now_ms: clock::wall_ms(),
        };
        let decision = decide(versions, bases, rules);
        StoredItem::new(
            &local.item,
            Difference::of_missing_item(&decision, SyncSide::Local),
        )
    }
}

/// Whether a base does not prove that the registry, in its current state, has ever had the item.
fn is_base_doubtful(base: &ItemBase) -> bool {
    base.is_copied || base.is_distrusted || base.held_deletion.is_some()
}

/// The links between namespaces. They have no base, so nothing shows whether one was copied.
fn stored_links(state: &Reader) -> Vec<StoredItem> {
    let links = state.namespaces().into_iter().filter_map(|namespace| {
        let item = Item::Link(NamespaceLink {
            namespace: namespace.id.to_string(),
            link: namespace.link.as_ref()?.into(),
        });
        StoredItem::new(&item, Difference::Unrelated)
    });
    links.collect()
}

/// The keys of all configs and persistent instances, and of the other items that have a base.
fn stored_keys(state: &Reader, bases: &BasesByItem) -> Result<BTreeSet<SyncKey>, ReadError> {
    let mut keys = BTreeSet::from_iter(bases.keys().cloned());
    for namespace in state.config_namespaces() {
        state.for_each_key(&namespace, |key| {
            keys.insert(SyncKey::Config(key.clone()));
        });
    }
    state.for_each_naming_item(|item| {
        if let ReplicatedNamingValue::Instance {
            service, endpoint, ..
        } = item
        {
            keys.insert(SyncKey::Persistent(service, endpoint));
        }
    })?;
    Ok(keys)
}

/// Lists the users, roles and permissions. Blocks the thread.
pub(in crate::follow) fn account_inventory(
    state: &Reader,
    source: &KnownRegistry,
) -> Result<Inventory, ReadError> {
    let origins = account_origins(state, source)?;
    let mut items = Vec::new();
    for account in local_accounts(&state.access_directory()) {
        let names = comparable_names(&account);
        let origin = names.iter().find_map(|name| origins.get(name));
        let if_missing = if origin.is_some() {
            Difference::Outdated
        } else {
            Difference::Unrelated
        };
        let is_doubtful = origin.is_some_and(|id| !source.has_address(*id));
        items.extend(StoredItem::new(&account, if_missing).map(|item| item.with_doubt(is_doubtful)));
    }
    Ok(Inventory {
        items,
        imported_accounts: origins.into_keys().collect(),
    })
}

/// The users with their password hashes, the roles and the permissions. No registry has the external accounts.
pub(in crate::follow) fn local_accounts(directory: &Directory) -> Vec<Item> {
    let mut accounts = Vec::new();
    for (name, user) in directory.users().filter(|(_, user)| user.external.is_none()) {
        accounts.push(Item::User(User {
            user: name.to_owned(),
            password: user.password.expose().to_owned(),
        }));
        for role in directory.bound_roles(name) {
            accounts.push(Item::Role(Role {
                role: role.to_owned(),
                user: name.to_owned(),
            }));
        }
    }
    for (role, resource, actions) in directory.permissions() {
        accounts.push(Item::Permission(Permission {
            role: role.to_owned(),
            resource: resource.to_owned(),
            action: actions.as_str().to_owned(),
        }));
    }
    accounts
}

/// The comparable names of the accounts whose latest creation in the audit log is an import from `source`, or from a
/// registry that resembles it. Each has the address of that import.
fn account_origins(
    state: &Reader,
    source: &KnownRegistry,
) -> Result<BTreeMap<String, RegistryId>, ReadError> {
    let mut origins = BTreeMap::new();
    // Rows come newest first.
    state.for_each_audit_row(None, |_, row| {
        let id = row.import_source().map(RegistryId::from_address);
        let origin = id.filter(|id| source.has_address(*id) || source.resembles.contains(id));
        for name in created_accounts(&row) {
            origins.entry(name).or_insert(origin);
        }
        ControlFlow::Continue(())
    })?;
    let imported = origins
        .into_iter()
        .filter_map(|(name, origin)| Some((name, origin?)));
    Ok(imported.collect())
}

/// The comparable names of the account that an audit row has created, if any.
fn created_accounts(row: &Record) -> Vec<String> {
    match Action::from_name(&row.action) {
        Some(Action::UserCreate) => vec![format!("user {}", row.target)],
        Some(Action::RoleBind) => vec![role_name(&row.target)],
        Some(Action::PermissionGrant) => {
            let (role_and_resource, actions) = row.target.rsplit_once(' ').unwrap_or_default();
            permission_names(role_and_resource, actions)
        }
        _ => Vec::new(),
    }
}
