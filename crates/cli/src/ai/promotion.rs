//! Promotes prompts and skills for `rnacos config promote`: the latest version of each becomes the latest in the target
//! namespace.

use super::publishing::{NewVersion, supports_release_modes};
use crate::{Context, Failure};
use client::{Client, ClientError, ReleaseOptions};
use domain::ai::copy::ExportedAiVersion;
use domain::ai::prompt::Prompt;
use domain::ai::prompts_and_skills::{Kind, State};
use domain::ai::skill::Skill;
use domain::ai::version::{self, Version};
use domain::config::Pattern;
use domain::kinds::CopyOperation;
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
    /// The next version number of the target namespace, if the number in the source is not higher than all of its.
    new_number: Option<String>,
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
        let wanted = name_pattern(pattern);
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
        let newest = there.iter().rfind(|there| there.state != State::Draft);
        if !is_higher && let Some(duplicate) = find_duplicate(client, &copy, &there).await? {
            let kind = kind.as_str();
            let to = &self.to;
            let version = &duplicate.version;
            let served = there.iter().rfind(|there| there.state == State::Online);
            if duplicate.state == State::Offline {
                self.skipped.push(format!(
                    "{kind} {name}: its content is offline in namespace {to}, as version {version}"
                ));
            } else if let Some(served) = served.filter(|served| served.version != *version) {
                self.skipped.push(format!(
                    "{kind} {name}: namespace {to} has its content as version {version}, and has replaced it with {}",
                    served.version
                ));
            }
            self.unchanged_count += 1;
            return Ok(());
        }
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
            let higher_or_equal =
                newest.filter(|newest| version::compare(&copy.version, &newest.version).is_le());
            let next = higher_or_equal.map(|newest| {
                Version::parse_lenient(&newest.version)
                    .unwrap_or_else(Version::first)
                    .next_patch()
            });
            self.steps.push(PromotedVersion {
                exists_in_target: newest.is_some(),
                new_number: next.map(|next| next.to_string()),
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
        let steps = self.steps.iter().map(|step| {
            let sign = if step.exists_in_target { '~' } else { '+' };
            let copy = &step.copy;
            let renumbered = step
                .new_number
                .as_ref()
                .map(|number| format!(" (becomes version {number})"));
            format!(
                "{sign} {} {} {}{}\n",
                copy.kind.as_str(),
                copy.name,
                copy.version,
                renumbered.unwrap_or_default()
            )
        });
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
        for PromotedVersion { copy, new_number, .. } in &self.steps {
            let tags = serde_json::json!(copy.settings.tags).to_string();
            let (prompt, variables);
            let mut params = vec![("bizTags", tags.as_str())];
            params.extend(
                new_number
                    .is_none()
                    .then_some(("targetVersion", copy.version.as_str())),
            );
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

/// Returns the newest published version that has the content of `copy`.
async fn find_duplicate<'a>(
    client: &mut Client,
    copy: &ExportedAiVersion,
    versions: &'a [ExportedAiVersion],
) -> Result<Option<&'a ExportedAiVersion>, ClientError> {
    for version in versions
        .iter()
        .rev()
        .filter(|version| version.state != State::Draft)
    {
        let content = client.resource_content(version).await?;
        if has_same_version_content(copy, &content) {
            return Ok(Some(version));
        }
    }
    Ok(None)
}

/// The pattern of a promotion matches the names that contain it, unless it has a `*`.
pub(crate) fn name_pattern(pattern: &str) -> Pattern {
    if pattern.contains('*') {
        Pattern::blur(pattern)
    } else {
        Pattern::contains(pattern)
    }
}

/// Whether two versions have the same content, ignoring the version number in the files of a skill.
fn has_same_version_content(copy: &ExportedAiVersion, other: &[u8]) -> bool {
    let skills = || Some((Skill::from_zip(&copy.content).ok()?, Skill::from_zip(other).ok()?));
    copy.content == other
        || (copy.kind == Kind::Skill
            && skills().is_some_and(|(own, other)| own.has_same_contents_and_modes(&other)))
}
