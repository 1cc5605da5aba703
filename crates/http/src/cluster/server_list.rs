//! `/serverlist`: the nodes, for SDKs that are given an `endpoint` instead of addresses.

use http::StatusCode;

use crate::handler_output::HandlerOutput;
use crate::reply::{self, TEXT_PLAIN_UTF8};
use crate::routes::{Call, Route, route_table};
use engine::error::Result;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/serverlist" Classic Open Nothing Plain list [BindsClient];
};

/// One `host:port` per line. SDKs send no credentials to this route.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(
        match call.services.cluster.server_list()? {
            Some(addresses) => reply::text(addresses.join("\n") + "\n"),
            None => {
                let advice =
                    "the server list is not available on this node: set RNACOS_CLIENT_ADDR on each node\n";
                reply::reply(StatusCode::NOT_FOUND, Some(TEXT_PLAIN_UTF8), advice)
            }
        },
    ))
}
