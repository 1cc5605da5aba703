//! `rnacos namespace …`

use http::Method;
use serde_json::json;

use crate::arguments::naming::{ApprovalRuleOptions, NamespaceCommand};
use crate::config::plan::namespace_exists;
use crate::error_hints::replace_propose_hint;
use crate::output::{format_count, parse_response};
use crate::{CommandResult, Context, Failure, Output};
use domain::api::proposals::{ApprovalRulesView, SavedProposalJson};
use domain::proposal::{AI_GROUPS, Rule, RulesPreview};
use domain::syntax;
use engine::settings::Settings;

pub(super) async fn run(command: &NamespaceCommand, settings: &Settings) -> CommandResult {
    let writer = async |server, id: &str| Context::open(server, settings)?.check_namespaces(&[id]).await;
    let reader = async |server, id: &str| {
        Context::read_only(server, settings)?
            .check_namespaces(&[id])
            .await
    };
    match command {
        NamespaceCommand::Ls { server } => list(Context::read_only(server, settings)?).await,
        NamespaceCommand::Add {
            id,
            name,
            description,
            server,
        } => {
            let mut context = Context::open(server, settings)?;
            check_id_is_no_name(&mut context, id).await?;
            context.confirm_write(&format!("create namespace {id}"))?;
            let name = name.as_deref().unwrap_or(id);
            context.client.create_namespace(id, name, description).await?;
            Ok(Output::success(context.json, format!("created namespace {id}")))
        }
        NamespaceCommand::Syntax {
            id,
            mode,
            except,
            server,
        } => match mode {
            Some(mode) => set_syntax_check(writer(server, id).await?, id, mode, except).await,
            None => show_syntax_check(reader(server, id).await?, id).await,
        },
        NamespaceCommand::Keys {
            id,
            add,
            remove,
            server,
        } => {
            if add.is_empty() && remove.is_empty() {
                crate::namespace_keys::list(reader(server, id).await?, id).await
            } else {
                crate::namespace_keys::change(writer(server, id).await?, id, add, remove).await
            }
        }
        NamespaceCommand::Approvals {
            id,
            count,
            of_group,
            of_name,
            more,
            server,
        } => match count {
            Some(count) => {
                set_approvals(writer(server, id).await?, id, *count, (of_group, of_name), more).await
            }
            None => show_approval_rules(reader(server, id).await?, id).await,
        },
        NamespaceCommand::Rm { id, server } => remove(writer(server, id).await?, id).await,
    }
}

/// Rejects a new ID that is the name of a namespace, because it would redirect every command that uses this name.
pub(crate) async fn check_id_is_no_name(context: &mut Context, id: &str) -> Result<(), Failure> {
    if context.forces_namespace {
        return Ok(());
    }
    let all = context.client.namespaces().await?;
    let is_taken = all.iter().any(|it| it.id == id.trim());
    match all.iter().find(|it| it.name == id.trim()) {
        Some(other) if !is_taken => Err(Failure::Failed(format!(
            "{id} is the name of namespace {}; choose another ID, or add --force-namespace",
            other.id
        ))),
        _ => Ok(()),
    }
}

async fn list(mut context: Context) -> CommandResult {
    let found = context.client.namespaces().await?;
    let rows: Vec<_> = found
        .iter()
        .map(|it| [it.id.clone(), it.name.clone(), it.configs.clone()])
        .collect();
    Ok(Output::table(
        context.json,
        &found,
        ["ID", "NAME", "CONFIGS"],
        &rows,
    ))
}

/// Rejects a namespace that is not listed and has no configs, because its ID is probably mistyped.
pub(crate) async fn require_namespace(context: &mut Context, id: &str) -> Result<(), Failure> {
    // A user who may not list namespaces can still use one.
    if namespace_exists(context, id).await.unwrap_or(true) || context.client.config_count(id).await? > 0 {
        return Ok(());
    }
    Err(Failure::Failed(format!(
        "namespace {id} not found; list namespaces with `rnacos namespace ls`"
    )))
}

