//! The rules for gray steps that wait for an approval or a scheduled time. They apply from feature level 7.
//!
//! Such a step contains a copy of the gray content. Earlier steps that keep this content are harmless. It is outdated
//! once the gray content or the stable version has changed.

use super::{Proposal, ProposalStatus, ProposedChange};
use crate::config::batch::{BatchStep, StoredConfigVersions};
use crate::model::Md5;

impl ProposedChange {
    fn is_gray(&self) -> bool {
        !self.gray_name.is_empty()
    }

    fn is_publish(&self) -> bool {
        !self.new_md5.is_empty()
    }

    fn has_same_config(&self, other: &ProposedChange) -> bool {
        self.data_id == other.data_id
            && self.group_name == other.group_name
            && self.namespace_id == other.namespace_id
    }
}

impl Proposal {
    /// Whether the proposal publishes the stable version of this config and ends one of its gray releases.
    fn promotes_gray_version_of(&self, change: &ProposedChange) -> bool {
        let mut changes = self.configs.iter().filter(|other| other.has_same_config(change));
        changes
            .clone()
            .any(|other| other.is_gray() && !other.is_publish())
            && changes.any(|other| !other.is_gray() && other.is_publish())
    }

    /// Whether `change` may still be published after `earlier`, a scheduled change of the same config version, with the
    /// result of `earlier` as its new base.
    pub fn may_rebase(&self, change: &ProposedChange, earlier: &ProposedChange) -> bool {
        let keeps_content = earlier.is_publish() && earlier.new_md5 == change.old_md5;
        if change.is_gray() && change.is_publish() {
            return keeps_content || earlier.new_md5 == change.new_md5;
        }
        !self.promotes_gray_version_of(change) || (change.is_gray() && keeps_content)
    }

    /// Bases each change that depends on a change of `earlier` on the content of that change. `set_attributes` gets
    /// each such pair. Returns whether there was one.
    pub fn rebase_onto(
        &mut self,
        earlier: &Proposal,
        has_gray_bases: bool,
        mut set_attributes: impl FnMut(&mut ProposedChange, &ProposedChange),
    ) -> bool {
        let is_published = earlier.phase == ProposalStatus::Published;
        if self.rotation.is_some() || (!is_published && self.revision < earlier.id) {
            return false;
        }
        let original = self.clone();
        let mut is_changed = false;
        for earlier_change in &earlier.configs {
            for change in &mut self.configs {
                if change.depends_on_change(earlier_change)
                    && (!has_gray_bases || original.may_rebase(change, earlier_change))
                {
                    change.old_md5.clone_from(&earlier_change.new_md5);
                    set_attributes(change, earlier_change);
                    change.after = earlier.id;
                    is_changed = true;
                }
            }
        }
        is_changed
    }

    /// Whether publishing an earlier scheduled proposal makes a gray step of this one outdated.
    pub fn is_outdated_by(&self, earlier: &Proposal) -> bool {
        let conflicts = |change: &ProposedChange, other: &ProposedChange| {
            if change.has_same_target(other) {
                return !self.may_rebase(change, other);
            }
            !change.stable_md5.is_empty()
                && change.has_same_config(other)
                && !other.is_gray()
                && other.new_md5 != change.stable_md5
        };
        let earlier_changes = earlier.scheduled_contents();
        self.scheduled_contents()
            .iter()
            .any(|change| earlier_changes.iter().any(|other| conflicts(change, other)))
    }

    /// Whether an earlier scheduled proposal has replaced the content that this gray step was proposed for. Only
    /// feature levels below 7 rebase a gray step in that case.
    pub fn was_rebased_onto_other_content(&self, change: &ProposedChange, step: &BatchStep) -> bool {
        if change.after == 0 {
            return false;
        }
        let proposed = ProposedChange::from_batch_step(step);
        let earlier = ProposedChange {
            new_md5: change.old_md5.clone(),
            ..ProposedChange::default()
        };
        proposed.old_md5 != change.old_md5 && !self.may_rebase(&proposed, &earlier)
    }

    /// Whether a proposed gray version may be missing a change of the stable version.
    pub fn misses_stable_change(&self, change: &ProposedChange, stored: &StoredConfigVersions) -> bool {
        if change.has_gray_base {
            return Md5::from_hex(&change.stable_md5).is_some_and(|md5| md5 != stored.stable_md5());
        }
        let changes_stable_version =
            |other: &ProposedChange| !other.is_gray() && other.has_same_config(change);
        if !change.is_gray() || !change.is_publish() || self.configs.iter().any(changes_stable_version) {
            return false;
        }
        // The step was proposed below level 7, so any publish since the gray release began counts as a change.
        let running = stored.grays.by_name(&change.gray_name);
        let gray_started_ms = running.map_or(self.opened_ms, |gray| gray.created_ms.min(self.opened_ms));
        match &stored.stable {
            Some(stable) => stable.modified_ms > gray_started_ms,
            None => running.is_none(),
        }
    }
}
