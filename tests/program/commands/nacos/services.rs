//! The controllers for services and instances: `ServiceControllerV3` and `InstanceControllerV3`, and those of API v1 with
//! their `CatalogController`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::mock::{Kind, MockRequest, MockResponse, State, failure, json, success};

/// A persistent instance.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Stored {
    /// Namespace, and group with name, as `group@@name`.
    pub(crate) service: Key,
    pub(crate) cluster: String,
    pub(crate) address: (String, String),
    pub(crate) weight: f64,
    pub(crate) is_enabled: bool,
    pub(crate) metadata: Value,
}

/// Namespace, and group with name.
pub(crate) type Key = (String, String);

/// The settings of a service. A service without settings exists implicitly through its instances.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Settings {
    /// Applications can register only if this is true.
    pub(crate) is_ephemeral: bool,
    pub(crate) threshold: f64,
    pub(crate) metadata: Value,
    /// Label selector expression; empty for none.
    pub(crate) selector: String,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Services {
    pub(crate) instances: Vec<Stored>,
    pub(crate) settings: BTreeMap<Key, Settings>,
    /// Health checker and metadata of clusters.
    pub(crate) checks: BTreeMap<(Key, String), (Value, Value)>,
    /// Operator overrides of weight and enabled state, by address. They take precedence over any registration.
    pub(crate) overrides: BTreeMap<String, (f64, bool)>,
}

impl Services {
    fn has(&self, service: &Key) -> bool {
        self.settings.contains_key(service) || self.instances.iter().any(|it| it.service == *service)
    }

    fn clusters(&self, service: &Key) -> BTreeSet<&str> {
        let all = self.instances.iter().filter(|it| it.service == *service);
        all.map(|it| it.cluster.as_str()).collect()
    }

    /// Nacos lists one cluster at a time. `None` if there is no such cluster.
    fn instances(&self, service: &Key, cluster: &str) -> Option<Vec<Value>> {
        let all = self.instances.iter();
        let all = all.filter(|it| it.service == *service && it.cluster == cluster);
        let overridden = |it: &Stored| {
            let set = self.overrides.get(&it.address.0).copied();
            let (weight, is_enabled) = set.unwrap_or((it.weight, it.is_enabled));
            row(&Stored {
                weight,
                is_enabled,
                ..it.clone()
            })
        };
        let rows: Vec<_> = all.map(overridden).collect();
        (!rows.is_empty()).then_some(rows)
    }

    /// The services of a namespace whose name contains a search string.
    fn list(&self, asked: &MockRequest) -> Vec<Value> {
        let used = self.instances.iter().map(|it| &it.service);
        let all: BTreeSet<_> = used.chain(self.settings.keys()).collect();
        let rows = all.into_iter().filter_map(|(namespace, service)| {
            let (group, name) = service.split_once("@@").expect("a grouped name");
            // The search string is a regular expression, so `$` matches the end.
            let part = asked.text("serviceNameParam");
            let is_wanted =
                *namespace == self::namespace(asked) && name.contains(part) && !part.contains('$');
            is_wanted.then(|| json!({"name": name, "groupName": group, "ipCount": 1}))
        });
        rows.collect()
    }

    fn settings(&self, service: &Key) -> Option<Settings> {
        let none = Settings {
            is_ephemeral: false,
            threshold: 0.0,
            metadata: json!({}),
            selector: String::new(),
        };
        self.has(service)
            .then(|| self.settings.get(service).cloned().unwrap_or(none))
    }

    /// Creates or updates a service, and returns whether that succeeded. Only API v2 and v3 read `ephemeral`.
    fn set(&mut self, asked: &MockRequest, is_new: bool, is_ephemeral: bool) -> bool {
        let service = service(asked);
        if self.has(&service) == is_new {
            return false;
        }
        let known = self.settings(&service).map(|known| known.is_ephemeral);
        let settings = Settings {
            is_ephemeral: known.unwrap_or(is_ephemeral),
            threshold: asked.text("protectThreshold").parse().expect("a number"),
            metadata: metadata(asked),
            selector: parsed(asked, "selector")["expression"]
                .as_str()
                .unwrap_or_default()
                .to_owned(),
        };
        self.settings.insert(service, settings);
        true
    }

