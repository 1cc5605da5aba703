//! Prompts and skills: the in-memory version index, and write operations. Contents stay on disk.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use tokio::sync::Semaphore;

use super::store::{AiStore, retry_on_conflict};
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::base::error_mapping::table_read_error;
use crate::release::{Release, ReleaseResult};
use domain::ai::prompts_and_skills::{
    AiResourceError, AiResourceWrite, DESCRIPTION_CHARS_MAX, Key, Kind, Resource, StoredVersion,
    VersionContentChanges, check_tags,
};
use domain::ai::skill::Skill;
use domain::model::NamespaceId;
use domain::state::{Event, ReadError, Reader};
use engine::error::{Error, Result};

/// Maximum total number of prompts and skills. Each uses a few KiB of memory.
const RESOURCES_MAX: usize = 100_000;

/// The prompts and skills of the cluster as applied on this node, without their contents.
#[derive(Debug)]
pub struct AiResourceIndex {
    state: Arc<Reader>,
    known: RwLock<BTreeMap<Key, IndexedResource>>,
}

#[derive(Clone, Debug)]
struct IndexedResource {
    resource: Arc<Resource>,
    /// The position of the latest version. Finding it parses all version numbers, which is too slow for a query.
    latest: Option<usize>,
}

impl IndexedResource {
    fn new(resource: Arc<Resource>) -> IndexedResource {
        let latest = resource.latest_version().map(|latest| &latest.version);
        let latest = resource
            .versions
            .iter()
            .position(|stored| Some(&stored.version) == latest);
        IndexedResource { resource, latest }
    }

    fn latest_version(&self) -> Option<&StoredVersion> {
        self.resource.versions.get(self.latest?)
    }
}

impl AiResourceIndex {
    /// Loads the index from the replicated state. The caller must then forward state changes to the index.
    /// Reads from storage, so call it from a blocking thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn open(state: Arc<Reader>) -> std::result::Result<AiResourceIndex, ReadError> {
        let resources = AiResourceIndex {
            state,
            known: RwLock::default(),
        };
        resources.reload()?;
        Ok(resources)
    }

    /// Updates the index from state change events. Called on the Raft apply thread.
    pub fn on_change(&self, events: &[Event]) {
        for event in events {
            match event {
                Event::ResourceChanged { key, resource, .. } => {
                    let indexed = resource.clone().map(IndexedResource::new);
                    let mut known = self.known.write();
                    match indexed {
                        Some(indexed) => drop(known.insert(key.clone(), indexed)),
                        None => drop(known.remove(key)),
                    }
                }
                Event::Reloaded { .. } => {
                    if let Err(error) = self.reload() {
                        tracing::error!(%error, "failed to read prompts and skills: restart this node");
                    }
                }
                _ => {}
            }
        }
    }

    fn reload(&self) -> std::result::Result<(), ReadError> {
        let mut found = BTreeMap::new();
        self.state.for_each_resource(|key, resource| {
            drop(found.insert(key, IndexedResource::new(Arc::new(resource))))
        })?;
        *self.known.write() = found;
        Ok(())
    }

    /// Looks up a prompt or a skill by key.
    pub(super) fn find(&self, key: &Key) -> Option<Arc<Resource>> {
        self.find_indexed(key).map(|indexed| indexed.resource)
    }

    fn find_indexed(&self, key: &Key) -> Option<IndexedResource> {
        self.known.read().get(key).cloned()
    }

    /// All prompts or skills of a namespace, by name.
    pub(super) fn list_in_namespace(
        &self,
        kind: Kind,
        namespace: &NamespaceId,
    ) -> Vec<(Box<str>, Arc<Resource>)> {
        let known = self.known.read();
        let from = Key {
            kind,
            namespace: namespace.clone(),
            name: Box::default(),
        };
        let all = known.range(from..);
        let all = all.take_while(|(key, _)| key.kind == kind && key.namespace == *namespace);
        all.map(|(key, indexed)| (key.name.clone(), Arc::clone(&indexed.resource)))
            .collect()
    }

    /// Reads the content of a prompt or skill version from storage.
    pub(super) fn content(&self, key: &Key, version: &str) -> Result<Bytes> {
        let found = self.state.resource_content(key, version);
        found
            .map_err(table_read_error)?
            .ok_or_else(|| resource_not_found(key))
    }

    /// A version of a skill. Must be called from a blocking thread.
    pub(super) fn skill(&self, key: &Key, version: &str) -> Result<Skill> {
        let skill = Skill::from_zip(&self.content(key, version)?);
        skill.map_err(|error| Error::Internal(format!("failed to read skill {}: {error}", key.name)))
    }

    /// Updates a skill's description from the version that clients will receive after the change. Must be called from a
    /// blocking thread.
    pub(super) fn with_current_description(
        &self,
        key: &Key,
        before: &Resource,
        mut after: Resource,
    ) -> Resource {
        let [old, new] = [before, &after].map(|it| {
            it.description_source_version()
                .map(|stored| stored.version.clone())
        });
        if let Some(version) = new.filter(|new| key.kind == Kind::Skill && Some(new) != old.as_ref()) {
            match self.skill(key, &version) {
                Ok(skill) => after.description = skill.description.into(),
                Err(error) => {
                    tracing::warn!(%error, "failed to update the skill description; keeping the previous description")
                }
            }
        }
        after
    }

    fn is_full(&self) -> bool {
        self.known.read().len() >= RESOURCES_MAX
    }
}

