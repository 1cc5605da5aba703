//! Proposals: changes of configs that others look at before they are published.

use std::path::Path;

use http::Method;
use serde_json::{Value, json};

use super::text_file::read_config;
use super::{difference, key, shown};
use crate::arguments::config::ConfigName;
use crate::output::field;
use crate::{CommandResult, Context, Failure, Output};
use domain::archive::kind_of;
use domain::model::date_time;

const PATH: &str = "/v3/console/rnacos/proposals";

/// A new proposal: the change of one config, with its reason.
pub(super) struct Proposed<'a> {
    pub(super) name: &'a ConfigName,
    /// File with the new text; `None`: the config is removed.
    pub(super) file: Option<&'a Path>,
    pub(super) reason: &'a str,
    /// Type of the config; empty: as it is, or by the name.
    pub(super) kind: &'a str,
    /// When it is published by itself, ms since 1970.
    pub(super) at: Option<i64>,
}

/// Opens a proposal. With a time, it is published then if enough others have approved.
pub(super) async fn propose(mut context: Context, proposed: Proposed<'_>) -> CommandResult {
    let Proposed {
        name,
        file,
        reason,
        kind,
        at,
    } = proposed;
    let text = file.map(read_config).transpose()?.map(|read| read.text);
    let known = context.client.config(key(name)).await?;
    let (namespace, group, data_id) = key(name);
    let kind: &str = match (kind, &known) {
        ("", Some(known)) => &known.attributes.kind,
        ("", None) => kind_of(data_id),
        (kind, _) => kind,
    };
    let encrypted = known
        .as_ref()
        .and_then(|known| known.attributes.encrypted_data_key.as_deref());
    context.confirm_write(&format!("propose {}", shown(name)))?;
    let body = json!({"reason": reason, "atMs": at, "changes": [{
        "namespaceId": namespace,
        "groupName": group,
        "dataId": data_id,
        "content": text,
        "type": kind,
        "encryptedDataKey": encrypted,
        "md5": known.as_ref().map_or("", |known| &known.md5),
    }]});
    let made = context.client.own_json(PATH, &[], body.to_string()).await?;
    let id = made["id"].as_u64().unwrap_or_default();
    let when = match at {
        Some(at_ms) => format!("; it will be published at {} UTC", date_time(at_ms)),
        None => String::new(),
    };
    Ok(Output::done(
        context.json,
        format!("proposed {} with number {id}{when}", shown(name)),
    ))
}

/// The differences that a proposal would make, and what was said about it.
pub(super) async fn show(mut context: Context, id: u64) -> CommandResult {
    let one = known(&mut context, id).await?;
    let number = id.to_string();
    let texts = context
        .client
        .own(Method::GET, &format!("{PATH}/texts"), &[("id", &number)])
        .await?;
    if context.json {
        return Ok(Output::json(&json!({"proposal": one, "texts": texts})));
    }
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (author, reason) = (text(&one["author"]), text(&one["reason"]));
    let mut shown = format!("{author}: {reason} (revision {})\n", one["revision"]);
    let configs = one["configs"].as_array().into_iter().flatten();
    for (config, proposed) in configs.zip(texts.as_array().into_iter().flatten()) {
        let place = ["namespaceId", "groupName", "dataId"].map(|part| text(&config[part]));
        let outdated = match proposed["isOutdated"].as_bool() {
            Some(true) => " (outdated)",
            _ => "",
        };
        shown.push_str(&format!("\n{}{outdated}\n", place.join("/")));
        match proposed["content"].as_str() {
            Some(content) => shown.push_str(&difference(&text(&proposed["live"]), content)),
            None => shown.push_str("it would be deleted\n"),
        }
    }
    for comment in one["comments"].as_array().into_iter().flatten() {
        shown.push_str(&format!(
            "\n{}: {}\n",
            text(&comment["user"]),
            text(&comment["text"])
        ));
    }
    Ok(Output::text(shown))
}

async fn known(context: &mut Context, id: u64) -> Result<Value, Failure> {
    let found = context.client.own(Method::GET, PATH, &[]).await?;
    let one = found.as_array().into_iter().flatten().find(|one| one["id"] == id);
    one.cloned()
        .ok_or_else(|| Failure::NotDone(format!("there is no proposal {id}")))
}

