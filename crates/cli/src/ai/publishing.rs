//! Submits AI registry changes in one of the release modes: immediate, dry run, proposal, scheduled or emergency.

use http::Method;
use serde::Deserialize;
use serde_json::Value;

use crate::output::parse_response;
use crate::release_report::{proposal_message_suffix, unsupported_release_mode_error};
use crate::{Context, Failure};
use client::{ReleaseOptions, ReleaseResult};
use domain::ai::prompts_and_skills::State;
use domain::api::ai::{PublishedVersionJson, ResultWithReleaseJson};

/// An HTTP request that changes the AI registry.
pub(super) struct AiWriteRequest<'a> {
    pub(super) method: Method,
    /// Path relative to `/v3/admin/ai`.
    pub(super) path: &'a str,
    pub(super) params: &'a [(&'a str, &'a str)],
    /// A file to upload.
    pub(super) file: Option<&'a [u8]>,
}

impl AiWriteRequest<'_> {
    /// Sends the request. Returns the result of the change, or its predicted result if the change is not
    /// applied yet.
    pub(super) async fn send(
        self,
        context: &mut Context,
        reason: &str,
        route: &ReleaseOptions,
    ) -> Result<(Value, ReleaseResult), Failure> {
        if *route != ReleaseOptions::default() && !supports_release_modes(context).await? {
            return Err(unsupported_release_mode_error());
        }
        let client = &mut context.client;
        let routed = route.params(reason);
        let routed = routed.iter().map(|(name, value)| (*name, value.as_str()));
        let mut params: Vec<_> = self.params.iter().copied().chain(routed).collect();
        params.push(("withRelease", "true"));
        // Console routes require a login, even on a server whose admin API is unauthenticated.
        let area = if route.needs_login() { "console" } else { "admin" };
        let path = format!("/v3/{area}/ai{}", self.path);
        let response = match self.file {
            Some(file) => client.upload_extension_file(&path, &params, file).await?,
            None => client.request_extension(self.method, &path, &params).await?,
        };
        // Nacos returns only the result of the change.
        Ok(match ResultWithReleaseJson::<Value>::deserialize(&response) {
            Ok(ResultWithReleaseJson { released, result }) => (result, released),
            Err(_) => (response, ReleaseResult::default()),
        })
    }
}

/// Whether the server supports release modes (dry run, proposal and others) for the AI registry. Other servers would
/// ignore the mode and apply the change immediately.
pub(super) async fn supports_release_modes(context: &mut Context) -> Result<bool, Failure> {
    let known = context
        .client
        .request_v3(Method::GET, "/v3/client/ai/capabilities", &[])
        .await?;
    Ok(known.is_some_and(|known| known["capabilities"]["releaseRoutes"] == true))
}

/// Describes the outcome of a change. `verbs` are the infinitive and the past tense, such as `publish` and `published`.
pub(super) fn outcome_message(
    verbs: [&str; 2],
    what: &str,
    released: &ReleaseResult,
    route: &ReleaseOptions,
) -> String {
    let [verb, done] = verbs;
    let about = proposal_message_suffix(released, route);
    match (route.is_dry_run, route.becomes_proposal()) {
        (true, true) => format!("would propose to {verb} {what}{about}"),
        (true, false) => format!("would {verb} {what}"),
        (false, true) => format!("proposed to {verb} {what}{about}"),
        (false, false) => format!("{done} {what}"),
    }
}

/// A new version of a prompt or, if `file` is set, of a skill.
pub(super) struct NewVersion<'a> {
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) message: &'a str,
    /// Additional parameters, such as the template of a prompt.
    pub(super) params: Vec<(&'a str, &'a str)>,
    pub(super) file: Option<&'a [u8]>,
}

/// The result of publishing a new version.
pub(super) struct VersionPublishResult {
    pub(super) message: String,
    pub(super) version: String,
    /// False if the newest version already had the same content.
    pub(super) is_new: bool,
    pub(super) released: ReleaseResult,
}

impl NewVersion<'_> {
    /// Publishes the version, unless the newest version is identical.
    pub(super) async fn publish(
        &self,
        context: &mut Context,
        route: &ReleaseOptions,
    ) -> Result<VersionPublishResult, Failure> {
        let (noun, base, parameter, first) = match self.file {
            None => ("prompt", "/prompt", "promptKey", "draft"),
            Some(_) => ("skill", "/skills", "skillName", "upload"),
        };
        let named = [("namespaceId", self.namespace), (parameter, self.name)];
        let more = [("commitMsg", self.message), ("publish", "true")];
        let change = AiWriteRequest {
            method: Method::POST,
            path: &format!("{base}/{first}"),
            params: &[&named[..], &more, &self.params].concat(),
            file: self.file,
        };
        // The message is stored with the version. A proposal also needs it as its reason.
        let reason = if route.becomes_proposal() {
            self.message
        } else {
            ""
        };
        let (created, released) = change.send(context, reason, route).await?;
        // Nacos only creates a draft, and responds with a string.
        let created = if created.is_object() {
            Some(parse_response::<PublishedVersionJson>(&created)?)
        } else {
            None
        };
        let version = match &created {
            Some(created) => created.version.to_string(),
            None => {
                self.submit_draft(context, &format!("/v3/admin/ai{base}"), &named)
                    .await?
            }
        };
        let what = format!("version {version} of {noun} {}", self.name);
        let is_new = created.as_ref().is_none_or(|created| created.is_new);
        let mut message = if is_new {
            outcome_message(["publish", "published"], &what, &released, route)
        } else {
            format!("this content already exists on the server as {what}")
        };
        match created {
            Some(created) if created.status == State::Offline => message.push_str(", which remains offline"),
            Some(created) if created.rolled_back => {
                message.push_str(
                    ", which was rolled back; to publish it again, give it a new number with --release",
                );
            }
            _ => {}
        }
        if !is_new && released.proposal.is_some() {
            message.push_str(&format!(
                "; proposed its settings{}",
                proposal_message_suffix(&released, route)
            ));
        }
        Ok(VersionPublishResult {
            message,
            version,
            is_new,
            released,
        })
    }

    /// Publishes the draft that Nacos creates from an upload. Returns its version.
    async fn submit_draft(
        &self,
        context: &mut Context,
        base: &str,
        named: &[(&str, &str)],
    ) -> Result<String, Failure> {
        let client = &mut context.client;
        let submitted = client
            .request_extension(Method::POST, &format!("{base}/submit"), named)
            .await?;
        let version = submitted.as_str().unwrap_or_default();
        // Servers with a review step publish the draft later. For a skill, the command waits until it is published.
        if self.file.is_none() {
            let params = [named, &[("version", version)]].concat();
            client
                .request_extension(Method::POST, &format!("{base}/publish"), &params)
                .await?;
        }
        if let Some(scope) = self.params.iter().find(|(name, _)| *name == "scope") {
            client
                .request_extension(
                    Method::PUT,
                    &format!("{base}/scope"),
                    &[named, &[*scope]].concat(),
                )
                .await?;
        }
        Ok(version.to_owned())
    }
}
