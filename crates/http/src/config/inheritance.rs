//! Routes that show which configs a namespace inherits, and which namespaces receive a config.

use crate::extension_routes::{extension_routes, parameters};
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::access::Kind;
use domain::api::links::{ConfigInheritance, InheritedConfigs};
use domain::config::{Pattern, Query};
use domain::model::{ConfigKey, NamespaceId, PageRequest, validate};
use engine::error::{Error, Result};

extension_routes! {
    /// Lists the configs that a namespace inherits and does not override.
    Get "/v3/console/rnacos/configs/inherited" Console ConfigList Log V3
        listInheritedConfigs: list_inherited(InheritedConfigsParams) -> InheritedConfigs;

    /// Returns what a namespace inherits under the name of a config, and the descendants that receive that config.
    Get "/v3/console/rnacos/configs/inheritance" Console ConfigRead Log V3
        getConfigInheritance: get_inheritance(ConfigKey) -> ConfigInheritance;
}

parameters! {
    struct InheritedConfigsParams {
        ..page: PageRequest,
        /// The child.
        Optional namespace_id "namespaceId": Option<String>,
        /// Filters by group, with `*` as a wildcard.
        Optional group_name "groupName": Option<String>,
        /// Filters by Data ID, with `*` as a wildcard.
        Optional data_id "dataId": String,
        /// An alias of `namespaceId`.
        Hidden tenant "tenant": Option<String>,
        /// An alias of `groupName`.
        Hidden group "group": Option<String>,
    }
}

fn list_inherited(call: Call<'_>, params: InheritedConfigsParams) -> Result<HandlerOutput> {
    let namespace = params.namespace_id.or(params.tenant).unwrap_or_default();
    let group = params.group_name.or(params.group).unwrap_or_default();
    validate::namespace_id(&namespace).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    let query = Query {
        group: Pattern::blur(&group),
        data_id: Pattern::blur(&params.data_id),
        ..Query::all(NamespaceId::new(&namespace))
    };
    let page = params.page;
    let visible = call
        .permissions()
        .visibility_filter(Kind::Config, Some(&query.namespace))?;
    call.reply_expensive_read(move |services| Ok(services.configs.inheritance.list(&query, &visible, page)))
}

fn get_inheritance(call: Call<'_>, key: ConfigKey) -> Result<HandlerOutput> {
    call.reply(call.services.configs.inheritance.describe(&key, &call.caller()))
}
