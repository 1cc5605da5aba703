//! The plans that a user confirms before they are published: those of promotions, clones and restores.
//!
//! A plan writes nothing. Its changes go through an ordinary release, and expect the versions and the marks that they
//! were computed from. So a release publishes exactly what the plan has shown, or fails with a conflict.

mod page;
mod selection;

use std::collections::BTreeSet;

use self::page::PagePlanner;
use self::selection::{Selected, namespace_id};
use super::copies::confirmations;
use super::marks::search_namespace;
use super::{Configs, RawConfigName};
use crate::access::CallerPermissions;
use domain::access::Kind;
use domain::ai::entries::EntryPart;
use domain::api::promotion::{
    PromotionEntry, PromotionItem, PromotionPlan, PromotionReason, PromotionRequest, RestoreRequest,
};
use domain::config::Entry;
use domain::model::{ConfigKey, NamespaceId};
use engine::error::Result;
use planner::{Copier, Incoming, Options, suffixes};
use syntax::environment_keys::{MarkSearch, Marks};

/// Maximum number of configs on a page.
const PAGE_CONFIGS_MAX: usize = 1_000;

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
    let copier = Copier::Promotion {
        with_attributes: request.with_attributes,
        maps_suffix: request.map_suffix.is_some(),
    };
    let options = Options {
        copier,
        only_new: request.only_new,
        confirmations: vec![confirmations(&request.confirmed_keys, &request.kept_keys)?],
    };
    let targets = page.configs.iter().map(|selected| &selected.target);
    let mut planner = PagePlanner::new(configs, permissions, options, targets, request.at_ms)?;

    let mut plan = PromotionPlan {
        total: page.total,
        ..PromotionPlan::default()
    };
    for selected in &page.configs {
        let source = configs.state.get(&selected.source);
        let item = plan_selected(configs, &mut planner, selected, source.as_deref())?;
        if item.reason == Some(PromotionReason::AiEntry) {
            plan.entries.extend(source.as_deref().and_then(entry_of_summary));
        }
        plan.items.push(item);
        plan.next_cursor = (plan.items.len() < page.remaining).then(|| selected.cursor());
        if planner.is_full() {
            break;
        }
    }

    let target = NamespaceId::new(&request.target_namespace_id);
    let mut sources = BTreeSet::from_iter(page.configs.iter().map(|selected| selected.source.namespace_id()));
    let marking = sources
        .iter()
        .flat_map(|source| copier.marking_namespaces(Some(source), &target, false));
    let marking =
        BTreeSet::from_iter(marking.flat_map(|namespace| configs.with_linked_namespaces(&namespace)));
    let readable = marking
        .iter()
        .filter(|namespace| permissions.can_read_namespace(namespace));
    plan.environment_keys = Vec::from_iter(configs.marked_keys(readable.cloned())?);
    if request.cursor.is_none() {
        plan.warnings = unmatched_mark_warnings(configs, permissions, &marking, &plan);
    }

    // A child without configs of its own has no items.
    sources.extend(request.source_namespace_id.as_deref().map(NamespaceId::new));
    plan.warnings
        .extend(configs.inheritance.own_configs_warnings(&sources));
    Ok(plan)
}

