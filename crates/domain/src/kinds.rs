//! The catalog of all kinds of data that the cluster stores, and how each subsystem handles each kind.
//!
//! Backups, copy operations, the audit log, webhooks and disk-full handling query this catalog instead of hard-coding
//! kinds. Each property is an exhaustive `match`, so a new kind does not compile until all its properties are defined.

mod audit_action;
mod audit_subject;
mod copy_policy;
pub mod document;
mod markdown_tables;
pub(crate) mod tables;

use serde::{Deserialize, Serialize};
use storage::Table;

pub use audit_action::Action;
pub use audit_subject::{AuditNote, AuditSubject, SubjectType};
pub use copy_policy::{CopyOperation, CopyPolicy};
pub use markdown_tables::{limits_markdown, object_kinds_markdown};

use crate::access;
use crate::ai::{agent, mcp, prompts_and_skills};

/// Declares the enum and the list of its values together, so that the list is always complete.
macro_rules! kinds {
    ($($(#[$comment:meta])* $kind:ident: $name:literal,)*) => {
        /// A kind of stored object.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[derive(schemars::JsonSchema)]
        #[serde(rename_all = "camelCase")]
        pub enum StoredKind {
            $($(#[$comment])* $kind,)*
        }

        impl StoredKind {
            /// All object kinds.
            pub const ALL: &[StoredKind] = &[$(StoredKind::$kind,)*];

            /// Returns the plural display name.
            pub fn name(self) -> &'static str {
                match self {
                    $(StoredKind::$kind => $name,)*
                }
            }
        }
    };
}

kinds! {
    /// The members of the cluster and its feature level.
    Membership: "members and feature level",
    /// Recent Raft proposals of each node, used to deduplicate commands.
    Session: "node sessions",
    /// A namespace other than the default one.
    Namespace: "namespaces",
    /// The stable version of a config.
    Config: "configs",
    /// A gray version of a config, served only to some clients.
    #[serde(rename = "variant")]
    Gray: "gray versions",
    /// The earlier versions of a config.
    History: "config history",
    /// An MCP server. Its versions are configs.
    McpServer: "MCP servers",
    /// An agent. Its versions are configs.
    Agent: "agents",
    /// A prompt with its versions.
    Prompt: "prompts",
    /// A skill with its versions.
    Skill: "skills",
    /// A secret with its encrypted versions.
    Secret: "secrets",
    /// The settings of a service and its clusters.
    Service: "service settings",
    /// A persistent instance.
    Instance: "persistent instances",
    /// Operator overrides for an instance, such as its weight.
    Override: "instance settings",
    /// A proposed change that awaits or has completed review, with its content.
    Proposal: "proposals",
    /// A rule that requires approvals.
    ApprovalRule: "approval rules",
    /// How a namespace handles syntax errors.
    SyntaxRule: "syntax rules",
    /// The color of a namespace, and the property keys whose values are environment-specific.
    NamespaceSetting: "namespace settings",
    /// The quota of a namespace or group.
    Quota: "quotas",
    /// A naming switch (a global setting of the service registry).
    Switch: "switches",
    /// A webhook and its delivery cursor in the audit log.
    Webhook: "webhooks",
    /// A limit on the requests or connections of matching clients.
    ClientLimit: "client limits",
    /// A user with a password or an external account.
    User: "users",
    /// A role of a user.
    Role: "roles",
    /// A permission of a role.
    Permission: "permissions",
    /// An API token.
    Token: "API tokens",
    /// Whether authentication is required, and whether the initial administrator exists.
    LoginSetting: "login settings",
    /// The secrets that sign login tokens.
    SigningSecret: "token signing secrets",
    /// The logout of a console session.
    Logout: "logouts",
    /// A row of the audit log.
    Audit: "audit log entries",
    /// A distributed lock.
    Lock: "locks",
    /// The registry sync task, its per-object sync state, and the instances mirrored from the remote
    /// registry.
    Follow: "synced registries",
}

/// Where the rows of an object kind are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageLocation {
    /// The rows are in these tables, except for rows whose key prefix belongs to another object kind.
    Tables(&'static [Table]),
    /// The rows are in these tables, under keys with this prefix.
    Prefix(&'static [Table], &'static str),
    /// The objects are stored as configs in these groups. Only the first group has exactly one config per
    /// object.
    Groups(&'static [&'static str]),
}

/// Who may change objects of a kind when authentication is enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteAccess {
    /// Any user with a permission of this type for the object.
    Permitted(access::Kind),
    /// Only administrators may change the objects.
    Administrator,
    /// Only the server itself changes the objects.
    Server,
}

/// The backups that contain an object kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupInclusion {
    /// The data is included in every backup.
    All,
    /// Included only in backups that contain users, because the objects are personal data.
    WithUsers,
    /// Excluded from all backups, because the objects are meaningful only in the cluster that wrote them.
    None,
}

