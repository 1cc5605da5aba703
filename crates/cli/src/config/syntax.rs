//! Reports syntax errors in a dry run that the server has not completed, with the server's own parsers.

use crate::output::warn;
use client::Attributes;
use domain::secret::reference;
use syntax::Format;

/// Warns if the content is invalid in the format of its config.
pub(super) fn warn_about_syntax_error(group: &str, data_id: &str, content: &str, attributes: &Attributes) {
    if attributes.is_encrypted() || client::is_cipher_data_id(data_id) {
        return;
    }
    let Some(format) = Format::for_config(attributes.to_stored_attributes(data_id).kind, data_id) else {
        return;
    };
    let masked = reference::replace(content.as_bytes(), |_| None);
    if let Err(error) = syntax::check(format, &String::from_utf8_lossy(&masked)) {
        warn(format_args!("{group}/{data_id}: {error}"));
    }
}
