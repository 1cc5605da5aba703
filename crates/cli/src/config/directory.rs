//! `rnacos config pull`, `push` and `diff`: a namespace as a directory of GROUP/DATA_ID files, suitable for version
//! control.

mod metadata;
mod pull;
pub(super) mod server_state;
pub(super) mod state_file;

use std::path::Path;

use self::metadata::MetadataFile;
pub(super) use self::pull::pull;
use self::state_file::StateFile;
use crate::arguments::config::{DiffCommand, DirectoryOptions, ExcludePatterns};
use crate::arguments::names::DirectoryNamespace;
use crate::config::directory_scan::{ConfigDirListing, ConfigFile};
use crate::config::plan::{DesiredConfig, PlanOptions, PushPlan, PushSource, namespace_exists};
use crate::config::text_file::read_config;
use crate::output::{sanitize_line, warn};
use crate::{CommandResult, Context, Exit, Failure, namespace_keys};
use client::{Attributes, ReleaseOptions};
use domain::archive::{ConfigDescriptor, STATE_FILE_NAME};
use domain::model;
use domain::model::NamespaceId;
use domain::secret::reference;
use engine::terminal::print_error;

pub(super) async fn push(
    mut context: Context,
    dir: &Path,
    group: Option<&str>,
    message: &str,
    release_options: &ReleaseOptions,
    options: &DirectoryOptions,
) -> CommandResult {
    let mut source = read_source(dir, group, &options.excluded, options.prune)?;
    let state = StateFile::read(dir)?;
    let pulled_from = state.as_ref().map(|state| state.namespace().to_owned());
    let namespace = select_namespace(&mut source, state, &options.namespace)?;
    if let Some(pulled_from) = pulled_from {
        let advice = format!(". If the files already have its values, delete {STATE_FILE_NAME}");
        namespace_keys::check_copy(
            &mut context,
            Some(&NamespaceId::new(&pulled_from)),
            &namespace,
            &advice,
        )
        .await?;
    }
    let plan = PushPlan::build(&mut context, &namespace, source, release_options).await?;
    let plan_options = PlanOptions {
        message,
        release_options,
        yes: options.yes,
    };
    plan.push(context, plan_options).await
}

pub(super) async fn diff(mut context: Context, command: &DiffCommand) -> CommandResult {
    let dir = Path::new(&command.data_id);
    if !dir.is_dir() {
        return Err(Failure::Failed(format!(
            "{} is not a directory; to compare one config, also name a file or add --with",
            dir.display()
        )));
    }
    let mut source = read_source(dir, command.group.as_deref(), &command.excluded, command.prune)?;
    let namespace = select_namespace(&mut source, StateFile::read(dir)?, &command.namespace)?;
    // A proposal has the fewest conflicts, and is all that a user with read permission can push.
    let options = ReleaseOptions {
        is_proposed: true,
        ..ReleaseOptions::default()
    };
    let plan = PushPlan::build(&mut context, &namespace, source, &options).await?;
    plan.diff(context).await
}

/// Loads a directory into a namespace of `rnacos dev`. Only warnings are printed.
pub(crate) async fn load(mut context: Context, dir: &Path, namespace: &str) -> Result<(), Failure> {
    let listing = ConfigDirListing::read(dir)?;
    if !listing.broken_links.is_empty() {
        return Err(Failure::Failed(listing.broken_links.join("\n")));
    }
    // A push creates the namespace only if there is a config to publish.
    if !namespace_exists(&mut context, namespace).await? {
        context.client.create_namespace(namespace, namespace, "").await?;
    }

    let everything = ExcludePatterns::including_all();
    let mut source = read_source(dir, None, &everything, false)?;
    source
        .configs
        .retain(|config| !warn_if_secrets_are_needed(config, dir, namespace));
    context.offers_undo = false;
    // A later `--load` replaces the configs of an earlier one, which may have been an import.
    let release_options = ReleaseOptions {
        is_forced: true,
        ..ReleaseOptions::default()
    };
    let options = PlanOptions {
        message: "",
        release_options: &release_options,
        yes: true,
    };
    let plan = PushPlan::build(&mut context, namespace, source, &release_options).await?;
    let output = plan.push(context, options).await?;

    let report = String::from_utf8_lossy(&output.text);
    if output.exit != Exit::Success {
        return Err(Failure::Failed(report.into_owned()));
    }
    report
        .lines()
        .filter(|line| line.starts_with('!'))
        .for_each(print_error);
    Ok(())
}

/// Returns whether a config refers to secrets, of which a new server has none, and then says how to load it.
fn warn_if_secrets_are_needed(config: &DesiredConfig, dir: &Path, namespace: &str) -> bool {
    // An invalid reference fails the load, with the server's explanation.
    let names = reference::names(config.content.as_bytes()).unwrap_or_default();
    if names.is_empty() {
        return false;
    }
    let commands = names
        .iter()
        .map(|name| format!("`rnacos secret set {name} -n {namespace}`"));
    warn(format_args!(
        "{}/{} is not loaded, because it refers to secrets; run {}, and then `rnacos config push {} -n {namespace}`",
        config.group,
        config.data_id,
        Vec::from_iter(commands).join(", "),
        dir.display()
    ));
    true
}

