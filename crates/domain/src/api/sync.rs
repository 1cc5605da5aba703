//! The sync with a remote registry.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::parameters::client_parameters;
use crate::follow::report::SyncReport;
use crate::follow::{Sides, SyncSide};

/// Status of the registry sync task, for operators.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "SyncStatus")]
#[serde(rename_all = "camelCase")]
pub struct SyncStatus {
    /// Address of the remote registry.
    pub url: Box<str>,
    /// User name at the remote registry.
    pub user: Box<str>,
    /// Phase of the registry sync: `running`, `paused` or `finish`.
    pub phase: Cow<'static, str>,
    /// The side that wins if both have changed a config: `theirs` (the remote registry) or `ours` (this cluster).
    pub decides: Cow<'static, str>,
    /// The namespaces to sync; empty for all.
    pub namespaces: Vec<String>,
    /// Whether the remote registry is another site, whose configs and persistent instances are read-only locally.
    pub is_read_only: bool,
    /// Whether configs that the remote registry can decrypt are stored as plain text.
    pub decrypts: bool,
    /// Whether the registry sync has paused because the cluster ID of the remote site has changed, probably
    /// after a restore from a backup.
    pub is_restored: bool,
    /// Time since the last full comparison of both registries, in milliseconds; `None` before the first one.
    pub lag_ms: Option<i64>,
    /// Whether the remote registry has been unresponsive for so long that the instances synced from it may be stale.
    pub is_stale: bool,
    /// Progress of the registry sync.
    #[serde(flatten)]
    pub report: SyncReport,
    /// Config conflicts that were resolved in favour of one registry. The overwritten content is in the
    /// history.
    pub lost: Vec<OverwrittenContent>,
    /// Persistent instances that both registries have changed, each with its service.
    pub instance_conflicts: Vec<String>,
    /// The items that are not synced until a user chooses a side, because it is unknown which one changed them.
    pub undecided: Vec<String>,
    /// The deletions that await an operator, each with the side that it applies to.
    pub held_deletions: Vec<HeldDeletion>,
    /// Whether the sync task began with a known last-synced state. Without it, any initial difference between
    /// the two registries counts as a conflict.
    pub has_base: bool,
}

/// Config content that was overwritten with the other registry's version in a sync conflict.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OverwrittenContent {
    /// Namespace of the config.
    pub namespace_id: String,
    /// Group of the config.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// MD5 of the content.
    pub md5: String,
}

/// A deletion that the sync copies only if an operator agrees.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HeldDeletion {
    /// Kind and name of the item.
    pub item: String,
    /// Whether the item would be deleted in this cluster, rather than in the remote registry.
    pub is_local: bool,
}

/// The writes that starting a registry sync task would make.
#[derive(Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "SyncPlan")]
#[serde(rename_all = "camelCase")]
pub struct Preview {
    /// Whether a last-synced state shows which registry has changed an item. Without it, every item that
    /// exists in only one registry counts as new.
    pub has_base: bool,
    /// Writes to the remote registry.
    pub there: Vec<PlannedWrite>,
    /// Writes to this cluster.
    pub here: Vec<PlannedWrite>,
    /// Number of local ephemeral instances that will be synced to the remote registry.
    pub copies_there: usize,
    /// Warnings about missing namespaces, a copied base and undecided items.
    pub warnings: Vec<String>,
}

impl Preview {
    /// Adds a write to one side.
    pub fn add(&mut self, side: SyncSide, write: PlannedWrite) {
        match side {
            SyncSide::Remote => self.there.push(write),
            SyncSide::Local => self.here.push(write),
        }
    }

    /// The number of writes to each side that an operator must confirm.
    pub fn writes_to_confirm(&self) -> Sides<usize> {
        let count = |writes: &[PlannedWrite]| writes.iter().filter(|write| write.needs_confirmation).count();
        Sides {
            local: count(&self.here),
            remote: count(&self.there),
        }
    }
}

/// A write that the initial sync would make.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlannedWrite {
    /// Kind and name of the item to write, such as `config prod/shop/app.yaml`.
    pub item: String,
    /// The type of write: `create`, `update` or `delete`.
    pub action: Cow<'static, str>,
    /// Whether the write discards a change in the target registry.
    pub is_conflict: bool,
    /// Whether the sync starts only if the request has `confirmed=true`.
    pub needs_confirmation: bool,
}

/// The result of a request to end the sync with a remote registry.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct FinishSyncResultJson {
    /// Whether the sync is ending.
    pub done: bool,
    /// Clients that still use the remote registry, which prevents ending the sync.
    pub remaining: Vec<RemainingClient>,
    /// The items whose conflicts have not been dismissed.
    pub conflicts: Vec<String>,
    /// The differences that do not prevent ending the sync, and the items and clients that could not be checked.
    pub warnings: Vec<String>,
}

/// An application that still uses the remote registry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RemainingClient {
    /// Namespace, group and name of a service; empty for an application that is only connected.
    pub service: String,
    /// `instance`, `subscriber`, `connection`, `listener` or `difference`. For a `listener`, `service` names one of its
    /// configs. For a `difference`, `service` names the item that differs between the registries and `who` is the reason.
    pub kind: Cow<'static, str>,
    /// The client's address and, if known, its application name and SDK.
    pub who: String,
}