async fn remove(mut context: Context, id: &str) -> CommandResult {
    let all = context.client.namespaces().await?;
    // Some servers report success when deleting a nonexistent namespace.
    let Some(there) = all.into_iter().find(|it| it.id == *id) else {
        return Err(Failure::Failed(format!("namespace {id} not found")));
    };
    context.confirm_write(&format!("delete namespace {id}"))?;
    let advice = format!(
        "remove the namespace's approval rules first; list them with `rnacos namespace approvals {id}`"
    );
    let deleted = context.client.delete_namespace(id).await;
    deleted.map_err(|error| replace_propose_hint(error.into(), &advice))?;
    let mut done = format!("deleted namespace {id}");
    if !matches!(there.configs.as_str(), "" | "0") {
        done.push_str(&format!(
            "; its configs ({}) are still stored and reappear if you create the namespace again",
            there.configs
        ));
    }
    // Other servers have no secrets.
    let secrets = context
        .client
        .list_secrets(id)
        .await
        .map_or(0, |it| it.secrets.len());
    if secrets > 0 {
        done.push_str(&format!(
            "; its secrets ({secrets}) are still served; list them with `rnacos secret ls -n {id}`"
        ));
    }
    Ok(Output::success(context.json, done))
}

/// API path for the approval rules of a namespace.
const APPROVALS_API_PATH: &str = "/v3/console/rnacos/approvals";

async fn show_approval_rules(mut context: Context, id: &str) -> CommandResult {
    let params = [("namespaceId", id)];
    let found = context
        .client
        .request_extension(Method::GET, APPROVALS_API_PATH, &params)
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
            approvers.map(|names| names.join(", ")).unwrap_or_default(),
        ]
    }));
    let head = ["GROUP", "DATA ID", "APPROVALS", "WHO COULD APPROVE"];
    Ok(Output::table(context.json, &found, head, &rows))
}

async fn fetch_approval_rules(
    context: &mut Context,
    params: &[(&str, &str)],
) -> Result<ApprovalRulesView, Failure> {
    let response = context
        .client
        .request_extension(Method::GET, APPROVALS_API_PATH, params)
        .await?;
    parse_response(&response)
}

/// Sets the approval rule for one pattern. Other rules are unchanged.
async fn set_approvals(
    mut context: Context,
    id: &str,
    count: u32,
    (group, name): (&str, &str),
    more: &ApprovalRuleOptions,
) -> CommandResult {
    let mut rules = fetch_approval_rules(&mut context, &[("namespaceId", id)])
        .await?
        .rules;
    let before = rules.clone();
    let with_ai = if more.with_ai { AI_GROUPS } else { &[] };
    for group in [group].iter().chain(with_ai) {
        rules.retain(|rule| rule.group_name != *group || rule.data_id != name);
        if count > 0 {
            rules.push(Rule {
                group_name: (*group).to_owned(),
                data_id: name.to_owned(),
                approvals: count,
                ..Rule::default()
            });
        }
    }
    if count == 0 && rules.len() == before.len() && !rules.is_empty() {
        return Err(Failure::Failed(format!(
            "nothing was changed: no approval rule has exactly this group and Data ID; {}. Select a rule with \
             --of-group and --of-name",
            describe_rules(id, &rules)
        )));
    }
    if count > 0 && (group, name) != ("", "") {
        crate::typo_hints::warn_if_rule_matches_nothing(&mut context.client, (id, group, name)).await;
    }
    let listed = json!(rules).to_string();
    let mut params = vec![("namespaceId", id), ("rules", &listed)];
    let preview = fetch_approval_rules(&mut context, &params)
        .await?
        .outlook
        .unwrap_or_default();
    let outlook = match count {
        0 => String::new(),
        _ => describe_rule_effects(
            &preview,
            rules.len() - 1 - with_ai.len(),
            &format!("{id} {count}"),
        ),
    };
    context.confirm_write(&format!(
        "set the approval rules so that {}{outlook}",
        describe_rules(id, &rules)
    ))?;
    if let Some(reason) = &more.propose {
        return propose_rules(&mut context, id, &rules, reason).await;
    }
    params.extend(
        more.emergency
            .as_deref()
            .map(|reason| ("emergencyReason", reason)),
    );
    context
        .client
        .request_extension(Method::PUT, APPROVALS_API_PATH, &params)
        .await?;
    let stored = fetch_approval_rules(&mut context, &[("namespaceId", id)]).await?;
    Ok(Output::success(
        context.json,
        describe_rules(id, &stored.rules) + &outlook,
    ))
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
        let scope = match (rule.group_name.as_str(), rule.data_id.as_str()) {
            ("", "") => String::new(),
            (group, "") => format!(" for group {group}"),
            ("", data_id) => format!(" for Data ID {data_id}"),
            (group, data_id) => format!(" for {group}/{data_id}"),
        };
        format_count(rule.approvals, "approval") + &scope
    };
    match rules {
        [] => format!("changes in {id} require no approval"),
        rules => format!(
            "changes in {id} require {}",
            Vec::from_iter(rules.iter().map(describe)).join(", ")
        ),
    }
}

