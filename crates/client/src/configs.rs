//! Reading, publishing and deleting a config.

use http::Method;
use serde::Serialize;
use serde_json::Value;

use super::limits::DataKeyTransport;
use super::public_tenant::{PUBLIC_TENANT, tenant};
use super::transport::ApiRequest;
use super::{
    Attributes, Client, ClientError, DATA_KEYS_UNSUPPORTED_REASON, HttpResponse, ResourceKey, Result,
    first_field_as_string, invalid_response, is_cipher_data_id,
};
use domain::model::Md5;

/// An MD5 that matches no content. Servers check an MD5 precondition only if the config exists.
const UNMATCHABLE_MD5: &str = "00000000000000000000000000000000";

/// A config as read from a server: content, MD5 and attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// Content of the config.
    pub content: String,
    /// The MD5 that the server has stored, for use as `casMd5`. In Nacos it is a database column, which can be outdated.
    pub md5: String,
    /// Attributes of the config.
    #[serde(flatten)]
    pub attributes: Attributes,
    /// Whether the server decrypted the content. If so, the MD5 is still that of the ciphertext, and there is no data
    /// key. See [`Client::fetch_encrypted_config`].
    #[serde(skip)]
    pub is_decrypted: bool,
    /// If Nacos stores this content under the tenant `public`: the stored MD5 there, and whether it is the only row.
    #[serde(skip)]
    pub public_row: Option<(String, bool)>,
    /// Whether Nacos stores another content under the tenant `public`.
    #[serde(skip)]
    pub tenants_differ: bool,
}

impl Config {
    /// Whether an MD5 identifies this version. The `md5` column of Nacos is outdated after an edit in its database.
    pub fn is_version(&self, md5: &str) -> bool {
        self.md5 == md5 || self.has_md5(md5)
    }

    /// Whether the stored or the decrypted content has this MD5.
    pub fn has_md5(&self, md5: &str) -> bool {
        (self.is_decrypted && self.md5 == md5) || Md5::of(self.content.as_bytes()).to_string() == md5
    }

    /// The key and stored MD5 of each row that has this content.
    pub(super) fn rows<'a>(&self, key: ResourceKey<'a>) -> Vec<(ResourceKey<'a>, &str)> {
        let default = (!matches!(self.public_row, Some((_, true)))).then_some((key, &*self.md5));
        let public = self
            .public_row
            .iter()
            .map(|(md5, _)| ((PUBLIC_TENANT, key.1, key.2), &**md5));
        default.into_iter().chain(public).collect()
    }
}

/// Precondition on a config's current version that must be met for a publish to succeed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Condition<'a> {
    /// No precondition.
    #[default]
    Any,
    /// The current version must have this MD5.
    Md5(&'a str),
    /// The config must not exist.
    Absent,
    /// The config must be as the caller has just read it.
    Replaces(Option<&'a Config>),
}

impl Condition<'_> {
    /// The value of the `casMd5` header. Nacos accepts it only as a header.
    fn cas_md5_header(&self) -> Option<&str> {
        match self {
            Condition::Any => None,
            Condition::Md5(md5) => Some(md5),
            Condition::Replaces(Some(old)) => Some(&old.md5),
            Condition::Absent | Condition::Replaces(None) => Some(UNMATCHABLE_MD5),
        }
    }

    fn is_satisfied_by(&self, there: Option<&Config>) -> bool {
        match self {
            Condition::Any => true,
            Condition::Md5(md5) => there.is_some_and(|there| there.is_version(md5)),
            Condition::Replaces(old) => old.map(|it| &it.content) == there.map(|it| &it.content),
            Condition::Absent => there.is_none(),
        }
    }
}

/// A config to publish.
#[derive(Clone, Copy, Debug)]
pub struct NewConfig<'a> {
    /// Content of the config.
    pub content: &'a str,
    /// Attributes of the config.
    pub attributes: &'a Attributes,
    /// Attributes of the version that is replaced. Those that `attributes` does not have are removed.
    pub replaced: Option<&'a Attributes>,
    /// Change message, recorded in the history.
    pub message: &'a str,
    /// Precondition on the config's current version.
    pub condition: Condition<'a>,
}

impl<'a> NewConfig<'a> {
    fn form_fields(&self, tags_name: &'static str) -> Vec<(&'static str, &'a str)> {
        let mut fields = vec![("content", self.content)];
        fields.extend(self.attribute_fields(tags_name));
        fields.extend((!self.message.is_empty()).then_some(("changeMessage", self.message)));
        fields
    }

