//! The requests of an SDK, over gRPC or HTTP.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicU16;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use domain::model::Md5;
use harness::grpc::{ClientOptions, SdkClient};
use http::{Request, Response, StatusCode};
use parking_lot::Mutex;
use proto::nacos::config::{ConfigBatchListenRequest, ConfigQueryRequest, ListenContext};
use proto::nacos::naming::{ServiceListRequest, ServiceQueryRequest, SubscribeServiceRequest};
use proto::nacos::{self, Message, Payload};
use serde_json::{Value, json};

use super::Checked;
use super::cluster::{self, Cluster};
use super::model::{Audience, DATA_IDS, DataId, GROUP, Hosts, Namespace, Service, User};

pub(super) const BETA_IP: &str = "10.0.0.1";
pub(super) const TAG: &str = "canary";
const OTHER_IP: &str = "10.0.0.2";
const TAG_HEADER: &str = "Vipserver-Tag";
/// The headers in which `/v1` describes a config.
const CONFIG_HEADERS: [&str; 6] = [
    "content-md5",
    "config-type",
    "encrypted-data-key",
    "isbeta",
    "tag",
    "last-modified",
];

/// The server derives the ID of a connection from the time and the client's address.
static NEXT_PORT: AtomicU16 = AtomicU16::new(0);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    /// With the version that the SDK reports.
    Grpc(&'static str),
    Http,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum ApiVersion {
    V1,
    V2,
    V3,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Profile {
    pub(super) protocol: Protocol,
    pub(super) namespace: Namespace,
    pub(super) user: User,
    pub(super) audience: Audience,
    /// The cluster that the client selects; empty for all.
    pub(super) clusters: &'static str,
}

/// What a read means to an SDK.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Read {
    Found(String),
    Missing,
    Denied,
    /// The SDK keeps its copy, and retries.
    Failed(String),
}

#[derive(Debug)]
pub(super) struct ConfigResponse {
    pub(super) read: Read,
    /// The other fields or headers.
    pub(super) details: Value,
    /// The source that an HTTP response names.
    pub(super) source: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct InstanceList {
    pub(super) timestamp: u64,
    pub(super) hosts: Hosts,
    /// The instances with all their fields.
    pub(super) details: Value,
}

pub(super) struct Client {
    pub(super) profile: Profile,
    pub(super) node: usize,
    /// The API of an HTTP client.
    pub(super) version: ApiVersion,
    token: String,
    connection: Option<SdkClient>,
    /// Pushes that are acknowledged but not handled yet, each with its type.
    pushes: Arc<Mutex<Vec<(String, Value)>>>,
}

impl Profile {
    fn ip(self) -> &'static str {
        if self.audience == Audience::Beta {
            BETA_IP
        } else {
            OTHER_IP
        }
    }
}

impl InstanceList {
    pub(super) fn parse(service: &Value) -> InstanceList {
        let instances = service["hosts"].as_array().expect("a list of instances");
        let host = |instance: &Value| {
            let ip = instance["ip"].as_str().expect("an address");
            (
                ip.to_owned(),
                instance["weight"].as_f64().expect("a weight") as u64,
            )
        };
        InstanceList {
            timestamp: service["lastRefTime"].as_u64().expect("a timestamp"),
            hosts: instances.iter().map(host).collect(),
            details: service["hosts"].clone(),
        }
    }
}

impl Client {
    pub(super) async fn connect(cluster: &Cluster, profile: Profile, node: usize) -> Checked<Client> {
        let mut client = Client {
            profile,
            node,
            version: ApiVersion::V1,
            token: cluster.token(profile.user),
            connection: None,
            pushes: Arc::default(),
        };
        let Protocol::Grpc(version) = profile.protocol else {
            return Ok(client);
        };

        let ip: IpAddr = profile.ip().parse().expect("an address");
        let (stream, address) =
            cluster::connect_sdk(node, SocketAddr::new(ip, NEXT_PORT.fetch_add(1, Relaxed)));
        let options = ClientOptions {
            version,
            ..ClientOptions::GENERIC_NAMING_CLIENT
        };
        let pushes = Arc::clone(&client.pushes);
        let on_push = move |push: &Payload| {
            pushes
                .lock()
                .push((push.type_name().to_owned(), parse(push.json())))
        };
        let connection = SdkClient::register(stream, ip, address, options, Arc::new(on_push)).await;
        client.connection =
            Some(connection.map_err(|error| format!("node {node} rejects a client: {error}"))?);
        Ok(client)
    }

    pub(super) fn disconnect(&mut self) {
        self.connection = None;
    }

    pub(super) fn must_reconnect(&self) -> bool {
        let is_connected = self.connection.as_ref().is_some_and(SdkClient::is_usable);
        let is_asked = self
            .pushes
            .lock()
            .iter()
            .any(|(kind, _)| kind == "ConnectResetRequest");
        self.profile.protocol != Protocol::Http && (!is_connected || is_asked)
    }

    pub(super) fn take_pushes(&self) -> Vec<(String, Value)> {
        std::mem::take(&mut self.pushes.lock())
    }

    /// Returns the response, or the error as its `message`.
    pub(super) async fn call(&mut self, request: &impl Message) -> Value {
        let mut headers = vec![("accessToken", self.token.as_str())];
        if self.profile.audience == Audience::Tagged {
            headers.push((TAG_HEADER, TAG));
        }
        let frame = nacos::request_frame(request, &headers, self.profile.ip());
        match self.connection.as_mut().expect("a connection").call(frame).await {
            Ok(response) => parse(response.json()),
            Err(error) => json!({"message": error.to_string()}),
        }
    }

    fn request(&self, method: &str, target: &str) -> http::request::Builder {
        let request = Request::builder()
            .method(method)
            .uri(target)
            .header("accessToken", &self.token)
            .header("x-forwarded-for", self.profile.ip());
        if self.profile.audience == Audience::Tagged {
            return request.header(TAG_HEADER, TAG);
        }
        request
    }

    async fn get(&self, target: &str) -> Response<Bytes> {
        let request = self.request("GET", target).body(Bytes::new());
        cluster::send(self.node, request.expect("a request")).await
    }

    pub(super) async fn read_config(&mut self, namespace: Namespace, data_id: DataId) -> ConfigResponse {
        if self.profile.protocol == Protocol::Http {
            return self.read_config_over_http(namespace, data_id).await;
        }
        let request = ConfigQueryRequest {
            tenant: namespace.into(),
            group: GROUP.into(),
            data_id: data_id.into(),
            ..Default::default()
        };
        let details = self.call(&request).await;
        let read = match (details["errorCode"].as_u64(), details["content"].as_str()) {
            (Some(0), Some(content)) => Read::Found(content.to_owned()),
            // A starting node sends the same error code, with another result code.
            (Some(300), _) if details["resultCode"] == 500 => Read::Missing,
            (Some(403), _) => Read::Denied,
            _ => Read::Failed(details.to_string()),
        };
        ConfigResponse {
            read,
            details,
            source: None,
        }
    }

    async fn read_config_over_http(&self, namespace: Namespace, data_id: DataId) -> ConfigResponse {
        let route = match self.version {
            ApiVersion::V1 => format!("/v1/cs/configs?tenant={namespace}&group={GROUP}"),
            ApiVersion::V2 => format!("/v2/cs/config?namespaceId={namespace}&group={GROUP}"),
            ApiVersion::V3 => format!("/v3/client/cs/config?namespaceId={namespace}&groupName={GROUP}"),
        };
        let response = self.get(&format!("{route}&dataId={data_id}")).await;
        let header = |name: &str| Some(response.headers().get(name)?.to_str().expect("text").to_owned());
        let text = String::from_utf8_lossy(response.body());
        let body = parse(response.body());

        let content = match self.version {
            ApiVersion::V1 => Some(&*text),
            ApiVersion::V2 => body["data"].as_str(),
            ApiVersion::V3 => body["data"]["content"].as_str(),
        };
        let read = match (response.status(), content) {
            (StatusCode::NOT_FOUND, _) => Read::Missing,
            (StatusCode::OK, _) if body["code"] == 20_004 => Read::Missing,
            (StatusCode::OK, Some(content)) => Read::Found(content.to_owned()),
            (StatusCode::FORBIDDEN, _) => Read::Denied,
            _ => Read::Failed(text.to_string()),
        };
        ConfigResponse {
            read,
            details: json!([CONFIG_HEADERS.map(header), body]),
            source: header("x-rnacos-source"),
        }
    }

    /// Listens to a config over gRPC. Returns whether the server reports it as changed; `None` if the request fails.
    pub(super) async fn listen(&mut self, data_id: DataId, content: Option<&str>) -> Option<bool> {
        let namespace = self.profile.namespace;
        let context = ListenContext {
            tenant: namespace.into(),
            group: GROUP.into(),
            data_id: data_id.into(),
            md5: md5(content).into(),
        };
        let request = ConfigBatchListenRequest {
            listen: true,
            config_listen_contexts: vec![context],
            ..Default::default()
        };
        let response = successful(self.call(&request).await)?;
        let changed = response["changedConfigs"].as_array()?;
        Some(
            changed
                .iter()
                .any(|key| key["tenant"] == namespace && key["dataId"] == data_id),
        )
    }

    /// Listens to configs over HTTP. Returns the changed ones; `None` if the request fails.
    pub(super) fn long_poll(
        &self,
        contents: &[(DataId, Option<&str>)],
        waits: bool,
    ) -> impl Future<Output = Option<Vec<DataId>>> + use<> {
        let namespace = self.profile.namespace;
        let mut form = "Listening-Configs=".to_owned();
        for (data_id, content) in contents {
            form += &format!("{data_id}%02{GROUP}%02{}%02{namespace}%01", md5(*content));
        }
        let request = self
            .request("POST", "/v1/cs/configs/listener")
            .header("content-type", "application/x-www-form-urlencoded")
            .header("Long-Pulling-Timeout", "30000")
            .header("Long-Pulling-Timeout-No-Hangup", (!waits).to_string());
        let response = cluster::send(self.node, request.body(form.into()).expect("a request"));
        async move {
            let response = response.await;
            let text = String::from_utf8_lossy(response.body());
            let is_changed =
                |data_id: &DataId| text.contains(&format!("{data_id}%02{GROUP}%02{namespace}%01"));
            let changed = DATA_IDS.into_iter().filter(is_changed).collect();
            response.status().is_success().then_some(changed)
        }
    }

    /// Subscribes over gRPC. `None` if the request fails.
    pub(super) async fn subscribe(&mut self, service: Service) -> Option<InstanceList> {
        let request = SubscribeServiceRequest {
            namespace: self.profile.namespace.into(),
            group_name: GROUP.into(),
            service_name: service.into(),
            clusters: self.profile.clusters.into(),
            subscribe: true,
            ..Default::default()
        };
        let response = successful(self.call(&request).await)?;
        Some(InstanceList::parse(&response["serviceInfo"]))
    }

    /// Queries the instances of a service. `None` if the request fails.
    pub(super) async fn query(&mut self, namespace: Namespace, service: Service) -> Option<InstanceList> {
        let clusters = self.profile.clusters;
        if self.profile.protocol != Protocol::Http {
            let request = ServiceQueryRequest {
                namespace: namespace.into(),
                group_name: GROUP.into(),
                service_name: service.into(),
                cluster: clusters.into(),
                ..Default::default()
            };
            let response = successful(self.call(&request).await)?;
            return Some(InstanceList::parse(&response["serviceInfo"]));
        }

        let name = format!("namespaceId={namespace}&groupName={GROUP}&serviceName={service}");
        let target = match self.version {
            ApiVersion::V1 => format!("/v1/ns/instance/list?{name}&clusters={clusters}"),
            ApiVersion::V2 => format!("/v2/ns/instance/list?{name}&clusterName={clusters}"),
            ApiVersion::V3 => format!("/v3/client/ns/instance/list?{name}&clusterName={clusters}"),
        };
        let body = self.get_json(&target).await?;
        Some(match self.version {
            ApiVersion::V1 => InstanceList::parse(&body),
            ApiVersion::V2 => InstanceList::parse(&body["data"]),
            ApiVersion::V3 => InstanceList::parse(&json!({"hosts": body["data"], "lastRefTime": 0})),
        })
    }

    /// Returns the number of services and one page of their names. `None` if the request fails.
    pub(super) async fn service_names(&mut self, page: i32, size: i32) -> Option<(usize, Vec<String>)> {
        let namespace = self.profile.namespace;
        let query = format!("namespaceId={namespace}&groupName={GROUP}&pageNo={page}&pageSize={size}");
        let fields = match (self.profile.protocol, self.version) {
            (Protocol::Grpc(_), _) => {
                let request = ServiceListRequest {
                    namespace: namespace.into(),
                    group_name: GROUP.into(),
                    page_no: page,
                    page_size: size,
                    ..Default::default()
                };
                let response = successful(self.call(&request).await)?;
                json!([response["count"], response["serviceNames"]])
            }
            (Protocol::Http, ApiVersion::V1) => {
                let body = self.get_json(&format!("/v1/ns/service/list?{query}")).await?;
                json!([body["count"], body["doms"]])
            }
            // `/v3/client` has no such route.
            (Protocol::Http, ApiVersion::V2 | ApiVersion::V3) => {
                let body = self.get_json(&format!("/v2/ns/service/list?{query}")).await?;
                json!([body["data"]["count"], body["data"]["services"]])
            }
        };
        Some(serde_json::from_value(fields).expect("a count and names"))
    }

    async fn get_json(&self, target: &str) -> Option<Value> {
        let response = self.get(target).await;
        response.status().is_success().then(|| parse(response.body()))
    }
}

pub(super) fn successful(response: Value) -> Option<Value> {
    (response["resultCode"] == 200).then_some(response)
}

/// Null if the bytes are not JSON, as the content of a config is not.
fn parse(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap_or_default()
}

fn md5(content: Option<&str>) -> String {
    content
        .map(|content| Md5::of(content.as_bytes()).to_string())
        .unwrap_or_default()
}
