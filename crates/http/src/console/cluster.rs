//! Cluster functions of the console: members, leadership, charts and connected clients.

use serde::Serialize;

use crate::extension_routes::{Context, extension_routes, parameters};
use engine::error::{Error, Result};
use rnacos_service::clients::ConnectedClient;
use rnacos_service::clients::request_stats::ClusterBusiestClients;
use rnacos_service::cluster::load_history::NodeTrend;
use rnacos_service::cluster::members::MemberState;

extension_routes! {
    /// Lists the members of the cluster.
    Get "/v3/console/rnacos/members" Console Operator Nothing V3
        listMembers: async list_members() -> Vec<MemberState>;

    /// Removes a member from the cluster.
    Delete "/v3/console/rnacos/members" Console OperatorWrite Nothing V3
        removeMember: async remove_member(RemoveMemberParams) -> bool;

    /// Transfers the leadership to a node.
    Post "/v3/console/rnacos/leader" Console OperatorWrite Nothing V3
        transferLeadership: async transfer_leadership(LeaderParams) -> bool;

    /// Returns the recent load of each node.
    Get "/v3/console/rnacos/trends" Console Operator Nothing V3
        getTrends: async get_load_trends(TrendParams) -> Vec<NodeTrend>;

    /// Lists the gRPC connections of all nodes.
    Get "/v3/console/rnacos/clients" Console Operator Nothing V3
        listClients: async list_clients(ClientFilterParams) -> ClusterClientsJson;

    /// Lists the clients that caused the most load in the last few minutes.
    Get "/v3/console/rnacos/clients/busiest" Console Operator Nothing V3
        listBusiestClients: async busiest_clients() -> ClusterBusiestClients;
}

parameters! {
    struct RemoveMemberParams {
        /// The ID of the node to remove.
        Required node "node": u64,
    }

    struct LeaderParams {
        /// The ID of the node that becomes the leader.
        Required node "node": u64,
    }

    struct TrendParams {
        /// Time range: `hour` (the default) or `day`.
        Optional range "range": String,
    }

    pub(super) struct ClientFilterParams {
        /// Returns only clients whose address, application, version or ID contains this text.
        Optional part "part": String,
    }
}

async fn list_members(Context { services, .. }: Context) -> Result<Vec<MemberState>> {
    Ok(services.cluster.members().await)
}

async fn remove_member(Context { services, .. }: Context, params: RemoveMemberParams) -> Result<bool> {
    services.cluster.remove_member(params.node).await?;
    Ok(true)
}

async fn transfer_leadership(Context { services, .. }: Context, params: LeaderParams) -> Result<bool> {
    services.cluster.transfer_leadership(params.node).await?;
    Ok(true)
}

async fn get_load_trends(Context { services, .. }: Context, params: TrendParams) -> Result<Vec<NodeTrend>> {
    let day = match params.range.as_str() {
        "" | "hour" => false,
        "day" => true,
        other => {
            return Err(Error::Invalid(format!(
                "invalid range '{other}': expected hour or day"
            )));
        }
    };
    Ok(services.cluster.cluster_load_history(day).await)
}

/// The clients of all nodes.
#[derive(Debug, Serialize, schemars::JsonSchema)]
struct ClusterClientsJson {
    /// IDs of the nodes that did not respond.
    silent: Vec<u64>,
    clients: Vec<ConnectionJson>,
}

/// A client, and the node to which it is connected.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(super) struct ConnectionJson {
    pub(super) node: u64,
    pub(super) client: ConnectedClient,
}

async fn list_clients(
    Context { services, .. }: Context,
    params: ClientFilterParams,
) -> Result<ClusterClientsJson> {
    let (clients, silent) = services.clients.cluster_clients(params.part.trim()).await;
    let clients = clients
        .into_iter()
        .map(|(node, client)| ConnectionJson { node, client });
    Ok(ClusterClientsJson {
        silent,
        clients: clients.collect(),
    })
}

async fn busiest_clients(Context { services, .. }: Context) -> Result<ClusterBusiestClients> {
    Ok(services.clients.cluster_busiest_clients().await)
}
