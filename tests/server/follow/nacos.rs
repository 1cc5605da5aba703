//! A minimal mock of Nacos 2 with API v1. Three behaviors of its registry matter for sync:
//!
//! * Each client has one instance of a service: a second registration replaces the first. An HTTP client is an address
//!   and a port.
//! * Clients are independent of each other. If two of them register the same address, it is listed twice.
//! * An operator's weight override masks the weight of later registrations.
//!
//! `tests/suites/migration/mock` models all its behaviors, and is compared with the real server.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use domain::model::Md5;
use serde_json::{Value, json};

/// HTTP clients expire after this time without a heartbeat, unless their metadata sets another. In Nacos it is 30 s.
pub(crate) const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(20);
/// How long Nacos lists a long poll, even if its client has exited.
const LONG_POLL_TIMEOUT: Duration = Duration::from_millis(29_500);

/// A service instance that a client registered with the mock Nacos.
#[derive(Clone, Debug)]
pub(crate) struct RegisteredInstance {
    pub(crate) ip: String,
    pub(crate) port: u16,
    pub(crate) weight: f64,
    pub(crate) metadata: Value,
    pub(crate) is_ephemeral: bool,
}

#[derive(Default)]
pub(crate) struct MockNacosState {
    /// Contents by tenant, group and Data ID.
    pub(crate) configs: BTreeMap<[String; 3], String>,
    /// Instances by client and service.
    pub(crate) clients: BTreeMap<(String, String), RegisteredInstance>,
    last_heartbeats: BTreeMap<String, Instant>,
    /// Weights that operators have set, by port.
    weights: BTreeMap<u16, f64>,
    /// Addresses that are listed twice, and since when.
    duplicates: BTreeMap<(String, String, u16), Instant>,
    /// The longest time for which an address was listed twice.
    pub(crate) longest_duplicate: Duration,
    /// The grouped names of the services that gRPC clients have registered under the empty namespace.
    pub(crate) services_without_namespace: Vec<String>,
    /// Whether all requests are rejected with 403.
    pub(crate) is_closed: bool,
    /// Number of requests that were rejected with 403.
    pub(crate) refused: u32,
    /// Number of heartbeats that kept an instance alive, by IP address and port.
    beats: BTreeMap<String, u32>,
    /// The address and the start of a long poll for the configs of the group `g`.
    pub(crate) long_poll: Option<(&'static str, Instant)>,
}

/// What the nodes of a cluster do not share.
#[derive(Default)]
pub(crate) struct MockNodeState {
    /// Whether the node closes every connection.
    pub(crate) is_stopped: bool,
    /// The applications that are connected to the node over gRPC.
    pub(crate) connected_ips: Vec<&'static str>,
    /// Whether the form of a POST to a naming route is lost, as in Nacos 1.4.8.
    pub(crate) ignores_naming_forms: bool,
}

/// A running mock server. It runs until the test process exits.
#[derive(Clone)]
pub(crate) struct MockNacos {
    pub(crate) url: String,
    state: Arc<Mutex<MockNacosState>>,
    node: Arc<Mutex<MockNodeState>>,
}

type Params = BTreeMap<String, String>;

impl MockNacos {
    pub(crate) fn start() -> MockNacos {
        MockNacos::start_node(Arc::default())
    }

    /// Starts another node of the same cluster.
    pub(crate) fn add_node(&self) -> MockNacos {
        MockNacos::start_node(Arc::clone(&self.state))
    }

