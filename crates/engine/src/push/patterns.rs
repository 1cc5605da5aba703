//! Index of watched patterns and of the configs or services that match them. It does not read the clock and never
//! blocks.
//!
//! When a pattern is first watched, its namespace is searched once for matches. After that, each created or deleted
//! config or service is compared with the patterns of its namespace and group. Content changes cost nothing here.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};

use domain::model::{GroupedKey, NamespaceId};

/// Maximum number of matches per pattern (docs/reference/limits.md, "Names and sizes"). Clients are not notified of
/// additional ones.
pub const MATCHES_PER_PATTERN_MAX: usize = 500;

/// Maximum number of distinct patterns on a node. Additional ones are rejected.
const PATTERNS_MAX: usize = 10_000;

/// Maximum length of a fuzzy watch pattern in bytes; a longer one is invalid. It leaves room for the longest valid
/// names.
const PATTERN_BYTES_MAX: usize = 1_024;

/// Maximum number of configs or services created or deleted during a search for pattern matches. Above it the
/// search has to be repeated. Far fewer are expected in the milliseconds that a search takes.
const CHANGES_DURING_SEARCH_MAX: usize = 10_000;

/// Separates the parts of a pattern.
const SEPARATOR: &str = ">>";

/// A pattern `namespace>>group>>item`. Group and item may begin or end with a `*` wildcard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FuzzyPattern {
    namespace: NamespaceId,
    group: PatternPart,
    item: PatternPart,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum PatternPart {
    Any,
    Exact(Box<str>),
    Prefix(Box<str>),
    Suffix(Box<str>),
    Contains(Box<str>),
    /// Wildcards only in the middle. Such a pattern matches nothing, as in Nacos.
    Nothing,
}

impl PatternPart {
    fn parse(text: &str) -> PatternPart {
        let pure = || text.replace('*', "").into();
        match (text.starts_with('*'), text.ends_with('*')) {
            _ if text == "*" => PatternPart::Any,
            (true, true) => PatternPart::Contains(pure()),
            (true, false) => PatternPart::Suffix(pure()),
            (false, true) => PatternPart::Prefix(pure()),
            (false, false) if text.contains('*') => PatternPart::Nothing,
            (false, false) => PatternPart::Exact(text.into()),
        }
    }

    fn matches(&self, text: &str) -> bool {
        match self {
            PatternPart::Any => true,
            PatternPart::Exact(exact) => text == &**exact,
            PatternPart::Prefix(prefix) => text.starts_with(&**prefix),
            PatternPart::Suffix(suffix) => text.ends_with(&**suffix),
            PatternPart::Contains(part) => text.contains(&**part),
            PatternPart::Nothing => false,
        }
    }
}

impl FuzzyPattern {
    /// Parses a pattern; `None` if the text is invalid.
    pub fn parse(text: &str) -> Option<FuzzyPattern> {
        if text.len() > PATTERN_BYTES_MAX {
            return None;
        }
        let mut parts = text.split(SEPARATOR);
        let namespace = parts.next()?;
        let group = parts.next()?;
        let item = parts.next()?;
        if parts.next().is_some() || group.trim().is_empty() || item.trim().is_empty() {
            return None;
        }
        Some(FuzzyPattern {
            namespace: NamespaceId::new(namespace),
            group: PatternPart::parse(group),
            item: PatternPart::parse(item),
        })
    }

    /// The namespace in which the pattern matches.
    pub fn namespace(&self) -> &NamespaceId {
        &self.namespace
    }

    /// True if the config or service key matches this pattern.
    pub fn matches(&self, key: &impl GroupedKey) -> bool {
        self.namespace.as_str() == key.namespace()
            && self.group.matches(key.group())
            && self.item.matches(key.name_within_group())
    }

    /// Key of the pattern in the index.
    fn scope(&self) -> PatternScope {
        let group = match &self.group {
            PatternPart::Exact(group) => Some(group.clone()),
            _ => None,
        };
        (self.namespace.clone(), group)
    }
}

/// Namespace, and the group if the pattern names exactly one.
type PatternScope = (NamespaceId, Option<Box<str>>);

