//! `/v3/admin/cs/config/gray`, `/v3/console/cs/config/gray`: the gray versions of a config. A gray rule selects clients
//! by `percent`, address (`beta`), tag (`tag`) or connection labels (`label`; `tagv2` in the format of Nacos 3.2).

use std::sync::Arc;

use serde::Serialize;
use serde_json::json;

use super::publishing;
use super::removal::remove_gray_version;
use super::v3::{self, GrayVersionJson};
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::config::VersionSelector;
use domain::model::reserved_names;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/admin/cs/config/gray"   Admin   ConfigRead  Log     V3 get;
    Post   "/v3/admin/cs/config/gray"   Admin   ConfigWrite Nothing V3 publish;
    Delete "/v3/admin/cs/config/gray"   Admin   ConfigWrite Leader  V3 remove;
    Get    "/v3/console/cs/config/gray" Console ConfigRead  Log     V3 get;
    Post   "/v3/console/cs/config/gray" Console ConfigWrite Nothing V3 publish;
    Delete "/v3/console/cs/config/gray" Console ConfigWrite Leader  V3 remove;
};

/// The gray version that `grayName` names, or all of them.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(untagged)]
pub(super) enum GrayVersionsJson<'a> {
    Named(Box<GrayVersionJson<'a>>),
    All(Vec<GrayVersionJson<'a>>),
}

/// Returns the gray version named by `grayName`, or all gray versions in the order in which their rules are
/// evaluated. With `withBase=true`, a named version includes its base.
fn get(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let gray_versions = call.services.configs.gray_versions(&key);
    let name = call.params.get("grayName").filter(|name| !name.trim().is_empty());
    if let Some(name) = name {
        let Some(gray) = gray_versions.by_name(name.trim()) else {
            reserved_names::check_gray_name(name).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
            return Err(Error::NotFound("Config gray version not found".to_owned()));
        };
        if call.params.flag("withBase")? != Some(true) {
            let shown = GrayVersionJson::new(gray, Some(gray.attributes.kind));
            return call.reply(GrayVersionsJson::Named(Box::new(shown)));
        }
        let releases = Arc::clone(&call.services.configs.releases);
        let gray = Arc::clone(gray);
        return call.reply_async(async move {
            let base = releases.describe_gray_base(&gray).await?;
            let mut shown = GrayVersionJson::new(&gray, Some(gray.attributes.kind));
            shown.base = Some(base);
            Ok(json!(GrayVersionsJson::Named(Box::new(shown))))
        });
    }
    let shown = gray_versions.as_slice().iter();
    let shown = shown.map(|gray| GrayVersionJson::new(gray, Some(gray.attributes.kind)));
    call.reply(GrayVersionsJson::All(shown.collect()))
}

fn publish(call: Call<'_>) -> Result<HandlerOutput> {
    for names in [&["grayName"][..], &["grayRuleExp", "grayMatchRuleExp"]] {
        let is_blank = |name: &&str| call.params.get(name).is_none_or(|text| text.trim().is_empty());
        if names.iter().all(is_blank) {
            let name = names.first().copied().unwrap_or_default();
            return Err(Error::Missing { name, kind: "" });
        }
    }
    let key = call.config_key()?;
    if let Some(gray) = publishing::requested_gray_version(&call.params)? {
        call.services.configs.check_entered_gray_rule(&key, gray)?;
        call.services.configs.check_gray_expansion(&key, gray)?;
    }
    v3::publish(call)
}

fn remove(call: Call<'_>) -> Result<HandlerOutput> {
    call.config_key()?;
    let name = call.params.get("grayName").filter(|name| !name.trim().is_empty());
    let name = name.ok_or(Error::Missing {
        name: "grayName",
        kind: "",
    })?;
    // Only the name is needed to remove a gray version, so the rule is a placeholder.
    let selector = match VersionSelector::tag("") {
        VersionSelector::Gray { rule, .. } => VersionSelector::Gray {
            name: name.into(),
            rule,
        },
        stable @ VersionSelector::Stable => stable,
    };
    remove_gray_version(&call, selector)
}
