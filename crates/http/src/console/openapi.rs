//! Descriptions of the operations of the console. See [`crate::openapi`].

use std::collections::{BTreeMap, BTreeSet};

use migration::inventory::Inventory;
use migration::item::Item;
use migration::last_synced::{BaseUpdates, LastSyncedJson, SelectedBase};

use super::backup::ScheduledBackupsJson;
use super::cluster::ClusterClientsJson;
use super::dependencies::ProcessPageJson;
use super::dns::ServiceDnsJson;
use super::offline_instances::InstanceRefJson;
use super::preview::{ConfigPermissionsJson, DeletedConfigJson, NotifiedListenersJson};
use super::search::{FoundServiceJson, SummaryJson};
use super::service_outages::PageWithUnavailableServices;
use super::session::SessionJson;
use crate::naming::InstanceWithHealthJson;
use crate::openapi::{
    CONFIG_KEY_PARAMETERS, JsonEncoded, NAMESPACE_PARAMETERS, Operation, PAGINATION_PARAMETERS, Parameter,
    Response, operations, parameters, v3_json,
};
use crate::pagination::PageJson;
use domain::api::clients::{CreatedLimitJson, NumberedLimit};
use domain::api::configs::{EnvironmentRowJson, EnvironmentsJson, FoundConfigJson};
use domain::api::links::{ConfigInheritance, InheritedConfigs, LinkChange};
use domain::api::services::{
    DependenciesJson, FoundInstanceJson, InheritedServiceJson, ServiceOutageJson, UpdatedInstancesJson,
};
use domain::api::sync::FinishSyncResultJson;
use domain::api::webhooks::CreatedWebhookJson;
use domain::kinds::StoredKind;
use migration::notice::Topic;
use migration::report::ImportResultsJson;
use rnacos_service::ai::AiSearchHit;
use rnacos_service::clients::request_stats::ClusterBusiestClients;
use rnacos_service::cluster::load_history::NodeTrend;
use rnacos_service::cluster::members::MemberState;
use rnacos_service::config::delivery_status::ClusterDeliveryStatus;
use rnacos_service::config::gray_releases::{PercentPlan, RunningGrayRelease};
use rnacos_service::config::preview::GrayRuleMatches;
use rnacos_service::follow::requests::finish::RemainingClient;
use rnacos_service::follow::requests::preview::Preview;
use rnacos_service::follow::requests::undecided::{UndecidedItem, UndecidedVersions};
use rnacos_service::follow::{SiteInfo, SyncStatus};
use rnacos_service::imports::JobStatus;
use rnacos_service::namespace::settings::NamespaceSettingsView;
use rnacos_service::naming::service_stats::ServiceStats;
use rnacos_service::webhooks::{
    DeliveryAttempt, Format, HookStatus, Language, ReceiverResponse, WebhookFilter,
};

type Page<T> = PageJson<Vec<T>>;

#[rustfmt::skip]
const LINK_PARAMETERS: &[Parameter] = parameters! {
    Required "namespaceId": String, "The child.";
    Required "parent": String, "The parent, which may be `public`.";
    Optional "services": bool, "Whether services are inherited too. The default is `false`.";
};

#[rustfmt::skip]
const LINK_OPTIONS: &[Parameter] = parameters! {
    Optional "dryRun": bool, "Only checks and describes the change.";
    Optional "emergencyReason": String, "Required if the child or one of its descendants has approval rules.";
    Hidden "propose": bool, "Rejected.";
    Hidden "atMs": i64, "Rejected.";
    Hidden "reason": String, "The message in the history of copied configs.";
    Hidden "partOf": u64, "The release to which copied configs belong.";
    Hidden "force": bool, "Copies configs even if their listeners may not read the secrets.";
};

#[rustfmt::skip]
const SERVICE_KEY_PARAMETERS: &[Parameter] = parameters! {
    Optional "namespaceId": String, "The namespace. The default is `public`.";
    Optional "groupName": String, "The group. The default is `DEFAULT_GROUP`.";
    Required "serviceName": String, "The service.";
};

#[rustfmt::skip]
const SEARCH_PARAMETERS: &[Parameter] = parameters! {
    Optional "namespaceId": String, "Filters by namespace. The default is all namespaces.";
    Optional "uncreated": bool, "Also searches the namespaces that are in use, but were never created.";
    Optional "name": String, "Returns only resources whose name contains this text.";
};

