//! Finds implicit namespaces, which applications use although they were never created. No server includes them in its
//! namespace list.

use std::collections::BTreeSet;

use http::Method;
use serde_json::Value;

use super::{Client, ClientError, Namespace, Result, first_field_as_string};

/// Number of configs per page. Nacos 1 and 2 send their contents too.
const CONFIG_SEARCH_PAGE_SIZE: &str = "500";
const SEARCH_ATTEMPTS: u32 = 4;
/// Maximum number of namespaces that are searched for.
const NAMESPACE_IDS_MAX: usize = 10_000;
/// Maximum number of Nacos 3 clients whose services are queried, with one request each.
const SCANNED_NACOS_CLIENTS_MAX: usize = 20_000;

/// If Nacos has at most this many clients, each client is queried for its services even if the known namespaces account
/// for all services.
const FULL_SCAN_CLIENTS_MAX: usize = 500;

/// Maximum number of services without a namespace that are collected, and named in the message.
const NAMED_SERVICES_MAX: usize = 100;

/// Namespaces that contain configs or services but were never created.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImplicitNamespaces {
    /// IDs of the namespaces.
    pub ids: BTreeSet<String>,
    /// Reason why the list of namespaces may be incomplete.
    pub incomplete_reason: Option<String>,
    /// Up to 100 services that gRPC clients have registered under the empty namespace, as `GROUP@@name`. Nacos keeps
    /// them apart from `public`, and its HTTP API cannot read their instances.
    pub services_without_namespace: BTreeSet<String>,
}

impl ImplicitNamespaces {
    /// Names the services without a namespace, and says what to do; `None` if there are none.
    pub fn describe_services_without_namespace(&self) -> Option<String> {
        if self.services_without_namespace.is_empty() {
            return None;
        }
        let names = Vec::from_iter(self.services_without_namespace.iter().map(String::as_str));
        Some(format!(
            "services that Nacos lists under the empty namespace cannot be synced: {}; set the namespace `public` in \
             their providers and consumers, restart them, and wait about two minutes until Nacos has removed the empty \
             services",
            names.join(", ")
        ))
    }
}

/// Namespace IDs, with `public` for the default namespace.
#[derive(Debug)]
struct NamespaceIdSet {
    ids: BTreeSet<String>,
    services_without_namespace: BTreeSet<String>,
}

impl NamespaceIdSet {
    fn add_service(&mut self, namespace: &str, grouped_name: &str) -> Result<()> {
        if namespace.is_empty() && self.services_without_namespace.len() < NAMED_SERVICES_MAX {
            self.services_without_namespace.insert(grouped_name.to_owned());
        }
        self.add(namespace)
    }

    fn add(&mut self, id: &str) -> Result<()> {
        if self.ids.len() >= NAMESPACE_IDS_MAX {
            return Err(ClientError::Refused(
                format!("the server has more than {NAMESPACE_IDS_MAX} namespaces").into(),
            ));
        }
        self.ids
            .insert(if id.is_empty() { "public" } else { id }.to_owned());
        Ok(())
    }
}