/// The data that a backup without secrets must omit for an object kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretRedaction {
    /// Nothing is omitted. Secrets that users put into config content or metadata are not redacted.
    None,
    /// Only the secret field that the string describes is omitted from each row.
    Part(&'static str),
    /// All rows are omitted.
    Whole,
}

/// The topic under which webhooks are notified of changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WebhookTopic {
    /// The `config` topic.
    Config,
    /// The `proposal` topic.
    Proposal,
    /// The `administration` topic.
    Administration,
}

/// Whether approval rules apply to an object kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApprovalScope {
    /// Approval rules apply.
    Yes,
    /// Only approval rules that explicitly name the group apply, because applications write this object kind
    /// automatically.
    IfNamed,
    /// Approval rules do not apply.
    No,
}

/// The limit on the number of objects of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CountLimit {
    /// Limited only by disk space.
    Disk,
    /// The server determines the count, and no request can increase it. The string describes the limit.
    Fixed(&'static str),
    /// Requests that exceed a maximum count are rejected.
    Count {
        /// The maximum count.
        max: usize,
        /// What is counted, such as `versions of one prompt`.
        subject: &'static str,
        /// Advice for the user when the maximum count is reached.
        advice: &'static str,
    },
}

use StoredKind::{
    Agent, ApprovalRule, Audit, ClientLimit, Config, Follow, Gray, History, Instance, Lock, LoginSetting,
    Logout, McpServer, Membership, Namespace, NamespaceSetting, Override, Permission, Prompt, Proposal,
    Quota, Role, Secret, Service, Session, SigningSecret, Skill, Switch, SyntaxRule, Token, User, Webhook,
};

impl StoredKind {
    /// Returns where the rows of this object kind are stored.
    pub fn storage_location(self) -> StorageLocation {
        use StorageLocation::{Groups, Prefix, Tables};
        use tables as t;
        match self {
            Membership => Tables(&[t::MEMBERSHIP, t::FEATURE_LEVEL]),
            Session => Tables(&[t::SESSIONS, t::OPERATION_OUTCOMES]),
            Namespace => Tables(&[t::NAMESPACES]),
            Config => Tables(&[t::CONFIGS]),
            Gray => Tables(&[t::GRAY_VERSIONS]),
            History => Tables(&[t::HISTORY_RANGES, t::HISTORY, t::HISTORY_DAY_INDEX]),
            McpServer => Groups(&[
                mcp::MCP_SUMMARY_GROUP,
                mcp::MCP_SERVER_GROUP,
                mcp::MCP_TOOLS_GROUP,
                mcp::MCP_RESOURCES_GROUP,
            ]),
            Agent => Groups(&[agent::AGENT_SUMMARY_GROUP, agent::AGENT_CARD_GROUP]),
            Prompt => Prefix(&[t::AI_RESOURCES, t::AI_RESOURCE_CONTENTS], "prompt"),
            Skill => Prefix(&[t::AI_RESOURCES, t::AI_RESOURCE_CONTENTS], "skill"),
            Secret => Tables(&[t::SECRETS]),
            Service => Tables(&[t::SERVICES, t::CLUSTERS]),
            Instance => Tables(&[t::INSTANCES]),
            Override => Tables(&[t::OVERRIDES]),
            Proposal => Tables(&[t::PROPOSALS, t::PROPOSAL_CONTENTS]),
            ApprovalRule => Tables(&[t::APPROVAL_RULES]),
            SyntaxRule => Prefix(&[t::SWITCHES], document::SYNTAX_RULES_PREFIX),
            NamespaceSetting => Prefix(&[t::SWITCHES], document::NAMESPACE_SETTINGS_PREFIX),
            Quota => Prefix(&[t::SWITCHES], document::QUOTA_PREFIX),
            Switch => Tables(&[t::SWITCHES]),
            Webhook => Prefix(&[t::SWITCHES], document::WEBHOOK_PREFIX),
            ClientLimit => Prefix(&[t::SWITCHES], document::CLIENT_LIMIT_PREFIX),
            User => Tables(&[t::USERS, t::CREDENTIAL_CHANGE_INDEXES]),
            Role => Tables(&[t::ROLES]),
            Permission => Tables(&[t::PERMISSIONS]),
            Token => Tables(&[t::TOKENS]),
            LoginSetting => Tables(&[t::AUTH_SETTINGS]),
            SigningSecret => Prefix(&[t::AUTH_SETTINGS], "secret"),
            Logout => Tables(&[t::LOGOUTS]),
            Audit => Tables(&[t::AUDIT_RANGE, t::AUDIT]),
            Lock => Tables(&[t::LOCKS]),
            Follow => Tables(&[
                t::SYNC_TASK,
                t::SYNC_RECORDS,
                t::MIRRORED_INSTANCES,
                t::SYNC_BASES,
            ]),
        }
    }

