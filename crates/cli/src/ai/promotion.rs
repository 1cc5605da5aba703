//! Promotes prompts and skills for `rnacos config promote`: the latest version of each becomes the latest in the target
//! namespace.

use super::publishing::{NewVersion, supports_release_modes};
use crate::{Context, Failure};
use client::{Client, ClientError, ReleaseOptions};
use domain::ai::copy::ExportedAiVersion;
use domain::ai::prompt::Prompt;
use domain::ai::resource::{Kind, State};
use domain::ai::skill::Skill;
use domain::ai::version;
use domain::ai::{mcp, promotion};
use domain::config::Pattern;
use domain::kinds::CopyOperation;
use domain::model::NamespaceId;
use migration::skipped_data;

/// The prompts and skills that a promotion publishes in addition to the configs.
#[derive(Default)]
pub(crate) struct Promotion {
    /// Target namespace.
    to: String,
    steps: Vec<PromotedVersion>,
    /// Number of prompts and skills whose newest version in the target is identical.
    unchanged_count: usize,
    /// Prompts and skills that are not promoted, with the reasons.
    skipped: Vec<String>,
}

/// A prompt or skill version to publish in the target namespace.
struct PromotedVersion {
    /// The prompt or skill version from the source namespace, including its content.
    copy: ExportedAiVersion,
    /// Whether the target namespace has a published version of this prompt or skill.
    exists_in_target: bool,
    /// Whether the version number is higher than all versions in the target namespace. If not, the version is published
    /// under the next version number in that namespace.
    keeps_number: bool,
}