    fn start_node(state: Arc<Mutex<MockNacosState>>) -> MockNacos {
        let (listener, grpc) = bind_port_pair();
        // Hold the gRPC port as well: a syncing server also connects to it, so it must not belong to another server.
        std::thread::spawn(move || grpc.incoming().for_each(drop));
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let nacos = MockNacos {
            url,
            state,
            node: Arc::default(),
        };
        let server = nacos.clone();
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let server = server.clone();
                std::thread::spawn(move || server.serve(&socket));
            }
        });
        nacos
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, MockNacosState> {
        self.state.lock().expect("no panic")
    }

    pub(crate) fn node(&self) -> MutexGuard<'_, MockNodeState> {
        self.node.lock().expect("no panic")
    }

    pub(crate) fn publish(&self, group: &str, data_id: &str, content: &str) {
        let key = ["", group, data_id].map(str::to_owned);
        self.state().configs.insert(key, content.to_owned());
    }

    pub(crate) fn config(&self, group: &str, data_id: &str) -> Option<String> {
        let key = ["", group, data_id].map(str::to_owned);
        self.state().configs.get(&key).cloned()
    }

    /// Simulates an application that registers over gRPC. Its instance stays until it is removed.
    pub(crate) fn connect(&self, service: &str, ip: &str, port: u16) {
        let registered = RegisteredInstance {
            ip: ip.to_owned(),
            port,
            weight: 1.0,
            metadata: json!({"by": "application"}),
            is_ephemeral: true,
        };
        let client = (format!("grpc {ip}:{port}"), format!("DEFAULT_GROUP@@{service}"));
        let mut state = self.state();
        state.clients.insert(client, registered);
        state.track_duplicates();
    }

    pub(crate) fn disconnect(&self, ip: &str, port: u16) {
        let id = format!("grpc {ip}:{port}");
        let mut state = self.state();
        state.clients.retain(|(client, _), _| *client != id);
        state.track_duplicates();
    }

    /// Overrides the weight of an instance, as an operator would.
    pub(crate) fn override_weight(&self, port: u16, weight: f64) {
        self.state().weights.insert(port, weight);
    }

    /// Number of heartbeats that have kept an instance alive.
    pub(crate) fn heartbeat_count(&self, address: &str) -> u32 {
        self.state().beats.get(address).copied().unwrap_or_default()
    }

    /// Time since the last heartbeat or registration of an HTTP client.
    pub(crate) fn silence_of(&self, address: &str) -> Duration {
        self.state().last_heartbeats[&format!("{address}#true")].elapsed()
    }

    /// Address and weight of each instance that is listed for a service.
    pub(crate) fn listed_instances(&self, service: &str) -> Vec<(String, f64)> {
        let grouped = format!("DEFAULT_GROUP@@{service}");
        let mut state = self.state();
        state.expire_clients();
        let clients = state.clients.iter().filter(|((_, name), _)| *name == grouped);
        clients
            .map(|(_, it)| (format!("{}:{}", it.ip, it.port), state.weight(it)))
            .collect()
    }

    fn serve(&self, socket: &TcpStream) -> Option<()> {
        let mut reader = BufReader::new(socket);
        loop {
            let (verb, path, params) = read_request(&mut reader, self)?;
            if self.node().is_stopped {
                return None;
            }
            let (status, body) = if path == "/v2/core/loader/current" {
                (200, self.node().list_connections().to_string())
            } else {
                let mut state = self.state();
                let response = state.handle_request(&verb, &path, &params);
                state.track_duplicates();
                response
            };
            let length = body.len();
            let response = format!("HTTP/1.1 {status} X\r\ncontent-length: {length}\r\n\r\n{body}");
            let mut socket = socket;
            socket.write_all(response.as_bytes()).ok()?;
        }
    }
}

/// Listens on a pair of ports: for HTTP, and 1,000 above it for gRPC.
fn bind_port_pair() -> (TcpListener, TcpListener) {
    let listen = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("a free port");
    let http = support::ports::next_free_port();
    (listen(http), listen(http + 1_000))
}

fn read_request(reader: &mut BufReader<&TcpStream>, nacos: &MockNacos) -> Option<(String, String, Params)> {
    let mut line = String::new();
    reader.read_line(&mut line).ok().filter(|read| *read > 0)?;
    let mut words = line.split(' ');
    let (verb, target) = (words.next()?.to_owned(), words.next()?.to_owned());
    let mut length = 0;
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).ok()?;
        let Some((name, value)) = line.trim_end().split_once(": ") else {
            break;
        };
        if name.eq_ignore_ascii_case("content-length") {
            length = value.parse().expect("a number");
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    let (path, query) = target.split_once('?').unwrap_or((&target, ""));
    if verb == "POST" && path.contains("/v1/ns/") && nacos.node().ignores_naming_forms {
        body.clear();
    }
    let query = form_urlencoded::parse(query.as_bytes()).into_owned();
    let params = query.chain(form_urlencoded::parse(&body).into_owned());
    let path = path.strip_prefix("/nacos").unwrap_or(path).to_owned();
    Some((verb, path, params.collect()))
}

