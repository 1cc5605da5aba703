//! Searches for configs in one namespace or in all.

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use super::Configs;
use crate::base::error_mapping::table_read_error;
use crate::search_pattern::SearchPattern;
use domain::access::VisibilityFilter;
pub use domain::api::configs::Line;
use domain::application_data::is_internal_ai_config;
use domain::config::{Entry, Query, has_searchable_content};
use domain::model::{NamespaceId, Page, PageRequest};
use engine::error::Result;

/// Maximum length of the line that is shown for a match, in characters.
const SNIPPET_LENGTH_MAX: usize = 160;

/// Minimum threshold for pruning search results. Results beyond the requested page are dropped once the list exceeds
/// both twice the needed length and twice this value.
const PRUNE_THRESHOLD_MIN: usize = 64;

/// Search criteria. Empty strings match all configs.
#[derive(Clone, Debug)]
pub struct ConfigSearchQuery {
    /// Substring of the Data ID, the group or the application.
    pub name: SearchPattern,
    /// Substring of the content.
    pub content: SearchPattern,
    /// Exact group name.
    pub group: String,
    /// A tag that the config must have.
    pub tag: String,
    /// Config types to include; empty for all.
    pub kinds: Vec<String>,
    /// Whether to exclude the configs that store MCP servers and agents.
    pub without_ai: bool,
    /// Order of the results.
    pub order: SortOrder,
}

/// Order of search results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SortOrder {
    /// Most recently changed first.
    #[default]
    Changed,
    /// By namespace, group and Data ID.
    Name,
}

impl SortOrder {
    fn compare(self, one: &Entry, other: &Entry) -> Ordering {
        match self {
            SortOrder::Changed => (other.modified_ms, other.id).cmp(&(one.modified_ms, one.id)),
            SortOrder::Name => one.key.cmp(&other.key),
        }
    }
}

/// A search result.
#[derive(Clone, Debug)]
pub struct ConfigSearchHit {
    /// The matching config.
    pub entry: Arc<Entry>,
    /// The user who made the last change.
    pub user: String,
    /// The first line that contains the search text.
    pub line: Option<Line>,
    /// Number of gray versions.
    pub gray_count: usize,
}

impl ConfigSearchQuery {
    fn matches(&self, entry: &Entry) -> bool {
        let key = &entry.key;
        let names = [key.data_id(), key.group(), &*entry.attributes.app_name];
        names.iter().any(|name| self.name.matches(name))
            && !(self.without_ai && is_internal_ai_config(key, &entry.attributes))
            && (self.group.is_empty() || key.group() == self.group)
            && (self.tag.is_empty() || entry.attributes.tags.iter().any(|tag| **tag == *self.tag))
            && (self.content.is_blank()
                || has_searchable_content(key) && self.content.matches(&entry.content))
    }
}

impl Configs {
    /// A page of the configs that match the search and that the client may see. This visits every config of the
    /// namespaces, so call it from a blocking thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn find_configs(
        &self,
        namespaces: &[NamespaceId],
        search: &ConfigSearchQuery,
        page: PageRequest,
        visible: &VisibilityFilter,
    ) -> Result<Page<ConfigSearchHit>> {
        let order = |one: &Arc<Entry>, other: &Arc<Entry>| search.order.compare(one, other);
        let wanted = page.offset().saturating_add(page.size);
        let mut found = Vec::new();
        let mut total = 0;
        for namespace in namespaces {
            let query = Query {
                kinds: search.kinds.clone(),
                ..Query::all(namespace.clone())
            };
            self.state.for_each(&query, visible, |entry| {
                if !search.matches(&entry) {
                    return;
                }
                total += 1;
                found.push(entry);
                // Configs that cannot be on the page are dropped early, while they are still in the CPU cache.
                if found.len() / 2 > wanted.max(PRUNE_THRESHOLD_MIN) {
                    found.select_nth_unstable_by(wanted, order);
                    found.truncate(wanted);
                }
            });
        }
        let hits: Result<Vec<ConfigSearchHit>> = sorted_range(found, page.offset()..wanted, order)
            .into_iter()
            .map(|entry| self.build_search_hit(entry, &search.content))
            .collect();
        Ok(Page::new(page, total, hits?))
    }

    fn build_search_hit(&self, entry: Arc<Entry>, looked_for: &SearchPattern) -> Result<ConfigSearchHit> {
        let author = self.state.config_author(&entry.key).map_err(table_read_error)?;
        Ok(ConfigSearchHit {
            line: first_matching_line(&entry.text(), looked_for),
            gray_count: self.state.gray_versions(&entry.key).as_slice().len(),
            entry,
            user: author.unwrap_or_default(),
        })
    }
}

/// The items at these positions in the sorted order. Only they are sorted.
fn sorted_range<T>(mut items: Vec<T>, positions: Range<usize>, order: impl Fn(&T, &T) -> Ordering) -> Vec<T> {
    if positions.end < items.len() {
        items.select_nth_unstable_by(positions.end, &order);
        items.truncate(positions.end);
    }
    if positions.start >= items.len() {
        return Vec::new();
    }
    items.select_nth_unstable_by(positions.start, &order);
    items.drain(..positions.start);
    items.sort_unstable_by(order);
    items
}

fn first_matching_line(content: &str, looked_for: &SearchPattern) -> Option<Line> {
    let found = looked_for.find_first_match(content)?.start;
    let before = content.get(..found)?;
    let begin = before.rfind('\n').map_or(0, |end| end + 1);
    let number = before.matches('\n').count();
    let line = content.get(begin..)?.lines().next()?;
    // For a long line, only the part around the match is shown.
    let at = found - begin;
    let from = line.floor_char_boundary(at.saturating_sub(SNIPPET_LENGTH_MAX / 2));
    let cut: String = line.get(from..)?.chars().take(SNIPPET_LENGTH_MAX).collect();
    Some(Line {
        number: number + 1,
        text: cut.trim().to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sorted_range_is_a_slice_of_the_sorted_items() {
        let items = Vec::from_iter((0..40).map(|number| number * 17 % 40));
        for start in 0..45 {
            for end in start..45 {
                let expected = Vec::from_iter(start..end.min(40));
                assert_eq!(sorted_range(items.clone(), start..end, Ord::cmp), expected);
            }
        }
    }

    #[test]
    fn match_is_shown_with_its_line() {
        let content = format!(
            "a: 1\n  url: 10.2.0.9\n{}needle{}",
            "x".repeat(500),
            "y".repeat(500)
        );
        let line_with = |text: &str| {
            let text = SearchPattern::substring(text).expect("a short text");
            first_matching_line(&content, &text)
        };
        let url = line_with("URL: 10.2").expect("a match");
        assert_eq!((url.number, &*url.text), (2, "url: 10.2.0.9"));
        let long = line_with("Needle").expect("a match");
        assert!(long.number == 3 && long.text.contains("needle") && long.text.len() == SNIPPET_LENGTH_MAX);
        assert_eq!((line_with(""), line_with("nowhere")), (None, None));
    }
}
