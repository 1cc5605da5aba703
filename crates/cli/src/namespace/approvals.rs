//! `rnacos namespace approvals`

use http::Method;
use serde_json::json;

use crate::arguments::naming::ApprovalRuleOptions;
use crate::output::{format_count, parse_response, text_or_dash};
use crate::{CommandResult, Context, Failure, Output};
use domain::api::parameters::Text;
use domain::api::proposals::{
    ApprovalRulesParams, ApprovalRulesView, SavedProposalJson, SetApprovalRulesParams,
};
use domain::application_data::ApplicationData;
use domain::model::NamespaceId;
use domain::proposal::exemptions::Exemption;
use domain::proposal::{AI_GROUPS, EMERGENCY_ROLE, Rule};

/// API path for the approval rules of a namespace.
const APPROVALS_API_PATH: &str = "/v3/console/rnacos/approvals";

pub(super) async fn show_approval_rules(mut context: Context, id: &str) -> CommandResult {
    let params = ApprovalRulesParams {
        namespace: NamespaceId::new(id),
        rules: None,
    };
    let found = context
        .client
        .request_typed(Method::GET, APPROVALS_API_PATH, &params)
        .await?;
    let view: ApprovalRulesView = parse_response(&found)?;
    let pattern = |text: &str| if text.is_empty() { "*" } else { text }.to_owned();
    let rows = Vec::from_iter(view.rules.iter().enumerate().map(|(at, rule)| {
        let approvers = view
            .outlook
            .as_ref()
            .and_then(|outlook| outlook.approvers.get(at));
        [
            pattern(&rule.group_name),
            pattern(&rule.data_id),
            rule.approvals.to_string(),
            text_or_dash(&approvers.map(|names| names.join(", ")).unwrap_or_default()),
            text_or_dash(rule.role().unwrap_or_default()),
        ]
    }));

    let head = [
        "GROUP",
        "DATA ID",
        "APPROVALS",
        "WHO COULD APPROVE",
        "APPROVER ROLE",
    ];
    let output = Output::table(context.json, &found, head, &rows);
    if context.json || rows.is_empty() {
        return Ok(output);
    }
    Ok(output.with_stderr_message(describe_exemptions(&view.exemptions)))
}

/// With `rules`, the preview is for these instead of the stored ones.
async fn fetch_approval_rules(
    context: &mut Context,
    id: &str,
    rules: Option<&[Rule]>,
) -> Result<ApprovalRulesView, Failure> {
    let params = ApprovalRulesParams {
        namespace: NamespaceId::new(id),
        rules: rules.map(|rules| Text::new(json!(rules))),
    };
    let response = context
        .client
        .request_typed(Method::GET, APPROVALS_API_PATH, &params)
        .await?;
    parse_response(&response)
}

/// Sets the approval rule for one pattern. Other rules are unchanged.
pub(super) async fn set_approvals(
    mut context: Context,
    id: &str,
    count: u32,
    (group, name): (&str, &str),
    more: &ApprovalRuleOptions,
) -> CommandResult {
    if count == 0 && more.approver_role.is_some() {
        return Err(Failure::Failed(
            "nothing was changed: --approver-role needs at least 1 approval".to_owned(),
        ));
    }
    let stored = fetch_approval_rules(&mut context, id, None).await?.rules;
    let wanted = Rule {
        group_name: group.to_owned(),
        data_id: name.to_owned(),
        approvals: count,
        approver_role: more.approver_role.clone(),
        ..Rule::default()
    };
    let requested = replace_rules(&stored, &wanted, more.with_ai);
    let mut rules = requested.clone();
    for rule in &mut rules {
        rule.resolve_any_role();
    }
    if count == 0 && rules.len() == stored.len() && !rules.is_empty() {
        return Err(Failure::Failed(format!(
            "nothing was changed: no approval rule has exactly this group and Data ID; {}. Select a rule with \
             --of-group and --of-name",
            describe_rules(id, &rules)
        )));
    }
    if count > 0 && (group, name) != ("", "") {
        crate::typo_hints::warn_if_rule_matches_nothing(&mut context.client, (id, group, name)).await;
    }

    let preview = fetch_approval_rules(&mut context, id, Some(&requested)).await?;
    let effects = describe_rule_effects(id, &rules, &wanted, &preview);
    context.confirm_write(&format!(
        "set the approval rules so that {}{effects}",
        describe_rules(id, &rules)
    ))?;
    if let Some(reason) = &more.propose {
        return propose_rules(&mut context, id, &requested, reason).await;
    }

    let params = SetApprovalRulesParams {
        namespace: NamespaceId::new(id),
        rules: Text::new(json!(requested)),
        emergency_reason: more.emergency.clone().unwrap_or_default(),
    };
    context
        .client
        .request_typed(Method::PUT, APPROVALS_API_PATH, &params)
        .await?;
    let stored = fetch_approval_rules(&mut context, id, None).await?;
    Ok(Output::success(
        context.json,
        describe_rules(id, &stored.rules) + &effects,
    ))
}