impl Promotion {
    /// Plans the promotion of the prompts and skills whose names contain `pattern`, or match it if it contains `*`.
    pub(crate) async fn plan(
        context: &mut Context,
        from: &str,
        to: &str,
        pattern: &str,
    ) -> Result<Promotion, Failure> {
        let mut plan = Promotion {
            to: to.to_owned(),
            ..Promotion::default()
        };
        let wanted = if pattern.contains('*') {
            Pattern::blur(pattern)
        } else {
            Pattern::contains(pattern)
        };
        for kind in Kind::ALL {
            let names = match context.client.resource_names(kind, from).await {
                Ok(names) => names.unwrap_or_default(),
                // Permissions for configs and for the AI registry are granted separately.
                Err(ClientError::NotAllowed(reason)) => {
                    plan.skipped
                        .push(format!("{}s in {from}: {reason}", kind.as_str()));
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            for name in names.iter().filter(|name| wanted.matches(name)) {
                match plan.plan_entry(context, kind, from, name).await {
                    Err(ClientError::NotAllowed(reason)) => {
                        plan.skipped.push(format!("{} {name}: {reason}", kind.as_str()))
                    }
                    compared => compared?,
                }
            }
        }
        if pattern.is_empty() {
            let left =
                skipped_data::skipped_namespace_data(&mut context.client, from, CopyOperation::Promote, &[])
                    .await?;
            plan.skipped.extend(left.iter().map(ToString::to_string));
        }
        Ok(plan)
    }

    async fn plan_entry(
        &mut self,
        context: &mut Context,
        kind: Kind,
        from: &str,
        name: &str,
    ) -> client::Result<()> {
        let client = &mut context.client;
        let mut versions = client.resource_versions(kind, from, name).await?.into_iter();
        let Some(mut copy) = versions.rfind(|copy| copy.state == State::Online && !copy.settings.is_disabled)
        else {
            self.skipped.push(format!(
                "{} {name}: no version is available to clients in namespace {from}",
                kind.as_str()
            ));
            return Ok(());
        };
        copy.content = client.resource_content(&copy).await?;
        let there = client.resource_versions(kind, &self.to, name).await?;
        let is_higher = there
            .iter()
            .all(|there| version::compare(&copy.version, &there.version).is_gt());
        if !is_higher && let Some(offline) = find_offline_duplicate(client, &copy, &there).await? {
            let reason = format!(
                "its content is offline in namespace {}, as version {}",
                self.to, offline.version
            );
            self.skipped.push(format!("{} {name}: {reason}", kind.as_str()));
            self.unchanged_count += 1;
            return Ok(());
        }
        let newest = there.iter().rfind(|there| there.state != State::Draft);
        if let Some(newest) = newest
            && has_same_version_content(&copy, &client.resource_content(newest).await?)
        {
            self.unchanged_count += 1;
        } else if let Some(draft) = there.iter().find(|there| there.state == State::Draft) {
            let reason = format!(
                "version {} is still a draft in namespace {}",
                draft.version, self.to
            );
            self.skipped.push(format!("{} {name}: {reason}", kind.as_str()));
        } else {
            self.steps.push(PromotedVersion {
                exists_in_target: newest.is_some(),
                keeps_number: newest
                    .is_none_or(|newest| version::compare(&copy.version, &newest.version).is_gt()),
                copy,
            });
        }
        Ok(())
    }

    /// Whether there is nothing to publish.
    pub(crate) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Whether any prompt or skill in the source matches the request.
    pub(crate) fn has_matches(&self) -> bool {
        self.steps.len() + self.unchanged_count > 0
    }

    /// Returns one line for each version to publish and for each skipped entry.
    pub(crate) fn describe(&self) -> String {
        let steps = self.steps.iter().map(
            |PromotedVersion {
                 copy,
                 exists_in_target,
                 ..
             }| {
                let sign = if *exists_in_target { '~' } else { '+' };
                format!("{sign} {} {} {}\n", copy.kind.as_str(), copy.name, copy.version)
            },
        );
        let left = self
            .skipped
            .iter()
            .map(|left| format!("not copied: {}\n", crate::output::sanitize_line(left)));
        steps.chain(left).collect()
    }

    /// Checks with the server that no version would be rejected, so that a promotion does not fail halfway.
    pub(crate) async fn validate_with_server(
        &self,
        context: &mut Context,
        message: &str,
        route: &ReleaseOptions,
    ) -> Result<(), Failure> {
        if self.is_empty() || (!route.needs_login() && !supports_release_modes(context).await?) {
            return Ok(());
        }
        let checked = self.execute(context, message, &route.dry_run()).await;
        checked
            .map(drop)
            .map_err(|error| Failure::Failed(format!("nothing was changed:\n{error}")))
    }

    /// Publishes the prompt and skill versions under one release ID. Returns a message for each version.
    pub(crate) async fn execute(
        &self,
        context: &mut Context,
        message: &str,
        route: &ReleaseOptions,
    ) -> Result<Vec<String>, Failure> {
        let mut done = Vec::new();
        let mut route = route.clone();
        for PromotedVersion {
            copy, keeps_number, ..
        } in &self.steps
        {
            let tags = serde_json::json!(copy.settings.tags).to_string();
            let (prompt, variables);
            let mut params = vec![("bizTags", tags.as_str())];
            params.extend(keeps_number.then_some(("targetVersion", copy.version.as_str())));
            let file = (copy.kind == Kind::Skill).then_some(&*copy.content);
            // The files of a skill may declare a different version. If the requested version is not higher
            // than all versions in the target namespace, the server assigns the next one.
            params.extend(file.map(|_| ("version", copy.version.as_str())));
            if file.is_none() {
                prompt = Prompt::from_json(&copy.content)
                    .map_err(|error| Failure::Failed(format!("{copy}: {error}")))?;
                variables = serde_json::json!(prompt.variables).to_string();
                params.extend([("template", prompt.template.as_str()), ("variables", &variables)]);
                params.push(("description", &copy.settings.description));
            }
            let new = NewVersion {
                namespace: &self.to,
                name: &copy.name,
                message,
                params,
                file,
            };
            match new.publish(context, &route).await {
                Ok(created) => {
                    route.part_of = route.part_of.or(created.released.release);
                    done.push(created.message);
                }
                Err(error) => {
                    done.push(format!("{} {}: {error}", copy.kind.as_str(), copy.name));
                    return Err(Failure::Failed(done.join("\n")));
                }
            }
        }
        Ok(done)
    }
}

/// Adapts the content of a config in namespace `from` for the target config `to`. An MCP server definition is rewritten
/// to refer to the services of the target namespace, and a summary is merged with the one that is there.
pub(crate) async fn adapt_content_to_target(
    context: &mut Context,
    from: &str,
    to: client::ResourceKey<'_>,
    content: String,
) -> Result<String, Failure> {
    let (namespace, group, _) = to;
    if promotion::is_summary_group(group)
        && let Some(existing) = context.client.get_config(to).await?
    {
        return Ok(promotion::merge_summaries(group, &content, &existing.content).unwrap_or(content));
    }
    let source = NamespaceId::new(from);
    let target = NamespaceId::new(namespace);
    Ok(mcp::relocate_config_content(group, &content, Some(&source), &target).unwrap_or(content))
}

/// Returns the first offline version that has the content of `copy`.
async fn find_offline_duplicate<'a>(
    client: &mut Client,
    copy: &ExportedAiVersion,
    versions: &'a [ExportedAiVersion],
) -> Result<Option<&'a ExportedAiVersion>, ClientError> {
    for offline in versions.iter().filter(|version| version.state == State::Offline) {
        let content = client.resource_content(offline).await?;
        if has_same_version_content(copy, &content) {
            return Ok(Some(offline));
        }
    }
    Ok(None)
}

/// Whether two versions have the same content, ignoring the version number in the files of a skill.
fn has_same_version_content(copy: &ExportedAiVersion, other: &[u8]) -> bool {
    let skills = || Some((Skill::from_zip(&copy.content).ok()?, Skill::from_zip(other).ok()?));
    copy.content == other
        || (copy.kind == Kind::Skill
            && skills().is_some_and(|(own, other)| own.has_same_contents_and_modes(&other)))
}
