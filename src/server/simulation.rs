//! A node for simulators: the real HTTP routes, services and state, on a log that the simulator drives. It starts no
//! periodic tasks, and runs in virtual time.

mod member;

use std::pin::Pin;
use std::sync::Arc;

use tokio::io::DuplexStream;

pub use self::member::{MemberStorage, SimulatedMember};
use super::membership::peer_connections::PeerConnections;
use super::start::initialization::InitializedNode;
use super::start::observers::Observers;
use super::start::wiring::{ServiceBuildContext, build_services};
use super::{Tuning, build_consensus_dependencies, start};
use crate::service::Services;
use domain::state::Reader;
use engine::consensus::simulation::{LogRequests, SimulatedLog};
use engine::shutdown::Shutdown;
use settings::Settings;

/// A simulated node. It stops with its runtime.
pub struct SimulatedNode {
    /// The services of the node.
    pub services: Arc<Services>,
    /// The replicated state.
    pub state: Arc<Reader>,
    /// The log.
    pub log: SimulatedLog,
    stopping: Shutdown,
}

type Starting = Pin<Box<dyn Future<Output = anyhow::Result<(SimulatedNode, LogRequests)>>>>;

impl SimulatedNode {
    /// Starts a node. The caller must pass the requests to [`SimulatedLog::serve`].
    pub fn start(settings: Settings) -> Starting {
        Box::pin(async move {
            let tuning = Tuning::default();
            let stopping = Shutdown::new();
            let authenticator =
                start::external_auth::create_authenticator(&settings.access.external_auth, None).await?;
            let level = tuning.feature_level;
            let InitializedNode {
                settings,
                ports,
                token,
                dir,
                ..
            } = start::initialization::initialize(&settings, level).await?;
            let (opened, state, reader) = start::data_dir::load(dir, &settings, level).await?;
            let own_state = start::stored_state::find_own_state(&opened, &reader, &settings).await?;
            let connections = PeerConnections::new(&settings, token, &opened, &tuning, &stopping)?;
            let observers = Observers::open(opened.identity.id, &settings, &reader, &ports.capacity).await?;
            let parts =
                build_consensus_dependencies(opened, state, &connections, &observers, &tuning, &stopping);
            let writer = parts.writer.metrics();
            let (log, handle, requests) = SimulatedLog::start(parts)?;
            let context = ServiceBuildContext {
                settings: &settings,
                tuning: &tuning,
                ports: &ports,
                connections: &connections,
                observers: &observers,
                reader: &reader,
                handle: &handle,
                own_state,
                writer,
                stopping: &stopping,
            };
            let services = build_services(&context, authenticator);
            let cluster = Arc::clone(&services.cluster);
            stopping.spawn_until_shutdown(async move { cluster.catch_up_after_start().await });
            stopping.spawn_until_shutdown(Arc::clone(&observers.discovery).run());
            stopping.spawn_until_shutdown(observers.config_push.run());
            stopping.spawn_until_shutdown(start::discovery::push_to_subscribers(
                observers.naming_push,
                Arc::clone(&observers.discovery),
            ));
            stopping.spawn_until_shutdown(start::discovery::watch_members(handle, observers.discovery));
            Ok((
                SimulatedNode {
                    services,
                    state: reader,
                    log,
                    stopping,
                },
                requests,
            ))
        })
    }

    /// Stops the tasks and connections of the node.
    pub fn stop(&self) {
        self.stopping.begin();
    }

    /// Opens an HTTP connection to the node.
    pub fn connect(&self) -> DuplexStream {
        crate::http::connect_in_memory(Arc::clone(&self.services), self.stopping.clone())
    }
}
