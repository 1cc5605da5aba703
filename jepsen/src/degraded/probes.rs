//! Health reporting: the metric, the probes and `cluster status`.

use std::time::Duration;

use super::Condition;
use super::condition::State;
use super::testbed::Testbed;
use super::trial::{Target, Trial};
use crate::api::Client;
use crate::node::NodeSpec;

pub(super) async fn check_state(spec: &NodeSpec, state: State) -> anyhow::Result<()> {
    let name = format!("rnacos_replica_state{{state=\"{}\"}}", state.label());
    let value = Client::new(spec.address(), Duration::from_secs(5))
        .metric(&name)
        .await;
    anyhow::ensure!(value == Some(1.0), "node {} is not {}", spec.id, state.label());
    Ok(())
}

pub(super) async fn check_probes(trial: &Trial, target: &Target) {
    let admin = &target.admin;
    let is_ready = matches!(target.state, State::Current | State::Isolated);
    let is_healthy = target.state == State::Current && trial.condition != Condition::AllLow;
    let route = async |path| admin.request_ok("GET", path, &[("probe", "pod")]).await;
    let command = async |arguments| admin.run(arguments).await?.require_success();
    let answers = [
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
    for (probe, must_pass, answer) in answers {
        let verdict = match answer.is_ok() == must_pass {
            true => Ok(()),
            false => Err(anyhow::anyhow!(
                "node {} (state: {}) returned {answer:?}",
                target.node + 1,
                target.state.label()
            )),
        };
        trial.check(probe, verdict);
    }
}

pub(super) async fn check_status(trial: &Trial, bed: &Testbed) {
    let expected = if trial.condition.needs_attention() { 4 } else { 0 };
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
    trial.attempt("cluster status", true, status).await;
}
