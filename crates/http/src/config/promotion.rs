//! The plan for promoting, cloning or restoring configs to a namespace.

use crate::extension_routes::extension_routes;
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::api::promotion::{PromotionPlan, PromotionRequest, RestoreRequest};
use engine::error::{Error, Result};
use rnacos_service::ai;
use rnacos_service::config::promotion;

// A lagging node could miss a key that was just marked, so these routes wait for the leader's state.
extension_routes! {
    /// Like `planPromotion`, in the admin API.
    Post "/v3/admin/rnacos/configs/promotion" Admin Checked Leader V3 [ReadOnly]
        planAdminPromotion: plan_promotion() body(PromotionRequest) -> PromotionPlan;

    /// Plans the promotion or cloning of configs, and writes nothing. `createRelease` publishes the planned changes.
    Post "/v3/console/rnacos/configs/promotion" Console Checked Leader V3 [ReadOnly]
        planPromotion: plan_promotion() body(PromotionRequest) -> PromotionPlan;

    /// Plans the restore of configs from a backup, and writes nothing. `createAdminRelease` publishes the planned changes.
    Post "/v3/admin/rnacos/configs/restore" Admin Checked Leader V3 [ReadOnly]
        planRestore: plan_restore() body(RestoreRequest) -> PromotionPlan;
}

fn plan_promotion(call: Call<'_>) -> Result<HandlerOutput> {
    let request: PromotionRequest = serde_json::from_slice(&call.request.body).map_err(|error| {
        Error::Invalid(format!(
            "the request body must be a JSON promotion request: {error}"
        ))
    })?;
    let permissions = call.permissions();
    call.reply_expensive_read(move |services| {
        let mut plan = promotion::plan_promotion(&services.configs, &permissions, &request)?;
        let entries = ai::promotion::selected_entries(&services.ai.resources, &permissions, &request);
        plan.entries.extend(entries);
        Ok(plan)
    })
}

fn plan_restore(call: Call<'_>) -> Result<HandlerOutput> {
    let request: RestoreRequest = serde_json::from_slice(&call.request.body).map_err(|error| {
        Error::Invalid(format!(
            "the request body must be a JSON restore request: {error}"
        ))
    })?;
    let permissions = call.permissions();
    call.reply_expensive_read(move |services| {
        promotion::plan_restore(&services.configs, &permissions, request)
    })
}
