//! `rnacos config pull` and `push`: a namespace as a directory of GROUP/DATA_ID files, suitable for version control.

mod metadata;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use self::metadata::MetadataFile;
use crate::arguments::config::{DirectoryOptions, ExcludePatterns};
use crate::arguments::server::ConnectionArgs;
use crate::config::plan::{DesiredConfig, PlanOptions, namespace_exists, publish_with_notes};
use crate::config::text_file::read_config;
use crate::config::tree::{
    CaseInsensitiveNames, ConfigDirListing, ConfigFile, is_valid_file_name, write_file,
};
use crate::confirm::{ConfirmationSource, confirm};
use crate::progress::{Progress, Unit};
use crate::{CommandResult, Context, Exit, Failure, Output};
use client::{Attributes, ListedConfig, ReleaseOptions};
use domain::model::{self, Md5};
use engine::terminal::print_error;
use migration::directory::decode;

pub(super) async fn push(
    context: Context,
    dir: &Path,
    group: Option<&str>,
    message: &str,
    release_options: &ReleaseOptions,
    options: &DirectoryOptions,
) -> CommandResult {
    let tree = group.map_or_else(
        || ConfigDirListing::read(dir),
        |it| ConfigDirListing::read_flat(dir, it),
    );
    let tree = tree?;
    let list = MetadataFile::read(dir)?;
    if options.prune {
        check_safe_to_prune(dir, &tree)?;
    }
    check_layout(dir, &tree)?;
    let mut wanted = Vec::new();
    let mut wrong = Vec::new();
    let mut notes: Vec<_> = tree.misplaced.iter().map(|it| format!("! {it}\n")).collect();
    for ConfigFile { group, data_id, path } in tree.configs {
        if options.excluded.contains(&group, &data_id) {
            continue;
        }
        let file = match read_config(&path) {
            Ok(file) => file,
            Err(failure) => {
                wrong.push(failure.to_string());
                continue;
            }
        };
        if !file.conversion.is_empty() {
            notes.push(format!(
                "! {group}/{data_id}: the file is read {}\n",
                file.conversion
            ));
        }
        let listed = list.get(&format!("{group}/{data_id}")).cloned();
        let attributes = listed
            .as_ref()
            .map(|listed| attributes_from_metadata(&listed.attributes));
        // An export renames a file if the config's group or Data ID is not valid in a path, so prefer the group and
        // Data ID in the metadata file.
        let (group, data_id) = listed.map_or((group, data_id), |listed| (listed.group, listed.data_id));
        wanted.push(DesiredConfig {
            attributes: attributes.unwrap_or_default(),
            group,
            data_id,
            content: file.text,
            file_md5: Some(file.md5),
        });
    }
    if !wrong.is_empty() {
        return Err(Failure::Failed(format!(
            "nothing was changed:\n{}",
            wrong.join("\n")
        )));
    }
    let how = PlanOptions {
        message,
        prune: options.prune.then_some(&options.excluded),
        release_options,
        yes: options.yes,
    };
    publish_with_notes(context, &options.namespace, wanted, how, &notes.concat()).await
}

