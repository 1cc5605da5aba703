//! The number of stored items of each kind in a namespace. Commands that copy a namespace use it to report what they
//! skip.

use crate::handler_output::HandlerOutput;
use crate::request_names;
use crate::routes::{Call, Route, route_table};
use domain::model::NamespaceId;
use engine::error::Result;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/console/rnacos/namespaces/holdings" Console NamespaceRead Log V3 get;
};

fn get(call: Call<'_>) -> Result<HandlerOutput> {
    let name = request_names::raw_config_name(&call.params);
    name.check_characters()?;
    let namespace = NamespaceId::from(name.namespace);
    call.reply_expensive_read(move |services| services.namespaces.resource_counts(&namespace))
}
