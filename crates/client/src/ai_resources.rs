//! Reads and writes AI prompts and skills through the Nacos 3.2 API.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use http::{Method, StatusCode};
use serde_json::Value;

use super::transport::ApiRequest;
use super::{Client, ClientError, Result, first_field_as_string};
use domain::ai::copy::{AiResourceSettings, ExportedAiVersion};
use domain::ai::prompt::Prompt;
use domain::ai::prompts_and_skills::{Kind, LATEST_LABEL, State, parse_tags};
use domain::ai::{skill, version};
use domain::model::{Md5, NamespaceId};

/// What operators have recorded about the versions of a prompt or skill.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResourceMarks {
    /// Versions by label, without `latest`.
    pub labels: BTreeMap<Box<str>, Box<str>>,
    /// For each label that was moved back to a lower version, the version that it had before.
    pub reverted_labels: BTreeMap<Box<str>, Box<str>>,
    /// The versions that were rolled back.
    pub rolled_back: BTreeSet<String>,
}

/// The versions in the details of a prompt or skill.
fn version_rows(kind: Kind, details: &Value) -> impl Iterator<Item = &Value> {
    let field = match kind {
        Kind::Prompt => "versionDetails",
        Kind::Skill => "versions",
    };
    details[field].as_array().into_iter().flatten()
}

/// Path of a route for prompts or skills.
fn resource_route_path(kind: Kind, end: &str) -> String {
    match kind {
        Kind::Prompt => format!("/v3/admin/ai/prompt{end}"),
        Kind::Skill => format!("/v3/admin/ai/skills{end}"),
    }
}

/// The parameters that identify a prompt or a skill.
fn resource_identity_params<'a>(
    kind: Kind,
    namespace: &'a str,
    name: &'a str,
) -> [(&'static str, &'a str); 2] {
    let namespace = if namespace.is_empty() {
        NamespaceId::PUBLIC
    } else {
        namespace
    };
    let parameter = if kind == Kind::Prompt {
        "promptKey"
    } else {
        "skillName"
    };
    [("namespaceId", namespace), (parameter, name)]
}

