//! `/v3/console/rnacos/syntax`: whether configs of a namespace are checked for syntax errors.

use crate::extension_routes::{Context, extension_routes};
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::api::configs::SyntaxRulesParams;
use domain::model::NamespaceId;
use domain::syntax::{Mode, Rule, Rules};
use engine::error::{Error, Result};

extension_routes! {
    /// Returns the syntax check rules of a namespace.
    Get "/v3/console/rnacos/syntax" Console NamespaceRead Log V3
        getSyntaxRules: get(NamespaceId) -> Rules;

    /// Sets the syntax check rules of a namespace.
    Put "/v3/console/rnacos/syntax" Console NamespaceWrite Leader V3
        setSyntaxRules: async set(SyntaxRulesParams) -> bool;
}

fn get(call: Call<'_>, namespace: NamespaceId) -> Result<HandlerOutput> {
    call.reply(call.services.configs.releases.syntax.rules(&namespace)?)
}

async fn set(Context { services, caller }: Context, params: SyntaxRulesParams) -> Result<bool> {
    let mode = &*params.mode;
    let mode = Mode::from_name(mode)
        .ok_or_else(|| Error::Invalid(format!("invalid mode '{mode}': expected off, warn or refuse")))?;
    let patterns = Some(&*params.patterns).filter(|text| !text.trim().is_empty());
    let patterns: Option<Vec<Rule>> = patterns
        .map(serde_json::from_str)
        .transpose()
        .map_err(|error| Error::Invalid(format!("patterns must be a JSON array: {error}")))?;

    let syntax = &services.configs.releases.syntax;
    syntax
        .set_rules(&caller, &params.namespace, mode, patterns.as_deref())
        .await?;
    Ok(true)
}
