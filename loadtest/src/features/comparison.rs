//! The operations that r-nacos has too, on both servers in alternating rounds.

use std::path::Path;

use harness::child_process::ScratchDir;

use super::cost::{self, Cost};
use super::rows::milliseconds;
use super::runner::Runner;
use super::servers::Server;
use super::step::Step;
use super::{FeatureOptions, LARGE_SCALE};

/// At the large scale, 5,000 configs, and one with the 100 versions that both servers keep.
const FILL: &str = "\
    fill 500 POST /v1/cs/configs tenant=test group=g dataId=config-{i}.yaml type=yaml content={content}\n\
    fill 10 POST /v1/cs/configs group=g dataId=revised.yaml type=yaml content={content}\n\
    setup POST /v1/console/namespaces customNamespaceId=copy namespaceName=copy\n";

const API_LIST: &str =
    "read GET /v1/cs/configs search=accurate tenant=test group= dataId= pageNo=25 pageSize=100";

/// The name of each operation, and its request for rnacos and for r-nacos.
const OPERATIONS: [[&str; 3]; 7] = [
    ["API: list a page of 100 configs", API_LIST, API_LIST],
    [
        "API: search by name",
        "read GET /v1/cs/configs search=blur tenant=test group= dataId=*-12* pageNo=1 pageSize=100",
        "read GET /v1/cs/configs search=blur tenant=test group= dataId=-12 pageNo=1 pageSize=100",
    ],
    [
        "console: list a page of 100 configs",
        "read GET /v3/console/rnacos/configs namespaceId=test pageNo=25 pageSize=100",
        "read GET /rnacos/api/console/v2/config/list tenant=test pageNo=25 pageSize=100",
    ],
    [
        "console: search by name",
        "read GET /v3/console/rnacos/configs namespaceId=test name=-12 pageNo=1 pageSize=100",
        "read GET /rnacos/api/console/v2/config/list tenant=test dataParam=-12 pageNo=1 pageSize=100",
    ],
    [
        "console: list 100 versions of a config",
        "read GET /v3/console/cs/history/list groupName=g dataId=revised.yaml pageNo=1 pageSize=100",
        "read GET /rnacos/api/console/v2/config/history group=g dataId=revised.yaml pageNo=1 pageSize=100",
    ],
    [
        "console: export a zip file",
        "read GET /v3/console/cs/config/export2 namespaceId=test > configs.zip",
        "read GET /rnacos/api/console/v2/config/download tenant=test > configs.zip",
    ],
    [
        "console: import that file",
        "write POST /v3/console/cs/config/import namespaceId=copy file=@configs.zip",
        "write POST /rnacos/api/console/v2/config/import tenant:copy file=@configs.zip",
    ],
];

/// Returns a Markdown table.
pub(super) async fn run(options: &FeatureOptions, r_nacos: &Path) -> anyhow::Result<String> {
    let our_steps = OPERATIONS.map(|[_, step, _]| step);
    let their_steps = OPERATIONS.map(|[_, _, step]| step);
    let mut ours = Vec::new();
    let mut theirs = Vec::new();
    for _ in 0..options.rounds {
        cost::keep_lowest(
            &mut ours,
            run_round(&options.server, &our_steps, options.seed).await?,
        );
        cost::keep_lowest(&mut theirs, run_round(r_nacos, &their_steps, options.seed).await?);
    }
    let mut table = String::from("| CPU | rnacos | r-nacos | Ratio |\n|---|---|---|---|\n");
    for ([name, ..], (ours, theirs)) in OPERATIONS.iter().zip(ours.into_iter().zip(theirs)) {
        table.push_str(&format!(
            "| {name} | {:.2} ms | {:.2} ms | {:.2} |\n",
            milliseconds(ours),
            milliseconds(theirs),
            ours.cpu.div_duration_f64(theirs.cpu),
        ));
    }
    Ok(table)
}

async fn run_round(binary: &Path, operations: &[&str], seed: u64) -> anyhow::Result<Vec<Cost>> {
    let scratch = ScratchDir::new(None, "loadtest-features")?;
    let server = Server::start_open(binary, &scratch.path().join("server")).await?;
    let mut runner = Runner::new(vec![server], scratch.path(), LARGE_SCALE, seed);
    runner.run_all(&Step::parse_all(FILL)?).await?;
    runner.run_all(&Step::parse_all(&operations.join("\n"))?).await
}
