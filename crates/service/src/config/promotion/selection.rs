//! The configs that a promotion request selects.

use std::collections::HashSet;

use crate::access::CallerPermissions;
use crate::config::{Configs, RawConfigName};
use domain::access::Kind;
use domain::api::promotion::{PromotionRequest, SelectedConfig};
use domain::config::{Pattern, Query};
use domain::model::{ConfigKey, NamespaceId};
use engine::error::{Error, Result};
use syntax::environment_keys::Marks;

/// Maximum number of configs that a request names.
const NAMED_CONFIGS_MAX: usize = 10_000;
/// Maximum number of keys in one list of confirmations.
const CONFIRMED_KEYS_MAX: usize = 1_000;
/// Maximum length of a confirmed key, in bytes.
const CONFIRMED_KEY_BYTES_MAX: usize = 4_096;

/// A config to copy.
pub(super) struct Selected {
    pub(super) source: ConfigKey,
    pub(super) target: ConfigKey,
    /// Whether the request has its exact name.
    pub(super) is_named: bool,
    pub(super) confirmed: Marks,
}

impl Selected {
    fn target_name(&self) -> (&str, &str) {
        (self.target.group(), self.target.data_id())
    }

    /// The cursor for the configs after this one.
    pub(super) fn cursor(&self) -> String {
        format!("{}/{}", self.target.group(), self.target.data_id())
    }
}

/// The first configs after the cursor.
pub(super) struct SelectedPage {
    pub(super) configs: Vec<Selected>,
    /// Number of all selected configs.
    pub(super) total: usize,
    /// Number of selected configs after the cursor.
    pub(super) remaining: usize,
}

impl Configs {
    pub(super) fn select_for_promotion(
        &self,
        permissions: &CallerPermissions,
        request: &PromotionRequest,
        page_size: usize,
    ) -> Result<SelectedPage> {
        let target = namespace_id(&request.target_namespace_id)?;
        let mut configs = match &request.configs {
            Some(_) if !request.pattern.is_empty() => {
                return Err(Error::Invalid(
                    "a promotion cannot have both `configs` and `pattern`".to_owned(),
                ));
            }
            Some(named) => select_by_name(request, named)?,
            None => self.select_by_pattern(permissions, request, &target)?,
        };
        let total = configs.len();

        if let Some(cursor) = &request.cursor {
            let invalid = || Error::Invalid("invalid cursor: use the `nextCursor` of a plan".to_owned());
            let last_name = cursor.split_once('/').ok_or_else(invalid)?;
            configs.retain(|selected| selected.target_name() > last_name);
        }
        let remaining = configs.len();
        let by_name = |one: &Selected, other: &Selected| one.target_name().cmp(&other.target_name());
        if remaining > page_size {
            configs.select_nth_unstable_by(page_size, by_name);
            configs.truncate(page_size);
        }
        configs.sort_unstable_by(by_name);
        Ok(SelectedPage {
            configs,
            total,
            remaining,
        })
    }

    fn select_by_pattern(
        &self,
        permissions: &CallerPermissions,
        request: &PromotionRequest,
        target: &NamespaceId,
    ) -> Result<Vec<Selected>> {
        let source = request.source_namespace_id.as_deref();
        let source = namespace_id(source.ok_or(Error::missing_parameter("sourceNamespaceId"))?)?;
        let visible = permissions.visibility_filter(Kind::Config, Some(&source))?;
        let pattern = &request.pattern;
        let query = Query {
            data_id: if pattern.contains('*') {
                Pattern::blur(pattern)
            } else {
                Pattern::contains(pattern)
            },
            ..Query::all(source)
        };
        let mut configs = Vec::new();
        self.state.for_each(&query, &visible, |entry| {
            configs.push(Selected {
                source: entry.key.clone(),
                target: ConfigKey::new(target, entry.key.group(), entry.key.data_id()),
                is_named: entry.key.data_id() == pattern,
                confirmed: Marks::default(),
            });
        });
        Ok(configs)
    }
}

fn select_by_name(request: &PromotionRequest, named: &[SelectedConfig]) -> Result<Vec<Selected>> {
    if named.len() > NAMED_CONFIGS_MAX {
        return Err(Error::Invalid(format!(
            "a promotion can name at most {NAMED_CONFIGS_MAX} configs"
        )));
    }
    let mut targets = HashSet::new();
    let selected = named.iter().map(|config| {
        let namespace = config
            .namespace_id
            .as_ref()
            .or(request.source_namespace_id.as_ref());
        let source = RawConfigName {
            namespace: Some(namespace.ok_or(Error::missing_parameter("sourceNamespaceId"))?),
            group: Some(&config.group_name),
            data_id: Some(&config.data_id),
        };
        let target = RawConfigName {
            namespace: Some(&request.target_namespace_id),
            group: config.target_group_name.as_deref().or(source.group),
            data_id: config.target_data_id.as_deref().or(source.data_id),
        };
        let selected = Selected {
            source: source.key()?,
            target: target.key()?,
            is_named: true,
            confirmed: confirmed_keys(&config.confirmed_keys)?,
        };
        if !targets.insert(selected.target.clone()) {
            return Err(Error::Invalid(format!(
                "several selected configs would become {}: select only one of them",
                selected.cursor()
            )));
        }
        Ok(selected)
    });
    selected.collect()
}

fn namespace_id(id: &str) -> Result<NamespaceId> {
    let name = RawConfigName {
        namespace: Some(id),
        ..RawConfigName::default()
    };
    name.check_characters()?;
    Ok(NamespaceId::new(id))
}

/// Validates the keys that a user has confirmed.
///
/// # Errors
/// A limit is exceeded, or a key is empty.
pub fn confirmed_keys(keys: &[String]) -> Result<Marks> {
    let is_invalid = |key: &String| key.is_empty() || key.len() > CONFIRMED_KEY_BYTES_MAX;
    if keys.len() > CONFIRMED_KEYS_MAX || keys.iter().any(is_invalid) {
        return Err(Error::Invalid(format!(
            "at most {CONFIRMED_KEYS_MAX} keys of 1 to {CONFIRMED_KEY_BYTES_MAX} bytes can be confirmed"
        )));
    }
    Ok(Marks::new(keys))
}
