//! Data IDs that end with the name of their environment, such as `shop-dev.yml` and `shop-prod.yml`.

use std::collections::HashSet;

use domain::api::promotion::SuffixMapping;
use domain::model::ConfigKey;

/// What stands before a suffix.
const SEPARATORS: [char; 3] = ['-', '_', '.'];

/// The usual Spring profiles of environments.
const ENVIRONMENTS: [&str; 12] = [
    "dev",
    "development",
    "local",
    "pre",
    "prd",
    "prod",
    "production",
    "qa",
    "sit",
    "staging",
    "test",
    "uat",
];

/// The Data ID of the copy. It stays the same if it does not have the suffix.
pub fn map_suffix(data_id: &str, mapping: Option<&SuffixMapping>) -> String {
    let mapped = mapping.and_then(|mapping| {
        let (name, extension) = split_at_suffix(data_id, &mapping.from)?;
        Some(format!("{name}{}{extension}", mapping.to))
    });
    mapped.unwrap_or_else(|| data_id.to_owned())
}

/// Checks the names of copies that were renamed.
///
/// # Errors
/// Two copies have the same name.
pub fn check_distinct(targets: Vec<&ConfigKey>) -> Result<(), String> {
    let mut seen = HashSet::new();
    match targets.into_iter().find(|key| !seen.insert(*key)) {
        Some(key) => Err(format!(
            "several selected configs would become {}/{}: select only one of them",
            key.group(),
            key.data_id()
        )),
        None => Ok(()),
    }
}

/// The Data IDs of the same config in other environments; none if its suffix is no environment. `namespaces` are the IDs
/// and names of the source and the target, which count as environments too.
pub fn counterparts(data_id: &str, namespaces: &[String]) -> Vec<String> {
    let environments = || {
        ENVIRONMENTS
            .into_iter()
            .chain(namespaces.iter().map(String::as_str))
    };
    let Some((name, extension)) = environments().find_map(|suffix| split_at_suffix(data_id, suffix)) else {
        return Vec::new();
    };
    let others = environments().map(|suffix| format!("{name}{suffix}{extension}"));
    others.filter(|other| other != data_id).collect()
}

/// The text before the suffix, which ends with a separator, and the extension after it.
fn split_at_suffix<'a>(data_id: &'a str, suffix: &str) -> Option<(&'a str, &'a str)> {
    let mut ends = [data_id.rfind('.'), Some(data_id.len())].into_iter().flatten();
    ends.find_map(|end| {
        let (stem, extension) = data_id.split_at(end);
        let name = stem.strip_suffix(suffix).filter(|_| !suffix.is_empty())?;
        name.ends_with(SEPARATORS).then_some((name, extension))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_suffix_is_mapped() {
        let mapping = SuffixMapping {
            from: "dev".to_owned(),
            to: "prod".to_owned(),
        };
        for (data_id, expected) in [
            ("shop-dev.yml", "shop-prod.yml"),
            ("shop_dev.properties", "shop_prod.properties"),
            ("shop.dev.json", "shop.prod.json"),
            ("com.example.shop-dev", "com.example.shop-prod"),
            ("shop.dev", "shop.prod"),
            ("shopdev.yml", "shopdev.yml"),
            ("dev.yml", "dev.yml"),
            ("shop-dev-db.yml", "shop-dev-db.yml"),
        ] {
            assert_eq!(map_suffix(data_id, Some(&mapping)), expected);
        }
    }

    #[test]
    fn only_environments_have_counterparts() {
        let namespaces = ["blue".to_owned(), String::new()];
        let of_dev = counterparts("shop-dev.yml", &namespaces);
        assert!(of_dev.contains(&"shop-prod.yml".to_owned()));
        assert!(of_dev.contains(&"shop-blue.yml".to_owned()));
        assert!(!of_dev.contains(&"shop-dev.yml".to_owned()));
        assert!(counterparts("shop-blue.yml", &namespaces).contains(&"shop-prod.yml".to_owned()));
        assert_eq!(counterparts("shop-worker.yml", &namespaces), [""; 0]);
    }
}
