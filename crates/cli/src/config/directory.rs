//! `rnacos config pull` and `push`: a namespace as a directory of GROUP/DATA_ID files, suitable for version control.

mod metadata;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use self::metadata::MetadataFile;
use crate::arguments::config::{DirectoryOptions, ExcludePatterns};
use crate::arguments::server::ConnectionArgs;
use crate::config::directory_scan::{
    CaseInsensitiveNames, ConfigDirListing, ConfigFile, is_valid_file_name, write_file,
};
use crate::config::plan::{DesiredConfig, PlanOptions, namespace_exists, publish_with_notes};
use crate::config::text_file::read_config;
use crate::confirm::{ConfirmationSource, confirm};
use crate::progress::{Progress, Unit};
use crate::{CommandResult, Context, Exit, Failure, Output};
use client::{Attributes, ListedConfig, ReleaseOptions};
use domain::model::text::decode_text;
use domain::model::{self, Md5};
use engine::terminal::print_error;

pub(super) async fn push(
    context: Context,
    dir: &Path,
    group: Option<&str>,
    message: &str,
    release_options: &ReleaseOptions,
    options: &DirectoryOptions,
) -> CommandResult {
    let listing = group.map_or_else(
        || ConfigDirListing::read(dir),
        |group| ConfigDirListing::read_flat(dir, group),
    );
    let listing = listing?;
    let metadata = MetadataFile::read(dir)?;
    if options.prune {
        check_safe_to_prune(dir, &listing)?;
    }
    check_layout(dir, &listing)?;
    let mut desired_configs = Vec::new();
    let mut read_errors = Vec::new();
    let notes: Vec<_> = listing
        .misplaced
        .iter()
        .map(|problem| format!("! {problem}\n"))
        .collect();
    for ConfigFile { group, data_id, path } in listing.configs {
        if options.excluded.contains(&group, &data_id) {
            continue;
        }
        let file = match read_config(&path) {
            Ok(file) => file,
            Err(failure) => {
                read_errors.push(failure.to_string());
                continue;
            }
        };
        let descriptor = metadata.get(&format!("{group}/{data_id}")).cloned();
        let attributes = descriptor
            .as_ref()
            .map(|descriptor| attributes_from_metadata(&descriptor.attributes));
        // An export renames a file if the config's group or Data ID is not valid in a path, so prefer the group and
        // Data ID in the metadata file.
        let (group, data_id) = descriptor.map_or((group, data_id), |descriptor| {
            (descriptor.group, descriptor.data_id)
        });
        desired_configs.push(DesiredConfig {
            attributes: attributes.unwrap_or_default(),
            group,
            data_id,
            content: file.text,
            file_md5: Some(file.md5),
            is_exact: false,
        });
    }
    if !read_errors.is_empty() {
        return Err(Failure::Failed(format!(
            "nothing was changed:\n{}",
            read_errors.join("\n")
        )));
    }
    let plan_options = PlanOptions {
        message,
        prune: options.prune.then_some(&options.excluded),
        release_options,
        yes: options.yes,
    };
    publish_with_notes(
        context,
        &options.namespace,
        desired_configs,
        plan_options,
        &notes.concat(),
    )
    .await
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
    context.offers_undo = false;
    let options = DirectoryOptions {
        namespace: namespace.to_owned(),
        prune: false,
        excluded: ExcludePatterns::default(),
        dry_run: false,
        yes: true,
        server: ConnectionArgs::default(),
    };
    let output = push(context, dir, None, "", &ReleaseOptions::default(), &options).await?;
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

/// Group and Data ID.
type GroupAndDataId = (String, String);

/// The accumulated results of a running `config pull`.
struct PullProgress {
    metadata: MetadataFile,
    /// Detects file names that differ only in case; `None` on a case-sensitive file system.
    names: Option<CaseInsensitiveNames>,
    /// Report text: one line for each change, followed by the totals.
    report: String,
    written_count: usize,
    unchanged_count: usize,
    /// Whether at least one config could not be written.
    is_partial: bool,
}

impl PullProgress {
    /// Whether this config can be stored in the directory. If not, the reason is added to the report.
    fn can_store_config(&mut self, (group, data_id): &GroupAndDataId) -> bool {
        let reason = if !is_valid_file_name(group) || !is_valid_file_name(data_id) {
            "not a valid file name; use --exclude to skip this config".to_owned()
        } else if let Some(colliding_name) = self
            .names
            .as_mut()
            .and_then(|names| names.reserve_names(group, data_id))
        {
            format!("config not written: its file name collides with {colliding_name} on this file system")
        } else {
            return true;
        };
        self.is_partial = true;
        self.report.push_str(&format!("! {group}/{data_id}: {reason}\n"));
        false
    }
}

pub(super) async fn pull(mut context: Context, dir: &Path, options: &DirectoryOptions) -> CommandResult {
    let server_configs = context.client.configs_with_attributes(&options.namespace).await?;
    if server_configs.is_empty() {
        check_namespace_exists(&mut context, options).await?;
    }
    let metadata = MetadataFile::read(dir)?;
    let names = server_configs
        .iter()
        .map(|config| (config.group.to_string(), config.data_id.to_string()));
    let names: BTreeSet<GroupAndDataId> = names.collect();
    let obsolete_files = if options.prune {
        files_to_prune(&mut context, dir, options, &names).await?
    } else {
        BTreeMap::new()
    };
    if !options.dry_run {
        // Create the directory even for an empty namespace, because `push` reads it.
        fs::create_dir_all(dir).map_err(Failure::file_error_mapper(dir))?;
    }
    let mut pulled = PullProgress {
        metadata,
        names: CaseInsensitiveNames::from_dir(dir)?,
        report: String::new(),
        written_count: 0,
        unchanged_count: 0,
        is_partial: false,
    };
    let progress = Progress::new(Some(server_configs.len() as u64), Unit::Configs);
    let mut pull_result = Ok(());
    for listed_config in server_configs
        .into_iter()
        .filter(|config| !options.excluded.contains(&config.group, &config.data_id))
    {
        pull_result = pull_config(&mut context, dir, options, listed_config, &mut pulled).await;
        if pull_result.is_err() {
            break;
        }
        progress.increment();
    }
    drop(progress);
    // Write the metadata file even after a failure: the configs already pulled need their encrypted data keys.
    if !options.dry_run {
        pulled.metadata.write(dir)?;
    }
    pull_result?;
    for ((group, data_id), path) in &obsolete_files {
        pulled.report.push_str(&format!("- {group}/{data_id}\n"));
        if !options.dry_run {
            fs::remove_file(path).map_err(Failure::file_error_mapper(path))?;
        }
    }
    pulled.report.push_str(&format!(
        "{}: {} written, {} deleted, {} unchanged",
        options.namespace,
        pulled.written_count,
        obsolete_files.len(),
        pulled.unchanged_count
    ));
    Ok(Output::success(context.json, pulled.report).with_failure_exit_code(pulled.is_partial))
}

/// Fails if the namespace does not exist, so that it is not mistaken for an empty one.
async fn check_namespace_exists(context: &mut Context, options: &DirectoryOptions) -> Result<(), Failure> {
    let namespace = &options.namespace;
    if !namespace_exists(context, namespace).await? {
        return Err(Failure::Failed(format!(
            "namespace {namespace} not found; list namespaces with `rnacos namespace ls`"
        )));
    }
    if options.prune {
        return Err(Failure::Failed(format!(
            "nothing was changed: namespace {namespace} has no configs, so --prune would delete all files"
        )));
    }
    Ok(())
}

/// Writes one config, unless the directory is already up to date.
async fn pull_config(
    context: &mut Context,
    dir: &Path,
    options: &DirectoryOptions,
    listed_config: ListedConfig,
    pulled: &mut PullProgress,
) -> Result<(), Failure> {
    let name = (listed_config.group.to_string(), listed_config.data_id.to_string());
    let config_name = format!("{}/{}", listed_config.group, listed_config.data_id);
    if !pulled.can_store_config(&name) {
        return Ok(());
    }
    let path = dir.join(&name.0).join(&name.1);
    let file_content = match fs::read(&path) {
        Ok(file_content) => Some(file_content),
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => return Err(Failure::file_error_mapper(&path)(error)),
    };
    let file_matches_md5 = file_content
        .as_ref()
        .is_some_and(|file_content| listed_config.md5 == Some(Md5::of(file_content).hex()));
    let key = (options.namespace.as_str(), name.0.as_str(), name.1.as_str());
    let (content, attributes) = match listed_config.attributes {
        Some(attributes) if file_matches_md5 => (None, *attributes),
        _ => {
            // `None`: the config was deleted after the listing. The next pull will handle this.
            let Some(config) = context.client.get_config(key).await? else {
                return Ok(());
            };
            if config.is_decrypted {
                let reason = "the config is encrypted on the server, but the file contains it in plain text";
                pulled.report.push_str(&format!("! {config_name}: {reason}\n"));
            }
            (Some(config.content), config.attributes)
        }
    };
    let Some(content) = content.filter(|content| !file_has_content(file_content.as_deref(), content)) else {
        let changed_attributes = pulled.metadata.record_attributes(&name.0, &name.1, &attributes);
        if changed_attributes.is_empty() {
            pulled.unchanged_count += 1;
        } else {
            pulled.written_count += 1;
            pulled
                .report
                .push_str(&format!("~ {config_name} ({})\n", changed_attributes.join(", ")));
        }
        return Ok(());
    };
    if fs::symlink_metadata(&path).is_ok_and(|metadata| metadata.is_symlink()) {
        pulled.is_partial = true;
        pulled.report.push_str(&format!(
            "! {config_name}: the content differs, but was not written because the file is a link to another file\n"
        ));
        return Ok(());
    }
    let sign = if file_content.is_some() { '~' } else { '+' };
    pulled.report.push_str(&format!("{sign} {config_name}\n"));
    pulled.written_count += 1;
    pulled.metadata.record_attributes(&name.0, &name.1, &attributes);
    if !options.dry_run {
        write_file(&path, &content)?;
    }
    Ok(())
}

/// Whether a file has this content, regardless of its encoding.
fn file_has_content(file: Option<&[u8]>, content: &str) -> bool {
    file.is_some_and(|file| file == content.as_bytes() || decode_text(file).is_ok_and(|text| text == content))
}

/// Returns the files of configs that no longer exist, after the user confirms their deletion.
async fn files_to_prune(
    context: &mut Context,
    dir: &Path,
    options: &DirectoryOptions,
    server_names: &BTreeSet<GroupAndDataId>,
) -> Result<BTreeMap<GroupAndDataId, PathBuf>, Failure> {
    let mut obsolete_files = BTreeMap::new();
    if !dir.is_dir() {
        return Ok(obsolete_files);
    }
    let mut prompt = String::new();
    let files = ConfigDirListing::read(dir)?.configs;
    let names: Vec<_> = files
        .iter()
        .map(|file| (file.group.clone(), file.data_id.clone()))
        .collect();
    options
        .excluded
        .warn_about_unmatched_patterns(names.iter().chain(server_names));
    for file in files {
        let name = (file.group, file.data_id);
        if server_names.contains(&name) || options.excluded.contains(&name.0, &name.1) {
            continue;
        }
        // A paginated list can miss a config if others are deleted while it is read.
        let key = (options.namespace.as_str(), name.0.as_str(), name.1.as_str());
        if context.client.get_config(key).await?.is_none() {
            prompt.push_str(&format!("- {}/{}\n", name.0, name.1));
            obsolete_files.insert(name, file.path);
        }
    }
    if !obsolete_files.is_empty() && !options.dry_run && !options.yes {
        confirm(&prompt, ConfirmationSource::Terminal)?;
    }
    Ok(obsolete_files)
}
