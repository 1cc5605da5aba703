//! Reports the outcome of a release to the user.

use crate::output::{result_json, warn};
use crate::{Context, Failure, Output};
use client::{ReleaseOptions, ReleaseResult};
use domain::model::format_date_time;
use engine::terminal::print_error;

/// Message suffix for a release that becomes a proposal: the proposal ID, if any, and its scheduled time.
pub(crate) fn proposal_message_suffix(released: &ReleaseResult, route: &ReleaseOptions) -> String {
    let more: String = released
        .more_proposals
        .iter()
        .map(|id| format!(", {id}"))
        .collect();
    let number = released.proposal.map(|id| format!(" as proposal {id}{more}"));
    let when = route
        .at_ms
        .map(|at_ms| format!("; scheduled for {} UTC", format_date_time(at_ms)));
    number.unwrap_or_default() + &when.unwrap_or_default()
}

/// The output of a command that created a release. Warnings go to standard error.
pub(crate) fn release_output(context: &Context, sentence: String, released: &ReleaseResult) -> Output {
    released.warnings.iter().for_each(warn);
    if !context.json {
        return Output::success(false, sentence);
    }
    let mut done = result_json(&sentence);
    if released.is_dry_run {
        done["dryRun"] = true.into();
    }
    for (name, id) in [("release", released.release), ("proposal", released.proposal)] {
        if let Some(id) = id {
            done[name] = id.into();
        }
    }
    if !released.more_proposals.is_empty() {
        done["moreProposals"] = released.more_proposals.clone().into();
    }
    Output::result(done)
}

/// Like [`release_output`], for a release of many items. `shown` has one line for each item, followed by the counts.
pub(crate) fn release_summary(
    context: &Context,
    mut shown: String,
    released: &ReleaseResult,
    route: &ReleaseOptions,
) -> Output {
    // A command that has nothing to write ends after its own dry run, which the user did not ask for.
    let released = &ReleaseResult {
        is_dry_run: route.is_dry_run,
        ..released.clone()
    };
    if released.proposal.is_some() || (released.is_dry_run && route.becomes_proposal()) {
        let verb = if released.is_dry_run {
            "would propose the changes"
        } else {
            "proposed the changes"
        };
        shown.push_str(&format!("\n{verb}{}", proposal_message_suffix(released, route)));
    }
    if let Some(id) = released.release.filter(|_| context.offers_undo && !context.json) {
        print_error(format!("to revert, run `rnacos config undo --release {id}`"));
    }
    Output {
        release: released.release,
        ..release_output(context, shown, released)
    }
}

/// The result of a dry run on a server that does not support dry runs.
pub(crate) fn local_dry_run_result(route: &ReleaseOptions) -> Result<ReleaseResult, Failure> {
    if route.needs_login() {
        return Err(unsupported_release_mode_error());
    }
    Ok(ReleaseResult {
        is_dry_run: true,
        warnings: vec![
            "the server does not support dry runs, so its approval rules and syntax check were not evaluated"
                .to_owned(),
        ],
        ..ReleaseResult::default()
    })
}

/// The error for a release mode (such as proposal or scheduled) that the server does not support.
pub(crate) fn unsupported_release_mode_error() -> Failure {
    Failure::Failed("nothing was changed: this operation requires an rnacos server".to_owned())
}
