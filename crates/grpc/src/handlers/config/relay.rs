//! Config reads on a lagging or starting node.

use proto::nacos::Response as _;
use proto::nacos::config::{ConfigQueryRequest, ConfigQueryResponse};

use super::{client_tag, config_name, non_blank_value, not_found_response};
use crate::dispatch::{Call, Failure};
use crate::guard;
use domain::model::validate;
use rnacos_service::access::Identity;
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
    let tag = non_blank_value(request.tag.as_ref());
    tag.map_or(Ok(()), validate::tag).ok()?;
    let credentials = guard::request_credentials(&call.payload);
    let address = guard::remote_ip(call);
    // A client that this node has denied may be a newer user, or have a newer permission.
    let identity = match call.identity.get() {
        // Only this node knows the tokens of its local commands.
        Some(Identity::LocalCli) => return None,
        // Passwords are not sent to peers.
        None if credentials.token.is_none() => Some(
            call.services()
                .access
                .authenticate(&credentials, address)
                .await
                .ok()?,
        ),
        known => known.cloned(),
    };
    let read = RelayedConfigRead {
        namespace: key.namespace().to_owned(),
        group: key.group().to_owned(),
        data_id: key.data_id().to_owned(),
        tag: tag.map(str::to_owned),
        caller: call
            .services()
            .relayed_caller(identity.as_ref(), credentials.token, address),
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
            source: _,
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
