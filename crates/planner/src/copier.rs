//! The differences between the operations that copy configs.

use crate::{Incoming, Target};
use domain::api::promotion::Selection;
use domain::application_data::ApplicationData;
use domain::model::{NamespaceId, OptionalAttribute};

/// An operation that copies configs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Copier {
    /// A promotion, or a clone in the console.
    Promotion {
        /// Whether existing configs also get the description, the tags and similar attributes.
        with_attributes: bool,
        /// Whether the copies get the suffix of another environment.
        maps_suffix: bool,
    },
    /// A clone with the routes of Nacos.
    NacosClone,
    /// The import of a zip file.
    ZipImport,
    /// `restore --configs-of`.
    Restore,
    /// The end of a link, which copies the inherited configs into the child.
    EndOfLink,
}

/// What happens if marked values differ between the source and the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MarkedValues {
    /// The copy gets the values of the target.
    Keep,
    /// The config is held back. The content of a file is never edited, because users expect exactly that content.
    Hold,
    /// The content is copied as it is, because the applications of the target already get it.
    Copy,
}

impl Copier {
    pub(crate) fn marked_values(self) -> MarkedValues {
        match self {
            Copier::Promotion { .. } | Copier::NacosClone => MarkedValues::Keep,
            Copier::ZipImport | Copier::Restore => MarkedValues::Hold,
            Copier::EndOfLink => MarkedValues::Copy,
        }
    }

    /// The namespaces whose marks apply, together with those of their ancestors and descendants. `source` is `None` if
    /// it is unknown. `is_new` says that the applications of the target do not get the config yet.
    pub fn marking_namespaces(
        self,
        source: Option<&NamespaceId>,
        target: &NamespaceId,
        is_new: bool,
    ) -> Vec<NamespaceId> {
        let stays_in_environment = match self {
            // The ID in a zip file may be that of a namespace in another cluster.
            Copier::ZipImport
            | Copier::Promotion {
                maps_suffix: true, ..
            } => false,
            _ => source == Some(target),
        };
        if stays_in_environment {
            return Vec::new();
        }
        match self.marked_values() {
            // A backup or an export is inspected by copying it into an empty namespace.
            MarkedValues::Hold if is_new => vec![target.clone()],
            MarkedValues::Keep | MarkedValues::Hold => source.into_iter().chain([target]).cloned().collect(),
            MarkedValues::Copy => Vec::new(),
        }
    }

    /// The attributes that an existing config keeps, whatever the source has.
    pub(crate) fn kept_attributes(self) -> &'static [OptionalAttribute] {
        match self {
            Copier::Promotion {
                with_attributes: false,
                ..
            } => &OptionalAttribute::ALL,
            // As in Nacos.
            Copier::NacosClone => &[OptionalAttribute::ConfigTags],
            Copier::Promotion { .. } | Copier::ZipImport | Copier::Restore | Copier::EndOfLink => &[],
        }
    }

    /// Whether a Dubbo mapping keeps the applications that only the target lists.
    pub(crate) fn keeps_providers(self, selection: Selection) -> bool {
        match self {
            Copier::Promotion { .. } | Copier::NacosClone => true,
            Copier::Restore => selection != Selection::Name,
            Copier::ZipImport | Copier::EndOfLink => false,
        }
    }

    /// Whether a config that applications write for themselves is copied. A copier that takes the configs of an MCP
    /// server or agent has checked the entry as a whole before.
    pub(crate) fn copies(self, data: ApplicationData, incoming: &Incoming, target: &Target) -> bool {
        let is_named = incoming.selection == Selection::Name;
        let is_selected = incoming.selection != Selection::All;
        let is_own = incoming.is_from_namespace_of(target);
        match (self, data) {
            (Copier::Promotion { .. }, ApplicationData::AiEntry) => false,
            (Copier::Promotion { .. }, _) => is_named,

            (Copier::Restore, ApplicationData::AiEntry) => is_own && is_selected,
            (Copier::Restore, ApplicationData::DubboMapping) => is_selected,
            (Copier::Restore, ApplicationData::DubboMetadata) => is_named,

            (Copier::ZipImport, ApplicationData::AiEntry) => true,
            // The exports of Nacos name no namespace. A first migration needs their mappings, because running providers
            // do not write them again.
            (Copier::ZipImport, _) if incoming.namespace.is_none() => {
                let stored = target.stored.as_ref();
                stored.is_none_or(|stored| stored.content == incoming.version.content)
            }
            (Copier::ZipImport, _) => is_own,

            (Copier::NacosClone | Copier::EndOfLink, _) => true,
        }
    }
}
