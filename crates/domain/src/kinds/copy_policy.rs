//! Defines how commands that copy a namespace handle each object kind: they either copy it or report it as
//! skipped.

use super::StoredKind::{
    self, Agent, ApprovalRule, Audit, ClientLimit, Config, Follow, Gray, History, Instance, Lock,
    LoginSetting, Logout, McpServer, Membership, Namespace, NamespaceSetting, Override, Permission, Prompt,
    Proposal, Quota, Role, Secret, Service, Session, SigningSecret, Skill, Switch, SyntaxRule, Token, User,
    Webhook,
};

/// An operation that copies the contents of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyOperation {
    /// Import from another registry, with `rnacos import` or the console.
    Import,
    /// Export to another registry, with `rnacos export`.
    Export,
    /// Promotion to another namespace, with `rnacos config promote`.
    Promote,
    /// Cloning of selected configs to another namespace.
    Clone,
    /// Live sync with a running registry, with `rnacos follow`.
    Follow,
}

impl CopyOperation {
    /// All copy operations.
    pub const ALL: [CopyOperation; 5] = [
        CopyOperation::Import,
        CopyOperation::Export,
        CopyOperation::Promote,
        CopyOperation::Clone,
        CopyOperation::Follow,
    ];

    /// Returns the command name.
    pub fn name(self) -> &'static str {
        match self {
            CopyOperation::Import => "import",
            CopyOperation::Export => "export",
            CopyOperation::Promote => "promote",
            CopyOperation::Clone => "clone",
            CopyOperation::Follow => "follow",
        }
    }

    /// Returns the namespaced kinds that this operation skips, each with the reason.
    pub fn skipped_kinds(self) -> impl Iterator<Item = (StoredKind, &'static str)> {
        StoredKind::ALL
            .iter()
            .filter_map(move |&kind| match kind.copy_policy(self) {
                CopyPolicy::Skipped(reason) => Some((kind, reason)),
                CopyPolicy::Copied | CopyPolicy::ClusterScoped | CopyPolicy::Internal => None,
            })
    }

    /// Returns the cluster-scoped kinds that this operation skips. Its report lists them once.
    pub fn skipped_cluster_scoped_kinds(self) -> impl Iterator<Item = StoredKind> {
        let all = StoredKind::ALL.iter().copied();
        all.filter(move |kind| kind.copy_policy(self) == CopyPolicy::ClusterScoped)
    }
}

/// How a copy operation handles an object kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyPolicy {
    /// The object kind is copied. If the source cannot expose it or the target cannot store it, the command's
    /// report says so.
    Copied,
    /// The kind is skipped. If the namespace has objects of this kind, the report lists them with this reason.
    Skipped(&'static str),
    /// The object kind is skipped because it is cluster-scoped. The report lists all such kinds once.
    ClusterScoped,
    /// The object kind is internal server state. It is not user data, so it is neither copied nor reported.
    Internal,
}

impl StoredKind {
    /// Returns how `copier` handles this object kind.
    pub fn copy_policy(self, copier: CopyOperation) -> CopyPolicy {
        use CopyOperation::{Clone, Export, Import, Promote};
        use CopyPolicy::{ClusterScoped, Copied, Internal, Skipped};
        match (self, copier) {
            (Config | McpServer | Agent, _) => Copied,
            (Namespace, Import | Export | CopyOperation::Follow) => Copied,
            (Namespace, Promote | Clone) => {
                Skipped("the target namespace keeps its own name and description")
            }
            (Gray, Import | Export) => Copied,
            (Gray, Promote | Clone | CopyOperation::Follow) => {
                Skipped("gray rules apply only to clients of the source namespace")
            }
            (History, Import | Export) => Copied,
            (History, Promote | Clone | CopyOperation::Follow) => {
                Skipped("the target namespace keeps its own config history")
            }
            (Prompt | Skill, Import | Export | Promote | CopyOperation::Follow) => Copied,
            (Prompt | Skill, Clone) => Skipped(
                "clone copies only the selected configs; use `rnacos config promote` to copy prompts and skills",
            ),
            (Secret, CopyOperation::Follow) => Copied,
            (Secret, Import | Export | Promote | Clone) => {
                Skipped("each namespace has its own values; set them with `rnacos secret set`")
            }
            (Service, Import | Export) | (Instance, Import | Export | CopyOperation::Follow) => Copied,
            (Service, CopyOperation::Follow) => Skipped("service settings are not synced between registries"),
            (Service | Instance, Promote | Clone) => Skipped("services are not copied between namespaces"),
            (Override, _) => {
                Skipped("instance overrides are not copied; set them again in the target namespace")
            }
            (Proposal, _) => {
                Skipped("approvals cannot be copied; create the proposals again in the target namespace")
            }
            (ApprovalRule, _) => Skipped("set approval rules with `rnacos namespace approvals`"),
            (SyntaxRule, _) => Skipped("set syntax rules with `rnacos namespace syntax`"),
            (NamespaceSetting, _) => Skipped("edit namespace settings on the namespace page of the console"),
            (Quota, _) => Skipped(
                "quotas are not copied (rnacos does not enforce them); set them again in the target namespace if your \
                 tools read them",
            ),
            (User | Role | Permission, Import | Export) => Copied,
            (User | Role | Permission, Promote | Clone | CopyOperation::Follow)
            | (Switch | Webhook | ClientLimit | Token | LoginSetting | Audit | Lock | Follow, _) => {
                ClusterScoped
            }
            (Membership | Session | SigningSecret | Logout, _) => Internal,
        }
    }
}
