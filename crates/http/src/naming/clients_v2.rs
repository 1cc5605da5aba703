//! `/v2/ns/client`: registrations and subscriptions, by client and by service (nacos-protocol.md, "Services over
//! HTTP").

use serde_json::{Value, json};

use super::params::parse_number;
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::model::ServiceKey;
use domain::model::address;
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::naming::client::NamingClientInfo;
use rnacos_service::naming::clients::NamingClientView;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v2/ns/client"                         Classic Operator Nothing V2 get_client;
    Get "/v2/ns/client/list"                    Classic Operator Nothing V2 list;
    Get "/v3/admin/ns/client/list"              Admin   Operator Nothing V3 list;
    Get "/v2/ns/client/publish/list"            Classic Operator Nothing V2 list_published_instances;
    Get "/v2/ns/client/subscribe/list"          Classic Operator Nothing V2 list_subscribed_services;
    Get "/v2/ns/client/service/publisher/list"  Classic Operator Nothing V2 list_publishers;
    Get "/v2/ns/client/service/subscriber/list" Classic Operator Nothing V2 list_subscribers;
};

/// GET `/list`: IDs of all clients.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply_expensive_read(|services| Ok(services.naming.subscribers.client_ids()))
}

/// Runs a query about a client on a blocking thread, because it may scan all services.
pub(super) fn query_one_client<Shown: serde::Serialize>(
    call: &Call<'_>,
    look: impl FnOnce(&Services, &str) -> Result<Shown> + Send + 'static,
) -> Result<HandlerOutput> {
    let id = call
        .params
        .get("clientId")
        .ok_or(Error::missing_parameter("clientId"))?;
    let id = id.to_owned();
    call.reply_blocking(move |services| look(services, &id))
}

/// GET: returns the details of one client.
fn get_client(call: Call<'_>) -> Result<HandlerOutput> {
    query_one_client(&call, |services, id| {
        Ok(client_json(&services.naming.subscribers.client_view(id)?))
    })
}

fn client_json(client: &NamingClientView) -> Value {
    let mut shown = json!({
        "clientId": client.id,
        "ephemeral": client.ephemeral,
        "lastUpdatedTime": client.updated_ms,
    });
    let (id, _) = client.id.split_once('#').unwrap_or((&client.id, ""));
    let more = match &client.connection {
        None => {
            let (ip, port) = id.rsplit_once(':').unwrap_or((id, ""));
            json!({"clientType": "ipPort", "clientIp": ip, "clientPort": port})
        }
        // If the client's node does not respond, only the connection ID is known. It contains the connect time, address
        // and port.
        Some(None) => {
            let mut parts = id.split('_').skip(1);
            let ip = parts.next().unwrap_or_default();
            let port = parts.next().unwrap_or_default();
            json!({"clientType": "connection", "connectType": "GRPC", "clientIp": ip, "clientPort": port})
        }
        Some(Some(who)) => json!({
            "clientType": "connection",
            "connectType": "GRPC",
            "appName": who.app,
            "version": who.agent,
            "clientIp": who.ip,
            "clientPort": who.port.to_string(),
        }),
    };
    if let (Some(shown), Value::Object(more)) = (shown.as_object_mut(), more) {
        shown.extend(more);
    }
    shown
}

/// GET `/publish/list`: instances that a client has registered.
fn list_published_instances(call: Call<'_>) -> Result<HandlerOutput> {
    query_one_client(&call, |services, id| {
        let published = services.naming.subscribers.published_instances(id)?;
        let shown = published.iter().map(|(service, place)| {
            let place = json!({"ip": &*place.ip, "port": place.port, "cluster": &*place.cluster});
            service_entry_json(service, "registeredInstance", place)
        });
        Ok(shown.collect::<Vec<_>>())
    })
}

/// GET `/subscribe/list`: services that a client subscribes to.
fn list_subscribed_services(call: Call<'_>) -> Result<HandlerOutput> {
    query_one_client(&call, |services, id| {
        let subscribed = services.naming.subscribers.subscribed_services(id)?;
        let shown = subscribed
            .iter()
            .map(|(service, who)| service_entry_json(service, "subscriberInfo", subscriber_json(who)));
        Ok(shown.collect::<Vec<_>>())
    })
}

fn subscriber_json(who: &NamingClientInfo) -> Value {
    json!({"app": who.app, "agent": who.agent, "addr": address::join_host_port(&who.ip, who.port)})
}

fn service_entry_json(service: &ServiceKey, name: &str, value: Value) -> Value {
    json!({
        "namespace": service.namespace_id().to_string(),
        "group": service.group(),
        "serviceName": service.name(),
        name: value,
    })
}

/// GET `/service/publisher/list`: clients that have registered an instance. As in Nacos, the list is empty if no
/// address is given.
fn list_publishers(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let service = call.service_key_with_spring_errors()?;
    let port = params.get("port").map(parse_number).transpose()?;
    let (Some(ip), Some(port)) = (params.get("ip"), port) else {
        return call.reply(Vec::<Value>::new());
    };
    let found = call
        .services
        .naming
        .subscribers
        .service_publishers(&service, Some(ip), Some(port));
    let shown = found.iter().map(|(id, place)| {
        json!({"clientId": id, "ip": &*place.ip, "port": place.port, "cluster": &*place.cluster})
    });
    call.reply(shown.collect::<Vec<_>>())
}

/// The subscriber port to filter by; `None` matches any port. The Nacos maintainer client sends 0 or `null` to match
/// any port.
pub(super) fn subscriber_port_filter(params: &Params<'_>) -> Result<Option<u16>> {
    let given = params
        .get("port")
        .filter(|text| !matches!(text.trim(), "" | "0" | "null"));
    given.map(parse_number).transpose()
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
    let shown = found
        .iter()
        .map(|one| json!({"clientId": one.id, "ip": one.ip, "port": one.port}));
    call.reply(shown.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_json_contains_known_fields() {
        let client = |id: &str, connection| NamingClientView {
            id: id.to_owned(),
            ephemeral: true,
            updated_ms: 7,
            connection,
        };
        let over_http = client_json(&client("10.0.0.1:80#true", None));
        assert_eq!(
            over_http,
            json!({
                "clientId": "10.0.0.1:80#true", "ephemeral": true, "lastUpdatedTime": 7,
                "clientType": "ipPort", "clientIp": "10.0.0.1", "clientPort": "80",
            })
        );
        let elsewhere = client_json(&client("1700_10.0.0.2_4711", Some(None)));
        assert_eq!(
            (
                &elsewhere["clientIp"],
                &elsewhere["clientPort"],
                &elsewhere["clientType"]
            ),
            (&json!("10.0.0.2"), &json!("4711"), &json!("connection"))
        );
        let who = NamingClientInfo {
            id: "1_a_2".into(),
            ip: "10.0.0.3".into(),
            port: 2,
            agent: "Nacos-Java-Client:v3".into(),
            app: "shop".into(),
        };
        let here = client_json(&client("1_a_2", Some(Some(who))));
        assert_eq!(
            (&here["appName"], &here["clientPort"]),
            (&json!("shop"), &json!("2"))
        );
    }
}
