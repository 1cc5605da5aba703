//! The arguments that name a namespace or a config, in any command.
//!
//! Commands know only namespace IDs and plain Data IDs. To replace the other forms, the command line is parsed a second
//! time, with parsers that return the replacements. This includes the values of variables and profiles.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ffi::OsString;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, FromArgMatches};

use super::server::ConnectionArgs;
use super::{Arguments, Command, NAMESPACE_ENV_VAR, build_cli, match_arguments, with_default_namespace};

/// The value name of every argument that is a namespace of the command's server.
const NAMESPACE_VALUE_NAME: &str = "NAMESPACE";

/// The arguments of a [`super::config::ConfigName`].
const NAMESPACE_ARGUMENT: &str = "namespace";
const GROUP_ARGUMENT: &str = "group";
const DATA_ID_ARGUMENT: &str = "data_id";

/// The names in a command line.
#[derive(Clone, Debug, Default)]
pub(crate) struct GivenNames {
    /// `None` if the command uses no server.
    pub(crate) server: Option<ConnectionArgs>,
    /// The ID or name of each namespace that the command uses.
    pub(crate) namespaces: Vec<String>,
    /// Whether the command would take its namespace from `RNACOS_NAMESPACE`, and nothing else names one.
    pub(super) uses_default_namespace: bool,
    full_name: Option<FullName>,
    words: Vec<OsString>,
    /// The namespace of the profile.
    default_namespace: Option<&'static str>,
}

/// A config that is named as `GROUP/DATA_ID` or `NAMESPACE/GROUP/DATA_ID`.
#[derive(Clone, Debug)]
struct FullName {
    text: String,
    namespace: Option<String>,
    group: String,
    data_id: String,
    /// The value of `-n`. A variable or a profile is only a default, which a full name overrides.
    namespace_flag: Option<String>,
    /// The value of `-g`.
    group_flag: Option<String>,
}

/// The `-n` of a command for a directory, which may have been pulled from another namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DirectoryNamespace {
    /// The value of the flag, the variable or the profile.
    pub(crate) id: Option<String>,
    /// Whether the command line names it. An empty flag does not, because it usually comes from an unset variable.
    pub(crate) is_named: bool,
}

impl GivenNames {
    /// Finds the names in the `matches` of the command line `words`.
    pub(super) fn find(
        mut grammar: &clap::Command,
        mut matches: &ArgMatches,
        words: Vec<OsString>,
        default_namespace: Option<&'static str>,
    ) -> GivenNames {
        while let Some((name, inner_matches)) = matches.subcommand()
            && let Some(inner_grammar) = grammar.find_subcommand(name)
        {
            grammar = inner_grammar;
            matches = inner_matches;
        }

        let full_name = FullName::find(grammar, matches);
        let in_full_name = full_name.as_ref().and_then(|name| name.namespace.clone());
        let is_used = |id: &&str| *id != NAMESPACE_ARGUMENT || in_full_name.is_none() || is_flag(matches, id);
        let ids = grammar
            .get_arguments()
            .filter(|it| is_namespace(it))
            .map(|it| it.get_id().as_str());
        let values = ids
            .filter(is_used)
            .filter_map(|id| matches.get_many::<String>(id));
        let mut namespaces = Vec::from_iter(values.flatten().cloned());
        let is_unset = |argument: &Arg| {
            let source = matches.value_source(argument.get_id().as_str());
            source.is_none_or(|source| source == ValueSource::DefaultValue)
        };
        let reads_variable =
            |argument: &&Arg| argument.get_env().is_some_and(|name| name == NAMESPACE_ENV_VAR);
        let has_no_namespace = grammar.get_arguments().filter(reads_variable).any(is_unset);
        let uses_default_namespace =
            has_no_namespace && in_full_name.is_none() && default_namespace.is_none();
        namespaces.extend(in_full_name);

        let has_server = grammar.get_arguments().any(|it| it.get_id() == "url");
        GivenNames {
            server: has_server
                .then(|| ConnectionArgs::from_arg_matches(matches).ok())
                .flatten(),
            namespaces,
            uses_default_namespace,
            full_name,
            words,
            default_namespace,
        }
    }

    /// Returns the command with a plain Data ID, and with these IDs in place of the names of namespaces.
    ///
    /// # Errors
    /// The full name of a config is incomplete, or contradicts a flag.
    pub(crate) fn replace(
        &self,
        command: Command,
        ids_by_name: BTreeMap<String, String>,
    ) -> Result<Command, String> {
        if self.full_name.is_none() && ids_by_name.is_empty() {
            return Ok(command);
        }
        let id_of = move |given: &str| {
            ids_by_name
                .get(given)
                .cloned()
                .unwrap_or_else(|| given.to_owned())
        };
        if let Some(full_name) = &self.full_name {
            full_name.check(&id_of)?;
        }

        let replace_value = |argument: Arg| {
            let part = self
                .full_name
                .as_ref()
                .and_then(|name| name.part(argument.get_id().as_str()));
            match part {
                Some(part) if is_namespace(&argument) => with_fixed_value(argument, id_of(part)),
                Some(part) => with_fixed_value(argument, part.to_owned()),
                None if is_namespace(&argument) => {
                    let id_of = id_of.clone();
                    argument.value_parser(move |given: &str| Ok::<_, Infallible>(id_of(given)))
                }
                None => argument,
            }
        };
        let grammar = match self.default_namespace {
            Some(namespace) => with_default_namespace(build_cli(), namespace),
            None => build_cli(),
        };
        let parsed = match_arguments(map_arguments(grammar, &replace_value), &self.words);
        let (_, matches) = parsed.map_err(|error| error.to_string())?;
        let arguments = Arguments::from_arg_matches(&matches).map_err(|error| error.to_string())?;
        Ok(arguments.command.unwrap_or(command))
    }
}

