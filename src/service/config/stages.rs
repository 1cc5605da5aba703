//! The configs of several namespaces side by side, for companies whose namespaces are stages such as test and production.

use std::cmp::Ordering;
use std::sync::Arc;

use super::Configs;
use crate::service::search::SearchText;
use domain::access::Visible;
use domain::ai::owner::is_storage;
use domain::config::{Entry, Query};
use domain::model::{NamespaceId, Page, PageRequest};

/// Maximum number of namespaces that are compared at once; a wider table cannot be read.
pub const STAGES_MAX: usize = 12;

/// How the texts of a config compare over the namespaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Agreement {
    /// Every namespace has the same text.
    Same,
    /// Every namespace has it, with different texts.
    Differs,
    /// A namespace does not have it.
    Missing,
    /// One of the two before. Only for choosing configs.
    Unequal,
}

/// A config in all namespaces, in their order; `None` where it does not exist.
#[derive(Clone, Debug)]
pub struct StagesOfConfig(pub Vec<Option<Arc<Entry>>>);

impl StagesOfConfig {
    /// Compares the texts.
    pub fn agreement(&self) -> Agreement {
        match (self.0.iter().any(Option::is_none), self.differs()) {
            (true, _) => Agreement::Missing,
            (false, true) => Agreement::Differs,
            (false, false) => Agreement::Same,
        }
    }

    /// Whether the namespaces that have it have different texts.
    pub fn differs(&self) -> bool {
        let mut texts = self.0.iter().flatten().map(|entry| entry.md5);
        let first = texts.next();
        texts.any(|md5| Some(md5) != first)
    }

    /// The config in the first namespace that has it.
    pub fn first(&self) -> Option<&Arc<Entry>> {
        self.0.iter().flatten().next()
    }
}

/// Which configs are wanted.
#[derive(Clone, Debug)]
pub struct StagesWanted {
    /// Part of the data id or the group.
    pub name: SearchText,
    /// Only those that compare like this; `None` for all.
    pub agreement: Option<Agreement>,
    /// Whether a config that is missing somewhere also counts as different, if its other texts are.
    pub is_overlapping: bool,
    /// Whether the configs that store MCP servers and agents are left out.
    pub without_ai: bool,
}

/// A page of configs, and what was counted over all pages.
#[derive(Clone, Debug)]
pub struct Stages {
    /// The configs, by group and data id.
    pub page: Page<StagesOfConfig>,
    /// Number of configs that are the same everywhere.
    pub same: usize,
    /// Number of configs with different texts.
    pub differing: usize,
    /// Number of configs that a namespace lacks.
    pub missing: usize,
    /// Number of configs that are not the same everywhere.
    pub unequal: usize,
}

impl Configs {
    /// Compares all configs of some namespaces that match and that the client may see. This visits each of them, so it
    /// must be called where blocking is allowed.
    pub fn stages(
        &self,
        namespaces: &[(NamespaceId, Visible)],
        wanted: &StagesWanted,
        page: PageRequest,
    ) -> Stages {
        let mut all = Vec::new();
        for (stage, (namespace, visible)) in namespaces.iter().enumerate() {
            self.state
                .for_each(&Query::all(namespace.clone()), visible, |entry| {
                    if [entry.key.data_id(), entry.key.group()]
                        .iter()
                        .any(|name| wanted.name.finds(name))
                        && !(wanted.without_ai && is_storage(entry.key.group(), &entry.attributes))
                    {
                        all.push((stage, entry));
                    }
                });
        }
        all.sort_unstable_by(|(stage, one), (other_stage, other)| {
            by_name(one, other).then(stage.cmp(other_stage))
        });
        let (mut same, mut differing, mut missing, mut unequal) = (0, 0, 0, 0);
        let mut shown = Vec::new();
        for places in all.chunk_by(|(_, one), (_, other)| by_name(one, other).is_eq()) {
            let mut row = StagesOfConfig(vec![None; namespaces.len()]);
            for (stage, entry) in places {
                if let Some(cell) = row.0.get_mut(*stage) {
                    *cell = Some(Arc::clone(entry));
                }
            }
            let is = |one: Agreement| match one {
                Agreement::Differs if wanted.is_overlapping => row.differs(),
                Agreement::Unequal => row.agreement() != Agreement::Same,
                one => row.agreement() == one,
            };
            unequal += usize::from(is(Agreement::Unequal));
            same += usize::from(is(Agreement::Same));
            differing += usize::from(is(Agreement::Differs));
            missing += usize::from(is(Agreement::Missing));
            if wanted.agreement.is_none_or(is) {
                shown.push(row);
            }
        }
        Stages {
            page: page.part_of(shown),
            same,
            differing,
            missing,
            unequal,
        }
    }
}

fn by_name(one: &Entry, other: &Entry) -> Ordering {
    (one.key.group(), one.key.data_id()).cmp(&(other.key.group(), other.key.data_id()))
}
