//! The stored form of a webhook and its delivery position.

use std::collections::BTreeSet;
use std::net::IpAddr;

use http::Uri;
use serde::{Deserialize, Serialize};

use super::alerts::Alert;
use super::disabled_periods::DisabledPeriods;
use super::filter::WebhookFilter;
use super::format::Format;
use super::localization::Language;
use domain::kinds::document::{Document, DocumentSnapshot, WEBHOOK_PREFIX};
use domain::model::validate;
use engine::error::{Error, Result};
use engine::probe::AddressGuard;

/// Maximum length of names and patterns, in bytes.
const FIELD_BYTES_MAX: usize = 256;
/// Maximum length of URLs and secrets, in bytes.
const SECRET_BYTES_MAX: usize = 2_048;

/// A stored webhook.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Webhook {
    /// Random ID that distinguishes the webhook from an earlier one with the same numeric ID.
    pub id: String,
    /// Name of the webhook.
    pub name: String,
    /// URL of the receiver.
    pub url: String,
    /// Secret for signatures; empty for none.
    pub secret: String,
    /// Format of the messages.
    pub form: Format,
    /// Language of chat messages. Only stored if it is not English.
    #[serde(skip_serializing_if = "Language::is_default")]
    pub language: Language,
    /// The events that the webhook subscribes to.
    pub filter: WebhookFilter,
    /// Whether the webhook is enabled.
    pub is_on: bool,
    /// Recorded from feature level 9. A restore disables a webhook without recording a period.
    #[serde(skip_serializing_if = "DisabledPeriods::is_empty")]
    pub(super) disabled_periods: DisabledPeriods,
}

impl Document for Webhook {
    type Key = u32;

    fn name(number: &u32) -> String {
        format!("{WEBHOOK_PREFIX}:{number}")
    }
}

/// A new or changed webhook. Fields that are `None` are left unchanged.
#[derive(Clone, Debug, Default)]
pub struct WebhookUpdate {
    /// Name of the webhook.
    pub name: Option<String>,
    /// URL of the receiver.
    pub url: Option<String>,
    /// Secret for signatures. One is generated for a new webhook in the plain format if none is given.
    pub secret: Option<String>,
    /// Format of the messages.
    pub format: Option<Format>,
    /// Language of chat messages.
    pub language: Option<Language>,
    /// The events that the webhook subscribes to.
    pub filter: Option<WebhookFilter>,
    /// Whether the webhook is enabled.
    pub is_enabled: Option<bool>,
}

impl std::fmt::Debug for Webhook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let host = self.host();
        f.debug_struct("Hook")
            .field("host", &host)
            .finish_non_exhaustive()
    }
}

impl Webhook {
    pub(super) fn host(&self) -> String {
        let uri: Option<Uri> = self.url.parse().ok();
        let host = uri.as_ref().and_then(Uri::host).unwrap_or_default();
        host.to_owned()
    }

    /// Whether both webhooks were created from the same settings, including the secret.
    pub(super) fn has_same_settings(&self, other: &Webhook) -> bool {
        let with_same_id = Webhook {
            id: self.id.clone(),
            disabled_periods: self.disabled_periods.clone(),
            ..other.clone()
        };
        *self == with_same_id
    }

    /// Whether the messages need a signature, but there is no secret for it.
    pub(super) fn is_missing_secret(&self) -> bool {
        self.form == Format::Plain && self.secret.is_empty()
    }

    /// IP address and port, if the URL contains an IP address instead of a host name. Names are resolved when a message
    /// is sent.
    fn address(&self) -> Option<(IpAddr, u16)> {
        let uri: Uri = self.url.parse().ok()?;
        let address = uri.host()?.trim_matches(['[', ']']).parse().ok()?;
        let port = match uri.scheme_str() {
            Some("https") => 443,
            _ => 80,
        };
        Some((address, uri.port_u16().unwrap_or(port)))
    }

    /// Rejects an address that would be blocked at delivery time.
    pub(super) fn check_address(&self, guard: &AddressGuard) -> Result<()> {
        if client::http::Url::parse(&self.url).is_err() {
            return Err(Error::Invalid(
                "invalid webhook URL: check the port, and encode / in a password as %2F".to_owned(),
            ));
        }
        match self.address() {
            Some((address, port)) if !guard.allows_address(address, port) => Err(Error::Invalid(format!(
                "{address} is not allowed: it is this host, a link-local address or a metadata service; use \
                 RNACOS_WEBHOOK_NETWORKS to allow additional networks"
            ))),
            _ => Ok(()),
        }
    }

    /// Rejects a list in place of a pattern, because the webhook would silently get no events.
    fn check_new_patterns(&self, filter: &WebhookFilter) -> Result<()> {
        for (stored, pattern) in [
            (&self.filter.namespace_id, &filter.namespace_id),
            (&self.filter.group_name, &filter.group_name),
            (&self.filter.data_id, &filter.data_id),
        ] {
            if pattern != stored && validate::is_list(pattern) {
                return Err(Error::Invalid(format!(
                    "the filter '{pattern}' is a list: use one pattern with *, or a separate webhook for each name"
                )));
            }
        }
        Ok(())
    }