fn check_layout(dir: &Path, tree: &ConfigDirListing) -> Result<(), Failure> {
    if tree.configs.is_empty() && !tree.misplaced.is_empty() {
        let misplaced: Vec<_> = tree.misplaced.iter().map(String::as_str).collect();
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
    let tree = ConfigDirListing::read(dir)?;
    if !tree.broken_links.is_empty() {
        return Err(Failure::Failed(tree.broken_links.join("\n")));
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
    let pushed = push(context, dir, None, "", &ReleaseOptions::default(), &options).await?;
    let report = String::from_utf8_lossy(&pushed.text);
    if pushed.exit != Exit::Success {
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
fn check_safe_to_prune(dir: &Path, tree: &ConfigDirListing) -> Result<(), Failure> {
    let nothing = "nothing was changed";
    if !tree.misplaced.is_empty() {
        let misplaced: Vec<_> = tree.misplaced.iter().map(String::as_str).collect();
        return Err(Failure::Failed(format!(
            "{nothing}: with --prune, {} must contain only configs at GROUP/DATA_ID, such as DEFAULT_GROUP/app.yaml. \
             Move these files, or prefix their names with a dot:\n{}",
            dir.display(),
            misplaced.join("\n")
        )));
    }
    if tree.configs.is_empty() {
        return Err(Failure::Failed(format!(
            "{nothing}: {} contains no configs, so --prune would delete all configs in the namespace",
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
    names: Option<CaseInsensitiveNames>,
    /// Report text: one line for each change, followed by the totals.
    report: String,
    written: usize,
    unchanged_count: usize,
    /// Whether at least one config could not be written.
    is_partial: bool,
}

impl PullProgress {
    /// Whether this config can be stored in the directory. If not, the reason is added to the report.
    fn can_store_config(&mut self, (group, data_id): &GroupAndDataId) -> bool {
        let reason = if !is_valid_file_name(group) || !is_valid_file_name(data_id) {
            "not a valid file name; use --exclude to skip this config".to_owned()
        } else if let Some(other) = self
            .names
            .as_mut()
            .and_then(|it| it.reserve_names(group, data_id))
        {
            format!("config not written: its file name collides with {other} on this file system")
        } else {
            return true;
        };
        self.is_partial = true;
        self.report.push_str(&format!("! {group}/{data_id}: {reason}\n"));
        false
    }
}

pub(super) async fn pull(mut context: Context, dir: &Path, options: &DirectoryOptions) -> CommandResult {
    let there = context.client.configs_with_attributes(&options.namespace).await?;
    if there.is_empty() {
        check_namespace_exists(&mut context, options).await?;
    }
    let metadata = MetadataFile::read(dir)?;
    let names = there
        .iter()
        .map(|it| (it.group.to_string(), it.data_id.to_string()));
    let names: BTreeSet<GroupAndDataId> = names.collect();
    let gone = if options.prune {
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
        written: 0,
        unchanged_count: 0,
        is_partial: false,
    };
    let progress = Progress::new(Some(there.len() as u64), Unit::Configs);
    let mut done = Ok(());
    for one in there
        .into_iter()
        .filter(|it| !options.excluded.contains(&it.group, &it.data_id))
    {
        done = pull_config(&mut context, dir, options, one, &mut pulled).await;
        if done.is_err() {
            break;
        }
        progress.increment();
    }
    drop(progress);
    // Write the metadata file even after a failure: the configs already pulled need their encrypted data keys.
    if !options.dry_run {
        pulled.metadata.write(dir)?;
    }
    done?;
    for ((group, data_id), path) in &gone {
        pulled.report.push_str(&format!("- {group}/{data_id}\n"));
        if !options.dry_run {
            fs::remove_file(path).map_err(Failure::file_error_mapper(path))?;
        }
    }
    pulled.report.push_str(&format!(
        "{}: {} written, {} deleted, {} unchanged",
        options.namespace,
        pulled.written,
        gone.len(),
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
    one: ListedConfig,
    pulled: &mut PullProgress,
) -> Result<(), Failure> {
    let name = (one.group.to_string(), one.data_id.to_string());
    let shown = format!("{}/{}", one.group, one.data_id);
    if !pulled.can_store_config(&name) {
        return Ok(());
    }
    let path = dir.join(&name.0).join(&name.1);
    let here = match fs::read(&path) {
        Ok(here) => Some(here),
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => return Err(Failure::file_error_mapper(&path)(error)),
    };
    let is_equal = here
        .as_ref()
        .is_some_and(|here| one.md5 == Some(Md5::of(here).hex()));
    let key = (options.namespace.as_str(), name.0.as_str(), name.1.as_str());
    let (content, attributes) = match one.attributes {
        Some(attributes) if is_equal => (None, *attributes),
        _ => {
            // `None`: the config was deleted after the listing. The next pull will handle this.
            let Some(config) = context.client.get_config(key).await? else {
                return Ok(());
            };
            if config.is_decrypted {
                let reason = "the config is encrypted on the server, but the file contains it in plain text";
                pulled.report.push_str(&format!("! {shown}: {reason}\n"));
            }
            (Some(config.content), config.attributes)
        }
    };
    let Some(content) = content.filter(|content| !file_has_content(here.as_deref(), content)) else {
        let differences = pulled.metadata.record_attributes(&name.0, &name.1, &attributes);
        if differences.is_empty() {
            pulled.unchanged_count += 1;
        } else {
            pulled.written += 1;
            pulled
                .report
                .push_str(&format!("~ {shown} ({})\n", differences.join(", ")));
        }
        return Ok(());
    };
    if fs::symlink_metadata(&path).is_ok_and(|about| about.is_symlink()) {
        pulled.is_partial = true;
        pulled.report.push_str(&format!(
            "! {shown}: the content differs, but was not written because the file is a link to another file\n"
        ));
        return Ok(());
    }
    let sign = if here.is_some() { '~' } else { '+' };
    pulled.report.push_str(&format!("{sign} {shown}\n"));
    pulled.written += 1;
    pulled.metadata.record_attributes(&name.0, &name.1, &attributes);
    if !options.dry_run {
        write_file(&path, &content)?;
    }
    Ok(())
}

/// Whether a file has this content, regardless of its encoding.
fn file_has_content(file: Option<&[u8]>, content: &str) -> bool {
    file.is_some_and(|file| file == content.as_bytes() || decode(file).is_ok_and(|file| file.text == content))
}

/// Returns the files of configs that no longer exist, after the user confirms their deletion.
async fn files_to_prune(
    context: &mut Context,
    dir: &Path,
    options: &DirectoryOptions,
    there: &BTreeSet<GroupAndDataId>,
) -> Result<BTreeMap<GroupAndDataId, PathBuf>, Failure> {
    let mut gone = BTreeMap::new();
    if !dir.is_dir() {
        return Ok(gone);
    }
    let mut shown = String::new();
    let files = ConfigDirListing::read(dir)?.configs;
    let names: Vec<_> = files
        .iter()
        .map(|file| (file.group.clone(), file.data_id.clone()))
        .collect();
    options
        .excluded
        .warn_about_unmatched_patterns(names.iter().chain(there));
    for file in files {
        let name = (file.group, file.data_id);
        if there.contains(&name) || options.excluded.contains(&name.0, &name.1) {
            continue;
        }
        // A paginated list can miss a config if others are deleted while it is read.
        let key = (options.namespace.as_str(), name.0.as_str(), name.1.as_str());
        if context.client.get_config(key).await?.is_none() {
            shown.push_str(&format!("- {}/{}\n", name.0, name.1));
            gone.insert(name, file.path);
        }
    }
    if !gone.is_empty() && !options.dry_run && !options.yes {
        confirm(&shown, ConfirmationSource::Terminal)?;
    }
    Ok(gone)
}
