//! Routes that show which configs a namespace inherits, and which namespaces receive a config.

use crate::handler_output::HandlerOutput;
use crate::pagination::parse_page_v3;
use crate::routes::{Call, Route, route_table};
use domain::access::Kind;
use domain::config::{Pattern, Query};
use domain::model::{NamespaceId, validate};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/console/rnacos/configs/inherited"   Console ConfigList Log V3 list_inherited;
    Get "/v3/console/rnacos/configs/inheritance" Console ConfigRead Log V3 get_inheritance;
};

fn list_inherited(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let namespace = params.namespace().unwrap_or_default();
    validate::namespace_id(namespace).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    let query = Query {
        group: Pattern::blur(params.group().unwrap_or_default()),
        data_id: Pattern::blur(params.get("dataId").unwrap_or_default()),
        ..Query::all(NamespaceId::new(namespace))
    };
    let page = parse_page_v3(params)?;
    let visible = call
        .permissions()
        .visibility_filter(Kind::Config, Some(&query.namespace))?;
    call.reply_expensive_read(move |services| Ok(services.configs.inheritance.list(&query, &visible, page)))
}

fn get_inheritance(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    call.reply(call.services.configs.inheritance.describe(&key, &call.caller()))
}