    pub(super) fn attribute_fields(&self, tags_name: &'static str) -> Vec<(&'static str, &'a str)> {
        let mut fields = self.attributes.form_fields(tags_name);
        let Some(old) = self.replaced else {
            return fields;
        };
        // Servers keep these attributes unless they are sent empty.
        for (name, old_value, new_value) in [
            ("appName", &old.app, &self.attributes.app),
            (tags_name, &old.tags, &self.attributes.tags),
            ("desc", &old.description, &self.attributes.description),
        ] {
            if new_value.is_empty() && !old_value.is_empty() {
                fields.push((name, ""));
            }
        }
        fields
    }
}

pub(super) fn v3_config_params<'a>(
    (namespace, group, data_id): ResourceKey<'a>,
) -> Vec<(&'static str, &'a str)> {
    vec![
        ("namespaceId", namespace),
        ("groupName", group),
        ("dataId", data_id),
    ]
}

pub(super) fn v1_config_params<'a>(
    (namespace, group, data_id): ResourceKey<'a>,
) -> Vec<(&'static str, &'a str)> {
    vec![
        ("tenant", tenant(namespace)),
        ("group", group),
        ("dataId", data_id),
    ]
}

impl Client {
    /// Reads a config; `None` if it does not exist.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn get_config(&mut self, key: ResourceKey<'_>) -> Result<Option<Config>> {
        let found = match self
            .request_v3(Method::GET, "/v3/admin/cs/config", &v3_config_params(key))
            .await
        {
            Ok(found) => found,
            Err(ClientError::NotFound(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        if let Some(found) = found {
            return (!found.is_null()).then(|| parse_found_config(&found)).transpose();
        }
        let default = self.get_v1_config(key).await?;
        let Some(key) = self.key_in_public_tenant(key).await? else {
            return Ok(default);
        };
        Ok(match (default, self.get_v1_config(key).await?) {
            (default, None) => default,
            (None, Some(public)) => Some(Config {
                public_row: Some((public.md5.clone(), true)),
                ..public
            }),
            (Some(default), Some(public)) if default.content == public.content => Some(Config {
                public_row: Some((public.md5, false)),
                ..default
            }),
            (Some(default), Some(_)) => Some(Config {
                tenants_differ: true,
                ..default
            }),
        })
    }

    async fn get_v1_config(&mut self, key: ResourceKey<'_>) -> Result<Option<Config>> {
        let params = [v1_config_params(key), vec![("show", "all")]].concat();
        match self.request_v1(Method::GET, "/v1/cs/configs", &params).await {
            Ok(response) if is_raw_content_response(&response) => Ok(Some(config_from_content(&response))),
            Ok(response) if response.body.is_empty() => Ok(None),
            Ok(response) => {
                parse_found_config(&serde_json::from_slice(&response.body).unwrap_or_default()).map(Some)
            }
            // Any other 404 comes from a proxy.
            Err(ClientError::NotFound(reason)) if reason.contains("not exist") => Ok(None),
            Err(ClientError::NotFound(reason)) => Err(ClientError::Refused(reason)),
            Err(error) => Err(error),
        }
    }

    /// Publishes a config.
    ///
    /// # Errors
    /// [`ClientError::Conflict`] if the current version is not the expected one. Also fails if the server rejects the
    /// request or does not respond.
    pub async fn publish(&mut self, key: ResourceKey<'_>, new: NewConfig<'_>) -> Result<()> {
        self.check_secret_support([new.attributes]).await?;
        let condition = new.condition.cas_md5_header().map(|md5| ("casMd5", md5));
        // Attributes that another server accepted may exceed the length limits of a regular publish; the
        // `copy` parameter selects the higher limits for copied configs.
        let params = [
            v3_config_params(key),
            new.form_fields("configTags"),
            vec![("copy", "true")],
        ]
        .concat();
        let done = self
            .send_v3_request(ApiRequest {
                method: &Method::POST,
                path: "/v3/admin/cs/config",
                params: &params,
                headers: condition.as_slice(),
            })
            .await?;
        if let Some(done) = done {
            return check_response_is_true(&done, "failed to publish the config");
        }
        // r-nacos and Nacos before 2.3 do not support conditional publishing. Checking here narrows the window in which
        // a concurrent change could be overwritten.
        let there = match new.condition {
            Condition::Replaces(there) => there.cloned(),
            Condition::Any if self.key_in_public_tenant(key).await?.is_none() => None,
            condition => self.check_precondition(key, condition).await?,
        };
        for (row, md5) in there
            .as_ref()
            .map_or_else(|| vec![(key, UNMATCHABLE_MD5)], |it| it.rows(key))
        {
            self.publish_v1(row, new, condition.map(|(name, _)| (name, md5)))
                .await?;
        }
        Ok(())
    }

    async fn publish_v1(
        &mut self,
        key: ResourceKey<'_>,
        new: NewConfig<'_>,
        condition: Option<(&'static str, &str)>,
    ) -> Result<()> {
        if self.needs_grpc(new.attributes).await? {
            let fields = new.attribute_fields("config_tags");
            return self.publish_over_grpc(key, new.content, &fields).await;
        }
        let published = self
            .send_v1_request(ApiRequest {
                method: &Method::POST,
                path: "/v1/cs/configs",
                params: &[v1_config_params(key), new.form_fields("config_tags")].concat(),
                headers: condition.as_slice(),
            })
            .await;
        let rejected = match published {
            Ok(response) if response.body_text() == "true" => return Ok(()),
            Ok(response) => {
                ClientError::Refused(format!("failed to publish the config: {}", response.body_text()).into())
            }
            Err(error @ ClientError::Refused(_)) => error,
            Err(error) => return Err(error),
        };
        // The error response does not say whether the precondition failed.
        if condition.is_some() {
            self.check_precondition(key, new.condition).await?;
        }
        Err(rejected)
    }

    /// Whether a config with these attributes must be published over gRPC, because API v1 would drop its data key.
    pub(super) async fn needs_grpc(&mut self, attributes: &Attributes) -> Result<bool> {
        if !attributes.is_encrypted() {
            return Ok(false);
        }
        match self.data_key_transport().await? {
            DataKeyTransport::Http => Ok(false),
            DataKeyTransport::Grpc => Ok(true),
            DataKeyTransport::None => Err(ClientError::Refused(DATA_KEYS_UNSUPPORTED_REASON.into())),
        }
    }

    /// Returns the config's current version, if it meets the precondition.
    async fn check_precondition(
        &mut self,
        key: ResourceKey<'_>,
        condition: Condition<'_>,
    ) -> Result<Option<Config>> {
        let there = self.get_config(key).await?;
        if condition.is_satisfied_by(there.as_ref()) {
            return Ok(there);
        }
        Err(ClientError::Conflict(
            "the config was modified concurrently".into(),
        ))
    }

    /// Deletes a config.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn delete_config(&mut self, key: ResourceKey<'_>) -> Result<()> {
        let done = self
            .request_v3(Method::DELETE, "/v3/admin/cs/config", &v3_config_params(key))
            .await?;
        if let Some(done) = done {
            return check_response_is_true(&done, "failed to delete the config");
        }
        let there = match self.key_in_public_tenant(key).await? {
            Some(_) => self.get_config(key).await?,
            None => None,
        };
        for (row, _) in there.unwrap_or_default().rows(key) {
            let done = self
                .request_v1_json(Method::DELETE, "/v1/cs/configs", &v1_config_params(row))
                .await?;
            check_response_is_true(&done, "failed to delete the config")?;
        }
        Ok(())
    }
}

/// Converts a `false` response, which some routes return on failure, into an error.
pub(super) fn check_response_is_true(response: &Value, otherwise: &str) -> Result<()> {
    if *response == Value::Bool(false) {
        return Err(ClientError::Refused(otherwise.into()));
    }
    Ok(())
}

fn parse_found_config(found: &Value) -> Result<Config> {
    found
        .get("content")
        .map(|_| parse_config(found))
        .ok_or_else(|| invalid_response("a config"))
}

/// Parses a config with its attributes from an API v3 or v1 response.
pub(super) fn parse_config(found: &Value) -> Config {
    let content = first_field_as_string(found, &["content"]);
    let md5 = match first_field_as_string(found, &["md5"]) {
        md5 if md5.is_empty() => Md5::of(content.as_bytes()).to_string(),
        md5 => md5,
    };
    let mut attributes = Attributes::from_api_row(found);
    let may_be_encrypted =
        attributes.is_encrypted() || is_cipher_data_id(&first_field_as_string(found, &["dataId"]));
    let is_decrypted = may_be_encrypted && md5 != Md5::of(content.as_bytes()).to_string();
    if is_decrypted {
        // The server encrypts the content again when it is published without a data key.
        attributes.encrypted_data_key = Some(String::new());
    }
    Config {
        content,
        md5,
        attributes,
        is_decrypted,
        ..Config::default()
    }
}

/// Whether the response is only the raw content with its MD5, as r-nacos always sends it.
pub(super) fn is_raw_content_response(response: &HttpResponse) -> bool {
    response.headers.contains_key("content-md5")
}

fn config_from_content(response: &HttpResponse) -> Config {
    let header = |name: &str| response.headers.get(name).and_then(|value| value.to_str().ok());
    Config {
        content: String::from_utf8_lossy(&response.body).into_owned(),
        md5: Md5::of(&response.body).to_string(),
        attributes: Attributes {
            kind: header("config-type").unwrap_or_default().to_owned(),
            encrypted_data_key: Some(header("encrypted-data-key").unwrap_or_default().to_owned()),
            ..Attributes::default()
        },
        ..Config::default()
    }
}
