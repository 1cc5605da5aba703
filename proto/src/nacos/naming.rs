//! Messages of the service registry.
//!
//! Every request names its service by `namespace` (blank: `public`), `groupName` (blank: `DEFAULT_GROUP`) and
//! `serviceName`. Some clients send `group@@service` as `serviceName`. The request handler has to apply these defaults
//! and split the name.

use super::message::{object, requests, responses};
use super::{Text, TextMap};

requests! { "naming";
    /// Unary request that registers or deregisters one ephemeral instance owned by this connection.
    InstanceRequest {
        /// Namespace of the service.
        namespace: Text<'a> = "namespace",
        /// Name of the service.
        service_name: Text<'a> = "serviceName",
        /// Group of the service.
        group_name: Text<'a> = "groupName",
        /// `registerInstance` or `deregisterInstance`.
        kind: Text<'a> = "type",
        /// The instance. Its field `ephemeral` is ignored.
        instance: Instance<'a> = "instance",
    }

    /// Unary request that registers or deregisters one persistent instance (since Nacos 2.4).
    PersistentInstanceRequest {
        /// Namespace of the service.
        namespace: Text<'a> = "namespace",
        /// Name of the service.
        service_name: Text<'a> = "serviceName",
        /// Group of the service.
        group_name: Text<'a> = "groupName",
        /// `registerInstance` or `deregisterInstance`.
        kind: Text<'a> = "type",
        /// The instance to register or deregister.
        instance: Instance<'a> = "instance",
    }

    /// Unary request that replaces all instances that this connection has registered for a service (since Nacos 2.1).
    BatchInstanceRequest {
        /// Namespace of the service.
        namespace: Text<'a> = "namespace",
        /// Name of the service.
        service_name: Text<'a> = "serviceName",
        /// Group of the service.
        group_name: Text<'a> = "groupName",
        /// Type of the operation: `batchRegisterInstance`.
        kind: Text<'a> = "type",
        /// The new instances, all ephemeral.
        instances: Vec<Instance<'a>> = "instances",
    }

    /// Unary request that queries the instances of a service.
    ServiceQueryRequest {
        /// Namespace of the service.
        namespace: Text<'a> = "namespace",
        /// Name of the service.
        service_name: Text<'a> = "serviceName",
        /// Group of the service.
        group_name: Text<'a> = "groupName",
        /// Cluster names separated by commas; blank for all clusters.
        cluster: Text<'a> = "cluster",
        /// True to get only healthy instances.
        healthy_only: bool = "healthyOnly",
        /// UDP port of Nacos 1 clients; ignored.
        udp_port: i32 = "udpPort",
    }

    /// Unary request that subscribes to or unsubscribes from a service.
    SubscribeServiceRequest {
        /// Namespace of the service.
        namespace: Text<'a> = "namespace",
        /// Name of the service.
        service_name: Text<'a> = "serviceName",
        /// Group of the service.
        group_name: Text<'a> = "groupName",
        /// True to subscribe, false to end the subscription.
        subscribe: bool = "subscribe",
        /// Cluster names separated by commas; blank for all. Pushes to this subscriber contain only these clusters.
        clusters: Text<'a> = "clusters",
    }

    /// Server to client: the current state of a service with all its instances.
    NotifySubscriberRequest {
        /// The service. Its list of instances may be empty.
        service_info: ServiceInfo<'a> = "serviceInfo",
    }

    /// Unary request that lists one page of service names.
    ServiceListRequest {
        /// Namespace of the service.
        namespace: Text<'a> = "namespace",
        /// Ignored in a service list request.
        service_name: Text<'a> = "serviceName",
        /// Group whose services are listed; matched exactly.
        group_name: Text<'a> = "groupName",
        /// Page number, starting at 1.
        page_no: i32 = "pageNo" or 1,
        /// Number of names per page.
        page_size: i32 = "pageSize" or 20,
        /// A selector in JSON. Nacos ignores it.
        selector: Text<'a> = "selector",
    }

    /// Unary request that watches all services that match a pattern (since Nacos 3.0).
    NamingFuzzyWatchRequest {
        /// Namespace of the client.
        namespace: Text<'a> = "namespace",
        /// Watched pattern: `namespace>>groupPattern>>servicePattern`.
        group_key_pattern: Text<'a> = "groupKeyPattern",
        /// Keys of matching services that the client already knows: `namespace@@group@@service`.
        received_group_keys: Vec<Text<'a>> = "receivedGroupKeys",
        /// `WATCH` or `CANCEL_WATCH`.
        watch_type: Text<'a> = "watchType",
        /// True for the first request after the client has connected.
        initializing: bool = "initializing",
    }

    /// Server to client: services that the client is missing, or that no longer match. They are sent in batches.
    NamingFuzzyWatchSyncRequest {
        /// Type of the fuzzy watch sync, with the same values as in `ConfigFuzzyWatchSyncRequest`.
        sync_type: Text<'a> = "syncType",
        /// Watched pattern.
        group_key_pattern: Text<'a> = "groupKeyPattern",
        /// The services of this batch.
        contexts: Vec<ServiceWatchContext<'a>> = "contexts",
        /// Number of batches.
        total_batch: i32 = "totalBatch",
        /// Number of this batch, starting at 1.
        current_batch: i32 = "currentBatch",
    }

    /// Server to client: a service that matches a pattern was created or deleted.
    NamingFuzzyWatchChangeNotifyRequest {
        /// Type of the notification: `FUZZY_WATCH_RESOURCE_CHANGED`.
        sync_type: Text<'a> = "syncType",
        /// Key of the service: `namespace@@group@@service`.
        service_key: Text<'a> = "serviceKey",
        /// `ADD_SERVICE` or `DELETE_SERVICE`.
        changed_type: Text<'a> = "changedType",
    }
}

