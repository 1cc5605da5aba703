//! Parses release options (such as dry run or proposal) from the parameters of a request whose body has a
//! Nacos format: imports, clones and the AI registry. The parameters have the same names as the fields of
//! `/v3/console/rnacos/releases`.

use super::routes::Call;
use engine::error::{Error, Result};
use rnacos_service::Caller;
use rnacos_service::base::release_options::{MultiPartRelease, ProposalOptions};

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

    /// The caller, with the requested release options: `dryRun`, `propose`, `atMs`, `emergencyReason`, `reason`,
    /// `force` and `partOf`.
    pub(super) fn caller_with_release_options(&self) -> Result<Caller> {
        let params = &self.params;
        let mut caller = self.caller();
        let at_ms = params.number("atMs", "long")?;
        let is_proposed = params.flag("propose")?.unwrap_or(false) || at_ms.is_some();
        let routing = &mut caller.release_options;
        params
            .get("reason")
            .unwrap_or_default()
            .clone_into(&mut routing.reason);
        routing.is_dry_run = params.flag("dryRun")?.unwrap_or(false);
        routing.is_forced = params.flag("force")?.unwrap_or(false);
        routing.multi_part = Some(MultiPartRelease::from_id(params.number("partOf", "long")?));
        routing.proposal = is_proposed.then_some(ProposalOptions {
            at_ms,
            replaces: None,
        });
        Ok(caller)
    }
}
