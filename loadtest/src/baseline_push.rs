//! The part of the baseline server that stores services and pushes their instance lists, as a lower bound for
//! the application simulation (`loadtest app-simulation`).
//!
//! A list is encoded once per change, and every subscriber gets the same bytes. Acknowledgements are read and
//! discarded. Nothing is retried, coalesced or removed.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use h2::SendStream;
use harness::instances::GROUP;
use proto::nacos::config::ConfigChangeBatchListenResponse;
use proto::nacos::naming::{
    Instance, InstanceRequest, NotifySubscriberRequest, ServiceInfo, SubscribeServiceRequest,
    SubscribeServiceResponse,
};
use proto::nacos::{self, Payload, Response as _};

use crate::lock_ignoring_poison;

/// A client's push stream; `None` until the client opens it.
pub(crate) type PushStream = Mutex<Option<SendStream<Bytes>>>;

/// All services, by their names.
#[derive(Default)]
pub(crate) struct Services(Mutex<HashMap<String, Service>>);

#[derive(Default)]
struct Service {
    /// The latest registration request for each instance address.
    registrations: BTreeMap<String, Payload>,
    changes: i64,
    /// The pre-encoded response to a subscribe request.
    response: Bytes,
    subscribers: Vec<Arc<PushStream>>,
}

impl Services {
    /// Stores an instance, and pushes the new instance list to subscribers. Returns `None` if the request
    /// cannot be decoded.
    pub(crate) fn register(&self, payload: &Payload) -> Option<()> {
        let request: InstanceRequest<'_> = payload.read().ok()?;
        let mut services = lock_ignoring_poison(&self.0);
        let service = services.entry(request.service_name.to_string()).or_default();
        let address = request.instance.ip.to_string();
        service.registrations.insert(address, payload.clone());
        let push = service.encode(&request.service_name);
        for subscriber in &service.subscribers {
            let mut stream = lock_ignoring_poison(subscriber);
            stream.take_if(|stream| stream.send_data(push.clone(), false).is_err());
        }
        Some(())
    }

    /// Adds a subscriber, and returns the response. Returns `None` if the request cannot be decoded.
    pub(crate) fn subscribe(&self, payload: &Payload, outlet: &Arc<PushStream>) -> Option<Bytes> {
        let request: SubscribeServiceRequest<'_> = payload.read().ok()?;
        let mut services = lock_ignoring_poison(&self.0);
        let service = services.entry(request.service_name.to_string()).or_default();
        if service.response.is_empty() {
            service.encode(&request.service_name);
        }
        service.subscribers.push(Arc::clone(outlet));
        Some(service.response.clone())
    }
}

/// Returns the response to a config listen request.
pub(crate) fn listen_response() -> Bytes {
    nacos::frame(&ConfigChangeBatchListenResponse::ok())
}

impl Service {
    /// Re-encodes the cached subscription response, and returns the encoded push for subscribers.
    fn encode(&mut self, name: &str) -> Bytes {
        self.changes += 1;
        let requests = self.registrations.values().map(Payload::read);
        let hosts = requests
            .flatten()
            .map(|InstanceRequest { instance, .. }| Instance {
                instance_id: format!("{}#{}#DEFAULT#{GROUP}@@{name}", instance.ip, instance.port).into(),
                service_name: format!("{GROUP}@@{name}").into(),
                ..instance
            });
        let service_info = ServiceInfo {
            name: name.into(),
            group_name: GROUP.into(),
            hosts: hosts.collect(),
            last_ref_time: self.changes,
            ..Default::default()
        };
        self.response = nacos::frame(&SubscribeServiceResponse {
            service_info: Some(service_info.clone()),
            ..SubscribeServiceResponse::ok()
        });
        nacos::frame(&NotifySubscriberRequest {
            request_id: Some("1".into()),
            service_info,
            ..Default::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use crate::app_simulation::{SimulationPlan, run};

    #[tokio::test]
    async fn simulated_applications_get_correct_instance_lists() {
        let port = harness::ports::free_port_pairs(1).expect("a free port")[0];
        let dir = harness::child_process::ScratchDir::new(None, "baseline").expect("a folder");
        let plan = SimulationPlan {
            tokens: Vec::new(),
            name: "baseline".to_owned(),
            addresses: vec![format!("127.0.0.1:{port}")],
            pids: Vec::new(),
            applications: 20,
            phase: Duration::from_millis(100),
            changes_per_second: 50.0,
            after_loss: Duration::ZERO,
            skipped: Vec::new(),
            connect_timeout: Duration::from_secs(300),
            change_timeout: Duration::from_secs(300),
        };
        let pushing = crate::baseline_server::BaselineServerOptions {
            pushes: true,
            ..Default::default()
        };
        let figures = tokio::select! {
            ended = crate::baseline_server::serve(port, dir.path(), pushing) => panic!("{ended:?}"),
            figures = Box::pin(run(&plan, None::<fn(usize) -> anyhow::Result<()>>)) => figures.expect("runs"),
        };
        assert!(figures.is_ok() && figures.phases[2].lists > 0, "{figures}");
    }
}
