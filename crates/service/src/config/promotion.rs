//! Plans the promotion or cloning of configs to a namespace.
//!
//! A plan writes nothing. Its changes go through an ordinary release, and expect the versions that they were computed
//! from. So a release publishes exactly what the plan has shown, or fails with a conflict.

mod content;
mod selection;

use std::borrow::Cow;
use std::collections::hash_map;
use std::collections::{BTreeSet, HashMap, HashSet};

use bytes::Bytes;

pub(super) use self::content::content_of;
use self::content::{PromotedContent, promoted_content};
use self::selection::Selected;
pub use self::selection::confirmed_keys;
use super::Configs;
use crate::access::CallerPermissions;
use crate::base::documents::SettingsDocumentStore;
use crate::base::error_mapping::table_read_error;
use domain::access::{Kind, Resource, VisibilityFilter};
use domain::ai::entries::EntryPart;
use domain::api::promotion::{
    PromotionAction, PromotionChange, PromotionItem, PromotionPlan, PromotionReason, PromotionRequest,
    PromotionSource, ReplacedVersion,
};
use domain::application_data::ApplicationData;
use domain::config::batch::BatchStepOperation;
use domain::config::{Entry, VersionSelector, attribute_values};
use domain::model::{Attributes, ConfigKey, NamespaceId};
use domain::namespace::Settings;
use domain::secret::{SecretId, reference};
use engine::error::Result;
use syntax::environment_keys::Marks;

/// Maximum number of configs on a page.
const PAGE_CONFIGS_MAX: usize = 1_000;
/// A page ends once its configs have this size in the source and the target together.
const PAGE_CONTENT_BYTES: usize = 8 << 20;
/// Maximum number of keys in each list of an item. The others are omitted.
const LISTED_KEYS_MAX: usize = 1_000;

/// Returns a page of the plan for a promotion. This parses contents, so call it from a blocking thread.
///
/// # Errors
/// The request is invalid, the caller may read nothing in a namespace that it selects by pattern, or the stored
/// marks cannot be read.
pub fn plan_promotion(
    configs: &Configs,
    permissions: &CallerPermissions,
    request: &PromotionRequest,
) -> Result<PromotionPlan> {
    let page = configs.select_for_promotion(permissions, request, PAGE_CONFIGS_MAX)?;
    let target = NamespaceId::new(&request.target_namespace_id);
    let mut planner = Planner {
        configs,
        request,
        confirmed: confirmed_keys(&request.confirmed_keys)?,
        visible_configs: permissions.visibility_filter_or_empty(Kind::Config),
        visible_secrets: permissions.visibility_filter_or_empty(Kind::Secret),
        scheduled: configs.scheduled_changes(&page.configs, request.at_ms)?,
        marks_by_source: HashMap::new(),
        content_bytes: 0,
    };

    let mut plan = PromotionPlan {
        total: page.total,
        ..PromotionPlan::default()
    };
    for selected in &page.configs {
        plan.items.push(planner.plan_config(selected)?);
        plan.next_cursor = (plan.items.len() < page.remaining).then(|| selected.cursor());
        if planner.content_bytes >= PAGE_CONTENT_BYTES {
            break;
        }
    }

    let mut shown_marks = BTreeSet::new();
    let sources = BTreeSet::from_iter(page.configs.iter().map(|selected| selected.source.namespace_id()));
    for source in sources.iter().filter(|source| **source != target) {
        for namespace in [source, &target] {
            let mut readable = configs.with_linked_namespaces(namespace);
            readable.retain(|linked| permissions.can_read_namespace(linked));
            shown_marks.extend(configs.marked_keys(readable)?);
        }
    }
    plan.environment_keys = Vec::from_iter(shown_marks);

    // A child without configs of its own has no items.
    let named_source = request.source_namespace_id.as_deref().map(NamespaceId::new);
    let sources = BTreeSet::from_iter(sources.into_iter().chain(named_source));
    plan.warnings = configs.inheritance.own_configs_warnings(&sources);
    Ok(plan)
}