#[rustfmt::skip]
const EXCLUDE_AI_PARAMETERS: &[Parameter] = parameters! {
    Optional "withoutAi": bool, "Omits the configs that store MCP servers and agents.";
};

#[rustfmt::skip]
const CLIENT_FILTER: &[Parameter] = parameters! {
    Optional "part": String,
        "Returns only clients whose address, application, version or ID contains this text.";
};

#[rustfmt::skip]
const WEBHOOK_PARAMETERS: &[Parameter] = parameters! {
    Required "number": u32, "The ID of the webhook.";
};

#[rustfmt::skip]
const WEBHOOK_OPTIONS: &[Parameter] = parameters! {
    Optional "secret": String, "The secret used to sign webhook requests.";
    Optional "form": Format, "The payload format of the webhook.";
    Optional "language": Language, "The language of the chat messages that the webhook sends.";
    Optional "filter": JsonEncoded<WebhookFilter>,
        "A JSON object that selects the events that trigger the webhook.";
    Optional "on": bool, "Whether the webhook is enabled.";
};

#[rustfmt::skip]
const SYNC_PARAMETERS: &[Parameter] = parameters! {
    Required "url": String, "Address of the remote registry.";
    Optional "remoteUser": String, "User name for the remote registry.";
    Optional "remotePassword": String, "Password for the remote registry.";
    Optional "configs": String,
        "Which registry wins a config conflict: `theirs` (the remote one) or `ours`. The default is that of the \
        running migration, or else `theirs`.";
    Optional "namespaces": String, "Comma-separated namespace IDs; empty for all. The default is those of the running \
        migration, or else all.";
    Optional "confirmed": bool, "Accepts the writes that the plan marks with `needsConfirmation`.";
    Optional "decrypt": bool, "Decrypts encrypted configs.";
    Optional "readOnly": bool, "Replicates the namespaces of another rnacos cluster as read-only.";
    Optional "takeOver": bool,
        "Starts the sync even if another cluster already syncs with the remote registry.";
    Optional "ignoreBase": bool, "Ignores the last-synced state, which is used to detect which registry changed an \
        item.";
    Optional "sameAs": String, "Another address of the same registry, whose sync base is used.";
};

#[rustfmt::skip]
const IMPORT_OPTIONS: &[Parameter] = parameters! {
    Optional "policy": String, "How to import items that already exist: `SKIP` (the default) or `OVERWRITE`.";
    Optional "sameAs": String, "Another address of the same registry, whose sync base is used.";
    Optional "resembles": String, "Comma-separated IDs of the sync bases that the registry resembles, the closest first.";
    Optional "dryRun": bool, "Reports what would be imported without writing anything.";
    Optional "ignoreBase": bool, "Ignores the last-synced state, which is used to detect which registry changed an \
        item.";
    Optional "reason": String, "The reason for the release.";
    Optional "emergencyReason": String, "The reason for writing without the required approvals.";
    Optional "partOf": u64, "ID of an earlier release to which these changes are added.";
    Optional "force": bool, "Adds references to secrets even if current listeners may not read them.";
    Hidden "propose": bool, "Rejected.";
    Hidden "atMs": i64, "Rejected.";
};

