//! Deletes the old history of all configs.

use crate::extension_routes::{Context, extension_routes};
use domain::api::configs::{HistoryTrimJson, TrimHistoryParams};
use engine::error::Result;

extension_routes! {
    /// Deletes the old history of all configs. This also works while disk space is low.
    Delete "/v3/console/rnacos/configs/history" Console OperatorWrite Leader V3
        trimConfigHistory: async trim_history(TrimHistoryParams) -> HistoryTrimJson;
}

async fn trim_history(
    Context { services, mut caller }: Context,
    params: TrimHistoryParams,
) -> Result<HistoryTrimJson> {
    caller.release_options.is_dry_run = params.dry_run;
    services
        .configs
        .history_trimmer
        .trim(params.before_ms, &caller)
        .await
}
