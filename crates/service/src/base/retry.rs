//! Repeats the steps of a long operation, so that it outlasts a leader election.

use std::time::Duration;

use engine::clock;
use engine::error::Result;

/// Maximum number of attempts of a step that has written nothing. An election takes up to two seconds.
const ATTEMPTS_MAX: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Time after which no further attempt begins, because each one can take a whole write timeout.
const RETRY_DURATION_MAX: Duration = Duration::from_secs(10);

/// Repeats a step while its error proves that it has written nothing. After an unknown outcome, a second attempt would
/// report a written item as unchanged.
pub async fn retry_if_unwritten<T, Step: Future<Output = Result<T>>>(step: impl Fn() -> Step) -> Result<T> {
    let deadline = clock::now() + RETRY_DURATION_MAX;
    let mut attempt = 1;
    loop {
        match Box::pin(step()).await {
            Err(error) if error.is_retryable() && attempt < ATTEMPTS_MAX && clock::now() < deadline => {
                tokio::time::sleep(RETRY_DELAY).await
            }
            done => return done,
        }
        attempt += 1;
    }
}
