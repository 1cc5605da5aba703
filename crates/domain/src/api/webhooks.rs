//! Webhooks.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::parameters::{JsonText, Text, client_parameters};

/// A webhook for display, without its URL and secret.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "HookStatus")]
pub struct HookStatus<Format, Language, Filter> {
    /// ID of the webhook.
    pub number: u32,
    /// Name of the webhook.
    pub name: String,
    /// Host of the URL.
    pub host: String,
    /// Format of the messages.
    pub form: Format,
    /// Language of chat messages.
    pub language: Language,
    /// The events that the webhook subscribes to.
    #[serde(flatten)]
    pub filter: Filter,
    /// Whether the webhook is enabled.
    pub is_on: bool,
    /// Time since which deliveries have been failing, as Unix time in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_since_ms: Option<i64>,
    /// The last delivery error.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub error: String,
    /// Whether the server has stopped retrying. An operator must resume the webhook.
    pub is_stopped: bool,
    /// Number of changes that have not been sent yet, including those that the filter excludes.
    pub behind: u64,
}

/// The response of a webhook receiver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReceiverResponse {
    /// Whether the receiver accepted the message.
    pub is_accepted: bool,
    /// HTTP status of the response; `None` if there was no response.
    pub status: Option<u16>,
    /// The beginning of the response body.
    pub answer: String,
    /// Why the delivery failed. Contains the host of the receiver, never its full URL.
    pub error: String,
    /// The retry delay that the receiver requested.
    #[serde(skip)]
    pub retry_after: Option<Duration>,
}

/// A new webhook.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct CreatedWebhookJson {
    /// ID of the webhook.
    pub number: u32,
    /// The signing secret, which cannot be retrieved later.
    pub secret: String,
}

client_parameters! {
    /// Selects a webhook.
    pub struct WebhookParams {
        /// The ID of the webhook.
        Required number "number": u32,
    }

    /// Settings of a webhook. The type parameters are those of [`HookStatus`].
    pub struct WebhookSettingParams<Form, Language, Filter> {
        /// The secret used to sign webhook requests.
        Optional secret "secret": Option<String>,
        /// The payload format of the webhook.
        Optional form "form": Option<Text<Form>>,
        /// The language of the chat messages that the webhook sends.
        Optional language "language": Option<Text<Language>>,
        /// A JSON object that selects the events that trigger the webhook.
        Optional filter "filter": Option<JsonText<Filter>>,
        /// Whether the webhook is enabled.
        Optional on "on": Option<bool>,
    }

    /// A new webhook.
    pub struct CreateWebhookParams<Form, Language, Filter> {
        ..settings: WebhookSettingParams<Form, Language, Filter>,
        /// The URL that receives the webhook requests.
        Required url "url": Option<String>,
        /// The name of the webhook.
        Optional name "name": Option<String>,
    }

    /// A change of a webhook.
    pub struct UpdateWebhookParams<Form, Language, Filter> {
        ..webhook: WebhookParams,
        ..settings: WebhookSettingParams<Form, Language, Filter>,
        /// The URL that receives the webhook requests.
        Optional url "url": Option<String>,
        /// The name of the webhook.
        Optional name "name": Option<String>,
    }

    /// The retry of a webhook.
    pub struct ResumeWebhookParams {
        ..webhook: WebhookParams,
        /// Skips the webhook events that have not been delivered yet.
        Optional skip "skip": bool,
    }
}
