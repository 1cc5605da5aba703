//! Flags shared by all commands that change configs or the AI registry.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;

use client::ReleaseOptions;

/// Flags that propose a change, schedule it, or bypass an approval rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ApprovalFlags {
    /// Create a proposal, which other users review before it is published.
    #[arg(long)]
    pub(crate) propose: bool,
    /// Schedule the change for this time, for example 2027-01-01T02:00+08:00. It remains a proposal until then.
    #[arg(long, value_name = "TIME", value_parser = super::time::parse_time)]
    pub(crate) at: Option<i64>,
    /// Publish immediately, without the required approvals. Requires the emergency role; the reason is recorded in the
    /// history.
    #[arg(long, value_name = "REASON", value_parser = NonEmptyStringValueParser::new(), conflicts_with_all = ["propose", "at"])]
    pub(crate) emergency: Option<String>,
    /// Make the change even if current listeners of the config may not read the secrets that it then uses, or if a
    /// parser would change the value of a secret.
    #[arg(long)]
    pub(crate) force: bool,
}

impl ApprovalFlags {
    pub(crate) fn release_mode(&self, is_dry_run: bool) -> ReleaseOptions {
        ReleaseOptions {
            is_proposed: self.propose,
            at_ms: self.at,
            emergency: self.emergency.clone().unwrap_or_default(),
            is_dry_run,
            part_of: None,
            is_forced: self.force,
        }
    }
}

/// How a change is released.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ReleaseModeFlags {
    #[command(flatten)]
    pub(crate) approval: ApprovalFlags,
    /// Show what would change, without applying it.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

impl ReleaseModeFlags {
    pub(crate) fn release_mode(&self) -> ReleaseOptions {
        self.approval.release_mode(self.dry_run)
    }
}