/// Plans the first configs of a restore, as many as fit on a page. This parses contents, so call it from a blocking
/// thread.
///
/// # Errors
/// The request is invalid, or the stored marks cannot be read.
pub fn plan_restore(
    configs: &Configs,
    permissions: &CallerPermissions,
    request: RestoreRequest,
) -> Result<PromotionPlan> {
    let source = namespace_id(&request.source_namespace_id)?;
    let mut plan = PromotionPlan {
        total: request.configs.len(),
        ..PromotionPlan::default()
    };
    let mut copies = Vec::new();
    for config in request.configs.into_iter().take(PAGE_CONFIGS_MAX) {
        let name = RawConfigName {
            namespace: Some(&request.target_namespace_id),
            group: Some(&config.group_name),
            data_id: Some(&config.data_id),
        };
        let target = name.key()?;
        copies.push((Incoming::from_backup(&source, config, request.selection), target));
    }

    let options = Options {
        confirmations: vec![confirmations(&request.confirmed_keys, &[])?],
        ..Copier::Restore.into()
    };
    let targets = copies.iter().map(|(_, target)| target);
    let mut planner = PagePlanner::new(configs, permissions, options, targets, request.at_ms)?;
    for (incoming, target) in &copies {
        plan.items.push(planner.plan(incoming, target, None, None)?);
        if planner.is_full() {
            break;
        }
    }
    Ok(plan)
}

fn plan_selected(
    configs: &Configs,
    planner: &mut PagePlanner<'_>,
    selected: &Selected,
    source: Option<&Entry>,
) -> Result<PromotionItem> {
    let left_out =
        |reason| PromotionItem::new((&selected.source).into(), &selected.target).with_reason(reason);
    if !planner.may_read(&selected.source) {
        return Ok(left_out(PromotionReason::NoAccess));
    }
    let Some(source) = source else {
        return Ok(left_out(PromotionReason::SourceMissing));
    };

    let incoming = Incoming::new(&source.key, source.into(), selected.selection);
    let counterpart = counterpart(configs, planner, selected);
    let mut item = planner.plan(
        &incoming,
        &selected.target,
        counterpart,
        selected.confirmations.clone(),
    )?;
    item.source.id = source.id.0.to_string();
    Ok(item)
}

/// The Data ID under which the target has a new config with the suffix of another environment.
fn counterpart(configs: &Configs, planner: &PagePlanner<'_>, selected: &Selected) -> Option<String> {
    let target = &selected.target;
    if configs.state.get(target).is_some() {
        return None;
    }

    let mut environments = Vec::new();
    for key in [&selected.source, target] {
        environments.push(key.public_namespace().to_owned());
        environments.extend(
            configs
                .namespaces
                .get(key.public_namespace())
                .ok()
                .map(|known| known.name),
        );
    }
    let mut candidates = suffixes::counterparts(target.data_id(), &environments).into_iter();
    candidates.find(|data_id| {
        let key = ConfigKey::new(&target.namespace_id(), target.group(), data_id);
        let is_mapped_source = data_id == selected.source.data_id();
        !is_mapped_source && configs.state.get(&key).is_some() && planner.may_read(&key)
    })
}

/// Names the marks that match no key in the configs to which they apply, as far as the caller may read those. A mark
/// that only this selection does not have is no mistake.
fn unmatched_mark_warnings(
    configs: &Configs,
    permissions: &CallerPermissions,
    namespaces: &BTreeSet<NamespaceId>,
    plan: &PromotionPlan,
) -> Vec<String> {
    let visible = permissions.visibility_filter_or_empty(Kind::Config);
    let matched = BTreeSet::from_iter(plan.items.iter().flat_map(|item| &item.matched_marks));
    let others = plan
        .environment_keys
        .iter()
        .filter(|mark| !matched.contains(mark));
    let mut search = MarkSearch::new(Marks::new(others));
    for namespace in namespaces {
        search_namespace(&mut search, &configs.state, &visible, namespace);
    }

    let warnings = search.into_unmatched().into_iter().map(|(mark, _)| {
        format!(
            "the environment-specific key {mark} matches no key, so it protects nothing; a mark is a full path, such as \
             spring.datasource.password"
        )
    });
    warnings.collect()
}

fn entry_of_summary(config: &Entry) -> Option<PromotionEntry> {
    let part = EntryPart::of(config.key.group(), config.key.data_id(), &config.text())?;
    let name = part.name.filter(|_| part.version.is_none())?;
    Some(PromotionEntry::skipped(part.entry.kind.qualified_name(&name)))
}
