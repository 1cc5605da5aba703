//! Injected bugs, enabled one at a time. A test checks that the simulation detects each of them; otherwise a passing
//! simulation would prove little. Some can also be compiled into a server for black-box tests ([`crate::injected_bugs`]).

/// A bug that can be injected into the service registry for testing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RegistryBug {
    /// The timestamp of a service is the current time, even if its last timestamp was higher.
    TimestampsCanDecrease,
    /// A heartbeat renews this node's instance record even if a record with a higher timestamp hides it.
    HeartbeatRenewsHiddenRecord,
    /// A timer that marks an instance unhealthy allocates a new timestamp, which only client operations may
    /// do.
    TimerAllocatesTimestamp,
    /// A deregistration removes this node's instance records but writes no tombstone.
    NoTombstone,
    /// A tombstone is dropped after two seconds, even if some members have not received it.
    TombstoneForgotten,
    /// Instance records of an unreachable node are dropped immediately, without a grace period.
    NoGracePeriod,
    /// Instance records of an unreachable node are never dropped.
    GraceNeverEnds,
    /// The digest still includes removed instance records.
    RemovedStaysInDigest,
    /// A restarted node does not fetch the instance records of its previous run.
    PreviousRunNotFetched,
    /// A starting node serves reads before it has loaded the registry.
    ServesBeforeLoading,
    /// When a connection ends, other connections' records of the same instances are removed too.
    DisconnectRemovesOtherOwners,
    /// An unhealthy instance stays unhealthy when its heartbeats resume.
    UnhealthyAfterHeartbeat,
    /// When another node becomes responsible for a service, the deadlines of its instances are not extended.
    DeadlinesNotExtended,
    /// Instance removals are not sent to peers.
    RemovalsAreNotSent,
    /// This node does not send the timestamps of its service views to peers.
    TimestampsNotSent,
    /// A node that starts while its peers wait for their clients to reconnect does not wait with them.
    StartingNodeSkipsReconnectWait,
    /// Instance records of a failed node are dropped after the grace period even if their clients are reconnecting.
    ReconnectingClientsDropped,
    /// Every change of the connected members restarts the heartbeat deadlines.
    DeadlinesAlwaysRestart,
    /// Grace periods continue while a node has no majority.
    TimersRunWhileIsolated,
    /// An exit or a timeout leaves no tombstone, and uncovers the placeholder that the registration had replaced.
    PlaceholderReturns,
    /// A tombstone hides the records of other connected owners until they have answered a probe.
    TombstoneHidesOwners,
    /// The HTTP instances of a lost node last for the grace period, whatever their timeouts.
    LostTimeoutsIgnored,
    /// Each crash moves list timestamps a minute ahead, and each restore a day.
    RestartAddsLead,
    /// List timestamps keep a lead that they have inherited.
    LeadNeverShrinks,
    /// A client that closes its new connection to reconnect again loses its instances.
    SecondReconnectEndsRegistration,
    /// The exit of a worker hides the placeholder of another worker at its address.
    ExitHidesReconnectingOwner,
    /// A stopping node confirms new registrations, so its own records seem to belong to other workers.
    StoppingNodeAcknowledges,
    /// A node does not report that the client of a retained record has registered again.
    SupersededRecordNotMarked,
    /// A member whose process has ended counts as one that may have a client's next connection.
    EndedMemberIsSilent,
}

impl RegistryBug {
    /// All bugs.
    #[cfg(test)]
    pub(crate) const ALL: [RegistryBug; 29] = [
        RegistryBug::TimestampsCanDecrease,
        RegistryBug::HeartbeatRenewsHiddenRecord,
        RegistryBug::TimerAllocatesTimestamp,
        RegistryBug::NoTombstone,
        RegistryBug::TombstoneForgotten,
        RegistryBug::NoGracePeriod,
        RegistryBug::GraceNeverEnds,
        RegistryBug::RemovedStaysInDigest,
        RegistryBug::PreviousRunNotFetched,
        RegistryBug::ServesBeforeLoading,
        RegistryBug::DisconnectRemovesOtherOwners,
        RegistryBug::UnhealthyAfterHeartbeat,
        RegistryBug::DeadlinesNotExtended,
        RegistryBug::RemovalsAreNotSent,
        RegistryBug::TimestampsNotSent,
        RegistryBug::StartingNodeSkipsReconnectWait,
        RegistryBug::ReconnectingClientsDropped,
        RegistryBug::DeadlinesAlwaysRestart,
        RegistryBug::TimersRunWhileIsolated,
        RegistryBug::PlaceholderReturns,
        RegistryBug::TombstoneHidesOwners,
        RegistryBug::LostTimeoutsIgnored,
        RegistryBug::RestartAddsLead,
        RegistryBug::LeadNeverShrinks,
        RegistryBug::SecondReconnectEndsRegistration,
        RegistryBug::ExitHidesReconnectingOwner,
        RegistryBug::StoppingNodeAcknowledges,
        RegistryBug::SupersededRecordNotMarked,
        RegistryBug::EndedMemberIsSilent,
    ];
}

#[cfg(test)]
std::thread_local! {
    static ENABLED_BUG: std::cell::Cell<Option<RegistryBug>> = const { std::cell::Cell::new(None) };
}

/// Enables a bug in this thread; `None` disables it.
#[cfg(test)]
pub(crate) fn set_enabled_bug(bug: Option<RegistryBug>) {
    ENABLED_BUG.set(bug);
}

/// True if a test has enabled this bug in this thread.
#[cfg(test)]
pub(crate) fn is_bug_enabled(bug: RegistryBug) -> bool {
    ENABLED_BUG.get() == Some(bug)
}

/// Returns false unless the server was built with this injected bug.
#[cfg(not(test))]
pub(crate) fn is_bug_enabled(bug: RegistryBug) -> bool {
    use crate::injected_bugs;
    match bug {
        RegistryBug::DisconnectRemovesOtherOwners => {
            injected_bugs::is_enabled(injected_bugs::ServerBug::DisconnectRemovesOtherOwners)
        }
        RegistryBug::NoGracePeriod => injected_bugs::is_enabled(injected_bugs::ServerBug::NoGracePeriod),
        RegistryBug::GraceNeverEnds => {
            injected_bugs::is_enabled(injected_bugs::ServerBug::DeadInstancesRemain)
        }
        _ => false,
    }
}
