//! Runs the planner on the command line, for a server that has none, such as Nacos.

use std::collections::{HashMap, HashSet};

use super::concurrent_reads::read_all;
use crate::{Context, Failure};
use client::Config;
use domain::api::promotion::PromotionItem;
use domain::model::{ConfigKey, NamespaceId};
use planner::{Incoming, Options, ScheduledChange, Target, Version, plan_config, suffixes};

/// Plans the copy of each config to its key in `namespace`. `at_ms` is the time for which the release will be scheduled.
pub(crate) async fn plan_locally(
    context: &mut Context,
    namespace: &str,
    copies: Vec<(Incoming, ConfigKey)>,
    options: &Options,
    at_ms: Option<i64>,
) -> Result<Vec<PromotionItem>, Failure> {
    let targets = Vec::from_iter(copies.iter().map(|(_, key)| key));
    suffixes::check_distinct(targets.clone()).map_err(Failure::Failed)?;

    let id = NamespaceId::new(namespace);
    let listed = context.client.configs(namespace, "", "").await?;
    let existing = HashSet::<_>::from_iter(
        listed
            .iter()
            .map(|it| ConfigKey::new(&id, &it.group, &it.data_id)),
    );
    let replaced = targets.into_iter().filter(|key| existing.contains(*key));
    let names = replaced.map(|key| (key.group().to_owned(), key.data_id().to_owned()));
    let mut stored = read_all(context, namespace, names.collect()).await?;
    let scheduled = match at_ms {
        Some(at_ms) => super::proposals::scheduled_changes(context, at_ms).await?,
        None => HashMap::new(),
    };

    let mut items = Vec::new();
    for (incoming, key) in copies {
        let source = incoming.namespace.as_ref().unwrap_or(&id);
        let environments = [source.as_public_str().to_owned(), namespace.to_owned()];
        let counterparts = suffixes::counterparts(key.data_id(), &environments).into_iter();
        let mut counterparts = counterparts.filter(|other| *other != incoming.data_id);
        let config = stored.remove(&(key.group().to_owned(), key.data_id().to_owned()));
        let version = config.map(|config| to_version(key.data_id(), config));
        let target = Target {
            counterpart: counterparts
                .find(|other| existing.contains(&ConfigKey::new(&id, key.group(), other))),
            scheduled: scheduled.get(&key).map(|(proposal, _)| ScheduledChange {
                proposal: *proposal,
                content: None,
            }),
            ..Target::new(key, version)
        };
        items.push(plan_config(&incoming, &target, options).into_item(&target));
    }
    Ok(items)
}

pub(super) fn to_version(data_id: &str, config: Config) -> Version {
    Version::new(config.content, config.attributes.to_stored_attributes(data_id))
}
