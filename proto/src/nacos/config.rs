//! gRPC messages of the config service.

use super::message::{object, requests, responses};
use super::{BTreeMap, Text, TextMap};

requests! { "config";
    /// Unary request that reads one config.
    ConfigQueryRequest {
        /// Data ID of the config.
        data_id: Text<'a> = "dataId",
        /// Group. SDKs send `DEFAULT_GROUP` if the application specifies none.
        group: Text<'a> = "group",
        /// Namespace. Empty, absent and `public` denote the default namespace.
        tenant: Text<'a> = "tenant",
        /// Tag of the requested gray version. If it does not exist, the response is "not found".
        tag: Option<Text<'a>> = "tag",
        /// True if the query was triggered by a push. Only used for statistics.
        notify: bool = "notify",
        /// MD5 of the client's cached content (since Nacos 3.3). If it is current, the content is not sent again.
        local_md5: Option<Text<'a>> = "localMd5",
    }

    /// Unary request that publishes one config.
    ConfigPublishRequest {
        /// Data ID of the config.
        data_id: Text<'a> = "dataId",
        /// Group of the config.
        group: Text<'a> = "group",
        /// Namespace ID of the config.
        tenant: Text<'a> = "tenant",
        /// Content of the config. The handler rejects empty content.
        content: Text<'a> = "content",
        /// If set, the config is stored only if the MD5 of its current content equals this.
        cas_md5: Option<Text<'a>> = "casMd5",
        /// Additional properties: `type`, `betaIps`, `tag`, `appName`, `src_user`, `config_tags`, `desc`,
        /// `encryptedDataKey` and others.
        addition_map: TextMap<'a> = "additionMap",
    }

    /// Unary request that deletes one config. It also succeeds if the config does not exist.
    ConfigRemoveRequest {
        /// Data ID of the config.
        data_id: Text<'a> = "dataId",
        /// Group of the config.
        group: Text<'a> = "group",
        /// Namespace ID of the config.
        tenant: Text<'a> = "tenant",
        /// If set, only the gray version with this tag is removed.
        tag: Option<Text<'a>> = "tag",
    }

    /// Unary request that starts or stops listening to configs. Clients also send it regularly to compare all MD5s.
    ConfigBatchListenRequest {
        /// True to start listening, false to stop.
        listen: bool = "listen" or true,
        /// The configs, each with the MD5 of the client's cached content.
        config_listen_contexts: Vec<ListenContext<'a>> = "configListenContexts",
    }

    /// Server to client: this config has changed. The client then reads it again.
    ConfigChangeNotifyRequest {
        /// Data ID of the config.
        data_id: Text<'a> = "dataId",
        /// Group of the config.
        group: Text<'a> = "group",
        /// Namespace ID, spelled exactly as in the client's listen request.
        tenant: Text<'a> = "tenant",
    }

    /// Unary request that watches all configs that match a pattern (since Nacos 3.0).
    ConfigFuzzyWatchRequest {
        /// Watched pattern: `namespace>>groupPattern>>dataIdPattern`.
        group_key_pattern: Text<'a> = "groupKeyPattern",
        /// Keys of matching configs that the client already knows: `dataId+group+namespace`.
        received_group_keys: Vec<Text<'a>> = "receivedGroupKeys",
        /// `WATCH` or `CANCEL_WATCH`.
        watch_type: Text<'a> = "watchType",
        /// True for the first request after the client has connected.
        initializing: bool = "initializing",
    }

    /// Server to client: configs that the client is missing, or that no longer match. They are sent in batches.
    ConfigFuzzyWatchSyncRequest {
        /// Watched pattern.
        group_key_pattern: Text<'a> = "groupKeyPattern",
        /// The configs in this batch, at most 20.
        contexts: Vec<FuzzyWatchContext<'a>> = "contexts",
        /// `FUZZY_WATCH_INIT_NOTIFY` or `FUZZY_WATCH_DIFF_SYNC_NOTIFY`. After all batches are acknowledged, a message
        /// without keys and with `FINISH_FUZZY_WATCH_INIT_NOTIFY` follows.
        sync_type: Text<'a> = "syncType",
        /// Number of batches.
        total_batch: i32 = "totalBatch",
        /// Number of this batch, starting at 1.
        current_batch: i32 = "currentBatch",
    }

    /// Server to client: a config that matches a pattern was created or deleted. Changes of its content are not
    /// reported.
    ConfigFuzzyWatchChangeNotifyRequest {
        /// Key of the config: `dataId+group+namespace`.
        group_key: Text<'a> = "groupKey",
        /// `ADD_CONFIG` or `DELETE_CONFIG`.
        change_type: Text<'a> = "changeType",
    }

    /// Server to client: requests the client's cached state of some configs.
    ClientConfigMetricRequest {
        /// Keys of the cached configs that the client must report.
        metrics_keys: Vec<MetricsKey<'a>> = "metricsKeys",
    }
}

