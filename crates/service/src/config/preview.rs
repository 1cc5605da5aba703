//! Previews before a change: the clients that would see a gray version, and the deleted configs that can be restored.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{ConfigListenerReports, Configs};
use crate::peer_queries::PeerQuery;
use domain::access::{Resource, VisibilityFilter};
use domain::config::{ConfigHistoryRow, GrayRule, LABEL_PRIORITY, RULE_VERSION, RuleKind, label_expression};
use domain::model::{ConfigKey, NamespaceId};
use engine::error::Result;

/// Maximum number of addresses returned for the clients that would see a gray version.
const GRAY_MATCH_ADDRESSES_MAX: usize = 20;

/// The listeners of a config, and those of them that would see a gray version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct GrayRuleMatches {
    /// Number of listeners.
    pub listening: usize,
    /// Number of clients that match the rule.
    pub reached: usize,
    /// Addresses of some of the matching clients.
    pub addresses: BTreeSet<String>,
}

impl Configs {
    /// Deleted configs that can be restored, latest first. For each, returns the history row of its deletion.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn deleted_configs(
        &self,
        namespaces: &[NamespaceId],
        visible: &VisibilityFilter,
    ) -> Result<Vec<ConfigHistoryRow>> {
        let wanted = |key: &ConfigKey| {
            let mut namespaces = namespaces.iter();
            namespaces.any(|namespace| namespace.as_str() == key.namespace())
                && visible.is_visible(&Resource::config(key))
        };
        let mut gone = self
            .state
            .deleted_configs(wanted)
            .map_err(crate::base::error_mapping::table_read_error)?;
        gone.sort_by(|one, other| (other.at_ms, &other.key).cmp(&(one.at_ms, &one.key)));
        Ok(gone)
    }
}

impl ConfigListenerReports {
    /// The listeners of a config on all nodes that would see a gray version.
    ///
    /// # Errors
    /// The rule is invalid.
    pub async fn gray_rule_matches(
        &self,
        key: &ConfigKey,
        kind: &str,
        expression: &str,
    ) -> Result<GrayRuleMatches> {
        let mut all = self.local_gray_rule_matches(key, kind, expression)?;
        let question = PeerQuery::Reach {
            namespace: key.namespace().to_owned(),
            group: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
            kind: kind.to_owned(),
            expression: expression.to_owned(),
        };
        for (_, response) in self.peers.query::<GrayRuleMatches>(&question).await {
            let there = response.unwrap_or_default();
            all.listening += there.listening;
            all.reached += there.reached;
            all.addresses.extend(there.addresses);
        }
        while all.addresses.len() > GRAY_MATCH_ADDRESSES_MAX {
            all.addresses.pop_last();
        }
        Ok(all)
    }

    /// Returns this node's listeners that match a gray rule, for [`PeerQuery::Reach`].
    pub(crate) fn local_gray_rule_matches(
        &self,
        key: &ConfigKey,
        kind: &str,
        expression: &str,
    ) -> Result<GrayRuleMatches> {
        let kind = RuleKind::from_name(kind);
        let version = match kind {
            RuleKind::LabelTerms => label_expression::required_format_version(expression),
            _ => RULE_VERSION,
        };
        let rule = GrayRule {
            kind,
            version: version.into(),
            expression: expression.into(),
            priority: LABEL_PRIORITY,
        };
        rule.check().map_err(crate::release::gray_rejection_error)?;

        let listeners = self.push.listening_clients(key);
        let watchers = listeners.iter().map(|listener| &listener.watcher);
        let matching =
            watchers.filter(|watcher| watcher.with_client_properties(|client| rule.matches(client)));
        let addresses = Vec::from_iter(matching.map(|watcher| watcher.ip().to_owned()));
        Ok(GrayRuleMatches {
            listening: listeners.len(),
            reached: addresses.len(),
            addresses: addresses.into_iter().take(GRAY_MATCH_ADDRESSES_MAX).collect(),
        })
    }
}
