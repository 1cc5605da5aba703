//! Plans the configs of one page, with what the caller may see of their targets.

use std::sync::Arc;

use crate::access::CallerPermissions;
use crate::base::error_mapping::table_read_error;
use crate::config::Configs;
use crate::config::copies::TargetReader;
use domain::access::{Kind, Resource, VisibilityFilter};
use domain::api::promotion::{LastChange, PromotionAction, PromotionItem};
use domain::config::VersionSelector;
use domain::model::{ConfigKey, PageRequest};
use domain::state::Feature;
use engine::error::Result;
use planner::{Confirmations, Incoming, Options, Target, plan_config, plan_without_access};

/// A page ends once its configs have this size in the source and the target together.
const PAGE_CONTENT_BYTES: usize = 8 << 20;
/// Number of history rows that are searched for the latest change of the stable version.
const SCANNED_CHANGES_MAX: usize = 20;

pub(super) struct PagePlanner<'a> {
    configs: &'a Configs,
    targets: TargetReader<'a>,
    options: Options,
    visible: VisibilityFilter,
    /// The size of the contents that were compared so far.
    content_bytes: usize,
}

impl<'a> PagePlanner<'a> {
    /// `at_ms` is the time for which the release of the configs `targets` will be scheduled.
    pub(super) fn new<'k>(
        configs: &'a Configs,
        permissions: &'a CallerPermissions,
        options: Options,
        targets: impl Iterator<Item = &'k ConfigKey>,
        at_ms: Option<i64>,
    ) -> Result<PagePlanner<'a>> {
        let mut reader = TargetReader::new(configs, permissions.caller(), options.copier);
        if let Some(at_ms) = at_ms {
            reader.read_schedules(&targets.collect(), at_ms)?;
        }
        Ok(PagePlanner {
            configs,
            targets: reader,
            options,
            visible: permissions.visibility_filter_or_empty(Kind::Config),
            content_bytes: 0,
        })
    }

    pub(super) fn may_read(&self, key: &ConfigKey) -> bool {
        self.visible.is_visible(&Resource::config(key))
    }

    pub(super) fn is_full(&self) -> bool {
        self.content_bytes >= PAGE_CONTENT_BYTES
    }

    /// `confirmations` apply in addition to those of the request.
    pub(super) fn plan(
        &mut self,
        incoming: &Incoming,
        key: &ConfigKey,
        counterpart: Option<String>,
        confirmations: Option<Arc<Confirmations>>,
    ) -> Result<PromotionItem> {
        if !self.may_read(key) {
            return Ok(plan_without_access(incoming, key, &self.options).item);
        }

        let mut options = self.options.clone();
        options.confirmations.extend(confirmations);
        let target = Target {
            counterpart,
            ..self.targets.read(incoming, key.clone())?
        };
        let mut item = plan_config(incoming, &target, &options).into_item(&target);
        if item.action != PromotionAction::Skip {
            let stored_bytes = target.stored.as_ref().map_or(0, |stored| stored.content.len());
            let served_bytes = item.served_content.as_ref().map_or(0, String::len);
            let result_bytes = item.change.as_ref().map_or(0, |change| change.content.len());
            self.content_bytes +=
                incoming.version.content.len().max(result_bytes) + stored_bytes + served_bytes;
        }

        if let Some(before) = &mut item.before {
            before.last_change = self.last_change(key)?;
        }
        // A node of an earlier version would reject the field.
        if let Some(change) = &mut item.change
            && self.configs.state.has_feature(Feature::PlannedMarks)
        {
            change.base_marks = self.targets.marks(incoming, &target)?.base;
        }
        Ok(item)
    }

    fn last_change(&self, key: &ConfigKey) -> Result<Option<LastChange>> {
        // Each row is read with its content, and the first one usually is the right one.
        for number in 1..=SCANNED_CHANGES_MAX {
            let page = self
                .configs
                .state
                .history_without_contents(key, PageRequest { number, size: 1 });
            let Some(row) = page.map_err(table_read_error)?.items.pop() else {
                break;
            };
            if row.version == VersionSelector::Stable {
                return Ok(Some(LastChange {
                    at_ms: row.at_ms,
                    user: row.user.into(),
                    message: row.message.into(),
                }));
            }
        }
        Ok(None)
    }
}