/// An item that neither side overwrites until a user has chosen one.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UndecidedItem {
    /// Kind and name, such as `config prod/shop/app.yaml`.
    pub item: String,
    /// Address of the remote registry.
    pub registry: String,
    /// Whether this cluster has the item.
    pub ours: bool,
    /// Whether the remote registry has the item.
    pub theirs: bool,
    /// The fields that differ, such as `text` or `description`, if both sides have the item.
    pub differences: BTreeSet<String>,
    /// Why a user must choose.
    pub reason: String,
    /// Whether the item is a deletion that awaits an operator.
    pub is_held: bool,
    /// The MD5 of this cluster's version.
    pub ours_md5: Option<String>,
    /// The MD5 of the remote version.
    pub theirs_md5: Option<String>,
}

impl UndecidedItem {
    /// Whether a user can select the item by this name. The kind of a config is optional.
    pub fn has_name(&self, name: &str) -> bool {
        self.item == name || self.item.strip_prefix("config ") == Some(name)
    }
}

/// The current versions of an undecided item, as text. A missing version is null.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct UndecidedVersions {
    /// The version in this cluster.
    pub ours: Option<String>,
    /// The version in the remote registry.
    pub theirs: Option<String>,
}

client_parameters! {
    /// A new sync with a remote registry.
    #[derive(Default)]
    pub struct SyncParams {
        /// Address of the remote registry.
        Required url "url": String,
        /// User name for the remote registry.
        Optional remote_user "remoteUser": String,
        /// Password for the remote registry.
        Optional remote_password "remotePassword": String,
        /// Which registry wins a config conflict: `theirs` (the remote one) or `ours`. The default is that of the
        /// running migration, or else `theirs`.
        Optional configs "configs": String,
        /// Comma-separated namespace IDs; empty for all. The default is those of the running migration, or else all.
        Optional namespaces "namespaces": Option<String>,
        /// Accepts the writes that the plan marks with `needsConfirmation`.
        Optional confirmed "confirmed": bool,
        /// Decrypts encrypted configs.
        Optional decrypt "decrypt": bool,
        /// Replicates the namespaces of another rnacos cluster as read-only.
        Optional read_only "readOnly": bool,
        /// Starts the sync even if another cluster already syncs with the remote registry.
        Optional take_over "takeOver": bool,
        /// Ignores the last-synced state, which is used to detect which registry changed an item.
        Optional ignore_base "ignoreBase": bool,
        /// Another address of the same registry, whose sync base is used.
        Optional same_as "sameAs": String,
    }

    /// An action on the running sync.
    pub struct SyncActionParams {
        /// `pause`, `resume`, `confirm` or `dismiss`.
        Required action "action": String,
    }

    /// The end of the running sync.
    pub struct FinishSyncParams {
        /// Ends the sync even if the remote registry still has clients, has different data or is unreachable.
        Optional force "force": bool,
    }

    /// Selects the sync base of a remote registry.
    pub struct SyncBaseParams {
        /// Address of the remote registry.
        Required source "source": String,
        /// Another address of the same registry, whose sync base is used.
        Optional same_as "sameAs": String,
        /// Comma-separated IDs of the sync bases that the registry resembles, the closest first.
        Optional resembles "resembles": Option<String>,
        /// Includes the bases of all items.
        Optional items "items": bool,
    }

    /// Names the registry with which the items of this cluster are compared.
    pub struct InventoryParams {
        /// Address of the other registry.
        Required source "source": String,
        /// Another address of the same registry.
        Optional same_as "sameAs": String,
        /// Comma-separated IDs of the registries that have mostly the same configs.
        Optional resembles "resembles": Option<String>,
    }

    /// Selects the undecided items of one registry, or of all.
    pub struct UndecidedListParams {
        /// Address of the remote registry. The default is all registries.
        Optional registry "registry": String,
    }

    /// Selects an undecided item.
    pub struct UndecidedItemParams {
        /// The item, as listed.
        Required item "item": String,
    }

    /// The choice of a side for undecided items.
    pub struct ResolveParams {
        /// `ours` or `theirs`.
        Required keep "keep": Option<String>,
        /// The item, as listed. Required without `all`.
        Optional item "item": Option<String>,
        /// Resolves all undecided items.
        Optional all "all": bool,
        /// Address of the remote registry. The default is all registries.
        Optional registry "registry": String,
    }

    /// The options that all imports have.
    pub struct ImportOptionParams {
        /// How to import items that already exist: `SKIP` (the default) or `OVERWRITE`.
        Optional policy "policy": String,
        /// Another address of the same registry, whose sync base is used.
        Optional same_as "sameAs": String,
        /// Comma-separated IDs of the sync bases that the registry resembles, the closest first.
        Optional resembles "resembles": Option<String>,
        /// Reports what would be imported without writing anything.
        Optional dry_run "dryRun": bool,
        /// Ignores the last-synced state, which is used to detect which registry changed an item.
        Optional ignore_base "ignoreBase": bool,
        /// The reason for the release.
        Optional reason "reason": String,
        /// The reason for writing without the required approvals.
        Optional emergency_reason "emergencyReason": String,
        /// ID of an earlier release to which these changes are added.
        Optional part_of "partOf": Option<u64>,
        /// Adds references to secrets even if current listeners may not read them.
        Optional force "force": bool,
        /// Rejected.
        Hidden propose "propose": bool,
        /// Rejected.
        Hidden at_ms "atMs": Option<i64>,
    }
}
