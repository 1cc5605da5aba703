//! `rnacos service …`, `rnacos machine …` and `rnacos namespace …`

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};

use super::config::NamespacedGroup;
use super::server::ConnectionArgs;
use settings::{parse_host_port, parse_interval};

/// The key of a service.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct ServiceName {
    /// Name of the service.
    pub(crate) service: String,
    #[command(flatten)]
    pub(crate) place: NamespacedGroup,
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum ServiceCommand {
    /// List the services of a namespace.
    Ls {
        /// List only names that contain this string or match this `*` pattern.
        #[arg(default_value = "", hide_default_value = true)]
        pattern: String,
        /// ID or name of the namespace.
        #[arg(
            short,
            long,
            env = "RNACOS_NAMESPACE",
            value_name = "NAMESPACE",
            default_value = "public"
        )]
        namespace: String,
        /// List the services that the namespace inherits, with their source, instead of its own.
        #[arg(long)]
        inherited: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// List the instances of a service.
    Get {
        #[command(flatten)]
        name: ServiceName,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Show the callers of a service, and the services and configs that its instances use.
    Callers {
        #[command(flatten)]
        name: ServiceName,
        #[command(flatten)]
        existence: super::MustExistFlag,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// List the services that lost their last instance in the past 24 hours without a deregistration.
    Lost {
        /// Instead of listing services, remove the instances that were retained after a proxy failure disconnected
        /// their clients.
        #[arg(long)]
        drop: bool,
        /// List only the services of this namespace.
        #[arg(short, long, value_name = "NAMESPACE", conflicts_with = "drop")]
        namespace: Option<String>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Watch the instances of a service and print each change.
    Watch {
        #[command(flatten)]
        name: ServiceName,
        /// Exit after this many changes.
        #[arg(long, value_name = "NUMBER")]
        count: Option<u64>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Register a persistent instance, which remains until it is deregistered.
    Register {
        #[command(flatten)]
        name: ServiceName,
        /// Address of the instance.
        #[arg(value_name = "IP:PORT", value_parser = parse_host_port)]
        address: String,
        /// Load-balancing weight, relative to the other instances.
        #[arg(long, default_value = "1")]
        weight: String,
        /// Metadata of the instance. Can be repeated.
        #[arg(long = "metadata", value_name = "KEY=VALUE")]
        metadata: Vec<String>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Deregister a persistent instance, or an ephemeral one whose application is gone.
    Deregister {
        #[command(flatten)]
        name: ServiceName,
        /// Address of the instance.
        #[arg(value_name = "IP:PORT", value_parser = parse_host_port)]
        address: String,
        #[command(flatten)]
        existence: super::MustExistFlag,
        #[command(flatten)]
        server: ConnectionArgs,
    },
}

impl ServiceCommand {
    /// The ID of the namespace that the command operates on.
    pub(crate) fn namespace(&self) -> Option<&str> {
        match self {
            Self::Ls { namespace, .. } => Some(namespace),
            Self::Get { name, .. }
            | Self::Callers { name, .. }
            | Self::Watch { name, .. }
            | Self::Register { name, .. }
            | Self::Deregister { name, .. } => Some(&name.place.namespace),
            Self::Lost { namespace, .. } => namespace.as_deref(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum MachineCommand {
    /// List the instances on a machine.
    Get {
        /// IP address of the machine, or IP:PORT of an instance.
        address: String,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Take all instances of a machine offline. They remain registered, but receive no traffic.
    Offline {
        /// IP address of the machine, or IP:PORT of an instance.
        address: String,
        /// Bring the instances back online after this duration, for example 30m or 2h.
        #[arg(long = "for", value_name = "TIME", value_parser = parse_interval)]
        time: Option<Duration>,
        /// Do not ask for confirmation, even if a service has no other instance.
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Bring all instances of a machine back online.
    Online {
        /// IP address of the machine, or IP:PORT of an instance.
        address: String,
        #[command(flatten)]
        server: ConnectionArgs,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum NamespaceCommand {
    /// List all namespaces.
    Ls {
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Create a namespace.
    Add {
        /// ID of the namespace, as used by clients.
        id: String,
        /// Display name [default: the ID].
        #[arg(long)]
        name: Option<String>,
        /// Description of the namespace.
        #[arg(long, default_value = "", hide_default_value = true)]
        description: String,
        #[command(flatten)]
        child: NewChildOptions,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Show or set the parent of a namespace. Applications get from the parent what their own namespace does not have.
    ///
    /// A user who may read a name in the namespace may also read what it inherits under that name. The command lists
    /// what applications gain or lose before it changes anything.
    Parent(ParentCommand),
    /// Show or set how configs with syntax errors are handled.
    ///
    /// The syntax check covers JSON, YAML, TOML, XML and properties.
    Syntax {
        /// ID or name of the namespace.
        #[arg(value_name = "NAMESPACE")]
        id: String,
        /// `off`: do not check. `warn`: publish invalid configs with a warning. `refuse`: reject invalid configs.
        #[arg(value_parser = ["off", "warn", "refuse"])]
        mode: Option<String>,
        /// Override the mode for matching Data IDs, for example `*.xml=off`. Can be repeated; the first match applies.
        /// Replaces all earlier exceptions, which are otherwise kept.
        #[arg(long, value_name = "PATTERN=MODE", requires = "mode")]
        except: Vec<String>,
        /// Remove all exceptions.
        #[arg(long, requires = "mode", conflicts_with = "except")]
        no_exceptions: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// List or mark environment-specific keys, such as a database address.
    ///
    /// When configs are promoted or cloned from or to this namespace, these keys keep the values of the target.
    Keys {
        /// ID or name of the namespace.
        #[arg(value_name = "NAMESPACE")]
        id: String,
        /// Mark a key and the keys below it, for example `spring.datasource` or `routes[*].uri`. Can be repeated.
        #[arg(long, value_name = "KEY")]
        add: Vec<String>,
        /// Remove a mark. Can be repeated.
        #[arg(long, value_name = "KEY")]
        remove: Vec<String>,
        /// Add the marks even if no config of the namespace has such a key.
        #[arg(long, requires = "add")]
        force: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Show or set the number of approvals required for config changes.
    ///
    /// Lowering the number later also requires approval from other users.
    Approvals {
        /// ID or name of the namespace.
        #[arg(value_name = "NAMESPACE")]
        id: String,
        /// Number of approvals required from other users.
        count: Option<u32>,
        /// Apply only to configs in this group; `*` matches any string. Use `prompt` or `skill` for prompts or skills.
        #[arg(long, value_name = "GROUP", value_parser = super::parse_non_blank)]
        of_group: Option<String>,
        /// Apply only to configs with this Data ID; `*` matches any string.
        #[arg(long, value_name = "NAME", value_parser = super::parse_non_blank)]
        of_name: Option<String>,
        #[command(flatten)]
        more: ApprovalRuleOptions,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Delete a namespace. Its configs and services are kept, and clients can still use them.
    Rm {
        /// ID or name of the namespace.
        #[arg(value_name = "NAMESPACE")]
        id: String,
        /// Do not ask for confirmation, even if the namespace has a parent.
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
}

/// The parent of a new namespace.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct NewChildOptions {
    /// Inherit the configs of this namespace.
    #[arg(long, value_name = "NAMESPACE")]
    pub(crate) parent: Option<String>,
    /// Also inherit the services of the parent.
    #[arg(long, requires = "parent")]
    pub(crate) services: bool,
    /// Let this user read and write in the new namespace. The user must be allowed to read the parent.
    #[arg(long = "for", value_name = "USER", requires = "parent")]
    pub(crate) for_user: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
#[command(group = ArgGroup::new("change").args(["parent", "none"]))]
pub(crate) struct ParentCommand {
    /// ID or name of the namespace.
    #[arg(value_name = "NAMESPACE")]
    pub(crate) id: String,
    /// ID or name of the new parent.
    #[arg(value_name = "NAMESPACE")]
    pub(crate) parent: Option<String>,
    /// Also inherit the services of the parent. Without this flag, only configs are inherited.
    #[arg(long, requires = "change", conflicts_with = "none")]
    pub(crate) services: bool,
    /// End the link to the parent.
    #[arg(long)]
    pub(crate) none: bool,
    /// With --none: first copy the inherited configs into the namespace, so that applications keep them.
    #[arg(long, requires = "change", conflicts_with = "parent")]
    pub(crate) copy: bool,
    /// Change the parent although the namespace or a descendant has approval rules. Requires the role `ROLE_EMERGENCY`.
    #[arg(long, value_name = "REASON", requires = "change")]
    pub(crate) emergency: Option<String>,
    /// Only list what applications would gain or lose.
    #[arg(long, requires = "change")]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

/// Additional scope of an approval rule, and how the rule is changed.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct ApprovalRuleOptions {
    /// Also apply the rule to MCP servers, agents, prompts and skills.
    #[arg(long, requires = "count", conflicts_with_all = ["of_group", "of_name"])]
    pub(crate) with_ai: bool,
    /// Accept approvals only from users with this role, so that the account of an application cannot approve. Approvers
    /// still need write permission. A new rule needs a role, or `'*'` for every account with write permission. An
    /// existing rule keeps its role if this is omitted. Changing or removing the role relaxes the rule.
    #[arg(long, value_name = "ROLE", requires = "count")]
    pub(crate) approver_role: Option<String>,
    /// Submit the approval rule as a proposal, with this reason. Relaxing a rule requires approval from other
    /// administrators.
    #[arg(long, value_name = "REASON", requires = "count")]
    pub(crate) propose: Option<String>,
    /// Relax the approval rule without approvals. Requires the role `ROLE_EMERGENCY`.
    #[arg(long, value_name = "REASON", requires = "count", conflicts_with = "propose")]
    pub(crate) emergency: Option<String>,
}