/// The error for a rejected change of a prompt or skill.
pub(super) fn rejection_error(rejection: AiResourceError) -> Error {
    match rejection {
        rejection if rejection.is_not_found() => Error::NotFound(rejection.to_string()),
        rejection if rejection.is_conflict() => Error::Ai {
            refusal: engine::error::AiRejection::Exists,
            text: rejection.to_string(),
        },
        rejection => Error::Invalid(rejection.to_string()),
    }
}

fn resource_not_found(key: &Key) -> Error {
    Error::NotFound(format!("{} {} not found", key.kind.as_str(), key.name))
}

/// Checks the length of a description or a commit message.
///
/// # Errors
/// The text is too long.
pub fn check_text_length(name: &str, text: &str) -> Result<()> {
    if text.len() > DESCRIPTION_CHARS_MAX && text.chars().count() > DESCRIPTION_CHARS_MAX {
        return Err(Error::Invalid(format!(
            "{name} must be at most {DESCRIPTION_CHARS_MAX} characters long"
        )));
    }
    Ok(())
}

/// Maximum number of uploads that are unpacked concurrently. Each uses up to 150 MiB. Additional uploads are rejected,
/// and can be retried.
const CONCURRENT_UPLOADS_MAX: usize = 2;

/// The prompts and skills of the AI registry.
#[derive(Debug)]
pub struct AiResources {
    pub(super) store: AiStore,
    pub(super) applied: Arc<AiResourceIndex>,
    /// Permits for unpacking uploads.
    pub(super) uploads: Semaphore,
    /// Cache of the SHA-256 digests of skills, keyed by content MD5.
    pub(super) digests: Mutex<HashMap<[u8; 16], String>>,
}

impl AiResources {
    pub(super) fn new(store: AiStore, applied: Arc<AiResourceIndex>) -> AiResources {
        AiResources {
            store,
            applied,
            uploads: Semaphore::new(CONCURRENT_UPLOADS_MAX),
            digests: Mutex::default(),
        }
    }

    /// Returns a prompt or a skill, after checking read permission.
    ///
    /// # Errors
    /// The caller may not read the resource, or it does not exist.
    pub fn get(&self, key: &Key, caller: &Caller) -> Result<Arc<Resource>> {
        self.store
            .check_read_permission(caller, &key.namespace, &key.name)?;
        self.require_resource(key)
    }

    pub(super) fn require_resource(&self, key: &Key) -> Result<Arc<Resource>> {
        self.applied.find(key).ok_or_else(|| resource_not_found(key))
    }