/// Describes the possible approvers for the rule at index `at`, the configs that no rule covers, and any warnings.
fn describe_rule_effects(preview: &RulesPreview, at: usize, arguments: &str) -> String {
    let mut text = String::new();
    let approvers = preview.approvers.get(at).map(Vec::as_slice).unwrap_or_default();
    let left_open = &preview.left_open;
    if !approvers.is_empty() {
        text.push_str(&format!("\neligible approvers: {}", approvers.join(", ")));
    }
    if !left_open.is_empty() {
        text.push_str(&format!(
            "\nno approval rule applies to these groups: {}",
            left_open.join(", ")
        ));
    }
    if left_open.iter().any(|group| AI_GROUPS.contains(&group.as_str())) {
        text.push_str(&format!(
            "\nto require approval for MCP servers, agents, prompts and skills: rnacos namespace approvals \
             {arguments} --with-ai"
        ));
    }
    text + &format_warnings(&preview.warnings)
}

fn format_warnings(warnings: &[String]) -> String {
    warnings
        .iter()
        .map(|warning| format!("\nwarning: {warning}"))
        .collect()
}

/// Route for the syntax check of a namespace.
const SYNTAX_CHECK_API_PATH: &str = "/v3/console/rnacos/syntax";

async fn show_syntax_check(mut context: Context, id: &str) -> CommandResult {
    let rules = context
        .client
        .request_extension(Method::GET, SYNTAX_CHECK_API_PATH, &[("namespaceId", id)])
        .await?;
    if context.json {
        return Ok(Output::json(&rules));
    }
    let rules: syntax::Rules = parse_response(&rules)?;
    let mut rows = Vec::from_iter(
        rules
            .patterns
            .iter()
            .map(|rule| [rule.data_id.as_str(), rule.mode.as_str()]),
    );
    rows.push(["*", rules.mode.as_str()]);
    Ok(Output::table(false, &rules, ["DATA ID", "SYNTAX ERRORS"], &rows))
}

async fn set_syntax_check(mut context: Context, id: &str, mode: &str, except: &[String]) -> CommandResult {
    let patterns = except.iter().map(|one| {
        let (pattern, mode) = one
            .rsplit_once('=')
            .ok_or_else(|| Failure::Failed(format!("invalid argument {one}: expected PATTERN=MODE")))?;
        Ok(json!({"dataId": pattern, "mode": mode}))
    });
    let patterns = patterns.collect::<Result<Vec<_>, Failure>>()?;
    context.confirm_write(&format!("set the syntax check mode of namespace {id} to {mode}"))?;
    let patterns = json!(patterns).to_string();
    let params = [("namespaceId", id), ("mode", mode), ("patterns", &patterns)];
    context
        .client
        .request_extension(Method::PUT, SYNTAX_CHECK_API_PATH, &params)
        .await?;
    Ok(Output::success(
        context.json,
        format!("set the syntax check mode of namespace {id} to {mode}"),
    ))
}
