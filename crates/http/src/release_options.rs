//! Parses release options (such as dry run or proposal) from the parameters of a request. The parameters have the same
//! names as the fields of `/v3/console/rnacos/releases`.

use super::extension_routes::parameters;
use super::routes::Call;
use domain::api::links::LinkOptions;
use domain::api::secrets::SecretOptions;
use domain::api::sync::ImportOptionParams;
use engine::error::{Error, Result};
use rnacos_service::Caller;
use rnacos_service::base::release_options::{MultiPartRelease, ProposalOptions};

parameters! {
    /// The release options of a request.
    pub(super) struct ReleaseParams {
        /// Alternative to `dryRun` in the request body.
        Optional dry_run "dryRun": bool,
        /// Alternative to `propose` in the request body.
        Optional propose "propose": bool,
        /// Alternative to `atMs` in the request body.
        Optional at_ms "atMs": Option<i64>,
        /// Alternative to `reason` in the request body.
        Optional reason "reason": String,
        /// Alternative to `emergencyReason` in the request body.
        Optional emergency_reason "emergencyReason": String,
        /// Alternative to `partOf` in the request body.
        Optional part_of "partOf": Option<u64>,
        /// Alternative to `force` in the request body.
        Optional force "force": bool,
    }
}

impl Call<'_> {
    /// Returns the caller for a route that can only publish immediately. Other release options are rejected, because
    /// ignoring them would publish a change that was meant as a dry run.
    pub(super) fn caller_for_immediate_publish(&self) -> Result<Caller> {
        let is_set = |name| {
            self.params
                .get(name)
                .is_some_and(|value| !["", "false"].contains(&value))
        };
        if ["dryRun", "propose", "atMs"].into_iter().any(is_set) {
            return Err(Error::Invalid(
                "this endpoint publishes immediately: use /v3/console/rnacos/releases for dry runs, proposals and \
                 scheduled releases"
                    .to_owned(),
            ));
        }
        let mut caller = self.caller();
        caller.release_options.is_forced = is_set("force");
        Ok(caller)
    }

    /// Whether the response includes the release ID, which Nacos responses do not have.
    pub(super) fn includes_release_id(&self) -> Result<bool> {
        Ok(self.params.flag("withRelease")?.unwrap_or(false))
    }

    /// The caller, with the release options of a request to a route of Nacos, such as an import, a clone or a change
    /// in the AI registry.
    pub(super) fn caller_with_release_options(&self) -> Result<Caller> {
        let params = &self.params;
        let options = ReleaseParams {
            at_ms: params.number("atMs", "long")?,
            propose: params.flag("propose")?.unwrap_or(false),
            reason: params.get("reason").unwrap_or_default().to_owned(),
            emergency_reason: params.get("emergencyReason").unwrap_or_default().to_owned(),
            dry_run: params.flag("dryRun")?.unwrap_or(false),
            force: params.flag("force")?.unwrap_or(false),
            part_of: params.number("partOf", "long")?,
        };
        Ok(with_release_options(self.caller(), options))
    }
}

/// Returns the caller with the release options of its request.
pub(super) fn with_release_options(mut caller: Caller, params: impl Into<ReleaseParams>) -> Caller {
    let params = params.into();
    let is_proposed = params.propose || params.at_ms.is_some();

    let options = &mut caller.release_options;
    options.reason = params.reason;
    options.emergency = params.emergency_reason;
    options.is_dry_run = params.dry_run;
    options.is_forced = params.force;
    options.multi_part = Some(MultiPartRelease::from_id(params.part_of));
    options.proposal = is_proposed.then_some(ProposalOptions {
        at_ms: params.at_ms,
        replaces: None,
    });
    caller
}

/// Converts the groups that have the same parameters as [`ReleaseParams`], but other descriptions.
macro_rules! release_params_from {
    ($($group:ty),*) => {$(
        impl From<&$group> for ReleaseParams {
            fn from(group: &$group) -> ReleaseParams {
                ReleaseParams {
                    dry_run: group.dry_run,
                    propose: group.propose,
                    at_ms: group.at_ms,
                    reason: group.reason.clone(),
                    emergency_reason: group.emergency_reason.clone(),
                    part_of: group.part_of,
                    force: group.force,
                }
            }
        }
    )*};
}
release_params_from!(ImportOptionParams, LinkOptions, SecretOptions);
