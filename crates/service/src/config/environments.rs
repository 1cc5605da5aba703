//! Compares the configs of several namespaces side by side, for namespaces that represent environments such as test and
//! production.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::Configs;
use crate::search_pattern::SearchPattern;
use domain::access::{Resource, VisibilityFilter};
use domain::application_data::is_internal_ai_config;
use domain::config::{Entry, Query};
use domain::model::{Md5, NamespaceId, Page, PageRequest};
use engine::error::Result;
use planner::content_of;
use syntax::environment_keys::{Confirmed, Content, Marks, intended_differences, merge};

/// Maximum number of namespaces in one comparison; a wider table would be unreadable.
pub const ENVIRONMENTS_MAX: usize = 12;

/// How the content of a config compares across the namespaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContentComparison {
    /// Every namespace has the same content, except for environment-specific keys.
    Same,
    /// The content differs, and the config is not known to be missing from any namespace.
    Differs,
    /// The config is missing from a namespace.
    Missing,
    /// Like `Same`, but some namespaces store the config and the others inherit it.
    Inherited,
    /// Either `Differs` or `Missing`. Only used as a filter.
    Unequal,
    /// The client may not read the config in some namespaces. The readable ones have the same content.
    Unknown,
}

/// One config across all compared namespaces.
#[derive(Clone, Debug)]
pub struct EnvironmentRow {
    /// The config in each namespace, in namespace order; `None` where it does not exist or the client may not read it.
    pub cells: Vec<Option<Arc<Entry>>>,
    /// Positions of the namespaces in which the client may not read the config, regardless of whether it exists there.
    pub unreadable: Vec<usize>,
    /// Positions of the namespaces that inherit the config. Their cells contain the config of an ancestor.
    pub inherited: Vec<usize>,
    /// Whether the contents differ, but promoting each of them to the later namespaces would change none.
    pub differs_in_environment_keys: bool,
}

/// The environment-specific keys of the compared namespaces.
#[derive(Clone, Debug)]
pub struct EnvironmentMarks {
    /// The marks of each namespace.
    own: Vec<Marks>,
    /// The marks of each namespace together with those of each other one.
    pairs: Vec<Vec<Marks>>,
    /// Identifies the marks of all namespaces; `None` if there are none.
    digest: Option<Md5>,
}

/// Remembers which configs differ only in environment-specific keys. Every page of a comparison counts all configs, and
/// would otherwise parse them again.
#[derive(Debug, Default)]
pub(super) struct ComparisonCache(Mutex<HashMap<Md5, bool>>);

impl ComparisonCache {
    /// Maximum number of results. A full cache is emptied.
    const RESULTS_MAX: usize = 200_000;

    fn differs_in_environment_keys(&self, row: &EnvironmentRow, marks: &EnvironmentMarks) -> bool {
        let Some(marks_digest) = marks.digest.filter(|_| row.has_different_md5()) else {
            return false;
        };
        let mut inputs = marks_digest.to_string();
        for cell in &row.cells {
            inputs.push('\n');
            if let Some(entry) = cell {
                let kind = entry.attributes.kind.as_str();
                let has_data_key = !entry.attributes.encrypted_data_key.is_empty();
                inputs.push_str(&format!(
                    "{} {kind} {has_data_key} {}",
                    entry.md5,
                    entry.key.data_id()
                ));
            }
        }
        let key = Md5::of(inputs.as_bytes());
        if let Some(known) = self.0.lock().get(&key) {
            return *known;
        }

        let result = marks.is_promoted_everywhere(row);
        let mut results = self.0.lock();
        if results.len() >= ComparisonCache::RESULTS_MAX {
            results.clear();
        }
        results.insert(key, result);
        result
    }
}

impl EnvironmentMarks {
    /// The keys of a config that differ between the namespaces as intended.
    pub fn intended_differences(&self, row: &EnvironmentRow) -> Vec<String> {
        row.with_contents(|contents| {
            let with_marks = contents
                .iter()
                .map(|(position, content)| (*content, &self.own[*position]));
            intended_differences(&Vec::from_iter(with_marks))
        })
    }

