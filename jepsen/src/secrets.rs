//! Configs that use secrets, for the `chaos` and `degraded` scenarios.
//!
//! Every secret value is unique and contains [`VALUE_MARKER`]. [`checker`] can therefore trace each response to a
//! request, and [`leaks`] can find leaked values in files.

pub(crate) mod checker;
pub(crate) mod leaks;
pub(crate) mod listeners;
pub(crate) mod reading;

use std::fs;
use std::io;
use std::path::PathBuf;

use serde_json::{Value, json};

use crate::api::{Outcome, Reply};
use crate::cluster::START_TIMEOUT;
use crate::data_dir_image::ignore_not_found;
use crate::node::NodeSpec;
use crate::session::{ADMIN, PASSWORD, Session, retry};

/// The user with which applications log in. It may read all configs and secrets.
pub(crate) const APPLICATION_USER: &str = "application";
const APPLICATION_ROLE: &str = "secret-reader";

/// The key that encrypts all secrets. It is public, like [`WRONG_KEY`].
pub(crate) const CLUSTER_KEY: &str = "dGhlIGtleSBvZiBmYXVsdCBpbmplY3Rpb24gdGVzdHM=";
/// A well-formed encryption key with which no secret is encrypted.
pub(crate) const WRONG_KEY: &str = "YSBrZXkgdGhhdCBoYXMgZW5jcnlwdGVkIG5vdGhpbmc=";

/// Prefix of every secret value, by which leaks are detected.
const VALUE_MARKER: &str = "marked-secret-value-";
/// Prefix of every secret reference in config content.
const REFERENCE_PREFIX: &str = "${rnacos.secret.";

/// Every server that supports secrets exports this metric.
pub(crate) const UNRESOLVABLE_CONFIGS_METRIC: &str = "rnacos_secrets_unresolvable_configs";

/// The console route for secrets. Proposals need an authenticated user, and this route authenticates requests even if
/// `/v3/admin` does not.
const SECRETS_PATH: &str = "/nacos/v3/console/rnacos/secrets";

/// A config that refers to one secret.
#[derive(Clone, Debug)]
pub(crate) struct SecretConfig {
    pub(crate) data_id: String,
    /// Name of the secret.
    pub(crate) secret: String,
}

impl SecretConfig {
    pub(crate) fn new(data_id: &str, secret: &str) -> SecretConfig {
        SecretConfig {
            data_id: data_id.to_owned(),
            secret: secret.to_owned(),
        }
    }

    /// Publishes the config. The secret must exist.
    pub(crate) async fn publish(&self, admin: &Session) -> anyhow::Result<()> {
        let content = self.content(&format!("{REFERENCE_PREFIX}{}}}", self.secret));
        let outcome = admin.write(&self.data_id, Some(&content)).await;
        anyhow::ensure!(outcome.is_success(), "publishing {}: {outcome:?}", self.data_id);
        Ok(())
    }

    /// The content that applications get while the secret has this value.
    pub(crate) fn resolved_content(&self, value: u32) -> String {
        self.content(&format!("{VALUE_MARKER}{value}"))
    }

    /// The inverse of [`SecretConfig::resolved_content`]. Returns `None` for any other content.
    fn parse_value(&self, content: &str) -> Option<u32> {
        let value = content.split_once(VALUE_MARKER)?.1.trim_end().parse().ok()?;
        (content == self.resolved_content(value)).then_some(value)
    }

    fn content(&self, password: &str) -> String {
        format!("name={}\npassword={password}", self.data_id)
    }
}

/// Gives a node a key file with [`CLUSTER_KEY`]. The node also starts without the file.
pub(crate) fn configure_key_file(spec: &mut NodeSpec) -> io::Result<()> {
    let setting = format!("-{}", std::path::absolute(key_file(spec))?.display());
    spec.extra.push(("RNACOS_SECRETS_KEY_FILE".to_owned(), setting));
    replace_key_file(spec, Some(CLUSTER_KEY))
}

/// Replaces the key file of a node atomically, or deletes it if `key` is `None`.
pub(crate) fn replace_key_file(spec: &NodeSpec, key: Option<&str>) -> io::Result<()> {
    let Some(key) = key else {
        return ignore_not_found(fs::remove_file(key_file(spec))).map(drop);
    };
    let draft = key_file(spec).with_extension("new");
    fs::write(&draft, key)?;
    fs::rename(draft, key_file(spec))
}