impl Configs {
    /// The environment-specific keys of a namespace. Those of its ancestors and descendants count too, because they
    /// share configs with it.
    pub(crate) fn environment_keys(&self, namespace: &NamespaceId) -> Result<BTreeSet<String>> {
        self.marked_keys(self.with_linked_namespaces(namespace))
    }

    fn with_linked_namespaces(&self, namespace: &NamespaceId) -> Vec<NamespaceId> {
        let links = self.state.namespace_links();
        let mut all = links.descendants(namespace.as_str());
        all.extend(links.ancestors(namespace.as_str()).cloned());
        all.push(namespace.clone());
        all
    }

    /// The keys that these namespaces mark themselves.
    pub(crate) fn marked_keys(
        &self,
        namespaces: impl IntoIterator<Item = NamespaceId>,
    ) -> Result<BTreeSet<String>> {
        let documents = SettingsDocumentStore::new(&self.log, &self.state);
        let mut keys = BTreeSet::new();
        for namespace in namespaces {
            keys.extend(
                documents
                    .get::<Settings>(&namespace)?
                    .unwrap_or_default()
                    .may_differ,
            );
        }
        Ok(keys)
    }

    /// The marks that apply to a copy: those of both namespaces, and none within one namespace.
    fn marks_between(&self, source: &NamespaceId, target: &NamespaceId) -> Result<Marks> {
        let mut keys = BTreeSet::new();
        if source != target {
            keys.extend(self.environment_keys(source)?);
            keys.extend(self.environment_keys(target)?);
        }
        Ok(Marks::new(keys))
    }

    /// The last change of each target that is scheduled at or before `at_ms`.
    fn scheduled_changes(
        &self,
        selected: &[Selected],
        at_ms: Option<i64>,
    ) -> Result<HashMap<ConfigKey, ScheduledChange>> {
        let mut changes = HashMap::new();
        let Some(at_ms) = at_ms else {
            return Ok(changes);
        };
        let targets = HashSet::<_>::from_iter(selected.iter().map(|selected| &selected.target));
        for proposal in self.state.scheduled_proposals().map_err(table_read_error)? {
            let is_earlier = proposal
                .schedule
                .as_ref()
                .is_some_and(|schedule| schedule.time.at_ms <= at_ms);
            if !is_earlier || proposal.rotation.is_some() {
                continue;
            }
            for step in self
                .state
                .proposal_contents(proposal.id)
                .map_err(table_read_error)?
            {
                let (key, content) = match step.change {
                    BatchStepOperation::Publish(publish) if publish.version == VersionSelector::Stable => {
                        (publish.key, Some(publish.content))
                    }
                    BatchStepOperation::Remove(removal) if removal.gray_name.is_none() => (removal.key, None),
                    _ => continue,
                };
                if targets.contains(&key) {
                    let proposal = proposal.id;
                    changes.insert(key, ScheduledChange { proposal, content });
                }
            }
        }
        Ok(changes)
    }
}

struct ScheduledChange {
    proposal: u64,
    /// `None` for a deletion.
    content: Option<Bytes>,
}

struct Planner<'a> {
    configs: &'a Configs,
    request: &'a PromotionRequest,
    confirmed: Marks,
    visible_configs: VisibilityFilter,
    visible_secrets: VisibilityFilter,
    scheduled: HashMap<ConfigKey, ScheduledChange>,
    marks_by_source: HashMap<NamespaceId, Marks>,
    /// The size of the contents that were compared so far.
    content_bytes: usize,
}

