//! `rnacos mcp …`, `rnacos agent …`, `rnacos prompt …` and `rnacos skill …`

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueHint};

use super::route::RouteFlags;
use super::server::Server;

/// A namespace, and the server that has it.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct Place {
    /// ID of the namespace.
    #[arg(
        short,
        long,
        env = "RNACOS_NAMESPACE",
        value_name = "ID",
        default_value = "public"
    )]
    pub(crate) namespace: String,
    #[command(flatten)]
    pub(crate) server: Server,
}

/// The reason and the route of a change.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct Way {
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
    pub(crate) route: RouteFlags,
}

/// The versions of a prompt or skill that are deleted. Without a flag it is all of them.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct Deleted {
    /// Delete only this version.
    #[arg(long, value_name = "VERSION", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) release: Option<String>,
    /// Delete only old versions: keep this number of the newest, the latest, those with a label, and the draft.
    #[arg(long, value_name = "COUNT", conflicts_with = "release")]
    pub(crate) keep: Option<usize>,
    #[command(flatten)]
    pub(crate) existence: super::Existence,
}

/// What MCP servers and agents have in common.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum DocumentCommand {
    /// List them.
    Ls {
        /// Only names that contain this text.
        #[arg(default_value = "", hide_default_value = true)]
        pattern: String,
        #[command(flatten)]
        place: Place,
    },
    /// Print one as JSON, with its addresses.
    Get {
        /// Name of the MCP server or agent.
        name: String,
        /// Version [default: the latest].
        #[arg(long, value_name = "VERSION")]
        release: Option<String>,
        #[command(flatten)]
        place: Place,
    },
    /// Release a version from a JSON file.
    ///
    /// For an MCP server the file is a server.json of the MCP Registry, is what `get` has printed, or has the fields
    /// serverSpecification, toolSpecification, resourceSpecification and endpointSpecification. For an agent it is the
    /// agent card. The version becomes the latest, unless that is a greater one.
    Put {
        /// The file; `-` for standard input.
        #[arg(default_value = "-", value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// Make it the latest version, even in place of a greater one.
        #[arg(long)]
        latest: bool,
        #[command(flatten)]
        way: Way,
        #[command(flatten)]
        place: Place,
    },
    /// Delete one.
    Rm {
        /// Name of the MCP server or agent.
        name: String,
        /// Delete only this version.
        #[arg(long, value_name = "VERSION")]
        release: Option<String>,
        #[command(flatten)]
        existence: super::Existence,
        #[command(flatten)]
        way: Way,
        #[command(flatten)]
        place: Place,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum PromptCommand {
    /// List prompts.
    Ls {
        /// Only names that contain this text.
        #[arg(default_value = "", hide_default_value = true)]
        pattern: String,
        #[command(flatten)]
        place: Place,
    },
    /// Print the template of a prompt.
    Get {
        /// Name of the prompt.
        name: String,
        /// Version [default: the latest].
        #[arg(long, value_name = "VERSION")]
        release: Option<String>,
        /// The version with this label.
        #[arg(long, value_name = "LABEL", conflicts_with = "release")]
        label: Option<String>,
        #[command(flatten)]
        place: Place,
    },
    /// Publish a new version of a prompt. It keeps the variables of the latest one.
    Put {
        /// Name of the prompt.
        name: String,
        /// File with the template; `-` for standard input.
        #[arg(default_value = "-", value_hint = ValueHint::FilePath)]
        file: PathBuf,
        /// Number of the version [default: the next one].
        #[arg(long, value_name = "VERSION")]
        release: Option<String>,
        #[command(flatten)]
        way: Way,
        #[command(flatten)]
        place: Place,
    },
    /// Delete a prompt, or some of its versions.
    Rm {
        /// Name of the prompt.
        name: String,
        #[command(flatten)]
        deleted: Deleted,
        #[command(flatten)]
        way: Way,
        #[command(flatten)]
        place: Place,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub(crate) enum SkillCommand {
    /// List skills.
    Ls {
        /// Only names that contain this text.
        #[arg(default_value = "", hide_default_value = true)]
        pattern: String,
        #[command(flatten)]
        place: Place,
    },
    /// Write the files of a skill to a folder.
    Get {
        /// Name of the skill.
        name: String,
        /// The folder, in which the skill gets a folder of its own.
        #[arg(default_value = ".", value_hint = ValueHint::DirPath)]
        dir: PathBuf,
        /// Version [default: the latest].
        #[arg(long, value_name = "VERSION")]
        release: Option<String>,
        /// The version with this label.
        #[arg(long, value_name = "LABEL", conflicts_with = "release")]
        label: Option<String>,
        #[command(flatten)]
        place: Place,
    },
    /// Publish the skill in a folder, or all skills below it.
    Push(Pushed),
    /// Delete a skill, or some of its versions.
    Rm {
        /// Name of the skill.
        name: String,
        #[command(flatten)]
        deleted: Deleted,
        #[command(flatten)]
        way: Way,
        #[command(flatten)]
        place: Place,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub(crate) struct Pushed {
    /// The folder with SKILL.md, or with the folders of several skills.
    #[arg(value_hint = ValueHint::DirPath)]
    pub(crate) dir: PathBuf,
    /// Number of the version [default: the one in SKILL.md, or else the next one].
    #[arg(long, value_name = "VERSION")]
    pub(crate) release: Option<String>,
    /// Also publish hidden files, which may hold secrets, and what tools have made. Only .git is left out then.
    #[arg(long)]
    pub(crate) all: bool,
    #[command(flatten)]
    pub(crate) way: Way,
    /// Let strangers read the skill, where the server allows that.
    #[arg(long)]
    pub(crate) public: bool,
    #[command(flatten)]
    pub(crate) place: Place,
}
