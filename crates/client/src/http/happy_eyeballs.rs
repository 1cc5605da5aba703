//! Races staggered connection attempts, so that an unresponsive one causes only a short delay (RFC 8305,
//! section 5).

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::timeout;

/// Returns the result of the first successful attempt and cancels the others. The next attempt starts when one fails,
/// or after `head_start`. Earlier attempts continue, so a slow one can still win.
///
/// # Errors
/// All attempts failed. The errors are in chronological order.
pub async fn first_successful_attempt<T, E>(
    attempts: Vec<impl Future<Output = Result<T, E>>>,
    head_start: Duration,
) -> Result<T, Vec<E>> {
    let mut waiting = attempts.into_iter();
    let mut running = FuturesUnordered::new();
    let mut errors = Vec::new();
    loop {
        running.extend(waiting.next());
        match timeout(head_start, running.next()).await {
            Ok(Some(Ok(won))) => return Ok(won),
            Ok(Some(Err(error))) => errors.push(error),
            Ok(None) => return Err(errors),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    /// Returns the outcome and the elapsed seconds. Each attempt is given as its duration in seconds and whether it
    /// succeeds.
    async fn race_simulated_attempts(attempts: &[(u64, bool)]) -> (Result<usize, Vec<usize>>, u64) {
        let begin = Instant::now();
        let attempts = attempts
            .iter()
            .enumerate()
            .map(|(number, &(seconds, succeeds))| async move {
                sleep(Duration::from_secs(seconds)).await;
                if succeeds { Ok(number) } else { Err(number) }
            });
        let outcome = first_successful_attempt(attempts.collect(), Duration::from_secs(10)).await;
        (outcome, begin.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn unresponsive_or_slow_attempt_does_not_block_others() {
        assert_eq!(race_simulated_attempts(&[(9, true), (0, true)]).await, (Ok(0), 9));
        assert_eq!(
            race_simulated_attempts(&[(1, false), (1, true)]).await,
            (Ok(1), 2)
        );
        assert_eq!(
            race_simulated_attempts(&[(99, true), (99, true), (1, true)]).await,
            (Ok(2), 21)
        );
        assert_eq!(
            race_simulated_attempts(&[(35, true), (35, true)]).await,
            (Ok(0), 35)
        );
        assert_eq!(
            race_simulated_attempts(&[(35, false), (1, false)]).await,
            (Err(vec![1, 0]), 35)
        );
        assert_eq!(race_simulated_attempts(&[]).await, (Err(Vec::new()), 0));
    }
}
