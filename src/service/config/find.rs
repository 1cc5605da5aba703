//! Searches for configs in one namespace or in all.

use std::cmp::Ordering;
use std::sync::Arc;

use serde::Serialize;

use super::Configs;
use crate::service::search::SearchText;
use domain::access::Visible;
use domain::ai::owner::is_storage;
use domain::config::{Entry, Query, has_searchable_content};
use domain::model::{NamespaceId, Page, PageRequest};
use engine::error::Result;

/// Maximum length of the line that is shown for a match, in characters.
const LINE_MAX: usize = 160;

/// Maximum number of lines that are named above a match.
const ABOVE_MAX: usize = 8;

/// Results are thinned out when there are twice as many as this, or as the page and those before it hold.
const KEPT_MIN: usize = 64;

/// Search criteria. Empty texts match all configs.
#[derive(Clone, Debug)]
pub struct Search {
    /// Part of the data id, the group or the application.
    pub name: SearchText,
    /// Part of the content.
    pub content: SearchText,
    /// The complete group.
    pub group: String,
    /// One of the tags.
    pub tag: String,
    /// Names of types, of which the config must have one; empty for no condition.
    pub kinds: Vec<String>,
    /// Whether the configs that store MCP servers and agents are left out.
    pub without_ai: bool,
    /// Order of the results.
    pub order: Order,
}

/// Order of search results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// Last changed first.
    #[default]
    Changed,
    /// By namespace, group and data id.
    Name,
}

impl Order {
    fn compare(self, one: &Entry, other: &Entry) -> Ordering {
        match self {
            Order::Changed => (other.modified_ms, other.id).cmp(&(one.modified_ms, one.id)),
            Order::Name => one.key.cmp(&other.key),
        }
    }
}

/// A search result.
#[derive(Clone, Debug)]
pub struct Hit {
    /// The config.
    pub entry: Arc<Entry>,
    /// The user who made the last change.
    pub user: String,
    /// The first line that contains the search text.
    pub line: Option<Line>,
    /// Number of variants that only some clients see.
    pub variants: usize,
}

/// A line of a text, with what tells whether it shows a password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Line {
    number: usize,
    text: String,
    /// Whether its beginning is missing.
    is_cut: bool,
    /// The beginnings of the lines that it continues or is nested in, outermost first.
    above: Option<String>,
}

impl Search {
    fn finds(&self, entry: &Entry) -> bool {
        let key = &entry.key;
        let names = [key.data_id(), key.group(), &*entry.attributes.app_name];
        names.iter().any(|name| self.name.finds(name))
            && !(self.without_ai && is_storage(key.group(), &entry.attributes))
            && (self.group.is_empty() || key.group() == self.group)
            && (self.tag.is_empty() || entry.attributes.tags.iter().any(|tag| **tag == *self.tag))
            && (self.content.is_blank() || has_searchable_content(key) && self.content.finds(&entry.content))
    }
}

impl Configs {
    /// A page of the configs that match and that the client may see. This visits every config of the namespaces, so it
    /// must be called where blocking is allowed.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn find_configs(
        &self,
        namespaces: &[NamespaceId],
        search: &Search,
        page: PageRequest,
        visible: &Visible,
    ) -> Result<Page<Hit>> {
        let order = |one: &Arc<Entry>, other: &Arc<Entry>| search.order.compare(one, other);
        let wanted = page.offset().saturating_add(page.size);
        let (mut found, mut total) = (Vec::new(), 0);
        for namespace in namespaces {
            let query = Query {
                kinds: search.kinds.clone(),
                ..Query::all(namespace.clone())
            };
            self.state.for_each(&query, visible, |entry| {
                if !search.finds(&entry) {
                    return;
                }
                total += 1;
                found.push(entry);
                // Configs that cannot be on the page are dropped early, while the processor has them cached.
                if found.len() / 2 > wanted.max(KEPT_MIN) {
                    found.select_nth_unstable_by(wanted, order);
                    found.truncate(wanted);
                }
            });
        }
        found.sort_unstable_by(order);
        let shown = found.into_iter().skip(page.offset()).take(page.size);
        let hits: Result<Vec<Hit>> = shown.map(|entry| self.hit(entry, &search.content)).collect();
        Ok(Page::new(page, total, hits?))
    }

    fn hit(&self, entry: Arc<Entry>, looked_for: &SearchText) -> Result<Hit> {
        let detail = self.detail(&entry.key)?;
        Ok(Hit {
            line: line_with(&entry.content, looked_for),
            variants: self.state.grays(&entry.key).as_slice().len(),
            entry,
            user: detail.map(|detail| detail.user).unwrap_or_default(),
        })
    }
}

