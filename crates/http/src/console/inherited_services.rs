//! The services that a namespace inherits from its ancestors.

use super::search::trimmed_param;
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page_v3};
use crate::routes::{Call, Route, route_table};
use domain::access::Kind;
use engine::error::Result;
use rnacos_service::naming::lists::ServiceFilter;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/console/rnacos/services/inherited" Console NamingList Registry V3 list;
};

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let page = parse_page_v3(&call.params)?;
    let namespace = call.naming_namespace()?;
    let visible = call.visibility_filter(Kind::Naming, Some(&namespace))?;
    let wanted = ServiceFilter {
        name: trimmed_param(&call.params, "name"),
        group: trimmed_param(&call.params, "groupName"),
        ignores_case: true,
        ..ServiceFilter::default()
    };
    call.reply_expensive_read(move |services| {
        let found = services
            .naming
            .registry
            .inherited_services(&namespace, &wanted, page, &visible);
        Ok(PageJson::from(found))
    })
}