/// Index of watched patterns. `K` is a config or service key, `T` the handle of a watcher.
#[derive(Debug)]
pub struct FuzzyIndex<K, T> {
    patterns: HashMap<Box<str>, WatchedPattern<K, T>>,
    /// Pattern strings by namespace and group. No list is empty.
    by_scope: HashMap<PatternScope, Vec<Box<str>>>,
    /// Number of searches for pattern matches so far, from which search IDs are derived.
    searches: u64,
}

#[derive(Debug)]
struct WatchedPattern<K, T> {
    pattern: FuzzyPattern,
    /// Watchers by ID.
    watchers: HashMap<u64, T>,
    matched: BTreeSet<K>,
    match_state: MatchState<K>,
    /// True if there are more matches than `matched` contains.
    is_truncated: bool,
}

/// Whether the matches of a pattern are known.
#[derive(Debug)]
enum MatchState<K> {
    /// The matches are unknown, and no search is in progress.
    None,
    /// One or more searches are in progress. Results of a search with a different ID are stale.
    Searching {
        search: SearchId,
        /// Configs or services created or deleted since the search began. They override its result.
        touched: HashMap<K, bool>,
    },
    /// `matched` is complete, unless `is_truncated` is true.
    Found,
}

/// Identifies a search for the matches of a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchId(u64);

/// Error: there are too many patterns on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooManyPatterns;

impl<K, T> Default for FuzzyIndex<K, T> {
    fn default() -> FuzzyIndex<K, T> {
        FuzzyIndex {
            patterns: HashMap::new(),
            by_scope: HashMap::new(),
            searches: 0,
        }
    }
}

impl<K: GroupedKey, T: Clone> FuzzyIndex<K, T> {
    /// Adds a pattern for a watcher. True if the caller must search for matches: call [`FuzzyIndex::begin_search`],
    /// search, and pass the result to [`FuzzyIndex::finish_search`].
    ///
    /// # Errors
    /// There are too many patterns on this node.
    pub fn watch(
        &mut self,
        text: &str,
        pattern: &FuzzyPattern,
        id: u64,
        watcher: T,
    ) -> Result<bool, TooManyPatterns> {
        if !self.patterns.contains_key(text) && self.patterns.len() >= PATTERNS_MAX {
            return Err(TooManyPatterns);
        }
        let watched = match self.patterns.entry(text.into()) {
            Entry::Occupied(watched) => watched.into_mut(),
            Entry::Vacant(place) => {
                let texts = self.by_scope.entry(pattern.scope()).or_default();
                texts.push(text.into());
                place.insert(WatchedPattern {
                    pattern: pattern.clone(),
                    watchers: HashMap::new(),
                    matched: BTreeSet::new(),
                    match_state: MatchState::None,
                    is_truncated: false,
                })
            }
        };
        watched.watchers.insert(id, watcher);
        Ok(!watched.has_search_result())
    }

    /// Removes a pattern of a watcher.
    pub fn unwatch(&mut self, text: &str, watcher: u64) {
        let Some(watched) = self.patterns.get_mut(text) else {
            return;
        };
        watched.watchers.remove(&watcher);
        if !watched.watchers.is_empty() {
            return;
        }
        let place = watched.pattern.scope();
        self.patterns.remove(text);
        if let Some(texts) = self.by_scope.get_mut(&place) {
            texts.retain(|other| &**other != text);
            if texts.is_empty() {
                self.by_scope.remove(&place);
            }
        }
    }

    /// Must be called before a search for matches. `None` if no search is needed or the pattern is not watched.
    pub fn begin_search(&mut self, text: &str) -> Option<SearchId> {
        let watched = self.patterns.get_mut(text)?;
        match &watched.match_state {
            MatchState::Found => None,
            MatchState::Searching { search, .. } => Some(*search),
            MatchState::None => {
                self.searches += 1;
                let search = SearchId(self.searches);
                let touched = HashMap::new();
                watched.match_state = MatchState::Searching { search, touched };
                Some(search)
            }
        }
    }

