//! What the leader knows while it follows. The part that another node needs is in the replicated state.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::time::Duration;

use tokio::time::Instant;

use domain::follow::{Agreed, Copy, Followed, Note, Removals, Side};
use domain::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey};
use engine::clock;

/// Time after which something that could not be copied is tried again, unless it changes before.
const AGAIN_AFTER: Duration = Duration::from_secs(60);

/// Maximum length of a failure in a report, in characters.
const FAILURE_MAX: usize = 200;

/// Something that could not be copied.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum About {
    Namespace(NamespaceId),
    Config(ConfigKey),
    /// The ephemeral instances of a service.
    Service(ServiceKey),
    /// A persistent instance.
    Persistent(ServiceKey, Endpoint),
}

impl fmt::Display for About {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            About::Namespace(id) => write!(f, "namespace {id}"),
            About::Config(key) => key.fmt(f),
            About::Service(service) => write!(f, "service {service}"),
            About::Persistent(service, endpoint) => write!(f, "instance {endpoint} of {service}"),
        }
    }
}

/// The MD5s of both sides.
pub(super) type Pair = (Option<Md5>, Option<Md5>);

/// Everything that the leader knows.
#[derive(Debug, Default)]
pub(super) struct Memory {
    /// Configs that were equal on both sides.
    pub(super) configs: HashMap<ConfigKey, Agreed>,
    /// Persistent instances that were.
    pub(super) persistent: BTreeMap<ServiceKey, BTreeMap<Endpoint, Agreed>>,
    /// Copies there.
    pub(super) made: BTreeMap<ServiceKey, BTreeMap<Endpoint, Copy>>,
    /// Removals of configs, by the side from which they are removed.
    pub(super) config_removals: BothSides<Removals<ConfigKey>>,
    /// The same for persistent instances.
    pub(super) persistent_removals: BothSides<Removals<(ServiceKey, Endpoint)>>,
    /// Removals of copies here.
    pub(super) copy_removals: Removals<(ServiceKey, Endpoint)>,
    /// Services that have persistent instances on one side and ephemeral ones on the other.
    pub(super) skipped: BTreeSet<ServiceKey>,
    /// Prompts and skills that could not be copied, each with the reason.
    pub(super) resource_failures: Vec<String>,
    /// What could not be copied: the state of both sides, the time and the reason.
    failures: HashMap<About, (Pair, Instant, String)>,
}

/// A value for each side.
#[derive(Debug, Default)]
pub(super) struct BothSides<T> {
    theirs: T,
    ours: T,
}

impl<T> BothSides<T> {
    pub(super) fn of(&mut self, side: Side) -> &mut T {
        match side {
            Side::Theirs => &mut self.theirs,
            Side::Ours => &mut self.ours,
        }
    }
}

impl Memory {
    /// Takes over what is remembered in the replicated state.
    pub(super) fn restore(&mut self, about: Followed, note: Note) {
        match (about, note) {
            (Followed::Config(key), Note::Agreed { agreed, .. }) => {
                self.configs.insert(key, agreed);
            }
            (Followed::Persistent(service, endpoint), Note::Agreed { agreed, .. }) => {
                self.persistent
                    .entry(service)
                    .or_default()
                    .insert(endpoint, agreed);
            }
            (Followed::Copy(service, endpoint), _) => {
                let copies = self.made.entry(service).or_default();
                copies.insert(endpoint, Copy::default());
            }
            (Followed::Config(_) | Followed::Persistent(..), Note::Made) => {}
        }
    }

    /// Number of configs that are equal on both sides.
    pub(super) fn equal_configs(&self) -> u64 {
        let waiting = self.waiting_configs().count();
        let failed = self.failed_configs().filter(|key| self.configs.contains_key(key));
        self.configs.len().saturating_sub(waiting + failed.count()) as u64
    }

    /// Configs whose removal waits.
    pub(super) fn waiting_configs(&self) -> impl Iterator<Item = ConfigKey> {
        let BothSides { theirs, ours } = &self.config_removals;
        theirs.waiting().chain(ours.waiting()).cloned()
    }

    /// Configs that could not be copied.
    pub(super) fn failed_configs(&self) -> impl Iterator<Item = ConfigKey> {
        self.failures.keys().filter_map(|about| match about {
            About::Config(key) => Some(key.clone()),
            _ => None,
        })
    }

    /// Services with something that could not be copied, or whose removal waits.
    pub(super) fn unfinished_services(&self) -> BTreeSet<ServiceKey> {
        let failed = self.failures.keys().filter_map(|about| match about {
            About::Service(service) | About::Persistent(service, _) => Some(service),
            _ => None,
        });
        let BothSides { theirs, ours } = &self.persistent_removals;
        let removals = [theirs, ours, &self.copy_removals].into_iter();
        let waiting = removals.flat_map(Removals::waiting).map(|(service, _)| service);
        failed.chain(waiting).cloned().collect()
    }

    /// Number of copies there.
    pub(super) fn made_count(&self) -> u64 {
        self.made.values().map(|copies| copies.len() as u64).sum()
    }

    /// Whether a config could not be copied a moment ago and neither side has changed since.
    pub(super) fn has_just_failed(&self, key: &ConfigKey, pair: Pair) -> bool {
        let failed = (!self.failures.is_empty()).then(|| self.failures.get(&About::Config(key.clone())));
        failed
            .flatten()
            .is_some_and(|(before, at, _)| *before == pair && clock::now() < *at + AGAIN_AFTER)
    }

    /// Records why something could not be copied.
    pub(super) fn fail(&mut self, about: About, pair: Pair, why: String) {
        self.failures.insert(about, (pair, clock::now(), why));
    }

    /// Records that it was copied.
    pub(super) fn succeed(&mut self, about: &About) {
        self.failures.remove(about);
    }

    /// The same, for each of many things.
    pub(super) fn succeed_with(&mut self, about: impl FnOnce() -> About) {
        if !self.failures.is_empty() {
            self.failures.remove(&about());
        }
    }

    /// Replaces the failures of namespaces.
    pub(super) fn fail_namespaces(&mut self, failures: Vec<(NamespaceId, String)>) {
        self.forget_failures(|about| matches!(about, About::Namespace(_)));
        for (id, why) in failures {
            self.fail(About::Namespace(id), (None, None), why);
        }
    }

    /// Forgets failures that no longer matter: what they are about is gone, or has nothing left to copy.
    pub(super) fn forget_failures(&mut self, is_over: impl Fn(&About) -> bool) {
        self.failures.retain(|about, _| !is_over(about));
    }

    /// The failures, for operators.
    pub(super) fn failures(&self, most: usize) -> Vec<String> {
        let named = self.failures.iter();
        let mut named: Vec<String> = named
            .map(|(about, (_, _, why))| format!("{about}: {why}").chars().take(FAILURE_MAX).collect())
            .collect();
        let skipped = self.skipped.iter();
        named.extend(skipped.map(|service| {
            format!(
                "service {service}: it has persistent instances on one side and ephemeral ones on the other"
            )
        }));
        let resources = self.resource_failures.iter();
        named.extend(resources.map(|failure| failure.chars().take(FAILURE_MAX).collect::<String>()));
        named.sort_unstable();
        named.truncate(most);
        named
    }
}