responses! {
    /// Response to [`InstanceRequest`] and [`PersistentInstanceRequest`].
    InstanceResponse {
        /// The `type` of the request.
        kind: Text<'a> = "type",
    }

    /// Response to [`BatchInstanceRequest`].
    BatchInstanceResponse {
        /// The `type` of the request.
        kind: Text<'a> = "type",
    }

    /// Response to [`ServiceQueryRequest`]. For an unknown service it reports success and has no instances.
    QueryServiceResponse {
        /// The service and its instances. Error responses must include it too, with no instances, because the Rust and
        /// Go SDKs cannot parse a response without it.
        service_info: Option<ServiceInfo<'a>> = "serviceInfo",
    }

    /// Response to [`SubscribeServiceRequest`].
    SubscribeServiceResponse {
        /// Current state of the service, with the same rules as in [`QueryServiceResponse`].
        service_info: Option<ServiceInfo<'a>> = "serviceInfo",
    }

    /// Acknowledges [`NotifySubscriberRequest`].
    NotifySubscriberResponse {}

    /// Response to [`ServiceListRequest`].
    ServiceListResponse {
        /// Number of services on all pages.
        count: i32 = "count",
        /// Service names on this page, without groups.
        service_names: Vec<Text<'a>> = "serviceNames",
    }

    /// Response to [`NamingFuzzyWatchRequest`].
    NamingFuzzyWatchResponse {}

    /// Acknowledges [`NamingFuzzyWatchSyncRequest`].
    NamingFuzzyWatchSyncResponse {}

    /// Acknowledges [`NamingFuzzyWatchChangeNotifyRequest`].
    NamingFuzzyWatchChangeNotifyResponse {}
}

object! {
    /// An instance of a service.
    Instance {
        /// Instance ID, as `ip#port#cluster#group@@service`. Most clients leave it empty in requests.
        instance_id: Text<'a> = "instanceId",
        /// IP address or host name.
        ip: Text<'a> = "ip",
        /// Port. It must not be negative in responses, since the Go SDK reads an unsigned number.
        port: i32 = "port",
        /// Weight. An instance with weight 0 gets no requests.
        weight: f64 = "weight" or 1.0,
        /// Health status as known to the server.
        healthy: bool = "healthy" or true,
        /// False if an operator has taken the instance offline.
        enabled: bool = "enabled" or true,
        /// True if the instance exists only as long as its connection.
        ephemeral: bool = "ephemeral" or true,
        /// Name of the cluster within the service.
        cluster_name: Text<'a> = "clusterName" or "DEFAULT".into(),
        /// Service name; `group@@service` in responses.
        service_name: Text<'a> = "serviceName",
        /// Client-defined metadata. All values are strings.
        metadata: TextMap<'a> = "metadata",
        /// Heartbeat interval in milliseconds, from the metadata `preserved.heart.beat.interval`. Ignored in requests.
        heart_beat_interval_ms: i64 = "instanceHeartBeatInterval" or 5_000,
        /// Heartbeat timeout in milliseconds, from the metadata `preserved.heart.beat.timeout`.
        heart_beat_timeout_ms: i64 = "instanceHeartBeatTimeOut" or 15_000,
        /// Deletion timeout in milliseconds, from the metadata `preserved.ip.delete.timeout`.
        ip_delete_timeout_ms: i64 = "ipDeleteTimeout" or 30_000,
        /// Name of the instance ID generator, from the metadata `preserved.instance.id.generator`.
        instance_id_generator: Text<'a> = "instanceIdGenerator" or "simple".into(),
    }
}

object! {
    /// A service and its instances, as sent in responses and pushes.
    ServiceInfo {
        /// Service name without the group.
        name: Text<'a> = "name",
        /// Group of the service.
        group_name: Text<'a> = "groupName",
        /// Requested clusters, separated by commas.
        clusters: Text<'a> = "clusters",
        /// Time for which old clients may cache the response, in milliseconds.
        cache_ms: i64 = "cacheMillis" or 10_000,
        /// The instances, without disabled ones.
        hosts: Vec<Instance<'a>> = "hosts",
        /// Version of the list, as Unix time in milliseconds. It must increase with every change, even when the client
        /// switches to another node, and never be 0. Otherwise SDKs ignore the change.
        last_ref_time: i64 = "lastRefTime",
        /// Checksum of the instance list. Current SDKs ignore it, but the field is required.
        checksum: Text<'a> = "checksum",
        /// Always false. Nacos 2 spells this field `allIPs`.
        all_ips_2x: Option<bool> = "allIPs",
        /// Always false. Nacos 3 spells this field `allIps`.
        all_ips: Option<bool> = "allIps",
        /// True if all instances are returned because too few of them are healthy.
        reach_protection_threshold: bool = "reachProtectionThreshold",
        /// Validity flag of the Nacos format; always true.
        valid: bool = "valid" or true,
    }
}

object! {
    /// A service that a client with a fuzzy watch must add or delete.
    ServiceWatchContext {
        /// Key of the service: `namespace@@group@@service`.
        service_key: Text<'a> = "serviceKey",
        /// `ADD_SERVICE` or `DELETE_SERVICE`.
        changed_type: Text<'a> = "changedType",
    }
}
