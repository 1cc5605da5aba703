//! Webhook message formats: plain JSON and the formats of chat services.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::Sha256;

use super::localization::Language;
use super::message::{Message, TEXT_BYTES_MAX};
use engine::error::{Error, Result};

/// Prefix of signing secrets for plain JSON webhooks.
pub(super) const SECRET_PREFIX: &str = "whsec_";

/// Format of the messages of a webhook.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "WebhookFormat")]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// JSON with all details, signed according to Standard Webhooks.
    #[default]
    Plain,
    /// A DingTalk bot.
    DingTalk,
    /// A Feishu or Lark bot.
    Feishu,
    /// A WeCom bot.
    WeCom,
    /// A Slack incoming webhook.
    Slack,
}

/// The parts of an HTTP request to a webhook receiver.
pub(super) struct Payload {
    /// Appended to the query string of the URL.
    pub(super) query: String,
    pub(super) body: Bytes,
}

impl Format {
    /// Parses the name of a webhook message format.
    pub fn from_name(name: &str) -> Option<Format> {
        serde_json::from_value(Value::from(name)).ok()
    }

    /// Maximum number of messages per minute; additional changes are batched. Chat services reject more than 20.
    pub(super) fn messages_per_minute_max(self) -> usize {
        match self {
            Format::Plain => 60,
            _ => 15,
        }
    }

    pub(super) fn check_secret(self, secret: &str) -> Result<()> {
        if self == Format::Plain && !secret.is_empty() && decode_signing_key(secret).is_none() {
            return Err(Error::Invalid(format!(
                "the webhook secret must be {SECRET_PREFIX} followed by 24 to 64 bytes in base64"
            )));
        }
        Ok(())
    }

    /// The request for a message, signed with the secret as the receiver requires. The plain format is signed in
    /// headers.
    pub(super) fn payload(self, message: &Message, language: Language, secret: &str, now_ms: i64) -> Payload {
        let text = message.render_text(language);
        let mut query = String::new();
        let seconds = now_ms.div_euclid(1_000);
        let body = match self {
            Format::Plain => json!(message),
            Format::Slack => json!({"text": escape_slack_markup(&text)}),
            Format::WeCom => json!({"msgtype": "text", "text": {"content": neutralize_mentions(&text)}}),
            Format::DingTalk => {
                if !secret.is_empty() {
                    let signature = hmac(secret.as_bytes(), format!("{now_ms}\n{secret}").as_bytes());
                    let signature = signature
                        .replace('+', "%2B")
                        .replace('/', "%2F")
                        .replace('=', "%3D");
                    query = format!("timestamp={now_ms}&sign={signature}");
                }
                json!({"msgtype": "text", "text": {"content": text}})
            }
            Format::Feishu => {
                let text = neutralize_mentions(&text);
                let mut body = json!({"msg_type": "text", "content": {"text": text}});
                if !secret.is_empty() {
                    // Feishu uses the string to sign as the HMAC key, and the signed message is empty.
                    let signature = hmac(format!("{seconds}\n{secret}").as_bytes(), b"");
                    body["timestamp"] = seconds.to_string().into();
                    body["sign"] = signature.into();
                }
                body
            }
        };
        let body = body.to_string().into();
        Payload { query, body }
    }

    /// Whether a response with a success status means that the message was accepted. Chat services return a result code
    /// in the body.
    pub(super) fn check_response_body(self, body: &[u8]) -> std::result::Result<(), String> {
        if matches!(self, Format::Plain | Format::Slack) {
            return Ok(());
        }
        let response: Value = serde_json::from_slice(body).unwrap_or_default();
        let code = ["errcode", "code", "StatusCode"]
            .iter()
            .find_map(|name| response[*name].as_i64());
        match code {
            Some(0) => Ok(()),
            Some(code) => {
                let text = ["errmsg", "msg"].iter().find_map(|name| response[*name].as_str());
                let text: String = text.unwrap_or_default().chars().take(200).collect();
                Err(format!("the webhook receiver returned code {code}: {text}"))
            }
            None => Err("the webhook response contains no result code".to_owned()),
        }
    }
}

/// Escapes Slack markup. Otherwise `<!channel>` in the reason of a change would notify the entire channel.
fn escape_slack_markup(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}

/// Neutralizes mentions: `<@ID>` in WeCom, and `<at …>` in Feishu.
fn neutralize_mentions(text: &str) -> String {
    let starts = ["@", "at", "At", "aT", "AT"];
    let mut text = starts.iter().fold(text.to_owned(), |text, start| {
        text.replace(&format!("<{start}"), &format!("< {start}"))
    });
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    text
}

/// Decodes the signing key from a `whsec_` secret.
pub(super) fn decode_signing_key(secret: &str) -> Option<Vec<u8>> {
    let key = BASE64_STANDARD.decode(secret.strip_prefix(SECRET_PREFIX)?).ok()?;
    (24..=64).contains(&key.len()).then_some(key)
}

/// HMAC-SHA256 in base64.
pub(super) fn hmac(key: &[u8], text: &[u8]) -> String {
    // HMAC accepts keys of any length, so this cannot fail.
    let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(key) else {
        return String::new();
    };
    mac.update(text);
    BASE64_STANDARD.encode(mac.finalize().into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chat_result_code_decides_acceptance() {
        for (form, response, reason) in [
            (Format::DingTalk, r#"{"errcode":0,"errmsg":"ok"}"#, None),
            (
                Format::DingTalk,
                r#"{"errcode":310000,"errmsg":"sign not match"}"#,
                Some("the webhook receiver returned code 310000: sign not match"),
            ),
            (Format::WeCom, r#"{"errcode":0,"errmsg":"ok"}"#, None),
            (
                Format::Feishu,
                r#"{"StatusCode":0,"StatusMessage":"success"}"#,
                None,
            ),
            (
                Format::Feishu,
                r#"{"code":19021,"msg":"sign match fail"}"#,
                Some("the webhook receiver returned code 19021: sign match fail"),
            ),
            (
                Format::WeCom,
                "<html>",
                Some("the webhook response contains no result code"),
            ),
            (Format::Slack, "ok", None),
            (Format::Plain, "", None),
        ] {
            let rejected = form.check_response_body(response.as_bytes()).err();
            assert_eq!(rejected.as_deref(), reason, "{response}");
        }
    }

    #[test]
    fn change_reason_cannot_mention_users() {
        assert_eq!(escape_slack_markup("a & <!channel>"), "a &amp; &lt;!channel&gt;");
        assert_eq!(
            neutralize_mentions("<@boss> <at id=all> <AT> a<b"),
            "< @boss> < at id=all> < AT> a<b"
        );
        assert_eq!(neutralize_mentions(&"<@".repeat(1_000)).len(), TEXT_BYTES_MAX);
    }
}