impl Planner<'_> {
    fn plan_config(&mut self, selected: &Selected) -> Result<PromotionItem> {
        let mut item = unchanged_item(selected);
        let is_visible = |key| self.visible_configs.is_visible(&Resource::config(key));
        if !is_visible(&selected.source) {
            return Ok(with_reason(
                item,
                PromotionAction::Hold,
                PromotionReason::NoAccess,
            ));
        }
        let Some(source) = self.configs.state.get(&selected.source) else {
            return Ok(with_reason(
                item,
                PromotionAction::Skip,
                PromotionReason::SourceMissing,
            ));
        };
        item.source.id = source.id.0.to_string();
        item.source.app_name = source.attributes.app_name.to_string();

        match application_data(&source) {
            Some(ApplicationData::AiEntry) => {
                return Ok(with_reason(item, PromotionAction::Skip, PromotionReason::AiEntry));
            }
            Some(_) if !selected.is_named || self.request.skip_application_data => {
                return Ok(with_reason(
                    item,
                    PromotionAction::Skip,
                    PromotionReason::ApplicationData,
                ));
            }
            _ => {}
        }
        if !is_visible(&selected.target) {
            return Ok(with_reason(
                item,
                PromotionAction::Hold,
                PromotionReason::NoAccess,
            ));
        }
        let target = self.configs.state.get(&selected.target);
        let exists = target.is_some()
            || self
                .configs
                .differs_from_inherited(&selected.target, &source.content);
        if self.request.only_new && exists {
            return Ok(with_reason(item, PromotionAction::Skip, PromotionReason::Exists));
        }

        let served = target
            .clone()
            .or_else(|| self.configs.inherited_merge_target(&selected.target));
        let promoted = self.merge(selected, &source, served.as_deref())?;
        let listed = |mut keys: Vec<String>| {
            keys.truncate(LISTED_KEYS_MAX);
            keys
        };
        item.kept_keys = listed(promoted.merged.kept_keys);
        item.held_keys = listed(promoted.merged.held_keys);
        item.copied_keys = listed(promoted.merged.copied_keys);
        item.matched_marks = promoted.merged.matched_marks;
        item.keeps_providers = promoted.keeps_providers;
        item.earlier_proposal = self.scheduled.get(&selected.target).map(|change| change.proposal);
        match promoted.merged.content {
            Ok(content) => {
                self.add_change(&mut item, &selected.target, content, &source, target.as_deref());
                Ok(item)
            }
            Err(reason) => Ok(with_reason(
                item,
                PromotionAction::Hold,
                content::reason_code(reason),
            )),
        }
    }

    fn merge(
        &mut self,
        selected: &Selected,
        source: &Entry,
        target: Option<&Entry>,
    ) -> Result<PromotedContent> {
        let marks = match self.marks_by_source.entry(source.key.namespace_id()) {
            hash_map::Entry::Occupied(known) => known.into_mut(),
            hash_map::Entry::Vacant(unknown) => {
                let marks = self
                    .configs
                    .marks_between(unknown.key(), &selected.target.namespace_id())?;
                unknown.insert(marks)
            }
        };
        let scheduled = self
            .scheduled
            .get(&selected.target)
            .and_then(|change| change.content.as_ref());
        let target_content = scheduled.or(target.map(|target| &target.content));
        self.content_bytes += source.content.len() + target_content.map_or(0, Bytes::len);

        let target_text = target_content.map(|content| String::from_utf8_lossy(content));
        let target_attributes = &target.unwrap_or(source).attributes;
        let target_content = target_text
            .as_deref()
            .map(|text| content_of(&selected.target, target_attributes, text));
        let confirmed = [&self.confirmed, &selected.confirmed];
        Ok(promoted_content(
            source,
            &selected.target,
            target_content,
            marks,
            &confirmed,
        ))
    }

    /// Makes the item publish `content`, unless that would change nothing.
    fn add_change(
        &self,
        item: &mut PromotionItem,
        key: &ConfigKey,
        content: String,
        source: &Entry,
        target: Option<&Entry>,
    ) {
        let mut attributes = Cow::Borrowed(&*source.attributes);
        item.action = PromotionAction::Create;
        if let Some(target) = target {
            let with_all = promoted_attributes(&source.attributes, &target.attributes, true);
            let with_required = promoted_attributes(&source.attributes, &target.attributes, false);
            item.has_other_attributes = !are_equal(&with_all, &with_required);
            attributes = Cow::Owned(if self.request.with_attributes {
                with_all
            } else {
                with_required
            });

            let is_equal =
                *target.content == *content.as_bytes() && are_equal(&attributes, &target.attributes);
            if is_equal && item.earlier_proposal.is_none() {
                item.action = PromotionAction::Unchanged;
                return;
            }
            item.action = PromotionAction::Update;
            item.before = Some(ReplacedVersion {
                md5: target.md5.to_string(),
                content: String::from_utf8_lossy(&target.content).into_owned(),
                attributes: (&*target.attributes).into(),
            });
        }

        item.missing_secrets = self.missing_secrets(&key.namespace_id(), &content);
        let base_attributes = target
            .into_iter()
            .flat_map(|target| attribute_values(&target.attributes, None));
        let base_attributes = base_attributes.filter(|(name, _)| !name.starts_with("gray"));
        item.change = Some(PromotionChange {
            key: key.into(),
            content,
            md5: target.map(|target| target.md5.to_string()).unwrap_or_default(),
            attributes: (&*attributes).into(),
            base_attributes: base_attributes
                .map(|(name, value)| (name.to_owned(), value))
                .collect(),
        });
    }

    fn missing_secrets(&self, namespace: &NamespaceId, content: &str) -> Vec<String> {
        let secrets = self.configs.state.secrets();
        let names =
            BTreeSet::from_iter(reference::find_all(content.as_bytes()).map(|reference| reference.name));
        let missing = names.into_iter().filter(|name| {
            self.visible_secrets
                .is_visible(&Resource::secret(namespace.as_str(), name))
                && secrets.get(&SecretId::new(namespace, name)).is_none()
        });
        missing.take(LISTED_KEYS_MAX).map(str::to_owned).collect()
    }
}

