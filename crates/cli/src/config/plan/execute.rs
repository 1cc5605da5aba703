//! Checks a plan, shows it, and publishes it.

use super::document::PlanDocument;
use super::{PlanOptions, PublishPlan, namespace_exists};
use crate::config::release_wait::{AwaitedChange, ReleaseWait};
use crate::config::syntax::warn_about_syntax_error;
use crate::output::format_count;
use crate::release_report::{local_dry_run_result, release_summary, unsupported_release_mode_error};
use crate::{CommandResult, Context, Failure, Output};
use client::{ReleaseOptions, ReleaseResult};
use domain::model::{ConfigKey, Md5, NamespaceId, validate};

/// A plan as the user sees it.
struct PlanReport {
    /// The diffs of a copy, unless the user has already seen them.
    preview: String,
    /// One line for each change, followed by the counts.
    text: String,
    document: PlanDocument,
    /// Whether the plan skips a config.
    is_partial: bool,
}

impl PlanReport {
    fn output(&self, context: &Context, released: &ReleaseResult, options: &ReleaseOptions) -> Output {
        // In JSON, each change has its own diff.
        let preview = if context.json { "" } else { &self.preview };
        let mut output = release_summary(context, format!("{preview}{}", self.text), released, options);
        self.document.add_to(&mut output);
        output.with_failure_exit_code(self.is_partial)
    }

    /// The output of a plan that makes no release, and so no proposal either.
    fn output_without_release(&self, context: &Context, is_dry_run: bool) -> Output {
        let options = ReleaseOptions {
            is_dry_run,
            ..ReleaseOptions::default()
        };
        self.output(context, &ReleaseResult::default(), &options)
    }
}

pub(super) async fn execute_plan(
    mut context: Context,
    namespace: &str,
    mut plan: PublishPlan,
    options: PlanOptions<'_>,
    notes: &str,
) -> CommandResult {
    let release_options = options.release_options;
    let is_dry_run = release_options.is_dry_run;
    plan.find_overwritten_changes(&mut context, namespace).await?;
    let has_writes = plan.write_count() > 0;
    // Servers accept configs in a nonexistent namespace, but do not show that namespace in the namespace list.
    let is_new_namespace = has_writes && !namespace_exists(&mut context, namespace).await?;
    if is_new_namespace {
        crate::namespace::check_id_is_no_name(&mut context, namespace).await?;
    }
    let mut report = plan.report(namespace, notes, is_new_namespace);
    if !has_writes {
        let wait = plan.prepare_wait(&mut context, namespace).await?;
        let output = report.output_without_release(&context, is_dry_run);
        return Ok(finish_wait(wait, &mut context, output).await);
    }

    if is_new_namespace {
        let validation = validate::namespace_id(namespace);
        validation.map_err(|reason| Failure::Failed(format!("nothing was changed: {reason}")))?;
    }
    ensure_none_rejected(
        &plan
            .invalid_changes(&mut context, namespace, options.message)
            .await?,
    )?;
    if let Some(conflict) = plan
        .conflict_error(namespace)
        .filter(|_| !release_options.is_forced)
    {
        if is_dry_run {
            plan.warn_about_syntax_errors();
        }
        report.text.push('\n');
        report.text.push_str(plan.escaped_diffs().trim_end());
        return Ok(report
            .output_without_release(&context, is_dry_run)
            .with_failure(&conflict));
    }
    if is_dry_run {
        return plan.dry_run(&mut context, namespace, options, &report).await;
    }

    ensure_none_rejected(&plan.forbidden_changes(&mut context, namespace, options).await?)?;
    // Validate with a server-side dry run first. This is unnecessary if the real publish is a single request with no
    // confirmation prompt or other write before it.
    let is_linked = crate::inheritance::is_linked(&mut context.client, namespace).await?;
    if is_new_namespace || is_linked || !options.yes || plan.batch_count() > 1 {
        let dry_run = release_options.dry_run();
        let checked = plan
            .publish_in_batches(&mut context, namespace, options.message, &dry_run)
            .await?;
        // The warnings name the overrides, and the namespaces that receive the changes.
        if let Some(checked) = checked.filter(|_| is_linked) {
            checked.warnings.iter().for_each(crate::output::warn);
        }
    }
    if context.asks_first(options.yes) {
        let preview = std::mem::take(&mut report.preview);
        context.confirm_changes(&(preview + &report.text), options.yes)?;
    }
    if is_new_namespace {
        context.client.create_namespace(namespace, namespace, "").await?;
    }
    let wait = plan.prepare_wait(&mut context, namespace).await?;
    let released = plan.apply(&mut context, namespace, options).await?;
    let output = report.output(&context, &released, release_options);
    Ok(finish_wait(wait, &mut context, output).await)
}

