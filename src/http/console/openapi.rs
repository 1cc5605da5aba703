//! Descriptions of the operations of the console. See [`crate::http::openapi`].

use std::collections::{BTreeMap, BTreeSet};

use migration::item::Item;
use migration::sync_base::Row;

use super::backup::ScheduledBackupsJson;
use super::cluster::ClusterClientsJson;
use super::dependencies::{DependenciesJson, ProcessPageJson};
use super::dns::ServiceDnsJson;
use super::environments::{EnvironmentRowJson, EnvironmentsJson};
use super::find::{FoundConfigJson, FoundInstanceJson, FoundServiceJson, SummaryJson};
use super::follow::SyncEndJson;
use super::imports::ImportResultsJson;
use super::limits::{CreatedLimitJson, NumberedLimit};
use super::lost::{LossJson, PageWithLostServices};
use super::maintenance::{InstanceRefJson, UpdatedInstancesJson};
use super::preview::{
    ConfigDifferenceJson, ConfigPermissionsJson, DeletedConfigJson, NamespaceDiffJson, NotifiedListenersJson,
};
use super::session::SessionJson;
use super::webhooks::CreatedWebhookJson;
use crate::http::naming::InstanceWithHealthJson;
use crate::http::openapi::{
    Encoded, NAMESPACE, Operation, PAGE, Parameter, Response, data, operations, parameters,
};
use crate::http::pages::PageJson;
use crate::service::ai::AiSearchHit;
use crate::service::clients::busiest::ClusterBusiestClients;
use crate::service::cluster::members::MemberState;
use crate::service::cluster::trends::NodeTrend;
use crate::service::config::delivery_status::ClusterDeliveryStatus;
use crate::service::config::preview::GrayRuleMatches;
use crate::service::follow::finish::RemainingClient;
use crate::service::follow::{Preview, SiteInfo, SyncStatus};
use crate::service::imports::JobStatus;
use crate::service::namespace::settings::NamespaceSettingsView;
use crate::service::naming::service_stats::ServiceStats;
use crate::service::webhooks::{
    DeliveryAttempt, Format, HookStatus, Language, ReceiverResponse, WebhookFilter,
};
use domain::kinds::StoredKind;

type Page<T> = PageJson<Vec<T>>;

#[rustfmt::skip]
const CONFIG: &[Parameter] = parameters! {
    Optional "namespaceId": String, "The namespace. The default is `public`.";
    Required "groupName": String, "The group.";
    Required "dataId": String, "The Data ID.";
};

#[rustfmt::skip]
const SERVICE: &[Parameter] = parameters! {
    Optional "namespaceId": String, "The namespace. The default is `public`.";
    Optional "groupName": String, "The group. The default is `DEFAULT_GROUP`.";
    Required "serviceName": String, "The service.";
};

#[rustfmt::skip]
const SEARCH: &[Parameter] = parameters! {
    Optional "namespaceId": String, "Filters by namespace. The default is all namespaces.";
    Optional "name": String, "Only names that contain this text.";
};

#[rustfmt::skip]
const WITHOUT_AI: &[Parameter] = parameters! {
    Optional "withoutAi": bool, "Omits the configs that store MCP servers and agents.";
};

#[rustfmt::skip]
const CLIENT_FILTER: &[Parameter] = parameters! {
    Optional "part": String, "Only clients whose address, application, version or ID contains this text.";
};

#[rustfmt::skip]
const WEBHOOK: &[Parameter] = parameters! {
    Required "number": u32, "The ID of the webhook.";
};

#[rustfmt::skip]
const WEBHOOK_OPTIONS: &[Parameter] = parameters! {
    Optional "secret": String, "The secret used to sign webhook requests.";
    Optional "form": Format, "The payload format of the webhook.";
    Optional "language": Language, "The language of chat messages.";
    Optional "filter": Encoded<WebhookFilter>, "A JSON object that selects the events.";
    Optional "on": bool, "Whether the webhook is enabled.";
};

