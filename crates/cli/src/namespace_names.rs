//! The display names of namespaces: commands accept them in place of IDs, and tables show them.

use std::collections::BTreeMap;

use crate::arguments::Command;
use crate::arguments::names::GivenNames;
use crate::typo_hints::namespace_has_data;
use crate::{Context, Failure, Output};
use client::{Client, ClientError, Namespace, Reason};
use settings::Settings;

/// Returns the command with the ID of each namespace, and with the parts of a full config name in their arguments.
///
/// # Errors
/// A name is ambiguous or contradicts a flag, or the server does not respond.
pub(crate) async fn resolve_names(
    command: Command,
    given: &GivenNames,
    settings: &Settings,
) -> Result<Command, Failure> {
    let mut ids_by_name = BTreeMap::new();
    let candidates = Vec::from_iter(given.namespaces.iter().filter(|it| may_be_name(it)));
    if let Some(server) = &given.server
        && !server.force_namespace
        && !candidates.is_empty()
    {
        let mut context = Context::read_only(server, settings)?;
        let all = list_if_permitted(&mut context.client).await?;
        for candidate in candidates {
            if let Some(id) = id_of_name(&mut context.client, &all, candidate.trim()).await? {
                ids_by_name.insert(candidate.clone(), id);
            }
        }
        context.keep_client();
    }
    given.replace(command, ids_by_name).map_err(Failure::Failed)
}

fn may_be_name(namespace: &str) -> bool {
    !matches!(namespace.trim(), "" | "public") && !namespace.contains('*')
}

/// Lists the namespaces. Any other failure than a missing permission ends the command, which would otherwise take a name
/// for a new ID.
async fn list_if_permitted(client: &mut Client) -> Result<Vec<Namespace>, ClientError> {
    match client.namespaces().await {
        Err(error) if error.reason() == Some(Reason::InvalidCredentials) => Err(error),
        Err(ClientError::NotAllowed(_) | ClientError::NotFound(_)) => Ok(Vec::new()),
        result => result,
    }
}

/// The ID of the namespace with this name; `None` if there is none, or if the name is also an ID.
async fn id_of_name(client: &mut Client, all: &[Namespace], name: &str) -> Result<Option<String>, Failure> {
    let ids = Vec::from_iter(all.iter().filter(|it| it.name == name).map(|it| it.id.as_str()));
    // Clients can use an ID without creating its namespace.
    if ids.is_empty() || all.iter().any(|it| it.id == name) || namespace_has_data(client, name).await {
        return Ok(None);
    }
    match ids[..] {
        [id] => Ok(Some(id.to_owned())),
        _ => Err(Failure::Failed(format!(
            "several namespaces have the name {name}; use one of their IDs: {}",
            ids.join(", ")
        ))),
    }
}

impl Context {
    /// Adds a last column to a table, with the names of the namespaces of each row. The column is omitted if it would only
    /// repeat their IDs.
    pub(crate) async fn with_namespace_names<Id: AsRef<str>>(
        &mut self,
        table: Output,
        ids_by_row: impl IntoIterator<Item: IntoIterator<Item = Id>>,
    ) -> Result<Output, Failure> {
        let rows = Vec::from_iter(ids_by_row.into_iter().map(Vec::from_iter));
        if self.json || !rows.iter().flatten().any(|id| may_be_name(id.as_ref())) {
            return Ok(table);
        }

        let all = list_if_permitted(&mut self.client).await?;
        let names: BTreeMap<_, _> = all.iter().map(|it| (it.id.as_str(), it.name.as_str())).collect();
        let has_other_name = |id: &str| may_be_name(id) && names.get(id).is_some_and(|name| *name != id);
        if !rows.iter().flatten().any(|id| has_other_name(id.as_ref())) {
            return Ok(table);
        }
        let cells = rows.iter().map(|ids| {
            let row_names = ids
                .iter()
                .map(|id| names.get(id.as_ref()).copied().unwrap_or("-"));
            crate::output::text_or_dash(&Vec::from_iter(row_names).join(", "))
        });
        Ok(table.with_column("NAMESPACE NAME", cells))
    }
}