/// Returns `stored` with `wanted` in place of the rules for its patterns, and with the same for the AI registry if
/// `with_ai` is set. Without an approver role, a rule keeps its own, and a new rule for the AI registry gets that of
/// the namespace.
fn replace_rules(stored: &[Rule], wanted: &Rule, with_ai: bool) -> Vec<Rule> {
    let stored_role = |rule: &Rule| {
        let mut replaced = stored.iter().filter(|other| other.has_same_patterns(rule));
        replaced.find_map(|other| other.approver_role.clone())
    };
    let ai_groups = if with_ai { AI_GROUPS } else { &[] };

    let mut rules = stored.to_vec();
    for group in [wanted.group_name.as_str()].iter().chain(ai_groups) {
        let mut rule = Rule {
            group_name: (*group).to_owned(),
            ..wanted.clone()
        };
        if rule.approver_role.is_none() {
            rule.approver_role = stored_role(&rule).or_else(|| stored_role(wanted));
        }
        rules.retain(|other| !other.has_same_patterns(&rule));
        if rule.approvals > 0 {
            rules.push(rule);
        }
    }
    rules
}

/// Creates a proposal to replace the approval rules of namespace `id`.
async fn propose_rules(context: &mut Context, id: &str, rules: &[Rule], reason: &str) -> CommandResult {
    let body = json!({"reason": reason, "rules": {"namespaceId": id, "rules": rules}});
    let created = context
        .client
        .post_extension_json("/v3/console/rnacos/proposals", &[], body.to_string())
        .await?;
    let created: SavedProposalJson = parse_response(&created)?;
    let done = format!(
        "proposed new approval rules for namespace {id} (proposal {}){}",
        created.id.unwrap_or_default(),
        format_warnings(&created.warnings)
    );
    Ok(Output::success(context.json, done))
}

/// Describes all rules of a namespace.
fn describe_rules(id: &str, rules: &[Rule]) -> String {
    let describe = |rule: &Rule| {
        let role = rule.role().map(|role| format!(" by the role {role}"));
        let scope = match (rule.group_name.as_str(), rule.data_id.as_str()) {
            ("", "") => String::new(),
            (group, "") => format!(" for group {group}"),
            ("", data_id) => format!(" for Data ID {data_id}"),
            (group, data_id) => format!(" for {group}/{data_id}"),
        };
        format_count(rule.approvals, "approval") + &role.unwrap_or_default() + &scope
    };
    match rules {
        [] => format!("changes in {id} require no approval"),
        rules => format!(
            "changes in {id} require {}",
            Vec::from_iter(rules.iter().map(describe)).join(", ")
        ),
    }
}

/// Describes who can approve under the rule `wanted`, what no rule covers, and the steps that remain. Empty if the rule
/// is removed.
fn describe_rule_effects(id: &str, rules: &[Rule], wanted: &Rule, view: &ApprovalRulesView) -> String {
    let found = rules
        .iter()
        .enumerate()
        .find(|(_, rule)| rule.has_same_patterns(wanted));
    let (Some((at, rule)), Some(preview)) = (found, &view.outlook) else {
        return String::new();
    };
    let command = format!("rnacos namespace approvals {id} {}", rule.approvals);

    let mut lines = Vec::new();
    if let Some(approvers) = preview.approvers.get(at).filter(|names| !names.is_empty()) {
        lines.push(format!("eligible approvers: {}", approvers.join(", ")));
    }
    if rule.role().is_none() {
        lines.push(
            "every account with write permission can approve, also that of an application; to allow only one role, \
             use --approver-role ROLE"
                .to_owned(),
        );
    }
    if preview.emergency_users.is_empty() {
        lines.push(format!(
            "a rollback needs approval too; to let on-call staff act alone: rnacos role add {EMERGENCY_ROLE} USER"
        ));
    }
    lines.extend(describe_exemptions(&view.exemptions));
    if preview
        .left_open
        .iter()
        .any(|group| AI_GROUPS.contains(&group.as_str()))
    {
        // The new rules need a role. They can only inherit that of the rule for the whole namespace.
        let inherits_role = rules
            .iter()
            .any(|other| other.has_same_patterns(&Rule::default()) && other.role().is_some());
        let role_flag = if inherits_role {
            String::new()
        } else {
            format!(" --approver-role '{}'", rule.role().unwrap_or("*"))
        };
        lines.push(format!(
            "to require approval for MCP servers, agents, prompts and skills: {command} --with-ai{role_flag}"
        ));
    }
    format!("\n{}{}", lines.join("\n"), format_warnings(&preview.warnings))
        .trim_end()
        .to_owned()
}

/// Lists the configs that need no approval because applications write them; `None` if there are none.
fn describe_exemptions(exemptions: &[Exemption]) -> Option<String> {
    let lines = exemptions
        .chunk_by(|one, other| one.kind == other.kind)
        .map(|same_kind| {
            let title = match same_kind[0].kind {
                ApplicationData::DubboMapping => "Dubbo mappings",
                ApplicationData::DubboMetadata => "Dubbo metadata",
                ApplicationData::AiEntry => "MCP servers and agents",
            };
            let names = same_kind
                .iter()
                .map(|one| format!("{}/{}", one.group_name, one.data_id));
            format!("\n  {title}: {}", Vec::from_iter(names).join(", "))
        });
    let lines = String::from_iter(lines);
    (!lines.is_empty())
        .then(|| format!("applications write these configs for themselves, without approval:{lines}"))
}

fn format_warnings(warnings: &[String]) -> String {
    warnings
        .iter()
        .map(|warning| format!("\nwarning: {warning}"))
        .collect()
}
