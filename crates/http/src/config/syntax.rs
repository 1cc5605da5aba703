//! `/v3/console/rnacos/syntax`: whether configs of a namespace are checked for syntax errors.

use std::sync::Arc;

use crate::handler_output::HandlerOutput;
use crate::request_names;
use crate::routes::{Call, Route, route_table};
use domain::model::NamespaceId;
use domain::syntax::{Mode, Rule};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/console/rnacos/syntax" Console NamespaceRead  Log     V3 get;
    Put "/v3/console/rnacos/syntax" Console NamespaceWrite Leader  V3 set;
};

fn requested_namespace(call: &Call<'_>) -> Result<NamespaceId> {
    let name = request_names::raw_config_name(&call.params);
    name.check_characters()?;
    Ok(NamespaceId::from(name.namespace))
}

fn get(call: Call<'_>) -> Result<HandlerOutput> {
    let rules = call
        .services
        .configs
        .releases
        .syntax
        .rules(&requested_namespace(&call)?)?;
    call.reply(rules)
}

/// Sets the syntax check `mode` of a namespace, which is `off`, `warn` or `refuse`. `patterns` is a JSON list
/// of exceptions such as `[{"dataId":"*.xml","mode":"off"}]`. Without it, the stored exceptions are kept.
fn set(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let mode = call.params.required("mode")?;
    let mode = Mode::from_name(mode)
        .ok_or_else(|| Error::Invalid(format!("invalid mode '{mode}': expected off, warn or refuse")))?;
    let patterns = call.params.get("patterns").filter(|text| !text.trim().is_empty());
    let patterns: Option<Vec<Rule>> = patterns
        .map(serde_json::from_str)
        .transpose()
        .map_err(|error| Error::Invalid(format!("patterns must be a JSON array: {error}")))?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move {
            services
                .configs
                .releases
                .syntax
                .set_rules(&caller, &namespace, mode, patterns.as_deref())
                .await
        },
        true,
    )
}
