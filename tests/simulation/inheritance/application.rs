//! An application that listens to all configs and subscribes to all services. It has the strictest rule of each SDK, and
//! none of the periodic requests that would repair a missed push.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use tokio::task::{JoinHandle, spawn_local};

use super::Checked;
use super::client::{Client, InstanceList, Profile, Protocol, Read};
use super::cluster::Cluster;
use super::model::{DATA_IDS, DataId, Model, SERVICES, Service, ip_prefix};
use super::reads::expected_read;

pub(super) struct Application {
    pub(super) client: Client,
    configs: BTreeMap<DataId, String>,
    lists: BTreeMap<Service, InstanceList>,
    /// The latest list that was dropped because of its timestamp.
    dropped: BTreeMap<Service, InstanceList>,
    /// The configs that need a listen request.
    unconfirmed: BTreeSet<DataId>,
    unsubscribed: BTreeSet<Service>,
    long_poll: Option<JoinHandle<Option<Vec<DataId>>>>,
}

impl Application {
    pub(super) async fn start(cluster: &Cluster, profile: Profile, node: usize) -> Checked<Application> {
        Ok(Application {
            client: Client::connect(cluster, profile, node).await?,
            configs: BTreeMap::new(),
            lists: BTreeMap::new(),
            dropped: BTreeMap::new(),
            unconfirmed: DATA_IDS.into(),
            unsubscribed: SERVICES.into(),
            long_poll: None,
        })
    }

    /// Keeps the cache.
    pub(super) async fn reconnect(&mut self, cluster: &Cluster, node: usize) -> Checked {
        self.client = Client::connect(cluster, self.client.profile, node).await?;
        self.unconfirmed = DATA_IDS.into();
        self.unsubscribed = SERVICES.into();
        Ok(())
    }

    pub(super) fn disconnect(&mut self) {
        self.client.disconnect();
        if let Some(poll) = self.long_poll.take() {
            poll.abort();
        }
    }

    /// Updates the cache. Everything that the application receives must belong to one of the `states`.
    pub(super) async fn handle_pushes(&mut self, states: &[&Model]) -> Checked {
        if self.client.profile.protocol == Protocol::Http {
            return self.poll(states).await;
        }
        for (kind, push) in self.client.take_pushes() {
            match kind.as_str() {
                "ConfigChangeNotifyRequest" => self.on_config_notification(&push)?,
                "NotifySubscriberRequest" => {
                    let list = &push["serviceInfo"];
                    let service = SERVICES.into_iter().find(|service| list["name"] == *service);
                    let service = service.ok_or(format!("P6: a push names an unknown service: {push}"))?;
                    self.on_list(service, InstanceList::parse(list), states)?;
                }
                _ => {}
            }
        }
        for data_id in self.unconfirmed.clone() {
            self.listen(data_id, states).await?;
        }
        for service in self.unsubscribed.clone() {
            if let Some(list) = self.client.subscribe(service).await {
                self.unsubscribed.remove(service);
                self.on_list(service, list, states)?;
            }
        }
        Ok(())
    }

    fn on_config_notification(&mut self, push: &Value) -> Checked {
        let profile = self.client.profile;
        let data_id = DATA_IDS.into_iter().find(|data_id| push["dataId"] == *data_id);
        let data_id = data_id.filter(|_| push["tenant"] == profile.namespace);
        let data_id = data_id.ok_or(format!("P2: {profile:?} is notified of another config: {push}"))?;
        self.unconfirmed.insert(data_id);
        Ok(())
    }

    async fn listen(&mut self, data_id: DataId, states: &[&Model]) -> Checked {
        let content = self.configs.get(data_id).map(String::as_str);
        match self.client.listen(data_id, content).await {
            Some(true) => self.fetch(data_id, states).await?,
            Some(false) => {
                self.unconfirmed.remove(data_id);
            }
            None => {}
        }
        Ok(())
    }

