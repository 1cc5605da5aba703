//! The writes of the administrator and the providers. Each updates the model.

use std::time::Duration;

use proto::nacos::naming::{self, InstanceRequest, PersistentInstanceRequest};
use rand::RngExt as _;
use serde_json::{Value, json};

use super::client::{BETA_IP, Client, TAG, successful};
use super::model::{
    Address, Audience, CHILD, CLUSTERS, DATA_IDS, DataId, GROUP, Instance, Link, NAMESPACES, Namespace,
    PARENT, REFERENCE, SECRET, SERVICES, User,
};
use super::{Checked, JAVA, Run, profile};
use crate::harness::pick;

const GRAY_AUDIENCES: [Audience; 2] = [Audience::Beta, Audience::Tagged];

/// The new content of a version; `None` deletes it.
type Change = (Audience, Option<String>);

impl Run {
    pub(super) async fn create_initial_data(&mut self) -> Checked {
        for id in &NAMESPACES[1..] {
            let line = format!("POST /v1/console/namespaces?customNamespaceId={id}&namespaceName={id}");
            self.write(&line, None).await?;
        }
        self.grant_permissions().await?;
        for namespace in NAMESPACES.into_iter().filter(|namespace| *namespace != CHILD) {
            self.set_secret(namespace).await?;
        }
        let root = pick(&mut self.random, &["public", "common", "common"]);
        self.set_link(PARENT, root).await?;
        self.set_link(CHILD, PARENT).await?;

        for _ in CLUSTERS {
            let provider = self.connect_provider().await?;
            self.providers.push(provider);
        }
        for namespace in NAMESPACES {
            for service in SERVICES {
                if self.random.random_bool(0.4) {
                    self.model.persistent.insert((namespace, service));
                }
            }
        }
        for _ in 0..7 {
            self.change_instance().await?;
        }
        for data_id in DATA_IDS {
            let namespace = pick(&mut self.random, &[root, PARENT]);
            self.publish(namespace, data_id, Audience::Everybody).await?;
        }
        Ok(())
    }

    async fn grant_permissions(&mut self) -> Checked {
        let mut grants = vec![
            (User::Service, "*:*:*"),
            (User::Service, "*:*:secret/*"),
            (User::Developer, "ann:*:*"),
            (User::Developer, "ann:*:secret/*"),
        ];
        // A secret of the parent needs both of these grants.
        let one_of_two = pick(&mut self.random, &[None, Some("*:*:*"), Some("*:*:secret/*")]);
        grants.extend(one_of_two.map(|resource| (User::Developer, resource)));
        for (user, resource) in grants {
            let line = format!("POST /v1/auth/permissions?role={user:?}&resource={resource}&action=r");
            self.write(&line, None).await?;
        }
        Ok(())
    }

    /// Runs up to three operations, without time for a push in between.
    pub(super) async fn run_operations(&mut self) -> Checked {
        for _ in 0..self.random.random_range(1..=3) {
            if self.random.random_bool(0.4) {
                self.change_instance().await?;
            } else {
                self.change_config_or_link().await?;
            }
        }
        Ok(())
    }

    pub(super) async fn change_config_or_link(&mut self) -> Checked {
        let namespace = self.choose_namespace();
        let data_id = pick(&mut self.random, &DATA_IDS);
        let gray = pick(&mut self.random, &GRAY_AUDIENCES);
        match self.random.random_range(0..20) {
            0..4 => self.publish(namespace, data_id, Audience::Everybody).await,
            4..8 => self.delete(namespace, data_id).await,
            8..11 => self.publish(namespace, data_id, gray).await,
            11..13 => self.end_gray_release().await,
            13..15 => self.rotate_secret().await,
            15..19 => self.change_link().await,
            _ => self.end_link().await,
        }
    }

    /// Prefers the namespaces that affect the child.
    fn choose_namespace(&mut self) -> Namespace {
        let mut candidates = self.model.chain(CHILD);
        candidates.push(pick(&mut self.random, &NAMESPACES));
        pick(&mut self.random, &candidates)
    }

    async fn try_write(&mut self, line: &str, body: Option<Value>) -> Checked<bool> {
        self.recent.push(self.model.clone());
        let node = self.healthy_node();
        self.cluster.write(node, line, body).await
    }

    async fn write(&mut self, line: &str, body: Option<Value>) -> Checked {
        if self.try_write(line, body).await? {
            return Ok(());
        }
        Err(format!("a valid write was rejected: {line}"))
    }

    pub(super) async fn publish(
        &mut self,
        namespace: Namespace,
        data_id: DataId,
        audience: Audience,
    ) -> Checked {
        let mut content = format!("version={namespace}-{}", self.model.next_number());
        if namespace != CHILD && self.random.random_bool(0.5) {
            content += &format!("\npassword={REFERENCE}");
        }
        self.change_version(namespace, data_id, (audience, Some(content)))
            .await
    }

