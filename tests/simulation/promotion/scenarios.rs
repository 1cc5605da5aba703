//! Fixed sequences in which an MCP server returns to a version that its subscribers have cached.
//!
//! An SDK calls its listener only if a response differs from the cached one for that version. A promotion writes a
//! version and its summary together, which once left the response unchanged.

use super::registry::{Entry, PROD, TEST};
use super::{POLL_INTERVAL, Run};
use crate::harness::in_virtual_time;

#[test]
fn subscribers_return_to_a_rolled_back_version_only_when_an_operator_selects_it() {
    for entry in [Entry::RegisteredServer, Entry::FixedServer] {
        in_virtual_time(async {
            let mut run = start_with_two_versions(entry).await;
            run.registry.set_latest(entry, "1.1.0").await;
            assert_subscribers_get(&mut run, entry, "1.1.0").await;

            for pattern in [entry.name(), &entry.qualified_name()] {
                assert_eq!(run.promote(pattern).await, Ok(()), "{entry:?}");
                assert_subscribers_get(&mut run, entry, "1.1.0").await;
            }

            run.registry.set_latest(entry, "1.2.0").await;
            assert_subscribers_get(&mut run, entry, "1.2.0").await;
        });
    }
}

#[test]
fn subscribers_return_to_a_replaced_version_that_is_promoted() {
    in_virtual_time(async {
        let entry = Entry::RegisteredServer;
        let mut run = start_with_two_versions(entry).await;
        run.release(PROD, entry, "1.2.1").await;
        assert_subscribers_get(&mut run, entry, "1.2.1").await;
        assert_eq!(run.promote(&entry.qualified_name()).await, Ok(()));
        assert_subscribers_get(&mut run, entry, "1.2.0").await;

        // This time the list of versions equals the cached one, so only the date of the promotion tells them apart.
        run.registry.set_latest(entry, "1.2.1").await;
        assert_subscribers_get(&mut run, entry, "1.2.1").await;
        assert_eq!(run.promote(&entry.qualified_name()).await, Ok(()));
        assert_subscribers_get(&mut run, entry, "1.2.0").await;
    });
}

/// Releases the versions 1.1.0 and 1.2.0 in both namespaces. The subscribers cache each of them.
async fn start_with_two_versions(entry: Entry) -> Run {
    let mut run = Run::start(0).await;
    for version in ["1.1.0", "1.2.0"] {
        run.release(TEST, entry, version).await;
        tokio::time::sleep(POLL_INTERVAL).await;
        run.release(PROD, entry, version).await;
        assert_subscribers_get(&mut run, entry, version).await;
    }
    run
}

async fn assert_subscribers_get(run: &mut Run, entry: Entry, version: &str) {
    let served = run.registry.served(PROD, entry).await.expect("a served version");
    assert_eq!(served.version, version, "{:#?}", run.verdict.trace);
    assert_eq!(run.poll().await, Ok(()), "{:#?}", run.verdict.trace);
    tokio::time::sleep(POLL_INTERVAL).await;
}