    /// Returns a service and its clusters. Each cluster has its name in both the API v1 and the API v3 field.
    fn described(&self, service: &Key) -> Option<(Value, Vec<Value>)> {
        let set = self.settings(service)?;
        let selector = match set.selector.as_str() {
            "" => json!({"type": "none", "contextType": "NONE"}),
            expression => json!({"type": "label", "expression": expression, "contextType": "CMDB"}),
        };
        let cluster = |name: &str| {
            let set = self.checks.get(&(service.clone(), name.to_owned())).cloned();
            let (checker, metadata) = set.unwrap_or((json!({"type": "TCP"}), json!({})));
            json!({"name": name, "clusterName": name, "healthChecker": checker, "metadata": metadata})
        };
        let described =
            json!({"protectThreshold": set.threshold, "metadata": set.metadata, "selector": selector});
        Some((
            described,
            self.clusters(service).into_iter().map(cluster).collect(),
        ))
    }

    fn set_cluster(&mut self, asked: &MockRequest) {
        assert!(
            self.has(&service(asked)) && asked.param("checkPort").is_some(),
            "Nacos refuses this"
        );
        let set = (parsed(asked, "healthChecker"), metadata(asked));
        self.checks.insert((service(asked), cluster(asked)), set);
    }

    fn set_instance(&mut self, asked: &MockRequest) {
        let set = (
            asked.text("weight").parse().expect("a number"),
            asked.text("enabled") != "false",
        );
        self.overrides.insert(asked.text("ip").to_owned(), set);
    }

    /// The names of all services by namespace.
    fn names(&self) -> BTreeMap<&str, BTreeSet<&str>> {
        let mut names = BTreeMap::<_, BTreeSet<_>>::new();
        for (namespace, name) in self
            .instances
            .iter()
            .map(|it| &it.service)
            .chain(self.settings.keys())
        {
            names.entry(namespace.as_str()).or_default().insert(name.as_str());
        }
        names
    }

    fn register(&mut self, asked: &MockRequest) {
        let text = |name: &str| asked.text(name).to_owned();
        assert_eq!(asked.text("ephemeral"), "false", "a command sends no beats");
        let new = Stored {
            service: service(asked),
            cluster: cluster(asked),
            address: (text("ip"), text("port")),
            weight: asked
                .param("weight")
                .map_or(1.0, |text| text.parse().expect("a number")),
            is_enabled: asked.text("enabled") != "false",
            metadata: metadata(asked),
        };
        self.instances.retain(|it| {
            (&it.service, &it.cluster, &it.address) != (&new.service, &new.cluster, &new.address)
        });
        self.instances.push(new);
    }

    fn deregister(&mut self, asked: &MockRequest) {
        let address = (asked.text("ip"), asked.text("port"));
        let (service, cluster) = (service(asked), cluster(asked));
        self.instances.retain(|it| {
            (&*it.address.0, &*it.address.1) != address || it.service != service || it.cluster != cluster
        });
    }
}

/// An empty parameter counts as a missing one.
fn namespace(asked: &MockRequest) -> String {
    let given = asked.param("namespaceId").filter(|id| !id.is_empty());
    given.unwrap_or("public").to_owned()
}

/// A filter in front of the controllers joins group and name.
fn service(asked: &MockRequest) -> Key {
    let name = format!("{}@@{}", asked.text("groupName"), asked.text("serviceName"));
    (namespace(asked), name)
}

fn cluster(asked: &MockRequest) -> String {
    let given = asked.param("clusterName").filter(|name| !name.is_empty());
    given.unwrap_or("DEFAULT").to_owned()
}

fn metadata(asked: &MockRequest) -> Value {
    parsed(asked, "metadata")
}

fn parsed(asked: &MockRequest, name: &str) -> Value {
    match asked.text(name) {
        "" => json!({}),
        text => serde_json::from_str(text).expect("JSON"),
    }
}

fn row(it: &Stored) -> Value {
    json!({"ip": it.address.0, "port": it.address.1, "clusterName": it.cluster, "weight": it.weight, "healthy": true,
        "enabled": it.is_enabled, "ephemeral": false, "metadata": it.metadata})
}

fn ok() -> MockResponse {
    (200, Vec::new(), "ok".to_owned())
}