impl MockNodeState {
    fn list_connections(&self) -> Value {
        let rows = self.connected_ips.iter().map(|ip| {
            let details =
                json!({"clientIp": ip, "version": "Nacos-Java-Client:v2.4.3", "labels": {"source": "sdk"}});
            (*ip, json!({"metaInfo": details}))
        });
        rows.collect()
    }
}

impl MockNacosState {
    fn weight(&self, instance: &RegisteredInstance) -> f64 {
        self.weights
            .get(&instance.port)
            .copied()
            .unwrap_or(instance.weight)
    }

    fn track_duplicates(&mut self) {
        let mut seen = BTreeMap::new();
        for ((_, service), it) in &self.clients {
            *seen.entry((service.clone(), it.ip.clone(), it.port)).or_insert(0) += 1;
        }
        let now = Instant::now();
        self.duplicates.retain(|address, _| seen.contains_key(address));
        for (address, times) in seen {
            if times > 1 {
                let since = *self.duplicates.entry(address).or_insert(now);
                self.longest_duplicate = self.longest_duplicate.max(now - since);
            } else if let Some(since) = self.duplicates.remove(&address) {
                self.longest_duplicate = self.longest_duplicate.max(now - since);
            }
        }
    }

    fn expire_clients(&mut self) {
        let beaten = &self.last_heartbeats;
        self.clients.retain(|(client, _), instance| {
            let own_timeout = instance.metadata["preserved.ip.delete.timeout"].as_str();
            let timeout = own_timeout.map_or(HEARTBEAT_TIMEOUT, |ms| {
                Duration::from_millis(ms.parse().expect("a number"))
            });
            beaten.get(client).is_none_or(|beaten| beaten.elapsed() < timeout)
        });
    }

    fn handle_request(&mut self, verb: &str, path: &str, params: &Params) -> (u16, String) {
        self.expire_clients();
        if self.is_closed {
            self.refused += 1;
            return (403, "closed".to_owned());
        }
        let text = |name: &str| params.get(name).map(String::as_str).unwrap_or_default();
        let key = ["tenant", "group", "dataId"].map(|name| text(name).to_owned());
        let is_ephemeral = text("ephemeral") != "false";
        let client = (
            format!("{}:{}#{is_ephemeral}", text("ip"), text("port")),
            text("serviceName").to_owned(),
        );
        let json = |value: Value| (200, value.to_string());
        match (verb, path) {
            ("GET", "/v1/console/server/state") => json(json!({"version": "2.4.3"})),
            ("GET", "/v1/console/namespaces") => json(json!({"code": 200, "data": [
                {"namespace": "", "namespaceShowName": "public", "configCount": 0}
            ]})),
            ("GET", "/v1/cs/configs") if !text("search").is_empty() => {
                json(self.list_configs(text("pageNo")))
            }
            ("GET", "/v1/cs/configs") if text("beta") == "true" => json(json!({"code": 200, "data": null})),
            ("GET", "/v1/cs/configs/listener") => {
                // The gRPC connection of a sync reports no address.
                let mut listeners = BTreeMap::from([("", "md5")]);
                let long_poll = self
                    .long_poll
                    .filter(|(_, began)| began.elapsed() < LONG_POLL_TIMEOUT && key[1] == "g");
                listeners.extend(long_poll.map(|(ip, _)| (ip, "md5")));
                json(json!({"collectStatus": 200, "lisentersGroupkeyStatus": listeners}))
            }
            ("GET", "/v1/cs/configs") if text("show") != "all" => match self.configs.get(&key) {
                None => (404, "config data not exist".to_owned()),
                Some(content) => (200, content.clone()),
            },
            ("GET", "/v1/cs/configs") => match self.configs.get(&key) {
                None => (200, String::new()),
                Some(content) => json(json!({
                    "dataId": key[2], "group": key[1], "content": content, "type": "text",
                    "md5": Md5::of(content.as_bytes()).to_string(),
                })),
            },
            ("POST", "/v1/cs/configs") => {
                self.configs.insert(key, text("content").to_owned());
                (200, "true".to_owned())
            }
            ("DELETE", "/v1/cs/configs") => {
                self.configs.remove(&key);
                (200, "true".to_owned())
            }
            ("GET", "/v1/ns/catalog/services") if text("withInstances") == "true" => {
                json(self.list_services())
            }
            ("GET", "/v1/ns/catalog/services") => json(self.list_service_names()),
            ("GET", "/v1/ns/catalog/instances") if text("clusterName").is_empty() => {
                (404, "cluster  is not found!".to_owned())
            }
            ("GET", "/v1/ns/catalog/instances") => {
                let mut all = self.clients.iter();
                let one = all.find(|((_, service), _)| *service == client.1);
                let is_ephemeral = one.is_none_or(|(_, it)| it.is_ephemeral);
                json(json!({"count": 1, "list": [{"ephemeral": is_ephemeral}]}))
            }
            ("GET", "/v1/ns/service/names") => {
                json(json!({"META-INF/services": {"": self.services_without_namespace}}))
            }
            ("GET", "/v1/ns/service/subscribers") => json(json!({"count": 0, "subscribers": []})),
            ("POST", "/v1/ns/instance") if client.1.is_empty() => {
                (400, "caused: Param 'serviceName' is required.;".to_owned())
            }
            ("POST", "/v1/ns/instance") => {
                self.register(client, params, is_ephemeral);
                (200, "ok".to_owned())
            }
            ("PUT", "/v1/ns/instance") => {
                let (port, weight) = (text("port").parse(), text("weight").parse());
                self.weights
                    .insert(port.expect("a port"), weight.expect("a weight"));
                (200, "ok".to_owned())
            }
            ("DELETE", "/v1/ns/instance") => {
                self.clients.remove(&client);
                (200, "ok".to_owned())
            }
            ("PUT", "/v1/ns/instance/beat") => {
                let is_known = self.clients.contains_key(&client);
                let address = format!("{}:{}", text("ip"), text("port"));
                *self.beats.entry(address).or_default() += u32::from(is_known);
                self.last_heartbeats.insert(client.0, Instant::now());
                let code = if is_known { 10_200 } else { 20_404 };
                json(json!({"code": code, "clientBeatInterval": 5_000, "lightBeatEnabled": true}))
            }
            _ => (
                404,
                json!({"status": 404, "error": "Not Found", "path": path}).to_string(),
            ),
        }
    }

