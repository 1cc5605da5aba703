//! `/v3/admin/ns/client`: clients of the registry, for operators.

use serde::Serialize;
use serde_json::{Value, json};

use super::clients_v2::{query_one_client, subscriber_port_filter};
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::model::ServiceKey;
use domain::model::address;
use engine::error::Result;
use rnacos_service::naming::clients::NamingClientView;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/admin/ns/client"                         Admin   Operator Nothing V3 get_client;
    Get "/v3/admin/ns/client/publish/list"            Admin   Operator Nothing V3 list_published_instances;
    Get "/v3/admin/ns/client/subscribe/list"          Admin   Operator Nothing V3 list_subscribed_services;
    Get "/v3/admin/ns/client/service/publisher/list"  Admin   Operator Nothing V3 list_publishers;
    Get "/v3/admin/ns/client/service/subscriber/list" Admin   Operator Nothing V3 list_subscribers;
};

/// GET: returns the details of one client.
fn get_client(call: Call<'_>) -> Result<HandlerOutput> {
    query_one_client(&call, |services, id| {
        Ok(client_json(&services.naming.subscribers.client_view(id)?))
    })
}

fn client_json(client: &NamingClientView) -> Value {
    let who = client.connection.as_ref().and_then(Option::as_ref);
    // If the client's node does not respond, only the connection ID is known. It contains the connect time, address and
    // port.
    let mut place = client.id.split('_').skip(1);
    let is_connection = client.connection.is_some();
    let ip = who.map(|who| who.ip.to_string());
    let ip = ip.or_else(|| place.next().filter(|_| is_connection).map(str::to_owned));
    let port = who.map(|who| who.port);
    let port = port.or_else(|| place.next().filter(|_| is_connection)?.parse().ok());
    json!({
        "clientId": client.id,
        "ephemeral": client.ephemeral,
        "lastUpdatedTime": client.updated_ms,
        "clientType": if is_connection { "connection" } else { "ipPort" },
        "connectType": is_connection.then_some("GRPC"),
        "appName": who.map(|who| who.app.to_string()),
        "version": who.map(|who| who.agent.to_string()),
        "clientIp": ip,
        "clientPort": port.unwrap_or_default(),
    })
}

/// GET `/publish/list`: instances that a client has registered.
fn list_published_instances(call: Call<'_>) -> Result<HandlerOutput> {
    query_one_client(&call, |services, id| {
        let published = services.naming.subscribers.published_instances(id)?;
        let shown = published.iter().map(|(service, place)| {
            let publisher = ClientPublisherJson {
                client_id: None,
                ip: place.ip.to_string(),
                port: place.port,
                cluster_name: place.cluster.to_string(),
            };
            ClientServiceJson {
                publisher_info: Some(publisher),
                ..ClientServiceJson::new(service)
            }
        });
        Ok(shown.collect::<Vec<_>>())
    })
}

/// GET `/subscribe/list`: services that a client subscribes to.
fn list_subscribed_services(call: Call<'_>) -> Result<HandlerOutput> {
    query_one_client(&call, |services, id| {
        let subscribed = services.naming.subscribers.subscribed_services(id)?;
        let shown = subscribed.iter().map(|(service, who)| {
            let subscriber = ClientSubscriberJson {
                client_id: None,
                address: address::join_host_port(&who.ip, who.port),
                agent: who.agent.to_string(),
                app_name: who.app.to_string(),
            };
            ClientServiceJson {
                subscriber_info: Some(subscriber),
                ..ClientServiceJson::new(service)
            }
        });
        Ok(shown.collect::<Vec<_>>())
    })
}

/// A service that a client provides or subscribes to (`ClientServiceInfo`).
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClientServiceJson {
    namespace_id: String,
    group_name: String,
    service_name: String,
    publisher_info: Option<ClientPublisherJson>,
    subscriber_info: Option<ClientSubscriberJson>,
}

#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ClientPublisherJson {
    client_id: Option<String>,
    ip: String,
    port: u16,
    cluster_name: String,
}

#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ClientSubscriberJson {
    client_id: Option<String>,
    address: String,
    agent: String,
    app_name: String,
}

impl ClientServiceJson {
    fn new(service: &ServiceKey) -> ClientServiceJson {
        ClientServiceJson {
            namespace_id: service.namespace_id().to_string(),
            group_name: service.group().to_owned(),
            service_name: service.name().to_owned(),
            publisher_info: None,
            subscriber_info: None,
        }
    }
}

/// GET `/service/publisher/list`: clients that have registered an instance.
fn list_publishers(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let ip = call.params.get("ip").filter(|ip| !ip.trim().is_empty());
    let found = call.services.naming.subscribers.service_publishers(
        &service,
        ip,
        subscriber_port_filter(&call.params)?,
    );
    let shown = found.iter().map(|(id, place)| {
        json!({"clientId": id, "ip": &*place.ip, "port": place.port, "clusterName": &*place.cluster})
    });
    call.reply(shown.collect::<Vec<_>>())
}

/// GET `/service/subscriber/list`: subscribers of a service on this node.
fn list_subscribers(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let port = subscriber_port_filter(&call.params)?;
    let found = call
        .services
        .naming
        .subscribers
        .service_subscribers(&service, call.params.get("ip"), port);
    let shown = found.iter().map(|one| {
        let address = address::join_host_port(&one.ip, one.port);
        json!({"clientId": one.id, "address": address, "agent": one.agent, "appName": one.app})
    });
    call.reply(shown.collect::<Vec<_>>())
}