#[rustfmt::skip]
const SYNC: &[Parameter] = parameters! {
    Required "url": String, "Address of the remote registry.";
    Optional "remoteUser": String, "User name for the remote registry.";
    Optional "remotePassword": String, "Password for the remote registry.";
    Optional "configs": String, "The side that wins a conflict: `theirs` (the default) or `ours`.";
    Optional "namespaces": String, "Comma-separated namespace IDs. The default is all namespaces.";
    Optional "decrypt": bool, "Decrypts encrypted configs.";
    Optional "readOnly": bool, "Keeps read-only copies of the namespaces of another site.";
    Optional "takeOver": bool, "Starts even if another cluster syncs with the remote registry.";
    Optional "ignoreBase": bool, "Ignores the state recorded at the last sync.";
    Hidden "username": String, "Alias of `remoteUser`, for compatibility with version 0.3.";
    Hidden "password": String, "Alias of `remotePassword`, for compatibility with version 0.3.";
};

#[rustfmt::skip]
const IMPORT_OPTIONS: &[Parameter] = parameters! {
    Optional "policy": String, "For items that already exist: `SKIP` (the default) or `OVERWRITE`.";
    Optional "dryRun": bool, "Reports the outcome without writing.";
    Optional "ignoreBase": bool, "Ignores the state recorded at the last sync.";
    Optional "reason": String, "The reason for the release.";
    Optional "emergencyReason": String, "The reason for writing without the required approvals.";
    Optional "partOf": u64, "ID of an earlier release to which these changes are added.";
    Hidden "propose": bool, "Rejected.";
    Hidden "atMs": i64, "Rejected.";
};