impl Client {
    /// The names of the prompts or skills of a namespace; `None` if the server does not support them.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn resource_names(&mut self, kind: Kind, namespace: &str) -> Result<Option<Vec<String>>> {
        let list = resource_route_path(kind, "/list");
        let [namespace, _] = resource_identity_params(kind, namespace, "");
        let asked = ApiRequest {
            method: &Method::GET,
            path: &list,
            params: &[namespace, ("pageNo", "1"), ("pageSize", "1")],
            headers: &[],
        };
        let lacking = [
            StatusCode::NOT_FOUND,
            StatusCode::GONE,
            StatusCode::NOT_IMPLEMENTED,
        ];
        if self.is_v1_only || lacking.contains(&self.transport.send_api_request(asked).await?.status) {
            return Ok(None);
        }
        let rows = self.fetch_all_extension_pages(&list, &[namespace]).await?;
        Ok(Some(
            rows.iter()
                .map(|row| first_field_as_string(row, &["promptKey", "name"]))
                .collect(),
        ))
    }

    /// The versions of a prompt or skill without their contents, in ascending order; empty if there are none.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn resource_versions(
        &mut self,
        kind: Kind,
        namespace: &str,
        name: &str,
    ) -> Result<Vec<ExportedAiVersion>> {
        let about = self.resource_details(kind, namespace, name).await?;
        let labels: BTreeMap<Box<str>, String> =
            serde_json::from_value(about["labels"].clone()).unwrap_or_default();
        let settings = AiResourceSettings {
            description: first_field_as_string(&about, &["description"]).into(),
            tags: parse_tags(&first_field_as_string(&about, &["bizTags"])),
            is_public: about["scope"] == "PUBLIC",
            is_disabled: about["enable"] == false,
        };
        let versions = version_rows(kind, &about).map(|row| {
            let version = first_field_as_string(row, &["version"]);
            let labels = labels
                .iter()
                .filter(|(label, to)| **to == version && &***label != LATEST_LABEL);
            ExportedAiVersion {
                kind,
                namespace: NamespaceId::new(namespace).as_str().to_owned(),
                name: name.to_owned(),
                settings: settings.clone(),
                state: match row["status"].as_str() {
                    Some("online") => State::Online,
                    Some("offline") => State::Offline,
                    // Versions under review count as drafts, because neither is served to clients.
                    _ => State::Draft,
                },
                labels: labels.map(|(label, _)| label.clone()).collect(),
                version,
                author: first_field_as_string(row, &["author", "srcUser"]),
                message: first_field_as_string(row, &["commitMsg"]),
                created_ms: first_field_as_string(row, &["createTime", "gmtModified"])
                    .parse()
                    .unwrap_or_default(),
                md5: Md5::from_hex(&first_field_as_string(row, &["md5"])),
                content: Bytes::new(),
            }
        });
        let mut versions: Vec<_> = versions.collect();
        versions.sort_by(|one, other| version::compare(&one.version, &other.version));
        Ok(versions)
    }

    /// The labels and rollbacks of a prompt or skill; empty if it does not exist.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn resource_marks(&mut self, kind: Kind, namespace: &str, name: &str) -> Result<ResourceMarks> {
        let about = self.resource_details(kind, namespace, name).await?;
        let versions_by_label = |field: &str| -> BTreeMap<Box<str>, Box<str>> {
            serde_json::from_value(about[field].clone()).unwrap_or_default()
        };
        let mut labels = versions_by_label("labels");
        labels.remove(LATEST_LABEL);

        let rolled_back = version_rows(kind, &about).filter(|row| row["rolledBack"] == true);
        Ok(ResourceMarks {
            labels,
            reverted_labels: versions_by_label("revertedLabels"),
            rolled_back: rolled_back
                .map(|row| first_field_as_string(row, &["version"]))
                .collect(),
        })
    }

    /// A prompt or skill with its versions; null if it does not exist.
    async fn resource_details(&mut self, kind: Kind, namespace: &str, name: &str) -> Result<Value> {
        let end = if kind == Kind::Prompt { "/governance" } else { "" };
        let params = resource_identity_params(kind, namespace, name);
        match self
            .request_extension(Method::GET, &resource_route_path(kind, end), &params)
            .await
        {
            Err(ClientError::NotFound(_)) => Ok(Value::Null),
            about => about,
        }
    }

    /// The content of a prompt or skill version, as rnacos stores it.
    ///
    /// # Errors
    /// The version does not exist, or the server rejects the request or does not respond.
    pub async fn resource_content(&mut self, of: &ExportedAiVersion) -> Result<Bytes> {
        let [namespace, name] = resource_identity_params(of.kind, &of.namespace, &of.name);
        let params = [namespace, name, ("version", &of.version)];
        if of.kind == Kind::Skill {
            return self
                .download_skill_zip(&resource_route_path(of.kind, "/version/download"), &params)
                .await;
        }
        let mut found = self
            .request_extension(Method::GET, &resource_route_path(of.kind, "/version"), &params)
            .await?;
        let variables = found.get_mut("variables").map(Value::take).unwrap_or_default();
        let variables: Option<_> = serde_json::from_value(variables).map_err(invalid_json_error)?;
        let prompt = Prompt {
            template: first_field_as_string(&found, &["template"]),
            variables: variables.unwrap_or_default(),
        };
        prompt.to_json().map_err(invalid_json_error)
    }

    /// Downloads the zip file of a skill.
    ///
    /// # Errors
    /// The file is too large, or the server rejects the request or does not respond.
    pub async fn download_skill_zip(&mut self, path: &str, params: &[(&str, &str)]) -> Result<Bytes> {
        let mut response = self.request_streamed(path, params).await?;
        let mut packed = Vec::new();
        while let Some(part) = response.next_chunk().await? {
            packed.extend_from_slice(&part);
            if packed.len() > skill::ZIP_BYTES_MAX {
                return Err(ClientError::Refused(
                    skill::InvalidSkill::TooLarge.to_string().into(),
                ));
            }
        }
        Ok(packed.into())
    }

    /// Creates a draft of a prompt or skill or, with `replaces`, updates the draft's content.
    ///
    /// # Errors
    /// Another draft exists, or the server rejects the request or does not respond.
    pub async fn save_resource_draft(&mut self, copy: &ExportedAiVersion, replaces: bool) -> Result<()> {
        let version = [
            ("targetVersion", copy.version.as_str()),
            ("commitMsg", &copy.message),
        ];
        if copy.kind == Kind::Skill {
            let [namespace, _] = resource_identity_params(copy.kind, &copy.namespace, "");
            let overwrite = ("overwrite", if replaces { "true" } else { "false" });
            let params = [
                namespace,
                version[0],
                version[1],
                overwrite,
                ("version", &copy.version),
            ];
            return self
                .upload_extension_file(&resource_route_path(copy.kind, "/upload"), &params, &copy.content)
                .await
                .map(drop);
        }
        let prompt = Prompt::from_json(&copy.content).map_err(invalid_json_error)?;
        let variables = serde_json::to_string(&prompt.variables).map_err(invalid_json_error)?;
        let params = [
            version[0],
            version[1],
            ("template", &prompt.template),
            ("variables", &variables),
        ];
        let verb = if replaces { Method::PUT } else { Method::POST };
        self.update_ai_resource(copy, verb, "/draft", &params).await
    }

    /// Sends a request that updates a prompt or skill. `end` is the suffix of the route's path.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn update_ai_resource(
        &mut self,
        of: &ExportedAiVersion,
        verb: Method,
        end: &str,
        params: &[(&str, &str)],
    ) -> Result<()> {
        let params = [
            &resource_identity_params(of.kind, &of.namespace, &of.name)[..],
            params,
        ]
        .concat();
        self.request_extension(verb, &resource_route_path(of.kind, end), &params)
            .await
            .map(drop)
    }
}

fn invalid_json_error(error: serde_json::Error) -> ClientError {
    ClientError::Refused(format!("failed to parse a prompt: {error}").into())
}