async fn finish_wait(wait: Option<ReleaseWait>, context: &mut Context, output: Output) -> Output {
    match wait {
        Some(wait) => wait.finish(context, output).await,
        None => output,
    }
}

impl PublishPlan {
    fn report(&self, namespace: &str, notes: &str, is_new_namespace: bool) -> PlanReport {
        let document = self.document(namespace);
        let mut text = format!("{notes}{}{}", document.lines(), document.summary());
        if is_new_namespace {
            text.push_str("; the namespace does not exist yet");
        }
        let batch_count = self.batch_count();
        if batch_count > 1 {
            text.push_str(&format!("; clients receive the changes in {batch_count} batches"));
        }
        PlanReport {
            preview: self.preview.clone(),
            text,
            document,
            is_partial: !self.skipped.is_empty(),
        }
    }

    /// Shows the plan and its syntax errors, also if the server would reject it.
    async fn dry_run(
        &self,
        context: &mut Context,
        namespace: &str,
        options: PlanOptions<'_>,
        report: &PlanReport,
    ) -> CommandResult {
        let release_options = options.release_options;
        let checked = match ensure_none_rejected(&self.forbidden_changes(context, namespace, options).await?)
        {
            Ok(()) => {
                self.publish_in_batches(context, namespace, options.message, release_options)
                    .await
            }
            Err(forbidden) => Err(forbidden),
        };
        if !matches!(checked, Ok(Some(_))) {
            self.warn_about_syntax_errors();
        }
        Ok(match checked {
            Ok(Some(released)) => report.output(context, &released, release_options),
            Ok(None) => report.output(context, &local_dry_run_result(release_options)?, release_options),
            Err(rejection) => report
                .output_without_release(context, true)
                .with_failure(&rejection),
        })
    }

    /// Records the listeners of the changed configs if the command has `--wait`.
    async fn prepare_wait(
        &self,
        context: &mut Context,
        namespace: &str,
    ) -> Result<Option<ReleaseWait>, Failure> {
        let Some(seconds) = context.wait_seconds else {
            return Ok(None);
        };
        let namespace = NamespaceId::new(namespace);
        let awaited = |group: &str, data_id: &str, md5: Option<Md5>| AwaitedChange {
            key: ConfigKey::new(&namespace, group, data_id),
            gray_name: String::new(),
            md5,
        };

        let mut changes = Vec::new();
        for config in self
            .new
            .iter()
            .chain(self.changed.iter().map(|change| &change.desired))
        {
            let md5 = Md5::of(config.content.as_bytes());
            changes.push(awaited(&config.group, &config.data_id, Some(md5)));
        }
        for config in &self.deleted {
            changes.push(awaited(&config.group, &config.data_id, None));
        }
        ReleaseWait::prepare(context, &changes, seconds).await.map(Some)
    }

    pub(super) fn warn_about_syntax_errors(&self) {
        for config in &self.new {
            warn_about_syntax_error(
                &config.group,
                &config.data_id,
                &config.content,
                &config.attributes,
            );
        }
        for change in &self.changed {
            let config = &change.desired;
            let current = change.current.attributes.as_deref().cloned().unwrap_or_default();
            let attributes = config.resulting_attributes(&current);
            warn_about_syntax_error(&config.group, &config.data_id, &config.content, &attributes);
        }
    }

    async fn apply(
        self,
        context: &mut Context,
        namespace: &str,
        options: PlanOptions<'_>,
    ) -> Result<ReleaseResult, Failure> {
        match self
            .publish_in_batches(context, namespace, options.message, options.release_options)
            .await?
        {
            Some(released) => return Ok(released),
            None if options.release_options.needs_login() => return Err(unsupported_release_mode_error()),
            None => {}
        }

        let write_count = self.write_count();
        let failures = self.apply_one_by_one(context, namespace, options.message).await;
        if failures.is_empty() {
            return Ok(ReleaseResult::default());
        }
        Err(Failure::Failed(format!(
            "failed to write {} of {}; it is safe to run the command again:\n{}",
            failures.len(),
            format_count(write_count, "config"),
            failures.join("\n")
        )))
    }
}

/// Fails with the reasons if the server would reject any change.
fn ensure_none_rejected(rejected: &[String]) -> Result<(), Failure> {
    if !rejected.is_empty() {
        return Err(Failure::Failed(format!(
            "nothing was changed:\n{}",
            rejected.join("\n")
        )));
    }
    Ok(())
}
