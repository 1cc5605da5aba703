//! Notifications of changes on both sides.
//!
//! With many configs or services, complete lists take seconds. So the follower keeps what it has read of the other registry,
//! is notified of changes as SDKs are, and reads and compares only what has changed. Notifications cannot tell of new names,
//! so it also asks how many there are.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use client::{Asker, Client, ClientError, ConfigName, FOLLOWER, Module, News};
use domain::model::{ConfigKey, Md5, NamespaceId, ServiceKey};
use domain::naming::RegistryEvent;
use domain::state::Event;
use engine::clock;

/// Maximum number of changed names of one side that wait to be compared. Beyond it, everything is compared.
const PENDING_MAX: usize = 20_000;
/// Maximum number of names of a connection. Servers have limits for each client.
const NAMES_MAX: usize = 50_000;
/// Number of configs in a request.
const CONFIGS_TOGETHER: usize = 1_000;
/// Number of subscriptions that are requested at the same time.
const SUBSCRIBED_TOGETHER: usize = 16;
/// Pause after a connection has ended. A server may end each one at once.
const LOST_REST: Duration = Duration::from_secs(1);
/// Pause after a failed connection. Nacos 1 has no notifications over gRPC.
const AGAIN_AFTER: Duration = Duration::from_secs(60);

/// Namespace, group and name of a service that does not exist. Followers subscribe to it, so that they are known in the lists of
/// subscribers.
pub(super) const FOLLOWERS: (&str, &str, &str) = (NamespaceId::PUBLIC, "DEFAULT_GROUP", "rnacos.follow");
/// Interval in which the follower looks for new names and for other followers.
pub(super) const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The pause after a comparison that a change has caused. Changes that come together are copied together.
pub(super) const REST: Duration = Duration::from_millis(30);

/// What has changed on this side. It is only recorded while this node follows.
#[derive(Debug, Default)]
pub struct Changes {
    is_followed: AtomicBool,
    pub(super) configs: PendingNames<ConfigKey>,
    pub(super) services: PendingNames<ServiceKey>,
}

/// Records changes as long as it exists.
#[derive(Debug)]
pub(super) struct Recording<'a>(&'a Changes);

impl Changes {
    /// Begins to record changes.
    pub(super) fn record(&self) -> Recording<'_> {
        self.is_followed.store(true, Ordering::Release);
        Recording(self)
    }

    /// Called on the applier's thread. Never waits.
    pub fn on_state(&self, events: &[Event]) {
        if !self.is_followed.load(Ordering::Acquire) {
            return;
        }
        for event in events {
            match event {
                Event::ConfigChanged { key, .. } => self.configs.add([key.clone()]),
                Event::Reloaded { .. } => self.configs.lose(),
                _ => {}
            }
        }
    }

    /// Called under the lock of the registry. Never waits.
    pub fn on_registry(&self, events: &[RegistryEvent]) {
        if !self.is_followed.load(Ordering::Acquire) {
            return;
        }
        let changed = events.iter().filter_map(|event| match event {
            RegistryEvent::Changed { service, .. } | RegistryEvent::Replaced(service) => {
                Some(service.clone())
            }
            _ => None,
        });
        self.services.add(changed);
    }
}

impl Drop for Recording<'_> {
    fn drop(&mut self) {
        self.0.is_followed.store(false, Ordering::Release);
        drop((self.0.configs.take(), self.0.services.take()));
    }
}

/// What has changed on one side and was not compared yet.
#[derive(Debug)]
pub(super) struct PendingNames<K> {
    names: Mutex<HashSet<K>>,
    /// Set when names may be missing: a connection has ended, or there are too many.
    is_incomplete: AtomicBool,
    wake: Notify,
}

impl<K> Default for PendingNames<K> {
    fn default() -> PendingNames<K> {
        PendingNames {
            names: Mutex::default(),
            is_incomplete: AtomicBool::new(false),
            wake: Notify::new(),
        }
    }
}

impl<K: Eq + Hash> PendingNames<K> {
    fn names(&self) -> MutexGuard<'_, HashSet<K>> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, names: impl IntoIterator<Item = K>) {
        let mut all = self.names();
        for name in names {
            if all.len() < PENDING_MAX {
                all.insert(name);
            } else {
                self.is_incomplete.store(true, Ordering::Release);
            }
        }
        drop(all);
        self.wake.notify_one();
    }

    fn lose(&self) {
        self.is_incomplete.store(true, Ordering::Release);
        self.wake.notify_one();
    }

    /// The names that were told since the last time; `None` if some may be missing.
    pub(super) fn take(&self) -> Option<HashSet<K>> {
        let names = std::mem::take(&mut *self.names());
        (!self.is_incomplete.swap(false, Ordering::AcqRel)).then_some(names)
    }
}

