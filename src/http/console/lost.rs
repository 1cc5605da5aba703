//! Services that have lost their last instance without a deregistration, as the console shows them.

use std::sync::Arc;

use serde::Serialize;
use serde_json::{Value, json};

use crate::http::handler_output::HandlerOutput;
use crate::http::routes::{Call, Route, rows};
use crate::service::naming::lost::{Loss, LossResolution, LostService};
use domain::access::{Kind, Resource, VisibilityFilter};
use domain::model::address;
use engine::error::Result;

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Get    "/v3/console/rnacos/services/lost" NamingList  Nothing V3 losses;
    Delete "/v3/console/rnacos/services/lost" NamingWrite Nothing V3 dismiss;
    Delete "/v3/console/rnacos/services/kept" OperatorWrite Nothing V3 drop_retained_instances;
};

/// A page of services, and the latest lost ones.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct WithLost<Services> {
    #[serde(flatten)]
    found: Services,
    lost: Vec<Value>,
    /// Total number of lost services, including those that are not in the list.
    lost_count: usize,
}

impl<Services> WithLost<Services> {
    pub(super) fn new(
        found: Services,
        lost: &[LostService],
        lost_count: usize,
        configs: &VisibilityFilter,
    ) -> WithLost<Services> {
        WithLost {
            found,
            lost: lost.iter().map(|lost| lost_json(lost, configs)).collect(),
            lost_count,
        }
    }
}

fn lost_json(lost: &LostService, configs: &VisibilityFilter) -> Value {
    let read = lost
        .configs
        .iter()
        .filter(|key| configs.shows(&Resource::config(key)));
    let read = read.map(|key| json!({"namespaceId": key.public_namespace(), "groupName": key.group(), "dataId": key.data_id()}));
    let address = address::join(&lost.last.ip, lost.last.port);
    json!({
        "namespaceId": lost.service.namespace_id().as_public_str(),
        "groupName": lost.service.group(),
        "name": lost.service.name(),
        "atMs": lost.at_ms,
        "subscribers": lost.subscribers.unwrap_or_default(),
        "lastAddress": address,
        "configs": read.collect::<Vec<_>>(),
    })
}

/// Losses since `fromMs`, including those that have ended.
fn losses(call: Call<'_>) -> Result<HandlerOutput> {
    let from_ms = call.params.number("fromMs", "long")?.unwrap_or(0);
    let visible = call.visible(Kind::Naming, None)?;
    let all = call.services.naming.subscribers.lost.since(from_ms, &visible);
    let configs = call.rights().readable(Kind::Config);
    call.reply(all.iter().map(|one| loss(one, &configs)).collect::<Vec<_>>())
}

fn loss(loss: &Loss, configs: &VisibilityFilter) -> Value {
    let mut shown = lost_json(&loss.lost, configs);
    if let (Value::Object(fields), Some((end_ms, how))) = (&mut shown, loss.end) {
        fields.insert("endMs".to_owned(), json!(end_ms));
        fields.insert("isDismissed".to_owned(), json!(how == LossResolution::Dismissed));
    }
    shown
}

/// Dismisses a loss that a user has acknowledged.
fn dismiss(call: Call<'_>) -> Result<HandlerOutput> {
    let (service, services) = (call.service()?, Arc::clone(call.services));
    let dismissed = async move {
        services.naming.subscribers.dismiss_lost(&service).await;
        Ok(())
    };
    call.done_after(dismissed, "ok")
}

/// Removes the instances that are retained because their proxy has failed, and returns their number.
fn drop_retained_instances(call: Call<'_>) -> Result<HandlerOutput> {
    let proxied = Arc::clone(&call.services.naming.proxied);
    call.reply_later(async move { Ok(proxied.drop_kept_cluster_wide().await) })
}
