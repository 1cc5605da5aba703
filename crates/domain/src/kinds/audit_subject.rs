//! The parts of an audit target. `state/audit.rs` writes targets as text, and only `parser` takes them apart.

mod parser;

use serde::Serialize;

use super::StoredKind;
use crate::ai::prompts_and_skills::State;
use crate::namespace::Colour;
use crate::syntax::Mode;

/// The object that an audit log row refers to.
#[derive(Clone, Debug, PartialEq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AuditSubject {
    /// The kind of the changed data. Gray versions, MCP servers and agents count as configs.
    pub kind: StoredKind,
    /// What `name` is the name of.
    pub r#type: SubjectType,
    /// The namespace; `public` for the default one. For a permission, it may contain `*`.
    pub namespace_id: Option<String>,
    /// The group of a config or a service.
    pub group_name: Option<String>,
    /// The name of the object. Empty if the row does not name it.
    pub name: String,
    /// The other details of the row.
    pub notes: Vec<AuditNote>,
}

/// The type of object that an audit log row names. A proposal is named by its first object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[schemars(rename = "AuditSubjectType")]
#[serde(rename_all = "camelCase")]
pub enum SubjectType {
    /// A config, by its Data ID.
    Config,
    /// A service.
    Service,
    /// An entry of the AI registry.
    AiEntry,
    /// A secret.
    Secret,
    /// A namespace, by its ID.
    Namespace,
    /// A group of configs.
    Group,
    /// A naming switch.
    Switch,
    /// A user.
    User,
    /// A role.
    Role,
    /// An API token.
    Token,
    /// The switch for client authentication, which has no name.
    ClientAuthentication,
    /// A webhook.
    Webhook,
    /// A client limit, by its ID.
    Limit,
    /// A remote registry, by its address.
    Registry,
    /// The name is the whole target, whose format is unknown.
    Unknown,
}

/// A detail of an audit log row.
#[derive(Clone, Debug, PartialEq, Serialize, schemars::JsonSchema)]
#[serde(tag = "type", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum AuditNote {
    /// A gray version was changed, and not the stable one.
    GrayVersion {
        /// Name of the gray version.
        name: String,
    },
    /// The row is about a proposal.
    Proposal {
        /// ID of the proposal.
        id: u64,
    },
    /// The change affects more configs or instances than the named one.
    More {
        /// Number of the others.
        count: u64,
    },
    /// A cluster of the service was changed.
    Cluster {
        /// Name of the cluster.
        name: String,
    },
    /// An instance of the service was changed.
    Instance {
        /// Address and port.
        address: String,
        /// Name of its cluster.
        cluster: String,
    },
    /// The instances were taken offline.
    TakenOffline {
        /// When they come online again, as Unix time in milliseconds.
        until_ms: Option<i64>,
    },
    /// The instances were brought online.
    BroughtOnline,
    /// The weight of the instances was set.
    Weight {
        /// The new weight.
        weight: f64,
    },
    /// The metadata of the instances was changed.
    Metadata,
    /// Exactly one version of a prompt or a skill was changed.
    AiVersion {
        /// The version.
        version: String,
        /// Its new state; null if it was deleted.
        state: Option<State>,
    },
    /// A version of the secret was set.
    SecretVersion {
        /// Number of the version.
        version: u64,
    },
    /// The secret was exported as a part of a config.
    ExportedIn {
        /// The config, as `group/dataId`.
        config: String,
    },
    /// The user is the initial administrator.
    FirstAdministrator,
    /// The password change has not ended the logins of the user.
    LoginsKept,
    /// The role that was assigned or removed, the role of a token, or a role from an identity provider.
    Role {
        /// Name of the role.
        name: String,
    },
    /// An external account was linked.
    AccountSource {
        /// `ldap`, or the URL of an identity provider.
        source: String,
    },
    /// The permission that was granted or revoked.
    Permission {
        /// The resource pattern.
        resource: String,
        /// `r`, `w` or `rw`.
        actions: String,
    },
    /// Client authentication was switched.
    Authentication {
        /// Whether clients must now log in.
        is_required: bool,
    },
    /// The conditions of a client limit.
    Limit {
        /// Such as `address=10.0.7.0/24 requests=200`.
        conditions: String,
    },
    /// A switch was set.
    Value {
        /// The new value; `...` if it is long.
        value: String,
    },
    /// A switch or a setting was reset to its default.
    Reset,
    /// The syntax check of the namespace was set.
    SyntaxCheck {
        /// The new mode.
        mode: Mode,
        /// Number of Data ID patterns that have their own mode.
        exceptions: usize,
    },
    /// A quota was set.
    Quota {
        /// Maximum number of configs.
        configs: u64,
    },
    /// The namespace had this parent before the change.
    PreviousParent {
        /// ID of the parent.
        parent: String,
        /// Whether services were inherited too.
        services: bool,
    },
    /// The namespace has this parent after the change. Without this note, the link has ended.
    Parent {
        /// ID of the parent.
        parent: String,
        /// Whether services are inherited too.
        services: bool,
    },
    /// The namespace has a color.
    Colour {
        /// The color.
        colour: Colour,
    },
    /// The namespace has environment-specific keys.
    EnvironmentKeys {
        /// The keys.
        keys: Vec<String>,
    },
    /// A detail in a format that this version does not know.
    Other {
        /// The stored text.
        text: String,
    },
}

impl AuditSubject {
    /// The namespace of the object.
    pub fn namespace(&self) -> Option<&str> {
        self.namespace_id.as_deref()
    }

    /// The group and name, for a config, a service, or a proposal that changes configs.
    pub fn item(&self) -> Option<(&str, &str)> {
        Some((self.group_name.as_deref()?, &self.name))
    }

    /// The ID of the proposal that the row is about.
    pub fn proposal_id(&self) -> Option<u64> {
        self.notes.iter().find_map(|note| match note {
            AuditNote::Proposal { id } => Some(*id),
            _ => None,
        })
    }

    /// The number of affected configs or instances other than the named one.
    pub fn more_count(&self) -> Option<u64> {
        self.notes.iter().find_map(|note| match note {
            AuditNote::More { count } => Some(*count),
            _ => None,
        })
    }
}

impl Default for AuditSubject {
    fn default() -> AuditSubject {
        AuditSubject {
            kind: StoredKind::Audit,
            r#type: SubjectType::Unknown,
            namespace_id: None,
            group_name: None,
            name: String::new(),
            notes: Vec::new(),
        }
    }
}
