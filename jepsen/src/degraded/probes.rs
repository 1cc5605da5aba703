//! Checks how a degraded node reports its health: in metrics, health probes and `cluster status`.

use std::time::Duration;

use super::DegradedCondition;
use super::condition::ReplicaState;
use super::runner::{ConditionTest, NodeUnderTest};
use super::testbed::Testbed;
use crate::api::Client;
use crate::node::NodeSpec;

pub(super) async fn check_replica_state(spec: &NodeSpec, state: ReplicaState) -> anyhow::Result<()> {
    let name = format!("rnacos_replica_state{{state=\"{}\"}}", state.label());
    let value = Client::new(spec.address(), Duration::from_secs(5))
        .fetch_metric(&name)
        .await;
    anyhow::ensure!(value == Some(1.0), "node {} is not {}", spec.id, state.label());
    Ok(())
}

pub(super) async fn check_health_probes(trial: &ConditionTest, bed: &Testbed, target: &NodeUnderTest) {
    let admin = &target.admin;
    // A node that starts without an encryption key that its peers have must stop a rollout.
    let lacks_key_of_peers = trial.condition == DegradedCondition::KeyMissing && target.node == bed.affected;
    let is_serving = matches!(target.state, ReplicaState::Current | ReplicaState::Isolated);
    let is_ready = is_serving && !lacks_key_of_peers;
    let is_healthy = target.state == ReplicaState::Current && trial.condition != DegradedCondition::AllLow;
    let route = async |path| admin.request_ok("GET", path, &[("probe", "pod")]).await;
    let command = async |arguments| admin.run_cli(arguments).await?.require_success();
    let responses = [
        ("liveness", true, route("/nacos/v2/console/health/liveness").await),
        (
            "readiness v1",
            is_ready,
            route("/nacos/v1/console/health/readiness").await,
        ),
        (
            "readiness v2",
            is_ready,
            route("/nacos/v2/console/health/readiness").await,
        ),
        (
            "rnacos health --ready",
            is_ready,
            command(&["health", "--ready"][..]).await,
        ),
        ("/health", is_healthy, route("/health").await),
        ("rnacos health", is_healthy, command(&["health"][..]).await),
    ];
    for (probe, must_pass, response) in responses {
        let verdict = match response.is_ok() == must_pass {
            true => Ok(()),
            false => Err(anyhow::anyhow!(
                "node {} (state: {}) returned {response:?}",
                target.node + 1,
                target.state.label()
            )),
        };
        trial.record_check(probe, verdict);
    }
}

pub(super) async fn check_cluster_status(trial: &ConditionTest, bed: &Testbed) {
    let expected = if trial.condition.expects_status_warning() {
        4
    } else {
        0
    };
    let status = async || {
        let output = bed
            .run_admin_command((bed.affected + 1) % bed.nodes().len(), &["cluster", "status"])
            .await?;
        anyhow::ensure!(
            output.code == Some(expected),
            "expected exit code {expected}: {output:?}"
        );
        Ok(())
    };
    trial.try_operation("cluster status", true, status).await;
}