    /// Whether this object kind is namespaced rather than cluster-scoped.
    pub fn is_namespaced(self) -> bool {
        match self {
            Namespace | Config | Gray | History | McpServer | Agent | Prompt | Skill | Service | Instance
            | Override | Proposal | ApprovalRule | SyntaxRule | NamespaceSetting | Quota | Secret => true,
            Membership | Session | Switch | Webhook | ClientLimit | User | Role | Permission | Token
            | LoginSetting | SigningSecret | Logout | Audit | Lock | Follow => false,
        }
    }

    /// Returns who may change this object kind; for a proposal, who may publish it. Changing the color of a
    /// namespace requires an administrator.
    pub fn write_access(self) -> WriteAccess {
        match self {
            Config | Gray | Proposal | NamespaceSetting => WriteAccess::Permitted(access::Kind::Config),
            McpServer | Agent | Prompt | Skill => WriteAccess::Permitted(access::Kind::Ai),
            Service | Instance | Override => WriteAccess::Permitted(access::Kind::Naming),
            Secret => WriteAccess::Permitted(access::Kind::Secret),
            Lock => WriteAccess::Permitted(access::Kind::Lock),
            Membership | Namespace | ApprovalRule | SyntaxRule | Quota | Switch | Webhook | ClientLimit
            | User | Role | Permission | Token | LoginSetting | Follow => WriteAccess::Administrator,
            Session | History | SigningSecret | Logout | Audit => WriteAccess::Server,
        }
    }

