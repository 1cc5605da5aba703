//! Console searches for configs, services, machines and AI registry entries across all namespaces.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeSet;

use serde::Serialize;
use tokio::runtime::Handle;

use super::service_outages::PageWithUnavailableServices;
use crate::extension_routes::{extension_routes, parameters};
use crate::form::non_blank;
use crate::handler_output::HandlerOutput;
use crate::naming::{HealthJson, InstanceWithHealthJson};
use crate::pagination::{PageJson, page_range};
use crate::reply::LazyList;
use crate::routes::Call;
use domain::access::Kind;
use domain::api::configs::{ExcludeAiParams, FoundConfigJson};
use domain::api::services::{FoundInstanceJson, InstanceSearchParams, ServiceKeyJson};
use domain::kinds::StoredKind;
use domain::model::{NamespaceId, Page, PageRequest};
use engine::clock;
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::ai::AiSearchHit;
use rnacos_service::config::find::{ConfigSearchHit, ConfigSearchQuery, SortOrder};
use rnacos_service::naming::find::{HostFilter, HostInstance};
use rnacos_service::naming::lists::{ListedService, ServiceFilter};
use rnacos_service::search_pattern::SearchPattern;
use rnacos_sync::WithMigration as _;

extension_routes! {
    /// Searches MCP servers, agents, prompts and skills.
    Get "/v3/console/rnacos/ai" Console Checked Log V3
        searchAiRegistry: search_ai_resources(AiSearchParams) -> PageJson<Vec<AiSearchHit>>;

    /// Searches configs.
    Get "/v3/console/rnacos/configs" Console ConfigList Log V3
        searchConfigs: search_configs(ConfigSearchParams) -> PageJson<Vec<FoundConfigJson<'_>>>;

    /// Searches services.
    Get "/v3/console/rnacos/services" Console NamingList Registry V3
        searchServices: search_services(ServiceSearchParams)
        -> SummaryJson<PageWithUnavailableServices<PageJson<Vec<FoundServiceJson>>>>;

    /// Searches the instances of all services by address.
    Get "/v3/console/rnacos/machines" Console NamingList Registry V3
        searchInstances: search_instances(InstanceSearchParams)
        -> Vec<InstanceWithHealthJson<'_, FoundInstanceJson<'_>>>;
}

parameters! {
    struct SearchParams {
        /// Filters by namespace. The default is all namespaces.
        Optional namespace_id "namespaceId": String,
        /// Also searches the namespaces that are in use, but were never created.
        Optional uncreated "uncreated": bool,
        /// Returns only resources whose name contains this text.
        Optional name "name": String,
    }

    struct ConfigSearchParams {
        ..search: SearchParams,
        ..ai: ExcludeAiParams,
        ..page: PageRequest,
        /// Returns only configs whose content contains this text.
        Optional content "content": String,
        /// Returns only configs in this group.
        Optional group_name "groupName": String,
        /// Returns only configs with this tag.
        Optional tag "tag": String,
        /// Comma-separated config types.
        Optional kind "type": Vec<String>,
        /// Sort order: `changed` (the default) or `name`.
        Optional order "order": String,
        /// Includes the full content of each config that matches the `content` filter.
        Optional with_text "withText": bool,
    }

    struct AiSearchParams {
        ..search: SearchParams,
        ..page: PageRequest,
        /// Filters by resource type: `mcpServer`, `agent`, `prompt` or `skill`.
        Optional kind "kind": String,
    }

    struct ServiceSearchParams {
        ..search: SearchParams,
        ..page: PageRequest,
        /// Filters by group.
        Optional group_name "groupName": String,
        /// Filters by the address of an instance.
        Optional instance "instance": String,
        /// `true` omits services without instances.
        Optional with_instances "withInstances": String,
    }
}

/// Maximum size of one config's content in search results, in bytes. The console scans the content for
/// passwords to mask.
const HIT_CONTENT_BYTES_MAX: usize = 256 << 10;
/// Maximum total size of the contents in search results, in bytes. Additional results have no content.
const TOTAL_CONTENT_BYTES_MAX: usize = 4 << 20;

/// The namespace in a request; `None` for all.
pub(super) fn optional_namespace(id: &str) -> Option<NamespaceId> {
    non_blank(id).map(NamespaceId::new)
}

/// The namespaces that a search covers.
pub(super) struct SearchScope {
    /// `None` for all.
    pub(super) namespace: Option<NamespaceId>,
    /// Whether "all" includes the namespaces that are in use, but were never created.
    includes_uncreated: bool,
}

impl SearchScope {
    pub(super) fn new(namespace: &str, includes_uncreated: bool) -> SearchScope {
        SearchScope {
            namespace: optional_namespace(namespace),
            includes_uncreated,
        }
    }

