//! The delay between two comparisons of this cluster with a remote registry.

use std::time::Duration;

/// Minimum pause between comparisons. If an application registers remotely at the address of its mirrored
/// instance, Nacos 2 lists the address twice until the next comparison.
const COMPARISON_PAUSE_MIN: Duration = Duration::from_millis(500);

/// Returns the delay before the next comparison of the two registries. Listing takes longer with more data, so the
/// delay is the `listing` duration multiplied by `factor`, capped at `max`. The `copying` duration is subtracted: after
/// a long copy, only the minimum delay remains.
pub fn pause_after_comparison(listing: Duration, copying: Duration, factor: u32, max: Duration) -> Duration {
    let pause = (listing * factor).min(max);
    pause.saturating_sub(copying).max(COMPARISON_PAUSE_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_spent_syncing_shortens_poll_interval() {
        let of = |listing, copying| {
            let listing = Duration::from_secs(listing);
            let copying = Duration::from_secs(copying);
            pause_after_comparison(listing, copying, 9, Duration::from_secs(60)).as_millis()
        };
        assert_eq!(of(0, 0), 500);
        assert_eq!(of(2, 0), 18_000);
        assert_eq!(of(2, 5), 13_000);
        assert_eq!(of(2, 600), 500);
        assert_eq!(of(20, 0), 60_000);
    }
}
