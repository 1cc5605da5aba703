//! `rnacos service …`, `rnacos machine …` and `rnacos namespace …`

use std::time::Duration;

use clap::{Args, Subcommand};

use super::config::NamespacedGroup;
use super::server::Server;
use engine::settings::{host_port, interval};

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
        /// Only names that contain this text, or match this pattern with `*`.
        #[arg(default_value = "", hide_default_value = true)]
        pattern: String,
        /// ID of the namespace.
        #[arg(
            short,
            long,
            env = "RNACOS_NAMESPACE",
            value_name = "ID",
            default_value = "public"
        )]
        namespace: String,
        #[command(flatten)]
        server: Server,
    },
    /// List the instances of a service.
    Get {
        #[command(flatten)]
        name: ServiceName,
        #[command(flatten)]
        server: Server,
    },
    /// Show who calls a service, what its instances call themselves, and which configs they read.
    Callers {
        #[command(flatten)]
        name: ServiceName,
        #[command(flatten)]
        existence: super::Existence,
        #[command(flatten)]
        server: Server,
    },
    /// List the services that have lost their last instance during the last day without deregistering it.
    Lost {
        /// Instead, remove the instances that are kept because their proxy has failed.
        #[arg(long)]
        drop: bool,
        #[command(flatten)]
        server: Server,
    },
    /// Print each change of the instances of a service as it happens.
    Watch {
        #[command(flatten)]
        name: ServiceName,
        /// End after this number of changes.
        #[arg(long, value_name = "NUMBER")]
        count: Option<u64>,
        #[command(flatten)]
        server: Server,
    },
    /// Register a persistent instance, which stays until it is deregistered.
    Register {
        #[command(flatten)]
        name: ServiceName,
        /// Address of the instance.
        #[arg(value_name = "IP:PORT", value_parser = host_port)]
        address: String,
        /// Share of the requests, relative to the weights of the other instances.
        #[arg(long, default_value = "1")]
        weight: String,
        /// Metadata of the instance. The flag can be repeated.
        #[arg(long = "metadata", value_name = "KEY=VALUE")]
        metadata: Vec<String>,
        #[command(flatten)]
        server: Server,
    },
    /// Deregister a persistent instance.
    Deregister {
        #[command(flatten)]
        name: ServiceName,
        /// Address of the instance.
        #[arg(value_name = "IP:PORT", value_parser = host_port)]
        address: String,
        #[command(flatten)]
        existence: super::Existence,
        #[command(flatten)]
        server: Server,
    },
}

impl ServiceCommand {
    /// The ID of the namespace that the command is about.
    pub(crate) fn namespace(&self) -> Option<&str> {
        match self {
            Self::Ls { namespace, .. } => Some(namespace),
            Self::Get { name, .. }
            | Self::Callers { name, .. }
            | Self::Watch { name, .. }
            | Self::Register { name, .. }
            | Self::Deregister { name, .. } => Some(&name.place.namespace),
            Self::Lost { .. } => None,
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
        server: Server,
    },
    /// Take all instances of a machine out of traffic. They stay registered.
    #[command(alias = "take-out")]
    Offline {
        /// IP address of the machine, or IP:PORT of an instance.
        address: String,
        /// Put them back after this time, for example 30m or 2h.
        #[arg(long = "for", value_name = "TIME", value_parser = interval)]
        time: Option<Duration>,
        /// Do not ask for confirmation, even if a service has no other instance.
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        server: Server,
    },
    /// Put all instances of a machine back into traffic.
    #[command(alias = "put-back")]
    Online {
        /// IP address of the machine, or IP:PORT of an instance.
        address: String,
        #[command(flatten)]
        server: Server,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum NamespaceCommand {
    /// List all namespaces.
    Ls {
        #[command(flatten)]
        server: Server,
    },
    /// Create a namespace.
    Add {
        /// ID of the namespace, which clients use.
        id: String,
        /// Name shown to users [default: the ID].
        #[arg(long)]
        name: Option<String>,
        /// Purpose of the namespace.
        #[arg(long, default_value = "", hide_default_value = true)]
        description: String,
        #[command(flatten)]
        server: Server,
    },
    /// Show or set what happens to configs with a syntax error: JSON, YAML, TOML, XML and properties are checked.
    Syntax {
        /// ID of the namespace.
        id: String,
        /// `off`: nothing is checked. `warn`: they are published with a warning. `refuse`: they are not published.
        #[arg(value_parser = ["off", "warn", "refuse"])]
        mode: Option<String>,
        /// Another mode for some data IDs, for example `*.xml=off`. Can be repeated; the first one that matches counts.
        #[arg(long, value_name = "PATTERN=MODE", requires = "mode")]
        except: Vec<String>,
        #[command(flatten)]
        server: Server,
    },
    /// Show or set how many others must approve changes of configs. To lower it later, others must approve, too.
    Approvals {
        /// ID of the namespace.
        id: String,
        /// How many others must approve.
        count: Option<u32>,
        /// Only configs of this group; `*` matches any text. `prompt` and `skill` stand for prompts and skills.
        #[arg(long, value_name = "GROUP", default_value = "", hide_default_value = true)]
        of_group: String,
        /// Only configs with this data ID; `*` matches any text.
        #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
        of_name: String,
        #[command(flatten)]
        more: MoreOfRules,
        #[command(flatten)]
        server: Server,
    },
    /// Delete a namespace. Its configs and services are kept, and clients can still use them.
    Rm {
        /// ID of the namespace.
        id: String,
        #[command(flatten)]
        server: Server,
    },
}

/// What else a rule covers, and how it is set.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct MoreOfRules {
    /// Also set the rule for MCP servers, agents, prompts and skills.
    #[arg(long, requires = "count", conflicts_with_all = ["of_group", "of_name"])]
    pub(crate) with_ai: bool,
    /// Propose the rule with this reason. Other administrators must approve a lower rule.
    #[arg(long, value_name = "REASON", requires = "count")]
    pub(crate) propose: Option<String>,
    /// Lower the rule without approvals. Needs the role `ROLE_EMERGENCY`.
    #[arg(long, value_name = "REASON", requires = "count", conflicts_with = "propose")]
    pub(crate) emergency: Option<String>,
}
