//! `rnacos skill push` and `rnacos skill get`

use std::collections::BTreeSet;
use std::path::Path;

use super::{publish_version, skill_directory};
use crate::arguments::ai::{NamespaceTarget, SkillPushCommand};
use crate::output::format_count;
use crate::{CommandResult, Context, Failure, Output, release_report};
use client::ReleaseResult;
use domain::ai::skill::{self, Files, InvalidSkill, Skill};
use domain::ai::version::Version;
use engine::terminal::print_error;
use settings::Settings;

/// Publishes the skill in a directory, or all skills below it. A failed skill does not stop the others.
pub(super) async fn push(pushed: &SkillPushCommand, settings: &Settings) -> CommandResult {
    let (dirs, others) = skill_directory::find_skill_dirs(&pushed.dir)?;
    let mut context = pushed.place.write_context(settings).await?;
    let mut lines = Vec::new();
    let mut all = ReleaseResult::default();
    let mut names = BTreeSet::new();
    for dir in &dirs {
        match push_skill(&mut context, dir, pushed, &mut names).await {
            Ok((output, released)) => {
                lines.push(output);
                all.is_dry_run = released.is_dry_run;
                all.release = released.release.filter(|_| dirs.len() == 1);
                match all.proposal {
                    None => all.proposal = released.proposal,
                    Some(_) => all.more_proposals.extend(released.proposal),
                }
                all.warnings.extend(released.warnings);
            }
            Err(failure) if dirs.len() == 1 => return Err(failure),
            Err(failure @ Failure::Client(_)) => {
                print_error(format_args!("rnacos: {}: {failure}", dir.display()))
            }
            Err(failure) => print_error(format_args!("rnacos: {failure}")),
        }
    }
    let failed = dirs.len() - lines.len();
    if !others.is_empty() {
        lines.push(format!(
            "skipped (not part of any skill): {}",
            skill::format_paths(others)
        ));
    }
    if failed > 0 {
        lines.push(format!(
            "failed to publish {failed} of {}",
            format_count(dirs.len(), "skill")
        ));
        return Err(Failure::Failed(lines.join("\n")));
    }
    Ok(release_report::release_output(&context, lines.join("\n"), &all))
}

/// Publishes one skill. `names` contains the skills processed so far.
async fn push_skill(
    context: &mut Context,
    dir: &Path,
    pushed: &SkillPushCommand,
    names: &mut BTreeSet<String>,
) -> Result<(String, ReleaseResult), Failure> {
    let refused = |error: InvalidSkill| Failure::Failed(format!("{}: {error}", dir.display()));
    let (files, left_out) = skill_directory::read_skill_files(dir, pushed.all)?;
    let found = Skill::from_files(files).map_err(refused)?;
    if !names.insert(found.name.clone()) {
        return Err(refused(InvalidSkill::DuplicateName(found.name)));
    }
    let mut params = Vec::new();
    params.extend(pushed.public.then_some(("scope", "PUBLIC")));
    let named = match (&pushed.release, &found.version) {
        (Some(version), _) => {
            params.extend([("version", version.as_str()), ("targetVersion", version)]);
            Version::parse_lenient(version)
        }
        // The server warns about an invalid version and uses the next version instead.
        (None, version) => version.clone().unwrap_or_default(),
    };
    let packed = skill::pack_files(&found.files, "").map_err(refused)?;
    let mut created = publish_version(
        context,
        &found.name,
        params,
        Some(&packed),
        &pushed.way,
        &pushed.place,
    )
    .await?;
    if let Some(named) = named.filter(|named| created.is_new && named.to_string() != created.version) {
        created.message.push_str(&format!(
            "; the declared version {named} was not used because it is not higher than the published versions"
        ));
    }
    if !left_out.is_empty() {
        created.message.push_str(&format!(
            "; skipped (use --all to include): {}",
            skill::format_paths(left_out)
        ));
    }
    Ok((created.message, created.released))
}

/// Downloads a version of a skill into a directory named after the skill. `chosen` contains the request parameters that
/// select the version.
pub(super) async fn get(
    mut context: Context,
    name: &str,
    chosen: &[(&str, &str)],
    dir: &Path,
    place: &NamespaceTarget,
) -> CommandResult {
    let params = [
        &[("namespaceId", place.namespace.as_str()), ("name", name)],
        chosen,
    ]
    .concat();
    let packed = context
        .client
        .download_skill_zip("/v3/client/ai/skills", &params)
        .await?;
    let files = skill::unpack(&packed).map_err(|error| Failure::Failed(format!("skill {name}: {error}")))?;
    let dir = dir.join(name);
    let directory = format!("{name}/");
    let inside = |path: String| path.strip_prefix(&directory).unwrap_or(&path).to_owned();
    let files: Files = files
        .into_iter()
        .map(|(path, file)| (inside(path), file))
        .collect();
    let others = skill_directory::write_skill_files(&dir, &files)?;
    let mut output = format!("wrote {} to {}", format_count(files.len(), "file"), dir.display());
    if !others.is_empty() {
        output.push_str(&format!(
            "; existing files that are not part of this version: {}",
            skill::format_paths(others)
        ));
    }
    Ok(Output::success(context.json, output))
}
