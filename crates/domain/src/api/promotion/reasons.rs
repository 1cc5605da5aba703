//! Why a plan holds a config back or skips it.

use serde::{Deserialize, Serialize};

use super::{PromotionAction, PromotionItem};

/// Maximum number of keys or secrets that an explanation names.
const NAMES_MAX: usize = 20;

/// Why a config is held back or skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PromotionReason {
    /// Held back: the target has no value for some marked keys.
    NoTargetValue,
    /// Held back: only the target has a list item with marked values.
    NoSourceItem,
    /// Held back: a kept value refers to a key that the copy would remove.
    MissingPlaceholder,
    /// Held back: a content may have marked keys but cannot be parsed, or the formats differ.
    Unparsable,
    /// Held back: the values of the target cannot be placed with certainty.
    Ambiguous,
    /// Held back: client-side encryption hides the keys.
    Encrypted,
    /// Held back: the content of a file would change marked values.
    MarkedValues,
    /// Held back: the content refers to a secret that the target does not have.
    MissingSecret,
    /// Held back: the content refers to a secret that the user may not use.
    NoSecretAccess,
    /// Held back: the target has the config with the suffix of another environment.
    OtherSuffix,
    /// Held back: the user may not read the config in the source or in the target.
    NoAccess,
    /// Skipped because of `onlyNew`.
    Exists,
    /// Skipped: the source does not have the config.
    SourceMissing,
    /// Skipped: this is an entry of the AI registry, or a config that stores one.
    AiEntry,
    /// Skipped: applications write the config for themselves, and the request does not name it.
    ApplicationData,
}

impl PromotionReason {
    pub(super) fn action(self) -> PromotionAction {
        match self {
            Self::Exists | Self::SourceMissing | Self::AiEntry | Self::ApplicationData => {
                PromotionAction::Skip
            }
            _ => PromotionAction::Hold,
        }
    }
}

impl PromotionItem {
    /// Explains the reason to a user; empty if there is none. `namespace` is the ID of the target.
    pub fn explain(&self, namespace: &str) -> String {
        use PromotionReason as Reason;
        let Some(reason) = self.reason else {
            return String::new();
        };
        let with_keys = |text: &str| {
            format!(
                "{text} these environment-specific keys: {}",
                list(&self.held_keys)
            )
        };
        let text = match reason {
            Reason::NoTargetValue => with_keys("the target has no value for"),
            Reason::NoSourceItem => with_keys("only the target has the list items with"),
            Reason::MissingPlaceholder => {
                with_keys("the copy would remove what the placeholders refer to in")
            }
            Reason::Unparsable => with_keys("the content cannot be merged by key, and may have"),
            Reason::Ambiguous => with_keys("the structure differs too much to keep"),
            Reason::Encrypted => with_keys("the content is encrypted, and may have"),
            Reason::MarkedValues => format!(
                "the content may come from another namespace, and would change these environment-specific keys of \
                 {namespace}: {}; confirm each with --confirm-key, or copy the config into another namespace and \
                 promote it from there",
                list(&self.held_keys)
            ),
            Reason::MissingSecret => format!(
                "secret {} does not exist in namespace {namespace}; create it under Secrets in the console, or with \
                 `rnacos secret set`",
                list(&self.missing_secrets)
            ),
            Reason::NoSecretAccess => format!(
                "no write permission for secret {} in namespace {namespace}, which a new reference requires",
                list(&self.forbidden_secrets)
            ),
            Reason::OtherSuffix => "the Data ID has the suffix of another environment".to_owned(),
            Reason::NoAccess => "no read permission for the config in the source or the target".to_owned(),
            Reason::Exists => "the config exists in the target".to_owned(),
            Reason::SourceMissing => "the config does not exist in the source".to_owned(),
            Reason::AiEntry => "the config stores an MCP server or an agent".to_owned(),
            Reason::ApplicationData => {
                "Dubbo applications write this config in each namespace, so it is not copied".to_owned()
            }
        };
        if self.cause.is_empty() {
            return text;
        }
        format!("{text} ({})", self.cause)
    }
}

fn list(names: &[String]) -> String {
    let mut text = names[..names.len().min(NAMES_MAX)].join(", ");
    if names.len() > NAMES_MAX {
        text.push_str(", ...");
    }
    text
}
