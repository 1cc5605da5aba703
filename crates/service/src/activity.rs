//! The activity feed, a view of the audit log for all users: only rows about resources that the caller may read, with
//! the rows of each AI registry change merged into one.

use std::collections::HashMap;
use std::io::{self, Write};
use std::ops::ControlFlow;

use serde::Serialize;

use super::access::CallerPermissions;
use super::access::audit::{AuditFilter, AuditLogRow, SCANNED_ROWS_MAX, to_audit_log_row};
use super::base::error_mapping::table_read_error;
use super::search_pattern::SearchPattern;
use super::service_layer::Services;
use domain::access::{Kind, Resource, VisibilityFilter};
use domain::ai::config_ownership::ai_config_owner;
use domain::ai::prompts_and_skills::State;
use domain::ai::{agent, mcp};
use domain::kinds::{Action, AuditSubject, StoredKind};
use domain::model::{Attributes, ConfigKey, NamespaceId, PageRequest};
use domain::state::Record;
use engine::error::Result;

/// Maximum time between audit log rows of one AI registry entry that are merged into one change, in
/// milliseconds.
const MERGE_WINDOW_MS: u64 = 2_000;

/// A search stops after this many consecutive audit log rows that are older than its time range. A few
/// out-of-order rows can come from a node with a wrong clock.
const CONSECUTIVE_OLD_ROWS_MAX: usize = 1_000;

/// Number of audit log rows that an export reads at a time.
const EXPORT_BATCH_SIZE: usize = 1_000;

/// Filter for the activity feed. An empty field matches all rows.
#[derive(Clone, Debug)]
pub struct ActivityFilter {
    /// Filter by user, action, target and time.
    pub audit: AuditFilter,
    /// Substring of the target, the user, the address, the reason, or the name of an AI registry entry.
    pub search: SearchPattern,
    /// Namespace to match; `None` for all namespaces.
    pub namespace: Option<NamespaceId>,
    /// Resource kinds to include.
    pub kinds: Vec<StoredKind>,
    /// Exact name of an AI registry entry.
    pub name: Option<String>,
    /// ID of a release.
    pub release: Option<u64>,
    /// Include only emergency changes.
    pub only_emergencies: bool,
}

/// One change in the activity feed.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "ActivityEntry")]
#[serde(rename_all = "camelCase")]
pub struct ActivityEntry {
    #[serde(flatten)]
    row: AuditLogRow,
    kind: StoredKind,
    namespace_id: Option<String>,
    /// Name of the MCP server, agent, prompt or skill.
    name: Option<String>,
    /// The version that was released or deleted.
    version: Option<String>,
    /// Number of versions that the change released or deleted.
    #[serde(skip)]
    versions: usize,
    /// Whether the change only created a draft.
    #[serde(skip)]
    is_draft: bool,
}

/// A page of changes, newest first.
pub type ActivityPage = domain::api::audit::ActivityPage<ActivityEntry>;

/// The resources that a caller may read.
struct ReadScope<'a> {
    permissions: &'a CallerPermissions,
    is_administrator: bool,
    configs: VisibilityFilter,
    services: VisibilityFilter,
    ai: VisibilityFilter,
    /// Per namespace, whether the caller may read any resource in it.
    namespaces: HashMap<String, bool>,
}

