//! `rnacos webhook …`

use clap::{Args, Subcommand};

use super::server::ConnectionArgs;

/// `rnacos webhook …`
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum WebhookCommand {
    /// List the webhooks, and whether their receivers accept messages.
    Ls {
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Add a webhook and print its signing secret, which is shown only once.
    Add {
        /// URL of the receiver.
        address: String,
        #[command(flatten)]
        change: WebhookOptions,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Update a webhook.
    ///
    /// Options that are not specified keep their values. The pattern '*' removes a restriction.
    Set {
        /// ID of the webhook, from `rnacos webhook ls`.
        number: u32,
        /// New URL of the receiver.
        #[arg(long)]
        address: Option<String>,
        /// Enable or disable the webhook.
        #[arg(long, value_name = "BOOL")]
        on: Option<bool>,
        #[command(flatten)]
        change: WebhookOptions,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Send a test message and print the response of the receiver.
    Test {
        /// ID of the webhook, from `rnacos webhook ls`.
        number: u32,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Retry a failing or stopped webhook immediately.
    Resume {
        /// ID of the webhook, from `rnacos webhook ls`.
        number: u32,
        /// Skip the undelivered change events. The next message reports how many were skipped.
        #[arg(long)]
        skip: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Delete a webhook.
    Rm {
        /// ID of the webhook, from `rnacos webhook ls`.
        number: u32,
        #[command(flatten)]
        server: ConnectionArgs,
    },
}

/// The options of a webhook: its name, its event filter and its message format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct WebhookOptions {
    /// Name of the webhook [default: the host of the address].
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Message format.
    #[arg(long, value_parser = ["plain", "dingtalk", "feishu", "wecom", "slack"])]
    pub(crate) form: Option<String>,
    /// Language of chat messages [default: en].
    #[arg(long, value_parser = ["en", "zh"])]
    pub(crate) language: Option<String>,
    /// Secret used to sign messages.
    #[arg(long, env = "RNACOS_WEBHOOK_SECRET", hide_env_values = true)]
    pub(crate) secret: Option<String>,
    /// Send only these kinds of events, separated by commas.
    #[arg(
        long,
        value_delimiter = ',',
        value_parser = ["config", "proposal", "administration", "service", "node", "login", "backup"]
    )]
    pub(crate) kinds: Vec<String>,
    /// Exclude events of namespaces other than this one; `*` matches any string.
    #[arg(long, value_name = "NAMESPACE")]
    pub(crate) of_namespace: Option<String>,
    /// Limit config and service events to this group; `*` matches any string.
    #[arg(long, value_name = "GROUP", value_parser = super::parse_non_blank)]
    pub(crate) of_group: Option<String>,
    /// Limit config and service events to this Data ID or service name; `*` matches any string.
    #[arg(long, value_name = "NAME", value_parser = super::parse_non_blank)]
    pub(crate) of_name: Option<String>,
}