    /// Resolves the prompt or skill version that a client requests by number, by label, or by default. A
    /// public skill needs no permission.
    ///
    /// # Errors
    /// Same as [`AiResources::get`].
    pub fn resolve_version(
        &self,
        key: &Key,
        version: Option<&str>,
        label: Option<&str>,
        caller: &Caller,
    ) -> Result<StoredVersion> {
        let indexed = self.applied.find_indexed(key);
        let is_public = indexed.as_ref().is_some_and(|indexed| indexed.resource.is_public);
        if !(is_public && key.kind == Kind::Skill && self.store.is_public) {
            self.store
                .check_read_permission(caller, &key.namespace, &key.name)?;
        }
        let indexed = indexed.ok_or_else(|| resource_not_found(key))?;
        indexed
            .resource
            .select_version_with_latest(key.kind, version, label, indexed.latest_version())
            .cloned()
            .ok_or_else(|| {
                let kind = key.kind.as_str();
                let wanted = version.or(label).unwrap_or("latest");
                Error::NotFound(format!(
                    "{kind} {} has no version {wanted} that is available to clients",
                    key.name
                ))
            })
    }

    /// All prompts or skills of a namespace, by name.
    pub fn list(&self, kind: Kind, namespace: &NamespaceId) -> Vec<(Box<str>, Arc<Resource>)> {
        self.applied.list_in_namespace(kind, namespace)
    }

    /// The content of a prompt or skill version. Reads from storage, so call it from a blocking thread.
    ///
    /// # Errors
    /// The version does not exist, or reading from storage fails.
    pub fn content(&self, key: &Key, version: &str) -> Result<Bytes> {
        self.applied.content(key, version)
    }

    /// Changes an existing prompt or skill.
    ///
    /// # Errors
    /// The resource does not exist, `change` fails, or the Raft write fails.
    pub async fn update<T>(
        &self,
        key: &Key,
        change: impl Fn(&mut Resource) -> std::result::Result<(T, VersionContentChanges), AiResourceError>,
        caller: &Caller,
    ) -> Result<(T, ReleaseResult)> {
        self.store
            .check_write_permission(caller, &key.namespace, &key.name)?;
        let change = &change;
        retry_on_conflict(|| async move {
            let before = self.require_resource(key)?;
            let mut after = Resource::clone(&before);
            let (value, contents) = change(&mut after).map_err(rejection_error)?;
            after.record_reverted_labels(&before);
            let applied = Arc::clone(&self.applied);
            let named = key.clone();
            let old = Arc::clone(&before);
            let after = run_blocking(move || applied.with_current_description(&named, &old, after)).await?;
            Ok((
                value,
                self.release_if_unchanged(key, &before, Some(after), contents, caller)
                    .await?,
            ))
        })
        .await
    }

    /// Deletes a prompt or a skill with all of its versions. Succeeds if it does not exist.
    ///
    /// # Errors
    /// The release fails.
    pub async fn delete(&self, key: &Key, caller: &Caller) -> Result<ReleaseResult> {
        self.store
            .check_write_permission(caller, &key.namespace, &key.name)?;
        retry_on_conflict(|| async move {
            let before = self.applied.find(key).unwrap_or_default();
            self.release_if_unchanged(key, &before, None, Vec::new(), caller)
                .await
        })
        .await
    }

    /// Writes a prompt or skill only if it is unchanged since `before` was read. For a new resource, `before` has
    /// revision 0.
    pub(super) async fn release_if_unchanged(
        &self,
        key: &Key,
        before: &Resource,
        after: Option<Resource>,
        contents: VersionContentChanges,
        caller: &Caller,
    ) -> Result<ReleaseResult> {
        let expected = before.revision;
        let releases = &self.store.releases;
        if contents.is_empty() && after.as_ref().map_or(expected == 0, |after| after == before) {
            return releases.execute(caller, Release::default()).await;
        }
        if expected == 0 && self.applied.is_full() {
            return Err(Error::Overloaded(format!(
                "the limit of {RESOURCES_MAX} prompts and skills is reached"
            )));
        }
        check_tags(after.as_ref().map_or(&[], |after| &after.tags)).map_err(rejection_error)?;
        let put = AiResourceWrite {
            key: key.clone(),
            expected,
            resource: after,
            contents,
        };
        Box::pin(releases.execute(caller, put.into())).await
    }
}
