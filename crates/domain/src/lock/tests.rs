//! Tests of distributed lock semantics, including random sequences of operations.

use super::*;

fn requester(owner: &str) -> LockRequester {
    LockRequester {
        owner: owner.into(),
        connection: format!("connection of {owner}").into(),
    }
}

fn acquire(lock: &mut Lock, kind: Kind, owner: &str, wait_ms: u64, index: u64) -> LockOutcome {
    lock.acquire(kind, requester(owner), 30_000, wait_ms, index)
}

#[test]
fn holder_has_priority_and_waiters_are_fifo() {
    let mut lock = Lock::default();
    let kind = Kind::Reentrant;
    assert_eq!(
        acquire(&mut lock, kind, "a", 9, 1),
        LockOutcome::Held { count: 1, token: 1 }
    );
    assert_eq!(
        acquire(&mut lock, kind, "b", 9, 2),
        LockOutcome::Waiting { position: 0 }
    );
    assert_eq!(
        acquire(&mut lock, kind, "c", 9, 3),
        LockOutcome::Waiting { position: 1 }
    );
    // The holder is not put into the queue, because it would wait for itself.
    assert_eq!(
        acquire(&mut lock, kind, "a", 9, 4),
        LockOutcome::Held { count: 2, token: 1 }
    );
    assert_eq!(
        lock.release(kind, "b", 5),
        LockOutcome::Refused(LockRejection::NotHeld)
    );
    assert_eq!(lock.release(kind, "a", 6), LockOutcome::Released { count: 1 });
    assert_eq!(
        (lock.release(kind, "a", 7), lock.offered),
        (LockOutcome::Released { count: 0 }, 7)
    );
    // The lock is free, but offered to the first waiting client.
    assert_eq!(
        acquire(&mut lock, kind, "d", 0, 8),
        LockOutcome::Refused(LockRejection::Taken)
    );
    assert_eq!(
        acquire(&mut lock, kind, "c", 9, 9),
        LockOutcome::Waiting { position: 1 }
    );
    assert_eq!(
        acquire(&mut lock, kind, "b", 9, 10),
        LockOutcome::Held { count: 1, token: 10 }
    );
    // A client whose wait has ended must send a new request.
    lock.cancel_wait("c", 11);
    assert_eq!(
        lock.renew(requester("c"), 1, 12),
        LockOutcome::Refused(LockRejection::NotHeld)
    );
    lock.expire(10, 13);
    assert!(lock.is_unused());
    assert_eq!(
        acquire(&mut lock, kind, "c", 9, 14),
        LockOutcome::Held { count: 1, token: 14 }
    );
}

#[test]
fn stale_expiry_has_no_effect() {
    let mut lock = Lock::default();
    let kind = Kind::NonReentrant;
    assert_eq!(
        acquire(&mut lock, kind, "a", 0, 1),
        LockOutcome::Held { count: 1, token: 1 }
    );
    assert_eq!(
        acquire(&mut lock, kind, "a", 9, 2),
        LockOutcome::Refused(LockRejection::Taken)
    );
    assert_eq!(lock.renew(requester("a"), 30_000, 3), LockOutcome::Done);
    lock.expire(1, 4);
    assert!(lock.holder.is_some(), "it was renewed");
    assert_eq!(
        acquire(&mut lock, kind, "b", 9, 5),
        LockOutcome::Waiting { position: 0 }
    );
    lock.expire(3, 6);
    assert_eq!((lock.holder.as_ref(), lock.offered), (None, 6));
    lock.expire(6, 7);
    assert!(lock.is_unused(), "who does not take what is offered goes");
}

#[test]
fn any_client_can_release_plain_lock() {
    let mut lock = Lock::default();
    assert_eq!(
        acquire(&mut lock, Kind::Plain, "a", 0, 1),
        LockOutcome::Held { count: 1, token: 1 }
    );
    assert_eq!(
        lock.release(Kind::Plain, "b", 2),
        LockOutcome::Released { count: 0 }
    );
    assert_eq!(
        lock.release(Kind::Plain, "b", 3),
        LockOutcome::Refused(LockRejection::NotHeld)
    );
}

/// Property: under any sequence of edits, fencing tokens increase, a free lock with waiting clients is offered, and the
/// first of them gets it.
#[test]
fn invariants_hold_under_random_operations() {
    let mut random = 0x5eed_u64;
    let mut next = |end: u64| {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (random >> 33) % end
    };
    for kind in [Kind::Plain, Kind::Reentrant, Kind::NonReentrant] {
        let mut lock = Lock::default();
        let mut newest = 0;
        for index in 1..20_000 {
            let owner = ["a", "b", "c", "d", "e"][next(5) as usize];
            let first = lock.waiters.first().map(|waiter| waiter.owner.clone());
            let was_free = lock.holder.is_none();
            match next(6) {
                0..=2 => {
                    let response = acquire(&mut lock, kind, owner, next(2), index);
                    if let LockOutcome::Held { count: 1, token } = response {
                        assert!(was_free && token > newest);
                        assert!(first.is_none_or(|first| *first == *owner), "out of order");
                        newest = token;
                    }
                }
                3 => drop(lock.release(kind, owner, index)),
                4 => lock.cancel_wait(owner, index),
                _ => lock.expire(index.saturating_sub(next(9)), index),
            }
            assert_eq!(
                lock.offered != 0,
                lock.holder.is_none() && !lock.waiters.is_empty()
            );
            assert!(lock.holder.as_ref().is_none_or(|holder| holder.count > 0));
        }
        assert!(newest > 1_000, "locks were taken");
    }
}
