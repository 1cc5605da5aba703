//! Secrets.

use super::parameters::client_parameters;

client_parameters! {
    /// Selects the secrets of a namespace.
    pub struct SecretListParams {
        /// The namespace. The default is `public`.
        Optional namespace_id "namespaceId": String,
    }

    /// Selects a secret.
    pub struct SecretParams {
        /// The namespace. The default is `public`.
        Optional namespace_id "namespaceId": String,
        /// The name of the secret.
        Required name "name": String,
    }

    /// The release options of a change to a secret.
    pub struct SecretOptions {
        /// Only validates the request.
        Optional dry_run "dryRun": bool,
        /// Opens a proposal for the configs that use the secret. Rejected for a deletion.
        Optional propose "propose": bool,
        /// Publish time of that proposal, as Unix time in milliseconds. Rejected for a deletion.
        Optional at_ms "atMs": Option<i64>,
        /// The change message for the config history.
        Optional reason "reason": String,
        /// The reason for bypassing approval rules.
        Optional emergency_reason "emergencyReason": String,
        /// The ID of an earlier release to which the changes are added.
        Optional part_of "partOf": Option<u64>,
        /// Skips the check that the listeners of the converted config may read the secret.
        Optional force "force": bool,
    }

    /// The deletion of a secret.
    pub struct DeleteSecretParams {
        ..secret: SecretParams,
        ..options: SecretOptions,
    }

    /// Selects a version of a config. The handler uses the key that the permission check has parsed.
    pub struct ResolvedConfigParams {
        /// The namespace. The default is `public`.
        Optional namespace_id "namespaceId": String,
        /// The group of the config.
        Required group_name "groupName": Option<String>,
        /// The Data ID of the config.
        Required data_id "dataId": Option<String>,
        /// The gray version. The default is the stable version.
        Optional gray_name "grayName": String,
    }
}
