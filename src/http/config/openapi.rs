//! Descriptions of the API operations for config releases, proposals, approval rules and syntax checks. See
//! [`crate::http::openapi`].

use super::proposals::{SaveProposalJson, SavedProposalJson};
use super::releases::{ReleaseJson, ReleaseOutcomeJson};
use crate::http::openapi::{
    JsonEncoded, NAMESPACE_PARAMETERS, Operation, Parameter, operations, parameters, v3_json,
};
use crate::service::proposals::{ApprovalRulesView, ListedProposal};
use domain::proposal::{self, review::ProposedContent};
use domain::syntax;

#[rustfmt::skip]
const RELEASE_OPTIONS: &[Parameter] = parameters! {
    Optional "dryRun": bool, "Alternative to `dryRun` in the request body.";
    Optional "propose": bool, "Alternative to `propose` in the request body.";
    Optional "atMs": i64, "Alternative to `atMs` in the request body.";
    Optional "reason": String, "Alternative to `reason` in the request body.";
    Optional "emergencyReason": String, "Alternative to `emergencyReason` in the request body.";
    Optional "partOf": u64, "Alternative to `partOf` in the request body.";
};

#[rustfmt::skip]
pub(in crate::http) static OPERATIONS: &[Operation] = operations! {
    /// Publishes, proposes, schedules or reverts config changes.
    Post "/v3/console/rnacos/releases" createRelease (ReleaseJson) [RELEASE_OPTIONS] => v3_json::<ReleaseOutcomeJson>();

    /// Like `createRelease`, in the admin API.
    Post "/v3/admin/rnacos/releases" createAdminRelease (ReleaseJson) [RELEASE_OPTIONS] => v3_json::<ReleaseOutcomeJson>();

    /// Lists the change proposals that the user may read.
    Get "/v3/console/rnacos/proposals" listProposals {
        Optional "id": u64, "Returns only the change proposal with this ID.";
    } => v3_json::<Vec<ListedProposal>>();

    /// Opens a proposal, or replaces the contents of an open one.
    Post "/v3/console/rnacos/proposals" saveProposal (SaveProposalJson) {
        Optional "dryRun": bool, "Alternative to `dryRun` in the request body.";
    } => v3_json::<SavedProposalJson>();

    /// Reviews, schedules, publishes or withdraws a proposal.
    Put "/v3/console/rnacos/proposals" updateProposal {
        Required "id": u64, "The ID of the change proposal.";
        Required "action": String, "`approve`, `reject`, `withdraw`, `comment`, `schedule` or `publish`.";
        Optional "revision": u64,
            "The proposal revision that was reviewed. Required for `approve`, `schedule` and `publish`.";
        Optional "text": String, "The comment text for the actions `reject` and `comment`.";
        Optional "atMs": i64,
            "Publish time for `schedule`, as Unix time in milliseconds. Omit it to cancel the schedule.";
    } => v3_json::<bool>();

    /// Returns the contents of a proposal, together with the published contents.
    Get "/v3/console/rnacos/proposals/texts" getProposalContents {
        Required "id": u64, "The ID of the change proposal.";
    } => v3_json::<Vec<ProposedContent>>();

    /// Returns the approval rules of a namespace. Administrators also get a preview of their effects.
    Get "/v3/console/rnacos/approvals" getApprovalRules [NAMESPACE_PARAMETERS] {
        Optional "rules": JsonEncoded<Vec<proposal::Rule>>,
            "Approval rules to preview instead of the current ones.";
    } => v3_json::<ApprovalRulesView>();

    /// Sets the approval rules of a namespace. Relaxing them requires an approved proposal.
    Put "/v3/console/rnacos/approvals" setApprovalRules [NAMESPACE_PARAMETERS] {
        Required "rules": JsonEncoded<Vec<proposal::Rule>>, "A JSON array of approval rules.";
    } => v3_json::<bool>();

    /// Returns the syntax check rules of a namespace.
    Get "/v3/console/rnacos/syntax" getSyntaxRules [NAMESPACE_PARAMETERS] => v3_json::<syntax::Rules>();

    /// Sets the syntax check rules of a namespace.
    Put "/v3/console/rnacos/syntax" setSyntaxRules [NAMESPACE_PARAMETERS] {
        Required "mode": syntax::Mode, "What to do when a config with a syntax error is published.";
        Optional "patterns": JsonEncoded<Vec<syntax::Rule>>,
            "A JSON array of Data ID patterns that override the syntax check mode.";
    } => v3_json::<bool>();
};
