//! Exposes the naming API of the Rust SDK through the line protocol of tests/suites/sdk.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use nacos_sdk::api::naming::{
    NamingChangeEvent, NamingEventListener, NamingService, NamingServiceBuilder, ServiceInstance,
};
use serde_json::{Value, json};

/// Naming clients and their subscriptions, by name.
#[derive(Clone, Default)]
pub(crate) struct NamingClients {
    clients: Arc<Mutex<HashMap<String, NamingService>>>,
    listeners: Arc<Mutex<HashMap<String, Arc<NamingListener>>>>,
}

impl NamingClients {
    pub(crate) fn handles_command(&self, command: &Value) -> bool {
        command["domain"] == "naming" || self.client(command).is_some()
    }

    pub(crate) async fn handle_command(&self, command: &Value) -> Result<Value, String> {
        self.run(command).await.map_err(|error| error.to_string())
    }

    async fn run(&self, command: &Value) -> nacos_sdk::api::error::Result<Value> {
        let text = |name: &str| command[name].as_str().unwrap_or_default().to_owned();
        let Some(client) = self.client(command) else {
            // Without this setting the SDK does not report that the last instance was removed.
            let props = crate::client_props(command).naming_push_empty_protection(false);
            let builder = NamingServiceBuilder::new(props);
            let client = match command["username"].is_string() {
                true => builder.enable_auth_plugin_http().build().await?,
                false => builder.build().await?,
            };
            self.clients
                .lock()
                .expect("no panic")
                .insert(text("client"), client);
            return Ok(Value::Bool(true));
        };
        let (service, group, listener) = (text("service"), Some(text("group")), text("listener"));
        let clusters: Vec<String> = map_json_array(&command["clusters"], |name| {
            name.as_str().unwrap_or_default().to_owned()
        });
        match command["op"].as_str().unwrap_or_default() {
            "register" => {
                client
                    .register_instance(service, group, instance(&command["instance"]))
                    .await?
            }
            "deregister" => {
                client
                    .deregister_instance(service, group, instance(&command["instance"]))
                    .await?
            }
            "batch" => {
                let instances = map_json_array(&command["instances"], instance);
                client.batch_register_instance(service, group, instances).await?;
            }
            "instances" => {
                let found = client.get_all_instances(service, group, clusters, false).await?;
                return Ok(instances_to_json(&found));
            }
            "select" => {
                let healthy = command["healthy"].as_bool().unwrap_or(true);
                let found = client
                    .select_instances(service, group, clusters, false, healthy)
                    .await?;
                return Ok(instances_to_json(&found));
            }
            "pick" => {
                let mut picked: HashMap<String, u64> = HashMap::new();
                for _ in 0..command["count"].as_u64().unwrap_or(1) {
                    let one = client
                        .select_one_healthy_instance(service.clone(), group.clone(), clusters.clone(), false)
                        .await?;
                    *picked.entry(one.ip_and_port()).or_default() += 1;
                }
                return Ok(json!(picked));
            }
            "subscribe" => {
                let reported = Arc::new(NamingListener(listener.clone()));
                self.listeners
                    .lock()
                    .expect("no panic")
                    .insert(listener, reported.clone());
                client.subscribe(service, group, clusters, reported).await?;
            }
            "unsubscribe" => {
                let reported = self.listeners.lock().expect("no panic").remove(&listener);
                client
                    .unsubscribe(service, group, clusters, reported.expect("subscribed before"))
                    .await?;
            }
            "services" => {
                let number = |name: &str| i32::try_from(command[name].as_i64().unwrap_or(1)).expect("small");
                let (names, count) = client
                    .get_service_list(number("pageNo"), number("pageSize"), group)
                    .await?;
                return Ok(json!({"count": count, "names": names}));
            }
            "close" => drop(self.clients.lock().expect("no panic").remove(&text("client"))),
            other => {
                let message = format!("unsupported: {other}");
                return Err(nacos_sdk::api::error::Error::ErrResult(message));
            }
        }
        Ok(Value::Bool(true))
    }

    fn client(&self, command: &Value) -> Option<NamingService> {
        let name = command["client"].as_str()?;
        self.clients.lock().expect("no panic").get(name).cloned()
    }
}

struct NamingListener(String);

impl NamingEventListener for NamingListener {
    fn event(&self, event: Arc<NamingChangeEvent>) {
        let hosts = instances_to_json(event.instances.as_deref().unwrap_or_default());
        crate::print_line(&json!({"event": "instances", "listener": self.0, "hosts": hosts}));
    }
}

fn map_json_array<T>(values: &Value, one: impl Fn(&Value) -> T) -> Vec<T> {
    values.as_array().into_iter().flatten().map(one).collect()
}

fn instance(given: &Value) -> ServiceInstance {
    let metadata = given["metadata"].as_object().into_iter().flatten();
    ServiceInstance {
        ip: given["ip"].as_str().expect("an address").to_owned(),
        port: i32::try_from(given["port"].as_i64().expect("a port")).expect("a port"),
        weight: given["weight"].as_f64().expect("a weight"),
        healthy: given["healthy"].as_bool().expect("a bool"),
        enabled: given["enabled"].as_bool().expect("a bool"),
        ephemeral: given["ephemeral"].as_bool().expect("a bool"),
        cluster_name: given["cluster"].as_str().map(str::to_owned),
        metadata: metadata
            .map(|(key, value)| (key.clone(), value.as_str().unwrap_or_default().to_owned()))
            .collect(),
        ..ServiceInstance::default()
    }
}

fn instances_to_json(hosts: &[ServiceInstance]) -> Value {
    hosts
        .iter()
        .map(|host| {
            json!({
                "ip": host.ip, "port": host.port, "weight": host.weight, "healthy": host.healthy,
                "enabled": host.enabled, "ephemeral": host.ephemeral, "cluster": host.cluster_name,
                "metadata": host.metadata,
            })
        })
        .collect()
}