    fn register(&mut self, client: (String, String), params: &Params, is_ephemeral: bool) {
        let text = |name: &str| params.get(name).map(String::as_str).unwrap_or_default();
        let registered = RegisteredInstance {
            ip: text("ip").to_owned(),
            port: text("port").parse().expect("a port"),
            weight: text("weight").parse().expect("a weight"),
            metadata: serde_json::from_str(text("metadata")).expect("metadata"),
            is_ephemeral,
        };
        if is_ephemeral {
            self.last_heartbeats.insert(client.0.clone(), Instant::now());
        }
        self.clients.insert(client, registered);
    }

    fn list_configs(&self, page: &str) -> Value {
        let rows = self.configs.iter().map(|(key, content)| {
            json!({"tenant": key[0], "group": key[1], "dataId": key[2], "content": content, "type": "text"})
        });
        let rows: Vec<_> = rows.collect();
        let count = rows.len();
        json!({"totalCount": count, "pageItems": if page == "1" { rows } else { Vec::new() }})
    }

    /// The names of all services.
    fn list_service_names(&self) -> Value {
        let names: BTreeSet<&str> = self.clients.keys().map(|(_, service)| &**service).collect();
        let rows = names.iter().map(|grouped| {
            let (group, name) = grouped.split_once("@@").expect("a group");
            json!({"name": name, "groupName": group, "ipCount": 1, "healthyInstanceCount": 1})
        });
        json!({"count": names.len(), "serviceList": Value::from_iter(rows)})
    }

    /// Each service with all instances, as `CatalogController` lists them with `withInstances=true`.
    fn list_services(&self) -> Value {
        let mut services: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
        for ((_, service), it) in &self.clients {
            services.entry(service).or_default().push(json!({
                "valid": true, "ip": it.ip, "port": it.port, "weight": self.weight(it), "enabled": true, "metadata": it.metadata,
            }));
        }
        let rows = services.into_iter().map(|(grouped, hosts)| {
            let (group, name) = grouped.split_once("@@").expect("a group");
            json!({"serviceName": name, "groupName": group, "clusterMap": {"DEFAULT": {"hosts": hosts}}, "metadata": {}})
        });
        Value::Array(rows.collect())
    }
}
