//! Reads a config on each route that resolves secrets.

use std::time::Duration;

use harness::grpc::{SdkClient, grpc_address, ignore_pushes};
use harness::http::{Connection, HttpResponse, encode_form, write_request};
use harness::load::CONFIGS_PATH;
use proto::nacos::config::{ConfigQueryRequest, ConfigQueryResponse};
use proto::nacos::remote::Ack;
use proto::nacos::{Message as _, SUCCESS, code, request_frame};
use serde_json::Value;
use tokio::time::timeout;

use crate::api::GROUP;
use crate::session::Session;

/// Timeout of a read, longer than every timeout of the server.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// A route on which applications read configs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadRoute {
    HttpV1,
    HttpV2,
    HttpV3,
    Grpc,
}

/// The response to a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReadResult {
    /// `md5` is `None` if the route returns no MD5.
    Content {
        content: String,
        md5: Option<String>,
    },
    NotFound,
    /// Status 503 or a temporary gRPC error, with the message.
    Unavailable(String),
    /// Any other error, or no response.
    Failed(String),
}

impl ReadRoute {
    pub(crate) const ALL: [ReadRoute; 4] = [Self::HttpV1, Self::HttpV2, Self::HttpV3, Self::Grpc];

    /// Returns the name by which violation messages refer to a client of this route.
    pub(crate) fn reader_name(self, application: &Session) -> String {
        format!("a read over {self:?} on node {}", application.spec.id)
    }

    /// Reads a config on a new connection. `consistency` is `None` for the default of the server.
    pub(crate) async fn read(
        self,
        application: &Session,
        data_id: &str,
        consistency: Option<&str>,
    ) -> ReadResult {
        let (path, group) = match self {
            Self::HttpV1 => (CONFIGS_PATH, "group"),
            Self::HttpV2 => ("/nacos/v2/cs/config", "group"),
            Self::HttpV3 => ("/nacos/v3/client/cs/config", "groupName"),
            Self::Grpc => {
                let read = async {
                    let mut sdk =
                        SdkClient::open(grpc_address(application.spec.address()), ignore_pushes()).await?;
                    query(&mut sdk, application, data_id, consistency).await
                };
                return with_timeout(read).await;
            }
        };
        let mut parameters = vec![
            ("dataId", data_id),
            (group, GROUP),
            ("accessToken", &application.token),
        ];
        parameters.extend(consistency.map(|consistency| ("consistency", consistency)));
        let (address, mut request) = (application.spec.address(), Vec::new());
        let target = format!("{path}?{}", encode_form(&parameters));
        write_request(&mut request, "GET", &address.to_string(), &target);
        with_timeout(async {
            let mut connection = Connection::open(address).await?;
            Ok(self.parse_response(&connection.exchange(&request).await?))
        })
        .await
    }

    fn parse_response(self, response: &HttpResponse<'_>) -> ReadResult {
        let body = response.text();
        let json: Value = serde_json::from_str(&body).unwrap_or_default();
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let (content, md5) = match (response.status, self) {
            (404, _) => return ReadResult::NotFound,
            // API v3 reports a missing config with status 200 and this code.
            _ if json["code"] == 20_004 => return ReadResult::NotFound,
            (503, _) => return ReadResult::Unavailable(body),
            (200, Self::HttpV1) => (
                body,
                Some(response.header("content-md5").unwrap_or_default().to_owned()),
            ),
            (200, Self::HttpV2) if json["code"] == 0 => (text(&json["data"]), None),
            (200, Self::HttpV3) if json["code"] == 0 => {
                (text(&json["data"]["content"]), Some(text(&json["data"]["md5"])))
            }
            (status, _) => return ReadResult::Failed(format!("{status} {body}")),
        };
        ReadResult::Content { content, md5 }
    }
}

/// Reads a config on an open gRPC connection.
pub(super) async fn query(
    sdk: &mut SdkClient,
    application: &Session,
    data_id: &str,
    consistency: Option<&str>,
) -> anyhow::Result<ReadResult> {
    let request = ConfigQueryRequest {
        data_id: data_id.into(),
        group: GROUP.into(),
        ..ConfigQueryRequest::default()
    };
    let mut headers = vec![("accessToken", application.token.as_str())];
    headers.extend(consistency.map(|consistency| ("consistency", consistency)));
    let response = sdk.call(request_frame(&request, &headers, "")).await?;
    let ack: Ack<'_> = response.read()?;
    let message = ack.message.unwrap_or_default().into_owned();
    Ok(match ack.error_code {
        _ if ack.result_code == SUCCESS => {
            let config: ConfigQueryResponse<'_> = response.read()?;
            ReadResult::Content {
                content: config.content.unwrap_or_default().into_owned(),
                md5: Some(config.md5.unwrap_or_default().into_owned()),
            }
        }
        // `STARTING` has the same error code, but is returned in an `ErrorResponse`.
        code::CONFIG_NOT_FOUND if response.type_name() == ConfigQueryResponse::TYPE => ReadResult::NotFound,
        code::STARTING | code::OVER_THRESHOLD => ReadResult::Unavailable(message),
        code => ReadResult::Failed(format!("{code} {message}")),
    })
}

pub(super) async fn with_timeout(read: impl Future<Output = anyhow::Result<ReadResult>>) -> ReadResult {
    match timeout(READ_TIMEOUT, read).await {
        Ok(Ok(result)) => result,
        Ok(Err(error)) => ReadResult::Failed(format!("{error:#}")),
        Err(_) => ReadResult::Failed(format!("no response within {} s", READ_TIMEOUT.as_secs())),
    }
}
