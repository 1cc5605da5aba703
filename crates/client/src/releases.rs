//! Releases: changes that this server makes now, as a dry run, as a proposal, at a given time or in an emergency.

use serde::Deserialize;
use serde_json::{Value, json};

use super::together::lacks_route;
use super::{Client, ClientError, ConfigChange, Result};

/// How a release is to be made. The default is now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Route {
    /// Others look at it first.
    pub is_proposed: bool,
    /// It is a proposal until this time, ms since 1970.
    pub at_ms: Option<i64>,
    /// Why it cannot wait for approvals; empty: there is no emergency.
    pub emergency: String,
    /// The server only says what it would answer.
    pub is_dry_run: bool,
    /// Id of the release that this one goes on with.
    pub part_of: Option<u64>,
}

impl Route {
    /// Whether the release becomes a proposal.
    pub fn is_later(&self) -> bool {
        self.is_proposed || self.at_ms.is_some()
    }

    /// Whether it has to do with approvals. Then the server must know who asks, and no other kind of server can do it.
    pub fn needs_login(&self) -> bool {
        self.is_later() || !self.emergency.is_empty()
    }

    /// The same route as a dry run.
    #[must_use]
    pub fn dry_run(&self) -> Route {
        Route {
            is_dry_run: true,
            ..self.clone()
        }
    }

    /// The route as parameters, for requests whose body has a form of Nacos.
    pub fn params(&self, reason: &str) -> Vec<(&'static str, String)> {
        let fields = self.fields(reason).into_iter();
        let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        fields.map(|(name, value)| (name, text(value))).collect()
    }

    /// The fields that differ from the server's defaults.
    fn fields(&self, reason: &str) -> Vec<(&'static str, Value)> {
        let all = [
            ("reason", json!(reason)),
            ("propose", json!(self.is_proposed)),
            ("atMs", json!(self.at_ms)),
            ("emergencyReason", json!(self.emergency)),
            ("dryRun", json!(self.is_dry_run)),
            ("partOf", json!(self.part_of)),
        ];
        let is_given = |value: &Value| !value.is_null() && *value != false && *value != "";
        all.into_iter().filter(|(_, value)| is_given(value)).collect()
    }
}

/// What has become of a release.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Released {
    /// True if nothing was changed, because only the answer was asked for.
    pub is_dry_run: bool,
    /// Id of the release, if it has taken effect. Clusters below feature level 4 give none.
    pub release: Option<u64>,
    /// Number of the proposal that it has become.
    #[serde(alias = "id")]
    pub proposal: Option<u64>,
    /// Numbers of further proposals. Each prompt and skill needs one of its own.
    pub more_proposals: Vec<u64>,
    /// Syntax errors that did not stop it, and what stands in the way of its proposal.
    pub warnings: Vec<String>,
}

/// The result of an undo.
#[derive(Clone, Debug, Deserialize)]
pub struct Undone {
    /// Ids of the releases that are taken back.
    pub undoes: Vec<u64>,
    /// The versions that they have changed.
    pub changes: Vec<TakenBack>,
    /// Number of steps in which clients get the changes.
    pub entries: usize,
    /// The release that takes them back.
    #[serde(flatten)]
    pub released: Released,
}

/// A version of a config in an undo.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TakenBack {
    /// Namespace of the config.
    pub namespace_id: String,
    /// Group of the config.
    pub group_name: String,
    /// Data id of the config.
    pub data_id: String,
    /// Name of the variant; empty for the version that all others get.
    pub gray_name: String,
    /// `create`, `change`, `remove`, `keep` if it was changed since, or `final` if nothing could bring it back.
    pub action: String,
}

/// The releases to take back.
#[derive(Clone, Copy, Debug)]
pub enum Undo<'a> {
    /// Those with these ids.
    Ids(&'a [u64]),
    /// The last one with this reason.
    Reason(&'a str),
}

impl Client {
    /// Makes all changes or none of them. `None` if the server has no releases; then nothing was changed.
    ///
    /// # Errors
    /// A refusal, after which nothing was changed; or no answer.
    pub async fn release(
        &mut self,
        namespace: &str,
        changes: &[ConfigChange<'_>],
        reason: &str,
        route: &Route,
    ) -> Result<Option<Released>> {
        let changes = changes.iter().map(|change| {
            let mut change = change.json();
            change["namespaceId"] = namespace.into();
            change
        });
        let body = body("changes", changes.collect(), reason, route);
        let mut answer = self.post_release(path(route), &body).await?;
        if answer.is_none() && route.is_later() && !route.is_dry_run {
            // Version 0.3 takes proposals in the same form.
            answer = self.post_release("/v3/console/rnacos/proposals", &body).await?;
        }
        answer.map(read).transpose()
    }

    /// Takes back releases, in one namespace or in all. `None` if the server does not know them.
    ///
    /// # Errors
    /// A refusal, or no answer.
    pub async fn undo(
        &mut self,
        namespace: Option<&str>,
        undo: Undo<'_>,
        reason: &str,
        route: &Route,
    ) -> Result<Option<Undone>> {
        let undo = match undo {
            Undo::Ids(ids) => json!({"namespaceId": namespace, "releases": ids}),
            Undo::Reason(reason) => json!({"namespaceId": namespace, "reason": reason}),
        };
        let answer = self
            .post_release(path(route), &body("undo", undo, reason, route))
            .await?;
        answer.filter(|answer| !answer.is_null()).map(read).transpose()
    }

    async fn post_release(&mut self, path: &str, body: &bytes::Bytes) -> Result<Option<Value>> {
        if self.is_old {
            return Ok(None);
        }
        let answer = self
            .transport
            .ask_body(path, &[], "application/json", body)
            .await?;
        if lacks_route(&answer) {
            return Ok(None);
        }
        self.data(&answer)
    }
}

/// The path of the console needs a login, also on a server whose administration is open.
fn path(route: &Route) -> &'static str {
    match route.needs_login() {
        true => "/v3/console/rnacos/releases",
        false => "/v3/admin/rnacos/releases",
    }
}

fn body(name: &'static str, what: Value, reason: &str, route: &Route) -> bytes::Bytes {
    let fields = route.fields(reason).into_iter().chain([(name, what)]);
    Value::from_iter(fields).to_string().into()
}

fn read<Answer: serde::de::DeserializeOwned>(answer: Value) -> Result<Answer> {
    serde_json::from_value(answer)
        .map_err(|error| ClientError::Refused(format!("failed to parse the server's response: {error}")))
}