responses! {
    /// Response to [`ConfigQueryRequest`]. If the config does not exist, the response has this type and error code 300.
    /// Clients would treat an `ErrorResponse` as a failure instead of "no content".
    ConfigQueryResponse {
        /// Content of the config. Must be present on success.
        content: Option<Text<'a>> = "content",
        /// MD5 of the content. Must be present on success; otherwise the Rust SDK panics.
        md5: Option<Text<'a>> = "md5",
        /// Format such as `json` or `text`, not a MIME type. Must be present on success.
        content_type: Option<Text<'a>> = "contentType",
        /// Data key of an encrypted config. For other configs it may be present or absent.
        encrypted_data_key: Option<Text<'a>> = "encryptedDataKey",
        /// Time of the last change, as Unix time in milliseconds; 0 if the config was not found.
        last_modified: i64 = "lastModified",
        /// True if the beta version of the config is served. The JSON field is `beta`, not `isBeta`.
        beta: bool = "beta",
        /// Tag of the served gray version; present only for a tag-based gray release. It is omitted otherwise, because
        /// the Go and Python SDKs cannot parse a string in this field.
        tag: Option<Text<'a>> = "tag",
    }

    /// Response to [`ConfigPublishRequest`].
    ConfigPublishResponse {}

    /// Response to [`ConfigRemoveRequest`].
    ConfigRemoveResponse {}

    /// Response to [`ConfigBatchListenRequest`].
    ConfigChangeBatchListenResponse {
        /// The configs whose MD5 differs from that of the client.
        changed_configs: Vec<ConfigKey<'a>> = "changedConfigs",
    }

    /// Acknowledges [`ConfigChangeNotifyRequest`].
    ConfigChangeNotifyResponse {}

    /// Response to [`ConfigFuzzyWatchRequest`].
    ConfigFuzzyWatchResponse {}

    /// Acknowledges [`ConfigFuzzyWatchSyncRequest`].
    ConfigFuzzyWatchSyncResponse {}

    /// Acknowledges [`ConfigFuzzyWatchChangeNotifyRequest`].
    ConfigFuzzyWatchChangeNotifyResponse {}

    /// Response to [`ClientConfigMetricRequest`].
    ClientConfigMetricResponse {
        /// Cached values by config key, as the client reports them.
        metrics: BTreeMap<Text<'a>, serde_json::Value> = "metrics",
    }
}

object! {
    /// A config in a listen request.
    ListenContext {
        /// Data ID of the config.
        data_id: Text<'a> = "dataId",
        /// Group of the config.
        group: Text<'a> = "group",
        /// Namespace. The response must echo it exactly.
        tenant: Text<'a> = "tenant",
        /// MD5 of the content that the client has; empty if it has none.
        md5: Text<'a> = "md5",
    }
}

object! {
    /// Key of a changed config. All three fields must be present, since the Rust SDK requires the namespace.
    ConfigKey {
        /// Group of the config.
        group: Text<'a> = "group",
        /// Data ID of the config.
        data_id: Text<'a> = "dataId",
        /// Namespace, spelled exactly as in the request.
        tenant: Text<'a> = "tenant",
    }
}

object! {
    /// A config that a client with a fuzzy watch must add or delete.
    FuzzyWatchContext {
        /// Key of the config: `dataId+group+namespace`.
        group_key: Text<'a> = "groupKey",
        /// `ADD_CONFIG` or `DELETE_CONFIG`.
        changed_type: Text<'a> = "changedType",
    }
}

object! {
    /// A cached config value that the server requests from a client.
    MetricsKey {
        /// The client cache to query: `cacheData` or `snapshotData`.
        kind: Text<'a> = "type",
        /// Key of the config: `dataId+group+tenant`.
        key: Text<'a> = "key",
    }
}
