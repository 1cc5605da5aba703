//! The workloads of a run, and how thoroughly their responses are checked.

/// The type of request that a load test sends repeatedly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Workload {
    /// Publish over HTTP: each connection writes its own keys round-robin, with new content each time.
    Write,
    /// Read over HTTP: random keys that were published before the run.
    Read,
    /// Publish over gRPC; acknowledged writes are verified over HTTP.
    GrpcWrite,
    /// Query configs over gRPC.
    GrpcRead,
    /// Send health checks over gRPC, as an idle client does.
    GrpcBeat,
    /// Register over HTTP, a new instance each time.
    Register,
    /// Send lightweight heartbeats over HTTP, for instances registered before the run.
    Beat,
    /// List over HTTP: random services of ten instances.
    Query,
    /// Register over gRPC, a new instance in a different service each time.
    GrpcRegister,
    /// Query services of ten instances over gRPC.
    GrpcQuery,
}

impl Workload {
    /// Name on the command line and in reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Write => "write",
            Self::Read => "read",
            Self::GrpcWrite => "grpc-write",
            Self::GrpcRead => "grpc-read",
            Self::GrpcBeat => "grpc-beat",
            Self::Register => "register",
            Self::Beat => "beat",
            Self::Query => "query",
            Self::GrpcRegister => "grpc-register",
            Self::GrpcQuery => "grpc-query",
        }
    }

    /// True if each client needs a registered gRPC connection.
    #[must_use]
    pub fn is_grpc(self) -> bool {
        matches!(
            self,
            Self::GrpcWrite | Self::GrpcRead | Self::GrpcBeat | Self::GrpcRegister | Self::GrpcQuery
        )
    }

    /// Returns true if the workload uses instances, not configs.
    #[must_use]
    pub fn is_naming(self) -> bool {
        matches!(
            self,
            Self::Register | Self::Beat | Self::Query | Self::GrpcRegister | Self::GrpcQuery
        )
    }

    /// Returns true if the workload publishes configs.
    #[must_use]
    pub fn is_write(self) -> bool {
        matches!(self, Self::Write | Self::GrpcWrite)
    }

    /// Returns true if the workload reads configs.
    pub(crate) fn is_read(self) -> bool {
        matches!(self, Self::Read | Self::GrpcRead)
    }

    /// Returns true if the workload registers instances.
    #[must_use]
    pub fn is_register(self) -> bool {
        matches!(self, Self::Register | Self::GrpcRegister)
    }
}

/// How thoroughly the responses to reads are checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum VerificationLevel {
    /// Check every byte or instance, and verify acknowledged writes on every address after the run.
    Content,
    /// Check only the status and the length or number of instances. For the baseline server, which stores no
    /// readable data.
    Length,
}
