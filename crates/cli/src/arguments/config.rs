//! `rnacos config …`

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueHint};

use super::gray::{GrayCommand, GrayTarget};
use super::names::DirectoryNamespace;
use super::release_options::{ApprovalFlags, ReleaseModeFlags};
use super::server::ConnectionArgs;
use domain::api::promotion::SuffixMapping;
use domain::application_data::ApplicationData;
use domain::config::Pattern;

/// The key of a config.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct ConfigName {
    /// Data ID of the config, or its full name as GROUP/DATA_ID or NAMESPACE/GROUP/DATA_ID.
    pub(crate) data_id: String,
    #[command(flatten)]
    pub(crate) place: NamespacedGroup,
}

/// A group in a namespace.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct NamespacedGroup {
    /// ID or name of the namespace.
    #[arg(
        short,
        long,
        env = "RNACOS_NAMESPACE",
        value_name = "NAMESPACE",
        default_value = "public"
    )]
    pub(crate) namespace: String,
    /// Name of the group.
    #[arg(short, long, value_name = "GROUP", default_value = "DEFAULT_GROUP")]
    pub(crate) group: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Print the content of a config.
    Get {
        #[command(flatten)]
        name: ConfigName,
        /// Print this gray version instead of the stable one. The name can be omitted if the config has only one.
        #[arg(long, value_name = "NAME", num_args = 0..=1)]
        gray: Option<Option<String>>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Publish a file or standard input as a config.
    Put(PutCommand),
    /// List, expand and end gray releases. `put --percent`, `--ips` or `--label` starts one.
    #[command(subcommand)]
    Gray(GrayCommand),
    /// Propose a file or standard input as the new content of a config.
    ///
    /// Other users review the proposal before it is published.
    Propose {
        #[command(flatten)]
        name: ConfigName,
        /// Content file; `-` for standard input.
        #[arg(default_value = "-", value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// Reason for the change.
        #[arg(
            short,
            long,
            value_name = "TEXT",
            default_value = "",
            hide_default_value = true
        )]
        message: String,
        /// Propose deleting the config instead.
        #[arg(long, conflicts_with = "file")]
        delete: bool,
        /// Schedule the proposal to be published at this time if approved, for example 2027-01-01T02:00+08:00.
        #[arg(long, value_name = "TIME", value_parser = super::time::parse_time)]
        at: Option<i64>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// List the open proposals, or show the diff of one proposal.
    Proposals {
        /// ID of the proposal to show.
        number: Option<u64>,
        /// List only the proposals for this namespace.
        #[arg(short, long, value_name = "NAMESPACE", conflicts_with = "number")]
        namespace: Option<String>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Approve another user's proposal.
    Approve {
        /// ID of the proposal, from `rnacos config proposals`.
        number: u64,
        /// Revision of the proposal that you reviewed, as shown by `rnacos config proposals NUMBER`.
        #[arg(long)]
        revision: u64,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Reject a proposal.
    Reject {
        /// ID of the proposal, from `rnacos config proposals`.
        number: u64,
        /// Reason for the rejection.
        #[arg(
            short,
            long,
            value_name = "TEXT",
            default_value = "",
            hide_default_value = true
        )]
        message: String,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Withdraw a proposal.
    Withdraw {
        /// ID of the proposal, from `rnacos config proposals`.
        number: u64,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Publish an approved proposal.
    Publish {
        /// ID of the proposal, from `rnacos config proposals`.
        number: u64,
        /// Revision of the proposal that you reviewed. If omitted in a terminal, the command shows the proposal and
        /// asks for confirmation. If omitted in a script, the proposal is published only if it is approved, or if no
        /// other user has changed it since it was created.
        #[arg(long)]
        revision: Option<u64>,
        /// Wait until all listeners of the changed configs have the new versions. Exit with code 1 if any listener does
        /// not have them within this timeout (30 seconds if no value is specified).
        #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "30")]
        wait: Option<u64>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Edit a config in $EDITOR and publish the result.
    ///
    /// Changes that other users publish in the meantime are merged.
    Edit {
        #[command(flatten)]
        name: ConfigName,
        /// Reason for the change, recorded in the history.
        #[arg(short, long, value_name = "TEXT")]
        message: Option<String>,
        #[command(flatten)]
        route: ReleaseModeFlags,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Compare a directory with its namespace, or a config with a file or with another namespace.
    ///
    /// Exits with code 1 if they differ. With a directory, an error gives code 2.
    Diff(DiffCommand),
    /// Watch a config and print each change.
    Watch {
        #[command(flatten)]
        name: ConfigName,
        /// Exit after this many changes.
        #[arg(long, value_name = "NUMBER")]
        count: Option<u64>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Delete a config.
    Rm {
        #[command(flatten)]
        name: ConfigName,
        /// Reason for the change, recorded in the history.
        #[arg(short, long, value_name = "TEXT")]
        message: Option<String>,
        #[command(flatten)]
        route: ReleaseModeFlags,
        /// Do not ask for confirmation, even if applications then get the config of a parent namespace.
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// List the configs of a namespace.
    Ls {
        /// List only Data IDs that contain this string or match this `*` pattern.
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
        /// List only groups that contain this string or match this `*` pattern.
        #[arg(
            short,
            long,
            value_name = "GROUP",
            default_value = "",
            hide_default_value = true
        )]
        group: String,
        /// List the configs that the namespace inherits, with their source, instead of its own.
        #[arg(long)]
        inherited: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Search the content of configs for a string.
    Search {
        /// String to search for.
        text: String,
        /// ID or name of the namespace to search [default: all namespaces].
        #[arg(short, long, value_name = "NAMESPACE")]
        namespace: Option<String>,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// List the configs that differ between namespaces, such as test and production.
    ///
    /// A config that differs only in environment-specific keys counts as identical.
    Compare {
        /// IDs or names of the namespaces.
        #[arg(required = true, num_args = 2.., value_name = "NAMESPACE")]
        namespaces: Vec<String>,
        /// Compare only configs whose Data ID or group contains this string.
        #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
        name: String,
        /// Also list the configs that are identical in all of the namespaces.
        #[arg(short, long)]
        all: bool,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// List the versions of a config, newest first, or print the content of one version.
    History {
        #[command(flatten)]
        name: ConfigName,
        /// ID of the version to print, as shown in the list.
        version: Option<u64>,
        #[command(flatten)]
        existence: super::MustExistFlag,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Delete the old history of all configs, to free disk space.
    ///
    /// The deleted versions cannot be restored. That includes the only copy of a deleted config.
    TrimHistory(TrimHistoryCommand),
    /// List the listeners of a config, and whether they have the latest version.
    Listeners {
        #[command(flatten)]
        name: ConfigName,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Roll a config back to an earlier version.
    Rollback {
        #[command(flatten)]
        name: ConfigName,
        /// ID of the version, from `rnacos config history` [default: the previous version].
        version: Option<u64>,
        /// Reason for the change, recorded in the history.
        #[arg(short, long, value_name = "TEXT")]
        message: Option<String>,
        #[command(flatten)]
        route: ReleaseModeFlags,
        #[command(flatten)]
        server: ConnectionArgs,
    },
    /// Copy configs from one namespace to another, publishing only those that differ.
    ///
    /// Environment-specific keys (see `namespace keys`) keep the values of the target. Exits with code 1 if a config
    /// is held back because that is not possible.
    Promote(PromoteCommand),
    /// Revert a release: all changes from one command or one proposal.
    Undo(UndoCommand),
    /// Download the configs of a namespace to a directory, as GROUP/DATA_ID files.
    Pull {
        /// Target directory, for example in a Git repository.
        #[arg(value_hint = ValueHint::DirPath, value_parser = super::directory_parser())]
        dir: PathBuf,
        /// Also overwrite or delete files that have local changes.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        options: DirectoryOptions,
    },
    /// Publish the configs in a directory written by `pull`, skipping those that are unchanged.
    ///
    /// Nothing is published if that would revert a change on the server that the directory has not pulled.
    #[command(mut_arg("force", |force| force.help(
        "Overwrite changes on the server that the directory has not pulled"
    )))]
    Push {
        /// Source directory.
        #[arg(value_hint = ValueHint::DirPath, value_parser = super::directory_parser())]
        dir: PathBuf,
        /// Publish the files that are directly in the directory, to this group.
        #[arg(short, long, conflicts_with = "prune")]
        group: Option<String>,
        /// Reason for the change, recorded in the history.
        #[arg(short, long, value_name = "TEXT")]
        message: Option<String>,
        /// Wait until all listeners of the changed configs have the new versions. Exit with code 1 if any listener does
        /// not have them within this timeout (30 seconds if no value is specified).
        #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "30", conflicts_with_all = ["propose", "at", "dry_run"])]
        wait: Option<u64>,
        #[command(flatten)]
        approval: ApprovalFlags,
        #[command(flatten)]
        options: DirectoryOptions,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct TrimHistoryCommand {
    /// Delete the entries that are older than this, for example 7d or 6h; 0s deletes all.
    #[arg(long, value_name = "AGE", value_parser = super::time::parse_age)]
    pub(crate) older_than: std::time::Duration,
    /// Show how much would be deleted, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

impl ConfigCommand {
    /// Whether this is `config diff DIR`.
    pub(crate) fn compares_directory(&self) -> bool {
        matches!(self, Self::Diff(command) if command.compares_directory())
    }

    /// The IDs of the namespaces that the command operates on.
    pub(crate) fn namespaces(&self) -> Vec<&str> {
        let ids = match self {
            Self::Get { name, .. }
            | Self::Put(PutCommand { name, .. })
            | Self::Propose { name, .. }
            | Self::Edit { name, .. }
            | Self::Watch { name, .. }
            | Self::Rm { name, .. }
            | Self::History { name, .. }
            | Self::Listeners { name, .. }
            | Self::Rollback { name, .. } => vec![&name.place.namespace],
            Self::Diff(command) => command.namespace.id.iter().chain(&command.with).collect(),
            Self::Ls { namespace, .. } => vec![namespace],
            Self::Search { namespace, .. }
            | Self::Proposals { namespace, .. }
            | Self::Undo(UndoCommand { namespace, .. }) => namespace.iter().collect(),
            Self::Compare { namespaces, .. } => namespaces.iter().collect(),
            Self::Promote(command) => vec![&command.from, &command.to],
            Self::Pull { options, .. } | Self::Push { options, .. } => options.namespace.id.iter().collect(),
            Self::Gray(_)
            | Self::TrimHistory(_)
            | Self::Approve { .. }
            | Self::Reject { .. }
            | Self::Withdraw { .. }
            | Self::Publish { .. } => Vec::new(),
        };
        ids.into_iter().map(String::as_str).collect()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct PutCommand {
    #[command(flatten)]
    pub(crate) name: ConfigName,
    /// Content file; `-` for standard input.
    #[arg(default_value = "-", value_hint = ValueHint::FilePath)]
    pub(crate) file: PathBuf,
    /// Config type, for example yaml [default: the current type; for a new config, the extension of the data ID].
    #[arg(long = "type", value_name = "TYPE")]
    pub(crate) kind: Option<String>,
    /// Reason for the change, recorded in the history.
    #[arg(short, long, value_name = "TEXT")]
    pub(crate) message: Option<String>,
    /// Publish only if the current content has this MD5.
    #[arg(long, value_name = "MD5")]
    pub(crate) if_md5: Option<String>,
    /// Wait until all listeners of the config have the new version. Exit with code 1 if any listener does not have it
    /// within this timeout (30 seconds if no value is specified).
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "30", conflicts_with_all = ["propose", "at", "dry_run"])]
    pub(crate) wait: Option<u64>,
    #[command(flatten)]
    pub(crate) target: GrayTarget,
    #[command(flatten)]
    pub(crate) route: ReleaseModeFlags,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct DiffCommand {
    /// A directory of GROUP/DATA_ID files. With a file or --with, the Data ID or the full name of a config.
    #[arg(value_name = "DIR_OR_DATA_ID", value_hint = ValueHint::AnyPath)]
    pub(crate) data_id: String,
    /// File to compare the config with; `-` for standard input.
    #[arg(value_hint = ValueHint::FilePath, conflicts_with_all = ["prune", "exclude", "include"])]
    pub(crate) file: Option<PathBuf>,
    /// Compare with the config of the same name in this namespace.
    #[arg(long, value_name = "NAMESPACE", conflicts_with_all = ["file", "prune", "exclude", "include"])]
    pub(crate) with: Option<String>,
    #[command(flatten)]
    pub(crate) namespace: DirectoryNamespace,
    /// Group of the config, or of the files that are directly in the directory [default: DEFAULT_GROUP].
    #[arg(short, long, value_name = "GROUP")]
    pub(crate) group: Option<String>,
    /// Also show the configs that are not in the directory, as deletions.
    #[arg(long, conflicts_with = "group")]
    pub(crate) prune: bool,
    #[command(flatten)]
    pub(crate) excluded: ExcludePatterns,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

impl DiffCommand {
    /// Whether the command compares a directory instead of one config.
    pub(crate) fn compares_directory(&self) -> bool {
        self.file.is_none() && self.with.is_none()
    }

    /// The config that the command compares, unless it compares a directory.
    pub(crate) fn config_name(&self) -> ConfigName {
        ConfigName {
            data_id: self.data_id.clone(),
            place: NamespacedGroup {
                namespace: self.namespace.id.as_deref().unwrap_or("public").to_owned(),
                group: self.group.as_deref().unwrap_or("DEFAULT_GROUP").to_owned(),
            },
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct PromoteCommand {
    /// ID or name of the source namespace.
    #[arg(value_name = "NAMESPACE")]
    pub(crate) from: String,
    /// ID or name of the target namespace.
    #[arg(value_name = "NAMESPACE")]
    pub(crate) to: String,
    /// Promote only configs and AI registry entries whose names contain this string or match this `*` pattern.
    /// `mcp/NAME` and `agent/NAME` select one entry, even if applications register it.
    #[arg(default_value = "", hide_default_value = true)]
    pub(crate) pattern: String,
    /// Let this environment-specific key follow the source, if the target has no value that can be kept, or a list item
    /// that the source does not have. Otherwise its config is held back, even with --yes. Can be repeated; `*` matches
    /// any string.
    #[arg(long, value_name = "KEY")]
    pub(crate) confirm_key: Vec<String>,
    /// Let this environment-specific key stay as it is in the target: absent, or in a list item that only the target
    /// has. Can be repeated; `*` matches any string.
    #[arg(long, value_name = "KEY")]
    pub(crate) keep_key: Vec<String>,
    /// Replace the suffix of the Data IDs that have it. With `dev=prod`, shop-dev.yml is promoted to shop-prod.yml.
    #[arg(long, value_name = "FROM=TO", value_parser = parse_suffix_mapping)]
    pub(crate) map_suffix: Option<SuffixMapping>,
    /// Reason for the change, recorded in the history.
    #[arg(short, long, value_name = "TEXT")]
    pub(crate) message: Option<String>,
    /// Wait until all listeners of the changed configs have the new versions. Exit with code 1 if any listener does not
    /// have them within this timeout (30 seconds if no value is specified).
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "30", conflicts_with_all = ["propose", "at", "dry_run"])]
    pub(crate) wait: Option<u64>,
    #[command(flatten)]
    pub(crate) route: ReleaseModeFlags,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

fn parse_suffix_mapping(text: &str) -> Result<SuffixMapping, &'static str> {
    let is_word = |suffix: &str| suffix.starts_with(char::is_alphanumeric);
    match text.split_once('=') {
        Some((from, to)) if is_word(from) && is_word(to) => Ok(SuffixMapping {
            from: from.to_owned(),
            to: to.to_owned(),
        }),
        _ => Err("expected two suffixes without their separator, such as dev=prod"),
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct UndoCommand {
    /// ID or name of the namespace [default: all, with --release].
    #[arg(value_name = "NAMESPACE", required_unless_present = "release")]
    pub(crate) namespace: Option<String>,
    /// Revert the most recent release that has this message.
    #[arg(short, long, value_name = "TEXT", required_unless_present = "release", value_parser = super::parse_non_blank)]
    pub(crate) message: Option<String>,
    /// ID of the release, from `rnacos config history`.
    #[arg(long, value_name = "ID", conflicts_with = "message")]
    pub(crate) release: Option<u64>,
    #[command(flatten)]
    pub(crate) route: ReleaseModeFlags,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

/// Options of `pull` and `push`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct DirectoryOptions {
    #[command(flatten)]
    pub(crate) namespace: DirectoryNamespace,
    /// With `pull`, delete files that are not in the namespace. With `push`, delete configs that are not in the
    /// directory.
    #[arg(long)]
    pub(crate) prune: bool,
    #[command(flatten)]
    pub(crate) excluded: ExcludePatterns,
    /// Show what would change, without applying it.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

/// Configs that a command neither reads nor changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ExcludePatterns {
    /// Skip configs whose Data ID or GROUP/DATA_ID matches this pattern; `*` matches any string. Can be repeated.
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<String>,
    /// Do not skip the configs that match this pattern although applications write them, such as Dubbo's metadata and
    /// the configs of the AI registry. Can be repeated.
    #[arg(long, value_name = "PATTERN")]
    include: Vec<String>,
}

impl ExcludePatterns {
    /// Skips no config, not even those that applications write.
    pub(crate) fn including_all() -> ExcludePatterns {
        ExcludePatterns {
            exclude: Vec::new(),
            include: vec!["*".to_owned()],
        }
    }

    /// Whether applications write this config, and no `--include` pattern matches it.
    pub(crate) fn skips_application_data(
        &self,
        group: &str,
        data_id: &str,
        attributes: Option<&client::Attributes>,
    ) -> bool {
        let kind = match attributes {
            Some(attributes) => {
                ApplicationData::of(group, data_id, &attributes.to_stored_attributes(data_id))
            }
            None => ApplicationData::of_name(group, data_id),
        };
        let is_included = |pattern: &String| pattern_matches_config(pattern, group, data_id);
        kind.is_some() && !self.include.iter().any(is_included)
    }

    /// Whether a config on the server is excluded, or is written by applications and not included.
    pub(crate) fn skips(&self, config: &client::ListedConfig) -> bool {
        self.contains(&config.group, &config.data_id)
            || self.skips_application_data(&config.group, &config.data_id, config.attributes.as_deref())
    }

    pub(crate) fn contains(&self, group: &str, data_id: &str) -> bool {
        self.exclude
            .iter()
            .any(|pattern| pattern_matches_config(pattern, group, data_id))
    }

    /// Warns about each `--exclude` pattern that matches none of the given configs, because such a pattern protects no
    /// config from deletion.
    pub(crate) fn warn_about_unmatched_patterns<'a>(
        &self,
        names: impl Iterator<Item = &'a (String, String)> + Clone,
    ) {
        for pattern in &self.exclude {
            if !names
                .clone()
                .any(|(group, data_id)| pattern_matches_config(pattern, group, data_id))
            {
                crate::output::warn(format_args!("--exclude {pattern} matches no config"));
            }
        }
    }
}

fn pattern_matches_config(text: &str, group: &str, data_id: &str) -> bool {
    let pattern = Pattern::blur(text);
    !text.is_empty() && (pattern.matches(data_id) || pattern.matches(&format!("{group}/{data_id}")))
}
