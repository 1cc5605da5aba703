//! Descriptions of the operations for logins, users, API tokens and the audit log. See [`crate::openapi`].

use super::AccessTokenJson;
use super::extensions::{AuthRequirementJson, AuthSwitchJson};
use crate::openapi::{Operation, Parameter, Response, json, json_lines, operations, parameters, v3_json};
use crate::pagination::PageJson;
use domain::api::access::{CallerJson, CreatedApiTokenJson};
use rnacos_service::access::api_tokens::ListedApiToken;
use rnacos_service::access::audit::{AuditLogRow, AuditPage};
use rnacos_service::access::cluster_wide::{ClusterLogins, ClusterUnauthorizedRequests};
use rnacos_service::access::effective_permissions::EffectivePermissions;
use rnacos_service::access::external_accounts::UnlinkedAccount;
use rnacos_service::access::user_list::ListedUser;
use rnacos_service::activity::{ActivityEntry, ActivityPage};

#[rustfmt::skip]
const AUDIT_FILTER: &[Parameter] = parameters! {
    Optional "user": String, "Filters audit log entries by user name.";
    Optional "action": String, "Returns only audit log entries whose action contains this text.";
    Optional "target": String, "Returns only audit log entries whose target contains this text.";
    Optional "fromMs": i64, "Start of the time range, as Unix time in milliseconds.";
    Optional "toMs": i64, "End of the time range, as Unix time in milliseconds.";
};

#[rustfmt::skip]
const ACTIVITY_FILTER: &[Parameter] = parameters! {
    Optional "part": String, "Returns only audit log entries that contain this text.";
    Optional "namespaceId": String, "Returns only audit log entries in this namespace.";
    Optional "kind": String, "Comma-separated values of `StoredKind`.";
    Optional "name": String, "Returns only audit log entries about the resource with this name.";
    Optional "release": u64, "Filters audit log entries by release ID.";
    Optional "emergency": bool, "Only emergency changes.";
};

#[rustfmt::skip]
const CURSOR_PARAMETERS: &[Parameter] = parameters! {
    Optional "below": u64, "Pagination cursor: the value of `next` in the previous page.";
    Optional "pageSize": u64, "Number of entries per page. The default is 100, and the maximum is 1000.";
};

#[rustfmt::skip]
pub(crate) static OPERATIONS: &[Operation] = operations! {
    /// Logs in, and returns an access token.
    Post "/v3/auth/user/login" login {
        Required "username": String, "The user.";
        Required "password": String, "The password.";
    } => json::<AccessTokenJson<'_>>();

    /// Completes an SSO login. Identity providers that were configured for r-nacos redirect the browser here.
    Get "/rnacos/p/login" completeSsoLogin {
        Optional "state": String, "The OIDC `state` value from the authorization request.";
        Optional "code": String, "The authorization code.";
        Optional "error": String, "The error code returned by the identity provider.";
        Optional "iss": String, "The issuer.";
    } => Response::Redirect;

    /// Searches the audit log, newest entries first.
    Get "/v3/console/rnacos/audit" searchAuditLog [AUDIT_FILTER, CURSOR_PARAMETERS] => v3_json::<AuditPage>();

    /// Exports all matching entries of the audit log.
    Get "/v3/console/rnacos/audit/export" exportAuditLog [AUDIT_FILTER] => json_lines::<AuditLogRow>();

    /// Searches the part of the audit log that the user may read.
    Get "/v3/console/rnacos/activity" searchActivity [AUDIT_FILTER, ACTIVITY_FILTER, CURSOR_PARAMETERS] => v3_json::<ActivityPage>();

    /// Exports all matching audit log entries that the user may read.
    Get "/v3/console/rnacos/activity/export" exportActivity [AUDIT_FILTER, ACTIVITY_FILTER] => json_lines::<ActivityEntry>();

    /// Lists users with their login source, roles and last login.
    Get "/v3/console/rnacos/access/users" listUsers {
        Required "pageNo": u32, "Page number, starting at 1.";
        Required "pageSize": u32, "Number of users per page.";
        Optional "username": String, "Returns only users whose name contains this text.";
    } => v3_json::<PageJson<Vec<ListedUser>>>();

    /// Assigns the role `ROLE_ADMIN` to a user.
    Post "/v3/console/rnacos/access/administrators" addAdministrator {
        Required "username": String, "The user.";
    } => v3_json::<bool>();

    /// Locks or unlocks a user.
    Put "/v3/console/rnacos/access/users/lock" lockUser {
        Required "username": String, "The user.";
        Required "locked": bool, "Set to `false` to unlock the user.";
    } => v3_json::<String>();

    /// Lists external accounts that cannot log in because another user has the same name.
    Get "/v3/console/rnacos/access/users/strangers" listUnlinkedAccounts => v3_json::<Vec<UnlinkedAccount>>();

    /// Links a user to an external account, which replaces the password.
    Put "/v3/console/rnacos/access/users/link" linkUser {
        Required "username": String, "The user.";
        Required "source": String, "The LDAP server or identity provider of the account, as returned by \
            `listUnlinkedAccounts`.";
        Required "id": String, "The ID of the account at the identity provider.";
        Optional "name": String, "The name of the account at the identity provider.";
    } => v3_json::<String>();

    /// Lists the requests that would be rejected if authentication were required.
    Get "/v3/console/rnacos/access/observed" listObservedRequests => v3_json::<ClusterUnauthorizedRequests>();

    /// Lists recent successful and failed logins.
    Get "/v3/console/rnacos/access/logins" listLogins => v3_json::<ClusterLogins>();

    /// Returns whether applications must authenticate.
    Get "/v3/console/rnacos/access/required" getAuthRequirement => v3_json::<AuthRequirementJson>();

    /// Sets whether applications must authenticate.
    Put "/v3/console/rnacos/access/required" setAuthRequirement {
        Required "required": bool, "Whether applications must authenticate.";
        Optional "force": bool, "Enables client authentication even if it would have rejected recent client requests.";
    } => v3_json::<AuthSwitchJson>();

    /// Lists API tokens.
    Get "/v3/console/rnacos/access/tokens" listApiTokens => v3_json::<Vec<ListedApiToken>>();

    /// Creates an API token.
    Post "/v3/console/rnacos/access/tokens" createApiToken {
        Required "name": String, "The name of the API token.";
        Required "role": String, "The role whose permissions the API token has.";
        Optional "days": u32, "Lifetime of the API token in days. The default is 90.";
    } => v3_json::<CreatedApiTokenJson>();

    /// Revokes an API token.
    Delete "/v3/console/rnacos/access/tokens" revokeApiToken {
        Required "name": String, "The name of the API token.";
    } => v3_json::<String>();

    /// Returns the permissions of a user. With `type`, also whether the user may read and write a resource.
    Get "/v3/console/rnacos/access/effective" getEffectivePermissions {
        Required "username": String, "The user.";
        Optional "type": String, "Type of the resource: `config`, `naming`, `ai` or `lock`.";
        Optional "namespaceId": String, "Namespace of the resource whose permissions are checked.";
        Optional "groupName": String, "Group of the resource whose permissions are checked.";
        Optional "name": String, "Name of the resource whose permissions are checked.";
    } => v3_json::<EffectivePermissions>();

    /// Returns the name, roles and permissions of the caller.
    Get "/v3/console/rnacos/access/whoami" getCaller {
        Optional "accessToken": String, "The token of the caller, unless it is sent in a header.";
    } => v3_json::<CallerJson>();
};