impl Client {
    /// Returns the namespaces that are in use but not in `created`, as far as the server reports them.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn find_implicit_namespaces(&mut self, created: &[Namespace]) -> Result<ImplicitNamespaces> {
        // Some servers never allow the search, so a failure is only reported. A temporary one must not hide data.
        let mut found = self.search_namespaces(created).await?;
        for _ in 1..SEARCH_ATTEMPTS {
            if found.incomplete_reason.is_some() {
                found = self.search_namespaces(created).await?;
            }
        }
        Ok(found)
    }

    async fn search_namespaces(&mut self, created: &[Namespace]) -> Result<ImplicitNamespaces> {
        let mut ids = NamespaceIdSet {
            ids: created.iter().map(|one| one.id.clone()).collect(),
            services_without_namespace: BTreeSet::new(),
        };
        let searches = if self.is_rnacos().await? {
            vec![self.collect_rnacos_namespaces(&mut ids).await]
        } else {
            let of_configs = self.collect_config_namespaces(created, &mut ids).await;
            vec![of_configs, self.collect_service_namespaces(&mut ids).await]
        };
        let mut incomplete_reason = None;
        for error in searches.into_iter().filter_map(Result::err) {
            if let ClientError::Unreachable(_) = error {
                return Err(error);
            }
            incomplete_reason = Some(error.to_string());
        }
        let NamespaceIdSet {
            mut ids,
            services_without_namespace,
        } = ids;
        for one in created {
            ids.remove(&one.id);
        }
        ids.remove("public");
        Ok(ImplicitNamespaces {
            ids,
            incomplete_reason,
            services_without_namespace,
        })
    }

    async fn collect_rnacos_namespaces(&mut self, ids: &mut NamespaceIdSet) -> Result<()> {
        let params = [("uncreated", "true")];
        let rows = self
            .request_extension(Method::GET, "/v3/admin/core/namespace/list", &params)
            .await?;
        for row in rows.as_array().into_iter().flatten() {
            ids.add(&first_field_as_string(row, &["namespace"]))?;
        }
        // A namespace that was created since the caller listed them would be in neither list.
        for created in self.namespaces().await? {
            ids.add(&created.id)?;
        }
        self.collect_namespaces_from_service_names(ids).await
    }

    /// Finds the namespaces that contain configs. Nacos accepts `*` as the namespace of a search.
    async fn collect_config_namespaces(
        &mut self,
        created: &[Namespace],
        ids: &mut NamespaceIdSet,
    ) -> Result<()> {
        let page = |number, size| [("search", "blur"), ("pageNo", number), ("pageSize", size)];
        let (_, total) = self.fetch_config_page(("*", "", ""), &page("1", "1")).await?;
        let count =
            |all: &[Namespace]| -> u64 { all.iter().map(|one| one.configs.parse().unwrap_or(0)).sum() };
        // Nacos counts configs with SQL's LIKE, for which `_` is any character. Such counts may include other
        // namespaces. They are read again, because a deletion since the first list would hide as many other configs.
        if total == count(created)
            && !created.iter().any(|one| one.id.contains('_'))
            && total == count(&self.namespaces().await?)
        {
            return Ok(());
        }
        let mut seen = 0;
        for number in 1_u64.. {
            let number = number.to_string();
            let page = [
                ("search", "blur"),
                ("pageNo", &*number),
                ("pageSize", CONFIG_SEARCH_PAGE_SIZE),
            ];
            let (rows, _) = self.fetch_config_page(("*", "", ""), &page).await?;
            for row in &rows {
                ids.add(&first_field_as_string(row, &["namespaceId", "tenant"]))?;
            }
            seen += rows.len() as u64;
            if rows.is_empty() || seen >= total {
                break;
            }
        }
        Ok(())
    }

    async fn collect_service_namespaces(&mut self, ids: &mut NamespaceIdSet) -> Result<()> {
        if self.is_v1_only {
            return self.collect_namespaces_from_service_names(ids).await;
        }
        // Nacos 3 reports registrations only per client.
        let clients = self
            .request_v3(Method::GET, "/v3/admin/ns/client/list", &[])
            .await?;
        let clients = clients.as_ref().and_then(Value::as_array);
        let clients = clients.map(Vec::as_slice).unwrap_or_default();
        if clients.len() > FULL_SCAN_CLIENTS_MAX && self.namespaces_cover_all_services(ids).await? {
            return Ok(());
        }
        for client in clients
            .iter()
            .take(SCANNED_NACOS_CLIENTS_MAX)
            .filter_map(Value::as_str)
        {
            let path = "/v3/admin/ns/client/publish/list";
            let services = match self.request_v3(Method::GET, path, &[("clientId", client)]).await {
                // The client disconnected in the meantime.
                Err(ClientError::NotFound(_)) => continue,
                services => services?.unwrap_or_default(),
            };
            for service in services.as_array().into_iter().flatten() {
                let namespace = first_field_as_string(service, &["namespaceId"]);
                let group = first_field_as_string(service, &["groupName"]);
                let name = first_field_as_string(service, &["serviceName"]);
                ids.add_service(&namespace, &format!("{group}@@{name}"))?;
            }
        }
        if clients.len() > SCANNED_NACOS_CLIENTS_MAX {
            return Err(ClientError::Refused(
                format!("the server has more than {SCANNED_NACOS_CLIENTS_MAX} clients").into(),
            ));
        }
        Ok(())
    }

    /// Whether these namespaces account for all services that Nacos 3 counts. It updates the count every 15 s.
    async fn namespaces_cover_all_services(&mut self, ids: &NamespaceIdSet) -> Result<bool> {
        let params = [("onlyStatus", "false")];
        let metrics = self
            .request_v3(Method::GET, "/v3/admin/ns/ops/metrics", &params)
            .await?;
        let mut known = 0;
        for id in &ids.ids {
            known += self.service_count(id).await?;
        }
        Ok(metrics.and_then(|metrics| metrics.get("serviceCount")?.as_u64()) == Some(known))
    }

    /// Finds the namespaces that contain services, through a route that lists service names across
    /// namespaces.
    async fn collect_namespaces_from_service_names(&mut self, ids: &mut NamespaceIdSet) -> Result<()> {
        let response = self
            .request_v1_json(Method::GET, "/v1/ns/service/names", &[])
            .await?;
        let all = ["services", "META-INF/services"]
            .iter()
            .find_map(|name| response.get(name)?.as_object());
        for (id, names) in all.into_iter().flatten() {
            for name in names.as_array().into_iter().flatten() {
                ids.add_service(id, name.as_str().unwrap_or_default())?;
            }
        }
        Ok(())
    }
}
