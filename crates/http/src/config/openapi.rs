//! Descriptions of the API operations for config releases, proposals, approval rules and syntax checks. See
//! [`crate::openapi`].

use super::proposals::SaveProposalJson;
use super::releases::{ReleaseJson, ReleaseOutcomeJson};
use super::secrets::SecretJson;
use crate::openapi::{
    CONFIG_KEY_PARAMETERS, JsonEncoded, NAMESPACE_PARAMETERS, Operation, Parameter, operations, parameters,
    v3_json,
};
use domain::api::configs::HistoryTrimJson;
use domain::api::promotion::{PromotionPlan, PromotionRequest};
use domain::api::proposals::SavedProposalJson;
use domain::config::push::{AdoptionRequest, ConflictRequest, PushConflict, RevisionList};
use domain::config::rollback::RollbackPlan;
use domain::proposal::{self, review::ProposedContent};
use domain::secret::listing::SecretList;
use domain::syntax;
use rnacos_service::config::secrets::SecretRelease;
use rnacos_service::proposals::{ApprovalRulesView, ListedProposal};

#[rustfmt::skip]
const RELEASE_OPTIONS: &[Parameter] = parameters! {
    Optional "dryRun": bool, "Alternative to `dryRun` in the request body.";
    Optional "propose": bool, "Alternative to `propose` in the request body.";
    Optional "atMs": i64, "Alternative to `atMs` in the request body.";
    Optional "reason": String, "Alternative to `reason` in the request body.";
    Optional "emergencyReason": String, "Alternative to `emergencyReason` in the request body.";
    Optional "partOf": u64, "Alternative to `partOf` in the request body.";
    Optional "force": bool, "Alternative to `force` in the request body.";
};

#[rustfmt::skip]
const ROLLBACK_PARAMETERS: &[Parameter] = parameters! {
    Optional "changedAtMs": i64,
        "Selects the change with this time in the audit log or the history. The default is the latest change.";
};

#[rustfmt::skip]
const SECRET_OPTIONS: &[Parameter] = parameters! {
    Optional "dryRun": bool, "Only validates the request.";
    Optional "propose": bool, "Opens a proposal for the configs that use the secret. Rejected for a deletion.";
    Optional "atMs": i64, "Publish time of that proposal, as Unix time in milliseconds. Rejected for a deletion.";
    Optional "reason": String, "The change message for the config history.";
    Optional "emergencyReason": String, "The reason for bypassing approval rules.";
    Optional "partOf": u64, "The ID of an earlier release to which the changes are added.";
    Optional "force": bool, "Skips the check that the listeners of the converted config may read the secret.";
};

#[rustfmt::skip]
const SECRET_NAME: &[Parameter] = parameters! {
    Required "name": String, "The name of the secret.";
};

#[rustfmt::skip]
pub(crate) static OPERATIONS: &[Operation] = operations! {
    /// Publishes, proposes, schedules or reverts config changes.
    Post "/v3/console/rnacos/releases" createRelease (ReleaseJson) [RELEASE_OPTIONS] => v3_json::<ReleaseOutcomeJson>();

    /// Like `createRelease`, in the admin API.
    Post "/v3/admin/rnacos/releases" createAdminRelease (ReleaseJson) [RELEASE_OPTIONS] => v3_json::<ReleaseOutcomeJson>();

    /// Lists the change that made each config of a namespace, and the deletions that a push may not revert.
    Get "/v3/admin/rnacos/pushes/revisions" listConfigRevisions {
        Optional "namespaceId": String, "The namespace. The default is `public`.";
    } => v3_json::<RevisionList>();

    /// Returns the conflict of each change of a push, or null if it has none.
    Post "/v3/admin/rnacos/pushes/conflicts" findPushConflicts (ConflictRequest) => v3_json::<Vec<Option<PushConflict>>>();

    /// Records that a directory matches these revisions, so that later pushes may replace them.
    Post "/v3/admin/rnacos/pushes/adoptions" adoptConfigRevisions (AdoptionRequest) => v3_json::<bool>();

    /// Returns the version that a rollback of a config restores, or the reason why there is none.
    Get "/v3/console/rnacos/releases/rollback" planRollback [CONFIG_KEY_PARAMETERS, ROLLBACK_PARAMETERS] => v3_json::<RollbackPlan>();

    /// Like `planRollback`, in the admin API.
    Get "/v3/admin/rnacos/releases/rollback" planAdminRollback [CONFIG_KEY_PARAMETERS, ROLLBACK_PARAMETERS] => v3_json::<RollbackPlan>();

    /// Deletes the old history of all configs. This also works while disk space is low.
    Delete "/v3/console/rnacos/configs/history" trimConfigHistory {
        Required "beforeMs": i64, "Entries from before this Unix time in milliseconds are deleted.";
        Optional "dryRun": bool, "Only counts the entries.";
    } => v3_json::<HistoryTrimJson>();

    /// Plans the promotion or cloning of configs, and writes nothing. `createRelease` publishes the planned changes.
    Post "/v3/console/rnacos/configs/promotion" planPromotion (PromotionRequest) => v3_json::<PromotionPlan>();

    /// Like `planPromotion`, in the admin API.
    Post "/v3/admin/rnacos/configs/promotion" planAdminPromotion (PromotionRequest) => v3_json::<PromotionPlan>();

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
        Optional "emergencyReason": String, "For `publish`: the reason for bypassing the missing approvals.";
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
            "A JSON array of Data ID patterns that override the syntax check mode. If omitted, the stored ones are kept.";
    } => v3_json::<bool>();

    /// Lists the secrets of a namespace, without their values.
    Get "/v3/console/rnacos/secrets" listSecrets [NAMESPACE_PARAMETERS] => v3_json::<SecretList>();

    /// Like `listSecrets`, in the admin API.
    Get "/v3/admin/rnacos/secrets" listAdminSecrets [NAMESPACE_PARAMETERS] => v3_json::<SecretList>();

    /// Stores a new version of a secret, and releases it to all configs that use the secret.
    Post "/v3/console/rnacos/secrets" setSecret (SecretJson) [SECRET_OPTIONS] => v3_json::<SecretRelease>();

    /// Like `setSecret`, in the admin API.
    Post "/v3/admin/rnacos/secrets" setAdminSecret (SecretJson) [SECRET_OPTIONS] => v3_json::<SecretRelease>();

    /// Deletes a secret that no config or open proposal uses.
    Delete "/v3/console/rnacos/secrets" deleteSecret [NAMESPACE_PARAMETERS, SECRET_NAME, SECRET_OPTIONS] => v3_json::<bool>();

    /// Like `deleteSecret`, in the admin API.
    Delete "/v3/admin/rnacos/secrets" deleteAdminSecret [NAMESPACE_PARAMETERS, SECRET_NAME, SECRET_OPTIONS] => v3_json::<bool>();

    /// Returns the encrypted versions of a secret in base64, for a read-only replica.
    Get "/v3/admin/rnacos/secrets/ciphertext" getSecretCiphertext [NAMESPACE_PARAMETERS, SECRET_NAME] => v3_json::<String>();

    /// Returns the content of a config with the values of its secrets, and records that in the audit log.
    Post "/v3/admin/rnacos/secrets/export" exportResolvedConfig {
        Optional "namespaceId": String, "The namespace. The default is `public`.";
        Required "groupName": String, "The group of the config.";
        Required "dataId": String, "The Data ID of the config.";
        Optional "grayName": String, "The gray version. The default is the stable version.";
    } => v3_json::<String>();
};
