//! `rnacos namespace …`

mod approvals;
mod parent;

use http::Method;
use serde_json::json;

use self::approvals::{set_approvals, show_approval_rules};
use crate::arguments::naming::NamespaceCommand;
use crate::config::plan::namespace_exists;
use crate::error_hints::replace_propose_hint;
use crate::output::parse_response;
use crate::{CommandResult, Context, Failure, Output};
use domain::api::configs::SyntaxRulesParams;
use domain::api::parameters::Text;
use domain::model::NamespaceId;
use domain::syntax;
use settings::Settings;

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
            child,
            server,
        } => {
            let mut context = Context::open(server, settings)?;
            check_id_is_no_name(&mut context, id).await?;
            let name = name.as_deref().unwrap_or(id);
            if let Some(parent) = &child.parent {
                let context = context.check_namespaces(&[parent]).await?;
                return parent::add_child(context, id, name, description, child).await;
            }
            context.confirm_write(&format!("create namespace {id}"))?;
            context.client.create_namespace(id, name, description).await?;
            Ok(Output::success(context.json, format!("created namespace {id}")))
        }
        NamespaceCommand::Parent(command) if command.parent.is_none() && !command.none => {
            parent::show(reader(&command.server, &command.id).await?, &command.id).await
        }
        NamespaceCommand::Parent(command) => {
            let context = writer(&command.server, &command.id).await?;
            let context = context
                .check_namespaces(command.parent.as_deref().as_slice())
                .await?;
            parent::change(context, command).await
        }
        NamespaceCommand::Syntax {
            id,
            mode,
            except,
            no_exceptions,
            server,
        } => match mode {
            Some(mode) => {
                let exceptions = (*no_exceptions || !except.is_empty()).then_some(except.as_slice());
                set_syntax_check(writer(server, id).await?, id, mode, exceptions).await
            }
            None => show_syntax_check(reader(server, id).await?, id).await,
        },
        NamespaceCommand::Keys {
            id,
            add,
            remove,
            force,
            server,
        } => {
            if add.is_empty() && remove.is_empty() {
                crate::namespace_keys::list(reader(server, id).await?, id).await
            } else {
                crate::namespace_keys::change(writer(server, id).await?, id, add, remove, *force).await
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
                let group = of_group.as_deref().unwrap_or_default();
                let name = of_name.as_deref().unwrap_or_default();
                set_approvals(writer(server, id).await?, id, *count, (group, name), more).await
            }
            None => show_approval_rules(reader(server, id).await?, id).await,
        },
        NamespaceCommand::Rm { id, yes, server } => remove(writer(server, id).await?, id, *yes).await,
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
    let table = Output::table(context.json, &found, ["ID", "NAME", "CONFIGS"], &rows);
    if context.json || found.iter().all(|namespace| namespace.link.is_none()) {
        return Ok(table);
    }

    let links = found.iter().map(|namespace| namespace.link.as_ref());
    let parents = links.clone().map(|link| link.map_or("-", |link| &link.parent));
    let kinds = links.map(|link| link.map_or("-", parent::inherited_kinds));
    Ok(table
        .with_column("PARENT", parents.map(str::to_owned))
        .with_column("INHERITS", kinds.map(str::to_owned)))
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

async fn remove(mut context: Context, id: &str, yes: bool) -> CommandResult {
    let all = context.client.namespaces().await?;
    // Some servers report success when deleting a nonexistent namespace.
    let Some(there) = all.into_iter().find(|it| it.id == *id) else {
        return Err(Failure::Failed(format!("namespace {id} not found")));
    };
    if let Some(link) = &there.link {
        let question = format!(
            "delete namespace {id}; this ends its link, so its applications lose the {} of {}",
            parent::inherited_kinds(link),
            link.parent
        );
        context.confirm_changes(&question, yes)?;
    } else {
        context.confirm_write(&format!("delete namespace {id}"))?;
    }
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

/// Route for the syntax check of a namespace.
const SYNTAX_CHECK_API_PATH: &str = "/v3/console/rnacos/syntax";

async fn show_syntax_check(mut context: Context, id: &str) -> CommandResult {
    let rules = context
        .client
        .request_typed(Method::GET, SYNTAX_CHECK_API_PATH, &NamespaceId::new(id))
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

/// Without `exceptions`, the server keeps the stored ones.
async fn set_syntax_check(
    mut context: Context,
    id: &str,
    mode: &str,
    exceptions: Option<&[String]>,
) -> CommandResult {
    let patterns = exceptions.unwrap_or_default().iter().map(|one| {
        let (pattern, mode) = one
            .rsplit_once('=')
            .ok_or_else(|| Failure::Failed(format!("invalid argument {one}: expected PATTERN=MODE")))?;
        Ok(json!({"dataId": pattern, "mode": mode}))
    });
    let patterns = patterns.collect::<Result<Vec<_>, Failure>>()?;
    context.confirm_write(&format!("set the syntax check mode of namespace {id} to {mode}"))?;
    let params = SyntaxRulesParams {
        namespace: NamespaceId::new(id),
        mode: Text::new(mode),
        patterns: exceptions.map(|_| Text::new(json!(patterns))).unwrap_or_default(),
    };
    context
        .client
        .request_typed(Method::PUT, SYNTAX_CHECK_API_PATH, &params)
        .await?;
    Ok(Output::success(
        context.json,
        format!("set the syntax check mode of namespace {id} to {mode}"),
    ))
}
