//! What a copier does not copy, for its report. The list of stored kinds says which kinds these are.

use std::collections::BTreeMap;

use http::Method;

use crate::item::Left;
use client::{Client, ClientError, Result};
use domain::kinds::{Copier, StoredKind};

/// The route by which rnacos counts what a namespace has.
const HOLDINGS: &str = "/v3/console/rnacos/namespaces/holdings";

/// The kinds that a namespace of the source has, and that the copier leaves behind. `more` are kinds that it would copy to
/// another target, each with the reason. If the source does not count them, they are named without a number.
///
/// # Errors
/// The source does not answer.
pub async fn of_namespace(
    source: &mut Client,
    namespace: &str,
    copier: Copier,
    more: &[(StoredKind, &'static str)],
) -> Result<Vec<Left>> {
    let counts = holdings(source, namespace).await?;
    // A name and a description are no content of a namespace.
    let named = more
        .iter()
        .copied()
        .chain(copier.named())
        .filter(|(kind, _)| *kind != StoredKind::Namespace);
    let Some(counts) = counts else {
        let names: Vec<_> = named.map(|(kind, _)| kind.name()).collect();
        let why = "the source does not report whether any exist".to_owned();
        return Ok(vec![left(format!("{} in {namespace}", names.join(", ")), why)]);
    };
    let found = named.filter_map(|(kind, why)| {
        let count = counts
            .get(serde_json::to_value(kind).ok()?.as_str()?)
            .filter(|count| **count > 0)?;
        Some(left(
            format!("{} in {namespace} ({count})", kind.name()),
            why.to_owned(),
        ))
    });
    Ok(found.collect())
}

/// How many things of each kind a namespace has; `None` if the source does not count them.
pub(crate) async fn holdings(
    source: &mut Client,
    namespace: &str,
) -> Result<Option<BTreeMap<String, usize>>> {
    match source
        .own(Method::GET, HOLDINGS, &[("namespaceId", namespace)])
        .await
    {
        Ok(counts) => Ok(serde_json::from_value(counts).ok()),
        Err(error @ ClientError::Unreachable(_)) => Err(error),
        Err(_) => Ok(None),
    }
}

/// The kinds that belong to no namespace and that the copier leaves behind.
pub fn of_cluster(copier: Copier) -> Left {
    let names: Vec<_> = copier.left_with_cluster().map(StoredKind::name).collect();
    left(
        names.join(", "),
        "these are specific to each cluster; configure them again in the target".to_owned(),
    )
}

fn left(what: String, why: String) -> Left {
    Left {
        what,
        why,
        is_failure: false,
    }
}
