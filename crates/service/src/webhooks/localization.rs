//! Renders changes and alerts as localized sentences for chat messages.

use serde::{Deserialize, Serialize};

use super::alerts::{Alert, AlertNotification};
use super::filter::WebhookEventKind;
use domain::config::Approval;
use domain::kinds::{Action, AuditNote, AuditSubject, StoredKind, SubjectType};
use domain::model::format_date_time;
use domain::proposal::Rule;

/// Language of chat messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub enum Language {
    /// English.
    #[default]
    #[serde(rename = "en")]
    English,
    /// Simplified Chinese.
    #[serde(rename = "zh")]
    Chinese,
}

/// A message template in English and in Chinese. `{0}`, `{1}` and `{2}` are placeholders.
pub(super) type LocalizedTemplate = [&'static str; 2];

impl Language {
    /// Parses a language code: `en` or `zh`.
    pub fn from_name(name: &str) -> Option<Language> {
        serde_json::from_value(name.into()).ok()
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Language::English
    }

    /// Renders a template in this language. Braces in the values are left unchanged.
    pub(super) fn render(self, [english, chinese]: LocalizedTemplate, values: &[&str]) -> String {
        let wording = if self == Language::Chinese {
            chinese
        } else {
            english
        };
        let mut pieces = wording.split('{');
        let mut text = pieces.next().unwrap_or_default().to_owned();
        for (position, rest) in pieces.filter_map(|piece| piece.split_once('}')) {
            let value = position
                .parse()
                .ok()
                .and_then(|position: usize| values.get(position));
            text.extend([value.copied().unwrap_or_default(), rest]);
        }
        text
    }

    /// Renders an audit log row as a sentence for a chat message.
    pub(super) fn render_change(self, who: &str, action: &str, target: &str) -> String {
        let deed = match Action::from_name(action) {
            Some(action) => {
                let subject = AuditSubject::from_audit_row(action, target);
                let [first, second] = self.placeholder_values(&subject);
                self.render(action_template(action, &subject), &[&first, &second])
            }
            None => self.render(["performed {0} on {1}", "对 {1} 执行了 {0}"], &[action, target]),
        };
        let who = self.render(
            if who.is_empty() {
                ["The server", "服务器"]
            } else {
                ["{0}", "{0}"]
            },
            &[who],
        );
        self.render(["{0} {1}.", "{0} {1}。"], &[&who, &deed])
    }

    /// Renders the emergency flag, the proposers and the approvers of a change, as one sentence each.
    pub(super) fn render_approval(self, approval: &Approval) -> impl Iterator<Item = String> {
        let users = |wording, names: &[String]| {
            (!names.is_empty()).then(|| self.render(wording, &[&names.join(", ")]))
        };
        let emergency = approval
            .is_emergency
            .then(|| self.render(["This was an emergency.", "这是紧急变更。"], &[]));
        let proposers = users(["Proposed by {0}.", "申请人：{0}。"], &approval.proposed_by);
        let approvers = users(["Approved by {0}.", "审批人：{0}。"], &approval.approved_by);
        [emergency, proposers, approvers].into_iter().flatten()
    }

    /// Renders the new approval rules of a namespace as a sentence.
    pub(super) fn render_rules(self, rules: &[Rule]) -> String {
        if rules.is_empty() {
            return self.render(["Changes need no approval.", "变更无需审批。"], &[]);
        }

        let render_rule = |rule: &Rule| {
            let wording = match rule.role() {
                Some(_) => [
                    "{0} (approvals: {1}, role: {2})",
                    "{0}（审批人数：{1}，角色：{2}）",
                ],
                None => ["{0} (approvals: {1})", "{0}（审批人数：{1}）"],
            };
            let approvals = rule.approvals.to_string();
            let role = rule.role().unwrap_or_default();
            self.render(wording, &[&rule.describe_patterns(), &approvals, role])
        };
        let list = Vec::from_iter(rules.iter().map(render_rule)).join(", ");
        self.render(["New rules: {0}.", "新规则：{0}。"], &[&list])
    }

    /// Renders an alert as a sentence for a chat message.
    pub(super) fn render_alert(self, notice: &AlertNotification) -> String {
        let Alert { kind, target, reason } = &notice.alert;
        let wording = match (kind, notice.is_over) {
            (WebhookEventKind::Service, false) => {
                ["Service {0} has no instances left.", "服务 {0} 已没有任何实例。"]
            }
            (WebhookEventKind::Service, true) => {
                ["Service {0} has instances again.", "服务 {0} 又有实例了。"]
            }
            (WebhookEventKind::Node, false) => ["Node {0} is not responding.", "节点 {0} 没有响应。"],
            (WebhookEventKind::Node, true) => ["Node {0} has recovered.", "节点 {0} 已恢复。"],
            (WebhookEventKind::Login, _) => [
                "Logins from {0} are blocked: too many failed attempts.",
                "来自 {0} 的登录被拒绝：密码错误次数过多。",
            ],
            (WebhookEventKind::Proxy, _) => [
                "Most connections through proxy {0} closed at the same time. Their instances are kept for up to one \
                 minute.",
                "代理 {0} 的大部分连接同时断开，其实例最多保留一分钟。",
            ],
            (WebhookEventKind::Backup, false) => {
                ["The backup of node {0} failed: {1}", "节点 {0} 备份失败：{1}"]
            }
            (WebhookEventKind::Backup, true) => [
                "Backups of node {0} are succeeding again.",
                "节点 {0} 的备份已恢复正常。",
            ],
            (WebhookEventKind::Config | WebhookEventKind::Proposal | WebhookEventKind::Administration, _) => {
                ["{0}", "{0}"]
            }
        };
        let service = (*kind == WebhookEventKind::Service)
            .then(|| AuditSubject::from_resource_string(StoredKind::Service, target))
            .flatten()
            .map(|service| self.render_name(&service));
        self.render(wording, &[service.as_deref().unwrap_or(target), reason])
    }

    /// The placeholder values for the message template of an audit log row.
    fn placeholder_values(self, subject: &AuditSubject) -> [String; 2] {
        let name = subject.name.clone();
        match (subject.kind, subject.notes.first()) {
            (_, Some(AuditNote::Proposal { id })) => {
                let first = match subject.r#type {
                    SubjectType::Namespace => {
                        self.render(["the approval rules of {0}", "{0} 的审批规则"], &[&name])
                    }
                    _ => self.render_name(subject),
                };
                [id.to_string(), join_words([first, self.render_notes(subject)])]
            }
            (StoredKind::Role, Some(AuditNote::Role { name: role })) => [role.clone(), name],
            (StoredKind::Token, Some(AuditNote::Role { name: role })) => [name, role.clone()],
            (_, Some(AuditNote::Permission { resource, actions })) => [name, format!("{resource} {actions}")],
            (_, Some(AuditNote::Value { value })) => [name, value.clone()],
            (StoredKind::User | StoredKind::ClientLimit, _) => {
                [join_words([name, self.render_notes(subject)]), String::new()]
            }
            _ => {
                let name = self.render_name(subject);
                let text = match self.render_notes(subject).as_str() {
                    "" => name,
                    notes => self.render(["{0}, {1}", "{0}，{1}"], &[&name, notes]),
                };
                [text, String::new()]
            }
        }
    }

    /// Renders the name of an object with its namespace and group.
    fn render_name(self, subject: &AuditSubject) -> String {
        let name = &subject.name;
        let namespace = subject
            .namespace()
            .filter(|_| subject.r#type != SubjectType::Namespace);
        match (namespace, &subject.group_name) {
            (Some(namespace), Some(group)) => {
                self.render(["{0} ({1} / {2})", "{0}（{1} / {2}）"], &[name, namespace, group])
            }
            (Some(namespace), None) => self.render(["{0} ({1})", "{0}（{1}）"], &[name, namespace]),
            (None, _) => name.clone(),
        }
    }

    /// Renders the part of the object that was changed, followed by the changes in parentheses.
    fn render_notes(self, subject: &AuditSubject) -> String {
        let parts = subject.notes.iter().filter_map(|note| self.render_part(note));
        let changes = Vec::from_iter(subject.notes.iter().filter_map(|note| self.render_detail(note)));
        let changes = (!changes.is_empty()).then(|| format!("({})", changes.join(", ")));
        join_words(parts.chain(changes))
    }

    fn render_part(self, note: &AuditNote) -> Option<String> {
        Some(match note {
            AuditNote::GrayVersion { name } => self.render(["variant {0}", "灰度版本 {0}"], &[name]),
            AuditNote::Cluster { name } => self.render(["cluster {0}", "集群 {0}"], &[name]),
            AuditNote::Instance { address, cluster } => format!("{address}:{cluster}"),
            AuditNote::More { count } => {
                self.render(["and {0} more", "及另外 {0} 个"], &[&count.to_string()])
            }
            AuditNote::SecretVersion { version } => {
                self.render(["version {0}", "版本 {0}"], &[&version.to_string()])
            }
            AuditNote::ExportedIn { config } => self.render(["in {0}", "位于 {0}"], &[config]),
            _ => return None,
        })
    }

    fn render_parent(self, parent: &str, services: bool) -> String {
        if services {
            self.render(["{0} with services", "{0}，含服务"], &[parent])
        } else {
            parent.to_owned()
        }
    }

    fn render_detail(self, note: &AuditNote) -> Option<String> {
        Some(match note {
            AuditNote::TakenOffline {
                until_ms: Some(until_ms),
            } => self.render(
                ["taken out until {0} UTC", "已下线，直到 {0} UTC"],
                &[&format_date_time(*until_ms)],
            ),
            AuditNote::TakenOffline { until_ms: None } => self.render(["taken out", "已下线"], &[]),
            AuditNote::BroughtOnline => self.render(["put back", "已恢复上线"], &[]),
            AuditNote::Weight { weight } => self.render(["weight {0}", "权重 {0}"], &[&weight.to_string()]),
            AuditNote::Metadata => self.render(["metadata", "元数据"], &[]),
            AuditNote::PreviousParent { parent, services } => self.render(
                ["before: {0}", "原为 {0}"],
                &[&self.render_parent(parent, *services)],
            ),
            AuditNote::Parent { parent, services } => self.render(
                ["now: {0}", "现为 {0}"],
                &[&self.render_parent(parent, *services)],
            ),
            AuditNote::FirstAdministrator => self.render(["the first administrator", "首个管理员"], &[]),
            AuditNote::LoginsKept => self.render(["logins stay valid", "已有登录仍然有效"], &[]),
            AuditNote::Role { name: text }
            | AuditNote::AccountSource { source: text }
            | AuditNote::Limit { conditions: text }
            | AuditNote::Other { text } => text.clone(),
            _ => return None,
        })
    }
}

fn join_words(words: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(words.into_iter().filter(|word| !word.is_empty())).join(" ")
}

/// The message template for an audit log action. [`Language::placeholder_values`] provides the values.
#[rustfmt::skip]
fn action_template(action: Action, subject: &AuditSubject) -> LocalizedTemplate {
    use Action as A;
    let kind = subject.kind;
    match action {
        A::ConfigPublish => ["published the config {0}", "发布了配置 {0}"],
        A::ConfigRemove => ["deleted the config {0}", "删除了配置 {0}"],
        A::NamespaceCreate => ["created the namespace {0}", "创建了命名空间 {0}"],
        A::NamespaceUpdate => ["changed the namespace {0}", "修改了命名空间 {0}"],
        A::NamespaceDelete => ["deleted the namespace {0}", "删除了命名空间 {0}"],
        A::NamespaceLink if subject.notes.iter().any(|note| matches!(note, AuditNote::Parent { .. })) => ["set the parent of the namespace {0}", "设置了父命名空间：{0}"],
        A::NamespaceLink => ["removed the parent of the namespace {0}", "移除了父命名空间：{0}"],
        A::ServiceCreate => ["created the service {0}", "创建了服务 {0}"],
        A::ServiceUpdate => ["changed the service {0}", "修改了服务 {0}"],
        A::ServiceDelete => ["deleted the service {0}", "删除了服务 {0}"],
        A::ClusterUpdate => ["changed a cluster of the service {0}", "修改了服务的集群：{0}"],
        A::InstanceUpdate => ["changed an instance of the service {0}", "修改了服务的实例：{0}"],
        A::PromptChange => ["changed the prompt {0}", "修改了提示词 {0}"],
        A::PromptDelete => ["deleted the prompt {0}", "删除了提示词 {0}"],
        A::SkillChange => ["changed the skill {0}", "修改了技能 {0}"],
        A::SkillDelete => ["deleted the skill {0}", "删除了技能 {0}"],
        A::SecretSet => ["set the secret {0}", "设置了凭据 {0}"],
        A::SecretDelete => ["deleted the secret {0}", "删除了凭据 {0}"],
        A::SecretExport => ["exported the value of the secret {0}", "导出了凭据 {0} 的值"],
        A::ProposalOpen => ["opened proposal {0} for {1}", "发起了变更申请 {0}，涉及 {1}"],
        A::ProposalChange => ["changed proposal {0} for {1}", "修改了变更申请 {0}，涉及 {1}"],
        A::ProposalSchedule => ["changed the scheduled time of proposal {0} for {1}", "修改了变更申请 {0} 的发布时间，涉及 {1}"],
        A::ProposalApprove => ["approved proposal {0} for {1}", "批准了变更申请 {0}，涉及 {1}"],
        A::ProposalReject => ["rejected proposal {0} for {1}", "驳回了变更申请 {0}，涉及 {1}"],
        A::ProposalWithdraw => ["withdrew proposal {0} for {1}", "撤回了变更申请 {0}，涉及 {1}"],
        A::ProposalPublish => ["published proposal {0} for {1}", "发布了变更申请 {0}，涉及 {1}"],
        A::ProposalFail => ["failed to publish proposal {0} for {1} at the scheduled time", "未能按时发布变更申请 {0}，涉及 {1}"],
        A::ApprovalsSet => ["changed the approval rules of {0}", "修改了 {0} 的审批规则"],
        A::SwitchSet if kind == StoredKind::SyntaxRule => ["changed the syntax check of {0}", "修改了 {0} 的语法检查"],
        A::SwitchSet if kind == StoredKind::NamespaceSetting => ["changed the settings of {0}", "修改了 {0} 的设置"],
        A::SwitchSet if kind == StoredKind::Quota => ["changed the quota of {0}", "修改了 {0} 的配额"],
        A::SwitchSet => ["set the switch {0} to {1}", "将开关 {0} 设为 {1}"],
        A::WebhookSet => ["saved the webhook {0}", "保存了 Webhook {0}"],
        A::WebhookRemove => ["deleted the webhook {0}", "删除了 Webhook {0}"],
        A::LimitAdd => ["added the limit {0}", "添加了限流规则 {0}"],
        A::LimitRemove => ["removed the limit {0}", "删除了限流规则 {0}"],
        A::UserCreate => ["created the user {0}", "创建了用户 {0}"],
        A::UserPassword => ["changed the password of {0}", "修改了 {0} 的密码"],
        A::UserDelete => ["deleted the user {0}", "删除了用户 {0}"],
        A::UserLogin => ["logged in as {0} with an SSO or LDAP account", "使用公司账号登录为 {0}"],
        A::UserLink => ["linked an SSO or LDAP account to {0}", "为 {0} 关联了公司账号"],
        A::UserLock => ["locked the user {0}", "锁定了用户 {0}"],
        A::UserUnlock => ["unlocked the user {0}", "解锁了用户 {0}"],
        A::RoleBind => ["assigned the role {0} to {1}", "为 {1} 分配了角色 {0}"],
        A::RoleUnbind => ["removed the role {0} from {1}", "收回了 {1} 的角色 {0}"],
        A::RoleDelete => ["deleted the role {0}", "删除了角色 {0}"],
        A::PermissionGrant => ["granted the permission {1} to the role {0}", "为角色 {0} 添加了权限 {1}"],
        A::PermissionRevoke => ["revoked the permission {1} from the role {0}", "收回了角色 {0} 的权限 {1}"],
        A::TokenCreate => ["created the API token {0} with the role {1}", "创建了 API 令牌 {0}，角色为 {1}"],
        A::TokenRevoke => ["revoked the API token {0}", "吊销了 API 令牌 {0}"],
        A::LoginsRequire if subject.notes == [AuditNote::Authentication { is_required: true }] => ["enabled client authentication", "要求应用必须登录"],
        A::LoginsRequire => ["disabled client authentication", "不再要求应用登录"],
        A::FollowBegin => ["started syncing with {0}", "开始跟随 {0}"],
        A::FollowPause => ["paused syncing with {0}", "暂停了跟随 {0}"],
        A::FollowResume => ["resumed syncing with {0}", "恢复了跟随 {0}"],
        A::FollowConfirm => ["confirmed the deletions synced from {0}", "确认了来自 {0} 的删除"],
        A::FollowFinish => ["finished syncing with {0}", "结束了跟随 {0}"],
        A::AuditLost => ["lost an audit log entry", "丢失了一条审计记录"],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_render_in_both_languages() {
        for (action, target, english, chinese) in [
            (
                "config.publish",
                "prod:g:config/{1}.yaml",
                "ann published the config {1}.yaml (prod / g).",
                "ann 发布了配置 {1}.yaml（prod / g）。",
            ),
            (
                "config.remove",
                "prod:g:config/a variant beta",
                "ann deleted the config a (prod / g), variant beta.",
                "ann 删除了配置 a（prod / g），灰度版本 beta。",
            ),
            (
                "proposal.approve",
                "prod:g:config/a proposal 7 and 2 more",
                "ann approved proposal 7 for a (prod / g) and 2 more.",
                "ann 批准了变更申请 7，涉及 a（prod / g） 及另外 2 个。",
            ),
            (
                "proposal.open",
                "prod proposal 8",
                "ann opened proposal 8 for the approval rules of prod.",
                "ann 发起了变更申请 8，涉及 prod 的审批规则。",
            ),
            (
                "skill.delete",
                "dev:*:ai/pdf",
                "ann deleted the skill pdf (dev).",
                "ann 删除了技能 pdf（dev）。",
            ),
            (
                "instance.update",
                "dev:g:naming/metadata (old) 10.0.0.1:80:a (taken out, weight 2)",
                "ann changed an instance of the service metadata (old) (dev / g), 10.0.0.1:80:a (taken out, weight 2).",
                "ann 修改了服务的实例：metadata (old)（dev / g），10.0.0.1:80:a (已下线, 权重 2)。",
            ),
            (
                "role.bind",
                "team bob",
                "ann assigned the role team to bob.",
                "ann 为 bob 分配了角色 team。",
            ),
            (
                "switch.set",
                "syntax:dev={}",
                "ann changed the syntax check of dev.",
                "ann 修改了 dev 的语法检查。",
            ),
            (
                "switch.set",
                "quota:group:g={}",
                "ann changed the quota of g.",
                "ann 修改了 g 的配额。",
            ),
        ] {
            assert_eq!(Language::English.render_change("ann", action, target), english);
            assert_eq!(Language::Chinese.render_change("ann", action, target), chinese);
        }
    }

    #[test]
    fn both_languages_use_same_placeholders() {
        for &action in Action::ALL {
            let [english, chinese] = action_template(action, &AuditSubject::default());
            for value in ["{0}", "{1}"] {
                assert_eq!(english.contains(value), chinese.contains(value), "{action:?}");
            }
            assert!(english.is_ascii() && !chinese.is_ascii(), "{action:?}");
        }
    }
}