/// A connection on which the other registry sends notifications.
#[derive(Debug)]
struct Connection {
    asker: Asker,
    /// Number of names that it was asked about.
    names: usize,
    /// The task that receives them. It ends with this value.
    _receiver: JoinSet<()>,
}

/// The notifications about names of one kind.
#[derive(Debug)]
pub(super) struct Notices<K> {
    pending: Arc<PendingNames<K>>,
    /// All names that the connections were asked about, with the position of the connection.
    known: HashMap<K, usize>,
    connections: Vec<Connection>,
    /// Time before which no connection is tried.
    rests_until: Option<Instant>,
    /// Whether the last attempt has failed, which was logged.
    is_refused: bool,
}

impl<K> Default for Notices<K> {
    fn default() -> Notices<K> {
        Notices {
            pending: Arc::default(),
            known: HashMap::new(),
            connections: Vec::new(),
            rests_until: None,
            is_refused: false,
        }
    }
}

/// A name about which there are notifications.
pub(super) trait Noticed: Clone + Eq + Hash + Send + 'static {
    const MODULE: Module;

    /// The name that a notification is about. Notifications about services do not contain the namespace.
    fn named_in(news: News) -> Option<Self>;
}

impl Noticed for ConfigKey {
    const MODULE: Module = Module::Config;

    fn named_in(news: News) -> Option<ConfigKey> {
        match news {
            News::Config(name) => Some(key_of(&name)),
            News::Service { .. } => None,
        }
    }
}

impl Noticed for ServiceKey {
    const MODULE: Module = Module::Naming;

    fn named_in(news: News) -> Option<ServiceKey> {
        match news {
            News::Service { group, service, .. } => {
                Some(ServiceKey::new(&NamespaceId::default(), &group, &service))
            }
            News::Config(_) => None,
        }
    }
}

fn key_of(name: &ConfigName) -> ConfigKey {
    ConfigKey::new(&NamespaceId::new(&name.namespace), &name.group, &name.data_id)
}

/// What has changed since the last time. `None`: nobody can tell.
#[derive(Debug)]
pub(super) struct Heard<K> {
    pub(super) here: Option<HashSet<K>>,
    pub(super) there: Option<HashSet<K>>,
}

impl<K: Noticed> Notices<K> {
    /// Waits until something has changed on either side, but at most until the given time.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped before it completes.
    pub(super) async fn next(&mut self, here: &PendingNames<K>, until: Instant) -> Heard<K> {
        tokio::select! {
            () = here.wake.notified() => {}
            () = self.pending.wake.notified() => {}
            () = sleep_until(until) => {}
        }
        let there = self.pending.take();
        if there.is_none() {
            self.rests_until = Some(clock::now() + LOST_REST);
            self.disconnect();
        }
        Heard {
            here: here.take(),
            there,
        }
    }

    fn disconnect(&mut self) {
        // The ended connections keep the old value, and can no longer change the new one.
        *self = Notices {
            rests_until: self.rests_until,
            is_refused: self.is_refused,
            ..Notices::default()
        };
    }

    /// Whether the other registry sends notifications.
    pub(super) fn is_connected(&self) -> bool {
        !self.connections.is_empty()
    }

    /// Whether a connection can be tried.
    fn can_try(&self) -> bool {
        self.rests_until.is_none_or(|until| clock::now() >= until)
    }

    /// Opens a connection if the last one has enough names.
    async fn connect(&mut self, client: &mut Client) -> Result<&mut Connection, ClientError> {
        if self.connections.last().is_none_or(|last| last.names >= NAMES_MAX) {
            let mut listening = client.listen_as(FOLLOWER, K::MODULE).await?;
            let (asker, pending) = (listening.asker(), Arc::clone(&self.pending));
            let mut receiver = JoinSet::new();
            receiver.spawn(async move {
                while let Ok(news) = listening.next().await {
                    pending.add(K::named_in(news));
                }
                pending.lose();
            });
            self.connections.push(Connection {
                asker,
                names: 0,
                _receiver: receiver,
            });
        }
        let missing = || ClientError::Unreachable("there is no connection".to_owned());
        self.connections.last_mut().ok_or_else(missing)
    }

    /// The end of an attempt to ask for notifications. Returns whether there are any.
    fn done(&mut self, asked: Result<(), ClientError>) -> bool {
        match asked {
            Ok(()) => {
                self.is_refused = false;
                true
            }
            Err(error) => {
                if !std::mem::replace(&mut self.is_refused, true) {
                    tracing::info!(%error, "the followed registry sends no notifications; complete lists are read more often");
                }
                self.rests_until = Some(clock::now() + AGAIN_AFTER);
                self.disconnect();
                false
            }
        }
    }
}