#[rustfmt::skip]
pub(in crate::http) static OPERATIONS: &[Operation] = operations! {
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
    } => data::<SessionJson<'_>>();

    /// Ends the session that the cookie identifies.
    Delete "/v3/console/rnacos/session" endSession => data::<bool>();

    /// Searches configs.
    Get "/v3/console/rnacos/configs" searchConfigs [SEARCH, WITHOUT_AI, PAGE] {
        Optional "content": String, "Only configs whose content contains this text.";
        Optional "groupName": String, "Only this group.";
        Optional "tag": String, "Only configs with this tag.";
        Optional "type": String, "Comma-separated config types.";
        Optional "order": String, "`changed` (the default) or `name`.";
        Optional "withText": bool, "Adds the full content in which `content` was found.";
    } => data::<Page<FoundConfigJson<'_>>>();

    /// Lists the configs that differ between two namespaces.
    Get "/v3/console/rnacos/configs/compared" compareNamespaces [PAGE] {
        Required "from": String, "The source namespace.";
        Required "to": String, "The target namespace.";
    } => data::<NamespaceDiffJson<Page<ConfigDifferenceJson<'_>>>>();

    /// Lists the configs of several namespaces side by side.
    Get "/v3/console/rnacos/configs/stages" compareEnvironments [WITHOUT_AI, PAGE] {
        Required "namespaces": String, "Comma-separated namespace IDs.";
        Optional "name": String, "Only names that contain this text.";
        Optional "state": String, "Only this state: `same`, `differs`, `missing`, `unequal` or `unknown`.";
        Optional "overlapping": bool, "Whether a config that is missing from some namespaces can also count as different.";
        Optional "withText": bool, "Adds the contents of configs that differ.";
    } => data::<EnvironmentsJson<'_, Page<EnvironmentRowJson<'_>>>>();

    /// Lists deleted configs.
    Get "/v3/console/rnacos/configs/deleted" listDeletedConfigs [WITHOUT_AI, PAGE] {
        Optional "namespaceId": String, "Filters by namespace. The default is all namespaces.";
    } => data::<Page<DeletedConfigJson<'_>>>();

    /// Lists the listeners of a config, and whether they have the newest version.
    Get "/v3/console/rnacos/configs/listeners" listConfigListeners [CONFIG] {
        Optional "first": u32, "Maximum number of listeners in the list. Outdated ones come first.";
    } => data::<ClusterDeliveryStatus>();

    /// Notifies the listeners that do not have the newest version.
    Put "/v3/console/rnacos/configs/listeners" notifyConfigListeners [CONFIG] => data::<NotifiedListenersJson>();

    /// Returns the listeners that a gray rule matches.
    Get "/v3/console/rnacos/configs/reach" previewGrayRule [CONFIG] {
        Required "grayType": String, "The type of the rule.";
        Required "grayMatchRuleExp": String, "The expression of the rule.";
        Hidden "grayRuleExp": String, "An alias of `grayMatchRuleExp`.";
    } => data::<GrayRuleMatches>();

    /// Returns the user's permissions on a config.
    Get "/v3/console/rnacos/configs/rights" getConfigPermissions [CONFIG] => data::<ConfigPermissionsJson>();

    /// Searches MCP servers, agents, prompts and skills.
    Get "/v3/console/rnacos/ai" searchAiRegistry [SEARCH, PAGE] {
        Optional "kind": String, "Only this kind: `mcpServer`, `agent`, `prompt` or `skill`.";
    } => data::<Page<AiSearchHit>>();

    /// Lists the settings and rules of the namespaces.
    Get "/v3/console/rnacos/namespaces" listNamespaceSettings => data::<Vec<NamespaceSettingsView>>();

    /// Changes the settings of a namespace. One of `colour`, `allow` and `forbid` is required.
    Put "/v3/console/rnacos/namespaces" updateNamespaceSettings [NAMESPACE] {
        Optional "colour": String, "A value of `Colour`. An empty value removes the colour.";
        Optional "allow": Encoded<BTreeSet<String>>, "A JSON array of keys that may differ between environments.";
        Optional "forbid": Encoded<BTreeSet<String>>, "A JSON array of keys that may no longer differ between environments.";
    } => data::<bool>();

    /// Counts the stored items of each kind in a namespace.
    Get "/v3/console/rnacos/namespaces/holdings" countNamespaceItems [NAMESPACE] => data::<BTreeMap<StoredKind, usize>>();

    /// Searches services.
    Get "/v3/console/rnacos/services" searchServices [SEARCH, PAGE] {
        Optional "groupName": String, "Filters by group.";
        Optional "instance": String, "Filters by the address of an instance.";
        Optional "withInstances": String, "`true` omits services without instances.";
    } => data::<SummaryJson<PageWithLostServices<Page<FoundServiceJson>>>>();

    /// Returns each given service's subscriber count and the time at which it started failing.
    Get "/v3/console/rnacos/services/notes" getServiceStats {
        Required "services": Encoded<Vec<[String; 3]>>, "A JSON array of `[namespace, group, name]` arrays.";
    } => data::<Vec<ServiceStats>>();

    /// Returns the callers and dependencies of a service.
    Get "/v3/console/rnacos/services/neighbours" getServiceDependencies [SERVICE] => data::<DependenciesJson>();

    /// Returns the DNS name of a service, or the reason why it has none.
    Get "/v3/console/rnacos/services/dns" getServiceDnsName [SERVICE] => data::<ServiceDnsJson<'_>>();

    /// Lists services that have lost their last instance without a deregistration.
    Get "/v3/console/rnacos/services/lost" listLostServices {
        Optional "fromMs": i64, "Start of the time range, as Unix time in milliseconds.";
    } => data::<Vec<LossJson>>();

    /// Dismisses the alert for a service that has lost all its instances.
    Delete "/v3/console/rnacos/services/lost" dismissLostService [SERVICE] => data::<String>();

    /// Removes the instances that are retained because their proxy has failed, and returns their number.
    Delete "/v3/console/rnacos/services/kept" dropRetainedInstances => data::<usize>();

    /// Searches the instances of all services by address.
    Get "/v3/console/rnacos/machines" searchInstances {
        Optional "address": String, "An address, or a part of one. Required unless `out` is true.";
        Optional "exact": bool, "Whether the address must match exactly.";
        Optional "out": bool, "Only instances that were taken offline.";
        Optional "warn": bool, "Adds the header `x-rnacos-warning` if the user may not read all services.";
    } => data::<Vec<InstanceWithHealthJson<'_, FoundInstanceJson<'_>>>>();

    /// Takes instances offline, or brings them online.
    Put "/v3/console/rnacos/instances" setInstancesEnabled {
        Required "enabled": bool, "Set to `false` to take the instances offline.";
        Required "instances": Encoded<Vec<InstanceRefJson>>, "A JSON array of instances.";
        Optional "seconds": u32, "Brings the instances online again after this time.";
    } => data::<UpdatedInstancesJson>();

    /// Lists the members of the cluster.
    Get "/v3/console/rnacos/members" listMembers => data::<Vec<MemberState>>();

    /// Removes a member from the cluster.
    Delete "/v3/console/rnacos/members" removeMember {
        Required "node": u64, "The ID of the node.";
    } => data::<bool>();

    /// Transfers the leadership to a node.
    Post "/v3/console/rnacos/leader" transferLeadership {
        Required "node": u64, "The ID of the node.";
    } => data::<bool>();

    /// Returns the recent load of each node.
    Get "/v3/console/rnacos/trends" getTrends {
        Optional "range": String, "`hour` (the default) or `day`.";
    } => data::<Vec<NodeTrend>>();

    /// Lists the gRPC connections of all nodes.
    Get "/v3/console/rnacos/clients" listClients [CLIENT_FILTER] => data::<ClusterClientsJson>();

    /// Lists the gRPC connections of all nodes, grouped by process.
    Get "/v3/console/rnacos/clients/processes" listClientProcesses [CLIENT_FILTER, PAGE] {
        Optional "id": String, "Only the process that has the connection with this ID.";
    } => data::<ProcessPageJson>();

    /// Lists the clients that caused the most load in the last minutes.
    Get "/v3/console/rnacos/clients/busiest" listBusiestClients => data::<ClusterBusiestClients>();

    /// Lists the limits for clients.
    Get "/v3/console/rnacos/limits" listLimits => data::<Vec<NumberedLimit>>();

    /// Adds a limit for clients.
    Post "/v3/console/rnacos/limits" createLimit {
        Optional "address": String, "The address or network to which the limit applies.";
        Optional "user": String, "The user to whom the limit applies.";
        Optional "requests": u32, "Maximum number of requests per second.";
        Optional "writes": u32, "Maximum number of writes per second.";
        Optional "connections": u32, "Maximum number of connections.";
        Optional "observe": bool, "Only counts violations, without enforcing the limit.";
        Optional "seconds": u32, "Time until the limit expires.";
        Hidden "observes": bool, "An alias of `observe`.";
    } => data::<CreatedLimitJson>();

    /// Removes a limit.
    Delete "/v3/console/rnacos/limits" deleteLimit {
        Required "number": u32, "The ID of the client limit.";
    } => data::<bool>();

    /// Downloads a backup.
    Get "/v3/console/rnacos/backup" downloadBackup {
        Optional "secrets": bool, "Set to `false` to omit all secrets.";
        Optional "users": bool, "Set to `false` to omit users, their permissions and the audit log.";
    } => Response::Media("application/octet-stream");

    /// Downloads a backup, as in r-nacos.
    Get "/rnacos/backup" downloadBackupWithToken {
        Required "token": String, "The value of `RNACOS_BACKUP_TOKEN`.";
    } => Response::Media("application/octet-stream");

    /// Returns the settings and results of the automatic backups of this node.
    Get "/v3/console/rnacos/backups" getScheduledBackups => data::<ScheduledBackupsJson>();

    /// Lists webhooks.
    Get "/v3/console/rnacos/webhooks" listWebhooks => data::<Vec<HookStatus>>();

    /// Adds a webhook.
    Post "/v3/console/rnacos/webhooks" createWebhook [WEBHOOK_OPTIONS] {
        Required "url": String, "The URL that receives the webhook requests.";
        Optional "name": String, "The name of the webhook.";
    } => data::<CreatedWebhookJson>();

    /// Changes a webhook.
    Put "/v3/console/rnacos/webhooks" updateWebhook [WEBHOOK, WEBHOOK_OPTIONS] {
        Optional "url": String, "The URL that receives the webhook requests.";
        Optional "name": String, "The name of the webhook.";
    } => data::<bool>();

    /// Removes a webhook.
    Delete "/v3/console/rnacos/webhooks" deleteWebhook [WEBHOOK] => data::<bool>();

    /// Lists the recent delivery attempts of a webhook.
    Get "/v3/console/rnacos/webhooks/deliveries" listWebhookDeliveries [WEBHOOK] => data::<Vec<DeliveryAttempt>>();

    /// Resumes deliveries after the server has stopped retrying.
    Post "/v3/console/rnacos/webhooks/resume" resumeWebhook [WEBHOOK] {
        Optional "skip": bool, "Skips the changes that have not been delivered yet.";
    } => data::<bool>();

    /// Sends a test message, and returns the response of the receiver.
    Post "/v3/console/rnacos/webhooks/test" testWebhook [WEBHOOK] => data::<ReceiverResponse>();

    /// Imports a list of items.
    Post "/v3/console/rnacos/import" importItems (Vec<Item>) [IMPORT_OPTIONS] {
        Optional "message": String, "The change message recorded in the config history.";
        Optional "source": String, "Address of the source registry, under which the synced state is recorded.";
    } => data::<ImportResultsJson>();

    /// Returns the running or latest import job, or null if there was none.
    Get "/v3/console/rnacos/import/job" getImportJob => data::<Option<JobStatus>>();

    /// Starts an import from another registry.
    Post "/v3/console/rnacos/import/job" startImportJob [IMPORT_OPTIONS] {
        Required "from": String, "`nacos` or `r-nacos`.";
        Optional "url": String, "Address of the source. Required unless there is a file.";
        Upload "file": String, "An r-nacos transfer file.";
        Optional "remoteUser": String, "User name for the source registry.";
        Optional "remotePassword": String, "Password for the source registry.";
        Optional "remoteToken": String, "An access token of Nacos, or the backup token of r-nacos.";
        Optional "namespaces": String, "Comma-separated namespace IDs. The default is all namespaces.";
        Optional "users": bool, "Set to `false` to omit users, roles and permissions.";
        Optional "decrypt": bool, "Decrypts encrypted configs.";
    } => data::<bool>();

    /// Cancels the import job. Data that was already written is kept.
    Delete "/v3/console/rnacos/import/job" cancelImportJob => data::<bool>();

    /// Returns the sync with a remote registry and its progress, or null if there is none.
    Get "/v3/console/rnacos/follow" getSync => data::<Option<SyncStatus>>();

    /// Starts a sync with a remote registry.
    Post "/v3/console/rnacos/follow" startSync [SYNC] => data::<bool>();

    /// Previews the initial writes of a sync.
    Post "/v3/console/rnacos/follow/plan" planSync [SYNC] => data::<Preview>();

    /// Pauses or resumes the sync, confirms pending removals, or dismisses contents that lost a conflict.
    Put "/v3/console/rnacos/follow" controlSync {
        Required "action": String, "`pause`, `resume`, `confirm` or `dismiss`.";
    } => data::<bool>();

    /// Ends the sync, unless clients still use the remote registry.
    Delete "/v3/console/rnacos/follow" finishSync {
        Optional "force": bool, "Ends the sync without any check.";
    } => data::<SyncEndJson>();

    /// Lists the clients that still use the remote registry.
    Get "/v3/console/rnacos/follow/remaining" listRemainingClients => data::<Vec<RemainingClient>>();

    /// Returns the information that another site needs before it replicates from this cluster.
    Get "/v3/console/rnacos/follow/site" getSite => data::<SiteInfo>();

    /// Returns the sync base: the state of each item at the last sync.
    Get "/v3/console/rnacos/follow/base" getSyncBase => data::<Vec<Row>>();

    /// Stores or removes entries of the sync base (the state of each item at the last sync).
    Post "/v3/console/rnacos/follow/base" updateSyncBase (Vec<Row>) => data::<bool>();

    /// Moves entries of the sync base (the state at the last sync) to another registry address.
    Put "/v3/console/rnacos/follow/base" mergeSyncBases {
        Required "source": String, "Address of the registry.";
        Required "aliases": String, "Comma-separated registry IDs whose entries are moved.";
    } => data::<bool>();
};
