//! Applications at several addresses, and a replica, that listen to one config.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use domain::config::ClientConfigVersion;
use domain::model::{ConfigKey, Md5, SecretPins};
use domain::secret::SecretReader;
use rnacos_service::config::listen::{ClientNamespaceSpelling, ListenedConfig};
use rnacos_service::config::watch::{ConfigWatch, ListenerInfo};

use super::cluster::{key, node};
use super::model::Config;
use crate::harness::exchange;

pub(super) const CONFIG: Config = ("prod", "a");

#[derive(Debug)]
struct MayReadSecrets;

impl SecretReader for MayReadSecrets {
    fn may_read(&self, _key: &ConfigKey, _pins: &SecretPins) -> bool {
        true
    }

    fn user(&self) -> String {
        String::new()
    }
}

pub(super) struct Fleet {
    token: String,
    applications: Vec<(String, ConfigWatch)>,
    replica: ConfigWatch,
}

fn open_watch(id: &str, ip: &str, agent: &str) -> ConfigWatch {
    let info = ListenerInfo {
        id,
        ip,
        tag: None,
        labels: None,
        agent,
        module: Some("config"),
        namespace: CONFIG.0,
    };
    node(|node| node.services.configs.open_watch(&info, Arc::new(MayReadSecrets)))
}

async fn listen(watch: &ConfigWatch, content: &str) {
    let listened = ListenedConfig {
        key: key(CONFIG),
        seen: ClientConfigVersion::Md5(Md5::of(content.as_bytes())),
        spelling: ClientNamespaceSpelling::Same,
    };
    let services = node(|node| Arc::clone(&node.services));
    services
        .configs
        .listen(watch, vec![listened], None)
        .await
        .expect("a listener");
}

/// The stable content as it is stored, with references instead of the values of secrets.
pub(super) fn stable_content() -> String {
    let stable = node(|node| node.state.get(&key(CONFIG))).expect("a stable version");
    String::from_utf8_lossy(&stable.content).into_owned()
}

impl Fleet {
    /// Starts an application at `10.0.0.HOST` for each of the hosts.
    pub(super) fn start(hosts: &[u8], token: String) -> Fleet {
        let application = |(number, host): (usize, &u8)| {
            let ip = format!("10.0.0.{host}");
            let watch = open_watch(&number.to_string(), &ip, "Nacos-Java-Client:v2.5.1");
            (ip, watch)
        };
        Fleet {
            token,
            applications: hosts.iter().enumerate().map(application).collect(),
            replica: open_watch("replica", "10.0.1.1", client::SYNC_CLIENT_VERSION),
        }
    }

    /// Lets each client read the config and listen again. Returns what the applications have read.
    pub(super) async fn refresh(&self) -> Vec<String> {
        let (namespace, data_id) = CONFIG;
        let mut contents = Vec::new();
        for (ip, watch) in &self.applications {
            let request = http::Request::get(format!(
                "/v1/cs/configs?tenant={namespace}&group=DEFAULT_GROUP&dataId={data_id}"
            ))
            .header("accessToken", &self.token)
            .header("x-forwarded-for", ip);
            let response = exchange(
                node(|node| node.connect()),
                request.body(Bytes::new()).expect("a request"),
            )
            .await;
            assert!(response.status().is_success(), "{response:?}");
            let content = String::from_utf8_lossy(response.body()).into_owned();
            listen(watch, &content).await;
            contents.push(content);
        }
        listen(&self.replica, &stable_content()).await;
        contents
    }

    /// Keeps the clients up to date while a command waits for them.
    pub(super) async fn keep_refreshing(&self) -> ! {
        loop {
            tokio::time::sleep(Duration::from_millis(150)).await;
            self.refresh().await;
        }
    }
}
