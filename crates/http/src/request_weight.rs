//! Rejects a request whose JSON or lists would need too much memory when parsed. The check runs before authorization and
//! the handler, on the body and on all parameters, so a route needs no code for it.

use proto::json_weight::{self, LIGHT_BYTES_MAX, weigh};

use super::form::Params;
use engine::capacity::{MemoryBudget, MemoryReservation};
use engine::error::{Error, Result};

/// Error message for a request that exceeds a memory budget of the node.
pub(crate) const BUDGET_EXHAUSTED_MESSAGE: &str =
    "too many concurrent large requests: the request was not processed, try again";

/// Checks the total [weight](json_weight) of a body and the parameters.
///
/// # Errors
/// The request has too many values.
pub(super) fn check(body: &[u8], params: &Params<'_>) -> Result<()> {
    json_weight::check(total_weight(body, params)).map_err(|error| Error::TooLarge(error.to_string()))
}

/// Reserves the memory that the values of a large request need when they are parsed.
///
/// # Errors
/// Other requests are using the budget.
pub(super) fn reserve(
    budget: &MemoryBudget,
    body: &[u8],
    params: &Params<'_>,
) -> Result<Option<MemoryReservation>> {
    let bytes = total_weight(body, params) * json_weight::PARSED_BYTES_PER_WEIGHT;
    if bytes == 0 {
        return Ok(None);
    }
    match budget.try_reserve_or_all(bytes) {
        Some(reservation) => Ok(Some(reservation)),
        None => Err(Error::Overloaded(BUDGET_EXHAUSTED_MESSAGE.to_owned())),
    }
}

/// The weight of a request; 0 if it is too short to matter.
fn total_weight(body: &[u8], params: &Params<'_>) -> usize {
    let parameter_bytes: usize = params.iter().map(|(_, value)| value.len()).sum();
    if body.len() + parameter_bytes <= LIGHT_BYTES_MAX {
        return 0;
    }

    let parameters = params.iter().map(|(name, value)| parameter_weight(name, value));
    weigh(body) + parameters.sum::<usize>()
}

/// Any parameter may be JSON or a comma-separated list, except those that contain files of users.
fn parameter_weight(name: &str, value: &str) -> usize {
    // Handlers also trim whitespace that JSON does not allow.
    let value = value.trim_start().as_bytes();
    match name {
        "content" | "template" => 0,
        "skillCard" => weigh(value),
        // A JSON body that was sent with the content type of a form.
        _ if name.starts_with(['{', '[']) => 0,
        _ => {
            let commas = memchr::memchr_iter(b',', value).take(json_weight::WEIGHT_MAX + 1);
            commas.count().max(weigh(value))
        }
    }
}