    /// Updates the webhook with the fields that are set in the change.
    pub(super) fn apply_change(&mut self, change: WebhookUpdate) -> Result<()> {
        let WebhookUpdate {
            name,
            url,
            secret,
            format: form,
            language,
            filter,
            is_enabled,
        } = change;
        let set = |place: &mut String, name: &str, text: Option<String>, max: usize| match text {
            Some(text) if text.len() > max => Err(Error::Invalid(format!(
                "{name} exceeds the maximum length of {max}"
            ))),
            Some(text) => {
                text.trim().clone_into(place);
                Ok(())
            }
            None => Ok(()),
        };
        set(&mut self.name, "name", name, FIELD_BYTES_MAX)?;
        set(&mut self.url, "url", url, SECRET_BYTES_MAX)?;
        set(&mut self.secret, "secret", secret, SECRET_BYTES_MAX)?;
        self.form = form.unwrap_or(self.form);
        self.language = language.unwrap_or(self.language);
        self.is_on = is_enabled.unwrap_or(self.is_on);
        if let Some(filter) = filter {
            self.check_new_patterns(&filter)?;
            self.filter = filter;
        }
        let WebhookFilter {
            kinds: _,
            namespace_id,
            group_name,
            data_id,
        } = &self.filter;
        if [namespace_id, group_name, data_id]
            .iter()
            .any(|pattern| pattern.len() > FIELD_BYTES_MAX)
        {
            return Err(Error::Invalid(format!(
                "webhook filter exceeds the maximum length of {FIELD_BYTES_MAX} bytes"
            )));
        }
        let uri: Option<Uri> = self.url.parse().ok();
        let is_http =
            uri.is_some_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some());
        if !is_http {
            return Err(Error::Invalid(
                "the webhook URL must start with http:// or https://".to_owned(),
            ));
        }
        if self.name.is_empty() {
            self.name = self.host();
        }
        self.form.check_secret(&self.secret)
    }
}

/// The delivery position of a webhook.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DeliveryCursor {
    /// ID of the first audit row that was not sent.
    pub(super) next: u64,
    /// Number of audit log rows that were never sent, because an operator skipped them or retention removed them. The
    /// next message reports this number.
    pub(super) missed: u64,
    /// Time since which deliveries have been failing, as Unix time in milliseconds.
    pub(super) failing_since_ms: Option<i64>,
    /// The last delivery error.
    pub(super) error: String,
    /// Whether the server has stopped retrying.
    pub(super) is_stopped: bool,
    /// Number of times that the webhook was resumed. Incrementing the count restarts the delivery.
    pub(super) resumed: u64,
    /// The active alerts that the webhook has been notified of.
    #[serde(rename = "troubles", skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) alerts: BTreeSet<Alert>,
}

impl Document for DeliveryCursor {
    type Key = u32;

    fn name(number: &u32) -> String {
        format!("{WEBHOOK_PREFIX}-progress:{number}")
    }
}

impl DeliveryCursor {
    /// Returns a position that replaces the stored one and restarts delivery from the given audit row.
    pub(super) fn restart_from_row(next: u64, seen: &DocumentSnapshot) -> DeliveryCursor {
        // If the stored position cannot be parsed, no delivery is running, so the previous resume count is irrelevant.
        let before = seen.value::<DeliveryCursor>().ok().flatten().unwrap_or_default();
        before.resume_at(next)
    }

    fn resume_at(self, next: u64) -> DeliveryCursor {
        DeliveryCursor {
            next,
            resumed: self.resumed + 1,
            // The receiver must still learn when these alerts end.
            alerts: self.alerts,
            ..DeliveryCursor::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::webhooks::WebhookEventKind;

    #[test]
    fn resumed_webhook_keeps_its_open_alerts() {
        let alerts = BTreeSet::from([Alert {
            kind: WebhookEventKind::Service,
            target: "public:g:naming/pay".to_owned(),
            reason: String::new(),
        }]);
        let stopped = DeliveryCursor {
            is_stopped: true,
            alerts: alerts.clone(),
            ..DeliveryCursor::default()
        };
        let resumed = stopped.resume_at(7);
        assert!(!resumed.is_stopped);
        assert_eq!(resumed.alerts, alerts);
    }

    /// Only the validation is tested: the address guard has its own tests, and nothing is contacted here.
    #[test]
    fn blocked_address_is_rejected_when_hook_is_saved() {
        let is_refused = |url: &str, guard: &AddressGuard| {
            let hook = Webhook {
                url: url.to_owned(),
                ..Webhook::default()
            };
            hook.check_address(guard).is_err()
        };
        let guard = AddressGuard::default();
        for rejected in [
            "http://127.0.0.1/x",
            "https://127.0.0.1:8443",
            "http://[::1]:80/",
            "http://me:a/b@chat.example/x",
        ] {
            assert!(is_refused(rejected, &guard), "{rejected}");
        }
        // Host names are accepted, because they may resolve differently when a message is sent.
        for fine in [
            "http://10.0.0.1/x",
            "https://chat.example:8443/x",
            "http://[fd00::1]/",
        ] {
            assert!(!is_refused(fine, &guard), "{fine}");
        }
        let here = AddressGuard::new(
            vec!["127.0.0.0/8".parse().expect("a network")],
            vec![1..=u16::MAX],
        );
        assert!(!is_refused("http://127.0.0.1/x", &here));
    }
}