fn unchanged_item(selected: &Selected) -> PromotionItem {
    PromotionItem {
        source: PromotionSource {
            key: (&selected.source).into(),
            id: String::new(),
            app_name: String::new(),
        },
        group_name: selected.target.group().to_owned(),
        data_id: selected.target.data_id().to_owned(),
        action: PromotionAction::Unchanged,
        reason: None,
        kept_keys: Vec::new(),
        held_keys: Vec::new(),
        copied_keys: Vec::new(),
        matched_marks: Vec::new(),
        keeps_providers: false,
        has_other_attributes: false,
        missing_secrets: Vec::new(),
        earlier_proposal: None,
        before: None,
        change: None,
    }
}

/// Like [`ApplicationData::of`]. It also recognizes the agents that have lost their tags in an export of Nacos.
fn application_data(config: &Entry) -> Option<ApplicationData> {
    let group = config.key.group();
    let data_id = config.key.data_id();
    let is_part = EntryPart::is_possible_in(group)
        && EntryPart::of(group, data_id, &String::from_utf8_lossy(&config.content)).is_some();
    if is_part {
        return Some(ApplicationData::AiEntry);
    }
    ApplicationData::of(group, data_id, &config.attributes)
}

fn with_reason(item: PromotionItem, action: PromotionAction, reason: PromotionReason) -> PromotionItem {
    PromotionItem {
        action,
        reason: Some(reason),
        ..item
    }
}

/// The type, the data key and the secrets go with the content. The other attributes are copied only on request, and
/// only if the source has them.
fn promoted_attributes(source: &Attributes, target: &Attributes, copies_all: bool) -> Attributes {
    let preferred = if copies_all { source } else { target };
    let either = |field: fn(&Attributes) -> &Option<Box<str>>| {
        let text = field(preferred).clone().filter(|text| !text.is_empty());
        text.or_else(|| field(target).clone())
    };
    let with_app_name = if preferred.app_name.is_empty() {
        target
    } else {
        preferred
    };
    let with_tags = if preferred.tags.is_empty() {
        target
    } else {
        preferred
    };
    Attributes {
        kind: source.kind,
        app_name: with_app_name.app_name.clone(),
        tags: with_tags.tags.clone(),
        description: either(|attributes| &attributes.description),
        purpose: either(|attributes| &attributes.purpose),
        effect: either(|attributes| &attributes.effect),
        schema: either(|attributes| &attributes.schema),
        encrypted_data_key: source.encrypted_data_key.clone(),
        secret_versions: source.secret_versions.clone(),
    }
}

/// Ignores the versions of secrets, because each namespace has its own.
fn are_equal(one: &Attributes, other: &Attributes) -> bool {
    attribute_values(one, None) == attribute_values(other, None)
}