    /// Stops a gray release, or releases its version to all clients.
    async fn end_gray_release(&mut self) -> Checked {
        let versions = self.model.versions.keys().copied();
        let grays = Vec::from_iter(versions.filter(|(_, _, audience)| *audience != Audience::Everybody));
        if grays.is_empty() {
            return Ok(());
        }
        let key @ (namespace, data_id, audience) = pick(&mut self.random, &grays);
        if self.random.random_bool(0.4) {
            return self.change_version(namespace, data_id, (audience, None)).await;
        }

        // This is rejected if the stable version has changed since the gray release began.
        let stable = (Audience::Everybody, Some(self.model.versions[&key].clone()));
        if self
            .try_release(namespace, data_id, vec![stable, (audience, None)])
            .await?
        {
            self.cluster.verdict.count("releases to all clients");
        }
        Ok(())
    }

    async fn change_version(&mut self, namespace: Namespace, data_id: DataId, change: Change) -> Checked {
        if self.try_release(namespace, data_id, vec![change]).await? {
            return Ok(());
        }
        Err(format!("a valid change of {data_id} in {namespace} was rejected"))
    }

    async fn try_release(
        &mut self,
        namespace: Namespace,
        data_id: DataId,
        changes: Vec<Change>,
    ) -> Checked<bool> {
        let kind = pick(&mut self.random, &["text", "properties"]);
        let describe = |(audience, content): &Change| {
            let [gray_name, gray_type, rule] = match audience {
                Audience::Everybody => [""; 3],
                Audience::Beta => ["beta", "beta", BETA_IP],
                Audience::Tagged => ["tag_canary", "tag", TAG],
            };
            json!({
                "namespaceId": namespace, "groupName": GROUP, "dataId": data_id, "content": content, "type": kind,
                "grayName": gray_name, "grayType": gray_type, "grayRuleExp": rule,
            })
        };
        // The developer may not read secrets, and would block each new reference.
        let body = json!({"changes": Vec::from_iter(changes.iter().map(describe)), "force": true});
        if !self
            .try_write("POST /v3/console/rnacos/releases", Some(body))
            .await?
        {
            return Ok(false);
        }

        for (audience, content) in changes {
            let key = (namespace, data_id, audience);
            match content {
                Some(content) => self.model.versions.insert(key, content),
                None => self.model.versions.remove(&key),
            };
        }
        Ok(true)
    }

    /// Deletes a config with its gray versions. If it is inherited, nothing changes.
    async fn delete(&mut self, namespace: Namespace, data_id: DataId) -> Checked {
        let line = format!("DELETE /v1/cs/configs?tenant={namespace}&group={GROUP}&dataId={data_id}");
        if !self.try_write(&line, None).await? {
            return self.force_deletion(namespace, data_id).await;
        }
        self.model
            .versions
            .retain(|key, _| (key.0, key.1) != (namespace, data_id));
        Ok(())
    }

    /// Deleting an override needs `force` if the developer would then be denied the secret of an inherited version.
    async fn force_deletion(&mut self, namespace: Namespace, data_id: DataId) -> Checked {
        let keys = self.model.versions.keys();
        let own = keys.filter(|key| (key.0, key.1) == (namespace, data_id));
        let changes = Vec::from_iter(own.map(|key| (key.2, None)));
        let is_deleted = self.try_release(namespace, data_id, changes).await?;

        let effective = self.model.effective(namespace, data_id, Audience::Everybody);
        if is_deleted && effective.is_some_and(|effective| effective.uses_secret) {
            return Ok(());
        }
        Err(format!(
            "a valid deletion of {data_id} in {namespace} was rejected"
        ))
    }

    async fn rotate_secret(&mut self) -> Checked {
        let namespace = self.choose_namespace();
        self.cluster.verdict.count("rotations");
        self.set_secret(if namespace == CHILD { PARENT } else { namespace })
            .await
    }

    async fn set_secret(&mut self, namespace: Namespace) -> Checked {
        let value = format!("secret-value-{}", self.model.next_number());
        let body = json!({"namespaceId": namespace, "name": SECRET, "value": value});
        self.write("POST /v3/console/rnacos/secrets", Some(body)).await?;
        self.model.secrets.insert(namespace, value);
        Ok(())
    }

    async fn change_link(&mut self) -> Checked {
        let child = pick(&mut self.random, &["common", PARENT, PARENT, CHILD, CHILD]);
        let parent = pick(
            &mut self.random,
            &["public", "common", "common", PARENT, PARENT, CHILD],
        );
        self.set_link(child, parent).await
    }

