//! The configs that a promotion request selects.

use std::sync::Arc;

use crate::access::CallerPermissions;
use crate::config::copies::confirmations;
use crate::config::{Configs, RawConfigName};
use domain::access::Kind;
use domain::api::promotion::{PromotionRequest, SelectedConfig, Selection};
use domain::config::{Pattern, Query};
use domain::model::{ConfigKey, NamespaceId, validate};
use engine::error::{Error, Result};
use planner::Confirmations;
use planner::suffixes::{check_distinct, map_suffix};

/// Maximum number of configs that a request names.
const NAMED_CONFIGS_MAX: usize = 10_000;

/// A config to copy.
pub(super) struct Selected {
    pub(super) source: ConfigKey,
    pub(super) target: ConfigKey,
    pub(super) selection: Selection,
    /// Those that apply only to this config.
    pub(super) confirmations: Option<Arc<Confirmations>>,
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
            Some(_) if !request.pattern.is_empty() || request.map_suffix.is_some() => {
                return Err(Error::Invalid(
                    "a promotion with `configs` cannot have `pattern` or `mapSuffix`".to_owned(),
                ));
            }
            Some(named) => select_by_name(request, named)?,
            None => self.select_by_pattern(permissions, request, &target)?,
        };
        if request.configs.is_some() || request.map_suffix.is_some() {
            let targets = configs.iter().map(|selected| &selected.target);
            check_distinct(targets.collect()).map_err(Error::Invalid)?;
        }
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
            data_id: Pattern::contains_or_blur(pattern),
            ..Query::all(source)
        };
        let mapping = request.map_suffix.as_ref();
        if let Some(mapping) = mapping {
            validate::data_id(&mapping.from)
                .and(validate::data_id(&mapping.to))
                .map_err(|error| Error::Invalid(format!("invalid suffix: {error}")))?;
        }

        let mut configs = Vec::new();
        self.state.for_each(&query, &visible, |entry| {
            let source = &entry.key;
            let is_named = source.data_id() == pattern;
            configs.push(Selected {
                source: source.clone(),
                target: ConfigKey::new(target, source.group(), &map_suffix(source.data_id(), mapping)),
                selection: selection(request, is_named),
                confirmations: None,
            });
        });
        if mapping.is_some() {
            // Within one namespace, the configs without the suffix are their own targets.
            configs.retain(|selected| selected.source != selected.target);
        }
        Ok(configs)
    }
}

fn select_by_name(request: &PromotionRequest, named: &[SelectedConfig]) -> Result<Vec<Selected>> {
    if named.len() > NAMED_CONFIGS_MAX {
        return Err(Error::Invalid(format!(
            "a promotion can name at most {NAMED_CONFIGS_MAX} configs"
        )));
    }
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
        Ok(Selected {
            source: source.key()?,
            target: target.key()?,
            selection: selection(request, true),
            confirmations: Some(confirmations(&config.confirmed_keys, &config.kept_keys)?),
        })
    });
    selected.collect()
}

fn selection(request: &PromotionRequest, is_named: bool) -> Selection {
    if is_named && !request.skip_application_data {
        Selection::Name
    } else {
        Selection::All
    }
}

pub(super) fn namespace_id(id: &str) -> Result<NamespaceId> {
    let name = RawConfigName {
        namespace: Some(id),
        ..RawConfigName::default()
    };
    name.check_characters()?;
    Ok(NamespaceId::new(id))
}