    /// Stores the result of a search that began after [`FuzzyIndex::begin_search`]. A stale result is ignored; a caller
    /// that needs the matches must search again.
    pub fn finish_search(&mut self, text: &str, started: SearchId, keys: Vec<K>) {
        let Some(watched) = self.patterns.get_mut(text) else {
            return;
        };
        let MatchState::Searching { search, touched } = &mut watched.match_state else {
            return;
        };
        if *search != started {
            return;
        }
        // The match list is truncated if the search returned more than `MATCHES_PER_PATTERN_MAX` results.
        watched.is_truncated = keys.len() > MATCHES_PER_PATTERN_MAX;
        watched.matched = keys.into_iter().collect();
        for (key, exists) in std::mem::take(touched) {
            if exists {
                watched.matched.insert(key);
            } else {
                watched.matched.remove(&key);
            }
        }
        while watched.matched.len() > MATCHES_PER_PATTERN_MAX {
            watched.matched.pop_last();
            watched.is_truncated = true;
        }
        watched.match_state = MatchState::Found;
    }

    /// Discards all matches, because all configs or services were reloaded.
    pub fn clear_matches(&mut self) {
        for watched in self.patterns.values_mut() {
            watched.match_state = MatchState::None;
        }
    }

    /// Records that a config or service was created or deleted. Returns the watchers that must be notified.
    pub fn record_change(&mut self, key: &K, exists: bool) -> Vec<T> {
        let mut watchers = Vec::new();
        for group in [Some(key.group().into()), None] {
            let place = (key.namespace_id(), group);
            for text in self.by_scope.get(&place).into_iter().flatten() {
                if let Some(watched) = self.patterns.get_mut(text) {
                    watched.apply_existence_change(key, exists, &mut watchers);
                }
            }
        }
        watchers
    }

    /// The configs or services that match a pattern, and whether the list is truncated; `None` if a search must run
    /// first.
    pub fn matching_names(&self, text: &str) -> Option<(&BTreeSet<K>, bool)> {
        let watched = self
            .patterns
            .get(text)
            .filter(|watched| watched.has_search_result())?;
        Some((&watched.matched, watched.is_truncated))
    }

    /// All watchers, once for each of their patterns.
    pub fn watchers(&self) -> impl Iterator<Item = &T> {
        let patterns = self.patterns.values();
        patterns.flat_map(|watched| watched.watchers.values())
    }

    /// True if no pattern is watched.
    pub fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }
}

impl<K: GroupedKey, T: Clone> WatchedPattern<K, T> {
    fn has_search_result(&self) -> bool {
        matches!(self.match_state, MatchState::Found)
    }

    fn apply_existence_change(&mut self, key: &K, exists: bool, watchers: &mut Vec<T>) {
        if !self.pattern.matches(key) {
            return;
        }
        match &mut self.match_state {
            // NOTE: changes are recorded only during a search for matches. Otherwise they could accumulate for a long
            // time before the next search.
            MatchState::None => {}
            MatchState::Searching { touched, .. } => {
                touched.insert(key.clone(), exists);
                if touched.len() > CHANGES_DURING_SEARCH_MAX {
                    self.match_state = MatchState::None;
                }
            }
            MatchState::Found if !exists => {
                self.matched.remove(key);
                // A match that was omitted because of `MATCHES_PER_PATTERN_MAX` may now fit, so the next watcher of
                // this pattern must search again.
                if self.is_truncated {
                    self.match_state = MatchState::None;
                }
            }
            MatchState::Found if self.matched.len() < MATCHES_PER_PATTERN_MAX => {
                self.matched.insert(key.clone());
            }
            MatchState::Found if !self.matched.contains(key) => {
                self.is_truncated = true;
                return;
            }
            MatchState::Found => {}
        }
        watchers.extend(self.watchers.values().cloned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::model::ConfigKey;

    fn config_key(namespace: &str, group: &str, data_id: &str) -> ConfigKey {
        ConfigKey::new(&NamespaceId::new(namespace), group, data_id)
    }

    #[test]
    fn pattern_matching_is_compatible_with_java_server() {
        let app = config_key("", "g1", "app.yaml");
        for (text, expected) in [
            ("public>>*>>*", true),
            (">>g1>>app.yaml", true),
            ("public>>g*>>*.yaml", true),
            ("public>>*1>>*pp*", true),
            ("public>>g1>>app*", true),
            ("dev>>*>>*", false),
            ("public>>g>>*", false),
            ("public>>*>>a*l", false),
            ("public>>*>>*.yml", false),
            ("public>>**>>*", true),
        ] {
            let pattern = FuzzyPattern::parse(text).expect(text);
            assert_eq!(pattern.matches(&app), expected, "{text}");
        }
        let long = format!("public>>g>>{}", "d".repeat(PATTERN_BYTES_MAX));
        for none in [
            "",
            &long,
            "public",
            "public>>g",
            "public>>>>d",
            "public>>g>> ",
            "a>>b>>c>>d",
        ] {
            assert_eq!(FuzzyPattern::parse(none), None, "{none}");
        }
    }

    fn watch(index: &mut FuzzyIndex<ConfigKey, u64>, text: &str, watcher: u64) -> bool {
        let pattern = FuzzyPattern::parse(text).expect("a pattern");
        index.watch(text, &pattern, watcher, watcher).expect("room")
    }

    fn search(index: &mut FuzzyIndex<ConfigKey, u64>, text: &str, found: Vec<ConfigKey>) {
        let started = index.begin_search(text).expect("nobody has looked");
        index.finish_search(text, started, found);
    }

    fn matched_names<'a>(index: &'a FuzzyIndex<ConfigKey, u64>, text: &str) -> Vec<&'a str> {
        let (matched, _) = index.matching_names(text).expect("found");
        matched.iter().map(ConfigKey::data_id).collect()
    }

