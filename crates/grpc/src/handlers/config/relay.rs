//! Config reads on a lagging node.

use proto::nacos::Response as _;
use proto::nacos::config::{ConfigQueryRequest, ConfigQueryResponse};

use super::{client_tag, config_name, non_blank_value, not_found_response};
use crate::dispatch::{Call, Failure};
use crate::guard;
use domain::model::validate;
use rnacos_service::access::{ApiArea, Identity};
use rnacos_service::relayed_reads::{RelayedConfig, RelayedConfigRead};

/// The result of a current peer. `None` if the local result applies.
pub(super) async fn read_through_peer(
    call: &Call,
    request: &ConfigQueryRequest<'_>,
) -> Option<Result<ConfigQueryResponse<'static>, Failure>> {
    call.check_admitted().ok()?;
    let key = config_name(&request.tenant, &request.group, &request.data_id)
        .key()
        .ok()?;
    let (tag, token) = (
        non_blank_value(request.tag.as_ref()),
        guard::request_credentials(&call.payload).token,
    );
    tag.map_or(Ok(()), validate::tag).ok()?;
    let user = match call.identity.get() {
        Some(Identity::User(name)) => Some((name.to_string(), call.services().password_version(name)?)),
        // Only this node knows the tokens of its local commands.
        Some(Identity::LocalCli) => return None,
        // A token that this node rejects may belong to a newer user or permission.
        None if token.is_none() => return None,
        _ => None,
    };
    let read = RelayedConfigRead {
        namespace: key.namespace().to_owned(),
        group: key.group().to_owned(),
        data_id: key.data_id().to_owned(),
        tag: tag.map(str::to_owned),
        token: token.map(str::to_owned),
        user,
        requires_auth: call.services().access.requires_auth(ApiArea::Applications),
        address: guard::remote_ip(call),
        client_ip: call.client.setup.client_ip.to_string(),
        client_tag: client_tag(call).map(str::to_owned),
        labels: (*call.client.setup.labels).clone(),
    };
    Some(match call.services().relay_config_read(read).await? {
        RelayedConfig::Found {
            content,
            md5,
            kind,
            encrypted_data_key,
            modified_ms,
            is_beta,
            tag,
        } => Ok(ConfigQueryResponse {
            content: Some(content.into()),
            md5: Some(md5.into()),
            content_type: Some(kind.into()),
            encrypted_data_key: Some(encrypted_data_key.into()),
            last_modified: modified_ms,
            beta: is_beta,
            tag: tag.map(Into::into),
            ..ConfigQueryResponse::ok()
        }),
        RelayedConfig::Missing => Ok(not_found_response()),
        RelayedConfig::Denied(message) => Err(Failure::Response {
            code: guard::FORBIDDEN,
            message,
        }),
    })
}