    /// Returns the audit log actions that record changes to this object kind.
    pub fn audit_actions(self) -> &'static [Action] {
        use Action as A;
        match self {
            Namespace => &[
                A::NamespaceCreate,
                A::NamespaceUpdate,
                A::NamespaceDelete,
                A::NamespaceLink,
            ],
            Config | Gray | McpServer | Agent => &[A::ConfigPublish, A::ConfigRemove],
            Prompt => &[A::PromptChange, A::PromptDelete],
            Skill => &[A::SkillChange, A::SkillDelete],
            Secret => &[A::SecretSet, A::SecretDelete, A::SecretExport],
            Service => &[
                A::ServiceCreate,
                A::ServiceUpdate,
                A::ServiceDelete,
                A::ClusterUpdate,
            ],
            Override => &[A::InstanceUpdate],
            Proposal => &[
                A::ProposalOpen,
                A::ProposalChange,
                A::ProposalSchedule,
                A::ProposalApprove,
                A::ProposalReject,
                A::ProposalWithdraw,
                A::ProposalPublish,
                A::ProposalFail,
            ],
            ApprovalRule => &[A::ApprovalsSet],
            SyntaxRule | NamespaceSetting | Quota | Switch => &[A::SwitchSet],
            Webhook => &[A::WebhookSet, A::WebhookRemove],
            ClientLimit => &[A::LimitAdd, A::LimitRemove],
            User => &[
                A::UserCreate,
                A::UserPassword,
                A::UserDelete,
                A::UserLogin,
                A::UserLink,
                A::UserLock,
                A::UserUnlock,
            ],
            Role => &[A::RoleBind, A::RoleUnbind, A::RoleDelete],
            Permission => &[A::PermissionGrant, A::PermissionRevoke],
            Token => &[A::TokenCreate, A::TokenRevoke],
            LoginSetting => &[A::LoginsRequire],
            Follow => &[
                A::FollowBegin,
                A::FollowPause,
                A::FollowResume,
                A::FollowConfirm,
                A::FollowFinish,
            ],
            Audit => &[A::AuditLost],
            // Not audited: the server or applications write these object kinds during normal operation.
            Membership | Session | History | Instance | SigningSecret | Logout | Lock => &[],
        }
    }

    /// Returns the webhook topic for changes to this object kind; `None` if they are not audited.
    pub fn webhook_topic(self) -> Option<WebhookTopic> {
        match self {
            Config | Gray | McpServer | Agent => Some(WebhookTopic::Config),
            Proposal => Some(WebhookTopic::Proposal),
            Namespace | Prompt | Skill | Service | Override | ApprovalRule | SyntaxRule
            | NamespaceSetting | Quota | Switch | Webhook | ClientLimit | User | Role | Permission
            | Token | LoginSetting | Audit | Follow | Secret => Some(WebhookTopic::Administration),
            Membership | Session | History | Instance | SigningSecret | Logout | Lock => None,
        }
    }

    /// Returns which backups contain this object kind.
    pub fn backup_inclusion(self) -> BackupInclusion {
        match self {
            Membership | Namespace | Config | Gray | History | McpServer | Agent | Prompt | Skill
            | Service | Instance | Override | Proposal | ApprovalRule | SyntaxRule | NamespaceSetting
            | Quota | Switch | Webhook | ClientLimit | Follow | Secret => BackupInclusion::All,
            User | Role | Permission | Token | LoginSetting | SigningSecret | Logout | Audit => {
                BackupInclusion::WithUsers
            }
            Session | Lock => BackupInclusion::None,
        }
    }

    /// Returns the part of this object kind that a backup without secrets omits.
    pub fn secret_redaction(self) -> SecretRedaction {
        match self {
            // With these secrets, a restored cluster would accept the original cluster's tokens. The URL of a chat
            // webhook contains its access token.
            Token | SigningSecret | Webhook | Secret => SecretRedaction::Whole,
            User => SecretRedaction::Part("password hash"),
            Follow => SecretRedaction::Part("password"),
            // rnacos 0.3 wrote the credentials of a synced registry into change reasons.
            History | Audit => SecretRedaction::Part("credentials of a synced registry"),
            Membership | Session | Namespace | Config | Gray | McpServer | Agent | Prompt | Skill
            | Service | Instance | Override | Proposal | ApprovalRule | SyntaxRule | NamespaceSetting
            | Quota | Switch | ClientLimit | Role | Permission | LoginSetting | Logout | Lock => {
                SecretRedaction::None
            }
        }
    }

    /// Whether approval rules apply to this object kind. Deleting a namespace and relaxing an approval rule also
    /// require approval.
    pub fn approval_scope(self) -> ApprovalScope {
        match self {
            Namespace | Config | Gray | ApprovalRule => ApprovalScope::Yes,
            McpServer | Agent | Prompt | Skill => ApprovalScope::IfNamed,
            Membership | Session | History | Service | Instance | Override | Proposal | SyntaxRule
            | NamespaceSetting | Quota | Switch | Webhook | ClientLimit | User | Role | Permission
            | Token | LoginSetting | SigningSecret | Logout | Audit | Lock | Follow => ApprovalScope::No,
            // A new secret version takes effect only through a release of the configs that use it, and approval rules
            // apply to those configs.
            Secret => ApprovalScope::No,
        }
    }

    /// Whether objects of this kind can be deleted while the disk is nearly full, to free space or to stop the client
    /// that is filling it.
    pub fn is_removable_on_full_disk(self) -> bool {
        match self {
            Namespace | Config | Gray | History | McpServer | Agent | Prompt | Skill | Service | Instance
            | Override | Proposal | Webhook | ClientLimit | User | Role | Permission | Token | Audit
            | Lock | Follow | Secret => true,
            // A logout adds a small row, but it revokes access.
            Logout => true,
            // Objects of these kinds are small and are only ever replaced.
            Membership | Session | ApprovalRule | SyntaxRule | NamespaceSetting | Quota | Switch
            | LoginSetting | SigningSecret => false,
        }
    }

    /// Returns the limit on the number of objects of this kind.
    pub fn count_limit(self) -> CountLimit {
        let count = |max, subject, advice| CountLimit::Count { max, subject, advice };
        match self {
            Config | McpServer | Agent | Service | Instance | Override => CountLimit::Disk,
            Membership | Session => CountLimit::Fixed("one per node"),
            Switch | LoginSetting | SigningSecret => CountLimit::Fixed("one value per supported setting"),
            SyntaxRule => count(
                crate::syntax::PATTERNS_MAX,
                "patterns per namespace",
                "combine patterns with `*`",
            ),
            NamespaceSetting => count(
                crate::namespace::ENVIRONMENT_SPECIFIC_KEYS_MAX,
                "config keys marked as environment-specific per namespace",
                "unmark an environment-specific config key",
            ),
            Follow => CountLimit::Fixed("one"),
            History => {
                CountLimit::Fixed("`RNACOS_CONFIG_HISTORY_MAX` versions per config; the oldest is removed")
            }
            Logout => CountLimit::Fixed("10,000 until they expire; the oldest sessions end at this limit"),
            Audit => CountLimit::Fixed("one million entries; the oldest entry is removed"),
            Namespace => count(crate::namespace::NAMESPACES_MAX, "namespaces", "delete one"),
            Gray => count(
                crate::config::gray::GRAY_VERSIONS_MAX,
                "gray versions per config",
                "delete one",
            ),
            Prompt => count(
                prompts_and_skills::VERSIONS_MAX,
                "versions per prompt",
                "`rnacos prompt rm NAME --keep N`",
            ),
            Skill => count(
                prompts_and_skills::VERSIONS_MAX,
                "versions per skill",
                "`rnacos skill rm NAME --keep N`",
            ),
            Secret => count(crate::secret::SECRETS_MAX, "secrets", "`rnacos secret rm NAME`"),
            Proposal => count(
                crate::proposal::OPEN_PROPOSALS_MAX,
                "open proposals",
                "publish, reject or withdraw a proposal",
            ),
            ApprovalRule => count(
                crate::proposal::RULES_MAX,
                "rules per namespace",
                "combine rules with `*`",
            ),
            Quota => count(
                document::QUOTAS_MAX,
                "quotas",
                "reset a quota to the default values",
            ),
            Webhook => count(document::WEBHOOKS_MAX as usize, "webhooks", "delete one"),
            ClientLimit => count(
                crate::overload::LIMITS_MAX as usize,
                "client limits",
                "`rnacos limit rm NUMBER`",
            ),
            User | Role | Permission | Token => {
                count(access::USER_DIRECTORY_ENTRIES_MAX, self.name(), "delete one")
            }
            Lock => count(
                crate::lock::LOCKS_MAX,
                "locks",
                "release a lock, or wait until a lease expires",
            ),
        }
    }

    /// Returns the object kind of a row; `None` for a table unknown to this version. Rows of MCP servers and
    /// agents are reported as configs; see [`StoredKind::from_config_group`].
    pub fn for_row(table: Table, key: &[u8]) -> Option<StoredKind> {
        let mut owner = None;
        for &kind in StoredKind::ALL {
            match kind.storage_location() {
                StorageLocation::Prefix(tables, prefix)
                    if tables.contains(&table) && key.starts_with(prefix.as_bytes()) =>
                {
                    return Some(kind);
                }
                StorageLocation::Tables(tables) if tables.contains(&table) => owner = Some(kind),
                StorageLocation::Prefix(..) | StorageLocation::Tables(_) | StorageLocation::Groups(_) => {}
            }
        }
        owner
    }

    /// Returns the object kind of the row with this name in the switches table.
    pub fn from_switch_name(name: &str) -> StoredKind {
        StoredKind::for_row(tables::SWITCHES, name.as_bytes()).unwrap_or(Switch)
    }

    /// Whether the configs of this group store MCP servers or agents.
    pub fn is_ai_group(group: &str) -> bool {
        StoredKind::from_config_group(group) != Config
    }

    /// The object kind that the configs of this group belong to.
    pub fn from_config_group(group: &str) -> StoredKind {
        let has_group = |kind: &StoredKind| matches!(kind.storage_location(), StorageLocation::Groups(groups) if groups.contains(&group));
        StoredKind::ALL.iter().copied().find(has_group).unwrap_or(Config)
    }
}

impl From<prompts_and_skills::Kind> for StoredKind {
    fn from(kind: prompts_and_skills::Kind) -> StoredKind {
        match kind {
            prompts_and_skills::Kind::Prompt => Prompt,
            prompts_and_skills::Kind::Skill => Skill,
        }
    }
}

#[cfg(test)]
mod tests;
