//! Accepted differences between the responses of this server and those of Nacos.

/// Cases that differ even in the lenient comparison, with a description of this server's behaviour.
pub(crate) const KNOWN_DIFFERENCES: &[(&str, &str)] = &[
    (
        "v3c-core-nodes",
        "the recorded address is that of the main port; here both are one port",
    ),
    (
        "v3-core-raft-unknown",
        "an unknown command is refused; Nacos reports success",
    ),
    (
        "v3c-users-login-wrong",
        "while no login is required, every login succeeds; a wrong one returns a token without permissions",
    ),
    (
        "v1-users-login-blank",
        "while no login is required, every login succeeds; a wrong one returns a token without permissions",
    ),
    (
        "v1-listener-unknown-config-with-md5",
        "a missing config is reported only if this cluster has deleted it",
    ),
    ("v1-csops-derby-import-no-file", "there is no SQL database"),
    ("v1-users-create-nacos", "the user name `nacos` is not special"),
    (
        "v1-users-list-no-search",
        "a list without `search` matches whole names",
    ),
    (
        "v1-transfer-import-v1-get",
        "a config always has a type; for old files the server derives it from the name",
    ),
];

/// Fields that Nacos 3.2 and 3.3 added to API v3 responses, with the version. The recordings do not have them.
pub(crate) const FIELDS_OF_NEWER_NACOS: &[(&str, &str)] = &[
    ("configTags", "in lists of configs since Nacos 3.2"),
    ("desc", "in lists of configs since Nacos 3.2"),
    (
        "schema",
        "of configs, their variants and their history since Nacos 3.3",
    ),
];

/// Allowed fields of successful responses that the recorded response does not have, by path prefix. Any other such
/// field fails the test, because some clients throw on unknown fields.
pub(crate) const ALLOWED_EXTRA_FIELDS: &[(&str, &[&str])] = &[
    (
        "/prometheus",
        &["__meta_serviceName", "__meta_groupName", "__meta_namespaceId"],
    ),
    ("/v1/cs/configs", &["notCopied"]),
    ("/v1/ns/instance/list", &["allIps", "instanceIdGenerator"]),
    (
        "/v2/ns/instance/list",
        &["allIps", "instanceId", "instanceIdGenerator"],
    ),
    ("/v2/ns/catalog/instances", &["instanceId"]),
    ("/v3/admin/cs/config/clone", &["notCopied"]),
    ("/v3/admin/cs/history", &["attributes", "release"]),
    ("/v3/admin/cs/metrics/cluster", &["complete"]),
    ("/v3/console/cs/config/clone", &["notCopied"]),
    ("/v3/console/cs/history", &["attributes", "release"]),
];

/// Recorded Nacos 3.0.3 responses whose behavior changed in Nacos 3.2 or 3.3, with a description of the new behavior,
/// which `newest.json` tests. These cases are not scored, and must differ from the recording.
pub(crate) const SUPERSEDED_RECORDINGS: &[(&str, &[&str])] = &[
    (
        "names that are not allowed are refused with `{code,message,data}` and not with text",
        &[
            "v3-config-get-illegal-dataId",
            "v3-config-get-illegal-group",
            "v3-config-get-illegal-ns",
            "v3-config-get-dataId-257",
            "v3-config-get-group-129",
            "v3-config-publish-illegal-dataId",
            "v3-client-instance-register-bad-port",
            "v3-instance-register-port-70000",
            "v3c-config-get-illegal-group",
            "v3c-config-get-illegal-ns",
            "v3c-config-get-dataId-257",
            "v3c-config-publish-illegal-dataId",
            "v3c-namespace-create-illegal-name",
        ],
    ),
    (
        "requests without permission are refused with `{code,message,data}`",
        &[
            "v3a-admin-publish-no-token",
            "v3a-admin-get-bad-token",
            "v3a-client-get-no-token",
            "v3a-client-register-no-token",
            "v3a-ns-list-no-token",
            "v3a-nodes-no-token",
            "v3a-user-get-denied",
            "v3a-user-client-get-denied",
            "v3a-user-users-denied",
        ],
    ),
    (
        "`/v3/client/ns/instance/list` without `clusterName` lists all clusters, not only `DEFAULT`",
        &[
            "v3-client-instance-list",
            "v3-client-instance-list-healthy",
            "v3-client-instance-deregistered",
        ],
    ),
    (
        "a publish without `desc` keeps the description",
        &[
            "v3-config-get-updated",
            "v3-config-get-ns-public",
            "v3c-config-get-updated",
            "v3c-config-get-ns-public",
        ],
    ),
    (
        "the manifest of an export has `configTags` also for a config without tags",
        &[
            "v1-transfer-exportV2-ids",
            "v1-transfer-exportV2-group",
            "v3-config-export-ids",
            "v3c-config-export-ids",
        ],
    ),
    (
        "`data` has the reports of the clients, and `complete`",
        &["v3-csops-metrics-cluster"],
    ),
];
