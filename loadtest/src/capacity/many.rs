//! The memory of one listener, subscription or instance among very many.

use std::ops::Range;
use std::time::Duration;

use anyhow::Context as _;
use tokio::time::sleep;

use super::{CapacityPlan, Case, Figures, bytes_each, listen, register, with_each};
use crate::grpc::Sdk;
use crate::metrics::metric;
use crate::naming::fanout::subscribe;

/// Time for the pushes that follow the last request.
const SETTLE: Duration = Duration::from_secs(2);
/// Instances that one connection registers at most.
const CONNECTION_INSTANCES: usize = 50_000;

/// Listeners or subscriptions. The first of each client counts as a part of the client, because it starts its task.
pub(super) async fn watches(plan: &CapacityPlan, case: Case) -> anyhow::Result<Figures> {
    let are_listeners = case == Case::Listeners;
    let count = plan.scaled(18_000);
    let each = plan.each.unwrap_or(if are_listeners { 467 } else { 100 }).max(2);
    let watch = async |client: usize, sdk: &mut Sdk, numbers: Range<usize>| {
        let owner = if plan.own_names { client } else { 0 };
        let names = numbers.map(|number| format!("application-{owner:05}-name-{number:05}.yaml"));
        if are_listeners {
            return listen(sdk, names).await;
        }
        for name in names {
            subscribe(sdk, &name).await?;
        }
        Ok(())
    };
    let empty = plan.usage()?;
    let mut clients = plan.open_many(count).await?;
    with_each(&mut clients, async |client, sdk| watch(client, sdk, 0..1).await).await?;
    sleep(SETTLE).await;
    let connected = plan.usage()?;
    with_each(&mut clients, async |client, sdk| {
        watch(client, sdk, 1..each).await
    })
    .await?;
    sleep(SETTLE).await;
    let full = plan.usage()?;
    anyhow::ensure!(
        clients.iter().all(Sdk::usable),
        "the node has closed a connection"
    );
    Ok(vec![
        ("clients", count as f64),
        ("watches", (count * each) as f64),
        ("KiB a client", bytes_each(empty, connected, count) / 1_024.0),
        ("bytes a watch", bytes_each(connected, full, count * (each - 1))),
    ])
}

/// Instances, which a few connections register.
pub(super) async fn instances(plan: &CapacityPlan) -> anyhow::Result<Figures> {
    let each = plan.each.unwrap_or(10).clamp(1, 10_000);
    let services = plan.scaled(10_000_000).div_ceil(each);
    let connections = (services * each)
        .div_ceil(CONNECTION_INSTANCES)
        .max(super::AT_ONCE);
    let mut clients = plan.open_many(connections).await?;
    let (empty, described) = (plan.usage()?, "m".repeat(plan.metadata_bytes));
    with_each(&mut clients, async |client, sdk| {
        for service in (client..services).step_by(connections) {
            let numbers = service * each..(service + 1) * each;
            register(sdk, &format!("service-{service}"), numbers, &described).await?;
        }
        Ok(())
    })
    .await?;
    sleep(SETTLE).await;
    let (full, count) = (plan.usage()?, services * each);
    let listed = metric(plan.address, "rnacos_naming_instances").await;
    let listed = listed.context("the node has no metric rnacos_naming_instances")?;
    anyhow::ensure!(listed == count as f64, "{listed} of {count} instances are listed");
    Ok(vec![
        ("instances", count as f64),
        ("bytes each", bytes_each(empty, full, count)),
    ])
}
