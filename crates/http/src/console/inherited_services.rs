//! The services that a namespace inherits from its ancestors.

use crate::extension_routes::{extension_routes, parameters};
use crate::handler_output::HandlerOutput;
use crate::pagination::PageJson;
use crate::request_names::parse_naming_namespace;
use crate::routes::Call;
use domain::access::Kind;
use domain::api::services::InheritedServiceJson;
use domain::model::PageRequest;
use engine::error::Result;
use rnacos_service::naming::lists::ServiceFilter;

extension_routes! {
    /// Lists the services that applications in a namespace get from its ancestors.
    Get "/v3/console/rnacos/services/inherited" Console NamingList Registry V3
        listInheritedServices: list(InheritedServicesParams) -> PageJson<Vec<InheritedServiceJson>>;
}

parameters! {
    struct InheritedServicesParams {
        ..page: PageRequest,
        /// The namespace. The default is `public`.
        Optional namespace_id "namespaceId": String,
        /// Returns only services whose name contains this text.
        Optional name "name": String,
        /// Filters by group.
        Optional group_name "groupName": String,
    }
}

fn list(call: Call<'_>, params: InheritedServicesParams) -> Result<HandlerOutput> {
    let page = params.page;
    let namespace = parse_naming_namespace(&params.namespace_id)?;
    let visible = call.visibility_filter(Kind::Naming, Some(&namespace))?;
    let wanted = ServiceFilter {
        name: params.name.trim().to_owned(),
        group: params.group_name.trim().to_owned(),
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
