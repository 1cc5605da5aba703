//! The policies that a row of the route table declares.

/// The API to which a route belongs. Together with its permission, this selects the authentication area.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Api {
    /// The v1 and v2 APIs, and the routes without a version.
    Classic,
    /// The v3 API for applications.
    Client,
    /// The v3 API for administration.
    Admin,
    /// The v3 API for consoles.
    Console,
    /// The v3 API for logins, users and permissions.
    Auth,
}

/// A way in which a route is treated differently from the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Policy {
    /// A probe that succeeds while the node starts.
    Liveness,
    /// A probe that fails while the node starts.
    Readiness,
    /// Like `Readiness`, and also served on the console port.
    Health,
    /// A probe in the format of Spring Boot Actuator.
    Actuator,
    /// Accepts OPTIONS like a probe. The default health check of HAProxy uses it.
    AcceptsOptions,
    /// A GET route that accepts any method, as in Nacos.
    AnyMethod,
    /// Exempt from rate limits like a probe. Used for monitoring, and so that a limit can always be removed.
    Unthrottled,
    /// Keeps or ends a registration, and is therefore exempt from rate limits.
    Lifecycle,
    /// The heartbeat of an instance.
    Heartbeat,
    /// A heartbeat if the parameter `heartBeat` is true.
    HeartbeatByFlag,
    /// A user needs it in order to log in.
    BeforeLogin,
    /// Pages of other sites may call it, although it is not a GET route.
    CrossSite,
    /// Served on the console port, although it is outside the console API.
    ConsolePort,
    /// Does not count as a write, although it is not a GET route.
    LongPoll,
    /// Only reads, although its request has a body.
    ReadOnly,
    /// A parameter can make it a bulk change, which must first catch up with the leader.
    BulkByFlag,
    /// Accepts a file that is too large for memory.
    Upload,
    /// Copies the resources that its parameters name.
    Copies,
    /// Init scripts of Nacos projects call it with the credentials of an application.
    InitScripts,
    /// The naming switches never block it, so that an operator can revert them.
    Unblockable,
    /// The handler checks whether the requested service is loaded.
    OwnReadiness,
    /// Applications read their configs with it. A stale node forwards such a read, or serves its own copy.
    ServesConfigs,
    /// An open route whose response ties an application to this cluster, such as a login token.
    BindsClient,
}

impl Policy {
    /// The bit of this policy in a route.
    pub(crate) const fn bit(self) -> u32 {
        1 << self as u32
    }
}