#[rustfmt::skip]
pub(crate) static OPERATIONS: &[Operation] = operations! {
    /// Returns the web console page, at the r-nacos-compatible path.
    Get "/rnacos" getConsolePage => Response::Media("text/html");

    /// Returns a static asset of the web console, at the r-nacos-compatible path.
    Get "/rnacos/assets/{key}" getConsoleAsset => Response::Media("*/*");

    /// Returns `success`, or status 503 with the reason, as r-nacos does.
    Get "/rnacos/health" checkHealth => Response::Media("text/plain");

    /// Returns the metrics in the Prometheus text format, at the r-nacos-compatible path.
    Get "/rnacos/metrics" scrapeMetrics => Response::Media("text/plain");

    /// Returns the user of the session cookie, and whether a login is required.
    Get "/v3/console/rnacos/session" getSession {
        Optional "active": bool, "Renews the session if half of its lifetime has passed.";
    } => v3_json::<SessionJson<'_>>();

    /// Ends the session that the cookie identifies.
    Delete "/v3/console/rnacos/session" endSession => v3_json::<bool>();

    /// Searches configs.
    Get "/v3/console/rnacos/configs" searchConfigs [SEARCH_PARAMETERS, EXCLUDE_AI_PARAMETERS, PAGINATION_PARAMETERS] {
        Optional "content": String, "Returns only configs whose content contains this text.";
        Optional "groupName": String, "Returns only configs in this group.";
        Optional "tag": String, "Returns only configs with this tag.";
        Optional "type": String, "Comma-separated config types.";
        Optional "order": String, "Sort order: `changed` (the default) or `name`.";
        Optional "withText": bool,
            "Includes the full content of each config that matches the `content` filter.";
    } => v3_json::<Page<FoundConfigJson<'_>>>();

    /// Lists the configs of several namespaces side by side.
    Get "/v3/console/rnacos/configs/stages" compareEnvironments [EXCLUDE_AI_PARAMETERS, PAGINATION_PARAMETERS] {
        Required "namespaces": String, "Comma-separated namespace IDs.";
        Optional "name": String, "Returns only configs whose name contains this text.";
        Optional "state": String,
            "Filters by comparison result: `same`, `differs`, `missing`, `inherited`, `unequal` or `unknown`.";
        Optional "overlapping": bool, "Makes `state=differs` also match configs that are missing from some namespaces \
            and differ among the others.";
        Optional "withText": bool, "Includes the contents of configs that differ between the namespaces.";
    } => v3_json::<EnvironmentsJson<'_, Page<EnvironmentRowJson<'_>>>>();

    /// Lists deleted configs.
    Get "/v3/console/rnacos/configs/deleted" listDeletedConfigs [EXCLUDE_AI_PARAMETERS, PAGINATION_PARAMETERS] {
        Optional "uncreated": bool, "Also searches the namespaces that are in use, but were never created.";
        Optional "namespaceId": String, "Filters by namespace. The default is all namespaces.";
    } => v3_json::<Page<DeletedConfigJson<'_>>>();

    /// Lists the listeners of a config, and whether they have the newest version.
    Get "/v3/console/rnacos/configs/listeners" listConfigListeners [CONFIG_KEY_PARAMETERS] {
        Optional "first": u32, "Maximum number of listeners to return. Listeners with an outdated config version come \
            first.";
        Optional "withServices": bool, "Whether to find the services that each listener provides.";
    } => v3_json::<ClusterDeliveryStatus>();

    /// Notifies the listeners that do not have the latest version of a config.
    Put "/v3/console/rnacos/configs/listeners" notifyConfigListeners [CONFIG_KEY_PARAMETERS] => v3_json::<NotifiedListenersJson>();

    /// Lists the running gray releases.
    Get "/v3/console/rnacos/gray" listGrayReleases {
        Optional "withListeners": bool, "Whether to count the present listeners of each release.";
        Optional "namespaceId": String, "The namespace. The default is all.";
    } => v3_json::<Vec<RunningGrayRelease>>();

    /// Computes the rule that starts or expands a gray release by percent.
    Get "/v3/console/rnacos/gray/plan" planGrayRelease [CONFIG_KEY_PARAMETERS] {
        Required "grayName": String, "The name of the gray version.";
        Required "percent": u8, "The share of the listeners, from 1 to 100.";
    } => v3_json::<PercentPlan>();

    /// Lists the running gray releases.
    Get "/v3/admin/rnacos/gray" listAdminGrayReleases {
        Optional "withListeners": bool, "Whether to count the present listeners of each release.";
        Optional "namespaceId": String, "The namespace. The default is all.";
    } => v3_json::<Vec<RunningGrayRelease>>();

    /// Computes the rule that starts or expands a gray release by percent.
    Get "/v3/admin/rnacos/gray/plan" planAdminGrayRelease [CONFIG_KEY_PARAMETERS] {
        Required "grayName": String, "The name of the gray version.";
        Required "percent": u8, "The share of the listeners, from 1 to 100.";
    } => v3_json::<PercentPlan>();

    /// Returns the listeners that a gray rule matches.
    Get "/v3/console/rnacos/configs/reach" previewGrayRule [CONFIG_KEY_PARAMETERS] {
        Required "grayType": String, "The type of the gray release rule.";
        Required "grayMatchRuleExp": String, "The match expression of the gray release rule.";
        Hidden "grayRuleExp": String, "An alias of `grayMatchRuleExp`.";
    } => v3_json::<GrayRuleMatches>();

    /// Returns the user's permissions on a config.
    Get "/v3/console/rnacos/configs/rights" getConfigPermissions [CONFIG_KEY_PARAMETERS] => v3_json::<ConfigPermissionsJson>();

    /// Searches MCP servers, agents, prompts and skills.
    Get "/v3/console/rnacos/ai" searchAiRegistry [SEARCH_PARAMETERS, PAGINATION_PARAMETERS] {
        Optional "kind": String, "Filters by resource type: `mcpServer`, `agent`, `prompt` or `skill`.";
    } => v3_json::<Page<AiSearchHit>>();

    /// Lists the settings and rules of the namespaces.
    Get "/v3/console/rnacos/namespaces" listNamespaceSettings => v3_json::<Vec<NamespaceSettingsView>>();

    /// Changes the settings of a namespace. One of `colour`, `allow` and `forbid` is required.
    Put "/v3/console/rnacos/namespaces" updateNamespaceSettings [NAMESPACE_PARAMETERS] {
        Optional "colour": String,
            "Colour of the namespace in the console (see `Colour`). An empty value removes it.";
        Optional "allow": JsonEncoded<BTreeSet<String>>,
            "A JSON array of config keys to mark as environment-specific.";
        Optional "forbid": JsonEncoded<BTreeSet<String>>,
            "A JSON array of config keys that are no longer environment-specific.";
    } => v3_json::<bool>();

    /// Sets the parent of a namespace. Returns what its applications gain or lose.
    Put "/v3/console/rnacos/namespaces/parent" setNamespaceParent [LINK_PARAMETERS, LINK_OPTIONS] => v3_json::<LinkChange>();

    /// Ends the link of a namespace to its parent. Returns what its applications lose.
    Delete "/v3/console/rnacos/namespaces/parent" removeNamespaceParent [LINK_OPTIONS] {
        Required "namespaceId": String, "The child.";
        Optional "copy": bool, "Copies the inherited configs into the child first.";
    } => v3_json::<LinkChange>();

    /// Creates a namespace with a parent.
    Post "/v3/console/rnacos/namespaces/children" createChildNamespace [LINK_PARAMETERS, LINK_OPTIONS] {
        Optional "namespaceName": String, "The display name. The default is the ID.";
        Optional "namespaceDesc": String, "The description.";
        Optional "username": String,
            "A user who may read the parent, and gets read and write permission in the child.";
    } => v3_json::<LinkChange>();

    /// Lists the configs that a namespace inherits and does not override.
    Get "/v3/console/rnacos/configs/inherited" listInheritedConfigs [PAGINATION_PARAMETERS] {
        Optional "namespaceId": String, "The child.";
        Optional "groupName": String, "Filters by group, with `*` as a wildcard.";
        Optional "dataId": String, "Filters by Data ID, with `*` as a wildcard.";
    } => v3_json::<InheritedConfigs>();

    /// Returns what a namespace inherits under the name of a config, and the descendants that receive that config.
    Get "/v3/console/rnacos/configs/inheritance" getConfigInheritance [CONFIG_KEY_PARAMETERS] => v3_json::<ConfigInheritance>();

    /// Counts the stored items of each kind in a namespace.
    Get "/v3/console/rnacos/namespaces/holdings" countNamespaceItems [NAMESPACE_PARAMETERS] => v3_json::<BTreeMap<StoredKind, usize>>();

    /// Searches services.
    Get "/v3/console/rnacos/services" searchServices [SEARCH_PARAMETERS, PAGINATION_PARAMETERS] {
        Optional "groupName": String, "Filters by group.";
        Optional "instance": String, "Filters by the address of an instance.";
        Optional "withInstances": String, "`true` omits services without instances.";
    } => v3_json::<SummaryJson<PageWithUnavailableServices<Page<FoundServiceJson>>>>();

    /// Lists the services that applications in a namespace get from its ancestors.
    Get "/v3/console/rnacos/services/inherited" listInheritedServices [PAGINATION_PARAMETERS] {
        Optional "namespaceId": String, "The namespace. The default is `public`.";
        Optional "name": String, "Returns only services whose name contains this text.";
        Optional "groupName": String, "Filters by group.";
    } => v3_json::<Page<InheritedServiceJson>>();

    /// Returns each given service's subscriber count and the time at which it started failing.
    Get "/v3/console/rnacos/services/notes" getServiceStats {
        Required "services": JsonEncoded<Vec<[String; 3]>>,
            "The services to query, as a JSON array of `[namespace, group, name]` arrays.";
    } => v3_json::<Vec<ServiceStats>>();

    /// Returns the callers and dependencies of a service.
    Get "/v3/console/rnacos/services/neighbours" getServiceDependencies [SERVICE_KEY_PARAMETERS] => v3_json::<DependenciesJson>();

    /// Returns the DNS name of a service, or the reason why it has none.
    Get "/v3/console/rnacos/services/dns" getServiceDnsName [SERVICE_KEY_PARAMETERS] => v3_json::<ServiceDnsJson<'_>>();

    /// Lists services that have lost their last instance without a deregistration.
    Get "/v3/console/rnacos/services/lost" listLostServices {
        Optional "fromMs": i64, "Start of the time range, as Unix time in milliseconds.";
    } => v3_json::<Vec<ServiceOutageJson>>();

    /// Dismisses the alert for a service that has lost all its instances.
    Delete "/v3/console/rnacos/services/lost" dismissLostService [SERVICE_KEY_PARAMETERS] => v3_json::<String>();

    /// Removes the instances that stayed registered after the proxy in front of their clients failed, and
    /// returns their number.
    Delete "/v3/console/rnacos/services/kept" dropRetainedInstances => v3_json::<usize>();

    /// Searches the instances of all services by address.
    Get "/v3/console/rnacos/machines" searchInstances {
        Optional "address": String, "A full or partial instance address. Required unless `out` is true.";
        Optional "exact": bool, "Whether the address must match exactly.";
        Optional "out": bool, "Returns only instances that were taken offline.";
        Optional "warn": bool, "Adds the header `x-rnacos-warning` if the user may not read all services.";
    } => v3_json::<Vec<InstanceWithHealthJson<'_, FoundInstanceJson<'_>>>>();

    /// Takes instances offline, or brings them online.
    Put "/v3/console/rnacos/instances" setInstancesEnabled {
        Required "enabled": bool, "Set to `false` to take the instances offline.";
        Required "instances": JsonEncoded<Vec<InstanceRefJson>>, "A JSON array of the instances to update.";
        Optional "seconds": u32, "Brings the instances online again after this many seconds.";
    } => v3_json::<UpdatedInstancesJson>();

    /// Lists the members of the cluster.
    Get "/v3/console/rnacos/members" listMembers => v3_json::<Vec<MemberState>>();

    /// Removes a member from the cluster.
    Delete "/v3/console/rnacos/members" removeMember {
        Required "node": u64, "The ID of the node to remove.";
    } => v3_json::<bool>();

    /// Transfers the leadership to a node.
    Post "/v3/console/rnacos/leader" transferLeadership {
        Required "node": u64, "The ID of the node that becomes the leader.";
    } => v3_json::<bool>();

    /// Returns the recent load of each node.
    Get "/v3/console/rnacos/trends" getTrends {
        Optional "range": String, "Time range: `hour` (the default) or `day`.";
    } => v3_json::<Vec<NodeTrend>>();

    /// Lists the gRPC connections of all nodes.
    Get "/v3/console/rnacos/clients" listClients [CLIENT_FILTER] => v3_json::<ClusterClientsJson>();

    /// Lists the gRPC connections of all nodes, grouped by process.
    Get "/v3/console/rnacos/clients/processes" listClientProcesses [CLIENT_FILTER, PAGINATION_PARAMETERS] {
        Optional "id": String, "Returns only the client process that owns the connection with this ID.";
    } => v3_json::<ProcessPageJson>();

    /// Lists the clients that caused the most load in the last few minutes.
    Get "/v3/console/rnacos/clients/busiest" listBusiestClients => v3_json::<ClusterBusiestClients>();

    /// Lists the rate and connection limits for clients.
    Get "/v3/console/rnacos/limits" listLimits => v3_json::<Vec<NumberedLimit>>();

    /// Adds a rate or connection limit for clients.
    Post "/v3/console/rnacos/limits" createLimit {
        Optional "address": String, "The address or network to which the limit applies.";
        Optional "user": String, "The user to whom the limit applies.";
        Optional "requests": u32, "Maximum number of requests per second.";
        Optional "writes": u32, "Maximum number of writes per second.";
        Optional "connections": u32, "Maximum number of connections.";
        Optional "observe": bool, "Only counts violations, without enforcing the limit.";
        Optional "seconds": u32, "Number of seconds until the client limit expires.";
    } => v3_json::<CreatedLimitJson>();

    /// Removes a client rate or connection limit.
    Delete "/v3/console/rnacos/limits" deleteLimit {
        Required "number": u32, "The ID of the client limit.";
    } => v3_json::<bool>();

    /// Downloads a backup.
    Get "/v3/console/rnacos/backup" downloadBackup {
        Optional "secrets": bool, "Set to `false` to omit all secrets from the backup.";
        Optional "users": bool, "Set to `false` to omit users, their permissions and the audit log.";
        Optional "allowStale": bool, "Set to `true` to get a backup even if no quorum confirms that the node has all changes.";
    } => Response::Media("application/octet-stream");

    /// Downloads a backup, as in r-nacos.
    Get "/rnacos/backup" downloadBackupWithToken {
        Required "token": String, "The value of `RNACOS_BACKUP_TOKEN`.";
        Optional "allowStale": bool, "Set to `true` to get a backup even if no quorum confirms that the node has all changes.";
    } => Response::Media("application/octet-stream");

    /// Returns the settings and results of the automatic backups of this node.
    Get "/v3/console/rnacos/backups" getScheduledBackups => v3_json::<ScheduledBackupsJson>();

    /// Lists webhooks.
    Get "/v3/console/rnacos/webhooks" listWebhooks => v3_json::<Vec<HookStatus>>();

    /// Adds a webhook. A repeated request with the same settings and secret returns the existing one.
    Post "/v3/console/rnacos/webhooks" createWebhook [WEBHOOK_OPTIONS] {
        Required "url": String, "The URL that receives the webhook requests.";
        Optional "name": String, "The name of the webhook.";
    } => v3_json::<CreatedWebhookJson>();

    /// Changes a webhook.
    Put "/v3/console/rnacos/webhooks" updateWebhook [WEBHOOK_PARAMETERS, WEBHOOK_OPTIONS] {
        Optional "url": String, "The URL that receives the webhook requests.";
        Optional "name": String, "The name of the webhook.";
    } => v3_json::<bool>();

    /// Removes a webhook.
    Delete "/v3/console/rnacos/webhooks" deleteWebhook [WEBHOOK_PARAMETERS] => v3_json::<bool>();

    /// Lists the recent delivery attempts of a webhook.
    Get "/v3/console/rnacos/webhooks/deliveries" listWebhookDeliveries [WEBHOOK_PARAMETERS] => v3_json::<Vec<DeliveryAttempt>>();

    /// Retries a failing or stopped webhook immediately.
    Post "/v3/console/rnacos/webhooks/resume" resumeWebhook [WEBHOOK_PARAMETERS] {
        Optional "skip": bool, "Skips the webhook events that have not been delivered yet.";
    } => v3_json::<bool>();

    /// Sends a test message to a webhook, and returns the response of the receiver.
    Post "/v3/console/rnacos/webhooks/test" testWebhook [WEBHOOK_PARAMETERS] => v3_json::<ReceiverResponse>();

    /// Imports a list of configs, services, users and other items from another registry.
    Post "/v3/console/rnacos/import" importItems (Vec<Item>) [IMPORT_OPTIONS] {
        Optional "message": String, "The change message recorded in the config history.";
        Optional "source": String,
            "Address of the source registry. The last-synced state of the imported items is stored for this address.";
        Optional "since": u64, "The revision of the base before the source was read. Items synced later are kept.";
    } => v3_json::<ImportResultsJson<Topic>>();

    /// Lists the items of this cluster, and what it means if another registry does not have them.
    Get "/v3/console/rnacos/import/inventory" getImportInventory {
        Required "source": String, "Address of the other registry.";
        Optional "sameAs": String, "Another address of the same registry.";
        Optional "resembles": String, "Comma-separated IDs of the registries that have mostly the same configs.";
    } => v3_json::<Inventory>();

    /// Returns the running or latest import job, or null if there was none.
    Get "/v3/console/rnacos/import/job" getImportJob => v3_json::<Option<JobStatus>>();

    /// Starts an import from another registry.
    Post "/v3/console/rnacos/import/job" startImportJob [IMPORT_OPTIONS] {
        Required "from": String, "`nacos` or `r-nacos`.";
        Optional "url": String, "URL of the source registry. Required unless a file is uploaded.";
        Upload "file": String, "A file exported from the r-nacos console.";
        Optional "remoteUser": String, "User name for the source registry.";
        Optional "remotePassword": String, "Password for the source registry.";
        Optional "remoteToken": String, "An access token of Nacos, or the backup token of r-nacos.";
        Optional "namespaces": String, "Comma-separated namespace IDs. The default is all namespaces.";
        Optional "users": bool, "Set to `false` to omit users, roles and permissions.";
        Optional "decrypt": bool, "Decrypts encrypted configs.";
    } => v3_json::<bool>();

    /// Cancels the import job. Data that was already written is kept.
    Delete "/v3/console/rnacos/import/job" cancelImportJob => v3_json::<bool>();

    /// Returns the registry sync task and its progress, or null if there is none.
    Get "/v3/console/rnacos/follow" getSync => v3_json::<Option<SyncStatus>>();

    /// Starts a sync with a remote registry.
    Post "/v3/console/rnacos/follow" startSync [SYNC_PARAMETERS] => v3_json::<bool>();

    /// Previews what a new sync with a remote registry would write initially.
    Post "/v3/console/rnacos/follow/plan" planSync [SYNC_PARAMETERS] => v3_json::<Preview>();

    /// Pauses or resumes the registry sync, confirms pending deletions, or discards the config versions
    /// overwritten in conflicts.
    Put "/v3/console/rnacos/follow" controlSync {
        Required "action": String, "`pause`, `resume`, `confirm` or `dismiss`.";
    } => v3_json::<bool>();

    /// Ends the registry sync, unless clients still use the remote registry.
    Delete "/v3/console/rnacos/follow" finishSync {
        Optional "force": bool,
            "Ends the sync even if the remote registry still has clients, has different data or is unreachable.";
    } => v3_json::<FinishSyncResultJson>();

    /// Lists the clients that still use the remote registry.
    Get "/v3/console/rnacos/follow/remaining" listRemainingClients => v3_json::<Vec<RemainingClient>>();

    /// Returns the information that another rnacos cluster needs before it replicates from this cluster.
    Get "/v3/console/rnacos/follow/site" getSite => v3_json::<SiteInfo>();

    /// Returns the MD5s that each item had when it was last synced with a remote registry.
    Get "/v3/console/rnacos/follow/base" getSyncBase => v3_json::<Vec<LastSyncedJson>>();

    /// Returns the sync base that an import or export would use.
    Get "/v3/console/rnacos/follow/registry" selectSyncBase {
        Required "source": String, "Address of the remote registry.";
        Optional "sameAs": String, "Another address of the same registry, whose sync base is used.";
        Optional "resembles": String, "Comma-separated IDs of the sync bases that the registry resembles, the closest first.";
        Optional "items": bool, "Includes the bases of all items.";
    } => v3_json::<SelectedBase>();

    /// Creates, copies or merges the sync base for an import or export, and returns it.
    Put "/v3/console/rnacos/follow/registry" openSyncBase {
        Required "source": String, "Address of the remote registry.";
        Optional "sameAs": String, "Another address of the same registry, whose sync base is used.";
        Optional "resembles": String, "Comma-separated IDs of the sync bases that the registry resembles, the closest first.";
        Optional "items": bool, "Includes the bases of all items.";
    } => v3_json::<SelectedBase>();

    /// Stores the bases of exported items. Returns their revision, or null if one had changed.
    Post "/v3/console/rnacos/follow/registry" updateItemBases (BaseUpdates) {
        Required "source": String, "Address of the remote registry.";
    } => v3_json::<Option<u64>>();

    /// Lists the items for which it is unknown which registry changed them.
    Get "/v3/console/rnacos/follow/undecided" listUndecidedItems {
        Optional "registry": String, "Address of the remote registry. The default is all registries.";
    } => v3_json::<Vec<UndecidedItem>>();

    /// Returns both versions of an item that is undecided in the running sync.
    Get "/v3/console/rnacos/follow/versions" getUndecidedVersions {
        Required "item": String, "The item, as listed.";
    } => v3_json::<UndecidedVersions>();
    /// Chooses a side for undecided items, and returns their number.
    Put "/v3/console/rnacos/follow/undecided" resolveUndecidedItems {
        Required "keep": String, "`ours` or `theirs`.";
        Optional "item": String, "The item, as listed. Required without `all`.";
        Optional "all": bool, "Resolves all undecided items.";
        Optional "registry": String, "Address of the remote registry. The default is all registries.";
    } => v3_json::<usize>();
};