impl Services {
    /// Returns the newest matching changes that the caller may read, below the given audit log row ID if any.
    /// A page may be short even though more follow; `next` is set in that case. Blocks the thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn activity_feed(
        &self,
        permissions: &CallerPermissions,
        wanted: &ActivityFilter,
        below: Option<u64>,
        size: usize,
    ) -> Result<ActivityPage> {
        let mut scope = ReadScope::for_caller(permissions);
        let mut page = ActivityPage {
            items: Vec::new(),
            next: None,
        };
        let mut looked_at = 0;
        let mut older = 0;
        let mut failed = Ok(());
        // The audit log rows of one change are consecutive. The filter is applied once all of them have been
        // read.
        let mut open: Option<ActivityEntry> = None;
        let read = self.configs.state.for_each_audit_row(below, |number, record| {
            let is_older = wanted.audit.from_ms.is_some_and(|from| record.at_ms < from);
            older = if is_older { older + 1 } else { 0 };
            let change = match self.to_activity_entry(number, record, &mut scope) {
                Ok(change) => change,
                Err(error) => {
                    failed = Err(error);
                    return ControlFlow::Break(());
                }
            };
            if let Some((open, change)) = open.as_mut().zip(change.as_ref())
                && open.merge(change)
            {
                return ControlFlow::Continue(());
            }
            page.items.extend(open.take().filter(|open| wanted.matches(open)));
            looked_at += 1;
            if older > CONSECUTIVE_OLD_ROWS_MAX {
                return ControlFlow::Break(());
            }
            if page.items.len() == size || looked_at > SCANNED_ROWS_MAX {
                page.next = Some(number + 1);
                return ControlFlow::Break(());
            }
            open = change;
            ControlFlow::Continue(())
        });
        read.map_err(table_read_error)?;
        page.items.extend(open.filter(|open| wanted.matches(open)));
        failed.map(|()| page)
    }

    /// Writes all changes of [`Services::activity_feed`], as one line of JSON each.
    ///
    /// # Errors
    /// Reading from storage fails, or writing to `out` fails.
    pub fn export_activity(
        &self,
        permissions: &CallerPermissions,
        wanted: &ActivityFilter,
        out: &mut impl Write,
    ) -> io::Result<()> {
        let mut below = None;
        loop {
            let page = self.activity_feed(permissions, wanted, below, EXPORT_BATCH_SIZE);
            let page = page.map_err(io::Error::other)?;
            for change in &page.items {
                serde_json::to_writer(&mut *out, change)?;
                out.write_all(b"\n")?;
            }
            below = page.next;
            if below.is_none() {
                return Ok(());
            }
        }
    }

    /// Converts an audit record into an activity feed entry; `None` if the caller may not see it.
    fn to_activity_entry(
        &self,
        number: u64,
        record: Record,
        scope: &mut ReadScope<'_>,
    ) -> Result<Option<ActivityEntry>> {
        let version_change = record.version_change();
        let emergency = record.emergency_reason().map(str::to_owned);
        let is_new_webhook = record.detail == Record::WEBHOOK_ADDED_DETAIL;
        let mut row = to_audit_log_row(number, record, &self.configs.state.access_directory());
        let subject = &row.subject;
        let mut kind = subject.kind;
        let mut name = None;
        let mut version = None;
        let mut shown_action = None;
        match (kind, subject.namespace(), subject.item()) {
            (StoredKind::Config, Some(namespace), Some((group, data_id)))
                if StoredKind::is_ai_group(group) =>
            {
                let key = ConfigKey::new(&NamespaceId::new(namespace), group, data_id);
                name = self.owning_mcp_server_or_agent(&key)?;
                if let Some(name) = &name {
                    kind = StoredKind::from_config_group(group);
                    version = version_from_config_key(&key, name);
                    shown_action = Some(ai_action_name(&key, row.action == Action::ConfigRemove.name()));
                }
            }
            (StoredKind::Prompt | StoredKind::Skill, ..) => {
                name = Some(subject.name.clone());
                let change = version_change.as_ref();
                let change = change.filter(|change| matches!(change.state, None | Some(State::Online)));
                if change.is_some_and(|change| change.state.is_none()) {
                    shown_action = kind.audit_actions().last().map(|delete| delete.name());
                }
                version = change.map(|change| change.version.to_string());
            }
            (StoredKind::Webhook, ..) if is_new_webhook => shown_action = Some("webhook.add"),
            _ => {}
        }
        if !scope.is_administrator && !self.is_row_visible(scope, subject, name.as_deref())? {
            return Ok(None);
        }
        let namespace_id = subject.namespace_id.clone();
        let is_draft = version_change.is_some_and(|change| change.state == Some(State::Draft));
        row.reason = emergency.unwrap_or(row.reason);
        row.action = shown_action.map_or(row.action, str::to_owned);
        Ok(Some(ActivityEntry {
            row,
            kind,
            namespace_id,
            name,
            versions: usize::from(version.is_some()),
            version,
            is_draft,
        }))
    }

    /// The MCP server or agent that a config belongs to, or belonged to before it was deleted.
    fn owning_mcp_server_or_agent(&self, key: &ConfigKey) -> Result<Option<String>> {
        let of = |attributes: &Attributes| ai_config_owner(key.group(), attributes).map(str::to_owned);
        if let Some(entry) = self.configs.state.get(key) {
            return Ok(of(&entry.attributes));
        }
        let newest = self
            .configs
            .history
            .page(key, PageRequest { number: 1, size: 1 })?;
        Ok(newest.items.first().and_then(|row| of(&row.attributes)))
    }

    /// Whether a non-administrator may see an audit log row. `name` is the name of the row's AI registry
    /// entry.
    fn is_row_visible(
        &self,
        scope: &mut ReadScope<'_>,
        subject: &AuditSubject,
        name: Option<&str>,
    ) -> Result<bool> {
        let Some(namespace) = subject.namespace().filter(|_| subject.kind.is_namespaced()) else {
            return Ok(false);
        };
        let id = NamespaceId::new(namespace);
        let item = |kind| {
            subject.item().map(|(group, name)| Resource {
                group: Some(group),
                name: Some(name),
                ..Resource::all_in_namespace(kind, id.as_str())
            })
        };
        let shows_config = || item(Kind::Config).is_some_and(|config| scope.configs.is_visible(&config));
        Ok(match subject.kind {
            StoredKind::Config | StoredKind::Prompt | StoredKind::Skill => {
                name.is_some_and(|name| scope.ai.is_visible(&Resource::for_ai_resource(&id, Some(name))))
                    || shows_config()
            }
            StoredKind::Service | StoredKind::Override => {
                item(Kind::Naming).is_some_and(|service| scope.services.is_visible(&service))
            }
            StoredKind::Proposal => {
                let stored = subject.proposal_id().map(|id| self.configs.state.proposal(id));
                match stored.transpose().map_err(table_read_error)?.flatten() {
                    // A proposal's reason may mention any config in it, so visibility depends on all of these
                    // configs.
                    Some(proposal) => {
                        let is_read =
                            |one: &Resource<'_>| scope.configs.is_visible(one) || scope.ai.is_visible(one);
                        proposal.rules.is_none()
                            && proposal
                                .configs
                                .iter()
                                .all(|one| one.with_permission_resource(is_read))
                    }
                    None => shows_config(),
                }
            }
            _ => *scope
                .namespaces
                .entry(namespace.to_owned())
                .or_insert_with(|| scope.permissions.can_read_namespace(&id)),
        })
    }
}

