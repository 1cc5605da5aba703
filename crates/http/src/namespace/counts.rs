//! The number of stored items of each kind in a namespace. Commands that copy a namespace use it to report what they
//! skip.

use std::collections::BTreeMap;

use crate::extension_routes::extension_routes;
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::kinds::StoredKind;
use domain::model::NamespaceId;
use engine::error::Result;

extension_routes! {
    /// Counts the stored items of each kind in a namespace.
    Get "/v3/console/rnacos/namespaces/holdings" Console NamespaceRead Log V3
        countNamespaceItems: get(NamespaceId) -> BTreeMap<StoredKind, usize>;
}

fn get(call: Call<'_>, namespace: NamespaceId) -> Result<HandlerOutput> {
    call.reply_expensive_read(move |services| services.namespaces.resource_counts(&namespace))
}