fn line_with(content: &[u8], looked_for: &SearchText) -> Option<Line> {
    let content = String::from_utf8_lossy(content);
    let found = looked_for.first_in(&content)?.start;
    let before = content.get(..found)?;
    let begin = before.rfind('\n').map_or(0, |end| end + 1);
    let (number, line) = (
        before.matches('\n').count(),
        content.get(begin..)?.lines().next()?,
    );
    // Of a long line, only the part around the match is shown.
    let at = found - begin;
    let from = line.floor_char_boundary(at.saturating_sub(LINE_MAX / 2));
    let cut: String = line.get(from..)?.chars().take(LINE_MAX).collect();
    let above = lines_above(content.get(..begin)?, line);
    let above: Vec<String> = above
        .iter()
        .map(|above| above.chars().take(LINE_MAX).collect())
        .collect();
    Some(Line {
        number: number + 1,
        text: cut.trim().to_owned(),
        is_cut: from > 0,
        above: (!above.is_empty()).then(|| above.join("\n")),
    })
}

/// The lines of `before` that `line` belongs to: the first one of a value of several lines, and those that are indented less.
fn lines_above<'a>(before: &'a str, line: &'a str) -> Vec<&'a str> {
    let continued = before
        .lines()
        .rev()
        .take_while(|above| above.ends_with('\\'))
        .last();
    let is_open = |mark| before.matches(mark).count() % 2 == 1;
    let mark = ["\"\"\"", "'''"].into_iter().find(|mark| is_open(*mark));
    let mark = mark.or((before.rfind("-----BEGIN") > before.rfind("-----END")).then_some("-----BEGIN"));
    let opening = mark.and_then(|mark| before.lines().rfind(|above| above.contains(mark)));
    let mut found = Vec::from_iter(continued.or(opening));
    let indent = |line: &str| line.len() - line.trim_start().len();
    let mut least = indent(found.first().unwrap_or(&line));
    for above in before.lines().rev().filter(|above| !above.trim().is_empty()) {
        if least == 0 || found.len() == ABOVE_MAX {
            break;
        }
        if indent(above) < least {
            least = indent(above);
            found.push(above);
        }
    }
    found.reverse();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_match_is_shown_with_its_line() {
        let content = format!(
            "a: 1\n  url: 10.2.0.9\n{}needle{}",
            "x".repeat(500),
            "y".repeat(500)
        );
        let line_with = |text: &str| {
            let text = SearchText::part(text).expect("a short text");
            line_with(content.as_bytes(), &text)
        };
        let url = line_with("URL: 10.2").expect("a match");
        assert_eq!((url.number, &*url.text, url.is_cut), (2, "url: 10.2.0.9", false));
        assert_eq!(url.above.as_deref(), Some("a: 1"));
        let long = line_with("Needle").expect("a match");
        assert!(
            long.number == 3 && long.text.contains("needle") && long.text.len() == LINE_MAX && long.is_cut
        );
        assert_eq!(lines_above("a=1\nkey=x\\\ny\\\n", "z"), ["key=x\\"]);
        assert_eq!(
            lines_above("a:\n  b: 1\n  key: |\n    x\n", "    y"),
            ["a:", "  key: |"]
        );
        assert_eq!(lines_above("key = \"\"\"\nx\n", "y"), ["key = \"\"\""]);
        assert_eq!(
            lines_above("-----BEGIN KEY-----\nx\n", "y"),
            ["-----BEGIN KEY-----"]
        );
        assert_eq!((line_with(""), line_with("nowhere")), (None, None));
    }
}
