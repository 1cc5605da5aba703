//! Rejects a request whose JSON or lists would need too much memory when parsed. The check runs before authorization and
//! the handler, on the body and on all parameters, so a route needs no code for it.

use proto::json_weight::{self, LIGHT_BYTES_MAX, weigh};

use super::form::Params;
use engine::error::{Error, Result};

/// Checks the total [weight](json_weight) of a body and the parameters.
///
/// # Errors
/// The request has too many values.
pub(super) fn check(body: &[u8], params: &Params<'_>) -> Result<()> {
    let parameter_bytes: usize = params.iter().map(|(_, value)| value.len()).sum();
    if body.len() + parameter_bytes <= LIGHT_BYTES_MAX {
        return Ok(());
    }

    let parameters = params.iter().map(|(name, value)| parameter_weight(name, value));
    let weight = weigh(body) + parameters.sum::<usize>();
    json_weight::check(weight).map_err(|error| Error::TooLarge(error.to_string()))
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
