//! Changes of the AI registry.

use serde::{Deserialize, Serialize};

use super::releases::ReleaseResult;
use crate::ai::prompts_and_skills::State;

/// The response to a dry run or a proposal, and to any change with `withRelease=true`.
#[derive(Debug, Serialize, Deserialize)]
pub struct ResultWithReleaseJson<T> {
    /// The release or proposal.
    #[serde(flatten)]
    pub released: ReleaseResult,
    /// The result that the route returns when no release information is requested.
    pub result: T,
}

/// The response after a prompt or skill version is published immediately.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PublishedVersionJson {
    /// False if the content is unchanged, so that no version was created.
    pub is_new: bool,
    /// Whether the version was rolled back.
    #[serde(default)]
    pub rolled_back: bool,
    /// State of the version.
    pub status: State,
    /// The version that has the content.
    pub version: Box<str>,
}