    /// `in_use` returns the namespaces that have an item of the kind that is searched for.
    pub(super) fn namespaces(
        self,
        services: &Services,
        in_use: impl FnOnce() -> Result<Vec<NamespaceId>>,
    ) -> Result<Vec<NamespaceId>> {
        if let Some(namespace) = self.namespace {
            return Ok(vec![namespace]);
        }
        let created = services.namespaces.all().into_iter();
        let mut all = Vec::from_iter(created.map(|namespace| namespace.id));
        if self.includes_uncreated {
            let mut uncreated = BTreeSet::from_iter(in_use()?);
            for id in &all {
                uncreated.remove(id);
            }
            all.extend(uncreated);
        }
        Ok(all)
    }
}

fn search_configs(call: Call<'_>, params: ConfigSearchParams) -> Result<HandlerOutput> {
    let page = params.page;
    let scope = SearchScope::new(&params.search.namespace_id, params.search.uncreated);
    let visible = call.visibility_filter(Kind::Config, scope.namespace.as_ref())?;
    // The console cannot tell from a single line whether it must mask a password, so it may ask for the full content.
    let with_text = params.with_text;
    let search = ConfigSearchQuery {
        name: SearchPattern::substring(params.search.name.trim())?,
        content: SearchPattern::substring(params.content.trim())?,
        group: params.group_name.trim().to_owned(),
        tag: params.tag.trim().to_owned(),
        kinds: params.kind,
        without_ai: params.ai.without_ai,
        order: match params.order.trim() {
            "" | "changed" => SortOrder::Changed,
            "name" => SortOrder::Name,
            other => {
                return Err(Error::Invalid(format!(
                    "invalid order '{other}': expected changed or name"
                )));
            }
        },
    };
    call.reply_with_list(move |services, list| {
        let namespaces = scope.namespaces(services, || Ok(services.namespaces.with_configs()))?;
        let found = services
            .configs
            .find_configs(&namespaces, &search, page, &visible)?;
        let room = Cell::new(if with_text { TOTAL_CONTENT_BYTES_MAX } else { 0 });
        list.reply(PageJson::with_lazy_items(&found, |hit| {
            config_hit_json(hit, &room)
        }))
    })
}

/// Renders one search hit as JSON. `room` is the remaining budget for contents, in bytes.
fn config_hit_json<'a>(hit: &'a ConfigSearchHit, room: &Cell<usize>) -> FoundConfigJson<'a> {
    let entry = &hit.entry;
    let key = &hit.entry.key;
    let fits = hit.line.is_some() && entry.content.len() <= room.get().min(HIT_CONTENT_BYTES_MAX);
    let content = fits.then(|| {
        room.set(room.get() - entry.content.len());
        entry.text()
    });
    FoundConfigJson {
        id: entry.id.0.to_string(),
        key: key.into(),
        r#type: entry.attributes.kind.as_str(),
        md5: entry.md5_hex.as_str(),
        bytes: entry.content.len(),
        app_name: &entry.attributes.app_name,
        tags: &entry.attributes.tags,
        description: entry.attributes.description.as_deref().unwrap_or_default(),
        user: &hit.user,
        modified_ms: entry.modified_ms,
        gray_versions: hit.gray_count,
        line: hit.line.as_ref().map(Cow::Borrowed),
        content,
    }
}

fn search_ai_resources(call: Call<'_>, params: AiSearchParams) -> Result<HandlerOutput> {
    let page = params.page;
    let scope = SearchScope::new(&params.search.namespace_id, params.search.uncreated);
    let name = SearchPattern::substring(params.search.name.trim())?;
    let kinds = match params.kind.trim() {
        "" => vec![
            StoredKind::McpServer,
            StoredKind::Agent,
            StoredKind::Prompt,
            StoredKind::Skill,
        ],
        "mcpServer" => vec![StoredKind::McpServer],
        "agent" => vec![StoredKind::Agent],
        "prompt" => vec![StoredKind::Prompt],
        "skill" => vec![StoredKind::Skill],
        other => {
            return Err(Error::Invalid(format!(
                "invalid kind '{other:.64}': expected mcpServer, agent, prompt or skill"
            )));
        }
    };
    let visible = call.permissions().visibility_filter_or_empty(Kind::Ai);
    call.reply_with_list(move |services, list| {
        let namespaces = scope.namespaces(services, || {
            let implicit = services.namespaces.implicit_namespaces()?;
            Ok(implicit.into_iter().map(|namespace| namespace.id).collect())
        })?;
        let found = services.ai.find(&namespaces, &kinds, &name, &visible);
        list.reply(PageJson::from(page.paginate(found)))
    })
}