impl FullName {
    fn find(grammar: &clap::Command, matches: &ArgMatches) -> Option<FullName> {
        grammar
            .get_positionals()
            .find(|it| it.get_id() == DATA_ID_ARGUMENT)?;
        let text = matches.get_one::<String>(DATA_ID_ARGUMENT)?;
        // Without a second side, `config diff` takes a directory.
        if grammar.get_name() == "diff" && !is_flag(matches, "file") && !is_flag(matches, "with") {
            return None;
        }

        // Other products allow a slash in a Data ID, so the last part may contain more.
        let (first, rest) = text.split_once('/')?;
        let (namespace, group, data_id) = match rest.split_once('/') {
            Some((group, data_id)) => (Some(first), group, data_id),
            None => (None, first, rest),
        };
        let flag = |id| {
            matches
                .get_one::<String>(id)
                .filter(|_| is_flag(matches, id))
                .cloned()
        };
        Some(FullName {
            text: text.clone(),
            namespace: namespace.map(str::to_owned),
            group: group.to_owned(),
            data_id: data_id.to_owned(),
            namespace_flag: flag(NAMESPACE_ARGUMENT),
            group_flag: flag(GROUP_ARGUMENT),
        })
    }

    fn check(&self, id_of: impl Fn(&str) -> String) -> Result<(), String> {
        let text = &self.text;
        // An empty part usually comes from an unset variable, and dots from the path of a file.
        let parts = [Some(&self.group), Some(&self.data_id), self.namespace.as_ref()];
        if parts
            .into_iter()
            .flatten()
            .any(|part| part.trim_matches(['.', ' ']).is_empty())
        {
            return Err(format!(
                "invalid config name {text}: expected DATA_ID, GROUP/DATA_ID or NAMESPACE/GROUP/DATA_ID"
            ));
        }
        if let Some(flag) = self.group_flag.as_ref().filter(|flag| **flag != self.group) {
            return Err(format!(
                "the config name {text} contradicts --group {flag}; remove one of the two groups"
            ));
        }
        match (&self.namespace, &self.namespace_flag) {
            (Some(namespace), Some(flag)) if id_of(namespace) != id_of(flag) => Err(format!(
                "the config name {text} contradicts --namespace {flag}; remove one of the two namespaces"
            )),
            _ => Ok(()),
        }
    }

    /// The value that this name gives an argument.
    fn part(&self, argument: &str) -> Option<&str> {
        match argument {
            NAMESPACE_ARGUMENT => self.namespace.as_deref(),
            GROUP_ARGUMENT => Some(&self.group),
            DATA_ID_ARGUMENT => Some(&self.data_id),
            _ => None,
        }
    }
}

// The derived parser cannot tell where a value comes from.
impl Args for DirectoryNamespace {
    fn augment_args(command: clap::Command) -> clap::Command {
        let argument = Arg::new(NAMESPACE_ARGUMENT)
            .short('n')
            .long(NAMESPACE_ARGUMENT)
            .env(NAMESPACE_ENV_VAR)
            .value_name(NAMESPACE_VALUE_NAME)
            .help("ID or name of the namespace. A pulled directory defaults to its own [default: public]");
        command.arg(argument)
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        DirectoryNamespace::augment_args(command)
    }
}

impl FromArgMatches for DirectoryNamespace {
    fn from_arg_matches(matches: &ArgMatches) -> Result<DirectoryNamespace, clap::Error> {
        let id = matches.get_one::<String>(NAMESPACE_ARGUMENT).cloned();
        let has_value = id.as_ref().is_some_and(|id| !id.trim().is_empty());
        let is_named = has_value && is_flag(matches, NAMESPACE_ARGUMENT);
        Ok(DirectoryNamespace { id, is_named })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = DirectoryNamespace::from_arg_matches(matches)?;
        Ok(())
    }
}

fn is_namespace(argument: &Arg) -> bool {
    let names = argument.get_value_names().unwrap_or_default();
    names.iter().any(|name| name == NAMESPACE_VALUE_NAME)
}

fn is_flag(matches: &ArgMatches, id: &str) -> bool {
    matches.value_source(id) == Some(ValueSource::CommandLine)
}

/// Gives an argument this value, whether the command line has the argument or not.
fn with_fixed_value(argument: Arg, value: String) -> Arg {
    let needs_default = !argument.is_positional() && argument.get_default_values().is_empty();
    let argument = argument.value_parser(move |_: &str| Ok::<_, Infallible>(value.clone()));
    if needs_default {
        argument.default_value("")
    } else {
        argument
    }
}

fn map_arguments(command: clap::Command, map: &dyn Fn(Arg) -> Arg) -> clap::Command {
    command
        .mut_args(map)
        .mut_subcommands(|command| map_arguments(command, map))
}