    async fn set_link(&mut self, child: Namespace, parent: Namespace) -> Checked {
        if !self.uses_links {
            return Ok(());
        }
        let services = self.random.random_bool(0.8);
        let mut linked = self.model.clone();
        linked.links.insert(child, Link { parent, services });

        let line = format!(
            "PUT /v3/console/rnacos/namespaces/parent?namespaceId={child}&parent={parent}&services={services}"
        );
        let is_accepted = self.try_write(&line, None).await?;
        if is_accepted != linked.has_valid_links() {
            return Err(format!(
                "P8: {line} (accepted: {is_accepted}) with {:?}",
                self.model.links
            ));
        }
        if is_accepted {
            self.model = linked;
        }
        self.cluster
            .verdict
            .count(if is_accepted { "links" } else { "rejected links" });
        Ok(())
    }

    /// Copies the inherited configs first, unless one of them has a secret or a gray version.
    async fn end_link(&mut self) -> Checked {
        let child = pick(&mut self.random, &[PARENT, CHILD]);
        if !self.model.links.contains_key(child) {
            return Ok(());
        }
        let chain = self.model.chain(child);
        let mut versions = self
            .model
            .versions
            .iter()
            .filter(|(key, _)| chain.contains(&key.0));
        let copies =
            versions.all(|(key, content)| key.2 == Audience::Everybody && !content.contains(REFERENCE));

        let line = format!("DELETE /v3/console/rnacos/namespaces/parent?namespaceId={child}&copy={copies}");
        self.write(&line, None).await?;
        for data_id in DATA_IDS.into_iter().filter(|_| copies) {
            if let Some(effective) = self.model.effective(child, data_id, Audience::Everybody) {
                let key = (child, data_id, Audience::Everybody);
                self.model.versions.insert(key, effective.content);
                self.cluster.verdict.count("copies");
            }
        }
        self.model.links.remove(child);
        self.cluster.verdict.count("ended links");
        Ok(())
    }

    /// Registers, updates or deregisters an instance.
    async fn change_instance(&mut self) -> Checked {
        let address = Address {
            namespace: self.choose_namespace(),
            service: pick(&mut self.random, &SERVICES),
            host: pick(&mut self.random, &[0, 0, 0, 1]),
        };
        let deregisters = self.model.instances.contains_key(&address) && self.random.random_bool(0.8);
        let instance = Instance {
            weight: self.model.next_number(),
            is_enabled: self.random.random_bool(0.85),
            is_healthy: !self.model.is_persistent(address) || self.random.random_bool(0.7),
        };

        self.recent.push(self.model.clone());
        if deregisters {
            self.model.instances.remove(&address);
            return self.send_instance("deregisterInstance", address, instance).await;
        }
        self.model.instances.insert(address, instance);
        self.model
            .known_services
            .insert((address.namespace, address.service));
        self.send_instance("registerInstance", address, instance).await
    }

    async fn send_instance(&mut self, kind: &'static str, address: Address, instance: Instance) -> Checked {
        let is_persistent = self.model.is_persistent(address);
        let sent = naming::Instance {
            ip: address.ip().into(),
            port: 8080,
            cluster_name: CLUSTERS[address.host].into(),
            weight: instance.weight as f64,
            enabled: instance.is_enabled,
            healthy: instance.is_healthy,
            ephemeral: !is_persistent,
            ..Default::default()
        };
        let provider = &mut self.providers[address.host];
        let response = if is_persistent {
            let request = PersistentInstanceRequest {
                namespace: address.namespace.into(),
                group_name: GROUP.into(),
                service_name: address.service.into(),
                kind: kind.into(),
                instance: sent,
                ..Default::default()
            };
            provider.call(&request).await
        } else {
            let request = InstanceRequest {
                namespace: address.namespace.into(),
                group_name: GROUP.into(),
                service_name: address.service.into(),
                kind: kind.into(),
                instance: sent,
                ..Default::default()
            };
            provider.call(&request).await
        };

        let node = provider.node;
        self.cluster.trace(format!(
            "node {node}: {kind} {} {address:?} {instance:?}, persistent: {is_persistent}",
            address.ip()
        ));
        let rejection = format!("a valid {kind} was rejected: {response}");
        successful(response).map(drop).ok_or(rejection)
    }

    async fn connect_provider(&mut self) -> Checked<Client> {
        let node = self.healthy_node();
        let provider = profile(JAVA, CHILD, User::Admin, Audience::Everybody);
        Client::connect(&self.cluster, provider, node).await
    }

    /// Registers the ephemeral instances of a host over a new connection.
    pub(super) async fn reconnect_provider(&mut self, host: usize) -> Checked {
        self.providers[host] = self.connect_provider().await?;
        // An SDK closes its old connection first. Otherwise the server would take the two for separate owners.
        tokio::time::sleep(Duration::from_millis(20)).await;
        for (address, instance) in self.model.instances.clone() {
            if address.host == host && !self.model.is_persistent(address) {
                self.send_instance("registerInstance", address, instance).await?;
            }
        }
        Ok(())
    }
}