impl Notices<ConfigKey> {
    /// Asks for notifications of changes of these configs. Returns whether they will come.
    pub(super) async fn about_configs(
        &mut self,
        client: &mut Client,
        configs: impl Iterator<Item = (&ConfigKey, Md5)>,
    ) -> bool {
        if !self.can_try() {
            return false;
        }
        let new: Vec<_> = configs
            .filter(|(key, _)| !self.known.contains_key(*key))
            .collect();
        let mut asked = Ok(());
        for part in new.chunks(CONFIGS_TOGETHER) {
            asked = self.ask(client, part).await;
            if asked.is_err() {
                break;
            }
        }
        self.done(asked)
    }

    async fn ask(&mut self, client: &mut Client, part: &[(&ConfigKey, Md5)]) -> Result<(), ClientError> {
        let connection = self.connect(client).await?;
        let changed = listen(&mut connection.asker, part).await?;
        connection.names += part.len();
        let at = self.connections.len() - 1;
        self.known
            .extend(part.iter().map(|(key, _)| ((*key).clone(), at)));
        if !changed.is_empty() {
            self.pending.add(changed.iter().map(key_of));
        }
        Ok(())
    }

    /// Tells the other registry which versions were read. Some servers repeat a notification until then.
    pub(super) async fn have_read(&mut self, read: &[(ConfigKey, Md5)]) {
        for (at, connection) in self.connections.iter_mut().enumerate() {
            let known = &self.known;
            let own = read.iter().filter(|(key, _)| known.get(key) == Some(&at));
            let own: Vec<_> = own.map(|(key, md5)| (key, *md5)).collect();
            if !own.is_empty() {
                // Without an answer, the connection has ended, and its receiver tells.
                drop(listen(&mut connection.asker, &own).await);
            }
        }
    }
}

async fn listen(asker: &mut Asker, part: &[(&ConfigKey, Md5)]) -> Result<Vec<ConfigName>, ClientError> {
    let md5s: Vec<_> = part.iter().map(|(_, md5)| md5.hex()).collect();
    let asked: Vec<_> = part
        .iter()
        .zip(&md5s)
        .map(|((key, _), md5)| ((key.namespace(), key.group(), key.data_id()), md5.as_str()))
        .collect();
    asker.to_configs(&asked).await
}

impl Notices<ServiceKey> {
    /// Asks for notifications of changes of these services. Returns those that it was not asked about before, whose earlier
    /// changes nobody has told; `None` if there are no notifications.
    pub(super) async fn about_services<'a>(
        &mut self,
        client: &mut Client,
        services: impl Iterator<Item = &'a ServiceKey>,
    ) -> Option<Vec<ServiceKey>> {
        if !self.can_try() {
            return None;
        }
        let new = services.filter(|key| !self.known.contains_key(*key));
        let services: Vec<ServiceKey> = new.cloned().collect();
        let mut asked = Ok(());
        for part in services.chunks(NAMES_MAX) {
            asked = self.subscribe(client, part).await;
            if asked.is_err() {
                break;
            }
        }
        self.done(asked).then_some(services)
    }

    /// The services that are meant by notifications, which do not tell the namespace.
    pub(super) fn of_namespaces(
        &self,
        noticed: &HashSet<ServiceKey>,
        namespaces: &[NamespaceId],
    ) -> Vec<ServiceKey> {
        let named = noticed.iter().flat_map(|service| {
            let named = namespaces.iter();
            named.map(|id| ServiceKey::new(id, service.group(), service.name()))
        });
        named.filter(|key| self.known.contains_key(key)).collect()
    }

    async fn subscribe(&mut self, client: &mut Client, part: &[ServiceKey]) -> Result<(), ClientError> {
        let connection = self.connect(client).await?;
        connection.names += part.len();
        connection.asker.to_service(FOLLOWERS).await?;
        let share = part.len().div_ceil(SUBSCRIBED_TOGETHER).max(1);
        let mut asked = Vec::new();
        for services in part.chunks(share) {
            asked.push(subscribe_one_by_one(connection.asker.clone(), services));
        }
        try_join_all(asked).await?;
        let at = self.connections.len() - 1;
        self.known.extend(part.iter().map(|key| (key.clone(), at)));
        Ok(())
    }
}

async fn subscribe_one_by_one(mut asker: Asker, services: &[ServiceKey]) -> Result<(), ClientError> {
    for service in services {
        let namespace = service.namespace_id();
        let key = (namespace.as_public_str(), service.group(), service.name());
        asker.to_service(key).await?;
    }
    Ok(())
}
