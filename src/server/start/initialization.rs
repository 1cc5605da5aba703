//! The first steps of a start: decides whom the node serves, opens its ports, and initializes its data directory.

use storage::DataDir;

use super::ports::Ports;
use super::{data_dir, exposure};
use crate::server::run_blocking;
use engine::cluster::ClusterToken;
use engine::listener::Listener;
use settings::{Exposure, Settings};

/// A node whose data directory belongs to a cluster.
pub(crate) struct InitializedNode {
    /// The settings, with the exposure and the actual ports.
    pub(crate) settings: Settings,
    pub(crate) ports: Ports,
    /// The listener of the gRPC port.
    pub(crate) listener: Listener,
    pub(crate) token: ClusterToken,
    pub(crate) dir: DataDir,
}

/// Opens the ports, and bootstraps or joins a cluster if the data directory is empty.
pub(crate) async fn initialize(settings: &Settings, feature_level: u32) -> anyhow::Result<InitializedNode> {
    let inspected = settings.clone();
    let expected = run_blocking(move || Exposure::detect(&inspected)).await?;
    let node = initialize_as(expected, settings.clone(), feature_level).await?;
    let actual = exposure::of_initialized_node(settings).await?;
    if actual == expected {
        return Ok(node);
    }
    // A node with loopback addresses has joined a cluster that serves other machines, and needs other listen addresses.
    drop(node);
    initialize_as(actual, settings.clone(), feature_level).await
}

async fn initialize_as(
    exposure: Exposure,
    mut settings: Settings,
    feature_level: u32,
) -> anyhow::Result<InitializedNode> {
    settings.set_exposure(exposure);
    let (ports, listener) = Ports::open(&mut settings).await?;
    if settings.cluster.is_in_maintenance {
        drop(listener);
        match ports.stay_in_maintenance().await {}
    }
    let token = settings.cluster.token_for_node();
    let forming = data_dir::bootstrap_or_join(&settings, &token, listener, feature_level, &ports.startup);
    let (dir, listener) = ports.serve_probes_during(Box::pin(forming)).await?;
    Ok(InitializedNode {
        settings,
        ports,
        listener,
        token,
        dir,
    })
}