    #[test]
    fn created_and_deleted_names_notify_matching_watchers() {
        let mut index = FuzzyIndex::default();
        assert!(watch(&mut index, "public>>g>>*", 1));
        assert!(watch(&mut index, "public>>*>>a*", 2));
        search(&mut index, "public>>g>>*", vec![]);
        search(&mut index, "public>>*>>a*", vec![]);
        assert!(!watch(&mut index, "public>>g>>*", 3));
        let notified = |index: &mut FuzzyIndex<ConfigKey, u64>, name: ConfigKey, exists| {
            let mut watchers = index.record_change(&name, exists);
            watchers.sort_unstable();
            watchers
        };
        assert_eq!(notified(&mut index, config_key("", "g", "a1"), true), [1, 2, 3]);
        assert_eq!(notified(&mut index, config_key("", "g", "b1"), true), [1, 3]);
        assert_eq!(notified(&mut index, config_key("", "h", "a1"), true), [2]);
        assert_eq!(notified(&mut index, config_key("dev", "g", "a1"), true), [0; 0]);
        let (matched, is_over) = index.matching_names("public>>g>>*").expect("found");
        assert_eq!((matched.len(), is_over), (2, false));
        assert_eq!(notified(&mut index, config_key("", "g", "a1"), false), [1, 2, 3]);
        assert_eq!(index.matching_names("public>>*>>a*").expect("found").0.len(), 1);
        for watcher in [1, 3] {
            index.unwatch("public>>g>>*", watcher);
        }
        index.unwatch("public>>*>>a*", 2);
        assert!(index.is_empty() && index.by_scope.is_empty());
    }

    #[test]
    fn changes_during_search_override_its_result() {
        let mut index = FuzzyIndex::default();
        let text = "public>>g>>*";
        assert!(watch(&mut index, text, 1));
        let started = index.begin_search(text).expect("nobody has looked");
        index.record_change(&config_key("", "g", "new"), true);
        index.record_change(&config_key("", "g", "old"), false);
        index.finish_search(
            text,
            started,
            vec![config_key("", "g", "old"), config_key("", "g", "same")],
        );
        assert_eq!(matched_names(&index, text), ["new", "same"]);
    }

    #[test]
    fn slower_concurrent_search_does_not_overwrite_newer_matches() {
        let mut index = FuzzyIndex::default();
        let text = "public>>g>>*";
        assert!(watch(&mut index, text, 1) && watch(&mut index, text, 2));
        let fast = index.begin_search(text);
        let slow = index.begin_search(text);
        let seen = vec![config_key("", "g", "a")];
        index.finish_search(text, fast.expect("a search"), seen.clone());
        index.record_change(&config_key("", "g", "b"), true);
        index.finish_search(text, slow.expect("a search"), seen);
        assert_eq!(matched_names(&index, text), ["a", "b"]);
    }