    async fn poll(&mut self, states: &[&Model]) -> Checked {
        if let Some(poll) = self.long_poll.take_if(|poll| poll.is_finished()) {
            for data_id in poll.await.expect("a response").unwrap_or_default() {
                self.fetch(data_id, states).await?;
            }
        }
        if self.long_poll.is_none() {
            let contents = DATA_IDS.map(|data_id| (data_id, self.configs.get(data_id).map(String::as_str)));
            self.long_poll = Some(spawn_local(self.client.long_poll(&contents, true)));
        }

        // Polling only the outdated lists saves most requests of a run.
        let model = states.last().expect("the current state");
        for service in SERVICES {
            if self.check_list(model, service).is_err()
                && let Some(list) = self.client.query(self.client.profile.namespace, service).await
            {
                self.on_list(service, list, states)?;
            }
        }
        Ok(())
    }

    async fn fetch(&mut self, data_id: DataId, states: &[&Model]) -> Checked {
        let profile = self.client.profile;
        let read = self.client.read_config(profile.namespace, data_id).await.read;
        let was_effective = states
            .iter()
            .any(|model| expected_read(model, profile, data_id) == read);
        match read {
            Read::Failed(_) => {}
            _ if !was_effective => {
                return Err(format!(
                    "P2: {profile:?} reads {read:?}, which {data_id} never was"
                ));
            }
            Read::Found(content) => drop(self.configs.insert(data_id, content)),
            Read::Missing => drop(self.configs.remove(data_id)),
            Read::Denied => {}
        }
        Ok(())
    }

    fn on_list(&mut self, service: Service, list: InstanceList, states: &[&Model]) -> Checked {
        let profile = self.client.profile;
        let mut sources = states
            .iter()
            .flat_map(|model| model.service_chain(profile.namespace));
        if !sources.any(|source| list.hosts.keys().all(|ip| ip.starts_with(&ip_prefix(source)))) {
            return Err(format!(
                "P6: {profile:?} gets a merged or foreign list: {:?}",
                list.hosts
            ));
        }

        let is_newer = self
            .lists
            .get(service)
            .is_none_or(|last| list.timestamp > last.timestamp);
        if is_newer {
            self.dropped.remove(service);
            self.lists.insert(service, list);
        } else {
            self.dropped.insert(service, list);
        }
        Ok(())
    }

    pub(super) fn check_cache(&self, model: &Model) -> Checked {
        let profile = self.client.profile;
        let node = self.client.node;
        for data_id in DATA_IDS {
            let cached = self
                .configs
                .get(data_id)
                .cloned()
                .map_or(Read::Missing, Read::Found);
            let expected = expected_read(model, profile, data_id);
            let is_confirmed = profile.protocol == Protocol::Http || !self.unconfirmed.contains(data_id);
            if expected == Read::Denied && !is_confirmed {
                return Err(format!(
                    "P3: {profile:?} is sent to read {data_id}, which it may not read"
                ));
            }
            if expected != Read::Denied && (cached != expected || !is_confirmed) {
                return Err(format!(
                    "P2: {profile:?} on node {node} has {cached:?} of {data_id}, not {expected:?} \
                     (confirmed: {is_confirmed})"
                ));
            }
        }
        SERVICES
            .into_iter()
            .try_for_each(|service| self.check_list(model, service))
    }

    fn check_list(&self, model: &Model, service: Service) -> Checked {
        let profile = self.client.profile;
        let expected = model.hosts(profile.namespace, service, profile.clusters);
        if self.lists.get(service).is_some_and(|list| list.hosts == expected) {
            return Ok(());
        }
        let describe = |list: &InstanceList| format!("{:?} at {}", list.hosts, list.timestamp);
        Err(format!(
            "P6: {profile:?} on node {} has {:?} of {service}, not {expected:?}; it has dropped {:?}",
            self.client.node,
            self.lists.get(service).map(describe),
            self.dropped.get(service).map(describe),
        ))
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        self.disconnect();
    }
}
