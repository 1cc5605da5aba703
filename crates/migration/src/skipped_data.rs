//! Reports the kinds of data that a copy operation (such as import or export) skips.

use std::collections::BTreeMap;

use http::Method;

use crate::item::SkippedItem;
use client::{Client, ClientError, Result};
use domain::kinds::{CopyOperation, StoredKind};
use domain::model::NamespaceId;

/// The rnacos route that counts the contents of a namespace.
const NAMESPACE_COUNTS_ROUTE: &str = "/v3/console/rnacos/namespaces/holdings";

/// The kinds of data in a source namespace that the copy operation skips. `more` lists kinds that are skipped
/// only for this target, each with the reason. If the source provides no counts, the kinds are listed without
/// a number.
///
/// # Errors
/// The source does not respond.
pub async fn skipped_namespace_data(
    source: &mut Client,
    namespace: &str,
    copier: CopyOperation,
    more: &[(StoredKind, &'static str)],
) -> Result<Vec<SkippedItem>> {
    let counts = namespace_counts(source, namespace).await?;
    // Exclude the namespace's own name and description, which do not count as its contents.
    let named = more
        .iter()
        .copied()
        .chain(copier.skipped_kinds())
        .filter(|(kind, _)| *kind != StoredKind::Namespace);
    let Some(counts) = counts else {
        let names: Vec<_> = named.map(|(kind, _)| kind.name()).collect();
        let reason = "the source does not report whether it has data of these types".to_owned();
        return Ok(vec![skipped_item(
            format!("{} in {namespace}", names.join(", ")),
            reason,
        )]);
    };
    let found = named.filter_map(|(kind, reason)| {
        let count = counts
            .get(serde_json::to_value(kind).ok()?.as_str()?)
            .filter(|count| **count > 0)?;
        Some(skipped_item(
            format!("{} in {namespace} ({count})", kind.name()),
            reason.to_owned(),
        ))
    });
    Ok(found.collect())
}

/// Number of items of each kind in a namespace; `None` if the source provides no counts.
///
/// # Errors
/// The source does not respond.
pub async fn namespace_counts(
    source: &mut Client,
    namespace: &str,
) -> Result<Option<BTreeMap<String, usize>>> {
    match source
        .request_typed(Method::GET, NAMESPACE_COUNTS_ROUTE, &NamespaceId::new(namespace))
        .await
    {
        Ok(counts) => Ok(serde_json::from_value(counts).ok()),
        Err(error @ ClientError::Unreachable(_)) => Err(error),
        Err(_) => Ok(None),
    }
}

/// The cluster-wide kinds of data that an import or export skips.
pub fn skipped_cluster_data(copier: CopyOperation) -> SkippedItem {
    let names: Vec<_> = copier
        .skipped_cluster_scoped_kinds()
        .map(StoredKind::name)
        .collect();
    skipped_item(
        names.join(", "),
        "cluster-specific settings are not copied; configure them again in the target".to_owned(),
    )
}

fn skipped_item(what: String, why: String) -> SkippedItem {
    SkippedItem {
        what,
        why,
        is_failure: false,
    }
}
