//! Reading, publishing and deleting a config.

use http::Method;
use serde::Serialize;
use serde_json::Value;

use super::limits::DataKeyTransport;
use super::transport::ApiRequest;
use super::{
    Attributes, Client, ClientError, DATA_KEYS_UNSUPPORTED_REASON, HttpResponse, ResourceKey, Result,
    first_field_as_string, is_cipher_data_id,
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
    /// MD5 of the content, as the server compares it.
    pub md5: String,
    /// Attributes of the config.
    #[serde(flatten)]
    pub attributes: Attributes,
    /// Whether the server decrypted the content. If so, the MD5 is still that of the ciphertext, and there is no data
    /// key. See [`Client::fetch_encrypted_config`].
    #[serde(skip)]
    pub is_decrypted: bool,
}

impl Config {
    /// Whether the stored or the decrypted content has this MD5.
    pub fn has_md5(&self, md5: &str) -> bool {
        self.md5 == md5 || Md5::of(self.content.as_bytes()).to_string() == md5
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
}

impl Condition<'_> {
    /// The value of the `casMd5` header. Nacos accepts it only as a header.
    fn cas_md5_header(&self) -> Option<&str> {
        match self {
            Condition::Any => None,
            Condition::Md5(md5) => Some(md5),
            Condition::Absent => Some(UNMATCHABLE_MD5),
        }
    }

    fn is_satisfied_by(&self, there: Option<&Config>) -> bool {
        match self {
            Condition::Any => true,
            Condition::Md5(md5) => there.is_some_and(|there| there.md5 == *md5),
            Condition::Absent => there.is_none(),
        }
    }
}

/// A config to publish.
#[derive(Clone, Copy, Debug)]
pub struct NewConfig<'a> {
    /// Content of the config.
    pub content: &'a str,
    /// Attributes of the config. The server deletes attributes that are not set here.
    pub attributes: &'a Attributes,
    /// Change message, recorded in the history.
    pub message: &'a str,
    /// Precondition on the config's current version.
    pub condition: Condition<'a>,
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
    // Nacos 1 and 2 use an empty ID for the default namespace.
    let tenant = if namespace == "public" { "" } else { namespace };
    vec![("tenant", tenant), ("group", group), ("dataId", data_id)]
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
            return Ok(found.is_object().then(|| parse_config(&found)));
        }
        let params = [v1_config_params(key), vec![("show", "all")]].concat();
        let response = match self.request_v1(Method::GET, "/v1/cs/configs", &params).await {
            Ok(response) => response,
            Err(ClientError::NotFound(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        Ok(if is_raw_content_response(&response) {
            Some(config_from_content(&response))
        } else {
            let found = serde_json::from_slice::<Value>(&response.body).unwrap_or_default();
            found.is_object().then(|| parse_config(&found))
        })
    }

    /// Publishes a config.
    ///
    /// # Errors
    /// [`ClientError::Conflict`] if the current version is not the expected one. Also fails if the server rejects the
    /// request or does not respond.
    pub async fn publish(&mut self, key: ResourceKey<'_>, new: NewConfig<'_>) -> Result<()> {
        self.check_secret_support([new.attributes]).await?;
        let condition = new.condition.cas_md5_header().map(|md5| ("casMd5", md5));
        let with = |mut params: Vec<_>, tags_name: &'static str| {
            params.push(("content", new.content));
            params.extend(new.attributes.form_fields(tags_name));
            if !new.message.is_empty() {
                params.push(("changeMessage", new.message));
            }
            params
        };
        // Attributes that another server accepted may exceed the length limits of a regular publish; the
        // `copy` parameter selects the higher limits for copied configs.
        let params = [with(v3_config_params(key), "configTags"), vec![("copy", "true")]].concat();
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
        self.check_precondition(key, new.condition).await?;
        if self.needs_grpc(new.attributes).await? {
            let fields = new.attributes.form_fields("config_tags");
            return self.publish_over_grpc(key, new.content, &fields).await;
        }
        let published = self
            .send_v1_request(ApiRequest {
                method: &Method::POST,
                path: "/v1/cs/configs",
                params: &with(v1_config_params(key), "config_tags"),
                headers: condition.as_slice(),
            })
            .await;
        let rejected = match published {
            Ok(response) if response.body_text() == "true" => return Ok(()),
            Ok(response) => {
                ClientError::Refused(format!("failed to publish the config: {}", response.body_text()))
            }
            Err(error @ ClientError::Refused(_)) => error,
            Err(error) => return Err(error),
        };
        // The error response does not say whether the precondition failed.
        self.check_precondition(key, new.condition).await?;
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
            DataKeyTransport::None => Err(ClientError::Refused(DATA_KEYS_UNSUPPORTED_REASON.to_owned())),
        }
    }

    /// Checks that the config's current version meets the precondition.
    async fn check_precondition(&mut self, key: ResourceKey<'_>, condition: Condition<'_>) -> Result<()> {
        if condition == Condition::Any || condition.is_satisfied_by(self.get_config(key).await?.as_ref()) {
            return Ok(());
        }
        Err(ClientError::Conflict(
            "the config was modified concurrently".to_owned(),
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
        let done = match done {
            Some(done) => done,
            None => {
                self.request_v1_json(Method::DELETE, "/v1/cs/configs", &v1_config_params(key))
                    .await?
            }
        };
        check_response_is_true(&done, "failed to delete the config")
    }
}

/// Converts a `false` response, which some routes return on failure, into an error.
pub(super) fn check_response_is_true(response: &Value, otherwise: &str) -> Result<()> {
    if *response == Value::Bool(false) {
        return Err(ClientError::Refused(otherwise.to_owned()));
    }
    Ok(())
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
    }
}

/// Whether the response is only the raw content with its MD5, as r-nacos always sends it.
fn is_raw_content_response(response: &HttpResponse) -> bool {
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
        is_decrypted: false,
    }
}