    fn is_promoted_everywhere(&self, row: &EnvironmentRow) -> bool {
        row.with_contents(|contents| {
            contents.iter().enumerate().all(|(index, (from, source))| {
                contents[index + 1..].iter().all(|(to, target)| {
                    source.text == target.text
                        || merge(
                            *source,
                            Some(*target),
                            &self.pairs[*from][*to],
                            Confirmed::default(),
                        )
                        .content
                        .is_ok_and(|content| content == target.text)
                })
            })
        })
    }
}

impl EnvironmentRow {
    /// Compares the config's content across the namespaces.
    pub fn comparison(&self) -> ContentComparison {
        let empty = self.cells.iter().filter(|cell| cell.is_none()).count();
        if empty > self.unreadable.len() {
            ContentComparison::Missing
        } else if self.has_different_content() {
            ContentComparison::Differs
        } else if empty > 0 {
            ContentComparison::Unknown
        } else if (1..self.cells.len()).contains(&self.inherited.len()) {
            ContentComparison::Inherited
        } else {
            ContentComparison::Same
        }
    }

    /// Whether the content differs between the namespaces that have the config, other than in environment-specific
    /// keys.
    pub fn has_different_content(&self) -> bool {
        self.has_different_md5() && !self.differs_in_environment_keys
    }

    /// Whether the content differs in any way between the namespaces that have the config.
    pub fn has_different_md5(&self) -> bool {
        let mut texts = self.cells.iter().flatten().map(|entry| entry.md5);
        let first = texts.next();
        texts.any(|md5| Some(md5) != first)
    }

    /// The config in the first namespace that has it.
    pub fn first_config(&self) -> Option<&Arc<Entry>> {
        self.cells.iter().flatten().next()
    }

