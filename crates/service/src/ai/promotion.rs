//! Adds prompts and skills to the plan of a promotion. They are not stored as configs.

use super::prompts_and_skills::AiResources;
use crate::access::CallerPermissions;
use domain::access::{self, Resource};
use domain::ai::prompts_and_skills::Kind;
use domain::api::promotion::{PromotionEntry, PromotionRequest};
use domain::config::Pattern;
use domain::model::NamespaceId;

/// The prompts and skills that the pattern of a request selects. They are on the first page of its plan.
pub fn selected_entries(
    resources: &AiResources,
    permissions: &CallerPermissions,
    request: &PromotionRequest,
) -> Vec<PromotionEntry> {
    let is_first_page_of_pattern = request.configs.is_none() && request.cursor.is_none();
    let Some(source) = request
        .source_namespace_id
        .as_deref()
        .filter(|_| is_first_page_of_pattern)
    else {
        return Vec::new();
    };

    let source = NamespaceId::new(source);
    let pattern = Pattern::contains_or_blur(&request.pattern);
    let visible = permissions.visibility_filter_or_empty(access::Kind::Ai);
    let mut entries = Vec::new();
    for kind in Kind::ALL {
        for (name, _) in resources.list(kind, &source) {
            if pattern.matches(&name) && visible.is_visible(&Resource::for_ai_resource(&source, Some(&name)))
            {
                entries.push(PromotionEntry::skipped(format!("{}/{name}", kind.as_str())));
            }
        }
    }
    entries
}
