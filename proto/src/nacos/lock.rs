//! gRPC messages for distributed locks (since Nacos 3.0; owners, waiting and renewal since 3.3).

use super::Text;
use super::message::{object, requests, responses};

requests! { "lock";
    /// Unary request that acquires, renews or releases a lock.
    LockOperationRequest {
        /// `ACQUIRE`, `RELEASE`, `RENEW` or `CANCEL_WAIT`.
        operation: Text<'a> = "lockOperationEnum",
        /// The lock and its owner.
        instance: LockInstance<'a> = "lockInstance",
    }

    /// Server to client: a lock that the client is waiting for is available. The client then tries to acquire it again.
    LockNotificationRequest {
        /// Name of the lock.
        lock_key: Text<'a> = "lockKey",
        /// Type of the lock.
        lock_type: Text<'a> = "lockType",
        /// ID of the owner that is waiting for the lock.
        owner: Text<'a> = "owner",
        /// Type of the notification: `AVAILABLE`.
        notification_type: Text<'a> = "notificationType",
    }
}

object! {
    /// A lock and its owner.
    LockInstance {
        /// Name of the lock.
        key: Text<'a> = "key",
        /// `NACOS_LOCK`, `REENTRANT` or `NON_REENTRANT`.
        lock_type: Text<'a> = "lockType",
        /// Lease duration, in milliseconds. If negative, the server's default applies.
        expired_time: Option<i64> = "expiredTime",
        /// ID of the lock's owner. If blank, the connection is the owner.
        owner: Option<Text<'a>> = "owner",
        /// Maximum time to wait for the lock, in milliseconds. With 0 or a negative value, the client does not wait.
        wait_time: Option<i64> = "waitTime",
    }
}

responses! {
    /// Response to [`LockOperationRequest`]. Clients before 3.3 read only `result`.
    LockOperationResponse {
        /// True if the operation succeeded.
        result: bool = "result",
        /// Details of the result.
        lock_result: Option<LockResult<'a>> = "lockResult",
    }
}

object! {
    /// Result of an operation on a lock.
    LockResult {
        /// True if the operation succeeded.
        success: bool = "success",
        /// Number of times that the owner now holds the reentrant lock.
        reentrant_count: i32 = "reentrantCount",
        /// Number of owners ahead of this one in the queue; -1 if it is not waiting.
        wait_position: i32 = "waitPosition" or -1,
        /// Why the operation failed.
        error_message: Option<Text<'a>> = "errorMessage",
        /// True if the owner now waits for the lock.
        waiting: bool = "waiting",
        /// Fencing token, which increases with every owner of the lock. A storage system that tracks it can reject
        /// writes from an owner whose lease has expired. Nacos has no such field.
        fencing_token: Option<i64> = "fencingToken",
    }
}
