//! `rnacos config pull`. It overwrites a file only if the server has had the content of that file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::metadata::MetadataFile;
use super::server_state::{ServerState, Tracking};
use super::state_file::{PulledConfig, StateFile, attributes_md5, select_namespace};
use crate::arguments::config::DirectoryOptions;
use crate::config::concurrent_reads::{CONCURRENT_READS_MAX, ConcurrentReader, ConfigRead};
use crate::config::directory_scan::{CaseInsensitiveNames, ConfigDirListing, is_valid_file_name, write_file};
use crate::config::plan::namespace_exists;
use crate::confirm::{ConfirmationSource, confirm};
use crate::output::sanitize_line;
use crate::progress::{Progress, Unit};
use crate::{CommandResult, Context, Failure, Output};
use client::{Attributes, ClientError, ListedConfig};
use domain::config::provenance::ChangeSource;
use domain::model::Md5;
use domain::model::text::decode_text;

/// Group and Data ID.
type GroupAndDataId = (String, String);

/// A running `config pull`.
struct Pull<'a> {
    context: Context,
    dir: &'a Path,
    namespace: String,
    options: &'a DirectoryOptions,
    /// Whether local changes are overwritten.
    is_forced: bool,
    tracking: Tracking,
    metadata: MetadataFile,
    /// What the directory had pulled before, possibly from another namespace.
    earlier: StateFile,
    /// What it has pulled from this namespace.
    state: StateFile,
    /// Detects file names that differ only in case; `None` on a case-sensitive file system.
    names: Option<CaseInsensitiveNames>,
    /// One line for each change.
    report: String,
    written_count: usize,
    unchanged_count: usize,
    /// Whether a change of the server could not be written.
    is_partial: bool,
}

/// A config on the server.
struct ServerVersion {
    /// `None` if the file is known to have it.
    content: Option<String>,
    md5: Md5,
    attributes: Attributes,
}

pub(in crate::config) async fn pull(
    mut context: Context,
    dir: &Path,
    options: &DirectoryOptions,
    is_forced: bool,
) -> CommandResult {
    let earlier = StateFile::read(dir)?;
    let namespace = select_namespace(dir, earlier.as_ref(), &options.namespace)?;
    let ServerState { configs, tracking } = ServerState::fetch(&mut context, &namespace).await?;
    if configs.is_empty() {
        check_namespace_exists(&mut context, &namespace, options.prune).await?;
    }

    let own_state = earlier.clone().filter(|state| state.is_of_namespace(&namespace));
    let mut state = own_state.unwrap_or_else(|| StateFile::new(&namespace));
    state.is_from_nacos = matches!(tracking, Tracking::StateFile);
    let pull = Pull {
        context,
        dir,
        namespace,
        options,
        is_forced,
        tracking,
        metadata: MetadataFile::read(dir)?,
        earlier: earlier.unwrap_or_default(),
        state,
        names: CaseInsensitiveNames::from_dir(dir)?,
        report: String::new(),
        written_count: 0,
        unchanged_count: 0,
        is_partial: false,
    };
    pull.run(configs).await
}

/// Fails if the namespace does not exist, so that it is not mistaken for an empty one.
async fn check_namespace_exists(context: &mut Context, namespace: &str, prune: bool) -> Result<(), Failure> {
    if !namespace_exists(context, namespace).await? {
        return Err(Failure::Failed(format!(
            "namespace {namespace} not found; list namespaces with `rnacos namespace ls`"
        )));
    }
    if prune {
        return Err(Failure::Failed(format!(
            "nothing was changed: namespace {namespace} has no configs, so --prune would delete all files"
        )));
    }
    Ok(())
}

