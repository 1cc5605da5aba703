//! The message of an error, with its cause for programs.

use std::fmt;
use std::ops::Deref;

use domain::model::Reason;

/// A sentence for people. Programs decide by `reason`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    text: String,
    /// The cause, if it is one that programs handle.
    pub reason: Option<Reason>,
}

impl Message {
    /// Creates a message with a cause.
    pub fn new(text: impl Into<String>, reason: impl Into<Option<Reason>>) -> Message {
        Message {
            text: text.into(),
            reason: reason.into(),
        }
    }
}

impl From<String> for Message {
    fn from(text: String) -> Message {
        Message::new(text, None)
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Message {
        Message::new(text, None)
    }
}

impl From<Message> for String {
    fn from(message: Message) -> String {
        message.text
    }
}

impl Deref for Message {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}