    /// Calls `read` with each content and the position of its namespace.
    fn with_contents<T>(&self, read: impl FnOnce(&[(usize, Content<'_>)]) -> T) -> T {
        let cells = self.cells.iter().enumerate();
        let entries = cells.filter_map(|(position, cell)| Some((position, cell.as_deref()?)));
        let texts = entries.map(|(position, entry)| (position, entry, entry.text()));
        let texts = Vec::from_iter(texts);
        let contents = texts.iter().map(|(position, entry, text)| {
            (
                *position,
                content_of(entry.key.data_id(), &entry.attributes, text),
            )
        });
        read(&Vec::from_iter(contents))
    }
}

/// Filter for the cross-namespace config comparison.
#[derive(Clone, Debug)]
pub struct EnvironmentFilter {
    /// Substring of the Data ID or the group.
    pub name: SearchPattern,
    /// Include only configs with this comparison result; `None` for all.
    pub comparison: Option<ContentComparison>,
    /// Whether a config that is missing from a namespace also counts as different if its content differs
    /// among the other namespaces.
    pub is_overlapping: bool,
    /// Whether to exclude the configs that store MCP servers and agents.
    pub without_ai: bool,
}

impl EnvironmentFilter {
    fn matches(&self, entry: &Entry) -> bool {
        let has_name = self.name.matches(entry.key.data_id()) || self.name.matches(entry.key.group());
        has_name && !(self.without_ai && is_internal_ai_config(&entry.key, &entry.attributes))
    }
}

/// A page of configs, with totals over all pages.
#[derive(Clone, Debug)]
pub struct EnvironmentComparison {
    /// The configs, sorted by group and Data ID.
    pub page: Page<EnvironmentRow>,
    /// Number of configs that are the same everywhere.
    pub same: usize,
    /// Number of configs whose content differs.
    pub differing: usize,
    /// Number of configs that are missing from a namespace.
    pub missing: usize,
    /// Number of configs that differ or are missing.
    pub unequal: usize,
    /// Number of configs that cannot be compared because the client may not read them in some namespaces.
    pub unknown: usize,
    /// Number of configs that some namespaces store, and the others inherit with the same content.
    pub inherited: usize,
    /// The environment-specific keys that the comparison has respected.
    pub marks: EnvironmentMarks,
}

impl Configs {
    /// Compares the configs in the given namespaces that match the filter and that the client may see, including
    /// the inherited ones. This visits every config, so call it from a blocking thread.
    ///
    /// # Errors
    /// The stored environment-specific keys cannot be read.
    pub fn compare_environments(
        &self,
        namespaces: &[(NamespaceId, VisibilityFilter)],
        wanted: &EnvironmentFilter,
        page: PageRequest,
    ) -> Result<EnvironmentComparison> {
        let marks = self.environment_marks(namespaces)?;
        let mut all = Vec::new();
        let links = self.state.namespace_links();
        for (stage, (namespace, visible)) in namespaces.iter().enumerate() {
            let query = Query::all(namespace.clone());
            self.state.for_each(&query, visible, |entry| {
                if wanted.matches(&entry) {
                    all.push((stage, entry));
                }
            });
            for (key, entry) in self.state.inherited_configs(&links, &query) {
                if visible.is_visible(&Resource::config(&key)) && wanted.matches(&entry) {
                    all.push((stage, entry));
                }
            }
        }
        all.sort_unstable_by(|(stage, one), (other_stage, other)| {
            compare_by_name(one, other).then(stage.cmp(other_stage))
        });
        let mut same = 0;
        let mut differing = 0;
        let mut missing = 0;
        let mut unequal = 0;
        let mut unknown = 0;
        let mut inherited = 0;
        let mut shown = Vec::new();
        for places in all.chunk_by(|(_, one), (_, other)| compare_by_name(one, other).is_eq()) {
            let mut row = build_environment_row(places, namespaces);
            row.differs_in_environment_keys = self.comparisons.differs_in_environment_keys(&row, &marks);
            let is = |one: ContentComparison| match one {
                ContentComparison::Differs if wanted.is_overlapping => row.has_different_content(),
                ContentComparison::Unequal => matches!(
                    row.comparison(),
                    ContentComparison::Differs | ContentComparison::Missing
                ),
                one => row.comparison() == one,
            };
            unequal += usize::from(is(ContentComparison::Unequal));
            unknown += usize::from(is(ContentComparison::Unknown));
            inherited += usize::from(is(ContentComparison::Inherited));
            same += usize::from(is(ContentComparison::Same));
            differing += usize::from(is(ContentComparison::Differs));
            missing += usize::from(is(ContentComparison::Missing));
            if wanted.comparison.is_none_or(is) {
                shown.push(row);
            }
        }
        Ok(EnvironmentComparison {
            page: page.paginate(shown),
            same,
            differing,
            missing,
            unequal,
            unknown,
            inherited,
            marks,
        })
    }

    fn environment_marks(&self, namespaces: &[(NamespaceId, VisibilityFilter)]) -> Result<EnvironmentMarks> {
        let keys = namespaces
            .iter()
            .map(|(namespace, _)| self.environment_keys(namespace));
        let keys = keys.collect::<Result<Vec<_>>>()?;
        let pairs = keys
            .iter()
            .map(|own| keys.iter().map(|other| Marks::new(own.union(other))).collect());
        let has_marks = keys.iter().any(|own| !own.is_empty());
        Ok(EnvironmentMarks {
            digest: has_marks.then(|| Md5::of(format!("{keys:?}").as_bytes())),
            own: keys.iter().map(Marks::new).collect(),
            pairs: pairs.collect(),
        })
    }
}

/// Builds the comparison row of one config. `places` contains the config's entry in each namespace that has it, with
/// the index of that namespace.
fn build_environment_row(
    places: &[(usize, Arc<Entry>)],
    namespaces: &[(NamespaceId, VisibilityFilter)],
) -> EnvironmentRow {
    let mut cells = Vec::with_capacity(namespaces.len());
    let mut unreadable = Vec::new();
    let mut inherited = Vec::new();
    for (stage, (namespace, visible)) in namespaces.iter().enumerate() {
        let found = places.iter().find(|(place, _)| *place == stage);
        let is_hidden = |(_, entry): &(usize, Arc<Entry>)| {
            !visible.is_visible(&Resource {
                namespace: namespace.as_str(),
                ..Resource::config(&entry.key)
            })
        };
        if found.is_none() && places.first().is_some_and(is_hidden) {
            unreadable.push(stage);
        }
        if found.is_some_and(|(_, entry)| entry.key.namespace() != namespace.as_str()) {
            inherited.push(stage);
        }
        cells.push(found.map(|(_, entry)| Arc::clone(entry)));
    }
    EnvironmentRow {
        cells,
        unreadable,
        inherited,
        differs_in_environment_keys: false,
    }
}

fn compare_by_name(one: &Entry, other: &Entry) -> Ordering {
    (one.key.group(), one.key.data_id()).cmp(&(other.key.group(), other.key.data_id()))
}
