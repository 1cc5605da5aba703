//! A client without a login, which sends every HTTP route and every gRPC request.

use std::net::{Ipv4Addr, SocketAddr};

use proto::nacos::remote::ServerCheckRequest;
use rnacos_http::route_table::ROUTES;
use rnacos_http::routes::{Route, RouteAccess};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use support::grpc_client::{CallOutcome, Client, setup_request};
use support::http::{HttpResponse, Request, read_response, request};
use support::wait::block_on;

pub(super) const STORED_CONTENT: &str = "stored-content";

const PARAMETERS: &str =
    "group=g&groupName=g&dataId=a&serviceName=s&ip=10.0.0.1&port=80&content=anonymous&username=a&password=b";

/// A request for each route.
pub(super) fn route_requests(port: u16) -> impl Iterator<Item = (&'static Route, Request)> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    ROUTES.iter().map(move |route| {
        let path = route.path.replace("{key}", "public%23%23g%40%40s");
        // Other routes would treat these two parameters as a login.
        let parameters = match route.access {
            RouteAccess::Open => PARAMETERS,
            _ => PARAMETERS.trim_end_matches("&username=a&password=b"),
        };
        let target = format!("/nacos{path}?{parameters}");
        (route, request(address, route.method.as_str(), &target))
    })
}

/// Sends all requests concurrently, because a starting node lets each of them wait.
pub(super) fn route_responses(port: u16) -> Vec<(&'static Route, HttpResponse)> {
    block_on(async {
        let mut responses = JoinSet::new();
        for (route, request) in route_requests(port) {
            // Each request is written before the next connection opens, because the server closes silent connections.
            let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await;
            let mut socket = socket.expect("a connection");
            socket.write_all(&request.encode()).await.expect("a request");
            responses.spawn(async move { (route, read_response(&mut socket).await) });
        }
        responses.join_all().await
    })
}

/// The routes that have accepted a request although they are not meant to, or have revealed content or a token.
pub(super) fn open_routes(responses: &[(&Route, HttpResponse)], refusals: &[u16]) -> Vec<String> {
    let mut open = Vec::new();
    for (route, response) in responses {
        let is_accepted = route.access != RouteAccess::Open && !refusals.contains(&response.status);
        if is_accepted || response.body.contains(STORED_CONTENT) || response.body.contains("AUTH_DISABLED") {
            open.push(format!(
                "{} {}: {}",
                route.method.as_str(),
                route.path,
                response.status
            ));
        }
    }
    open
}

/// Connects like an SDK, and returns the requests that get neither one of these error codes nor a gRPC failure.
pub(super) async fn open_grpc_requests(mut client: Client, refusals: &[i32]) -> Vec<String> {
    let body =
        br#"{"dataId": "a", "group": "g", "content": "anonymous", "serviceName": "s", "groupName": "g"}"#;
    client.call(&ServerCheckRequest::default()).await;
    let mut stream = client.try_open_stream().await;
    if let Ok(stream) = &mut stream {
        stream.send(&setup_request()).await;
    }
    let mut open = Vec::new();
    for name in rnacos_grpc::dispatch::request_types().filter(|name| *name != "HealthCheckRequest") {
        if let outcome @ CallOutcome::Response(_) = client.call_with_type(name, body).await {
            let (_, error_code) = outcome.result_and_error_code();
            if !refusals.contains(&error_code) {
                open.push(format!("{name}: {error_code}"));
            }
        }
    }
    open
}
