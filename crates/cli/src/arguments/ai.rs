//! `rnacos mcp …`, `rnacos agent …`, `rnacos prompt …` and `rnacos skill …`

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueHint};

use super::release_options::ReleaseModeFlags;
use super::server::ConnectionArgs;

/// The target namespace and server.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct NamespaceTarget {
    /// ID or name of the namespace.
    #[arg(
        short,
        long,
        env = "RNACOS_NAMESPACE",
        value_name = "NAMESPACE",
        default_value = "public"
    )]
    pub(crate) namespace: String,
    #[command(flatten)]
    pub(crate) server: ConnectionArgs,
}

/// The description and release options of a change.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct ChangeFlags {
    /// Reason for the change.
    #[arg(
        short,
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) message: String,
    #[command(flatten)]
    pub(crate) route: ReleaseModeFlags,
}

/// The versions of a prompt or skill to delete. Without a flag, all versions are deleted.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct DeleteOptions {
    /// Delete only this version.
    #[arg(long, value_name = "VERSION", value_parser = super::parse_non_blank)]
    pub(crate) release: Option<String>,
    /// Delete only old versions. Keeps this many of the newest versions, the version marked as latest, labelled
    /// and rolled-back versions, and the draft.
    #[arg(long, value_name = "COUNT", conflicts_with = "release")]
    pub(crate) keep: Option<usize>,
    #[command(flatten)]
    pub(crate) existence: super::MustExistFlag,
}

/// The subcommands shared by MCP servers and agents.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum McpOrAgentCommand {
    /// List MCP servers or agents.
    Ls {
        /// List only names that contain this string.
        #[arg(default_value = "", hide_default_value = true)]
        pattern: String,
        #[command(flatten)]
        place: NamespaceTarget,
    },
    /// Print an MCP server or agent as JSON, including its endpoints.
    Get {
        /// Name of the MCP server or agent.
        name: String,
        /// Version to get [default: the latest].
        #[arg(long, value_name = "VERSION")]
        release: Option<String>,
        #[command(flatten)]
        place: NamespaceTarget,
    },
    /// Release a version from a JSON file.
    ///
    /// For an MCP server, the file is an MCP Registry server.json, the output of `get`, or an object with the fields
    /// serverSpecification, toolSpecification, resourceSpecification and endpointSpecification. For an agent, it is the
    /// agent card. The version is marked as latest, unless the current latest version is higher.
    Put {
        /// JSON file; `-` for standard input.
        #[arg(default_value = "-", value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// Mark this version as latest, even if the current latest version is higher.
        #[arg(long)]
        latest: bool,
        #[command(flatten)]
        way: ChangeFlags,
        #[command(flatten)]
        place: NamespaceTarget,
    },
    /// Mark an existing version as the latest.
    ///
    /// If it is an earlier version, this is a rollback: the version that it replaces is recorded as rolled back, and
    /// no deployment or withdrawal marks that version as the latest again.
    SetLatest {
        /// Name of the MCP server or agent.
        name: String,
        /// Version to mark.
        #[arg(value_name = "VERSION", value_parser = super::parse_non_blank)]
        release: String,
        #[command(flatten)]
        way: ChangeFlags,
        #[command(flatten)]
        place: NamespaceTarget,
    },
    /// Delete an MCP server or agent.
    Rm {
        /// Name of the MCP server or agent.
        name: String,
        /// Delete only this version.
        #[arg(long, value_name = "VERSION", value_parser = super::parse_non_blank)]
        release: Option<String>,
        #[command(flatten)]
        existence: super::MustExistFlag,
        #[command(flatten)]
        way: ChangeFlags,
        #[command(flatten)]
        place: NamespaceTarget,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum PromptCommand {
    /// List prompts.
    Ls {
        /// List only names that contain this string.
        #[arg(default_value = "", hide_default_value = true)]
        pattern: String,
        #[command(flatten)]
        place: NamespaceTarget,
    },
    /// Print the template of a prompt.
    Get {
        /// Name of the prompt.
        name: String,
        /// Version to get [default: the latest].
        #[arg(long, value_name = "VERSION")]
        release: Option<String>,
        /// Get the version that has this label.
        #[arg(long, value_name = "LABEL", conflicts_with = "release")]
        label: Option<String>,
        #[command(flatten)]
        place: NamespaceTarget,
    },
    /// Publish a new version of a prompt, keeping the variables of the latest version.
    Put {
        /// Name of the prompt.
        name: String,
        /// Template file; `-` for standard input.
        #[arg(default_value = "-", value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// Version number [default: the next one].
        #[arg(long, value_name = "VERSION")]
        release: Option<String>,
        #[command(flatten)]
        way: ChangeFlags,
        #[command(flatten)]
        place: NamespaceTarget,
    },
    /// Delete a prompt, or some of its versions.
    Rm {
        /// Name of the prompt.
        name: String,
        #[command(flatten)]
        deleted: DeleteOptions,
        #[command(flatten)]
        way: ChangeFlags,
        #[command(flatten)]
        place: NamespaceTarget,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum SkillCommand {
    /// List skills.
    Ls {
        /// List only names that contain this string.
        #[arg(default_value = "", hide_default_value = true)]
        pattern: String,
        #[command(flatten)]
        place: NamespaceTarget,
    },
    /// Download the files of a skill to a directory.
    Get {
        /// Name of the skill.
        name: String,
        /// Parent directory; the skill is written to its own subdirectory.
        #[arg(default_value = ".", value_hint = ValueHint::DirPath, value_parser = super::directory_parser())]
        dir: PathBuf,
        /// Version to get [default: the latest].
        #[arg(long, value_name = "VERSION")]
        release: Option<String>,
        /// Get the version that has this label.
        #[arg(long, value_name = "LABEL", conflicts_with = "release")]
        label: Option<String>,
        #[command(flatten)]
        place: NamespaceTarget,
    },
    /// Publish the skill in a directory, or all skills in its subdirectories.
    Push(SkillPushCommand),
    /// Delete a skill, or some of its versions.
    Rm {
        /// Name of the skill.
        name: String,
        #[command(flatten)]
        deleted: DeleteOptions,
        #[command(flatten)]
        way: ChangeFlags,
        #[command(flatten)]
        place: NamespaceTarget,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct SkillPushCommand {
    /// Directory that contains SKILL.md, or a parent directory with one subdirectory per skill.
    #[arg(value_hint = ValueHint::DirPath, value_parser = super::directory_parser())]
    pub(crate) dir: PathBuf,
    /// Version number [default: the one in SKILL.md, or else the next one].
    #[arg(long, value_name = "VERSION")]
    pub(crate) release: Option<String>,
    /// Also publish hidden files, which may contain secrets, and generated files. Only .git is excluded.
    #[arg(long)]
    pub(crate) all: bool,
    #[command(flatten)]
    pub(crate) way: ChangeFlags,
    /// Allow anonymous read access to the skill, if the server permits it.
    #[arg(long)]
    pub(crate) public: bool,
    #[command(flatten)]
    pub(crate) place: NamespaceTarget,
}