fn search_services(call: Call<'_>, params: ServiceSearchParams) -> Result<HandlerOutput> {
    let page = params.page;
    let scope = SearchScope::new(&params.search.namespace_id, params.search.uncreated);
    let visible = call.visibility_filter(Kind::Naming, scope.namespace.as_ref())?;
    let configs = call.permissions().visibility_filter_or_empty(Kind::Config);
    let wanted = ServiceFilter {
        name: params.search.name.trim().to_owned(),
        group: params.group_name.trim().to_owned(),
        instance: params.instance.trim().to_owned(),
        with_instances: params.with_instances == "true",
        ignores_case: true,
    };
    call.reply_with_list(move |services, list| {
        let namespaces = scope.namespaces(services, || Ok(services.naming.namespaces_in_use()))?;
        let found =
            services
                .naming
                .registry
                .search_services(&namespaces, &wanted, page_range(page), &visible);
        let unhealthy_services = found.unhealthy;
        let instances = found.instances;
        let out = found.offline;
        let found = Page::new(page, found.count, found.listed);
        let empty =
            services
                .naming
                .subscribers
                .lost
                .list_visible(&visible, &namespaces, wanted.name_predicate());
        let found = PageJson::with_lazy_items(&found, |listed| service_hit_json(services, listed));
        list.reply(SummaryJson {
            found: PageWithUnavailableServices::new(found, &empty, &configs),
            unhealthy_services,
            instances,
            out,
        })
    })
}

/// A page of services, with totals over all matches.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "ServiceSearch")]
struct SummaryJson<Found> {
    #[serde(flatten)]
    found: Found,
    /// Number of services with problems; they are listed first.
    #[serde(rename = "troubled")]
    unhealthy_services: usize,
    /// Total number of instances of the matching services.
    instances: usize,
    /// Number of instances that were taken offline.
    out: usize,
}

/// A service in search results.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct FoundServiceJson {
    #[serde(flatten)]
    key: ServiceKeyJson,
    clusters: usize,
    instances: usize,
    /// Healthy instances, without those that were taken offline.
    healthy: usize,
    failing: usize,
    /// Instances that were taken offline.
    out: usize,
    is_protected: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    lacks_dns_name: bool,
}

fn service_hit_json(services: &Services, listed: &ListedService) -> FoundServiceJson {
    let dns = services.naming.dns.as_ref();
    FoundServiceJson {
        key: (&listed.service).into(),
        clusters: listed.counts.clusters,
        instances: listed.counts.instances,
        healthy: listed.counts.serving,
        failing: listed.counts.unhealthy_online_count(),
        out: listed.counts.offline,
        is_protected: listed.is_protected_for_consumers(),
        lacks_dns_name: dns.is_some_and(|dns| dns.has_no_dns_name(&listed.service)),
    }
}

fn search_instances(call: Call<'_>, params: InstanceSearchParams) -> Result<HandlerOutput> {
    let address = params.address.trim().to_owned();
    let only_out = params.out;
    if address.is_empty() && !only_out {
        return Err(Error::missing_parameter("address"));
    }
    let is_exact = params.exact;
    let visible = call.visibility_filter(Kind::Naming, None)?;
    let is_partial = params.warn && !visible.is_unrestricted();
    let listing = call.reply_with_list(move |services, list| {
        let machines = if is_exact {
            HostFilter::exact(&address)
        } else {
            HostFilter::from_search(&address)
        };
        let machines = if only_out {
            machines.only_offline()
        } else {
            machines
        };
        let found = services.naming.registry.find_host_instances(machines, &visible)?;
        let keys: Vec<_> = found
            .iter()
            .map(|found| (found.service.clone(), found.endpoint.clone()))
            .collect();
        let health = Handle::current().block_on(services.naming.health.cluster_reports(&keys));
        let now_ms = clock::wall_ms();
        let site = services.migration().follow.remote_address();
        let shown = found
            .iter()
            .zip(&health)
            .map(|(found, report)| InstanceWithHealthJson {
                instance: instance_hit_json(found, site.as_deref()),
                health: HealthJson::new(report, now_ms),
            });
        list.reply(LazyList(shown))
    });
    match listing? {
        HandlerOutput::Pending(listing) if is_partial => Ok(HandlerOutput::deferred(async move {
            let mut reply = listing.await?;
            let warning = "only services that you have permission to read are included; the host may have instances in other \
                 namespaces or groups";
            crate::reply::add_warning_header(reply.headers_mut(), warning);
            Ok(reply)
        })),
        response => Ok(response),
    }
}

fn instance_hit_json<'a>(found: &'a HostInstance, site: Option<&'a str>) -> FoundInstanceJson<'a> {
    FoundInstanceJson {
        namespace_id: found.service.namespace_id().as_public_str().to_owned(),
        group_name: found.service.group(),
        service_name: found.service.name(),
        ip: &found.endpoint.ip,
        port: found.endpoint.port,
        cluster_name: &found.endpoint.cluster,
        healthy: found.view.healthy,
        enabled: found.view.instance.enabled,
        weight: found.view.instance.weight,
        ephemeral: found.view.ephemeral,
        site: site.filter(|_| found.view.is_copy),
        metadata: found.view.instance.metadata.iter().collect(),
        others: found.available_elsewhere,
        until_ms: found.until_ms,
        taken_out: found.is_offline,
        registered: found.is_registered,
    }
}
