//! The plain Kubernetes manifest is generated from the Helm chart.
//!
//! The manifest contains a checksum of the chart and of its own content, so a change to either is detected without
//! Helm.

use std::io::ErrorKind;
use std::process::Command;

use crate::docs::pages::{checksum, read, repository_root, text_files};
use support::generated::{assert_up_to_date, is_rewriting};

const CHART_DIR: &str = "packaging/helm";
const MANIFEST_PATH: &str = "packaging/kubernetes/rnacos.yaml";

const MANIFEST_HEADER: &str = "\
# A cluster of three nodes. docs/operations/kubernetes.md, \"Without Helm\", tells how to use this file.
# Kubernetes rejects it until you replace [CHOOSE] below, which decides whether applications must log in.
# It is made from the chart in packaging/helm: REWRITE=1 cargo test --workspace --test project chart
# Checksum of the chart and of the text below: ";

/// The chart has no default for client authentication, and neither has the manifest. A list is no valid value of a
/// variable, so Kubernetes rejects the StatefulSet before it changes a pod.
const RENDERED_CHOICE: &str = "RNACOS_ENABLE_OPEN_API_AUTH, value: \"true\"";
const OPEN_CHOICE: &str = "RNACOS_ENABLE_OPEN_API_AUTH, value: [CHOOSE]";

#[test]
fn plain_manifest_matches_chart_output() {
    let manifest = read(MANIFEST_PATH);
    let advice = format!(
        "{MANIFEST_PATH} is not the output of {CHART_DIR}. Change only the chart. Then, with `helm` on the PATH, run: \
         REWRITE=1 cargo test --workspace --test project chart"
    );
    if is_rewriting()
        && let Some(objects) = render_chart()
    {
        return assert_up_to_date(MANIFEST_PATH, &prepend_header(&objects));
    }
    let objects = manifest.find("---\n").map_or("", |start| &manifest[start..]);
    assert!(manifest == prepend_header(objects), "{advice}");
}

#[test]
fn plain_manifest_leaves_client_authentication_to_the_user() {
    assert!(read(MANIFEST_PATH).contains(OPEN_CHOICE));
}

#[test]
fn chart_version_matches_server() {
    let chart = read(format!("{CHART_DIR}/Chart.yaml"));
    for field in ["version", "appVersion"] {
        let line = format!("{field}: {}", env!("CARGO_PKG_VERSION"));
        assert!(
            chart.lines().any(|it| it == line),
            "write `{line}` in {CHART_DIR}/Chart.yaml"
        );
    }
}

/// Renders the chart with default values; `None` if Helm is not installed.
fn render_chart() -> Option<String> {
    let mut helm = Command::new("helm");
    helm.args(["template", "nacos", CHART_DIR, "--kube-version", "1.30.0"]);
    helm.args(["--set", "clientAuthentication=true"]);
    let output = match helm.current_dir(repository_root()).output() {
        Err(error) if error.kind() == ErrorKind::NotFound => return None,
        output => output.expect("helm starts"),
    };
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let text = String::from_utf8(output.stdout).expect("UTF-8");
    let text = text.replace(RENDERED_CHOICE, OPEN_CHOICE);
    // Helm versions differ in the blank lines that they emit.
    let lines = text.lines().filter(|line| !line.is_empty());
    Some(lines.map(|line| format!("{line}\n")).collect())
}

fn prepend_header(objects: &str) -> String {
    let chart = text_files()
        .into_iter()
        .filter(|(path, _)| path.starts_with(CHART_DIR));
    let all: String = chart.map(|(_, text)| text).chain([objects.to_owned()]).collect();
    format!("{MANIFEST_HEADER}{}\n{objects}", checksum(&all))
}