fn key_file(spec: &NodeSpec) -> PathBuf {
    spec.directory.join("secrets.key")
}

/// Whether a running server supports secrets. Fails if it does not respond, so that a slow server is not mistaken for
/// an old one.
pub(crate) async fn server_supports_secrets(spec: &NodeSpec) -> anyhow::Result<bool> {
    let page = match Session::anonymous(spec).call("GET", "/metrics", &[]).await {
        Outcome::Done(Reply { status: 200, body }) => body,
        Outcome::Done(Reply { status: 404, .. }) => return Ok(false),
        other => anyhow::bail!("node {}: GET /metrics: {other:?}", spec.id),
    };
    // A server with the route must have the metric, so that renaming either does not turn the workload off.
    let listed = Session::anonymous(spec).call("GET", SECRETS_PATH, &[]).await;
    let has_route = !matches!(listed, Outcome::Done(Reply { status: 404, .. }));
    anyhow::ensure!(
        has_route == page.contains(UNRESOLVABLE_CONFIGS_METRIC),
        "node {} has only one of the secrets API and the metric {UNRESOLVABLE_CONFIGS_METRIC}: {listed:?}",
        spec.id
    );
    Ok(has_route)
}

/// Creates [`APPLICATION_USER`], and logs it in to each node. The administrator also gets its role, so that SDK clients
/// with that login can read secrets.
pub(crate) async fn create_application_sessions(
    admin: &Session,
    specs: &[NodeSpec],
) -> anyhow::Result<Vec<Session>> {
    let user = [("username", APPLICATION_USER), ("password", PASSWORD)];
    admin.request_ok("POST", "/nacos/v1/auth/users", &user).await?;
    for user in [APPLICATION_USER, ADMIN] {
        let binding = [("username", user), ("role", APPLICATION_ROLE)];
        admin.request_ok("POST", "/nacos/v1/auth/roles", &binding).await?;
    }
    for resource in ["public:*:*", "public:*:secret/*"] {
        let permission = [
            ("role", APPLICATION_ROLE),
            ("resource", resource),
            ("action", "r"),
        ];
        admin
            .request_ok("POST", "/nacos/v1/auth/permissions", &permission)
            .await?;
    }
    let mut applications = Vec::new();
    for spec in specs {
        applications.push(retry(START_TIMEOUT, || Session::login(spec, APPLICATION_USER)).await?);
    }
    Ok(applications)
}

/// Stores a new value of a secret, and releases it to clients. Returns its version number.
///
/// The two steps are separate log entries, and the server may retry the release. So, unlike with a publish, the outcome
/// is unknown after any error response.
pub(crate) async fn set(admin: &Session, secret: &str, value: u32) -> Outcome<u64> {
    post_secret_value(admin, SECRETS_PATH, secret, value).await
}

/// Stores a secret value in a proposal that is never published. It is the newest version, but must reach no
/// application. A config must use the secret, or the value is released immediately.
pub(crate) async fn propose(admin: &Session, secret: &str, value: u32) -> anyhow::Result<()> {
    let outcome = post_secret_value(admin, &format!("{SECRETS_PATH}?propose=true"), secret, value).await;
    anyhow::ensure!(outcome.is_success(), "proposing a value of {secret}: {outcome:?}");
    Ok(())
}

async fn post_secret_value(admin: &Session, target: &str, secret: &str, value: u32) -> Outcome<u64> {
    let body = json!({"name": secret, "value": format!("{VALUE_MARKER}{value}")}).to_string();
    match admin
        .send("POST", target, "Content-Type: application/json\r\n", &body)
        .await
    {
        Outcome::Done(Reply { status, body }) => serde_json::from_str::<Value>(&body)
            .ok()
            .and_then(|response| response["data"]["version"].as_u64())
            .filter(|_| status == 200)
            .map_or_else(|| Outcome::Unknown(format!("{status} {body}")), Outcome::Done),
        Outcome::Refused(reason) => Outcome::Refused(reason),
        Outcome::Unknown(reason) => Outcome::Unknown(reason),
    }
}