pub(super) async fn list(mut context: Context) -> CommandResult {
    let found = context.client.own(Method::GET, PATH, &[]).await?;
    let open = found
        .as_array()
        .into_iter()
        .flatten()
        .filter(|one| one["phase"] == "open");
    let rows = open.map(|one| {
        let configs = one["configs"].as_array().into_iter().flatten();
        let configs: Vec<_> = configs.map(|config| field(config, "dataId")).collect();
        let state = match one["isOutdated"].as_bool() {
            Some(true) => "outdated".to_owned(),
            _ => format!("{} of {} approvals", one["given"], one["needed"]),
        };
        let state = match one["schedule"]["atMs"].as_i64() {
            Some(at_ms) => format!("{state}, at {} UTC", date_time(at_ms)),
            None => state,
        };
        [
            one["id"].to_string(),
            field(one, "author"),
            configs.join(", "),
            state,
            field(one, "reason"),
        ]
    });
    let rows: Vec<_> = rows.collect();
    let head = ["NUMBER", "WHO", "CONFIGS", "STATE", "WHY"];
    Ok(Output::table(context.json, &found, head, &rows))
}

/// Approves a proposal if it still has the revision that the user has read.
pub(super) async fn approve(context: Context, id: u64, revision: u64) -> CommandResult {
    settle(context, id, &revision.to_string(), ("approve", "")).await
}

/// Rejects, withdraws or publishes the present revision of a proposal.
pub(super) async fn decide(mut context: Context, id: u64, action: &str, text: &str) -> CommandResult {
    let revision = known(&mut context, id).await?["revision"].to_string();
    settle(context, id, &revision, (action, text)).await
}

async fn settle(
    mut context: Context,
    id: u64,
    revision: &str,
    (action, text): (&str, &str),
) -> CommandResult {
    context.confirm_write(&format!("{action} proposal {id}"))?;
    let id = id.to_string();
    let params = [
        ("id", &*id),
        ("revision", revision),
        ("action", action),
        ("text", text),
    ];
    context.client.own(Method::PUT, PATH, &params).await?;
    let done = match action {
        "approve" => "approved",
        "reject" => "rejected",
        "withdraw" => "withdrew",
        _ => "published",
    };
    Ok(Output::done(context.json, format!("{done} proposal {id}")))
}

/// Reads a time such as `2027-01-01T02:00+08:00` or `2027-01-01T02:00Z`, in ms since 1970.
pub(crate) fn moment(text: &str) -> Result<i64, String> {
    let wrong = || "a time such as 2027-01-01T02:00+08:00 is expected".to_owned();
    let (local, offset_min) = match text.strip_suffix('Z') {
        Some(local) => (local, 0),
        None => {
            let at = text.rfind(['+', '-']).filter(|at| *at > 10).ok_or_else(wrong)?;
            let (local, offset) = text.split_at(at);
            let (hours, minutes) = offset[1..].split_once(':').ok_or_else(wrong)?;
            let number = |text: &str| text.parse::<i64>().map_err(|_| wrong());
            let minutes = number(hours)? * 60 + number(minutes)?;
            (
                local,
                if offset.starts_with('-') {
                    -minutes
                } else {
                    minutes
                },
            )
        }
    };
    let numbers: Vec<i64> = local
        .split(['-', 'T', ':'])
        .map(|part| part.parse().map_err(|_| wrong()))
        .collect::<Result<_, _>>()?;
    let (year, month, day, hour, minute, second) = match *numbers {
        [year, month, day, hour, minute] => (year, month, day, hour, minute, 0),
        [year, month, day, hour, minute, second] => (year, month, day, hour, minute, second),
        _ => return Err(wrong()),
    };
    let is_possible = (1970..=9999).contains(&year)
        && (1..=12).contains(&month)
        && (1..=31).contains(&day)
        && (0..24).contains(&hour)
        && (0..60).contains(&minute)
        && (0..60).contains(&second);
    if !is_possible {
        return Err(wrong());
    }
    // Days since 1970 by Howard Hinnant's algorithm `days_from_civil`.
    let shifted = if month > 2 { year } else { year - 1 };
    let era = shifted.div_euclid(400);
    let year_of_era = shifted.rem_euclid(400);
    let day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    let day_of_era = year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year;
    let days = era * 146_097 + day_of_era - 719_468;
    let seconds = days * 86_400 + (hour * 60 + minute - offset_min) * 60 + second;
    Ok(seconds * 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_an_offset() {
        assert_eq!(moment("2027-01-01T02:00+08:00"), Ok(1_798_740_000_000));
        assert_eq!(moment("2026-12-31T18:00Z"), Ok(1_798_740_000_000));
        assert_eq!(moment("2026-12-31T12:30:05-05:30"), Ok(1_798_740_005_000));
        for wrong in ["2027-01-01", "2027-01-01T02:00", "2027-13-01T02:00Z", "x", ""] {
            assert!(moment(wrong).is_err(), "{wrong}");
        }
    }
}