    #[test]
    fn search_from_before_state_reload_is_ignored() {
        let mut index = FuzzyIndex::default();
        let text = "public>>g>>*";
        assert!(watch(&mut index, text, 1));
        let before = index.begin_search(text).expect("a search");
        index.clear_matches();
        index.finish_search(text, before, vec![config_key("", "g", "gone")]);
        assert_eq!(index.matching_names(text), None);
        let after = index.begin_search(text).expect("a search");
        index.finish_search(text, before, vec![config_key("", "g", "gone")]);
        assert_eq!(index.matching_names(text), None);
        index.finish_search(text, after, vec![config_key("", "g", "here")]);
        assert_eq!(matched_names(&index, text), ["here"]);
        // A stale result is also ignored if the pattern was removed and added again during the search.
        index.unwatch(text, 1);
        assert!(watch(&mut index, text, 2));
        assert!(index.begin_search(text).is_some());
        index.finish_search(text, after, vec![config_key("", "g", "gone")]);
        assert_eq!(index.matching_names(text), None);
    }

    #[test]
    fn changes_are_not_recorded_without_search() {
        let mut index = FuzzyIndex::default();
        let text = "public>>g>>*";
        assert!(watch(&mut index, text, 1));
        let kept = |index: &FuzzyIndex<ConfigKey, u64>| match &index.patterns[text].match_state {
            MatchState::Searching { touched, .. } => touched.len(),
            MatchState::None | MatchState::Found => 0,
        };
        assert_eq!(
            index.record_change(&config_key("", "g", "a"), true),
            [1],
            "it is told all the same"
        );
        assert_eq!(kept(&index), 0);
        let slow = index.begin_search(text).expect("a search");
        for number in 0..=CHANGES_DURING_SEARCH_MAX {
            index.record_change(&config_key("", "g", &number.to_string()), true);
            assert!(kept(&index) <= CHANGES_DURING_SEARCH_MAX);
        }
        index.finish_search(text, slow, vec![]);
        assert_eq!(
            index.matching_names(text),
            None,
            "too much has come since: he looks again"
        );
    }

    #[test]
    fn overflow_flag_survives_deletion_during_search() {
        let mut index = FuzzyIndex::default();
        let text = "public>>g>>*";
        assert!(watch(&mut index, text, 1));
        let started = index.begin_search(text).expect("a search");
        let all: Vec<_> = (0..=MATCHES_PER_PATTERN_MAX)
            .map(|n| config_key("", "g", &format!("d{n:03}")))
            .collect();
        index.record_change(&config_key("", "g", "d001"), false);
        index.record_change(&config_key("", "g", "d002"), false);
        index.finish_search(text, started, all);
        assert_eq!(
            index.matching_names(text).map(|(keys, over)| (keys.len(), over)),
            Some((MATCHES_PER_PATTERN_MAX - 1, true))
        );
    }

    #[test]
    fn matches_are_capped_at_500_and_overflow_is_reported() {
        let mut index = FuzzyIndex::default();
        let text = "public>>g>>*";
        watch(&mut index, text, 1);
        let all: Vec<_> = (0..MATCHES_PER_PATTERN_MAX)
            .map(|n| config_key("", "g", &format!("d{n:03}")))
            .collect();
        search(&mut index, text, all);
        assert_eq!(
            index.matching_names(text).map(|(keys, over)| (keys.len(), over)),
            Some((500, false))
        );
        assert_eq!(index.record_change(&config_key("", "g", "more"), true), [0; 0]);
        assert_eq!(
            index.matching_names(text).map(|(keys, over)| (keys.len(), over)),
            Some((500, true))
        );
        assert_eq!(index.record_change(&config_key("", "g", "d001"), false), [1]);
        assert_eq!(
            index.matching_names(text),
            None,
            "one of the others may have its place"
        );
        assert!(watch(&mut index, text, 1), "somebody has to look");
    }
}