/// Returns the namespace to compare a directory with, and gives the source what the directory has pulled from it.
fn select_namespace(
    source: &mut PushSource<'_>,
    state: Option<StateFile>,
    given: &DirectoryNamespace,
) -> Result<String, Failure> {
    let namespace = state_file::select_namespace(source.dir, state.as_ref(), given)?;
    source.state = state.filter(|state| state.is_of_namespace(&namespace));
    Ok(namespace)
}

/// Reads the configs of a directory. With `group`, its files are the configs of that group.
fn read_source<'a>(
    dir: &'a Path,
    group: Option<&str>,
    excluded: &'a ExcludePatterns,
    prune: bool,
) -> Result<PushSource<'a>, Failure> {
    let listing = match group {
        Some(group) => ConfigDirListing::read_flat(dir, group)?,
        None => ConfigDirListing::read(dir)?,
    };
    let metadata = MetadataFile::read(dir)?;
    if prune {
        check_safe_to_prune(dir, &listing)?;
    }
    check_layout(dir, &listing)?;
    metadata.warn_about_unmatched_entries(&listing.configs, excluded);

    let mut configs = Vec::new();
    let mut read_errors = Vec::new();
    for file in listing.configs {
        if excluded.contains(&file.group, &file.data_id) {
            continue;
        }
        match read_desired_config(file, &metadata) {
            Ok(config) => configs.push(config),
            Err(failure) => read_errors.push(failure.to_string()),
        }
    }
    if !read_errors.is_empty() {
        return Err(Failure::Failed(format!(
            "nothing was changed:\n{}",
            read_errors.join("\n")
        )));
    }

    let notes = listing.misplaced.iter();
    let notes = notes.map(|problem| format!("! {}\n", sanitize_line(problem)));
    Ok(PushSource {
        dir,
        is_flat: group.is_some(),
        configs,
        state: None,
        excluded,
        prune,
        notes: notes.collect(),
    })
}

fn read_desired_config(file: ConfigFile, metadata: &MetadataFile) -> Result<DesiredConfig, Failure> {
    let ConfigFile { group, data_id, path } = file;
    let file = read_config(&path)?;
    let descriptor = metadata.get(&format!("{group}/{data_id}")).cloned();
    let attributes = descriptor
        .as_ref()
        .map(|descriptor| attributes_from_metadata(&descriptor.attributes));
    let cleared = descriptor.as_ref().map(ConfigDescriptor::cleared_attributes);
    // An export renames a file if the config's group or Data ID is not valid in a path, so prefer the group and Data ID
    // in the metadata file.
    let (group, data_id) = descriptor.map_or((group, data_id), |descriptor| {
        (descriptor.group, descriptor.data_id)
    });
    Ok(DesiredConfig {
        attributes: attributes.unwrap_or_default(),
        cleared: cleared.unwrap_or_default(),
        group,
        data_id,
        content: file.text,
        file_md5: Some(file.md5),
        planned: None,
    })
}

fn check_layout(dir: &Path, listing: &ConfigDirListing) -> Result<(), Failure> {
    if listing.configs.is_empty() && !listing.misplaced.is_empty() {
        let misplaced: Vec<_> = listing.misplaced.iter().map(String::as_str).collect();
        return Err(Failure::Failed(format!(
            "no configs found in {}; expected files at GROUP/DATA_ID, such as DEFAULT_GROUP/app.yaml. To push the files of \
             one group, add --group:\n{}",
            dir.display(),
            misplaced.join("\n")
        )));
    }
    Ok(())
}

/// Returns the attributes recorded in the metadata file. Metadata from other servers never includes an encrypted data
/// key, so it is unknown whether the config has one.
fn attributes_from_metadata(listed: &model::Attributes) -> Attributes {
    let mut attributes = Attributes::from(listed);
    attributes.encrypted_data_key = attributes.encrypted_data_key.filter(|key| !key.is_empty());
    attributes
}

/// Checks that pruning against this directory is safe. If the directory has a different layout, or a failed checkout
/// left it empty, pruning would delete configs unintentionally.
fn check_safe_to_prune(dir: &Path, listing: &ConfigDirListing) -> Result<(), Failure> {
    let error_prefix = "nothing was changed";
    if !listing.misplaced.is_empty() {
        let misplaced: Vec<_> = listing.misplaced.iter().map(String::as_str).collect();
        return Err(Failure::Failed(format!(
            "{error_prefix}: with --prune, {} must contain only configs at GROUP/DATA_ID, such as DEFAULT_GROUP/app.yaml. \
             Move these files, or prefix their names with a dot:\n{}",
            dir.display(),
            misplaced.join("\n")
        )));
    }
    if listing.configs.is_empty() {
        return Err(Failure::Failed(format!(
            "{error_prefix}: {} contains no configs, so --prune would delete all configs in the namespace",
            dir.display()
        )));
    }
    Ok(())
}