impl Pull<'_> {
    async fn run(mut self, configs: Vec<ListedConfig>) -> CommandResult {
        let dir = self.dir;
        let is_dry_run = self.options.dry_run;
        let obsolete_files = if self.options.prune && dir.is_dir() {
            self.files_to_prune(&configs).await?
        } else {
            BTreeMap::new()
        };
        if !is_dry_run {
            // Create the directory even for an empty namespace, because `push` reads it.
            fs::create_dir_all(dir).map_err(Failure::file_error_mapper(dir))?;
        }

        let mut result = self.pull_configs(configs).await;
        if result.is_ok() {
            result = self.delete_files(&obsolete_files);
        }
        self.record_deletions(&obsolete_files);
        // Write both files even after a failure: the configs already pulled need their encrypted data keys.
        if !is_dry_run {
            self.metadata.write(dir)?;
            self.state.write(dir)?;
        }
        result?;

        self.report.push_str(&format!(
            "{}: {} written, {} deleted, {} unchanged",
            self.namespace,
            self.written_count,
            obsolete_files.len(),
            self.unchanged_count
        ));
        Ok(Output::success(self.context.json, self.report).with_failure_exit_code(self.is_partial))
    }

    async fn pull_configs(&mut self, configs: Vec<ListedConfig>) -> Result<(), Failure> {
        let progress = Progress::new(Some(configs.len() as u64), Unit::Configs);
        let mut reader = ConcurrentReader::new(&self.context.client);
        for batch in configs.chunks(CONCURRENT_READS_MAX) {
            let mut prefetched = self.prefetch(&mut reader, batch).await;
            for (position, config) in batch.iter().enumerate() {
                if !self.options.excluded.skips(config)
                    && self.can_store_config(&config.group, &config.data_id)
                {
                    self.pull_config(config, prefetched.remove(&position)).await?;
                }
                progress.increment();
            }
        }
        Ok(())
    }

    /// Reads those configs of a batch that are needed whatever their files contain. Returns them by position.
    async fn prefetch(
        &self,
        reader: &mut ConcurrentReader,
        batch: &[ListedConfig],
    ) -> BTreeMap<usize, ConfigRead> {
        let mut positions = Vec::new();
        let mut keys = Vec::new();
        for (position, listed) in batch.iter().enumerate() {
            let (group, data_id) = (listed.group.as_str(), listed.data_id.as_str());
            let is_pulled = !self.options.excluded.skips(listed)
                && is_valid_file_name(group)
                && is_valid_file_name(data_id);
            if is_pulled && (listed.attributes.is_none() || !self.dir.join(group).join(data_id).exists()) {
                positions.push(position);
                keys.push((self.namespace.as_str(), group, data_id));
            }
        }
        positions.into_iter().zip(reader.read(&keys).await).collect()
    }

    /// Whether this config can be stored in the directory. If not, the reason is added to the report.
    fn can_store_config(&mut self, group: &str, data_id: &str) -> bool {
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
        self.report_failure(group, data_id, &reason);
        false
    }

    /// Writes one config, unless the directory is already up to date.
    async fn pull_config(
        &mut self,
        listed: &ListedConfig,
        prefetched: Option<ConfigRead>,
    ) -> Result<(), Failure> {
        let (group, data_id) = (listed.group.as_str(), listed.data_id.as_str());
        let path = self.dir.join(group).join(data_id);
        let file = read_if_exists(&path)?;
        // `None`: the config was deleted after the listing. The next pull will handle this.
        let Some(version) = self.fetch_version(listed, file.as_deref(), prefetched).await? else {
            return Ok(());
        };

        let new_content = version.content.as_deref();
        let Some(content) = new_content.filter(|content| !file_has_content(file.as_deref(), content)) else {
            match self.record_version(group, data_id, &version).await?.as_slice() {
                [] => self.unchanged_count += 1,
                attribute_names => {
                    self.written_count += 1;
                    let names = attribute_names.join(", ");
                    self.report.push_str(&format!("~ {group}/{data_id} ({names})\n"));
                }
            }
            return Ok(());
        };
        if fs::symlink_metadata(&path).is_ok_and(|metadata| metadata.is_symlink()) {
            let reason =
                "the content differs, but was not written because the file is a link to another file";
            self.report_failure(group, data_id, reason);
            return Ok(());
        }
        if let Some(file) = &file
            && self
                .has_local_change(group, data_id, file, Some(version.md5))
                .await?
        {
            return self.keep_local_change(group, data_id, &version).await;
        }

        if !self.options.dry_run {
            write_file(&path, content)?;
        }
        let sign = if file.is_some() { '~' } else { '+' };
        self.report.push_str(&format!("{sign} {group}/{data_id}\n"));
        self.written_count += 1;
        self.record_version(group, data_id, &version).await?;
        Ok(())
    }

    /// Reads a config, unless the list already shows that the file has its content.
    async fn fetch_version(
        &mut self,
        listed: &ListedConfig,
        file: Option<&[u8]>,
        prefetched: Option<ConfigRead>,
    ) -> Result<Option<ServerVersion>, Failure> {
        let matching_md5 = file.map(Md5::of).filter(|md5| listed.md5 == Some(md5.hex()));
        if let (Some(md5), Some(attributes)) = (matching_md5, &listed.attributes) {
            return Ok(Some(ServerVersion {
                content: None,
                md5,
                attributes: Attributes::clone(attributes),
            }));
        }

        let key = (
            self.namespace.as_str(),
            listed.group.as_str(),
            listed.data_id.as_str(),
        );
        let read = match prefetched {
            Some(read) => read,
            None => self.context.client.get_config(key).await,
        };
        let Some(config) = read? else {
            return Ok(None);
        };
        if config.is_decrypted {
            let reason = "the config is encrypted on the server, but the file contains it in plain text";
            self.report_remark(&listed.group, &listed.data_id, reason);
        }
        Ok(Some(ServerVersion {
            md5: Md5::of(config.content.as_bytes()),
            content: Some(config.content),
            attributes: config.attributes,
        }))
    }

    /// Whether a file has neither the pulled content, nor one that the config has had since. Line endings are ignored,
    /// because Git may convert them.
    async fn has_local_change(
        &mut self,
        group: &str,
        data_id: &str,
        file: &[u8],
        server_md5: Option<Md5>,
    ) -> Result<bool, Failure> {
        let file_md5s = md5s_with_any_line_ending(file);
        let is_file = |md5: &String| file_md5s.contains(md5);
        let pulled_md5 = self
            .earlier
            .get(group, data_id)
            .and_then(|pulled| pulled.md5.as_ref());
        let server_md5 = server_md5.map(|md5| md5.to_string());
        if self.is_forced || pulled_md5.is_some_and(is_file) || server_md5.as_ref().is_some_and(is_file) {
            return Ok(false);
        }

        let replaced = self.versions_replaced_since_pull(group, data_id).await?;
        Ok(!replaced.iter().any(|(_, md5)| is_file(md5)))
    }

    /// The history ID and the MD5 of each version that a pipeline may have pushed since the last pull.
    async fn versions_replaced_since_pull(
        &mut self,
        group: &str,
        data_id: &str,
    ) -> Result<Vec<(String, String)>, Failure> {
        if matches!(self.tracking, Tracking::StateFile) {
            return Ok(Vec::new());
        }
        let pulled = self.state.get(group, data_id);
        let since = pulled.and_then(|pulled| pulled.revision).unwrap_or(0);
        let key = (self.namespace.as_str(), group, data_id);
        match self.context.client.versions_replaced_since(key, since).await {
            Err(ClientError::NotAllowed(_)) => Ok(Vec::new()),
            versions => Ok(versions?),
        }
    }

    /// Whether the server has the very version that the directory has pulled.
    fn is_pulled(&self, group: &str, data_id: &str, version: &ServerVersion) -> bool {
        let current = self.to_pulled(group, data_id, version);
        let pulled = self.state.get(group, data_id);
        pulled.is_some_and(|pulled| pulled.md5 == current.md5 && pulled.revision == current.revision)
    }

    /// Reports a file that is not overwritten. That is a failure unless a push may publish it.
    async fn keep_local_change(
        &mut self,
        group: &str,
        data_id: &str,
        version: &ServerVersion,
    ) -> Result<(), Failure> {
        let revision = self.tracking.revision(group, data_id);
        let is_protected = revision.is_none_or(|revision| revision.source == ChangeSource::Other);
        if is_protected && !self.is_pulled(group, data_id, version) {
            let reason = "not written, because both the file and the config have changed; to overwrite the file, add --force";
            self.report_failure(group, data_id, reason);
            return Ok(());
        }

        let remark = "kept, because the file has changes that are not pushed yet";
        self.report_remark(group, data_id, remark);
        let synced = self.sync_attributes(group, data_id, &version.attributes).await?;
        if let Some(pulled) = self.state.get(group, data_id).filter(|_| synced.is_some()) {
            let pulled = PulledConfig {
                attributes: Some(attributes_md5(data_id, &version.attributes)),
                ..pulled.clone()
            };
            self.state.insert(group, data_id, pulled);
        }
        Ok(())
    }

    /// Records that the directory has this version. Returns the names of the attributes that it has changed.
    async fn record_version(
        &mut self,
        group: &str,
        data_id: &str,
        version: &ServerVersion,
    ) -> Result<Vec<&'static str>, Failure> {
        let Some(attribute_names) = self.sync_attributes(group, data_id, &version.attributes).await? else {
            return Ok(Vec::new());
        };
        let pulled = self.to_pulled(group, data_id, version);
        self.state.insert(group, data_id, pulled);
        Ok(attribute_names)
    }

    fn to_pulled(&self, group: &str, data_id: &str, version: &ServerVersion) -> PulledConfig {
        let revision = self.tracking.revision(group, data_id);
        let revision =
            revision.filter(|revision| revision.md5.as_deref() == Some(version.md5.hex().as_str()));
        let revision = revision.map(|revision| revision.revision);
        PulledConfig::new(data_id, version.md5, &version.attributes, revision)
    }

    /// Copies the attributes to the metadata file, unless they have a local change. Returns the names of those that it
    /// has changed, or `None` if both sides have changed.
    async fn sync_attributes(
        &mut self,
        group: &str,
        data_id: &str,
        attributes: &Attributes,
    ) -> Result<Option<Vec<&'static str>>, Failure> {
        let server = attributes_md5(data_id, attributes);
        if !self.has_local_attributes(group, data_id, &server).await? {
            return Ok(Some(self.metadata.record_attributes(group, data_id, attributes)));
        }

        let pulled = self.earlier.get(group, data_id);
        if pulled.is_some_and(|pulled| pulled.attributes.as_ref() == Some(&server)) {
            let remark = "kept the attributes, whose changes are not pushed yet";
            self.report_remark(group, data_id, remark);
            return Ok(Some(Vec::new()));
        }
        let reason = "attributes not written, because they have changed both in .metadata.yml and on the server; \
                      to overwrite them, add --force";
        self.report_failure(group, data_id, reason);
        Ok(None)
    }

    /// Whether the metadata file has neither the pulled attributes, nor any that the config has had since.
    async fn has_local_attributes(
        &mut self,
        group: &str,
        data_id: &str,
        server: &str,
    ) -> Result<bool, Failure> {
        let pulled = self.earlier.get(group, data_id);
        let pulled = pulled.and_then(|pulled| pulled.attributes.as_ref());
        let Some((descriptor, pulled)) = self.metadata.get(&format!("{group}/{data_id}")).zip(pulled) else {
            return Ok(false);
        };
        let local = attributes_md5(data_id, &Attributes::from(&descriptor.attributes));
        if self.is_forced || local == *pulled || local == server {
            return Ok(false);
        }

        for (id, _) in self.versions_replaced_since_pull(group, data_id).await? {
            let key = (self.namespace.as_str(), group, data_id);
            let (_, attributes) = self.context.client.fetch_stored_content(key, &id).await?;
            if attributes_md5(data_id, &attributes) == local {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the files of configs that no longer exist, after the user confirms their deletion.
    async fn files_to_prune(
        &mut self,
        configs: &[ListedConfig],
    ) -> Result<BTreeMap<GroupAndDataId, PathBuf>, Failure> {
        let options = self.options;
        let server_names = configs.iter();
        let server_names = server_names.map(|config| (config.group.to_string(), config.data_id.to_string()));
        let server_names: BTreeSet<GroupAndDataId> = server_names.collect();
        let files = ConfigDirListing::read(self.dir)?.configs;
        let files = files
            .into_iter()
            .map(|file| ((file.group, file.data_id), file.path));
        let files: BTreeMap<GroupAndDataId, PathBuf> = files.collect();
        options
            .excluded
            .warn_about_unmatched_patterns(files.keys().chain(&server_names));

        let mut obsolete_files = BTreeMap::new();
        let mut prompt = String::new();
        for (name, path) in files {
            let (group, data_id) = &name;
            if !server_names.contains(&name) && self.may_prune(group, data_id, &path).await? {
                prompt.push_str(&format!("- {group}/{data_id}\n"));
                obsolete_files.insert(name, path);
            }
        }
        if !obsolete_files.is_empty() && !options.dry_run && !options.yes {
            confirm(&prompt, ConfirmationSource::Terminal)?;
        }
        Ok(obsolete_files)
    }

    /// Whether to delete the file of a config that is not in the list of the server.
    async fn may_prune(&mut self, group: &str, data_id: &str, path: &Path) -> Result<bool, Failure> {
        if self.skips_file(group, data_id) {
            return Ok(false);
        }
        // A paginated list can miss a config if others are deleted while it is read.
        let key = (self.namespace.as_str(), group, data_id);
        if self.context.client.get_config(key).await?.is_some() {
            return Ok(false);
        }

        let was_pulled = self
            .earlier
            .get(group, data_id)
            .is_some_and(|pulled| pulled.md5.is_some());
        let file = read_if_exists(path)?.unwrap_or_default();
        if was_pulled && self.has_local_change(group, data_id, &file, None).await? {
            let reason = "not deleted, because the file has changed; to delete it, add --force";
            self.report_failure(group, data_id, reason);
            return Ok(false);
        }
        Ok(true)
    }

    fn skips_file(&self, group: &str, data_id: &str) -> bool {
        let descriptor = self.metadata.get(&format!("{group}/{data_id}"));
        let attributes = descriptor.map(|descriptor| Attributes::from(&descriptor.attributes));
        let excluded = &self.options.excluded;
        excluded.contains(group, data_id)
            || excluded.skips_application_data(group, data_id, attributes.as_ref())
    }

    fn delete_files(&mut self, files: &BTreeMap<GroupAndDataId, PathBuf>) -> Result<(), Failure> {
        for ((group, data_id), path) in files {
            self.report.push_str(&format!("- {group}/{data_id}\n"));
            if !self.options.dry_run {
                fs::remove_file(path).map_err(Failure::file_error_mapper(path))?;
            }
        }
        Ok(())
    }

    /// Records the deletions of configs that have no file. While the file exists, a push would revert the deletion.
    fn record_deletions(&mut self, pruned: &BTreeMap<GroupAndDataId, PathBuf>) {
        let earlier = self.state.clone();
        self.state.retain_existing_files(self.dir);
        let deletions: Vec<_> = self.tracking.deletions().into_iter().cloned().collect();
        for deletion in deletions {
            let (group, data_id) = (deletion.group_name.as_str(), deletion.data_id.as_str());
            if self.skips_file(group, data_id) || !is_valid_file_name(group) || !is_valid_file_name(data_id) {
                continue;
            }
            let pulled = PulledConfig {
                revision: Some(deletion.revision),
                ..PulledConfig::default()
            };
            let is_pruned = pruned.contains_key(&(group.to_owned(), data_id.to_owned()));
            if !self.dir.join(group).join(data_id).exists() {
                self.state.insert(group, data_id, pulled);
            } else if !is_pruned && earlier.get(group, data_id) != Some(&pulled) {
                let remark = "the config was deleted on the server; to keep that deletion, delete the file";
                self.report_remark(group, data_id, remark);
            }
        }
    }

    fn report_remark(&mut self, group: &str, data_id: &str, remark: &str) {
        let line = sanitize_line(&format!("! {group}/{data_id}: {remark}"));
        self.report.push_str(&(line + "\n"));
    }

    fn report_failure(&mut self, group: &str, data_id: &str, reason: &str) {
        self.report_remark(group, data_id, reason);
        self.is_partial = true;
    }
}

fn read_if_exists(path: &Path) -> Result<Option<Vec<u8>>, Failure> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::file_error_mapper(path)(error)),
    }
}

/// Whether a file has this content, regardless of its encoding.
fn file_has_content(file: Option<&[u8]>, content: &str) -> bool {
    file.is_some_and(|file| file == content.as_bytes() || decode_text(file).is_ok_and(|text| text == content))
}

/// The MD5s of a file as it is, and of its text with its own and with each kind of line ending.
fn md5s_with_any_line_ending(file: &[u8]) -> Vec<String> {
    let mut md5s = vec![Md5::of(file).to_string()];
    if let Ok(text) = decode_text(file) {
        let with_lf = text.replace("\r\n", "\n");
        let with_crlf = with_lf.replace('\n', "\r\n");
        md5s.extend([&*text, &with_lf, &with_crlf].map(|text| Md5::of(text.as_bytes()).to_string()));
    }
    md5s
}
