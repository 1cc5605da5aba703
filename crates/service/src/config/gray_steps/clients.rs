//! Converts the client selection of a gray step into the name and the rule of a gray version.

use super::StepPlanner;
use domain::config::gray::{BETA_GRAY_NAME, LABEL_PRIORITY, TAG_PREFIX};
use domain::config::{GrayRule, RULE_VERSION, RuleKind};
use domain::model::gray_step::{GrayAction, GrayClients, PercentPlan};
use engine::error::{Error, Result};

/// Priority of a percent rule. Rules that select clients by address, tag or label take precedence.
const PERCENT_PRIORITY: i32 = LABEL_PRIORITY - 1;

/// The name and the rule of the gray version that a step publishes.
pub(super) struct ClientSelection {
    pub(super) name: String,
    pub(super) rule: GrayRule,
    /// For a newly computed percent rule: how many of the current listeners it selects.
    pub(super) share: Option<PercentPlan>,
}

fn new_rule(kind: RuleKind, expression: &str, priority: i32) -> GrayRule {
    GrayRule {
        kind,
        version: RULE_VERSION.into(),
        expression: expression.into(),
        priority,
    }
}

impl StepPlanner<'_> {
    pub(super) async fn select_clients(&self) -> Result<ClientSelection> {
        let (default_name, rule) = match &self.step.clients {
            None => {
                let running = self.running_gray_version()?;
                (running.name.to_string(), running.rule.clone())
            }
            Some(GrayClients::Percent(percent)) => return self.select_by_percent(*percent).await,
            Some(GrayClients::Beta(ips)) => (BETA_GRAY_NAME.to_owned(), GrayRule::beta(ips)),
            Some(GrayClients::Tag(tag)) => (format!("{TAG_PREFIX}{tag}"), GrayRule::tag(tag)),
            Some(GrayClients::Label(labels)) => (
                format!("label_{labels}"),
                new_rule(RuleKind::Label, labels, LABEL_PRIORITY),
            ),
        };
        let name = self.step.gray_name.clone().unwrap_or(default_name);
        self.check_name_matches_rule_kind(&name, &rule.kind)?;
        Ok(ClientSelection {
            name,
            rule,
            share: None,
        })
    }

    async fn select_by_percent(&self, percent: u8) -> Result<ClientSelection> {
        let name = if self.step.action == GrayAction::Expand {
            self.running_gray_version()?.name.to_string()
        } else {
            self.step.gray_name.as_deref().unwrap_or("percent").to_owned()
        };
        let running = self.stored.grays.by_name(&name);
        // Two releases by percent would take clients from each other when they expand.
        let percent_gray = self
            .stored
            .grays
            .as_slice()
            .iter()
            .find(|gray| gray.rule.kind == RuleKind::Percent);
        if let Some(percent_gray) = percent_gray.filter(|_| running.is_none()) {
            return Err(Error::Invalid(format!(
                "a gray release by percent is running; end it, or update it with --gray {}",
                percent_gray.name
            )));
        }

        let share = self
            .configs
            .listeners
            .plan_percent(&self.key, &name, percent)
            .await?;
        self.check_name_matches_rule_kind(&name, &RuleKind::Percent)?;
        let priority = running.map_or(PERCENT_PRIORITY, |gray| gray.rule.priority);
        let rule = new_rule(RuleKind::Percent, &share.expression, priority);
        let adds_clients = running.is_none_or(|gray| rule.may_add_clients(&gray.rule));
        if adds_clients && share.exceeds_share && !self.step.allow_shared_addresses {
            return Err(Error::Invalid(format!(
                "{percent}% would reach {} of {} clients, because they share addresses; select \
                 them by label with --label, or pass --allow-shared-addresses",
                share.reached_clients, share.clients
            )));
        }
        Ok(ClientSelection {
            name,
            rule,
            share: Some(share),
        })
    }

    /// Rejects a name that belongs to another kind of rule: Nacos tools recognize beta and tag versions by name, and
    /// changing the kind of a running release would return its clients to the stable version.
    fn check_name_matches_rule_kind(&self, name: &str, kind: &RuleKind) -> Result<()> {
        let required_kind = match self.stored.grays.by_name(name) {
            Some(running) => &running.rule.kind,
            None if name == BETA_GRAY_NAME => &RuleKind::Beta,
            None if name.starts_with(TAG_PREFIX) => &RuleKind::Tag,
            None => kind,
        };
        if required_kind == kind {
            return Ok(());
        }
        Err(Error::Invalid(format!(
            "the name {name} belongs to a gray release of type {}; choose another name with --gray",
            required_kind.as_str()
        )))
    }
}
