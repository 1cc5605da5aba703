//! Formats an error together with its causes.

/// Formats an error and its causes on one line. Many error messages already contain their cause, so that they are
/// complete when printed alone. A cause is only appended if the message does not contain it.
pub fn with_causes(error: &(dyn std::error::Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        let cause_text = inner.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        cause = inner.source();
    }
    text
}
