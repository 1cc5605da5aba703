//! PUT `/v3/admin/cs/config/metadata`: changes description and tags of a config but not its content.

use std::borrow::Cow;
use std::sync::Arc;

use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Put "/v3/admin/cs/config/metadata" Admin   ConfigWrite Leader V3 update_config_metadata;
};

/// Changes `desc` and `configTags`. A missing parameter keeps the stored value.
fn update_config_metadata(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let caller = call.caller_for_immediate_publish()?;
    let description = call.params.get("desc").map(str::to_owned);
    let tags = call.params.joined_values(&["configTags", "config_tags"]);
    let tags = tags.map(Cow::into_owned);
    let services = Arc::clone(call.services);
    let changed = async move {
        let reader = Arc::clone(&services);
        let wanted = key.clone();
        let known = engine::blocking::spawn_blocking(move || reader.configs.detail(&wanted)).await;
        let known = known.map_err(|error| Error::Internal(error.to_string()))??;
        let known = known
            .ok_or_else(|| Error::NotFound("Config not exist, please publish Config first.".to_owned()))?;
        let changed = services.configs.prepare_metadata_update(
            &known,
            description.as_deref(),
            tags.as_deref(),
            &caller,
        )?;
        services.configs.publish(changed, &caller).await.map(drop)
    };
    call.await_and_reply_success(changed, true)
}
