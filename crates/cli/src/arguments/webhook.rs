//! `rnacos webhook …`

use clap::{Args, Subcommand};

use super::server::Server;

/// `rnacos webhook …`
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum WebhookCommand {
    /// List the webhooks, and whether their receivers accept messages.
    Ls {
        #[command(flatten)]
        server: Server,
    },
    /// Add a webhook. Prints the secret for signatures, which is never shown again.
    Add {
        /// Address of the receiver.
        address: String,
        #[command(flatten)]
        change: HookArguments,
        #[command(flatten)]
        server: Server,
    },
    /// Change a webhook. What is not given stays as it is, but the filter is replaced as a whole.
    Set {
        /// Number of the webhook, from `rnacos webhook ls`.
        number: u32,
        /// Another address of the receiver.
        #[arg(long)]
        address: Option<String>,
        /// Whether messages are sent.
        #[arg(long, value_name = "BOOL")]
        on: Option<bool>,
        #[command(flatten)]
        change: HookArguments,
        #[command(flatten)]
        server: Server,
    },
    /// Send a message, and print the answer of the receiver.
    Test {
        /// Number of the webhook, from `rnacos webhook ls`.
        number: u32,
        #[command(flatten)]
        server: Server,
    },
    /// Send again after the server has given up.
    Resume {
        /// Number of the webhook, from `rnacos webhook ls`.
        number: u32,
        /// Leave out the changes until now. The next message says how many there were.
        #[arg(long)]
        skip: bool,
        #[command(flatten)]
        server: Server,
    },
    /// Delete a webhook.
    Rm {
        /// Number of the webhook, from `rnacos webhook ls`.
        number: u32,
        #[command(flatten)]
        server: Server,
    },
}

/// The address of a webhook, the changes that are sent to it, and their form.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct HookArguments {
    /// Name of the webhook [default: the host of the address].
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Format of the messages.
    #[arg(long, value_parser = ["plain", "dingtalk", "feishu", "wecom", "slack"])]
    pub(crate) form: Option<String>,
    /// Language of messages for chats [default: en].
    #[arg(long, value_parser = ["en", "zh"])]
    pub(crate) language: Option<String>,
    /// Secret for signatures.
    #[arg(long, env = "RNACOS_WEBHOOK_SECRET", hide_env_values = true)]
    pub(crate) secret: Option<String>,
    /// Only these kinds of messages, separated by commas.
    #[arg(
        long,
        value_delimiter = ',',
        value_parser = ["config", "proposal", "administration", "service", "node", "login", "backup"]
    )]
    pub(crate) kinds: Vec<String>,
    /// Nothing of other namespaces than this one; `*` matches any text.
    #[arg(long, value_name = "ID")]
    pub(crate) of_namespace: Option<String>,
    /// Only configs and services of this group; `*` matches any text.
    #[arg(long, value_name = "GROUP")]
    pub(crate) of_group: Option<String>,
    /// Only configs with this data ID, and services with this name; `*` matches any text.
    #[arg(long, value_name = "NAME")]
    pub(crate) of_name: Option<String>,
}