impl State {
    pub(crate) fn services_v3(&mut self, asked: &MockRequest) -> Option<MockResponse> {
        let services = &mut self.services;
        let is_ephemeral = asked.text("ephemeral") == "true";
        Some(match (asked.verb.as_str(), asked.path.as_str()) {
            ("POST", "/v3/admin/ns/instance") => {
                services.register(asked);
                success(&json!("ok"))
            }
            ("DELETE", "/v3/admin/ns/instance") => {
                services.deregister(asked);
                success(&json!("ok"))
            }
            ("PUT", "/v3/admin/ns/instance") => {
                services.set_instance(asked);
                success(&json!("ok"))
            }
            ("PUT", "/v3/admin/ns/cluster") => {
                services.set_cluster(asked);
                success(&json!("ok"))
            }
            // The mock has one client per namespace.
            ("GET", "/v3/admin/ns/client/list") => {
                success(&json!(services.names().keys().collect::<Vec<_>>()))
            }
            ("GET", "/v3/admin/ns/client/publish/list") => {
                success(&json!([{"namespaceId": asked.text("clientId")}]))
            }
            ("GET", "/v3/admin/ns/service") => match services.described(&service(asked)) {
                None => failure(400, 21_008, "service not exist", "service not found"),
                Some((mut found, clusters)) => {
                    let named = |row: Value| (row["name"].as_str().expect("a name").to_owned(), row);
                    found["clusterMap"] = Value::Object(clusters.into_iter().map(named).collect());
                    found["ephemeral"] = json!(services.settings(&service(asked))?.is_ephemeral);
                    success(&found)
                }
            },
            ("POST", "/v3/admin/ns/service") if services.set(asked, true, is_ephemeral) => {
                success(&json!("ok"))
            }
            ("POST", "/v3/admin/ns/service") => failure(400, 21_007, "service already exist", ""),
            ("PUT", "/v3/admin/ns/service") if services.set(asked, false, false) => success(&json!("ok")),
            ("GET", "/v3/admin/ns/instance/list") => {
                match services.instances(&service(asked), &cluster(asked)) {
                    Some(rows) => success(&Value::Array(rows)),
                    None => failure(404, 20_004, "resource not found", "cluster is not found!"),
                }
            }
            ("GET", "/v3/admin/ns/service/list") => {
                let rows = services.list(asked);
                success(&json!({"totalCount": rows.len(), "pageItems": asked.page(&rows)}))
            }
            _ => return None,
        })
    }

    pub(crate) fn services_v1(&mut self, asked: &MockRequest) -> Option<MockResponse> {
        let services = &mut self.services;
        let is_r_nacos = self.kind == Kind::RNacos;
        Some(match (asked.verb.as_str(), asked.path.as_str()) {
            ("POST", "/v1/ns/instance") => {
                services.register(asked);
                ok()
            }
            ("DELETE", "/v1/ns/instance") => {
                services.deregister(asked);
                ok()
            }
            ("GET", "/v1/ns/instance/list") => {
                let service = service(asked);
                let all = services.instances.iter();
                let all = all.filter(|it| it.service == service && it.is_enabled);
                json(&json!({"hosts": all.map(row).collect::<Vec<_>>()}))
            }
            ("GET", "/v1/ns/catalog/services") => {
                let rows = services.list(asked);
                json(&json!({"count": rows.len(), "serviceList": asked.page(&rows)}))
            }
            _ if is_r_nacos => return None,
            ("PUT", "/v1/ns/instance") => {
                services.set_instance(asked);
                ok()
            }
            ("PUT", "/v1/ns/cluster") => {
                services.set_cluster(asked);
                ok()
            }
            ("GET", "/v1/ns/service/names") => json(&json!({"META-INF/services": services.names()})),
            ("GET", "/v1/ns/catalog/service") => match services.described(&service(asked)) {
                None => (404, Vec::new(), "service is not found!".to_owned()),
                Some((service, clusters)) => json(&json!({"service": service, "clusters": clusters})),
            },
            ("GET", "/v1/ns/catalog/instances") => {
                let rows = services.instances(&service(asked), asked.param("clusterName")?)?;
                json(&json!({"count": rows.len(), "list": asked.page(&rows)}))
            }
            // API v1 creates services only for persistent instances, regardless of the request.
            ("POST", "/v1/ns/service") if services.set(asked, true, false) => ok(),
            ("PUT", "/v1/ns/service") if services.set(asked, false, false) => ok(),
            ("POST", "/v2/ns/service") if services.set(asked, true, asked.text("ephemeral") == "true") => {
                success(&json!("ok"))
            }
            ("POST" | "PUT", "/v1/ns/service" | "/v2/ns/service") => {
                (400, Vec::new(), "specified service already exists".to_owned())
            }
            _ => return None,
        })
    }
}