impl ReadScope<'_> {
    fn for_caller(permissions: &CallerPermissions) -> ReadScope<'_> {
        ReadScope {
            permissions,
            is_administrator: permissions.require_administrator().is_ok(),
            configs: permissions.visibility_filter_or_empty(Kind::Config),
            services: permissions.visibility_filter_or_empty(Kind::Naming),
            ai: permissions.visibility_filter_or_empty(Kind::Ai),
            namespaces: HashMap::new(),
        }
    }
}

impl ActivityEntry {
    /// Merges the preceding audit log row into this feed entry, if both describe the same AI registry change.
    fn merge(&mut self, before: &ActivityEntry) -> bool {
        let own = &self.row;
        let other = &before.row;
        let is_near = own.at_ms.abs_diff(other.at_ms) <= MERGE_WINDOW_MS;
        let is_part = match self.kind {
            StoredKind::McpServer | StoredKind::Agent => is_near && own.release == other.release,
            // Nacos tools create a draft and then publish it, in two separate requests.
            _ => is_near && before.is_draft && self.version.is_some(),
        };
        let is_same_entry =
            (self.kind, &self.namespace_id, &self.name) == (before.kind, &before.namespace_id, &before.name);
        if self.name.is_none() || !is_same_entry || own.user != other.user || !is_part {
            return false;
        }
        if before.version.is_some() {
            // If the change covers several versions, no single version is shown.
            self.version = before.version.clone().filter(|_| self.versions == 0);
            self.versions += 1;
            self.row.action.clone_from(&before.row.action);
        }
        if self.row.reason.is_empty() {
            self.row.reason.clone_from(&before.row.reason);
            self.row.approval.plain_reason = before.row.approval.plain_reason.clone();
        }
        true
    }
}

impl ActivityFilter {
    fn matches(&self, change: &ActivityEntry) -> bool {
        let ActivityEntry { row, name, .. } = change;
        let texts = [&row.target, &row.user, &row.address, &row.reason];
        let namespace = self.namespace.as_ref().map(NamespaceId::as_public_str);
        // Skip services that were created automatically for an MCP server: the server's own row already
        // describes the change.
        let is_automatic = change.kind == StoredKind::Service
            && row.subject.group_name.as_deref() == Some(mcp::MCP_ENDPOINT_GROUP);
        (!is_automatic || !self.audit.target.is_blank())
            && self.audit.matches(&row.user, &row.action, &row.target, row.at_ms)
            && texts
                .into_iter()
                .chain(name)
                .any(|text| self.search.matches(text))
            && namespace.is_none_or(|wanted| change.namespace_id.as_deref() == Some(wanted))
            && (self.kinds.is_empty() || self.kinds.contains(&change.kind))
            && (self.name.is_none() || self.name == *name)
            && (self.release.is_none() || self.release == row.release)
            && (row.approval.approval.is_emergency || !self.only_emergencies)
    }
}

/// The version of an MCP server or an agent, if this config stores one.
fn version_from_config_key(key: &ConfigKey, name: &str) -> Option<String> {
    let version = match key.group() {
        mcp::MCP_SERVER_GROUP => mcp::parse_version_data_id(key.data_id()).map(|(_, version)| version),
        agent::AGENT_CARD_GROUP => key.data_id().strip_prefix(&agent::card_data_id(name, "")),
        _ => None,
    };
    version.map(str::to_owned)
}

/// Returns the action name for a change of an AI registry config. Removing the tool or resource config of an MCP server
/// does not count as a deletion, because it also happens when a version is released again without them.
fn ai_action_name(key: &ConfigKey, is_removed: bool) -> &'static str {
    let is_deleted = is_removed && ![mcp::MCP_TOOLS_GROUP, mcp::MCP_RESOURCES_GROUP].contains(&key.group());
    match (StoredKind::from_config_group(key.group()), is_deleted) {
        (StoredKind::Agent, true) => "agent.delete",
        (StoredKind::Agent, false) => "agent.change",
        (_, true) => "mcp.delete",
        (_, false) => "mcp.change",
    }
}
