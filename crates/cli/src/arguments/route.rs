//! The flags that every command has which changes configs or the AI registry.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;

use client::ReleaseOptions;

/// The ways around or through a rule for approvals.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ApprovalFlags {
    /// Open a proposal. Others look at it before it is published.
    #[arg(long)]
    pub(crate) propose: bool,
    /// Publish it at this time, for example 2027-01-01T02:00+08:00. Until then it is a proposal.
    #[arg(long, value_name = "TIME", value_parser = super::time::parse_time)]
    pub(crate) at: Option<i64>,
    /// Publish it now without the approvals that a rule asks for. Needs the emergency role; the history keeps the reason.
    #[arg(long, value_name = "REASON", value_parser = NonEmptyStringValueParser::new(), conflicts_with_all = ["propose", "at"])]
    pub(crate) emergency: Option<String>,
}

impl ApprovalFlags {
    pub(crate) fn route(&self, is_dry_run: bool) -> ReleaseOptions {
        ReleaseOptions {
            is_proposed: self.propose,
            at_ms: self.at,
            emergency: self.emergency.clone().unwrap_or_default(),
            is_dry_run,
            part_of: None,
        }
    }
}

/// How a change is released.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct RouteFlags {
    #[command(flatten)]
    pub(crate) approval: ApprovalFlags,
    /// Only show what would change.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

impl RouteFlags {
    pub(crate) fn route(&self) -> ReleaseOptions {
        self.approval.route(self.dry_run)
    }
}
