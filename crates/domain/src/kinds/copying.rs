//! What the commands that copy a namespace do with each kind: they copy it, or they name it in their report.

use super::StoredKind::{
    self, Agent, ApprovalRule, Audit, ClientLimit, Config, Follow, History, Instance, Lock, LoginSetting,
    McpServer, Membership, Namespace, NamespaceSetting, Override, Permission, Prompt, Proposal, Quota, Role,
    Service, Session, SigningSecret, Skill, Switch, SyntaxRule, Token, User, Variant, Webhook,
};

/// Something that copies what a namespace has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Copier {
    /// `rnacos import`, and the import of the console: from another registry.
    Import,
    /// `rnacos export`: to another registry.
    Export,
    /// `rnacos config promote`: to another namespace.
    Promote,
    /// The clone of chosen configs: to another namespace.
    Clone,
    /// `rnacos follow`: from and to a running registry.
    Follow,
}

impl Copier {
    /// All copiers.
    pub const ALL: [Copier; 5] = [
        Copier::Import,
        Copier::Export,
        Copier::Promote,
        Copier::Clone,
        Copier::Follow,
    ];

    /// The name of its command.
    pub fn name(self) -> &'static str {
        match self {
            Copier::Import => "import",
            Copier::Export => "export",
            Copier::Promote => "promote",
            Copier::Clone => "clone",
            Copier::Follow => "follow",
        }
    }

    /// The kinds of a namespace that it does not copy, each with the reason.
    pub fn named(self) -> impl Iterator<Item = (StoredKind, &'static str)> {
        StoredKind::ALL
            .iter()
            .filter_map(move |&kind| match kind.copying(self) {
                Copying::Named(reason) => Some((kind, reason)),
                Copying::Copied | Copying::OfCluster | Copying::Internal => None,
            })
    }

    /// The kinds that belong to no namespace and that it leaves behind. Its report names them once.
    pub fn left_with_cluster(self) -> impl Iterator<Item = StoredKind> {
        let all = StoredKind::ALL.iter().copied();
        all.filter(move |kind| kind.copying(self) == Copying::OfCluster)
    }
}

/// What a copier does with a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Copying {
    /// It copies the kind. If one side cannot hold it or does not give it away, the report says so.
    Copied,
    /// It does not. If the namespace has any, the report names them with this reason.
    Named(&'static str),
    /// It does not, because the kind belongs to no namespace. The report names all such kinds once.
    OfCluster,
    /// The kind is the server's own bookkeeping. Nobody has stored it, so nobody can miss it.
    Internal,
}

/// What a thing refers to, and what becomes of the reference in another namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reference {
    /// Nothing.
    None,
    /// Things of this kind in its own namespace, by name. A copy refers to those of its new namespace as it is.
    Beside(StoredKind),
    /// A service, with the id of its namespace. A copier must replace the id if it is that of the source.
    ServiceWithNamespace,
    /// Namespaces, by id or pattern. It is never copied to another namespace, so the reference stays.
    Namespaces,
}

impl StoredKind {
    /// What a copier does with it.
    pub fn copying(self, copier: Copier) -> Copying {
        use Copier::{Clone, Export, Import, Promote};
        use Copying::{Copied, Internal, Named, OfCluster};
        match (self, copier) {
            (Config | McpServer | Agent, _) => Copied,
            (Namespace, Import | Export | Copier::Follow) => Copied,
            (Namespace, Promote | Clone) => Named("the target keeps its own name and description"),
            (Variant, Import | Export) => Copied,
            (Variant, Promote | Clone | Copier::Follow) => Named("their rules match clients of the source"),
            (History, Import | Export) => Copied,
            (History, Promote | Clone | Copier::Follow) => Named("the target keeps its own history"),
            (Prompt | Skill, Import | Export | Promote | Copier::Follow) => Copied,
            (Prompt | Skill, Clone) => {
                Named("clone copies only the selected configs; use `rnacos config promote` to copy these")
            }
            (Service, Import | Export) | (Instance, Import | Export | Copier::Follow) => Copied,
            (Service, Copier::Follow) => Named("each registry keeps its own"),
            (Service | Instance, Promote | Clone) => Named("each namespace has its own services"),
            (Override, _) => Named("they apply to the instances of the source; set them again"),
            (Proposal, _) => Named("approvals are valid only in the source; create the proposals again"),
            (ApprovalRule, _) => Named("set them with `rnacos namespace approvals`"),
            (SyntaxRule, _) => Named("set them with `rnacos namespace syntax`"),
            (NamespaceSetting, _) => Named("set them on the namespace page of the console"),
            (Quota, _) => Named("they are not enforced; set them again if tools read them"),
            (User | Role | Permission, Import | Export) => Copied,
            (User | Role | Permission, Promote | Clone | Copier::Follow)
            | (Switch | Webhook | ClientLimit | Token | LoginSetting | Audit | Lock | Follow, _) => OfCluster,
            (Membership | Session | SigningSecret, _) => Internal,
        }
    }

    /// What it refers to.
    pub fn reference(self) -> Reference {
        match self {
            McpServer => Reference::ServiceWithNamespace,
            Variant | History | Proposal | ApprovalRule | SyntaxRule => Reference::Beside(Config),
            Agent | Instance | Override => Reference::Beside(Service),
            Permission | Webhook | Follow => Reference::Namespaces,
            Membership | Session | Namespace | Config | Prompt | Skill | Service | NamespaceSetting
            | Quota | Switch | ClientLimit | User | Role | Token | LoginSetting | SigningSecret | Audit
            | Lock => Reference::None,
        }
    }
}
