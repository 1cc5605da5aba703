//! The stored data, and what a plain namespace would have to hold to look like a child.

use std::collections::{BTreeMap, BTreeSet};

pub(super) type Namespace = &'static str;
pub(super) type DataId = &'static str;
pub(super) type Service = &'static str;
/// The weights of the instances in a list, by IP address.
pub(super) type Hosts = BTreeMap<String, u64>;

pub(super) const NAMESPACES: [Namespace; 4] = ["public", "common", PARENT, CHILD];
/// The first parent of [`CHILD`].
pub(super) const PARENT: Namespace = "dev";
/// The only namespace without a secret.
pub(super) const CHILD: Namespace = "ann";
pub(super) const GROUP: &str = "DEFAULT_GROUP";
pub(super) const DATA_IDS: [DataId; 2] = ["app", "redis"];
pub(super) const SERVICES: [Service; 3] = ["cart", "orders", "stock"];
/// Each host is in a cluster of its own.
pub(super) const CLUSTERS: [&str; 2] = ["east", "west"];
pub(super) const SECRET: &str = "password";
pub(super) const REFERENCE: &str = "${rnacos.secret.password}";
const CHAIN_LENGTH_MAX: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum User {
    Admin,
    /// May read all configs, services and secrets.
    Service,
    /// May do anything in [`CHILD`], but is missing a grant for the secrets of other namespaces.
    Developer,
}

/// The clients that a version is for. Each client belongs to one gray audience at most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Audience {
    Everybody,
    Beta,
    Tagged,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) parent: Namespace,
    pub(super) services: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Address {
    pub(super) namespace: Namespace,
    pub(super) service: Service,
    pub(super) host: usize,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Instance {
    /// Differs for each registration.
    pub(super) weight: u64,
    pub(super) is_enabled: bool,
    pub(super) is_healthy: bool,
}

/// The version that a client gets.
#[derive(Clone, Debug)]
pub(super) struct Effective {
    pub(super) source: Namespace,
    pub(super) audience: Audience,
    /// With the value of the secret.
    pub(super) content: String,
    pub(super) uses_secret: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Model {
    pub(super) links: BTreeMap<Namespace, Link>,
    pub(super) versions: BTreeMap<(Namespace, DataId, Audience), String>,
    pub(super) secrets: BTreeMap<Namespace, String>,
    pub(super) instances: BTreeMap<Address, Instance>,
    /// The services whose instances are persistent.
    pub(super) persistent: BTreeSet<(Namespace, Service)>,
    /// The services that have ever had an instance. They stay listed for a while.
    pub(super) known_services: BTreeSet<(Namespace, Service)>,
    /// Makes each content, password and weight unique.
    pub(super) counter: u64,
}

impl Address {
    pub(super) fn ip(self) -> String {
        let service = SERVICES.iter().position(|service| *service == self.service);
        let service = service.expect("a service");
        format!("{}{service}.{}", ip_prefix(self.namespace), self.host + 1)
    }
}

/// The start of the IP addresses of all instances of a namespace.
pub(super) fn ip_prefix(namespace: Namespace) -> String {
    let number = NAMESPACES.iter().position(|other| *other == namespace);
    format!("10.{}.", number.expect("a namespace") + 1)
}

impl Model {
    pub(super) fn next_number(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    /// The namespace and its ancestors, nearest first.
    pub(super) fn chain(&self, namespace: Namespace) -> Vec<Namespace> {
        self.follow_links(namespace, |_| true)
    }

    /// Like [`Model::chain`], up to the first link without services.
    pub(super) fn service_chain(&self, namespace: Namespace) -> Vec<Namespace> {
        self.follow_links(namespace, |link| link.services)
    }

    fn follow_links(&self, namespace: Namespace, follows: fn(&Link) -> bool) -> Vec<Namespace> {
        let parent = |child: &Namespace| {
            let link = self.links.get(child).filter(|link| follows(link))?;
            Some(link.parent)
        };
        // The limit ends a cycle.
        std::iter::successors(Some(namespace), parent)
            .take(CHAIN_LENGTH_MAX + 1)
            .collect()
    }

    pub(super) fn has_valid_links(&self) -> bool {
        NAMESPACES
            .into_iter()
            .all(|namespace| self.chain(namespace).len() <= CHAIN_LENGTH_MAX)
    }

    pub(super) fn effective(
        &self,
        namespace: Namespace,
        data_id: DataId,
        client: Audience,
    ) -> Option<Effective> {
        for source in self.chain(namespace) {
            for audience in [client, Audience::Everybody] {
                let Some(stored) = self.versions.get(&(source, data_id, audience)) else {
                    continue;
                };
                let password = self.secrets.get(source).map_or(REFERENCE, String::as_str);
                return Some(Effective {
                    source,
                    audience,
                    content: stored.replace(REFERENCE, password),
                    uses_secret: stored.contains(REFERENCE),
                });
            }
        }
        None
    }

    /// The nearest namespace in which the service has any instance.
    pub(super) fn service_source(&self, namespace: Namespace, service: Service) -> Option<Namespace> {
        let has_instance = |source: &Namespace| self.instances_of(source, service).next().is_some();
        self.service_chain(namespace).into_iter().find(has_instance)
    }

    /// The list for a consumer that selects one cluster, or all of them with an empty name.
    pub(super) fn hosts(&self, namespace: Namespace, service: Service, cluster: &str) -> Hosts {
        let source = self.service_source(namespace, service).unwrap_or(namespace);
        self.instances_of(source, service)
            .filter(|(_, instance)| instance.is_enabled)
            .filter(|(address, _)| cluster.is_empty() || CLUSTERS[address.host] == cluster)
            .map(|(address, instance)| (address.ip(), instance.weight))
            .collect()
    }

    fn instances_of(
        &self,
        namespace: Namespace,
        service: Service,
    ) -> impl Iterator<Item = (&Address, &Instance)> {
        let instances = self.instances.iter();
        instances.filter(move |(address, _)| address.namespace == namespace && address.service == service)
    }

    pub(super) fn is_persistent(&self, address: Address) -> bool {
        self.persistent.contains(&(address.namespace, address.service))
    }
}
