//! Sends the requests of one connection in a gRPC run, and checks the responses.

use std::net::SocketAddr;

use proto::nacos::Payload;
use proto::nacos::config::{
    ConfigPublishRequest, ConfigPublishResponse, ConfigQueryRequest, ConfigQueryResponse,
};
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};

use crate::config_generator::ContentGenerator;
use crate::grpc::{CallError, ClientOptions, SdkClient, ignore_pushes, parse_success};
use crate::load::{GROUP, OperationError, VerificationLevel, Workload, classify_call_error};

/// The gRPC connection of one client. It is opened on demand.
#[derive(Debug)]
pub struct GrpcConnection {
    address: SocketAddr,
    options: ClientOptions,
    token: Option<String>,
    sdk: Option<SdkClient>,
}

/// The key, version and size that a response is verified against.
pub struct ExpectedResponse<'a> {
    /// Generator of the expected contents.
    pub contents: &'a ContentGenerator,
    /// Number of the config.
    pub key: u32,
    /// Version of its content.
    pub version: u32,
    /// How thoroughly the response is verified.
    pub check: VerificationLevel,
    /// Content size in bytes.
    pub size: usize,
}

impl GrpcConnection {
    /// Creates a client for a gRPC address, without connecting.
    pub fn new(address: SocketAddr, work: Workload, token: Option<String>) -> Self {
        let options = if work.is_naming() {
            ClientOptions::JAVA_NAMING_CLIENT
        } else {
            ClientOptions::JAVA_CONFIG_CLIENT
        };
        Self {
            address,
            options,
            token,
            sdk: None,
        }
    }

    /// Closes the connection. The next call opens a new one.
    pub(crate) fn disconnect(&mut self) {
        self.sdk = None;
    }

    /// Returns the connection, and opens one if there is none.
    pub(crate) async fn get_or_connect(&mut self) -> Result<&mut SdkClient, OperationError> {
        if self.sdk.as_ref().is_none_or(|sdk| !sdk.is_usable()) {
            let sdk = SdkClient::open_with_options(self.options, self.address, ignore_pushes()).await?;
            self.sdk = Some(sdk.with_token(self.token.clone()));
        }
        self.sdk
            .as_mut()
            .ok_or_else(|| OperationError::Broken("not connected".into()))
    }

    /// Sends one request. `content` is the content of a write.
    pub async fn send_once(
        &mut self,
        work: Workload,
        data_id: &str,
        content: &[u8],
        expected: ExpectedResponse<'_>,
    ) -> Result<(), OperationError> {
        let sdk = self.get_or_connect().await?;
        match work {
            Workload::GrpcWrite => {
                let request = ConfigPublishRequest {
                    data_id: data_id.into(),
                    group: GROUP.into(),
                    content: String::from_utf8_lossy(content),
                    ..Default::default()
                };
                let response = sdk.send_request(&request).await?;
                parse_success::<ConfigPublishResponse<'_>>(&response).map_err(classify_call_error)?;
            }
            Workload::GrpcBeat => {
                let response = sdk.send_request(&HealthCheckRequest::default()).await?;
                parse_success::<HealthCheckResponse<'_>>(&response).map_err(classify_call_error)?;
            }
            _ => {
                let request = ConfigQueryRequest {
                    data_id: data_id.into(),
                    group: GROUP.into(),
                    ..Default::default()
                };
                let response = sdk.send_request(&request).await?;
                expected.check_response(&response)?;
            }
        }
        Ok(())
    }
}

impl ExpectedResponse<'_> {
    fn check_response(&self, response: &Payload) -> Result<(), OperationError> {
        let found: ConfigQueryResponse<'_> = parse_success(response).map_err(classify_call_error)?;
        let content = found.content.as_deref().unwrap_or_default().as_bytes();
        let right = match self.check {
            VerificationLevel::Content => self.contents.matches(self.key, self.version, content),
            VerificationLevel::Length => content.len() == self.size,
        };
        if right && found.md5.is_some() {
            return Ok(());
        }
        let shown = response.json().get(..200).unwrap_or(response.json());
        let shown = String::from_utf8_lossy(shown);
        Err(OperationError::Wrong(format!("unexpected response: {shown}")))
    }
}

impl From<CallError> for OperationError {
    fn from(error: CallError) -> Self {
        Self::Broken(error.to_string())
    }
}
